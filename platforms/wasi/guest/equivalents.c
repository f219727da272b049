/* See equivalents.h. Here is which calls have an equivalent, and the module _pymw: what the equivalents need of C. */
#include "Python.h"
#include "pycore_call.h"
#include "pycore_code.h"
#include "pycore_descrobject.h"
#include "pycore_dict.h"
#include "pycore_function.h"
#include "pycore_interp.h"
#include "pycore_long.h"
#include "pycore_object.h"
#include "pycore_pystate.h"
#include "pycore_pythonrun.h"
#include "guest/equivalents.h"
#include "guest/total.h"

extern void remove_importlib_frames(PyThreadState *thread); /* Python/import.c */

#define SLOTS 128 /* several times as many as there are entries */

#define EXEC (-1) /* instead of the number of the argument that is iterated over */

typedef struct {
    PyObject *callable; /* a function, a method's descriptor or a type; or a type whose instances are called */
    PyObject *function;
    int is_type_of_callable;
    int iterable; /* the number of the argument that is iterated over */
    int most;     /* how many positional arguments there may be */
    int is_for_generators;
} Equivalent;

static Equivalent table[SLOTS];
static PyObject *iterators; /* by type: the generator function */
static PyObject *import_function, *list_function;

static Equivalent *find(PyObject *callable) {
    size_t slot = ((uintptr_t)callable >> 4) % SLOTS;
    while (table[slot].callable != NULL && table[slot].callable != callable) {
        slot = (slot + 1) % SLOTS;
    }
    return &table[slot];
}

/* Return whether a class of the program has this method. */
static int has_python_method(PyTypeObject *type, PyObject *name) {
    PyObject *method = type->tp_flags & Py_TPFLAGS_HEAPTYPE ? _PyType_Lookup(type, name) : NULL;
    return method != NULL && PyFunction_Check(method);
}

/* Return whether calling it runs Python code. */
static int is_python(PyObject *callable) {
    if (PyMethod_Check(callable)) {
        callable = PyMethod_GET_FUNCTION(callable);
    }
    if (PyType_Check(callable)) {
        return has_python_method((PyTypeObject *)callable, &_Py_ID(__init__));
    }
    return PyFunction_Check(callable) || find((PyObject *)Py_TYPE(callable))->is_type_of_callable ||
           has_python_method(Py_TYPE(callable), &_Py_ID(__call__));
}

typedef struct {
    PyTypeObject *type; /* of the iterator that refers to the visited objects */
    int depth;
} Referrer;

static int iterates_in_python(PyObject *iterable, int depth);

/* Called with each object that an iterator refers to: the iterators and functions behind it. */
static int visit(PyObject *object, void *data) {
    Referrer *referrer = data;
    if (PyTuple_CheckExact(object)) {
        return Py_TYPE(object)->tp_traverse(object, visit, data);
    }
    return object != (PyObject *)referrer->type &&
           (is_python(object) || (PyIter_Check(object) && iterates_in_python(object, referrer->depth + 1)));
}

/* Return whether Python code makes the items: a generator, an instance of a class of the program, or a map, a filter,
   one of itertools or the like that calls or contains such. */
static int iterates_in_python(PyObject *iterable, int depth) {
    PyTypeObject *type = Py_TYPE(iterable);
    if (type == &PyGen_Type) {
        return 1;
    }
    if (type == &PyList_Type || type == &PyTuple_Type || type == &PyDict_Type || type == &PyUnicode_Type ||
        type == &PyRange_Type || type == &PyListIter_Type || (type == &PyTupleIter_Type && depth == 0) || depth > 8) {
        return 0;
    }
    Referrer referrer = {type, depth};
    return has_python_method(type, &_Py_ID(__iter__)) ||
           (PyIter_Check(iterable) && type->tp_traverse != NULL && type->tp_traverse(iterable, visit, &referrer));
}

/* Return the value (borrowed) of the keyword argument `key`, or NULL. */
static PyObject *key_of(PyObject *const *values, PyObject *keywords) {
    if (keywords != NULL && PyTuple_Check(keywords)) {
        for (Py_ssize_t i = 0; i < PyTuple_GET_SIZE(keywords); i++) {
            if (PyUnicode_EqualToUTF8(PyTuple_GET_ITEM(keywords, i), "key")) {
                return values[i];
            }
        }
        return NULL;
    }
    return keywords == NULL ? NULL : PyDict_GetItemString(keywords, "key");
}

