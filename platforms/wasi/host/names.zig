//! Names and paths of the guest. A name that one of the systems could not store, or would take for something else, is
//! refused on all: a task does the same everywhere.
const std = @import("std");
const Error = @import("os/system.zig").Error;

/// A file or folder that the guest can name: which of its folders, and the path below it, without `.`, `..` and links.
pub const Place = struct {
    folder: u8,
    path: []const u8,

    pub fn eql(place: Place, other: Place) bool {
        return place.folder == other.folder and std.mem.eql(u8, place.path, other.path);
    }

    /// The place of this name in a folder.
    pub fn inner(folder: Place, arena: std.mem.Allocator, name: []const u8) error{OutOfMemory}!Place {
        const between = if (folder.path.len == 0) "" else "/";
        return .{ .folder = folder.folder, .path = try std.mem.concat(arena, u8, &.{ folder.path, between, name }) };
    }

    /// What comes after `outer` if this place is below it, with its slash.
    pub fn below(place: Place, outer: Place) ?[]const u8 {
        if (place.folder != outer.folder or !std.mem.startsWith(u8, place.path, outer.path)) return null;
        const rest = place.path[outer.path.len..];
        return if (rest.len > 0 and (rest[0] == '/' or outer.path.len == 0)) rest else null;
    }
};

const longest_path = 4096;
const longest_name = 255;

/// The place that `text` means, seen from the folder `from`; a slash at its end says that it must be a folder.
pub fn resolve(arena: std.mem.Allocator, from: Place, text: []const u8) (Error || error{Outside})!Place {
    if (text.len == 0) return error.NotFound;
    if (text[0] == '/') return error.Outside;
    if (from.path.len + text.len > longest_path) return error.NameTooLong;
    var path: std.ArrayList(u8) = .empty;
    path.appendSlice(arena, from.path) catch return error.NoMemory;
    var parts = std.mem.tokenizeScalar(u8, text, '/');
    while (parts.next()) |part| {
        if (std.mem.eql(u8, part, ".")) continue;
        if (std.mem.eql(u8, part, "..")) {
            if (path.items.len == 0) return error.Outside;
            path.items.len = std.mem.findScalarLast(u8, path.items, '/') orelse 0;
            continue;
        }
        try check(part);
        if (path.items.len > 0) path.append(arena, '/') catch return error.NoMemory;
        path.appendSlice(arena, part) catch return error.NoMemory;
    }
    return .{ .folder = from.folder, .path = path.items };
}

/// Refuses what Windows takes for a device (`NUL`, `com1.txt`), a stream (`a:b`) or another name (`a.`, `a `), and what is
/// not UTF-8.
pub fn check(name: []const u8) Error!void {
    if (name.len > longest_name) return error.NameTooLong;
    if (!std.unicode.utf8ValidateSlice(name)) return error.BadName;
    for (name) |byte| if (byte < ' ' or std.mem.findScalar(u8, "/<>:\"|?*\\", byte) != null) return error.BadName;
    if (name[name.len - 1] == '.' or name[name.len - 1] == ' ') return error.BadName;
    if (isDevice(name)) return error.BadName;
}

fn isDevice(name: []const u8) bool {
    const stem = std.mem.trimEnd(u8, std.mem.sliceTo(name, '.'), " ");
    for ([_][]const u8{ "con", "prn", "aux", "nul", "conin$", "conout$", "clock$" }) |device| {
        if (std.ascii.eqlIgnoreCase(stem, device)) return true;
    }
    if (stem.len < 4) return false;
    const port = std.ascii.eqlIgnoreCase(stem[0..3], "com") or std.ascii.eqlIgnoreCase(stem[0..3], "lpt");
    if (!port) return false;
    const number = stem[3..];
    if (number.len == 1) return std.ascii.isDigit(number[0]);
    // Windows takes the raised digits of Latin-1 for digits, too.
    for ([_][]const u8{ "¹", "²", "³" }) |raised| if (std.mem.eql(u8, number, raised)) return true;
    return false;
}

test "paths stay below their folder" {
    var memory: std.heap.ArenaAllocator = .init(std.testing.allocator);
    defer memory.deinit();
    const arena = memory.allocator();
    const from: Place = .{ .folder = 1, .path = "a/b" };
    try std.testing.expectEqualStrings("a/c", (try resolve(arena, from, "../c")).path);
    try std.testing.expectEqualStrings("a/b/c/d", (try resolve(arena, from, "./c//d/")).path);
    try std.testing.expectEqualStrings("", (try resolve(arena, from, "../..")).path);
    for ([_][]const u8{ "/etc", "../../..", "x/../../../.." }) |text| {
        try std.testing.expectError(error.Outside, resolve(arena, from, text));
    }
}

test "names that Windows would change are refused" {
    for ([_][]const u8{ "nul", "NUL.txt", "Com1", "lpt9.a.b", "aux .c", "a:b", "a.", "a ", "a\\b", "a\x01", "\xff", "COM²" }) |name| {
        try std.testing.expectError(error.BadName, check(name));
    }
    for ([_][]const u8{ "null", "com", "com10", "a.b", ".a", "größe", "console" }) |name| try check(name);
}
