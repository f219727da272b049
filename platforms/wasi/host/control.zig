//! What the supervisor sends over stdin: `save`, `stop`, and the end.
const std = @import("std");
const guest = @import("guest.zig");
const messages = @import("messages.zig");
const process = @import("os/system.zig").process;

pub const Request = enum(u8) { none, save, stop };

var request: std.atomic.Value(Request) = .init(.none);
/// Where the guest looks whether it shall stop; nothing as long as it is not ready to.
var flag: std.atomic.Value(?*u32) = .init(null);

pub fn start() void {
    if (!process.runBeside(listen)) messages.end(.busy, "a thread cannot be started", .{});
}

/// Lets the guest be stopped, also by a request that came before.
pub fn allow(stop_address: u32) void {
    const where = guest.bytes(stop_address & ~@as(u32, 3), 4) catch
        messages.end(.unusable, "the program's stop address is outside of its memory", .{});
    flag.store(@ptrCast(@alignCast(where.ptr)), .seq_cst);
    if (request.load(.seq_cst) != .none) raise();
}

/// What was asked for since the last time.
pub fn take() Request {
    return request.swap(.none, .seq_cst);
}

fn raise() void {
    if (flag.load(.seq_cst)) |where| @atomicStore(u32, where, 1, .seq_cst);
}

fn listen() noreturn {
    var line: [16]u8 = undefined;
    var length: usize = 0;
    while (true) {
        var buffer: [64]u8 = undefined;
        const got = process.readInput(&buffer);
        // The supervisor is gone, so no program waits for this task's result.
        if (got == 0) process.exit(@backingInt(messages.Status.unusable));
        for (buffer[0..got]) |byte| if (byte == '\n') {
            obey(std.mem.trimEnd(u8, line[0..length], "\r"));
            length = 0;
        } else if (length < line.len) {
            line[length] = byte;
            length += 1;
        };
    }
}

fn obey(line: []const u8) void {
    if (std.mem.eql(u8, line, "stop")) {
        request.store(.stop, .seq_cst);
    } else if (std.mem.eql(u8, line, "save")) {
        _ = request.cmpxchgStrong(.none, .save, .seq_cst, .seq_cst);
    } else return messages.say("unknown request {s}; known: save, stop", .{line});
    raise();
}
