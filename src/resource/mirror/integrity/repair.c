/* Decides how each damaged file is repaired, and passes the repairs to the primary or replica thread in
 * batches (mirror rule M27). */
#include "resource/mirror/integrity/repair.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BATCH_FILES_MAX 64
#define BATCH_BYTES_MAX (64 << 20)
#define POLL_US         20000
/* ms that a batch of repairs may wait until the primary or replica thread takes it */
#define SUBMIT_TIMEOUT_MS 30000
/* minimum ms between two automatic repairs that resend files to the replicas, because each such repair begins
 * a new timeline */
#define REPUBLISH_INTERVAL_MS 300000
/* ms that a full comparison with the primary waits for files in transfer before it counts them as missing */
#define IN_FLIGHT_WAIT_MS 5000

enum repair_action { ACTION_NONE, ACTION_RESTORE_INTACT_COPY, ACTION_RESEND_TO_REPLICAS };

struct repair_batch {
        enum mirror_goal role;
        enum repair_action action;
        size_t count;
        uint64_t bytes;
        uint64_t *inode;
};

static struct {
        pthread_mutex_t submitter; /* ensures that only one thread repairs at a time */
        _Atomic int64_t publish_at;
        /* the submitted repairs, until the primary or replica thread takes them */
        _Atomic(struct repair_batch *) batch;
        atomic_bool done;
        /* `requested` and `compared` are the ticket numbers of the last requested and the last completed full
         * comparison (repair_request_full_comparison()). `missing` counts the entries that the completed one
         * could not bring up to date. */
        _Atomic uint64_t requested, compared, missing;
} repair_state = {.submitter = PTHREAD_MUTEX_INITIALIZER};

/* --- Submitting repairs --- */

static enum repair_action choose_repair_action(const struct damaged_file *d, enum mirror_goal role,
                                               bool requested, const char **ret_why)
{
        *ret_why = NULL;
        if (role == MIRROR_GOAL_PRIMARY && d->kind == DAMAGE_AMBIGUOUS)
                *ret_why = "haven cannot tell which version is right";
        else if (role == MIRROR_GOAL_REPLICA && d->kind == DAMAGE_MANIFEST_WRONG && !requested)
                *ret_why = "this replica might have the right version";
        if (*ret_why || (!requested && !d->automatic))
                return ACTION_NONE;
        return role == MIRROR_GOAL_PRIMARY && d->kind == DAMAGE_MANIFEST_WRONG ? ACTION_RESEND_TO_REPLICAS
                                                                               : ACTION_RESTORE_INTACT_COPY;
}

static bool cancel_submitted_repairs(struct repair_batch *b)
{
        return atomic_compare_exchange_strong(&repair_state.batch, &b, NULL);
}

/* Passes a batch of repairs to the primary or replica thread, and waits until it is done. Returns false if
 * that thread did not take the batch. */
static bool submit_batch(struct checker *c, struct repair_batch *b)
{
        int64_t deadline = mirror_now_ms() + SUBMIT_TIMEOUT_MS;
        bool taken = true;

        repair_state.done = b->count == 0;
        if (b->count > 0)
                repair_state.batch = b;
        while (taken && !repair_state.done) {
                if ((!checker_report_progress(c, 0) || mirror_now_ms() > deadline) &&
                    cancel_submitted_repairs(b))
                        taken = false;
                usleep(POLL_US);
        }
        for (size_t i = 0; i < b->count; i++) {
                if (!taken && !c->stopped)
                        damage_set_repair_error(
                                b->inode[i], "replication is interrupted or busy; repeat the repair later");
                repair_remove_replacement_file(&c->tree, b->inode[i]);
        }
        b->count = b->bytes = 0;
        return taken;
}

/* Submits the damaged files below `path` that need the action `b->action`. Files to be restored are submitted
 * in several batches. Files to be resent to the replicas form a single batch, because each such batch begins
 * a new timeline, which is expensive. */
