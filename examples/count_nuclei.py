"""Counts the nuclei in a folder of microscope images, and plots their sizes.

pip install scipy pillow matplotlib
python examples/count_nuclei.py -i multicore

Each call gets its own image, and all share flat_field.png. Without a folder `images`, it simulates one.
The plot goes to count_nuclei.png.
"""

import argparse
from pathlib import Path
from typing import Any

import numpy as np
import pymw
from PIL import Image
from pymw import interfaces
from scipy import ndimage

FLAT_FIELD = Path("flat_field.png")  # an image of an even sample, which shows the lamp's uneven light
MICROMETRES_PER_PIXEL = 0.65
LEAST_PIXELS = 30  # smaller spots are dust


def measure(path: Path) -> Any:
    """Return a row for each nucleus in an image: its y and x in pixels, and its area in µm²."""
    light = np.asarray(Image.open(FLAT_FIELD), float)
    image = ndimage.gaussian_filter(np.asarray(Image.open(path), float) / light, sigma=1.5)
    background, brightest = np.percentile(image, [20, 99.5])
    labels, count = ndimage.label(image > (background + brightest) / 2)
    numbers = np.arange(1, count + 1)
    pixels = ndimage.sum_labels(labels > 0, labels, numbers)
    centres = np.reshape(ndimage.center_of_mass(image, labels, numbers), (count, 2))
    nuclei = np.column_stack([centres, pixels * MICROMETRES_PER_PIXEL**2])
    return nuclei[pixels >= LEAST_PIXELS]


def simulate_microscope(folder: Path, images: int) -> None:
    """Write images of untreated and of treated cells. The drug leaves fewer and larger nuclei."""
    chance = np.random.default_rng(1)
    y, x = np.mgrid[:384, :384]
    light = 1 - ((x - 170) ** 2 + (y - 210) ** 2) / 140_000
    Image.fromarray((250 * light).astype("u1")).save(FLAT_FIELD)
    folder.mkdir()
    for number in range(images):
        group, cells, radius = ("treated", 25, 9.0) if number % 2 else ("control", 45, 7.0)
        sample = np.full(x.shape, 25.0)
        for row, column in chance.uniform(12, 372, (cells, 2)):
            height, width = chance.normal(radius, 1.0, 2)
            sample[((y - row) / height) ** 2 + ((x - column) / width) ** 2 < 1] = chance.uniform(150, 200)
        photons = chance.poisson(ndimage.gaussian_filter(sample, 1) * light)
        Image.fromarray(photons.clip(0, 255).astype("u1")).save(folder / f"{group}_{number:03d}.png")


def plot(path: Path, nuclei: Any, areas: dict[str, list[float]]) -> None:
    """Save one image with its nuclei marked, beside the sizes in each group."""
    from matplotlib.figure import Figure  # noqa: PLC0415  only the laptop needs it

    figure = Figure(figsize=(9, 4), layout="constrained")
    left, right = figure.subplots(1, 2)
    left.imshow(Image.open(path), cmap="gray")
    left.scatter(nuclei[:, 1], nuclei[:, 0], s=170, facecolors="none", edgecolors="gold")
    left.set_title(f"{path.name}: {len(nuclei)} nuclei")
    left.set_axis_off()
    for group, values in areas.items():
        right.hist(values, bins=range(0, 250, 8), alpha=0.6, label=group)
    right.set(xlabel="area of a nucleus (µm²)", ylabel="nuclei")
    right.legend()
    figure.savefig("count_nuclei.png", dpi=80)


def main() -> None:
    """Measure each image in a task, and compare the groups that the names of the files begin with."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--images", type=int, default=24, metavar="N", help="images to simulate")
    options, _ = interfaces.parse_options(parser)
    if not Path("images").exists():
        simulate_microscope(Path("images"), options.images)

    paths = sorted(Path("images").glob("*.png"))
    with pymw.Master(interfaces.get_interface(options), files=True, progress=True) as master:
        tables = list(master.map(measure, paths))

    areas: dict[str, list[float]] = {}
    for path, nuclei in zip(paths, tables, strict=True):
        areas.setdefault(path.stem.partition("_")[0], []).extend(nuclei[:, 2])
    for group, values in areas.items():
        print(f"{group}: {len(values)} nuclei with a median area of {np.median(values):.0f} µm²")
    plot(paths[0], tables[0], areas)


if __name__ == "__main__":
    main()
