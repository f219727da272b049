//! The calls of Windows that the host uses, all of them in Windows XP but `SetThreadStackGuarantee`, which is looked up.
const std = @import("std");

pub const Handle = *anyopaque;
pub const invalid: Handle = @ptrFromInt(std.math.maxInt(usize));
pub const Bool = i32;

pub const Text = extern struct {
    /// In bytes.
    length: u16,
    size: u16,
    buffer: [*]const u16,

    pub fn of(words: []const u16) Text {
        const length: u16 = @intCast(words.len * 2);
        return .{ .length = length, .size = length, .buffer = words.ptr };
    }
};

/// OBJECT_ATTRIBUTES: a name below the folder of a handle.
pub const Attributes = extern struct {
    length: u32 = @sizeOf(Attributes),
    folder: ?Handle,
    name: *const Text,
    /// OBJ_CASE_INSENSITIVE, as Windows has it anyway; Wine has not.
    flags: u32 = 0x40,
    security: ?*anyopaque = null,
    quality: ?*anyopaque = null,
};

pub const Outcome = extern struct { status: usize = 0, information: usize = 0 };

pub const access = struct {
    pub const read: u32 = 0x8000_0000;
    pub const write: u32 = 0x4000_0000;
    pub const list: u32 = 0x1;
    pub const read_attributes: u32 = 0x80;
    pub const delete: u32 = 0x0001_0000;
    pub const synchronize: u32 = 0x0010_0000;
};
pub const share_all: u32 = 7;
pub const open_existing: u32 = 3;
pub const attribute_folder: u32 = 0x10;
pub const attribute_normal: u32 = 0x80;
pub const attribute_reparse_point: u32 = 0x400;
pub const flag_backup_semantics: u32 = 0x0200_0000;

/// CreateDisposition and CreateOptions of NtCreateFile.
pub const open: u32 = 1;
pub const create: u32 = 2;
pub const options = struct {
    pub const folder: u32 = 0x1;
    pub const synchronous: u32 = 0x20;
    pub const file: u32 = 0x40;
    pub const reparse_point: u32 = 0x0020_0000;
    pub const backup: u32 = 0x4000;
};

/// FILE_INFORMATION_CLASS
pub const class = struct {
    pub const entries: u32 = 1;
    pub const internal: u32 = 6;
    pub const standard: u32 = 5;
    pub const rename: u32 = 10;
    pub const disposition: u32 = 13;
    pub const end: u32 = 20;
    pub const attributes: u32 = 35;
};

/// FILE_DIRECTORY_INFORMATION; the name comes after it.
pub const Entry = extern struct {
    next: u32,
    index: u32,
    times: [4]i64 align(8),
    size: u64 align(8),
    allocated: u64 align(8),
    attributes: u32,
    name_length: u32,

    pub const name_offset = @offsetOf(Entry, "name_length") + 4;
};

pub const Standard = extern struct { allocated: u64 align(8), size: u64 align(8), links: u32, deleted: u8, folder: u8 };
pub const Tag = extern struct { attributes: u32, tag: u32 };
/// FILE_RENAME_INFORMATION; the name begins with `name`.
pub const Rename = extern struct { replace: u8, folder: ?Handle, length: u32, name: [256]u16 };

pub const Overlapped = extern struct {
    internal: [2]usize = @splat(0),
    offset: [2]u32,
    event: ?Handle = null,

    pub fn at(offset: u64) Overlapped {
        return .{ .offset = .{ @truncate(offset), @intCast(offset >> 32) } };
    }
};

pub const Record = extern struct {
    code: u32,
    flags: u32,
    next: ?*Record,
    address: ?*anyopaque,
    count: u32,
    information: [15]usize,
};
pub const Exception = extern struct { record: *Record, context: *anyopaque };

pub const standard_input: u32 = 0xffff_fff6;
pub const standard_output: u32 = 0xffff_fff5;
pub const standard_error: u32 = 0xffff_fff4;
pub const infinite: u32 = 0xffff_ffff;
pub const stack_size_is_reservation: u32 = 0x0001_0000;
pub const memory_commit: u32 = 0x1000;
pub const memory_reserve: u32 = 0x2000;
pub const page_no_access: u32 = 0x1;
pub const page_read_write: u32 = 0x4;

const win: std.lang.CallingConvention = .winapi;

