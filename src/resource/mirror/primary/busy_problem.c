/* Finds the file that delays replication on the primary, and explains the cause in the problem
 * mirror-file-busy. */
#include "resource/mirror/primary/primary.h"

#include "resource/mirror/mirror.h"
#include "resource/mirror/snapshot/snapshot.h"

#include <errno.h>
#include <string.h>

#define PROBLEM_CODE "mirror-file-busy"
/* a replication delay below this is never reported, because it is normal for any file */
#define LAG_THRESHOLD_MIN_MS       500
#define MARGIN_MS                  3000
#define PROBLEM_CLEAR_DELAY_MAX_MS 60000
#define PATH_DISPLAY_MAX           100 /* trailing bytes of a path to show, so that the reason still fits */

static const char *shorten_path(const char *path)
{
        size_t n = strlen(path);

        return n > PATH_DISPLAY_MAX ? path + n - PATH_DISPLAY_MAX : path;
}

static void raise_busy_file_problem(const char *path, const struct snapshot_file *f)
{
        int error = f && (f->read_failed || !f->current) ? f->error : 0;
        bool is_sqlite = f && f->is_sqlite;

        path = shorten_path(path);
        if (error == -EAGAIN && is_sqlite)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "the SQLite database %s is written so often that haven cannot get a consistent copy; 'PRAGMA journal_mode = WAL' usually helps",
                        path);
        else if (error == -EAGAIN)
                mirror_problem_set(PROBLEM_CODE,
                                   "%s is rewritten so often that haven cannot get a consistent copy", path);
        else if (error == -ENODATA)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "the SQLite database %s is open for writing and shorter than its header says; if this persists, run 'PRAGMA integrity_check' on it",
                        path);
        else if (error)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "%s changes continuously, and haven cannot make a temporary copy to send: %s; check the free space on the primary's disk",
                        path, strerror(-error));
        else
                mirror_problem_set(
                        PROBLEM_CODE,
                        "%s changes continuously, and replicating it takes longer than the allowed replication lag (setting 'loss')",
                        path);
}

struct unsendable_search {
        struct snapshot_table *snapshots;
        const struct snapshot_file *found;
};

/* Sets `found` to the first file that was announced to the replicas but cannot be sent: making its snapshot
 * has failed, and a replica has recently failed to fetch the file itself. */
static void find_unsendable_file(void *user, struct snapshot_file *f)
{
        struct unsendable_search *s = user;

        if (!s->found && f->error && !f->current &&
            snapshots_fetch_failure_age(s->snapshots, f->path) < MARGIN_MS)
                s->found = f;
}

/* A busy file's lag drops each time the file is replicated, and then grows again. The problem therefore stays
 * raised for about one more such cycle, so that it does not flap. */
void busy_problem_update(struct scan *l, int64_t loss_ms, int64_t *until_ms)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->busy_files);
        struct unsendable_search unsendable = {.snapshots = l->snapshots};
        char slowest[ITEM_PATH_SIZE];
        int64_t now = mirror_now_ms(),
                limit = loss_ms > LAG_THRESHOLD_MIN_MS ? loss_ms : LAG_THRESHOLD_MIN_MS, cycle = limit;
        int64_t took = snapshots_take_max_latency(l->snapshots, slowest);

        snapshots_for_each(l->snapshots, find_unsendable_file, &unsendable);
        if (oldest && now - oldest->since_ms > limit) {
                raise_busy_file_problem(oldest->path, snapshots_find(l->snapshots, oldest->path));
        } else if (unsendable.found) {
                raise_busy_file_problem(unsendable.found->path, unsendable.found);
        } else if (took > limit) {
                raise_busy_file_problem(slowest, NULL);
                cycle = took;
        } else {
                if (*until_ms && now >= *until_ms)
                        busy_problem_clear(until_ms);
                return;
        }
        *until_ms =
                now + (cycle < PROBLEM_CLEAR_DELAY_MAX_MS ? cycle : PROBLEM_CLEAR_DELAY_MAX_MS) + MARGIN_MS;
}

void busy_problem_clear(int64_t *until_ms)
{
        mirror_problem_clear(PROBLEM_CODE);
        *until_ms = 0;
}
