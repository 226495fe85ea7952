/* Detects renamed and replaced files during the primary's scans (mirror rules M25, M26). */
#include "resource/mirror/scan/renames.h"

#include "resource/mirror/apply/in_place.h"

#include <string.h>

/* A search for the name under which the manifest knows an inode. */
struct old_name_search {
        const char *dir, *name; /* a name that does not count as a match */
        bool found;
        struct manifest_row row; /* a shallow copy; its name and extended attributes are not valid */
};

static bool store_first_row(void *user, const char *dir, const struct manifest_row *r)
{
        struct old_name_search *f = user;

        f->found = !f->name || strcmp(dir, f->dir) != 0 || strcmp(r->name, f->name) != 0;
        f->row = *r;
        return false;
}

/* Looks up the inode in the manifest, to find the previous name of a renamed file. Files with several hard
 * links are ignored, because a replica creates their new names as links and fetches nothing. */
static bool find_old_name(struct scan *l, uint64_t inode, uint64_t size, struct old_name_search *f)
{
        if (l->timeline && !l->after_promotion)
                manifest_visit(manifest_find_by_inode(l->manifest, inode), store_first_row, f);
        return f->found && !f->row.item.hard_link_id && f->row.item.size > 0 && f->row.item.size <= size;
}

bool scan_should_defer_rename(struct scan *l, const char *dir, const char *name, const struct stat *st)
{
        struct old_name_search f = {.dir = dir, .name = name};

        return l->defer_renames && st->st_size >= APPLY_LARGE_FILE_BYTES &&
               find_old_name(l, st->st_ino, (uint64_t)st->st_size, &f);
}

void scan_detect_rename(struct scan *l, struct manifest_row *r)
{
        struct old_name_search f = {0};

        if (r->item.type != ITEM_FILE || !find_old_name(l, r->inode, r->item.size, &f))
                return;
        bool same = item_same_content(&f.row.item, &r->item);
        l->found_rename |= same || f.row.item.size >= APPLY_LARGE_FILE_BYTES / 2;
        /* Keep the content's earlier `content_version`, so that it does not count as new and is not sent
         * inline again. */
        if (same)
                r->content_version =
                        f.row.stamp.timeline == l->timeline && f.row.content_version < r->content_version
                                ? f.row.content_version
                                : 0;
}

void scan_record_replacement(struct scan *l, const struct manifest_row *old, const struct manifest_row *new)
{
        struct content_record c = {.version = l->version};

        if (!l->timeline || old->item.type != ITEM_FILE || old->item.size < APPEND_FILE_SIZE_MIN)
                return;
        /* A later write does not hide the replacement from a replica that has not seen it yet. */
        bool replaced =
                new &&new->item.type == ITEM_FILE &&
                (new->inode != old->inode ||
                 manifest_content_get(l->manifest, CONTENT_REPLACED_NOT_APPENDED, old->item.hash, &c));
        manifest_content_remove(l->manifest, CONTENT_REPLACED_NOT_APPENDED, old->item.hash);
        if (!replaced || new->item.size < APPEND_FILE_SIZE_MIN)
                return;
        memcpy(c.hash, new->item.hash, MIRROR_HASH_SIZE);
        manifest_content_add(l->manifest, CONTENT_REPLACED_NOT_APPENDED, &c);
}

bool scan_is_replacement(struct manifest *m, const struct manifest_row *r, uint64_t since)
{
        struct content_record c;

        return r->item.type == ITEM_FILE && r->item.size > APPEND_FILE_SIZE_MIN &&
               manifest_content_get(m, CONTENT_REPLACED_NOT_APPENDED, r->item.hash, &c) && c.version > since;
}
