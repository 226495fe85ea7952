/* The internal state of a director. Private to src/resource/director; other modules use director.h.
 *
 * director.c           commands, plans and scheduling in the event loop
 * health_checks.c    the health checks of the plan
 * ldirectord_compat.c   ldirectord features: fallback commands and maintenance directories
 * ip_forwarding.c         checks that this machine forwards packets to the real servers
 * problems.c           the director's entries in the cluster's list of problems
 * backend.h            the backends that hold the table: ipvs/backend.c and nft/backend.c */
#pragma once

#include "resource/director/backend.h"
#include "resource/director/director.h"
#include "resource/director/hooks.h"
#include "resource/director/saved_state.h"
#include "resource/director/ldirectord/parser.h"
#include "resource/director/nft/job.h"
#include "resource/director/local_addresses.h"
#include "base/problem/readiness.h"

/* The operation in progress, which can span several iterations of the event loop. TASK_LOOK searches for a
 * table that a previous process left. TASK_VERIFY compares the kernel's table with the desired table, and
 * repairs it. */
enum task {
        TASK_NONE,
        TASK_START,
        TASK_STOP,
        TASK_LOOK,
        TASK_VERIFY,
};

/* Maps the ID under which haven-checker knows a check to the check's index in the plan. */
struct number {
        uint32_t id;
        size_t check;
};

/* Interval at which the kernel's table is verified, because another program might have changed it. */
#define LOOK_AGAIN span_s(10)

#define NFT_DIGEST         17
#define DIRECTOR_SHUT_TEXT (96 + IP_TEXT)

struct director_ipvs {
        struct ipvs kernel;
        enum {
                PHASE_SERVICES, /* read the list of virtual services */
                PHASE_SERVERS,  /* read their real servers */
                PHASE_COMPARE,  /* compare with the desired table */
                PHASE_MAKE,     /* apply the changes */
        } phase;
        /* Copy of director.order. If the two differ, a new task has begun and this state must be reset. */
        uint32_t order;
        struct table mine; /* keys of the services that the director owns */
        struct table seen; /* the kernel's table at the last full read, with counters */
        size_t read;       /* services of `actual` whose servers have been read */
        struct changes changes;
        size_t made;
        size_t refused;
        char refusal[CHANGE_TEXT + IPVS_WHY];
        /* True if director.actual matches the kernel, unless another program has changed the table. */
        bool known;
        /* True if the current task trusts director.actual and skips reading the kernel's table. */
        bool brief;
        int sync_error[2]; /* last error of each sync daemon, indexed by enum sync_role */
};

struct director_nft {
        struct nft_events *events; /* NULL while the director has no table, or if listening has failed */
        bool notified;             /* The kernel has reported a change since the last comparison. */
        instant react_at;          /* the earliest time at which a notification starts a comparison */
        char table[280];
        char program[256];
        char digest[NFT_DIGEST]; /* digest of the table after the director's last change */
        uint32_t generation;     /* The kernel's counter of nftables changes at that time; 0 if unknown. */
        /* True if director.actual matches the kernel for as long as the table's digest equals `digest`. */
        bool known;
        struct nft_job *job; /* the running haven-nft call, or NULL */
        enum nft_what what;
        uint32_t order; /* value of director.order when the job was started */
        instant asked;  /* when the counters were last requested */
};

struct director {
        struct director_setup setup;
        char name[96];
        char keep_path[256];
        char checker_path[256];
        struct plan *plan;
        struct farm *farm;
        struct number *number; /* the plan's checks, sorted by ID */
        uint32_t *id;          /* check IDs, indexed like plan.check */
        struct checker *checker;
        struct drains drains;
        struct hooks hooks;

        bool active;
        bool ready;     /* the director might be started at any time */
        bool released;  /* True once no table from a previous process is waiting to be adopted or stopped. */
        bool standing;  /* not active, but the kernel might hold some of the director's services */
        struct own own; /* this machine's addresses when the standby table was last computed */
        /* Incremented for each task, so that the results of an earlier task can be recognized as stale. */
        uint32_t order;
        enum task task;
        bool renewed;        /* True if the plan or `ready` has changed since the table was last set up. */
        struct table wanted; /* the table that the current task is to produce */
        /* Cached copy of the kernel's table. Between tasks, it contains only the director's own services. */
        struct table actual;
        char trouble[CHANGE_TEXT + IPVS_WHY + 96];
        char shut[DIRECTOR_SHUT_TEXT]; /* message if IP forwarding is disabled, or "" */
        instant look_again;
        instant counted; /* when the cached counters were read */

