/* Where the evaluation loop may leave the C stack. Only Python/ceval.c includes this file; see suspend.h. */
#include "guest/equivalents.h"
#include "guest/suspend.h"

/* The last argument of _PyEval_EvalFrameDefault when a suspended program resumes; otherwise it is 0 or 1. */
#define RESUME_SUSPENDED 2

volatile int pymw_stop;

static struct {
    int is_starting;                         /* the next loop to be entered is the outermost one */
    int is_suspended;
    const _PyInterpreterFrame *outermost;    /* the entry frame of the outermost loop: a variable on its C stack */
    _PyInterpreterFrame *bottom, *top;       /* the program's frames */
} program;

/* Whether nothing but this evaluation loop is on the C stack. */
#define IS_OUTERMOST() (program.outermost == &entry_frame)

/* At the start of an instruction that has changed nothing yet: return to the host if it asked for that, and nothing
   but this loop is on the C stack. When the program resumes, the same instruction is run again. */
#define SAFE_POINT(INSTRUCTION)                                                          \
    if (pymw_stop && IS_OUTERMOST()) {                                                   \
        frame->instr_ptr = (INSTRUCTION);                                                \
        for (unsigned argument = oparg; argument > 255; argument >>= 8) {                \
            frame->instr_ptr--; /* to the first EXTENDED_ARG, which holds its high bits */ \
        }                                                                                \
        _PyFrame_SetStackPointer(frame, stack_pointer);                                  \
        program.top = frame;                                                             \
        program.is_suspended = 1;                                                        \
        pymw_stop = 0;                                                                   \
        tstate->current_frame = entry_frame.previous;                                    \
        tstate->c_recursion_remaining += PY_EVAL_C_STACK_UNITS;                          \
        return NULL;                                                                     \
    }

/* Note that the outermost loop has returned: what Python still runs, such as functions of atexit, has C code below. */
static PyObject *returned(PyObject *result) {
    program.outermost = NULL;
    return result;
}

PyObject *pymw_run(PyObject *code, PyObject *globals) {
    program.is_starting = 1;
    return returned(PyEval_EvalCode(code, globals, globals));
}

PyObject *pymw_resume(void) {
    program.is_suspended = 0;
    return returned(_PyEval_EvalFrameDefault(_PyThreadState_GET(), program.bottom, RESUME_SUSPENDED));
}

int pymw_is_suspended(void) { return program.is_suspended; }

/* --- Calls that would otherwise go through C (see equivalents.h) --- */

/* Do not count a frame of an equivalent for the recursion limit: a C function has none. clear_thread_frame reverses it. */
static void forget_frame(PyThreadState *tstate, PyObject *function) {
    if (((PyCodeObject *)PyFunction_GET_CODE(function))->co_flags & PYMW_HIDDEN) {
        tstate->py_recursion_remaining++;
    }
}

/* Call a Python function in this loop, with arguments that it takes over, after the stack was shrunk. It returns to the
   instruction OFFSET units after this one. */
#define CALL_HERE(FUNCTION, ARGUMENTS, COUNT, OFFSET)                                                    \
    do {                                                                                                 \
        PyFunctionObject *called = (PyFunctionObject *)Py_NewRef(FUNCTION);                              \
        forget_frame(tstate, (PyObject *)called);                                                        \
        _PyInterpreterFrame *called_frame =                                                              \
            _PyEvalFramePushAndInit(tstate, called, NULL, ARGUMENTS, COUNT, NULL);                       \
        if (called_frame == NULL) {                                                                      \
            goto error;                                                                                  \
        }                                                                                                \
        frame->return_offset = (uint16_t)(OFFSET);                                                       \
        DISPATCH_INLINED(called_frame);                                                                  \
    } while (0)

/* If Python code makes the items of the iterable on top of the stack, replace it by a list of them (of the first MOST,
   or of all if that is -1), and run the instruction again. */
#define LIST_FIRST(MOST)                                                                                 \
    if (IS_OUTERMOST() && oparg <= 255) {                                                                \
        PyObject *lister = pymw_equivalent_list(stack_pointer[-1]);                                      \
        PyObject *most = lister == NULL ? NULL : PyLong_FromLong(MOST);                                  \
        if (most != NULL) {                                                                              \
            PyObject *arguments[] = {stack_pointer[-1], most};                                           \
            STACK_SHRINK(1);                                                                             \
            CALL_HERE(lister, arguments, 2, 0);                                                          \
        }                                                                                                \
    }

