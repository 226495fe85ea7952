/* The manifest's queries about hard links, and about files that can be reused under another name. */
#include "resource/mirror/manifest/manifest_internal.h"

uint64_t manifest_count_links(struct manifest *m, uint64_t inode, uint64_t shared)
{
        sqlite3_stmt *s = ask(m, LINKS_COUNT, "ii", (int64_t)inode, (int64_t)shared);
        uint64_t n = next(m, s) ? (uint64_t)sqlite3_column_int64(s, 0) : 0;

        if (s)
                sqlite3_reset(s);
        return n;
}

void manifest_change_links(struct manifest *m, uint64_t inode, const struct item *is, int64_t ctime)
{
        run(m, ask(m, LINKS_CHANGE, ITEM_TYPES "ii", ITEM_VALUES(is), ctime, (int64_t)inode));
}

void manifest_content_remove(struct manifest *m, enum content_list list,
                             const uint8_t hash[static MIRROR_HASH])
{
        run(m, ask(m, CONTENT_REMOVE, "ih", (int64_t)list, hash));
}

void reusable_list(struct manifest *m)
{
        run(m, ask(m, REUSABLE_CLEAR, ""));
        run(m, ask(m, REUSABLE_LIST, ""));
}

static bool read_reusable(struct manifest *m, sqlite3_stmt *s, struct reusable *ret_file)
{
        bool found = next(m, s) && column_text(s, 0, ret_file->dir, sizeof(ret_file->dir)) &&
                     column_text(s, 1, ret_file->name, sizeof(ret_file->name));

        if (found) {
                column_hash(s, 2, ret_file->hash);
                ret_file->size = (uint64_t)sqlite3_column_int64(s, 3);
                ret_file->shared = (uint64_t)sqlite3_column_int64(s, 4);
                ret_file->deleted = sqlite3_column_int(s, 5) != 0;
        }
        if (s)
                sqlite3_reset(s);
        return found;
}

static bool find(struct manifest *m, const struct item *is, uint64_t shared, int64_t from, int64_t to,
                 struct reusable *ret_file)
{
        return read_reusable(m, ask(m, REUSABLE_FIND, "hiii", is->hash, (int64_t)shared, from, to), ret_file);
}

bool reusable_find(struct manifest *m, const struct item *is, struct reusable *ret_file)
{
        return (is->shared && find(m, is, is->shared, is->mtime, is->mtime, ret_file)) ||
               find(m, is, 0, is->mtime, is->mtime, ret_file) ||
               find(m, is, 0, INT64_MIN, INT64_MAX, ret_file);
}

bool reusable_find_shorter(struct manifest *m, uint64_t least, uint64_t than, struct reusable *ret_file)
{
        return read_reusable(m, ask(m, REUSABLE_SHORTER, "ii", (int64_t)least, (int64_t)than), ret_file);
}

void reusable_drop(struct manifest *m, const char *dir, const char *name)
{
        run(m, ask(m, REUSABLE_DROP, "tt", dir, name));
}
