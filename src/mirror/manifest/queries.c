/* The SQL queries of the manifest. */
#include "mirror/manifest/manifest_internal.h"

#include "base/array.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define COLUMN_AFTER_ITEM 11 /* index of the first column after `dir`, `name` and ITEM_COLUMNS */
#define ENTRY_COLUMNS     "dir, name, " ITEM_COLUMNS ", inode, ctime, line, version, born, first, missing"
#define QUEUE_COLUMNS "dir, name, " ITEM_COLUMNS ", line, version, born, first, part, state, place, replaced"
#define SELECT_ENTRY  "SELECT " ENTRY_COLUMNS " FROM entry "
#define SELECT_QUEUE  "SELECT " QUEUE_COLUMNS " FROM wanted WHERE part = ? AND state = ? "
#define SELECT_REUSABLE "SELECT dir, name, hash, size, shared, deleted FROM reusable "
#define SELECT_RENAME   "SELECT name, before, line, version FROM former "
#define SELECT_HELD     "SELECT number, until, path, hash FROM held "

/* Decides what happens when a hash is already in a content list. CONTENT_VANISHED (0) and
 * CONTENT_UNLINKED_NAMES (3) always take the new values. The other lists keep the values with the newer
 * stamp. */
#define CONTENT_UPSERT_CLAUSE                                                                                \
        "ON CONFLICT(list, hash) DO UPDATE SET version = excluded.version, born = excluded.born "            \
        "WHERE list IN (0, 3) OR (excluded.born, excluded.version) > (born, version)"

/* --- Parameters and results --- */

#define INT(n)        ((struct sql_value){.number = (int64_t)(n)})
#define BLOB(data, n) ((struct sql_value){.is_blob = true, .bytes = (data), .size = (n)})
#define TEXT(t)       BLOB(t, strlen(t))
#define HASH(h)       BLOB(h, MIRROR_HASH_SIZE)
#define STAMP(s)      INT((s).timeline), INT((s).version)
#define ITEM(i)                                                                                              \
        INT((i)->type), INT((i)->mode), INT((i)->uid), INT((i)->gid), INT((i)->size), INT((i)->mtime),       \
                INT((i)->hard_link_id), HASH((i)->hash), BLOB((i)->extra, (i)->extra_size)

/* Executes a statement. Returns the integer in the first row of the result, or 0 if there is no row. */
#define EXEC(...)  execute(QUERY(__VA_ARGS__))
#define auto_reset __attribute__((cleanup(reset_query)))

static void reset_query(struct manifest_query **q)
{
        if (*q)
                sqlite3_reset((*q)->statement);
}

static uint64_t column_number(struct manifest_query *q, int column)
{
        return (uint64_t)sqlite3_column_int64(q->statement, column);
}

static uint64_t execute(struct manifest_query *query)
{
        auto_reset struct manifest_query *q = query;

        return manifest_step(q) ? column_number(q, 0) : 0;
}

static struct version_stamp column_stamp(struct manifest_query *q, int first)
{
        return (struct version_stamp){column_number(q, first), column_number(q, first + 1)};
}

/* Returns the size of a column, and copies the column if it fits into `size` bytes. */
static size_t column_bytes(struct manifest_query *q, int column, void *to, size_t size)
{
        size_t n = (size_t)sqlite3_column_bytes(q->statement, column);

        if (n > 0 && n <= size)
                memcpy(to, sqlite3_column_blob(q->statement, column), n);
        return n;
}

/* Copies a column into a null-terminated string. Returns false if it does not fit into `size` bytes. */
static bool column_text(struct manifest_query *q, int column, char *to, size_t size)
{
        size_t n = column_bytes(q, column, to, size - 1);

        if (n < size)
                to[n] = '\0';
        return n < size;
}

static void column_hash(struct manifest_query *q, int column, uint8_t hash[static MIRROR_HASH_SIZE])
{
        if (column_bytes(q, column, hash, MIRROR_HASH_SIZE) != MIRROR_HASH_SIZE)
                memset(hash, 0, MIRROR_HASH_SIZE);
}

