//! `zig test -lc tests.zig` runs the tests inside the modules.
test {
    _ = @import("names.zig");
    _ = @import("printed.zig");
}
