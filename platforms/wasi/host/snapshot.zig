//! Writes a task's whole state to a file, and resumes from there: the guest's memory, its stack pointer, its
//! open files, its clocks, its random numbers, and what it printed last.
const std = @import("std");
const chance = @import("chance.zig");
const clocks = @import("clocks.zig");
const descriptors = @import("descriptors.zig");
const fields = @import("fields.zig");
const system = @import("os/system.zig");
const files = system.files;
const folders = @import("folders.zig");
const frames = @import("frames.zig");
const general = @import("memory.zig").allocator;
const generations = @import("generations.zig");
const guest = @import("guest.zig");
const Inventory = @import("inventory.zig").Inventory;
const messages = @import("messages.zig");
const names = @import("names.zig");
const past = @import("past.zig");
const printed = @import("printed.zig");
const unchanged = @import("unchanged.zig");
const zstd = @import("zstd.zig");
const Allocator = std.mem.Allocator;

/// Where the block of the state is; those of memory say their address.
const state_place = std.math.maxInt(u64) - 1;
const no_limit = std.math.maxInt(u64);

/// Made when the first snapshot is written.
var made: ?struct { compressor: zstd.Compressor, library: u64 } = null;

/// `room`: bytes that the task's files and its snapshots may take together.
pub fn save(arena: Allocator, path: []const u8, library: ?[]const u8, room: u64) !void {
    if (made == null) made = .{
        .compressor = try .init(),
        .library = try hashOf(library),
    };
    const folder = try files.openRoot(arena, std.fs.path.dirname(path) orelse ".");
    defer files.close(folder);
    const name = std.fs.path.basename(path);
    const new_name = try std.mem.concat(arena, u8, &.{ name, ".new" });
    files.removeFile(folder, new_name) catch |failure| if (failure != error.NotFound) return failure;
    const generation = try generations.next();
    const checksum = write(folder, name, new_name, generation.inventory, room) catch |failure| {
        generation.memory.deinit();
        files.removeFile(folder, new_name) catch {};
        return failure;
    };
    // Until its name is on the disk, a power failure brings back the snapshot before.
    const safe = if (files.syncFolder(folder)) true else |_| false;
    generations.settle(generation, checksum, safe);
}

/// Replaces the file, and returns its checksum.
fn write(folder: files.Handle, name: []const u8, new_name: []const u8, inventory: Inventory, room: u64) !u64 {
    const handle = try files.openFile(folder, new_name, .{ .write = true, .create = .new });
    const checksum = checksum: {
        defer files.close(handle);
        const before: ?files.Handle = files.openFile(folder, name, .{}) catch null;
        defer if (before) |file| files.close(file);
        const others = inventory.bytes() + past.keptSize() + if (before) |file| try files.sizeOf(file) else 0;
        var writer: frames.Writer = .{ .handle = handle, .compressor = made.?.compressor, .most = room -| others };
        defer writer.deinit();
        const head: frames.Head = .{ .module = guest.module_hash, .library = made.?.library };
        try writer.write(std.mem.asBytes(&head));
        try writeState(&writer, inventory);
        const memory = guest.memory();
        var start: usize = 0;
        while (start < memory.len) : (start += frames.memory_block) {
            const part = memory[start..@min(memory.len, start + frames.memory_block)];
            if (!isZero(part)) try unchanged.write(&writer, before, start, part);
        }
        const checksum = try writer.finish();
        try files.sync(handle);
        break :checksum checksum;
    };
    try files.rename(folder, new_name, folder, name);
    return checksum;
}

/// The library is the launcher's, which seals it; this only tells one from another.
fn hashOf(library: ?[]const u8) !u64 {
    const path = library orelse return 0;
    var buffer: [64 << 10]u8 = undefined;
    var memory: std.heap.FixedBufferAllocator = .init(&buffer);
    const handle = try files.openPath(memory.allocator(), path);
    defer files.close(handle);
    var hash: std.hash.XxHash64 = .init(0);
    var offset: u64 = 0;
    while (true) {
        const got = try files.readAt(handle, &buffer, offset);
        hash.update(buffer[0..got]);
        offset += got;
        if (got < buffer.len) return hash.final();
    }
}

