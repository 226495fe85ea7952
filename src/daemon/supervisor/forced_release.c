/* Enforces the lease in the supervisor. If the lease has expired and haven-core has not released the node's
 * resources, the supervisor kills haven-core and the groups' processes, and removes the virtual IPs. */
#include "daemon/supervisor/supervisor.h"

#include "base/duration.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/supervisor/cgroup.h"
#include "net/address/lease_gate/gate.h"
#include "net/address/remove.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Interval for retrying an address that could not be removed, and for checking on a release that haven-core
 * is still carrying out. */
#define LOOK_AGAIN span_s(1)
/* haven-core counts as hung if it has not woken up STANDSTILL after the time that it planned. Even a busy
 * machine delays a real-time process far less. A haven-core that has just started has no planned time yet,
 * and is allowed CORE_BEGINS, because it must read its files first. */
#define STANDSTILL  span_s(1)
#define CORE_BEGINS span_s(10)
/* How long the restart of haven-core waits for killed processes that do not exit, for example because they
 * are in uninterruptible sleep. */
#define CLEAR_PATIENCE span_s(1)
/* The most time that haven-core gets to freeze the groups after a pause of the machine. */
#define PAUSE_GRACE span_ms(100)

/* Removes the addresses that are being released from the kernel, and with `all` also those that are still
 * held. Adds the number of removed addresses to *removed. Returns the number that could not be removed. */
static unsigned addresses_remove(struct ledger *l, bool all, unsigned *removed)
{
        char text[IP_TEXT];
        struct removal removal = {0};
        unsigned left = 0;

        for (size_t i = ledger_addresses(l); i > 0; i--) {
                struct ledger_address *a = ledger_address(l, i - 1);
                if (all)
                        ledger_address_release_begin(a);
                if (ledger_state(&a->state) != LEDGER_RELEASING)
                        continue;
                int error = removal_do(&removal, &a->ip, a->prefix, a->ifindex);
                if (error) {
                        log_error("address %s: cannot remove it from its interface: %s; retrying in 1 s",
                                  ip_format(&a->ip, text), strerror(-error));
                        left++;
                        continue;
                }
                ledger_address_free(a);
                ++*removed;
        }
        removal_end(&removal);
        return left;
}

static unsigned addresses_left(struct ledger *l)
{
        unsigned n = 0;

        for (size_t i = 0; i < ledger_addresses(l); i++)
                n += ledger_state(&ledger_address(l, i)->state) != LEDGER_FREE;
        return n;
}

static unsigned groups_in(struct ledger *l, enum ledger_hold state)
{
        unsigned n = 0;

        for (size_t i = 0; i < GROUPS_MAX; i++)
                n += ledger_state(&l->group[i].state) == state;
        return n;
}

static bool cgroup_used(const struct supervisor *s)
{
        return s->ledger->cgroup_root[0] != '\0' && cgroup_populated(s->ledger->cgroup_root);
}

/* Returns whether a group is frozen or being released while the cgroup still has processes. */
static bool release_unfinished(const struct supervisor *s)
{
        return groups_in(s->ledger, LEDGER_RELEASING) + groups_in(s->ledger, LEDGER_FROZEN) > 0 &&
               cgroup_used(s);
}

bool release_wanted(const struct supervisor *s)
{
        return ledger_holds(s->ledger) || addresses_left(s->ledger) > 0 || release_unfinished(s);
}

/* Returns whether haven-core hangs. haven-core wakes for each heartbeat, and records its next wakeup time in
 * shared memory. It hangs if that time is STANDSTILL in the past, and the supervisor has also seen the same
 * value for that long. The second condition is needed because both processes may have been paused together,
 * for example with their virtual machine. */
static bool core_stands_still(struct supervisor *s, instant now)
{
        instant due = {atomic_load(&s->ledger->turn_due_us)};

        if (due.us == 0)
                return instant_reached(now, instant_add(s->core_started, CORE_BEGINS));
        if (due.us != s->turn_seen.us) {
                s->turn_seen = due;
                s->turn_since = now;
        }
        return instant_reached(now, instant_add(instant_max(due, s->turn_since), STANDSTILL));
}

/* Returns whether a release is unfinished and haven-core has exited or hangs. A release that is merely slow
 * is left to haven-core, which stops services cleanly and retries what fails. */
static bool release_abandoned(struct supervisor *s, instant now)
{
        return !s->clearing && release_unfinished(s) && (s->core == 0 || core_stands_still(s, now));
}

