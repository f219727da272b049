"""The version of the distribution pymw-boinc; pyproject.toml reads it here."""

__version__ = "1.11.0"
