/* Resynchronizes a PostgreSQL replica with the primary: with pg_rewind if the WAL allows it, and otherwise
 * with a new copy from pg_basebackup. The copy is made next to the old data directory and replaces it once it
 * is complete. The old directory is deleted only if storage/preserve_data.c finds that nothing in it is unique. */
#include "resource/database/postgresql/storage/layout.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define DISCARDED     "haven-discarded" /* Suffix of the replaced directory while it is being removed. */
#define LEFTOVERS_MAX 32                /* Maximum number of paths for one run of rm. */

static bool is_empty(const char *path)
{
        DIR *folder = opendir(path);
        const struct dirent *entry;
        int entries = 0;

        if (folder == NULL)
                return errno == ENOENT;
        while (entries < 3 && (entry = readdir(folder)) != NULL)
                entries++;
        closedir(folder);
        return entries < 3; /* Only "." and "..". */
}

static const char *owner_name(const struct data *d)
{
        return d->settings.node[d->want.owner].name;
}

/* Extracts the last error message, such as "pg_rewind: error: ...", from the job's output. */
static void last_line(const struct data *d, char *to, size_t size)
{
        char said[sizeof(d->job.said)], *at = said, *line;

        memcpy(said, d->job.said, sizeof(said));
        text_format(to, size, "exit status %d", WIFEXITED(d->job.status) ? WEXITSTATUS(d->job.status) : -1);
        while ((line = strsep(&at, "\r\n")) != NULL) {
                const char *error = strstr(line, "error: ");

                if (error != NULL)
                        text_copy(to, size, error + strlen("error: "));
        }
        text_clean(to);
}

static bool ended_well(const struct data *d)
{
        return WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == 0;
}

static enum data_step begin_job(struct data *d, const char *name, char *const argv[])
{
        static char language[] = "LC_ALL=C"; /* The output is parsed, so it must be in English. */
        char *environment[] = {language, NULL};
        int r = data_job_start(d, name, argv, environment);

        if (r == 0 || r == -EBUSY)
                return DATA_AGAIN;
        data_text(d, "cannot run %s: %s", argv[0], data_error_text(-r));
        return DATA_FAILED;
}

/* Starts a job that deletes unfinished copies and discarded data on all disks. Returns DATA_DONE if there are
 * none. */
static enum data_step remove_leftovers(struct data *d, const char *job)
{
        char paths[LEFTOVERS_MAX][PG_PATH];
        char *argv[LEFTOVERS_MAX + 5] = {(char[]){"/bin/rm"}, (char[]){"-rf"}, (char[]){"--one-file-system"},
                                         (char[]){"--"}};
        size_t n = 0;

        if (!pg_is_absent(pg_layout_data(d, DISCARDED, paths[n])))
                n++;
        if (!pg_is_absent(pg_layout_data(d, PG_NEW, paths[n])))
                n++;
        n += pg_layout_leftovers(d, paths + n, LEFTOVERS_MAX - n);
        for (size_t i = 0; i < n; i++)
                argv[4 + i] = paths[i];
        return n == 0 ? DATA_DONE : begin_job(d, job, argv);
}

static enum data_step run_basebackup(struct data *d, struct pg_destination *places, size_t count)
{
        char program[PG_PATH], from[2048], slot[DATA_NAME + 16];
        char *const fixed[] = {program,
                               (char[]){"--dbname"},
                               from,
                               (char[]){"--wal-method=stream"},
                               (char[]){"--checkpoint=fast"},
                               (char[]){"--slot"},
                               slot,
                               (char[]){"--no-password"},
                               (char[]){"--progress"}};
        char **argv = calloc(COUNT(fixed) + count + 1, sizeof(*argv));

        if (argv == NULL)
                abort();
        memcpy(argv, fixed, sizeof(fixed));
        for (size_t i = 0; i < count; i++)
                argv[COUNT(fixed) + i] = places[i].option;
        text_format(program, sizeof(program), "%s/pg_basebackup", pg_of(d)->place.programs);
        pg_owner_conninfo(d, from, sizeof(from));
        pg_conninfo_add(from, sizeof(from), "application_name", "haven-copy");
        pg_slot_name(d, d->settings.self, slot, sizeof(slot));
        pg_of(d)->copied_from = d->want.owner;
        data_text(d, "copying the data from %s", owner_name(d));
        enum data_step step = begin_job(d, "copy", argv);
        free(argv);
        return step;
}

static enum data_step begin_copy(struct data *d)
{
        const struct pg *pg = pg_of(d);
        size_t count;

        pg_place_find(d);
        if (pg->place.programs[0] == '\0') {
                data_text(
                        d,
                        "PostgreSQL is not installed on this node; install postgresql, or set 'programs' in haven.conf to the directory of its executables");
                return DATA_FAILED;
        }
        if (pg->running.pid == 0 && d->server.pid == 0 && !pg->running.leftovers && !pg_layout_settle(d))
                return DATA_FAILED;
        enum data_step step = remove_leftovers(d, "remove");
        if (step != DATA_DONE)
                return step;
        struct pg_destination *places = pg_passfile_write(d) ? pg_destinations_prepare(d, &count) : NULL;
        if (places == NULL)
                return DATA_FAILED;
        step = run_basebackup(d, places, count);
        free(places);
        return step;
}

