//! What the slot tells of a job before anything of it runs: the modules that it imports, and which Pythons were unfit.
//!
//! A server can write both, and nothing is signed yet: all that it can do is have another Python chosen.
const std = @import("std");
const fast = @import("fast");
const small_files = @import("../os/small_files.zig");
const Allocator = std.mem.Allocator;

const Job = @This();

/// Modules that a Python of this machine should have; `search` looks for them and imports none.
modules: []const []const u8 = &.{},
/// The marks of the Pythons that cannot run it, as the worker has found out.
unfit: []const []const u8 = &.{},
/// Why the last of them cannot, and what kind of reason that is (docs/contributors/worker.md).
why: []const u8 = "",
kind: []const u8 = "",

/// `arguments`: the worker's.
pub fn read(arena: Allocator, arguments: []const []const u8) !Job {
    var job: Job = .{};
    var name: []const u8 = "pymw_bundle";
    for (arguments, 0..) |argument, index| {
        if (std.mem.eql(u8, argument, "--bundle") and index + 1 < arguments.len) name = arguments[index + 1];
    }
    job.modules = try modulesOf(arena, try headOf(arena, name) orelse "");
    const notes = small_files.read(arena, "pymw_unfit", 1 << 20) catch |err| switch (err) {
        error.OutOfMemory => |e| return e,
        else => return job,
    };
    var unfit: std.ArrayList([]const u8) = .empty;
    var lines = std.mem.tokenizeScalar(u8, notes, '\n');
    while (lines.next()) |line| {
        const kind, const rest = std.mem.cutScalar(u8, line, ' ') orelse continue;
        const mark, const why = std.mem.cutScalar(u8, rest, ' ') orelse continue;
        if (!isName(kind)) continue;
        try unfit.append(arena, mark);
        job.kind = kind;
        job.why = why;
    }
    job.unfit = unfit.items;
    return job;
}

/// By what the worker names a Python to a later start. `python`: its path; for that of a payload, the payload's name, as it
/// may be unpacked somewhere else then.
pub fn markOf(python: []const u8) [8]u8 {
    var sum: fast.Sum = .{};
    sum.update(python);
    var digits: [8]u8 = undefined;
    _ = std.fmt.bufPrint(&digits, "{x:0>8}", .{sum.final()}) catch unreachable;
    return digits;
}

/// Whether a Python could not run this job.
pub fn isUnfit(job: Job, python: []const u8) bool {
    const mark = markOf(python);
    for (job.unfit) |one| if (std.mem.eql(u8, one, &mark)) return true;
    return false;
}

/// The beginning of the code bundle, to which a client's soft link may lead.
fn headOf(arena: Allocator, name: []const u8) !?[]const u8 {
    const begin = try small_files.beginning(arena, name, 1 << 16) orelse return null;
    const link = std.mem.cutPrefix(u8, begin, "<soft_link>") orelse return begin;
    const path, _ = std.mem.cut(u8, link, "</soft_link>") orelse return null;
    return small_files.beginning(arena, path, 1 << 16);
}

/// The names in the facts `imports` and `requires` (docs/contributors/formats.md).
fn modulesOf(arena: Allocator, head: []const u8) ![]const []const u8 {
    var modules: std.ArrayList([]const u8) = .empty;
    if (!std.mem.startsWith(u8, head, "PYMW 1 bundle\n")) return modules.items;
    var lines = std.mem.splitScalar(u8, head, '\n');
    while (lines.next()) |line| {
        if (line.len == 0 or line[0] == '*') break;
        const names = std.mem.cutPrefix(u8, line, "imports: ") orelse std.mem.cutPrefix(u8, line, "requires: ") orelse continue;
        var parts = std.mem.splitScalar(u8, names, ',');
        while (parts.next()) |part| {
            const top = part[0 .. std.mem.findScalar(u8, part, '.') orelse part.len];
            if (isName(top)) try modules.append(arena, top);
        }
    }
    return modules.items;
}

fn isName(text: []const u8) bool {
    for (text) |character| if (!std.ascii.isAlphanumeric(character) and character != '_') return false;
    return text.len > 0 and text.len < 100;
}
