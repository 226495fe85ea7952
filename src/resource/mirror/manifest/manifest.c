/* Defines the manifest's SQLite schema and statements, and implements opening, transactions and error
 * handling. */
#include "resource/mirror/manifest/manifest_internal.h"

#include "base/log.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* bytes of disk space reserved for the manifest, so that deletions can still be recorded on a full disk */
#define SPACE_RESERVE_BYTES (4 << 20)
#define SCHEMA_VERSION      1 /* schema version; a manifest with another version is discarded */

#define CREATE_HASH_INDEX "CREATE INDEX IF NOT EXISTS by_hash ON entry(hash) WHERE kind = 2;"

static const char schema_sql[] =
        "CREATE TABLE IF NOT EXISTS entry(dir, name, " ITEM_COLUMNS
        ", inode, ctime, line, version, born, first, missing, PRIMARY KEY(dir, name)) WITHOUT ROWID;"
        "CREATE INDEX IF NOT EXISTS by_version ON entry(line, version);" CREATE_HASH_INDEX
        /* only earlier releases use the index by_inode, and they recreate it after a downgrade */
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

#define ENTRY_COLUMNS    "dir, name, " ITEM_COLUMNS ", inode, ctime, line, version, born, first, missing"
#define QUEUE_COLUMNS    "dir, name, " ITEM_COLUMNS ", line, version, born, first, part, state, place, replaced"
#define DIGEST           "digest(dir, name, " ITEM_COLUMNS ", line, version)"
#define REUSABLE_COLUMNS "dir, name, hash, size, shared, deleted"

/* Decides what happens when a hash is already in a content list. CONTENT_VANISHED (0) and
 * CONTENT_UNLINKED_NAMES (3) always take the new values. The other lists keep the values with the newer
 * stamp. */
#define CONTENT_UPSERT_CLAUSE                                                                                \
        "ON CONFLICT(list, hash) DO UPDATE SET version = excluded.version, born = excluded.born "            \
        "WHERE list IN (0, 3) OR (excluded.born, excluded.version) > (born, version)"

