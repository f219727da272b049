"""Rule 1: function, arguments and the variables that they reach keep their identity, as in one pickle."""
