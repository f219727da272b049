"""`python -m pymw.project`, which is the same as `pymw project`. The project is pymw_server.embedded."""
