/* Files and streams whose content is in memory. */
#pragma once

#include <stdio.h>

/* Creates an anonymous file that contains `bytes`, positioned at its start. As the input of a child process,
 * it depends on no disk, and unlike a pipe it never blocks the writer. Returns a close-on-exec descriptor or a
 * negative errno. */
[[nodiscard]] int memory_file_create(const char *name, const void *bytes, size_t n);

/* Like open_memstream(3), but aborts the process if memory runs out. */
FILE *memory_stream_open(char **ret_text, size_t *ret_size);
