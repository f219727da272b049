"""The files of tasks: which ones leave this computer, and which ones come back.

    MASK = "mask.png"
    def measure(path):
        save(Path("areas", Path(path).stem), area(imread(path), imread(MASK)))
    master.map(measure, glob("photos/*.jpg"))       # with files=True

The function reads mask.png, which goes into its code bundle. Each call reads one photo, which goes with that
call's job, and names a place in `areas` for its output. Six rules hold:

1. A string counts only where the code uses it as a path. Keys, subscripts, labels and comparisons don't. A
   pattern is matched whole, and only in the folder to which it is applied. Settings are read with their
   format's parser. Whether a folder is PyMW's own is never guessed from a name.
   Doubt sends less, and whatever depends on a condition that was not evaluated is a guess.
2. The user sees everything before it leaves: a list has each file with its reason. A file that tasks may not
   need is a *guess*, and leaves only after the user's yes. `.pymwignore` keeps files here.
3. There is one gate for every byte, whatever its size and however it was named. PyMW's own keys never pass
   it. Other secrets pass only if `files=` names that very file.
4. What a task was told is checked against this computer, and a difference is a warning. A volunteer learns
   nothing by that, and causes nothing to be sent. Formats that span files arrive whole, or with a warning.
5. With `files=True`, outputs come back to the places that the call or the function names by rule 1, except
   code and anything else that a tool would run. A warning names whatever else a task has created or changed.
   Outside of the program's folder, only what `files=` and `outputs=` list is read or written.
6. A file is replaced only by a task that succeeded, and that either had its contents or wrote it anew.
   Otherwise both versions are kept.

Sending; start reading at named_files.py, which does these steps for each task with `files=True`:

uses/             rule 1: reads the source, to learn which paths a call reads and writes; frozen
alike_calls.py    reads a function only once if its arguments choose no path
used_paths.py     rules 1 and 5: turns these into inputs and the places of outputs
search.py         rule 1: the files that a task's paths name
companions.py     rules 1 and 4: the files that libraries read together with these
settings.py       rule 1: the texts in a file of settings that may be paths
strings.py        the strings that a value holds
publishing.py     rules 2 and 3; the gate itself is pymw_packager.private_files, because layers need it too
public_list.py    rule 2: the file with the whole list
guesses.py        rule 2: the question at a terminal or in a notebook
answers.py        waits for the answer
package_data.py   the data files of own packages that no code names
module_listings.py the code that lists such a package only to find its modules
originals.py      notices changes of the files that tasks read in place
parcels.py        how the files of a call travel
data_files.py     how those of a function do; programs/ builds on it
sent_links.py     which of them are links to each other
spool.py          keeps them out of memory if they are many
file_names.py     the names that files have in a task; tasks/ builds on it
listed_patterns.py the files that a pattern in `files=` matches; tasks/ builds on it, too
absolute_paths.py which absolute paths a task gets translated, and what its results get back
task_folder.py    lets a task find its files by the program's paths

returning/ has rules 4 to 6.
"""
