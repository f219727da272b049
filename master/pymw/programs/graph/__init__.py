"""Rule 1: a function, its arguments and the variables that they reach keep their identity, as in one pickle.

    SCALE = 1
    def grow(x):
        return x * SCALE
    SCALE = 2
    master.submit(grow, 10)  # must return 20, although the worker never ran these lines

The way of SCALE to the task:

1. traversal.py starts at `grow`, and learns from its bytecode that it reads the global SCALE (names.py).
   It pickles each variable that it finds (variables.py), and continues with the functions, classes and
   modules in that pickle. The visit_*.py have its steps. The result is a Snapshot (snapshot.py).
2. groups.py pickles those variables together that share an object, so that they still share it in the task.
3. program.py writes the pickle that workers get: the functions and classes without their variables
   (definition_pickler.py), and the groups. differences.py warns of what will differ in the task.
   Strangers get only the variables that the code names (withheld.py), and no more of a table than its slice
   (slices.py).
4. In the worker, pymw_worker/task_process/program_state.py assigns the variables and calls the function.
5. If the program then says `SCALE = 3`, the next `submit` finds that the snapshot is out of date
   (changes/watch.py), and all of this happens again.

Words that all these modules use:

* *The program* is the user's. The class Program is the part of it that one function's tasks get.
* A *variable* is a global, but also an attribute of a class or function, a default, or a closure's cell.
* A module is sent *by value* if a worker cannot import it, as __main__. The worker gets only those of its
  functions, classes and globals that the task reaches.
* The program's other modules are *imported*: the worker imports their source, and then overwrites their
  variables with the program's values.
* A *definition* is a function or class of the program that has a qualified name (definitions.py). A worker
  has one of each, and pickles refer to it by that name. Lambdas and closures are copied like data.
"""
