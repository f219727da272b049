//! This process and the ones it starts, through libc.
const builtin = @import("builtin");
const std = @import("std");
const c = std.c;
const Allocator = std.mem.Allocator;
const files = @import("files_posix.zig");
const is_mac32 = @import("system.zig").is_mac32;
const libc = if (is_mac32) @import("mac32/libc.zig") else c;
const Capture = @import("ending.zig").Capture;
const Ending = @import("ending.zig").Ending;
const Origin = @import("system.zig").Origin;

pub const entry_name = "main";

comptime {
    if (is_mac32) {
        _ = @import("mac32/arithmetic.zig");
        _ = @import("mac32/start.zig");
    }
}

/// The entry point of a program: hands it its arguments, without its own name.
pub fn Entry(comptime program: fn (arena: Allocator, arguments: []const []const u8) noreturn) type {
    return struct {
        pub fn main(count: c_int, values: [*]const [*:0]const u8) callconv(.c) c_int {
            var arena: std.heap.ArenaAllocator = .init(std.heap.page_allocator);
            openStandardFiles();
            inherited.setAside();
            const given = values[0..@intCast(count)];
            if (given.len > 0) called_as = std.mem.span(given[0]);
            const arguments = arena.allocator().alloc([]const u8, given.len -| 1) catch exit(1);
            for (arguments, given[given.len - arguments.len ..]) |*argument, value| argument.* = std.mem.span(value);
            program(arena.allocator(), arguments);
        }
    };
}

/// Whoever starts us may have closed some of the first three: the next file would take the number, and get our messages.
fn openStandardFiles() void {
    while (true) {
        const handle = c.open("/dev/null", .{ .ACCMODE = .RDWR }, @as(c_uint, 0));
        if (handle > 2) files.close(handle);
        if (handle < 0 or handle > 2) return;
    }
}

/// What our parent has set for the processes below it. It is not for us, so it is set aside until we start another program.
const Inherited = struct {
    mask: c.mode_t = 0,
    on_large_file: ?*const anyopaque = null,

    /// A umask may not take from the owner the right to read, enter and run what we make, nor leave it open to everyone.
    /// With a limit of file sizes (`ulimit -f`), a write that exceeds it must fail, not end the process.
    fn setAside(settings: *Inherited) void {
        settings.mask = c.umask(0o022);
        _ = c.umask(settings.mask & 0o077 | 0o022);
        settings.on_large_file = signal(@intCast(@backingInt(c.SIG.XFSZ)), ignored);
    }

    fn restore(settings: Inherited) void {
        _ = c.umask(settings.mask);
        _ = signal(@intCast(@backingInt(c.SIG.XFSZ)), settings.on_large_file);
    }

    /// `SIG_IGN`
    const ignored: *const anyopaque = @ptrFromInt(1);
};

var inherited: Inherited = .{};

/// `os.name` of a Python made for this system.
pub const os_name = "posix";

var called_as: []const u8 = "";

pub fn exit(status: u32) noreturn {
    c.exit(@truncate(@as(c_int, @bitCast(status))));
}

pub fn id() u32 {
    return @intCast(c.getpid());
}

pub fn userId() u32 {
    return c.geteuid();
}

/// Seconds since 1970.
pub fn now() i64 {
    return clock(.REALTIME).sec;
}

/// From a clock that never jumps.
pub fn milliseconds() u64 {
    const time = clock(.MONOTONIC);
    return @as(u64, @intCast(time.sec)) * 1000 + @as(u64, @intCast(time.nsec)) / std.time.ns_per_ms;
}

fn clock(which: c.clockid_t) c.timespec {
    var time: c.timespec = undefined;
    _ = libc.clock_gettime(which, &time);
    return time;
}

/// A number that no other process started at the same moment has.
pub fn uniqueNumber() u64 {
    return @as(u64, @intCast(clock(.REALTIME).nsec)) ^ @intFromPtr(&called_as);
}

/// `YYYY-mm-dd HH:MM:SS`, local time, as every BOINC application begins its messages.
pub fn timestamp(buffer: *[32]u8) []const u8 {
    const seconds: c.time_t = @intCast(now());
    var broken_down: [64]u8 align(16) = undefined;
    const filled = strftime(buffer, buffer.len, "%Y-%m-%d %H:%M:%S", localtime_r(&seconds, &broken_down));
    return buffer[0..filled];
}

