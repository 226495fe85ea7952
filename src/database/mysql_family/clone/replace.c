/* Replaces a replica's data with a full copy of the primary's. The flavor transfers the copy (flavor.h).
 *
 * The copy is received into DATA/.haven/new. The previous contents of DATA are then moved to
 * DATA/.haven/before (or to found-TIME, if they never belonged to this group), and the copy is moved into
 * DATA. The file DATA/.haven/replace records which move is in progress, so that it can be resumed after a
 * crash. */
#include "database/mysql_family/family.h"
#include "database/mysql_family/saved_state.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/keep_data.h"
#include "database/replace_data.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define RECENT_CLONES_MAX       3
#define RECENT_CLONES_WINDOW_MS (30 * 60 * 1000)

/* Moves all entries of `from` to `to`, except those that are not part of a database. */
static int move_directory_entries(const char *from, const char *to)
{
        auto_closedir DIR *dir = opendir(from);
        int r = 0;

        if (dir == nullptr)
                return -errno;
        for (const struct dirent *e; r == 0 && (e = directory_next(dir));) {
                if (!maria_is_database_entry(e->d_name))
                        continue;
                if (rename(PATH_FORMAT("%s/%s", from, e->d_name), PATH_FORMAT("%s/%s", to, e->d_name)) == -1)
                        r = -errno;
        }
        if (r == 0)
                r = file_sync(to);
        return r == 0 ? file_sync(from) : r;
}

/* Replaces the data with the received copy, starting at the stage that the file DATA/.haven/replace records.
 * "out NAME" means that the previous data is being moved to DATA/.haven/NAME. "in" means that the copy is
 * being moved into DATA. */
static int continue_data_replacement(struct data_context *d)
{
        const struct data_settings *s = &d->settings;
        const char *state = MARIA_PRIVATE_PATH(s, "replace"), *new = MARIA_PRIVATE_PATH(s, "new");
        char word[64] = "";
        int r = 0;

        ssize_t n = file_read(state, word, sizeof(word) - 1);
        if (n <= 0)
                return n == -ENOENT || n == -ENOTDIR || access(s->data, X_OK) == -1 ? 0 : (int)n;
        if (strncmp(word, "out ", 4) == 0) {
                const char *before = MARIA_PRIVATE_PATH(s, word + 4);
                if (mkdir(before, 0700) == -1 && errno != EEXIST)
                        return -errno;
                r = move_directory_entries(s->data, before);
                if (r == 0)
                        r = maria_preserve_external_logs(&maria_get_engine(d)->config, before);
                if (r == 0)
                        r = file_replace(state, "in", 2, 0600);
        }
        if (r == 0)
                r = move_directory_entries(new, s->data);
        if (r == 0)
                r = maria_write_group_marker(s);
        if (r != 0)
                return r;
        maria_clear_crash_markers(s);
        unlink(state);
        rmdir(new);
        return file_sync(MARIA_PRIVATE_PATH(s, ""));
}

int maria_clone_resume_install(struct data_context *d)
{
        int r = continue_data_replacement(d);

        if (r != 0)
                data_set_status(d, "cannot replace the contents of %s with the new data: %s",
                                d->settings.data, data_error_text(-r));
        return r;
}

int maria_install_new_data(struct data_context *d, const char *name)
{
        const char *state = MARIA_PRIVATE_PATH(&d->settings, "replace");
        char word[64];

        text_format(word, sizeof(word), "out %s", name);
        int r = file_replace(state, word, strlen(word), 0600);
        if (r != 0)
                data_set_status(d, "cannot write %s: %s", state, data_error_text(-r));
        return r != 0 ? r : maria_clone_resume_install(d);
}

enum data_step_result maria_install_copy(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char name[64] = "before", why[DATA_TEXT_SIZE];
        bool empty = maria_classify_datadir(&d->settings, why) == MARIA_DATADIR_EMPTY;
        /* Keep previous data that never belonged to this group in a directory with a unique name, so that no
         * later full copy deletes it. */
        if (!empty && !maria_data_belongs_to_group(&d->settings))
                text_format(name, sizeof(name), "found-%llu", (unsigned long long)time(nullptr));
        if (maria_install_new_data(d, name) != 0)
                return DATA_STEP_FAILED;
        data_replacement_finish(d);
        if (m->old_data_redundant && !empty)
                maria_mark_old_data_redundant(&d->settings);
        m->needs_clone = m->damaged = m->keep_unacked = m->divergence_saved = m->recovery_id_differs =
                m->tables_differ = false;
        m->may_discard_old_data = false;
        m->clone_reason[0] = '\0';
        m->failed_starts = 0;
        m->on_disk_read = false;
        m->recent_clones++;
        m->cloned_at = data_now_ms();
        if (empty)
                data_log_event(d, "finished copying the data from the primary");
        else
                data_log_event(
                        d,
                        "finished copying the data from the primary; the previous data is in %s/" MARIA_PRIVATE_DIR
                        "/%s%s",
                        d->settings.data, name,
                        m->old_data_redundant ? " until the next full copy"
                                              : " and might contain changes that no other node has");
        return DATA_STEP_PENDING;
}