        const struct backend *backend;
        struct director_ipvs ipvs;
        struct director_nft nft;
        struct readiness readiness; /* readiness check of a standby node */
        struct nft_job *nft_probe;

        instant save_due;  /* when to save changed check results, or INSTANT_NEVER */
        bool more;         /* services have changed and are not applied to the kernel yet */
        instant now;       /* start time of the current step */
        uv_idle_t *soon;   /* runs a step in the next iteration of the event loop */
        uv_timer_t *timer; /* runs a step later */
        bool freed;        /* director_free() was called; the struct is freed when `timer` is closed */

        instant close_due; /* when to read the maintenance directories; INSTANT_NEVER if there are none */
        struct closing *closing;
        bool commands; /* at least one service has a fallback command */
        /* For each service, whether its fallback command last ran with "start" or "stop" (enum told). */
        unsigned char *told;
        struct child *command; /* the running fallback command, or NULL */
};

/* Size of the path of one of the director's files in the run directory. */
#define DIRECTOR_PATH 300
const char *director_file(const struct director *d, const char *what, char path[static DIRECTOR_PATH]);
/* Schedules a step because the desired state of a service might have changed. */
void director_look_soon(struct director *d);

/* Task control for the backends. director_begin() starts a task and abandons the current one. director_end()
 * ends the task and reports `event`. director_failed() records an error, ends the task and schedules a retry.
 * director_turn_soon() recomputes when the next step is due. */
void director_begin(struct director *d, enum task task);
void director_end(struct director *d, enum director_event event, const char *text);
void director_failed(struct director *d, const char *text);
void director_turn_soon(struct director *d);
/* Computes `d->wanted`, the table that the current task must produce, from the plan, the check results and
 * the time. A director that is active or starting gets the full table, and any other gets the standby table.
 * Also empties the farm's queue of changed services. Returns 0 or -ENOMEM. */
int director_want(struct director *d);
/* Returns whether the director maintains a table, either as the active director or on standby. */
bool director_tends(const struct director *d);
/* Checks that IP forwarding is enabled if the table that has just been set up needs it. If not, notifies the
 * operator, but does not repeat an unchanged message. */
void director_look_at_forwarding(struct director *d);
/* Returns true if the table has a NAT server that clients cannot reach because IP forwarding is disabled.
 * `text` then names the sysctl and the server. */
bool director_forwarding_is_off(const struct table *table, char text[static DIRECTOR_SHUT_TEXT]);
/* Logs changes that were made to the table, and passes them to the `on_change` callback. */
void director_tell(const struct director *d, const struct changes *c);

/* Assigns a unique ID to each check of the plan. Returns an array sorted by ID that the caller frees, or NULL
 * if out of memory. */
struct number *director_number_checks(const struct plan *p);
/* Returns the same IDs indexed like plan.check. The caller frees the array. Returns NULL if out of memory. */
uint32_t *director_ids(const struct number *sorted, size_t count);
/* Starts the plan's health checks, and passes any results that are already known to the farm. */
void director_start_checks(struct director *d);
/* Stops the checks in `old`, the `count` checks of the previous plan, that are not in the current plan. */
void director_stop_checks(struct director *d, const struct number *old, size_t count);
/* Saves the check results if that is due, so that a restarted daemon does not begin with unknown results. */
void director_save_checks(struct director *d);

/* Prepares the maintenance directories and fallback commands of a new plan. Takes ownership of `told`, a
 * zeroed array with one byte per service, which becomes `d->told`. */
void director_take_manners(struct director *d, unsigned char *told);
void director_end_manners(struct director *d);
/* Rereads the maintenance directories if that is due, and takes servers into or out of maintenance
 * accordingly. */
void director_close_servers(struct director *d);
/* Runs the fallback command of a service that has gone up or down. Only one command runs at a time. */
void director_tell_fallbacks(struct director *d);
