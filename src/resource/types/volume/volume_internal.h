/* The state of a `volume` resource, shared by the files of its driver.
 *
 * A volume consists of a `drbd` and a `filesystem` resource, which the group does not see, and of the actions of
 * haven-volume. Events only record their results and call volume_wake(). The timer then takes the next step. */
#pragma once

#include "base/problem/problem.h"
#include "cluster/cluster.h"
#include "resource/engine/exec/program.h"
#include "resource/types/database/database.h"
#include "resource/types/volume/settings.h"
#include "resource/types/volume/volume.h"

#define VOLUME_RETRY_DELAY span_s(5)
#define VOLUME_FINDINGS    5

struct volume_resource;

/* `output` is that of the action, and `status` its exit status or -1. Not called for an action that was canceled. */
typedef void volume_job_fn(struct volume_resource *v, int status, const char *output);

/* A series of actions of haven-volume, one at a time. */
struct volume_job {
        struct volume_resource *volume;
        struct action *action;
        volume_job_fn *on_done;
        instant due;                   /* No action begins earlier. */
        char error[PROBLEM_TEXT_SIZE]; /* Why the last action has failed, or "". */
};

/* How strongly a node's own directories qualify as the first data of the volume. */
enum volume_rank { RANK_UNKNOWN, RANK_NO_FILES, RANK_HAS_FILES, RANK_RAN_LAST, RANK_RUNS };
enum volume_content { CONTENT_UNKNOWN, CONTENT_NONE, CONTENT_PRESENT }; /* That of a node's backing store. */

/* What each node tells the other in its note. The numeric values are sent. */
struct volume_facts {
        unsigned rank, content;
        uint64_t data_bytes; /* What the paths occupy on the node's own disks; valid with a rank. */
        uint64_t size;       /* The size of the backing store; 0 until it is attached. */
        unsigned encryption; /* enum encryption, of the backing store */
        unsigned is_mounted; /* The node is the primary, and the following members are valid. */
        unsigned incoming;   /* The number of paths that are still on the node's own disks. */
        char paths[VOLUME_HASHES_SIZE];
        char owners[VOLUME_OWNERS_SIZE];
        uint64_t device_size; /* The size of the DRBD device, which every backing store needs. */
        uint64_t wanted_size; /* The size to which the volume should grow by itself, or 0. */
};

/* The next step of the primary. */
enum volume_phase {
        PHASE_FORMAT,
        PHASE_MOUNT,
        PHASE_SERVE, /* Paths that were added or removed are copied meanwhile. */
        PHASE_PAUSE,
        PHASE_SWITCH,
        PHASE_QUIESCE, /* A stop waits for the actions that it has canceled. */
        PHASE_STOP,
};

struct volume_resource {
        struct resource r;
        struct resource *drbd, *filesystem; /* NULL until the backing store is first attached. */
        struct loop_timer *timer;
        struct volume_job store, step, check, flush;
        char program[PROGRAM_PATH_SIZE];

        /* The last arguments of set_replication(). */
        struct replication_instructions instructions;
        bool has_copy, shut_down, users_stopping;

        /* The paths in `r.config` are those of the group's compose projects, which might not be known yet. */
        bool follows_projects, awaits_projects;
        bool lacks_store, is_measured;
        bool is_in_use;                    /* This node had the file VOLUME_IN_USE_FILE at the last check. */
        char lost_file[PROBLEM_TEXT_SIZE]; /* A backing file that is in use although it was deleted, or "". */
        uint64_t needed_size;              /* What the last copy into the volume has lacked room for, or 0. */
        bool has_placeholders;             /* The measurement has found a path that a volume has held. */
        struct volume_facts own, peer;     /* `peer` is all zeros unless the other node is online. */
        int peer_node;
        struct replica_view view;

        enum volume_phase phase;
        struct engine_epoch joined_epoch; /* See volume_join_running_group(). */
        bool paths_changed, is_paused;
        unsigned outgoing; /* The number of paths that the volume holds, and that are no longer configured. */
        span switch_delay; /* Grows with each failed switch, because each one interrupts the services. */
        instant copy_due;
        bool is_mountable; /* The last check on the standby has found no obstacle at the paths. */
        char transfer_error[PROBLEM_TEXT_SIZE];
        char finding[VOLUME_FINDINGS][PROBLEM_TEXT_SIZE]; /* The problems that the last check has found. */
};

static inline void volume_wake(struct volume_resource *v)
{
        loop_timer_set_soon(v->timer);
}

/* --- volume.c --- */

/* Notes from the output of an action whether the backing store is lost, and whether it is in use. */
void volume_read_store_facts(struct volume_resource *v, const char *output);

/* --- job.c --- */

/* Begins an action, unless the job has one already or is not due. Returns true if it has begun. */
bool volume_job_start(struct volume_job *job, const char *action, span timeout, volume_job_fn *on_done);
void volume_job_cancel(struct volume_job *job);
/* Copies the value of the output line "haven-KEY:VALUE". Returns false, and changes nothing, if there is none. */
bool volume_read_fact(const char *output, const char *key, char *value, size_t size);
uint64_t volume_read_number(const char *output, const char *key, uint64_t fallback);

/* --- peer.c --- */

/* Returns all zeros if the note is NULL or invalid, or if another haven-core has written it. */
struct volume_facts volume_parse_note(const char *note, uint32_t incarnation);
void volume_exchange_facts(struct volume_resource *v);
/* Returns the size for a new backing store, or 0 if that is not known yet. */
uint64_t volume_choose_size(const struct volume_resource *v);
/* Derives what the cluster is told about this node's copy from the report of DRBD. */
void volume_update_view(struct volume_resource *v);

/* --- primary.c --- */

/* These functions take the next step while the resource is, or is to become, the primary, and while it stops. */
void volume_step_as_primary(struct volume_resource *v);
void volume_step_stopping(struct volume_resource *v);
/* Ends the start, or gives up the primary role. */
void volume_fail(struct volume_resource *v, const char *why);
/* Records for the next haven-core whether the services run although the volume is not mounted yet. */
void volume_set_joining(const struct volume_resource *v, bool joining);
bool volume_is_joining(const struct volume_resource *v);
/* Returns true while the option --confirm might undo the configuration. No path is moved until then. */
bool volume_awaits_confirmation(const struct volume_resource *v);
/* Returns true if the cluster expects data that neither node has, and the paths show that it has existed. */
bool volume_awaits_choice(const struct volume_resource *v);

/* --- health.c --- */

void volume_check_if_due(struct volume_resource *v);
void volume_report_problems(struct resource *r, const struct problem_sink *to);
const char *volume_status_detail(const struct resource *r);
