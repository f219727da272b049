//! How the launcher ends when no worker was started.
const std = @import("std");
const small_files = @import("os/small_files.zig");
const messages = @import("messages.zig");
const stated_failure = @import("slot/stated_failure.zig");
const postponing = @import("slot/postponing.zig");
const installation = @import("installation.zig");
const files = @import("os/system.zig").files;
const process = @import("os/system.zig").process;
const isUnderClient = @import("context.zig").isUnderClient;

/// BOINC's EXIT_INIT_FAILURE.
const init_failure = 206;

/// In the slot: room on the disk for the file by which a client is asked to wait. The worker uses it, too.
const reserved_name = "pymw_reserved";
/// Seconds in which a full disk may get room for that file if there was none to reserve.
const patience = 10 * 60;

/// The identity of the slot's stderr.txt. This process has that file open, so no new one can get the same.
var own_stderr: ?[2]u64 = null;

/// Remembers which job has the slot.
pub fn noteSlot(arena: std.mem.Allocator) void {
    if (files.look(arena, "stderr.txt")) |found| own_stderr = found.identity;
}

/// A client may forget a job that still runs, and give its slot to another one: see `Slot.is_lost` of the worker.
fn hasLostSlot(arena: std.mem.Allocator) bool {
    const own = own_stderr orelse return false;
    const found = files.look(arena, "stderr.txt") orelse return false;
    return !std.meta.eql(own, found.identity);
}

/// Must be called before anything else may fill the disk.
pub fn reserve(arena: std.mem.Allocator) void {
    if (isUnderClient(arena)) small_files.reserve(arena, reserved_name);
}

/// Says why, and ends the process. Under a client, a problem that may pass leads to a temporary exit, a few times.
pub fn fail(arena: std.mem.Allocator, err: anyerror) noreturn {
    // The only writer that can fail here is one into memory.
    const lacks_memory = err == error.OutOfMemory or err == error.WriteFailed;
    if (lacks_memory) messages.reason = "failed to get memory: the machine has none to spare; it is tried again later";
    if (!isUnderClient(arena) or hasLostSlot(arena)) refuse();
    if (err == error.Temporary or lacks_memory) {
        const count = postponing.count(arena);
        if (count < postponing.most or postponing.hasSaved(arena)) exitForNow(arena);
        const cause = std.mem.cutSuffix(u8, messages.reason, "; it is tried again later") orelse messages.reason;
        messages.reason = messages.text("the task was postponed {d} times: {s}", .{ count, cause });
        giveBack(arena, "busy");
    }
    const kind = messages.kind orelse if (err == error.Absent) "python" else "other";
    // A client repairs its files only for a new job, and asks for none while this one waits.
    if (postponing.hasSaved(arena) and !std.mem.eql(u8, kind, installation.kind)) exitForNow(arena);
    giveBack(arena, kind);
}

/// Ends the job, so that the project sends it to another computer.
fn giveBack(arena: std.mem.Allocator, kind: []const u8) noreturn {
    messages.say("{s}", .{messages.reason});
    messages.stateKind(kind);
    stated_failure.deliver(arena, init_failure, kind) catch process.exit(init_failure);
    process.exit(0);
}

/// Says why, and ends the process; tells a client nothing.
pub fn refuse() noreturn {
    messages.say("{s}", .{messages.reason});
    process.exit(init_failure);
}

/// The client reads the file only if it has the second line.
fn exitForNow(arena: std.mem.Allocator) noreturn {
    messages.say("{s}", .{messages.reason});
    const text = messages.text("{d}\n{s}\n", .{ postponing.seconds, messages.reason });
    // Without the file the client would start the job again at once, a hundred times, and give it up.
    for (0..patience) |_| {
        if (hasLostSlot(arena)) process.exit(0);
        if (small_files.replaceReserved(arena, reserved_name, "boinc_temporary_exit", text)) break else |_| process.sleep(1000);
    }
    postponing.note(arena, messages.reason);
    process.exit(0);
}
