/* sqlitedb.h - finds the committed state of an SQLite database in the mirrored directory.
 *
 * A database file alone may be inconsistent: its rollback journal undoes a partly written transaction, and its write-ahead log (WAL)
 * has the latest commits. This module calls either of them the log, and applies it as https://www.sqlite.org/fileformat2.html
 * describes. It does not use the SQLite library, whose locks would make the application fail with "database is locked", and which
 * would open and delete files with root's privileges at paths that the application controls. */
#pragma once

#include "mirror/item.h"

#define SQLITEDB_SIDECARS 3
extern const char *const sqlitedb_suffixes[SQLITEDB_SIDECARS];

enum sqlitedb_log { SQLITEDB_NO_LOG, SQLITEDB_JOURNAL, SQLITEDB_WAL };

/* What a name is to the database beside it. The content decides, because any file can have such a name. */
enum sqlitedb_sidecar {
        SQLITEDB_UNRELATED, /* there is no such database, or SQLite has not written this file */
        SQLITEDB_ABSENT,
        SQLITEDB_SIDECAR,
        SQLITEDB_CLEARED /* apparently a journal whose header SQLite has cleared (journal_mode PERSIST); SQLite ignores it */
};

struct sqlitedb {
        struct stat file, log_file; /* `log_file` is zero without a log */
        enum sqlitedb_log kind;
        int log;            /* -1 without a log */
        uint8_t header[32]; /* of the log */
        bool committing;    /* the file may be partly written, and no log can repair it */
};

/* Whether the open file, which is `name` in the directory `dir`, is a database. */
bool sqlitedb_is_database(int dir, const char *name, int fd);
/* Whether the file is shorter than its header says, as during an upload. */
bool sqlitedb_is_truncated(int fd);
/* Whether `name` is a database's journal, WAL or shared memory file. `ret_database` is valid unless the result is UNRELATED. */
enum sqlitedb_sidecar sqlitedb_classify(int dir, const char *name, char ret_database[static ITEM_NAME]);
/* False: the name would be too long. */
bool sqlitedb_sidecar_name(const char *database, size_t suffix, char ret_name[static ITEM_NAME]);

/* Whether that sidecar file is a journal or WAL that SQLite would apply to the database, or cannot be read. */
bool sqlitedb_has_log(int dir, const char *database, size_t suffix);

/* Examines the database without locking it. 0 or a negative errno; sqlitedb_done() is needed in both cases. */
int sqlitedb_examine(int dir, const char *name, int fd, struct sqlitedb *ret_db);
void sqlitedb_done(struct sqlitedb *db);
/* Applies the log to `copy`, which was copied from the database after sqlitedb_examine(). The database may have changed meanwhile.
 * 0: the copy is a committed state; -EAGAIN: the log was restarted or removed; or another negative errno. */
int sqlitedb_apply_log(const struct sqlitedb *db, int copy);
/* The time of the last change of the database or its WAL, in ns. */
int64_t sqlitedb_mtime(const struct sqlitedb *db);
/* Does what SQLite does when it opens and closes a database: applies the log to the file itself, and removes the files of the
 * type SQLITEDB_SIDECAR. False: the database is in use or cannot be recovered. */
bool sqlitedb_recover(int dir, const char *name);
