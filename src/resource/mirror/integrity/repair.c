/* Decides how each damaged file is repaired, and passes the repairs to the role's thread in batches (M27). */
#include "resource/mirror/integrity/repair.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BATCH         64
#define BATCH_BYTES   (64 << 20)
#define POLL_US       20000
#define TAKEN_WITHIN  30000  /* ms that a batch waits for the role's thread */
#define PUBLISH_EVERY 300000 /* minimum ms between two automatic repairs that need a new timeline */
#define IN_FLIGHT     5000   /* ms that a comparison waits for files that are being transferred */

enum action { ACTION_NONE, ACTION_RESTORE, ACTION_PUBLISH };

struct batch {
        enum mirror_goal role;
        enum action action;
        size_t count;
        uint64_t bytes;
        uint64_t *inode;
};

static struct {
        pthread_mutex_t submitter; /* ensures that only one thread repairs at a time */
        _Atomic int64_t publish_at;
        _Atomic(struct batch *) batch; /* the submitted batch, until the role's thread takes it */
        atomic_bool done;
        /* the ticket of the last requested and of the last completed comparison, and the number of entries
         * that the latter could not bring up to date */
        _Atomic uint64_t requested, compared, missing;
} shared = {.submitter = PTHREAD_MUTEX_INITIALIZER};

/* --- Submitting repairs --- */

static enum action choose_action(const struct damage *d, enum mirror_goal role, bool requested,
                                 const char **ret_why)
{
        *ret_why = NULL;
        if (role == MIRROR_LEAD && d->kind == DAMAGE_AMBIGUOUS)
                *ret_why = "haven cannot tell which version is right";
        else if (role == MIRROR_FOLLOW && d->kind == DAMAGE_UNRECORDED && !requested)
                *ret_why = "this replica might have the right version";
        if (*ret_why || (!requested && !d->automatic))
                return ACTION_NONE;
        return role == MIRROR_LEAD && d->kind == DAMAGE_UNRECORDED ? ACTION_PUBLISH : ACTION_RESTORE;
}

static bool withdraw(struct batch *b)
{
        return atomic_compare_exchange_strong(&shared.batch, &b, NULL);
}

/* Submits the batch and waits until it is done. Returns false if the role's thread did not take it. */
static bool submit(struct checker *c, struct batch *b)
{
        int64_t deadline = mirror_now_ms() + TAKEN_WITHIN;
        bool taken = true;

        shared.done = b->count == 0;
        if (b->count > 0)
                shared.batch = b;
        while (taken && !shared.done) {
                if ((!checker_continues(c, 0) || mirror_now_ms() > deadline) && withdraw(b))
                        taken = false;
                usleep(POLL_US);
        }
        for (size_t i = 0; i < b->count; i++) {
                if (!taken && !c->stopped)
                        damage_set_failure(b->inode[i],
                                           "replication is interrupted or busy; repeat the repair later");
                repair_drop_replacement(&c->tree, b->inode[i]);
        }
        b->count = b->bytes = 0;
        return taken;
}

/* Submits the damaged files below `path` that need the action `b->action`. Files to be restored are submitted
 * in several batches. Files to be republished form a single batch, because each such batch begins a new
 * timeline, which is expensive. */
static void run_action(struct checker *c, struct batch *b, const struct request_node *node, const char *path,
                       bool requested)
{
        char why[DAMAGE_REASON];
        struct damage d = {0};

        while (b->count < DAMAGE_MAX && checker_continues(c, 0) && damage_next(d.inode, &d)) {
                const char *obstacle;
                enum action action = choose_action(&d, b->role, requested, &obstacle);

                if (!request_path_is_below(d.path, path))
                        continue;
                if (obstacle)
                        damage_set_failure(d.inode, obstacle);
                if (action != b->action)
                        continue;
                if (b->role == MIRROR_LEAD && action == ACTION_RESTORE &&
                    !repair_fetch(c, node->want.peers, &d, why)) {
                        damage_set_failure(d.inode, why);
                        continue;
                }
                b->inode[b->count++] = d.inode;
                b->bytes += d.size;
                if (action == ACTION_RESTORE && (b->count == BATCH || b->bytes > BATCH_BYTES) &&
                    !submit(c, b))
                        return;
        }
        (void)submit(c, b);
}

void repair_files(struct checker *c, const char *path, bool requested)
{
        struct request_node node;

        while (pthread_mutex_trylock(&shared.submitter) != 0) {
                if (!checker_continues(c, 0))
                        return;
                usleep(POLL_US);
        }
        request_get_node(&node);
        struct batch b = {
                .role = node.role, .action = ACTION_RESTORE, .inode = calloc(DAMAGE_MAX, sizeof(*b.inode))};
        if (b.inode && b.role != MIRROR_REST) {
                run_action(c, &b, &node, path, requested);
                b.action = ACTION_PUBLISH;
                if (requested || mirror_now_ms() >= shared.publish_at)
                        run_action(c, &b, &node, path, requested);
        }
        free(b.inode);
        pthread_mutex_unlock(&shared.submitter);
}

uint64_t repair_request_comparison(void)
{
        return ++shared.requested;
}

bool repair_has_compared(uint64_t ticket, uint64_t *ret_missing)
{
        bool compared = shared.compared >= ticket;

        *ret_missing = shared.missing;
        return compared;
}

/* --- In the role's thread --- */

/* Takes the submitted batch, if any. A batch that was prepared for another role is marked as done without any
 * work. */