/* Reads the ITEM_COLUMNS that start at the column `first`. Returns false if out of memory. */
static bool column_item(struct manifest_query *q, int first, struct item *ret_item)
{
        struct item i = {.type = (enum item_type)column_number(q, first),
                         .mode = (uint32_t)column_number(q, first + 1),
                         .uid = (uint32_t)column_number(q, first + 2),
                         .gid = (uint32_t)column_number(q, first + 3),
                         .size = column_number(q, first + 4),
                         .mtime = (int64_t)column_number(q, first + 5),
                         .hard_link_id = column_number(q, first + 6),
                         .extra_size = (size_t)sqlite3_column_bytes(q->statement, first + 8)};

        column_hash(q, first + 7, i.hash);
        i.extra = (uint8_t *)sqlite3_column_blob(q->statement, first + 8);
        if (item_copy(&i, ret_item) == 0)
                return true;
        q->manifest->error = -ENOMEM;
        return false;
}

/* Steps a query whose first columns are `dir` and `name`. */
static bool next_path(struct manifest_query *q, char dir[static ITEM_PATH_SIZE],
                      char name[static ITEM_NAME_SIZE])
{
        return manifest_step(q) && column_text(q, 0, dir, ITEM_PATH_SIZE) &&
               column_text(q, 1, name, ITEM_NAME_SIZE);
}

/* --- The entries of the tree --- */

void manifest_row_destroy(struct manifest_row *r)
{
        free(r->name);
        r->name = nullptr;
        item_destroy(&r->item);
}

void manifest_rows_free(struct manifest_rows *r)
{
        for (size_t i = 0; i < r->count; i++)
                manifest_row_destroy(&r->row[i]);
        free(r->row);
        *r = (struct manifest_rows){0};
}

static bool read_row(struct manifest_query *q, struct manifest_row *ret_row)
{
        char name[ITEM_NAME_SIZE];
        struct manifest_row r = {.inode = column_number(q, COLUMN_AFTER_ITEM),
                                 .ctime = (int64_t)column_number(q, COLUMN_AFTER_ITEM + 1),
                                 .stamp = column_stamp(q, COLUMN_AFTER_ITEM + 2),
                                 .content_version = column_number(q, COLUMN_AFTER_ITEM + 4),
                                 .name_version = column_number(q, COLUMN_AFTER_ITEM + 5),
                                 .missing = column_number(q, COLUMN_AFTER_ITEM + 6) != 0};

        if (!column_text(q, 1, name, sizeof(name)) || !column_item(q, 2, &r.item))
                return false;
        r.name = strdup(name);
        if (!r.name) {
                item_destroy(&r.item);
                q->manifest->error = -ENOMEM;
                return false;
        }
        *ret_row = r;
        return true;
}

void manifest_get_children(struct manifest *m, const char *dir, struct manifest_rows *ret_rows)
{
        auto_reset struct manifest_query *q =
                QUERY(m, SELECT_ENTRY "WHERE dir = ? AND kind <> 0 ORDER BY name", TEXT(dir));
        size_t capacity = 0;

        for (*ret_rows = (struct manifest_rows){0}; manifest_step(q); ret_rows->count++) {
                if (!ARRAY_RESERVE(ret_rows->row, capacity, ret_rows->count + 1))
                        m->error = -ENOMEM;
                if (m->error || !read_row(q, &ret_rows->row[ret_rows->count]))
                        return;
        }
}

bool manifest_get(struct manifest *m, const char *dir, const char *name, struct manifest_row *ret_row)
{
        return manifest_first(QUERY(m, SELECT_ENTRY "WHERE dir = ? AND name = ?", TEXT(dir), TEXT(name)),
                              ret_row);
}

bool manifest_get_path(struct manifest *m, const char *path, struct manifest_row *ret_row)
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);

        return manifest_get(m, dir, name, ret_row);
}

bool manifest_next_file(struct manifest *m, char dir[static ITEM_PATH_SIZE], const char *name,
                        struct manifest_row *ret_row)
{
        auto_reset struct manifest_query *q =
                QUERY(m, SELECT_ENTRY "WHERE (dir, name) > (?, ?) AND +kind = 2 ORDER BY dir, name LIMIT 1",
                      TEXT(dir), TEXT(name));

        return manifest_step(q) && column_text(q, 0, dir, ITEM_PATH_SIZE) && read_row(q, ret_row);
}

void manifest_put(struct manifest *m, const char *dir, const struct manifest_row *r)
{
        EXEC(m, "REPLACE INTO entry(" ENTRY_COLUMNS ") VALUES(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)",
             TEXT(dir), TEXT(r->name), ITEM(&r->item), INT(r->inode), INT(r->ctime), STAMP(r->stamp),
             INT(r->content_version), INT(r->name_version), INT(r->missing));
}