/* Starts to replace the data with a full copy of the primary's. Before anything is removed, the data is
 * marked as invalid, so that this node cannot be promoted until it has caught up again (replication rule
 * K7). */
static enum data_step_result start_clone(struct data_context *d, const char *why)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *owner = d->desired.owner == DATA_NO_NODE ? "the primary" : data_primary_name(d);

        if (data_file_error() != nullptr) /* The reason may be a consequence of that error. */
                return DATA_STEP_PENDING;
        if (why != nullptr && why != m->clone_reason)
                text_copy(m->clone_reason, sizeof(m->clone_reason), why);
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        int r = maria_clear_saved_position(d);
        if (r != 0)
                return data_fail_state_write(d, r);
        /* Stop replication before the checks below. Even if no copy can be taken, this replica must not
         * acknowledge transactions or become synchronous again. */
        if (m->state.slave.io_running && !maria_stop_io_thread(m))
                return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
        if (data_now_ms() >= m->cloned_at + RECENT_CLONES_WINDOW_MS)
                m->recent_clones = 0;
        if (m->recent_clones >= RECENT_CLONES_MAX)
                return data_fail_step(
                        d,
                        "replication is stopped, and haven retries within 30 minutes; the last %u full copies of the primary's data did not fix this problem: %s",
                        m->recent_clones, why != nullptr ? why : "the data directory is empty");
        if (m->config.external_data_option[0] != '\0')
                return data_fail_step(
                        d,
                        "cannot copy the data from %s: the %s option %s stores part of the data outside the data directory %s; move those files into the data directory, and remove that option",
                        owner, maria_flavor.name, m->config.external_data_option, d->settings.data);
        m->needs_clone = true;
        data_log_event(d, "%s%staking a full copy of the data from %s", why != nullptr ? why : "",
                       why != nullptr ? "; " : "", owner);
        return DATA_STEP_PENDING;
}

enum data_step_result maria_clone_from_primary(struct data_context *d, const char *why)
{
        struct maria_engine *m = maria_get_engine(d);

        if (data_job_is_running(d) &&
            (strcmp(d->job.name, "clone") != 0 || d->desired.owner == DATA_NO_NODE)) {
                data_job_terminate(d);
                return DATA_STEP_PENDING;
        }
        if (data_job_is_running(d) || data_job_has_exited(d, "clone"))
                return maria_flavor.continue_copy(d);
        data_job_clear(d);
        if (d->desired.owner == DATA_NO_NODE)
                return DATA_STEP_DONE;
        if (!m->needs_clone)
                return start_clone(d, why);
        if (m->state.pid > 0)
                return maria_stop_server(d);
        m->transition_start = 0; /* The server was stopped on purpose; this is not a failed start. */
        if (!m->peer[d->desired.owner].is_primary)
                return maria_wait_for_promotion(d);
        return data_keep_is_undecided(d) ? DATA_STEP_PENDING : maria_flavor.begin_copy(d);
}

int maria_clone_remove_metadata(const struct data_settings *s)
{
        static const char *const files[] = {"xtrabackup_binlog_info",
                                            "xtrabackup_checkpoints",
                                            "xtrabackup_info",
                                            "mariadb_backup_binlog_info",
                                            "mariadb_backup_checkpoints",
                                            "mariadb_backup_info",
                                            "backup-my.cnf",
                                            "xtrabackup_binlog_pos_innodb",
                                            "xtrabackup_slave_info"};

        for (size_t i = 0; i < ARRAY_SIZE(files); i++)
                if (unlink(PATH_FORMAT("%s/%s", s->data, files[i])) == -1 && errno != ENOENT)
                        return -errno;
        /* Make the deletion durable. If the position file reappeared after a power failure, haven would reset
         * the server to that old position. */
        return file_sync(s->data);
}
