/* Records renames and missing files by path hash, so that replicas keep the older versions of a lost file
 * under its former names (mirror rule M9). */
#include "resource/mirror/scan/name_history.h"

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

void name_history_record_new_name(struct scan *l, const char *dir, const struct manifest_row *r)
{
        struct rename_record f = {.stamp = r->stamp};

        if (l->timeline && item_is_file(&r->item) && hash_name(l, dir, r->name, f.new_path_hash))
                manifest_record_renames_of_inode(l->manifest, &f, r->inode);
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