fn writeState(writer: *frames.Writer, inventory: Inventory) !void {
    var memory: std.heap.ArenaAllocator = .init(std.heap.page_allocator);
    defer memory.deinit();
    var state: fields.Writer = .{ .arena = memory.allocator() };
    try state.number(guest.module_pages());
    try state.number(guest.module_stack_pointer().*);
    const clock = clocks.save();
    try state.number(clock.steady);
    try state.number(clock.processor);
    try state.text(&.{&chance.state.key});
    try state.number(chance.state.blocks);
    for ([_]printed.Stream{ printed.output, printed.errors }) |stream| try state.text(&stream.parts());
    try state.number(folders.all.len);
    for (folders.all) |folder| try state.text(&.{folder.name});
    try inventory.write(&state);
    var count: usize = 0;
    var counted: descriptors.Iterator = .{};
    while (counted.next()) |_| count += 1;
    try state.number(count);
    var each: descriptors.Iterator = .{};
    while (each.next()) |one| try writeOpen(&state, one.number, one.open.*);
    _ = try writer.block(state_place, state.bytes.items);
}

fn writeOpen(state: *fields.Writer, number: u32, open: descriptors.Open) !void {
    try state.number(number);
    try state.number(@backingInt(std.meta.activeTag(open.what)));
    try state.number(@intFromBool(open.given));
    try state.number(open.place.folder);
    try state.text(&.{open.place.path});
    try state.text(&.{open.listing});
    if (open.what != .file) return;
    const file = open.what.file;
    try state.number(file.offset);
    try state.number(@as(u64, @intFromBool(file.read)) | @as(u64, @intFromBool(file.write)) << 1 |
        @as(u64, @intFromBool(file.append)) << 2);
}

/// Goes on from the snapshot if there is one. What is wrong with it ends the process before anything of it is used.
pub fn load(arena: Allocator, path: []const u8, library: ?[]const u8) bool {
    const handle = files.openPath(arena, path) catch |failure| {
        if (failure == error.NotFound) return false;
        messages.end(messages.statusOf(failure, .bad_snapshot), "the snapshot {s} cannot be opened ({t})", .{ path, failure });
    };
    defer files.close(handle);
    read(arena, handle, library) catch |failure| switch (failure) {
        error.OtherProgram => messages.end(.bad_snapshot, "the snapshot {s} is of another program", .{path}),
        error.TooNew => messages.end(.bad_snapshot, "the snapshot {s} was written by a newer program", .{path}),
        error.OtherTask => messages.end(.bad_snapshot, "the snapshot {s} is of another task", .{path}),
        error.OtherFolders => messages.end(.bad_snapshot, "the snapshot {s} is of a task with other folders", .{path}),
        error.TooSmall => messages.end(.no_memory, "the snapshot {s} needs more memory than --memory", .{path}),
        else => {
            const status = messages.statusOf(failure, .bad_snapshot);
            if (status == .busy) messages.end(status, "the snapshot {s} cannot be used now ({t})", .{ path, failure });
            messages.end(status, "the snapshot {s} is damaged ({t})", .{ path, failure });
        },
    };
    return true;
}

fn read(arena: Allocator, handle: files.Handle, library: ?[]const u8) !void {
    var reader: frames.Reader = .{ .handle = handle, .size = try files.sizeOf(handle) };
    var head: frames.Head = undefined;
    const expected: frames.Head = .{ .module = guest.module_hash, .library = try hashOf(library) };
    try reader.read(std.mem.asBytes(&head));
    if (!std.mem.eql(u8, &head.magic, &expected.magic)) return error.Damaged;
    if (head.format > expected.format) return error.TooNew;
    if (!std.mem.eql(u8, &head.module, &expected.module) or head.library != expected.library) return error.OtherProgram;

    const decompressor: zstd.Decompressor = try .init();
    const first = try reader.next(arena) orelse return error.Damaged;
    if (first.where != state_place) return error.Damaged;
    const state_bytes = try arena.alloc(u8, first.length);
    try decompressor.decompress(state_bytes, first.packed_bytes);
    var state: fields.Reader = .{ .rest = state_bytes };
    const pages = try state.number(u64, (4 << 30) / guest.page_size);
    if (pages < guest.module_pages()) return error.Damaged;
    if (pages > guest.module_page_limit) return error.TooSmall;
    clear(guest.memory()); // what comes to it is all zeros
    if (!guest.module_grow(pages - guest.module_pages())) return error.NoMemory;
    try readMemory(arena, &reader, decompressor);
    const checksum = try reader.finish();
    try readState(arena, &state, checksum);
}

