/* Records renames and missing files by path hash, so that replicas keep the older versions of a lost file
 * under its former names (M9). */
#include "resource/mirror/scan/name_history.h"

#include <string.h>

static bool hash_name(struct look *l, const char *dir, const char *name, uint8_t ret_hash[static MIRROR_HASH])
{
        char path[ITEM_PATH];

        if (!item_path(dir, name, path))
                return false;
        hash_path(l->hash, path, ret_hash);
        return true;
}

void names_lack(struct look *l, const char *dir, const struct row *r)
{
        struct content c = {.version = r->stamp.version, .born = r->stamp.line};

        if (!hash_name(l, dir, r->name, c.hash))
                return;
        manifest_content_add(l->manifest, CONTENT_LACKED, &c);
        manifest_lack_names(l->manifest, c.hash, r->inode, r->stamp);
}

void names_arrive(struct look *l, const char *dir, const struct row *r)
{
        struct former f = {.stamp = r->stamp};

        if (l->line && item_is_file(&r->is) && hash_name(l, dir, r->name, f.name))
                manifest_former_follow(l->manifest, &f, r->inode);
}

/* If the manifest already has the file under another name, this records a rename to that name. One other name
 * suffices, because a content is lost under all of its names at once. Otherwise the old name is remembered
 * until names_arrive() finds the file. */
void names_part(struct look *l, const char *dir, const struct row *r)
{
        struct content c = {.version = l->version, .born = r->inode};
        struct former f = {.stamp = {.line = l->line, .version = l->version}};
        char path[ITEM_PATH];

        if (!hash_name(l, dir, r->name, c.hash))
                return;
        if (!manifest_other_name(l->manifest, r->inode, dir, r->name, path)) {
                manifest_content_add(l->manifest, CONTENT_NAMES, &c);
                return;
        }
        hash_path(l->hash, path, f.name);
        memcpy(f.before, c.hash, MIRROR_HASH);
        manifest_former_put(l->manifest, &f);
}
