#ifndef PYMW_TOTAL_H
#define PYMW_TOTAL_H

#include "Python.h"

/* Total(start): what sum() has added so far; .add(item) adds one more, .get() returns the sum. */
extern PyTypeObject pymw_total_type;

#endif
