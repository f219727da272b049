/* The part of BLAS that numpy and its LAPACK ask for: products of vectors and matrices, with WebAssembly's vectors. */
#include <math.h>
#include <stddef.h>
#include <stdlib.h>
#include <wasm_simd128.h>

/* A vector `offset` bytes after an address. The compiler adds the offset by a separate instruction, which the
   native program repeats for each load; here it is part of the load. That saves a fifth of the time. */
#define LOAD(address, offset) ({ \
    v128_t loaded; \
    __asm__("local.get %1\n v128.load %2\n local.set %0" : "=r"(loaded) : "r"(address), "i"(offset) : "memory"); \
    loaded; })

/* Rows of C that are kept in registers. */
#define TILE_ROWS 4
/* Blocks of B fill a small second cache; the rows of A for one tile fill part of the first. */
#define BLOCK_DEPTH 256
#define BLOCK_COLUMNS 128
/* Below this many multiplications, copying costs more than it saves. */
#define SMALL 2000
/* Rows of a triangle that is not taken apart. */
#define SMALL_TRIANGLE 16

enum { ROW_MAJOR = 101, NOT_TRANSPOSED = 111, TRANSPOSED = 112, CONJUGATE = 113, LOWER = 122 };

/* The same from Fortran's letter. */
static int transposition(const char *letter) {
    return *letter == 'N' || *letter == 'n' ? NOT_TRANSPOSED : *letter == 'T' || *letter == 't' ? TRANSPOSED : CONJUGATE;
}

#define NUMBER double
#define NAME(name) name##_double
#define MATRIX Doubles
#define LANES 2
#define SPLAT wasm_f64x2_splat
#define ADD wasm_f64x2_add
#define MULTIPLY wasm_f64x2_mul
#define EQUAL wasm_f64x2_eq
#define REAL(name) cblas_d##name
#define COMPLEX(name) cblas_z##name
#define REAL_FORTRAN(name) d##name##_
#define OLD(name) old_d##name##_
#include "products.h"
#include "triangles.h"
#include "blas.h"
#define IS_COMPLEX 0
#define FORTRAN(name) d##name##_
#define SYMMETRIC(name) dsy##name##_
#include "fortran.h"
#define IS_COMPLEX 1
#define FORTRAN(name) z##name##_
#define SYMMETRIC(name) zhe##name##_
#define OLD(name) old_z##name##_
#include "fortran.h"

#undef NUMBER
#undef NAME
#undef MATRIX
#undef LANES
#undef SPLAT
#undef ADD
#undef MULTIPLY
#undef EQUAL
#undef REAL
#undef COMPLEX
#undef REAL_FORTRAN
#define NUMBER float
#define NAME(name) name##_float
#define MATRIX Floats
#define LANES 4
#define SPLAT wasm_f32x4_splat
#define ADD wasm_f32x4_add
#define MULTIPLY wasm_f32x4_mul
#define EQUAL wasm_f32x4_eq
#define REAL(name) cblas_s##name
#define COMPLEX(name) cblas_c##name
#define REAL_FORTRAN(name) s##name##_
#define OLD(name) old_s##name##_
#include "products.h"
#include "triangles.h"
#include "blas.h"
#define IS_COMPLEX 0
#define FORTRAN(name) s##name##_
#define SYMMETRIC(name) ssy##name##_
#include "fortran.h"
#define IS_COMPLEX 1
#define FORTRAN(name) c##name##_
#define SYMMETRIC(name) che##name##_
#define OLD(name) old_c##name##_
#include "fortran.h"
