/* Implements pause, resume, check, rebuild and adopt for MariaDB. Called by operation.c and replay_pause.c in
 * haven-data. */
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/replication/relay_target.h"
#include "database/mysql_family/saved_state.h"

#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/keep_data.h"
#include "database/operation.h"
#include "database/replace_data.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define MANUAL_REBUILD_REASON "an operator requested a rebuild of this replica"

static bool rebuild_has_begun;

static enum data_replay_state get_replay_state(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        if (m->state.pid > 0 && !m->state.responsive)
                return DATA_REPLAY_UNKNOWN;
        if (d->observed.role != DATA_ROLE_REPLICA || !s->configured || !s->uses_gtid || s->sql_error != 0 ||
            m->clone_reason[0] != '\0' || m->needs_clone)
                return DATA_REPLAY_OTHER;
        if (!s->io_running)
                return s->io_error == 0 ? DATA_REPLAY_STOPPED : DATA_REPLAY_OTHER;
        if (!s->sql_running)
                return DATA_REPLAY_PAUSED;
        return s->io_connected && data_should_replicate_from_peer(d) &&
                               strcmp(s->host, d->settings.node[d->desired.owner].address) == 0
                       ? DATA_REPLAY_RUNNING
                       : DATA_REPLAY_OTHER;
}

/* Stops the SQL thread. If the statement times out, the server still completes it. */
static enum data_step_result pause_replay(struct data_context *d)
{
        (void)maria_execute(maria_get_engine(d), "stop %s sql_thread", maria_flavor.replica);
        return DATA_STEP_PENDING;
}

/* Restarts the SQL thread. This does not discard the relay log, which the server deletes only if replication
 * is started while both threads are stopped (replication/relay_log.c). */
static void resume_replay(struct data_context *d)
{
        maria_get_engine(d)->state.slave.sql_running =
                maria_execute(maria_get_engine(d), "start %s sql_thread", maria_flavor.replica);
}

/* Checks whether the server can be restarted. No MariaDB option requires the nodes to restart in a particular
 * order. */
static bool check_restart(struct data_context *d, bool *ret_lowers_limits)
{
        char why[DATA_TEXT_SIZE];

        *ret_lowers_limits = false;
        /* A restart would discard the full copy that is being received from the primary. */
        if (maria_get_engine(d)->needs_clone)
                return data_fail(d, DATA_RESYNC_MESSAGE);
        if (!maria_may_start_program(d))
                return false;
        return maria_validate_options(d, why) || data_fail(d, "%s", why);
}

static uint32_t digest_config(struct data_context *d)
{
        struct maria_file_options options;
        char why[DATA_TEXT_SIZE];
        uint32_t digest = 0;

        if (maria_options_read(&d->settings, &maria_get_engine(d)->config, &options, why) != 0)
                return text_hash(why);
        for (size_t i = 0; i < options.count; i++)
                digest = (digest * 31 + text_hash(options.option[i].name)) * 31 +
                         text_hash(options.option[i].value);
        maria_options_free(&options);
        return digest;
}

static bool rebuild_begin(struct data_context *d, bool accept_loss)
{
        struct maria_engine *m = maria_get_engine(d);
        char why[DATA_TEXT_SIZE];
        enum maria_datadir_state is =
                m->needs_clone ? MARIA_DATADIR_HAS_DATA : maria_classify_datadir(&d->settings, why);

        if (is == MARIA_DATADIR_NOT_DATABASE || is == MARIA_DATADIR_UNREADABLE)
                return data_fail(d, "%s", why);
        if (m->config.external_data_option[0] != '\0')
                return data_fail(
                        d,
                        "the %s option %s stores part of the data outside the data directory %s; move those files into the data directory, and remove that option",
                        maria_flavor.name, m->config.external_data_option, d->settings.data);
        m->recent_clones = 0;
        m->may_discard_old_data = accept_loss;
        rebuild_has_begun = m->needs_clone;
        return true;
}

/* Stops replication, so that the cluster removes this node from the synchronous set. */
static enum data_step_result leave_sync_set(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->state.slave.io_running && !maria_stop_io_thread(m))
                return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
        return DATA_STEP_PENDING;
}

