//! Whose a folder is on Windows, who may use it, and folders that only this user can use.
const std = @import("std");
const files = @import("files_windows.zig");
const w = @import("windows_api.zig");
const Allocator = std.mem.Allocator;

const literal = std.unicode.wtf8ToWtf16LeStringLiteral;
const largest_descriptor = 64 * 1024;

/// Whether the owner of a folder is this user, or one who can do everything anyway: Administrators own what one of them has
/// made. The folder for temporary files of a service is everybody's.
pub fn owns(arena: Allocator, path: []const u8) bool {
    const name = files.wide(arena, path) catch return false;
    const descriptor = arena.alignedAlloc(u8, .of(usize), largest_descriptor) catch return false;
    const owner_only = 1;
    var size: u32 = 0;
    if (w.GetFileSecurityW(name, owner_only, descriptor.ptr, largest_descriptor, &size) == 0) return false;
    var owner: ?*anyopaque = null;
    var is_default: w.Bool = 0;
    if (w.GetSecurityDescriptorOwner(descriptor.ptr, &owner, &is_default) == 0 or owner == null) return false;
    const local_system, const administrators = .{ 22, 26 };
    if (w.IsWellKnownSid(owner.?, local_system) != 0 or w.IsWellKnownSid(owner.?, administrators) != 0) return true;
    var buffer: Identifier = undefined;
    return w.EqualSid(owner.?, user(&buffer) orelse return false) != 0;
}

/// Who may do what in a folder: a security descriptor with only its access control list.
pub const Permissions = *anyopaque;
/// DACL_SECURITY_INFORMATION
const list_only = 4;

/// Null if they can't be read.
pub fn permissionsOf(arena: Allocator, path: []const u8) ?Permissions {
    const name = files.wide(arena, path) catch return null;
    const descriptor = arena.alignedAlloc(u8, .of(usize), largest_descriptor) catch return null;
    var size: u32 = 0;
    if (w.GetFileSecurityW(name, list_only, descriptor.ptr, largest_descriptor, &size) == 0) return null;
    return descriptor.ptr;
}

/// Gives a folder these permissions, if we may. Its owner always may.
pub fn permit(arena: Allocator, path: []const u8, permissions: Permissions) void {
    const name = files.wide(arena, path) catch return;
    _ = w.SetFileSecurityW(name, list_only, permissions);
}

/// The last part of the user's security identifier: no other user of this computer has it.
pub fn number() u32 {
    var buffer: Identifier = undefined;
    const sid: [*]const u8 = @ptrCast(user(&buffer) orelse return 0);
    const parts = sid[1];
    return if (parts == 0) 0 else std.mem.readInt(u32, sid[8 + 4 * @as(usize, parts - 1) ..][0..4], .little);
}

/// TOKEN_USER with what it points to.
const Identifier = extern struct { sid: *anyopaque, rest: [1024]u8 };

/// The security identifier of this process's user, which is in the buffer.
fn user(buffer: *Identifier) ?*anyopaque {
    var token: w.Handle = undefined;
    const query, const token_user = .{ 8, 1 };
    if (w.OpenProcessToken(w.GetCurrentProcess(), query, &token) == 0) return null;
    defer files.close(token);
    var size: u32 = 0;
    return if (w.GetTokenInformation(token, token_user, buffer, @sizeOf(Identifier), &size) == 0) null else buffer.sid;
}

/// Makes a folder in which no other user can write, whatever the one above allows.
pub fn makePrivateFolder(arena: Allocator, path: []const u8) files.Error!void {
    var buffer: Identifier = undefined;
    var name: [*:0]u16 = undefined;
    if (w.ConvertSidToStringSidW(user(&buffer) orelse return files.failure(), &name) == 0) return files.failure();
    defer _ = w.LocalFree(name);
    // All rights for the system, for administrators and for this user, here and below; nothing from above.
    const text = try std.mem.concatWithSentinel(arena, u16, &.{
        literal("D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICI;FA;;;"), std.mem.span(name), literal(")"),
    }, 0);
    var security: w.SecurityAttributes = .{ .inherit = 0 };
    if (w.ConvertStringSecurityDescriptorToSecurityDescriptorW(text, 1, &security.descriptor, null) == 0) return files.failure();
    defer _ = w.LocalFree(security.descriptor);
    if (w.CreateDirectoryW(try files.wide(arena, path), &security) == 0) return files.failure();
}
