/* The manifest's SQL queries for its lists of hashes (enum content_list), recorded renames, temporarily kept
 * old files and key-value pairs. */
#include "resource/mirror/manifest/manifest_internal.h"

#include <string.h>

/* maximum number of rename records that the manifest keeps */
#define RENAMES_MAX 100000
/* number of the most recent rename records that a replica receives when it begins to follow a timeline */
#define INITIAL_RENAME_RECORDS_MAX 20000

/* --- Content lists --- */

void manifest_content_add(struct manifest *m, enum content_list list, const struct content_record *c)
{
        manifest_exec(m, manifest_prepare(m, SQL_CONTENT_ADD, "ihii", (int64_t)list, c->hash,
                                          (int64_t)c->version, (int64_t)c->origin));
}

void manifest_content_prune(struct manifest *m, enum content_list list, uint64_t version)
{
        manifest_exec(m, manifest_prepare(m, SQL_CONTENT_PRUNE, "ii", (int64_t)list, (int64_t)version));
}

void manifest_content_for_each(struct manifest *m, enum content_list list, content_record_fn *on_content,
                               void *user)
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_CONTENT_LIST, "i", (int64_t)list);
        bool more = true;

        while (more && manifest_step(m, s)) {
                struct content_record c = {.version = (uint64_t)sqlite3_column_int64(s, 1),
                                           .origin = (uint64_t)sqlite3_column_int64(s, 2)};
                manifest_column_hash(s, 0, c.hash);
                more = on_content(user, &c);
        }
        if (s)
                sqlite3_reset(s);
}

bool manifest_content_get(struct manifest *m, enum content_list list,
                          const uint8_t hash[static MIRROR_HASH_SIZE], struct content_record *ret_content)
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_CONTENT_GET, "ih", (int64_t)list, hash);
        bool there = manifest_step(m, s);

        if (there) {
                *ret_content = (struct content_record){.version = (uint64_t)sqlite3_column_int64(s, 0),
                                                       .origin = (uint64_t)sqlite3_column_int64(s, 1)};
                memcpy(ret_content->hash, hash, MIRROR_HASH_SIZE);
        }
        if (s)
                sqlite3_reset(s);
        return there;
}

void manifest_mark_old_names_missing(struct manifest *m, const uint8_t name[static MIRROR_HASH_SIZE],
                                     uint64_t inode, struct version_stamp s)
{
        manifest_exec(m, manifest_prepare(m, SQL_CONTENT_ADD_OLD_NAMES, "hiii", name, (int64_t)inode,
                                          (int64_t)s.version, (int64_t)s.timeline));
}

bool manifest_is_inode_out_of_sight(struct manifest *m, uint64_t inode)
{
        return manifest_query_number(m,
                                     manifest_prepare(m, SQL_UNLINKED_NAME_UNRESOLVED, "i", (int64_t)inode));
}

void manifest_expire_unlinked_names(struct manifest *m)
{
        manifest_content_prune(m, CONTENT_UNLINKED_NAMES, 0);
        manifest_exec(m, manifest_prepare(m, SQL_CONTENT_MARK_OLD, "i", (int64_t)CONTENT_UNLINKED_NAMES));
}

void manifest_clear_recovered_content(struct manifest *m)
{
        manifest_exec(m, manifest_prepare(m, SQL_CONTENT_CLEAR_RECOVERED, "i", (int64_t)CONTENT_MISSING));
}

/* --- Former names --- */

void manifest_add_rename(struct manifest *m, const struct rename_record *f)
{
        manifest_exec(m, manifest_prepare(m, SQL_RENAME_ADD, "hhii", f->new_path_hash, f->old_path_hash,
                                          (int64_t)f->stamp.timeline, (int64_t)f->stamp.version));
}

void manifest_record_renames_of_inode(struct manifest *m, const struct rename_record *f, uint64_t inode)
{
        /* Check first whether the inode had another name. Most files had none, and this SELECT costs much
         * less than an INSERT ... SELECT that inserts nothing. */
        bool any =
                manifest_query_number(m, manifest_prepare(m, SQL_UNLINKED_NAME_EXISTS, "i", (int64_t)inode));

        if (!any)
                return;
        manifest_exec(m, manifest_prepare(m, SQL_RENAME_RESOLVE, "hiii", f->new_path_hash,
                                          (int64_t)f->stamp.timeline, (int64_t)f->stamp.version,
                                          (int64_t)inode));
        /* Remove the inode's old names; otherwise the next file with this inode number would inherit them. */
        manifest_exec(m, manifest_prepare(m, SQL_UNLINKED_NAME_DELETE, "i", (int64_t)inode));
}