pub fn sleep(duration: u32) void {
    const time: c.timespec = .{
        .sec = @intCast(duration / 1000),
        .nsec = @intCast(duration % 1000 * std.time.ns_per_ms),
    };
    _ = c.nanosleep(&time, null);
}

pub fn environment(arena: Allocator, name: []const u8) ?[]const u8 {
    const value = c.getenv(arena.dupeSentinel(u8, name, 0) catch return null) orelse return null;
    return std.mem.span(value);
}

/// Absolute path of the running program. Without /proc (an empty chroot) the kernel's own record of the name
/// that was executed is used, which may be relative to the current folder.
pub fn ownPath(arena: Allocator) ?[]const u8 {
    if (builtin.os.tag == .macos) {
        var buffer: [std.fs.max_path_bytes]u8 = undefined;
        var size: u32 = buffer.len;
        if (c._NSGetExecutablePath(&buffer, &size) != 0) return null;
        return files.realPath(arena, std.mem.sliceTo(&buffer, 0));
    }
    if (files.realPath(arena, "/proc/self/exe")) |path| return path;
    const executed = c.getauxval(at_execfn);
    if (executed == 0) return files.realPath(arena, called_as);
    return files.realPath(arena, std.mem.span(@as([*:0]const u8, @ptrFromInt(executed))));
}

/// The path by which this program was started, with its links. It may be relative.
pub fn startedAs(arena: Allocator) ?[]const u8 {
    if (std.mem.findScalar(u8, called_as, '/') != null) return called_as;
    // It was found in PATH.
    if (builtin.os.tag == .macos) {
        const buffer = arena.alloc(u8, std.fs.max_path_bytes) catch return null;
        var size: u32 = @intCast(buffer.len);
        return if (c._NSGetExecutablePath(buffer.ptr, &size) == 0) std.mem.sliceTo(buffer, 0) else null;
    }
    const executed = c.getauxval(at_execfn);
    return if (executed == 0) null else std.mem.span(@as([*:0]const u8, @ptrFromInt(executed)));
}

/// `AT_EXECFN` of Linux's <elf.h>.
const at_execfn = 31;

pub fn writeError(bytes: []const u8) void {
    files.write(2, bytes) catch {};
}

pub fn writeOutput(bytes: []const u8) void {
    files.write(1, bytes) catch {};
}

/// Whether a Python 2 can open a file with this path. Here paths are bytes.
pub fn isLegible(_: Allocator, _: []const u8) bool {
    return true;
}

/// A path as another program is given it.
pub fn pathArgument(path: []const u8) []const u8 {
    return path;
}

/// A list of arguments or variables, as the kernel takes it.
const Strings = [*:null]const ?[*:0]const u8;

/// Becomes another program. Returns only if that fails.
pub fn replace(arena: Allocator, program: []const u8, arguments: []const []const u8, origin: Origin) files.Error {
    const path = try arena.dupeSentinel(u8, program, 0);
    const list = try argumentList(arena, program, arguments);
    const variables = try cleanEnvironment(arena, origin);
    inherited.restore();
    _ = c.execve(path, list, variables);
    const failure = files.failure();
    inherited.setAside();
    return failure;
}

fn argumentList(arena: Allocator, program: []const u8, arguments: []const []const u8) !Strings {
    const list = try arena.allocSentinel(?[*:0]const u8, arguments.len + 1, null);
    list[0] = try arena.dupeSentinel(u8, program, 0);
    for (list[1..], arguments) |*slot, argument| slot.* = try arena.dupeSentinel(u8, argument, 0);
    return list.ptr;
}

/// The environment without what the client adds for libraries: its entries are relative to the slot folder,
/// and would make Python load anything from the project folder. An embedded Python has its own C library,
/// which the machine's libraries that are preloaded into every process may not fit.
fn cleanEnvironment(arena: Allocator, origin: Origin) !Strings {
    var kept: std.ArrayList(?[*:0]const u8) = .empty;
    var index: usize = 0;
    while (c.environ[index]) |variable| : (index += 1) {
        const name, const value = std.mem.cutScalar(u8, std.mem.span(variable), '=') orelse continue;
        if (std.mem.eql(u8, name, "LD_LIBRARY_PATH") or std.mem.eql(u8, name, "DYLD_LIBRARY_PATH")) {
            const absolute = try absoluteEntries(arena, value);
            if (absolute.len == 0) continue;
            try kept.append(arena, (try std.mem.concatWithSentinel(arena, u8, &.{ name, "=", absolute }, 0)).ptr);
        } else if (origin == .machine or !isPreloading(name)) try kept.append(arena, variable);
    }
    return (try kept.toOwnedSliceSentinel(arena, null)).ptr;
}

