"""Pillow: an image is its raw pixels. No decoder of a file format gets them."""

from typing import Any

from PIL import Image

from pymw.results.untrusted.placeholders import refusal


def _image(made: Any, state: Any) -> None:
    if type(made) is not Image.Image:
        raise refusal(type(made).__name__, "in place of its copy()")
    details, mode, size, palette, pixels = state
    if (
        tuple(map(type, (details, mode, size, pixels))) != (dict, str, tuple, bytes)
        or mode not in Image.MODES
    ):
        raise TypeError("not an image")
    if not _is_palette(palette):
        raise TypeError("not a palette")
    made.__setstate__(state)  # refuses too few pixels


def _is_palette(palette: Any) -> bool:
    if type(palette) is tuple:  # since Pillow 13.1: the colours with their raw mode
        return tuple(map(type, palette)) == (str, bytes)
    return palette is None or type(palette) is list


def _cost(state: Any) -> int:
    width, height = state[2]
    if type(width) is not int or type(height) is not int or min(width, height) < 0:
        raise TypeError("not the size of an image")
    return (4 * width + 8) * height + 2048  # a pointer for each row; a palette


STATES = {"PIL.Image.Image": _image}
COSTS = {"PIL.Image.Image": _cost}
