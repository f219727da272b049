//! Windows: the launcher's hold on a client's slot, from its start until the slot is fit for the client to empty.
//!
//!     launcher ─ job object: worker, task       holds `pymw_claim`; tidies at its end, and dismisses the guard
//!        ╎ a pipe, which closes when the launcher is killed
//!     guard                                     holds `pymw_claim` too; tidies if the pipe closes
//!
//! To tidy is to remove links and open folders (clearing.zig), and then to rename what can't be deleted (parking.zig).
//!
//! The client cannot delete the open claim, so it gives the slot to no other job meanwhile. When it kills a job, it also
//! kills all descendants of the launcher (client/app_control.cpp). So a go-between starts the guard, and ends at once.
//!
//! The guard opens the claim itself. If it inherited it, a kill in the middle of CreateProcess would leave a process
//! that never runs, and holds the claim for ever.
const std = @import("std");
const child = @import("../os/child_windows.zig");
const clearing = @import("clearing.zig");
const files = @import("../os/files_windows.zig");
const messages = @import("../messages.zig");
const parking = @import("parking.zig");
const process = @import("../os/process_windows.zig");
const w = @import("../os/windows_api.zig");
const Allocator = std.mem.Allocator;

const claim_name = "pymw_claim";
/// Each is the only argument of its process.
const go_between_option = "--start-guard";
const guard_option = "--guard";

/// Milliseconds, as long as BOINC's own runtime waits for a slot's lock.
const claim_patience = 35_000;
/// Milliseconds for a process to start or to end.
const process_patience = 60_000;
/// Milliseconds in which the processes of a killed launcher end, and virus scanners close their files.
const guard_patience = 60_000;
const pause = 100;
const short_pause = 5;
/// FILE_SHARE_READ and FILE_SHARE_WRITE. Nobody shares the right to delete the claim.
const share_reading = 1;
const share_writing = 2;
/// ABOVE_NORMAL_PRIORITY_CLASS
const above_the_client = 0x8000;

const Tenancy = struct { arena: Allocator, slot: []const u8, guard: ?w.Handle = null };
var tenancy: Tenancy = undefined;

/// Claims the current folder, and puts back what was parked. Must come before any other process is started, which
/// puts this one into a job object. Leaves the slot when this process exits.
pub fn begin(arena: Allocator, launcher: []const u8) !void {
    tenancy = .{ .arena = arena, .slot = currentFolder(arena) catch |err| return postponed(arena, err) };
    if (claim(arena)) |_| {
        tenancy.guard = startGuard(arena, launcher);
    } else |err| {
        // On a full disk the job goes as far as it can.
        if (err == error.InUse) return postponed(arena, err);
    }
    process.before_exit = &end;
    // After a power failure nobody has tidied. The job can run even if that fails.
    clearing.clear(arena, tenancy.slot) catch {};
    parking.restore(arena, tenancy.slot) catch |err| return postponed(arena, err);
}

/// If the arguments are those of the guard or the go-between, does its work and exits.
pub fn serveAsHelper(arena: Allocator, arguments: []const []const u8) void {
    if (arguments.len != 1) return;
    if (std.mem.eql(u8, arguments[0], go_between_option)) process.exit(goBetween(arena) orelse 0);
    if (std.mem.eql(u8, arguments[0], guard_option)) {
        guard(arena);
        process.exit(0);
    }
}

fn postponed(arena: Allocator, err: files.Error) error{ OutOfMemory, Temporary } {
    if (err == error.OutOfMemory) return error.OutOfMemory;
    return messages.because(error.Temporary, "failed to take over the slot: {s}; it is tried again later", .{files.cause(arena)});
}

fn currentFolder(arena: Allocator) files.Error![]const u8 {
    return std.unicode.wtf16LeToWtf8Alloc(arena, try files.wide(arena, "."));
}

/// Waits while an earlier launcher of this job, or its guard, has the slot.
fn claim(arena: Allocator) files.Error!w.Handle {
    const deadline = process.milliseconds() + claim_patience;
    while (true) : (process.sleep(pause)) {
        return claimIfFree(arena) catch |err| {
            if (err != error.InUse or process.milliseconds() > deadline) return err;
            continue;
        };
    }
}

