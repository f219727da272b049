/* What Python needs of threads where there is only one. */
#include "Python.h"
#include <errno.h>
#include <pthread.h>
#include <stddef.h>

/* Raise the error for a lock that would never be released. */
PyObject *pymw_wait_forever(void) {
    PyObject *absent = PyImport_ImportModule("pymw_absent");
    PyObject *result = absent == NULL ? NULL : PyObject_CallMethod(absent, "wait_forever", NULL);
    Py_XDECREF(absent);
    return result;
}

/* Values of the thread by keys. Without threads, wasi-libc's pthread_key_delete never returns. */

#define KEYS 128 /* as PTHREAD_KEYS_MAX */

static struct { const void *value; int is_used; } keys[KEYS];

int pthread_key_create(pthread_key_t *key, void (*destructor)(void *)) {
    (void)destructor; /* called when a thread ends; this one never does */
    for (int i = 0; i < KEYS; i++) {
        if (!keys[i].is_used) {
            keys[i].is_used = 1;
            keys[i].value = NULL;
            *key = (pthread_key_t)i;
            return 0;
        }
    }
    return EAGAIN;
}

int pthread_key_delete(pthread_key_t key) {
    keys[key].is_used = 0;
    return 0;
}

int pthread_setspecific(pthread_key_t key, const void *value) {
    keys[key].value = value;
    return 0;
}

void *pthread_getspecific(pthread_key_t key) { return (void *)keys[key].value; }
