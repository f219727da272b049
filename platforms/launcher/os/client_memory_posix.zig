//! The memory that a client shares with its application: on Unix a file in the slot, which the client has mapped.
const std = @import("std");
const files = @import("files_posix.zig");
const Allocator = std.mem.Allocator;

const file_name = "boinc_mmap_file";

/// Writes bytes at an offset. The client sees them at once: a mapping and a write use the same pages.
pub fn write(arena: Allocator, offset: usize, bytes: []const u8) files.Error!void {
    const found = files.lookAtLink(arena, file_name) orelse return error.NotFound;
    if (found.size < offset + bytes.len) return error.NotFound;
    const handle = try files.openToWrite(arena, file_name);
    defer files.close(handle);
    // Reading instead of seeking: the type of an offset differs between the systems' C libraries.
    if (try files.read(handle, try arena.alloc(u8, offset)) != offset) return error.NotFound;
    try files.write(handle, bytes);
}
