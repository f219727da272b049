"""Rule 4: settings are read as values; only registrations and connections repeat statements."""