pub extern "ntdll" fn NtCreateFile(
    handle: *Handle,
    access: u32,
    name: *const Attributes,
    outcome: *Outcome,
    size: ?*const i64,
    attributes: u32,
    share: u32,
    disposition: u32,
    options: u32,
    extended: ?*anyopaque,
    extended_size: u32,
) callconv(win) u32;
pub extern "ntdll" fn NtQueryDirectoryFile(
    folder: Handle,
    event: ?Handle,
    routine: ?*anyopaque,
    context: ?*anyopaque,
    outcome: *Outcome,
    buffer: *anyopaque,
    size: u32,
    class: u32,
    single: u8,
    name: ?*const Text,
    restart: u8,
) callconv(win) u32;
pub extern "ntdll" fn NtQueryInformationFile(
    file: Handle,
    outcome: *Outcome,
    buffer: *anyopaque,
    size: u32,
    class: u32,
) callconv(win) u32;
pub extern "ntdll" fn NtSetInformationFile(
    file: Handle,
    outcome: *Outcome,
    buffer: *anyopaque,
    size: u32,
    class: u32,
) callconv(win) u32;
pub extern "ntdll" fn RtlNtStatusToDosError(status: u32) callconv(win) u32;

pub extern "kernel32" fn AddVectoredExceptionHandler(
    first: u32,
    handler: *const fn (*Exception) callconv(win) i32,
) callconv(win) ?*anyopaque;
pub extern "kernel32" fn CloseHandle(handle: Handle) callconv(win) Bool;
pub extern "kernel32" fn CreateDirectoryW(path: [*:0]const u16, security: ?*anyopaque) callconv(win) Bool;
pub extern "kernel32" fn CreateFileW(
    path: [*:0]const u16,
    access: u32,
    share: u32,
    security: ?*anyopaque,
    disposition: u32,
    flags: u32,
    template: ?Handle,
) callconv(win) Handle;
pub extern "kernel32" fn CreateThread(
    security: ?*anyopaque,
    stack_size: usize,
    start: *const fn (?*anyopaque) callconv(.withStackAlign(.winapi, 1)) u32,
    context: ?*anyopaque,
    flags: u32,
    id: ?*u32,
) callconv(win) ?Handle;
pub extern "kernel32" fn FlushFileBuffers(handle: Handle) callconv(win) Bool;
pub extern "kernel32" fn GetCommandLineW() callconv(win) [*:0]const u16;
pub extern "kernel32" fn GetCurrentProcess() callconv(win) Handle;
pub extern "kernel32" fn GetFullPathNameW(
    path: [*:0]const u16,
    size: u32,
    buffer: [*]u16,
    part: ?*anyopaque,
) callconv(win) u32;
pub extern "kernel32" fn GetLastError() callconv(win) u32;
pub extern "kernel32" fn GetModuleHandleW(name: [*:0]const u16) callconv(win) ?Handle;
pub extern "kernel32" fn GetProcAddress(module: Handle, name: [*:0]const u8) callconv(win) ?*const anyopaque;
pub extern "kernel32" fn GetProcessTimes(
    process: Handle,
    created: *u64,
    ended: *u64,
    kernel: *u64,
    user: *u64,
) callconv(win) Bool;
pub extern "kernel32" fn GetStdHandle(which: u32) callconv(win) ?Handle;
pub extern "kernel32" fn GetSystemTimeAsFileTime(time: *u64) callconv(win) void;
pub extern "kernel32" fn QueryPerformanceCounter(count: *u64) callconv(win) Bool;
pub extern "kernel32" fn QueryPerformanceFrequency(frequency: *u64) callconv(win) Bool;
pub extern "kernel32" fn ReadFile(
    handle: Handle,
    buffer: [*]u8,
    size: u32,
    read: *u32,
    overlapped: ?*Overlapped,
) callconv(win) Bool;
pub extern "kernel32" fn SetErrorMode(mode: u32) callconv(win) u32;
pub extern "kernel32" fn Sleep(milliseconds: u32) callconv(win) void;
pub extern "kernel32" fn TerminateProcess(process: Handle, status: u32) callconv(win) Bool;
pub extern "kernel32" fn VirtualAlloc(address: ?*anyopaque, size: usize, kind: u32, protection: u32) callconv(win) ?[*]u8;
pub extern "kernel32" fn WaitForSingleObject(handle: Handle, milliseconds: u32) callconv(win) u32;
pub extern "kernel32" fn WriteFile(
    handle: Handle,
    bytes: [*]const u8,
    size: u32,
    written: *u32,
    overlapped: ?*Overlapped,
) callconv(win) Bool;
