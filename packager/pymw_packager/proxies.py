"""Sends each request through the proxy that the user's settings name for its URL.

httpx prepares all proxies of the environment when a client is made, and fails if one is for SOCKS, as GNOME's
all_proxy is. Here a proxy matters only to the requests that need it, as it does for pip and curl.
"""

from __future__ import annotations

import ipaddress
import re
import threading
import urllib.request
from typing import Any

from pymw_packager.quiet_http import httpx


class UnusableProxy(httpx.HTTPError):
    """A request needs a proxy of a kind that httpx cannot use. Waiting does not help."""


class Transport(httpx.BaseTransport):
    """The connections of an httpx.Client. Threads may share it. A request may raise UnusableProxy."""

    def __init__(self, proxy: str | None = None, **options: Any) -> None:
        """Use pip's `proxy` for all requests, or else the environment's. `options` are HTTPTransport's."""
        self._proxy = proxy
        self._options = options
        self._proxies = urllib.request.getproxies()  # by scheme; on Windows and macOS also the system's
        self._transports: dict[str | None, httpx.HTTPTransport] = {}  # by proxy
        self._lock = threading.Lock()

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        proxy = self._proxy_for(request.url)
        with self._lock:
            if proxy not in self._transports:
                try:
                    self._transports[proxy] = httpx.HTTPTransport(proxy=proxy, **self._options)
                except (ImportError, ValueError, httpx.InvalidURL) as error:  # SOCKS needs a package
                    raise UnusableProxy(self._complaint(request.url)) from error
            transport = self._transports[proxy]
        return transport.handle_request(request)

    def close(self) -> None:
        with self._lock:
            for transport in self._transports.values():
                transport.close()

    def _proxy_for(self, url: httpx.URL) -> str | None:
        proxy = self._proxy
        if not proxy and not _is_exempt(url, self._proxies.get("no", "")):
            proxy = self._proxies.get(url.scheme) or self._proxies.get("all")
        if not proxy:
            return None
        return proxy if "://" in proxy else f"http://{proxy}"

    def _complaint(self, url: httpx.URL) -> str:
        """Return which setting is wrong, and what to do. Its value may have a password."""
        if self._proxy:
            return "pip's setting proxy does not name an HTTP proxy: change it with `pip config`"
        variable = f"{url.scheme}_proxy"
        return (
            f"{variable if self._proxies.get(url.scheme) else 'all_proxy'} does not name an HTTP proxy: set "
            f"{variable} to one, or add {url.host} to no_proxy if it can be reached without a proxy"
        )


def _is_exempt(url: httpx.URL, no_proxy: str) -> bool:
    """Return whether no_proxy names the URL's host, its domain, or its network, as 192.168.0.0/16 does."""
    entries = re.findall(r"[^,\s]+", no_proxy.lower())
    return any(_matches(entry.rpartition("://")[2], url) for entry in entries)


def _matches(entry: str, url: httpx.URL) -> bool:
    if entry == "*":
        return True
    try:
        return ipaddress.ip_address(url.host) in ipaddress.ip_network(entry.strip("[]"), strict=False)
    except ValueError:
        domain = entry.lstrip("*.")
    port = url.port or (443 if url.scheme == "https" else 80)
    return any(f".{name}".endswith(f".{domain}") for name in (url.host, f"{url.host}:{port}"))
