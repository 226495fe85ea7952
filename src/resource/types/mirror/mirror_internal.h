/* The internal declarations of the resource type `mirror`, which these files share:
 *
 *   resource/types/mirror/mirror.c             runs haven-mirror and exchanges messages with it
 *   resource/types/mirror/eligibility.c         decides whether this node may become the primary
 *   resource/types/mirror/problems.c    raises the mirror's problems
 *   resource/types/mirror/switchover.c  makes sure that a switchover loses no files */
#pragma once

#include "base/child/supervised.h"
#include "resource/engine/resource_ops.h"
#include "resource/mirror/ipc.h"

#define MIRROR_NOTE_NAME_SIZE 384 /* The buffer size for the name of a note. */

/* The state of a switchover on its target, while the old primary is still serving. */
struct mirror_catch_up {
        struct engine_epoch epoch; /* The epoch of the switchover. */
        instant since;             /* When the wait began; INSTANT_LONG_AGO if this node is not waiting. */
        /* The time at which the last wait for catching up timed out. INSTANT_LONG_AGO if no wait has timed
         * out, or if this node has caught up since. */
        instant timed_out_at;
};

/* The state of the primary while it stops. */
struct mirror_stop_state {
        bool was_primary; /* This node was the primary when the stop began. */
        bool planned;     /* The stop is part of a switchover. */
        /* The stop is slow, so a note has been published that forbids the other nodes to take over for
         * now. */
        bool failover_blocked;
        bool demoted; /* haven-mirror is no longer the primary. */
        /* The stop is not reported as complete until all online nodes have received the note with this node's
         * last position. */
        bool awaiting_propagation;
        instant since;
};

struct mirror_resource {
        struct resource r;
        struct supervised helper; /* haven-mirror. */
        bool enabled;             /* This node is to have a copy of the directory. */
        int owner;                /* The index of the group's owner in config.node, or -1 for none. */
        /* The most recent owner, which is remembered while `owner` is -1. It is -1 if there has never been an
         * owner. */
        int last_owner;
        struct engine_epoch owner_epoch;
        bool planned;                        /* A move away from the current primary would be a switchover. */
        struct mirror_options options;       /* The options in the current configuration. */
        struct mirror_settings settings;     /* The settings with which haven-mirror was started. */
        struct mirror_desired_state desired; /* The last command that was sent to haven-mirror. */
        struct mirror_status status;
        bool has_status;
        /* This node may act as the primary: approve_promotion() has found its files recent enough, or the
         * resource was adopted. */
        bool promotion_approved;
        bool was_primary; /* This node has been the primary since haven-core started. */
        /* The other node to which the group was most recently assigned. -1 if there is none, or if this node
         * has been the primary since. */
        int successor;
        bool successor_seen;   /* This node has been in contact with `successor` since that assignment. */
        instant up_to_date_at; /* When this copy was last up to date; INSTANT_LONG_AGO if unknown. */
        /* When this copy last had all changes that the primary had offered to the replicas. Unlike
         * `up_to_date_at`, this ignores changes that the primary had not read yet. */
        instant all_received_at;
        /* When this node last accepted a switchover; INSTANT_LONG_AGO if never. */
        instant switchover_accepted_at;
        /* The epoch of the primary at the time `switchover_accepted_at`. */
        struct engine_epoch attempted_epoch;
        bool switchover_only;         /* This node is eligible for a switchover, but not for a failover. */
        instant owner_seen_at;        /* When the owner was last online. */
        instant less_preferred_since; /* Since when another node has had newer files, or INSTANT_LONG_AGO. */
        /* Since when an online node has not reported its position, or INSTANT_LONG_AGO. */
        instant awaiting_reports_since;
        /* The owner is missing heartbeats, so the replicas publish their positions. */
        bool comparing_positions;
        struct mirror_catch_up catch_up;
        struct mirror_stop_state stop;
        char text[RESOURCE_TEXT_SIZE];
        char ineligible_reason[RESOURCE_TEXT_SIZE / 2]; /* The reason why this node is ineligible. */
};

/* Defined in resource/types/mirror/mirror.c. */
/* Asks haven-mirror to report its state immediately. */
void mirror_request_status(struct mirror_resource *m);
/* Returns true if the primary reports a connection from that node or receiver. */
bool mirror_is_receiver_connected(const struct mirror_status *s, const char *receiver);

/* Defined in resource/types/mirror/problems.c. */
void mirror_resource_report_problems(struct resource *r, const struct problem_sink *to);

/* Defined in resource/types/mirror/eligibility.c. */
/* Returns true if another node is the primary and is online. */
bool mirror_has_remote_primary(const struct mirror_resource *m);
/* Returns true if this node's files may become the initial content of the mirror. Otherwise writes the reason
 * to `why`. */
bool mirror_can_bootstrap(const struct mirror_resource *m, char *why, size_t size);
/* Returns false, with the reason in `why`, if this node has a replica but another node might have newer
 * files. */
bool mirror_is_recent_enough(struct mirror_resource *m, char *why, size_t size);
/* Reports changes of eligibility to the group, and this node's position to the other nodes. */
void mirror_update_eligibility(struct mirror_resource *m);

/* Defined in resource/types/mirror/switchover.c. */
bool mirror_delays_switchover(struct resource *r, struct engine_epoch epoch);
void mirror_catch_up_step(struct mirror_resource *m);
void mirror_stop_begin(struct mirror_resource *m);
/* Completes the stop as soon as that is safe. `ended` means that haven-mirror is known not to be the primary
 * anymore. */
void mirror_stop_step(struct mirror_resource *m, bool ended);
/* Returns the node that has stopped cleanly with changes beyond the given position, or -1. */
int mirror_find_newer_stopped_node(const struct mirror_resource *m, uint64_t line, uint64_t version);
/* Clears the position that an earlier stop has published, so that it no longer restricts the other nodes. A
 * running primary calls this function. */
void mirror_clear_stop_position(const struct mirror_resource *m);
