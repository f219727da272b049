//! Files by the handle of their folder and one name: no call here follows a link, and none takes a path of the guest.
const builtin = @import("builtin");
const std = @import("std");
const system = @import("system.zig");
const c = std.c;
const Allocator = std.mem.Allocator;
const Entry = system.Entry;
const Error = system.Error;
const Facts = system.Facts;

pub const Handle = c.fd_t;
pub const How = struct { write: bool = false, create: enum { no, new } = .no };

fn failure() Error {
    return switch (@as(c.E, @fromBackingInt(@intCast(c._errno().*)))) {
        .NOENT => error.NotFound,
        .EXIST => error.Exists,
        .NOTEMPTY => error.NotEmpty,
        .ISDIR => error.IsFolder,
        .NOTDIR => error.NotFolder,
        .NAMETOOLONG => error.NameTooLong,
        .NOSPC, .DQUOT => error.NoSpace,
        .FBIG => error.TooLarge,
        .MFILE, .NFILE => error.TooManyFiles,
        .NOMEM => error.NoMemory,
        .ACCES, .PERM, .ROFS, .LOOP, .NXIO => error.Denied,
        .AGAIN, .BUSY, .TXTBSY => error.Busy,
        else => error.Failed,
    };
}

const Name = struct {
    buffer: [256]u8,

    /// Names are at most 255 bytes on every system, and have no zero in them.
    fn init(text: []const u8) Error!Name {
        var name: Name = undefined;
        if (text.len >= name.buffer.len) return error.NameTooLong;
        if (std.mem.findScalar(u8, text, 0) != null) return error.NotFound;
        @memcpy(name.buffer[0..text.len], text);
        name.buffer[text.len] = 0;
        return name;
    }

    fn pointer(name: *const Name) [*:0]const u8 {
        return @ptrCast(&name.buffer);
    }
};

/// A folder that the command line names.
pub fn openRoot(arena: Allocator, path: []const u8) Error!Handle {
    const handle = c.open(try zeroEnded(arena, path), .{ .DIRECTORY = true, .CLOEXEC = true });
    return if (handle < 0) failure() else handle;
}

/// A folder of the host's own, made if there is none.
pub fn openOwnRoot(arena: Allocator, path: []const u8) Error!Handle {
    if (c.mkdir(try zeroEnded(arena, path), 0o700) != 0 and c._errno().* != @backingInt(c.E.EXIST)) return failure();
    return openRoot(arena, path);
}

fn zeroEnded(arena: Allocator, path: []const u8) Error![:0]const u8 {
    return arena.dupeSentinel(u8, path, 0) catch error.NoMemory;
}

pub fn look(folder: Handle, name: []const u8) Error!Facts {
    const text: Name = try .init(name);
    const facts = try factsOf(folder, text.pointer(), c.AT.SYMLINK_NOFOLLOW);
    if (system.is_macos) try sameLetters(folder, text.pointer(), name);
    return facts;
}

fn factsOf(folder: Handle, name: [*:0]const u8, flags: u32) Error!Facts {
    if (builtin.os.tag == .linux) {
        var found: std.os.linux.Statx = undefined;
        if (c.statx(folder, name, flags, std.os.linux.STATX.BASIC_STATS, &found) != 0) return failure();
        return .{ .kind = kindOf(found.mode), .size = found.size };
    }
    var found: c.Stat = undefined;
    if (c.fstatat(folder, name, &found, flags) != 0) return failure();
    return .{ .kind = kindOf(found.mode), .size = @intCast(found.size) };
}

fn kindOf(mode: u32) system.Kind {
    return switch (mode & c.S.IFMT) {
        c.S.IFREG => .file,
        c.S.IFDIR => .folder,
        else => .other,
    };
}

