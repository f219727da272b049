//! The lock of the launcher that unpacks a runtime.
//!
//! It is the operating system's lock on a file, which dies with its holder. On a file system without locks, the existence
//! of a second file takes its place. A killed holder leaves that behind, so it counts only for some minutes.
const std = @import("std");
const files = @import("../os/system.zig").files;
const process = @import("../os/system.zig").process;
const Allocator = std.mem.Allocator;

const Lock = @This();

/// Seconds: longer than unpacking takes, and shorter than a postponement.
const longest_hold = 5 * 60;

arena: Allocator,
handle: files.Handle,
/// The path of the second file.
token: []const u8,
has_token: bool = false,

/// The lock with this path, not taken yet. The file itself stays for ever.
pub fn open(arena: Allocator, path: []const u8) files.Error!Lock {
    const token = try std.mem.concat(arena, u8, &.{ path, ".held" });
    return .{ .arena = arena, .handle = try files.openToWrite(arena, path), .token = token };
}

/// Takes the lock if it is free.
pub fn tryToTake(lock: *Lock) files.Error!bool {
    return files.tryLock(lock.handle) catch |err| if (err == error.OutOfMemory) err else lock.takeToken();
}

fn takeToken(lock: *Lock) files.Error!bool {
    if (files.lookAtLink(lock.arena, lock.token)) |found| {
        if (@abs(process.now() - found.changedAt()) <= longest_hold) return false;
        files.removeFile(lock.arena, lock.token) catch |err| if (err != error.NotFound) return err;
    }
    files.close(files.create(lock.arena, lock.token, false) catch |err| return if (err == error.Exists) false else err);
    lock.has_token = true;
    return true;
}

/// Releases the lock, if it was taken.
pub fn close(lock: Lock) void {
    if (lock.has_token) files.removeFile(lock.arena, lock.token) catch {};
    files.close(lock.handle);
}
