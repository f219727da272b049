"""Gives the supervisor what it needs of the computer, in a web page (platforms/browser/slot.js)."""
