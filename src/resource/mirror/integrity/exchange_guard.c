/* Undoes a repair's file exchange if an application has changed the old file (mirror rule M27). */
#include "resource/mirror/integrity/exchange_guard.h"

#include "resource/mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Returns true if the file that a repair has just replaced still matches `c->expected`. The ctime is ignored,
 * because the rename has changed it. The function checks for writers before it reads the mtime, so that a
 * writer that finishes between the two checks is still detected. */
static bool is_file_unchanged(const struct applier *c, int at, const char *name)
{
        const struct stat *expected = c->expected;
        struct stat st;

        if (tree_stat(c->tree, at, name, &st) == -1 || !S_ISREG(st.st_mode))
                return false;
        int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd == -1)
                return false;
        bool same = !content_has_writer(fd) && tree_stat(c->tree, fd, "", &st) == 0 &&
                    st.st_ino == expected->st_ino && st.st_size == expected->st_size &&
                    item_timespec_ns(&st.st_mtim) == item_timespec_ns(&expected->st_mtim) &&
                    st.st_mode == expected->st_mode && st.st_uid == expected->st_uid &&
                    st.st_gid == expected->st_gid;
        close(fd);
        return same;
}

int exchange_guard_verify(const struct applier *c, int at, const char *old, int dir, const char *name)
{
        if (!c->expected || is_file_unchanged(c, at, old))
                return 0;
        return renameat2(at, old, dir, name, RENAME_EXCHANGE) == -1 ? -errno : -ESTALE;
}
