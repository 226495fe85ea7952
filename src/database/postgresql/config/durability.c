/* Finds PostgreSQL settings with which a commit is acknowledged before a synchronous replica has it on
 * disk.
 *
 * haven overrides such a setting if it is server-wide or is the default of a subscription, because it was not
 * chosen with replication in mind. A setting for one role, database or subscription is a deliberate exception
 * by the administrator, so it is only reported. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

/* Matches the values of synchronous_commit and fsync with which a failover can lose commits. PostgreSQL
 * accepts any unique prefix of a Boolean value. */
#define UNSAFE_VALUES_REGEX "'^(off?|f|fa|fal|fals|false|no?|0|local|remote_write)$'"

/* Overrides unsafe server-wide values of synchronous_commit and fsync. The column `applied` of
 * pg_file_settings is ignored, because an error anywhere in the files clears it for all rows. */
static void override_unsafe_settings(struct data_context *d)
{
        static const char sql[] =
                "with f as (select lower(name) as name, setting, sourcefile, "
                "row_number() over (partition by lower(name) order by seqno desc) as place from pg_file_settings "
                "where lower(name) in ('synchronous_commit', 'fsync')) "
                "select name, setting, sourcefile, place = 1 from f where place = 1 and setting ~* " UNSAFE_VALUES_REGEX
                " "
                "or place = 2 and (setting ~* " UNSAFE_VALUES_REGEX
                " or lower(setting) = 'remote_apply') and name in (select name "
                "from f where place = 1 and setting = 'on' and sourcefile like '%/postgresql.auto.conf')";
        auto_pqclear PGresult *r = pg_select(pg_get_engine(d)->conn, sql);
        char text[PG_WARNING_SIZE] = "";
        size_t n = 0;

        if (r == nullptr)
                return;
        pg_get_engine(d)->durability_checked = true;
        for (int i = 0; i < PQntuples(r); i++) {
                const char *name = pg_get_string(r, i, 0);
                bool in_effect = pg_get_bool(r, i, 3);

                if (in_effect && !pg_set_parameter(d, name, "on"))
                        pg_get_engine(d)->durability_checked = false;
                else if (in_effect)
                        data_log_event(
                                d,
                                "%s was %s in %s; haven has set it to 'on', so that a failover loses no acknowledged commit",
                                name, pg_get_string(r, i, 1), pg_get_string(r, i, 2));
                else
                        n += text_format(text + n, sizeof(text) - n,
                                         "%s%s is %s in %s, but haven has overridden it with the value 'on'",
                                         n == 0 ? "" : "; ", name, pg_get_string(r, i, 1),
                                         pg_get_string(r, i, 2));
        }
        text_copy(pg_get_engine(d)->warning[PG_WARN_OVERRIDDEN], PG_WARNING_SIZE, text);
}

/* Sets synchronous_commit = on for subscriptions. With `off`, the apply worker confirms changes to the
 * publisher that the replica does not have yet, and the publisher never sends them again. ALTER SUBSCRIPTION
 * works only in the subscription's own database. */
static void make_subscriptions_synchronous(struct data_context *d)
{
        static const char sql[] =
                "select datname, subname, format('alter subscription %I set (synchronous_commit = on)', subname) "
                "from pg_subscription join pg_database b on b.oid = subdbid where subsynccommit = 'off' "
                "order by random() limit 4";
        auto_pqclear PGresult *r = pg_select(pg_get_engine(d)->conn, sql);
        char why[DATA_TEXT_SIZE];

        for (int i = 0; i < PQntuples(r); i++) {
                auto_pqfinish PGconn *conn = pg_connect_local(d, pg_get_string(r, i, 0), why, sizeof(why));

                if (pg_execute(conn, pg_get_string(r, i, 2)))
                        data_log_event(
                                d,
                                "subscription %s in database %s: haven has set synchronous_commit to 'on', so that a failover loses no rows that the subscription has received",
                                pg_get_string(r, i, 1), pg_get_string(r, i, 0));
        }
}

/* Warns about unsafe values of synchronous_commit for a role, database, subscription or extension. Extensions
 * such as pglogical have their own synchronous_commit for their workers. */
static void warn_about_unsafe_settings(struct data_context *d)
{
        static const char sql[] =
                "select setting || ' for ' || subject from ("
                "select split_part(word, '=', 2) as setting, coalesce(nullif(concat_ws(' in ', 'role ' || rolname, "
                "'database ' || datname), ''), 'all roles') as subject "
                "from pg_db_role_setting cross join unnest(setconfig) word left join pg_roles r on r.oid = setrole "
                "left join pg_database b on b.oid = setdatabase where word ilike 'synchronous_commit=%' union all "
                "select subsynccommit, 'subscription ' || subname from pg_subscription union all "
                "select setting, 'extension ' || split_part(name, '.', 1) from pg_settings "
                "where name like '%.synchronous_commit') s where setting ~* " UNSAFE_VALUES_REGEX
                " order by subject";
        auto_pqclear PGresult *r = pg_select(pg_get_engine(d)->conn, sql);
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        for (int i = 0; i < PQntuples(r); i++)
                pg_name_list_add(&names, pg_get_string(r, i, 0));
        if (names.text[0] != '\0')
                pg_set_warning(d, PG_WARN_UNSAFE_COMMITS,
                               "a failover can lose acknowledged commits, because synchronous_commit is %s",
                               pg_name_list_format(&names, text));
        else if (r != nullptr)
                pg_clear_warning(d, PG_WARN_UNSAFE_COMMITS);
}

void pg_check_durability(struct data_context *d, bool thorough)
{
        bool primary = !pg_get_engine(d)->state.in_recovery;

        if (thorough || !pg_get_engine(d)->durability_checked)
                override_unsafe_settings(d);
        if (primary)
                make_subscriptions_synchronous(d);
        if (primary && thorough)
                warn_about_unsafe_settings(d);
        if (!primary)
                pg_clear_warning(d, PG_WARN_UNSAFE_COMMITS);
}