static int takes_keywords(PyObject *function) {
    PyCodeObject *code = (PyCodeObject *)PyFunction_GET_CODE(function);
    return code->co_kwonlyargcount > 0 || code->co_argcount > code->co_posonlyargcount ||
           (code->co_flags & CO_VARKEYWORDS) != 0;
}

/* Return whether exec() will run code whose local names are its global ones, as a module's are. */
static int runs_whole_module(PyObject *const *arguments, Py_ssize_t count, PyObject *keywords) {
    if (count < 1 || keywords != NULL || (PyCode_Check(arguments[0]) && PyCode_GetNumFree((PyCodeObject *)arguments[0]))) {
        return 0;
    }
    if (count == 1 || arguments[1] == Py_None) {
        _PyInterpreterFrame *frame = _PyThreadState_GET()->current_frame;
        return count < 3 && frame->f_locals == frame->f_globals && !_PyFrame_HasHiddenLocals(frame);
    }
    return PyDict_CheckExact(arguments[1]) &&
           (count == 2 || (count == 3 && (arguments[2] == Py_None || arguments[2] == arguments[1])));
}

PyObject *pymw_equivalent(PyObject *callable, PyObject *const *arguments, Py_ssize_t count, PyObject *keywords,
                          int *takes_callable) {
    PyTypeObject *type = Py_TYPE(callable);
    *takes_callable = 0;
    if (keywords != NULL && PyDict_Check(keywords) && PyDict_GET_SIZE(keywords) == 0) {
        keywords = NULL;
    }
    if (type == &PyCFunction_Type || type == &PyMethodDescr_Type || type == &PyType_Type) {
        Equivalent *found = find(callable);
        if (found->callable == NULL || found->is_type_of_callable || count > found->most) {
            return NULL;
        }
        if (found->iterable == EXEC) {
            return runs_whole_module(arguments, count, keywords) ? found->function : NULL;
        }
        if (count <= found->iterable || (keywords != NULL && !takes_keywords(found->function))) {
            return NULL;
        }
        PyObject *iterable = arguments[found->iterable], *key = key_of(arguments + count, keywords);
        if ((callable == (PyObject *)&PyDict_Type && !PyIter_Check(iterable)) || /* it may be a mapping */
            (found->is_for_generators && !PyGen_CheckExact(iterable))) {
            return NULL;
        }
        /* What comes before the iterable is a function, or the string of a join. */
        PyObject *called = found->iterable > 0 ? arguments[0] : key;
        return (called != NULL && is_python(called)) || iterates_in_python(iterable, 0) ? found->function : NULL;
    }
    *takes_callable = 1;
    Equivalent *found = find((PyObject *)type);
    if (found->callable != NULL) {
        return found->is_type_of_callable ? found->function : NULL;
    }
    if (type->tp_flags & Py_TPFLAGS_HEAPTYPE && !PyType_Check(callable)) {
        PyObject *call = _PyType_Lookup(type, &_Py_ID(__call__));
        return call != NULL && Py_IS_TYPE(call, &PyFunction_Type) ? call : NULL;
    }
    return NULL;
}

int pymw_has_equivalent(PyObject *callable) {
    Equivalent *found = find(callable);
    return found->callable != NULL && !found->is_type_of_callable;
}

PyObject *pymw_equivalent_iterator(PyObject *iterable) {
    PyTypeObject *type = Py_TYPE(iterable);
    if (iterators == NULL || (type != &PyMap_Type && type != &PyFilter_Type && type != &PyEnum_Type)) {
        return NULL;
    }
    /* An enumerate keeps the next number, so no other code may use it later. */
    if ((type == &PyEnum_Type && Py_REFCNT(iterable) > 1) || !iterates_in_python(iterable, 0)) {
        return NULL;
    }
    PyObject *function = PyDict_GetItem(iterators, (PyObject *)type);
    return function == NULL ? NULL : PyObject_CallOneArg(function, iterable);
}

PyObject *pymw_equivalent_list(PyObject *iterable) {
    return iterates_in_python(iterable, 0) ? list_function : NULL;
}

