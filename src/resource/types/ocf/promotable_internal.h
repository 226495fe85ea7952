/* The state of a promotable OCF resource, and the functions that its source files share:
 *
 *   promotable.c              the group's commands
 *   promotable_instance.c     moving the local instance toward its desired role
 *   promotion.c               which instance may be promoted
 *   last_primary.c            which instance was the primary last
 *   promotable_replication.c  asking the server about its replication, and the switchover */
#pragma once

#include "resource/agent/agent.h"
#include "resource/types/ocf/ocf.h"

#define REPLICATION_HISTORY_SIZE 48
#define REPLICATION_NOTE_SIZE    160

enum instance_role { ROLE_UNKNOWN, ROLE_STOPPED, ROLE_UNPROMOTED, ROLE_PROMOTED, ROLE_FAILED };

enum role_change { CHANGE_NONE, CHANGE_START, CHANGE_PROMOTE, CHANGE_DEMOTE, CHANGE_STOP };

/* How much of the last primary's data an instance is expected to have. While there is no primary, a higher
 * standing takes precedence over the agent's promotion score. Other nodes receive these values, so they must
 * not change. */
enum standing {
        STANDING_EMPTY,    /* The instance has lost its data, or is not going to run. */
        STANDING_NONE,     /* The instance has not run as a replica of the last primary. */
        STANDING_STALE,    /* Its replication was broken, or its start as a replica has not finished. */
        STANDING_FORMER,   /* It was the last primary, but has stopped since. */
        STANDING_SURVIVOR, /* It has kept running since the last primary was lost or demoted. */
        STANDING_PRIMARY,
};

/* A position in a server's replication stream. Offsets are comparable only within one history. */
struct replication_position {
        char history[REPLICATION_HISTORY_SIZE];
        unsigned long long offset;
};

struct replication_state {
        struct action *query;
        instant query_started, query_ended;
        /* The last answer of the local server, and the start of the query that it belongs to. */
        instant answered;
        bool replicating, empty;
        bool is_stopped; /* No server listens. */
        bool lacks_copy; /* The server is known to have received no copy of the data since its start. */
        bool has_copy;
        bool has_joined; /* The replica has replicated from the last primary. */
        struct replication_position position;
        char error[AGENT_TEXT_SIZE]; /* Why the server does not replicate. */
        instant failing_since;       /* When the replica was first seen not to replicate, or 0. */
        bool broken;                 /* The replica has not replicated for some time. */
        bool timed_out;              /* The last query failed after a long time. */

        /* On the target of a switchover. */
        enum { TARGET_NONE, TARGET_CATCHING_UP, TARGET_DECLINED, TARGET_ACCEPTED } target;
        struct engine_epoch epoch;
        int source;
        instant target_since;
        instant requested_at;                /* When this node asked for the primary's position, or 0. */
        char reached[REPLICATION_NOTE_SIZE]; /* The last final position that this replica has reached. */

        /* On the primary: the request that the running query answers. `requester` is -1 if there is none. */
        int requester;
        char request[24];
        /* On the source of a switchover, after the demotion. */
        enum { HANDOVER_NONE, HANDOVER_DUE, HANDOVER_QUERYING, HANDOVER_WAITING } handover;
        instant handover_deadline;
        bool has_target;
};

struct promotable_resource {
        struct resource r;
        struct resource *instance; /* The local instance, an ordinary OCF resource. */
        enum agent_server server;
        struct loop_timer *tick;
        enum instance_role role;
        /* With ROLE_FAILED: the role in which the instance's processes have exited, or ROLE_UNKNOWN. */
        enum instance_role exited_as;
        enum standing standing;
        bool managed;    /* This node manages a local instance. promotable_step() does nothing until then. */
        bool should_run; /* An instance is to run here, promoted or not. */
        bool held;       /* This node has the group, or is preparing to take it over. */
        bool planned;    /* The group's owner is healthy, so a move is a switchover and not a failover. */
        bool probe_due;
        bool demoted; /* The instance was demoted, and has not been started or promoted since. */

