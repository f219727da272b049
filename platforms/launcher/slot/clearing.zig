//! Windows: removes from a slot what would lead the client astray, or keep it out, when it empties the slot.
//!
//! The client takes a junction or a symbolic link to a folder for a folder, and deletes the files of its target
//! (client/sandbox.cpp, client_clean_out_dir). Such links are removed for good. If we kept a list to make them again,
//! a server could forge it, and have links made to any folder.
//!
//! The client does not change a folder's attributes or permissions, and as a service it is another user than its
//! tasks. Python's `tempfile.mkdtemp` is enough to lock it out. So all folders get the permissions of the slot.
const std = @import("std");
const files = @import("../os/files_windows.zig");
const folder_tree = @import("../os/folder_tree.zig");
const user = @import("../os/user_windows.zig");
const Allocator = std.mem.Allocator;

/// Clears the way through a slot, whose path has the `\\?\` form. After an error it does all else, and then returns it.
pub fn clear(arena: Allocator, slot: []const u8) files.Error!void {
    var walk: Walk = .{ .arena = arena, .permissions = user.permissionsOf(arena, slot) };
    try walk.through(slot);
    if (walk.failure) |err| return err;
}

const Walk = struct {
    arena: Allocator,
    /// Null if the file system has none.
    permissions: ?user.Permissions,
    failure: ?files.Error = null,

    fn through(walk: *Walk, folder: []const u8) files.Error!void {
        for (try files.entries(walk.arena, folder)) |entry| {
            if (entry.kind == .file) continue;
            walk.visit(folder, entry) catch |err| {
                walk.failure = err;
            };
        }
    }

    fn visit(walk: *Walk, folder: []const u8, entry: files.Entry) files.Error!void {
        const path = try folder_tree.below(walk.arena, folder, entry.name);
        if (entry.kind == .folder) {
            if (walk.permissions) |permissions| user.permit(walk.arena, path, permissions);
        }
        if (entry.is_read_only) try files.makeWritable(walk.arena, path);
        if (entry.kind == .folder) return walk.through(path);
        // Windows removes the link, whatever its target holds. Wine says that it is not empty; no later try would help.
        files.removeFolder(walk.arena, path) catch |err| if (err != error.Exists) return err;
    }
};