/* In CALL and CALL_KW, let an equivalent be called if there is one. `args` has a free place, or the callable, before it. */
#define CALL_EQUIVALENT(COUNT, KEYWORDS)                                                          \
    if (IS_OUTERMOST() && Py_TYPE(callable) == &PyMethod_Type) { /* the __exit__ of a with statement */ \
        PyObject *method = callable;                                                              \
        *--args = Py_NewRef(PyMethod_GET_SELF(method));                                           \
        COUNT++;                                                                                  \
        callable = Py_NewRef(PyMethod_GET_FUNCTION(method));                                      \
        Py_DECREF(method);                                                                        \
    }                                                                                             \
    if (IS_OUTERMOST() && Py_TYPE(callable) != &PyFunction_Type) {                                \
        int takes_callable;                                                                       \
        PyObject *equivalent = pymw_equivalent(callable, args, COUNT, KEYWORDS, &takes_callable); \
        if (equivalent != NULL) {                                                                 \
            if (takes_callable) {                                                                 \
                *--args = callable;                                                               \
                COUNT++;                                                                          \
            } else {                                                                              \
                Py_DECREF(callable);                                                              \
            }                                                                                     \
            callable = Py_NewRef(equivalent);                                                     \
            forget_frame(tstate, callable);                                                       \
        }                                                                                         \
    }

/* Create an instance, and push the frame of its __init__ above one that returns the instance, as
   CALL_ALLOC_AND_ENTER_INIT does. Takes over the arguments; args[-1] must be free. Returns NULL if it fails. */
static _PyInterpreterFrame *push_init(PyThreadState *tstate, PyObject *type, PyFunctionObject *init, PyObject **args,
                                      Py_ssize_t count, PyObject *keywords) {
    PyCodeObject *code = (PyCodeObject *)&_Py_InitCleanup;
    PyObject *self = PyBaseObject_Type.tp_new((PyTypeObject *)type, (PyObject *)&_Py_SINGLETON(tuple_empty), NULL);
    _PyInterpreterFrame *shim = self == NULL ? NULL : _PyThreadState_PushFrame(tstate, code->co_framesize);
    if (shim == NULL) {
        Py_XDECREF(self);
        for (Py_ssize_t i = 0; i < count + (keywords ? PyTuple_GET_SIZE(keywords) : 0); i++) {
            Py_DECREF(args[i]);
        }
        return NULL;
    }
    *shim = (_PyInterpreterFrame){
        .f_executable = (PyObject *)code,
        .f_funcobj = Py_None,
        .instr_ptr = _PyCode_CODE(code),
        .stacktop = code->co_nlocalsplus + 1,
        .owner = FRAME_OWNED_BY_THREAD,
        .localsplus = {self},
    };
    args[-1] = Py_NewRef(self);
    _PyInterpreterFrame *frame = _PyEvalFramePushAndInit(tstate, (PyFunctionObject *)Py_NewRef(init), NULL, args - 1,
                                                         count + 1, keywords);
    if (frame == NULL) {
        Py_DECREF(self);
        _PyThreadState_PopFrame(tstate, shim);
        return NULL;
    }
    frame->previous = shim;
    return frame;
}

/* Go on in the frame that push_init has returned, after the caller's stack was shrunk. */
#define ENTER_INIT(FRAME, LENGTH)                       \
    if ((FRAME) == NULL) {                              \
        goto error;                                     \
    }                                                   \
    frame->return_offset = (uint16_t)(LENGTH);          \
    _PyFrame_SetStackPointer(frame, stack_pointer);     \
    (FRAME)->previous->previous = frame;                \
    frame = tstate->current_frame = (FRAME);            \
    tstate->py_recursion_remaining--;                   \
    goto start_frame;

/* In CALL and CALL_KW, let a class's __init__ run in this loop. ITEMS: of the stack, to remove. */
#define CALL_INIT(COUNT, KEYWORDS, ITEMS, LENGTH)                                                      \
    PyFunctionObject *init = IS_OUTERMOST() ? pymw_python_init(callable) : NULL;                       \
    if (init != NULL) {                                                                                \
        _PyInterpreterFrame *init_frame = push_init(tstate, callable, init, args, COUNT, KEYWORDS);    \
        Py_DECREF(callable);                                                                           \
        Py_XDECREF(KEYWORDS);                                                                          \
        STACK_SHRINK(ITEMS);                                                                           \
        ENTER_INIT(init_frame, LENGTH)                                                                 \
    }

