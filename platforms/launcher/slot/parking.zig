//! Windows: keeps a slot fit for the client to empty, while no task runs in it.
//!
//! The client lists and deletes with Windows' ANSI functions (lib/filesys.cpp, client/sandbox.cpp). These fail for letters
//! that the code page lacks, for paths of 260 characters, and for names such as `nul`. The client then never uses that slot
//! again, for any project. It may give up a job at any time without starting us, so such entries are *parked* at every
//! end, and put back at the next start:
//!
//!     pymw_task\pymw_parked0\list     the entries' paths below pymw_task, one a line; written first
//!     pymw_task\pymw_parked0\7        the entry of line 7
//!
//! An entry stays inside its folder of the slot, its *home*, since a server can write everywhere but in the folders
//! with secret names. Each pass makes a new `pymw_parkedN`, so one that was cut short needs no repair.
const std = @import("std");
const files = @import("../os/files_windows.zig");
const folder_tree = @import("../os/folder_tree.zig");
const small_files = @import("../os/small_files.zig");
const Allocator = std.mem.Allocator;

const prefix = "pymw_parked";
const list_name = "list";
const largest_list = 1 << 28;

/// Bytes of a path that are safely below Windows' limit of 260 characters.
const longest_path = 240;
/// Bytes that a path may always have beyond its home's, since parking needs them itself.
const least_room = 40;
/// The worker's folders have 8.3 names, or as many letters.
const longest_home = 12;

/// Parks what the client could not delete; returns whether there was anything. `slot` has the `\\?\` form.
pub fn park(arena: Allocator, slot: []const u8) files.Error!bool {
    var has_parked = false;
    for (try homes(arena, slot)) |home| {
        var pass: Pass = .{ .arena = arena, .home = home, .is_slot = home.len == slot.len, .lot = try freeLot(arena, home) };
        try pass.collect(home, home.len);
        if (pass.unfit.items.len == 0) continue;
        try pass.move();
        has_parked = true;
    }
    return has_parked;
}

/// Gives all parked entries their names again.
pub fn restore(arena: Allocator, slot: []const u8) files.Error!void {
    for (try homes(arena, slot)) |home| {
        var number = try freeLot(arena, home);
        while (number > 0) {
            number -= 1;
            try restoreLot(arena, home, try lotPath(arena, home, number));
        }
    }
}

/// The slot's folders with plain, short names; then the slot itself, for all else.
fn homes(arena: Allocator, slot: []const u8) files.Error![]const []const u8 {
    var found: std.ArrayList([]const u8) = .empty;
    for (try files.entries(arena, slot)) |entry| {
        if (isHome(entry)) try found.append(arena, try folder_tree.below(arena, slot, entry.name));
    }
    try found.append(arena, slot);
    return found.items;
}

fn isHome(entry: files.Entry) bool {
    if (std.mem.startsWith(u8, entry.name, prefix)) return false;
    return entry.kind == .folder and entry.name.len <= longest_home and isPlain(entry.name);
}

fn lotPath(arena: Allocator, home: []const u8, number: u32) error{OutOfMemory}![]const u8 {
    return std.fmt.allocPrint(arena, "{s}\\" ++ prefix ++ "{d}", .{ home, number });
}

/// The first number for which a home has no `pymw_parkedN`.
fn freeLot(arena: Allocator, home: []const u8) error{OutOfMemory}!u32 {
    var number: u32 = 0;
    while (files.lookAtLink(arena, try lotPath(arena, home, number)) != null) number += 1;
    return number;
}

