/* Lets a program leave the C stack in the middle of its work, and continue later, maybe on another computer.

   A call from Python to Python takes no C stack, so while nothing but the outermost evaluation loop runs, all of the
   program is in linear memory. There the loop can return to the host, and be entered again with the same frames. */
#ifndef PYMW_SUSPEND_H
#define PYMW_SUSPEND_H

#include "Python.h"

/* The host writes 1 here when it wants the program to stop. The evaluation loop looks at each jump back and each call. */
extern volatile int pymw_stop;

/* Runs a module's code as the program: its loop is the outermost one. Returns NULL without an exception when the
   program was suspended (pymw_is_suspended), else as PyEval_EvalCode does. */
PyObject *pymw_run(PyObject *code, PyObject *globals);

/* Resumes the program that was suspended; returns as pymw_run does. */
PyObject *pymw_resume(void);

int pymw_is_suspended(void);

#endif
