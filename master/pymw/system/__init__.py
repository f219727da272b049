"""Files, forks, Ctrl-C and the end of a program: what depends on the operating system."""
