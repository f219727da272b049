//! The command line: `pymw_task [OPTION VALUE]... -- PYTHON-ARGUMENT...`
const std = @import("std");
const folders = @import("folders.zig");
const guest = @import("guest.zig");
const messages = @import("messages.zig");
const names = @import("names.zig");
const files = @import("os/system.zig").files;

pub const Options = struct {
    /// The standard library, as a member of `/lib`.
    library: ?[]const u8 = null,
    read: std.ArrayList(folders.Member) = .empty,
    folders: std.ArrayList(folders.Folder) = .empty,
    environment: std.ArrayList([]const u8) = .empty,
    memory: u64 = most_memory,
    seed: []const u8 = "",
    real_clock: bool = false,
    snapshot: ?[]const u8 = null,
    room: u64 = std.math.maxInt(u64),
    /// What is after `--`, with the name of the program in front.
    arguments: []const []const u8 = &.{},
};

const Name = enum { library, read, folder, env, memory, seed, clock, snapshot, room };
const most_memory = (4 << 30) - guest.page_size;

pub fn parse(arena: std.mem.Allocator, given: []const []const u8) !Options {
    var options: Options = .{};
    var index: usize = 0;
    while (index < given.len and !std.mem.eql(u8, given[index], "--")) : (index += 2) {
        const option = given[index];
        const name = if (std.mem.startsWith(u8, option, "--")) std.meta.stringToEnum(Name, option[2..]) else null;
        if (name == null) refuse("unknown option {s}", .{option});
        if (index + 1 == given.len) refuse("{s} needs a value", .{option});
        const value = given[index + 1];
        switch (name.?) {
            .library => options.library = value,
            .seed => options.seed = value,
            .snapshot => options.snapshot = value,
            .env => try options.environment.append(arena, value),
            .memory => options.memory = @min(most_memory, bytes(option, value)),
            .room => options.room = bytes(option, value),
            .clock => options.real_clock = if (std.mem.eql(u8, value, "real")) true else if (std.mem.eql(u8, value, "virtual"))
                false
            else
                refuse("--clock is real or virtual, not {s}", .{value}),
            .read => {
                const file, const path = pair(option, value);
                names.check(file) catch refuse("a file cannot have the name {s}", .{file});
                try options.read.append(arena, .{ .name = file, .path = path });
            },
            .folder => {
                const folder, const path = pair(option, value);
                if (folder.len < 2 or folder[0] != '/') refuse("the name of a folder begins with a slash: {s}", .{value});
                const handle = files.openRoot(arena, path) catch |failure|
                    messages.end(messages.statusOf(failure, .unusable), "the folder {s} cannot be opened ({t})", .{ path, failure });
                try options.folders.append(arena, .{ .name = folder, .content = .{ .real = handle } });
            },
        }
    }
    const arguments = given[@min(given.len, index + 1)..];
    if (options.folders.items.len > 200) refuse("a task can have 200 folders", .{});
    if (arguments.len == 0) refuse("after -- come the arguments of python: -c TEXT, or a file", .{});
    options.arguments = try std.mem.concat(arena, []const u8, &.{ &.{"python"}, arguments });
    return options;
}

fn bytes(option: []const u8, value: []const u8) u64 {
    return std.fmt.parseInt(u64, value, 10) catch refuse("{s} is not a number of bytes: {s}", .{ option, value });
}

/// The parts of `NAME=VALUE`.
fn pair(option: []const u8, value: []const u8) struct { []const u8, []const u8 } {
    const middle = std.mem.findScalar(u8, value, '=') orelse refuse("{s} needs a name, = and a path: {s}", .{ option, value });
    if (middle == 0) refuse("{s} needs a name before the =: {s}", .{ option, value });
    return .{ value[0..middle], value[middle + 1 ..] };
}

fn refuse(comptime format: []const u8, values: anytype) noreturn {
    messages.end(.unusable, format, values);
}
