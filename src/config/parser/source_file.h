/* Reads the text of a configuration file into memory. */
#pragma once

#include <stddef.h>

#define SOURCE_WHY 512

/* Returns the contents of the file without a byte-order mark; the caller frees them. `why` is then "" or a
 * warning about the file's ownership. Returns NULL with the reason in `why` if the file is missing, not text,
 * too large, or has unsafe permissions. */
char *source_read(const char *path, char why[static SOURCE_WHY]);
/* Like source_read(), but reads a descriptor such as standard input to its end, and does not check
 * permissions. */
char *source_take(int fd, char why[static SOURCE_WHY]);
