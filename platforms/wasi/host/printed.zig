//! What the guest has printed last. A snapshot holds it, and the task that resumes from there prints it
//! again, so that one run's output is complete, whatever happened to the previous run's.
const std = @import("std");
const general = @import("memory.zig").allocator;
const process = @import("os/system.zig").process;

pub const most = 1 << 20;

pub const Stream = struct {
    /// The last bytes; from `start` on if there were more than `most`.
    ring: std.ArrayList(u8) = .empty,
    start: usize = 0,

    pub fn keep(stream: *Stream, bytes: []const u8) error{NoMemory}!void {
        var rest = bytes[bytes.len -| most..];
        const room = @min(rest.len, most - stream.ring.items.len);
        stream.ring.appendSlice(general, rest[0..room]) catch return error.NoMemory;
        rest = rest[room..];
        while (rest.len > 0) {
            const part = @min(rest.len, most - stream.start);
            @memcpy(stream.ring.items[stream.start..][0..part], rest[0..part]);
            stream.start = (stream.start + part) % most;
            rest = rest[part..];
        }
    }

    /// In the order in which they were printed.
    pub fn parts(stream: Stream) [2][]const u8 {
        return .{ stream.ring.items[stream.start..], stream.ring.items[0..stream.start] };
    }
};

pub var output: Stream = .{};
pub var errors: Stream = .{};

pub fn write(where: process.Output, bytes: []const u8) error{ NoMemory, Failed }!void {
    try (if (where == .output) &output else &errors).keep(bytes);
    if (!process.writeOutput(where, bytes)) return error.Failed;
}

/// Prints again what the run before had printed.
pub fn repeat() void {
    for (output.parts()) |part| _ = process.writeOutput(.output, part);
    for (errors.parts()) |part| _ = process.writeOutput(.errors, part);
}

test "the last bytes are kept" {
    var stream: Stream = .{};
    defer stream.ring.deinit(general);
    var random: std.Random.DefaultPrng = .init(1);
    const all = try std.testing.allocator.alloc(u8, 5 * most);
    defer std.testing.allocator.free(all);
    random.random().bytes(all);
    var end: usize = 0;
    while (end < all.len) {
        const next = @min(all.len, end + random.random().uintLessThan(usize, most * 3 / 2));
        try stream.keep(all[end..next]);
        end = next;
        const parts = stream.parts();
        const want = all[end -| most..end];
        try std.testing.expectEqualSlices(u8, want[0..parts[0].len], parts[0]);
        try std.testing.expectEqualSlices(u8, want[parts[0].len..], parts[1]);
    }
}