void release_everything(struct supervisor *s, const char *why)
{
        struct ledger *l = s->ledger;
        unsigned groups = GROUPS_MAX - groups_in(l, LEDGER_FREE), removed = 0;
        pid_t core = s->core;

        /* Kill haven-core first. If it resumed later, it could complete an action that it had begun before it
         * hung. */
        if (core)
                kill(core, SIGKILL);
        for (size_t i = 0; i < GROUPS_MAX; i++)
                ledger_group_release_begin(&l->group[i]);
        unsigned left = addresses_remove(l, true, &removed);
        int error = l->cgroup_root[0] != '\0' ? cgroup_kill(l->cgroup_root) : 0;
        s->clearing = true;
        s->clear_until = instant_add(instant_now(), CLEAR_PATIENCE);
        release_clear(s, instant_now());
        atomic_fetch_add(&l->released, 1);
        log_error("released by the supervisor: %s; havend stopped %u group%s by force: %u address%s "
                  "removed, %u remaining, processes killed%s%s",
                  why, groups, groups == 1 ? "" : "s", removed, removed == 1 ? "" : "es", left,
                  core ? ", including haven-core" : "", error ? " (some could not be killed)" : "");
        if (error)
                log_error(
                        "cgroup %s: cannot kill its processes: %s; services might still be running on this node, so stop them manually",
                        l->cgroup_root, strerror(-error));
}

static bool holds_data(struct ledger *l)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (l->group_data[i] && ledger_state(&l->group[i].state) == LEDGER_HELD)
                        return true;
        return false;
}

/* Returns when haven-core must have begun to release or freeze the groups. If the supervisor itself wakes up
 * late, the whole machine was probably paused, and haven-core has had no chance to act. The deadline is then
 * extended once, by no more than the supervisor's own delay (rule 40). */
static instant release_due(struct supervisor *s, instant lease_end, instant now)
{
        instant due = instant_add(lease_end, LEASE_OVERDUE);

        if (!instant_reached(now, due) || !s->core || !atomic_load(&s->ledger->core_freezes) ||
            holds_data(s->ledger))
                return due;
        if (s->excused_due.us != due.us) {
                s->excused_due = due;
                s->excused_until = instant_add(now, span_min(span_between(due, now), PAUSE_GRACE));
        }
        return s->excused_until;
}

void release_watch(struct supervisor *s, instant now)
{
        struct ledger *l = s->ledger;
        char why[128], late[DURATION_TEXT];
        bool held = ledger_holds(l);
        unsigned removed = 0;

        s->lease_due = INSTANT_NEVER;
        if (!release_wanted(s))
                return;
        instant lease_end = ledger_lease_end(l), due = release_due(s, lease_end, now);
        if (!instant_reached(now, due)) {
                s->lease_due = due;
                return;
        }
        if (held || release_abandoned(s, now)) {
                snprintf(why, sizeof(why),
                         "this node's permission to run groups expired %s ago and haven-core %s",
                         duration_readable(span_ms(span_to_ms(span_between(lease_end, now))), late),
                         held      ? "had not released its resources"
                         : s->core ? "hung while releasing its resources"
                                   : "exited while releasing its resources");
                release_everything(s, why);
        } else {
                addresses_remove(l, false, &removed);
                if (removed)
                        log_warning(
                                "address: havend removed %u virtual IPs from this node by force, because its haven-core process had not removed them in time",
                                removed);
        }
        if (addresses_left(l) > 0 || release_unfinished(s))
                s->lease_due = instant_add(now, LOOK_AGAIN);
}

void release_gate(struct supervisor *s)
{
        /* Keep the filter if an address may still be in the kernel, because the filter must go on blocking
         * it. That is the case if one of this havend's addresses has not been removed. It is also the case if
         * this havend never finished starting, because an earlier havend may have left addresses behind. */
        if (!s->ready_once || addresses_left(s->ledger) > 0)
                return;
        int error = gate_sweep(text_id(s->options.run_dir));
        if (error)
                log_warning(
                        "cannot remove haven's eBPF packet filter (which blocks virtual IPs if haven hangs) from at least one interface: %s",
                        strerror(-error));
}

static bool is_core_or_guard(int pid)
{
        char path[32], name[32] = "";

        snprintf(path, sizeof(path), "/proc/%d/comm", pid);
        return file_read(path, name, sizeof(name) - 1) > 0 &&
               (strcmp(name, "haven-core\n") == 0 || strcmp(name, "haven-guard\n") == 0);
}

/* Kills the supervisor's children, except database servers, and returns their number.
 *
 * As process 1 of a container, the supervisor inherits every orphan, including those of unrelated programs.
 * It then kills only haven-core and the haven-guard processes, whose commands end with them. These must be
 * killed here, because such a container often has no cgroup through which they could be killed. */
static unsigned children_kill(const struct supervisor *s)
{
        char path[64];
        unsigned alive = 0;
        int pid;

        snprintf(path, sizeof(path), "/proc/self/task/%d/children", (int)getpid());
        FILE *children = fopen(path, "re");
        if (!children)
                return 0;
        while (fscanf(children, "%d", &pid) == 1) {
                if ((getpid() == 1 && !is_core_or_guard(pid)) || cgroup_lives_on(s->ledger->cgroup_root, pid))
                        continue;
                kill(pid, SIGKILL);
                alive++;
        }
        fclose(children);
        return alive;
}

void release_clear(struct supervisor *s, instant now)
{
        unsigned alive = children_kill(s);

        if ((alive == 0 && !cgroup_used(s)) || instant_reached(now, s->clear_until))
                s->clearing = false;
}
