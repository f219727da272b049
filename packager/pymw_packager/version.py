"""The version of the distribution pymw-boinc; pyproject.toml reads it here."""

__version__ = "2.0.0"