static const char *const statement_sql[SQL_STATEMENT_COUNT] = {
        [SQL_ROW_CHILDREN] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE dir = ? AND kind <> 0 ORDER BY name",
        [SQL_ROW_GET] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE dir = ? AND name = ?",
        [SQL_ROW_PUT] = "REPLACE INTO entry(" ENTRY_COLUMNS ") VALUES(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)",
        [SQL_ROW_DELETE] = "DELETE FROM entry WHERE dir = ? AND name = ?",
        [SQL_ROW_UPDATE_STAMP] =
                "UPDATE entry SET line = ?, version = ?, born = ?, first = ? WHERE dir = ? AND name = ?",
        [SQL_ROW_EXISTS] = "SELECT 1 FROM entry LIMIT 1",
        [SQL_FILE_COUNT] = "SELECT count(*) FROM entry WHERE kind = 2",
        [SQL_ROW_UPDATE_INODE] =
                "UPDATE entry SET inode = ?, ctime = ?, missing = 0 WHERE dir = ? AND name = ?",
        [SQL_ROW_BY_HASH] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE hash = ? AND kind = 2",
        [SQL_ROW_BY_INODE] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE inode = ? AND kind = 2",
        [SQL_ROW_BY_INODE_CTIME] =
                "SELECT " ENTRY_COLUMNS " FROM entry WHERE inode = ? AND ctime = ? AND kind = 2 LIMIT 1",
        [SQL_LINKS_LIST] = "SELECT " ENTRY_COLUMNS
                           " FROM entry INDEXED BY links WHERE shared <> 0 AND shared = ?7 AND hash = ?8 AND "
                           "mtime = ?6 AND mode = ?2 AND uid = ?3 AND gid = ?4 AND extra = ?9",
        [SQL_LINKS_COUNT] =
                "SELECT count(*) FROM entry INDEXED BY by_state WHERE inode = ? AND kind = 2 AND shared = ?",
        [SQL_LINKS_UPDATE] =
                "UPDATE entry SET mode = ?2, uid = ?3, gid = ?4, size = ?5, mtime = ?6, hash = ?8, extra = ?9, "
                "ctime = ?10 WHERE inode = ?11 AND kind = 2",
        [SQL_ROW_OTHER_NAME] =
                "SELECT dir, name FROM entry WHERE inode = ?1 AND kind = 2 AND (dir, name) <> (?2, ?3) UNION ALL "
                "SELECT dir, name FROM entry WHERE inode = ?1 AND kind = 4 AND size = 1 AND (dir, name) <> (?2, ?3) LIMIT 1",
        [SQL_ROW_IS_VM_IMAGE] =
                "SELECT 1 FROM entry WHERE inode = ? AND kind = 4 AND size = 1 AND (dir, name) <> (?, ?)",
        [SQL_ROW_VM_IMAGES] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE kind = 4 AND size = 1",
        [SQL_ROW_CHANGES] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE line = ? AND version > ?",
        [SQL_ROW_ALL] = "SELECT " ENTRY_COLUMNS " FROM entry WHERE kind <> 0",
        [SQL_ROW_NEXT_FILE] =
                "SELECT " ENTRY_COLUMNS
                " FROM entry WHERE (dir, name) > (?, ?) AND +kind = 2 ORDER BY dir, name LIMIT 1",
        [SQL_ROW_OWNERS] =
                "SELECT DISTINCT 1, 0, uid, gid, 0, 0, 0, x'', CASE WHEN kind <> 3 AND "
                "instr(extra, CAST('system.posix_acl' AS BLOB)) THEN extra ELSE x'' END FROM entry WHERE kind IN (1, 2, 3)",
        [SQL_ROW_CARRY_OVER_SKIPPED] = "UPDATE entry SET line = ? WHERE line = ? AND version = ?",
        [SQL_ROW_INVALIDATE] = "UPDATE entry SET ctime = 0 WHERE line = ? AND version > ?",
        [SQL_ROW_RESTAMP] =
                "UPDATE entry SET line = ?1, version = ?2, born = ?2, first = ?2 WHERE kind <> 0 AND "
                "(line = ?3 AND version > ?4 OR line > ?3 AND line < ?5)",
        [SQL_ROW_DIGEST] = "SELECT " DIGEST " FROM entry WHERE kind <> 0",
        [SQL_TOMBSTONE_CUTOFF] =
                "SELECT version FROM entry WHERE line = ? AND kind = 0 ORDER BY version DESC LIMIT 1 "
                "OFFSET ?",
        [SQL_TOMBSTONE_PRUNE] = "DELETE FROM entry WHERE line = ? AND kind = 0 AND version <= ?",
        [SQL_TOMBSTONE_DELETE_OLD] = "DELETE FROM entry WHERE kind = 0 AND line NOT IN (?, ?)",
        [SQL_CONTENT_ADD] = "INSERT INTO content VALUES(?, ?, ?, ?) " CONTENT_UPSERT_CLAUSE,
        [SQL_CONTENT_ADD_OLD_NAMES] =
                "WITH RECURSIVE known(name) AS (VALUES(?) UNION SELECT hash FROM content WHERE list = 3 AND "
                "born = ? UNION SELECT before FROM former JOIN known USING(name) LIMIT 1000) "
                "INSERT INTO content SELECT 1, name, ?, ? FROM known WHERE true " CONTENT_UPSERT_CLAUSE,
        [SQL_CONTENT_PRUNE] = "DELETE FROM content WHERE list = ? AND version <= ?",
        [SQL_CONTENT_REMOVE] = "DELETE FROM content WHERE list = ? AND hash = ?",
        [SQL_CONTENT_LIST] = "SELECT hash, version, born FROM content WHERE list = ?",
        [SQL_CONTENT_GET] = "SELECT version, born FROM content WHERE list = ? AND hash = ?",
        [SQL_CONTENT_CLEAR_RECOVERED] =
                "DELETE FROM content WHERE list = ? AND EXISTS(SELECT 1 FROM entry WHERE "
                "entry.hash = content.hash AND entry.kind = 2)",
        [SQL_CONTENT_MARK_OLD] = "UPDATE content SET version = 0 WHERE list = ?",
        [SQL_RENAME_ADD] = "REPLACE INTO former VALUES(?, ?, ?, ?)",
        [SQL_UNLINKED_NAME_EXISTS] = "SELECT 1 FROM content WHERE list = 3 AND born = ?",
        [SQL_UNLINKED_NAME_UNRESOLVED] = "SELECT 1 FROM content WHERE list = 3 AND born = ? AND "
                                         "version >= (SELECT min(version) FROM content WHERE list = 0)",
        [SQL_RENAME_RESOLVE] =
                "REPLACE INTO former SELECT ?, hash, ?, ? FROM content WHERE list = 3 AND born = ?",
        [SQL_UNLINKED_NAME_DELETE] = "DELETE FROM content WHERE list = 3 AND born = ?",
        [SQL_RENAME_SINCE] = "SELECT name, before, line, version FROM former WHERE line = ? AND version > ?",
        [SQL_RENAME_NEWEST] =
                "SELECT name, before, line, version FROM former ORDER BY line DESC, version DESC LIMIT ?",
        [SQL_RENAME_PRUNE] = "DELETE FROM former WHERE (line, version) <= (SELECT line, version FROM former "
                             "ORDER BY line DESC, version DESC LIMIT 1 OFFSET ?)",
        [SQL_HELD_ADD] = "REPLACE INTO held(number, until, path, hash) VALUES(?, ?, ?, ?)",
        [SQL_HELD_REMOVE] = "DELETE FROM held WHERE number = ?",
        [SQL_HELD_SET_RELEASE_VERSION] = "UPDATE held SET until = ?",
        [SQL_HELD_FIND_RELEASABLE] = "SELECT number, until, path, hash FROM held WHERE until <= ? LIMIT 1",
        [SQL_HELD_BY_HASH] = "SELECT number, until, path, hash FROM held WHERE hash = ? LIMIT 1",
        [SQL_VALUE_GET] = "SELECT value FROM thing WHERE name = ?",
        [SQL_VALUE_PUT] = "REPLACE INTO thing VALUES(?, ?)",
        [SQL_REUSABLE_CLEAR] = "DELETE FROM reusable",
        [SQL_REUSABLE_BUILD] =
                "INSERT INTO reusable SELECT e.dir, e.name, e.hash, e.size, (e.hash = w.hash) * w.shared, w.kind = 0, "
                "e.mtime, w.size < e.size FROM wanted w CROSS JOIN entry e ON e.dir = w.dir AND e.name = w.name "
                "WHERE e.kind = 2 AND e.size > 0 AND e.shared = 0 AND (w.kind = 0 AND w.size = 0 OR w.kind = 3 OR "
                "w.kind = 2 AND (e.hash <> w.hash OR w.shared <> 0))",
        [SQL_REUSABLE_FIND] =
                "SELECT " REUSABLE_COLUMNS
                " FROM reusable WHERE hash = ? AND shared = ? AND mtime BETWEEN ? AND ? LIMIT 1",
        [SQL_REUSABLE_FIND_SHORTER] =
                "SELECT " REUSABLE_COLUMNS
                " FROM reusable WHERE shrinks AND size >= ? AND size < ? ORDER BY size DESC LIMIT 1",
        [SQL_REUSABLE_REMOVE] = "DELETE FROM reusable WHERE dir = ? AND name = ?",
        [SQL_QUEUE_CLEAR] = "DELETE FROM wanted",
        [SQL_QUEUE_PUT] =
                "REPLACE INTO wanted(" QUEUE_COLUMNS ") VALUES(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,0,?,?)",
        [SQL_QUEUE_REMOVE] = "DELETE FROM wanted WHERE dir = ? AND name = ?",
        [SQL_QUEUE_DELETE_UNLISTED] =
                "INSERT INTO wanted SELECT dir, name, 0, 0, 0, 0, 0, 0, 0, x'', x'', ?, ?, 0, 0, 2, 0, 0, 0 "
                "FROM entry WHERE kind <> 0 AND NOT EXISTS(SELECT 1 FROM wanted WHERE "
                "wanted.dir = entry.dir AND wanted.name = entry.name)",
        [SQL_QUEUE_COUNT] = "SELECT count(*) FROM wanted",
        [SQL_QUEUE_BYTES] = "SELECT total(size) FROM wanted",
        [SQL_QUEUE_DIGEST] =
                "SELECT " DIGEST " FROM (SELECT dir, name, " ITEM_COLUMNS
                ", line, version FROM wanted UNION ALL "
                "SELECT dir, name, " ITEM_COLUMNS
                ", line, version FROM entry WHERE (dir, name) IN (SELECT dir, name FROM wanted)) WHERE kind <> 0",
        [SQL_QUEUE_HAS_TOMBSTONE] =
                "SELECT 1 FROM wanted WHERE dir = ? AND name = ? AND kind = 0 AND born <> 0",
        [SQL_QUEUE_HAS_DELETION] = "SELECT 1 FROM wanted WHERE dir = ? AND name = ? AND kind = 0",
        [SQL_QUEUE_RESET_STATES] = "UPDATE wanted SET state = 0 WHERE state <> 0",
        [SQL_QUEUE_SET_STATE] = "UPDATE wanted SET state = ? WHERE dir = ? AND name = ?",
        [SQL_QUEUE_REORDER] = "UPDATE wanted SET place = ? WHERE dir = ? AND name = ?",
        [SQL_QUEUE_LIST] =
                "SELECT " QUEUE_COLUMNS " FROM wanted WHERE part = ? AND state = ? ORDER BY place, dir, name",
        [SQL_QUEUE_LIST_REVERSE] =
                "SELECT " QUEUE_COLUMNS " FROM wanted WHERE part = ? AND state = ? ORDER BY place DESC, "
                "dir DESC, name DESC",
};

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
                manifest_set_damaged(true);
        if (m->error != m->logged_error)
                log_error(
                        "manifest: %s: %s; haven cannot use the mirror's manifest; check the disk of the state directory for errors and free space",
                        what, sqlite3_errmsg(m->db));
        m->logged_error = m->error;
}

