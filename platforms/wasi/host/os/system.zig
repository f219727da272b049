//! What the host needs of an operating system, under the same names on each.
const builtin = @import("builtin");

pub const is_windows = builtin.os.tag == .windows;
pub const is_macos = builtin.os.tag == .macos;

pub const files = if (is_windows) @import("files_windows.zig") else @import("files_posix.zig");
pub const process = if (is_windows) @import("process_windows.zig") else @import("process_posix.zig");

/// Why a call failed, as far as a program of the guest can make a difference.
pub const Error = error{
    NotFound,
    Exists,
    Denied,
    IsFolder,
    NotFolder,
    NotEmpty,
    NameTooLong,
    NoSpace,
    TooLarge,
    TooManyFiles,
    NoMemory,
    /// Another program, such as a virus scanner, has it for a moment.
    Busy,
    BadName,
    Failed,
};

/// Whether a call that failed like this may succeed later by itself.
pub fn mayPass(failure: anyerror) bool {
    return switch (failure) {
        error.Busy, error.NoMemory, error.OutOfMemory, error.NoSpace, error.TooManyFiles => true,
        else => false,
    };
}

/// What a failure says of a snapshot and its files.
pub fn unlessPassing(failure: anyerror) anyerror {
    return if (mayPass(failure)) failure else error.Damaged;
}

pub const Kind = enum { file, folder, other };
pub const Facts = struct { kind: Kind, size: u64 };
pub const Entry = struct { name: []const u8, kind: Kind };

pub const Clock = enum { calendar, steady, processor };

/// Whether the system takes `a` and `A` for two names. Where it does not, `files.look` does.
pub const tells_letters = builtin.os.tag == .linux;
