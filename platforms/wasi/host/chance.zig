//! The guest's random bytes. They follow from the job's name, so that all who compute it draw the same.
const std = @import("std");
const Cipher = std.crypto.stream.chacha.ChaCha20IETF;

pub const State = extern struct { key: [32]u8, blocks: u64 };
pub var state: State = .{ .key = @splat(0), .blocks = 0 };

pub fn seed(text: []const u8) void {
    std.crypto.hash.sha2.Sha256.hash(text, &state.key, .{});
    state.blocks = 0;
}

pub fn fill(bytes: []u8) void {
    const blocks = std.math.divCeil(usize, bytes.len, 64) catch unreachable;
    var nonce: [12]u8 = @splat(0);
    std.mem.writeInt(u64, nonce[0..8], state.blocks, .little);
    Cipher.stream(bytes, 0, state.key, nonce);
    state.blocks += blocks;
}
