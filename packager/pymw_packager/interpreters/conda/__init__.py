"""Takes Pythons from conda-forge, on any system and for any other.

pins.txt   the files of each Python, with their hashes; scripts/pin_pythons.py writes it
targets    the platforms that have such Pythons
channel    fetches these files from the channel, or from the user's mirror of it
condarc    reads the settings of conda and mamba, which name that mirror
unpinned   chooses the files of a newer Python, if the user allows that
parts      cuts out of them what a runtime needs
assembly   builds a runtime for volunteers from these parts
"""
