//! The text that pymw-package has put into this program: everything that differs between applications.
//! docs/contributors/launcher.md describes it.
//!
//! It is in the program, not beside it, because BOINC signs the program: a file beside it may come from
//! someone who has taken over the server.
const std = @import("std");
const messages = @import("messages.zig");
const folder_tree = @import("os/folder_tree.zig");
const Version = @import("find/version.zig").Version;

pub const Preference = enum { system, embedded };

pub const Payload = struct {
    file: []const u8,
    sha256: [32]u8,
    size: u64,
    /// Its Python, which it can do without if it has the program below.
    python: ?Python = null,
    /// The program that all tasks run in, while any Python supervises it.
    task_runtime: ?[]const u8 = null,

    pub const Python = struct { path: []const u8, version: Version };

    /// What shows whether programs from the payload start on this computer.
    pub fn program(payload: Payload) []const u8 {
        return if (payload.python) |python| python.path else payload.task_runtime.?;
    }
};

pub const Config = struct {
    /// All of it, as it was written.
    text: []const u8,
    worker: []const u8,
    worker_sha256: [32]u8,
    python_min: ?Version = null,
    python_max: ?Version = null,
    bits: ?u16 = null,
    modules: []const []const u8 = &.{},
    prefer: Preference = .system,
    payload: ?Payload = null,
    /// Public keys, and ids of revoked ones: only the worker interprets them.
    trust: ?[]const u8 = null,
    revoked: ?[]const u8 = null,
};

const Name = enum {
    format,
    worker,
    worker_sha256,
    python_min,
    python_max,
    bits,
    modules,
    prefer,
    payload,
    payload_sha256,
    payload_size,
    payload_python,
    payload_version,
    task_runtime,
    trust,
    revoked,
};
const Settings = std.EnumArray(Name, ?[]const u8);

/// Room for the text, between two lines by which pymw-package finds it (`in_launcher.py`).
const Room = extern struct {
    const first_line = "# PyMW launcher configuration: begin\n";
    const last_line = "# PyMW launcher configuration: end\n";

    begin: [first_line.len]u8 = first_line.*,
    text: [8192]u8 = @splat(0),
    end: [last_line.len]u8 = last_line.*,
};

var room: Room = .{};

/// The configuration in this program.
pub fn read(arena: std.mem.Allocator) !Config {
    // Nothing here writes into it, so that the compiler would take it for empty.
    std.mem.doNotOptimizeAway(&room);
    const text = std.mem.trimEnd(u8, &room.text, "\x00");
    if (text.len == 0) return messages.because(
        error.Unusable,
        "failed to find a configuration in this launcher: it has none; package the application with pymw-package",
        .{},
    );
    return parse(arena, text) catch |err| switch (err) {
        error.OutOfMemory => |e| e,
        error.BadSetting => messages.because(
            error.Unusable,
            "failed to use the configuration in this launcher: {s}; package the application again with this version's " ++
                "pymw-package",
            .{messages.reason},
        ),
    };
}

/// Errors explain themselves with half a sentence, which `read` completes.
fn parse(arena: std.mem.Allocator, bytes: []const u8) !Config {
    const settings = try split(bytes);
    const format = settings.get(.format) orelse "";
    if (!std.mem.eql(u8, format, "1")) return bad("its format is \"{s}\", not 1", .{format});
    var config: Config = .{
        .text = bytes,
        .worker = try fileName(settings, .worker),
        .worker_sha256 = try sha256(settings, .worker_sha256),
    };
    config.python_min = try version(settings, .python_min);
    config.python_max = try version(settings, .python_max);
    if (settings.get(.bits)) |value| {
        config.bits = std.fmt.parseInt(u16, value, 10) catch 0;
        if (config.bits != 32 and config.bits != 64) return bad("bits is \"{s}\", not 32 or 64", .{value});
    }
    config.modules = try moduleNames(arena, settings.get(.modules) orelse "");
    if (settings.get(.prefer)) |value| {
        config.prefer = std.meta.stringToEnum(Preference, value) orelse
            return bad("prefer is \"{s}\", not system or embedded", .{value});
    }
    if (settings.get(.payload) != null or settings.get(.task_runtime) != null)
        config.payload = try payloadSettings(settings);
    config.trust = try hexadecimal(settings, .trust);
    config.revoked = try hexadecimal(settings, .revoked);
    return config;
}

