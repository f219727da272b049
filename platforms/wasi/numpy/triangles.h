/* Products and systems of equations with triangles, for one type of numbers. Each takes its triangle apart into two
   smaller ones and a square, and squares are products: nearly all of the work. */

/* C = beta * C + alpha * A * B in one triangle of C, which has n rows; A has k columns. */
static void NAME(triangle_product)(
    int lower, int n, int k, int complex, const NUMBER *alpha, MATRIX a, int conjugate_a, MATRIX b, int conjugate_b,
    const NUMBER *beta, MATRIX c) {
    if (n > SMALL_TRIANGLE) {
        int half = n / 2, rest = n - half;
        MATRIX a2 = {a.at + half * a.row, a.row, a.column}, b2 = {b.at + half * b.column, b.row, b.column};
        MATRIX c2 = {c.at + half * (c.row + c.column), c.row, c.column};
        MATRIX square = {c.at + half * (lower ? c.row : c.column), c.row, c.column};
        NAME(triangle_product)(lower, half, k, complex, alpha, a, conjugate_a, b, conjugate_b, beta, c);
        NAME(triangle_product)(lower, rest, k, complex, alpha, a2, conjugate_a, b2, conjugate_b, beta, c2);
        NAME(product)(lower ? rest : half, lower ? half : rest, k, complex, alpha, lower ? a2 : a, conjugate_a,
                      lower ? b : b2, conjugate_b, beta, square);
        return;
    }
    /* The other triangle is the caller's, and may not change. */
    NUMBER square[2 * SMALL_TRIANGLE * SMALL_TRIANGLE] = {0};
    int parts = complex ? 2 : 1;
    for (int comes_back = 0; comes_back < 2; comes_back++) {
        for (int i = 0; i < n; i++)
            for (int j = lower ? 0 : i; j < (lower ? i + 1 : n); j++)
                for (int part = 0; part < parts; part++) {
                    NUMBER *copy = square + (i * SMALL_TRIANGLE + j) * parts + part;
                    NUMBER *original = c.at + i * c.row + j * c.column + part;
                    if (comes_back) *original = *copy;
                    else *copy = *original;
                }
        MATRIX copies = {square, SMALL_TRIANGLE * parts, parts};
        if (!comes_back) NAME(product)(n, n, k, complex, alpha, a, conjugate_a, b, conjugate_b, beta, copies);
    }
}

/* What numpy's own BLAS does for a small triangle. */
typedef int NAME(Small)(
    const char *side, const char *triangle, const char *transposed, const char *diagonal, const int *m, const int *n,
    const NUMBER *alpha, const NUMBER *a, const int *leading_a, NUMBER *b, const int *leading_b);

/* Multiplies B by alpha and a triangle, from one side; or finds what gives alpha * B if it is multiplied so. */
static int NAME(triangular)(
    int solves, int complex, NAME(Small) *small, const char *side, const char *triangle, const char *transposed,
    const char *diagonal, int m, int n, const NUMBER *alpha, const NUMBER *a, int leading_a, NUMBER *b, int leading_b) {
    static const NUMBER one[2] = {1, 0}, minus_one[2] = {-1, 0};
    int left = *side == 'L', lower = *triangle == 'L', transposes = transposition(transposed);
    int size = left ? m : n, parts = complex ? 2 : 1;
    if (size <= SMALL_TRIANGLE)
        return small(side, triangle, transposed, diagonal, &m, &n, alpha, a, &leading_a, b, &leading_b);
    int half = size / 2, sizes[] = {half, size - half};
    const NUMBER *triangles[] = {a, a + (ptrdiff_t)half * (leading_a + 1) * parts};
    const NUMBER *square = a + (ptrdiff_t)half * (lower ? 1 : leading_a) * parts;
    NUMBER *halves[] = {b, b + (ptrdiff_t)half * (left ? 1 : leading_b) * parts};
    /* One half of B needs the other one, as it is before it is multiplied, or after it is solved. */
    int needing = left == (lower ^ (transposes != NOT_TRANSPOSED)), needed = !needing;
    for (int step = 0; step < 2; step++) {
        int now = step ^ solves ? needed : needing;
        NAME(triangular)(solves, complex, small, side, triangle, transposed, diagonal, left ? sizes[now] : m,
                         left ? n : sizes[now], solves && step ? one : alpha, triangles[now], leading_a, halves[now],
                         leading_b);
        if (step) break;
        if (left)
            NAME(gemm)(complex, 0, transposes, NOT_TRANSPOSED, sizes[needing], n, sizes[needed],
                       solves ? minus_one : alpha, square, leading_a, halves[needed], leading_b, solves ? alpha : one,
                       halves[needing], leading_b);
        else
            NAME(gemm)(complex, 0, NOT_TRANSPOSED, transposes, m, sizes[needing], sizes[needed],
                       solves ? minus_one : alpha, halves[needed], leading_b, square, leading_a, solves ? alpha : one,
                       halves[needing], leading_b);
    }
    return 0;
}