/* Starts to replace this replica's data with a full copy, which clone/clone.c completes. The old data is
 * deleted only if the disk has no space for both copies. */
static enum data_step_result rebuild_prepare(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (rebuild_has_begun)
                return DATA_STEP_DONE;
        if (data_replacement_awaits_removal(d))
                return leave_sync_set(d);
        enum data_step_result step = maria_clone_from_primary(
                d, m->clone_reason[0] != '\0' ? m->clone_reason : MANUAL_REBUILD_REASON);
        rebuild_has_begun = m->needs_clone;
        return step;
}

static bool rebuild_is_done(struct data_context *d)
{
        return rebuild_has_begun && !maria_get_engine(d)->needs_clone;
}

/* Cancels the rebuild and returns true if the old data is still intact. maria_data_belongs_to_group() serves
 * as the test, because haven-data-copy deletes the file that it reads (.haven/group) before deleting any
 * data. */
static bool rebuild_cancel(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        m->may_discard_old_data = false;
        if (!rebuild_has_begun && m->clone_reason[0] == '\0')
                return true;
        if (d->job.name != nullptr || !maria_data_belongs_to_group(&d->settings) ||
            strcmp(m->clone_reason, MANUAL_REBUILD_REASON) != 0)
                return false;
        m->needs_clone = false;
        m->clone_reason[0] = '\0';
        return true;
}

static bool is_restored_data_usable(struct data_context *d)
{
        const struct data_settings *s = &d->settings;
        const char *path = PATH_FORMAT("%s/mysql", s->data);
        char why[DATA_TEXT_SIZE];
        enum maria_datadir_state is = maria_classify_datadir(s, why);

        if (is == MARIA_DATADIR_NOT_DATABASE || is == MARIA_DATADIR_UNREADABLE)
                return data_fail(d, "%s", why);
        if (is != MARIA_DATADIR_HAS_DATA)
                return data_fail(d, "%s contains no database; restore the backup into it first", s->data);
        if (access(path, R_OK | W_OK | X_OK) == -1)
                return data_fail(d, "cannot use %s: %s; the restored files must belong to user %s", path,
                                 strerror(errno), s->user);
        return maria_flavor.accept_restored_data(d);
}

/* Prepares restored data to become the primary. A restored server may accept a replica's GTID position
 * although their data differs, so every replica must take a new copy. */
static enum data_step_result adopt_restored_data(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (data_job_is_running(d))
                return d->engine->step_to_shutdown(d);
        if (!is_restored_data_usable(d))
                return DATA_STEP_FAILED;
        int r = data_keep_restored(d);
        /* The data joins the group only by its promotion. As a replica, this node takes a new copy. */
        if (r == 0 && unlink(MARIA_PRIVATE_PATH(&d->settings, "group")) == -1 && errno != ENOENT)
                r = -errno;
        if (r == 0)
                r = maria_clear_saved_position(d);
        if (r == 0)
                r = maria_mark_restored(&d->settings);
        if (r == 0)
                r = maria_clone_remove_metadata(&d->settings);
        if (r != 0)
                return data_fail_step(d, "cannot write to %s or %s: %s", d->settings.data, d->settings.memory,
                                      data_error_text(-r));
        m->on_disk_read = m->damaged = false;
        m->failed_starts = 0;
        m->transition_start = 0;
        return DATA_STEP_DONE;
}

static enum data_step_result adopt_try_start(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (m->state.pid <= 0)
                return maria_start_server(d, true);
        return m->state.responsive ? DATA_STEP_DONE : maria_wait_for_server(d);
}

const struct data_operations maria_operations = {.get_replay_state = get_replay_state,
                                                 .pause = pause_replay,
                                                 .resume = resume_replay,
                                                 .check_target = maria_check_target,
                                                 .replay_to_target = maria_replay_to_target,
                                                 .check_restart = check_restart,
                                                 .digest_config = digest_config,
                                                 .rebuild_begin = rebuild_begin,
                                                 .rebuild_prepare = rebuild_prepare,
                                                 .rebuild_is_done = rebuild_is_done,
                                                 .rebuild_cancel = rebuild_cancel,
                                                 .adopt = adopt_restored_data,
                                                 .adopt_try_start = adopt_try_start};
