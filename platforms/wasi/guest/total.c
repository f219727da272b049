/* sum(), one item at a time. The steps are those of builtin_sum_impl in Python/bltinmodule.c, so the bits are, too. */
#include "Python.h"
#include "guest/total.h"
#include <math.h>
#include <stddef.h>

enum kind { INTEGER, REAL, ANY };

typedef struct {
    PyObject_HEAD
    enum kind kind;
    Py_ssize_t integer;
    double real, compensation;
    PyObject *any;
} Total;

/* Take over an object (stolen) as the sum so far. The first time, small integers are added as such. */
static void set(Total *total, PyObject *value, int is_first) {
    int overflow = 1;
    if (is_first && PyLong_CheckExact(value)) {
        total->integer = PyLong_AsLongAndOverflow(value, &overflow);
    }
    total->kind = !overflow ? INTEGER : total->kind != REAL && PyFloat_CheckExact(value) ? REAL : ANY;
    if (total->kind == REAL) {
        total->real = PyFloat_AS_DOUBLE(value);
        total->compensation = 0.0;
    }
    if (total->kind != ANY) {
        Py_CLEAR(value);
    }
    total->any = value;
}

/* Return the sum so far as an object. */
static PyObject *get(Total *total, PyObject *unused) {
    if (total->kind == INTEGER) {
        return PyLong_FromSsize_t(total->integer);
    }
    if (total->kind == REAL) {
        double compensation = isfinite(total->compensation) ? total->compensation : 0.0;
        return PyFloat_FromDouble(compensation ? total->real + compensation : total->real);
    }
    return Py_NewRef(total->any);
}

static int add_integer(Total *total, PyObject *item) {
    int overflow = 0;
    if (!PyLong_CheckExact(item) && !PyBool_Check(item)) {
        return 0;
    }
    Py_ssize_t sum, value = PyLong_AsLongAndOverflow(item, &overflow);
    if (overflow || __builtin_add_overflow(total->integer, value, &sum)) {
        return 0;
    }
    total->integer = sum;
    return 1;
}

static int add_real(Total *total, PyObject *item) {
    if (PyFloat_CheckExact(item)) {
        double value = PyFloat_AS_DOUBLE(item), sum = total->real + value;
        if (fabs(total->real) >= fabs(value)) {
            total->compensation += (total->real - sum) + value;
        } else {
            total->compensation += (value - sum) + total->real;
        }
        total->real = sum;
        return 1;
    }
    int overflow = 1;
    long value = PyLong_Check(item) ? PyLong_AsLongAndOverflow(item, &overflow) : 0;
    if (!overflow) {
        total->real += (double)value;
    }
    return !overflow;
}

static PyObject *add(Total *total, PyObject *item) {
    if ((total->kind == INTEGER && add_integer(total, item)) || (total->kind == REAL && add_real(total, item))) {
        Py_RETURN_NONE;
    }
    PyObject *before = get(total, NULL);
    PyObject *after = before == NULL ? NULL : PyNumber_Add(before, item);
    Py_XDECREF(before);
    if (after == NULL) {
        return NULL;
    }
    Py_CLEAR(total->any);
    if (total->kind == ANY) {
        total->any = after;
    } else {
        set(total, after, 0);
    }
    Py_RETURN_NONE;
}

static PyObject *new(PyTypeObject *type, PyObject *arguments, PyObject *keywords) {
    PyObject *start;
    if (!PyArg_ParseTuple(arguments, "O", &start)) {
        return NULL;
    }
    const char *kind = PyUnicode_Check(start)     ? "strings [use ''.join(seq) instead]"
                       : PyBytes_Check(start)     ? "bytes [use b''.join(seq) instead]"
                       : PyByteArray_Check(start) ? "bytearray [use b''.join(seq) instead]"
                                                  : NULL;
    if (kind != NULL) {
        return PyErr_Format(PyExc_TypeError, "sum() can't sum %s", kind);
    }
    Total *total = PyObject_New(Total, type);
    if (total != NULL) {
        total->kind = INTEGER;
        set(total, Py_NewRef(start), 1);
    }
    return (PyObject *)total;
}

static void deallocate(Total *total) {
    Py_XDECREF(total->any);
    PyObject_Free(total);
}

static PyMethodDef methods[] = {
    {"add", (PyCFunction)add, METH_O, NULL},
    {"get", (PyCFunction)get, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

PyTypeObject pymw_total_type = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "_pymw.Total",
    .tp_basicsize = sizeof(Total),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = new,
    .tp_dealloc = (destructor)deallocate,
    .tp_methods = methods,
};
