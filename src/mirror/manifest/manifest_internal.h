/* The connection to the manifest's database (manifest.c), as the queries use it (queries.c). */
#pragma once

#include "base/text.h"
#include "mirror/manifest/manifest.h"

#include <sqlite3.h>

#define ITEM_COLUMNS         "kind, mode, uid, gid, size, mtime, shared, hash, extra"
#define DIGEST               "digest(dir, name, " ITEM_COLUMNS ", line, version)"
#define DIGEST_OF_ALL        "(SELECT " DIGEST " FROM entry WHERE kind <> 0)"
#define MANIFEST_QUERY_SLOTS 251 /* must exceed the number of SQL statements in the source */

struct manifest {
        sqlite3 *db;
        struct manifest_query {
                struct manifest *manifest;
                const char *sql;
                sqlite3_stmt *statement;
        } query[MANIFEST_QUERY_SLOTS]; /* the prepared statements, found by the address of their text */
        int error;                     /* the first error, as a negative errno */
        int logged_error;              /* the error that was logged last; reset by a successful commit */
        bool in_transaction, has_digest_triggers;
};

struct sql_value {
        bool is_blob;
        int64_t number;
        const void *bytes;
        size_t size;
};

/* Returns the prepared statement for the string literal `sql`, or NULL after an error. The further arguments
 * are the values of the parameters, which SQLite numbers from 1. */
#define QUERY(m, sql, ...)                                                                                   \
        manifest_prepare(m, "" sql, SQL_VALUES(__VA_ARGS__), ARRAY_SIZE(SQL_VALUES(__VA_ARGS__)))
#define SQL_VALUES(...) ((const struct sql_value[]){{0}, __VA_ARGS__})
struct manifest_query *manifest_prepare(struct manifest *m, const char *sql, const struct sql_value *value,
                                        size_t count);
/* Steps the statement, which may be NULL. Returns true if there is a row. */
bool manifest_step(struct manifest_query *q);
