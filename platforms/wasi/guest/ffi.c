/* See ffi.h. The functions that ctypes calls are its own, such as memmove, and those that it has made of Python's. */
#include "guest/ffi.h"
#include <dlfcn.h>
#include <stdlib.h>

#define TYPE(name, c_type, number) ffi_type ffi_type_##name = {sizeof(c_type), _Alignof(c_type), number, NULL}

ffi_type ffi_type_void = {1, 1, FFI_TYPE_VOID, NULL};
TYPE(float, float, FFI_TYPE_FLOAT);
TYPE(double, double, FFI_TYPE_DOUBLE);
TYPE(longdouble, long double, FFI_TYPE_LONGDOUBLE);
TYPE(uint8, uint8_t, FFI_TYPE_UINT8);
TYPE(sint8, int8_t, FFI_TYPE_SINT8);
TYPE(uint16, uint16_t, FFI_TYPE_UINT16);
TYPE(sint16, int16_t, FFI_TYPE_SINT16);
TYPE(uint32, uint32_t, FFI_TYPE_UINT32);
TYPE(sint32, int32_t, FFI_TYPE_SINT32);
TYPE(uint64, uint64_t, FFI_TYPE_UINT64);
TYPE(sint64, int64_t, FFI_TYPE_SINT64);
TYPE(pointer, void *, FFI_TYPE_POINTER);

ffi_status ffi_prep_cif(ffi_cif *cif, ffi_abi abi, unsigned count, ffi_type *result, ffi_type **arguments) {
    cif->count = count;
    return FFI_OK;
}

/* A pointer to one of C's functions is its number in a table, and below all addresses of data. */
#define FIRST_ADDRESS 0x100000

void ffi_call(ffi_cif *cif, void *function, void *result, void **arguments) {
    if ((uintptr_t)function >= FIRST_ADDRESS) {
        ffi_closure *closure = function;
        closure->function(closure->cif, result, arguments, closure->data);
    } else if (cif->count == 2) {
        *(int *)result = ((int (*)(int, int))function)(*(int *)arguments[0], *(int *)arguments[1]);
    } else {
        int (*called)(int, int, int) = function;
        *(int *)result = called(*(int *)arguments[0], *(int *)arguments[1], *(int *)arguments[2]);
    }
}

void *ffi_closure_alloc(size_t size, void **code) { return *code = malloc(size); }

void ffi_closure_free(void *closure) { free(closure); }

ffi_status ffi_prep_closure(ffi_closure *closure, ffi_cif *cif, void (*function)(ffi_cif *, void *, void **, void *),
                            void *data) {
    *closure = (ffi_closure){function, cif, data};
    return FFI_OK;
}

/* ctypes asks for the program itself, by no name. guest/pymw_absent.py refuses all names before they come here. */
void *dlopen(const char *name, int mode) { return name == NULL ? (void *)&ffi_type_void : NULL; }
void *dlsym(void *library, const char *name) { return NULL; }
int dlclose(void *library) { return 0; }
char *dlerror(void) { return "the wasi runtime cannot load libraries of the computer"; }
