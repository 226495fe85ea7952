/* Reads and sorts the names in a directory, omitting those that tree_passes_over() excludes. */
#include "resource/mirror/fs/dir_listing.h"

#include "resource/mirror/fs/tree.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void listing_free(struct listing *n)
{
        for (size_t i = 0; i < n->count; i++)
                free(n->name[i]);
        free(n->name);
}

static int by_text(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

static int add_name(struct listing *n, const char *name)
{
        if (n->count == n->room) {
                size_t room = n->room ? 2 * n->room : 32;
                char **more = realloc(n->name, room * sizeof(*more));
                if (!more)
                        return -ENOMEM;
                n->name = more;
                n->room = room;
        }
        n->name[n->count] = strdup(name);
        return n->name[n->count] ? (n->count++, 0) : -ENOMEM;
}

int listing_read(int fd, const char *dir, struct listing *ret_listing)
{
        struct listing n = {0};
        int error = 0, own = dup(fd);
        DIR *d = own == -1 ? NULL : fdopendir(own);

        if (!d) {
                error = -errno;
                if (own != -1)
                        close(own);
                return error;
        }
        rewinddir(d);
        for (struct dirent *e; errno = 0, !error && (e = readdir(d));)
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
                    !tree_passes_over(dir, e->d_name))
                        error = add_name(&n, e->d_name);
        if (!error && errno)
                error = -errno;
        closedir(d);
        if (error) {
                listing_free(&n);
                return error;
        }
        if (n.count > 1)
                qsort(n.name, n.count, sizeof(*n.name), by_text);
        *ret_listing = n;
        return 0;
}