static void submit_repairs(struct checker *c, struct repair_batch *b, const struct request_node_state *node,
                           const char *path, bool requested)
{
        char why[DAMAGE_REASON_SIZE];
        struct damaged_file d = {0};

        while (b->count < DAMAGE_ENTRIES_MAX && checker_report_progress(c, 0) && damage_next(d.inode, &d)) {
                const char *obstacle;
                enum repair_action action = choose_repair_action(&d, b->role, requested, &obstacle);

                if (!request_path_is_below(d.path, path))
                        continue;
                if (obstacle)
                        damage_set_repair_error(d.inode, obstacle);
                if (action != b->action)
                        continue;
                if (b->role == MIRROR_GOAL_PRIMARY && action == ACTION_RESTORE_INTACT_COPY &&
                    !repair_fetch_replacement(c, node->desired.peers, &d, why)) {
                        damage_set_repair_error(d.inode, why);
                        continue;
                }
                b->inode[b->count++] = d.inode;
                b->bytes += d.size;
                if (action == ACTION_RESTORE_INTACT_COPY &&
                    (b->count == BATCH_FILES_MAX || b->bytes > BATCH_BYTES_MAX) && !submit_batch(c, b))
                        return;
        }
        (void)submit_batch(c, b);
}

void repair_files(struct checker *c, const char *path, bool requested)
{
        struct request_node_state node;

        while (pthread_mutex_trylock(&repair_state.submitter) != 0) {
                if (!checker_report_progress(c, 0))
                        return;
                usleep(POLL_US);
        }
        request_get_node_state(&node);
        struct repair_batch b = {.role = node.role,
                                 .action = ACTION_RESTORE_INTACT_COPY,
                                 .inode = calloc(DAMAGE_ENTRIES_MAX, sizeof(*b.inode))};
        if (b.inode && b.role != MIRROR_GOAL_IDLE) {
                submit_repairs(c, &b, &node, path, requested);
                b.action = ACTION_RESEND_TO_REPLICAS;
                if (requested || mirror_now_ms() >= repair_state.publish_at)
                        submit_repairs(c, &b, &node, path, requested);
        }
        free(b.inode);
        pthread_mutex_unlock(&repair_state.submitter);
}

uint64_t repair_request_full_comparison(void)
{
        return ++repair_state.requested;
}

bool repair_is_comparison_done(uint64_t ticket, uint64_t *ret_missing)
{
        bool compared = repair_state.compared >= ticket;

        *ret_missing = repair_state.missing;
        return compared;
}

/* --- In the role's thread --- */

/* Takes the batch of repairs that another thread has submitted, or returns NULL. If the node has changed
 * between primary and replica since the batch was prepared, the batch is marked as done without any work. */
static const struct repair_batch *take_submitted_repairs(enum mirror_goal role)
{
        const struct repair_batch *b = atomic_exchange(&repair_state.batch, NULL);

        if (!b || b->role == role)
                return b;
        repair_state.done = true;
        return NULL;
}

static void record_repair_result(const struct mirror_tree *t, struct damaged_file *d, const char *failure,
                                 const char *success)
{
        if (failure) {
                damage_set_repair_error(d->inode, failure);
                return;
        }
        damage_remove(d->inode);
        log_warning("%s/%s %s", t->path, text_sanitize(d->path), success);
}

static void restore_on_primary(struct mirror_primary *l, const struct repair_batch *b)
{
        struct mirror *m = l->mirror;
        struct applier c = {.tree = &m->tree,
                            .manifest = m->manifest,
                            .hash = m->hash,
                            .next_work_number = (uint64_t)mirror_now_ms() << 20};
        struct damaged_file d;

        for (size_t i = 0; i < b->count; i++) {
                if (!damage_get(b->inode[i], &d))
                        continue;
                int fd = repair_open_replacement(&m->tree, &d);
                record_repair_result(
                        &m->tree, &d,
                        fd < 0 ? strerror(-fd)
                               : repair_install_replacement(&c, &d, fd, &l->scan.rescan_paths),
                        "was restored from a replica; the damaged version is quarantined on this node");
                if (fd >= 0)
                        close(fd);
        }
        path_set_clear(&c.modified_dirs);
        l->quarantined_count += c.quarantined_count;
}

/* Arranges for the batch's files, whose recorded checksums are wrong, to be sent to the replicas again. This
 * needs a new timeline, because replicas learn which old versions to keep only when a timeline begins (mirror
 * rule M9). */
