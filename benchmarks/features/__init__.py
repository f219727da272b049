"""Times each feature through each interface that users call, beside what they would use instead.

catalogue.py  the rows; start reading here
programs.py   writes a program from the work of its calls and the way in which it makes them
left_run.py   the program of the rows for `pymw collect`
"""
