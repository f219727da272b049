//! The guest's table of open files. Offsets are kept here, not by the system: they belong to a snapshot.
const std = @import("std");
const files = @import("os/system.zig").files;
const general = @import("memory.zig").allocator;
const Place = @import("names.zig").Place;

pub const File = struct {
    handle: files.Handle,
    offset: u64 = 0,
    read: bool,
    write: bool,
    append: bool,
};

pub const Open = struct {
    place: Place = .{ .folder = 0, .path = "" },
    /// `nothing`: `/dev/null`.
    what: union(enum) { input, output, errors, folder, file: File, nothing },
    /// The entries of a folder that is being read, as `fd_readdir` hands them out.
    listing: []u8 = &.{},
    /// One of the folders that the guest begins with.
    given: bool = false,
};

pub const most = 1024;

var table: [most]?Open = @splat(null);

pub fn get(number: u32) error{BadDescriptor}!*Open {
    if (number >= most) return error.BadDescriptor;
    return if (table[number]) |*open| open else error.BadDescriptor;
}

pub fn getFile(number: u32) error{ BadDescriptor, IsFolder, NotSeekable }!*File {
    return switch ((try get(number)).what) {
        .file => |*file| file,
        .folder => error.IsFolder,
        else => error.NotSeekable,
    };
}

/// Takes the lowest free number; keeps a copy of the path.
pub fn add(open: Open) error{ TooManyFiles, NoMemory }!u32 {
    for (&table, 0..) |*entry, number| if (entry.* == null) {
        try set(@intCast(number), open);
        return @intCast(number);
    };
    return error.TooManyFiles;
}

pub fn set(number: u32, open: Open) error{NoMemory}!void {
    var kept = open;
    kept.place.path = general.dupe(u8, open.place.path) catch return error.NoMemory;
    table[number] = kept;
}

pub fn close(number: u32) error{BadDescriptor}!void {
    const open = try get(number);
    if (open.what == .file) files.close(open.what.file.handle);
    general.free(open.place.path);
    general.free(open.listing);
    table[number] = null;
}

pub fn move(from: u32, to: u32) error{BadDescriptor}!void {
    _ = try get(from);
    if (from == to) return;
    _ = try get(to);
    try close(to);
    table[to] = table[from];
    table[from] = null;
}

pub const Numbered = struct { number: u32, open: *Open };

/// Goes through what is open: `var each: Iterator = .{}; while (each.next()) |one| ...`
pub const Iterator = struct {
    number: u32 = 0,

    pub fn next(iterator: *Iterator) ?Numbered {
        while (iterator.number < most) {
            defer iterator.number += 1;
            if (table[iterator.number]) |*open| return .{ .number = iterator.number, .open = open };
        }
        return null;
    }
};

/// Closes the files below a folder for the system; to the guest they stay open.
pub fn closeBelow(folder: Place) void {
    var each: Iterator = .{};
    while (each.next()) |one| if (one.open.what == .file and one.open.place.below(folder) != null) {
        files.close(one.open.what.file.handle);
    };
}

pub fn isOpen(place: Place) bool {
    var each: Iterator = .{};
    while (each.next()) |one| if (one.open.what == .file and one.open.place.eql(place)) return true;
    return false;
}

/// Follows a file, or a folder with all below it, to its new place.
pub fn rename(from: Place, to: Place) error{NoMemory}!void {
    var each: Iterator = .{};
    while (each.next()) |one| {
        const rest = if (one.open.place.eql(from)) "" else one.open.place.below(from) orelse continue;
        const path = std.mem.concat(general, u8, &.{ to.path, rest }) catch return error.NoMemory;
        general.free(one.open.place.path);
        one.open.place = .{ .folder = to.folder, .path = path };
    }
}
