//! What the guest's calls do: files, folders, waiting. `wasi.zig` translates them.
const std = @import("std");
const clocks = @import("clocks.zig");
const descriptors = @import("descriptors.zig");
const folders = @import("folders.zig");
const general = @import("memory.zig").allocator;
const guest = @import("guest.zig");
const messages = @import("messages.zig");
const names = @import("names.zig");
const past = @import("past.zig");
const printed = @import("printed.zig");
const system = @import("os/system.zig");
const files = system.files;
const Place = names.Place;

/// For what a single call needs.
var scratch: std.heap.ArenaAllocator = .init(std.heap.page_allocator);

fn fresh() std.mem.Allocator {
    _ = scratch.reset(.{ .retain_with_limit = 1 << 20 });
    return scratch.allocator();
}

const Type = enum(u8) { unknown = 0, character_device = 2, directory = 3, regular_file = 4 };

const append = 1;
const can_read = 1 << 1;
const can_write = 1 << 6;
const all_rights = (1 << 30) - 1;

pub fn check(file: u32) !void {
    _ = try descriptors.get(file);
}

pub fn close(file: u32) !void {
    const place = (try descriptors.get(file)).place;
    const kept: Place = .{ .folder = place.folder, .path = try fresh().dupe(u8, place.path) };
    try descriptors.close(file);
    try past.afterClose(kept);
}

pub fn renumber(from: u32, to: u32) !void {
    try descriptors.move(from, to);
}

pub fn givenFolder(file: u32) ![]const u8 {
    const open_ = try descriptors.get(file);
    return if (open_.given) folders.all[open_.place.folder].name else error.BadDescriptor;
}

fn placeOf(folder: u32, path: u32, length: u32) !Place {
    const open_ = try descriptors.get(folder);
    if (open_.what != .folder) return error.NotFolder;
    const place = try names.resolve(fresh(), open_.place, try guest.bytes(path, length));
    if (try saysFolder(path, length)) {
        const facts = folders.look(place) catch |failure| return if (failure == error.NotFound) place else failure;
        if (facts.kind != .folder) return error.NotFolder;
    }
    return place;
}

/// Whether a path can only be that of a folder: `a/`.
fn saysFolder(path: u32, length: u32) !bool {
    const text = try guest.bytes(path, length);
    return std.mem.endsWith(u8, text, "/") or std.mem.endsWith(u8, text, "/.");
}

pub fn checkPath(folder: u32, path: u32, length: u32) !void {
    _ = try folders.look(try placeOf(folder, path, length));
}

/// `fdstat`. Standard files are devices with an offset, so that no program takes them for a terminal.
pub fn describe(file: u32, result: u32) !void {
    const open_ = try descriptors.get(file);
    const kind: Type = switch (open_.what) {
        .input, .output, .errors, .nothing => .character_device,
        .folder => .directory,
        .file => .regular_file,
    };
    const flags: u16 = if (open_.what == .file and open_.what.file.append) append else 0;
    try guest.put(u64, result, @backingInt(kind) | @as(u64, flags) << 16);
    try guest.put(u64, result +% 8, all_rights);
    try guest.put(u64, result +% 16, all_rights);
}

pub fn setFlags(file: u32, flags: u32) !void {
    const open_ = try descriptors.get(file);
    if (open_.what == .file) open_.what.file.append = flags & append != 0;
}

/// `filestat`: nothing in it depends on the computer.
fn putFacts(result: u32, place: Place, kind: Type, size: u64) !void {
    const time = clocks.date;
    const number = std.hash.Wyhash.hash(place.folder, place.path);
    for ([_]u64{ 1, number, @backingInt(kind), 1, size, time, time, time }, 0..) |value, index| {
        try guest.put(u64, result +% @as(u32, @intCast(index)) * 8, value);
    }
}

pub fn factsOfFile(file: u32, result: u32) !void {
    const open_ = try descriptors.get(file);
    switch (open_.what) {
        .input, .output, .errors, .nothing => try putFacts(result, .{ .folder = 255, .path = "" }, .character_device, 0),
        .folder => try putFacts(result, open_.place, .directory, 0),
        .file => |one| try putFacts(result, open_.place, .regular_file, try files.sizeOf(one.handle)),
    }
}

pub fn factsOfPath(folder: u32, path: u32, length: u32, result: u32) !void {
    const place = try placeOf(folder, path, length);
    const facts = try folders.look(place);
    switch (facts.kind) {
        .file => try putFacts(result, place, .regular_file, facts.size),
        .folder => try putFacts(result, place, .directory, 0),
        .other => if (folders.isNull(place)) try putFacts(result, place, .character_device, 0) else return error.Denied,
    }
}

