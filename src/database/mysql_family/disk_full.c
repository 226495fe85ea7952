/* Recovers the MariaDB server from a full disk. A thread that finds the disk full sleeps for a minute before
 * it retries, and blocks all later writes. Once space is available, it is faster to kill and restart the
 * server. A KILL statement would also wake the thread, but a killed session does not wait for the replica's
 * acknowledgment. */
#include "database/mysql_family/family.h"

#include "database/disk_space.h"

#include <stdlib.h>

void maria_count_disk_full_threads(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        m->disk_was_full = m->disk_was_full || d->previous.full;
        if (!m->disk_was_full)
                return;
        auto_free_result MYSQL_RES *result = maria_query(m, "%s", maria_flavor.disk_full_sql);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);
        bool has_space = !data_disk_is_nearly_full(d->settings.data, nullptr, false);
        if (row != nullptr && row[0] != nullptr) {
                m->state.disk_full_threads = (uint32_t)atoi(row[0]);
                if (m->state.disk_full_threads > 0)
                        m->pid_that_lacked_space = m->state.pid;
                m->disk_was_full = !has_space || m->pid_that_lacked_space == m->state.pid;
        }
        m->state.stuck_after_disk_full = has_space && m->pid_that_lacked_space == m->state.pid;
}

/* A starting server waits for disk space before it accepts connections, so it cannot be asked whether it is
 * waiting. The free space on the disk is checked instead. */
bool maria_handle_disk_full_at_start(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (data_disk_is_nearly_full(d->settings.data, nullptr, false)) {
                m->disk_full_at_start = true;
                data_set_status(
                        d,
                        "the server cannot start: the disk is full; free space on the file system of the data directory");
        } else if (m->disk_full_at_start) {
                m->disk_full_at_start = false;
                maria_kill_server(d);
        } else {
                return false;
        }
        return true;
}

bool maria_kill_after_disk_full(struct data_context *d)
{
        if (!maria_get_engine(d)->state.stuck_after_disk_full)
                return false;
        data_log_event(
                d,
                "disk space is available again; restarting the server, because its failed writes would otherwise delay or prevent further ones");
        maria_kill_server(d);
        return true;
}