fn isPreloading(name: []const u8) bool {
    for ([_][]const u8{ "LD_PRELOAD", "LD_AUDIT", "DYLD_INSERT_LIBRARIES" }) |one| {
        if (std.mem.eql(u8, name, one)) return true;
    }
    return false;
}

fn absoluteEntries(arena: Allocator, list: []const u8) ![]const u8 {
    var kept: std.ArrayList([]const u8) = .empty;
    var entries = std.mem.splitScalar(u8, list, ':');
    while (entries.next()) |entry| {
        if (entry.len > 0 and entry[0] == '/') try kept.append(arena, entry);
    }
    return std.mem.join(arena, ":", kept.items);
}

/// Whether a signal is sent to a process for what it does itself, not by another process.
pub fn isCrash(number: u32) bool {
    for ([_]c.SIG{ .ILL, .TRAP, .ABRT, .BUS, .FPE, .SEGV, .SYS }) |crash| {
        if (number == @backingInt(crash)) return true;
    }
    return false;
}

/// Whether an exit status says that the system had nothing to spare. Here it only says that a program chose to end.
pub fn isShortage(_: u32) bool {
    return false;
}

pub fn signalName(number: u32) []const u8 {
    return std.mem.span(strsignal(@intCast(number)));
}

/// An exit status, as part of a sentence.
pub fn statusName(arena: Allocator, status: u32) []const u8 {
    return std.fmt.allocPrint(arena, "{d}", .{status}) catch "";
}

/// Gives the program that this process becomes what the worker's `environment.py` gives a task's process, so that the
/// worker's forks may be one. False on systems without forks.
pub fn prepareToFork(arena: Allocator) error{OutOfMemory}!bool {
    var hidden: std.ArrayList([*:0]const u8) = .empty;
    var index: usize = 0;
    while (c.environ[index]) |variable| : (index += 1) {
        const name, _ = std.mem.cutScalar(u8, std.mem.span(variable), '=') orelse continue;
        for ([_][]const u8{ "PYTHON", "LANG", "LC_" }) |begin| if (std.mem.startsWith(u8, name, begin)) try hidden.append(arena, try arena.dupeSentinel(u8, name, 0));
    }
    for (hidden.items) |name| _ = unsetenv(name);
    try set("PYTHONHASHSEED", "0");
    try set("PYTHONIOENCODING", "utf-8:backslashreplace");
    try set("PYTHONUTF8", "1");
    try set("PYTHONDONTWRITEBYTECODE", "1");
    return true;
}

fn set(name: [*:0]const u8, value: [*:0]const u8) error{OutOfMemory}!void {
    if (setenv(name, value, 1) != 0) return error.OutOfMemory;
}

/// Runs a program to its end, or kills it and its process group when the time is over or the buffer full. What an
/// embedded Python says on stderr belongs to its output.
pub fn capture(
    arena: Allocator,
    program: []const u8,
    arguments: []const []const u8,
    buffer: []u8,
    limit: u32,
    origin: Origin,
) !Capture {
    const path = try arena.dupeSentinel(u8, program, 0);
    const list = try argumentList(arena, program, arguments);
    const variables = try cleanEnvironment(arena, origin);
    var ends: [2]c.fd_t = undefined;
    if (c.pipe(&ends) != 0) return notStarted(arena);
    // Closed by a successful exec; else the child writes the error into it.
    var refusal: [2]c.fd_t = undefined;
    if (c.pipe(&refusal) != 0) {
        for (ends) |end| files.close(end);
        return notStarted(arena);
    }
    for (refusal) |end| _ = c.fcntl(end, c.F.SETFD, @as(c_int, c.FD_CLOEXEC));
    // Whoever started us may ignore it, and with it the way in which our children end.
    _ = signal(@intCast(@backingInt(c.SIG.CHLD)), null);
    const child = c.fork();
    if (child == 0) becomeProbe(path, list, variables, ends, refusal, origin);
    for ([_]c.fd_t{ ends[1], refusal[1] }) |end| files.close(end);
    defer for ([_]c.fd_t{ ends[0], refusal[0] }) |end| {
        files.close(end);
    };
    if (child < 0) return notStarted(arena);
    // In the parent as well, so that the group exists whichever of the two runs first.
    _ = c.setpgid(child, child);
    const captured = watch(child, ends[0], buffer, milliseconds() + limit);
    var why: c_int = 0;
    if (c.read(refusal[0], std.mem.asBytes(&why), @sizeOf(c_int)) != @sizeOf(c_int)) return captured;
    c._errno().* = why;
    return switch (files.failure()) {
        error.OutOfMemory, error.InUse => notStarted(arena),
        else => .{ .output = "", .ending = .{ .refused = files.cause(arena) } },
    };
}