        /* The group's owner, or -1, and its epoch. During a switchover, these are the source's. */
        int owner;
        struct engine_epoch owner_epoch;
        struct engine_epoch primary_epoch; /* The last epoch whose primary this node has seen. */
        int previous_primary;              /* last_primary_get() before the local promotion. */

        /* The local change that is being announced to all instances, and whether its action is running. */
        enum role_change change;
        bool changing;
        struct ocf_operation operation;
        struct ocf_notification notification; /* The one that is being passed to the agent. */
        bool joining_primary;                 /* That notification announces a new primary. */
        instant notified_at;                  /* When the agent received it. */
        instant repeated_at;                  /* When that notification was last repeated. */

        int start_failures;
        instant failed_at;       /* The last failed start or stop, or 0. */
        instant started_at;      /* When the group asked for the promotion. */
        instant polled_at;       /* The last health check that was run to get a promotion score. */
        instant primary_seen_at; /* When a primary was last seen, or the local instance was not running. */
        instant deferring_since; /* When this instance began to give way to another one, or 0. */
        instant orphaned_at;     /* When the starting replica lost its primary, or 0. */
        struct replication_state replication;

        /* The group can free the resource during any report, so reports wait for promotable_step(). */
        bool failure_due;
        enum resource_event failure;
        char failure_reason[RESOURCE_TEXT_SIZE];
        char notice[RESOURCE_TEXT_SIZE];
        char text[RESOURCE_TEXT_SIZE]; /* The last result of promotion_blocked_reason(). */
        char detail[RESOURCE_TEXT_SIZE];
};

static inline const char *promotable_node_name(const struct promotable_resource *p, int node)
{
        return p->r.context->setup.config->node[node].name;
}

static inline bool promotable_has_lease(const struct promotable_resource *p)
{
        return instant_before(instant_now(), p->r.context->lease_end);
}

static inline bool promotable_has_elapsed(instant since, span time)
{
        return instant_reached(instant_now(), instant_add(since, time));
}

/* --- promotable_instance.c --- */

void promotable_schedule_step(struct promotable_resource *p);
/* Sends one report to the group, or begins the next action. `user` is the resource, which the group may free
 * during the call. */