PyObject *pymw_python_method(PyObject *object, PyObject *name) {
    PyTypeObject *type = Py_TYPE(object);
    PyObject *method = type->tp_flags & Py_TPFLAGS_HEAPTYPE ? _PyType_Lookup(type, name) : NULL;
    return method != NULL && Py_IS_TYPE(method, &PyFunction_Type) ? method : NULL;
}

/* Return whether an instance itself has an attribute. */
static int has_attribute(PyObject *instance, PyObject *name) {
    PyObject *value = NULL;
    if (!(Py_TYPE(instance)->tp_flags & Py_TPFLAGS_MANAGED_DICT)) {
        return 1; /* perhaps */
    }
    if (Py_TYPE(instance)->tp_flags & Py_TPFLAGS_INLINE_VALUES &&
        _PyObject_TryGetInstanceAttribute(instance, name, &value)) {
        Py_XDECREF(value);
        return value != NULL;
    }
    PyDictObject *attributes = _PyObject_GetManagedDict(instance);
    /* Keys other than strings may run Python code, which may do anything to the class. */
    return attributes != NULL && (!DK_IS_UNICODE(attributes->ma_keys) || PyDict_Contains((PyObject *)attributes, name) != 0);
}

PyObject *pymw_python_getter(PyObject *owner, PyObject *name, PyObject **descriptor) {
    PyTypeObject *type = Py_TYPE(owner);
    PyObject *found = type->tp_flags & Py_TPFLAGS_HEAPTYPE && type->tp_getattro == PyObject_GenericGetAttr
                          ? _PyType_Lookup(type, name)
                          : NULL;
    if (found == NULL) {
        return NULL;
    }
    if (Py_IS_TYPE(found, &PyProperty_Type)) {
        PyObject *getter = ((_PyPropertyObject *)found)->prop_get;
        *descriptor = NULL;
        return getter != NULL && Py_IS_TYPE(getter, &PyFunction_Type) ? getter : NULL;
    }
    *descriptor = found;
    PyObject *getter = pymw_python_method(found, &_Py_ID(__get__));
    return getter != NULL && (Py_TYPE(found)->tp_descr_set != NULL || !has_attribute(owner, name)) ? getter : NULL;
}

PyObject *pymw_equivalent_import(PyObject *name, PyObject *level) {
    if (import_function == NULL) {
        return NULL;
    }
    if (level != _PyLong_GetZero()) {
        return import_function;
    }
    PyObject *module = PyImport_GetModule(name);
    Py_XDECREF(module);
    return module == NULL && !PyErr_Occurred() ? import_function : NULL;
}

PyFunctionObject *pymw_python_init(PyObject *callable) {
    PyTypeObject *type = (PyTypeObject *)callable;
    if (!PyType_Check(callable) || Py_TYPE(callable)->tp_call != PyType_Type.tp_call || type->tp_vectorcall != NULL ||
        type->tp_new != PyBaseObject_Type.tp_new) {
        return NULL;
    }
    PyObject *init = _PyType_Lookup(type, &_Py_ID(__init__));
    return init != NULL && Py_IS_TYPE(init, &PyFunction_Type) ? (PyFunctionObject *)init : NULL;
}

/* --- the module _pymw --- */

/* Hide a function's frames, like C's, from tracebacks, sys._getframe and debuggers. */
static void hide(PyObject *function) {
    PyCodeObject *code = (PyCodeObject *)PyFunction_GET_CODE(function);
    code->co_flags |= PYMW_HIDDEN;
    code->_co_firsttraceable = (int)Py_SIZE(code);
}

static PyObject *put(Equivalent new) {
    hide(new.function);
    Py_INCREF(new.callable);
    Py_INCREF(new.function);
    *find(new.callable) = new;
    Py_RETURN_NONE;
}

static PyObject *replace(PyObject *self, PyObject *arguments) {
    Equivalent new = {0};
    if (!PyArg_ParseTuple(arguments, "OOii|p", &new.callable, &new.function, &new.iterable, &new.most,
                          &new.is_for_generators)) {
        return NULL;
    }
    return put(new);
}

static PyObject *replace_type(PyObject *self, PyObject *arguments) {
    Equivalent new = {.is_type_of_callable = 1};
    return PyArg_ParseTuple(arguments, "OO", &new.callable, &new.function) ? put(new) : NULL;
}

