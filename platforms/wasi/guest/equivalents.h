/* Python functions that the outermost evaluation loop calls instead of C functions that would call back into Python.

   `sum(f(x) for x in data)` may be a task's whole work. As long as C code waits for it, the program cannot be suspended;
   so equivalents.py has the same function in Python, whose frames need no C stack. Nested loops call the C function:
   it is faster, and C code waits below them anyway. The results are the same. */
#ifndef PYMW_EQUIVALENTS_H
#define PYMW_EQUIVALENTS_H

#include "Python.h"

/* Load the module pymw_equivalents, which fills the table. Returns -1 with an exception if it fails. */
int pymw_load_equivalents(void);

/* Return the equivalent (borrowed) for one call if the C function would call Python code, else NULL.

   keywords: a tuple of names, whose values follow the `count` positional arguments; a dictionary; or NULL.
   takes_callable: set to 1 if the equivalent takes the callable as its first argument, before the others. */
PyObject *pymw_equivalent(PyObject *callable, PyObject *const *arguments, Py_ssize_t count, PyObject *keywords,
                          int *takes_callable);

/* Return whether some calls of it have an equivalent. Such calls are not specialized. */
int pymw_has_equivalent(PyObject *callable);

/* Return a generator that gives the same items as a map, filter, enumerate or zip that calls Python code, else NULL. */
PyObject *pymw_equivalent_iterator(PyObject *iterable);

/* Return the function (borrowed) that imports a module that is not loaded yet, else NULL. */
PyObject *pymw_equivalent_import(PyObject *name, PyObject *level);

/* Return the function (borrowed) that makes a list of (ITERABLE, MOST) if Python code makes its items, else NULL. */
PyObject *pymw_equivalent_list(PyObject *iterable);

/* Return a method (borrowed) of the object's class if that is a Python function, else NULL. */
PyObject *pymw_python_method(PyObject *object, PyObject *name);

/* Return the function (borrowed) that computes an attribute, of a property or of a descriptor like
   functools.cached_property, else NULL. descriptor: set to that descriptor (borrowed), or to NULL for a property. */
PyObject *pymw_python_getter(PyObject *owner, PyObject *name, PyObject **descriptor);

/* Return the class's __init__ (borrowed) if that is a Python function and object.__new__ creates the instance. */
PyFunctionObject *pymw_python_init(PyObject *callable);

#endif