static const struct batch *take_batch(enum mirror_goal role)
{
        const struct batch *b = atomic_exchange(&shared.batch, NULL);

        if (!b || b->role == role)
                return b;
        shared.done = true;
        return NULL;
}

static void conclude(const struct tree *t, struct damage *d, const char *failure, const char *success)
{
        if (failure) {
                damage_set_failure(d->inode, failure);
                return;
        }
        damage_remove(d->inode);
        log_warning("%s/%s %s", t->path, text_clean(d->path), success);
}

static void restore_on_primary(struct lead *l, const struct batch *b)
{
        struct mirror *m = l->m;
        struct copy c = {.tree = &m->tree,
                         .manifest = m->manifest,
                         .hash = m->hash,
                         .number = (uint64_t)mirror_now_ms() << 20};
        struct damage d;

        for (size_t i = 0; i < b->count; i++) {
                if (!damage_get(b->inode[i], &d))
                        continue;
                int fd = repair_open_replacement(&m->tree, &d);
                conclude(&m->tree, &d, fd < 0 ? strerror(-fd) : repair_place(&c, &d, fd, &l->look.again),
                         "was restored from a replica; the damaged version is quarantined on this node");
                if (fd >= 0)
                        close(fd);
        }
        marks_clear(&c.touched);
        l->kept_aside += c.kept_aside;
}

/* Republishes the batch's files in a new timeline, because replicas learn which versions to keep only when a
 * timeline begins (M9). */
static void publish(struct lead *l, const struct batch *b)
{
        struct mirror *m = l->m;
        struct damage d;

        serve_end(
                m->serve,
                "is restarting replication to correct its manifest (file index); this replica reconnects automatically");
        l->begun = false;
        shared.publish_at = mirror_now_ms() + PUBLISH_EVERY;
        manifest_begin(m->manifest);
        for (size_t i = 0; i < b->count; i++)
                if (damage_get(b->inode[i], &d))
                        repair_republish(&l->look, &d);
        int error = manifest_commit(m->manifest);
        for (size_t i = 0; i < b->count; i++)
                if (damage_get(b->inode[i], &d))
                        conclude(
                                &m->tree, &d, error ? strerror(-error) : NULL,
                                "differs between the nodes and is being sent to the replicas again; each replica keeps its old version in quarantine, which 'haven files' lists");
}

void repair_on_primary(struct lead *l)
{
        uint64_t ticket = shared.requested;

        if (ticket != shared.compared && tree_is_there(&l->m->tree)) {
                (void)lead_look_whole(l);
                shared.missing = 0;
                shared.compared = ticket;
        }
        const struct batch *b = take_batch(MIRROR_LEAD);
        if (!b)
                return;
        if (b->action == ACTION_PUBLISH)
                publish(l, b);
        else
                restore_on_primary(l, b);
        shared.done = true;
}

/* Fetches the recorded content from the primary. This uses the replication connection, because receivers and
 * primaries of earlier releases support no requests (request/request.h). */
static int receive_content(struct follow *f, const struct damage *d, int fd)
{
        struct wanted w = {.is = {.kind = ITEM_FILE, .size = d->size}};
        const char *name = item_split(d->path, w.dir);
        const struct copy_owner *primary = &f->copy.owner;
        uint8_t hash[MIRROR_HASH];

        text_copy(w.name, sizeof(w.name), name);
        memcpy(w.is.hash, d->recorded, MIRROR_HASH);
        int error = primary->ask(primary->user, &w, 0);
        if (!error)
                error = primary->receive(primary->user, &w, fd);
        if (!error)
                error = content_hash(&f->look, fd, d->size, hash);
        return error ? error : memcmp(hash, d->recorded, MIRROR_HASH) == 0 ? 0 : -ESTALE;
}

static int restore_on_replica(struct follow *f, struct damage *d)
{
        int fd = repair_create_replacement(&f->m->tree, d), error = fd < 0 ? fd : receive_content(f, d, fd);
        const char *failure = error == -ESTALE ? "the primary does not have an intact copy"
                              : error          ? strerror(-error)
                                               : repair_place(&f->copy, d, fd, NULL);

        conclude(&f->m->tree, d, failure,
                 "was restored from the primary; the replaced version is quarantined on this node");
        if (fd >= 0)
                close(fd);
        return error == -ENOTCONN ? error : 0;
}

static void compare_with_primary(struct follow *f)
{
        uint64_t ticket = shared.requested;

        if (ticket == shared.compared)
                return;
        if (f->comparison != ticket) {
                f->comparison = ticket;
                f->comparison_ms = 0;
                f->all = true;
                f->look_at = 0;
        }
        if (f->all)
                return;
        f->comparison_ms = f->comparison_ms ? f->comparison_ms : mirror_now_ms();
        if (f->copy.unfinished == 0 || mirror_now_ms() > f->comparison_ms + IN_FLIGHT) {
                shared.missing = f->copy.unfinished;
                shared.compared = ticket;
        }
}

int repair_on_replica(struct follow *f)
{
        compare_with_primary(f);
        const struct batch *b = take_batch(MIRROR_FOLLOW);
        struct damage d;
        int error = 0;

        if (!b)
                return 0;
        for (size_t i = 0; i < b->count && !error; i++)
                if (damage_get(b->inode[i], &d))
                        error = restore_on_replica(f, &d);
        shared.done = true;
        return error;
}
