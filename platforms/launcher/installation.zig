//! Files of the app version that are missing or damaged, as after a virus scanner or a failing disk.
const std = @import("std");
const files = @import("os/system.zig").files;
const isUnderClient = @import("context.zig").isUnderClient;
const messages = @import("messages.zig");

/// Tells the project that the computer is at fault, and may do the same job later (docs/contributors/worker.md).
pub const kind = "installation";

/// Explains the failure. Under a client it also removes the file: a client downloads a missing file again, but believes
/// any that has the right size.
pub fn damaged(arena: std.mem.Allocator, path: []const u8, comptime format: []const u8, values: anytype) error{Unusable} {
    messages.kind = kind;
    if (isUnderClient(arena)) files.removeFile(arena, path) catch {};
    const remedy = "; if the client does not download it again, reset the project";
    return messages.because(error.Unusable, format ++ remedy, values);
}