/* push_init for CALL_FUNCTION_EX. Takes over type, arguments and keywords (a dictionary, or NULL). */
static _PyInterpreterFrame *push_init_ex(PyThreadState *tstate, PyObject *type, PyFunctionObject *init,
                                         PyObject *arguments, PyObject *keywords) {
    _PyInterpreterFrame *frame = NULL;
    PyObject *names = NULL, *values = keywords != NULL ? Py_NewRef(keywords) : PyDict_New();
    PyObject *const *args = values == NULL ? NULL : _PyStack_UnpackDict(tstate, _PyTuple_ITEMS(arguments),
                                                                        PyTuple_GET_SIZE(arguments), values, &names);
    if (args != NULL) { /* it has a free place before it */
        frame = push_init(tstate, type, init, (PyObject **)args, PyTuple_GET_SIZE(arguments), names);
        _PyStack_UnpackDict_FreeNoDecRef(args, names);
    }
    Py_XDECREF(values);
    Py_DECREF(type);
    Py_DECREF(arguments);
    Py_XDECREF(keywords);
    return frame;
}

/* Let a tuple (taken over) begin with one more item (taken over). */
static PyObject *prepended(PyObject *item, PyObject *tuple) {
    Py_ssize_t size = PyTuple_GET_SIZE(tuple);
    PyObject *result = PyTuple_New(size + 1);
    if (result != NULL) {
        PyTuple_SET_ITEM(result, 0, Py_NewRef(item));
        for (Py_ssize_t i = 0; i < size; i++) {
            PyTuple_SET_ITEM(result, i + 1, Py_NewRef(PyTuple_GET_ITEM(tuple, i)));
        }
    }
    Py_DECREF(item);
    Py_DECREF(tuple);
    return result;
}

/* In CALL_FUNCTION_EX, replace a bound method by its function, and a callable by its equivalent. Both references are
   taken over and replaced; the tuple becomes NULL if memory runs out. */
static void replace_callable(PyThreadState *tstate, PyObject **callable, PyObject **arguments, PyObject *keywords) {
    if (Py_IS_TYPE(*callable, &PyMethod_Type)) {
        PyObject *method = *callable;
        *callable = Py_NewRef(PyMethod_GET_FUNCTION(method));
        *arguments = prepended(Py_NewRef(PyMethod_GET_SELF(method)), *arguments);
        Py_DECREF(method);
    }
    if (*arguments == NULL || Py_IS_TYPE(*callable, &PyFunction_Type)) {
        return;
    }
    int takes_callable;
    PyObject *equivalent = pymw_equivalent(*callable, _PyTuple_ITEMS(*arguments), PyTuple_GET_SIZE(*arguments), keywords,
                                           &takes_callable);
    if (equivalent != NULL) {
        if (takes_callable) {
            *arguments = prepended(*callable, *arguments);
        } else {
            Py_DECREF(*callable);
        }
        *callable = Py_NewRef(equivalent);
        forget_frame(tstate, equivalent);
    }
}

/* Push the frame of the function that imports a module that is not loaded. Returns NULL if C shall import it, or with an
   exception. */
static _PyInterpreterFrame *push_import(PyThreadState *tstate, _PyInterpreterFrame *frame, PyObject *name,
                                        PyObject *fromlist, PyObject *level) {
    PyObject *builtins = frame->f_builtins;
    PyObject *builtin = PyDict_CheckExact(builtins) ? PyDict_GetItemWithError(builtins, &_Py_ID(__import__)) : NULL;
    if (builtin == NULL || !_PyImport_IsDefaultImportFunc(tstate->interp, builtin)) {
        return NULL;
    }
    PyObject *function = pymw_equivalent_import(name, level);
    if (function == NULL) {
        return NULL;
    }
    PyObject *locals = frame->f_locals == NULL ? Py_None : frame->f_locals;
    PyObject *args[] = {Py_NewRef(name), Py_NewRef(frame->f_globals), Py_NewRef(locals),
                        Py_NewRef(fromlist), Py_NewRef(level)};
    forget_frame(tstate, function);
    return _PyEvalFramePushAndInit(tstate, (PyFunctionObject *)Py_NewRef(function), NULL, args, 5, NULL);
}
