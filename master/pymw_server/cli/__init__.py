"""The commands that work on a project's directory: `pymw project`, and that part of `pymw doctor`."""
