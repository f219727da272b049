/* What the module's C calls and programs for Windows lack: they have no C library, and Zig has no nearbyint there. */

/* The headers for Windows make calls of `isnan`. */
int __isnan(double number) { return number != number; }
int __isnanf(float number) { return number != number; }

/* To add the first number of which all greater ones are whole rounds a smaller one, a half to the even number. */
#define ROUND(number, size, whole, sign) (size(number) < whole ? sign(size(number) + whole - whole, number) : number)

double nearbyint(double number) { return ROUND(number, __builtin_fabs, 0x1p52, __builtin_copysign); }
float nearbyintf(float number) { return ROUND(number, __builtin_fabsf, 0x1p23f, __builtin_copysignf); }
