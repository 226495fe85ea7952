/* Detects renamed and replaced files during the primary's scans (M25, M26). */
#include "resource/mirror/scan/renames.h"

#include "resource/mirror/apply/in_place.h"

#include <string.h>

/* A search for the name under which the manifest knows an inode. */
struct former_row {
        const char *dir, *name; /* a name that does not count as a match */
        bool found;
        struct row row; /* a shallow copy; its name and extended attributes are not valid */
};

static bool take_first(void *user, const char *dir, const struct row *r)
{
        struct former_row *f = user;

        f->found = !f->name || strcmp(dir, f->dir) != 0 || strcmp(r->name, f->name) != 0;
        f->row = *r;
        return false;
}

/* Finds the row of a renamed file. Files with several hard links are ignored, because a replica links to
 * those anyway. */
static bool find_former(struct look *l, uint64_t inode, uint64_t size, struct former_row *f)
{
        if (l->line && !l->inherits)
                manifest_with_inode(l->manifest, inode, take_first, f);
        return f->found && !f->row.is.shared && f->row.is.size > 0 && f->row.is.size <= size;
}

bool renames_postpone(struct look *l, const char *dir, const char *name, const struct stat *st)
{
        struct former_row f = {.dir = dir, .name = name};

        return l->postpones && st->st_size >= COPY_LARGE &&
               find_former(l, st->st_ino, (uint64_t)st->st_size, &f);
}

void renames_arrive(struct look *l, struct row *r)
{
        struct former_row f = {0};

        if (r->is.kind != ITEM_FILE || !find_former(l, r->inode, r->is.size, &f))
                return;
        bool same = item_same_content(&f.row.is, &r->is);
        l->renamed |= same || f.row.is.size >= COPY_LARGE / 2;
        /* Keep the content's earlier `born`, so that it does not count as new and is not sent inline
         * again. */
        if (same)
                r->born = f.row.stamp.line == l->line && f.row.born < r->born ? f.row.born : 0;
}

void renames_replace(struct look *l, const struct row *old, const struct row *new)
{
        struct content c = {.version = l->version};

        if (!l->line || old->is.kind != ITEM_FILE || old->is.size < UPDATE_LEAST)
                return;
        manifest_content_remove(l->manifest, CONTENT_REPLACING, old->is.hash);
        if (!new || new->is.kind != ITEM_FILE || new->inode == old->inode || new->is.size <= old->is.size)
                return;
        memcpy(c.hash, new->is.hash, MIRROR_HASH);
        manifest_content_add(l->manifest, CONTENT_REPLACING, &c);
}

bool renames_has_replaced(struct manifest *m, const struct row *r)
{
        struct content c;

        return r->is.kind == ITEM_FILE && r->is.size > UPDATE_LEAST &&
               manifest_content_get(m, CONTENT_REPLACING, r->is.hash, &c);
}
