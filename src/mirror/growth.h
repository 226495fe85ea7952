/* growth.h - the primary reads a large file that has grown: once, or only its new part (M25). For the scanning thread only. */
#pragma once

#include "mirror/look.h"

/* Sets the hash of the first `st->st_size` bytes. False: the file is small, has not only grown, or cannot be read. */
bool growth_read(struct look *l, int file, const char *dir, const char *name, const struct stat *st,
                 uint8_t ret_hash[static MIRROR_HASH]);
/* Stops observing all files. */
void growth_forget(void);
