//! The C library zstd, for single blocks, with memory that is given to it once.
const process = @import("os/system.zig").process;

/// Fast enough for a disk; higher levels save little of a Python's memory.
const level = 1;

const Context = opaque {};

extern fn ZSTD_estimateCCtxSize(level: c_int) usize;
extern fn ZSTD_estimateDCtxSize() usize;
extern fn ZSTD_initStaticCCtx(workspace: *anyopaque, size: usize) ?*Context;
extern fn ZSTD_initStaticDCtx(workspace: *anyopaque, size: usize) ?*Context;
extern fn ZSTD_compressCCtx(*Context, [*]u8, usize, [*]const u8, usize, c_int) usize;
extern fn ZSTD_decompressDCtx(*Context, [*]u8, usize, [*]const u8, usize) usize;
extern fn ZSTD_compressBound(size: usize) usize;
extern fn ZSTD_isError(code: usize) c_uint;

pub const bound = ZSTD_compressBound;

pub const Compressor = struct {
    context: *Context,

    pub fn init() error{NoMemory}!Compressor {
        const memory = try workspace(ZSTD_estimateCCtxSize(level));
        return .{ .context = ZSTD_initStaticCCtx(memory.ptr, memory.len) orelse return error.NoMemory };
    }

    /// `buffer` has room for `bound` of the bytes.
    pub fn compress(compressor: Compressor, buffer: []u8, bytes: []const u8) error{Failed}![]u8 {
        const size = ZSTD_compressCCtx(compressor.context, buffer.ptr, buffer.len, bytes.ptr, bytes.len, level);
        return if (ZSTD_isError(size) != 0) error.Failed else buffer[0..size];
    }
};

pub const Decompressor = struct {
    context: *Context,

    pub fn init() error{NoMemory}!Decompressor {
        const memory = try workspace(ZSTD_estimateDCtxSize());
        return .{ .context = ZSTD_initStaticDCtx(memory.ptr, memory.len) orelse return error.NoMemory };
    }

    /// The bytes must fill `buffer`.
    pub fn decompress(decompressor: Decompressor, buffer: []u8, bytes: []const u8) error{Damaged}!void {
        const size = ZSTD_decompressDCtx(decompressor.context, buffer.ptr, buffer.len, bytes.ptr, bytes.len);
        if (ZSTD_isError(size) != 0 or size != buffer.len) return error.Damaged;
    }
};

fn workspace(size: usize) error{NoMemory}![]u8 {
    const memory = process.reserve(0, size) orelse return error.NoMemory;
    return if (process.commit(memory[0..size])) memory[0..size] else error.NoMemory;
}
