/* Ensures that scheduled statements (CREATE EVENT) run only on the primary. A replica that ran them would
 * duplicate the primary's writes.
 *
 * The event scheduler is off on replicas. MariaDB marks each replicated event as disabled on a replica, and
 * so loses track of which events an administrator disabled. A replica therefore copies the status of the
 * events from the primary periodically. */
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <string.h>

#define IDENTIFIER_SIZE 256 /* A name has at most 64 characters of up to 4 bytes each. */

void maria_events_copy_status(struct data_context *d, MYSQL_RES *result)
{
        struct maria_engine *m = maria_get_engine(d);
        char database[IDENTIFIER_SIZE * 2], name[IDENTIFIER_SIZE * 2];

        for (MYSQL_ROW row; m->sql != nullptr && (row = mysql_fetch_row(result)) != nullptr;) {
                const char *status = strcmp(row[2], "ENABLED") == 0 ? "ENABLED" : "DISABLED";

                if (maria_quote(row[0], '\'', database, sizeof(database)) &&
                    maria_quote(row[1], '\'', name, sizeof(name)))
                        maria_execute(m,
                                      "update mysql.event set status = '%s' where db = %s and name = %s"
                                      " and status <> '%s'",
                                      status, database, name, status);
        }
}

/* Quotes an account such as "shop@%". The user name may contain '@', but the host cannot. */
static bool quote_account(const char *account, char *to, size_t size)
{
        char user[IDENTIFIER_SIZE], quoted[IDENTIFIER_SIZE * 2], host[IDENTIFIER_SIZE * 2];
        const char *at = strrchr(account, '@');

        if (at == nullptr || (size_t)(at - account) >= sizeof(user))
                return false;
        text_format(user, sizeof(user), "%.*s", (int)(at - account), account);
        return maria_quote(user, '`', quoted, sizeof(quoted)) &&
               maria_quote(at + 1, '`', host, sizeof(host)) &&
               text_format(to, size, "%s@%s", quoted, host) < size - 1;
}

void maria_event_enable(struct data_context *d, MYSQL_ROW event)
{
        struct maria_engine *m = maria_get_engine(d);
        char database[IDENTIFIER_SIZE * 2], name[IDENTIFIER_SIZE * 2], account[IDENTIFIER_SIZE * 4];

        if (!maria_quote(event[0], '`', database, sizeof(database)) ||
            !maria_quote(event[1], '`', name, sizeof(name)) ||
            !quote_account(event[2], account, sizeof(account)) ||
            !maria_execute(m, "alter definer = %s event %s.%s enable", account, database, name))
                data_log_event(
                        d,
                        "cannot enable the scheduled event %s.%s on the new primary: %s; enable it manually with ALTER EVENT",
                        event[0], event[1], m->sql_error);
}

void maria_events_start_scheduler(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!maria_execute(m, "set global event_scheduler = on"))
                data_log_event(
                        d,
                        "cannot start %s's event scheduler: %s; scheduled events do not run until you run SET GLOBAL event_scheduler = ON",
                        maria_flavor.name, m->sql_error);
}

/* The server reads mysql.event only at startup, so each event that should run is enabled again with ALTER
 * EVENT. */
void maria_events_enable(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!m->config.event_scheduler)
                return;
        auto_free_result MYSQL_RES *result =
                maria_query(m, "select db, name, definer from mysql.event where status <> 'DISABLED'");
        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;)
                maria_event_enable(d, row);
        maria_events_start_scheduler(d);
}
