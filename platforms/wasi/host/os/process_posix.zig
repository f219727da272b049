//! This process on Linux and macOS: memory, the guest's thread, faults, clocks, standard files.
const builtin = @import("builtin");
const std = @import("std");
const system = @import("system.zig");
const c = std.c;

/// A large guard: a function with many variables must not step over it.
const guard_size = 1 << 20;
const stack_size = 64 << 20;
/// `messages.Status.busy`
const no_memory = 73;
var guard: []const u8 = &.{};

/// The entry point of the program: hands it its arguments, without its own name.
pub fn Entry(comptime program: fn (arguments: []const []const u8) noreturn) type {
    return struct {
        pub fn main(count: c_int, values: [*]const [*:0]const u8) callconv(.c) c_int {
            // A limit of file sizes makes a write fail, and a closed pipe too; neither ends the process.
            ignore(.XFSZ);
            ignore(.PIPE);
            // A computer that shuts down asks every process to end. The supervisor, too, which asks for a last snapshot first.
            ignore(.TERM);
            ignore(.HUP);
            // A task's memory and files are private. On a Mac the client has another user, of our group.
            _ = c.umask(if (system.is_macos) 0o007 else 0o077);
            const given = values[0..@intCast(count)];
            const arguments = std.heap.page_allocator.alloc([]const u8, given.len -| 1) catch exit(71);
            for (arguments, given[given.len - arguments.len ..]) |*argument, value| argument.* = std.mem.span(value);
            program(arguments);
        }
    };
}

pub const entry_name = "main";

fn ignore(signal: c.SIG) void {
    const action: c.Sigaction = .{ .handler = .{ .handler = c.SIG.IGN }, .mask = std.mem.zeroes(c.sigset_t), .flags = 0 };
    _ = c.sigaction(signal, &action, null);
}

/// Ends at once: no output is waiting to be written.
pub fn exit(status: u8) noreturn {
    c._exit(status);
}

/// Address space without memory behind it, or null; at `place`, if that is not 0.
pub fn reserve(place: usize, size: usize) ?[*]u8 {
    const flags: c.MAP = .{ .TYPE = .PRIVATE, .ANONYMOUS = true, .NORESERVE = true };
    const found = c.mmap(@ptrFromInt(place), size, .{}, flags, -1, 0);
    if (found == c.MAP_FAILED) return null;
    // For the system the place is only a hint. If something else is there, this fails.
    return if (place != 0 and @intFromPtr(found) != place) null else @ptrCast(found);
}

/// Puts memory, all zeros, behind a part of what was reserved.
pub fn commit(part: []u8) bool {
    return part.len == 0 or c.mprotect(@ptrCast(@alignCast(part.ptr)), part.len, .{ .READ = true, .WRITE = true }) == 0;
}

/// Runs the guest in a thread with a stack of known size, and never returns.
pub fn runGuest(comptime function: fn () noreturn) noreturn {
    const main = struct {
        fn run(_: ?*anyopaque) callconv(.c) ?*anyopaque {
            const other_stack = reserve(0, 64 << 10).?;
            if (!commit(other_stack[0 .. 64 << 10])) exit(no_memory);
            var stack: c.stack_t = .{ .sp = other_stack, .flags = 0, .size = 64 << 10 };
            _ = c.sigaltstack(&stack, null);
            function();
        }
    }.run;
    const stack = reserve(0, guard_size + stack_size) orelse exit(no_memory);
    guard = stack[0..guard_size];
    if (!commit(stack[guard_size..][0..stack_size])) exit(no_memory);
    var attributes: c.pthread_attr_t = undefined;
    _ = c.pthread_attr_init(&attributes);
    _ = c.pthread_attr_setstack(&attributes, stack + guard_size, stack_size);
    var thread: c.pthread_t = undefined;
    if (c.pthread_create(&thread, &attributes, main, null) != .SUCCESS) exit(no_memory);
    _ = c.pthread_join(thread, null);
    unreachable;
}

/// Runs `function` beside the guest.
pub fn runBeside(comptime function: fn () noreturn) bool {
    const main = struct {
        fn run(_: ?*anyopaque) callconv(.c) ?*anyopaque {
            function();
        }
    }.run;
    var thread: c.pthread_t = undefined;
    return c.pthread_create(&thread, null, main, null) == .SUCCESS;
}

/// Calls `ended` when the guest's thread touches what is not there: its stack's end, or anything else.
pub fn watchFaults(comptime ended: fn (stack_overflow: bool) noreturn) void {
    const handler = struct {
        fn handle(_: c.SIG, info: *const c.siginfo_t, _: ?*anyopaque) callconv(.c) void {
            const address = @intFromPtr(if (builtin.os.tag == .linux) info.fields.sigfault.addr else info.addr);
            ended(address -% @intFromPtr(guard.ptr) < guard.len);
        }
    }.handle;
    const action: c.Sigaction = .{
        .handler = .{ .sigaction = handler },
        .mask = std.mem.zeroes(c.sigset_t),
        .flags = c.SA.SIGINFO | c.SA.ONSTACK,
    };
    for ([_]c.SIG{ .SEGV, .BUS, .ILL, .FPE }) |signal| _ = c.sigaction(signal, &action, null);
}

/// Nanoseconds.
pub fn now(clock: system.Clock) u64 {
    var time: c.timespec = undefined;
    const id: c.clockid_t = switch (clock) {
        .calendar => .REALTIME,
        .steady => .MONOTONIC,
        .processor => .PROCESS_CPUTIME_ID,
    };
    if (c.clock_gettime(id, &time) != 0) return 0;
    return @as(u64, @intCast(time.sec)) * std.time.ns_per_s + @as(u64, @intCast(time.nsec));
}

pub fn sleep(nanoseconds: u64) void {
    var time: c.timespec = .{
        .sec = @intCast(@min(nanoseconds / std.time.ns_per_s, std.math.maxInt(i32))),
        .nsec = @intCast(nanoseconds % std.time.ns_per_s),
    };
    // A process that was paused sleeps for the rest of the time.
    while (c.nanosleep(&time, &time) != 0) {}
}

/// What the supervisor has sent; 0 bytes when it is gone.
pub fn readInput(buffer: []u8) usize {
    while (true) {
        const got = c.read(0, buffer.ptr, buffer.len);
        if (got >= 0) return @intCast(got);
        if (c._errno().* != @backingInt(c.E.INTR)) return 0;
    }
}

pub const Output = enum(c_int) { output = 1, errors = 2 };

/// Writes to stdout or stderr. False if the pipe has no reader, or the disk is full.
pub fn writeOutput(where: Output, bytes: []const u8) bool {
    var rest = bytes;
    while (rest.len > 0) {
        const put = c.write(@backingInt(where), rest.ptr, rest.len);
        if (put < 0 and c._errno().* == @backingInt(c.E.INTR)) continue;
        if (put < 0) return false;
        rest = rest[@intCast(put)..];
    }
    return true;
}