void manifest_delete(struct manifest *m, const char *dir, const char *name)
{
        EXEC(m, "DELETE FROM entry WHERE dir = ? AND name = ?", TEXT(dir), TEXT(name));
}

void manifest_update_stamp(struct manifest *m, const char *dir, const struct manifest_row *r)
{
        EXEC(m, "UPDATE entry SET line = ?, version = ?, born = ?, first = ? WHERE dir = ? AND name = ?",
             STAMP(r->stamp), INT(r->content_version), INT(r->name_version), TEXT(dir), TEXT(r->name));
}

void manifest_update_inode(struct manifest *m, const char *dir, const char *name, uint64_t inode,
                           int64_t ctime)
{
        EXEC(m, "UPDATE entry SET inode = ?, ctime = ?, missing = 0 WHERE dir = ? AND name = ?", INT(inode),
             INT(ctime), TEXT(dir), TEXT(name));
}

bool manifest_cursor_next(struct manifest_cursor *c)
{
        manifest_row_destroy(&c->row);
        return manifest_step(c->query) && column_text(c->query, 0, c->dir, sizeof(c->dir)) &&
               read_row(c->query, &c->row);
}

void manifest_cursor_close(struct manifest_cursor *c)
{
        manifest_row_destroy(&c->row);
        reset_query(&c->query);
}

bool manifest_first(struct manifest_query *query, struct manifest_row *ret_row)
{
        auto_reset struct manifest_query *q = query;

        return manifest_step(q) && (!ret_row || read_row(q, ret_row));
}

void manifest_visit(struct manifest_query *query, manifest_row_fn *on_row, void *user)
{
        MANIFEST_FOR_EACH (c, query)
                if (!on_row(user, c.dir, &c.row))
                        break;
}

struct manifest_query *manifest_find_by_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        return QUERY(m, SELECT_ENTRY "WHERE hash = ? AND kind = 2", HASH(hash));
}

struct manifest_query *manifest_find_by_inode(struct manifest *m, uint64_t inode)
{
        return QUERY(m, SELECT_ENTRY "WHERE inode = ? AND kind = 2", INT(inode));
}

struct manifest_query *manifest_find_by_inode_ctime(struct manifest *m, uint64_t inode, int64_t ctime)
{
        return QUERY(m, SELECT_ENTRY "WHERE inode = ? AND ctime = ? AND kind = 2 LIMIT 1", INT(inode),
                     INT(ctime));
}

struct manifest_query *manifest_find_hard_links(struct manifest *m, const struct item *is)
{
        return QUERY(m,
                     SELECT_ENTRY "INDEXED BY links WHERE shared <> 0 AND shared = ?7 AND hash = ?8 AND "
                                  "mtime = ?6 AND mode = ?2 AND uid = ?3 AND gid = ?4 AND extra = ?9",
                     ITEM(is));
}

bool manifest_find_other_hard_link(struct manifest *m, uint64_t inode, const char *dir, const char *name,
                                   char path[static ITEM_PATH_SIZE])
{
        auto_reset struct manifest_query *q = QUERY(
                m,
                "SELECT dir, name FROM entry WHERE inode = ?1 AND kind = 2 AND (dir, name) <> (?2, ?3) UNION ALL "
                "SELECT dir, name FROM entry WHERE inode = ?1 AND kind = 4 AND size = 1 AND (dir, name) <> (?2, ?3) LIMIT 1",
                INT(inode), TEXT(dir), TEXT(name));
        char other_dir[ITEM_PATH_SIZE], other[ITEM_NAME_SIZE];

        return next_path(q, other_dir, other) && item_path_join(other_dir, other, path);
}

bool manifest_is_active_vm_image(struct manifest *m, uint64_t inode, const char *dir, const char *name)
{
        return EXEC(m,
                    "SELECT 1 FROM entry WHERE inode = ? AND kind = 4 AND size = 1 AND (dir, name) <> (?, ?)",
                    INT(inode), TEXT(dir), TEXT(name));
}

struct manifest_query *manifest_find_vm_images(struct manifest *m)
{
        return QUERY(m, SELECT_ENTRY "WHERE kind = 4 AND size = 1");
}

