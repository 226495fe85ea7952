/* Defines the manifest's SQLite schema, and implements opening, transactions and error handling. */
#include "mirror/manifest/manifest_internal.h"

#include "base/cleanup.h"
#include "base/log.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <xxhash.h>

/* bytes of disk space reserved for the manifest, so that deletions can still be recorded on a full disk */
#define SPACE_RESERVE_BYTES (4 << 20)
#define LOG_MARGIN_BYTES    (1 << 20)
#define SCHEMA_VERSION      1 /* schema version; a manifest with another version is discarded */

#define CREATE_HASH_INDEX "CREATE INDEX IF NOT EXISTS by_hash ON entry(hash) WHERE kind = 2;"

static const char schema_sql[] =
        "CREATE TABLE IF NOT EXISTS entry(dir, name, " ITEM_COLUMNS
        ", inode, ctime, line, version, born, first, missing, PRIMARY KEY(dir, name)) WITHOUT ROWID;"
        "CREATE INDEX IF NOT EXISTS by_version ON entry(line, version);" CREATE_HASH_INDEX
        /* only release 0.1.0 has used the index by_inode */
        "DROP INDEX IF EXISTS by_inode;"
        "CREATE INDEX IF NOT EXISTS by_state ON entry(inode, ctime) WHERE kind = 2;"
        "CREATE INDEX IF NOT EXISTS links ON entry(shared, hash, mtime, mode, uid, gid) WHERE shared <> 0;"
        "CREATE INDEX IF NOT EXISTS run ON entry(inode) WHERE kind = 4;"
        "CREATE INDEX IF NOT EXISTS gone ON entry(line, version) WHERE kind = 0;"
        "CREATE TABLE IF NOT EXISTS content(list, hash, version, born, PRIMARY KEY(list, hash)) WITHOUT ROWID;"
        "CREATE INDEX IF NOT EXISTS names ON content(born) WHERE list = 3;"
        "CREATE TABLE IF NOT EXISTS former(name, before, line, version, PRIMARY KEY(name, before)) WITHOUT ROWID;"
        "CREATE INDEX IF NOT EXISTS former_by_version ON former(line, version);"
        "CREATE TABLE IF NOT EXISTS held(number INTEGER PRIMARY KEY, until, path, hash);"
        "CREATE INDEX IF NOT EXISTS held_by_hash ON held(hash);"
        "CREATE TABLE IF NOT EXISTS thing(name PRIMARY KEY, value) WITHOUT ROWID;";

static const char temp_schema_sql[] =
        "CREATE TEMP TABLE IF NOT EXISTS wanted(dir, name, " ITEM_COLUMNS
        ", line, version, born, first, part, state, place, replaced, PRIMARY KEY(dir, name)) WITHOUT ROWID;"
        "CREATE INDEX IF NOT EXISTS temp.in_order ON wanted(part, state, place, dir, name);"
        "CREATE TEMP TABLE IF NOT EXISTS reusable(dir, name, hash, size, shared, deleted, mtime, shrinks, "
        "PRIMARY KEY(dir, name)) WITHOUT ROWID;"
        "CREATE INDEX IF NOT EXISTS temp.reusable_by_hash ON reusable(hash, shared, mtime);"
        "CREATE INDEX IF NOT EXISTS temp.reusable_by_size ON reusable(size) WHERE shrinks;";

/* The flag is global, because a process has one manifest, and any of its connections may encounter the
 * damage. */
static atomic_bool damaged;

static void record_sqlite_error(struct manifest *m, const char *what)
{
        int code = sqlite3_errcode(m->db);

        if (m->error)
                return;
        m->error = code == SQLITE_FULL                               ? -ENOSPC
                   : code == SQLITE_NOMEM                            ? -ENOMEM
                   : code == SQLITE_CORRUPT || code == SQLITE_NOTADB ? -EUCLEAN
                                                                     : -EIO;
        if (m->error == -EUCLEAN)
                atomic_store(&damaged, true);
        if (m->error != m->logged_error)
                log_error(
                        "manifest: %s: %s; haven cannot use the mirror's manifest; check the disk of the state directory for errors and free space",
                        what, sqlite3_errmsg(m->db));
        m->logged_error = m->error;
}

