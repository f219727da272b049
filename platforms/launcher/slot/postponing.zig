//! Postpones a job as the worker does (its supervisor/postponing.py), with the same files in the slot.
//!
//! A client starts a postponed job up to a hundred times, and asks the project for no work meanwhile. So the launcher and
//! the worker together postpone a job only a few times, and each time they tell the project why.
const std = @import("std");
const client_memory = @import("../os/system.zig").client_memory;
const files = @import("../os/system.zig").files;
const messages = @import("../messages.zig");
const small_files = @import("../os/small_files.zig");
const Allocator = std.mem.Allocator;

/// Postponements of a job.
pub const most = 5;
/// Seconds in which memory or disk space may become free.
pub const seconds = 600;

/// Bytes of a reason that a project accepts.
const longest_reason = 300;
/// Where the channel for messages to the project begins in the client's shared memory (lib/app_ipc.h).
const trickle_up_channel = 6 * 1024;

/// How often the job was postponed.
pub fn count(arena: Allocator) usize {
    var number: usize = 0;
    while (files.lookAtLink(arena, markOf(number)) != null) number += 1;
    return number;
}

/// An empty file for each postponement: a full disk may still have room for a name.
fn markOf(number: usize) []const u8 {
    return messages.text("pymw_postponed_{d}", .{number});
}

/// Whether the task has saved a checkpoint or its outcome, which is worth waiting for. The names are those of the
/// worker's supervisor/workspace.py.
pub fn hasSaved(arena: Allocator) bool {
    for (files.list(arena, ".") catch return false) |name| {
        if (is(name, "pymw_checkpoint") or is(name, "pymw_outcome") or std.mem.endsWith(u8, name, ".sav")) return true;
        if (!is(name, "pymw_saved") and !std.mem.endsWith(u8, name, ".all")) continue;
        for ([_][]const u8{ "snapshot", "said/pymw_outcome" }) |inside| {
            if (files.look(arena, messages.text("{s}/{s}", .{ name, inside })) != null) return true;
        }
    }
    return false;
}

fn is(name: []const u8, other: []const u8) bool {
    return std.mem.eql(u8, name, other);
}

/// Counts a postponement, and tells the project, so that an idle computer may take the task. Where the disk has no room
/// for either, the client's own limit remains.
pub fn note(arena: Allocator, reason: []const u8) void {
    if (files.create(arena, markOf(count(arena)), false)) |handle| files.close(handle) else |_| {}
    const base64 = std.base64.standard.Encoder;
    var buffer: [base64.calcSize(longest_reason)]u8 = undefined;
    const encoded = base64.encode(&buffer, reason[0..@min(reason.len, longest_reason)]);
    const message = messages.text("<variety>pymw</variety>\n<postponed>{s}</postponed>\n", .{encoded});
    small_files.replace(arena, "trickle_up.xml", message) catch return;
    // The first byte says that the channel is full, so it is written last.
    client_memory.write(arena, trickle_up_channel + 1, "<have_new_trickle_up/>\n\x00") catch return;
    client_memory.write(arena, trickle_up_channel, "\x01") catch return;
}
