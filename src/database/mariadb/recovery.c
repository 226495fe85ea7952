/* MariaDB's part of mysql_family/crash_detection.c: the end of the binary log, and the recovery ID. */
#include "database/mariadb/accounts.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/replication/binlog.h"

#include "base/text.h"

#include <errno.h>

/* Decides whether a server without a binary log may have crashed. A server that has run in this group
 * normally has a binary log, so only the marker file "stopped" can then prove a clean shutdown. A fresh copy
 * and data from outside the group need not have a binary log, so they do not count as crashed. */
static bool may_have_crashed(const struct data_settings *s)
{
        return maria_data_belongs_to_group(s) && !maria_clone_needs_position(s) &&
               !data_file_may_exist(MARIA_PRIVATE_PATH(s, MARIA_STOPPED_MARKER));
}

void maria_read_binlog_end(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct binlog_end_state end = {0};
        char path[BINLOG_PATH_SIZE];
        int r = binlog_find_newest(m->config.log_index, m->config.log_bin, path);

        if (r == 0)
                r = binlog_read_end_state(path, &end);
        else
                end.unclean = r != -ENOENT || may_have_crashed(&d->settings);
        m->on_disk_known = r == 0;
        m->on_disk_position = end.position;
        m->unclean_shutdown = end.unclean;
}

bool maria_update_recovery_id(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char id[MARIA_RECOVERY_ID_SIZE];
        bool crashed = maria_has_crashed_tables(&d->settings);
        bool restored = data_file_may_exist(MARIA_PRIVATE_PATH(&d->settings, MARIA_RESTORED_MARKER));
        bool outside = maria_has_run_outside(&d->settings);

        /* After a file error, data_role_enter_epoch() refuses the promotion. */
        if ((!crashed && !restored && !outside) || data_file_error() != nullptr)
                return true;
        text_format(id, sizeof(id), "%s%08x%08x",
                    restored  ? MARIA_RESTORED_ID_PREFIX
                    : outside ? MARIA_OUTSIDE_ID_PREFIX
                              : "",
                    maria_random_id(), maria_random_id());
        if (!maria_execute(
                    m,
                    "create or replace table mysql.haven_recovery (unused int primary key) engine = innodb comment = '%s'",
                    id) ||
            !maria_accounts_create(d))
                return false;
        maria_remove_recovery_markers(&d->settings);
        if (!crashed)
                return true;
        data_log_event(
                d,
                "the server is becoming the primary after a crash. Its non-transactional tables might lack recent changes or contain incomplete ones; verify these tables: %s",
                m->table_names);
        return true;
}
