//! From one snapshot to the next: lists the files that belong to a new one, forgets what was kept for the one before, and
//! brings the files back to what they were.
const std = @import("std");
const folders = @import("folders.zig");
const Inventory = @import("inventory.zig").Inventory;
const Item = @import("inventory.zig").Item;
const names = @import("names.zig");
const past = @import("past.zig");
const printOf = @import("inventory.zig").printOf;
const system = @import("os/system.zig");
const files = system.files;
const Allocator = std.mem.Allocator;
const Place = names.Place;

/// A task begins anew: there is nothing to keep.
pub fn begin() !void {
    if (past.own_folder == null) return;
    try removeWithin(past.inOwn(""));
    try folders.makeFolder(past.inOwn(past.open_name));
}

/// What is in all folders now; returns when it is on the disk.
pub fn next() !past.Generation {
    var generation: past.Generation = .{ .memory = .init(std.heap.page_allocator) };
    errdefer generation.memory.deinit();
    const arena = generation.memory.allocator();
    const inventory = &generation.inventory;
    for (0..folders.all.len) |number| {
        if (rootOf(@intCast(number))) |root| try inventory.take(arena, root);
    }
    for (inventory.items.items) |*item| {
        const before = if (past.last) |last| last.inventory.get(item.place) else null;
        const same = item.kind == .folder or if (before) |old| !old.changed and old.kind == .file and old.size == item.size else false;
        item.changed = !same;
        if (same and before != null) item.print = before.?.print;
    }
    // One `syncfs` would be quicker for many files, but it also writes those of the volunteer's other programs.
    for (inventory.items.items) |*item| if (item.changed) {
        const handle = try openToSync(item.place);
        defer files.close(handle);
        try files.sync(handle);
        item.print = try printOf(handle, item.size);
        item.changed = false;
    };
    return generation;
}

/// Where what belongs to a snapshot is, in one of the folders.
fn rootOf(folder: u8) ?Place {
    if (folders.all[folder].content == .members) return null;
    return .{ .folder = folder, .path = if (folder == past.own_folder) past.open_name else "" };
}

/// A file that may only be read was not written by the guest: it need not be synced.
fn openToSync(place: Place) !files.Handle {
    if (files.syncs_written_only) return folders.open(place, .{ .write = true }) catch folders.open(place, .{});
    return folders.open(place, .{});
}

/// The snapshot with this checksum is the last one now, whatever becomes of what was kept for the one before. That goes only
/// if the new one is `safe`: on the disk, with its name.
pub fn settle(generation: past.Generation, checksum: u64, safe: bool) void {
    const before = past.last;
    past.last = generation;
    past.last.?.setName(checksum);
    var old = before orelse return;
    if (safe) removeKept(&old);
    old.memory.deinit();
}

fn removeKept(generation: *const past.Generation) void {
    if (!generation.has_folder) return;
    removeWithin(generation.folder()) catch {};
    folders.remove(generation.folder(), .folder) catch {};
}

/// Gives up the last snapshot, for the room that its files would take.
pub fn giveUp() void {
    var old = past.last orelse return;
    past.last = null;
    past.removeSnapshot();
    removeKept(&old);
    old.memory.deinit();
}

/// Brings all files back to what they were when the snapshot with this checksum was written. An end in the middle does no
/// harm: the next start does the rest. `Damaged` if one cannot be had back.
pub fn goBack(inventory: Inventory, memory: std.heap.ArenaAllocator, checksum: u64) !void {
    var generation: past.Generation = .{ .memory = memory, .inventory = inventory };
    const arena = generation.memory.allocator();
    generation.setName(checksum);
    folders.makeFolder(past.inOwn(past.open_name)) catch |failure| if (failure != error.Exists) return failure;
    for (0..folders.all.len) |number| {
        if (rootOf(@intCast(number))) |root| try removeOthers(arena, inventory, root);
    }
    for (inventory.items.items) |*item| try putBack(arena, &generation, item);
    // What an earlier generation has left behind, if the process ended before it was cleared.
    for (try folders.list(arena, past.inOwn(""))) |entry| {
        if (std.mem.eql(u8, entry.name, past.open_name) or std.mem.eql(u8, entry.name, &generation.name)) continue;
        try removeAll(arena, past.inOwn(entry.name), entry.kind);
    }
    past.last = generation;
}

fn putBack(arena: Allocator, generation: *const past.Generation, item: *Item) !void {
    if (item.kind == .folder) return folders.makeFolder(item.place) catch |failure| if (failure != error.Exists) return failure;
    const number = generation.inventory.number(item);
    const kept = try generation.folder().inner(arena, try std.fmt.allocPrint(arena, "{d}", .{number}));
    folders.rename(kept, item.place, .replace) catch |failure| if (failure != error.NotFound) return failure;
    const size = (folders.look(item.place) catch |failure| return system.unlessPassing(failure)).size;
    const handle = try folders.open(item.place, .{ .write = size > item.size });
    defer files.close(handle);
    if (size < item.size or try printOf(handle, item.size) != item.print) return error.Damaged;
    if (size > item.size) try files.resize(handle, item.size);
}

/// Removes what was not there, and a file that has the name of a folder that was, or the other way round.
fn removeOthers(arena: Allocator, inventory: Inventory, folder: Place) !void {
    for (try folders.list(arena, folder)) |entry| {
        const place = try folder.inner(arena, entry.name);
        const item = inventory.get(place);
        if (item == null or item.?.kind != entry.kind) {
            try removeAll(arena, place, entry.kind);
        } else if (entry.kind == .folder) try removeOthers(arena, inventory, place);
    }
}

fn removeWithin(folder: Place) !void {
    var memory: std.heap.ArenaAllocator = .init(std.heap.page_allocator);
    defer memory.deinit();
    for (try folders.list(memory.allocator(), folder)) |entry| {
        try removeAll(memory.allocator(), try folder.inner(memory.allocator(), entry.name), entry.kind);
    }
}

fn removeAll(arena: Allocator, place: Place, kind: system.Kind) !void {
    if (kind != .folder) return folders.remove(place, .file);
    for (try folders.list(arena, place)) |entry| try removeAll(arena, try place.inner(arena, entry.name), entry.kind);
    try folders.remove(place, .folder);
}
