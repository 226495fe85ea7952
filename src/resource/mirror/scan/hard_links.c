/* Recognizes hard links and moved files during a scan, so that their content need not be read again (M5). */
#include "resource/mirror/scan/hard_links.h"

#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/scan/renames.h"

struct links {
        struct look *look;
        int64_t ctime;
        uint64_t shared;
        bool moved; /* `is` holds the recorded item of another name of the unchanged file */
        struct item is;
};

static bool take_unchanged(void *user, const char *dir, const struct row *r)
{
        struct links *k = user;

        k->shared = r->is.shared;
        k->moved = item_copy(&r->is, &k->is) == 0;
        return false;
}

static bool take_shared(void *user, const char *dir, const struct row *r)
{
        struct links *k = user;

        k->shared = r->is.shared;
        return !k->shared;
}

static bool mark_stale(void *user, const char *dir, const struct row *r)
{
        struct links *k = user;

        if (r->ctime != k->ctime)
                marks_add_name(&k->look->again, dir, r->name);
        return true;
}

/* Looks up the file's other names in the manifest. A file need not be read if it is recorded in its present
 * state under another name, for example after its directory was moved. */
static void see_links(struct look *l, const struct stat *st, struct links *ret_links)
{
        *ret_links = (struct links){.look = l, .ctime = item_time(&st->st_ctim)};
        manifest_with_state(l->manifest, st->st_ino, ret_links->ctime, take_unchanged, ret_links);
        if (st->st_nlink >= 2 && !ret_links->shared)
                manifest_with_inode(l->manifest, st->st_ino, take_shared, ret_links);
        if (st->st_nlink < 2)
                ret_links->shared = 0;
        else if (!ret_links->shared)
                ret_links->shared = (st->st_ino * 0x9E3779B97F4A7C15ULL ^ l->line) >> 1 | 1;
}

enum content_read links_read_file(struct look *l, int fd, const char *dir, const char *name,
                                  const struct stat *st, struct item *i, int64_t *ret_ctime)
{
        struct links links;
        enum content_read r = CONTENT_READ;

        if (renames_postpone(l, dir, name, st))
                return CONTENT_LATER;
        see_links(l, st, &links);
        if (links.moved && links.is.size == (uint64_t)st->st_size) {
                *i = links.is;
                *ret_ctime = links.ctime;
                if (l->line)
                        attributes_report(fd, dir, name);
        } else {
                item_done(&links.is);
                r = content_of(l, fd, dir, name, st->st_ino, i, ret_ctime);
                /* The file's other hard links have changed too, so mark those with outdated rows for the next
                 * scan (M5). This happens only when the file has stopped changing, and only for the first
                 * name that is read. */
                if (r == CONTENT_READ && *ret_ctime != 0)
                        manifest_with_inode(l->manifest, st->st_ino, mark_stale, &links);
        }
        i->shared = links.shared;
        return r;
}