void promotable_step(void *user);
resource_event_fn promotable_on_instance_event;
/* Queues an informational event. */
void promotable_notice(struct promotable_resource *p, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Records the role of the local instance, and makes it known to the other nodes. */
void promotable_set_role(struct promotable_resource *p, enum instance_role role);
/* Abandons the change in progress. Its action, if any, is terminated and fails. */
void promotable_abort_change(struct promotable_resource *p);
/* Returns the role that the local instance should have. ROLE_UNKNOWN means that the instance is left as it is
 * until the group starts or stops the resource. */
enum instance_role promotable_desired_role(const struct promotable_resource *p);
/* Returns true for a replica in maintenance, which is monitored but not started, stopped or demoted. */
bool promotable_is_replica_in_maintenance(const struct promotable_resource *p);

/* --- promotion.c --- */

/* Returns the node attribute whose name is `prefix` followed by the resource's name, or NULL. */
const char *promotion_get_attribute(const struct promotable_resource *p, int node, const char *prefix);
/* Sets such an attribute of this node, or deletes it if `value` is NULL. */
void promotion_set_attribute(const struct promotable_resource *p, const char *prefix, const char *value);
/* Returns the next online node of the group after `node`, other than this one, or -1. Begin with -1. */
int promotion_next_peer(const struct promotable_resource *p, int node);
/* Returns the other node whose instance is the primary, or -1. */
int promotion_find_primary(const struct promotable_resource *p);
/* Returns the node's standing, or -1 if the node runs a release that publishes none. */
int promotion_get_standing(const struct promotable_resource *p, int node);
void promotion_update_standing(struct promotable_resource *p);
/* Returns true if the local server has crashed as a primary, and it is certain that no other instance has been
 * promoted since. */
bool promotion_is_crashed_last_primary(const struct promotable_resource *p);
/* Returns true unless the local instance has kept running since it was the last primary or a replica of it. */
bool promotion_is_restarted(const struct promotable_resource *p);
/* Returns true if a restarted instance may be promoted although the online `node` had the last primary. */
bool promotion_can_replace(const struct promotable_resource *p, int node);
/* The state of the election that the agent mariadb holds after a failure of the primary, as it concerns a
 * replica that has kept running. */
enum election_phase {
        ELECTION_NONE,
        /* The failed primary still has its score. The replica's health check can fail on the lost connection,
         * which the notification of the primary's demotion then closes. */
        ELECTION_AWAITS_STOP,
        ELECTION_OPEN, /* No node has a score, so the next health checks elect a replica. */
};
enum election_phase promotion_election_phase(const struct promotable_resource *p);
/* Returns why the stopped local instance must not be started yet, or NULL. */
const char *promotion_start_blocked_reason(struct promotable_resource *p);
/* Returns why the running local instance may not be promoted, or NULL. */
const char *promotion_blocked_reason(struct promotable_resource *p);
/* Returns true if this node, or a replica on another online node, has a score that permits promotion. */
bool promotion_has_candidate(const struct promotable_resource *p);

/* --- last_primary.c --- */

/* Called when haven-core begins to manage the instance. */
void last_primary_begin(struct promotable_resource *p);
/* Takes note of the present primary. `primary` is the result of promotion_find_primary(). */
void last_primary_record(struct promotable_resource *p, int primary);
/* Called when the local promotion has failed. */
void last_primary_undo_promotion(const struct promotable_resource *p);
/* Returns the node of the last primary that the online nodes know of, or -1. */
int last_primary_get(const struct promotable_resource *p);
/* Returns true if no offline node can have had a later primary. */
bool last_primary_is_certain(const struct promotable_resource *p);
/* Returns true if the group has run with a primary that this node has not seen. */
bool last_primary_was_missed(const struct promotable_resource *p);
/* Returns why the local instance must wait for the last primary, or NULL. */
const char *last_primary_wait_reason(struct promotable_resource *p);
/* Raises a problem and returns true if the local instance waits for the last primary. */
bool last_primary_report_wait(const struct promotable_resource *p, const struct problem_sink *to);
/* Lets `haven move --accept-loss` know, on any node, whether the local instance waits. */
void last_primary_publish_wait(const struct promotable_resource *p);
bool last_primary_is_loss_accepted(const struct promotable_resource *p);

/* --- promotable_replication.c --- */

void ocf_replication_step(struct promotable_resource *p);
/* Returns true if the local server has been asked since the last primary was seen, or cannot be asked. */
bool ocf_replication_is_current(const struct promotable_resource *p);
/* Returns true for a Redis replica that has not been seen to replicate from the last primary. */
bool ocf_replication_is_joining(const struct promotable_resource *p);
/* Returns true if it is known whether the starting replica, which has lost its primary, has a copy of the data. */
bool ocf_replication_has_asked_orphan(const struct promotable_resource *p);
/* Returns true if the local server leaves haven's queries unanswered. A refusal is an answer. */
bool ocf_replication_is_unanswered(const struct promotable_resource *p);
/* Begins to hand over after a demotion, if that is part of a planned operation. */
void ocf_replication_begin_handover(struct promotable_resource *p);
/* Returns the node that was demoted in a planned operation and has no successor yet, or -1. */
int ocf_replication_find_demoted_node(const struct promotable_resource *p);
/* Returns true if this replica has all writes of that node. */
bool ocf_replication_has_final_position(const struct promotable_resource *p);
/* Returns true if this node is the target of a switchover, and has let the source begin to stop. */
bool ocf_replication_is_accepted_target(const struct promotable_resource *p);
/* Implements `delays_switchover` of struct resource_ops. */
struct wait ocf_replication_delays_switchover(struct resource *r, struct engine_epoch epoch);
