//! Files by the handle of their folder and one name, on Windows: no link (reparse point) is followed, and a name means the
//! file that has exactly this name, not one with other letters or a short one. What Windows would make of a name on the way
//! (devices, streams, dots at the end) `names.zig` refuses before.
const std = @import("std");
const system = @import("system.zig");
const w = @import("windows_api.zig");
const Allocator = std.mem.Allocator;
const Entry = system.Entry;
const Error = system.Error;
const Facts = system.Facts;

pub const Handle = w.Handle;
pub const How = struct { write: bool = false, create: enum { no, new } = .no };

/// Whether only a file that was opened to be written can be synced.
pub const syncs_written_only = true;

fn failureOf(number: u32) Error {
    return switch (number) {
        2, 3, 18, 53, 67, 123 => error.NotFound,
        80, 183 => error.Exists,
        145 => error.NotEmpty,
        39, 112 => error.NoSpace,
        4 => error.TooManyFiles,
        8, 14, 1455 => error.NoMemory,
        32, 33, 1224 => error.Busy,
        5, 19, 303 => error.Denied,
        267 => error.NotFolder,
        else => error.Failed,
    };
}

fn check(status: u32) Error!void {
    // The system's own number says more than that of a Win32 error, where it is a folder.
    if (status == 0xc00000ba) return error.IsFolder;
    if (status >= 0x8000_0000) return failureOf(w.RtlNtStatusToDosError(status));
}

const Name = struct {
    buffer: [256]u16,
    length: usize,

    fn init(text: []const u8) Error!Name {
        var name: Name = undefined;
        if (text.len >= name.buffer.len) return error.NameTooLong;
        name.length = std.unicode.utf8ToUtf16Le(&name.buffer, text) catch return error.BadName;
        return name;
    }

    fn words(name: *const Name) []const u16 {
        return name.buffer[0..name.length];
    }
};

/// A path of the command line, without Windows' limit of 260 characters.
fn wide(arena: Allocator, path: []const u8) Error![:0]const u16 {
    const literal = std.unicode.utf8ToUtf16LeStringLiteral;
    const plain = std.unicode.wtf8ToWtf16LeAllocZ(arena, path) catch return error.NoMemory;
    if (std.mem.startsWith(u8, path, "\\\\?\\")) return plain;
    var full: [4096]u16 = undefined;
    const length = w.GetFullPathNameW(plain, full.len, &full, null);
    if (length == 0 or length >= full.len) return error.NameTooLong;
    const is_share = full[0] == '\\' and full[1] == '\\';
    const start = if (is_share) literal("\\\\?\\UNC\\") else literal("\\\\?\\");
    return std.mem.concatWithSentinel(arena, u16, &.{ start, full[if (is_share) 2 else 0..length] }, 0) catch error.NoMemory;
}

pub fn openRoot(arena: Allocator, path: []const u8) Error!Handle {
    return openAny(arena, path, w.access.list | w.access.read_attributes, w.flag_backup_semantics);
}

/// A folder of the host's own, made if there is none.
pub fn openOwnRoot(arena: Allocator, path: []const u8) Error!Handle {
    if (w.CreateDirectoryW(try wide(arena, path), null) == 0 and w.GetLastError() != 183) return failureOf(w.GetLastError());
    return openRoot(arena, path);
}

/// A file that the command line names: BOINC may have made it a link.
pub fn openPath(arena: Allocator, path: []const u8) Error!Handle {
    return openAny(arena, path, w.access.read, w.attribute_normal);
}

fn openAny(arena: Allocator, path: []const u8, access: u32, flags: u32) Error!Handle {
    const wanted = access | w.access.synchronize;
    const handle = w.CreateFileW(try wide(arena, path), wanted, w.share_all, null, w.open_existing, flags, null);
    return if (handle == w.invalid) failureOf(w.GetLastError()) else handle;
}

fn openAt(folder: Handle, name: []const u16, access: u32, disposition: u32, options: u32) Error!Handle {
    const text: w.Text = .of(name);
    var handle: Handle = undefined;
    var outcome: w.Outcome = .{};
    const all_options = options | w.options.synchronous | w.options.reparse_point;
    const all_access = access | w.access.synchronize;
    const attributes: w.Attributes = .{ .folder = folder, .name = &text };
    try check(w.NtCreateFile(
        &handle,
        all_access,
        &attributes,
        &outcome,
        null,
        w.attribute_normal,
        w.share_all,
        disposition,
        all_options,
        null,
        0,
    ));
    return handle;
}

