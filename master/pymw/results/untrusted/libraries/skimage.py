"""scikit-image: regions are attributes; `__getattr__` translates the old names of their properties."""

from skimage.measure import regionprops  # noqa: F401  skimage loads this module only when it is asked for

DATA = {"skimage.measure._regionprops.RegionProperties"}
