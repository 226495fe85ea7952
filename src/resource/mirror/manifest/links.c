/* The manifest's queries about hard links, and about files that can be reused under another name. */
#include "resource/mirror/manifest/manifest_internal.h"

uint64_t manifest_count_links(struct manifest *m, uint64_t inode, uint64_t shared)
{
        return manifest_query_number(
                m, manifest_prepare(m, SQL_LINKS_COUNT, "ii", (int64_t)inode, (int64_t)shared));
}

void manifest_update_hard_links(struct manifest *m, uint64_t inode, const struct item *is, int64_t ctime)
{
        manifest_exec(m, manifest_prepare(m, SQL_LINKS_UPDATE, ITEM_BIND_TYPES "ii", ITEM_BIND_VALUES(is),
                                          ctime, (int64_t)inode));
}

void manifest_content_remove(struct manifest *m, enum content_list list,
                             const uint8_t hash[static MIRROR_HASH_SIZE])
{
        manifest_exec(m, manifest_prepare(m, SQL_CONTENT_REMOVE, "ih", (int64_t)list, hash));
}

void manifest_build_rename_source_list(struct manifest *m)
{
        manifest_exec(m, manifest_prepare(m, SQL_REUSABLE_CLEAR, ""));
        manifest_exec(m, manifest_prepare(m, SQL_REUSABLE_BUILD, ""));
}

static bool read_rename_source_row(struct manifest *m, sqlite3_stmt *s, struct rename_source *ret_file)
{
        bool found = manifest_step(m, s) &&
                     manifest_column_text(s, 0, ret_file->dir, sizeof(ret_file->dir)) &&
                     manifest_column_text(s, 1, ret_file->name, sizeof(ret_file->name));

        if (found) {
                manifest_column_hash(s, 2, ret_file->hash);
                ret_file->size = (uint64_t)sqlite3_column_int64(s, 3);
                ret_file->hard_link_id = (uint64_t)sqlite3_column_int64(s, 4);
                ret_file->deleted = sqlite3_column_int(s, 5) != 0;
        }
        if (s)
                sqlite3_reset(s);
        return found;
}

static bool find_rename_source_by_mtime(struct manifest *m, const struct item *is, uint64_t shared,
                                        int64_t from, int64_t to, struct rename_source *ret_file)
{
        return read_rename_source_row(
                m, manifest_prepare(m, SQL_REUSABLE_FIND, "hiii", is->hash, (int64_t)shared, from, to),
                ret_file);
}

bool manifest_find_rename_source(struct manifest *m, const struct item *is, struct rename_source *ret_file)
{
        return (is->hard_link_id &&
                find_rename_source_by_mtime(m, is, is->hard_link_id, is->mtime, is->mtime, ret_file)) ||
               find_rename_source_by_mtime(m, is, 0, is->mtime, is->mtime, ret_file) ||
               find_rename_source_by_mtime(m, is, 0, INT64_MIN, INT64_MAX, ret_file);
}

bool manifest_find_shorter_rename_source(struct manifest *m, uint64_t min_size, uint64_t than,
                                         struct rename_source *ret_file)
{
        return read_rename_source_row(
                m, manifest_prepare(m, SQL_REUSABLE_FIND_SHORTER, "ii", (int64_t)min_size, (int64_t)than),
                ret_file);
}

void manifest_remove_rename_source(struct manifest *m, const char *dir, const char *name)
{
        manifest_exec(m, manifest_prepare(m, SQL_REUSABLE_REMOVE, "tt", dir, name));
}
