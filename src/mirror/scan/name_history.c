/* Follows files from name to name. Renames and missing files are recorded by path hash, so that replicas keep
 * the older versions of a lost file under its former names (mirror rule M9). */
#include "mirror/scan/name_history.h"

#include "mirror/apply/in_place.h"
#include "mirror/fs/attributes.h"

#include <string.h>

static bool hash_name(struct scan *l, const char *dir, const char *name,
                      uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        char path[ITEM_PATH_SIZE];

        if (!item_path_join(dir, name, path))
                return false;
        hash_path(l->hash, path, ret_hash);
        return true;
}

void name_history_mark_version_lost(struct scan *l, const char *dir, const struct manifest_row *r)
{
        struct content_record c = {.version = r->stamp.version, .origin = r->stamp.timeline};

        if (!hash_name(l, dir, r->name, c.hash))
                return;
        manifest_content_add(l->manifest, CONTENT_MISSING, &c);
        manifest_mark_old_names_missing(l->manifest, c.hash, r->inode, r->stamp);
}

/* If the manifest already has the file under another name, this records a rename to that name. The record is
 * needed only if the file's content is later lost. Such a loss affects all hard links at once, so recording
 * one of them is enough. Otherwise the old name is remembered until name_history_record_new_name() finds the
 * file. */
void name_history_record_unlink(struct scan *l, const char *dir, const struct manifest_row *r)
{
        struct content_record c = {.version = l->version, .origin = r->inode};
        struct rename_record f = {.stamp = {.timeline = l->timeline, .version = l->version}};
        char path[ITEM_PATH_SIZE];

        if (!hash_name(l, dir, r->name, c.hash))
                return;
        if (!manifest_find_other_hard_link(l->manifest, r->inode, dir, r->name, path)) {
                manifest_content_add(l->manifest, CONTENT_UNLINKED_NAMES, &c);
                return;
        }
        hash_path(l->hash, path, f.new_path_hash);
        memcpy(f.old_path_hash, c.hash, MIRROR_HASH_SIZE);
        manifest_add_rename(l->manifest, &f);
}

/* --- Renamed and replaced files (mirror rules M25, M26) --- */

/* Returns true if `old`, the first row of an inode, can be its previous name. Files with several hard
 * links are ignored, because a replica creates their new names as links and fetches nothing. */
static bool is_renamed_from(const struct manifest_row *old, uint64_t size)
{
        return !old->item.hard_link_id && old->item.size > 0 && old->item.size <= size;
}

/* Returns true if a large renamed file must be left to a later scan. The deletion of the old name must reach
 * the replicas together with the new name, and this scan cannot record that deletion. */
static bool should_defer_rename(struct scan *l, const struct scan_target *t)
{
        if (l->defer_renames && t->st.st_size >= APPLY_LARGE_FILE_BYTES && l->timeline && !l->after_promotion)
                MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, t->st.st_ino))
                        return (strcmp(c.dir, t->dir) != 0 || strcmp(c.row.name, t->name) != 0) &&
                               is_renamed_from(&c.row, (uint64_t)t->st.st_size);
        return false;
}

void name_history_record_new_name(struct scan *l, const char *dir, struct manifest_row *r)
{
        auto_row struct manifest_row old = {0};
        struct rename_record f = {.stamp = r->stamp};

        if (l->timeline && item_is_file(&r->item) && hash_name(l, dir, r->name, f.new_path_hash))
                manifest_record_renames_of_inode(l->manifest, &f, r->inode);
        if (r->item.type != ITEM_FILE || !l->timeline || l->after_promotion ||
            !manifest_first(manifest_find_by_inode(l->manifest, r->inode), &old) ||
            !is_renamed_from(&old, r->item.size))
                return;
        bool same = item_same_content(&old.item, &r->item);
        l->found_rename |= same || old.item.size >= APPLY_LARGE_FILE_BYTES / 2;
        /* Keep the content's earlier `content_version`, so that it does not count as new and is not sent
         * inline again. */
        if (same)
                r->content_version =
                        old.stamp.timeline == l->timeline && old.content_version < r->content_version
                                ? old.content_version
                                : 0;
}

void scan_record_replacement(struct scan *l, const struct manifest_row *old, const struct manifest_row *new)
{
        struct content_record c = {.version = l->version};

        if (!l->timeline || old->item.type != ITEM_FILE || old->item.size < APPEND_FILE_SIZE_MIN)
                return;
        /* A later write does not hide the replacement from a replica that has not seen it yet. */
        bool replaced =
                new != nullptr && new->item.type == ITEM_FILE &&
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

/* --- Hard links and moved files, whose content need not be read again (mirror rule M5) --- */

/* `known` is the ID of a name that is recorded in the file's present state, or 0. */
static uint64_t choose_hard_link_id(struct scan *l, const struct stat *st, uint64_t known)
{
        if (known)
                return known;
        MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, st->st_ino))
                if (c.row.item.hard_link_id)
                        return c.row.item.hard_link_id;
        return (st->st_ino * 0x9E3779B97F4A7C15ULL ^ l->timeline) >> 1 | 1;
}

/* The file's other hard links have changed too, so the next scan must read those with outdated manifest rows (mirror rule
 * M5). A file that may still be changing has no ctime to compare, and no further event need follow. */
static void queue_outdated_links(struct scan *l, const struct scan_target *t)
{
        if (t->ctime == 0 && (t->st.st_nlink < 2 || !l->timeline))
                return;
        MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, t->st.st_ino))
                if (t->ctime != 0 ? c.row.ctime != item_timespec_ns(&t->st.st_ctim)
                                  : !item_equal(&c.row.item, t->item))
                        path_set_add_name(&l->rescan_paths, c.dir, c.row.name);
}

enum content_result hard_links_read_file(struct scan *l, struct scan_target *t)
{
        auto_row struct manifest_row same = {0};
        int64_t ctime = item_timespec_ns(&t->st.st_ctim);
        enum content_result r = CONTENT_OK;

        if (should_defer_rename(l, t))
                return CONTENT_DEFERRED;
        /* A file need not be read if it is recorded in its present state under another name, for example after
         * its directory was moved. */
        bool moved = manifest_first(manifest_find_by_inode_ctime(l->manifest, t->st.st_ino, ctime), &same);
        uint64_t id = t->st.st_nlink < 2 ? 0 : choose_hard_link_id(l, &t->st, same.item.hard_link_id);
        if (moved && same.item.size == (uint64_t)t->st.st_size && item_copy(&same.item, t->item) == 0) {
                t->ctime = ctime;
                if (l->timeline)
                        attributes_report_unreplicated(t->dir_fd, t->dir, t->name);
        } else {
                r = content_read_file(l, t);
                t->item->hard_link_id = id;
                if (r == CONTENT_OK)
                        queue_outdated_links(l, t);
        }
        t->item->hard_link_id = id;
        return r;
}
