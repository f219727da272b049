//! Memory for what comes and goes with the guest's calls: paths, listings, printed text. Only the guest's thread uses it.
const std = @import("std");

// The std's quicker ones need libc, or threads' own variables, which a program for Windows without libc has not.
var pool: std.heap.DebugAllocator(.{
    .safety = false,
    .thread_safe = false,
    .stack_trace_frames = 0,
}) = .init;

pub const allocator = pool.allocator();
