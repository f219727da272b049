//! The file that says that a runtime is whole: its first line names the payload; then come all folders, then size, checksum,
//! time of change and name of each file, and the last line their number, so that a marker that was cut short is none.
//!
//! Any other file there is damage, for Python would import it; and so is a file that was changed or replaced,
//! even by an equal one. Contents, which can rot by themselves, are read only after an hour and in another
//! start of the machine. A second file, `.pymw_read`, tells when and in which start everything was last read.
//!
//! Nothing is synced: whatever a power failure has left of a runtime is read through before it is used. Only where the
//! system does not tell one start of the machine from another, all is synced, and the marker good in any of them.
const std = @import("std");
const boot_id = @import("boot_id.zig");
const small_files = @import("../os/small_files.zig");
const fast = @import("fast");
const seals = @import("seal.zig");
const files = @import("../os/system.zig").files;
const process = @import("../os/system.zig").process;
const folder_tree = @import("../os/folder_tree.zig");
const Allocator = std.mem.Allocator;

const file_name = ".pymw_complete";
const read_name = ".pymw_read";
const header = "PyMW runtime 4 ";
const folder_mark = "folder ";
/// In the name of a start of the machine's place: all of it is on the disk.
const durable = "synced";
const largest = 256 * 1024 * 1024;
/// Seconds for which a runtime's content is believed. Bits that rot on a disk change neither size nor time.
const patience = 60 * 60;

/// A file of a runtime, or a folder. `written`: its time of change, the one that no program can set.
pub const Entry = struct { size: u64 = 0, sum: u32 = 0, written: i64 = 0, name: []const u8, is_folder: bool = false };

/// All folders but the runtime's own, and all files.
const Said = struct { folders: []const []const u8, entries: []const Entry };

/// `doubtful`: nothing speaks against it, but the content must be read again. `unclear`: it cannot be read at this moment.
pub const State = enum { whole, doubtful, damaged, unclear };

/// Why nothing can be said of a runtime at this moment.
pub const Unclear = error{ OutOfMemory, InUse };

/// What else keeps a file from being read is damage: it is not there, or the disk is broken.
fn unlessDamaged(err: files.Error) Unclear!void {
    return switch (err) {
        error.OutOfMemory, error.InUse => |e| e,
        else => {},
    };
}

/// Where a runtime is, and the marker's seal.
pub const Home = struct { folder: []const u8, seal: ?[]const u8 };

/// Writes the marker of files that hold what they should at this moment.
pub fn write(arena: Allocator, home: Home, sha256: [32]u8, members: []const Entry) !void {
    var text: std.Io.Writer.Allocating = .init(arena);
    const out = &text.writer;
    try out.print(header ++ "{s}\n", .{std.fmt.bytesToHex(sha256, .lower)});
    for (try foldersOf(arena, members)) |name| try out.print(folder_mark ++ "{s}\n", .{name});
    var count: usize = 0;
    var scratch: folder_tree.Scratch = .{};
    defer scratch.deinit();
    for (members) |member| if (!member.is_folder) {
        const brief = scratch.next();
        const found = files.lookAtLink(brief, try folder_tree.below(brief, home.folder, member.name)) orelse return error.NotFound;
        try out.print("{d} {x:0>8} {d} {s}\n", .{ member.size, member.sum, found.written, member.name });
        count += 1;
    };
    try out.print("end {d}\n", .{count});
    try seals.put(arena, home.seal, text.written());
    try replace(arena, home.folder, file_name, text.written());
    try noteReading(arena, home.folder);
}

/// Each once, whether it is a member or only in the name of one.
fn foldersOf(arena: Allocator, members: []const Entry) ![]const []const u8 {
    var found: std.array_hash_map.String(void) = .empty;
    for (members) |member| {
        var name = if (member.is_folder) member.name else std.fs.path.dirnamePosix(member.name);
        while (name) |folder| : (name = std.fs.path.dirnamePosix(folder)) {
            if ((try found.getOrPut(arena, folder)).found_existing) break;
        }
    }
    return found.keys();
}

/// Keeps that all of a runtime is on the disk, or was read in this start of the machine.
fn noteReading(arena: Allocator, folder: []const u8) !void {
    const text = try std.fmt.allocPrint(arena, "{s}\n", .{try boot_id.name(arena) orelse durable});
    try replace(arena, folder, read_name, text);
}

fn replace(arena: Allocator, folder: []const u8, name: []const u8, text: []const u8) !void {
    const path = try folder_tree.below(arena, folder, name);
    if (try boot_id.name(arena) == null) return small_files.replaceDurably(arena, path, text);
    try small_files.replace(arena, path, text);
}

/// Whether a folder holds all that its marker names and nothing else, as far as that can be told without reading it.
pub fn look(arena: Allocator, home: Home, sha256: [32]u8) error{OutOfMemory}!State {
    const is_good = isGood(arena, home, sha256) catch |err| switch (err) {
        error.OutOfMemory => |e| return e,
        error.InUse => return .unclear,
    };
    if (!is_good) return .damaged;
    return if (try wasRead(arena, home.folder)) .whole else .doubtful;
}

fn isGood(arena: Allocator, home: Home, sha256: [32]u8) Unclear!bool {
    return isAsWritten(arena, home.folder, try read(arena, home, sha256) orelse return false);
}

