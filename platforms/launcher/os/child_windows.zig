//! The processes that are started on Windows: in a job object that ends with us, whichever way we end.
const std = @import("std");
const command_line = @import("command_line.zig");
const files = @import("files_windows.zig");
const messages = @import("../messages.zig");
const process = @import("process_windows.zig");
const Capture = @import("ending.zig").Capture;
const Origin = @import("system.zig").Origin;
const w = @import("windows_api.zig");
const Allocator = std.mem.Allocator;

/// Runs another program in this one's place: waits for it and ends with its exit status. Returns only if it can't
/// be started.
pub fn replace(arena: Allocator, program: []const u8, arguments: []const []const u8, _: Origin) files.Error {
    const child = try start(arena, program, arguments, try ownStreams(.with_console));
    _ = w.ResumeThread(child.thread);
    // Ctrl-C goes to the child as well, which decides what to do.
    _ = w.SetConsoleCtrlHandler(&ignoreInterrupt, 1);
    process.exit(awaitStatus(child.process));
}

/// Waits for a process to end, and returns its exit status.
pub fn awaitStatus(other: w.Handle) u32 {
    _ = w.WaitForSingleObject(other, w.infinite);
    var status: u32 = 1;
    _ = w.GetExitCodeProcess(other, &status);
    return status;
}

fn ignoreInterrupt(event: u32) callconv(.winapi) w.Bool {
    return if (event <= 1) 1 else 0;
}

/// Whether a child shares our console. If not, it cannot use that console's handles.
const Console = enum { with_console, without_console };

/// Our standard handles, for a child.
pub fn ownStreams(console: Console) files.Error!Streams {
    return .{
        .input = try inherited(w.std_input, w.read_access, console),
        .output = try inherited(w.std_output, w.write_access, console),
        .err = try inherited(w.std_error, w.write_access, console),
    };
}

/// One of our standard handles so that a child gets it, or nothing at all (NUL) if we have none that it can use.
fn inherited(which: u32, access: u32, console: Console) files.Error!w.Handle {
    const handle = process.standard(which) orelse return nothing(access);
    if (console == .without_console and w.GetFileType(handle) == w.file_type_char) return nothing(access);
    _ = w.SetHandleInformation(handle, 1, 1);
    return handle;
}

fn nothing(access: u32) files.Error!w.Handle {
    var security: w.SecurityAttributes = .{};
    const handle = w.CreateFileW(std.unicode.wtf8ToWtf16LeStringLiteral("NUL"), access, w.share_all, &security, w.open_existing, 0, null);
    return if (handle == w.invalid) files.failure() else handle;
}

const Child = struct { process: w.Handle, thread: w.Handle, id: u32 };

const Streams = struct { input: w.Handle, output: w.Handle, err: w.Handle };

/// Null until this process has tried to enter a job.
var is_in_job: ?bool = null;

/// Puts this process into a job, and so every one that it starts, from its first moment on: at no time could
/// only the launcher be killed. No other process has the handle: it closes only when the launcher ends.
/// Returns whether it is in that job.
pub fn enterJob() bool {
    if (is_in_job) |known| return known;
    is_in_job = jobOf(w.GetCurrentProcess()) != null;
    if (is_in_job.?) return true;
    messages.say("Python runs outside a job object (error {d}); it may outlive the launcher", .{w.GetLastError()});
    return false;
}

/// A new job, which a process is put into. Before Windows 8 one that is in a job already can't be.
fn jobOf(member: w.Handle) ?w.Handle {
    const job = w.CreateJobObjectW(null, null) orelse return null;
    const limits: w.JobLimits = .{ .flags = w.JobLimits.kill_on_job_close };
    const size = @sizeOf(w.JobLimits);
    if (w.SetInformationJobObject(job, w.JobLimits.information_class, &limits, size) == 0) return null;
    if (w.AssignProcessToJobObject(job, member) == 0) return null;
    return job;
}

/// A process that waits to be resumed.
fn start(arena: Allocator, program: []const u8, arguments: []const []const u8, streams: Streams) files.Error!Child {
    _ = enterJob();
    return create(arena, program, arguments, streams, w.create_suspended);
}

/// Starts a program that may outlive this process, unless this one has started another before. It has no console, and
/// gets the two handles as its standard input and output.
pub fn startApart(arena: Allocator, program: []const u8, argument: []const u8, input: w.Handle, output: w.Handle) files.Error!Child {
    for ([_]w.Handle{ input, output }) |handle| _ = w.SetHandleInformation(handle, 1, 1);
    defer for ([_]w.Handle{ input, output }) |handle| {
        _ = w.SetHandleInformation(handle, 1, 0);
    };
    const streams: Streams = .{ .input = input, .output = output, .err = output };
    const child = try create(arena, program, &.{argument}, streams, w.detached_process);
    files.close(child.thread);
    return child;
}

