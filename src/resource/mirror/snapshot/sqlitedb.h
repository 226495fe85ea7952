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

#include "resource/mirror/manifest/item.h"

#define SQLITEDB_SIDECAR_COUNT 3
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
        int log_fd;         /* descriptor of the journal or WAL, or -1 */
        uint8_t header[32]; /* the header of the journal or WAL */
        /* a commit may have partly written the database, and no journal or WAL can repair it */
        bool committing;
};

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

/* Returns true if this sidecar file is a journal or WAL that SQLite would apply to the database, or if it
 * cannot be read. */
bool sqlitedb_has_log(int dir, const char *database, size_t suffix);

/* Examines the database without locking it. Returns 0 or a negative errno; sqlitedb_close() is needed in both
 * cases. */
int sqlitedb_read_state(int dir, const char *name, int fd, struct sqlitedb *ret_db);
void sqlitedb_close(struct sqlitedb *db);
/* Applies the journal or WAL (the log) to `copy`, which was copied from the database after
 * sqlitedb_read_state(). The database may have changed during the copy. Returns 0 if the copy is now a
 * committed state, -EAGAIN if the log was restarted or removed, or another negative errno. */
int sqlitedb_apply_log(const struct sqlitedb *db, int copy);
/* Returns the time of the last change of the database or its WAL, in ns. */
int64_t sqlitedb_mtime(const struct sqlitedb *db);
/* Does what SQLite does when it opens and closes a database: applies the log to the file itself, and removes
 * the files of the type SQLITEDB_SIDECAR. Returns false if the database is in use or cannot be recovered. */
bool sqlitedb_recover(int dir, const char *name);
