"""scikit-image: regions are attributes; `__getattr__` translates the old names of their properties."""

DATA = {"skimage.measure._regionprops.RegionProperties"}
