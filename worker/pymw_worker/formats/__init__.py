"""The formats of the files that master and worker exchange (docs/formats.md), and their signatures."""
