/* Releases a local variable's resource when the variable goes out of scope:
 *
 *     auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
 *
 * Initialize the variable in its declaration. Negative descriptors and NULL are ignored, and errno is
 * preserved. Errors are not reported, so close a file explicitly if its written data matters. For JSON values,
 * jansson has json_auto_t. */
#pragma once

#include <dirent.h>
#include <stdio.h>

#define auto_close    __attribute__((cleanup(cleanup_close)))
#define auto_closedir __attribute__((cleanup(cleanup_closedir)))
/* The static analyzers ignore the attribute, and report a leak if they see the call to fopen(), malloc() or
 * strdup(). Use these two for the results of other functions, such as file_open_stream() and json_dumps(). */
#define auto_fclose __attribute__((cleanup(cleanup_fclose)))
#define auto_free   __attribute__((cleanup(cleanup_free)))

/* Closes `*fd` unless it is negative, and sets it to -1. May also be called directly. */
void cleanup_close(int *fd);
void cleanup_closedir(DIR **directory);
void cleanup_fclose(FILE **stream);
void cleanup_free(void *address_of_pointer);

/* Returns the descriptor in an `auto_close` variable, and keeps it from being closed. */
static inline int take_fd(int *fd)
{
        int taken = *fd;

        *fd = -1;
        return taken;
}
