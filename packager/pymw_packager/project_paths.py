"""The names in an embedded project's folder that both its server and other parts of PyMW need.

pymw_server/embedded/layout.py describes the whole folder, but the packager and programs may not import it.
"""

SETTINGS = "pymw_project.toml"  # it makes a folder a project
DATABASE = "project.sqlite"
APPS = "apps"
DOWNLOAD = "download"
KEYS = "keys"
TASK_KEY = "task.pem"  # in KEYS, like the next
PUBLIC_TASK_KEY = "task.pub"
