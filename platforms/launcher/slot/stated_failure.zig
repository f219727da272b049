//! Reports a job that cannot run here without an error exit, after which the client would not contact the project for
//! up to hours. The worker does the same: see `STATED` in its boinc/exit_codes.py.
const std = @import("std");
const fast = @import("fast");
const files = @import("../os/system.zig").files;
const process = @import("../os/system.zig").process;
const folder_tree = @import("../os/folder_tree.zig");
const messages = @import("../messages.zig");
const small_files = @import("../os/small_files.zig");
const Allocator = std.mem.Allocator;

/// Writes all files that a client expects of a finished job. After an error, only an error exit can end the job.
pub fn deliver(arena: Allocator, status: u32, kind: []const u8) !void {
    try write(arena, "pymw_result", try result(arena, kind));
    // Only jobs that ask for output files have this link.
    if (files.look(arena, "pymw_files") != null) try write(arena, "pymw_files", "");
    process.writeError(messages.text("pymw exit status: {d}\n", .{status}));
    try small_files.replace(arena, "boinc_finish_called", "0\n");
}

/// A result container (docs/contributors/formats.md), for projects that do not read the stated status.
fn result(arena: Allocator, kind: []const u8) ![]const u8 {
    const reason = try arena.dupe(u8, messages.reason);
    for (reason) |*character| switch (character.*) {
        '\\' => character.* = '/',
        0...0x1f, 0x7f...0xff => character.* = '?',
        else => {},
    };
    const manifest = try std.fmt.allocPrint(arena, "PYMW 1 result\nmessage: {s}\nstatus: unloadable\ntype: {s}\n\n", .{ reason, kind });
    var hash: fast.Sha256 = .init;
    return std.fmt.allocPrint(arena, "{s}sha256 {s}\n\n", .{ manifest, std.fmt.bytesToHex(hash.finish(manifest), .lower) });
}

/// A server can send a soft link that leads anywhere. So this only creates a new file, and only beside the launcher.
fn write(arena: Allocator, name: []const u8, bytes: []const u8) !void {
    const link = try small_files.beginning(arena, name, 512) orelse return error.NotFound;
    const rest = std.mem.cutPrefix(u8, link, "<soft_link>../../projects/") orelse return error.NotFound;
    const target, _ = std.mem.cut(u8, rest, "</soft_link>") orelse return error.NotFound;
    if (!folder_tree.isSafe(target)) return error.Untrusted;
    const path = try folder_tree.below(arena, "../../projects", target);
    const own = process.ownPath(arena) orelse return error.NotFound;
    const project = files.look(arena, std.fs.path.dirname(own).?) orelse return error.NotFound;
    const folder = files.look(arena, std.fs.path.dirname(path).?) orelse return error.NotFound;
    if (!std.meta.eql(project.identity, folder.identity)) return error.Untrusted;
    if (files.lookAtLink(arena, path) == null) try small_files.replace(arena, path, bytes);
}