/// macOS finds a file by a name with other letters, upper or lower case or composed in another way; Linux does not.
fn sameLetters(folder: Handle, text: [*:0]const u8, name: []const u8) Error!void {
    var wanted: AttributeList = .{};
    var found: extern struct { length: u32, offset: i32, size: u32, text: [1024]u8 } align(4) = undefined;
    if (getattrlistat(folder, text, &wanted, &found, @sizeOf(@TypeOf(found)), 1) != 0) return failure();
    const start: usize = @intCast(@max(0, found.offset));
    const bytes = std.mem.asBytes(&found)[4..];
    if (found.size == 0 or start + found.size > bytes.len) return error.Failed;
    if (!std.mem.eql(u8, bytes[start..][0 .. found.size - 1], name)) return error.NotFound;
}

/// Asks only for a file's name (ATTR_CMN_NAME).
const AttributeList = extern struct {
    count: u16 = 5,
    reserved: u16 = 0,
    common: u32 = 1,
    volume: u32 = 0,
    folder: u32 = 0,
    file: u32 = 0,
    fork: u32 = 0,
};

extern "c" fn getattrlistat(
    folder: c_int,
    path: [*:0]const u8,
    wanted: *AttributeList,
    found: *anyopaque,
    size: usize,
    options: c_ulong,
) c_int;

pub fn openFolder(folder: Handle, name: []const u8) Error!Handle {
    const text: Name = try .init(name);
    const handle = c.openat(folder, text.pointer(), .{ .DIRECTORY = true, .NOFOLLOW = true, .CLOEXEC = true });
    return if (handle < 0) failure() else handle;
}

/// Opens a regular file; a pipe or a device is refused, and never waited for.
pub fn openFile(folder: Handle, name: []const u8, how: How) Error!Handle {
    const text: Name = try .init(name);
    return openRegular(folder, text.pointer(), .{
        .ACCMODE = if (how.write) .RDWR else .RDONLY,
        .CREAT = how.create == .new,
        .EXCL = how.create == .new,
        .NOFOLLOW = true,
        .NONBLOCK = true,
        .NOCTTY = true,
        .CLOEXEC = true,
    });
}

/// A file that the command line names: BOINC may have made it a link.
pub fn openPath(arena: Allocator, path: []const u8) Error!Handle {
    return openRegular(c.AT.FDCWD, try zeroEnded(arena, path), .{ .NONBLOCK = true, .CLOEXEC = true });
}

fn openRegular(folder: Handle, name: [*:0]const u8, flags: c.O) Error!Handle {
    const handle = c.openat(folder, name, flags, @as(c_uint, 0o644));
    if (handle < 0) return failure();
    errdefer close(handle);
    const kind = (try factsOfHandle(handle)).kind;
    if (kind != .file) return if (kind == .folder) error.IsFolder else error.Denied;
    return handle;
}

fn factsOfHandle(handle: Handle) Error!Facts {
    if (builtin.os.tag == .linux) return factsOf(handle, "", c.AT.EMPTY_PATH);
    var found: c.Stat = undefined;
    if (c.fstat(handle, &found) != 0) return failure();
    return .{ .kind = kindOf(found.mode), .size = @intCast(found.size) };
}

pub fn close(handle: Handle) void {
    _ = c.close(handle);
}

pub fn sizeOf(handle: Handle) Error!u64 {
    return (try factsOfHandle(handle)).size;
}

/// Reads until the buffer is full or the file ends.
pub fn readAt(handle: Handle, buffer: []u8, offset: u64) Error!usize {
    var filled: usize = 0;
    while (filled < buffer.len) {
        const at = std.math.cast(c.off_t, offset + filled) orelse return error.TooLarge;
        const got = c.pread(handle, buffer[filled..].ptr, buffer.len - filled, at);
        if (got < 0 and c._errno().* == @backingInt(c.E.INTR)) continue;
        if (got < 0) return failure();
        if (got == 0) break;
        filled += @intCast(got);
    }
    return filled;
}

