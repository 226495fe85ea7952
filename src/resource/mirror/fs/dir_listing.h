/* Reads the sorted names in one directory of a mirrored tree. */
#pragma once

#include <stddef.h>

struct dir_listing {
        size_t count, capacity;
        char **name;
};

/* Lists the directory `dir`, which is open as `fd`. Returns 0 or a negative errno. After an error, the caller
 * must not treat the directory as empty (mirror rule M2). */
int dir_listing_read(int fd, const char *dir, struct dir_listing *ret_listing);
void dir_listing_free(struct dir_listing *n);