static void bind_parameters(sqlite3_stmt *s, const char *types, va_list args)
{
        for (int i = 1; *types; types++, i++) {
                if (*types == 'i') {
                        sqlite3_bind_int64(s, i, va_arg(args, int64_t));
                } else if (*types == 't') {
                        const char *t = va_arg(args, const char *);
                        sqlite3_bind_blob(s, i, t, (int)strlen(t), SQLITE_TRANSIENT);
                } else if (*types == 'h') {
                        sqlite3_bind_blob(s, i, va_arg(args, const uint8_t *), MIRROR_HASH_SIZE,
                                          SQLITE_TRANSIENT);
                } else {
                        const void *bytes = va_arg(args, const void *);
                        size_t n = va_arg(args, size_t);
                        if (n > 0)
                                sqlite3_bind_blob(s, i, bytes, (int)n, SQLITE_TRANSIENT);
                        else
                                sqlite3_bind_zeroblob(s, i, 0);
                }
        }
}

sqlite3_stmt *manifest_prepare(struct manifest *m, enum manifest_statement q, const char *types, ...)
{
        va_list args;

        if (m->error)
                return NULL;
        if (!m->statement[q] && sqlite3_prepare_v3(m->db, statement_sql[q], -1, SQLITE_PREPARE_PERSISTENT,
                                                   &m->statement[q], NULL) != SQLITE_OK) {
                record_sqlite_error(m, statement_sql[q]);
                return NULL;
        }
        sqlite3_reset(m->statement[q]);
        va_start(args, types);
        bind_parameters(m->statement[q], types, args);
        va_end(args);
        return m->statement[q];
}

