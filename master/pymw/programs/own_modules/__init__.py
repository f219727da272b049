"""Rule 3: which modules belong to the program, and what a worker that imports them lacks of their state."""
