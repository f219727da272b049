//! Blocks of the guest's memory that are what they were at the snapshot before are copied from its file: to compress them
//! again takes much longer.
const std = @import("std");
const files = @import("os/system.zig").files;
const frames = @import("frames.zig");
const hashOf = std.hash.XxHash64.hash;

const Block = struct {
    /// The hash of the memory, and that of what the file has of it.
    memory: u64 = 0,
    written: u64 = 0,
    offset: u64 = 0,
    length: usize = 0,
};

/// Of the last snapshot that this process has tried to write. What is not in the file as it should be is not copied.
var blocks: [(4 << 30) / frames.memory_block]Block = @splat(.{});

/// `before`: the file of the last snapshot.
pub fn write(writer: *frames.Writer, before: ?files.Handle, start: usize, memory: []const u8) !void {
    const block = &blocks[start / frames.memory_block];
    const hash = hashOf(0, memory);
    const offset = writer.offset;
    const written = (if (block.memory == hash) try copy(writer, before, block.*) else null) orelse
        try writer.block(start, memory);
    block.* = .{ .memory = hash, .written = hashOf(0, written), .offset = offset, .length = written.len };
}

fn copy(writer: *frames.Writer, before: ?files.Handle, block: Block) !?[]const u8 {
    const piece = try writer.room(block.length);
    const got = files.readAt(before orelse return null, piece, block.offset) catch return null;
    if (got < piece.len or hashOf(0, piece) != block.written) return null;
    try writer.write(piece);
    return piece;
}
