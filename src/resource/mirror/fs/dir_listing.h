/* Reads the sorted names in one directory of a mirrored tree. */
#pragma once

#include <stddef.h>

struct listing {
        size_t count, room;
        char **name;
};

/* Lists the directory `dir`, which is open as `fd`. Returns 0 or a negative errno. After an error, the caller
 * must not treat the directory as empty (M2). */
int listing_read(int fd, const char *dir, struct listing *ret_listing);
void listing_free(struct listing *n);
