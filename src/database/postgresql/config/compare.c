/* Compares a PostgreSQL replica's settings, access rules and extensions with those of the primary, and warns
 * about differences. */
#include "database/postgresql/config/settings.h"

#include "base/text.h"

#include <string.h>

/* Time until the configuration is compared with the primary's again, if the last comparison found no
 * difference. */
#define RECHECK_IF_EQUAL_MS     30000
#define RECHECK_IF_DIFFERENT_MS 10000

/* Lists the settings to compare. Omits those that are specific to a node or to its replication role, and
 * those that a session, role or database has overridden. */
static const char settings_sql[] =
        "select name, reset_val, source <> 'default', vartype <> 'string', current_setting(name) from pg_settings "
        "where source in ('default', 'configuration file') and context <> 'internal' and name !~ "
        "'^(listen_addresses|port|cluster_name|.*_file|data_directory|unix_socket_directories|log_directory|log_filename|"
        "syslog_ident|primary_.*|synchronous_standby_names|recovery_.*|restore_command|wal_keep_size|max_slot_wal_keep_size|"
        "wal_init_zero|wal_sender_timeout|" PG_SYNC_SLOTS_PARAMETER ")$'";
static const char extensions_sql[] = "select name, default_version from pg_available_extensions order by 1";
static const char hba_rules_sql[] = "select encode(pg_read_binary_file('" PG_HBA_FILE "'), 'escape')";

struct config_snapshot {
        PGresult *settings, *extensions, *rules;
};

static bool query_config_snapshot(PGconn *conn, struct config_snapshot *f)
{
        return (f->settings = pg_select(conn, settings_sql)) != nullptr &&
               (f->extensions = pg_select(conn, extensions_sql)) != nullptr &&
               (f->rules = pg_select(conn, hba_rules_sql)) != nullptr;
}

static void free_config_snapshot(struct config_snapshot *f)
{
        PQclear(f->settings);
        PQclear(f->extensions);
        PQclear(f->rules);
}

/* Lists the settings that differ. String values are not shown, because they can contain a command with a
 * password. */
static void compare_settings(const PGresult *ours, const PGresult *theirs, struct pg_name_list *names)
{
        char text[160];

        for (int i = 0; i < PQntuples(ours); i++) {
                const char *name = pg_get_string(ours, i, 0);
                int k = pg_find_row(theirs, name);

                if (k == -1 || strcmp(pg_get_string(ours, i, 1), pg_get_string(theirs, k, 1)) == 0 ||
                    (!pg_get_bool(ours, i, 2) && !pg_get_bool(theirs, k, 2)))
                        continue;
                text_format(text, sizeof(text), "%s (%s here, %s there)", name, pg_get_string(ours, i, 4),
                            pg_get_string(theirs, k, 4));
                pg_name_list_add(names, pg_get_bool(ours, i, 3) ? text : name);
        }
}

/* Compares the settings that haven's own session overrides, by their values in the replica's files. The server
 * converts each value to its usual spelling. haven itself corrects synchronous_commit, only on the primary. */
static void compare_overridden_settings(struct data_context *d, const PGresult *ours, const PGresult *theirs,
                                        struct pg_name_list *names)
{
        static const char sql[] =
                "select set_config(name, coalesce($2, boot_val), true) from pg_settings where name = $1 and "
                "source in ('client', 'session') and name not in ('synchronous_commit', 'client_encoding')";
        struct pg_engine *pg = pg_get_engine(d);
        char text[160];

        for (int k = 0; k < PQntuples(theirs); k++) {
                const char *name = pg_get_string(theirs, k, 0);
                const char *values[] = {name, pg_conf_value(&pg->files.conf, name, nullptr)};

                if ((values[1] == nullptr && !pg_get_bool(theirs, k, 2)) || pg_find_row(ours, name) != -1)
                        continue;
                auto_pqclear PGresult *r = pg_query(pg->conn, DATA_TIMEOUT_MS, sql, 2, values, nullptr);
                if (PQntuples(r) != 1 || strcmp(pg_get_string(r, 0, 0), pg_get_string(theirs, k, 4)) == 0)
                        continue;
                text_format(text, sizeof(text), "%s (%s here, %s there)", name, pg_get_string(r, 0, 0),
                            pg_get_string(theirs, k, 4));
                pg_name_list_add(names, text);
        }
}

static void compare_extensions(const PGresult *ours, const PGresult *theirs, struct pg_name_list *names)
{
        char text[160];

        for (int k = 0; k < PQntuples(theirs); k++) {
                int i = pg_find_row(ours, pg_get_string(theirs, k, 0));

                if (i != -1 && strcmp(pg_get_string(ours, i, 1), pg_get_string(theirs, k, 1)) == 0)
                        continue;
                text_format(text, sizeof(text), "extension %s (%s here, %s there)",
                            pg_get_string(theirs, k, 0), i == -1 ? "missing" : pg_get_string(ours, i, 1),
                            pg_get_string(theirs, k, 1));
                pg_name_list_add(names, text);
        }
}

static void report_differences(struct data_context *d, const struct config_snapshot *ours,
                               const struct config_snapshot *theirs)
{
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        if (pg_hba_differs(pg_get_string(ours->rules, 0, 0), pg_get_string(theirs->rules, 0, 0), text,
                           sizeof(text)))
                pg_name_list_add(&names, text);
        compare_extensions(ours->extensions, theirs->extensions, &names);
        compare_settings(ours->settings, theirs->settings, &names);
        compare_overridden_settings(d, ours->settings, theirs->settings, &names);
        if (names.text[0] == '\0')
                pg_clear_warning(d, PG_WARN_CONFIG_MISMATCH);
        else
                pg_set_warning(d, PG_WARN_CONFIG_MISMATCH,
                               "the configuration differs from that of the primary %s: %s",
                               data_primary_name(d), pg_name_list_format(&names, text));
        pg_get_engine(d)->readiness.compare_due =
                data_now_ms() + (names.text[0] == '\0' ? RECHECK_IF_EQUAL_MS : RECHECK_IF_DIFFERENT_MS);
}

void pg_compare_config_to_primary(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        struct config_snapshot ours = {0}, theirs = {0};
        char why[DATA_TEXT_SIZE];

        if (!data_should_replicate_from_peer(d) || !pg->state.streaming || pg->needs_restart)
                return;
        if (data_now_ms() < pg->readiness.compare_due &&
            strcmp(pg->readiness.compared_reload_time, pg->state.reload_time) == 0)
                return;
        text_copy(pg->readiness.compared_reload_time, sizeof(pg->readiness.compared_reload_time),
                  pg->state.reload_time);
        pg->readiness.compare_due = data_now_ms() + RECHECK_IF_DIFFERENT_MS;
        pg_set_interrupt_fd(d->ipc_fd);
        PGconn *conn = pg_connect_to_primary(d, false, why, sizeof(why));
        bool answered = query_config_snapshot(conn, &theirs);
        pg_set_interrupt_fd(-1);
        PQfinish(conn);
        if (answered && query_config_snapshot(pg->conn, &ours))
                report_differences(d, &ours, &theirs);
        free_config_snapshot(&ours);
        free_config_snapshot(&theirs);
}
