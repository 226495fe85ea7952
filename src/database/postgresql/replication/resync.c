/* Resynchronizes a PostgreSQL replica with the primary: with pg_rewind if the WAL allows it, and otherwise
 * with a new copy from pg_basebackup. The copy is made next to the old data directory and replaces it once it
 * is complete. The old directory is deleted only if storage/preserve_data.c finds that it contains nothing
 * that exists only on this node. */
#include "database/postgresql/operations.h"
#include "database/postgresql/storage/layout.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/keep_data.h"
#include "database/replace_data.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* Suffix of the replaced directory while it is being removed. */
#define DISCARDED_SUFFIX         "haven-discarded"
#define LEFTOVER_DIRECTORIES_MAX 32 /* Maximum number of paths for one run of rm. */

static bool is_directory_empty(const char *path)
{
        auto_closedir DIR *dir = opendir(path);

        return dir == nullptr ? errno == ENOENT : directory_next(dir) == nullptr;
}

/* Extracts the last error message, such as "pg_rewind: error: ...", from the job's output. */
static void extract_job_error(const struct data_context *d, char *to, size_t size)
{
        char message[sizeof(d->job.output_tail)], *at = message, *line;

        memcpy(message, d->job.output_tail, sizeof(message));
        text_format(to, size, "exit status %d", WIFEXITED(d->job.status) ? WEXITSTATUS(d->job.status) : -1);
        while ((line = strsep(&at, "\r\n")) != nullptr) {
                const char *error = strstr(line, "error: ");

                if (error != nullptr)
                        text_copy(to, size, error + strlen("error: "));
        }
        text_sanitize(to);
}

static enum data_step_result start_job(struct data_context *d, const char *name, char *const argv[])
{
        char *environment[] = {"LC_ALL=C", nullptr}; /* The output is parsed, so it must be in English. */
        int r = data_job_start(d, name, argv, environment);

        if (r == 0 || r == -EBUSY)
                return DATA_STEP_PENDING;
        return data_fail_step(d, "cannot run %s: %s", argv[0], data_error_text(-r));
}

/* Starts a job that deletes unfinished copies and discarded data on all disks. Returns DATA_STEP_DONE if
 * there are none. */
static enum data_step_result remove_leftover_directories(struct data_context *d, const char *job)
{
        char paths[LEFTOVER_DIRECTORIES_MAX][PG_PATH_SIZE];
        char *argv[LEFTOVER_DIRECTORIES_MAX + 5] = {"/bin/rm", "-rf", "--one-file-system", "--"};
        size_t n = 0;

        if (!pg_is_file_absent(pg_resolve_data_path(d, DISCARDED_SUFFIX, paths[n])))
                n++;
        if (!pg_is_file_absent(pg_resolve_data_path(d, PG_NEW_DIR_SUFFIX, paths[n])))
                n++;
        n += pg_layout_find_leftover_dirs(d, paths + n, LEFTOVER_DIRECTORIES_MAX - n);
        for (size_t i = 0; i < n; i++)
                argv[4 + i] = paths[i];
        return n == 0 ? DATA_STEP_DONE : start_job(d, job, argv);
}

static enum data_step_result run_basebackup(struct data_context *d, struct pg_clone_destination *places,
                                            size_t count)
{
        char *program = PG_PROGRAM_PATH(d, "pg_basebackup"), from[2048], slot[DATA_NAME_SIZE + 16];
        char *const fixed[] = {
                program, "--dbname",      from,        "--wal-method=stream", "--checkpoint=fast", "--slot",
                slot,    "--no-password", "--progress"};
        char **argv = calloc(ARRAY_SIZE(fixed) + count + 1, sizeof(*argv));

        if (argv == nullptr)
                abort();
        memcpy(argv, fixed, sizeof(fixed));
        for (size_t i = 0; i < count; i++)
                argv[ARRAY_SIZE(fixed) + i] = places[i].option;
        pg_build_primary_conninfo(d, from, sizeof(from));
        pg_conninfo_add(from, sizeof(from), "application_name", "haven-copy");
        pg_slot_name(d, d->settings.self, slot, sizeof(slot));
        data_replacement_begin(d);
        data_set_status(d, "copying the data from %s", data_primary_name(d));
        enum data_step_result step = start_job(d, "copy", argv);
        free(argv);
        return step;
}

