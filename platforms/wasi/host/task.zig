//! The program that runs a task: a Python that was compiled once for WebAssembly and then for this computer, with nothing
//! but the files and folders that the command line names. README.md says how the parts hang together.
const std = @import("std");
const chance = @import("chance.zig");
const clocks = @import("clocks.zig");
const control = @import("control.zig");
const descriptors = @import("descriptors.zig");
const folders = @import("folders.zig");
const generations = @import("generations.zig");
const guest = @import("guest.zig");
const messages = @import("messages.zig");
const options_ = @import("options.zig");
const past = @import("past.zig");
const printed = @import("printed.zig");
const system = @import("os/system.zig");
const files = system.files;
const process = system.process;
const snapshot = @import("snapshot.zig");
const wasi = @import("wasi.zig");

/// Ours, not the std's, whose needs calls of newer systems.
pub const main = process.Entry(start).main;
/// Tells std.start so.
pub const wWinMainCRTStartup = main;
pub const panic = std.debug.no_panic;

comptime {
    @export(&main, .{ .name = process.entry_name });
    _ = wasi;
}

/// Lives as long as the process.
var memory: std.heap.ArenaAllocator = .init(std.heap.page_allocator);
var options: options_.Options = undefined;

fn start(arguments: []const []const u8) noreturn {
    prepare(arguments) catch messages.end(.busy, "there is no memory to start with", .{});
    guest.module_reserve();
    process.watchFaults(guest.fault);
    process.runGuest(run);
}

fn prepare(arguments: []const []const u8) !void {
    const arena = memory.allocator();
    options = try options_.parse(arena, arguments);
    wasi.arguments = options.arguments;
    wasi.environment = options.environment.items;
    guest.module_page_limit = options.memory / guest.page_size;
    clocks.are_real = options.real_clock;
    var all = options.folders;
    if (options.library) |path| {
        const members = try arena.dupe(folders.Member, &.{.{ .name = "library.zip", .path = path }});
        try all.append(arena, .{ .name = "/lib", .content = .{ .members = members } });
    }
    if (options.read.items.len > 0) try all.append(arena, .{ .name = "/in", .content = .{ .members = options.read.items } });
    try all.append(arena, folders.devices);
    if (options.snapshot) |path| {
        past.own_folder = @intCast(all.items.len);
        past.snapshot = path;
        past.room = options.room;
        const handle = files.openOwnRoot(arena, try std.mem.concat(arena, u8, &.{ path, ".old" })) catch |failure|
            messages.end(messages.statusOf(failure, .unusable), "the folder {s}.old cannot be made ({t})", .{ path, failure });
        // The guest is not told of it.
        try all.append(arena, .{ .name = "", .content = .{ .real = handle } });
    }
    folders.all = all.items;
}

fn run() noreturn {
    guest.module_create();
    chance.seed(options.seed);
    const went_on = if (options.snapshot) |path| snapshot.load(memory.allocator(), path, options.library) else false;
    if (!went_on) begin() catch |failure| messages.end(messages.statusOf(failure, .unusable), "the task cannot begin ({t})", .{failure});
    control.start();
    const stop_address = if (went_on) guest.module_stop_address() else address: {
        guest.module_initialize();
        break :address guest.module_stop_address();
    };
    if (went_on) printed.repeat();
    control.allow(stop_address);
    var state = if (went_on) guest.module_go() else guest.module_start();
    while (state == 1) : (state = guest.module_go()) {
        const request = control.take();
        if (request != .none) save(request);
        control.allow(stop_address);
    }
    process.exit(if (state == 0) 0 else 1);
}

fn begin() !void {
    try generations.begin();
    clocks.start(.{});
    try descriptors.set(0, .{ .what = .input });
    try descriptors.set(1, .{ .what = .output });
    try descriptors.set(2, .{ .what = .errors });
    for (folders.all, 0..) |folder, index| {
        if (folder.name.len > 0) _ = try descriptors.add(.{ .place = .{ .folder = @intCast(index), .path = "" }, .what = .folder, .given = true });
    }
}

fn save(request: control.Request) void {
    const path = options.snapshot orelse {
        messages.say("there is no --snapshot to write to", .{});
        if (request == .stop) process.exit(@backingInt(messages.Status.stopped));
        return;
    };
    snapshot.save(memory.allocator(), path, options.library, options.room) catch |failure| switch (failure) {
        error.NoRoom => messages.say(
            "no snapshot was written: it would take more than the {d} MB that the job may have on the disk",
            .{options.room >> 20},
        ),
        else => messages.say("the snapshot {s} could not be written ({t}); the one before stays", .{ path, failure }),
    };
    if (request == .stop) process.exit(@backingInt(messages.Status.stopped));
}
