//! The guest's clocks: the computer's, or ones that only the guest itself moves on.
const std = @import("std");
const system = @import("os/system.zig");
const process = system.process;

pub const State = extern struct {
    /// Nanoseconds that have gone by for the guest when `at` was read, or by its own clock.
    steady: u64 = first,
    processor: u64 = 0,
};

/// Some programs take a clock that begins at 0 for one that is not there.
const first = std.time.ns_per_s;
/// 2026-01-01
pub const date = 1_767_225_600 * std.time.ns_per_s;
/// A loop that waits for a time comes to its end.
const step = std.time.ns_per_us;

pub var are_real = false;
var state: State = .{};
/// The computer's clocks when `state` was true.
var origin: State = .{ .steady = 0, .processor = 0 };

/// Starts real clocks, or resumes them from a snapshot: no guest sees its steady clock go back.
pub fn start(from: State) void {
    state = from;
    if (are_real) origin = .{ .steady = process.now(.steady), .processor = process.now(.processor) };
}

pub fn save() State {
    return if (are_real) .{ .steady = now(.steady), .processor = now(.processor) } else state;
}

pub fn now(clock: system.Clock) u64 {
    if (are_real) return switch (clock) {
        .calendar => process.now(.calendar),
        .steady => state.steady + (process.now(.steady) -| origin.steady),
        .processor => state.processor + (process.now(.processor) -| origin.processor),
    };
    pass(step);
    return switch (clock) {
        .calendar => date + state.steady,
        .steady => state.steady,
        .processor => state.processor,
    };
}

pub fn sleep(nanoseconds: u64) void {
    if (are_real) process.sleep(nanoseconds) else pass(nanoseconds);
}

fn pass(nanoseconds: u64) void {
    state.steady +|= nanoseconds;
    state.processor +|= nanoseconds;
}
