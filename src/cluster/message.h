/* message.h - what nodes say to each other: one kind of message, the whole state of its sender, said again
 * and again. Nothing depends on one message arriving (rules.md rule 17); a newer one replaces all before
 * it.
 *
 * This is the decoded form; src/heartbeat puts it on the wire. Nodes are indices in the sorted membership,
 * the same everywhere, guarded by `members`. */
#pragma once

#include "base/instant.h"
#include "cluster/document.h"
#include "cluster/pace.h"

#include <stdbool.h>
#include <stdint.h>

#define NODE_NONE 0xff

/* Who is speaking: which boot of its supervisor, and which core under that supervisor. Both only grow. */
struct incarnation {
        uint64_t boot;
        uint32_t core;
};

/* Proof that the sender hears the receiver now: the newest message of the receiver that it has heard. */
struct echo {
        struct incarnation of; /* the receiver's, as heard */
        uint32_t seq;
};

/* A follower's answer to its leader (rule 4): promises bind to it, echoes never do. */
struct answer {
        bool present;
        uint32_t term;
        uint32_t seq; /* of a message that the leader sent as leader of that term; its incarnation is the
                         echo's */
};

/* The leader's grant of a lease (rules 9, 10), counted by the receiver from when it sent message `seq`. */
struct grant {
        bool present;
        uint32_t seq;
        span length;
        struct version version; /* of the document that it holds under */
};

enum ballot_kind { BALLOT_NONE, BALLOT_PREVOTE, BALLOT_VOTE };

/* A candidate's request, and a voter's reply to it. */
struct ballot {
        enum ballot_kind kind;
        uint32_t term;
        bool reply;
        bool granted;
        span age; /* in a granted reply: since the voter last answered a leader, led, or started (rule 1) */
};

enum hold_state {
        HOLD_NONE,     /* holds nothing of it, and the epoch named is sealed (or none was ever held) */
        HOLD_WARM,     /* the warm part runs for the epoch named */
        HOLD_STARTING, /* from here on it may hold exclusive resources */
        HOLD_STARTED,
        HOLD_STOPPING,
        HOLD_STUCK,  /* a stop failed: it may hold them for good */
        HOLD_FAILED, /* started, but broken beyond mending in place */
};

/* What a node has of the data of a group that it may own: as its edge found it, by looking. */
enum copy_state {
        COPY_UNKNOWN, /* not looked yet: nothing is decided by it */
        COPY_NONE,    /* no data, and never any that the node remembers */
        COPY_FOUND,   /* data without our mark: a server from before haven, or a copy just made */
        COPY_MARKED,  /* bears the mark of the set in which this node last saw itself */
        COPY_STALE,   /* restored, replaced or gone: not what the node remembers, or somebody else's (K7) */
        COPY_STATES
};

/* What a node says of its copy of a group's data; and its request, if it is the one that is written. */
struct copy {
        uint32_t group; /* text_id of its name */
        enum copy_state state;
        uint64_t position; /* how far it is, for comparison and for people; 0: not known */
        bool ended;        /* the epoch that is sealed ended with its engine: nobody is to blame */
        /* The owner under `epoch` asks that `asked` be the set of those who are current. Said until it is
         * committed, or another request with a higher serial has taken its place. */
        uint64_t asked; /* 0: nothing */
        uint32_t serial;
        struct epoch epoch;
};

/* A node's progress in a live migration (migration.c). */
enum migration_phase {
        MIGRATION_NONE,
        /* of the source */
        MIGRATION_SENDING, /* the resource may reach the target at any time */
        MIGRATION_SENT,
        MIGRATION_FAILED,   /* the attempt is over, and the resource was still on the source afterwards */
        MIGRATION_CANCELED, /* no attempt was made, and none will be */
        /* of the target */
        MIGRATION_PREPARING,
        MIGRATION_REFUSED, /* it could not run the resource */
        MIGRATION_EXPECTING,
        MIGRATION_RECEIVING,
        MIGRATION_RECEIVED, /* migrate_from has ended, successfully or not */
        MIGRATION_PHASES
};

static inline bool migration_is_incoming(enum migration_phase phase)
{
        return phase >= MIGRATION_PREPARING;
}

struct hold {
        uint32_t group; /* text_id of its name */
        enum hold_state state;
        struct epoch epoch;  /* of what is held; with HOLD_NONE: the highest epoch sealed here */
        struct epoch sealed; /* the highest epoch sealed: never started again */
        bool unfit;          /* others are better for it now; of a lock: nobody there asks for it */
        bool refused;        /* the epoch `sealed` was not started: somebody else answers for its address */
        bool start_failed; /* the epoch `sealed` ended because it did not start or broke: counts as a failure.
                              With HOLD_STARTED: the group is restarting on that node (restart_with.c) */
        enum migration_phase migration;
        struct epoch migration_epoch; /* as in struct migration; none with MIGRATION_NONE */
};

