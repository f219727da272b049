//! Where the launcher finds itself: its folder, its configuration, its arguments, and whether a client started it.
const std = @import("std");
const arguments = @import("arguments.zig");
const config = @import("config.zig");
const messages = @import("messages.zig");
const installation = @import("installation.zig");
const Job = @import("find/job.zig");
const folders = @import("unpack/folders.zig");
const Requirement = @import("find/search.zig").Requirement;
const Runtime = @import("unpack/runtime.zig");
const system = @import("os/system.zig");
const folder_tree = @import("os/folder_tree.zig");
const small_files = @import("os/small_files.zig");
const fast = @import("fast");

const largest_archive = 64 * 1024 * 1024;

/// A Python that the system did not start, `times` times.
pub const Refusal = struct {
    python: []const u8,
    why: []const u8,
    times: usize = 1,

    /// That of a Python, or null if it was not tried.
    pub fn of(refusals: []const Refusal, python: []const u8) ?Refusal {
        var times: usize = 0;
        var why: []const u8 = "";
        for (refusals) |refusal| if (std.mem.eql(u8, refusal.python, python)) {
            times += 1;
            why = refusal.why;
        };
        return if (times == 0) null else .{ .python = python, .why = why, .times = times };
    }
};

pub const Context = struct {
    arena: std.mem.Allocator,
    /// The launcher's own path, and the folder of it.
    own: []const u8,
    folder: []const u8,
    config: config.Config,
    arguments: arguments.Arguments,
    places: []const folders.Place,
    job: Job,
    /// Pythons that the system failed to start for the worker.
    refused: []const Refusal = &.{},

    pub fn read(arena: std.mem.Allocator, given: []const []const u8) !Context {
        const own = system.process.ownPath(arena) orelse return messages.because(
            error.Unusable,
            "failed to find out the launcher's own path: the system does not tell it; start it by its full path",
            .{},
        );
        const folder = std.fs.path.dirname(own).?;
        const configuration = try config.read(arena);
        var parsed = try arguments.parse(arena, given);
        // What the job asks of a Python, that in the runtime has or has not: any other may supervise it.
        const has_runtime = if (configuration.payload) |payload| payload.task_runtime != null else false;
        if (has_runtime) parsed.python = .{};
        const context: Context = .{
            .arena = arena,
            .own = own,
            .folder = folder,
            .config = configuration,
            .arguments = parsed,
            .places = try folders.list(arena, folder, isUnderClient(arena)),
            .job = if (has_runtime) .{} else try .read(arena, parsed.worker),
        };
        // Before anything is unpacked for it.
        if (system.files.look(arena, try context.archivePath()) == null) _ = try context.workerArchive();
        return context;
    }

    pub fn requirement(context: Context) Requirement {
        return .{
            .application = .{ .oldest = context.config.python_min, .newest = context.config.python_max },
            .job = context.arguments.python,
            .bits = context.config.bits,
            .modules = context.config.modules,
            .wanted = context.job.modules,
            .is_legible = system.process.isLegible(context.arena, context.folder),
        };
    }

    pub fn runtime(context: Context) ?Runtime {
        return .{
            .arena = context.arena,
            .payload = context.config.payload orelse return null,
            .own = context.folder,
            .places = context.places,
            .refused = context.refused,
        };
    }

    /// The same, but without a Python that was not started.
    pub fn without(context: Context, python: []const u8, why: []const u8) !Context {
        var rest = context;
        const refusal: Refusal = .{ .python = python, .why = why };
        rest.refused = try std.mem.concat(context.arena, Refusal, &.{ context.refused, &.{refusal} });
        return rest;
    }

    fn archivePath(context: Context) ![]const u8 {
        return folder_tree.below(context.arena, context.folder, context.config.worker);
    }

    /// The path of the worker archive, read at this moment: it is the one that this launcher was packaged with.
    pub fn workerArchive(context: Context) ![]const u8 {
        const path = try context.archivePath();
        const bytes = small_files.read(context.arena, path, largest_archive) catch |err| switch (err) {
            error.OutOfMemory => |e| return e,
            error.InUse => return messages.because(
                error.Temporary,
                "failed to read the worker archive {s}: {s}; it is tried again later",
                .{ path, system.files.cause(context.arena) },
            ),
            else => return installation.damaged(
                context.arena,
                path,
                "failed to read the worker archive {s}: {s}",
                .{ path, system.files.cause(context.arena) },
            ),
        };
        var hash: fast.Sha256 = .init;
        const found = hash.finish(bytes);
        if (std.mem.eql(u8, &found, &context.config.worker_sha256)) return path;
        return installation.damaged(
            context.arena,
            path,
            "failed to use the worker archive {s}: it is another file ({d} bytes with the SHA-256 {s})",
            .{ path, bytes.len, std.fmt.bytesToHex(found, .lower) },
        );
    }
};

/// A BOINC client writes this file into the slot folder before it starts anything there.
pub fn isUnderClient(arena: std.mem.Allocator) bool {
    return system.files.look(arena, "init_data.xml") != null;
}