void manifest_for_each_rename(struct manifest *m, struct version_stamp after, rename_record_fn *on_former,
                              void *user)
{
        sqlite3_stmt *s = after.timeline ? manifest_prepare(m, SQL_RENAME_SINCE, "ii",
                                                            (int64_t)after.timeline, (int64_t)after.version)
                                         : manifest_prepare(m, SQL_RENAME_NEWEST, "i",
                                                            (int64_t)INITIAL_RENAME_RECORDS_MAX);
        bool more = true;

        while (more && manifest_step(m, s)) {
                struct rename_record f = {.stamp = {.timeline = (uint64_t)sqlite3_column_int64(s, 2),
                                                    .version = (uint64_t)sqlite3_column_int64(s, 3)}};
                manifest_column_hash(s, 0, f.new_path_hash);
                manifest_column_hash(s, 1, f.old_path_hash);
                more = on_former(user, &f);
        }
        if (s)
                sqlite3_reset(s);
}

void manifest_prune_renames(struct manifest *m)
{
        manifest_exec(m, manifest_prepare(m, SQL_RENAME_PRUNE, "i", (int64_t)RENAMES_MAX));
}

/* --- Held-back files --- */

void manifest_add_held_file(struct manifest *m, const struct held_file *h)
{
        manifest_exec(m, manifest_prepare(m, SQL_HELD_ADD, "iith", (int64_t)h->work_number,
                                          (int64_t)h->release_version, h->path, h->hash));
}

void manifest_remove_held_file(struct manifest *m, uint64_t number)
{
        manifest_exec(m, manifest_prepare(m, SQL_HELD_REMOVE, "i", (int64_t)number));
}

void manifest_keep_held_files_until(struct manifest *m, uint64_t version)
{
        manifest_exec(m, manifest_prepare(m, SQL_HELD_SET_RELEASE_VERSION, "i", (int64_t)version));
}

static bool read_held_file(struct manifest *m, sqlite3_stmt *s, struct held_file *h)
{
        bool there = manifest_step(m, s) && manifest_column_text(s, 2, h->path, sizeof(h->path));

        if (there) {
                h->work_number = (uint64_t)sqlite3_column_int64(s, 0);
                h->release_version = (uint64_t)sqlite3_column_int64(s, 1);
                manifest_column_hash(s, 3, h->hash);
        }
        if (s)
                sqlite3_reset(s);
        return there;
}

bool manifest_find_expired_held_file(struct manifest *m, uint64_t until, struct held_file *ret_held)
{
        return read_held_file(m, manifest_prepare(m, SQL_HELD_FIND_RELEASABLE, "i", (int64_t)until),
                              ret_held);
}

bool manifest_find_held_by_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH_SIZE],
                                struct held_file *ret_held)
{
        return read_held_file(m, manifest_prepare(m, SQL_HELD_BY_HASH, "h", hash), ret_held);
}

/* --- Named values --- */

uint64_t manifest_get_number(struct manifest *m, const char *name)
{
        uint64_t value = 0;
        struct reader r;
        uint8_t bytes[8];

        if (manifest_get_bytes(m, name, bytes, sizeof(bytes)) == sizeof(bytes)) {
                reader_init(&r, bytes, sizeof(bytes));
                value = reader_get_u64(&r);
        }
        return value;
}

void manifest_set_number(struct manifest *m, const char *name, uint64_t value)
{
        struct writer w;
        uint8_t bytes[8];

        writer_init(&w, bytes, sizeof(bytes));
        writer_put_u64(&w, value);
        manifest_set_bytes(m, name, bytes, sizeof(bytes));
}

size_t manifest_get_bytes(struct manifest *m, const char *name, void *bytes, size_t size)
{
        sqlite3_stmt *s = manifest_prepare(m, SQL_VALUE_GET, "t", name);
        size_t n = manifest_step(m, s) ? (size_t)sqlite3_column_bytes(s, 0) : 0;

        if (n > size)
                n = 0;
        if (n > 0)
                memcpy(bytes, sqlite3_column_blob(s, 0), n);
        if (s)
                sqlite3_reset(s);
        return n;
}

void manifest_set_bytes(struct manifest *m, const char *name, const void *bytes, size_t n)
{
        manifest_exec(m, manifest_prepare(m, SQL_VALUE_PUT, "tb", name, bytes, n));
}

void manifest_get_timelines(struct manifest *m, const char *name, struct timelines *ret_lines)
{
        uint8_t bytes[TIMELINES_ENCODED_MAX];
        size_t n = manifest_get_bytes(m, name, bytes, sizeof(bytes));
        struct reader r;

        *ret_lines = (struct timelines){0};
        if (n == 0)
                return;
        reader_init(&r, bytes, n);
        timelines_decode(&r, ret_lines);
}

void manifest_set_timelines(struct manifest *m, const char *name, const struct timelines *l)
{
        uint8_t bytes[TIMELINES_ENCODED_MAX];
        struct writer w;

        writer_init(&w, bytes, sizeof(bytes));
        timelines_encode(&w, l);
        manifest_set_bytes(m, name, bytes, (size_t)(w.at - bytes));
}
