/* BLAS's names for the functions of products.h, for one type of numbers and its complex one. */

NUMBER REAL(dot)(int n, const NUMBER *x, int x_step, const NUMBER *y, int y_step) {
    return NAME(dot)(n, x, x_step, y, y_step);
}

static void NAME(complex_dot)(int n, const NUMBER *x, int x_step, int sign, const NUMBER *y, int y_step, NUMBER *to) {
    to[0] = NAME(dot)(n, x, 2 * x_step, y, 2 * y_step) - sign * NAME(dot)(n, x + 1, 2 * x_step, y + 1, 2 * y_step);
    to[1] = NAME(dot)(n, x, 2 * x_step, y + 1, 2 * y_step) + sign * NAME(dot)(n, x + 1, 2 * x_step, y, 2 * y_step);
}

void COMPLEX(dotu_sub)(int n, const void *x, int x_step, const void *y, int y_step, void *to) {
    NAME(complex_dot)(n, x, x_step, 1, y, y_step, to);
}

void COMPLEX(dotc_sub)(int n, const void *x, int x_step, const void *y, int y_step, void *to) {
    NAME(complex_dot)(n, x, x_step, -1, y, y_step, to);
}

void REAL(axpy)(int n, NUMBER alpha, const NUMBER *x, int x_step, NUMBER *y, int y_step) {
    for (ptrdiff_t i = 0; i < n; i++) y[i * y_step] += alpha * x[i * x_step];
}

void COMPLEX(axpy)(int n, const void *alpha, const void *x, int x_step, void *y, int y_step) {
    const NUMBER *factor = alpha, *from = x;
    NUMBER *to = y;
    for (int i = 0; i < n; i++, from += 2 * x_step, to += 2 * y_step) {
        to[0] += factor[0] * from[0] - factor[1] * from[1];
        to[1] += factor[0] * from[1] + factor[1] * from[0];
    }
}

void REAL(gemm)(
    int order, int transposed_a, int transposed_b, int m, int n, int k, NUMBER alpha, const NUMBER *a, int leading_a,
    const NUMBER *b, int leading_b, NUMBER beta, NUMBER *c, int leading_c) {
    NAME(gemm)(0, order, transposed_a, transposed_b, m, n, k, &alpha, a, leading_a, b, leading_b, &beta, c, leading_c);
}

void COMPLEX(gemm)(
    int order, int transposed_a, int transposed_b, int m, int n, int k, const void *alpha, const void *a, int leading_a,
    const void *b, int leading_b, const void *beta, void *c, int leading_c) {
    NAME(gemm)(1, order, transposed_a, transposed_b, m, n, k, alpha, a, leading_a, b, leading_b, beta, c, leading_c);
}

/* C = beta * C + alpha * A * transposed A in one triangle of C. */
static void NAME(syrk)(
    int complex, int order, int triangle, int transposed, int n, int k, const void *alpha, const void *a, int leading_a,
    const void *beta, void *c, int leading_c) {
    int by_rows = order == ROW_MAJOR, parts = complex ? 2 : 1;
    MATRIX first = NAME(matrix)(a, leading_a, by_rows ^ (transposed != NOT_TRANSPOSED), parts);
    MATRIX second = {first.at, first.column, first.row};
    NAME(triangle_product)(triangle == LOWER, n, k, complex, alpha, first, 0, second, 0, beta,
                           NAME(matrix)(c, leading_c, by_rows, parts));
}

void REAL(syrk)(
    int order, int triangle, int transposed, int n, int k, NUMBER alpha, const NUMBER *a, int leading_a, NUMBER beta,
    NUMBER *c, int leading_c) {
    NAME(syrk)(0, order, triangle, transposed, n, k, &alpha, a, leading_a, &beta, c, leading_c);
}

void COMPLEX(syrk)(
    int order, int triangle, int transposed, int n, int k, const void *alpha, const void *a, int leading_a,
    const void *beta, void *c, int leading_c) {
    NAME(syrk)(1, order, triangle, transposed, n, k, alpha, a, leading_a, beta, c, leading_c);
}

