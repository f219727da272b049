"""Draws PyMW's times beside Dask's, as bars on a logarithmic scale."""

import html
import math

WIDTH, ROW, TOP = 820, 18, 52  # pixels
LEFT, RIGHT = 480, 770  # the ends of the scale
QUICKER, SLOWER = "#0072b2", "#d55e00"  # colour-blind readers can tell them apart


def draw(ratios: dict[str, float]) -> str:
    """Return an SVG with a bar for each cell, given PyMW's time divided by Dask's."""
    lowest = math.floor(math.log2(min([0.5, *ratios.values()])))
    highest = math.ceil(math.log2(max([2, *ratios.values()])))
    height = TOP + ROW * len(ratios)

    def x_of(ratio: float) -> int:
        return round(LEFT + (RIGHT - LEFT) * (math.log2(ratio) - lowest) / (highest - lowest))

    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}"'
        f' viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="12">',
        f'<rect width="{WIDTH}" height="{height}" fill="white"/>',
        _text(WIDTH - 10, 16, "end", "PyMW's time ÷ Dask's. Left of 1, PyMW is quicker."),
    ]
    for power in range(lowest, highest + 1):
        x = x_of(2**power)
        lines.append(f'<path d="M{x} {TOP - 10}V{height}" stroke="{"#ddd" if power else "black"}"/>')
        lines.append(_text(x, TOP - 16, "middle", f"1/{2**-power}" if power < 0 else str(2**power)))
    for number, title in enumerate(sorted(ratios, key=ratios.__getitem__)):
        ratio, y = ratios[title], TOP + ROW * number
        colour = QUICKER if ratio < 1 else SLOWER
        lines.append(_text(LEFT - 10, y + 4, "end", title.replace("`", "")))
        lines.append(f'<path d="M{x_of(1)} {y}H{x_of(ratio)}" stroke="{colour}" stroke-width="12"/>')
        lines.append(_text(x_of(max(1, ratio)) + 5, y + 4, "start", f"{ratio:.2f}"))
    return "\n".join([*lines, "</svg>", ""])


def _text(x: int, y: int, anchor: str, words: str) -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{html.escape(words)}</text>'
