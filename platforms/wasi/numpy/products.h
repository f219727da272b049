/* Products of vectors and matrices, for one type of numbers. products.c includes this for double and for float.

   Each element of a matrix product is summed in the order of k, whatever the shapes, strides and blocks: they
   never change its bits. Vectors of 128 bits are computed alike on all processors; wider ones, and a*b+c in
   one step, are not. */

/* A matrix: its first element, and how many numbers further the next row and the next column are. */
typedef struct { NUMBER *at; ptrdiff_t row, column; } MATRIX;

/* Columns of C that are kept in registers. */
enum { NAME(tile_columns) = 2 * LANES };

/* NaN has one sign and payload, whatever the processor makes of it. */
static inline v128_t NAME(canonical)(v128_t x) { return wasm_v128_bitselect(x, SPLAT((NUMBER)NAN), EQUAL(x, x)); }

/* Copies up to TILE_ROWS rows of A, times alpha, in the order in which they are used: each number fills a vector. */
static void NAME(pack_rows)(MATRIX a, int rows, int depth, NUMBER alpha, v128_t *to) {
    for (int k = 0; k < depth; k++)
        for (int i = 0; i < TILE_ROWS; i++) *to++ = SPLAT(i < rows ? alpha * a.at[i * a.row + k * a.column] : 0);
}

/* Copies columns of B in the order in which they are used. */
static void NAME(pack_columns)(MATRIX b, int depth, int columns, NUMBER *to) {
    for (int first = 0; first < columns; first += NAME(tile_columns))
        for (int k = 0; k < depth; k++)
            for (int j = first; j < first + NAME(tile_columns); j++)
                *to++ = j < columns ? b.at[k * b.row + j * b.column] : 0;
}

/* Adds the product of packed rows and columns to a tile of C. */
static void NAME(multiply_tile)(const v128_t *a, const v128_t *b, int depth, v128_t tile[TILE_ROWS][2]) {
    v128_t c00 = tile[0][0], c01 = tile[0][1], c10 = tile[1][0], c11 = tile[1][1];
    v128_t c20 = tile[2][0], c21 = tile[2][1], c30 = tile[3][0], c31 = tile[3][1];
    for (int k = 0; k < depth; k++, a += TILE_ROWS, b += 2) {
        v128_t left = LOAD(b, 0), right = LOAD(b, 16), factor = LOAD(a, 0);
        c00 = ADD(c00, MULTIPLY(factor, left)), c01 = ADD(c01, MULTIPLY(factor, right));
        factor = LOAD(a, 16);
        c10 = ADD(c10, MULTIPLY(factor, left)), c11 = ADD(c11, MULTIPLY(factor, right));
        factor = LOAD(a, 32);
        c20 = ADD(c20, MULTIPLY(factor, left)), c21 = ADD(c21, MULTIPLY(factor, right));
        factor = LOAD(a, 48);
        c30 = ADD(c30, MULTIPLY(factor, left)), c31 = ADD(c31, MULTIPLY(factor, right));
    }
    tile[0][0] = NAME(canonical)(c00), tile[0][1] = NAME(canonical)(c01);
    tile[1][0] = NAME(canonical)(c10), tile[1][1] = NAME(canonical)(c11);
    tile[2][0] = NAME(canonical)(c20), tile[2][1] = NAME(canonical)(c21);
    tile[3][0] = NAME(canonical)(c30), tile[3][1] = NAME(canonical)(c31);
}

/* Adds the product of packed rows and columns to a part of C with the height of a tile. */
static void NAME(multiply_rows)(const v128_t *a, const NUMBER *b, int rows, int depth, int columns, MATRIX c) {
    for (int j = 0; j < columns; j += NAME(tile_columns)) {
        union { v128_t vectors[TILE_ROWS][2]; NUMBER numbers[TILE_ROWS][2 * LANES]; } tile = {0};
        int width = columns - j < NAME(tile_columns) ? columns - j : NAME(tile_columns);
        NUMBER *corner = c.at + j * c.column;
        for (int y = 0; y < rows; y++)
            for (int x = 0; x < width; x++) tile.numbers[y][x] = corner[y * c.row + x * c.column];
        NAME(multiply_tile)(a, (const v128_t *)(b + j * depth), depth, tile.vectors);
        for (int y = 0; y < rows; y++)
            for (int x = 0; x < width; x++) corner[y * c.row + x * c.column] = tile.numbers[y][x];
    }
}

/* Adds alpha * A * B to C in the same order, without copies: for small matrices, and where memory is short. */
static void NAME(multiply_small)(int m, int n, int k, NUMBER alpha, MATRIX a, MATRIX b, MATRIX c) {
    for (int i = 0; i < m; i++)
        for (int j = 0; j < n; j++) {
            NUMBER sum = c.at[i * c.row + j * c.column];
            for (int l = 0; l < k; l++)
                sum += alpha * a.at[i * a.row + l * a.column] * b.at[l * b.row + j * b.column];
            c.at[i * c.row + j * c.column] = sum;
        }
}

