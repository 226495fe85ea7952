/* Reads and sorts the names in a directory, omitting those that tree_is_reserved_path() excludes. */
#include "resource/mirror/fs/dir_listing.h"

#include "resource/mirror/fs/tree.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void dir_listing_free(struct dir_listing *n)
{
        for (size_t i = 0; i < n->count; i++)
                free(n->name[i]);
        free(n->name);
}

static int compare_strings(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

static int add_name(struct dir_listing *n, const char *name)
{
        if (n->count == n->capacity) {
                size_t capacity = n->capacity ? 2 * n->capacity : 32;
                char **more = realloc(n->name, capacity * sizeof(*more));
                if (!more)
                        return -ENOMEM;
                n->name = more;
                n->capacity = capacity;
        }
        n->name[n->count] = strdup(name);
        return n->name[n->count] ? (n->count++, 0) : -ENOMEM;
}

int dir_listing_read(int fd, const char *dir, struct dir_listing *ret_listing)
{
        struct dir_listing n = {0};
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
                    !tree_is_reserved_path(dir, e->d_name))
                        error = add_name(&n, e->d_name);
        if (!error && errno)
                error = -errno;
        closedir(d);
        if (error) {
                dir_listing_free(&n);
                return error;
        }
        if (n.count > 1)
                qsort(n.name, n.count, sizeof(*n.name), compare_strings);
        *ret_listing = n;
        return 0;
}
