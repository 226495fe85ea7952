/* The manifest's queries for the entries of the tree. */
#include "resource/mirror/manifest/manifest_internal.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define COLUMN_AFTER_ITEM (2 + ITEM_COLUMNS_COUNT) /* index of the first column after the item's columns */

void manifest_row_destroy(struct manifest_row *r)
{
        free(r->name);
        r->name = NULL;
        item_destroy(&r->item);
}

void manifest_rows_free(struct manifest_rows *r)
{
        for (size_t i = 0; i < r->count; i++)
                manifest_row_destroy(&r->row[i]);
        free(r->row);
        *r = (struct manifest_rows){0};
}

static bool read_row(struct manifest *m, sqlite3_stmt *s, struct manifest_row *ret_row)
{
        char name[ITEM_NAME_SIZE];
        struct manifest_row r = {
                .inode = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM),
                .ctime = sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 1),
                .stamp = {.timeline = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 2),
                          .version = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 3)},
                .content_version = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 4),
                .name_version = (uint64_t)sqlite3_column_int64(s, COLUMN_AFTER_ITEM + 5),
                .missing = sqlite3_column_int(s, COLUMN_AFTER_ITEM + 6) != 0};

        if (!manifest_column_text(s, 1, name, sizeof(name)) || !manifest_column_item(m, s, 2, &r.item))
                return false;
        r.name = strdup(name);
        if (!r.name) {
                item_destroy(&r.item);
                m->error = -ENOMEM;
                return false;
        }
        *ret_row = r;
        return true;
}

void manifest_get_children(struct manifest *m, const char *dir, struct manifest_rows *ret_rows)
{
        struct manifest_rows all = {0};
        size_t capacity = 0;
        struct manifest_row r;

        for (sqlite3_stmt *s = manifest_prepare(m, SQL_ROW_CHILDREN, "t", dir);
             manifest_step(m, s) && read_row(m, s, &r);) {
                if (all.count == capacity) {
                        capacity = capacity ? 2 * capacity : 16;
                        struct manifest_row *more = realloc(all.row, capacity * sizeof(*more));
                        if (!more) {
                                manifest_row_destroy(&r);
                                m->error = -ENOMEM;
                                break;
                        }
                        all.row = more;
                }
                all.row[all.count++] = r;
        }
        *ret_rows = all;
}

bool manifest_get(struct manifest *m, const char *dir, const char *name, struct manifest_row *ret_row)
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_ROW_GET, "tt", dir, name);
        bool there = manifest_step(m, s) && read_row(m, s, ret_row);

        if (s)
                sqlite3_reset(s);
        return there;
}

bool manifest_next_file(struct manifest *m, char dir[static ITEM_PATH_SIZE], const char *name,
                        struct manifest_row *ret_row)
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_ROW_NEXT_FILE, "tt", dir, name);
        bool there = manifest_step(m, s) && manifest_column_text(s, 0, dir, ITEM_PATH_SIZE) &&
                     read_row(m, s, ret_row);

        if (s)
                sqlite3_reset(s);
        return there;
}

void manifest_put(struct manifest *m, const char *dir, const struct manifest_row *r)
{
        manifest_exec(m, manifest_prepare(m, SQL_ROW_PUT, "tt" ITEM_BIND_TYPES "iiiiiii", dir, r->name,
                                          ITEM_BIND_VALUES(&r->item), (int64_t)r->inode, r->ctime,
                                          (int64_t)r->stamp.timeline, (int64_t)r->stamp.version,
                                          (int64_t)r->content_version, (int64_t)r->name_version,
                                          (int64_t)r->missing));
}

void manifest_delete(struct manifest *m, const char *dir, const char *name)
{
        manifest_exec(m, manifest_prepare(m, SQL_ROW_DELETE, "tt", dir, name));
}

