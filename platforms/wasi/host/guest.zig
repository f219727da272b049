//! The translated module (module.c) and its linear memory. Every address that comes from the guest is checked here.
const std = @import("std");
const messages = @import("messages.zig");
const process = @import("os/system.zig").process;

pub extern fn module_reserve() void;
pub extern fn module_create() void;
pub extern fn module_initialize() void;
pub extern fn module_stop_address() u32;
pub extern fn module_start() u32;
pub extern fn module_go() u32;
pub extern fn module_stack_pointer() *u32;
pub extern fn module_pages() u64;
pub extern fn module_grow(pages: u64) bool;
pub extern const module_hash: [64]u8;
pub extern var module_page_limit: u64;

pub const page_size = 64 << 10;

var base: [*]u8 = undefined;

pub fn memory() []u8 {
    return base[0..@intCast(module_pages() * page_size)];
}

/// What the guest means by an address and a length.
pub fn bytes(address: u32, length: u32) error{Fault}![]u8 {
    const all = memory();
    if (@as(u64, address) + length > all.len) return error.Fault;
    return all[address..][0..length];
}

pub fn get(comptime T: type, address: u32) error{Fault}!T {
    return std.mem.readInt(T, (try bytes(address, @sizeOf(T)))[0..@sizeOf(T)], .little);
}

pub fn put(comptime T: type, address: u32, value: T) error{Fault}!void {
    std.mem.writeInt(T, (try bytes(address, @sizeOf(T)))[0..@sizeOf(T)], value, .little);
}

/// `place`: where it has to be, or 0.
export fn host_reserve(place: usize, size: usize) [*]u8 {
    base = process.reserve(place, size) orelse
        messages.end(.no_memory, "there is no room for {d} MB of memory", .{size >> 20});
    return base;
}

/// Whether the guest has once been refused memory; a program that does not notice fails soon after.
pub var was_refused = false;

export fn host_commit(from: u64, length: u64) bool {
    return process.commit(base[@intCast(from)..][0..@intCast(length)]);
}

export fn host_table(size: usize) *anyopaque {
    const table = process.reserve(0, size) orelse messages.end(.busy, "there is no memory to start with", .{});
    if (!process.commit(table[0..size])) messages.end(.busy, "there is no memory to start with", .{});
    return table;
}

export fn host_refused() void {
    was_refused = true;
}

/// The module's runtime numbers its traps so (wasm_rt_trap_t).
const reasons = [_][]const u8{
    "it could not get the memory that it begins with",
    "it used memory that it does not have",
    "a number did not fit",
    "it divided by zero",
    "a number is not one",
    "it reached unreachable code",
    "it called something that is not a function",
    "it used nothing as a function",
    "its exception was not caught",
    "it used an address that is not aligned",
    "its stack is full",
};

export fn host_trap(reason: c_int) noreturn {
    // The guest's own stack is at the beginning of its memory, and grows down, out of it.
    if (module_stack_pointer().* > memory().len) fault(true);
    const number: usize = @min(@as(c_uint, @bitCast(reason)), reasons.len - 1);
    if (number == 0 or was_refused) messages.end(
        .no_memory,
        "the task needs more memory than the {d} MB that it may have",
        .{module_page_limit * page_size >> 20},
    );
    messages.end(.trap, "the program's compiled code gave up: {s}", .{reasons[number]});
}

pub fn fault(stack_overflow: bool) noreturn {
    if (stack_overflow) messages.end(.stack_overflow, "stack overflow: calls are nested too deeply", .{});
    host_trap(1);
}
