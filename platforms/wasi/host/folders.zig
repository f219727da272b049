//! The folders that the guest has: real ones, and read-only ones of single files. A place in them is opened part by part
//! from the handle of its folder, so that neither `..` nor a link leads out.
const std = @import("std");
const names = @import("names.zig");
const system = @import("os/system.zig");
const files = system.files;
const Allocator = std.mem.Allocator;
const Error = system.Error;
const Facts = system.Facts;
const Place = names.Place;

/// A file that can only be read. `path`: nothing for the one that is always empty, and takes all that is written to it.
pub const Member = struct { name: []const u8, path: []const u8 };

/// `/dev`, as programs know it from Unix.
pub const devices: Folder = .{ .name = "/dev", .content = .{ .members = &.{.{ .name = "null", .path = "" }} } };

pub const Folder = struct {
    /// As the guest sees it: `/work`.
    name: []const u8,
    content: union(enum) { real: files.Handle, members: []const Member },
};

/// In the order of the command line; set once.
pub var all: []const Folder = &.{};

/// The folder that holds a place, and the place's name in it.
const Parent = struct {
    handle: files.Handle,
    name: []const u8,
    root: bool,

    fn open(place: Place) Error!Parent {
        const root = switch (all[place.folder].content) {
            .real => |handle| handle,
            .members => return error.Denied,
        };
        if (place.path.len == 0) return error.Denied;
        var parent: Parent = .{ .handle = root, .name = place.path, .root = true };
        errdefer parent.close();
        while (std.mem.findScalar(u8, parent.name, '/')) |end| {
            const next = try openFolder(parent.handle, parent.name[0..end]);
            parent.close();
            parent = .{ .handle = next, .name = parent.name[end + 1 ..], .root = false };
        }
        return parent;
    }

    fn close(parent: Parent) void {
        if (!parent.root) files.close(parent.handle);
    }
};

/// A name of a folder's content that has other letters than the folder's is not there: so it is on Linux.
fn openFolder(parent: files.Handle, name: []const u8) Error!files.Handle {
    if (!system.tells_letters and (try files.look(parent, name)).kind != .folder) return error.NotFolder;
    return files.openFolder(parent, name);
}

fn member(place: Place) ?Member {
    return switch (all[place.folder].content) {
        .real => null,
        .members => |members| for (members) |one| {
            if (std.mem.eql(u8, one.name, place.path)) break one;
        } else null,
    };
}

pub fn isNull(place: Place) bool {
    return if (member(place)) |one| one.path.len == 0 else false;
}

pub fn look(place: Place) Error!Facts {
    if (place.path.len == 0) return .{ .kind = .folder, .size = 0 };
    if (isNull(place)) return .{ .kind = .other, .size = 0 };
    if (all[place.folder].content == .members) {
        const handle = try open(place, .{});
        defer files.close(handle);
        return .{ .kind = .file, .size = try files.sizeOf(handle) };
    }
    const parent: Parent = try .open(place);
    defer parent.close();
    return files.look(parent.handle, parent.name);
}

/// Opens a file.
pub fn open(place: Place, how: files.How) Error!files.Handle {
    if (all[place.folder].content == .members) {
        if (how.write) return error.Denied;
        var buffer: [8 << 10]u8 = undefined;
        var memory: std.heap.FixedBufferAllocator = .init(&buffer);
        return files.openPath(memory.allocator(), (member(place) orelse return error.NotFound).path);
    }
    const parent: Parent = try .open(place);
    defer parent.close();
    if (!system.tells_letters and how.create == .no) _ = try files.look(parent.handle, parent.name);
    return files.openFile(parent.handle, parent.name, how);
}

pub fn makeFolder(place: Place) Error!void {
    const parent: Parent = try .open(place);
    defer parent.close();
    return files.makeFolder(parent.handle, parent.name);
}

/// Returns when the name of a file is on the disk.
pub fn syncName(place: Place) Error!void {
    const parent: Parent = try .open(place);
    defer parent.close();
    return files.syncFolder(parent.handle);
}

pub fn remove(place: Place, kind: enum { file, folder }) Error!void {
    const parent: Parent = try .open(place);
    defer parent.close();
    if (!system.tells_letters) _ = try files.look(parent.handle, parent.name);
    return switch (kind) {
        .file => files.removeFile(parent.handle, parent.name),
        .folder => files.removeFolder(parent.handle, parent.name),
    };
}

/// `how`: whether it may take the place of a file.
pub fn rename(from: Place, to: Place, how: enum { replace, keep }) Error!void {
    const old: Parent = try .open(from);
    defer old.close();
    const new: Parent = try .open(to);
    defer new.close();
    if (!system.tells_letters) {
        _ = try files.look(old.handle, old.name);
        if (how == .keep and try files.isTaken(old.handle, old.name, new.handle, new.name)) return error.Exists;
    }
    return files.rename(old.handle, old.name, new.handle, new.name);
}

/// What the guest can see of a folder, in the order of the names' bytes.
pub fn list(arena: Allocator, place: Place) Error![]system.Entry {
    var entries: std.ArrayList(system.Entry) = .empty;
    switch (all[place.folder].content) {
        .members => |members| for (members) |one| {
            entries.append(arena, .{ .name = one.name, .kind = .file }) catch return error.NoMemory;
        },
        .real => |root| {
            const handle = if (place.path.len == 0) root else inner: {
                const parent: Parent = try .open(place);
                defer parent.close();
                break :inner try openFolder(parent.handle, parent.name);
            };
            defer if (place.path.len > 0) files.close(handle);
            for (try files.list(arena, handle)) |entry| {
                if (entry.kind == .other) continue;
                names.check(entry.name) catch continue;
                entries.append(arena, entry) catch return error.NoMemory;
            }
        },
    }
    std.mem.sortUnstable(system.Entry, entries.items, {}, struct {
        fn before(_: void, one: system.Entry, other: system.Entry) bool {
            return std.mem.lessThan(u8, one.name, other.name);
        }
    }.before);
    return entries.items;
}
