//! The sentences that the host itself writes to stderr, and the statuses that it ends with.
const std = @import("std");
const system = @import("os/system.zig");
const process = system.process;

/// What the supervisor makes of the end. Any other status is the guest's own.
pub const Status = enum(u8) {
    /// The options are wrong, or a file that they name cannot be used.
    unusable = 71,
    /// The computer lacks something at this moment; nothing was touched.
    busy = 73,
    /// A snapshot was asked for; the task will continue from the last one that was written.
    stopped = 75,
    /// The snapshot is damaged, of another program or too new.
    bad_snapshot = 76,
    no_memory = 77,
    stack_overflow = 78,
    trap = 79,
};

pub fn say(comptime format: []const u8, values: anytype) void {
    var line: [1024]u8 = undefined;
    const text = std.fmt.bufPrint(&line, "pymw task: " ++ format ++ "\n", values) catch line[0..];
    _ = process.writeOutput(.errors, text);
}

/// The status for an error at the start: the files are not to blame for one that may pass.
pub fn statusOf(failure: anyerror, otherwise: Status) Status {
    return if (system.mayPass(failure)) .busy else otherwise;
}

/// Ends the process with one sentence.
pub fn end(status: Status, comptime format: []const u8, values: anytype) noreturn {
    say(format, values);
    process.exit(@backingInt(status));
}
