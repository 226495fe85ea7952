/* Implements `haven database rebuild` for PostgreSQL, which replaces a replica's data. resync.c makes the copy
 * next to the old data. If both do not fit, the old tables and WAL are deleted first. The rest of the
 * directory stays, because it has the configuration and the links to other disks. */
#include "resource/database/postgresql/operations.h"
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <ftw.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define JOB        "remove"
#define OPEN_DEPTH 8

static struct {
        bool accept_loss;
        bool deleted; /* The deletion has begun. */
        dev_t device; /* The device for which add_size() sums `bytes`. */
        uint64_t bytes;
} rebuild;

static const char *primary_name(const struct data *d)
{
        return d->settings.node[d->want.owner].name;
}

/* Returns true if the primary is known to have all of the local data. Also returns true after an interrupted
 * rewind or deletion (pg->replacing), because those begin only after the same check, or after an operator has
 * accepted the loss. */
static bool primary_has_everything(const struct data *d)
{
        const struct pg *pg = pg_of(d);

        return pg->replacing ? !pg_is_foreign(d)
                             : pg->worthless && pg->judged_by == d->want.owner && !pg_is_unique(d);
}

bool pg_rebuild_begin(struct data *d, bool accept_loss)
{
        struct pg *pg = pg_of(d);

        if (pg_data_refuses(d))
                return false;
        if (data_job_runs(d) ? strcmp(d->job.name, "rewind") == 0 : data_job_ended(d, "rewind")) {
                data_text(d, "pg_rewind is resynchronizing this replica; wait until it has finished");
                return false;
        }
        /* A replica that is streaming has not diverged, because the primary sends WAL only to a replica whose
         * own WAL is a part of the primary's history. */
        if (pg_operations.replay(d) == DATA_REPLAY_RUNS) {
                pg->worthless = !pg_is_unique(d);
                pg->fork = UINT64_MAX;
                pg->judged_by = d->want.owner;
        } else if (pg->judged_by != d->want.owner) {
                pg->worthless = false;
        }
        pg->needs_clone = true;
        pg->diverged = false;
        pg->shortage_count = 0;
        rebuild = (typeof(rebuild)){.accept_loss = accept_loss};
        data_event(d, "rebuilding this replica with a new copy of the data from %s", primary_name(d));
        return true;
}

/* Lists the tables in all tablespaces, and the WAL segments. The caller frees the list with globfree(). */
static void find_bulk(const struct data *d, glob_t *ret_paths)
{
        char data[2 * DATA_PATH], pattern[2 * DATA_PATH + 64], tablespaces[32];
        size_t n = 0;

        for (const char *c = d->settings.data; *c != '\0'; c++) {
                if (strchr("*?[\\", *c) != NULL)
                        data[n++] = '\\';
                data[n++] = *c;
        }
        data[n] = '\0';
        /* Match only this version's subdirectory, because another PostgreSQL version may use the same
         * tablespace directory. */
        text_format(tablespaces, sizeof(tablespaces), "pg_tblspc/*/PG_%d_*", pg_of(d)->place.version);
        const char *const parts[] = {"base", tablespaces, "pg_wal/0???????????????????????"};
        *ret_paths = (glob_t){0};
        for (size_t i = 0; i < COUNT(parts); i++) {
                text_format(pattern, sizeof(pattern), "%s/%s", data, parts[i]);
                (void)glob(pattern, GLOB_NOSORT | (i == 0 ? 0 : GLOB_APPEND), NULL, ret_paths);
        }
}

static int add_size(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (type == FTW_F && st->st_dev == rebuild.device)
                rebuild.bytes += (uint64_t)st->st_blocks * 512;
        return 0;
}