struct manifest_query *manifest_find_changes(struct manifest *m, struct version_stamp after)
{
        return QUERY(m, SELECT_ENTRY "WHERE line = ? AND version > ?", STAMP(after));
}

bool manifest_is_empty(struct manifest *m)
{
        manifest_begin(m);
        bool any = EXEC(m, "SELECT 1 FROM entry LIMIT 1");

        return manifest_commit(m) == 0 && !any;
}

uint64_t manifest_count_files(struct manifest *m)
{
        return EXEC(m, "SELECT count(*) FROM entry WHERE kind = 2");
}

struct manifest_query *manifest_find_all(struct manifest *m)
{
        return QUERY(m, SELECT_ENTRY "WHERE kind <> 0");
}

void manifest_for_each_owner(struct manifest *m, bool (*on_item)(void *user, const struct item *is),
                             void *user)
{
        auto_reset struct manifest_query *q = QUERY(
                m,
                "SELECT DISTINCT 1, 0, uid, gid, 0, 0, 0, x'', CASE WHEN kind <> 3 AND "
                "instr(extra, CAST('system.posix_acl' AS BLOB)) THEN extra ELSE x'' END FROM entry WHERE kind IN (1, 2, 3)");
        struct item is;

        for (bool more = true; more && manifest_step(q) && column_item(q, 0, &is); item_destroy(&is))
                more = on_item(user, &is);
}

uint64_t manifest_compute_digest(struct manifest *m)
{
        return EXEC(m, "SELECT coalesce((SELECT value FROM thing WHERE name = 'digest'), " DIGEST_OF_ALL ")");
}

/* Each statement covers the versions between the end of one timeline of the history and the next timeline. */
void manifest_stamp_unknown_versions(struct manifest *m, const struct timelines *l, struct version_stamp s)
{
        for (size_t i = 0; i <= l->count; i++) {
                int64_t line = i > 0 ? (int64_t)l->entries[i - 1].timeline : -1;
                int64_t end = i > 0 ? (int64_t)l->entries[i - 1].version : 0;
                int64_t next = i < l->count ? (int64_t)l->entries[i].timeline : INT64_MAX;
                EXEC(m,
                     "UPDATE entry SET line = ?1, version = ?2, born = ?2, first = ?2 WHERE kind <> 0 AND "
                     "(line = ?3 AND version > ?4 OR line > ?3 AND line < ?5)",
                     STAMP(s), INT(line), INT(end), INT(next));
        }
}

void manifest_move_skipped_to_timeline(struct manifest *m, uint64_t from, uint64_t to)
{
        EXEC(m, "UPDATE entry SET line = ? WHERE line = ? AND version = ?", INT(to), INT(from),
             INT(VERSION_SKIPPED));
}

void manifest_invalidate_newer_entries(struct manifest *m, struct version_stamp after)
{
        EXEC(m, "UPDATE entry SET ctime = 0 WHERE line = ? AND version > ?", STAMP(after));
}

void manifest_delete_old_tombstones(struct manifest *m, uint64_t line, uint64_t previous)
{
        EXEC(m, "DELETE FROM entry WHERE kind = 0 AND line NOT IN (?, ?)", INT(line), INT(previous));
}

uint64_t manifest_prune_tombstones(struct manifest *m, uint64_t line, unsigned keep)
{
        uint64_t version = EXEC(
                m,
                "SELECT version FROM entry WHERE line = ? AND kind = 0 ORDER BY version DESC LIMIT 1 OFFSET ?",
                INT(line), INT(keep));

        if (version > 0)
                EXEC(m, "DELETE FROM entry WHERE line = ? AND kind = 0 AND version <= ?", INT(line),
                     INT(version));
        return version;
}

/* --- Hard links, and files that can be reused under another name --- */

uint64_t manifest_count_links(struct manifest *m, uint64_t inode, uint64_t shared)
{
        return EXEC(
                m,
                "SELECT count(*) FROM entry INDEXED BY by_state WHERE inode = ? AND kind = 2 AND shared = ?",
                INT(inode), INT(shared));
}

void manifest_update_hard_links(struct manifest *m, uint64_t inode, const struct item *is, int64_t ctime)
{
        EXEC(m,
             "UPDATE entry SET mode = ?2, uid = ?3, gid = ?4, size = ?5, mtime = ?6, hash = ?8, extra = ?9, "
             "ctime = ?10 WHERE inode = ?11 AND kind = 2",
             ITEM(is), INT(ctime), INT(inode));
}

