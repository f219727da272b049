//! Changes files so that what they were at the last snapshot can be had back: before old content is lost for the first time
//! it is put aside, into the folder `SNAPSHOT.old`. To append costs nothing.
//!
//!     SNAPSHOT.old/CHECKSUM/NUMBER   old files of the snapshot with this checksum, by their number in its inventory
//!     SNAPSHOT.old/open/NUMBER       files that the guest has removed and still uses
const std = @import("std");
const descriptors = @import("descriptors.zig");
const folders = @import("folders.zig");
const inventory_ = @import("inventory.zig");
const generations = @import("generations.zig");
const system = @import("os/system.zig");
const files = system.files;
const Allocator = std.mem.Allocator;
const Item = inventory_.Item;
const Place = @import("names.zig").Place;

/// A snapshot's files, and where their old content is kept.
pub const Generation = struct {
    memory: std.heap.ArenaAllocator,
    inventory: inventory_.Inventory = .{},
    /// The snapshot's checksum in digits, and the name of the folder; it is made when there is something to keep.
    name: [16]u8 = undefined,
    has_folder: bool = false,

    pub fn setName(generation: *Generation, checksum: u64) void {
        _ = std.fmt.bufPrint(&generation.name, "{x:0>16}", .{checksum}) catch unreachable;
    }

    /// Valid as long as the generation stays where it is.
    pub fn folder(generation: *const Generation) Place {
        return inOwn(&generation.name);
    }
};

/// The last snapshot's; null before there is one.
pub var last: ?Generation = null;

/// The path of the snapshot.
pub var snapshot: ?[]const u8 = null;

/// Bytes that the task's files and its snapshots may take on the disk together.
pub var room: u64 = std.math.maxInt(u64);

/// The number of the host's own folder, which comes after those of the guest; null without snapshots.
pub var own_folder: ?u8 = null;

pub const open_name = "open";

pub fn inOwn(path: []const u8) Place {
    return .{ .folder = own_folder.?, .path = path };
}

/// Must be called before a file's bytes from `start` on are changed.
pub fn beforeWrite(place: Place, start: u64) !void {
    const item = listed(place) orelse return;
    item.changed = true;
    if (start < item.size) try keep(place, item);
}

/// Must be called before a file leaves its place.
fn beforeLeaving(place: Place) !void {
    const item = listed(place) orelse return;
    item.changed = true;
    try keep(place, item);
}

/// Copies a file's old content. Without room for it, the snapshot is given up, so that the task can continue;
/// `item` is no longer valid then.
fn keep(place: Place, item: *Item) !void {
    if (item.kept) return;
    copy(place, item) catch |failure| return if (failure == error.NoSpace) generations.giveUp() else failure;
}

fn copy(place: Place, item: *Item) !void {
    if (last.?.inventory.bytes() + keptSize() + item.size > room) return error.NoSpace;
    const from = try folders.open(place, .{});
    defer files.close(from);
    const generation = &last.?;
    var scratch: std.heap.ArenaAllocator = .init(std.heap.page_allocator);
    defer scratch.deinit();
    const target = try keptPlace(scratch.allocator(), generation, item);
    const unfinished = try std.mem.concat(scratch.allocator(), u8, &.{ target.path, "-" });
    folders.remove(inOwn(unfinished), .file) catch |failure| if (failure != error.NotFound) return failure;
    const to = try folders.open(inOwn(unfinished), .{ .write = true, .create = .new });
    {
        defer files.close(to);
        const buffer = try scratch.allocator().alloc(u8, 1 << 20);
        var done: u64 = 0;
        while (done < item.size) {
            const part = buffer[0..@intCast(@min(buffer.len, item.size - done))];
            if (try files.readAt(from, part, done) < part.len) return error.Failed;
            try files.writeAt(to, part, done);
            done += part.len;
        }
        // The original may reach the disk in its new state before the copy does.
        try files.sync(to);
    }
    try folders.rename(inOwn(unfinished), target, .replace);
    try folders.syncName(target);
    item.kept = true;
}

fn listed(place: Place) ?*Item {
    const item = (last orelse return null).inventory.get(place) orelse return null;
    return if (item.kind == .file) item else null;
}

/// The bytes of all that was kept for the last snapshot.
pub fn keptSize() u64 {
    var sum: u64 = 0;
    if (last) |generation| for (generation.inventory.items.items) |item| if (item.kept) {
        sum += item.size;
    };
    return sum;
}

