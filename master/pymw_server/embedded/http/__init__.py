"""The web server: how requests come in, within limits, and files go in and out."""
