/* Detects a damaged manifest, and erases it for a rebuild. */
#include "resource/mirror/manifest/manifest_internal.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define NAMED_VALUES_MAX 256

/* The flag is global, because a process has one manifest, and any of its connections may encounter the
 * damage. */
static atomic_bool damaged;

void manifest_set_damaged(bool is_damaged)
{
        atomic_store(&damaged, is_damaged);
}

bool manifest_is_damaged(void)
{
        return atomic_load(&damaged);
}

void manifest_check_integrity(struct manifest *m)
{
        sqlite3_stmt *s = NULL;
        int code = sqlite3_prepare_v2(m->db, "PRAGMA main.quick_check(1)", -1, &s, NULL);

        if (code == SQLITE_OK)
                code = sqlite3_step(s);
        const unsigned char *result = code == SQLITE_ROW ? sqlite3_column_text(s, 0) : NULL;
        if (code == SQLITE_CORRUPT || code == SQLITE_NOTADB ||
            (result && strcmp((const char *)result, "ok") != 0))
                manifest_set_damaged(true);
        sqlite3_finalize(s);
}

struct named_values {
        size_t count;
        sqlite3_value *name[NAMED_VALUES_MAX], *value[NAMED_VALUES_MAX];
};

static void free_named_values(struct named_values *t)
{
        for (size_t i = 0; i < t->count; i++) {
                sqlite3_value_free(t->name[i]);
                sqlite3_value_free(t->value[i]);
        }
        t->count = 0;
}

/* Reads the manifest's key-value pairs, so that they survive a rebuild. Reads all or none, because the values
 * that make up the replication position are meaningful only together. */
static void read_named_values(struct manifest *m, struct named_values *t)
{
        sqlite3_stmt *s = NULL;
        int code = SQLITE_OK;
        bool copied = true;

        if (sqlite3_prepare_v2(m->db, "SELECT name, value FROM thing", -1, &s, NULL) != SQLITE_OK)
                return;
        while (t->count < NAMED_VALUES_MAX && (code = sqlite3_step(s)) == SQLITE_ROW) {
                t->name[t->count] = sqlite3_value_dup(sqlite3_column_value(s, 0));
                t->value[t->count] = sqlite3_value_dup(sqlite3_column_value(s, 1));
                copied &= t->name[t->count] && t->value[t->count];
                t->count++;
        }
        sqlite3_finalize(s);
        if (code != SQLITE_DONE || !copied)
                free_named_values(t);
}

static void write_named_values(struct manifest *m, const struct named_values *t)
{
        for (size_t i = 0; i < t->count; i++) {
                sqlite3_stmt *s = manifest_prepare(m, SQL_VALUE_PUT, "");
                if (!s)
                        return;
                sqlite3_bind_value(s, 1, t->name[i]);
                sqlite3_bind_value(s, 2, t->value[i]);
                manifest_exec(m, s);
        }
}

/* Empties the database in place, so that the connections of other threads remain valid. */
static int erase_database(struct manifest *m)
{
        for (int i = 0; i < SQL_STATEMENT_COUNT; i++) {
                sqlite3_finalize(m->statement[i]);
                m->statement[i] = NULL;
        }
        sqlite3_db_config(m->db, SQLITE_DBCONFIG_RESET_DATABASE, 1, NULL);
        int code = sqlite3_exec(m->db, "VACUUM", NULL, NULL, NULL);
        sqlite3_db_config(m->db, SQLITE_DBCONFIG_RESET_DATABASE, 0, NULL);
        return code == SQLITE_OK ? 0 : code == SQLITE_FULL ? -ENOSPC : -EIO;
}

int manifest_begin_rebuild(struct manifest *m)
{
        struct named_values values = {0};

        read_named_values(m, &values);
        m->error = 0;
        int error = erase_database(m);
        if (!error)
                error = manifest_create_schema(m);
        if (!error) {
                manifest_set_damaged(false);
                manifest_begin(m);
                write_named_values(m, &values);
        }
        free_named_values(&values);
        return error;
}
