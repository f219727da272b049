//! Where the `python` of an embedded runtime is, also when a virtual environment has a link to it or a copy of it.
const std = @import("std");
const folder_tree = @import("folder_tree.zig");
const process = @import("process_posix.zig");
const small_files = @import("small_files.zig");

/// `executable`: what Python must take for its own path, beside which it looks for pyvenv.cfg. `root`: of the runtime.
pub const Interpreter = struct { executable: []const u8, root: []const u8 };

pub fn find(arena: std.mem.Allocator) !Interpreter {
    if (try inEnvironment(arena)) |found| return found;
    const own = process.ownPath(arena) orelse return error.OwnPathUnknown;
    return .{ .executable = own, .root = std.fs.path.dirname(own).? };
}

/// As PEP 405 describes it.
fn inEnvironment(arena: std.mem.Allocator) !?Interpreter {
    const executable = process.startedAs(arena) orelse return null;
    const folder = std.fs.path.dirname(executable) orelse return null;
    // Above a runtime itself is the project's folder, into which a server can put any file.
    if (!std.mem.eql(u8, std.fs.path.basename(folder), "bin")) return null;
    const text = try small_files.beginning(arena, try folder_tree.below(arena, folder, "../pyvenv.cfg"), 1 << 16) orelse return null;
    var lines = std.mem.splitScalar(u8, text, '\n');
    while (lines.next()) |line| {
        if (std.mem.cutPrefix(u8, line, "home = ")) |home| return .{ .executable = executable, .root = home };
    }
    return null;
}