/* y = beta * y + alpha * A * x, where A has m rows and n columns before it is transposed. */
static void NAME(gemv)(
    int complex, int order, int transposed, int m, int n, const void *alpha, const void *a, int leading_a,
    const void *x, int x_step, const void *beta, void *y, int y_step) {
    int parts = complex ? 2 : 1, is_transposed = transposed != NOT_TRANSPOSED;
    MATRIX vector_x = {(NUMBER *)x, (ptrdiff_t)x_step * parts, 0}, vector_y = {y, (ptrdiff_t)y_step * parts, 0};
    MATRIX matrix = NAME(matrix)(a, leading_a, (order == ROW_MAJOR) ^ is_transposed, parts);
    NAME(product)(is_transposed ? n : m, 1, is_transposed ? m : n, complex, alpha, matrix, transposed == CONJUGATE,
                  vector_x, 0, beta, vector_y);
}

void REAL(gemv)(
    int order, int transposed, int m, int n, NUMBER alpha, const NUMBER *a, int leading_a, const NUMBER *x, int x_step,
    NUMBER beta, NUMBER *y, int y_step) {
    NAME(gemv)(0, order, transposed, m, n, &alpha, a, leading_a, x, x_step, &beta, y, y_step);
}

void COMPLEX(gemv)(
    int order, int transposed, int m, int n, const void *alpha, const void *a, int leading_a, const void *x, int x_step,
    const void *beta, void *y, int y_step) {
    NAME(gemv)(1, order, transposed, m, n, alpha, a, leading_a, x, x_step, beta, y, y_step);
}

/* Functions that LAPACK calls only for real numbers. */
int REAL_FORTRAN(gemv)(
    const char *transposed, const int *m, const int *n, const NUMBER *alpha, const NUMBER *a, const int *leading_a,
    const NUMBER *x, const int *x_step, const NUMBER *beta, NUMBER *y, const int *y_step) {
    if (*m && *n) NAME(gemv)(0, 0, transposition(transposed), *m, *n, alpha, a, *leading_a, x, *x_step, beta, y, *y_step);
    return 0;
}

/* A += alpha * x * transposed y. */
int REAL_FORTRAN(ger)(
    const int *m, const int *n, const NUMBER *alpha, const NUMBER *x, const int *x_step, const NUMBER *y,
    const int *y_step, NUMBER *a, const int *leading) {
    for (int j = 0; j < *n; j++) {
        NUMBER factor = *alpha * y[j * *y_step], *column = a + (ptrdiff_t)j * *leading;
        if (*x_step == 1) NAME(add_columns)(*m, 1, &factor, x, 0, column);
        else for (int i = 0; i < *m; i++) column[i] += factor * x[i * *x_step];
    }
    return 0;
}

int OLD(symv)(
    const char *triangle, const int *n, const NUMBER *alpha, const NUMBER *a, const int *leading, const NUMBER *x,
    const int *x_step, const NUMBER *beta, NUMBER *y, const int *y_step);

/* y = beta * y + alpha * A * x, where one triangle of A holds the other, too. */
int REAL_FORTRAN(symv)(
    const char *triangle, const int *n, const NUMBER *alpha, const NUMBER *a, const int *leading, const NUMBER *x,
    const int *x_step, const NUMBER *beta, NUMBER *y, const int *y_step) {
    if (*x_step != 1 || *y_step != 1)
        return OLD(symv)(triangle, n, alpha, a, leading, x, x_step, beta, y, y_step);
    int lower = *triangle == 'L';
    if (*beta != 1) for (int i = 0; i < *n; i++) y[i] = *beta == 0 ? 0 : *beta * y[i];
    for (int j = 0; j < *n; j++, a += *leading) {
        int from = lower ? j + 1 : 0, to = lower ? *n : j;
        NUMBER sum = NAME(add_and_multiply)(to - from, *alpha * x[j], a + from, x + from, y + from);
        y[j] += *alpha * (a[j] * x[j] + sum);
    }
    return 0;
}