/* An operator's order on its way to the leader. */
enum order_kind {
        ORDER_NONE,
        ORDER_MOVE,
        ORDER_STOP,
        ORDER_START,
        ORDER_CLEAR,
        ORDER_STANDBY,
        ORDER_ONLINE,
        ORDER_MAINTENANCE_ON,
        ORDER_MAINTENANCE_OFF,
        ORDER_FENCE,       /* power that node off */
        ORDER_CONFIRM_OFF, /* a person says that it is off */
        ORDER_ACCEPT, /* what that node has is the group's data from now on, whatever is lost; not known below
                         FEATURE_COPIES */
        /* A release below FEATURE_MAINTENANCE rejects a message with one of these. */
        ORDER_GROUP_MAINTENANCE_ON,
        ORDER_GROUP_MAINTENANCE_OFF,
        ORDER_NODE_MAINTENANCE_ON,
        ORDER_NODE_MAINTENANCE_OFF,
};

struct order {
        enum order_kind kind;
        uint32_t id;       /* counts up per core; 0: none */
        uint32_t group;    /* text_id, 0: none */
        uint8_t node;      /* NODE_NONE: none */
        span lasts;        /* 0: until revoked */
        uint32_t resource; /* text_id, 0: none; only if order_is_scoped_maintenance() */
};

static inline bool order_is_scoped_maintenance(enum order_kind kind)
{
        return kind >= ORDER_GROUP_MAINTENANCE_ON && kind <= ORDER_NODE_MAINTENANCE_OFF;
}

struct order_result {
        uint32_t id;  /* of the receiver's order that this answers; 0: none */
        int8_t error; /* 0 done; else enum order_error in cluster.h */
};

/* How late things come at the sender (pace.h): said each second, and at once when it stood still. */
struct pace_word {
        bool present;
        bool repeats; /* the sender asks again for what it misses, before the next beat. An earlier release does not */
        span stood; /* so long it stood still before it said this; 0: it did not */
        span ago;   /* in the place of `view.when` */
        struct pace_view view;
};

struct message {
        uint8_t from;
        uint8_t to;
        uint32_t from_id, to_id; /* text_id of their names, which say the same whoever numbers them; 0: an
                                    earlier release's */
        struct incarnation incarnation;
        uint32_t seq;      /* counts up per core incarnation, never repeats */
        bool wants_answer; /* a leader's beat: followers answer at once */
        bool wants_grant;  /* a follower's answer: the leader grants at once */
        bool readmits; /* a leader that has its lease without the receiver takes it in as a voter (rule 6) */
        uint32_t members;      /* digest of the membership; of another membership nothing counts */
        uint64_t config;       /* digest of the configuration file; a difference is shown */
        uint8_t feature_level; /* the highest that the sender understands (rule 27) */
        uint8_t hears;         /* bit i: the sender has lately heard the receiver on link i */
        bool invalid_voter;    /* has no valid state: its votes and answers do not count (rule 6) */
        bool leaving;          /* on its way out: give it nothing, take what it has */
        bool resigned;         /* led, and gave up leading: elect another at once */
        bool leads;            /* leader of `term` */
        bool left;             /* last words: holds nothing, exits now */
        bool detached;         /* asks to be marked as detached, or to stay so (rule 39) */
        span watchdog; /* the sender's is armed: so long after the end of its last lease its machine has
                          been reset if it still held anything; 0: not armed (rule 15) */
        uint32_t term;
        uint8_t leader;        /* of that term as far as known; NODE_NONE */
        struct version newest; /* document that the sender has on disk */
        struct version committed;
        struct echo echo; /* of the receiver; zero: has not heard it */
        struct answer answer;
        struct grant grant;
        struct ballot ballot;
        struct order order;
        struct order_result result;
        bool has_document;  /* the sender's newest, in full */
        uint8_t disk_error; /* errno by which it cannot write its state; 0: it can. It votes for nobody until
                               then. An earlier release does not say it */
        uint64_t unable;  /* bit i: the group of hold[i] cannot be served there yet, for want of a carrier, an
                            interface or an address of the node's own; it is unfit, too. An earlier release
                            does not say it */
        uint16_t penalty; /* by so much the sender is less preferred, though fit. An earlier release does not
                             say it */
        struct pace_word pace; /* an earlier release does not say it */
        char lock
                [DOCUMENT_NAME]; /* a program of the sender's asks for it, and its document lacks it; "" none. An
                                     earlier release does not say it */
        uint8_t hold_count;
        uint8_t copy_count;
        /* what follows is large, and void beyond the counts */
        struct hold hold[DOCUMENT_GROUPS_MAX];
        struct copy copy[DOCUMENT_GROUPS_MAX]; /* of groups with copies */
        struct document document;
};
