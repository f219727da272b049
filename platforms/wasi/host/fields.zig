//! Numbers and bytes one after the other, in the block of a snapshot that is not the guest's memory.
const std = @import("std");
const Allocator = std.mem.Allocator;

pub const Writer = struct {
    arena: Allocator,
    bytes: std.ArrayList(u8) = .empty,

    pub fn number(writer: *Writer, value: u64) !void {
        try writer.bytes.appendSlice(writer.arena, std.mem.asBytes(&std.mem.nativeToLittle(u64, value)));
    }

    pub fn text(writer: *Writer, parts: []const []const u8) !void {
        var length: usize = 0;
        for (parts) |part| length += part.len;
        try writer.number(length);
        for (parts) |part| try writer.bytes.appendSlice(writer.arena, part);
    }
};

pub const Reader = struct {
    rest: []const u8,

    pub fn take(reader: *Reader, length: usize) error{Damaged}![]const u8 {
        if (length > reader.rest.len) return error.Damaged;
        defer reader.rest = reader.rest[length..];
        return reader.rest[0..length];
    }

    /// A number below `limit`.
    pub fn number(reader: *Reader, comptime T: type, limit: u64) error{Damaged}!T {
        const value = std.mem.readInt(u64, (try reader.take(8))[0..8], .little);
        return if (value >= limit) error.Damaged else std.math.cast(T, value) orelse error.Damaged;
    }

    pub fn text(reader: *Reader) error{Damaged}![]const u8 {
        return reader.take(try reader.number(usize, std.math.maxInt(u32)));
    }
};
