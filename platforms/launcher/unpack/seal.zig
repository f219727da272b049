//! Whether a file is as a launcher has written it. A client's project folder also holds what a server sends, under any name
//! and at any time: files there are believed only if this computer has left their hash where no server can write.
//! In the user's own folders no other user can write, so they need no seal.
//!
//! exFAT has no links, and a service on Windows may have no registry. There the hash is in the name of an empty file,
//! after two dots: a client accepts no such name from a server, because it could lead out of the folder
//! (client/client_types.cpp). A server could reach that file's contents by a short name, so they do not count.
const std = @import("std");
const fast = @import("fast");
const Place = @import("folders.zig").Place;
const seals = @import("../os/system.zig").seals;
const files = @import("../os/system.zig").files;
const Allocator = std.mem.Allocator;

/// The name of a file's seal, or null in a place that needs none.
pub fn of(arena: Allocator, place: Place, path: []const u8) error{OutOfMemory}!?[]const u8 {
    return if (place.is_own) try std.mem.concat(arena, u8, &.{ path, ".seal" }) else null;
}

/// Seals what a file holds from now on.
pub fn put(arena: Allocator, seal: ?[]const u8, bytes: []const u8) files.Error!void {
    const path = seal orelse return;
    const hash = hashOf(bytes);
    seals.write(arena, path, &hash) catch |err| {
        if (err == error.OutOfMemory or err == error.NoSpace) return err;
        if (try inName(arena, path)) |earlier| try files.removeFile(arena, try withHash(arena, path, earlier));
        files.close(try files.create(arena, try withHash(arena, path, &hash), false));
    };
}

/// Whether these bytes are the sealed ones.
pub fn fits(arena: Allocator, seal: ?[]const u8, bytes: []const u8) bool {
    const path = seal orelse return true;
    const text = seals.read(arena, path) orelse (inName(arena, path) catch null) orelse return false;
    return std.mem.eql(u8, text, &hashOf(bytes));
}

fn withHash(arena: Allocator, path: []const u8, hash: []const u8) error{OutOfMemory}![]const u8 {
    return std.mem.concat(arena, u8, &.{ path, "..", hash });
}

/// The hash in the name of a seal's file, or null if there is none. It is listed and not looked up, because some file
/// systems find a file by other spellings of its name.
fn inName(arena: Allocator, path: []const u8) files.Error!?[]const u8 {
    const prefix = try withHash(arena, std.fs.path.basename(path), "");
    for (try files.list(arena, std.fs.path.dirname(path).?)) |name| {
        if (std.mem.cutPrefix(u8, name, prefix)) |hash| return hash;
    }
    return null;
}

fn hashOf(bytes: []const u8) [64]u8 {
    var hash: fast.Sha256 = .init;
    return std.fmt.bytesToHex(hash.finish(bytes), .lower);
}