pub fn open(folder: u32, path: u32, length: u32, how: u32, rights: u64, flags: u32) !u32 {
    const create = how & 1 != 0;
    const folder_only = how & 2 != 0;
    const new_only = how & 4 != 0;
    const empty = how & 8 != 0;
    const write_ = rights & can_write != 0;
    const place = try placeOf(folder, path, length);
    const facts = folders.look(place) catch |failure| if (failure == error.NotFound and create) null else return failure;
    if (facts) |found| switch (found.kind) {
        .other => return if (folders.isNull(place)) descriptors.add(.{ .place = place, .what = .nothing }) else error.Denied,
        .folder => {
            if (create and new_only) return error.Exists;
            if (write_ or empty) return error.IsFolder;
            return descriptors.add(.{ .place = place, .what = .folder });
        },
        .file => {
            if (create and new_only) return error.Exists;
            if (folder_only) return error.NotFolder;
        },
    };
    if (facts == null and try saysFolder(path, length)) return error.IsFolder;
    const is_new = facts == null or empty and try past.emptied(place);
    const handle = try folders.open(place, .{ .write = write_ or empty or is_new, .create = if (is_new) .new else .no });
    errdefer files.close(handle);
    if (!is_new and empty) try files.resize(handle, 0);
    return descriptors.add(.{ .place = place, .what = .{ .file = .{
        .handle = handle,
        .read = rights & can_read != 0,
        .write = write_,
        .append = flags & append != 0,
    } } });
}

/// Bytes read into the guest's buffers, at an offset or where the file stands.
pub fn read(file: u32, buffers: u32, count: u32, offset: ?u64) !u32 {
    const what = (try descriptors.get(file)).what;
    if (what == .input or what == .nothing) return 0;
    const one = try descriptors.getFile(file);
    if (!one.read) return error.BadDescriptor;
    const start = offset orelse one.offset;
    var total: u32 = 0;
    for (0..count) |index| {
        const buffer = try bufferAt(buffers, index);
        const got: u32 = @intCast(try files.readAt(one.handle, buffer, start + total));
        total += got;
        if (got < buffer.len) break;
    }
    if (offset == null) one.offset += total;
    return total;
}

pub fn write(file: u32, buffers: u32, count: u32, offset: ?u64) !u32 {
    const open_ = try descriptors.get(file);
    var total: u32 = 0;
    if (open_.what == .output or open_.what == .errors) {
        for (0..count) |index| {
            const buffer = try bufferAt(buffers, index);
            try printed.write(if (open_.what == .output) .output else .errors, buffer);
            total += @intCast(buffer.len);
        }
        return total;
    }
    if (open_.what == .nothing) {
        for (0..count) |index| total += @intCast((try bufferAt(buffers, index)).len);
        return total;
    }
    const one = try descriptors.getFile(file);
    if (!one.write) return error.BadDescriptor;
    const start = if (one.append) try files.sizeOf(one.handle) else offset orelse one.offset;
    try checkSize(start);
    try past.beforeWrite(open_.place, start);
    for (0..count) |index| {
        const buffer = try bufferAt(buffers, index);
        checkSize(start + total + buffer.len) catch |failure| if (total == 0) return failure else break;
        files.writeAt(one.handle, buffer, start + total) catch |failure| if (total == 0) return failure else break;
        total += @intCast(buffer.len);
    }
    if (offset == null) one.offset = start + total;
    return total;
}

/// A client ends a job that takes more of the disk than it may: the task hears of it before.
fn checkSize(size: u64) error{TooLarge}!void {
    if (size > past.room) return error.TooLarge;
}

fn bufferAt(buffers: u32, index: usize) error{Fault}![]u8 {
    const entry = buffers +% @as(u32, @intCast(index)) *% 8;
    return guest.bytes(try guest.get(u32, entry), try guest.get(u32, entry +% 4));
}

pub fn seek(file: u32, distance: i64, whence: u32) !u64 {
    const one = try descriptors.getFile(file);
    const from = switch (whence) {
        0 => 0,
        1 => one.offset,
        2 => try files.sizeOf(one.handle),
        else => return error.Invalid,
    };
    const target = @as(i128, from) + distance;
    if (target < 0 or target > std.math.maxInt(i64)) return error.Invalid;
    one.offset = @intCast(target);
    return one.offset;
}

pub fn resize(file: u32, size: u64) !void {
    const one = try descriptors.getFile(file);
    if (!one.write) return error.Invalid;
    try checkSize(size);
    try past.beforeWrite((try descriptors.get(file)).place, size);
    try files.resize(one.handle, size);
}

pub fn sync(file: u32) !void {
    const open_ = try descriptors.get(file);
    if (open_.what == .file and open_.what.file.write) try files.sync(open_.what.file.handle);
}

/// Hands out a folder's entries as they were when the guest began to read it, whatever it has removed since.
pub fn readFolder(file: u32, buffer: u32, size: u32, cookie: u64) !u32 {
    const open_ = try descriptors.get(file);
    if (open_.what != .folder) return error.NotFolder;
    const room = try guest.bytes(buffer, size);
    if (cookie == 0) {
        const listing = try listingOf(open_.place);
        general.free(open_.listing);
        open_.listing = listing;
    }
    if (cookie > open_.listing.len) return error.Invalid;
    const rest = open_.listing[@intCast(cookie)..];
    const part = rest[0..@min(rest.len, room.len)];
    @memcpy(room[0..part.len], part);
    return @intCast(part.len);
}

