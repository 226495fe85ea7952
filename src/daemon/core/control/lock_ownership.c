/* Tracks the cluster locks that this node holds. Grants, adopts and releases them as the cluster state
 * machine requests, and revokes a lock that its holder does not release in time. locks.c handles the
 * connections to the programs. */
#include "api/library/run_commands.h"
#include "base/duration.h"
#include "base/text.h"
#include "daemon/core/control/locks_internal.h"
#include "daemon/core/control/run_cgroup.h"
#include "daemon/core/group/killed_jobs.h"
#include "resource/engine/exec/cgroup.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define POLL_INTERVAL_MS         10
#define HOLDER_RECONNECT_TIMEOUT span_s(5)  /* time for a holder to reconnect after a restart of haven-core */
#define LOG_INTERVAL_MIN         span_s(60) /* minimum interval between journal entries for one lock */

static struct shared_group *get_lock_shared_memory_entry(struct lock_server *l, uint32_t id)
{
        return shared_group_find_or_add(l->core->inherited.shared, id);
}

struct local_lock *core_locks_find_held(struct lock_server *l, uint32_t id)
{
        for (size_t i = 0; i < ARRAY_SIZE(l->held); i++)
                if (l->held[i].id == id)
                        return &l->held[i];
        return nullptr;
}

bool core_lock_is_revoked(const struct core *core, uint32_t id)
{
        const struct local_lock *lock = core_locks_find_held(core->locks, id);

        return lock && lock->revoked;
}

/* --- Events --- */

static void log_lock_acquired(struct lock_server *l, struct local_lock *lock)
{
        instant now = instant_now();
        size_t oldest = 0;
        char text[160];

        for (size_t i = 0; i < ARRAY_SIZE(l->last_logged); i++) {
                if (l->last_logged[i].id == lock->id) {
                        oldest = i;
                        break;
                }
                if (instant_before(l->last_logged[i].at, l->last_logged[oldest].at))
                        oldest = i;
        }
        lock->logged = l->last_logged[oldest].id != lock->id ||
                       instant_reached(now, instant_add(l->last_logged[oldest].at, LOG_INTERVAL_MIN));
        if (!lock->logged)
                return;
        l->last_logged[oldest].id = lock->id;
        l->last_logged[oldest].at = now;
        snprintf(text, sizeof(text), "acquired on this node by %s", lock->client->description);
        core_log_event(l->core, "lock", CODE_LOCK_ACQUIRED, lock->name + 1, 0, text);
}

static void log_lock_released(struct lock_server *l, const struct local_lock *lock)
{
        char text[160], span_text[SPAN_TEXT_SIZE];
        span length = span_between(lock->acquired_at, instant_now());

        if (!lock->logged && !lock->revoked)
                return;
        snprintf(text, sizeof(text), "%s after %s", lock->revoked ? "revoked" : "released",
                 duration_format(length, span_text));
        core_log_event(l->core, "lock", lock->revoked ? CODE_LOCK_REVOKED : CODE_LOCK_RELEASED,
                       lock->name + 1, 0, text);
}

void core_locks_post_event(struct lock_server *l, const struct local_lock *lock, enum cluster_event_type kind)
{
        core_dispatch_event(l->core,
                            &(struct cluster_event){.type = kind, .lock = lock->id, .epoch = lock->epoch});
}

/* --- Releasing locks --- */

/* Revokes the lock, because the program that holds it has not released it in time or may have exited. If the
 * program is in haven's cgroup, the caller then kills it. Any other program learns of the revocation from the
 * status file, but may keep using the lock until the lease expiry that it last read there. The lock therefore
 * stays unavailable until that time (`free_at`). */
static void revoke_lock(struct lock_server *l, struct local_lock *lock)
{
        struct lock_client *c = lock->client;

        lock->revoked = true;
        lock->free_at = shared_state_lease_end(l->core->inherited.shared);
        core_status_file_write(l->core);
        lock->client = nullptr;
        if (c)
                core_locks_reject_client(c, API_ERROR_LOCK_LOST, "the lock was revoked");
}

/* Advances the release of a lock: revokes the lock if its holder is overdue, and kills the processes that
 * remain in the lock's cgroup. Returns true when no program can be using the lock any more. */
static bool try_release_lock(struct lock_server *l, struct local_lock *lock)
{
        instant now = instant_now();
        char path[CGROUP_PATH_SIZE];

        if (!lock->revoked && (lock->client || lock->awaiting_reconnect) &&
            (instant_reached(now, lock->deadline) ||
             instant_reached(now, shared_state_lease_end(l->core->inherited.shared))))
                revoke_lock(l, lock);
        if (!lock->revoked && lock->client)
                return false;
        run_commands_cgroup_path(l->core->inherited.shared->cgroup_root, lock->name, path);
        if (liveness_cgroup_is_populated(path)) {
                if (!lock->killed)
                        core_log_remaining_jobs(l->core, lock->name, path);
                lock->killed = true;
                resource_cgroup_kill(path);
                return false;
        }
        run_cgroup_remove(l->core->inherited.shared->cgroup_root, lock->name);
        return !lock->revoked || instant_reached(now, lock->free_at);
}

