/* The functions that numpy's LAPACK calls, for one type of real or complex numbers. Fortran passes everything by its
   address, and matrices by columns. */

int FORTRAN(gemm)(
    const char *transposed_a, const char *transposed_b, const int *m, const int *n, const int *k, const NUMBER *alpha,
    const NUMBER *a, const int *leading_a, const NUMBER *b, const int *leading_b, const NUMBER *beta, NUMBER *c,
    const int *leading_c) {
    NAME(gemm)(IS_COMPLEX, 0, transposition(transposed_a), transposition(transposed_b), *m, *n, *k, alpha, a,
               *leading_a, b, *leading_b, beta, c, *leading_c);
    return 0;
}

NAME(Small) OLD(trsm), OLD(trmm);

int FORTRAN(trsm)(
    const char *side, const char *triangle, const char *transposed, const char *diagonal, const int *m, const int *n,
    const NUMBER *alpha, const NUMBER *a, const int *leading_a, NUMBER *b, const int *leading_b) {
    return NAME(triangular)(1, IS_COMPLEX, OLD(trsm), side, triangle, transposed, diagonal, *m, *n, alpha, a,
                            *leading_a, b, *leading_b);
}

int FORTRAN(trmm)(
    const char *side, const char *triangle, const char *transposed, const char *diagonal, const int *m, const int *n,
    const NUMBER *alpha, const NUMBER *a, const int *leading_a, NUMBER *b, const int *leading_b) {
    return NAME(triangular)(0, IS_COMPLEX, OLD(trmm), side, triangle, transposed, diagonal, *m, *n, alpha, a,
                            *leading_a, b, *leading_b);
}

/* C = beta * C + alpha * A * transposed B, and as much with A and B exchanged if `terms` is 2, in a triangle of C. Of
   complex numbers the second factor is conjugated, and C's diagonal real. */
static int FORTRAN(symmetric)(
    int terms, const char *triangle, const char *transposed, int n, int k, const NUMBER *alpha, const NUMBER *a,
    int leading_a, const NUMBER *b, int leading_b, const NUMBER *beta, NUMBER *c, int leading_c) {
    int by_rows = transposition(transposed) != NOT_TRANSPOSED, parts = IS_COMPLEX ? 2 : 1;
    MATRIX both[] = {NAME(matrix)(a, leading_a, by_rows, parts), NAME(matrix)(b, leading_b, by_rows, parts)};
    for (int term = 0; term < terms; term++) {
        MATRIX second = both[!term], turned = {second.at, second.column, second.row};
        NUMBER factor[] = {alpha[0], IS_COMPLEX && terms == 2 ? term ? -alpha[1] : alpha[1] : 0};
        NUMBER kept[] = {term ? 1 : *beta, 0};
        NAME(triangle_product)(*triangle == 'L', n, k, IS_COMPLEX, factor, both[term], IS_COMPLEX && by_rows, turned,
                               IS_COMPLEX && !by_rows, kept, NAME(matrix)(c, leading_c, 0, parts));
    }
    for (int i = 0; IS_COMPLEX && i < n; i++) c[(ptrdiff_t)i * (leading_c + 1) * 2 + 1] = 0;
    return 0;
}

int SYMMETRIC(rk)(
    const char *triangle, const char *transposed, const int *n, const int *k, const NUMBER *alpha, const NUMBER *a,
    const int *leading_a, const NUMBER *beta, NUMBER *c, const int *leading_c) {
    return FORTRAN(symmetric)(1, triangle, transposed, *n, *k, alpha, a, *leading_a, a, *leading_a, beta, c, *leading_c);
}

int SYMMETRIC(r2k)(
    const char *triangle, const char *transposed, const int *n, const int *k, const NUMBER *alpha, const NUMBER *a,
    const int *leading_a, const NUMBER *b, const int *leading_b, const NUMBER *beta, NUMBER *c, const int *leading_c) {
    return FORTRAN(symmetric)(2, triangle, transposed, *n, *k, alpha, a, *leading_a, b, *leading_b, beta, c, *leading_c);
}

int FORTRAN(getf2)(const int *m, const int *n, NUMBER *a, const int *leading, int *pivots, int *info);
int FORTRAN(laswp)(const int *n, NUMBER *a, const int *leading, int *from, int *to, int *pivots, int *step);

/* Factors A into two triangles with exchanged rows: the left half of its columns, what they do to the others, the rest. */
int FORTRAN(getrf)(int *m, int *n, NUMBER *a, int *leading, int *pivots, int *info) {
    int size = *m < *n ? *m : *n, half = size / 2, first = 1, next = half + 1;
    if (size <= SMALL_TRIANGLE / 2 || *leading < *m) return FORTRAN(getf2)(m, n, a, leading, pivots, info);
    static const NUMBER one[2] = {1, 0}, minus_one[2] = {-1, 0};
    int parts = IS_COMPLEX ? 2 : 1, lower = *m - half, right = *n - half, singular;
    NUMBER *beside = a + (ptrdiff_t)half * *leading * parts, *rest = beside + half * parts;
    FORTRAN(getrf)(m, &half, a, leading, pivots, info);
    FORTRAN(laswp)(&right, beside, leading, &first, &half, pivots, &first);
    FORTRAN(trsm)("L", "L", "N", "U", &half, &right, one, a, leading, beside, leading);
    NAME(gemm)(IS_COMPLEX, 0, NOT_TRANSPOSED, NOT_TRANSPOSED, lower, right, half, minus_one, a + half * parts, *leading,
               beside, *leading, one, rest, *leading);
    FORTRAN(getrf)(&lower, &right, rest, leading, pivots + half, &singular);
    if (!*info && singular) *info = singular + half;
    for (int i = half; i < size; i++) pivots[i] += half;
    FORTRAN(laswp)(&half, a, leading, &next, &size, pivots, &first);
    return 0;
}

/* products.c includes this four times. */
#undef IS_COMPLEX
#undef FORTRAN
#undef SYMMETRIC
#undef OLD