fn split(bytes: []const u8) !Settings {
    var settings: Settings = .initFill(null);
    var is_first = true;
    var lines = std.mem.splitScalar(u8, std.mem.cutPrefix(u8, bytes, "\xef\xbb\xbf") orelse bytes, '\n');
    while (lines.next()) |line| {
        const setting = std.mem.trim(u8, line, " \t\r");
        if (setting.len == 0 or setting[0] == '#') continue;
        const left, const right = std.mem.cutScalar(u8, setting, '=') orelse return bad("\"{s}\" has no =", .{setting});
        const label = std.mem.trim(u8, left, " \t");
        const name = std.meta.stringToEnum(Name, label) orelse return bad("it has the unknown name \"{s}\"", .{label});
        if (is_first and name != .format) return bad("format does not come first", .{});
        is_first = false;
        if (settings.get(name) != null) return bad("{s} is there twice", .{label});
        settings.set(name, std.mem.trim(u8, right, " \t"));
    }
    return settings;
}

fn payloadSettings(settings: Settings) !Payload {
    var payload: Payload = .{
        .file = try fileName(settings, .payload),
        .sha256 = try sha256(settings, .payload_sha256),
        .size = undefined,
    };
    if (settings.get(.task_runtime) != null) payload.task_runtime = try pathWithin(settings, .task_runtime);
    if (payload.task_runtime == null or settings.get(.payload_python) != null) payload.python = .{
        .path = try pathWithin(settings, .payload_python),
        .version = try version(settings, .payload_version) orelse return bad("payload_version is missing", .{}),
    };
    const size = try required(settings, .payload_size);
    payload.size = std.fmt.parseInt(u64, size, 10) catch
        return bad("payload_size is \"{s}\", not a number of bytes", .{size});
    return payload;
}

fn pathWithin(settings: Settings, name: Name) ![]const u8 {
    const value = try required(settings, name);
    if (folder_tree.isSafe(value)) return value;
    return bad("{s} is \"{s}\", not a path within the payload", .{ @tagName(name), value });
}

fn required(settings: Settings, name: Name) ![]const u8 {
    return settings.get(name) orelse bad("{s} is missing", .{@tagName(name)});
}

fn sha256(settings: Settings, name: Name) ![32]u8 {
    const digits = try required(settings, name);
    var found: [32]u8 = undefined;
    if (digits.len == 2 * found.len) if (std.fmt.hexToBytes(&found, digits)) |_| return found else |_| {};
    return bad("{s} is \"{s}\", not 64 hexadecimal digits", .{ @tagName(name), digits });
}

fn fileName(settings: Settings, name: Name) ![]const u8 {
    const value = try required(settings, name);
    if (folder_tree.isSafe(value) and std.mem.findScalar(u8, value, '/') == null) return value;
    return bad("{s} is \"{s}\", not the name of a file beside it", .{ @tagName(name), value });
}

fn hexadecimal(settings: Settings, name: Name) !?[]const u8 {
    const value = settings.get(name) orelse return null;
    if (value.len > 0 and std.mem.findNone(u8, value, "0123456789abcdef,") == null) return value;
    return bad("{s} is \"{s}\", not hexadecimal digits with commas", .{ @tagName(name), value });
}

fn version(settings: Settings, name: Name) !?Version {
    const value = settings.get(name) orelse return null;
    return Version.parse(value) orelse bad("{s} is \"{s}\", not a version such as 3.11", .{ @tagName(name), value });
}

fn moduleNames(arena: std.mem.Allocator, value: []const u8) ![]const []const u8 {
    var names: std.ArrayList([]const u8) = .empty;
    var parts = std.mem.tokenizeAny(u8, value, ", \t");
    while (parts.next()) |name| {
        for (name) |character| {
            if (!std.ascii.isAlphanumeric(character) and character != '_' and character != '.')
                return bad("modules has \"{s}\", not a module's name", .{name});
        }
        try names.append(arena, name);
    }
    return names.items;
}

fn bad(comptime format: []const u8, values: anytype) error{BadSetting} {
    return messages.because(error.BadSetting, format, values);
}
