"""The computer: its clock, its files and paths, its platform, and stderr."""
