/* Builds and compares paths as text. No function accesses the file system. */
#pragma once

#include <limits.h>

/* Formats a path that is valid until the end of the enclosing block, as in unlink(PATH_FORMAT("%s/pid", dir)).
 * A truncated result is still too long for the kernel, so it cannot name another file. */
#define PATH_FORMAT(...) path_format((char[PATH_MAX + 1]){0}, __VA_ARGS__)
const char *path_format(char path[static PATH_MAX + 1], const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* Returns true if `path` is `directory` or lies below it. Slashes at the end of `directory` are ignored, so
 * both "/" and "" contain every absolute path. */
bool path_is_within(const char *path, const char *directory);
