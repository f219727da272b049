"""xarray: arrays and datasets are attributes; `__getattr__` only looks for names among them."""

from typing import Any

import numpy


def _dates(cls: Any, dates: Any, name: Any) -> Any:
    """Build an index of dates in a model's calendar; its constructor checks that they are of cftime."""
    if type(dates) is not numpy.ndarray or dates.ndim != 1 or type(name) not in (str, type(None)):
        raise TypeError("not an index of dates")
    return cls(dates, name=name)


DATA = {"xarray.core.common.AttrAccessMixin", "xarray.core.extension_array.PandasExtensionArray"}
NEW = {"xarray.coding.cftimeindex.CFTimeIndex": _dates}
