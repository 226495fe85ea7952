/* What the cluster state machine knows about each of the other nodes, for use in src/cluster only. */
#pragma once

#include "cluster/cluster.h"

#define CONFIG_MISMATCH_GRACE span_s(10) /* How long a reload of all nodes may take. */

#define PEER_FLAP_COUNT_MAX 6 /* cap on peer.flaps, which limits the failback delay to about 30 s */
/* Number of sent messages that are remembered per peer. This normally covers more than five failure
 * timeouts. */
#define SENT_HISTORY_SIZE 256

/* The record of a message that this node has sent to a peer. */
struct sent_message {
        uint32_t seq;
        instant at;
        uint32_t leader_term; /* this node's term as the leader when it sent the message; 0: not the leader */
};

struct peer_link {
        instant heard;       /* arrival of the newest message on this link */
        instant measured_at; /* as `heard`, but used for measuring delays; LONG_AGO: none yet */
        bool peer_receives;  /* the peer last reported that it receives this node's messages */
        bool late;           /* a warning about missing heartbeats on this link has been logged */
};

/* What the peer reported about itself in its newest proven message. A message is proven if it shows that the
 * peer currently receives this node's messages (receive.c). */
struct peer_status {
        uint32_t members;
        uint64_t config;
        bool invalid_voter, reverted, leaving, left, detached;
        uint32_t term;
        uint8_t feature_level;
        struct version newest, committed;
        span watchdog;
        uint8_t disk_error; /* errno with which the peer fails to write its state; 0: none */
        uint16_t penalty;
};

/* Tracks how often one node has recently become unable to run one group (placement/eligibility.c). */
struct flapping_state {
        bool disturbed;
        uint8_t count;
        instant changed; /* when `disturbed` last changed */
};

/* What the peer reported about one group. This node's own entry uses only `flapping`. */
struct peer_group_status {
        bool configured, not_ready;
        struct group_report report;
        /* when this node learned the present `report.sealed`, the epoch up to which the peer refuses to start
         * the group */
        instant sealed_at;
        struct replica_report replica;
        struct flapping_state flapping;
};

/* The leader's local state for fencing one peer, in addition to the replicated state. */
struct peer_fencing_state {
        bool running;  /* ACTION_FENCE is in progress */
        bool manual;   /* an operator requested the fencing, so no delay or attempt limit applies */
        instant due;   /* time of the next attempt; LONG_AGO: none is scheduled */
        uint64_t boot; /* the peer's highest known boot counter when the attempt began */
        /* The peer's boot counter when it was confirmed to be off, until that is recorded in the replicated
         * state; 0: none. */
        uint64_t off_boot;
        instant off_at;
        uint8_t tries; /* attempts since `first_try` */
        instant first_try;
        uint8_t failures; /* consecutive failures, counted up to 2 */
        bool limit_logged;
};

/* What the peer's description shows (old_peers.c). */
enum peer_release { PEER_RELEASE_UNKNOWN, PEER_RELEASE_ACCEPTED, PEER_RELEASE_TOO_OLD };

/* This node's view of one peer. */
struct peer {
        /* The fields that every step of the state machine reads come first, to keep them close together in
         * memory. */
        instant heard;         /* last message that proved that the peer receives this node's messages */
        instant last_received; /* arrival of the last message, even if the peer cannot hear this node */
        /* When the peer fell silent: `last_received`, plus any time for which this node has been paused since
         * then. A weak arbiter votes only in place of a silent peer. If a link works in one direction only,
         * the node that still receives messages therefore does not get the arbiter's vote, so the two nodes
         * never both take over. */
        instant silent_from;
        instant heartbeat_due;   /* when the next heartbeat is due */
        instant retransmit_due;  /* when an unanswered message is sent again */
        instant document_due;    /* when the replicated state may be sent again */
        instant acked_send_time; /* send time of the last message that the peer acknowledged in this term */
        instant granted_until;   /* no lease that this node granted to the peer lasts beyond this time */
        bool up;                 /* the peer is online, as last logged */
        bool send_pending;       /* a message must be sent to the peer at the end of this step */
        /* the next message to the peer is a heartbeat; a leader asks for its acknowledgment */
        bool heartbeat_pending;
        bool ack_pending;     /* this node has yet to acknowledge the peer's heartbeat */
        bool grant_pending;   /* the peer has acknowledged a heartbeat and waits for its lease */
        bool mismatch_logged; /* the peer's configuration differs, as last logged */
        bool prevoted, voted; /* the peer supports this node's candidacy */
        bool reports_delays;  /* the peer has reported its measured delays, which are in `delays` */
        enum peer_release release;
        struct peer_status status;
        struct incarnation incarnation;
        uint32_t heard_seq; /* sequence number of the peer's newest message */
        /* sequence number of the newest message that proved that the peer hears this node */
        uint32_t proven_seq;
        uint32_t leader_seq;       /* sequence number of the peer's newest message as this node's leader */
        uint32_t next_seq;         /* sequence number of the next message to the peer */
        struct sent_message *sent; /* ring buffer of SENT_HISTORY_SIZE entries */
        span round_trip;           /* last measured round-trip time */
        /* when the peer's configuration began to differ or to match again, if that is not logged yet */
        instant config_since;
        struct peer_link link[CLUSTER_LINKS_MAX];

        instant first_heard; /* when the peer's current incarnation was first heard */
        instant up_since;
        instant penalty_lowered_at; /* when the peer's penalty for failing health checks last decreased */
        /* how often the peer has gone offline recently; each time doubles the failback delay */
        uint8_t flaps;
        instant flapped;
        bool prevote_given; /* this node granted the peer's pre-vote request for `prevote_term` */
        uint32_t prevote_term;
        struct cluster_command_result result; /* result of the newest operator command from the peer */
        struct version result_due;            /* `result` is sent once this version is committed */
        struct delay_summary delays;
        /* when the peer's last delay report arrived; `stall` is the length of the pause that the peer
         * reported in it */
        instant stalled_at;
        span stall;
        /* times of this node's last and next delay report to the peer */
        instant delay_report_sent, delay_report_due;
        /* the peer's latest report for restart_cost.c; cleared when the peer restarts */
        struct restart_report restart;
        instant restart_due; /* when this node next sends its struct restart_report to the peer */
        struct peer_fencing_state fencing;
};