pub fn look(folder: Handle, name: []const u8) Error!Facts {
    const text: Name = try .init(name);
    const words: w.Text = .of(text.words());
    // A handle looks for the same name for ever, so each search has its own.
    const search = try openAt(folder, &.{}, w.access.list, w.open, w.options.folder);
    defer close(search);
    var buffer: [1024]u8 align(8) = undefined;
    var outcome: w.Outcome = .{};
    try check(w.NtQueryDirectoryFile(
        search,
        null,
        null,
        null,
        &outcome,
        &buffer,
        buffer.len,
        w.class.entries,
        1,
        &words,
        1,
    ));
    const entry: *const w.Entry = @ptrCast(&buffer);
    if (!std.mem.eql(u8, nameOf(entry), std.mem.sliceAsBytes(text.words()))) return error.NotFound;
    const kind = kindOf(entry.attributes);
    if (kind != .file) return .{ .kind = kind, .size = 0 };
    // The folder's entry has the size that the file had when it was last closed.
    const file = try openAt(folder, text.words(), w.access.read_attributes, w.open, w.options.file);
    defer close(file);
    return .{ .kind = kind, .size = try sizeOf(file) };
}

fn nameOf(entry: *const w.Entry) []const u8 {
    return (@as([*]const u8, @ptrCast(entry)) + w.Entry.name_offset)[0..entry.name_length];
}

fn kindOf(attributes: u32) system.Kind {
    if (attributes & w.attribute_reparse_point != 0) return .other;
    return if (attributes & w.attribute_folder != 0) .folder else .file;
}

pub fn openFolder(folder: Handle, name: []const u8) Error!Handle {
    const text: Name = try .init(name);
    return refuseLink(try openAt(folder, text.words(), w.access.list | w.access.read_attributes, w.open, w.options.folder));
}

pub fn openFile(folder: Handle, name: []const u8, how: How) Error!Handle {
    const text: Name = try .init(name);
    const access = w.access.read | if (how.write) w.access.write else 0;
    const disposition = if (how.create == .new) w.create else w.open;
    return refuseLink(try openAt(folder, text.words(), access, disposition, w.options.file));
}

fn refuseLink(handle: Handle) Error!Handle {
    errdefer close(handle);
    var tag: w.Tag = undefined;
    var outcome: w.Outcome = .{};
    try check(w.NtQueryInformationFile(handle, &outcome, &tag, @sizeOf(w.Tag), w.class.attributes));
    return if (tag.attributes & w.attribute_reparse_point != 0) error.Denied else handle;
}

pub fn close(handle: Handle) void {
    _ = w.CloseHandle(handle);
}

pub fn sizeOf(handle: Handle) Error!u64 {
    var facts: w.Standard = undefined;
    var outcome: w.Outcome = .{};
    try check(w.NtQueryInformationFile(handle, &outcome, &facts, @sizeOf(w.Standard), w.class.standard));
    return facts.size;
}

/// Reads until the buffer is full or the file ends.
pub fn readAt(handle: Handle, buffer: []u8, offset: u64) Error!usize {
    var filled: usize = 0;
    while (filled < buffer.len) {
        var got: u32 = 0;
        var where: w.Overlapped = .at(offset + filled);
        const wanted: u32 = @intCast(@min(buffer.len - filled, 16 << 20));
        if (w.ReadFile(handle, buffer[filled..].ptr, wanted, &got, &where) == 0) {
            if (w.GetLastError() == 38) break; // the end of the file
            return failureOf(w.GetLastError());
        }
        if (got == 0) break;
        filled += got;
    }
    return filled;
}

pub fn writeAt(handle: Handle, bytes: []const u8, offset: u64) Error!void {
    var done: usize = 0;
    while (done < bytes.len) {
        var put: u32 = 0;
        var where: w.Overlapped = .at(offset + done);
        const wanted: u32 = @intCast(@min(bytes.len - done, 16 << 20));
        if (w.WriteFile(handle, bytes[done..].ptr, wanted, &put, &where) == 0) return failureOf(w.GetLastError());
        done += put;
    }
}

pub fn resize(handle: Handle, size: u64) Error!void {
    var end = std.math.cast(i64, size) orelse return error.TooLarge;
    return set(handle, w.class.end, std.mem.asBytes(&end));
}

fn set(handle: Handle, class: u32, bytes: []u8) Error!void {
    var outcome: w.Outcome = .{};
    try check(w.NtSetInformationFile(handle, &outcome, bytes.ptr, @intCast(bytes.len), class));
}

