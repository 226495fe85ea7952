/* Ensures that scheduled statements (CREATE EVENT) run only on the primary. A replica that ran them would
 * duplicate the primary's writes.
 *
 * The event scheduler is off on replicas. MariaDB marks each replicated event as disabled on a replica, and
 * so loses track of which events an administrator disabled. A replica therefore copies the status of the
 * events from the primary periodically. */
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <string.h>

#define NAME_MOST 256 /* A name has at most 64 characters of up to 4 bytes each. */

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

/* Quotes an account such as "shop@%". The user name may contain '@', but the host cannot. */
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

/* The server reads mysql.event only at startup, so each event that should run is enabled again with ALTER
 * EVENT. */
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
