"""Finds the proxy through which the client reaches the project, so that a stay never goes around it.

The client has three sources, in this order: its own settings, a proxy that Windows has detected, and the
environment variables that libcurl reads (client/http_curl.cpp). The worker has inherited those variables.
libcurl obeys the variable no_proxy whichever source has named the proxy.
"""

import os
import re

from pymw_worker.stay.client_fields import Forbidden, field, number

_IN_USE = ("<use_http_proxy/>", "<use_socks_proxy/>", "<autodetect_server_name>")
_IN_VARIABLE = re.compile("(?:http://)?([A-Za-z0-9._-]+)(?::([0-9]{1,5}))?/?\\Z", re.IGNORECASE)
_USUAL_PORT = 1080  # libcurl's, for a variable that names none


def of_client(settings, project, variables):
    """Return the name and port of the client's HTTP proxy for a project, or None. Raises Forbidden.

    Args:
        settings: the text of init_data.xml after the computer's description.
        project: the ProjectUrl.
        variables: the environment.
    """
    if _is_exempt(project.host, _first(variables, ["no_proxy", "NO_PROXY"])):
        return None
    element = _element(settings)
    exempt = [entry.strip().split("://")[-1] for entry in field(element, "no_proxy").split(",")]
    if project.host in [re.split("[:/]", entry)[0] for entry in exempt]:
        return None
    if not [tag for tag in _IN_USE if tag in element]:  # older clients write the element even so
        return _of_variables(project, variables)
    if "<use_http_proxy/>" not in element:
        raise Forbidden("the client uses a proxy that is not for HTTP")
    if "<use_http_auth/>" in element:  # only the client knows how to send the password safely
        raise Forbidden("the client's proxy needs a password")
    return field(element, "http_server_name").split("://")[-1], int(number(element, "http_server_port"))


def is_detected(project):
    """Return whether Windows has a proxy for this network, which the client uses without telling its tasks.

    It may ask the network, and so take seconds.
    """
    if os.name != "nt" or project.host in ("localhost", "127.0.0.1", "::1"):  # no proxy could reach those
        return False
    from pymw_worker.windows import auto_proxy

    return auto_proxy.exists(project.url)


def _element(settings):
    """Return the client's own element about proxies; "" if it has written none."""
    if not settings.lstrip().startswith("<proxy_info>"):  # a later one is a server's text
        return ""
    return settings.partition("</proxy_info>")[0]


def _of_variables(project, variables):
    """Return the name and port of the proxy that libcurl takes from the environment. Raises Forbidden."""
    if project.scheme == "https":
        names = ["https_proxy", "HTTPS_PROXY"]
    else:
        names = ["http_proxy"]  # libcurl ignores the name in capitals; the client reads that one itself
    value = _first(variables, names + ["all_proxy", "ALL_PROXY"])
    if not value:
        return None
    if "@" in value:
        raise Forbidden("the client's proxy needs a password")
    proxy = _IN_VARIABLE.match(value)
    if not proxy:
        raise Forbidden("the client uses a proxy that is not for HTTP")
    return proxy.group(1), int(proxy.group(2) or _USUAL_PORT)


def _first(variables, names):
    """Return the value of the first of these variables that has one; "" if none has."""
    for name in names:
        if variables.get(name):
            return variables[name].strip()
    return ""


def _is_exempt(host, no_proxy):
    """Return whether every version of libcurl contacts this host directly. In doubt, the proxy is used."""
    if no_proxy == "*":
        return True
    is_address = bool(re.match("[0-9.]+\\Z", host))
    for entry in re.split("[,\\s]+", no_proxy.lower()):
        domain = entry.strip(".")
        if domain and (host == domain or (host.endswith("." + domain) and not is_address)):
            return True
    return False
