/* Reallocates arrays of any element type. */
#include "base/array.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define CAPACITY_MIN 8

static char *resize(void *address_of_array, size_t count, size_t element_size)
{
        void *array;

        memcpy(&array, address_of_array, sizeof(array));
        void *resized = reallocarray(array, count, element_size);
        if (resized)
                memcpy(address_of_array, &resized, sizeof(resized));
        return resized;
}

bool array_reserve(void *address_of_array, size_t *capacity, size_t needed, size_t element_size)
{
        if (needed <= *capacity)
                return true;
        size_t wanted = MAX(needed, MAX(2 * *capacity, CAPACITY_MIN));
        if (!resize(address_of_array, wanted, element_size))
                return false;
        *capacity = wanted;
        return true;
}

void *array_append(void *address_of_array, size_t *count, size_t element_size)
{
        char *array = resize(address_of_array, *count + 1, element_size);

        return array ? memset(array + (*count)++ * element_size, 0, element_size) : nullptr;
}
