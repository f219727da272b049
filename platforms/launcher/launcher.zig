//! The program that a BOINC client starts: finds a Python or unpacks one, and starts the worker with it.
const std = @import("std");
const choice = @import("find/choice.zig");
const failure = @import("failure.zig");
const explain = @import("explain.zig");
const Search = @import("find/search.zig");
const retire = @import("unpack/retire.zig");
const Context = @import("context.zig").Context;
const messages = @import("messages.zig");
const stand_in = @import("slot/stand_in.zig");
const start_worker = @import("start_worker.zig");
const is_windows = @import("os/system.zig").is_windows;
const isUnderClient = @import("context.zig").isUnderClient;
const process = @import("os/system.zig").process;
const tenancy = @import("slot/tenancy.zig");

/// Ours, not the std's: that of Windows would need calls that XP lacks, and cuts exit statuses to 8 bits.
pub const main = process.Entry(launch).main;
/// Tells std.start so.
pub const wWinMainCRTStartup = main;
pub const panic = std.debug.no_panic;
pub const std_options = @import("os/system.zig").std_options;

comptime {
    @export(&main, .{ .name = process.entry_name });
}

/// BOINC's tools read the version of the protocol that an application speaks from this text in it.
pub export const boinc_api_version: [*:0]const u8 = "API_VERSION_7.20.0";

fn launch(arena: std.mem.Allocator, arguments: []const []const u8) noreturn {
    std.mem.doNotOptimizeAway(&boinc_api_version);
    if (is_windows) stand_in.serveAsGoBetween(arena, arguments);
    if (is_windows) tenancy.serveAsHelper(arena, arguments);
    failure.noteSlot(arena);
    const context = Context.read(arena, arguments) catch |err| failure.fail(arena, err);
    if (context.arguments.explain) process.exit(explain.run(context) catch |err| failure.fail(arena, err));
    if (context.arguments.verify) |folder| process.exit(verify(context, folder) catch failure.refuse());
    if (is_windows and isUnderClient(arena)) tenancy.begin(arena, context.own) catch |err| failure.fail(arena, err);
    start(context) catch |err| failure.fail(arena, err);
}

/// Returns only if there is no Python that can be started.
fn start(context: Context) !noreturn {
    failure.reserve(context.arena);
    var search: Search = try .init(context);
    const chosen = choice.python(context, &search);
    try search.cache.save(context.places);
    const python = try chosen;
    for (context.places) |place| try retire.sweep(context.arena, place, retire.usual_age);
    const why = start_worker.worker(context, python) catch |err| switch (err) {
        error.Refused => messages.reason,
        else => |other| return other,
    };
    messages.say("failed to start {s}: {s}; looking for another Python", .{ python.path, why });
    if (python.origin == .embedded) if (python.doubt) |file| try context.runtime().?.condemn(std.fs.path.dirname(file).?);
    return start(try context.without(python.path, why));
}

/// The exit status: 0 if the runtime is whole, 1 if not; then it is not used again. The command line of a
/// job, which the server writes, may name any folder: only our runtimes are touched.
fn verify(context: Context, folder: []const u8) !u32 {
    const runtime = context.runtime() orelse return notOurs(folder);
    const place = try runtime.placeOf(folder) orelse return notOurs(folder);
    if (try runtime.verify(place)) return 0;
    messages.say("the runtime {s} is damaged", .{folder});
    try runtime.condemn(try runtime.path(place, ""));
    return 1;
}

fn notOurs(folder: []const u8) error{Unusable} {
    return messages.because(
        error.Unusable,
        "failed to verify {s}: it is not a runtime of this launcher; name one that --explain shows",
        .{folder},
    );
}
