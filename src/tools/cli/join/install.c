/* Installs the files that `haven join` has received, with backups that allow a rollback. */
#include "tools/cli/join/install.h"

#include "base/file.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_there(const char *path)
{
        struct stat st;

        return lstat(path, &st) == 0;
}

static bool holds(const char *path, const void *bytes, size_t n)
{
        char *old = malloc(n + 1);
        bool same = old && file_read(path, old, n + 1) == (ssize_t)n && memcmp(old, bytes, n) == 0;

        free(old);
        return same;
}

/* Renames the file to PATH.before-join, or to PATH.before-join.N with the first free number if that name is
 * taken. */
static int put_aside(struct place *p)
{
        char aside[PATH_SIZE];

        for (int i = 1; i < 1000; i++) {
                int n = i == 1 ? snprintf(aside, sizeof(aside), "%s.before-join", p->path)
                               : snprintf(aside, sizeof(aside), "%s.before-join.%d", p->path, i);
                if (n >= (int)sizeof(aside))
                        return -ENAMETOOLONG;
                if (is_there(aside))
                        continue;
                if (rename(p->path, aside) == -1)
                        return -errno;
                text_copy(p->aside, sizeof(p->aside), aside);
                return 0;
        }
        return -EEXIST;
}

static struct place *next(struct places *p, const char *path)
{
        assert(p->count < PLACES_MAX);
        struct place *here = &p->place[p->count];
        *here = (struct place){0};
        return text_copy(here->path, sizeof(here->path), path) ? here : NULL;
}

static void undo(const struct place *p)
{
        if (p->fresh)
                unlink(p->path);
        if (p->aside[0] && rename(p->aside, p->path) == -1)
                fprintf(stderr,
                        "haven: cannot restore %s from its backup %s: %s; rename the backup manually\n",
                        p->path, p->aside, strerror(errno));
}

static int make_directory_of(const char *path)
{
        char copy[PATH_SIZE];

        text_copy(copy, sizeof(copy), path);
        return mkdir(dirname(copy), 0755) == -1 && errno != EEXIST ? -errno : 0;
}

int place_file(struct places *p, const char *path, const void *bytes, size_t n, unsigned mode)
{
        struct place *here = next(p, path);
        int error = here ? make_directory_of(path) : -ENAMETOOLONG;
        bool same = !error && holds(path, bytes, n);

        if (!error && !same && is_there(path))
                error = put_aside(here);
        if (error)
                return error;
        error = file_replace(path, bytes, n, mode);
        if (error) {
                undo(here);
                return error;
        }
        here->fresh = !same;
        p->count++;
        return 0;
}

int place_nothing(struct places *p, const char *path)
{
        struct place *here = next(p, path);
        int error = !here ? -ENAMETOOLONG : is_there(path) ? put_aside(here) : 0;

        p->count += !error && here->aside[0];
        return error;
}

void places_undo(struct places *p)
{
        while (p->count > 0)
                undo(&p->place[--p->count]);
}