/* C += alpha * A * B, where A has m rows and k columns, and B n columns. */
static void NAME(multiply)(int m, int n, int k, NUMBER alpha, MATRIX a, MATRIX b, MATRIX c) {
    v128_t *rows = NULL;
    if ((double)m * n * k > SMALL) rows = malloc(BLOCK_DEPTH * (TILE_ROWS * sizeof(v128_t) + BLOCK_COLUMNS * sizeof(NUMBER)));
    if (!rows) {
        NAME(multiply_small)(m, n, k, alpha, a, b, c);
        return;
    }
    NUMBER *columns = (NUMBER *)(rows + BLOCK_DEPTH * TILE_ROWS);
    for (int j = 0; j < n; j += BLOCK_COLUMNS)
        for (int l = 0; l < k; l += BLOCK_DEPTH) {
            int width = n - j < BLOCK_COLUMNS ? n - j : BLOCK_COLUMNS;
            int depth = k - l < BLOCK_DEPTH ? k - l : BLOCK_DEPTH;
            MATRIX part = {b.at + l * b.row + j * b.column, b.row, b.column};
            NAME(pack_columns)(part, depth, width, columns);
            for (int i = 0; i < m; i += TILE_ROWS) {
                int height = m - i < TILE_ROWS ? m - i : TILE_ROWS;
                part = (MATRIX){a.at + i * a.row + l * a.column, a.row, a.column};
                NAME(pack_rows)(part, height, depth, alpha, rows);
                part = (MATRIX){c.at + i * c.row + j * c.column, c.row, c.column};
                NAME(multiply_rows)(rows, columns, height, depth, width, part);
            }
        }
    free(rows);
}

/* Adds up to four columns, each times its factor, to y, in their order. */
static void NAME(add_columns)(
    int m, int columns, const NUMBER *factors, const NUMBER *a, ptrdiff_t column, NUMBER *y) {
    int i = 0;
    if (columns == 4) {
        const NUMBER *a1 = a + column, *a2 = a1 + column, *a3 = a2 + column;
        v128_t f0 = SPLAT(factors[0]), f1 = SPLAT(factors[1]), f2 = SPLAT(factors[2]), f3 = SPLAT(factors[3]);
        for (; i + LANES <= m; i += LANES) {
            v128_t sum = ADD(wasm_v128_load(y + i), MULTIPLY(f0, wasm_v128_load(a + i)));
            sum = ADD(sum, MULTIPLY(f1, wasm_v128_load(a1 + i)));
            sum = ADD(sum, MULTIPLY(f2, wasm_v128_load(a2 + i)));
            wasm_v128_store(y + i, NAME(canonical)(ADD(sum, MULTIPLY(f3, wasm_v128_load(a3 + i)))));
        }
    } else if (columns == 1)
        for (v128_t factor = SPLAT(*factors); i + LANES <= m; i += LANES) {
            v128_t sum = ADD(wasm_v128_load(y + i), MULTIPLY(factor, wasm_v128_load(a + i)));
            wasm_v128_store(y + i, NAME(canonical)(sum));
        }
    for (; i < m; i++)
        for (int j = 0; j < columns; j++) y[i] += factors[j] * a[i + j * column];
}

/* Adds a column times a factor to y, and returns the sum of the products of column and x. */
static NUMBER NAME(add_and_multiply)(int m, NUMBER factor, const NUMBER *column, const NUMBER *x, NUMBER *y) {
    v128_t factors = SPLAT(factor), sums[2] = {SPLAT(0), SPLAT(0)};
    int i = 0;
    for (; i + 2 * LANES <= m; i += 2 * LANES)
        for (int half = 0; half < 2; half++) {
            int at = i + half * LANES;
            v128_t numbers = wasm_v128_load(column + at);
            sums[half] = ADD(sums[half], MULTIPLY(numbers, wasm_v128_load(x + at)));
            wasm_v128_store(y + at, NAME(canonical)(ADD(wasm_v128_load(y + at), MULTIPLY(factors, numbers))));
        }
    NUMBER parts[LANES], sum = 0;
    wasm_v128_store(parts, NAME(canonical)(ADD(sums[0], sums[1])));
    for (int lane = 0; lane < LANES; lane++) sum += parts[lane];
    for (; i < m; i++) y[i] += factor * column[i], sum += column[i] * x[i];
    return sum;
}

/* y += alpha * A * x, where A has m rows and k columns. */
static void NAME(multiply_vector)(int m, int k, NUMBER alpha, MATRIX a, MATRIX x, MATRIX y) {
    int i = 0;
    if (a.row == 1 && y.row == 1) {
        for (int l = 0; l < k; l += 4) {
            NUMBER factors[4];
            for (int j = 0; j < 4 && l + j < k; j++) factors[j] = alpha * x.at[(l + j) * x.row];
            NAME(add_columns)(m, k - l < 4 ? k - l : 4, factors, a.at + l * a.column, a.column, y.at);
        }
        return;
    }
    for (; i + 4 <= m; i += 4) {  /* four sums at once hide the time that an addition takes */
        NUMBER *row = a.at + i * a.row, *to = y.at + i * y.row;
        NUMBER sum0 = to[0], sum1 = to[y.row], sum2 = to[2 * y.row], sum3 = to[3 * y.row];
        for (int l = 0; l < k; l++, row += a.column) {
            NUMBER factor = alpha * x.at[l * x.row];
            sum0 += factor * row[0], sum1 += factor * row[a.row];
            sum2 += factor * row[2 * a.row], sum3 += factor * row[3 * a.row];
        }
        to[0] = sum0, to[y.row] = sum1, to[2 * y.row] = sum2, to[3 * y.row] = sum3;
    }
    for (; i < m; i++)
        for (int l = 0; l < k; l++) y.at[i * y.row] += alpha * x.at[l * x.row] * a.at[i * a.row + l * a.column];
}

