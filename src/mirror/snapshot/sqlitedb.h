/* Finds the committed state of an SQLite database in the mirrored directory (mirror rule M24).
 *
 * A database file alone may be inconsistent: its rollback journal undoes a partly written transaction, and
 * its write-ahead log (WAL) has the latest commits. This module calls either of them the log, and applies it
 * as https://www.sqlite.org/fileformat2.html describes. The files -journal, -wal and -shm are the database's
 * sidecar files.
 *
 * The module does not use the SQLite library. The library's locks would make the application fail with
 * "database is locked", and it would open and delete files with root's privileges at paths that the
 * application controls. */
#pragma once

#include "mirror/manifest/item.h"

#define SQLITEDB_PAGE_SIZE_MAX   65536
#define SQLITEDB_LOG_HEADER_SIZE 32

enum { SIDECAR_JOURNAL, SIDECAR_WAL, SIDECAR_SHM, SQLITEDB_SIDECAR_COUNT };
extern const char *const sqlitedb_suffixes[SQLITEDB_SIDECAR_COUNT];

enum sqlitedb_log_type { SQLITEDB_NO_LOG, SQLITEDB_JOURNAL, SQLITEDB_WAL };

/* Says whether a file is the journal, WAL or shared memory file ("sidecar") of an SQLite database in the same
 * directory. The file's content is checked too, because an unrelated file can have such a name. */
enum sqlitedb_sidecar_type {
        SQLITEDB_UNRELATED, /* there is no such database, or SQLite has not written this file */
        SQLITEDB_ABSENT,
        SQLITEDB_SIDECAR,
        /* apparently a journal whose header SQLite has cleared (journal_mode PERSIST); SQLite ignores it */
        SQLITEDB_CLEARED_JOURNAL
};

struct sqlitedb {
        struct stat file, log_file; /* `log_file` is zero if there is no journal or WAL */
        enum sqlitedb_log_type log_type;
        int log_fd;                               /* descriptor of the journal or WAL, or -1 */
        uint8_t header[SQLITEDB_LOG_HEADER_SIZE]; /* the header of the journal or WAL */
        /* a commit may have partly written the database, and no journal or WAL can repair it */
        bool committing;
};

/* The end of a commit in a WAL, or the beginning of the WAL if only `header` is set. */
struct sqlitedb_wal_position {
        uint8_t header[SQLITEDB_LOG_HEADER_SIZE];
        uint32_t frames, commits;
        uint32_t pages; /* the size of the database after the commit */
        uint8_t sum[8]; /* the checksum of the last frame */
};

/* A set among the first `count` pages. */
struct sqlitedb_pages {
        uint32_t count;
        bool *marked;
};

/* A file to which a log is applied. Only `fd` must be set. */
struct sqlitedb_copy {
        int fd;
        struct sqlitedb_wal_position wal; /* the file already has the commits up to here */
        struct sqlitedb_pages written;
};

static inline uint32_t load_be32(const uint8_t *b)
{
        return (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 | (uint32_t)b[2] << 8 | b[3];
}

/* Page numbers begin at 1. Those outside the set's range are ignored. */
void sqlitedb_mark_page(struct sqlitedb_pages *set, uint32_t page);
/* Returns 0 if the file has no valid header. */
uint32_t sqlitedb_page_size(int fd);
/* Returns true if the open file, which is `name` in the directory `dir`, is an SQLite database. */
bool sqlitedb_is_database(int dir, const char *name, int fd);
/* Returns true if the file is shorter than its header says, for example during an upload. */
bool sqlitedb_is_truncated(int fd);
/* Determines whether `name` is a database's journal, WAL or shared memory file. `ret_database` is valid
 * unless the result is SQLITEDB_UNRELATED. */
enum sqlitedb_sidecar_type sqlitedb_classify_sidecar(int dir, const char *name,
                                                     char ret_database[static ITEM_NAME_SIZE]);
/* Builds the name of the database's -journal, -wal or -shm file; `suffix` is an index into sqlitedb_suffixes.
 * Returns false if the name would be too long. */
bool sqlitedb_sidecar_name(const char *database, size_t suffix, char ret_name[static ITEM_NAME_SIZE]);
/* Opens that file for reading. Returns a descriptor or a negative errno. */
[[nodiscard]] int sqlitedb_open_sidecar(int dir, const char *database, size_t suffix, struct stat *ret_stat);

/* Receives a page of a log. Like the two functions that call it, returns 0 or a negative errno. */
typedef int sqlitedb_page_fn(void *user, uint32_t page, const uint8_t *bytes, uint32_t size);
/* Visits the valid frames from `*at` up to frame number `end`, and advances `*at` to the last commit. */
int sqlitedb_read_wal(int fd, struct sqlitedb_wal_position *at, uint32_t end, sqlitedb_page_fn *visit,
                      void *user);
int sqlitedb_read_journal(int fd, const uint8_t *header, sqlitedb_page_fn *visit, void *user);

/* Returns true if this sidecar file is a journal or WAL that SQLite would apply to the database, or if it
 * cannot be read. */
bool sqlitedb_has_log(int dir, const char *database, size_t suffix);

/* Examines the database without locking it. Returns 0 or a negative errno; the caller closes `log_fd`. */
[[nodiscard]] int sqlitedb_read_state(int dir, const char *name, int fd, struct sqlitedb *ret_db);
/* Returns true if the log of `db` covers all writes to the database `fd` since sqlitedb_read_state(). */
bool sqlitedb_is_current(const struct sqlitedb *db, int fd);
/* Returns true if the database's WAL still contains the commit `at`. */
bool sqlitedb_wal_continues(const struct sqlitedb *db, const struct sqlitedb_wal_position *at);
/* Applies the log, if there is one, to `copy`, which was copied from the database `fd` after
 * sqlitedb_read_state(). Returns 0 if the copy is now a committed state, -EAGAIN if `db` is no longer current,
 * or another negative errno. */
[[nodiscard]] int sqlitedb_apply_log(const struct sqlitedb *db, int fd, struct sqlitedb_copy *copy);
/* Returns the time of the last change of the database or its WAL, in ns. */
int64_t sqlitedb_mtime(const struct sqlitedb *db);
/* Does what SQLite does when it opens and closes a database: applies the log to the file itself, and removes
 * the files of the type SQLITEDB_SIDECAR. Returns false if the database is in use or cannot be recovered. */
bool sqlitedb_recover(int dir, const char *name);
