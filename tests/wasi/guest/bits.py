"""The bits that the runtime must compute on every computer."""

# Of the 20,000 evaluations in bits.py. A new version of CPython or of zig's C library may change it.
BITS = "dff4ec87da882a5db01f28c96dfdd2836b86506fb90101b6554d184342341aa7"