/* The sum of products in eight parts, which are the same ones whatever the steps. */
static inline NUMBER NAME(sum_products)(int n, const NUMBER *x, ptrdiff_t x_step, const NUMBER *y, ptrdiff_t y_step) {
    NUMBER sums[8] = {0};
    int i = 0;
    for (; i + 8 <= n; i += 8)
        for (int j = 0; j < 8; j++) sums[j] += x[(i + j) * x_step] * y[(i + j) * y_step];
    for (int j = 0; i < n; i++, j++) sums[j] += x[i * x_step] * y[i * y_step];
    return ((sums[0] + sums[1]) + (sums[2] + sums[3])) + ((sums[4] + sums[5]) + (sums[6] + sums[7]));
}

static NUMBER NAME(dot)(int n, const NUMBER *x, ptrdiff_t x_step, const NUMBER *y, ptrdiff_t y_step) {
    if (x_step == 1 && y_step == 1) return NAME(sum_products)(n, x, 1, y, 1);
    return NAME(sum_products)(n, x, x_step, y, y_step);
}

/* C *= beta, where C is complex if beta has an imaginary part to look at. */
static void NAME(scale)(int m, int n, const NUMBER *beta, int complex, MATRIX c) {
    for (int i = 0; i < m; i++)
        for (int j = 0; j < n; j++) {
            NUMBER *to = c.at + i * c.row + j * c.column, real = to[0], imaginary = complex ? to[1] : 0;
            if (beta[0] == 0 && (!complex || beta[1] == 0)) real = imaginary = 0;  /* even if it was NaN */
            to[0] = complex ? beta[0] * real - beta[1] * imaginary : beta[0] * real;
            if (complex) to[1] = beta[0] * imaginary + beta[1] * real;
        }
}

/* C = beta * C + alpha * A * B. A complex product is one of real parts at a time. */
static void NAME(product)(
    int m, int n, int k, int complex, const NUMBER *alpha, MATRIX a, int conjugate_a, MATRIX b, int conjugate_b,
    const NUMBER *beta, MATRIX c) {
    if (beta[0] != 1 || (complex && beta[1] != 0)) NAME(scale)(m, n, beta, complex, c);
    for (int term = 0; term < (complex ? 8 : 1); term++) {
        int of_alpha = term & 1, of_a = term >> 1 & 1, of_b = term >> 2, power = of_alpha + of_a + of_b;
        NUMBER factor = alpha[of_alpha];
        if (factor == 0) continue;
        if ((power >= 2) ^ (of_a && conjugate_a) ^ (of_b && conjugate_b)) factor = -factor;  /* i * i */
        MATRIX part_a = {a.at + of_a, a.row, a.column}, part_b = {b.at + of_b, b.row, b.column};
        MATRIX part_c = {c.at + (power & 1), c.row, c.column};
        if (n == 1) NAME(multiply_vector)(m, k, factor, part_a, part_b, part_c);
        else NAME(multiply)(m, n, k, factor, part_a, part_b, part_c);
    }
}

/* A matrix as BLAS passes it: `leading` numbers from one row or column to the next. */
static MATRIX NAME(matrix)(const void *at, int leading, int by_rows, int parts) {
    ptrdiff_t step = (ptrdiff_t)leading * parts;
    return by_rows ? (MATRIX){(NUMBER *)at, step, parts} : (MATRIX){(NUMBER *)at, parts, step};
}

/* C = beta * C + alpha * A * B; a matrix that is transposed lies the other way round. */
static void NAME(gemm)(
    int complex, int order, int transposed_a, int transposed_b, int m, int n, int k, const void *alpha, const void *a,
    int leading_a, const void *b, int leading_b, const void *beta, void *c, int leading_c) {
    int by_rows = order == ROW_MAJOR, parts = complex ? 2 : 1;
    MATRIX matrix_a = NAME(matrix)(a, leading_a, by_rows ^ (transposed_a != NOT_TRANSPOSED), parts);
    MATRIX matrix_b = NAME(matrix)(b, leading_b, by_rows ^ (transposed_b != NOT_TRANSPOSED), parts);
    NAME(product)(m, n, k, complex, alpha, matrix_a, transposed_a == CONJUGATE, matrix_b, transposed_b == CONJUGATE,
                  beta, NAME(matrix)(c, leading_c, by_rows, parts));
}