pub fn writeAt(handle: Handle, bytes: []const u8, offset: u64) Error!void {
    var done: usize = 0;
    while (done < bytes.len) {
        const at = std.math.cast(c.off_t, offset + done) orelse return error.TooLarge;
        const put = c.pwrite(handle, bytes[done..].ptr, bytes.len - done, at);
        if (put < 0 and c._errno().* == @backingInt(c.E.INTR)) continue;
        if (put < 0) return failure();
        done += @intCast(put);
    }
}

pub fn resize(handle: Handle, size: u64) Error!void {
    if (c.ftruncate(handle, std.math.cast(c.off_t, size) orelse return error.TooLarge) != 0) return failure();
}

/// Returns when what was written to a file is on the disk.
pub fn sync(handle: Handle) Error!void {
    if (c.fsync(handle) != 0) return failure();
}

/// The same for the entries of a folder.
pub fn syncFolder(handle: Handle) Error!void {
    // Some file systems cannot sync a folder; they say EINVAL, and there is nothing more to do.
    if (c.fsync(handle) != 0 and c._errno().* != @backingInt(c.E.INVAL)) return failure();
}

/// Whether only a file that was opened to be written can be synced.
pub const syncs_written_only = false;

pub fn makeFolder(folder: Handle, name: []const u8) Error!void {
    const text: Name = try .init(name);
    if (c.mkdirat(folder, text.pointer(), 0o755) != 0) return failure();
}

pub fn removeFile(folder: Handle, name: []const u8) Error!void {
    const text: Name = try .init(name);
    if (c.unlinkat(folder, text.pointer(), 0) != 0) return failure();
}

pub fn removeFolder(folder: Handle, name: []const u8) Error!void {
    const text: Name = try .init(name);
    if (c.unlinkat(folder, text.pointer(), c.AT.REMOVEDIR) != 0) return failure();
}

/// Whether another file has the new name of one, written with other letters: only macOS takes these for the same.
pub fn isTaken(from: Handle, old: []const u8, to: Handle, new: []const u8) Error!bool {
    if (!system.is_macos) return false;
    var found: [2]c.Stat = undefined;
    for (&found, [_]Handle{ from, to }, [_][]const u8{ old, new }) |*facts, folder, name| {
        const text: Name = try .init(name);
        if (c.fstatat(folder, text.pointer(), facts, c.AT.SYMLINK_NOFOLLOW) != 0) return false;
    }
    return found[0].ino != found[1].ino;
}

/// Takes the place of a file, or of an empty folder by a folder.
pub fn rename(from: Handle, old: []const u8, to: Handle, new: []const u8) Error!void {
    const old_text: Name = try .init(old);
    const new_text: Name = try .init(new);
    if (c.renameat(from, old_text.pointer(), to, new_text.pointer()) != 0) return failure();
}

/// What is in a folder, in no order.
pub fn list(arena: Allocator, folder: Handle) Error![]Entry {
    const again = c.openat(folder, ".", .{ .DIRECTORY = true, .CLOEXEC = true });
    if (again < 0) return failure();
    const stream = c.fdopendir(again) orelse return failure();
    defer _ = c.closedir(stream);
    var entries: std.ArrayList(Entry) = .empty;
    while (true) {
        c._errno().* = 0;
        const found = c.readdir(stream) orelse return if (c._errno().* == 0) entries.items else failure();
        const name = std.mem.sliceTo(@as([*:0]const u8, @ptrCast(&found.name)), 0);
        if (std.mem.eql(u8, name, ".") or std.mem.eql(u8, name, "..")) continue;
        // What is missing from a list is taken for removed, and does not come back with a snapshot.
        const facts = factsOf(folder, @ptrCast(&found.name), c.AT.SYMLINK_NOFOLLOW) catch |err|
            if (err == error.NotFound) continue else return err;
        const copy = arena.dupe(u8, name) catch return error.NoMemory;
        entries.append(arena, .{ .name = copy, .kind = facts.kind }) catch return error.NoMemory;
    }
}