void manifest_update_stamp(struct manifest *m, const char *dir, const struct manifest_row *r)
{
        manifest_exec(m, manifest_prepare(m, SQL_ROW_UPDATE_STAMP, "iiiitt", (int64_t)r->stamp.timeline,
                                          (int64_t)r->stamp.version, (int64_t)r->content_version,
                                          (int64_t)r->name_version, dir, r->name));
}

void manifest_update_inode(struct manifest *m, const char *dir, const char *name, uint64_t inode,
                           int64_t ctime)
{
        manifest_exec(m, manifest_prepare(m, SQL_ROW_UPDATE_INODE, "iitt", (int64_t)inode, ctime, dir, name));
}

static void for_each_row(struct manifest *m, sqlite3_stmt *s, manifest_row_fn *on_row, void *user)
{
        char dir[ITEM_PATH_SIZE];
        bool more = true;
        struct manifest_row r;

        while (more && manifest_step(m, s) && manifest_column_text(s, 0, dir, sizeof(dir)) &&
               read_row(m, s, &r)) {
                more = on_row(user, dir, &r);
                manifest_row_destroy(&r);
        }
        if (s)
                sqlite3_reset(s);
}

void manifest_find_by_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH_SIZE],
                           manifest_row_fn *on_row, void *user)
{
        for_each_row(m, manifest_prepare(m, SQL_ROW_BY_HASH, "h", hash), on_row, user);
}

void manifest_find_by_inode(struct manifest *m, uint64_t inode, manifest_row_fn *on_row, void *user)
{
        for_each_row(m, manifest_prepare(m, SQL_ROW_BY_INODE, "i", (int64_t)inode), on_row, user);
}

void manifest_find_by_inode_ctime(struct manifest *m, uint64_t inode, int64_t ctime, manifest_row_fn *on_row,
                                  void *user)
{
        for_each_row(m, manifest_prepare(m, SQL_ROW_BY_INODE_CTIME, "ii", (int64_t)inode, ctime), on_row,
                     user);
}

void manifest_find_hard_links(struct manifest *m, const struct item *is, manifest_row_fn *on_row, void *user)
{
        for_each_row(m, manifest_prepare(m, SQL_LINKS_LIST, ITEM_BIND_TYPES, ITEM_BIND_VALUES(is)), on_row,
                     user);
}

bool manifest_find_other_hard_link(struct manifest *m, uint64_t inode, const char *dir, const char *name,
                                   char path[static ITEM_PATH_SIZE])
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_ROW_OTHER_NAME, "itt", (int64_t)inode, dir, name);
        char other_dir[ITEM_PATH_SIZE], other[ITEM_NAME_SIZE];
        bool there = manifest_step(m, s) && manifest_column_text(s, 0, other_dir, sizeof(other_dir)) &&
                     manifest_column_text(s, 1, other, sizeof(other)) &&
                     item_path_join(other_dir, other, path);

        if (s)
                sqlite3_reset(s);
        return there;
}

bool manifest_is_active_vm_image(struct manifest *m, uint64_t inode, const char *dir, const char *name)
{
        return manifest_query_number(
                m, manifest_prepare(m, SQL_ROW_IS_VM_IMAGE, "itt", (int64_t)inode, dir, name));
}

void manifest_for_each_vm_image(struct manifest *m, manifest_row_fn *on_row, void *user)
{
        for_each_row(m, manifest_prepare(m, SQL_ROW_VM_IMAGES, ""), on_row, user);
}

void manifest_for_each_change(struct manifest *m, struct version_stamp after, manifest_row_fn *on_row,
                              void *user)
{
        for_each_row(
                m,
                manifest_prepare(m, SQL_ROW_CHANGES, "ii", (int64_t)after.timeline, (int64_t)after.version),
                on_row, user);
}

uint64_t manifest_count_files(struct manifest *m)
{
        return manifest_query_number(m, manifest_prepare(m, SQL_FILE_COUNT, ""));
}

void manifest_for_each_row(struct manifest *m, manifest_row_fn *on_row, void *user)
{
        for_each_row(m, manifest_prepare(m, SQL_ROW_ALL, ""), on_row, user);
}

