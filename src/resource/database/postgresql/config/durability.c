/* Finds PostgreSQL settings with which a commit is acknowledged before a synchronous replica has it on
 * disk.
 *
 * haven overrides such a setting if it is server-wide or is the default of a subscription, because it was not
 * chosen with replication in mind. A setting for one role, database or subscription is a deliberate exception
 * by the administrator, so it is only reported. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <string.h>

/* Matches the unsafe values. PostgreSQL accepts any unique prefix of a Boolean value. */
#define UNSAFE "'^(off?|f|fa|fal|fals|false|no?|0|local|remote_write)$'"

/* Overrides unsafe server-wide values of synchronous_commit and fsync. The column `applied` of
 * pg_file_settings is ignored, because an error anywhere in the files clears it for all rows. */
static void check_server(struct data *d)
{
        static const char sql[] =
                "with f as (select lower(name) as name, setting, sourcefile, "
                "row_number() over (partition by lower(name) order by seqno desc) as place from pg_file_settings "
                "where lower(name) in ('synchronous_commit', 'fsync')) "
                "select name, setting, sourcefile, place = 1 from f where place = 1 and setting ~* " UNSAFE
                " "
                "or place = 2 and (setting ~* " UNSAFE
                " or lower(setting) = 'remote_apply') and name in (select name "
                "from f where place = 1 and setting = 'on' and sourcefile like '%/postgresql.auto.conf')";
        PGresult *r = pg_ask(pg_of(d)->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        char text[PG_WARNING_TEXT] = "";
        size_t n = 0;

        if (r == NULL)
                return;
        pg_of(d)->commit_checked = true;
        for (int i = 0; i < PQntuples(r); i++) {
                const char *name = pg_value(r, i, 0);
                bool in_effect = pg_value(r, i, 3)[0] == 't';

                if (in_effect && !pg_set(d, name, "on"))
                        pg_of(d)->commit_checked = false;
                else if (in_effect)
                        data_event(
                                d,
                                "%s was %s in %s; haven has set it to 'on', so that a failover loses no acknowledged commit",
                                name, pg_value(r, i, 1), pg_value(r, i, 2));
                else
                        n += text_format(text + n, sizeof(text) - n,
                                         "%s%s is %s in %s, but haven has overridden it with the value 'on'",
                                         n == 0 ? "" : "; ", name, pg_value(r, i, 1), pg_value(r, i, 2));
        }
        PQclear(r);
        text_copy(pg_of(d)->warning[PG_WARN_OVERRIDDEN], PG_WARNING_TEXT, text);
}

/* Sets synchronous_commit = on for subscriptions. With `off`, the apply worker confirms changes to the
 * publisher that the replica does not have yet, and the publisher never sends them again. ALTER SUBSCRIPTION
 * works only in the subscription's own database. */
static void fix_subscriptions(struct data *d)
{
        static const char sql[] =
                "select datname, subname, format('alter subscription %I set (synchronous_commit = on)', subname) "
                "from pg_subscription join pg_database b on b.oid = subdbid where subsynccommit = 'off' "
                "order by random() limit 4";
        PGresult *r = pg_ask(pg_of(d)->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        char why[DATA_TEXT];

        for (int i = 0; i < PQntuples(r); i++) {
                PGconn *conn = pg_connect_local(d, pg_value(r, i, 0), why, sizeof(why));

                if (pg_do(conn, DATA_PATIENCE_MS, pg_value(r, i, 2)))
                        data_event(
                                d,
                                "subscription %s in database %s: haven has set synchronous_commit to 'on', so that a failover loses no rows that the subscription has received",
                                pg_value(r, i, 1), pg_value(r, i, 0));
                PQfinish(conn);
        }
        PQclear(r);
}

/* Warns about unsafe values for a role, database, subscription or extension. Extensions such as pglogical
 * have their own synchronous_commit for their workers. */
static void report_exceptions(struct data *d)
{
        static const char sql[] =
                "select setting || ' for ' || subject from ("
                "select split_part(word, '=', 2) as setting, coalesce(nullif(concat_ws(' in ', 'role ' || rolname, "
                "'database ' || datname), ''), 'all roles') as subject "
                "from pg_db_role_setting cross join unnest(setconfig) word left join pg_roles r on r.oid = setrole "
                "left join pg_database b on b.oid = setdatabase where word ilike 'synchronous_commit=%' union all "
                "select subsynccommit, 'subscription ' || subname from pg_subscription union all "
                "select setting, 'extension ' || split_part(name, '.', 1) from pg_settings "
                "where name like '%.synchronous_commit') s where setting ~* " UNSAFE " order by subject";
        PGresult *r = pg_ask(pg_of(d)->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        struct pg_names names = {0};
        char text[PG_WARNING_TEXT];

        for (int i = 0; i < PQntuples(r); i++)
                pg_names_add(&names, pg_value(r, i, 0));
        if (names.text[0] != '\0')
                pg_warn(d, PG_WARN_COMMIT,
                        "a failover can lose acknowledged commits, because synchronous_commit is %s",
                        pg_names_text(&names, text));
        else if (r != NULL)
                pg_warn_clear(d, PG_WARN_COMMIT);
        PQclear(r);
}

void pg_commit_look(struct data *d, bool thorough)
{
        bool primary = !pg_of(d)->seen.recovery;

        if (thorough || !pg_of(d)->commit_checked)
                check_server(d);
        if (primary)
                fix_subscriptions(d);
        if (primary && thorough)
                report_exceptions(d);
        if (!primary)
                pg_warn_clear(d, PG_WARN_COMMIT);
}
