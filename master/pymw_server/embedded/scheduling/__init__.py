"""The scheduler: reads requests of clients, takes their reports, chooses work, and replies."""