/// Opens the claim so that a guard can open it too, but no other launcher.
fn claimIfFree(arena: Allocator) files.Error!w.Handle {
    files.close(try files.openAlone(arena, claim_name));
    return openClaim(arena, w.write_access, share_reading, w.open_always);
}

fn openClaim(arena: Allocator, access: u32, share: u32, disposition: u32) files.Error!w.Handle {
    const handle = w.CreateFileW(try files.wide(arena, claim_name), access, share, null, disposition, w.attribute_normal, null);
    return if (handle == w.invalid) files.failure() else handle;
}

/// Returns the guard's process, when it has the claim. The job runs without one, too.
fn startGuard(arena: Allocator, launcher: []const u8) ?w.Handle {
    var reader: w.Handle = undefined;
    var writer: w.Handle = undefined; // stays open, and no other process inherits it
    if (w.CreatePipe(&reader, &writer, null, 0) == 0) return null;
    defer files.close(reader);
    var answer_reader: w.Handle = undefined;
    var answer_writer: w.Handle = undefined;
    if (w.CreatePipe(&answer_reader, &answer_writer, null, 0) == 0) return null;
    defer files.close(answer_reader);
    const started = child.startApart(arena, launcher, go_between_option, reader, answer_writer);
    files.close(answer_writer);
    const go_between = started catch return null;
    defer files.close(go_between.process);
    var guard_id: u32 = 0;
    if (w.WaitForSingleObject(go_between.process, process_patience) != w.wait_object_0) return null;
    _ = w.GetExitCodeProcess(go_between.process, &guard_id);
    // Windows' own exit statuses of failure are larger than any process id.
    if (guard_id == 0 or guard_id >= 0x8000_0000) return null;
    return if (awaitAnswer(answer_reader)) w.OpenProcess(w.terminate_and_wait_access, 0, guard_id) else null;
}

/// Returns whether the guard has written that it has the claim.
fn awaitAnswer(pipe: w.Handle) bool {
    const deadline = process.milliseconds() + process_patience;
    while (process.milliseconds() < deadline) : (process.sleep(short_pause)) {
        var available: u32 = 0;
        if (w.PeekNamedPipe(pipe, null, 0, null, &available, null) == 0) return false;
        if (available > 0) return true;
    }
    return false;
}

/// Passes both pipes on to the guard, and returns its process id.
fn goBetween(arena: Allocator) ?u32 {
    const launcher = process.ownPath(arena) orelse return null;
    const pipe = process.standard(w.std_input) orelse return null;
    const answer = process.standard(w.std_output) orelse return null;
    const started = child.startApart(arena, launcher, guard_option, pipe, answer) catch return null;
    return started.id;
}

fn guard(arena: Allocator) void {
    const pipe = process.standard(w.std_input) orelse return;
    const answer = process.standard(w.std_output) orelse return;
    _ = openClaim(arena, w.read_access, share_reading | share_writing, w.open_existing) catch return;
    // The client empties the slot a second after it has killed the job, and the guard must be there first. With the
    // job's own, lowest priority it could wait for seconds on a busy computer.
    _ = w.SetPriorityClass(w.GetCurrentProcess(), above_the_client);
    // This fails if the launcher has gone already. The claim may then be another job's.
    files.write(answer, "!") catch return;
    var nothing: [1]u8 = undefined;
    _ = files.read(pipe, &nothing) catch {};
    const slot = currentFolder(arena) catch return;
    clearing.clear(arena, slot) catch {};
    // The task's processes are still dying, and the client may be deleting: only a pass that finds nothing is the last.
    const deadline = process.milliseconds() + guard_patience;
    while (process.milliseconds() < deadline) {
        process.sleep(pause);
        const may_have_more = tidy(arena, slot) catch true;
        if (!may_have_more) return;
    }
}

/// Returns whether anything was parked.
fn tidy(arena: Allocator, slot: []const u8) files.Error!bool {
    // What can be parked is parked even if something cannot be cleared.
    const cleared = clearing.clear(arena, slot);
    const has_parked = try parking.park(arena, slot);
    try cleared;
    return has_parked;
}

/// Tidies, and dismisses the guard. After an error the guard tries again, when the job's last processes have gone.
fn end() void {
    _ = tidy(tenancy.arena, tenancy.slot) catch return;
    const handle = tenancy.guard orelse return;
    _ = w.TerminateProcess(handle, 0);
    _ = w.WaitForSingleObject(handle, process_patience);
}
