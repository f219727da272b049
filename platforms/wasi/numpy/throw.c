/* Ends the program where C++ would throw: this WebAssembly has no exceptions. numpy throws only where memory is at
   its end, and for arguments of the FFT that its Python has refused before. */
#include <stdio.h>
#include <stdlib.h>

void *__cxa_allocate_exception(size_t size) { return malloc(size); }
void __cxa_free_exception(void *exception) { free(exception); }
void *__cxa_begin_catch(void *exception) { return exception; }
void __cxa_end_catch(void) {}

_Noreturn void __cxa_rethrow(void) {
    fputs("MemoryError: out of memory in numpy's C++\n", stderr);
    abort();
}

_Noreturn void __cxa_throw(void *exception, void *type, void (*destroy)(void *)) {
    (void)exception, (void)type, (void)destroy;
    __cxa_rethrow();
}
