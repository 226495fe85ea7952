/* holes.h - what a sparse file has nothing of need not be read, nor written: a hole may be larger than the disk. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Up to where there is only a hole from `at` on, `end` at most; `at`: there is something, or nobody can say. */
uint64_t hole_end(int fd, uint64_t at, uint64_t end);
/* The same of what is no hole. */
uint64_t data_end(int fd, uint64_t at, uint64_t end);
/* Nothing but zeros: only after such bytes a hole is worth the question. `n` is not 0. */
bool is_zero(const uint8_t *bytes, size_t n);
