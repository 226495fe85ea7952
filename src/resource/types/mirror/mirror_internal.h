/* The internal declarations of the resource type `mirror`, which these files share:
 *
 *   resource/types/mirror/mirror.c             runs haven-mirror and exchanges messages with it
 *   resource/types/mirror/eligibility.c         applies cluster/replication/mirror_placement.h
 *   resource/types/mirror/last_use.c           records where each group last ran
 *   resource/types/mirror/skipped_database.c   keeps the group with a database that is not replicated
 *   resource/types/mirror/switchover.c  makes sure that a switchover loses no files */
#pragma once

#include "base/child/supervised.h"
#include "cluster/replication/mirror_placement.h"
#include "mirror/ipc.h"
#include "resource/engine/resource_ops.h"

/* The buffer size for the name of a note, a string that is replicated to all nodes. */
#define MIRROR_NOTE_NAME_SIZE 384

/* The state of a replica that is the target of a switchover, and is catching up while the old primary still
 * serves. */
struct mirror_catch_up {
        struct engine_epoch epoch; /* The epoch of the switchover. */
        /* When this node began to catch up for the switchover; INSTANT_LONG_AGO if it is not catching up. */
        instant since;
        /* The time at which the last wait for catching up timed out. INSTANT_LONG_AGO if no wait has timed
         * out, or if this node has caught up since. */
        instant timed_out_at;
};

/* The state of the primary while it stops. */
struct mirror_stop_state {
        bool was_primary; /* This node was the primary when the stop began. */
        bool planned;     /* The stop is part of a switchover. */
        /* The stop is slow, so the other nodes have been told not to take over until this node publishes its
         * final replication position. */
        bool failover_blocked;
        bool demoted; /* haven-mirror is no longer the primary. */
        /* The stop is not reported as complete until all online nodes have received this node's final
         * replication position. */
        bool awaiting_propagation;
        instant since;
};

struct mirror_resource {
        struct resource r;
        struct supervised helper; /* The haven-mirror process. */
        bool enabled;             /* This node is to have a copy of the directory. */
        int owner;                /* The index of the group's owner in config.node, or -1 for none. */
        /* The most recent owner, which is remembered while `owner` is -1. It is -1 if there has never been an
         * owner. */
        int last_owner;
        struct engine_epoch owner_epoch;
        /* If the group leaves the current primary, that is a planned switchover and not a failover. */
        bool planned;
        struct mirror_options options;       /* The options in the current configuration. */
        struct mirror_settings settings;     /* The settings with which haven-mirror was started. */
        struct mirror_desired_state desired; /* The last command that was sent to haven-mirror. */
        struct mirror_status status;
        bool has_status;
        /* Programs wait for the first report of haven-mirror, but at most until this time. */
        instant recovery_deadline;
        /* This node may act as the primary: approve_or_refuse_promotion() has found its files recent enough,
         * or it was already the primary when haven-core restarted. */
        bool promotion_approved;
        struct mirror_memory placement;
        struct mirror_decision decision; /* The latest result of mirror_decide(). */
        /* The decision with which this node last became the primary or the source. */
        uint64_t timeline_floor;
        bool alone;
        struct epoch served; /* The epoch in which this node last served. */
        /* When this copy last had all changes that the primary could send. Unlike `placement.up_to_date_at`, this
         * ignores changes that the primary had not read yet, and the file versions that they overwrote. */
        instant all_received_at;
        /* The start of the last catch-up that this node completed for a switchover; INSTANT_LONG_AGO if there
         * was none. */
        instant switchover_accepted_at;
        /* The group's epoch when this node last finished catching up for a switchover. */
        struct engine_epoch attempted_epoch;
        bool switchover_only;     /* This node is eligible for a switchover, but not for a failover. */
        bool lacks_final_changes; /* A former primary has stopped with changes that this node lacks. */
        struct mirror_catch_up catch_up;
        struct mirror_stop_state stop;
        struct mirror_pause_reply pause;
        char text[RESOURCE_TEXT_SIZE];
        char ineligible_reason[RESOURCE_TEXT_SIZE / 2]; /* The reason why this node is ineligible. */
};

/* Defined in resource/types/mirror/mirror.c. */
/* Asks haven-mirror to report its state immediately. */
void mirror_request_status(struct mirror_resource *m);

/* Defined in resource/types/mirror/eligibility.c. */
/* Sets a note unless it already has that text, or deletes it if `text` is NULL. After an error, the next call
 * tries again. */
void mirror_update_note(const struct engine_setup *setup, const char *name, const char *text);
/* Returns true if another node is the primary and is online. */
bool mirror_has_remote_primary(const struct mirror_resource *m);
/* Updates `m->decision` from the present facts. */
void mirror_decide(struct mirror_resource *m);
/* Describes the obstacle in `m->decision`. */
void mirror_explain_obstacle(const struct mirror_resource *m, char *why, size_t size);
/* Determines whether this node may become the mirror's primary, and reports a change to the group. Also
 * publishes this node's replication position to the other nodes. */
void mirror_update_eligibility(struct mirror_resource *m);

/* Defined in resource/types/mirror/skipped_database.c. */
#define MIRROR_DATABASE_REMEDY                                                                               \
        "replace the mirror with a volume, which replicates databases too (see haven-volume(5)); or move the database out of the mirror, and replicate it with a postgresql, mariadb or mysql resource"
/* Fills `s->managed`. */
void mirror_list_managed_directories(const struct mirror_resource *m, struct mirror_settings *s);
/* On the primary, tells the other nodes whether the mirror skips a database. */
void mirror_publish_database(const struct mirror_resource *m);
/* Returns the node that has a skipped database, or -1. `ret_text`, which may be NULL, receives a description that
 * is valid until the next access to a note. */
int mirror_find_database(const struct mirror_resource *m, const char **ret_text);

/* Defined in resource/types/mirror/switchover.c. */
struct wait mirror_delays_switchover(struct resource *r, struct engine_epoch epoch);
void mirror_check_catch_up_progress(struct mirror_resource *m);
void mirror_stop_begin(struct mirror_resource *m);
/* Reports the mirror as stopped once it is no longer the primary and, if necessary, the other nodes have
 * received its final replication position. `ended` means that haven-mirror is known not to be the primary
 * anymore. */
void mirror_finish_stop_if_safe(struct mirror_resource *m, bool ended);
/* Returns the former primary that has published its final position, and stores that position. Returns -1 if
 * there is none. */
int mirror_read_stop_position(const struct mirror_resource *m, struct mirror_position *ret);
/* Withdraws the final replication position that a stopping primary has published. While that position is set,
 * no node with older files may take over. A running primary calls this function. */
void mirror_clear_stop_position(const struct mirror_resource *m);
