/* Matches paths against the exclude patterns, and updates the manifest when the patterns change (mirror rule
 * M29). */
#include "resource/mirror/scan/exclude.h"

#include "base/text.h"
#include "resource/mirror/scan/pattern.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#define KEY_LOCAL_PATTERNS   "exclude"
#define KEY_PRIMARY_PATTERNS "exclude-primary"

static bool is_empty(const struct exclude_patterns *e)
{
        return !e || (!e->local[0] && !e->primary[0]);
}

bool exclude_matches(const struct exclude_patterns *e, const char *dir, const char *name, bool is_directory)
{
        char path[ITEM_PATH_SIZE + ITEM_NAME_SIZE];

        if (is_empty(e) || (!dir[0] && !name[0]))
                return false;
        text_format(path, sizeof(path), "%s%s%s", dir, dir[0] && name[0] ? "/" : "", name);
        return pattern_excludes(e->local, path, is_directory) ||
               (strcmp(e->local, e->primary) != 0 && pattern_excludes(e->primary, path, is_directory));
}

/* The path buffer is on the heap, because the recursion can be 2000 levels deep. */
bool exclude_matches_descendant(const struct exclude_patterns *e, const struct mirror_tree *t,
                                const char *dir)
{
        auto_listing struct dir_listing names = {0};
        struct stat st;

        if (is_empty(e))
                return false;
        char *below = malloc(ITEM_PATH_SIZE);
        auto_close int fd = tree_open_directory(t, dir);
        bool found = !below || fd < 0 || dir_listing_read(fd, dir, &names) < 0;
        for (size_t i = 0; i < names.count && !found; i++) {
                if (fstatat(fd, names.name[i], &st, AT_SYMLINK_NOFOLLOW) == -1)
                        continue;
                found = exclude_matches(e, dir, names.name[i], S_ISDIR(st.st_mode)) ||
                        (S_ISDIR(st.st_mode) && item_path_join(dir, names.name[i], below) &&
                         exclude_matches_descendant(e, t, below));
        }
        free(below);
        return found;
}

/* Removes the excluded entries below `dir` from the manifest. The recursion appends to `dir` and restores it
 * before returning. */
static void delete_excluded_rows(const struct exclude_patterns *e, struct manifest *m,
                                 char dir[static ITEM_PATH_SIZE])
{
        size_t length = strlen(dir);
        auto_rows struct manifest_rows rows = {0};

        manifest_get_children(m, dir, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                const struct manifest_row *r = &rows.row[i];
                if (r->item.type == ITEM_DIRECTORY && length + strlen(r->name) + 2 <= ITEM_PATH_SIZE) {
                        text_format(dir + length, ITEM_PATH_SIZE - length, "%s%s", length ? "/" : "",
                                    r->name);
                        delete_excluded_rows(e, m, dir);
                        dir[length] = '\0';
                }
                /* The row of a mount point or database (ITEM_SKIPPED) does not say whether it is a directory,
                 * so match it both as a file and as a directory. */
                if (exclude_matches(e, dir, r->name, r->item.type == ITEM_DIRECTORY) ||
                    (r->item.type == ITEM_SKIPPED && !item_is_file(&r->item) &&
                     exclude_matches(e, dir, r->name, true)))
                        manifest_delete(m, dir, r->name);
        }
}

static void read_patterns(struct manifest *m, const char *name, char ret[static MIRROR_EXCLUDE_BYTES_MAX])
{
        ret[manifest_get_bytes(m, name, ret, MIRROR_EXCLUDE_BYTES_MAX - 1)] = '\0';
}

void exclude_read_primary_patterns(struct manifest *m, char ret_patterns[static MIRROR_EXCLUDE_BYTES_MAX])
{
        read_patterns(m, KEY_PRIMARY_PATTERNS, ret_patterns);
}

static bool still_excludes(const struct exclude_patterns *e, const char *before)
{
        return !before[0] || pattern_excludes_superset(e->local, before) ||
               pattern_excludes_superset(e->primary, before);
}

int exclude_apply_patterns(struct exclude_patterns *e, struct manifest *m, const char *own,
                           const char *primary)
{
        struct exclude_patterns before, now;

        manifest_begin(m);
        read_patterns(m, KEY_LOCAL_PATTERNS, before.local);
        read_patterns(m, KEY_PRIMARY_PATTERNS, before.primary);
        text_copy(now.local, sizeof(now.local), own);
        text_copy(now.primary, sizeof(now.primary), primary ? primary : before.primary);
        bool changed = strcmp(before.local, now.local) != 0 || strcmp(before.primary, now.primary) != 0;
        if (changed) {
                manifest_set_bytes(m, KEY_LOCAL_PATTERNS, now.local, strlen(now.local));
                manifest_set_bytes(m, KEY_PRIMARY_PATTERNS, now.primary, strlen(now.primary));
                delete_excluded_rows(&now, m, (char[ITEM_PATH_SIZE]){""});
        }
        /* Some paths may have stopped being excluded, and the replication position says nothing about them
         * (mirror rule M29). Set the same flag as after a rebuild of the manifest. A replica then compares
         * all its entries with the primary's, and a primary makes the replicas quarantine the files that it
         * does not have. */
        if (!still_excludes(&now, before.local) || !still_excludes(&now, before.primary))
                manifest_set_number(m, "rebuilt", 1);
        int error = manifest_commit(m);
        *e = now;
        return error ? error : changed;
}
