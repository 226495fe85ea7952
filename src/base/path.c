/* Builds and compares paths. */
#include "base/path.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *path_format(char path[static PATH_MAX + 1], const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(path, PATH_MAX + 1, format, args);
        va_end(args);
        return path;
}

bool path_is_within(const char *path, const char *directory)
{
        size_t n = strlen(directory);

        while (n > 0 && directory[n - 1] == '/')
                n--;
        return strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0');
}
