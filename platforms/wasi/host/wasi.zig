//! The functions of WASI preview 1, under the names that the translated module calls them by. They check the guest's
//! addresses and turn errors into numbers; what they do is in `calls.zig` and the modules below it.
const std = @import("std");
const calls = @import("calls.zig");
const chance = @import("chance.zig");
const clocks = @import("clocks.zig");
const guest = @import("guest.zig");
const get = guest.get;
const put = guest.put;

/// The environment and the arguments, as the command line gives them.
pub var arguments: []const []const u8 = &.{};
pub var environment: []const []const u8 = &.{};

fn number(failure: anyerror) u32 {
    return switch (failure) {
        error.Denied, error.Busy => 2,
        error.BadDescriptor => 8,
        error.Exists => 20,
        error.Fault => 21,
        error.TooLarge => 22,
        error.BadName, error.Invalid => 28,
        error.IsFolder => 31,
        error.TooManyFiles => 33,
        error.NameTooLong => 37,
        error.NotFound, error.Outside => 44, // there is nothing outside
        error.NoMemory, error.OutOfMemory => 48,
        error.NoSpace => 51,
        error.NotFolder => 54,
        error.NotEmpty => 55,
        error.NotSupported => 58,
        error.NotSeekable => 70,
        error.OtherFolder => 75,
        else => 29,
    };
}

fn answer(result: anytype) u32 {
    return if (result) |_| 0 else |failure| number(failure);
}

/// Writes a result where the guest wants it.
fn deliver(comptime T: type, address: u32, result: anytype) u32 {
    const value = result catch |failure| return number(failure);
    return answer(put(T, address, value));
}

const Context = ?*anyopaque;

fn textSizes(texts: []const []const u8, count: u32, size: u32) !void {
    var total: u32 = 0;
    for (texts) |text| total += @intCast(text.len + 1);
    try put(u32, count, @intCast(texts.len));
    try put(u32, size, total);
}

fn textCopies(texts: []const []const u8, pointers: u32, buffer: u32) !void {
    var next = buffer;
    for (texts, 0..) |text, index| {
        try put(u32, pointers +% @as(u32, @intCast(index)) * 4, next);
        const copy = try guest.bytes(next, @intCast(text.len + 1));
        @memcpy(copy[0..text.len], text);
        copy[text.len] = 0;
        next += @intCast(copy.len);
    }
}

