/* events.c - the server's own scheduled statements (CREATE EVENT) run where writes are taken, and
 * nowhere else: a follower that ran them would write what the owner writes, too.
 *
 * On followers the scheduler is off. MariaDB marks each event that it replicates as disabled on a follower,
 * and so forgets which were disabled by people: the owner is asked for that now and then. */
#include "data/mariadb/mariadb.h"

#include "base/text.h"

#include <string.h>

#define NAME_MOST 256 /* twice the 64 characters of a name, of up to 4 bytes, would be more than any has */

void maria_events_take(struct data *d, MYSQL_RES *result)
{
        struct maria *m = maria_of(d);
        char database[NAME_MOST * 2], name[NAME_MOST * 2];

        for (MYSQL_ROW row; m->sql != NULL && (row = mysql_fetch_row(result)) != NULL;) {
                const char *status = strcmp(row[2], "ENABLED") == 0 ? "ENABLED" : "DISABLED";

                if (maria_quote(row[0], '\'', database, sizeof(database)) &&
                    maria_quote(row[1], '\'', name, sizeof(name)))
                        maria_do(m,
                                 "update mysql.event set status = '%s' where db = %s and name = %s"
                                 " and status <> '%s'",
                                 status, database, name, status);
        }
}

/* "shop@%": the account's name may have an '@', its host has none. */
static bool quote_account(const char *account, char *to, size_t size)
{
        char user[NAME_MOST], quoted[NAME_MOST * 2], host[NAME_MOST * 2];
        const char *at = strrchr(account, '@');

        if (at == NULL || (size_t)(at - account) >= sizeof(user))
                return false;
        text_format(user, sizeof(user), "%.*s", (int)(at - account), account);
        return maria_quote(user, '`', quoted, sizeof(quoted)) &&
               maria_quote(at + 1, '`', host, sizeof(host)) &&
               text_format(to, size, "%s@%s", quoted, host) < size - 1;
}

/* The server has read its events when it started: those that are to run are told to it again. */
void maria_events_begin(struct data *d)
{
        struct maria *m = maria_of(d);
        char database[NAME_MOST * 2], name[NAME_MOST * 2], account[NAME_MOST * 4];

        if (!m->config.events)
                return;
        MYSQL_RES *result =
                maria_ask(m, "select db, name, definer from mysql.event where status <> 'DISABLED'");
        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;) {
                bool done = maria_quote(row[0], '`', database, sizeof(database)) &&
                            maria_quote(row[1], '`', name, sizeof(name)) &&
                            quote_account(row[2], account, sizeof(account)) &&
                            maria_do(m, "alter definer = %s event %s.%s enable", account, database, name);
                if (!done)
                        data_event(
                                d,
                                "cannot enable the scheduled event %s.%s on the new primary: %s; enable it manually with ALTER EVENT",
                                row[0], row[1], m->sql_error);
        }
        mysql_free_result(result);
        if (!maria_do(m, "set global event_scheduler = on"))
                data_event(
                        d,
                        "cannot start MariaDB's event scheduler: %s; scheduled events do not run until you run SET GLOBAL event_scheduler = ON",
                        m->sql_error);
}
