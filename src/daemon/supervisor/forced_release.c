/* Enforces the lease in the supervisor. If the lease has expired and haven-core has not released the node's
 * resources, the supervisor kills haven-core and the groups' processes, and removes the virtual IPs. */
#include "daemon/supervisor/supervisor.h"

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "daemon/supervisor/cgroup.h"
#include "net/address/lease_gate/gate.h"
#include "net/address/orphans.h"
#include "net/address/remove.h"
#include "state/paths.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Interval for retrying the removal of a virtual IP, and for checking whether haven-core has finished
 * stopping the groups after the lease expired. */
#define RECHECK_INTERVAL span_s(1)
/* haven-core counts as hung if it has not woken up CORE_HANG_TIMEOUT after its planned wakeup time. Even a
 * busy machine delays a real-time process far less. A haven-core that has just started has no planned time
 * yet, and is allowed CORE_STARTUP_TIMEOUT, because it must read its files first. */
#define CORE_HANG_TIMEOUT    span_s(1)
#define CORE_STARTUP_TIMEOUT span_s(10)
/* How long the restart of haven-core waits for killed processes that do not exit, for example because they
 * are in uninterruptible sleep. */
#define KILL_WAIT_TIMEOUT span_s(1)
/* Maximum extra time that haven-core gets to freeze the groups if the lease expired while the whole machine
 * was paused. */
#define GRACE_AFTER_MACHINE_PAUSE span_ms(100)
/* If the supervisor finds an expired lease only this late, the machine has been paused. */
#define MACHINE_PAUSE_MIN span_ms(500)

/* Removes from the kernel the virtual IPs that shared memory marks as being released. If `all` is true, also
 * removes those that are still marked as held. Adds the number of removed addresses to *removed. Returns the
 * number that could not be removed. */
static unsigned remove_addresses(struct shared_state *shared, bool all, unsigned *removed)
{
        char text[IP_TEXT_SIZE];
        struct vip_remover removal = {0};
        unsigned left = 0;

        for (size_t i = SHARED_ADDRESS_CAPACITY; i > 0; i--) {
                struct shared_address *a = shared_address_at(shared, i - 1);
                if (all)
                        shared_address_begin_release(a);
                if (shared_entry_get_state(&a->state) != SHARED_ENTRY_RELEASING)
                        continue;
                int error = vip_remover_remove(&removal, &a->ip, a->prefix, a->ifindex);
                if (error) {
                        log_error("address %s: cannot remove it from its interface: %s; retrying in 1 s",
                                  ip_format(&a->ip, text), strerror(-error));
                        left++;
                        continue;
                }
                shared_address_mark_free(a);
                ++*removed;
        }
        vip_remover_close(&removal);
        return left;
}

static unsigned count_remaining_addresses(struct shared_state *shared)
{
        unsigned n = 0;

        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++)
                n += shared_entry_get_state(&shared_address_at(shared, i)->state) != SHARED_ENTRY_FREE;
        return n;
}

static unsigned count_groups_in_state(struct shared_state *shared, enum shared_entry_state state)
{
        unsigned n = 0;

        for (size_t i = 0; i < GROUPS_MAX; i++)
                n += shared_entry_get_state(&shared->group[i].state) == state;
        return n;
}

static bool has_cgroup_processes(const struct supervisor *s)
{
        return s->shared->cgroup_root[0] != '\0' && liveness_cgroup_is_populated(s->shared->cgroup_root);
}

/* Returns whether a group is frozen or being stopped, and the supervisor's cgroup still has processes. */
static bool is_group_release_unfinished(const struct supervisor *s)
{
        return count_groups_in_state(s->shared, SHARED_ENTRY_RELEASING) +
                               count_groups_in_state(s->shared, SHARED_ENTRY_FROZEN) >
                       0 &&
               has_cgroup_processes(s);
}