/// Returns when what was written to a file is on the disk. Nothing was, if it was opened to be read.
pub fn sync(handle: Handle) Error!void {
    if (w.FlushFileBuffers(handle) == 0 and w.GetLastError() != 5) return failureOf(w.GetLastError());
}

/// NTFS keeps folders in its journal; there is nothing to ask for.
pub fn syncFolder(_: Handle) Error!void {}

pub fn makeFolder(folder: Handle, name: []const u8) Error!void {
    const text: Name = try .init(name);
    close(try openAt(folder, text.words(), w.access.list, w.create, w.options.folder));
}

pub fn removeFile(folder: Handle, name: []const u8) Error!void {
    return remove(folder, name, w.options.file);
}

pub fn removeFolder(folder: Handle, name: []const u8) Error!void {
    return remove(folder, name, w.options.folder);
}

fn remove(folder: Handle, name: []const u8, kind: u32) Error!void {
    const handle = try openPatiently(folder, name, kind);
    defer close(handle);
    var yes: [1]u8 = .{1};
    return set(handle, w.class.disposition, &yes);
}

/// A virus scanner holds what was just written open for moments; so it is tried again for some seconds.
fn openPatiently(folder: Handle, name: []const u8, kind: u32) Error!Handle {
    const text: Name = try .init(name);
    var pause: u32 = 10;
    while (true) : (pause *= 2) {
        return openAt(folder, text.words(), w.access.delete | w.access.read_attributes, w.open, kind) catch |failure| {
            if (failure != error.Denied and failure != error.Busy or pause > 3000) return failure;
            w.Sleep(pause);
            continue;
        };
    }
}

/// Whether another file has the new name of one, written with other letters: Windows takes these for the same.
pub fn isTaken(from: Handle, old: []const u8, to: Handle, new: []const u8) Error!bool {
    const old_text: Name = try .init(old);
    const new_text: Name = try .init(new);
    const there = openAt(to, new_text.words(), w.access.read_attributes, w.open, 0) catch |failure|
        return if (failure == error.NotFound) false else failure;
    defer close(there);
    const here = try openAt(from, old_text.words(), w.access.read_attributes, w.open, 0);
    defer close(here);
    return try numberOf(here) != try numberOf(there);
}

fn numberOf(handle: Handle) Error!u64 {
    var number: u64 = 0;
    var outcome: w.Outcome = .{};
    try check(w.NtQueryInformationFile(handle, &outcome, &number, @sizeOf(u64), w.class.internal));
    return number;
}

/// Takes the place of a file, or of an empty folder by a folder.
pub fn rename(from: Handle, old: []const u8, to: Handle, new: []const u8) Error!void {
    const text: Name = try .init(new);
    const handle = try openPatiently(from, old, 0);
    defer close(handle);
    var wanted: w.Rename = .{ .replace = 1, .folder = to, .length = @intCast(text.length * 2), .name = undefined };
    @memcpy(wanted.name[0..text.length], text.words());
    return set(handle, w.class.rename, std.mem.asBytes(&wanted));
}

/// What is in a folder, in no order.
pub fn list(arena: Allocator, folder: Handle) Error![]Entry {
    const search = try openAt(folder, &.{}, w.access.list, w.open, w.options.folder);
    defer close(search);
    var entries: std.ArrayList(Entry) = .empty;
    var buffer: [16 << 10]u8 align(8) = undefined;
    while (true) {
        var outcome: w.Outcome = .{};
        const status = w.NtQueryDirectoryFile(
            search,
            null,
            null,
            null,
            &outcome,
            &buffer,
            buffer.len,
            w.class.entries,
            0,
            null,
            0,
        );
        if (status == 0x8000_0006) return entries.items; // no more
        try check(status);
        var offset: usize = 0;
        while (true) {
            const entry: *const w.Entry = @ptrCast(@alignCast(buffer[offset..].ptr));
            try add(arena, &entries, entry);
            if (entry.next == 0) break;
            offset += entry.next;
        }
    }
}

fn add(arena: Allocator, entries: *std.ArrayList(Entry), entry: *const w.Entry) Error!void {
    const words: []align(1) const u16 = std.mem.bytesAsSlice(u16, nameOf(entry));
    var aligned: [256]u16 = undefined;
    if (words.len > aligned.len) return;
    @memcpy(aligned[0..words.len], words);
    const name = std.unicode.wtf16LeToWtf8Alloc(arena, aligned[0..words.len]) catch return error.NoMemory;
    if (std.mem.eql(u8, name, ".") or std.mem.eql(u8, name, "..")) return;
    entries.append(arena, .{ .name = name, .kind = kindOf(entry.attributes) }) catch return error.NoMemory;
}