static enum data_step_result start_clone(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        size_t count;

        pg_find_installation(d);
        if (pg->install.bin_dir[0] == '\0')
                return data_fail_step(
                        d,
                        "PostgreSQL is not installed on this node; install postgresql, or set 'programs' in haven.conf to the directory of its executables");
        if (pg->postmaster.pid == 0 && d->server.pid == 0 && !pg->postmaster.has_orphans &&
            !pg_layout_move_into_place(d))
                return DATA_STEP_FAILED;
        enum data_step_result step = remove_leftover_directories(d, "remove");
        if (step != DATA_STEP_DONE)
                return step;
        auto_free struct pg_clone_destination *places =
                pg_passfile_write(d) ? pg_prepare_clone_destinations(d, &count) : nullptr;
        if (places == nullptr) {
                if (pg->space_shortage_count > 0 && !d->empty && !pg->replacing)
                        data_keep_offer_deletion(d);
                return DATA_STEP_FAILED;
        }
        return run_basebackup(d, places, count);
}

/* Shows the percentage from a progress line such as "23456/123456 kB (19%), 0/1 tablespace" in the status. */
static void report_progress(struct data_context *d)
{
        const char *percent = strrchr(d->job.output_tail, '%');
        const char *start = percent;

        while (start != nullptr && start > d->job.output_tail && start[-1] >= '0' && start[-1] <= '9')
                start--;
        if (start != percent)
                data_set_status(d, "copying the data from %s: %.*s%%", data_primary_name(d),
                                (int)(percent - start), start);
}

/* Removes the flag files (enum pg_marker) that a copy or rewind has brought along from the primary, and
 * creates standby.signal. */
static void remove_markers_copied_from_primary(const struct data_context *d)
{
        (void)pg_create_standby_signal(d); /* A failure causes at most another full copy. */
        for (enum pg_marker mark = 0; mark < PG_MARKER_COUNT; mark++)
                pg_remove_marker(d, mark);
}

/* Makes the path `old`, such as DATA.haven-old, available for the data that is being replaced. If previously
 * replaced data is still there, that directory is renamed with a numeric suffix. */
static int rotate_old_directory(const char *old)
{
        char numbered[PG_PATH_SIZE];
        unsigned int n = 1;

        if (rmdir(old) == 0 || errno == ENOENT)
                return 0;
        do
                text_format(numbered, sizeof(numbered), "%s.%u", old, n++);
        while (access(numbered, F_OK) == 0);
        return rename(old, numbered) == 0 ? 0 : -errno;
}

/* Renames the new copy `made` to `data`, and the previous data to `old`. The copy is first renamed to `old`
 * and then exchanged with `data`. Exchanging `made` and `data` directly would briefly give the previous data
 * the name of an unfinished copy, and after a crash haven would delete it. Returns 0 or a negative errno. */
static int swap_data_directories(const char *data, const char *made, const char *old)
{
        int r = rename(made, old) == 0 ? directory_sync_parent(old) : -errno;

        if (r == 0 && renameat2(AT_FDCWD, old, AT_FDCWD, data, RENAME_EXCHANGE) == 0)
                return directory_sync_parent(old);
        /* The exchange failed, because there is no data directory yet or the file system does not support it.
         * Use separate renames instead. */
        if (r != 0 || rename(old, made) == -1 || (rename(data, old) == -1 && errno != ENOENT))
                return r != 0 ? r : -errno;
        if (rename(made, data) == 0)
                return directory_sync_parent(old);
        r = -errno;
        (void)rename(old, data);
        return r;
}

/* Data that an interrupted rewind or deletion has left behind (pg->replacing) is unusable, and those begin
 * only after the same check, or after an operator has accepted the loss. */
bool pg_primary_has_all_data(const struct data_context *d, uint8_t primary)
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (data_must_be_kept(d))
                return false;
        return pg->replacing ? !pg_has_run_unmanaged(d)
                             : pg->redundant && pg->compared_primary == primary &&
                                       !pg_may_have_unreplicated_data(d);
}

