//! This process on Windows: memory, the guest's thread, faults, clocks, standard files.
const std = @import("std");
const system = @import("system.zig");
const w = @import("windows_api.zig");

const stack_size = 64 << 20;
/// `messages.Status.busy`
const no_memory = 73;

pub const entry_name = "wWinMainCRTStartup";

/// The entry point of the program: hands it its arguments, without its own name.
pub fn Entry(comptime program: fn (arguments: []const []const u8) noreturn) type {
    return struct {
        // Windows promises no more than 4 bytes on x86.
        pub fn main() callconv(.withStackAlign(.c, 1)) noreturn {
            // SEM_FAILCRITICALERRORS | SEM_NOGPFAULTERRORBOX: no user is there to close a dialog box.
            _ = w.SetErrorMode(0x1 | 0x2);
            program(arguments() catch exit(71));
        }
    };
}

fn arguments() ![]const []const u8 {
    const memory = std.heap.page_allocator;
    var parts: std.process.Args.Iterator.Windows = try .init(memory, std.mem.span(w.GetCommandLineW()));
    var found: std.ArrayList([]const u8) = .empty;
    _ = parts.next();
    while (parts.next()) |argument| try found.append(memory, try memory.dupe(u8, argument));
    return found.items;
}

/// Ends at once: no output is waiting to be written.
pub fn exit(status: u8) noreturn {
    _ = w.TerminateProcess(w.GetCurrentProcess(), status);
    while (true) w.Sleep(w.infinite);
}

/// Address space without memory behind it, or null; at `place`, if that is not 0.
pub fn reserve(place: usize, size: usize) ?[*]u8 {
    return w.VirtualAlloc(@ptrFromInt(place), size, w.memory_reserve, w.page_no_access);
}

/// Puts memory, all zeros, behind a part of what was reserved.
pub fn commit(part: []u8) bool {
    return part.len == 0 or w.VirtualAlloc(part.ptr, part.len, w.memory_commit, w.page_read_write) != null;
}

/// Runs the guest in a thread with a stack of known size, and never returns.
pub fn runGuest(comptime function: fn () noreturn) noreturn {
    const main = struct {
        fn run(_: ?*anyopaque) callconv(.withStackAlign(.winapi, 1)) u32 {
            guaranteeStack();
            function();
        }
    }.run;
    const thread = w.CreateThread(null, stack_size, main, null, w.stack_size_is_reservation, null) orelse exit(no_memory);
    _ = w.WaitForSingleObject(thread, w.infinite);
    exit(79);
}

/// Leaves room on the stack for what handles its overflow. Windows XP has no such call; there little room is left.
fn guaranteeStack() void {
    const literal = std.unicode.utf8ToUtf16LeStringLiteral;
    const kernel = w.GetModuleHandleW(literal("kernel32.dll")) orelse return;
    const found = w.GetProcAddress(kernel, "SetThreadStackGuarantee") orelse return;
    var size: u32 = 64 << 10;
    _ = @as(*const fn (*u32) callconv(.winapi) w.Bool, @ptrCast(@alignCast(found)))(&size);
}

/// Runs `function` beside the guest, and returns when its thread runs.
///
/// 32-bit Wine 8.0 crashes with SIGSEGV if a process ends while one of its threads is still starting, and a short
/// task can end that soon.
pub fn runBeside(comptime function: fn () noreturn) bool {
    const thread = struct {
        var has_started: std.atomic.Value(bool) = .init(false);

        fn run(_: ?*anyopaque) callconv(.withStackAlign(.winapi, 1)) u32 {
            has_started.store(true, .release);
            function();
        }
    };
    if (w.CreateThread(null, 0, thread.run, null, 0, null) == null) return false;
    while (!thread.has_started.load(.acquire)) w.Sleep(1);
    return true;
}

/// Calls `ended` when the guest's thread touches what is not there: its stack's end, or anything else.
pub fn watchFaults(comptime ended: fn (stack_overflow: bool) noreturn) void {
    const handler = struct {
        fn handle(exception: *w.Exception) callconv(.winapi) i32 {
            switch (exception.record.code) {
                // EXCEPTION_STACK_OVERFLOW
                0xc00000fd => ended(true),
                // An access violation, an illegal instruction, a division, a float.
                0xc0000005, 0xc000001d, 0xc0000094, 0xc0000095, 0xc0000096 => ended(false),
                else => return 0,
            }
        }
    }.handle;
    _ = w.AddVectoredExceptionHandler(1, handler);
}

/// Nanoseconds.
pub fn now(clock: system.Clock) u64 {
    switch (clock) {
        .calendar => {
            var time: u64 = 0;
            w.GetSystemTimeAsFileTime(&time);
            return (time -| 116_444_736_000_000_000) * 100;
        },
        .steady => {
            var count: u64 = 0;
            var frequency: u64 = 1;
            _ = w.QueryPerformanceCounter(&count);
            _ = w.QueryPerformanceFrequency(&frequency);
            return @intCast(@as(u128, count) * std.time.ns_per_s / @max(1, frequency));
        },
        .processor => {
            var times: [4]u64 = @splat(0);
            _ = w.GetProcessTimes(w.GetCurrentProcess(), &times[0], &times[1], &times[2], &times[3]);
            return (times[2] + times[3]) * 100;
        },
    }
}

pub fn sleep(nanoseconds: u64) void {
    const milliseconds = std.math.divCeil(u64, nanoseconds, std.time.ns_per_ms) catch unreachable;
    w.Sleep(@intCast(@min(milliseconds, w.infinite - 1)));
}

/// What the supervisor has sent; 0 bytes when it is gone.
pub fn readInput(buffer: []u8) usize {
    var got: u32 = 0;
    const handle = w.GetStdHandle(w.standard_input) orelse return 0;
    return if (w.ReadFile(handle, buffer.ptr, @intCast(buffer.len), &got, null) == 0) 0 else got;
}

pub const Output = enum(u32) { output = w.standard_output, errors = w.standard_error };

/// Writes to stdout or stderr. False if the pipe has no reader, or the disk is full.
pub fn writeOutput(where: Output, bytes: []const u8) bool {
    const handle = w.GetStdHandle(@backingInt(where)) orelse return false;
    var rest = bytes;
    while (rest.len > 0) {
        var put: u32 = 0;
        if (w.WriteFile(handle, rest.ptr, @intCast(@min(rest.len, 1 << 20)), &put, null) == 0) return false;
        rest = rest[put..];
    }
    return true;
}
