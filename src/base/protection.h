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
        /* The remaining entries are required by some configurations. */
        PROTECTION_NETWORK_ADMIN,
        PROTECTION_USER_SWITCH,
        PROTECTION_SIGNALS,
        PROTECTION_COUNT,
};

#define PROTECTION_TEXT 400

struct protections {
        /* For each protection, a message with the consequence, the cause and the remedy. The message is empty
         * if the protection is available. */
        char unavailable[PROTECTION_COUNT][PROTECTION_TEXT];
};

/* Returns the stable identifier that the status JSON uses for the protection. */
const char *protection_name(enum protection which);

/* Locks all present and future memory if RLIMIT_MEMLOCK does not restrict this process. Otherwise locks only
 * program code, as far as the limit allows, so that the limit never makes an allocation fail. Call it before
 * starting threads. Returns a negative errno only for a failure that the limit does not explain. */
int protection_lock_memory(struct protections *p);

/* Switches to SCHED_RR, which child processes do not inherit. Returns 0 or a negative errno. */
int protection_set_realtime(struct protections *p, int priority);

/* These two functions record that OOM protection or cgroup tracking is unavailable. `error` is a negative
 * errno, or 0 if the cause is unknown. */
void protection_note_oom(struct protections *p, int error);
void protection_note_cgroup(struct protections *p, int error);

/* Records the features for which a capability is missing, so that operators learn of the problem before a
 * failover needs the feature. */
void protection_check_capabilities(struct protections *p);

/* Records whether the supervisor lacks real-time priority or OOM protection. */
void protection_check_supervisor(struct protections *p, pid_t supervisor);

/* Logs one warning for each unavailable protection. */
void protection_log(const struct protections *p);