static void on_poll_timer(uv_timer_t *timer)
{
        struct lock_server *l = timer->data;
        bool more = false;

        for (size_t i = 0; i < ARRAY_SIZE(l->held); i++) {
                struct local_lock *lock = &l->held[i];
                if (lock->id && lock->stopping && try_release_lock(l, lock)) {
                        struct local_lock over = *lock;
                        log_lock_released(l, lock);
                        *lock = (struct local_lock){0};
                        shared_group_mark_free(get_lock_shared_memory_entry(l, over.id));
                        core_locks_post_event(l, &over, CLUSTER_EV_STOPPED);
                } else if (lock->id && lock->awaiting_reconnect && !lock->stopping &&
                           instant_reached(instant_now(), lock->deadline)) {
                        lock->deadline = INSTANT_NEVER;
                        core_locks_post_event(l, lock, CLUSTER_EV_EPOCH_ENDED);
                }
        }
        for (size_t i = 0; i < ARRAY_SIZE(l->held); i++)
                more |= l->held[i].id && (l->held[i].stopping || l->held[i].awaiting_reconnect);
        if (!more)
                uv_timer_stop(timer);
}

/* Schedules on_poll_timer() instead of calling it directly. That function sends events to the cluster state
 * machine, whose actions can call this function again, so a direct call could recurse. */
static void start_poll_timer(struct lock_server *l)
{
        uv_timer_start(&l->timer, on_poll_timer, 0, POLL_INTERVAL_MS);
}

/* --- Actions of the state machine --- */

/* Initializes the lock's entry in the table of held locks, replacing any earlier one. */
static struct local_lock *init_lock_entry(struct lock_server *l, const struct cluster_action *a)
{
        struct local_lock *lock = core_locks_find_held(l, a->lock);

        if (!lock)
                lock = core_locks_find_held(l, 0);
        if (!lock)
                abort(); /* Cannot happen, because `l->held` has room for every possible lock. */
        *lock = (struct local_lock){
                .id = a->lock, .epoch = a->epoch, .acquired_at = instant_now(), .deadline = INSTANT_NEVER};
        text_copy(lock->name, sizeof(lock->name),
                  cluster_get_shared_state(l->core->cluster)->ownership[a->group].lock);
        return lock;
}

static void grant_lock(struct lock_server *l, const struct cluster_action *a)
{
        struct shared_state *shared = l->core->inherited.shared;
        struct shared_group *g = get_lock_shared_memory_entry(l, a->lock);
        struct local_lock *lock = init_lock_entry(l, a);

        for (lock->client = l->first; lock->client && strcmp(lock->client->name, lock->name) != 0;)
                lock->client = lock->client->next;
        shared->exclusive_data[g - shared->group] = 0;
        if (!lock->client || !shared_group_mark_held(shared, g, a->epoch)) {
                lock->client = nullptr; /* The client has gone, or the lock cannot be held in this epoch. */
                core_locks_post_event(l, lock, CLUSTER_EV_EPOCH_ENDED);
                return;
        }
        core_locks_send_granted(lock->client, a->epoch);
        log_lock_acquired(l, lock);
        core_locks_post_event(l, lock, CLUSTER_EV_STARTED);
}

static void adopt_lock(struct lock_server *l, const struct cluster_action *a)
{
        struct local_lock *lock = init_lock_entry(l, a);

        lock->awaiting_reconnect = true;
        lock->deadline = instant_add(instant_now(), HOLDER_RECONNECT_TIMEOUT);
        core_locks_post_event(l, lock, CLUSTER_EV_STARTED);
        start_poll_timer(l);
}

static void begin_lock_release(struct lock_server *l, const struct cluster_action *a)
{
        struct local_lock *lock = core_locks_find_held(l, a->lock);

        /* The previous haven-core began to release this lock. The program that held the lock may still be
         * running. */
        if (!lock) {
                lock = init_lock_entry(l, a);
                lock->awaiting_reconnect = true;
        }
        if (lock->stopping)
                return;
        lock->stopping = true;
        lock->deadline = instant_now();
        if (lock->client) {
                lock->deadline = instant_add(lock->deadline, span_add(lock->client->grace, span_s(1)));
                core_locks_send_state(lock->client, "leaving", "node", nullptr);
        }
        start_poll_timer(l);
}

void core_locks_execute_action(struct core *core, const struct cluster_action *a)
{
        switch (a->type) {
        case ACTION_WARM: /* A lock has no part that could be started in advance. */
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_WARMED,
                                                                  .lock = a->lock,
                                                                  .epoch = a->epoch});
                break;
        case ACTION_START: grant_lock(core->locks, a); break;
        case ACTION_ADOPT: adopt_lock(core->locks, a); break;
        case ACTION_STOP: begin_lock_release(core->locks, a); break;
        case ACTION_ANNOUNCE_ADDRESSES:
        case ACTION_PROBE_ADDRESSES:
        case ACTION_CANCEL_PROBE:
        case ACTION_MIGRATE_PREPARE:
        case ACTION_MIGRATE_TO:
        case ACTION_MIGRATE_ABORT:
        case ACTION_MIGRATE_FROM:
        case ACTION_FREEZE:
        case ACTION_MARK_STOP_PENDING:
        case ACTION_FENCE: break;
        }
}
