/* Finds the holes in sparse files, so that they need not be read or written. A hole may be larger than the
 * disk. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Returns the end of the hole at offset `at`, but at most `end`. Returns `at` if there is data at that
 * offset, or if holes cannot be detected. */
uint64_t sparse_hole_end(int fd, uint64_t at, uint64_t end);
/* Returns the end of the data at offset `at`, but at most `end`. */
uint64_t sparse_data_end(int fd, uint64_t at, uint64_t end);
/* Returns true if all `n` bytes are zero; `n` must not be 0. Callers look for a hole only after reading such
 * bytes. */
bool sparse_is_all_zero(const uint8_t *bytes, size_t n);
