"""Lets browsers lend their processors to a project by its page."""

from collections.abc import Callable
from typing import Any

import pymw
from pymw_packager import task_keys
from pymw_server.embedded.layout import Layout

from tests.embedded.browser import Browser
from tests.embedded.conftest import Lab
from tests.support.packages import Packages
from tests.support.waiting import wait_for

SECONDS = 240  # for a busy machine
JOIN = """
if (document.getElementById("switch").disabled) return false;
document.getElementById("lend").dataset.interval = 1;
document.getElementById("processors").value = 1;
document.getElementById("share").value = 1;
document.getElementById("switch").click();
return true;
"""
TEXT = "return document.getElementById('status').innerText + document.getElementById('tasks').innerText"


def add_versions(lab: Lab, packages: Packages, *platforms: str) -> None:
    """Add app versions with the wasi runtime that trust the project's task key."""
    key = task_keys.read_public(Layout(lab.project.folder).task_key.with_suffix(".pub"))
    for platform in platforms:
        version = packages.get(platform, "none", trust=(key,), runtime="wasi", version="1.05")
        lab.project.add_version(version)


def join(browser: Any, lab: Lab, page: str = "") -> None:
    """Open the page and press the button."""
    browser.open(page or f"{lab.project.settings.url}browser/")
    wait_for(lambda: browser.script(JOIN), "the page's script", 20, str)


def choose(browser: Browser, name: str, value: float) -> None:
    """Choose how much to lend."""
    field = f"document.getElementById('{name}')"
    browser.script(f"{field}.value = {value}; {field}.dispatchEvent(new Event('change', {{bubbles: true}}))")


def master_of(lab: Lab) -> pymw.Master:
    return pymw.Master("boinc", project=lab.project.folder, runtime="wasi", outputs=False)


def telling(lab: Lab, *browsers: Any) -> Callable[[], str]:
    """The state of the project and the browsers, for when a test fails."""
    return lambda: "\n".join([lab.tell(), *(str(browser.script(TEXT)) for browser in browsers)])
