/* Recovers the MariaDB server from a full disk. A thread that finds the disk full sleeps for a minute before
 * it retries, and blocks all later writes. Once space is available, it is faster to kill and restart the
 * server. A KILL statement would also wake the thread, but a killed session does not wait for the replica's
 * acknowledgment. */
#include "resource/database/mariadb/mariadb.h"

#include "resource/database/disk_space.h"

#include <stdlib.h>

void maria_look_at_room(struct data *d)
{
        struct maria *m = maria_of(d);

        m->was_full = m->was_full || d->was.full;
        if (!m->was_full)
                return;
        MYSQL_RES *result = maria_ask(m, "select count(*) from information_schema.processlist"
                                         " where state = 'Waiting for someone to free space'");
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);
        bool room = !data_room_is_full(d->settings.data, NULL, false);
        if (row != NULL && row[0] != NULL) {
                m->now.sleeping = (uint32_t)atoi(row[0]);
                m->was_full = !room || m->now.sleeping > 0;
        }
        m->now.oversleeps = room && m->now.sleeping > 0;
        mysql_free_result(result);
}

/* A starting server waits for disk space before it accepts connections, so it cannot be asked whether it is
 * waiting. The free space on the disk is checked instead. */
bool maria_starts_asleep(struct data *d)
{
        struct maria *m = maria_of(d);

        if (data_room_is_full(d->settings.data, NULL, false)) {
                m->starts_full = true;
                data_text(
                        d,
                        "the server cannot start: the disk is full; free space on the file system of the data directory");
        } else if (m->starts_full) {
                m->starts_full = false;
                maria_kill(d);
        } else {
                return false;
        }
        return true;
}

bool maria_wake(struct data *d)
{
        if (!maria_of(d)->now.oversleeps)
                return false;
        data_event(
                d,
                "disk space is available again; restarting the server, which would otherwise wait up to a minute before it tries to write again");
        maria_kill(d);
        return true;
}