const names = struct {
    pub fn args_get(_: Context, pointers: u32, buffer: u32) callconv(.c) u32 {
        return answer(textCopies(arguments, pointers, buffer));
    }
    pub fn args_sizes_get(_: Context, count: u32, size: u32) callconv(.c) u32 {
        return answer(textSizes(arguments, count, size));
    }
    pub fn environ_get(_: Context, pointers: u32, buffer: u32) callconv(.c) u32 {
        return answer(textCopies(environment, pointers, buffer));
    }
    pub fn environ_sizes_get(_: Context, count: u32, size: u32) callconv(.c) u32 {
        return answer(textSizes(environment, count, size));
    }
    pub fn clock_res_get(_: Context, clock: u32, result: u32) callconv(.c) u32 {
        return if (calls.clockOf(clock)) |_| answer(put(u64, result, 1000)) else |failure| number(failure);
    }
    pub fn clock_time_get(_: Context, clock: u32, _: u64, result: u32) callconv(.c) u32 {
        const which = calls.clockOf(clock) catch |failure| return number(failure);
        return answer(put(u64, result, clocks.now(which)));
    }
    pub fn fd_advise(_: Context, file: u32, _: u64, _: u64, _: u32) callconv(.c) u32 {
        return answer(calls.check(file));
    }
    pub fn fd_allocate(_: Context, _: u32, _: u64, _: u64) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn fd_close(_: Context, file: u32) callconv(.c) u32 {
        return answer(calls.close(file));
    }
    pub fn fd_datasync(_: Context, file: u32) callconv(.c) u32 {
        return answer(calls.sync(file));
    }
    pub fn fd_fdstat_get(_: Context, file: u32, result: u32) callconv(.c) u32 {
        return answer(calls.describe(file, result));
    }
    pub fn fd_fdstat_set_flags(_: Context, file: u32, flags: u32) callconv(.c) u32 {
        return answer(calls.setFlags(file, flags));
    }
    pub fn fd_fdstat_set_rights(_: Context, file: u32, _: u64, _: u64) callconv(.c) u32 {
        return answer(calls.check(file));
    }
    pub fn fd_filestat_get(_: Context, file: u32, result: u32) callconv(.c) u32 {
        return answer(calls.factsOfFile(file, result));
    }
    pub fn fd_filestat_set_size(_: Context, file: u32, size: u64) callconv(.c) u32 {
        return answer(calls.resize(file, size));
    }
    pub fn fd_filestat_set_times(_: Context, file: u32, _: u64, _: u64, _: u32) callconv(.c) u32 {
        return answer(calls.check(file));
    }
    pub fn fd_pread(_: Context, file: u32, buffers: u32, count: u32, offset: u64, result: u32) callconv(.c) u32 {
        return deliver(u32, result, calls.read(file, buffers, count, offset));
    }
    pub fn fd_prestat_get(_: Context, file: u32, result: u32) callconv(.c) u32 {
        const name = calls.givenFolder(file) catch |failure| return number(failure);
        return answer(put(u64, result, @as(u64, name.len) << 32));
    }
    pub fn fd_prestat_dir_name(_: Context, file: u32, buffer: u32, size: u32) callconv(.c) u32 {
        const name = calls.givenFolder(file) catch |failure| return number(failure);
        const room = guest.bytes(buffer, size) catch |failure| return number(failure);
        if (room.len < name.len) return number(error.NameTooLong);
        @memcpy(room[0..name.len], name);
        return 0;
    }
    pub fn fd_pwrite(_: Context, file: u32, buffers: u32, count: u32, offset: u64, result: u32) callconv(.c) u32 {
        return deliver(u32, result, calls.write(file, buffers, count, offset));
    }
    pub fn fd_read(_: Context, file: u32, buffers: u32, count: u32, result: u32) callconv(.c) u32 {
        return deliver(u32, result, calls.read(file, buffers, count, null));
    }
    pub fn fd_readdir(_: Context, file: u32, buffer: u32, size: u32, cookie: u64, result: u32) callconv(.c) u32 {
        return deliver(u32, result, calls.readFolder(file, buffer, size, cookie));
    }
    pub fn fd_renumber(_: Context, from: u32, to: u32) callconv(.c) u32 {
        return answer(calls.renumber(from, to));
    }
    pub fn fd_seek(_: Context, file: u32, offset: i64, whence: u32, result: u32) callconv(.c) u32 {
        return deliver(u64, result, calls.seek(file, offset, whence));
    }
    pub fn fd_sync(_: Context, file: u32) callconv(.c) u32 {
        return answer(calls.sync(file));
    }
    pub fn fd_tell(_: Context, file: u32, result: u32) callconv(.c) u32 {
        return deliver(u64, result, calls.seek(file, 0, 1));
    }
    pub fn fd_write(_: Context, file: u32, buffers: u32, count: u32, result: u32) callconv(.c) u32 {
        return deliver(u32, result, calls.write(file, buffers, count, null));
    }
    pub fn path_create_directory(_: Context, folder: u32, path: u32, length: u32) callconv(.c) u32 {
        return answer(calls.makeFolder(folder, path, length));
    }
    pub fn path_filestat_get(_: Context, folder: u32, _: u32, path: u32, length: u32, result: u32) callconv(.c) u32 {
        return answer(calls.factsOfPath(folder, path, length, result));
    }
    pub fn path_filestat_set_times(
        _: Context,
        folder: u32,
        _: u32,
        path: u32,
        length: u32,
        _: u64,
        _: u64,
        _: u32,
    ) callconv(.c) u32 {
        return answer(calls.checkPath(folder, path, length));
    }
    pub fn path_link(_: Context, _: u32, _: u32, _: u32, _: u32, _: u32, _: u32, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn path_open(
        _: Context,
        folder: u32,
        _: u32,
        path: u32,
        length: u32,
        how: u32,
        rights: u64,
        _: u64,
        flags: u32,
        result: u32,
    ) callconv(.c) u32 {
        return deliver(u32, result, calls.open(folder, path, length, how, rights, flags));
    }
    pub fn path_readlink(_: Context, folder: u32, path: u32, length: u32, _: u32, _: u32, _: u32) callconv(.c) u32 {
        calls.checkPath(folder, path, length) catch |failure| return number(failure);
        return number(error.Invalid);
    }
    pub fn path_remove_directory(_: Context, folder: u32, path: u32, length: u32) callconv(.c) u32 {
        return answer(calls.remove(folder, path, length, .folder));
    }
    pub fn path_rename(_: Context, from: u32, old: u32, old_length: u32, to: u32, new: u32, length: u32) callconv(.c) u32 {
        return answer(calls.rename(from, old, old_length, to, new, length));
    }
    pub fn path_symlink(_: Context, _: u32, _: u32, _: u32, _: u32, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn path_unlink_file(_: Context, folder: u32, path: u32, length: u32) callconv(.c) u32 {
        return answer(calls.remove(folder, path, length, .file));
    }
    pub fn poll_oneoff(_: Context, wanted: u32, events: u32, count: u32, result: u32) callconv(.c) u32 {
        return deliver(u32, result, calls.poll(wanted, events, count));
    }
    pub fn proc_exit(_: Context, status: u32) callconv(.c) void {
        calls.exit(@truncate(status));
    }
    pub fn proc_raise(_: Context, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn random_get(_: Context, buffer: u32, size: u32) callconv(.c) u32 {
        chance.fill(guest.bytes(buffer, size) catch |failure| return number(failure));
        return 0;
    }
    pub fn sched_yield(_: Context) callconv(.c) u32 {
        return 0;
    }
    pub fn sock_accept(_: Context, _: u32, _: u32, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn sock_recv(_: Context, _: u32, _: u32, _: u32, _: u32, _: u32, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn sock_send(_: Context, _: u32, _: u32, _: u32, _: u32, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
    pub fn sock_shutdown(_: Context, _: u32, _: u32) callconv(.c) u32 {
        return number(error.NotSupported);
    }
};

comptime {
    for (@typeInfo(names).@"struct".decl_names) |name| {
        @export(&@field(names, name), .{ .name = "w2c_wasi__snapshot__preview1_" ++ name });
    }
}
