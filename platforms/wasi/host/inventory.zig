//! All that is in the guest's folders at the time of a snapshot. A snapshot holds it, and tells by it whether the files are
//! still what they were.
const std = @import("std");
const fields = @import("fields.zig");
const folders = @import("folders.zig");
const names = @import("names.zig");
const system = @import("os/system.zig");
const files = system.files;
const Allocator = std.mem.Allocator;
const Place = names.Place;

pub const Item = struct {
    place: Place,
    kind: system.Kind,
    size: u64 = 0,
    /// Of the first and the last bytes: an interrupted write shows there.
    print: u64 = 0,
    /// What the file was is now in the host's own folder, under the item's number.
    kept: bool = false,
    /// The guest has written to it since.
    changed: bool = false,
};

const Items = std.HashMapUnmanaged(Place, u32, struct {
    pub fn hash(_: @This(), place: Place) u64 {
        return std.hash.Wyhash.hash(place.folder, place.path);
    }
    pub fn eql(_: @This(), one: Place, other: Place) bool {
        return one.eql(other);
    }
}, 80);

pub const Inventory = struct {
    /// A folder comes before what is in it.
    items: std.ArrayList(Item) = .empty,
    numbers: Items = .empty,

    pub fn get(inventory: Inventory, place: Place) ?*Item {
        return &inventory.items.items[inventory.numbers.get(place) orelse return null];
    }

    pub fn number(inventory: Inventory, item: *const Item) usize {
        return (@intFromPtr(item) - @intFromPtr(inventory.items.items.ptr)) / @sizeOf(Item);
    }

    pub fn add(inventory: *Inventory, arena: Allocator, item: Item) !void {
        const entry = try inventory.numbers.getOrPut(arena, item.place);
        if (entry.found_existing) return error.Damaged;
        entry.value_ptr.* = @intCast(inventory.items.items.len);
        try inventory.items.append(arena, item);
    }

    /// Adds what is below a folder.
    pub fn take(inventory: *Inventory, arena: Allocator, folder: Place) !void {
        for (try folders.list(arena, folder)) |entry| {
            const place = try folder.inner(arena, entry.name);
            const size = if (entry.kind == .file) (try folders.look(place)).size else 0;
            try inventory.add(arena, .{ .place = place, .kind = entry.kind, .size = size });
            if (entry.kind == .folder) try inventory.take(arena, place);
        }
    }

    /// Of all files.
    pub fn bytes(inventory: Inventory) u64 {
        var sum: u64 = 0;
        for (inventory.items.items) |item| sum += item.size;
        return sum;
    }

    pub fn write(inventory: Inventory, state: *fields.Writer) !void {
        try state.number(inventory.items.items.len);
        for (inventory.items.items) |item| {
            try state.number(@as(u64, item.place.folder) << 1 | @intFromBool(item.kind == .folder));
            try state.text(&.{item.place.path});
            try state.number(item.size);
            try state.number(item.print);
        }
    }

    pub fn read(arena: Allocator, state: *fields.Reader) !Inventory {
        var inventory: Inventory = .{};
        for (0..try state.number(usize, std.math.maxInt(u32))) |_| {
            const what = try state.number(u64, folders.all.len << 1);
            const root: Place = .{ .folder = @intCast(what >> 1), .path = "" };
            try inventory.add(arena, .{
                .place = names.resolve(arena, root, try state.text()) catch |failure| return system.unlessPassing(failure),
                .kind = if (what & 1 != 0) .folder else .file,
                .size = try state.number(u64, std.math.maxInt(i64)),
                .print = try state.number(u64, std.math.maxInt(u64)),
            });
        }
        return inventory;
    }
};

const end_size = 4096;

/// Says what a file's first `size` bytes begin and end with; an error if there are fewer.
pub fn printOf(handle: files.Handle, size: u64) !u64 {
    var buffer: [end_size]u8 = undefined;
    var hash: std.hash.XxHash64 = .init(size);
    const length: usize = @intCast(@min(size, end_size));
    for ([_]u64{ 0, size - length }) |offset| {
        if (try files.readAt(handle, buffer[0..length], offset) < length) return error.Damaged;
        hash.update(buffer[0..length]);
        if (size <= end_size) break;
    }
    return hash.final();
}
