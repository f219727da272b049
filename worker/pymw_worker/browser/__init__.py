"""Gives the supervisor what it needs of the computer, in a web page (docs/owners/browser.md)."""