/* Shows the percentage from a progress line such as "23456/123456 kB (19%), 0/1 tablespace" in the status. */
static void tell_progress(struct data *d)
{
        const char *percent = strrchr(d->job.said, '%');
        const char *start = percent;

        while (start != NULL && start > d->job.said && start[-1] >= '0' && start[-1] <= '9')
                start--;
        if (start != percent)
                data_text(d, "copying the data from %s: %.*s%%", owner_name(d), (int)(percent - start),
                          start);
}

/* Removes the flag files (enum pg_mark) that a copy or rewind has brought along from the primary, and creates
 * standby.signal. */
static void forget_origin(const struct data *d)
{
        (void)pg_signal_write(d);
        for (enum pg_mark mark = 0; mark < PG_MARKS; mark++)
                pg_unmark(d, mark);
}

/* Frees the name `old`, such as DATA.haven-old. A directory that an earlier replacement has kept there gets a
 * numeric suffix. */
static int make_way(const char *old)
{
        char numbered[PG_PATH];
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
static int exchange(const char *data, const char *made, const char *old)
{
        int r = rename(made, old) == 0 ? pg_sync_parent(old) : -errno;

        if (r == 0 && renameat2(AT_FDCWD, old, AT_FDCWD, data, RENAME_EXCHANGE) == 0)
                return pg_sync_parent(old);
        /* The exchange failed, because there is no data directory yet or the file system does not support it.
         * Use separate renames instead. */
        if (r != 0 || rename(old, made) == -1 || (rename(data, old) == -1 && errno != ENOENT))
                return r != 0 ? r : -errno;
        if (rename(made, data) == 0)
                return pg_sync_parent(old);
        r = -errno;
        (void)rename(old, data);
        return r;
}

/* Returns true if the old data may be deleted, because the primary is known to have all of it. Data that an
 * interrupted rewind has left behind may be deleted too: it is unusable, and the rewind began only after the
 * same check. */
static bool may_discard(const struct data *d)
{
        const struct pg *pg = pg_of(d);

        return pg->replacing ? !pg_is_foreign(d)
                             : pg->worthless && pg->judged_by == pg->copied_from && !pg_is_unique(d);
}

static const char *reason_to_keep(const struct data *d)
{
        return pg_is_foreign(d)
                       ? "that directory might contain changes that were made while haven was not managing PostgreSQL"
               : pg_is_unique(d)
                       ? "that directory might contain data that no other node has (from before haven managed the database, from a restored backup, or from unreplicated commits)"
                       : "that directory has diverged from the primary and cannot be rewound with pg_rewind";
}

static enum data_step put_into_place(struct data *d)
{
        struct pg *pg = pg_of(d);
        const char *from = d->settings.node[pg->copied_from].name, *reason = reason_to_keep(d);
        char data[PG_PATH], made[PG_PATH], old[PG_PATH];
        bool had = !is_empty(d->settings.data), keeps = had && !may_discard(d),
             saves = had && !keeps && !pg->replacing;
        enum data_step step = pg_layout_settle(d) ? pg_archive_move_out(d) : DATA_FAILED;

        if (step != DATA_DONE)
                return step;
        if (saves && !pg_keep_save(d, pg->fork))
                return DATA_FAILED;
        int r = data_copy_void(d);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        pg_destination_add_links(d);
        if (!pg_layout_set_aside(d, keeps))
                return DATA_FAILED;
        pg_layout_data(d, PG_NEW, made);
        pg_layout_data(d, keeps ? PG_OLD : DISCARDED, old);
        r = make_way(old);
        if (r == 0)
                r = exchange(pg_layout_data(d, NULL, data), made, old);
        if (r != 0) {
                data_text(d, "cannot replace %s with the new copy %s: %s", d->settings.data, made,
                          data_error_text(-r));
                pg->swapping = false;
                return DATA_FAILED;
        }
        forget_origin(d);
        if (keeps)
                data_event(d,
                           "copied the data from %s; the previous data directory is kept as %s, because %s",
                           from, old, reason);
        else if (saves)
                data_event(d, "copied the data from %s; the files that only this node had are saved in %s",
                           from, pg->saved);
        else
                data_event(d, "copied the data from %s", from);
        /* If either step fails, the start of the server or pg_clone_tidy() repeats it. */
        if (pg_layout_settle(d))
                (void)remove_leftovers(d, "remove");
        return DATA_DONE;
}

static bool removal_has_failed(const struct data *d)
{
        return data_job_ended(d, "remove") && !ended_well(d);
}

/* Handles a failed pg_basebackup, and starts a job that removes the partial copy. pg_clone() returns
 * DATA_FAILED only after that job has ended. If the failure were returned now, the job's exit would wake the
 * main loop and cut the retry delay short. */
static enum data_step fail_copy(struct data *d)
{
        char why[DATA_TEXT];

        last_line(d, why, sizeof(why));
        data_job_clear(d);
        enum data_step step = remove_leftovers(d, "cleanup");
        data_text(d, "cannot copy the data from %s: pg_basebackup failed: %s", owner_name(d), why);
        return step == DATA_AGAIN ? DATA_AGAIN : DATA_FAILED;
}

enum data_step pg_clone(struct data *d)
{
        struct pg *pg = pg_of(d);
        enum data_step step;

        if (data_job_runs(d)) {
                if (strcmp(d->job.name, "copy") == 0)
                        tell_progress(d);
                return DATA_AGAIN;
        }
        if (data_job_ended(d, "copy") && !ended_well(d))
                return fail_copy(d);
        if (removal_has_failed(d))
                data_text(d, "cannot remove the files of an earlier copy: %.*s",
                          (int)strcspn(d->job.said, "\n"), d->job.said);
        if (removal_has_failed(d) || data_job_ended(d, "cleanup")) {
                data_job_clear(d);
                return DATA_FAILED;
        }
        if (data_job_ended(d, "copy"))
                pg->swapping = true;
        data_job_clear(d);
        if (!pg->swapping)
                return begin_copy(d);
        step = pg_stop(d);
        if (step != DATA_DONE)
                return step;
        step = put_into_place(d);
        if (step == DATA_DONE) {
                pg->swapping = pg->needs_clone = pg->worthless = pg->diverged = pg->replacing = false;
                pg->rewound = false;
                pg->position = 0;
                pg_note_write(d);
        }
        return step;
}

static uint64_t fork_in(const char *said)
{
        const char *at = strstr(said, "diverged at WAL location ");
        unsigned int high, low;

        return at != NULL && sscanf(at, "diverged at WAL location %X/%X", &high, &low) == 2
                       ? (uint64_t)high << 32 | low
                       : 0;
}

static enum data_step begin_rewind(struct data *d)
{
        struct pg *pg = pg_of(d);
        char program[PG_PATH], from[2048];
        char *argv[] = {program,
                        (char[]){"--target-pgdata"},
                        d->settings.data,
                        (char[]){"--source-server"},
                        from,
                        (char[]){"--no-ensure-shutdown"},
                        NULL};

        text_format(program, sizeof(program), "%s/pg_rewind", pg->place.programs);
        pg_owner_conninfo(d, from, sizeof(from));
        pg_conninfo_add(from, sizeof(from), "application_name", "haven-rewind");
        pg_conninfo_add(from, sizeof(from), "dbname", "postgres");
        enum data_step step = pg_archive_move_out(d);
        if (step != DATA_DONE)
                return step;
        if (!pg->replacing && !pg_keep_save(d, pg->fork))
                return DATA_FAILED;
        pg->replacing = true;
        pg->was_marked = pg->marked;
        pg->position = 0;
        pg_note_write(d);
        int r = data_copy_void(d);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        data_text(d, "running pg_rewind to resynchronize with the primary %s", owner_name(d));
        return begin_job(d, "rewind", argv);
}

enum data_step pg_rewind(struct data *d)
{
        struct pg *pg = pg_of(d);
        char why[DATA_TEXT];

        if (data_job_runs(d))
                return DATA_AGAIN;
        if (!data_job_ended(d, "rewind")) {
                data_job_clear(d);
                return begin_rewind(d);
        }
        pg->diverged = false;
        if (ended_well(d)) {
                uint64_t fork = fork_in(d->job.said);

                pg_archive_rewound(d);
                forget_origin(d);
                pg->replacing = pg->worthless = false;
                pg->rewound = true;
                pg_note_write(d);
                if (fork != 0 && fork < pg->last_position)
                        data_event(
                                d,
                                "pg_rewind rolled back %llu bytes of WAL that only this node had; that WAL is saved in %s",
                                (unsigned long long)(pg->last_position - fork), pg->saved);
                data_job_clear(d);
                return DATA_DONE;
        }
        pg->was_marked = false;
        last_line(d, why, sizeof(why));
        data_event(d, "pg_rewind failed (%s); taking a new copy of the data from the primary", why);
        data_job_clear(d);
        pg->needs_clone = true;
        return DATA_AGAIN;
}

void pg_clone_tidy(struct data *d)
{
        const struct pg *pg = pg_of(d);
        bool is_repairing = d->empty || pg->needs_clone || pg->diverged || pg->swapping || pg->replacing;

        if (d->wanted && !d->want.alone && !is_repairing && !data_job_runs(d) && !removal_has_failed(d))
                (void)remove_leftovers(d, "remove");
}

bool pg_clone_end(struct data *d)
{
        if (!data_job_runs(d) || strcmp(d->job.name, "remove") == 0 || strcmp(d->job.name, "cleanup") == 0)
                return true;
        if (strcmp(d->job.name, "copy") == 0)
                data_job_end(d);
        return false;
}