static void resend_files_in_new_timeline(struct mirror_primary *l, const struct repair_batch *b)
{
        struct mirror *m = l->mirror;
        struct damaged_file d;

        mirror_server_stop(
                m->server,
                "is restarting replication to correct its manifest; this replica reconnects automatically");
        l->serving = false;
        repair_state.publish_at = mirror_now_ms() + REPUBLISH_INTERVAL_MS;
        manifest_begin(m->manifest);
        for (size_t i = 0; i < b->count; i++)
                if (damage_get(b->inode[i], &d))
                        repair_mark_file_for_resend(&l->scan, &d);
        int error = manifest_commit(m->manifest);
        for (size_t i = 0; i < b->count; i++)
                if (damage_get(b->inode[i], &d))
                        record_repair_result(
                                &m->tree, &d, error ? strerror(-error) : NULL,
                                "differs between the nodes and is being sent to the replicas again; each replica keeps its old version in quarantine, which 'haven files' lists");
}

void repair_on_primary(struct mirror_primary *l)
{
        uint64_t ticket = repair_state.requested;

        if (ticket != repair_state.compared && tree_is_available(&l->mirror->tree)) {
                (void)primary_scan_full(l);
                repair_state.missing = 0;
                repair_state.compared = ticket;
        }
        const struct repair_batch *b = take_submitted_repairs(MIRROR_GOAL_PRIMARY);
        if (!b)
                return;
        if (b->action == ACTION_RESEND_TO_REPLICAS)
                resend_files_in_new_timeline(l, b);
        else
                restore_on_primary(l, b);
        repair_state.done = true;
}

/* Fetches the intact content of a damaged file from the primary. The function uses the replication connection
 * instead of a separate request connection (request/request.h). Request connections are not available to
 * replicas outside the cluster, or with a primary of an earlier release. */
static int receive_content(struct mirror_replica *f, const struct damaged_file *d, int fd)
{
        struct queued_change w = {.item = {.type = ITEM_FILE, .size = d->size}};
        const char *name = item_path_split(d->path, w.dir);
        const struct content_source *primary = &f->applier.source;
        uint8_t hash[MIRROR_HASH_SIZE];

        text_copy(w.name, sizeof(w.name), name);
        memcpy(w.item.hash, d->recorded, MIRROR_HASH_SIZE);
        int error = primary->request(primary->user, &w, 0);
        if (!error)
                error = primary->receive(primary->user, &w, fd);
        if (!error)
                error = content_hash(&f->scan, fd, d->size, hash);
        return error ? error : memcmp(hash, d->recorded, MIRROR_HASH_SIZE) == 0 ? 0 : -ESTALE;
}

static int restore_on_replica(struct mirror_replica *f, struct damaged_file *d)
{
        int fd = repair_create_replacement(&f->mirror->tree, d),
            error = fd < 0 ? fd : receive_content(f, d, fd);
        const char *failure = error == -ESTALE ? "the primary does not have an intact copy"
                              : error          ? strerror(-error)
                                               : repair_install_replacement(&f->applier, d, fd, NULL);

        record_repair_result(
                &f->mirror->tree, d, failure,
                "was restored from the primary; the replaced version is quarantined on this node");
        if (fd >= 0)
                close(fd);
        return error == -ENOTCONN ? error : 0;
}

static void compare_with_primary(struct mirror_replica *f)
{
        uint64_t ticket = repair_state.requested;

        if (ticket == repair_state.compared)
                return;
        if (f->comparison_ticket != ticket) {
                f->comparison_ticket = ticket;
                f->comparison_ms = 0;
                f->needs_full_listing = true;
                f->next_full_scan_ms = 0;
        }
        if (f->needs_full_listing)
                return;
        f->comparison_ms = f->comparison_ms ? f->comparison_ms : mirror_now_ms();
        if (f->applier.unfinished == 0 || mirror_now_ms() > f->comparison_ms + IN_FLIGHT_WAIT_MS) {
                repair_state.missing = f->applier.unfinished;
                repair_state.compared = ticket;
        }
}

int repair_on_replica(struct mirror_replica *f)
{
        compare_with_primary(f);
        const struct repair_batch *b = take_submitted_repairs(MIRROR_GOAL_REPLICA);
        struct damaged_file d;
        int error = 0;

        if (!b)
                return 0;
        for (size_t i = 0; i < b->count && !error; i++)
                if (damage_get(b->inode[i], &d))
                        error = restore_on_replica(f, &d);
        repair_state.done = true;
        return error;
}
