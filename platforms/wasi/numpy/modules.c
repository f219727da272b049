/* Makes numpy's compiled modules built-in modules of Python: WASI has no dynamic linking. */
#include "Python.h"

#define MODULES(EACH)                                           \
    EACH("numpy._core._multiarray_umath", _multiarray_umath)    \
    EACH("numpy.fft._pocketfft_umath", _pocketfft_umath)        \
    EACH("numpy.linalg._umath_linalg", _umath_linalg)           \
    EACH("numpy.linalg.lapack_lite", lapack_lite)               \
    EACH("numpy.random._bounded_integers", _bounded_integers)   \
    EACH("numpy.random._common", _common)                       \
    EACH("numpy.random._generator", _generator)                 \
    EACH("numpy.random._mt19937", _mt19937)                     \
    EACH("numpy.random._pcg64", _pcg64)                         \
    EACH("numpy.random._philox", _philox)                       \
    EACH("numpy.random._sfc64", _sfc64)                         \
    EACH("numpy.random.bit_generator", bit_generator)           \
    EACH("numpy.random.mtrand", mtrand)

#define DECLARE(name, function) extern PyObject *PyInit_##function(void);
#define ADD(name, function) PyImport_AppendInittab(name, PyInit_##function);

MODULES(DECLARE)

/* Runs when the module is instantiated, before Python reads the table. */
__attribute__((constructor)) static void add_modules(void) { MODULES(ADD) }
