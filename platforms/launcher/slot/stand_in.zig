//! Windows: starts the worker so that the launcher has no descendants, and is only its stand-in.
//!
//! When a client asks a job to quit, it notes the ids of the job's descendants. It kills these ids again when the
//! restarted job ends, and Windows has given them to other programs by then (client/app_control.cpp). So a go-between
//! starts the worker, and ends at once. The worker stays in the launcher's job object, and names itself to the client.
//! On Unix the worker does all this itself: pymw_worker/boinc/stand_in.py.
const std = @import("std");
const child = @import("../os/child_windows.zig");
const files = @import("../os/files_windows.zig");
const process = @import("../os/process_windows.zig");
const w = @import("../os/windows_api.zig");
const Allocator = std.mem.Allocator;

/// Makes a launcher the go-between, whose arguments are a program and its own. An option would let a server start any
/// program, because it writes the job's command line.
const go_between_variable = "PYMW_GO_BETWEEN";
const wide_variable = std.unicode.wtf8ToWtf16LeStringLiteral(go_between_variable);

/// The go-between's exit status is one of these kinds with a number. Windows' own statuses never have bit 29.
const kind_bits: u32 = 0xe000_0000;
const kind_process_id: u32 = 0x2000_0000;
const kind_error: u32 = 0xa000_0000;
/// ERROR_NO_SYSTEM_RESOURCES, which postpones the job.
const passing_error = 1450;

/// As `child.replace`.
pub fn replace(arena: Allocator, launcher: []const u8, program: []const u8, arguments: []const []const u8) files.Error {
    // Without a job object, the client's list of descendants is all that ends a task with its launcher.
    if (!child.enterJob()) return child.replace(arena, program, arguments, .machine);
    // Windows cannot start the launcher by a path that is too long, which is no fault of the Python.
    const go_between = startGoBetween(arena, launcher, program, arguments) catch return child.replace(arena, program, arguments, .machine);
    const worker = try awaitWorker(go_between);
    if (w.NtResumeProcess(worker) < 0) return files.failureOf(passing_error);
    // Since Windows 8, a console is a child of its program.
    _ = w.FreeConsole();
    process.exit(child.awaitStatus(worker));
}

/// Its handle stays open, so that no other process gets its id and passes for the worker's parent.
fn startGoBetween(arena: Allocator, launcher: []const u8, program: []const u8, arguments: []const []const u8) files.Error!w.Handle {
    const command = try std.mem.concat(arena, []const u8, &.{ &.{program}, arguments });
    const streams = try child.ownStreams(.without_console);
    if (w.SetEnvironmentVariableW(wide_variable, wide_variable) == 0) return files.failure();
    defer _ = w.SetEnvironmentVariableW(wide_variable, null);
    const started = try child.create(arena, launcher, command, streams, w.detached_process);
    return started.process;
}

/// Returns the worker's process, which waits to be resumed.
fn awaitWorker(go_between: w.Handle) files.Error!w.Handle {
    const status = child.awaitStatus(go_between);
    const number = status & ~kind_bits;
    return switch (status & kind_bits) {
        kind_process_id => w.OpenProcess(w.resume_and_wait_access, 0, number) orelse files.failureOf(passing_error),
        kind_error => files.failureOf(number),
        else => files.failureOf(passing_error),
    };
}

/// If this process is the go-between, does its work and exits.
pub fn serveAsGoBetween(arena: Allocator, command: []const []const u8) void {
    if (command.len == 0 or process.environment(arena, go_between_variable) == null) return;
    _ = w.SetEnvironmentVariableW(wide_variable, null);
    const streams = child.ownStreams(.without_console) catch process.exit(kind_error | passing_error);
    const flags = w.create_suspended | w.create_no_window;
    const worker = child.create(arena, command[0], command[1..], streams, flags) catch process.exit(kind_error | w.GetLastError());
    process.exit(kind_process_id | worker.id);
}
