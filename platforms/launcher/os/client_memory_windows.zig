//! The memory that a client shares with its application: on Windows a mapping, whose name is in init_data.xml.
const std = @import("std");
const files = @import("files_windows.zig");
const small_files = @import("small_files.zig");
const w = @import("windows_api.zig");
const Allocator = std.mem.Allocator;

const largest_init_data = 4 * 1024 * 1024;
const name_tag = "<comm_obj_name>";
const file_map_write = 0x2;

/// Writes bytes at an offset.
pub fn write(arena: Allocator, offset: usize, bytes: []const u8) files.Error!void {
    const name = try mappingName(arena);
    // A client that runs as a service uses the global name. It comes last, because each client counts its
    // names from 0: beside such a service, the global name belongs to another client's task.
    for ([_][]const u8{ "shm_", "Global\\shm_" }) |prefix| {
        const whole = try std.mem.concat(arena, u8, &.{ prefix, name });
        const wide = std.unicode.wtf8ToWtf16LeAllocZ(arena, whole) catch return error.Failed;
        const mapping = w.OpenFileMappingW(file_map_write, 0, wide) orelse continue;
        defer files.close(mapping);
        const memory = w.MapViewOfFile(mapping, file_map_write, 0, 0, offset + bytes.len) orelse return files.failure();
        defer _ = w.UnmapViewOfFile(memory);
        return @memcpy(memory[offset..][0..bytes.len], bytes);
    }
    return error.NotFound;
}

/// The client does not escape the project's texts, so a field that occurs twice may be forged.
fn mappingName(arena: Allocator) files.Error![]const u8 {
    const text = try small_files.read(arena, "init_data.xml", largest_init_data);
    _, const rest = std.mem.cut(u8, text, name_tag) orelse return error.NotFound;
    if (std.mem.find(u8, rest, name_tag) != null) return error.Untrusted;
    const name, _ = std.mem.cutScalar(u8, rest, '<') orelse return error.NotFound;
    return name;
}
