/* Reads the text of a configuration file into memory. */
#pragma once

#include <stddef.h>

#define SOURCE_REASON_SIZE 512

/* Returns the contents of the file without a byte-order mark; the caller frees them. `why` is then "" or a
 * warning about the file's ownership. Returns NULL with the reason in `why` if the file is missing, not text,
 * too large, or has unsafe permissions. */
char *config_source_read_file(const char *path, char why[static SOURCE_REASON_SIZE]);
/* Like config_source_read_file(), but reads a descriptor such as standard input to its end, and does not
 * check permissions. */
char *config_source_read_fd(int fd, char why[static SOURCE_REASON_SIZE]);
