import os

API_TOKEN = os.environ.get("SERVICE_TOKEN", "")
HEADERS = ["Bearer " + API_TOKEN]
KEYBOARD = "us"


def look():
    return API_TOKEN, HEADERS, KEYBOARD
