/* What the cluster state machine knows about each of the other nodes, for use in src/cluster only. */
#pragma once

#include "cluster/cluster.h"

#define FLAPS_MAX         6   /* cap on peer.flaps, which limits the failback delay to about 30 s */
#define SENT_HISTORY_SIZE 256 /* send times remembered per peer; normally covers over five failure timeouts */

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
        bool late;           /* the link has been reported as late */
};

/* What the peer reported about itself in its newest proven message. A message is proven if it shows that the
 * peer currently receives this node's messages (receive.c). */
struct peer_status {
        uint32_t members;
        uint64_t config;
        bool invalid_voter, leaving, resigned, is_leader, left, detached;
        uint32_t term;
        uint8_t feature_level;
        struct version newest, committed;
        span watchdog;
        uint8_t disk_error; /* errno with which the peer fails to write its state; 0: none */
        uint16_t penalty;
};

/* The recent disturbances of one group on one node (placement/flapping.c). */
struct flapping_state {
        bool disturbed;
        uint8_t count;
        instant changed; /* when `disturbed` last changed */
};

/* What the peer reported about one group. This node's own entry uses only `flapping`. */
struct peer_group_status {
        bool configured, not_ready;
        struct group_report report;
        instant sealed_at; /* when this node learned the present value of `report.sealed` */
        struct replica_report replica;
        struct flapping_state flapping;
};

/* The leader's local state for fencing one peer, in addition to the replicated state. */
struct peer_fencing_state {
        bool running;      /* ACTION_FENCE is in progress */
        bool manual;       /* an operator requested it, so no delay or limit applies */
        instant due;       /* time of the next attempt; LONG_AGO: none is scheduled */
        uint64_t boot;     /* the peer's highest known boot counter when the attempt began */
        uint64_t off_boot; /* boot confirmed off, but not in the replicated state yet; 0: none */
        instant off_at;
        uint8_t tries; /* attempts since `first_try` */
        instant first_try;
        uint8_t failures; /* consecutive failures, counted up to 2 */
        bool limit_logged;
};

/* This node's view of one peer. */
struct peer {
        /* The fields that every step reads come first, to keep them close together in memory. */
        instant heard;         /* last message that proved that the peer receives this node's messages */
        instant last_received; /* last message, with or without that proof */
        /* When the peer fell silent: `last_received`, moved forward by any later pauses of this node. A weak
         * arbiter replaces only the vote of a silent node. Over a one-way link, the receiving node therefore
         * does not get that vote, and the two nodes never both take over. */
        instant silent_from;
        instant heartbeat_due;   /* when the next heartbeat is due */
        instant retransmit_due;  /* when an unanswered message is sent again */
        instant document_due;    /* when the replicated state may be sent again */
        instant acked_send_time; /* send time of the last message that the peer acknowledged in this term */
        instant granted_until;   /* no lease that this node granted to the peer lasts beyond this time */
        bool up;                 /* the peer is online, as last logged */
        bool send_pending;       /* a message must be sent to the peer at the end of this step */
        bool heartbeat_pending;  /* that message is a heartbeat, which a leader wants acknowledged */
        bool ack_pending;        /* this node has yet to acknowledge the peer's heartbeat */
        bool grant_pending;      /* the peer has acknowledged a heartbeat and waits for its lease */
        bool mismatch_logged;    /* the peer's configuration differs, as last logged */
        bool prevoted, voted;    /* the peer supports this node's candidacy */
        bool reports_delays;     /* the peer has reported its measured delays, which are in `delays` */
        bool retransmits;        /* the peer retransmits unanswered messages */
        struct peer_status status;
        struct incarnation incarnation;
        uint32_t heard_seq;        /* sequence number of the peer's newest message */
        uint32_t proven_seq;       /* sequence number of the peer's newest proven message */
        uint32_t leader_seq;       /* sequence number of the peer's newest message as this node's leader */
        uint32_t next_seq;         /* sequence number of the next message to the peer */
        struct sent_message *sent; /* ring buffer of SENT_HISTORY_SIZE entries */
        span round_trip;           /* last measured round-trip time */
        instant config_since;      /* since when the configurations differ or match, if not logged yet */
        struct peer_link link[CLUSTER_LINKS_MAX];

        instant first_heard; /* when the peer's current incarnation was first heard */
        instant up_since;
        instant penalty_lowered_at; /* when the peer's penalty for failing health checks last decreased */
        uint8_t flaps;              /* recent failures; each one doubles the failback delay */
        instant flapped;
        bool prevote_given; /* this node granted the peer's pre-vote request for `prevote_term` */
        uint32_t prevote_term;
        struct cluster_command_result result; /* result of the newest operator command from the peer */
        struct version result_due;            /* `result` is sent once this version is committed */
        struct delay_summary delays;
        instant stalled_at; /* arrival of the peer's last delay report, which named the pause `stall` */
        span stall;
        span time_without_report; /* how long the peer has sent messages without a delay report */
        /* times of this node's last and next delay report to the peer */
        instant delay_report_sent, delay_report_due;
        struct restart_report restart; /* the latest report of the peer's current incarnation */
        instant restart_due;           /* time of this node's next such report to the peer */
        struct peer_fencing_state fencing;
};
