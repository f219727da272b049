"""Browsers, driven by what every browser's driver speaks: WebDriver, JSON over HTTP."""

import base64
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import httpx
from pymw_packager.client_process import dies_with_us, free_port

from tests.support.require import require
from tests.support.waiting import wait_for

_ELEMENT = "element-6066-11e4-a52e-4f735466cecf"  # the key by which WebDriver names an element
_OPTIONS = (
    *("--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"),
    *("--disable-background-networking", "--disable-component-update", "--disable-sync"),
    *("--hide-scrollbars", "--no-proxy-server", "--disable-dev-shm-usage"),
    # Browsers treat this computer's own addresses like https. By such a name it is any site with plain http.
    "--host-resolver-rules=MAP *.test 127.0.0.1",
)


class Browser:
    """A window. width, height: in pixels of CSS."""

    def __init__(self, http: httpx.Client, session: str) -> None:
        self._http, self._session = http, session

    def size(self, width: int, height: int = 844, dark: bool = False) -> None:
        """Become a screen of this size, by day or night."""
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}
        self.devtools("Emulation.setDeviceMetricsOverride", **metrics)
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.devtools("Emulation.setEmulatedMedia", features=[scheme])

    def open(self, url: str) -> None:
        """Open a page."""
        self._call("POST", "url", url=url)

    def script(self, text: str) -> Any:
        """Run a function's body in the page; returns what it returns."""
        return self._call("POST", "execute/sync", script=text, args=[])

    def click(self, selector: str) -> None:
        """Click on an element."""
        self._call("POST", f"element/{self._find(selector)}/click")

    def type(self, selector: str, text: str) -> None:
        """Type into an element."""
        self._call("POST", f"element/{self._find(selector)}/value", text=text)

    def text(self, selector: str = "main") -> str:
        """The visible text of an element, "" if it is not there."""
        return str(self.script(f"return document.querySelector({selector!r})?.innerText ?? ''"))

    def sees(self, text: str, selector: str = "main") -> None:
        """Wait until this text is visible: a click does not wait for the page that it leads to."""
        wait_for(lambda: text in self.text(selector), text, 60, lambda: self.text("body"))

    def errors(self) -> list[str]:
        """The messages in the console."""
        return [entry["message"] for entry in self._call("POST", "se/log", type="browser")]

    def screenshot(self, path: Path) -> None:
        """Take a picture of the whole page."""
        screenshot = self.devtools("Page.captureScreenshot", captureBeyondViewport=True)
        path.write_bytes(base64.b64decode(screenshot["data"]))

    def devtools(self, command: str, **parameters: object) -> Any:
        """Chromium's own protocol."""
        return self._call("POST", "goog/cdp/execute", cmd=command, params=parameters)

    def new_tab(self) -> str:
        """Open another tab, and return its handle. `show` makes it the current one."""
        return str(self._call("POST", "window/new", type="tab")["handle"])

    def tab(self) -> str:
        """The handle of the current tab."""
        return str(self._call("GET", "window"))

    def show(self, tab: str) -> None:
        """Make a tab the current one."""
        self._call("POST", "window", handle=tab)

    def close_tab(self) -> None:
        """Close the current tab; another one must be shown next."""
        self._call("DELETE", "window")

    def close(self) -> None:
        """Close the window, and with it Chromium."""
        self._call("DELETE", "")

    def _find(self, selector: str) -> str:
        element = self._call("POST", "element", using="css selector", value=selector)
        return str(element[_ELEMENT])

    def _call(self, method: str, command: str, **parameters: object) -> Any:
        path = f"/session/{self._session}/{command}".rstrip("/")
        answer = self._http.request(method, path, json=parameters if method == "POST" else None)
        value = answer.json()["value"]
        assert answer.status_code == 200, f"{command}: {value}"
        return value


@contextmanager
def chromium() -> Iterator[Browser]:
    """Headless Chromium, which ends with the block. Skips the test where there is none, but in CI."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        options = {"args": [*_OPTIONS, f"--user-data-dir={profile}"]}
        logs = {"browser": "ALL"}
        with _driven("chromedriver", {"goog:chromeOptions": options, "goog:loggingPrefs": logs}) as browser:
            yield browser


@contextmanager
def webkit() -> Iterator[Browser]:
    """WebKitGTK's own small browser: Safari's engine. It needs a screen."""
    screen = shutil.which("Xvfb")
    require(screen and shutil.which("WebKitWebDriver"), "xvfb and webkit2gtk-driver (scripts/apt-packages)")
    command = [*dies_with_us(), str(screen), "-displayfd", "1", "-nolisten", "tcp"]
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process,
    ):
        try:
            assert process.stdout
            display = f":{process.stdout.readline().strip()}"
            with _driven("WebKitWebDriver", {}, DISPLAY=display, HOME=home) as browser:
                yield browser
        finally:
            process.terminate()


@contextmanager
def _driven(driver: str, capabilities: dict[str, object], **environment: str) -> Iterator[Browser]:
    """The browser that a driver starts with these capabilities."""
    program = shutil.which(driver)
    require(program, f"the program {driver}, from a package of your browser")
    port = free_port()
    process = subprocess.Popen(
        [*dies_with_us(), str(program), f"--port={port}"],
        stdout=subprocess.DEVNULL,
        env={**os.environ, **environment},
    )
    with httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=240, trust_env=False) as http:
        try:
            wait_for(lambda: _ready(http), driver, 120, str)
            answer = http.post("/session", json={"capabilities": {"alwaysMatch": capabilities}})
            assert answer.status_code == 200, answer.text
            browser = Browser(http, str(answer.json()["value"]["sessionId"]))
            try:
                yield browser
            finally:
                browser.close()
        finally:
            process.terminate()
            process.wait(10)


def _ready(http: httpx.Client) -> bool:
    with suppress(httpx.HTTPError):
        return bool(http.get("/status").json()["value"]["ready"])
    return False


# For each element that itself contains text: its contrast with the nearest background, by WCAG's formula.
CONTRAST = r"""
const light = (c) => c.map((v) => (v /= 255) <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)
    .reduce((sum, v, i) => sum + v * [0.2126, 0.7152, 0.0722][i], 0);
const parts = (text) => text.match(/[\d.]+/g).map(Number);
const behind = (e) => {
    for (; e; e = e.parentElement) {
        const c = parts(getComputedStyle(e).backgroundColor);
        if (c.length === 3 || c[3] === 1) return c.slice(0, 3);
    }
    return [255, 255, 255];
};
const low = [];
for (const e of document.body.querySelectorAll("*")) {
    const own = [...e.childNodes].some((n) => n.nodeType === 3 && n.textContent.trim());
    if (!own || e.closest("svg")) continue;
    const a = light(parts(getComputedStyle(e).color).slice(0, 3)), b = light(behind(e));
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (ratio < 4.5) low.push(`${e.outerHTML.slice(0, 80)}: ${ratio.toFixed(2)}`);
}
return low;
"""
TOO_WIDE = "return document.documentElement.scrollWidth - document.documentElement.clientWidth"


def fits_and_is_readable(browser: Browser, url: str) -> None:
    browser.open(url)
    for width in (390, 1280):
        for dark in (False, True):
            browser.size(width, dark=dark)
            assert browser.script(TOO_WIDE) == 0, (url, width)
            assert browser.script(CONTRAST) == [], (url, dark)