struct manifest_query *manifest_prepare(struct manifest *m, const char *sql, const struct sql_value *value,
                                        size_t count)
{
        size_t slot = (uintptr_t)sql % MANIFEST_QUERY_SLOTS;

        if (m->error)
                return nullptr;
        while (m->query[slot].sql && m->query[slot].sql != sql)
                slot = (slot + 1) % MANIFEST_QUERY_SLOTS;
        struct manifest_query *q = &m->query[slot];
        q->manifest = m;
        q->sql = sql;
        if (!q->statement && sqlite3_prepare_v3(m->db, sql, -1, SQLITE_PREPARE_PERSISTENT, &q->statement,
                                                nullptr) != SQLITE_OK) {
                record_sqlite_error(m, sql);
                return nullptr;
        }
        sqlite3_reset(q->statement);
        for (int i = 1; i < (int)count; i++)
                if (!value[i].is_blob)
                        sqlite3_bind_int64(q->statement, i, value[i].number);
                else if (value[i].size > 0)
                        sqlite3_bind_blob(q->statement, i, value[i].bytes, (int)value[i].size,
                                          SQLITE_TRANSIENT);
                else
                        sqlite3_bind_zeroblob(q->statement, i, 0);
        return q;
}

bool manifest_step(struct manifest_query *q)
{
        if (!q || q->manifest->error)
                return false;
        int r = sqlite3_step(q->statement);
        if (r == SQLITE_ROW)
                return true;
        if (r != SQLITE_DONE)
                record_sqlite_error(q->manifest, "query failed");
        sqlite3_reset(q->statement);
        return false;
}

static void finalize_queries(struct manifest *m)
{
        for (int i = 0; i < MANIFEST_QUERY_SLOTS; i++)
                sqlite3_finalize(m->query[i].statement);
        memset(m->query, 0, sizeof(m->query));
}

/* --- Opening and transactions --- */

static int execute_sql(struct manifest *m, const char *sql)
{
        if (!m->error && sqlite3_exec(m->db, sql, nullptr, nullptr, nullptr) != SQLITE_OK)
                record_sqlite_error(m, sql);
        return m->error;
}

/* With these settings, a power failure may undo a commit but does not damage the database. A lost commit is
 * harmless: the node then merely reports an older replication position than it has. */
#define JOURNAL_PRAGMAS "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"

/* Creates the tables that do not exist. Returns 0 or a negative errno. */
static int create_schema(struct manifest *m)
{
        char sql[64];

        execute_sql(m, JOURNAL_PRAGMAS);
        sqlite3_stmt *s = nullptr;
        bool readable = sqlite3_prepare_v2(m->db, "PRAGMA user_version", -1, &s, nullptr) == SQLITE_OK &&
                        sqlite3_step(s) == SQLITE_ROW;
        int layout = readable ? sqlite3_column_int(s, 0) : -1;
        sqlite3_finalize(s);
        if (layout != 0 && layout != SCHEMA_VERSION)
                return -EUCLEAN;
        snprintf(sql, sizeof(sql), "PRAGMA user_version = %d", SCHEMA_VERSION);
        execute_sql(m, sql);
        execute_sql(m, schema_sql);
        execute_sql(m, "DELETE FROM thing WHERE name = 'digest'");
        return execute_sql(m, temp_schema_sql);
}

