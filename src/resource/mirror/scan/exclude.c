/* Matches paths against the exclude patterns, and updates the manifest when the patterns change (M29). */
#include "resource/mirror/scan/exclude.h"

#include "base/text.h"
#include "resource/mirror/fs/dir_listing.h"
#include "resource/mirror/scan/pattern.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OWN     "exclude"
#define PRIMARY "exclude-primary"

static bool is_empty(const struct exclude *e)
{
        return !e || (!e->own[0] && !e->primary[0]);
}

bool exclude_has(const struct exclude *e, const char *dir, const char *name, bool is_directory)
{
        char path[ITEM_PATH + ITEM_NAME];

        if (is_empty(e) || (!dir[0] && !name[0]))
                return false;
        text_format(path, sizeof(path), "%s%s%s", dir, dir[0] && name[0] ? "/" : "", name);
        return pattern_excludes(e->own, path, is_directory) ||
               (strcmp(e->own, e->primary) != 0 && pattern_excludes(e->primary, path, is_directory));
}

/* The path buffer is on the heap, because the recursion can be 2000 levels deep. */
bool exclude_is_inside(const struct exclude *e, const struct tree *t, const char *dir)
{
        struct listing names = {0};
        struct stat st;

        if (is_empty(e))
                return false;
        char *below = malloc(ITEM_PATH);
        int fd = tree_directory(t, dir);
        bool found = !below || fd < 0 || listing_read(fd, dir, &names) < 0;
        for (size_t i = 0; i < names.count && !found; i++) {
                if (fstatat(fd, names.name[i], &st, AT_SYMLINK_NOFOLLOW) == -1)
                        continue;
                found = exclude_has(e, dir, names.name[i], S_ISDIR(st.st_mode)) ||
                        (S_ISDIR(st.st_mode) && item_path(dir, names.name[i], below) &&
                         exclude_is_inside(e, t, below));
        }
        listing_free(&names);
        free(below);
        if (fd >= 0)
                close(fd);
        return found;
}

/* Removes the excluded entries below `dir` from the manifest. The recursion appends to `dir` and restores it
 * before returning. */
static void forget_excluded(const struct exclude *e, struct manifest *m, char dir[static ITEM_PATH])
{
        size_t length = strlen(dir);
        struct rows rows;

        manifest_children(m, dir, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                const struct row *r = &rows.row[i];
                if (r->is.kind == ITEM_DIRECTORY && length + strlen(r->name) + 2 <= ITEM_PATH) {
                        text_format(dir + length, ITEM_PATH - length, "%s%s", length ? "/" : "", r->name);
                        forget_excluded(e, m, dir);
                        dir[length] = '\0';
                }
                /* The row of a mount point or database (ITEM_LEFT) does not say whether it is a directory, so
                 * match it both as a file and as a directory. */
                if (exclude_has(e, dir, r->name, r->is.kind == ITEM_DIRECTORY) ||
                    (r->is.kind == ITEM_LEFT && !item_is_file(&r->is) && exclude_has(e, dir, r->name, true)))
                        manifest_forget(m, dir, r->name);
        }
        rows_free(&rows);
}

static void read_patterns(struct manifest *m, const char *name, char ret[static MIRROR_EXCLUDE_BYTES])
{
        ret[manifest_bytes(m, name, ret, MIRROR_EXCLUDE_BYTES - 1)] = '\0';
}

void exclude_read_primary(struct manifest *m, char ret_patterns[static MIRROR_EXCLUDE_BYTES])
{
        read_patterns(m, PRIMARY, ret_patterns);
}

static bool still_excludes(const struct exclude *e, const char *before)
{
        return !before[0] || pattern_covers(e->own, before) || pattern_covers(e->primary, before);
}

int exclude_apply(struct exclude *e, struct manifest *m, const char *own, const char *primary)
{
        struct exclude before, now;

        manifest_begin(m);
        read_patterns(m, OWN, before.own);
        read_patterns(m, PRIMARY, before.primary);
        text_copy(now.own, sizeof(now.own), own);
        text_copy(now.primary, sizeof(now.primary), primary ? primary : before.primary);
        bool changed = strcmp(before.own, now.own) != 0 || strcmp(before.primary, now.primary) != 0;
        if (changed) {
                manifest_set_bytes(m, OWN, now.own, strlen(now.own));
                manifest_set_bytes(m, PRIMARY, now.primary, strlen(now.primary));
                forget_excluded(&now, m, (char[ITEM_PATH]){""});
        }
        /* Some paths may have stopped being excluded, and the replication position says nothing about them
         * (M29). Set the same flag as after a rebuild of the manifest. A replica then compares all its
         * entries with the primary's, and a primary makes the replicas quarantine the files that it does not
         * have. */
        if (!still_excludes(&now, before.own) || !still_excludes(&now, before.primary))
                manifest_set_number(m, "rebuilt", 1);
        int error = manifest_commit(m);
        *e = now;
        return error ? error : changed;
}