bool manifest_step(struct manifest *m, sqlite3_stmt *s)
{
        if (!s || m->error)
                return false;
        int r = sqlite3_step(s);
        if (r == SQLITE_ROW)
                return true;
        if (r != SQLITE_DONE)
                record_sqlite_error(m, "query failed");
        sqlite3_reset(s);
        return false;
}

void manifest_exec(struct manifest *m, sqlite3_stmt *s)
{
        while (manifest_step(m, s))
                ;
}

uint64_t manifest_query_number(struct manifest *m, sqlite3_stmt *s)
{
        uint64_t n = manifest_step(m, s) ? (uint64_t)sqlite3_column_int64(s, 0) : 0;

        if (s)
                sqlite3_reset(s);
        return n;
}

bool manifest_column_text(sqlite3_stmt *s, int column, char *to, size_t size)
{
        size_t n = (size_t)sqlite3_column_bytes(s, column);

        if (n >= size)
                return false;
        if (n > 0)
                memcpy(to, sqlite3_column_blob(s, column), n);
        to[n] = '\0';
        return true;
}

void manifest_column_hash(sqlite3_stmt *s, int column, uint8_t hash[static MIRROR_HASH_SIZE])
{
        memset(hash, 0, MIRROR_HASH_SIZE);
        if (sqlite3_column_bytes(s, column) == MIRROR_HASH_SIZE)
                memcpy(hash, sqlite3_column_blob(s, column), MIRROR_HASH_SIZE);
}

bool manifest_column_item(struct manifest *m, sqlite3_stmt *s, int first, struct item *ret_item)
{
        struct item i = {.type = (enum item_type)sqlite3_column_int(s, first),
                         .mode = (uint32_t)sqlite3_column_int64(s, first + 1),
                         .uid = (uint32_t)sqlite3_column_int64(s, first + 2),
                         .gid = (uint32_t)sqlite3_column_int64(s, first + 3),
                         .size = (uint64_t)sqlite3_column_int64(s, first + 4),
                         .mtime = sqlite3_column_int64(s, first + 5),
                         .hard_link_id = (uint64_t)sqlite3_column_int64(s, first + 6),
                         .extra_size = (size_t)sqlite3_column_bytes(s, first + 8)};

        manifest_column_hash(s, first + 7, i.hash);
        if (i.extra_size > 0) {
                i.extra = malloc(i.extra_size);
                if (!i.extra) {
                        m->error = -ENOMEM;
                        return false;
                }
                memcpy(i.extra, sqlite3_column_blob(s, first + 8), i.extra_size);
        }
        *ret_item = i;
        return true;
}

