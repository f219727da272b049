//! `python` at the root of an embedded runtime for Linux: starts the real one with the runtime's own loader and C
//! library, so that it runs on any Linux, with an older libc, another one, or none.
const builtin = @import("builtin");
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

/// Where a runtime has its C library if that was compiled for newer processors only, as conda-forge's is.
const for_level_2 = "lib/x86-64-v2";

/// Returns only if it fails.
fn become(arena: std.mem.Allocator, arguments: []const []const u8) anyerror {
    const found = try interpreter.find(arena);
    const root = found.root;
    const python = try folder_tree.below(arena, root, "bin/python");
    // The loader splits its library path at colons and semicolons, and only then replaces variables (ld.so(8)).
    const top = if (std.mem.findAny(u8, root, ":;$") == null) root else "$ORIGIN/..";
    var libraries = try folder_tree.below(arena, top, "lib");
    if (system.files.look(arena, try folder_tree.below(arena, root, for_level_2)) != null) {
        // All else in the runtime runs on any x86_64, and with any glibc from 2.17 on: the system's will do.
        if (!hasLevel2()) return system.process.replace(arena, python, arguments, .machine);
        libraries = try std.mem.concat(arena, u8, &.{ libraries, ":", top, "/", for_level_2 });
    }
    // With --library-path the loader ignores this variable, by which a client may have found a GPU's driver.
    if (system.process.environment(arena, "LD_LIBRARY_PATH")) |folders| {
        if (folders.len > 0) libraries = try std.mem.concat(arena, u8, &.{ libraries, ":", folders });
    }
    const loader = try folder_tree.below(arena, root, "lib/ld.so");
    // Python finds its library, and what sys.executable is, by the name that it was started with: ours.
    const loading: []const []const u8 = &.{ "--argv0", found.executable, "--library-path", libraries, python };
    return system.process.replace(arena, loader, try std.mem.concat(arena, []const u8, &.{ loading, arguments }), .machine);
}

/// Whether CPUID's leaf 1 names what x86-64-v2 adds: SSE3, SSSE3, CMPXCHG16B, SSE4.1, SSE4.2 and POPCNT.
fn hasLevel2() bool {
    if (builtin.cpu.arch != .x86_64) return false;
    const wanted: u32 = 1 << 0 | 1 << 9 | 1 << 13 | 1 << 19 | 1 << 20 | 1 << 23;
    var eax: u32 = undefined;
    var ecx: u32 = undefined;
    asm volatile ("cpuid"
        : [eax] "={eax}" (eax),
          [ecx] "={ecx}" (ecx),
        : [leaf] "{eax}" (@as(u32, 1)),
        : .{ .ebx = true, .edx = true });
    return ecx & wanted == wanted;
}