fn keptPlace(arena: Allocator, generation: *Generation, item: *const Item) !Place {
    if (!generation.has_folder) {
        folders.makeFolder(generation.folder()) catch |failure| if (failure != error.Exists) return failure;
        generation.has_folder = true;
    }
    return generation.folder().inner(arena, try std.fmt.allocPrint(arena, "{d}", .{generation.inventory.number(item)}));
}

/// Removes a file; where the guest has it open, it can still use it.
pub fn removeFile(place: Place) !void {
    if (own_folder == null) return folders.remove(place, .file);
    var buffer: [8 << 10]u8 = undefined;
    var memory: std.heap.FixedBufferAllocator = .init(&buffer);
    if (descriptors.isOpen(place)) {
        try beforeLeaving(place);
        const target = try freePlace(memory.allocator());
        try folders.rename(place, target, .replace);
        return descriptors.rename(place, target);
    }
    const item = listed(place) orelse return discard(memory.allocator(), place);
    if (item.kept) return discard(memory.allocator(), place);
    folders.rename(place, try keptPlace(memory.allocator(), &last.?, item), .replace) catch {
        // It may be on another disk.
        try beforeLeaving(place);
        return folders.remove(place, .file);
    };
    item.kept = true;
    item.changed = true;
}

/// Removes a file for good. Windows keeps its name for as long as another program, such as a virus scanner, has it open: so it
/// gets another one before.
fn discard(arena: Allocator, place: Place) !void {
    if (!system.is_windows or place.folder == own_folder.?) return folders.remove(place, .file);
    const aside = try freePlace(arena);
    folders.rename(place, aside, .replace) catch return folders.remove(place, .file);
    folders.remove(aside, .file) catch {}; // the next start removes it
}

fn freePlace(arena: Allocator) !Place {
    for (0..descriptors.most) |number| {
        const place = inOwn(try std.fmt.allocPrint(arena, open_name ++ "/{d}", .{number}));
        _ = folders.look(place) catch |failure| return if (failure == error.NotFound) place else failure;
    }
    return error.TooManyFiles;
}

/// Deletes a removed file once the guest no longer has it open.
pub fn afterClose(place: Place) !void {
    if (place.folder == own_folder and !descriptors.isOpen(place)) try removeFile(place);
}

/// Empties a file that is about to be written anew. Returns whether it is gone, and must be created.
pub fn emptied(place: Place) !bool {
    const item = listed(place) orelse return false;
    if (item.kept or descriptors.isOpen(place)) {
        try beforeWrite(place, 0);
        return false;
    }
    try removeFile(place);
    return true;
}

pub fn rename(from: Place, to: Place) !void {
    const source = try folders.look(from);
    if (source.kind == .other) return error.Denied;
    if (folders.look(to)) |target| {
        if (target.kind == .other) return error.Denied;
        if (source.kind == .folder and target.kind != .folder) return error.NotFolder;
        if (source.kind != .folder and target.kind == .folder) return error.IsFolder;
        if (target.kind == .folder) try folders.remove(to, .folder) else try removeFile(to);
    } else |failure| if (failure != error.NotFound) return failure;
    if (source.kind == .file) try beforeLeaving(from) else if (last) |generation| {
        for (generation.inventory.items.items) |item| {
            if (item.place.below(from) != null) try beforeLeaving(item.place);
            if (last == null) break; // it was given up, and with it this list
        }
    }
    // Windows renames no folder in which a file is open.
    const must_close = system.is_windows and source.kind == .folder;
    if (must_close) descriptors.closeBelow(from);
    const renamed = folders.rename(from, to, .keep);
    if (renamed) |_| try descriptors.rename(from, to) else |_| {}
    if (must_close) try reopenBelow(if (renamed) |_| to else |_| from);
    return renamed;
}

/// Opens the files again that `closeBelow` has closed.
fn reopenBelow(folder: Place) !void {
    var each: descriptors.Iterator = .{};
    while (each.next()) |one| if (one.open.what == .file and one.open.place.below(folder) != null) {
        const file = &one.open.what.file;
        file.handle = try folders.open(one.open.place, .{ .write = file.write });
    };
}

pub fn removeSnapshot() void {
    const path = snapshot orelse return;
    var buffer: [16 << 10]u8 = undefined;
    var memory: std.heap.FixedBufferAllocator = .init(&buffer);
    const folder = files.openRoot(memory.allocator(), std.fs.path.dirname(path) orelse ".") catch return;
    defer files.close(folder);
    files.removeFile(folder, std.fs.path.basename(path)) catch {};
}