static PyObject *replace_iterators(PyObject *self, PyObject *functions) {
    PyObject *function;
    Py_ssize_t position = 0;
    while (PyDict_Next(functions, &position, NULL, &function)) {
        hide(function);
    }
    iterators = Py_NewRef(functions);
    Py_RETURN_NONE;
}

static PyObject *replace_import(PyObject *self, PyObject *function) {
    hide(function);
    import_function = Py_NewRef(function);
    Py_RETURN_NONE;
}

static PyObject *replace_list(PyObject *self, PyObject *function) {
    hide(function);
    list_function = Py_NewRef(function);
    Py_RETURN_NONE;
}

static PyObject *next_key(PyObject *keys, PyObject *item) {
    PyObject *key = PyIter_Next(keys);
    if (key == NULL && !PyErr_Occurred()) {
        PyErr_SetString(PyExc_ValueError, "list modified during sort");
    }
    return key;
}

static PyMethodDef next_key_method = {"next_key", next_key, METH_O, NULL};

/* Return a function for list.sort that gives one key after the other. */
static PyObject *given_keys(PyObject *self, PyObject *keys) {
    PyObject *iterator = PyObject_GetIter(keys);
    PyObject *function = iterator == NULL ? NULL : PyCFunction_New(&next_key_method, iterator);
    Py_XDECREF(iterator);
    return function;
}

/* Return a function that runs a module's source or code. globals: None for those of the caller. */
static PyObject *program(PyObject *self, PyObject *arguments) {
    PyObject *source, *globals, *code, *copy = NULL;
    if (!PyArg_ParseTuple(arguments, "OO", &source, &globals)) {
        return NULL;
    }
    if (globals == Py_None) {
        globals = PyEval_GetGlobals();
    }
    if (PyDict_SetDefaultRef(globals, &_Py_ID(__builtins__), PyEval_GetBuiltins(), NULL) < 0) {
        return NULL;
    }
    if (PyCode_Check(source)) {
        code = Py_NewRef(source);
    } else {
        PyCompilerFlags flags = _PyCompilerFlags_INIT;
        PyCodeObject *caller = PyFrame_GetCode(PyEval_GetFrame());
        flags.cf_flags = PyCF_SOURCE_IS_UTF8 | (caller->co_flags & PyCF_MASK);
        Py_DECREF(caller);
        const char *text = _Py_SourceAsString(source, "exec", "string, bytes or code", &flags, &copy);
        code = text == NULL ? NULL : Py_CompileStringFlags(text, "<string>", Py_file_input, &flags);
        Py_XDECREF(copy);
    }
    PyObject *function = code == NULL || PySys_Audit("exec", "O", code) < 0 ? NULL : PyFunction_New(code, globals);
    Py_XDECREF(code);
    return function;
}

/* Raise an exception of an import again, without importlib's frames in its traceback. */
static PyObject *raise_from_import(PyObject *self, PyObject *error) {
    PyErr_SetRaisedException(Py_NewRef(error));
    remove_importlib_frames(_PyThreadState_GET());
    return NULL;
}

static PyMethodDef methods[] = {
    {"replace", replace, METH_VARARGS, NULL},
    {"replace_type", replace_type, METH_VARARGS, NULL},
    {"replace_iterators", replace_iterators, METH_O, NULL},
    {"replace_import", replace_import, METH_O, NULL},
    {"replace_list", replace_list, METH_O, NULL},
    {"given_keys", given_keys, METH_O, NULL},
    {"program", program, METH_VARARGS, NULL},
    {"raise_from_import", raise_from_import, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {PyModuleDef_HEAD_INIT, "_pymw", NULL, -1, methods};

int pymw_load_equivalents(void) {
    PyObject *helpers = PyModule_Create(&module);
    int failed = helpers == NULL || PyModule_AddType(helpers, &pymw_total_type) < 0 ||
                 PyDict_SetItemString(PyImport_GetModuleDict(), "_pymw", helpers) < 0;
    Py_XDECREF(helpers);
    PyObject *functions = failed ? NULL : PyImport_ImportModule("pymw_equivalents");
    Py_XDECREF(functions);
    return functions == NULL ? -1 : 0;
}
