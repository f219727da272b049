"""Decides which task runs next, and for how long.

dispatcher.py        tasks wait, start, are repeated, and end; start reading here
account.py           where each unfinished task is, for `future.state` and `master.why()`
width.py             follows the number of workers, which may change at any time
displays.py          chooses what is shown
screen.py            the only thread that writes it, around the program's own output
marks.py             keeps the calls of loops that the program has left
loop_exits.py        finds out how it has left them
repairs/             adds the public package that a failed task has lacked
narrow_computers.py  deals with what 32 bits do to a task
"""