static const char *reason_to_keep_old_data(const struct data_context *d)
{
        return pg_has_run_unmanaged(d)
                       ? "that directory might contain changes that were made while haven was not managing PostgreSQL"
               : pg_may_have_unreplicated_data(d)
                       ? "that directory might contain data that no other node has (from before haven managed the database, from a restored backup, or from unreplicated commits)"
               : data_must_be_kept(d)
                       ? DATA_KEEP_REASON
                       : "that directory has diverged from the primary and cannot be rewound with pg_rewind";
}

static enum data_step_result install_new_data(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        const char *from = d->settings.node[d->replacement.source].name, *reason = reason_to_keep_old_data(d);
        char data[PG_PATH_SIZE], made[PG_PATH_SIZE], old[PG_PATH_SIZE];
        bool had = !is_directory_empty(d->settings.data),
             keeps = had && !pg_primary_has_all_data(d, d->replacement.source),
             saves = had && !keeps && !pg->replacing;
        enum data_step_result step =
                pg_layout_move_into_place(d) ? pg_archive_move_spool_out_of_datadir(d) : DATA_STEP_FAILED;

        if (step != DATA_STEP_DONE)
                return step;
        if (saves && !pg_save_config_and_wal(d, pg->divergence_lsn))
                return DATA_STEP_FAILED;
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        int r = pg_copy_symlinks_to_clone(d);
        if (r != 0)
                return data_fail_step(d, "cannot copy the symbolic links of %s: %s", d->settings.data,
                                      data_error_text(-r));
        if (!pg_layout_move_aside(d, keeps))
                return DATA_STEP_FAILED;
        pg_resolve_data_path(d, PG_NEW_DIR_SUFFIX, made);
        pg_resolve_data_path(d, keeps ? PG_OLD_DIR_SUFFIX : DISCARDED_SUFFIX, old);
        r = rotate_old_directory(old);
        if (r == 0)
                r = swap_data_directories(pg_resolve_data_path(d, nullptr, data), made, old);
        if (r != 0) {
                data_set_status(d, "cannot replace %s with the new copy %s: %s", d->settings.data, made,
                                data_error_text(-r));
                pg->installing_copy = false;
                return DATA_STEP_FAILED;
        }
        remove_markers_copied_from_primary(d);
        data_replacement_finish(d);
        if (keeps)
                data_log_event(
                        d, "copied the data from %s; the previous data directory is kept as %s, because %s",
                        from, old, reason);
        else if (saves)
                data_log_event(d,
                               "copied the data from %s; the files that only this node had are saved in %s",
                               from, pg->saved_dir);
        else
                data_log_event(d, "copied the data from %s", from);
        /* Failures can be ignored here: the next server start repeats the move, and pg_clone_cleanup()
         * repeats the removal. */
        if (pg_layout_move_into_place(d))
                (void)remove_leftover_directories(d, "remove");
        return DATA_STEP_DONE;
}

static bool removal_has_failed(const struct data_context *d)
{
        return data_job_has_exited(d, "remove") && d->job.status != 0;
}

/* Handles a failed pg_basebackup, and starts a job that removes the partial copy. pg_clone_from_primary()
 * returns DATA_STEP_FAILED only after that job has ended. If the failure were returned now, the job's exit
 * would wake the main loop and cut the retry delay short. */
static enum data_step_result handle_clone_failure(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        extract_job_error(d, why, sizeof(why));
        data_job_clear(d);
        enum data_step_result step = remove_leftover_directories(d, "cleanup");
        data_replacement_fail(d, "pg_basebackup failed: %s", why);
        return step == DATA_STEP_PENDING ? DATA_STEP_PENDING : DATA_STEP_FAILED;
}

