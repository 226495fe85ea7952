/* Implements `haven database rebuild` for PostgreSQL, which replaces a replica's data. resync.c makes the
 * copy next to the old data. If both do not fit, the old tables and WAL are deleted first. The rest of the
 * directory stays, because it has the configuration and the links to other disks. */
#include "database/postgresql/operations.h"
#include "database/postgresql/postgresql_internal.h"

#include "base/path.h"
#include "base/text.h"
#include "database/disk_space.h"
#include "database/keep_data.h"
#include "database/replace_data.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>

#define REMOVE_JOB "remove"

static struct {
        bool accept_loss;
        bool deleted; /* The deletion of the old tables and WAL has begun. */
} rebuild_state;

bool pg_rebuild_begin(struct data_context *d, bool accept_loss)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (pg_report_unusable_data_dir(d))
                return false;
        if (data_job_is_running(d) ? strcmp(d->job.name, "rewind") == 0 : data_job_has_exited(d, "rewind"))
                return data_fail(d, "pg_rewind is resynchronizing this replica; wait until it has finished");
        /* A replica that is streaming has not diverged, because the primary sends WAL only to a replica whose
         * own WAL is a part of the primary's history. */
        if (pg_operations.get_replay_state(d) == DATA_REPLAY_RUNNING) {
                pg->redundant = !pg_may_have_unreplicated_data(d);
                pg->divergence_lsn = UINT64_MAX;
                pg->compared_primary = d->desired.owner;
        } else if (pg->compared_primary != d->desired.owner) {
                pg->redundant = false;
        }
        pg->needs_clone = true;
        pg->diverged = false;
        pg->space_shortage_count = 0;
        rebuild_state = (typeof(rebuild_state)){.accept_loss = accept_loss};
        data_log_event(d, "rebuilding this replica with a new copy of the data from %s",
                       data_primary_name(d));
        return true;
}

/* Lists the tables in all tablespaces, and the WAL segments. The caller frees the list with globfree(). */
static void list_table_and_wal_files(const struct data_context *d, glob_t *ret_paths)
{
        char data[2 * DATA_PATH_SIZE], tablespaces[32];
        size_t n = 0;

        for (const char *c = d->settings.data; *c != '\0'; c++) {
                if (strchr("*?[\\", *c) != nullptr)
                        data[n++] = '\\';
                data[n++] = *c;
        }
        data[n] = '\0';
        /* Match only this version's subdirectory, because another PostgreSQL version may use the same
         * tablespace directory. */
        text_format(tablespaces, sizeof(tablespaces), "pg_tblspc/*/PG_%d_*",
                    pg_get_engine(d)->install.version);
        const char *const parts[] = {"base", tablespaces, "pg_wal/0???????????????????????"};
        *ret_paths = (glob_t){0};
        for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
                (void)glob(PATH_FORMAT("%s/%s", data, parts[i]), GLOB_NOSORT | (i == 0 ? 0 : GLOB_APPEND),
                           nullptr, ret_paths);
}

static bool deletion_frees_enough_space(const struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        bool suffices = pg->space_shortage_count <= ARRAY_SIZE(pg->space_shortage);
        glob_t paths;

        list_table_and_wal_files(d, &paths);
        for (size_t disk = 0; suffices && disk < pg->space_shortage_count; disk++)
                suffices = data_disk_usage(&paths, pg->space_shortage[disk].device) >=
                           pg->space_shortage[disk].bytes;
        globfree(&paths);
        return suffices;
}

static enum data_step_result start_deletion(struct data_context *d)
{
        char *const command[] = {"/bin/rm", "-rf", "--one-file-system", "--"};
        glob_t paths;

        list_table_and_wal_files(d, &paths);
        char **argv = calloc(ARRAY_SIZE(command) + paths.gl_pathc + 1, sizeof(*argv));
        if (argv == nullptr)
                abort();
        memcpy(argv, command, sizeof(command));
        for (size_t i = 0; i < paths.gl_pathc; i++)
                argv[ARRAY_SIZE(command) + i] = paths.gl_pathv[i];
        data_set_status(d, "deleting the old data to make room for the new copy");
        enum data_step_result step = data_job_start_step(d, REMOVE_JOB, argv, nullptr);
        free(argv);
        globfree(&paths);
        rebuild_state.deleted = step != DATA_STEP_FAILED;
        return step;
}

/* Prepares the deletion of the data. Afterwards, no server is started on the partly deleted directory, not
 * even by a later haven-data process. */
static enum data_step_result prepare_data_deletion(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool proven = pg_primary_has_all_data(d, d->desired.owner);

        if (pg->replacing && proven)
                return DATA_STEP_DONE;
        enum data_step_result step = pg_archive_move_spool_out_of_datadir(d);
        if (step != DATA_STEP_DONE)
                return step;
        if (!pg_save_config_and_wal(d, proven ? pg->divergence_lsn : UINT64_MAX))
                return DATA_STEP_FAILED;
        pg->replacing = true;
        pg->position = 0;
        pg_save_engine_state(d);
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        /* Without standby.signal, the remaining files would look like the data of a primary that ran outside
         * haven's control, and haven would keep them. */
        (void)pg_create_standby_signal(d);
        pg_remove_marker(d, PG_MARKER_RAN_UNMANAGED);
        data_keep_release(d, d->desired.choice);
        data_log_event(
                d, "deleting this replica's data, because the disk has no room for a second copy; %s",
                proven ? "the primary has all acknowledged writes"
                       : "an operator has accepted the loss of changes that only this node might have");
        return DATA_STEP_DONE;
}

enum data_step_result pg_rebuild_prepare(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (pg->space_shortage_count == 0 || rebuild_state.deleted || data_job_is_running(d) ||
            d->desired.alone)
                return DATA_STEP_DONE;
        if (data_replacement_awaits_removal(d) || data_keep_is_undecided(d))
                return DATA_STEP_PENDING;
        if (!deletion_frees_enough_space(d))
                return DATA_STEP_DONE;
        if (!rebuild_state.accept_loss && !pg_primary_has_all_data(d, d->desired.owner))
                return data_fail_step(
                        d,
                        "the disk has no room for a second copy, and the old data might contain "
                        "changes that %s lacks; free at least %llu MB. To delete the old data "
                        "instead, repeat the command with --accept-loss",
                        data_primary_name(d), (unsigned long long)pg->space_shortage[0].bytes / 1000000 + 1);
        enum data_step_result step = pg_stop_server(d);
        if (step == DATA_STEP_DONE)
                step = prepare_data_deletion(d);
        return step == DATA_STEP_DONE ? start_deletion(d) : step;
}

bool pg_rebuild_is_done(struct data_context *d)
{
        return !pg_get_engine(d)->needs_clone;
}

bool pg_rebuild_cancel(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (pg->replacing || pg->installing_copy || d->empty)
                return false;
        if (pg_clone_cancel(d) && !data_job_is_running(d))
                data_job_clear(d);
        pg->needs_clone = pg->redundant = false;
        return true;
}
