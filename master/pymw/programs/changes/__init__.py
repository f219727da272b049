"""Rule 2: a value is unchanged only if it pickles to the same bytes, or is immutable through and through."""
