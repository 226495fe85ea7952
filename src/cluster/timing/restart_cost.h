/* What a restart of a group costs, whether freezing can avoid that restart, and the failure timeout that
 * automatic tuning derives from both.
 *
 * A group that cannot be frozen is stopped when its node's lease ends, so every disturbance that outlasts the
 * lease costs a restart. A longer failure timeout avoids such restarts, but delays each real failover. The
 * timeout is therefore kept in proportion to the restart time. Groups that can be frozen, and groups that
 * restart quickly, do not affect the timeout. */
#pragma once

#include "cluster/cluster.h"

/* a group that restarts faster than this does not raise the failure timeout */
#define RESTART_SLOW_THRESHOLD span_s(2)
/* the longest failure timeout that a restart time can justify */
#define RESTART_FAILURE_TIMEOUT_MAX span_s(10)

/* --- restart_cost.c --- */

/* The durations of a group's latest start and stop on this node; 0: not measured. */
struct restart_times {
        span start, stop;
};
struct restart_times cluster_restart_times(const struct cluster *c, uint8_t group);
/* Restores the times that an earlier haven-core has measured. */
void cluster_restart_times_restore(struct cluster *c, uint8_t group, struct restart_times times);

/* The lower limit of the failure timeout that follows from restart times. */
struct timeout_floor {
        span dead; /* the lowest failure timeout; 0: no limit, and the other fields are meaningless */
        uint8_t group, node; /* the slowest group that cannot be frozen, and the node that runs it */
        span cost;           /* the restart time of that group */
        span gap;            /* the repeated heartbeat gap that has raised `dead` further; 0: none */
};
struct timeout_floor cluster_timeout_floor(const struct cluster *c);
/* Describes the cause of the lower limit on the failure timeout, as a clause that can follow "because". */
void cluster_timeout_floor_text(const struct cluster *c, const struct timeout_floor *limit, char *text,
                                size_t size);

/* --- freeze/freeze.c --- */

enum freeze_obstacle {
        FREEZE_OBSTACLE_NONE,
        FREEZE_OBSTACLE_CONFIG,  /* the group's own settings or resource types (config/resource/freeze.h) */
        FREEZE_OBSTACLE_ARBITER, /* the group has a database, and the arbiter is weak */
        FREEZE_OBSTACLE_NODE,    /* the node cannot freeze one of the group's resources */
        FREEZE_OBSTACLE_DEPENDENCY, /* the group depends on one that cannot be frozen on the same node */
};
struct freeze_prediction {
        enum freeze_obstacle obstacle;
        /* the group of FREEZE_OBSTACLE_DEPENDENCY */
        uint8_t other;
};
/* Predicts whether `node` would freeze the group on losing its lease. freeze/freeze.c makes the actual
 * decision. */
struct freeze_prediction cluster_predict_freeze(const struct cluster *c, uint8_t group, uint8_t node);
/* Records whether this node cannot freeze the group because of its kernel, its systemd or a systemd unit. */
void cluster_set_unfreezable(struct cluster *c, uint8_t group, bool unfreezable);

/* --- pauses.c --- */

#define PAUSES_REPEAT_THRESHOLD 3 /* this many pauses within PAUSES_WINDOW count as repeated */
#define PAUSES_WINDOW           span_s(86400)

struct interruption {
        instant end; /* LONG_AGO: the entry is unused */
        span length;
};

/* Returns one of this node's last PAUSES_REPEAT_THRESHOLD pauses, where 0 is the newest. */
struct interruption cluster_recent_pause(const struct cluster *c, size_t index);
/* Records a pause of an earlier haven-core. The oldest must come first. */
void cluster_restore_pause(struct cluster *c, struct interruption pause);
/* Returns the longest of this node's last PAUSES_REPEAT_THRESHOLD pauses, or 0 unless all lie within
 * PAUSES_WINDOW. */
span cluster_repeated_pause(const struct cluster *c, instant now);