fn readMemory(arena: Allocator, reader: *frames.Reader, decompressor: zstd.Decompressor) !void {
    const memory = guest.memory();
    var next: usize = 0;
    while (try reader.next(arena)) |block| {
        if (block.where < next or block.where % frames.memory_block != 0 or block.where >= memory.len) return error.Damaged;
        const start: usize = @intCast(block.where);
        next = @min(memory.len, start + frames.memory_block);
        if (block.length != next - start) return error.Damaged;
        try decompressor.decompress(memory[start..next], block.packed_bytes);
    }
}

/// Does not touch memory that was never used: it costs nothing.
fn clear(memory: []u8) void {
    var start: usize = 0;
    while (start < memory.len) : (start += 4096) {
        const page = memory[start..][0..4096];
        if (!isZero(page)) @memset(page, 0);
    }
}

fn isZero(memory: []const u8) bool {
    return std.mem.allEqual(u64, @alignCast(std.mem.bytesAsSlice(u64, memory)), 0);
}

fn readState(arena: Allocator, state: *fields.Reader, checksum: u64) !void {
    guest.module_stack_pointer().* = try state.number(u32, no_limit);
    clocks.start(.{ .steady = try state.number(u64, no_limit), .processor = try state.number(u64, no_limit) });
    const key = try state.text();
    // It comes from the task's name.
    if (!std.mem.eql(u8, key, &chance.state.key)) return error.OtherTask;
    chance.state.blocks = try state.number(u64, no_limit);
    for ([_]*printed.Stream{ &printed.output, &printed.errors }) |stream| try stream.keep(try state.text());
    if (try state.number(usize, no_limit) != folders.all.len) return error.OtherFolders;
    for (folders.all) |folder| if (!std.mem.eql(u8, folder.name, try state.text())) return error.OtherFolders;
    var memory: std.heap.ArenaAllocator = .init(std.heap.page_allocator);
    const inventory: Inventory = try .read(memory.allocator(), state);
    try generations.goBack(inventory, memory, checksum);
    for (0..try state.number(usize, no_limit)) |_| try readOpen(arena, state);
    if (state.rest.len > 0) return error.Damaged;
}

fn readOpen(arena: Allocator, state: *fields.Reader) !void {
    const Kind = std.meta.Tag(@FieldType(descriptors.Open, "what"));
    const number = try state.number(u32, descriptors.most);
    const kind: Kind = @fromBackingInt(try state.number(u3, std.meta.tags(Kind).len));
    var open: descriptors.Open = .{
        .what = undefined,
        .given = try state.number(u1, 2) == 1,
        .place = .{ .folder = try state.number(u8, folders.all.len), .path = "" },
    };
    // A path that was written by others is taken apart like one of the guest.
    const path = try state.text();
    if (path.len > 0) open.place = names.resolve(arena, open.place, path) catch |failure|
        return system.unlessPassing(failure);
    open.listing = try general.dupe(u8, try state.text());
    open.what = switch (kind) {
        inline .input, .output, .errors, .folder, .nothing => |tag| @unionInit(@TypeOf(open.what), @tagName(tag), {}),
        .file => file: {
            const offset = try state.number(u64, std.math.maxInt(i64));
            const how = try state.number(u3, 8);
            break :file .{ .file = .{
                .handle = try folders.open(open.place, .{ .write = how & 2 != 0 }),
                .offset = offset,
                .read = how & 1 != 0,
                .write = how & 2 != 0,
                .append = how & 4 != 0,
            } };
        },
    };
    try descriptors.set(number, open);
}
