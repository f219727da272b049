//! Starts the worker.
const std = @import("std");
const choice = @import("find/choice.zig");
const messages = @import("messages.zig");
const Context = @import("context.zig").Context;
const isUnderClient = @import("context.zig").isUnderClient;
const stand_in = @import("slot/stand_in.zig");
const system = @import("os/system.zig");

/// `python ARCHIVE.zip` would need Python 2.6; this works in 2.5.
const bootstrap = "import sys;sys.path[0]=sys.argv.pop(1);import pymw_worker.__main__ as m;m.main()";

/// The same in an embedded runtime: the worker is told what to remove when it has come this far, and who verifies.
const embedded_bootstrap = "import sys;sys.path[0]=sys.argv.pop(1);import pymw_worker.embedded as m;m.main()";

/// Becomes the worker, or on Windows waits for it and ends with its exit status. Returns only if it can't be started:
/// `Refused` if that is because of the Python.
pub fn worker(context: Context, python: choice.Python) !noreturn {
    const archive = try context.workerArchive();
    // With the variables of a task's process, which -E would hide, the worker forks the task: no second Python starts.
    const forks = python.origin == .embedded and python.task_runtime == null and try system.process.prepareToFork(context.arena);
    const arguments = try std.mem.concat(context.arena, []const u8, &.{
        if (forks) &.{} else &.{"-E"},
        // What a Python adds to its runtime would be damage.
        // What the volunteer has installed for himself (`pip install --user`) is not the application's.
        if (python.origin == .machine) &.{} else &.{ "-B", "-s" },
        &.{ "-c", if (python.doubt == null) bootstrap else embedded_bootstrap },
        &.{system.process.pathArgument(archive)},
        if (python.doubt) |path| &.{ system.process.pathArgument(path), system.process.pathArgument(context.own) } else &.{},
        // It counts only as the first, where no argument of the server's can be.
        if (python.task_runtime) |program| &.{ "--runtime", system.process.pathArgument(program) } else &.{},
        // Only a client starts this launcher again. Another Python would not help a task that does not run in it.
        if (isUnderClient(context.arena) and python.task_runtime == null) &.{ "--retry", "--mark", &python.mark } else &.{},
        // Before those of the job, so that no argument of the server's can come between.
        if (context.config.trust) |keys| &.{ "--trust", keys } else &.{},
        if (context.config.revoked) |ids| &.{ "--revoked", ids } else &.{},
        context.arguments.worker,
    });
    const refusal = if (system.is_windows and isUnderClient(context.arena))
        stand_in.replace(context.arena, context.own, python.path, arguments)
    else
        system.process.replace(context.arena, python.path, arguments, python.origin);
    return switch (refusal) {
        error.OutOfMemory => error.OutOfMemory,
        error.TooLarge => messages.because(error.Unusable, "failed to start the worker: its command line is too long", .{}),
        else => messages.because(error.Refused, "{s}", .{system.files.cause(context.arena)}),
    };
}