void manifest_configure_sqlite(void)
{
        /* Turn off SQLite's memory statistics, which take a global lock for each allocation. */
        (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
        /* A statement saves the pages that it changes. Once one statement exceeds this size, all later ones of
         * its transaction write them to a file. The default of 64 KiB is too small for one entry's indexes.
         * From 128 KiB on, SQLite fails to write that file, and reports a full disk. */
        (void)sqlite3_config(SQLITE_CONFIG_STMTJRNL_SPILL, 124 << 10);
}

/* The SQL aggregate digest() is the exclusive or of one hash per row. Nodes compare their digests, so
 * the result must not depend on the release or on the byte order. */
static uint64_t hash_row(int count, sqlite3_value **column)
{
        uint64_t hash = 0;

        for (int i = 0; i < count; i++)
                if (sqlite3_value_type(column[i]) == SQLITE_INTEGER) {
                        uint64_t number = htole64((uint64_t)sqlite3_value_int64(column[i]));
                        hash = XXH3_64bits_withSeed(&number, sizeof(number), hash);
                } else {
                        const void *bytes = sqlite3_value_blob(column[i]);
                        hash = XXH3_64bits_withSeed(bytes, (size_t)sqlite3_value_bytes(column[i]), hash);
                }
        return hash;
}

static void add_row_to_digest(sqlite3_context *context, int count, sqlite3_value **column)
{
        uint64_t *digest = sqlite3_aggregate_context(context, sizeof(*digest));

        if (digest)
                *digest ^= hash_row(count, column);
        else
                sqlite3_result_error_nomem(context);
}

static void return_digest(sqlite3_context *context)
{
        const int64_t *digest = sqlite3_aggregate_context(context, 0);

        sqlite3_result_int64(context, digest ? *digest : 0);
}

/* The SQL function toggle(DIGEST, COLUMN...) adds a row to a digest, or removes it again. */
static void toggle_row(sqlite3_context *context, int count, sqlite3_value **value)
{
        sqlite3_result_int64(context,
                             sqlite3_value_int64(value[0]) ^ (int64_t)hash_row(count - 1, value + 1));
}

#define TOGGLE(r)                                                                                            \
        "UPDATE thing SET value = toggle(value, " r ".dir, " r ".name, " r ".kind, " r ".mode, " r           \
        ".uid, " r ".gid, " r ".size, " r ".mtime, " r ".shared, " r ".hash, " r ".extra, " r ".line, " r    \
        ".version) WHERE name = 'digest' AND " r ".kind <> 0;"

/* The triggers are temporary, because earlier releases lack toggle(). A stored digest is therefore deleted when
 * the manifest is opened. Without recursive_triggers, REPLACE would not report the row that it deletes. */
void manifest_track_digest(struct manifest *m)
{
        if (m->has_digest_triggers || manifest_is_empty(m)) /* A first copy is faster without triggers. */
                return;
        manifest_begin(m);
        execute_sql(m, "PRAGMA recursive_triggers = ON");
        execute_sql(m, "REPLACE INTO thing VALUES('digest', " DIGEST_OF_ALL ")");
        execute_sql(m, "CREATE TEMP TRIGGER added AFTER INSERT ON main.entry BEGIN " TOGGLE("new") "END");
        execute_sql(m, "CREATE TEMP TRIGGER removed AFTER DELETE ON main.entry BEGIN " TOGGLE("old") "END");
        execute_sql(m, "CREATE TEMP TRIGGER changed AFTER UPDATE OF dir, name, " ITEM_COLUMNS
                       ", line, version ON main.entry BEGIN " TOGGLE("old") TOGGLE("new") "END");
        m->has_digest_triggers = manifest_commit(m) == 0;
}

static int open_database(struct manifest *m, const char *path, bool write)
{
        int flags = write ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READWRITE;

        if (sqlite3_open_v2(path, &m->db, flags | SQLITE_OPEN_NOMUTEX, nullptr) != SQLITE_OK ||
            sqlite3_create_function(m->db, "toggle", -1, SQLITE_UTF8, nullptr, toggle_row, nullptr,
                                    nullptr) != SQLITE_OK ||
            sqlite3_create_function(m->db, "digest", -1, SQLITE_UTF8, nullptr, nullptr, add_row_to_digest,
                                    return_digest) != SQLITE_OK) {
                record_sqlite_error(m, path);
                return m->error;
        }
        sqlite3_busy_timeout(m->db, 10000);
        return write ? create_schema(m) : execute_sql(m, JOURNAL_PRAGMAS);
}

/* Allocates blocks beyond the end of SQLite's log, which no other program can take. A start or a promotion of the mirror
 * then needs no free block. */
static void preallocate_log(const char *path)
{
        auto_close int fd = open(PATH_FORMAT("%s-wal", path), O_WRONLY | O_CLOEXEC);
        struct stat st;

        if (fd != -1 && fstat(fd, &st) == 0 && st.st_blocks * 512 < st.st_size + LOG_MARGIN_BYTES)
                (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, st.st_size, 2 * LOG_MARGIN_BYTES);
}

int manifest_open(const char *path, bool write, struct manifest **ret_manifest)
{
        for (int try = 0;; try++) {
                struct manifest *m = calloc(1, sizeof(*m));
                if (!m)
                        return -ENOMEM;
                int error = open_database(m, path, write);
                if (!error) {
                        if (write)
                                preallocate_log(path);
                        *ret_manifest = m;
                        return 0;
                }
                manifest_close(m);
                if (error != -EUCLEAN || !write || try > 0)
                        return error;
                log_warning(
                        "manifest: %s is damaged or has an unknown format; rebuilding this file index from the mirrored files",
                        path);
                unlink(path);
                unlink(PATH_FORMAT("%s-wal", path));
                unlink(PATH_FORMAT("%s-shm", path));
                atomic_store(&damaged, false);
        }
}

void manifest_set_space_reserve(const char *path, bool keep)
{
        const char *spare = PATH_FORMAT("%s-spare", path);

        if (!keep) {
                unlink(spare);
                return;
        }
        preallocate_log(path);
        auto_close int fd = open(spare, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd == -1)
                return; /* The usual cause is that the file that reserves the space already exists. */
        if (posix_fallocate(fd, 0, SPACE_RESERVE_BYTES) != 0)
                unlink(spare);
}

bool manifest_has_free_space(struct manifest *m)
{
        const char *path = sqlite3_db_filename(m->db, "main");
        struct statvfs fs;

        /* An in-memory file system may report neither a size nor free space. */
        return !path || statvfs(path, &fs) == -1 || fs.f_blocks == 0 ||
               fs.f_bfree * fs.f_frsize >= SPACE_RESERVE_BYTES;
}

void manifest_close(struct manifest *m)
{
        if (!m)
                return;
        finalize_queries(m);
        sqlite3_close(m->db);
        free(m);
}

void manifest_reset(struct manifest *m)
{
        execute_sql(
                m,
                "DELETE FROM entry; DELETE FROM content; DELETE FROM former; DELETE FROM thing WHERE name IN (x'6d696e65', x'6c696e65')");
}

void manifest_release_memory(struct manifest *m)
{
        (void)sqlite3_db_release_memory(m->db);
        (void)malloc_trim(0);
}

void manifest_set_bulk_load(struct manifest *m, bool begins)
{
        execute_sql(m, begins ? "DROP INDEX IF EXISTS by_hash" : CREATE_HASH_INDEX);
        m->error = 0;
}

void manifest_begin(struct manifest *m)
{
        assert(!m->in_transaction);
        m->error = 0;
        m->in_transaction = true;
        execute_sql(m, "BEGIN");
}

int manifest_commit(struct manifest *m)
{
        assert(m->in_transaction);
        int error = execute_sql(m, "COMMIT");

        m->in_transaction = false;
        m->error = 0;
        m->logged_error = error ? m->logged_error : 0;
        if (error && !sqlite3_get_autocommit(m->db))
                execute_sql(m, "ROLLBACK");
        m->error = 0;
        return error;
}

int manifest_sync(struct manifest *m)
{
        sqlite3_file *wal = nullptr;

        assert(!m->in_transaction);
        if (sqlite3_file_control(m->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK || !wal ||
            !wal->pMethods)
                return -EIO;
        return wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY) == SQLITE_OK ? 0 : -EIO;
}

/* --- Detecting damage, and erasing the manifest for a rebuild --- */

#define NAMED_VALUES_MAX 256

struct named_value {
        sqlite3_value *name, *value;
};

bool manifest_is_damaged(void)
{
        return atomic_load(&damaged);
}

void manifest_check_integrity(struct manifest *m)
{
        sqlite3_stmt *s = nullptr;
        int code = sqlite3_prepare_v2(m->db, "PRAGMA main.quick_check(1)", -1, &s, nullptr);

        if (code == SQLITE_OK)
                code = sqlite3_step(s);
        const unsigned char *result = code == SQLITE_ROW ? sqlite3_column_text(s, 0) : nullptr;
        if (code == SQLITE_CORRUPT || code == SQLITE_NOTADB ||
            (result && strcmp((const char *)result, "ok") != 0))
                atomic_store(&damaged, true);
        sqlite3_finalize(s);
}

/* Reads the manifest's key-value pairs, so that they survive a rebuild. Reads all or none, because the values
 * that make up the replication position are meaningful only together. */
static size_t read_named_values(struct manifest *m, struct named_value to[static NAMED_VALUES_MAX])
{
        sqlite3_stmt *s = nullptr;
        int code = sqlite3_prepare_v2(m->db, "SELECT name, value FROM thing WHERE name <> 'digest'", -1, &s,
                                      nullptr);
        bool copied = code == SQLITE_OK;
        size_t count = 0;

        for (; copied && count < NAMED_VALUES_MAX && (code = sqlite3_step(s)) == SQLITE_ROW; count++) {
                to[count].name = sqlite3_value_dup(sqlite3_column_value(s, 0));
                to[count].value = sqlite3_value_dup(sqlite3_column_value(s, 1));
                copied = to[count].name && to[count].value;
        }
        sqlite3_finalize(s);
        return code == SQLITE_DONE ? count : 0;
}

/* Empties the database in place, so that the connections of other threads remain valid. */
static int erase_database(struct manifest *m)
{
        finalize_queries(m);
        sqlite3_db_config(m->db, SQLITE_DBCONFIG_RESET_DATABASE, 1, nullptr);
        int code = sqlite3_exec(m->db, "VACUUM", nullptr, nullptr, nullptr);
        sqlite3_db_config(m->db, SQLITE_DBCONFIG_RESET_DATABASE, 0, nullptr);
        return code == SQLITE_OK ? 0 : code == SQLITE_FULL ? -ENOSPC : -EIO;
}

int manifest_begin_rebuild(struct manifest *m)
{
        struct named_value values[NAMED_VALUES_MAX] = {0};
        size_t count = read_named_values(m, values);

        m->error = 0;
        int error = erase_database(m);
        if (!error)
                error = create_schema(m);
        if (!error) {
                atomic_store(&damaged, false);
                manifest_begin(m);
        }
        for (size_t i = 0; i < NAMED_VALUES_MAX; i++) {
                struct manifest_query *q =
                        !error && i < count ? QUERY(m, "REPLACE INTO thing VALUES(?, ?)") : nullptr;
                if (q) {
                        sqlite3_bind_value(q->statement, 1, values[i].name);
                        sqlite3_bind_value(q->statement, 2, values[i].value);
                        manifest_step(q);
                }
                sqlite3_value_free(values[i].name);
                sqlite3_value_free(values[i].value);
        }
        return error;
}