/// One look through one home.
const Pass = struct {
    arena: Allocator,
    home: []const u8,
    is_slot: bool,
    lot: u32,
    /// Paths below the home; a folder comes before what is in it.
    unfit: std.ArrayList([]const u8) = .empty,

    /// `length` is that of the folder's path when this pass has parked it, or a folder above it.
    fn collect(pass: *Pass, folder: []const u8, length: usize) files.Error!void {
        const is_top = folder.len == pass.home.len;
        for (try files.entries(pass.arena, folder)) |entry| {
            const path = try std.mem.concat(pass.arena, u8, &.{ folder, "\\", entry.name });
            // Only Wine has any left, and it would move the target.
            if (entry.kind == .link_to_folder) continue;
            if (is_top and pass.is_slot and isHome(entry)) continue;
            var new_length = length + 1 + entry.name.len;
            if (!isPlain(entry.name) or new_length > @max(longest_path, pass.home.len + least_room)) {
                new_length = (try pass.place(pass.arena, pass.unfit.items.len)).len;
                try pass.unfit.append(pass.arena, path[pass.home.len + 1 ..]);
            }
            if (entry.kind == .folder) try pass.collect(path, new_length);
        }
    }

    fn place(pass: Pass, arena: Allocator, line: usize) error{OutOfMemory}![]const u8 {
        return std.fmt.allocPrint(arena, "{s}\\{d}", .{ try lotPath(arena, pass.home, pass.lot), line });
    }

    /// From the last to the first, so that each entry still has the path in the list.
    fn move(pass: Pass) files.Error!void {
        const lot = try lotPath(pass.arena, pass.home, pass.lot);
        try files.makeFolder(pass.arena, lot, false);
        const list = try std.mem.join(pass.arena, "\n", pass.unfit.items);
        try small_files.replaceDurably(pass.arena, try folder_tree.below(pass.arena, lot, list_name), list);
        var scratch: folder_tree.Scratch = .{};
        defer scratch.deinit();
        var line = pass.unfit.items.len;
        while (line > 0) {
            line -= 1;
            const brief = scratch.next();
            const path = try folder_tree.below(brief, pass.home, pass.unfit.items[line]);
            try files.rename(brief, path, try pass.place(brief, line));
        }
    }
};

fn restoreLot(arena: Allocator, home: []const u8, lot: []const u8) files.Error!void {
    const list_path = try folder_tree.below(arena, lot, list_name);
    if (isFolder(arena, lot) and files.lookAtLink(arena, list_path) != null) {
        var lines = std.mem.splitScalar(u8, try small_files.read(arena, list_path, largest_list), '\n');
        var scratch: folder_tree.Scratch = .{};
        defer scratch.deinit();
        var line: usize = 0;
        while (lines.next()) |name| : (line += 1) {
            const brief = scratch.next();
            const parked = try std.fmt.allocPrint(brief, "{s}\\{d}", .{ lot, line });
            if (files.lookAtLink(brief, parked) == null) continue; // a pass or a restore was cut short
            const path = try freePlace(brief, home, name) orelse continue;
            try files.rename(brief, parked, path);
        }
    }
    try folder_tree.remove(arena, lot);
}

/// The path for a line of a list; null if something is there, or if it leaves the home. A task or a server can forge a list.
fn freePlace(arena: Allocator, home: []const u8, name: []const u8) error{OutOfMemory}!?[]const u8 {
    var path = home;
    var parts = std.mem.splitScalar(u8, name, '\\');
    while (parts.next()) |part| {
        if (part.len == 0 or std.mem.eql(u8, part, ".") or std.mem.eql(u8, part, "..")) return null;
        if (std.mem.indexOfAny(u8, part, "/:\x00") != null) return null;
        if (path.len > home.len and !isFolder(arena, path)) return null;
        path = try folder_tree.below(arena, path, part);
    }
    return if (files.lookAtLink(arena, path) == null) path else null;
}

/// A link to a folder is none.
fn isFolder(arena: Allocator, path: []const u8) bool {
    const found = files.lookAtLink(arena, path) orelse return false;
    return found.kind == .folder;
}

/// Whether Windows' ANSI functions take a name for what it is, in every code page.
fn isPlain(name: []const u8) bool {
    for (name) |character| if (character < ' ' or character > '~') return false;
    if (name[name.len - 1] == '.' or name[name.len - 1] == ' ') return false;
    const before_dot = name[0 .. std.mem.indexOfScalar(u8, name, '.') orelse name.len];
    return !isDevice(std.mem.trimEnd(u8, before_dot, " "));
}

fn isDevice(stem: []const u8) bool {
    for ([_][]const u8{ "con", "prn", "aux", "nul", "conin$", "conout$" }) |device| {
        if (std.ascii.eqlIgnoreCase(stem, device)) return true;
    }
    if (stem.len != 4 or !std.ascii.isDigit(stem[3])) return false;
    return std.ascii.eqlIgnoreCase(stem[0..3], "com") or std.ascii.eqlIgnoreCase(stem[0..3], "lpt");
}
