//! The file of a snapshot: a head, blocks of compressed bytes, and a checksum over all of it.
//!
//!     magic, format      8 + 4 bytes
//!     module, library    64 + 8 bytes: what the snapshot belongs to
//!     block...           where (8), length (4), length in the file (4), zstd
//!     end                where = `end`, 0, 0
//!     checksum           8 bytes
//!
//! Numbers are little-endian.
const std = @import("std");
const files = @import("os/system.zig").files;
const general = @import("memory.zig").allocator;
const zstd = @import("zstd.zig");
const Hash = std.hash.XxHash64;

pub const Head = extern struct {
    magic: [8]u8 = "PyMWtask".*,
    format: u32 = 1,
    reserved: u32 = 0,
    module: [64]u8,
    library: u64,
};

/// The most bytes of the guest's memory in a block.
pub const memory_block = 1 << 20;
/// The most bytes in any block.
const longest_block = 1 << 30;

const BlockHead = extern struct { where: u64, length: u32, packed_length: u32 };
const end = std.math.maxInt(u64);

comptime {
    if (@import("builtin").cpu.arch.endian() != .little) @compileError("the format is written as it lies in memory");
}

pub const Writer = struct {
    handle: files.Handle,
    compressor: zstd.Compressor,
    buffer: std.ArrayList(u8) = .empty,
    hash: Hash = .init(0),
    offset: u64 = 0,
    /// The most bytes that the file may have.
    most: u64,

    pub fn write(writer: *Writer, bytes: []const u8) !void {
        if (writer.offset + bytes.len > writer.most) return error.NoRoom;
        writer.hash.update(bytes);
        try files.writeAt(writer.handle, bytes, writer.offset);
        writer.offset += bytes.len;
    }

    /// Bytes for something to write, until the next call.
    pub fn room(writer: *Writer, length: usize) ![]u8 {
        try writer.buffer.resize(general, length);
        return writer.buffer.items;
    }

    /// Returns what was written.
    pub fn block(writer: *Writer, where: u64, bytes: []const u8) ![]const u8 {
        if (bytes.len > longest_block) return error.TooLarge;
        const head_size = @sizeOf(BlockHead);
        // In one piece, for a single call to the system.
        const piece = try writer.room(head_size + zstd.bound(bytes.len));
        const compressed = try writer.compressor.compress(piece[head_size..], bytes);
        const head: BlockHead = .{
            .where = where,
            .length = @intCast(bytes.len),
            .packed_length = @intCast(compressed.len),
        };
        @memcpy(piece[0..head_size], std.mem.asBytes(&head));
        try writer.write(piece[0 .. head_size + compressed.len]);
        return piece[0 .. head_size + compressed.len];
    }

    pub fn deinit(writer: *Writer) void {
        writer.buffer.deinit(general);
    }

    /// Returns the checksum.
    pub fn finish(writer: *Writer) !u64 {
        try writer.write(std.mem.asBytes(&BlockHead{ .where = end, .length = 0, .packed_length = 0 }));
        const checksum = writer.hash.final();
        try files.writeAt(writer.handle, std.mem.asBytes(&checksum), writer.offset);
        return checksum;
    }
};

pub const Block = struct { where: u64, length: u32, packed_bytes: []const u8 };

/// Reads what anybody may have written.
pub const Reader = struct {
    handle: files.Handle,
    size: u64,
    hash: Hash = .init(0),
    offset: u64 = 0,
    buffer: std.ArrayList(u8) = .empty,

    pub fn read(reader: *Reader, bytes: []u8) !void {
        if (try files.readAt(reader.handle, bytes, reader.offset) < bytes.len) return error.Damaged;
        reader.hash.update(bytes);
        reader.offset += bytes.len;
    }

    /// Null after the last one. The bytes are there until the next call.
    pub fn next(reader: *Reader, arena: std.mem.Allocator) !?Block {
        var head: BlockHead = undefined;
        try reader.read(std.mem.asBytes(&head));
        if (head.where == end) return null;
        if (head.length > longest_block or head.packed_length > reader.size - reader.offset) return error.Damaged;
        try reader.buffer.resize(arena, head.packed_length);
        try reader.read(reader.buffer.items);
        return .{ .where = head.where, .length = head.length, .packed_bytes = reader.buffer.items };
    }

    /// Returns the checksum if it is that of all that was read, and nothing comes after it.
    pub fn finish(reader: *Reader) !u64 {
        var checksum: u64 = undefined;
        const real = reader.hash.final();
        try reader.read(std.mem.asBytes(&checksum));
        return if (checksum != real or reader.offset != reader.size) error.Damaged else checksum;
    }
};
