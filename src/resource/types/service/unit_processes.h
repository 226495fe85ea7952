/* Observes the processes of a systemd unit through its cgroup. systemd's state does not reveal them: the unit of an
 * init script stays active after its daemon has died, and can be inactive while the daemon runs. */
#pragma once

#include "base/instant.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/hang/diagnosis.h"

struct service_resource;
struct systemd_unit_state;

struct unit_processes {
        /* The last known cgroup as in /proc/PID/cgroup, and its directory; or "". */
        char control_group[CONTROL_GROUP_SIZE], cgroup[CGROUP_PATH_SIZE];
        bool exist; /* At the last query of the unit's state. */
        struct resource_cgroup_waiter *waiter;
        uint64_t active_since; /* Identifies the run of the unit to which the next two times belong. */
        instant seen_at;       /* When the active unit was first seen with processes, or 0. */
        instant gone_at;       /* When it was then first seen without them, or 0. */
        /* The active unit of an init script has had no process. `su` might have moved a daemon to a login session. */
        bool is_unseen;
        bool has_passed_status;    /* The script's action `status` has succeeded in this run of the unit. */
        bool has_incomplete_start; /* systemd does not run the script's action `stop` after such a start. */
        struct action *script_action;
        instant spared_at;    /* When a restart last spared the leftovers, or 0. */
        instant terminate_at; /* When the leftovers of this stop get SIGTERM; 0 before any were seen. */
};

/* Examines the cgroup after each query of the unit's state. Its last process causes another query when it exits. */
void unit_processes_update(struct service_resource *s, const struct systemd_unit_state *state);
/* Reports the failure of a started resource whose daemon has vanished, possibly later. */
void unit_processes_check_daemon(struct service_resource *s);
/* Ends the processes that remain after systemd has stopped the unit, or spares them in a restart. Called after each query until they are gone. */
void unit_processes_stop_leftovers(struct service_resource *s);
/* Undoes an incomplete start of an init script. Returns false if the stopped unit needs no more of that. */
bool unit_processes_undo_start(struct service_resource *s);
/* Cancels all waits, at the beginning of an operation and before the resource is freed. */
void unit_processes_cancel(struct unit_processes *p);