/// The entries as WASI has them; each says where the next one begins.
fn listingOf(place: Place) ![]u8 {
    const arena = fresh();
    var listing: std.ArrayList(u8) = .empty;
    errdefer listing.deinit(general);
    for (try folders.list(arena, place)) |entry| {
        const inner = try place.inner(arena, entry.name);
        const kind: Type = if (entry.kind == .folder) .directory else .regular_file;
        const next = listing.items.len + 24 + entry.name.len;
        for ([_]u64{
            next,
            std.hash.Wyhash.hash(inner.folder, inner.path),
            @as(u64, entry.name.len) | @as(u64, @backingInt(kind)) << 32,
        }) |value| {
            var bytes: [8]u8 = undefined;
            std.mem.writeInt(u64, &bytes, value, .little);
            try listing.appendSlice(general, &bytes);
        }
        try listing.appendSlice(general, entry.name);
    }
    return listing.toOwnedSlice(general);
}

pub fn makeFolder(folder: u32, path: u32, length: u32) !void {
    try folders.makeFolder(try placeOf(folder, path, length));
}

pub fn remove(folder: u32, path: u32, length: u32, kind: enum { file, folder }) !void {
    const place = try placeOf(folder, path, length);
    const facts = try folders.look(place);
    if (kind == .folder) {
        if (facts.kind != .folder) return error.NotFolder;
        return folders.remove(place, .folder);
    }
    if (facts.kind != .file) return if (facts.kind == .folder) error.IsFolder else error.Denied;
    try past.removeFile(place);
}

pub fn rename(from: u32, old: u32, old_length: u32, to: u32, new: u32, new_length: u32) !void {
    const source = try placeOf(from, old, old_length);
    const kept = try general.dupe(u8, source.path);
    defer general.free(kept);
    const place: Place = .{ .folder = source.folder, .path = kept };
    const target = try placeOf(to, new, new_length);
    if (place.eql(target)) return checkPath(from, old, old_length);
    // The folders may be on different disks. So that it does not matter, programs always have to copy.
    if (place.folder != target.folder) return error.OtherFolder;
    if (place.path.len == 0 or target.path.len == 0 or target.below(place) != null) return error.Invalid;
    if (try saysFolder(new, new_length) and (try folders.look(place)).kind != .folder) return error.NotFolder;
    try past.rename(place, target);
}

/// Ends the task with its own status. If that is also one of the host's, a file beside the snapshot says whose it is.
pub fn exit(status: u8) noreturn {
    if (past.own_folder != null and std.enums.fromInt(messages.Status, status) != null) {
        if (folders.open(past.inOwn("exit"), .{ .write = true, .create = .new })) |file| files.close(file) else |_| {}
    }
    system.process.exit(status);
}

pub fn clockOf(number: u32) error{Invalid}!system.Clock {
    return switch (number) {
        0 => .calendar,
        1 => .steady,
        2, 3 => .processor,
        else => error.Invalid,
    };
}

/// Waits for the first of the times that the guest names. Files are always ready.
pub fn poll(wanted: u32, events: u32, count: u32) !u32 {
    var first: struct { wait: u64, index: usize } = .{ .wait = std.math.maxInt(u64), .index = 0 };
    var ready: u32 = 0;
    for (0..count) |index| {
        const entry = entryAt(wanted, index);
        if (try guest.get(u8, entry +% 8) != 0) {
            try putEvent(events +% ready *% 32, entry, 1);
            ready += 1;
        } else {
            const wait = try waitOf(entry);
            if (wait <= first.wait) first = .{ .wait = wait, .index = index };
        }
    }
    if (ready > 0) return ready;
    if (count == 0) return error.Invalid;
    clocks.sleep(first.wait);
    try putEvent(events, entryAt(wanted, first.index), 0);
    return 1;
}

fn entryAt(wanted: u32, index: usize) u32 {
    return wanted +% @as(u32, @intCast(index)) *% 48;
}

fn putEvent(event: u32, entry: u32, size: u64) !void {
    const values = [_]u64{ try guest.get(u64, entry), @as(u64, try guest.get(u8, entry +% 8)) << 16, size, 0 };
    for (values, 0..) |value, index| try guest.put(u64, event +% @as(u32, @intCast(index)) * 8, value);
}

/// Nanoseconds until a time that the guest waits for.
fn waitOf(entry: u32) !u64 {
    const time = try guest.get(u64, entry +% 24);
    const clock = try clockOf(try guest.get(u32, entry +% 16));
    return if (try guest.get(u16, entry +% 40) & 1 != 0) time -| clocks.now(clock) else time;
}
