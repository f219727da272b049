"""Where a master's tasks run, as a notebook shows it. Volunteers choose the names of their computers."""

from __future__ import annotations

import html
import time
from collections.abc import Sequence

from pymw_packager.plurals import counted

from pymw.boinc.protocol.abilities import Computer, Overview
from pymw.durations import ago
from pymw.errors import PyMWError
from pymw.interfaces.base import Interface
from pymw.terminal import in_a_line

_COLUMNS = ("computer", "platform", "processors", "seen")


def as_html(title: str, interface: Interface, is_open: bool) -> str:
    """Describe a master: its interface, a link to its project's page, and the project's computers."""
    head = f"<b>{_text(title)}</b> on {_text(type(interface).__name__)}"
    if not is_open:
        return f"<p>{head}, closed</p>"
    try:
        project = interface.overview()
    except PyMWError as error:
        return f"<p>{head}: {_text(error)}</p>"
    if project is None:
        width = interface.width or interface.chunk_width
        return f"<p>{head}, with {counted(width, 'worker')}</p>" if width else f"<p>{head}</p>"
    return f"<p>{head}: {_link(project.url)}</p>{_computers(project)}"


def _link(url: str) -> str:
    if not url.startswith(("http://", "https://")):
        return _text(url)
    return f'<a href="{_text(url)}" target="_blank" rel="noopener">{_text(url)}</a>'


def _computers(project: Overview) -> str:
    sentences = []
    if project.processors:
        sentences.append(f"Its active computers lend {counted(project.processors, 'processor')}.")
    if project.unlisted:
        sentences.append(f"The table leaves out {counted(project.unlisted, 'computer')}, seen earlier.")
    if project.obstacle:
        sentences.append(f"Tasks would wait: {_text(project.obstacle)}.")
    return _table(project.computers) + "".join(f"<p>{sentence}</p>" for sentence in sentences)


def _table(computers: Sequence[Computer]) -> str:
    if not computers:
        return ""
    rows = ["".join(f"<th>{column}</th>" for column in _COLUMNS)]
    for each in computers:
        cells = (f"{each.number} {each.name}", each.platform, each.processors, ago(each.seen, time.time()))
        rows.append("".join(f"<td>{_text(cell)}</td>" for cell in cells))
    # Otherwise Jupyter typesets whatever is between two dollar signs.
    return (
        f'<table class="tex2jax_ignore mathjax_ignore">{"".join(f"<tr>{row}</tr>" for row in rows)}</table>'
    )


def _text(value: object) -> str:
    return html.escape(in_a_line(str(value)))
