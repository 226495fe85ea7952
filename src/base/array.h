/* Grows arrays on the heap. An empty array is NULL, and the owner releases an array with free(). Growth can
 * move the elements. If memory runs out, the array and its counters stay unchanged. */
#pragma once

#include <stddef.h>

/* Makes room for `needed` elements, and at least doubles `capacity` if the array must grow. Returns false if
 * memory runs out. */
#define ARRAY_RESERVE(array, capacity, needed)                                                               \
        array_reserve(&(array), &(capacity), needed, sizeof(typeof(*(array))))

/* Appends a zeroed element and increments `count`. Returns the element, or NULL if memory runs out. Each call
 * reallocates the array, so use ARRAY_RESERVE() for long arrays. */
#define ARRAY_APPEND(array, count) ((typeof(array))array_append(&(array), &(count), sizeof(typeof(*(array)))))

bool array_reserve(void *address_of_array, size_t *capacity, size_t needed, size_t element_size);
void *array_append(void *address_of_array, size_t *count, size_t element_size);
