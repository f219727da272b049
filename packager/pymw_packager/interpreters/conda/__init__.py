"""Takes Pythons from conda-forge, on any system and for any other.

pins.txt   the files of each Python, with their hashes; `update` writes it
channel    fetches these files from the channel, or from the user's mirror of it
parts      cuts out of them what a runtime needs
assembly   builds a runtime for volunteers from these parts
"""
