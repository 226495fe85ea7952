/* Recognizes hard links and moved files during a scan, so that their content need not be read again (mirror
 * rule M5). */
#include "resource/mirror/scan/hard_links.h"

#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/scan/renames.h"

struct link_search {
        struct scan *scan;
        int64_t ctime;
        uint64_t hard_link_id;
        /* the manifest already has this file, unchanged, under another name; `item` is a copy of that
         * entry */
        bool moved;
        struct item item;
};

static bool reuse_unchanged_row(void *user, const char *dir, const struct manifest_row *r)
{
        struct link_search *k = user;

        k->hard_link_id = r->item.hard_link_id;
        k->moved = item_copy(&r->item, &k->item) == 0;
        return false;
}

static bool reuse_hard_link_id(void *user, const char *dir, const struct manifest_row *r)
{
        struct link_search *k = user;

        k->hard_link_id = r->item.hard_link_id;
        return !k->hard_link_id;
}

static bool queue_stale_hard_link_for_scan(void *user, const char *dir, const struct manifest_row *r)
{
        struct link_search *k = user;

        if (r->ctime != k->ctime)
                path_set_add_name(&k->scan->rescan_paths, dir, r->name);
        return true;
}

/* Looks up the file's other names in the manifest. A file need not be read if it is recorded in its present
 * state under another name, for example after its directory was moved. */
static void find_hard_links_in_manifest(struct scan *l, const struct stat *st, struct link_search *ret_links)
{
        *ret_links = (struct link_search){.scan = l, .ctime = item_timespec_ns(&st->st_ctim)};
        manifest_visit(manifest_find_by_inode_ctime(l->manifest, st->st_ino, ret_links->ctime),
                       reuse_unchanged_row, ret_links);
        if (st->st_nlink >= 2 && !ret_links->hard_link_id)
                manifest_visit(manifest_find_by_inode(l->manifest, st->st_ino), reuse_hard_link_id,
                               ret_links);
        if (st->st_nlink < 2)
                ret_links->hard_link_id = 0;
        else if (!ret_links->hard_link_id)
                ret_links->hard_link_id = (st->st_ino * 0x9E3779B97F4A7C15ULL ^ l->timeline) >> 1 | 1;
}

enum content_result hard_links_read_file(struct scan *l, int fd, const char *dir, const char *name,
                                         const struct stat *st, struct item *i, int64_t *ret_ctime)
{
        struct link_search links;
        enum content_result r = CONTENT_OK;

        if (scan_should_defer_rename(l, dir, name, st))
                return CONTENT_DEFERRED;
        find_hard_links_in_manifest(l, st, &links);
        if (links.moved && links.item.size == (uint64_t)st->st_size) {
                *i = links.item;
                *ret_ctime = links.ctime;
                if (l->timeline)
                        attributes_report_unreplicated(fd, dir, name);
        } else {
                item_destroy(&links.item);
                r = content_read_file(l, fd, dir, name, st->st_ino, i, ret_ctime);
                /* The file's other hard links have changed too, so queue those with outdated manifest rows
                 * for the next scan (mirror rule M5). This happens only when the file has stopped changing,
                 * and only for the first name that is read. */
                if (r == CONTENT_OK && *ret_ctime != 0)
                        manifest_visit(manifest_find_by_inode(l->manifest, st->st_ino),
                                       queue_stale_hard_link_for_scan, &links);
        }
        i->hard_link_id = links.hard_link_id;
        return r;
}
