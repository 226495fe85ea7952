/* The internal interface of manifest*.c.
 *
 *   manifest.c         schema, statements, opening and transactions
 *   rebuild.c  detection and repair of a damaged manifest
 *   rows.c    the entries of the tree
 *   links.c   hard links, and files that can be reused
 *   lists.c   content lists, renames, held-back files and named values
 *   change_queue.c  the entries that a replica has yet to apply */
#pragma once

#include "resource/mirror/manifest/manifest.h"

#include <sqlite3.h>

/* The prepared statements. Their SQL text is in manifest.c. */
enum question {
        ROW_CHILDREN,
        ROW_GET,
        ROW_PUT,
        ROW_FORGET,
        ROW_STAMP,
        ROW_ANY,
        ROW_COUNT,
        ROW_FOUND,
        ROW_HASH,
        ROW_INODE,
        ROW_STATE,
        LINKS_EACH,
        LINKS_COUNT,
        LINKS_CHANGE,
        ROW_OTHER_NAME,
        ROW_IS_RUN,
        ROW_RUN,
        ROW_CHANGES,
        ROW_ALL,
        ROW_NEXT_FILE,
        ROW_OWNERS,
        ROW_LEAVE_ON,
        ROW_DOUBT,
        ROW_PRUNE_TO,
        ROW_PRUNE,
        ROW_FORGET_GONE,
        CONTENT_ADD,
        CONTENT_DROP,
        CONTENT_REMOVE,
        CONTENT_EACH,
        CONTENT_GET,
        CONTENT_LACK_NAMES,
        CONTENT_FOUND,
        CONTENT_AGE,
        FORMER_PUT,
        FORMER_ANY,
        FORMER_FOLLOW,
        FORMER_FOLLOWED,
        FORMER_CHANGES,
        FORMER_NEWEST,
        FORMER_PRUNE,
        HELD_PUT,
        HELD_DROP,
        HELD_MOVE,
        HELD_UNTIL,
        HELD_HASH,
        THING_GET,
        THING_PUT,
        REUSABLE_CLEAR,
        REUSABLE_LIST,
        REUSABLE_FIND,
        REUSABLE_SHORTER,
        REUSABLE_DROP,
        WANTED_CLEAR,
        WANTED_PUT,
        WANTED_DROP,
        WANTED_COMPLETE,
        WANTED_COUNT,
        WANTED_IS_GONE,
        WANTED_IS_REMOVED,
        WANTED_BEGIN,
        WANTED_SET,
        WANTED_REORDER,
        WANTED_EACH,
        WANTED_EACH_BACK,
        QUESTIONS
};

struct manifest {
        sqlite3 *db;
        sqlite3_stmt *statement[QUESTIONS];
        int error; /* the first error, as a negative errno */
        int said;  /* the error that was logged last; reset by a successful commit */
        bool begun;
};

/* Returns the prepared statement with its parameters bound, or NULL after an error. Each letter of `types`
 * describes one argument: i (int64_t), t (a string, stored as a blob), h (a hash), or b (a pointer and a
 * size_t). */
sqlite3_stmt *ask(struct manifest *m, enum question q, const char *types, ...);
/* Steps the statement. Returns true if there is a row. */
bool next(struct manifest *m, sqlite3_stmt *s);
/* Executes a statement that returns no rows. */
void run(struct manifest *m, sqlite3_stmt *s);

/* Creates the tables that do not exist. Returns 0 or a negative errno. */
int manifest_create(struct manifest *m);
void manifest_note_damage(bool is_damaged);

/* Copies a column into a null-terminated string. Returns false if it does not fit into `size` bytes. */
bool column_text(sqlite3_stmt *s, int column, char *text, size_t size);
void column_hash(sqlite3_stmt *s, int column, uint8_t hash[static MIRROR_HASH]);
/* Reads the ITEM_COLUMNS that start at the column `first`. Returns false if out of memory. */
bool column_item(struct manifest *m, sqlite3_stmt *s, int first, struct item *ret_item);

#define ITEM_COLUMNS       "kind, mode, uid, gid, size, mtime, shared, hash, extra"
#define ITEM_COLUMNS_COUNT 9
#define ITEM_TYPES         "iiiiiiihb"
#define ITEM_VALUES(i)                                                                                       \
        (int64_t)(i)->kind, (int64_t)(i)->mode, (int64_t)(i)->uid, (int64_t)(i)->gid, (int64_t)(i)->size,    \
                (i)->mtime, (int64_t)(i)->shared, (i)->hash, (i)->extra, (i)->extra_size
