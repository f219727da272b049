"""Settings of the web site that `make docs` builds with Sphinx. Its pages are the Markdown files here."""

from __future__ import annotations

import re
from typing import Any

from pymw import __version__

project = "PyMW"
release = __version__
extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx.ext.napoleon"]
exclude_patterns = ["README.md"]  # the table of contents for those who read the repository
html_theme = "furo"
html_title = f"PyMW {release}"
html_show_copyright = False

myst_heading_anchors = 3  # links between pages name headings as GitHub does
default_role = "code"  # `names` in docstrings
autoclass_content = "both"  # of the class, and of its __init__
autodoc_member_order = "bysource"
autodoc_preserve_defaults = True  # else they name folders of this computer
autodoc_typehints = "description"
autodoc_typehints_description_target = "documented"
napoleon_use_ivar = True

SECTION = re.compile(r"(Args|Attributes|Raises|Returns|Yields):$")


def without_links_to_the_repository(app: object, page: str, source: list[str]) -> None:
    """Keep the text of links that leave the manual: the site has no such files."""
    source[0] = re.sub(r"\[([^\]]+)\]\(\.\./\.\./[^)]+\)", r"\1", source[0])


def docstring_as_rst(
    app: object, what: str, name: str, thing: object, options: object, lines: list[str]
) -> None:
    """Mark indented examples as code, and stars as stars. Of a module, keep the summary."""
    if what == "module":
        del lines[1:]
    written: list[str] = []
    in_section = in_example = False
    for line in lines:
        is_indented = line.startswith("    ")
        if line and not is_indented:
            in_section, in_example = bool(SECTION.match(line)), line.endswith("::")
        elif is_indented and not in_section and not in_example:
            written += ["::", ""]
            in_example = True
        written.append(line if in_example else re.sub(r"(`[^`]*`)|\*", lambda star: star[1] or r"\*", line))
    # Napoleon takes the words before a colon in the first line of a property for its type.
    lines[:] = ["", *written] if what == "property" else written


def setup(app: Any) -> None:
    """Register the functions above with Sphinx."""
    app.connect("source-read", without_links_to_the_repository)
    app.connect("autodoc-process-docstring", docstring_as_rst, priority=100)  # before napoleon reads sections