void manifest_build_rename_source_list(struct manifest *m)
{
        EXEC(m, "DELETE FROM reusable");
        EXEC(m,
             "INSERT INTO reusable SELECT e.dir, e.name, e.hash, e.size, (e.hash = w.hash) * w.shared, w.kind = 0, "
             "e.mtime, w.size < e.size FROM wanted w CROSS JOIN entry e ON e.dir = w.dir AND e.name = w.name "
             "WHERE e.kind = 2 AND e.size > 0 AND e.shared = 0 AND (w.kind = 0 AND w.size = 0 OR w.kind = 3 OR "
             "w.kind = 2 AND (e.hash <> w.hash OR w.shared <> 0))");
}

static bool read_rename_source(struct manifest_query *query, struct rename_source *ret_file)
{
        auto_reset struct manifest_query *q = query;

        if (!next_path(q, ret_file->dir, ret_file->name))
                return false;
        column_hash(q, 2, ret_file->hash);
        ret_file->size = column_number(q, 3);
        ret_file->hard_link_id = column_number(q, 4);
        ret_file->deleted = column_number(q, 5) != 0;
        return true;
}

static bool find_rename_source_by_mtime(struct manifest *m, const struct item *is, uint64_t shared,
                                        int64_t from, int64_t to, struct rename_source *ret_file)
{
        return read_rename_source(
                QUERY(m, SELECT_REUSABLE "WHERE hash = ? AND shared = ? AND mtime BETWEEN ? AND ? LIMIT 1",
                      HASH(is->hash), INT(shared), INT(from), INT(to)),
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
        return read_rename_source(QUERY(m,
                                        SELECT_REUSABLE
                                        "WHERE shrinks AND size >= ? AND size < ? ORDER BY size DESC LIMIT 1",
                                        INT(min_size), INT(than)),
                                  ret_file);
}

void manifest_remove_rename_source(struct manifest *m, const char *dir, const char *name)
{
        EXEC(m, "DELETE FROM reusable WHERE dir = ? AND name = ?", TEXT(dir), TEXT(name));
}

/* --- Content lists --- */

void manifest_content_add(struct manifest *m, enum content_list list, const struct content_record *c)
{
        EXEC(m, "INSERT INTO content VALUES(?, ?, ?, ?) " CONTENT_UPSERT_CLAUSE, INT(list), HASH(c->hash),
             INT(c->version), INT(c->origin));
}

void manifest_content_remove(struct manifest *m, enum content_list list,
                             const uint8_t hash[static MIRROR_HASH_SIZE])
{
        EXEC(m, "DELETE FROM content WHERE list = ? AND hash = ?", INT(list), HASH(hash));
}

void manifest_content_prune(struct manifest *m, enum content_list list, uint64_t version)
{
        EXEC(m, "DELETE FROM content WHERE list = ? AND version <= ?", INT(list), INT(version));
}

void manifest_content_for_each(struct manifest *m, enum content_list list, content_record_fn *on_content,
                               void *user)
{
        auto_reset struct manifest_query *q =
                QUERY(m, "SELECT hash, version, born FROM content WHERE list = ?", INT(list));
        bool more = true;

        while (more && manifest_step(q)) {
                struct content_record c = {.version = column_number(q, 1), .origin = column_number(q, 2)};
                column_hash(q, 0, c.hash);
                more = on_content(user, &c);
        }
}

bool manifest_content_get(struct manifest *m, enum content_list list,
                          const uint8_t hash[static MIRROR_HASH_SIZE], struct content_record *ret_content)
{
        auto_reset struct manifest_query *q = QUERY(
                m, "SELECT version, born FROM content WHERE list = ? AND hash = ?", INT(list), HASH(hash));
        bool there = manifest_step(q);

        if (there) {
                *ret_content = (struct content_record){.version = column_number(q, 0),
                                                       .origin = column_number(q, 1)};
                memcpy(ret_content->hash, hash, MIRROR_HASH_SIZE);
        }
        return there;
}

void manifest_mark_old_names_missing(struct manifest *m, const uint8_t name[static MIRROR_HASH_SIZE],
                                     uint64_t inode, struct version_stamp s)
{
        EXEC(m,
             "WITH RECURSIVE known(name) AS (VALUES(?) UNION SELECT hash FROM content WHERE list = 3 AND "
             "born = ? UNION SELECT before FROM former JOIN known USING(name) LIMIT 1000) "
             "INSERT INTO content SELECT 1, name, ?, ? FROM known WHERE true " CONTENT_UPSERT_CLAUSE,
             HASH(name), INT(inode), INT(s.version), INT(s.timeline));
}

bool manifest_is_inode_out_of_sight(struct manifest *m, uint64_t inode)
{
        return EXEC(m,
                    "SELECT 1 FROM content WHERE list = 3 AND born = ? AND "
                    "version >= (SELECT min(version) FROM content WHERE list = 0)",
                    INT(inode));
}

bool manifest_is_inode_reused(struct manifest *m, uint64_t inode, int64_t born_ns)
{
        return EXEC(m, "SELECT 1 FROM entry WHERE inode = ? AND kind = 2 AND ctime > 0 AND ctime < ?",
                    INT(inode), INT(born_ns));
}

void manifest_expire_unlinked_names(struct manifest *m)
{
        manifest_content_prune(m, CONTENT_UNLINKED_NAMES, 0);
        EXEC(m, "UPDATE content SET version = 0 WHERE list = ?", INT(CONTENT_UNLINKED_NAMES));
}

void manifest_clear_recovered_content(struct manifest *m)
{
        EXEC(m,
             "DELETE FROM content WHERE list = ? AND EXISTS(SELECT 1 FROM entry WHERE "
             "entry.hash = content.hash AND entry.kind = 2)",
             INT(CONTENT_MISSING));
}

/* --- Former names --- */

/* maximum number of rename records that the manifest keeps */
#define RENAMES_MAX 100000
/* number of the most recent rename records that a replica receives when it begins to follow a timeline */
#define INITIAL_RENAME_RECORDS_MAX 20000

void manifest_add_rename(struct manifest *m, const struct rename_record *f)
{
        EXEC(m, "REPLACE INTO former VALUES(?, ?, ?, ?)", HASH(f->new_path_hash), HASH(f->old_path_hash),
             STAMP(f->stamp));
}

void manifest_record_renames_of_inode(struct manifest *m, const struct rename_record *f, uint64_t inode)
{
        /* Check first whether the inode had another name. Most files had none, and this SELECT costs much
         * less than an INSERT ... SELECT that inserts nothing. */
        if (!EXEC(m, "SELECT 1 FROM content WHERE list = 3 AND born = ?", INT(inode)))
                return;
        EXEC(m, "REPLACE INTO former SELECT ?, hash, ?, ? FROM content WHERE list = 3 AND born = ?",
             HASH(f->new_path_hash), STAMP(f->stamp), INT(inode));
        /* Remove the inode's old names; otherwise the next file with this inode number would inherit them. */
        EXEC(m, "DELETE FROM content WHERE list = 3 AND born = ?", INT(inode));
}

void manifest_for_each_rename(struct manifest *m, struct version_stamp after, rename_record_fn *on_former,
                              void *user)
{
        auto_reset struct manifest_query *q =
                after.timeline ? QUERY(m, SELECT_RENAME "WHERE line = ? AND version > ?", STAMP(after))
                               : QUERY(m, SELECT_RENAME "ORDER BY line DESC, version DESC LIMIT ?",
                                       INT(INITIAL_RENAME_RECORDS_MAX));
        bool more = true;

        while (more && manifest_step(q)) {
                struct rename_record f = {.stamp = column_stamp(q, 2)};
                column_hash(q, 0, f.new_path_hash);
                column_hash(q, 1, f.old_path_hash);
                more = on_former(user, &f);
        }
}

void manifest_prune_renames(struct manifest *m)
{
        EXEC(m,
             "DELETE FROM former WHERE (line, version) <= (SELECT line, version FROM former "
             "ORDER BY line DESC, version DESC LIMIT 1 OFFSET ?)",
             INT(RENAMES_MAX));
}

/* --- Held-back files --- */

void manifest_add_held_file(struct manifest *m, const struct held_file *h)
{
        EXEC(m, "REPLACE INTO held(number, until, path, hash) VALUES(?, ?, ?, ?)", INT(h->work_number),
             INT(h->release_version), TEXT(h->path), HASH(h->hash));
}

void manifest_remove_held_file(struct manifest *m, uint64_t number)
{
        EXEC(m, "DELETE FROM held WHERE number = ?", INT(number));
}

void manifest_keep_held_files_until(struct manifest *m, uint64_t version)
{
        EXEC(m, "UPDATE held SET until = ?", INT(version));
}

static bool read_held_file(struct manifest_query *query, struct held_file *h)
{
        auto_reset struct manifest_query *q = query;

        if (!manifest_step(q) || !column_text(q, 2, h->path, sizeof(h->path)))
                return false;
        h->work_number = column_number(q, 0);
        h->release_version = column_number(q, 1);
        column_hash(q, 3, h->hash);
        return true;
}

bool manifest_find_expired_held_file(struct manifest *m, uint64_t until, struct held_file *ret_held)
{
        return read_held_file(QUERY(m, SELECT_HELD "WHERE until <= ? LIMIT 1", INT(until)), ret_held);
}

bool manifest_find_held_by_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH_SIZE],
                                struct held_file *ret_held)
{
        return read_held_file(QUERY(m, SELECT_HELD "WHERE hash = ? LIMIT 1", HASH(hash)), ret_held);
}

