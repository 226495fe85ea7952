/* Compares a PostgreSQL replica's settings, access rules and extensions with those of the primary, and warns
 * about differences. */
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define EQUAL_MS     30000 /* Interval after a comparison that found no difference. */
#define DIFFERENT_MS 10000

/* Lists the settings to compare. Omits those that are specific to a node or to its replication role, and
 * those that a session, role or database has overridden. */
static const char settings_sql[] =
        "select name, reset_val, source <> 'default', vartype <> 'string', current_setting(name) from pg_settings "
        "where source in ('default', 'configuration file') and context <> 'internal' and name !~ "
        "'^(listen_addresses|port|cluster_name|.*_file|data_directory|unix_socket_directories|log_directory|log_filename|"
        "syslog_ident|primary_.*|synchronous_standby_names|recovery_.*|restore_command|wal_keep_size|max_slot_wal_keep_size|"
        "wal_init_zero|wal_sender_timeout)$'";
static const char extensions_sql[] = "select name, default_version from pg_available_extensions order by 1";
static const char rules_sql[] = "select encode(pg_read_binary_file('" PG_HBA_FILE "'), 'escape')";

struct facts {
        PGresult *settings, *extensions, *rules;
};

static bool collect(PGconn *conn, struct facts *f)
{
        return (f->settings = pg_ask(conn, DATA_PATIENCE_MS, settings_sql, 0, NULL, NULL)) != NULL &&
               (f->extensions = pg_ask(conn, DATA_PATIENCE_MS, extensions_sql, 0, NULL, NULL)) != NULL &&
               (f->rules = pg_ask(conn, DATA_PATIENCE_MS, rules_sql, 0, NULL, NULL)) != NULL;
}

static void release(struct facts *f)
{
        PQclear(f->settings);
        PQclear(f->extensions);
        PQclear(f->rules);
}

static int find_row(const PGresult *r, const char *name)
{
        for (int i = 0; i < PQntuples(r); i++)
                if (strcmp(pg_value(r, i, 0), name) == 0)
                        return i;
        return -1;
}

/* Lists the settings that differ. String values are not shown, because they can contain a command with a
 * password. */
static void compare_settings(const PGresult *ours, const PGresult *theirs, struct pg_names *names)
{
        char text[160];

        for (int i = 0; i < PQntuples(ours); i++) {
                const char *name = pg_value(ours, i, 0);
                int k = find_row(theirs, name);

                if (k == -1 || strcmp(pg_value(ours, i, 1), pg_value(theirs, k, 1)) == 0 ||
                    (pg_value(ours, i, 2)[0] != 't' && pg_value(theirs, k, 2)[0] != 't'))
                        continue;
                text_format(text, sizeof(text), "%s (%s here, %s there)", name, pg_value(ours, i, 4),
                            pg_value(theirs, k, 4));
                pg_names_add(names, pg_value(ours, i, 3)[0] == 't' ? text : name);
        }
}

static void compare_extensions(const PGresult *ours, const PGresult *theirs, struct pg_names *names)
{
        char text[160];

        for (int k = 0; k < PQntuples(theirs); k++) {
                int i = find_row(ours, pg_value(theirs, k, 0));

                if (i != -1 && strcmp(pg_value(ours, i, 1), pg_value(theirs, k, 1)) == 0)
                        continue;
                text_format(text, sizeof(text), "extension %s (%s here, %s there)", pg_value(theirs, k, 0),
                            i == -1 ? "missing" : pg_value(ours, i, 1), pg_value(theirs, k, 1));
                pg_names_add(names, text);
        }
}

static void report(struct data *d, const struct facts *ours, const struct facts *theirs)
{
        struct pg_names names = {0};
        char text[PG_WARNING_TEXT];

        if (pg_hba_differs(pg_value(ours->rules, 0, 0), pg_value(theirs->rules, 0, 0), text, sizeof(text)))
                pg_names_add(&names, text);
        compare_extensions(ours->extensions, theirs->extensions, &names);
        compare_settings(ours->settings, theirs->settings, &names);
        if (names.text[0] == '\0')
                pg_warn_clear(d, PG_WARN_DIFFERENT);
        else
                pg_warn(d, PG_WARN_DIFFERENT, "the configuration differs from that of the primary %s: %s",
                        d->settings.node[d->want.owner].name, pg_names_text(&names, text));
        pg_of(d)->readiness.compare_due = data_now_ms() + (names.text[0] == '\0' ? EQUAL_MS : DIFFERENT_MS);
}

void pg_compare(struct data *d)
{
        struct pg *pg = pg_of(d);
        struct facts ours = {0}, theirs = {0};
        char why[DATA_TEXT];

        if (!pg_has_owner(d) || !pg->seen.streams || pg->restart)
                return;
        if (data_now_ms() < pg->readiness.compare_due &&
            strcmp(pg->readiness.compared, pg->seen.reloaded) == 0)
                return;
        text_copy(pg->readiness.compared, sizeof(pg->readiness.compared), pg->seen.reloaded);
        pg->readiness.compare_due = data_now_ms() + DIFFERENT_MS;
        pg_interrupt_by(d->talk);
        PGconn *conn = pg_owner_connect(d, false, why, sizeof(why));
        bool answered = collect(conn, &theirs);
        pg_interrupt_by(-1);
        PQfinish(conn);
        if (answered && collect(pg->conn, &ours))
                report(d, &ours, &theirs);
        release(&ours);
        release(&theirs);
}