enum data_step_result pg_clone_from_primary(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        enum data_step_result step;

        if (data_job_is_running(d)) {
                if (strcmp(d->job.name, "copy") == 0)
                        report_progress(d);
                return DATA_STEP_PENDING;
        }
        if (data_job_has_exited(d, "copy") && d->job.status != 0)
                return handle_clone_failure(d);
        if (removal_has_failed(d))
                data_set_status(d, "cannot remove the files of an earlier copy: %.*s",
                                (int)strcspn(d->job.output_tail, "\n"), d->job.output_tail);
        if (removal_has_failed(d) || data_job_has_exited(d, "cleanup")) {
                data_job_clear(d);
                return DATA_STEP_FAILED;
        }
        if (data_job_has_exited(d, "copy"))
                pg->installing_copy = true;
        data_job_clear(d);
        if (!pg->installing_copy)
                return start_clone(d);
        step = pg_stop_server(d);
        if (step != DATA_STEP_DONE)
                return step;
        step = install_new_data(d);
        if (step == DATA_STEP_DONE) {
                pg->installing_copy = pg->needs_clone = pg->redundant = pg->diverged = pg->replacing = false;
                pg->rewound = false;
                pg->position = 0;
                pg_save_engine_state(d);
        }
        return step;
}

static uint64_t parse_divergence_lsn(const char *message)
{
        const char *at = strstr(message, "diverged at WAL location ");
        unsigned int high, low;

        return at != nullptr && sscanf(at, "diverged at WAL location %X/%X", &high, &low) == 2
                       ? (uint64_t)high << 32 | low
                       : 0;
}

static enum data_step_result start_rewind(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        char *program = PG_PROGRAM_PATH(d, "pg_rewind"), from[2048];
        char *argv[] = {program, "--target-pgdata",      d->settings.data, "--source-server",
                        from,    "--no-ensure-shutdown", nullptr};

        pg_build_primary_conninfo(d, from, sizeof(from));
        pg_conninfo_add(from, sizeof(from), "application_name", "haven-rewind");
        pg_conninfo_add(from, sizeof(from), "dbname", "postgres");
        enum data_step_result step = pg_archive_move_spool_out_of_datadir(d);
        if (step != DATA_STEP_DONE)
                return step;
        if (!pg->replacing && !pg_save_config_and_wal(d, pg->divergence_lsn))
                return DATA_STEP_FAILED;
        pg->replacing = true;
        pg->verified_before_rewind = pg->data_verified;
        pg->position = 0;
        pg_save_engine_state(d);
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        data_set_status(d, "running pg_rewind to resynchronize with the primary %s", data_primary_name(d));
        return start_job(d, "rewind", argv);
}

enum data_step_result pg_run_rewind(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        char why[DATA_TEXT_SIZE];

        if (data_job_is_running(d))
                return DATA_STEP_PENDING;
        if (!data_job_has_exited(d, "rewind")) {
                data_job_clear(d);
                return start_rewind(d);
        }
        pg->diverged = false;
        if (d->job.status == 0) {
                uint64_t fork = parse_divergence_lsn(d->job.output_tail);

                pg_archive_after_rewind(d);
                remove_markers_copied_from_primary(d);
                pg->replacing = pg->redundant = false;
                pg->rewound = true;
                pg_save_engine_state(d);
                if (fork != 0 && fork < pg->last_position)
                        data_log_event(
                                d,
                                "pg_rewind rolled back %llu bytes of WAL that only this node had; that WAL is saved in %s",
                                (unsigned long long)(pg->last_position - fork), pg->saved_dir);
                data_job_clear(d);
                return DATA_STEP_DONE;
        }
        pg->verified_before_rewind = false;
        extract_job_error(d, why, sizeof(why));
        data_log_event(d, "pg_rewind failed (%s); taking a new copy of the data from the primary", why);
        data_job_clear(d);
        pg->needs_clone = true;
        return DATA_STEP_PENDING;
}

void pg_clone_cleanup(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        bool is_repairing =
                d->empty || pg->needs_clone || pg->diverged || pg->installing_copy || pg->replacing;

        if (d->has_desired && !d->desired.alone && !is_repairing && !data_job_is_running(d) &&
            !removal_has_failed(d))
                (void)remove_leftover_directories(d, "remove");
}

bool pg_clone_cancel(struct data_context *d)
{
        if (!data_job_is_running(d) || strcmp(d->job.name, "remove") == 0 ||
            strcmp(d->job.name, "cleanup") == 0)
                return true;
        if (strcmp(d->job.name, "copy") == 0)
                data_job_terminate(d);
        return false;
}