static bool deletion_suffices(const struct data *d)
{
        const struct pg *pg = pg_of(d);
        bool suffices = pg->shortage_count <= COUNT(pg->shortage);
        glob_t paths;

        find_bulk(d, &paths);
        for (size_t disk = 0; suffices && disk < pg->shortage_count; disk++) {
                rebuild.device = pg->shortage[disk].device;
                rebuild.bytes = 0;
                for (size_t i = 0; i < paths.gl_pathc; i++)
                        (void)nftw(paths.gl_pathv[i], add_size, OPEN_DEPTH, FTW_PHYS | FTW_MOUNT);
                suffices = rebuild.bytes >= pg->shortage[disk].bytes;
        }
        globfree(&paths);
        return suffices;
}

static enum data_step start_deletion(struct data *d)
{
        char *const command[] = {(char[]){"/bin/rm"}, (char[]){"-rf"}, (char[]){"--one-file-system"},
                                 (char[]){"--"}};
        glob_t paths;

        find_bulk(d, &paths);
        char **argv = calloc(COUNT(command) + paths.gl_pathc + 1, sizeof(*argv));
        if (argv == NULL)
                abort();
        memcpy(argv, command, sizeof(command));
        for (size_t i = 0; i < paths.gl_pathc; i++)
                argv[COUNT(command) + i] = paths.gl_pathv[i];
        int r = data_job_start(d, JOB, argv, NULL);
        free(argv);
        globfree(&paths);
        rebuild.deleted = r == 0;
        if (r == 0)
                data_text(d, "deleting the old data to make room for the new copy");
        else
                data_text(d, "cannot run %s: %s", command[0], data_error_text(-r));
        return r == 0 ? DATA_AGAIN : DATA_FAILED;
}

/* Prepares the deletion of the data. Afterwards, the directory is never started, even by a later haven-data
 * process. */
static enum data_step give_up_data(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool proven = primary_has_everything(d);

        if (pg->replacing && proven)
                return DATA_DONE;
        enum data_step step = pg_archive_move_out(d);
        if (step != DATA_DONE)
                return step;
        if (!pg_keep_save(d, proven ? pg->fork : UINT64_MAX))
                return DATA_FAILED;
        pg->replacing = true;
        pg->position = 0;
        pg_note_write(d);
        int r = data_copy_void(d);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        /* Without standby.signal, the remains would look like unique data from outside haven, and be kept. */
        (void)pg_signal_write(d);
        pg_unmark(d, PG_MARK_FOREIGN);
        data_event(d, "deleting this replica's data, because the disk has no room for a second copy; %s",
                   proven ? "the primary has all acknowledged writes"
                          : "an operator has accepted the loss of changes that only this node might have");
        return DATA_DONE;
}

enum data_step pg_rebuild_prepare(struct data *d)
{
        const struct pg *pg = pg_of(d);

        if (pg->shortage_count == 0 || rebuild.deleted || data_job_runs(d) || d->want.alone)
                return DATA_DONE;
        /* Delete nothing until the cluster has removed this node from the synchronous set. The removal shows
         * that the primary works, and that no failover depends on this data. */
        if ((d->want.set >> d->settings.self & 1) != 0) {
                data_text(d, "waiting until %s no longer counts this replica as synchronous",
                          primary_name(d));
                return DATA_AGAIN;
        }
        if (!deletion_suffices(d))
                return DATA_DONE;
        if (!rebuild.accept_loss && !primary_has_everything(d)) {
                data_text(d,
                          "the disk has no room for a second copy, and the old data might contain "
                          "changes that %s lacks; free at least %llu MB. To delete the old data "
                          "instead, repeat the command with --accept-loss",
                          primary_name(d), (unsigned long long)pg->shortage[0].bytes / 1000000 + 1);
                return DATA_FAILED;
        }
        enum data_step step = pg_stop(d);
        if (step == DATA_DONE)
                step = give_up_data(d);
        return step == DATA_DONE ? start_deletion(d) : step;
}

bool pg_rebuild_is_done(struct data *d)
{
        return !pg_of(d)->needs_clone;
}

bool pg_rebuild_cancel(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (pg->replacing || pg->swapping || d->empty)
                return false;
        if (pg_clone_end(d) && !data_job_runs(d))
                data_job_clear(d);
        pg->needs_clone = pg->worthless = false;
        return true;
}
