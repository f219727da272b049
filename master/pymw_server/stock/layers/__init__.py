"""Layers on a stock server: an application for each platform, and the choice among them for each job."""