bool supervisor_has_active_resources(const struct supervisor *s)
{
        return shared_state_has_held_entry(s->shared) || count_remaining_addresses(s->shared) > 0 ||
               is_group_release_unfinished(s);
}

/* Returns whether haven-core hangs. haven-core wakes for each heartbeat, and records its next wakeup time in
 * shared memory. It hangs if that time is CORE_HANG_TIMEOUT in the past, and the supervisor has also seen the
 * same value for that long. The second condition is needed because both processes may have been paused
 * together, for example with their virtual machine. */
static bool is_core_hung(struct supervisor *s, instant now)
{
        instant due = {atomic_load(&s->shared->next_wakeup_us)};

        if (due.us == 0)
                return instant_reached(now, instant_add(s->core_started, CORE_STARTUP_TIMEOUT));
        if (due.us != s->wakeup_seen.us) {
                s->wakeup_seen = due;
                s->wakeup_seen_at = now;
        }
        return instant_reached(now, instant_add(instant_max(due, s->wakeup_seen_at), CORE_HANG_TIMEOUT));
}

/* Returns whether haven-core has exited or hangs while groups are still being stopped or are frozen. A stop
 * that is merely slow is left to haven-core, which stops services cleanly and retries what fails. */
static bool has_core_failed_during_release(struct supervisor *s, instant now)
{
        return !s->killing && is_group_release_unfinished(s) && (s->core == 0 || is_core_hung(s, now));
}

void supervisor_force_release(struct supervisor *s, const char *why)
{
        struct shared_state *shared = s->shared;
        unsigned groups = GROUPS_MAX - count_groups_in_state(shared, SHARED_ENTRY_FREE), removed = 0;
        pid_t core = s->core;

        /* Kill haven-core first. If it resumed later, it could complete an action that it had begun before it
         * hung. */
        if (core)
                kill(core, SIGKILL);
        for (size_t i = 0; i < GROUPS_MAX; i++)
                shared_group_begin_release(&shared->group[i]);
        unsigned left = remove_addresses(shared, true, &removed);
        int error = shared->cgroup_root[0] != '\0' ? cgroup_kill(shared->cgroup_root) : 0;
        s->killing = true;
        s->kill_deadline = instant_add(instant_now(), KILL_WAIT_TIMEOUT);
        supervisor_kill_leftover_processes(s, instant_now());
        atomic_fetch_add(&shared->forced_releases, 1);
        vip_remove_orphaned_routes(); /* Last, because it is slow with a large routing table. */
        log_error("released by the supervisor: %s; havend stopped %u group%s by force: %u address%s "
                  "removed, %u remaining, processes killed%s%s",
                  why, groups, groups == 1 ? "" : "s", removed, removed == 1 ? "" : "es", left,
                  core ? ", including haven-core" : "", error ? " (some could not be killed)" : "");
        if (error)
                log_error(
                        "cgroup %s: cannot kill its processes: %s; services might still be running on this node, so stop them manually",
                        shared->cgroup_root, strerror(-error));
}

static bool holds_exclusive_data(struct shared_state *shared)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (shared->exclusive_data[i] &&
                    shared_entry_get_state(&shared->group[i].state) == SHARED_ENTRY_HELD)
                        return true;
        return false;
}

/* Returns when haven-core must have begun to release or freeze the groups. If the supervisor itself wakes up
 * late, the whole machine was probably paused, and haven-core has had no chance to act. The deadline is then
 * extended once, by no more than the supervisor's own delay (safety rule 40). */
static instant get_release_deadline(struct supervisor *s, instant lease_end, instant now)
{
        instant due = instant_add(lease_end, FORCED_RELEASE_DELAY);

        if (!instant_reached(now, due) || !s->core || !atomic_load(&s->shared->core_freezes) ||
            holds_exclusive_data(s->shared))
                return due;
        if (s->extended_from.us != due.us) {
                s->extended_from = due;
                s->extended_until =
                        instant_add(now, span_min(span_between(due, now), GRACE_AFTER_MACHINE_PAUSE));
        }
        return s->extended_until;
}