/// `flags` are those of CreateProcess.
pub fn create(arena: Allocator, program: []const u8, arguments: []const []const u8, streams: Streams, flags: u32) files.Error!Child {
    const path = std.unicode.wtf8ToWtf16LeAllocZ(arena, process.pathArgument(program)) catch return error.Failed;
    const line = try command_line.join(arena, program, arguments);
    var startup: w.StartupInfo = .{ .input = streams.input, .output = streams.output, .err = streams.err };
    var information: w.ProcessInformation = undefined;
    if (w.CreateProcessW(path, line, null, null, 1, flags, null, null, &startup, &information) == 0) {
        return files.failure();
    }
    return .{ .process = information.process, .thread = information.thread, .id = information.process_id };
}

pub fn isCrash(_: u32) bool {
    return false;
}

/// Whether an exit status says that the system had nothing to spare: memory, handles, or room for another desktop's program.
pub fn isShortage(status: u32) bool {
    return switch (status) {
        0xc000_0017, 0xc000_009a, 0xc000_012d, 0xc000_0142 => true,
        else => false,
    };
}

pub fn signalName(_: u32) []const u8 {
    return "";
}

/// An exit status, as part of a sentence. Those of the system have names: a missing DLL is 0xC0000135.
pub fn statusName(arena: Allocator, status: u32) []const u8 {
    if (status < 0xc000_0000) return messages.text("{d}", .{status});
    return messages.text("0x{X}: {s}", .{ status, files.describe(arena, w.RtlNtStatusToDosError(status)) });
}

/// Runs a program to its end, or kills it and what it started when the time is over or the buffer full. What an
/// embedded Python says on stderr belongs to its output.
pub fn capture(
    arena: Allocator,
    program: []const u8,
    arguments: []const []const u8,
    buffer: []u8,
    limit: u32,
    origin: Origin,
) !Capture {
    var reader: w.Handle = undefined;
    var writer: w.Handle = undefined;
    var security: w.SecurityAttributes = .{};
    if (w.CreatePipe(&reader, &writer, &security, 0) == 0) return notStarted(arena, files.failure());
    defer files.close(reader);
    _ = w.SetHandleInformation(reader, 1, 0);
    const null_device = nothing(w.read_access | w.write_access) catch |err| return notStarted(arena, err);
    defer files.close(null_device);
    const started = start(arena, program, arguments, .{
        .input = null_device,
        .output = writer,
        .err = if (origin == .embedded) writer else null_device,
    });
    files.close(writer);
    const child = started catch |err| return switch (err) {
        error.OutOfMemory, error.InUse => notStarted(arena, err),
        else => .{ .output = "", .ending = .{ .refused = files.cause(arena) } },
    };
    // Of its own, so that what it starts can be killed with it. Without, before Windows 8, it is killed with us.
    const job = jobOf(child.process);
    _ = w.ResumeThread(child.thread);
    defer {
        _ = w.TerminateProcess(child.process, 1);
        if (job) |handle| files.close(handle);
        files.close(child.thread);
        files.close(child.process);
    }
    return watch(child.process, reader, buffer, limit);
}

fn notStarted(arena: Allocator, err: files.Error) Capture {
    const why = if (err == error.OutOfMemory) "there is no memory" else files.cause(arena);
    return .{ .output = "", .ending = .{ .not_started = why } };
}

fn watch(child: w.Handle, output: w.Handle, buffer: []u8, limit: u32) Capture {
    const deadline = process.milliseconds() + limit;
    var filled: usize = 0;
    while (true) {
        const has_ended = w.WaitForSingleObject(child, 0) == w.wait_object_0;
        var available: u32 = 0;
        if (w.PeekNamedPipe(output, null, 0, null, &available, null) == 0) available = 0;
        if (available > buffer.len - filled) return .{ .output = "", .ending = .too_much_output };
        if (available > 0) {
            var got: u32 = 0;
            _ = w.ReadFile(output, buffer[filled..].ptr, available, &got, null);
            filled += got;
        } else if (has_ended) {
            var status: u32 = 0;
            _ = w.GetExitCodeProcess(child, &status);
            return .{ .output = buffer[0..filled], .ending = .{ .status = status } };
        } else if (process.milliseconds() > deadline) {
            return .{ .output = "", .ending = .too_slow };
        } else w.Sleep(5);
    }
}
