//! `python` at the root of an embedded runtime for Linux: starts the real one with the runtime's own loader and C
//! library, so that it runs on any Linux, with an older libc, another one, or none.
const std = @import("std");
const interpreter = @import("os/interpreter_posix.zig");
const messages = @import("messages.zig");
const system = @import("os/system.zig");
const folder_tree = @import("os/folder_tree.zig");

pub const main = system.process.Entry(run).main;
pub const panic = std.debug.no_panic;

comptime {
    @export(&main, .{ .name = system.process.entry_name });
}

fn run(arena: std.mem.Allocator, arguments: []const []const u8) noreturn {
    const err = become(arena, arguments);
    const cause = system.files.cause(arena);
    messages.say("failed to start the embedded Python: {s} ({t}); unpack it again", .{ cause, err });
    system.process.exit(126);
}

/// Returns only if it fails.
fn become(arena: std.mem.Allocator, arguments: []const []const u8) anyerror {
    const found = try interpreter.find(arena);
    const root = found.root;
    const loader = try folder_tree.below(arena, root, "lib/ld.so");
    // The loader splits its library path at colons and semicolons, and only then replaces variables (ld.so(8)).
    const is_plain = std.mem.findAny(u8, root, ":;$") == null;
    const libraries = if (is_plain) try folder_tree.below(arena, root, "lib") else "$ORIGIN/../lib";
    const python = try folder_tree.below(arena, root, "bin/python");
    // Python finds its library, and what sys.executable is, by the name that it was started with: ours.
    const loading: []const []const u8 = &.{ "--argv0", found.executable, "--library-path", libraries, python };
    return system.process.replace(arena, loader, try std.mem.concat(arena, []const u8, &.{ loading, arguments }), .machine);
}