/* --- Opening and transactions --- */

static int execute_sql(struct manifest *m, const char *sql)
{
        if (m->error)
                return m->error;
        if (sqlite3_exec(m->db, sql, NULL, NULL, NULL) != SQLITE_OK)
                record_sqlite_error(m, sql);
        return m->error;
}

static int read_schema_version(struct manifest *m)
{
        sqlite3_stmt *s = NULL;
        int layout = -1;

        if (sqlite3_prepare_v2(m->db, "PRAGMA user_version", -1, &s, NULL) == SQLITE_OK &&
            sqlite3_step(s) == SQLITE_ROW)
                layout = sqlite3_column_int(s, 0);
        sqlite3_finalize(s);
        return layout;
}

/* With these settings, a power failure may undo a commit but does not damage the database. A lost commit is
 * harmless: the node then merely reports an older replication position than it has. */
#define JOURNAL_PRAGMAS "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"

int manifest_create_schema(struct manifest *m)
{
        char sql[64];

        execute_sql(m, JOURNAL_PRAGMAS);
        int layout = read_schema_version(m);
        if (layout != 0 && layout != SCHEMA_VERSION)
                return -EUCLEAN;
        snprintf(sql, sizeof(sql), "PRAGMA user_version = %d", SCHEMA_VERSION);
        execute_sql(m, sql);
        execute_sql(m, schema_sql);
        return execute_sql(m, temp_schema_sql);
}

void manifest_configure_sqlite(void)
{
        /* Turn off SQLite's memory statistics, which take a global lock for each allocation. */
        (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}

static int open_database(struct manifest *m, const char *path, bool write)
{
        int flags = write ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READWRITE;

        if (sqlite3_open_v2(path, &m->db, flags | SQLITE_OPEN_NOMUTEX, NULL) != SQLITE_OK ||
            manifest_define_digest(m->db) != SQLITE_OK) {
                record_sqlite_error(m, path);
                return m->error;
        }
        sqlite3_busy_timeout(m->db, 10000);
        return write ? manifest_create_schema(m) : execute_sql(m, JOURNAL_PRAGMAS);
}

static void remove_database_files(const char *path)
{
        char sibling[ITEM_PATH_SIZE + 8];

        unlink(path);
        snprintf(sibling, sizeof(sibling), "%s-wal", path);
        unlink(sibling);
        snprintf(sibling, sizeof(sibling), "%s-shm", path);
        unlink(sibling);
}

int manifest_open(const char *path, bool write, struct manifest **ret_manifest)
{
        for (int try = 0;; try++) {
                struct manifest *m = calloc(1, sizeof(*m));
                if (!m)
                        return -ENOMEM;
                int error = open_database(m, path, write);
                if (!error) {
                        *ret_manifest = m;
                        return 0;
                }
                manifest_close(m);
                if (error != -EUCLEAN || !write || try > 0)
                        return error;
                log_warning(
                        "manifest: %s is damaged or has an unknown format; rebuilding this file index from the mirrored files",
                        path);
                remove_database_files(path);
                manifest_set_damaged(false);
        }
}

void manifest_set_space_reserve(const char *path, bool keep)
{
        char spare[ITEM_PATH_SIZE + 8];

        snprintf(spare, sizeof(spare), "%s-spare", path);
        if (!keep) {
                unlink(spare);
                return;
        }
        int fd = open(spare, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd == -1)
                return; /* The usual cause is that the file that reserves the space already exists. */
        if (posix_fallocate(fd, 0, SPACE_RESERVE_BYTES) != 0)
                unlink(spare);
        close(fd);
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
        for (int i = 0; i < SQL_STATEMENT_COUNT; i++)
                sqlite3_finalize(m->statement[i]);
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

bool manifest_is_empty(struct manifest *m)
{
        manifest_begin(m);
        bool any = manifest_query_number(m, manifest_prepare(m, SQL_ROW_EXISTS, ""));

        return manifest_commit(m) == 0 && !any;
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
        int error = m->error ? m->error : execute_sql(m, "COMMIT");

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
        sqlite3_file *wal = NULL;

        assert(!m->in_transaction);
        if (sqlite3_file_control(m->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK || !wal ||
            !wal->pMethods)
                return -EIO;
        return wal->pMethods->xSync(wal, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY) == SQLITE_OK ? 0 : -EIO;
}
