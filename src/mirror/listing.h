/* listing.h - the sorted names in one directory of a mirrored tree. */
#pragma once

#include <stddef.h>

struct listing {
        size_t count, room;
        char **name;
};

/* `fd` is the directory `dir`. 0, or a negative errno: then nothing is known about its contents (M2). */
int listing_read(int fd, const char *dir, struct listing *ret_listing);
void listing_free(struct listing *n);
