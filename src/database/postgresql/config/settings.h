/* Combines haven's PostgreSQL settings with those of the user.
 *
 * The server's configuration file is one that haven generates in the data directory (the "main file"). That
 * file includes the user's postgresql.conf, sets the overrides, and includes a second file with the
 * parameters that depend on the server's role (the "role file"). Nothing in the user's files refers to
 * haven's, so a backup that is restored elsewhere starts as an ordinary server. PostgreSQL reads
 * postgresql.auto.conf last, so an override of a value in that file is passed on the command line. */
#pragma once

#include "database/postgresql/postgresql_internal.h"

#define PG_MAIN_CONF_FILE        "haven_postgresql.conf"
#define PG_REPLICATION_CONF_FILE "haven_replication.conf"
#define PG_OVERRIDES_MAX         40
#define PG_LIMIT_COUNT           5

struct pg_override {
        const char *name, *reason;
        char value[4096];
        char original[256]; /* The user's value, or the default. */
        /* The user's entry; NULL if the user's files do not set the parameter. */
        const struct pg_conf_entry *user_entry;
        bool in_file, on_command_line;
        bool differs; /* `value` differs from `original`. */
};

struct pg_overrides {
        struct pg_override item[PG_OVERRIDES_MAX];
        size_t count;
};

/* Overrides (overrides.c). These functions use the user's files as they were last read. */
/* Computes all settings that haven must override. If `control` is not NULL, max_connections and similar
 * limits are raised to the values in `control`, because a standby does not start with lower ones. The result
 * is valid until the next call, or until the files are read again. */
const struct pg_overrides *pg_overrides_compute(const struct data_context *d,
                                                const struct pg_control_data *control);
const struct pg_override *pg_override_find(const struct pg_overrides *all, const char *name);
/* The "limits" are the PG_LIMIT_COUNT parameters that must be at least as high on a standby as on its
 * primary. These functions return a limit's name, its configured value, and its value in
 * global/pg_control. */
const char *pg_limit_name(int limit);
uint32_t pg_limit_configured_value(const struct data_context *d, int limit);
uint32_t pg_limit_in_control_file(const struct pg_control_data *control, int limit);
bool pg_is_same_file(const char *a, const char *b);
/* Each function returns true if the configuration prevents a start or TLS, and describes the first such
 * problem in `to`. */
bool pg_config_prevents_start(const struct data_context *d, char to[static DATA_TEXT_SIZE]);
bool pg_config_prevents_tls(const struct data_context *d, char to[static DATA_TEXT_SIZE]);

/* Returns true if the server needs a library or TLS file that it cannot read, and describes the first one in
 * `to` (required_files.c). */
bool pg_find_missing_file(const struct data_context *d, char to[static DATA_TEXT_SIZE]);

/* Configuration files (settings.c). */
/* Reads the user's PostgreSQL configuration files, and has PostgreSQL validate them if they have changed.
 * Returns false, with the reason in pg->files.error, if they are invalid. */
bool pg_settings_read(struct data_context *d);
/* Like pg_settings_read(), for a running server. Also updates the configuration files that haven generates,
 * and reloads the server if they have changed. */
void pg_settings_refresh(struct data_context *d);
/* Applies a change of the user's pg_hba.conf to the running server. */
void pg_hba_refresh(struct data_context *d);
/* Writes the configuration files that haven generates for a start as a standby. Call this after
 * pg_settings_read(). Returns false and sets the status text on failure. */
bool pg_settings_write(struct data_context *d);
/* Returns true if an error in the user's files keeps the running server from accepting haven's changes. */
bool pg_is_reload_blocked(const struct data_context *d);
/* Returns false for a server that an earlier haven release started, which has all of haven's settings in
 * postgresql.auto.conf. */
bool pg_uses_generated_config(const struct data_context *d);
/* Reads the value of a parameter from the running server's command line. Returns false if it is not set
 * there. */
bool pg_read_cmdline_option(const struct data_context *d, const char *name, char *to, size_t size);

/* Findings of pg_hba_generate(), for `haven check` (hba.c). */
struct pg_hba_findings {
        /* Line number of the rule in pg_hba.conf that is overridden by the rule that haven adds for its own
         * local connections; 0 if there is none. */
        unsigned int shadowed_line;
        /* haven had to add a rule that lets haven-data connect over the Unix socket. */
        bool added_local_rule;
        unsigned int first_hostssl_line; /* The first line with a hostssl rule; 0 if there is none. */
};
/* Writes the path of the user's pg_hba.conf, and returns `to`. */
char *pg_hba_path(const struct data_context *d, char to[static PG_PATH_SIZE]);
/* Returns the text of the generated haven_hba.conf, which the caller must free. Returns NULL and sets errno
 * if the user's pg_hba.conf cannot be read. */
char *pg_hba_generate(const struct data_context *d, struct pg_hba_findings *ret_notes);
/* Writes haven_hba.conf, the server's generated client authentication file. Returns 1 if it was written, 0 if
 * it is unchanged, or a negative errno. */
[[nodiscard]] int pg_hba_write(const struct data_context *d);
/* A positive result of pg_hba_write(): another program had changed the generated file. */
#define PG_HBA_RESTORED 2
/* Maps a line number in `text`, the contents of the generated haven_hba.conf, to the line in the user's
 * pg_hba.conf from which it was copied. Returns 0 if the line was not copied. */
unsigned int pg_hba_source_line(const char *text, unsigned int line);
/* Compares the user's rules in the haven_hba.conf texts of two nodes. Returns true and describes the first
 * difference if there is one. */
bool pg_hba_differs(const char *ours, const char *theirs, char *to, size_t size);

/* Starting (server.c). */
/* Starts the server directly as a primary, so that a lowered value of max_connections or a similar limit
 * takes effect. The server must have been promoted and then shut down cleanly. */
enum data_step_result pg_start_as_primary(struct data_context *d);

/* Lowering max_connections and similar limits (limits.c). */
/* Returns a bit mask of the limits (such as max_connections; see pg_limit_name()) that are higher in the
 * running server than in the user's files. */
unsigned int pg_limits_above_configured_mask(const struct data_context *d);
/* Returns true if a replica must restart to adapt max_connections or a similar limit to the value of the
 * primary. */
bool pg_limits_need_restart(struct data_context *d, bool paused);

/* Periodically compares a replica's configuration with the primary's (compare.c). */
void pg_compare_config_to_primary(struct data_context *d);
