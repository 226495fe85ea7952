/* Sets up optional protections such as memory locking and real-time priority, and records which of them are
 * unavailable. havend can run without them.
 *
 * The supervisor logs its record once at startup. haven-core keeps its own record for `haven status`. */
#pragma once

#include <sys/types.h>

enum protection {
        PROTECTION_MEMORY_LOCK,
        PROTECTION_REALTIME,
        PROTECTION_OOM,
        PROTECTION_CGROUP,
        PROTECTION_PID_NAMESPACE,
        PROTECTION_BOUNDING_SET,
        /* The remaining entries are privileges without which some configurations cannot run, such as those
         * with virtual IPs. */
        PROTECTION_NETWORK_ADMIN,
        PROTECTION_USER_SWITCH,
        PROTECTION_SIGNALS,
        PROTECTION_COUNT,
};

#define PROTECTION_TEXT_SIZE 400

struct protections {
        /* For each protection, a message with the consequence, the cause and the remedy. The message is empty
         * if the protection is available. */
        char unavailable[PROTECTION_COUNT][PROTECTION_TEXT_SIZE];
};

/* Returns the stable identifier that the status JSON uses for the protection. */
const char *protection_name(enum protection which);

/* Locks this process's memory so that it cannot be paged out. If RLIMIT_MEMLOCK does not restrict the
 * process, all present and future memory is locked. Otherwise only program code is locked, as far as the
 * limit allows, so that the limit never makes an allocation fail. Missing or partial locking is recorded in
 * `p`. Call this function before starting threads. Returns 0, also if locking is partial because of the
 * limit, or a negative errno for any other failure. */
int protection_lock_memory(struct protections *p);

/* Switches to SCHED_RR, which child processes do not inherit. Returns 0 or a negative errno. After an error, the process has
 * the highest ordinary priority, if that is permitted. */
int protection_set_realtime(struct protections *p, int priority);

/* These two functions record that OOM protection or cgroup tracking is unavailable. `error` is a negative
 * errno, or 0 if the cause is unknown. */
void protection_record_oom_error(struct protections *p, int error);
void protection_record_cgroup_error(struct protections *p, int error);

/* Records the features for which a capability is missing, so that operators learn of the problem before a
 * failover needs the feature. */
void protection_check_capabilities(struct protections *p);

/* Records whether the supervisor lacks real-time priority or OOM protection. */
void protection_check_supervisor(struct protections *p, pid_t supervisor);

/* Logs one warning for each unavailable protection. */
void protection_log_unavailable(const struct protections *p);