void manifest_for_each_owner(struct manifest *m, bool (*on_item)(void *user, const struct item *is),
                             void *user)
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_ROW_OWNERS, "");
        struct item is;

        for (bool more = true; more && manifest_step(m, s) && manifest_column_item(m, s, 0, &is);
             item_destroy(&is))
                more = on_item(user, &is);
        if (s)
                sqlite3_reset(s);
}

/* Nodes compare their digests, so the result must not depend on the release or on the byte order. */
static void add_row_to_digest(sqlite3_context *context, int count, sqlite3_value **column)
{
        uint64_t *digest = sqlite3_aggregate_context(context, sizeof(*digest)), hash = 0;

        for (int i = 0; i < count; i++)
                if (sqlite3_value_type(column[i]) == SQLITE_INTEGER) {
                        uint64_t number = htole64((uint64_t)sqlite3_value_int64(column[i]));
                        hash = XXH3_64bits_withSeed(&number, sizeof(number), hash);
                } else {
                        const void *bytes = sqlite3_value_blob(column[i]);
                        hash = XXH3_64bits_withSeed(bytes, (size_t)sqlite3_value_bytes(column[i]), hash);
                }
        if (digest)
                *digest ^= hash;
        else
                sqlite3_result_error_nomem(context);
}

static void return_digest(sqlite3_context *context)
{
        const int64_t *digest = sqlite3_aggregate_context(context, 0);

        sqlite3_result_int64(context, digest ? *digest : 0);
}

int manifest_define_digest(sqlite3 *db)
{
        return sqlite3_create_function(db, "digest", -1, SQLITE_UTF8, NULL, NULL, add_row_to_digest,
                                       return_digest);
}

uint64_t manifest_compute_digest(struct manifest *m)
{
        return manifest_query_number(m, manifest_prepare(m, SQL_ROW_DIGEST, ""));
}

/* Each statement covers the versions between the end of one timeline of the history and the next timeline. */
void manifest_stamp_unknown_versions(struct manifest *m, const struct timelines *l, struct version_stamp s)
{
        for (size_t i = 0; i <= l->count; i++) {
                int64_t line = i > 0 ? (int64_t)l->entries[i - 1].timeline : -1;
                int64_t end = i > 0 ? (int64_t)l->entries[i - 1].version : 0;
                int64_t next = i < l->count ? (int64_t)l->entries[i].timeline : INT64_MAX;
                manifest_exec(m, manifest_prepare(m, SQL_ROW_RESTAMP, "iiiii", (int64_t)s.timeline,
                                                  (int64_t)s.version, line, end, next));
        }
}

void manifest_move_skipped_to_timeline(struct manifest *m, uint64_t from, uint64_t to)
{
        manifest_exec(m, manifest_prepare(m, SQL_ROW_CARRY_OVER_SKIPPED, "iii", (int64_t)to, (int64_t)from,
                                          (int64_t)VERSION_SKIPPED));
}

void manifest_invalidate_newer_entries(struct manifest *m, struct version_stamp after)
{
        manifest_exec(m, manifest_prepare(m, SQL_ROW_INVALIDATE, "ii", (int64_t)after.timeline,
                                          (int64_t)after.version));
}

void manifest_delete_old_tombstones(struct manifest *m, uint64_t line, uint64_t previous)
{
        manifest_exec(m,
                      manifest_prepare(m, SQL_TOMBSTONE_DELETE_OLD, "ii", (int64_t)line, (int64_t)previous));
}

uint64_t manifest_prune_tombstones(struct manifest *m, uint64_t line, unsigned keep)
{
        uint64_t version = manifest_query_number(
                m, manifest_prepare(m, SQL_TOMBSTONE_CUTOFF, "ii", (int64_t)line, (int64_t)keep));

        if (version > 0)
                manifest_exec(
                        m, manifest_prepare(m, SQL_TOMBSTONE_PRUNE, "ii", (int64_t)line, (int64_t)version));
        return version;
}