fn notStarted(arena: Allocator) Capture {
    files.failure() catch {};
    return .{ .output = "", .ending = .{ .not_started = files.cause(arena) } };
}

fn becomeProbe(
    path: [*:0]const u8,
    list: Strings,
    variables: Strings,
    ends: [2]c.fd_t,
    refusal: [2]c.fd_t,
    origin: Origin,
) noreturn {
    _ = c.setpgid(0, 0);
    if (builtin.os.tag == .linux) {
        _ = c.prctl(@backingInt(std.os.linux.PR.SET_PDEATHSIG), @as(c_ulong, @backingInt(c.SIG.KILL)));
    }
    const nothing = c.open("/dev/null", .{ .ACCMODE = .RDWR }, @as(c_uint, 0));
    _ = c.dup2(nothing, 0);
    _ = c.dup2(ends[1], 1);
    _ = c.dup2(if (origin == .embedded) ends[1] else nothing, 2);
    for (ends) |end| if (end > 2) files.close(end);
    inherited.restore();
    _ = c.execve(path, list, variables);
    _ = c.write(refusal[1], std.mem.asBytes(c._errno()), @sizeOf(c_int));
    c._exit(127);
}

fn watch(child: c.pid_t, output: c.fd_t, buffer: []u8, deadline: u64) Capture {
    var filled: usize = 0;
    while (milliseconds() < deadline and filled < buffer.len) {
        var waiting = [1]c.pollfd{.{ .fd = output, .events = c.POLL.IN, .revents = 0 }};
        if (c.poll(&waiting, 1, @intCast(deadline -| milliseconds())) <= 0) continue;
        const got = c.read(output, buffer[filled..].ptr, buffer.len - filled);
        if (got <= 0) break;
        filled += @intCast(got);
    }
    if (filled < buffer.len) {
        if (waitFor(child, deadline)) |ending| return .{ .output = buffer[0..filled], .ending = ending };
    }
    _ = c.kill(-child, .KILL);
    _ = c.waitpid(child, null, 0);
    return .{ .output = "", .ending = if (filled < buffer.len) .too_slow else .too_much_output };
}

/// How a process that closed its output ended, or null if it does not end in time.
fn waitFor(child: c.pid_t, deadline: u64) ?Ending {
    var status: c_int = 0;
    while (c.waitpid(child, &status, c.W.NOHANG) != child) {
        if (milliseconds() >= deadline) return null;
        sleep(2);
    }
    const bits: u32 = @bitCast(status);
    if (c.W.IFEXITED(bits)) return .{ .status = c.W.EXITSTATUS(bits) };
    return .{ .signal = bits & 0x7f };
}

extern "c" fn setenv(name: [*:0]const u8, value: [*:0]const u8, overwrite: c_int) c_int;
extern "c" fn signal(number: c_int, handler: ?*const anyopaque) ?*const anyopaque;
extern "c" fn strsignal(number: c_int) [*:0]const u8;
extern "c" fn unsetenv(name: [*:0]const u8) c_int;
extern "c" fn strftime(buffer: [*]u8, size: usize, format: [*:0]const u8, time: *const anyopaque) usize;
extern "c" fn localtime_r(time: *const c.time_t, broken_down: *anyopaque) *anyopaque;
