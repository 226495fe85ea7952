/* Computes exact percentages of 64-bit counts for haven-look, without a wider integer type. */
#pragma once

#include <limits.h>

/* Returns part * 100 / whole, rounded down: 4.9% free is less than 5%. Returns 100 if `whole` is 0, and
 * ULLONG_MAX if the result does not fit. */
static inline unsigned long long compute_percent(unsigned long long part, unsigned long long whole)
{
        unsigned long long rest, sum = 0, fraction = 0;

        if (whole == 0)
                return 100;
        /* Compute rest * 100 / whole without overflow. Add `rest` to `sum` 100 times, modulo `whole`, and
         * count in `fraction` how often the sum wraps around. */
        rest = part % whole;
        for (int i = 0; i < 100; i++) {
                if (sum >= whole - rest) {
                        sum -= whole - rest;
                        fraction++;
                } else {
                        sum += rest;
                }
        }
        return part / whole > (ULLONG_MAX - fraction) / 100 ? ULLONG_MAX : part / whole * 100 + fraction;
}