/* --- Named values --- */

uint64_t manifest_get_number(struct manifest *m, const char *name)
{
        uint64_t value = 0;

        return manifest_get_bytes(m, name, &value, sizeof(value)) == sizeof(value) ? be64toh(value) : 0;
}

void manifest_set_number(struct manifest *m, const char *name, uint64_t value)
{
        manifest_set_bytes(m, name, &(uint64_t){htobe64(value)}, sizeof(value));
}

size_t manifest_get_bytes(struct manifest *m, const char *name, void *bytes, size_t size)
{
        auto_reset struct manifest_query *q = QUERY(m, "SELECT value FROM thing WHERE name = ?", TEXT(name));
        size_t n = manifest_step(q) ? column_bytes(q, 0, bytes, size) : 0;

        return n <= size ? n : 0;
}

void manifest_set_bytes(struct manifest *m, const char *name, const void *bytes, size_t n)
{
        EXEC(m, "REPLACE INTO thing VALUES(?, ?)", TEXT(name), BLOB(bytes, n));
}

void manifest_get_timelines(struct manifest *m, const char *name, struct timelines *ret_lines)
{
        uint8_t bytes[TIMELINES_ENCODED_MAX];
        size_t n = manifest_get_bytes(m, name, bytes, sizeof(bytes));
        struct reader r;

        *ret_lines = (struct timelines){0};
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

/* --- The change queue --- */

enum { QUEUED_REPLACED = 1, QUEUED_OPEN = 2 }; /* the flags in the column "replaced" */

void change_queue_clear(struct manifest *m)
{
        EXEC(m, "DELETE FROM wanted");
}

static enum batch_phase phase_for_type(enum item_type kind)
{
        if (kind == ITEM_FILE || kind == ITEM_SYMLINK)
                return BATCH_FILES;
        return kind == ITEM_DELETED ? BATCH_DELETIONS : BATCH_DIRECTORIES;
}

void change_queue_put(struct manifest *m, const struct queued_change *w)
{
        enum batch_phase part = phase_for_type(w->item.type);
        bool is_open = w->sort_key == 0; /* The primary has no ctime for such a file. */
        int64_t place = is_open ? w->item.mtime : w->sort_key;

        EXEC(m, "REPLACE INTO wanted(" QUEUE_COLUMNS ") VALUES(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,0,?,?)",
             TEXT(w->dir), TEXT(w->name), ITEM(&w->item), STAMP(w->stamp), INT(w->content_version),
             INT(w->name_version), INT(part), INT(part == BATCH_FILES ? place : 0),
             INT((w->replaced ? QUEUED_REPLACED : 0) | (is_open ? QUEUED_OPEN : 0)));
}

void change_queue_reorder(struct manifest *m, const char *dir, const char *name, int64_t order)
{
        EXEC(m, "UPDATE wanted SET place = ? WHERE dir = ? AND name = ?", INT(order), TEXT(dir), TEXT(name));
}

void change_queue_remove(struct manifest *m, const char *dir, const char *name)
{
        EXEC(m, "DELETE FROM wanted WHERE dir = ? AND name = ?", TEXT(dir), TEXT(name));
}

void change_queue_add_implied_deletions(struct manifest *m, struct version_stamp s)
{
        EXEC(m,
             "INSERT INTO wanted SELECT dir, name, 0, 0, 0, 0, 0, 0, 0, x'', x'', ?, ?, 0, 0, 2, 0, 0, 0 "
             "FROM entry WHERE kind <> 0 AND NOT EXISTS(SELECT 1 FROM wanted WHERE "
             "wanted.dir = entry.dir AND wanted.name = entry.name)",
             STAMP(s));
}

uint64_t change_queue_count(struct manifest *m)
{
        return EXEC(m, "SELECT count(*) FROM wanted");
}

uint64_t change_queue_count_bytes(struct manifest *m)
{
        return EXEC(m, "SELECT total(size) FROM wanted");
}

bool change_queue_has_large_file(struct manifest *m, const struct queued_change *w, uint64_t size)
{
        return EXEC(
                m,
                "SELECT 1 FROM wanted WHERE kind = 2 AND size >= ? AND (place, dir, name) > (?, ?, ?) AND "
                "NOT EXISTS(SELECT 1 FROM entry WHERE kind = 2 AND entry.hash = wanted.hash) LIMIT 1",
                INT(size), INT(w->sort_key), TEXT(w->dir), TEXT(w->name));
}

uint64_t change_queue_predict_digest(struct manifest *m, uint64_t digest)
{
        return digest ^
               EXEC(m,
                    "SELECT " DIGEST " FROM (SELECT dir, name, " ITEM_COLUMNS
                    ", line, version FROM wanted UNION ALL "
                    "SELECT dir, name, " ITEM_COLUMNS
                    ", line, version FROM entry WHERE (dir, name) IN (SELECT dir, name FROM wanted)) WHERE kind <> 0");
}

bool change_queue_has_explicit_deletion(struct manifest *m, const char *dir, const char *name)
{
        return EXEC(m, "SELECT 1 FROM wanted WHERE dir = ? AND name = ? AND kind = 0 AND born <> 0",
                    TEXT(dir), TEXT(name));
}

bool change_queue_has_deletion(struct manifest *m, const char *dir, const char *name)
{
        return EXEC(m, "SELECT 1 FROM wanted WHERE dir = ? AND name = ? AND kind = 0", TEXT(dir), TEXT(name));
}

void change_queue_begin_batch(struct manifest *m)
{
        EXEC(m, "UPDATE wanted SET state = 0 WHERE state <> 0");
}

void change_queue_unblock(struct manifest *m)
{
        EXEC(m, "UPDATE wanted SET state = 0 WHERE state = ?", INT(CHANGE_BLOCKED));
}

void change_queue_set_state(struct manifest *m, const char *dir, const char *name,
                            enum queued_change_state state)
{
        EXEC(m, "UPDATE wanted SET state = ? WHERE dir = ? AND name = ?", INT(state), TEXT(dir), TEXT(name));
}

/* Deletions are returned in reverse order, so that a directory's contents precede the directory. */
void change_queue_for_each(struct manifest *m, enum batch_phase part, enum queued_change_state state,
                           queued_change_fn *on_wanted, void *user)
{
        auto_reset struct manifest_query *q =
                part == BATCH_DELETIONS
                        ? QUERY(m, SELECT_QUEUE "ORDER BY place DESC, dir DESC, name DESC", INT(part),
                                INT(state))
                        : QUERY(m, SELECT_QUEUE "ORDER BY place, dir, name", INT(part), INT(state));
        bool more = true;
        struct queued_change w;

        while (more && next_path(q, w.dir, w.name) && column_item(q, 2, &w.item)) {
                w.stamp = column_stamp(q, COLUMN_AFTER_ITEM);
                w.content_version = column_number(q, COLUMN_AFTER_ITEM + 2);
                w.name_version = column_number(q, COLUMN_AFTER_ITEM + 3);
                w.sort_key = (int64_t)column_number(q, COLUMN_AFTER_ITEM + 6);
                w.replaced = column_number(q, COLUMN_AFTER_ITEM + 7) & QUEUED_REPLACED;
                w.is_open = column_number(q, COLUMN_AFTER_ITEM + 7) & QUEUED_OPEN;
                more = on_wanted(user, &w);
                item_destroy(&w.item);
        }
}
