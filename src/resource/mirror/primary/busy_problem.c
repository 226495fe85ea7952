/* Finds the file that delays replication on the primary, and explains the cause in the problem
 * mirror-file-busy. */
#include "resource/mirror/primary/busy_problem.h"

#include "resource/mirror/mirror.h"
#include "resource/mirror/problems.h"
#include "resource/mirror/snapshot/snapshot.h"

#include <errno.h>
#include <string.h>

#define CODE       "mirror-file-busy"
#define LEAST_MS   500 /* a shorter delay is normal for any file */
#define MARGIN_MS  3000
#define HOLD_MS    60000
#define PATH_SHOWN 100 /* trailing bytes of a path to show, so that the reason still fits */

static const char *shorten(const char *path)
{
        size_t n = strlen(path);

        return n > PATH_SHOWN ? path + n - PATH_SHOWN : path;
}

static void explain(const char *path, const struct snapshot_file *f)
{
        int error = f && (f->stuck || !f->current) ? f->error : 0;
        bool is_sqlite = f && f->is_sqlite;

        path = shorten(path);
        if (error == -EAGAIN && is_sqlite)
                mirror_problem_set(
                        CODE,
                        "the SQLite database %s is written so often that haven cannot get a consistent copy; 'PRAGMA journal_mode = WAL' usually helps",
                        path);
        else if (error == -EAGAIN)
                mirror_problem_set(CODE, "%s is rewritten so often that haven cannot get a consistent copy",
                                   path);
        else if (error == -ENODATA)
                mirror_problem_set(
                        CODE,
                        "the SQLite database %s is open for writing and shorter than its header says; if this persists, run 'PRAGMA integrity_check' on it",
                        path);
        else if (error)
                mirror_problem_set(
                        CODE,
                        "%s changes continuously, and haven cannot make a temporary copy to send: %s; check the free space on the primary's disk",
                        path, strerror(-error));
        else
                mirror_problem_set(
                        CODE,
                        "%s changes continuously, and replicating it takes longer than the allowed replication lag (setting 'loss')",
                        path);
}

struct search {
        struct snapshots *snapshots;
        const struct snapshot_file *found;
};

/* Sets `found` to the first file that is published but cannot be sent: making its snapshot has failed, and a
 * replica has recently failed to fetch the file itself. */
static void find_unsendable(void *user, struct snapshot_file *f)
{
        struct search *s = user;

        if (!s->found && f->error && !f->current && snapshots_missed_ago(s->snapshots, f->path) < MARGIN_MS)
                s->found = f;
}

/* A busy file's lag drops each time the file is replicated, and then grows again. The problem therefore stays
 * raised for about one more such cycle, so that it does not flap. */
void busy_problem_update(struct look *l, int64_t loss_ms, int64_t *until_ms)
{
        const struct pending_file *oldest = pending_oldest(&l->pending);
        struct search unsendable = {.snapshots = l->snapshots};
        char slowest[ITEM_PATH];
        int64_t now = mirror_now_ms(), limit = loss_ms > LEAST_MS ? loss_ms : LEAST_MS, cycle = limit;
        int64_t took = snapshots_slowest(l->snapshots, slowest);

        snapshots_each(l->snapshots, find_unsendable, &unsendable);
        if (oldest && now - oldest->since_ms > limit) {
                explain(oldest->path, snapshots_find(l->snapshots, oldest->path));
        } else if (unsendable.found) {
                explain(unsendable.found->path, unsendable.found);
        } else if (took > limit) {
                explain(slowest, NULL);
                cycle = took;
        } else {
                if (*until_ms && now >= *until_ms)
                        busy_problem_clear(until_ms);
                return;
        }
        *until_ms = now + (cycle < HOLD_MS ? cycle : HOLD_MS) + MARGIN_MS;
}

void busy_problem_clear(int64_t *until_ms)
{
        mirror_problem_clear(CODE);
        *until_ms = 0;
}