/* The killed haven-core could not record this pause. See daemon/core/saved_pauses.h. */
static void save_pause(const struct supervisor *s, instant end, span length)
{
        FILE *file = fopen(PATH_FORMAT("%s/%s", s->options.run_dir, PATH_PAUSES), "ae");

        if (!file)
                return;
        fprintf(file, "%" PRId64 " %" PRId64 "\n", end.us, length.us);
        fclose(file);
}

void supervisor_enforce_lease(struct supervisor *s, instant now)
{
        struct shared_state *shared = s->shared;
        char why[128], late[DURATION_TEXT_SIZE];
        bool held = shared_state_has_held_entry(shared);
        unsigned removed = 0;

        s->lease_due = INSTANT_NEVER;
        if (!supervisor_has_active_resources(s))
                return;
        instant lease_end = shared_state_lease_end(shared), due = get_release_deadline(s, lease_end, now);
        if (!instant_reached(now, due)) {
                s->lease_due = due;
                return;
        }
        if (held || has_core_failed_during_release(s, now)) {
                snprintf(why, sizeof(why),
                         "this node's permission to run groups expired %s ago and haven-core %s",
                         duration_format(span_ms(span_to_ms(span_between(lease_end, now))), late),
                         held      ? "had not released its resources"
                         : s->core ? "hung while releasing its resources"
                                   : "exited while releasing its resources");
                supervisor_force_release(s, why);
                if (held && span_between(lease_end, now).us >= MACHINE_PAUSE_MIN.us)
                        save_pause(s, now, span_between(lease_end, now));
        } else {
                remove_addresses(shared, false, &removed);
                if (removed) {
                        vip_remove_orphaned_routes();
                        log_warning(
                                "address: havend removed %u virtual IPs from this node by force, because its haven-core process had not removed them in time",
                                removed);
                }
        }
        if (count_remaining_addresses(shared) > 0 || is_group_release_unfinished(s))
                s->lease_due = instant_add(now, RECHECK_INTERVAL);
}

void supervisor_remove_lease_gate(struct supervisor *s)
{
        /* Keep the eBPF lease filter if a virtual IP may still be in the kernel, because the filter must go
         * on blocking it. That is the case if one of this havend's addresses has not been removed. It is also
         * the case if this havend never finished starting, because an earlier havend may have left addresses
         * behind. */
        if (!s->startup_complete || count_remaining_addresses(s->shared) > 0)
                return;
        int error = lease_gate_detach_all(text_hash(s->options.run_dir));
        if (error)
                log_warning("cannot remove haven's eBPF lease filter from at least one interface: %s",
                            strerror(-error));
}

static bool is_core_or_guard(int pid)
{
        char name[32];

        return proc_read_name(pid, name, sizeof(name)) && TEXT_IS_ONE_OF(name, "haven-core", "haven-guard");
}

/* Kills the supervisor's children, except database servers, and returns their number.
 *
 * As process 1 of a container, the supervisor inherits every orphan, including those of unrelated programs.
 * It then kills only haven-core and the haven-guard processes, whose commands end with them. These must be
 * killed here, because such a container often has no cgroup through which they could be killed. */
static unsigned kill_children(const struct supervisor *s)
{
        auto_free pid_t *children = proc_read_children(getpid());
        unsigned alive = 0;

        for (const pid_t *child = children; child && *child; child++) {
                if ((getpid() == 1 && !is_core_or_guard(*child)) ||
                    cgroup_is_database_process(s->shared->cgroup_root, *child))
                        continue;
                kill(*child, SIGKILL);
                alive++;
        }
        return alive;
}

void supervisor_kill_leftover_processes(struct supervisor *s, instant now)
{
        unsigned alive = kill_children(s);

        if ((alive == 0 && !has_cgroup_processes(s)) || instant_reached(now, s->kill_deadline))
                s->killing = false;
}