/// Reads all of a runtime, and keeps that it is whole.
pub fn verify(arena: Allocator, home: Home, sha256: [32]u8) Unclear!bool {
    const said = try read(arena, home, sha256) orelse return false;
    if (!try isAsWritten(arena, home.folder, said)) return false;
    const buffer = try arena.alloc(u8, 1024 * 1024);
    var scratch: folder_tree.Scratch = .{};
    defer scratch.deinit();
    for (said.entries) |entry| {
        const brief = scratch.next();
        const sum = sumOf(brief, try folder_tree.below(brief, home.folder, entry.name), buffer) catch |err| {
            try unlessDamaged(err);
            return false;
        };
        if (sum != entry.sum) return false;
    }
    // Where that can't be written the next start reads all again.
    noteReading(arena, home.folder) catch |err| if (err == error.OutOfMemory) return error.OutOfMemory;
    return true;
}

/// Without its marker a runtime is damaged.
pub fn remove(arena: Allocator, folder: []const u8) error{OutOfMemory}!void {
    files.removeFile(arena, try folder_tree.below(arena, folder, file_name)) catch {};
}

/// Whether no file was changed, replaced, removed or added.
fn isAsWritten(arena: Allocator, folder: []const u8, said: Said) Unclear!bool {
    var scratch: folder_tree.Scratch = .{};
    defer scratch.deinit();
    for (said.entries) |entry| {
        const brief = scratch.next();
        const found = files.lookAtLink(brief, try folder_tree.below(brief, folder, entry.name)) orelse return false;
        if (found.kind != .file or found.size != entry.size or found.written != entry.written) return false;
    }
    // Everything that it names is there: any other file makes the number larger.
    var count = try countIn(arena, folder) orelse return false;
    for (said.folders) |name| {
        const brief = scratch.next();
        count += try countIn(brief, try folder_tree.below(brief, folder, name)) orelse return false;
    }
    return count == said.folders.len + said.entries.len;
}

/// How many files and folders a folder has, without ours.
fn countIn(arena: Allocator, folder: []const u8) Unclear!?usize {
    const names = files.list(arena, folder) catch |err| {
        try unlessDamaged(err);
        return null;
    };
    var count: usize = 0;
    for (names) |name| {
        if (!isOurs(name)) count += 1;
    }
    return count;
}

/// Python looks for none of these names.
fn isOurs(name: []const u8) bool {
    const rest = std.mem.cutPrefix(u8, name, ".pymw_") orelse return false;
    if (std.mem.endsWith(u8, rest, ".tmp")) return true;
    for ([_][]const u8{ "complete", "read", "doubt" }) |one| if (std.mem.eql(u8, rest, one)) return true;
    return false;
}

fn sumOf(arena: Allocator, path: []const u8, buffer: []u8) files.Error!u32 {
    const handle = try files.openToRead(arena, path);
    defer files.close(handle);
    var sum: fast.Sum = .{};
    while (true) {
        const filled = try files.read(handle, buffer);
        sum.update(buffer[0..filled]);
        if (filled < buffer.len) return sum.final();
    }
}

/// Whether all was read in this start of the machine, and lately.
fn wasRead(arena: Allocator, folder: []const u8) error{OutOfMemory}!bool {
    const path = try folder_tree.below(arena, folder, read_name);
    const found = files.lookAtLink(arena, path) orelse return false;
    const age = process.now() - found.changedAt();
    if (age < -patience or age >= patience) return false;
    const start = small_files.read(arena, path, 256) catch return false;
    if (std.mem.eql(u8, start, durable ++ "\n")) return true;
    return std.mem.eql(u8, std.mem.trimEnd(u8, start, "\n"), try boot_id.name(arena) orelse return false);
}

/// What a marker says, or null if it is not whole, or not ours.
fn read(arena: Allocator, home: Home, sha256: [32]u8) Unclear!?Said {
    const path = try folder_tree.below(arena, home.folder, file_name);
    const text = small_files.read(arena, path, largest) catch |err| {
        try unlessDamaged(err);
        return null;
    };
    if (!seals.fits(arena, home.seal, text)) return null;
    var lines = std.mem.splitScalar(u8, text, '\n');
    const payload = std.mem.cutPrefix(u8, lines.first(), header) orelse return null;
    if (!std.mem.eql(u8, payload, &std.fmt.bytesToHex(sha256, .lower))) return null;
    var folders: std.ArrayList([]const u8) = .empty;
    var entries: std.ArrayList(Entry) = .empty;
    while (lines.next()) |line| {
        if (std.mem.cutPrefix(u8, line, folder_mark)) |name| {
            if (!folder_tree.isSafe(name)) return null;
            try folders.append(arena, name);
        } else if (std.mem.cutPrefix(u8, line, "end ")) |count| {
            const is_whole = isCount(count, entries.items.len) and lines.rest().len == 0;
            return if (is_whole) .{ .folders = folders.items, .entries = entries.items } else null;
        } else try entries.append(arena, parse(line) orelse return null);
    }
    return null;
}

fn parse(line: []const u8) ?Entry {
    var words = std.mem.splitScalar(u8, line, ' ');
    const entry: Entry = .{
        .size = std.fmt.parseInt(u64, words.first(), 10) catch return null,
        .sum = std.fmt.parseInt(u32, words.next() orelse return null, 16) catch return null,
        .written = std.fmt.parseInt(i64, words.next() orelse return null, 10) catch return null,
        .name = words.rest(),
    };
    return if (folder_tree.isSafe(entry.name)) entry else null;
}

fn isCount(text: []const u8, count: usize) bool {
    return count == std.fmt.parseInt(usize, text, 10) catch return false;
}
