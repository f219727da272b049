"""Layers: archives with a Python or with packages, which a computer unpacks once for all tasks.

    master       listing.py     the signed code bundle lists the layers of each platform
    supervisor   choice.py      finds those that the server has sent
                 folders.py     tells whether they are unpacked and unchanged
    a process    unpacking.py   if not: verifies, unpacks and compiles them (conda's with relocation.py)
    task         importing.py   imports from them

Only Python 3.8 and later use layers.
"""
