/* The internal interface of the files in mirror/manifest.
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
enum manifest_statement {
        SQL_ROW_CHILDREN,
        SQL_ROW_GET,
        SQL_ROW_PUT,
        SQL_ROW_DELETE,
        SQL_ROW_UPDATE_STAMP,
        SQL_ROW_EXISTS,
        SQL_FILE_COUNT,
        SQL_ROW_UPDATE_INODE,
        SQL_ROW_BY_HASH,
        SQL_ROW_BY_INODE,
        SQL_ROW_BY_INODE_CTIME,
        SQL_LINKS_LIST,
        SQL_LINKS_COUNT,
        SQL_LINKS_UPDATE,
        SQL_ROW_OTHER_NAME,
        SQL_ROW_IS_VM_IMAGE,
        SQL_ROW_VM_IMAGES,
        SQL_ROW_CHANGES,
        SQL_ROW_ALL,
        SQL_ROW_NEXT_FILE,
        SQL_ROW_OWNERS,
        SQL_ROW_CARRY_OVER_SKIPPED,
        SQL_ROW_INVALIDATE,
        SQL_ROW_RESTAMP,
        SQL_ROW_DIGEST,
        SQL_TOMBSTONE_CUTOFF,
        SQL_TOMBSTONE_PRUNE,
        SQL_TOMBSTONE_DELETE_OLD,
        SQL_CONTENT_ADD,
        SQL_CONTENT_PRUNE,
        SQL_CONTENT_REMOVE,
        SQL_CONTENT_LIST,
        SQL_CONTENT_GET,
        SQL_CONTENT_ADD_OLD_NAMES,
        SQL_CONTENT_CLEAR_RECOVERED,
        SQL_CONTENT_MARK_OLD,
        SQL_RENAME_ADD,
        SQL_UNLINKED_NAME_EXISTS,
        SQL_UNLINKED_NAME_UNRESOLVED,
        SQL_RENAME_RESOLVE,
        SQL_UNLINKED_NAME_DELETE,
        SQL_RENAME_SINCE,
        SQL_RENAME_NEWEST,
        SQL_RENAME_PRUNE,
        SQL_HELD_ADD,
        SQL_HELD_REMOVE,
        SQL_HELD_SET_RELEASE_VERSION,
        SQL_HELD_FIND_RELEASABLE,
        SQL_HELD_BY_HASH,
        SQL_VALUE_GET,
        SQL_VALUE_PUT,
        SQL_REUSABLE_CLEAR,
        SQL_REUSABLE_BUILD,
        SQL_REUSABLE_FIND,
        SQL_REUSABLE_FIND_SHORTER,
        SQL_REUSABLE_REMOVE,
        SQL_QUEUE_CLEAR,
        SQL_QUEUE_PUT,
        SQL_QUEUE_REMOVE,
        SQL_QUEUE_DELETE_UNLISTED,
        SQL_QUEUE_COUNT,
        SQL_QUEUE_BYTES,
        SQL_QUEUE_DIGEST,
        SQL_QUEUE_HAS_TOMBSTONE,
        SQL_QUEUE_HAS_DELETION,
        SQL_QUEUE_RESET_STATES,
        SQL_QUEUE_SET_STATE,
        SQL_QUEUE_REORDER,
        SQL_QUEUE_LIST,
        SQL_QUEUE_LIST_REVERSE,
        SQL_STATEMENT_COUNT
};

struct manifest {
        sqlite3 *db;
        sqlite3_stmt *statement[SQL_STATEMENT_COUNT];
        int error;        /* the first error, as a negative errno */
        int logged_error; /* the error that was logged last; reset by a successful commit */
        bool in_transaction;
};

/* Returns the prepared statement with its parameters bound, or NULL after an error. Each letter of `types`
 * describes one argument: i (int64_t), t (a string, stored as a blob), h (a hash), or b (a pointer and a
 * size_t). */
sqlite3_stmt *manifest_prepare(struct manifest *m, enum manifest_statement q, const char *types, ...);
/* Steps the statement. Returns true if there is a row. */
bool manifest_step(struct manifest *m, sqlite3_stmt *s);
/* Executes a statement that returns no rows. */
void manifest_exec(struct manifest *m, sqlite3_stmt *s);
/* Returns the integer in the first row of the result, or 0 if there is no row. */
uint64_t manifest_query_number(struct manifest *m, sqlite3_stmt *s);

/* Creates the tables that do not exist. Returns 0 or a negative errno. */
int manifest_create_schema(struct manifest *m);
/* Defines the SQL aggregate digest(), the exclusive or of one hash per row. Returns an SQLite result code. */
int manifest_define_digest(sqlite3 *db);
void manifest_set_damaged(bool is_damaged);

/* Copies a column into a null-terminated string. Returns false if it does not fit into `size` bytes. */
bool manifest_column_text(sqlite3_stmt *s, int column, char *text, size_t size);
void manifest_column_hash(sqlite3_stmt *s, int column, uint8_t hash[static MIRROR_HASH_SIZE]);
/* Reads the ITEM_COLUMNS that start at the column `first`. Returns false if out of memory. */
bool manifest_column_item(struct manifest *m, sqlite3_stmt *s, int first, struct item *ret_item);

#define ITEM_COLUMNS       "kind, mode, uid, gid, size, mtime, shared, hash, extra"
#define ITEM_COLUMNS_COUNT 9
#define ITEM_BIND_TYPES    "iiiiiiihb"
#define ITEM_BIND_VALUES(i)                                                                                  \
        (int64_t)(i)->type, (int64_t)(i)->mode, (int64_t)(i)->uid, (int64_t)(i)->gid, (int64_t)(i)->size,    \
                (i)->mtime, (int64_t)(i)->hard_link_id, (i)->hash, (i)->extra, (i)->extra_size
