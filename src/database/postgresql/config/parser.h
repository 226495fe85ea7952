/* Reads the user's postgresql.conf, its included files and postgresql.auto.conf into a list of entries.
 *
 * The reader skips lines that it does not understand. Only PostgreSQL itself decides whether the files are
 * valid. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define PG_AUTO_CONF_FILE       "postgresql.auto.conf"
#define PG_SYNC_SLOTS_PARAMETER "synchronized_standby_slots"

struct pg_conf_entry {
        char *name; /* In lower case. */
        char *value;
        char *file;
        unsigned int line;
        bool in_auto_conf; /* The entry is in postgresql.auto.conf. */
        bool obsolete;     /* The entry is in postgresql.auto.conf, and haven removes it at the next start. */
};

struct pg_conf {
        struct pg_conf_entry *entry; /* In the order in which the server reads them. */
        size_t count;
        uint32_t digest; /* Digest of all files. */
        bool incomplete; /* A file could not be read. */
        bool keeps_case; /* The entries are environment variables. */
        bool legacy;     /* postgresql.auto.conf contains the overrides of an earlier release of haven. */
};

/* Reads the configuration file `file`, and postgresql.auto.conf in the directory `data`. Replaces the
 * contents of `conf`, which must be zeroed before the first call. */
void pg_conf_read(struct pg_conf *conf, const char *file, const char *data);
/* Removes the obsolete entries from postgresql.auto.conf. Returns the result of pg_conf_write_if_changed(). */
int pg_conf_remove_obsolete(const struct pg_conf *conf, const char *data);
/* Like pg_conf_read(), for a file of environment variables in the same syntax. */
void pg_conf_read_variables(struct pg_conf *conf, const char *file);
void pg_conf_free(struct pg_conf *conf);
/* Returns the entry that is in effect, or NULL. Obsolete entries are ignored. */
const struct pg_conf_entry *pg_conf_find(const struct pg_conf *conf, const char *name);
const char *pg_conf_value(const struct pg_conf *conf, const char *name, const char *fallback);
uint32_t pg_conf_number(const struct pg_conf *conf, const char *name, uint32_t fallback);
bool pg_conf_is_on(const char *value);
/* Converts a size whose default unit is MB to megabytes. */
double pg_conf_parse_megabytes(const char *value);
/* Copies the next item of a comma-separated list, without its quotes. Returns false at the end of the
 * list. */
bool pg_conf_next_item(const char **at, char *to, size_t size);
/* Returns true if haven sets this parameter according to the server's role. */
bool pg_conf_is_role_parameter(const char *name);
void pg_conf_print_setting(FILE *to, const char *name, const char *value);
/* Returns the contents of a file as a string, which the caller must free. Returns NULL and sets errno on
 * failure. */
char *pg_conf_load_text(const char *path);
/* Writes the file unless it already has this text. Returns 1 if it was written, 0 if it is unchanged, or a
 * negative errno. */
[[nodiscard]] int pg_conf_write_if_changed(const char *path, const char *text);
