/* The functions that the compiler calls for the attributes of cleanup.h. */
#include "base/cleanup.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void cleanup_close(int *fd)
{
        int saved = errno;

        if (*fd >= 0)
                close(*fd);
        *fd = -1;
        errno = saved;
}

void cleanup_closedir(DIR **directory)
{
        int saved = errno;

        if (*directory)
                closedir(*directory);
        errno = saved;
}

void cleanup_fclose(FILE **stream)
{
        int saved = errno;

        if (*stream)
                fclose(*stream);
        errno = saved;
}

void cleanup_free(void *address_of_pointer)
{
        void *pointer;

        memcpy(&pointer, address_of_pointer, sizeof(pointer));
        free(pointer);
}
