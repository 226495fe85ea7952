/* brain.h - the brain's memory and the steps it is made of; for the files of src/cluster only.
 *
 * A step applies one event and then settles: a fixed row of small, idempotent passes that bring what we do in
 * line with what we know. No pass waits for another; each may run at any time and finds nothing to do most of
 * the time.
 *
 *     locks_update      which locks there are
 *     lease_expire      what we hold without a lease is let go, before anything else is looked at
 *     (the event)
 *     peers_watch       who is there, who is late, who is gone
 *     pacing_settle     how late things come, and who must know
 *     memory_settle     who cannot write its state
 *     arbiter_watch     whether a voter is missing that the arbiter must stand in for
 *     election_settle   campaigns, votes, leading, stepping down
 *     leader_settle     the leader's lease, commits
 *     order_settle      what operators here have ordered, and how it ended
 *     foresee           what may have to be taken soon is asked about early
 *     copies_settle     whose copies the owner of copied data counts on
 *     govern            the leader's decisions: the next version of the document
 *     detach_settle     whether the groups of this node need a lease
 *     tenure_settle     what this node starts and stops
 *     copies_conclude   what engines of copied data are to do
 *     leave_settle      whether a node that leaves can go
 *     membership_settle whether a core with other numbers of the nodes is to follow this one
 *     arbiter_settle    what a strong arbiter is asked
 *     speak_settle      who must hear from us
 */
#pragma once

#include "cluster/cluster.h"
#include "cluster/detach.h"
#include "cluster/migration_state.h"
#include "cluster/placement.h"

#define FLAPS_MAX 6   /* losses of a node that count: its groups return after half a minute at the latest */
#define SENT_MAX  256 /* messages to one peer whose send times are remembered: over 5 D at the usual rates */

struct sent {
        uint32_t seq;
        instant at;
        uint32_t led_term; /* sent as leader of that term; 0: not as leader */
};

struct peer_link {
        instant heard;  /* newest message on it */
        instant paced;  /* the same, to measure the next silence by; LONG_AGO: not yet */
        bool they_hear; /* as they last said */
        bool late;      /* warned of */
};

/* What the peer's newest proven message says of itself, by our indices. */
struct peer_facts {
        uint32_t members;
        uint64_t config;
        bool invalid_voter, leaving, resigned, leads, left, detached;
        uint32_t term;
        uint8_t feature_level;
        struct version newest, committed;
        span watchdog;
        uint8_t disk_error; /* as in struct message */
        uint16_t penalty;
};

/* And what it says of one group. */
struct group_facts {
        bool knows, unable;
        struct hold hold;
        struct copy copy;
};

/* Its powering off, as the node that leads sees it, beside the document. */
struct fencing {
        bool running;      /* ACTION_FENCE has not ended */
        bool ordered;      /* by an operator: at once, without limit */
        instant due;       /* LONG_AGO: not wanted */
        uint64_t boot;     /* newest one known when it began, */
        uint64_t off_boot; /* and once it was off: to be written into the document */
        instant off_at;
        uint8_t tries; /* since first_try */
        instant first_try;
        uint8_t failures; /* in a row; 2: or more */
        bool limit_told;
};

struct peer {
        /* looked at in each step: together */
        instant heard;         /* newest message that proves that it hears us now */
        instant heard_at_all;  /* newest message */
        instant silent_from;   /* since when we have listened in vain: `heard_at_all`, less the time we stood
                                 still.  A weak arbiter outvotes the silent only: over a one-way link the one
                                 that hears  gives way to the one that does not, and never do both take */
        instant beat_due;      /* when it must hear from us again, */
        instant again_due;     /* and when, if it does not answer */
        instant document_due;  /* when the document may be sent to it again */
        instant answered;      /* send time of our newest message, as leader of this term, that it answered */
        instant granted_until; /* no lease that we gave it lasts longer */
        bool up;               /* as told in the notes */
        bool speak;            /* it must hear from us at the end of this step */
        bool beat;             /* and, if we lead, it is to answer */
        bool owes_answer;      /* its beat is not answered yet */
        bool owed_grant;       /* it has answered ours, and waits for its lease */
        bool config_told;      /* that its configuration differs, as told in the notes, */
        bool prevoted, voted;  /* by it to our campaign */
        bool paces;            /* has said how late things come there: `pace`, */
        bool repeats;          /* and as in struct pace_word */
        struct peer_facts is;
        struct incarnation incarnation;
        uint32_t heard_seq;   /* newest message heard, */
        uint32_t proven_seq;  /* newest that proved that it hears us, */
        uint32_t lead_seq;    /* newest that it sent as our leader */
        uint32_t next_seq;    /* of ours to it */
        struct sent *sent;    /* SENT_MAX of them */
        span way;             /* there and back, the last time that it answered */
        instant config_since; /* since when its configuration is otherwise than told */
        struct peer_link link[CLUSTER_LINKS_MAX];

        instant met; /* when this incarnation was first heard */
        instant up_since;
        instant eased; /* when its penalty became less */
        uint8_t flaps; /* times lost lately; each doubles the wait before groups return */
        instant flapped;
        bool prevote_given; /* by us to it, */
        uint32_t prevote_term;
        struct order_result result; /* of its newest order */
        struct version result_due;  /* said once this version is committed */
        struct pace_view pace;
        instant stood_at; /* when it last said so, and for how long it had stood still before that */
        span stood;
        span wordless;               /* for so long it has spoken since, and said nothing of that */
        instant pace_said, pace_due; /* by us to it: last, and next */
        struct fencing fencing;
};

enum role { ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER };

/* Digests of the groups that a group restarts with, and of the epochs in which they run. */
struct providers {
        uint64_t groups, epochs;
};

/* One group on this node. */
struct tenure {
        enum hold_state hold;
        struct epoch epoch;  /* held, being started or being stopped */
        struct epoch sealed; /* never started again */
        bool warm_ready;
        bool released; /* STOPPING: all that is exclusive is gone */
        bool unasked;  /* STOPPING: the stop has still to be asked for */
        bool start_failed, refused;
        bool ended;           /* of `sealed`, as in struct copy */
        bool unfit, unable;   /* as in struct message */
        bool adopted;         /* STARTING: not started by this core, */
        bool goes_on;         /* and it had started */
        instant retry;        /* STUCK: when the stop is tried again */
        const char *stop_why; /* STOPPING; NULL: to clean up */
        bool conflict; /* for the status only: the last attempt to start, on any node, found an address in use */
        char failure[NOTE_TEXT];    /* the cause of the last failure */
        char lacks[160];            /* unfit: why, */
        bool files;                 /* and that it is for files */
        bool restarting;            /* as CLUSTER_EV_RESTARTING said */
        bool announces_restart;     /* the other nodes are being told of that restart */
        struct providers providers; /* at its start */
        bool unmanaged_on_disk;     /* see maintenance_track() */
        struct migrating migration;
};

/* The copy of one group's data that this node has; and what its engine does with the others', if it leads. */
struct copies {
        enum copy_state state;
        uint64_t position;
        bool out;       /* has seen itself outside of the set: once it is in again, its data may be marked */
        uint8_t former; /* who was last heard to have the group, but for us */
        struct epoch epoch; /* ours, which the rest is of */
        struct copies_promise own;
        uint64_t joining;        /* whom the engine may begin to wait for */
        struct copies_seen seen; /* as the engine last said */
        bool leads;              /* it has said so in this epoch */
        struct cluster_copies said;
        instant well[CLUSTER_NODES_MAX];   /* when that node's copy last answered, */
        instant marked[CLUSTER_NODES_MAX]; /* and when it last bore our mark */
        uint32_t joins[CLUSTER_NODES_MAX]; /* the revision since which it is in `joining` */
};

/* One group as its leader sees it, beside the document. */
struct care {
        instant forgive[CLUSTER_NODES_MAX]; /* when a failure of that node is forgotten */
        uint8_t refused_node;
        instant refused_until;
        instant able_since; /* it waited for a node that can serve it, and there is one since then; NEVER:
                               it waits still; LONG_AGO: it did not */
        uint8_t refusals;
        bool blocked_told;
        struct epoch owed_epoch;       /* ours, for which somebody has not been proven to have let go; */
        instant owed_since;            /* since when we know */
        struct epoch foreseen;         /* of a silent owner, whose end has been thought of; */
        bool asked;                    /* then it would come here, and the network is asked */
        struct epoch ended;            /* newest epoch that ended with its engine, */
        uint8_t ended_node;            /* there, */
        instant ended_at;              /* then; */
        uint8_t ended_times;           /* so often in a row */
        instant maintenance_since;     /* from when maintenance.left counts; LONG_AGO: not yet */
        struct epoch failed_migration; /* the next move from this epoch is not live */
        instant idle_since;            /* a lock that nobody has or wants; LONG_AGO: it is not */
};

/* Of a node's disk, as told in the notes. */
struct disk_told {
        bool failed;
        instant since; /* since when it is otherwise; LONG_AGO: it is not */
};

/* How the cluster finds its speed (find_speed.c). */
struct pacing {
        struct pace pace;
        struct pace_view own; /* what `pace` came to when last looked at, */
        bool look;            /* and whether it may come to more now */
        instant stood_at;     /* when we last woke late, */
        span stood;           /* and by how much */
        span heartbeat;       /* in force at the last step; */
        span slow;            /* until a moment ago others spoke as seldom as that */
        instant slow_until;
        span told;       /* `dead`, in the notes */
        span dead;       /* leader: chosen, */
        instant changed; /* then */
};

struct cluster {
        const struct cluster_settings
                *settings; /* `own`: what was given to us, and the locks behind its groups */
        struct cluster_settings own;
        struct epoch locks_sealed; /* the highest of all locks that are gone */
        struct timing timing;      /* in force: the document's */
        struct incarnation self;
        instant now; /* of this step */
        instant started;
        instant stepped; /* time of the step before */
        bool first_core;
        bool ever_heard; /* any peer since the start */
        uint64_t known;  /* bit i: the core before us had heard node i */

        struct cluster_state state; /* as it should be on disk */
        struct document committed;
        bool valid; /* has valid state, so may vote */
        uint32_t save_serial, saved_serial;
        uint32_t saved_term;
        uint8_t saved_vote;
        struct version saved_version;
        struct { /* what the write under way will have saved */
                uint32_t serial, term;
                uint8_t vote;
                struct version version;
        } writing;
        struct {
                uint8_t error;       /* errno of the newest try to write; 0: it is written */
                bool relieving;      /* our campaign is against a leader that lives, but cannot write */
                instant relieve_due; /* when we may ask again to lead for one who cannot write */
                struct disk_told told[CLUSTER_NODES_MAX];
        } memory;

        enum role role;
        uint8_t leader; /* of state.term */
        instant leader_heard;
        instant campaign_due; /* not before this */
        instant campaign_end; /* give up then */
        instant campaign_began;
        enum ballot_kind campaign;
        uint8_t tries;
        bool prevoted, voted; /* by ourselves to our campaign */
        instant take_after;   /* rule 1: nothing is taken from a silent node before */
        instant commit_after; /* leader: the same for takings that it was elected with and that may not be
                                 committed */
        instant elected;
        bool alone_elected; /* by a weak arbiter in place of a voter: our document may have been overtaken */
        instant lead_lease_end; /* what a quorum's answers in this term give */
        instant lease_missed_since;
        struct version alone; /* newest version that we committed by a weak arbiter in place of a voter */
        bool resigned, leaving, left, quorum_told;
        instant resigned_at;
        struct detach detach;

        instant arbiter_needed_until;
        instant arbiter_due;
        instant arbiter_granted; /* weak: when the question left that it last said yes to; LONG_AGO: none */
        bool arbiter_refused;
        span arbiter_age;             /* weak: of its vote */
        struct {                      /* strong: another voter */
                bool prevoted, voted; /* for our campaign */
                instant renewed; /* when the newest question left that it renewed our lease of this term by */
                instant answered;                  /* when it last answered anything; LONG_AGO: never */
                bool vote_told, silent_told, lost; /* as told in the notes; as it says itself */
                bool older;                        /* why it is lost */
                struct version stored;             /* document that it keeps, as it last said */
                enum arbiter_ask asked;            /* newest question, */
                uint32_t asked_term;               /* its term */
                struct version asked_to_keep;      /* and document */
        } arbiter;

        struct pacing pacing;
        uint16_t penalty; /* this node's */
        instant eased;    /* when it became less */
        span watchdog;    /* ours, armed; 0: not */
        bool has_storage; /* this node has been unfenced, and has not lost its access since */

        struct cluster_promise promise;
        struct peer peer[CLUSTER_NODES_MAX];
        uint8_t unnamed_count;

        uint32_t next_order;
        struct order order[TODO_ORDERS_MAX]; /* of this node's operators, oldest first */
        instant order_end[TODO_ORDERS_MAX];
        uint8_t order_count;
        bool order_applied;                       /* order[0], by us as leader, in... */
        struct version order_version;             /* ...this version: done once it is committed */
        instant standby_since[CLUSTER_NODES_MAX]; /* leader: from when standby_left counts */
        instant maintenance_since;
        instant node_maintenance_since[CLUSTER_NODES_MAX];

        uint8_t level_missed;          /* of a document that we cannot read, as told in the notes */
        struct version timing_version; /* leader: the document that brought this timing, or our first; */
        uint64_t timing_known;         /* bit i: node i has it, committed and on disk; */
        instant timing_common;         /* since when all have; NEVER: not yet */
        instant timing_wanted;         /* since when files want another; LONG_AGO: they do not */
        instant rearrange_due;         /* LONG_AGO: not wanted */
        const char *timing_objection;  /* that has been told, */
        uint8_t timing_objector;       /* and against whom */
        bool abreast; /* nobody can have gone on without us since we last had the newest document */
        bool edited;  /* the document, in this step */
        bool changed; /* something all peers should know at once */
        struct todo *todo;

        /* What follows is large, and void where no such group or node is: most of a core's memory is never touched. */
        struct tenure tenure[CLUSTER_GROUPS_MAX];
        struct care care[CLUSTER_GROUPS_MAX];
        struct copies copies[CLUSTER_GROUPS_MAX];
        struct group_facts facts[CLUSTER_GROUPS_MAX][CLUSTER_NODES_MAX]; /* by whom, of any number */
        struct cluster_tenure unnamed[CLUSTER_GROUPS_MAX]; /* groups that our settings do not have */
        struct sent sent[CLUSTER_NODES_MAX][SENT_MAX];
};

/* A group that we have not had before: nothing is known of it. */
void group_begin(struct cluster *c, uint8_t g, struct tenure tenure);

/* --- small questions, answered in cluster.c --- */
static inline bool is_self(const struct cluster *c, uint8_t node)
{
        return node == c->settings->self;
}
/* What the newest document says of the group; NULL: nothing. */
static inline const struct assignment *assigned(const struct cluster *c, uint8_t g)
{
        return document_group_at(&c->state.document, c->settings->group[g].id, g);
}
const char *node_name(const struct cluster *c, uint8_t node);
int group_index(const struct cluster *c, uint32_t id);
/* The digest that every message must bear for anything in it to count: those who founded the cluster, and the
 * arbiter that they share. */
uint32_t members(const struct cluster *c);
/* Whether our settings number the nodes as the document does. */
bool arranged(const struct cluster *c);
/* Heard within `silence`, with proof that it hears us. */
bool peer_heard_within(const struct cluster *c, uint8_t node, span silence);
/* Whether its votes and answers count. */
bool peer_counts(const struct cluster *c, uint8_t node);
bool leads_with_lease(const struct cluster *c);
/* The highest that this node understands (rule 27). */
uint8_t feature_level(const struct cluster *c);

void note(struct cluster *c, enum note_kind kind, enum code code, const char *subject, const char *format,
          ...) __attribute__((format(printf, 5, 6), cold));
/* As note(), with the epoch in which the group has started. */
void note_started(struct cluster *c, uint8_t group, struct epoch epoch);
void act(struct cluster *c, enum cluster_action_kind kind, uint8_t group, struct epoch epoch, bool probe);
void act_on_node(struct cluster *c, enum cluster_action_kind kind, uint8_t node);
void save(struct cluster *c);

/* voters.c */
struct voters {
        uint64_t set[2];
        uint8_t count; /* 2 while they change */
};
struct voters voters_of(const struct cluster *c);
/* Who is in any of the sets. */
uint64_t voters_all(const struct cluster *c);
/* Whom our file names. */
uint64_t voters_named(const struct cluster *c);
static inline bool is_voter(const struct cluster *c, uint8_t node)
{
        return voters_all(c) & 1ULL << node;
}
uint8_t votes_needed(const struct cluster *c, uint64_t set);
/* Whether these nodes, and a strong arbiter or not, are a quorum of each set. */
bool votes_suffice(const struct cluster *c, uint64_t nodes, bool strong);
/* The same where a weak arbiter has said yes, and votes wherever it may stand in. */
bool votes_suffice_with_weak(const struct cluster *c, uint64_t nodes, span silence);
/* Until when a quorum of each set supports us: each vote for a lease from when it was asked for what it gave.
 * LONG_AGO: some set does not. */
instant quorum_supports_until(const struct cluster *c, bool with_arbiter);
/* ABSENT where no set has one beside it. */
enum cluster_arbiter arbiter_kind(const struct cluster *c);

/* hear.c */
void hear_message(struct cluster *c, const struct message *m, uint8_t link);
void hear_copy(struct cluster *c, uint8_t from, uint8_t link);
void peers_watch(struct cluster *c);
/* Send time of message `seq` to that peer, or NULL if it was too long ago. */
const struct sent *sent_find(const struct peer *p, uint32_t seq);

/* find_speed.c */
/* A step begins, and nothing of it has been looked at. */
void pacing_wake(struct cluster *c);
void pacing_heard(struct cluster *c, const struct message *m, uint8_t link);
void pacing_copy(struct cluster *c, uint8_t node, uint8_t link);
void pacing_arbiter(struct cluster *c, instant asked);
/* Another core speaks there. */
void pacing_forget(struct peer *p);
void pacing_say(struct cluster *c, instant now, uint8_t to, struct pace_word *w);
void pacing_settle(struct cluster *c);
/* Whether the cluster chooses heartbeat and dead; else the files' are wanted. */
bool pacing_chooses(const struct cluster *c);
/* The leader: begins, and chooses. */
void pacing_begin(struct cluster *c);
void pacing_govern(struct cluster *c);
/* What is to come into force: the file's, or what was chosen. */
struct timing timing_wanted(const struct cluster *c);

/* arbiter.c */
void arbiter_watch(struct cluster *c);
void arbiter_answered(struct cluster *c, const struct cluster_event *event);
/* It has renewed what was asked then, and need not be asked again at once. */
void arbiter_rests(struct cluster *c, instant asked);
/* Whether a weak one's vote may count now: only in the place of voters that are silent; and for `votes` and
 * commits also of those that cannot write. A lease rests on their answers. */
bool arbiter_stands_in(const struct cluster *c, uint64_t set, span silence, bool votes);

/* arbiter_strong.c */
static inline bool arbiter_is_strong(const struct cluster *c)
{
        return arbiter_kind(c) == CLUSTER_ARBITER_STRONG;
}
/* D and L of its own: no shorter than the nodes'. */
span arbiter_dead(const struct cluster *c);
span arbiter_lease(const struct cluster *c);
void arbiter_settle(struct cluster *c);
void arbiter_strong_answered(struct cluster *c, const struct cluster_event *event);

/* election.c */
void election_resume_term(struct cluster *c, uint32_t term);
void election_settle(struct cluster *c);
void election_heard(struct cluster *c, uint8_t from, const struct message *m);
void step_down(struct cluster *c, const char *why);
void stand_again(struct cluster *c, const char *why);
void term_raise(struct cluster *c, uint32_t term);
/* Nothing is taken from a silent node until the promises of a voter are over that answered `age` ago (rule
 * 1). */
void raise_take_after(struct cluster *c, span age);
/* The same where it is known how long they last still. */
void raise_take_after_left(struct cluster *c, span left);
instant election_due(const struct cluster *c);

/* leader.c */
void leader_begin(struct cluster *c);
void leader_settle(struct cluster *c);
void leader_heard(struct cluster *c, uint8_t from, const struct message *m);
void follower_heard_leader(struct cluster *c, uint8_t from, const struct message *m);
void document_adopt(struct cluster *c, const struct document *d, uint8_t from);
/* Until when a silent node may still be holding a lease: nothing is taken from it before. */
instant leases_over(const struct cluster *c, uint8_t node);
span grant_length(const struct cluster *c, instant now);
/* Until when our lease as leader lasts by the nodes' answers alone. */
instant lease_without_arbiter(const struct cluster *c);
/* Others vote now: what those before supported for longer is over, for none of these waits for that. */
void leader_by_new_voters(struct cluster *c);

/* govern.c */
void govern(struct cluster *c);
uint64_t boot_of(const struct cluster *c, uint8_t node);
/* govern_members.c */
void govern_members(struct cluster *c);
/* Raises the feature level to `level` if necessary. False: a node is offline or does not support that level. */
bool govern_require_level(struct cluster *c, uint8_t level);
/* govern.c */
struct document *document_edit(struct cluster *c);
#define BOOT_ANY 0 /* the boot was not recorded: only what the node itself says counts */
bool peer_released(const struct cluster *c, uint8_t node, uint8_t group, uint64_t boot, struct epoch epoch);
/* Whether `node` says that it holds that very epoch. */
bool peer_holds(const struct cluster *c, uint8_t node, uint8_t group, struct epoch epoch);
const struct hold *hold_of(const struct cluster *c, uint8_t node, uint8_t group);
/* What the node says of it, also if that is this node. */
struct hold hold_on(const struct cluster *c, uint8_t node, uint8_t group);
struct hold tenure_hold(const struct cluster *c, uint8_t group);
struct epoch next_epoch(struct cluster *c);
/* Its entry in the document, which is made if need be. NULL: that is full. */
const struct assignment *govern_known(struct cluster *c, uint8_t g);
/* What is kept of a group beside its place. False: it is not placed in this turn. */
bool govern_tend(struct cluster *c, uint8_t g, const struct assignment *a);
/* Gives the lock to that node, or to nobody, as soon as who has it is proven to have let go, or its time is over. */
void govern_place(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
void blame(struct cluster *c, uint8_t g, uint8_t node, const char *what);
void forgive(struct cluster *c, uint8_t g, const struct assignment *a);

/* copies.c */
static inline bool has_copies(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].copies;
}
/* This node begins to lead under its tenure's epoch. */
void copies_begin(struct cluster *c, uint8_t g);
/* The core before us did. */
void copies_resume(struct cluster *c, uint8_t g, const struct copies_promise *promise);
void copies_settle(struct cluster *c);
void copies_conclude(struct cluster *c);
void copies_event(struct cluster *c, const struct cluster_event *event);
/* What this node says of its copy, and asks for. */
struct copy copies_say(const struct cluster *c, uint8_t g);
/* What the node says, also if that is this one. */
struct copy copy_on(const struct cluster *c, uint8_t node, uint8_t g);
instant copies_due(const struct cluster *c);

/* copies_govern.c */
/* Whether every member knows of copies: before, nothing of them is decided, and none of them starts. */
bool copies_in_force(const struct cluster *c);
/* What the node's copy makes it to the group; FIT: nothing is in its way. */
enum place copies_place(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node);
void copies_govern(struct cluster *c);
void copies_doubt(struct cluster *c);
/* The owner has let go because its engine had ended: others go first, and it has to wait if that repeats. */
void copies_ended(struct cluster *c, uint8_t g, const struct assignment *a);
bool copies_pause(const struct cluster *c, uint8_t g, const struct assignment *a);
enum order_error copies_accept(struct cluster *c, uint8_t g, uint8_t node);

/* copies_tell.c */
/* Whom a group that nobody has waits for, and the order that accepts a loss; false: it is not that. */
bool copies_blocked(const struct cluster *c, uint8_t g, const struct assignment *a,
                    struct state_reason *ret_reason);
void copies_explain(const struct cluster *c, uint8_t g, const struct assignment *a, char *text, size_t size);

/* lock.c */
static inline bool is_lock(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].lock;
}
/* Whether a program somewhere asks for one. */
bool locks_wanted(const struct cluster *c);
/* Before a step: which there are. Indices of locks may change. */
void locks_update(struct cluster *c);
/* Puts them behind the groups of other settings. False: there is no room. */
bool locks_keep(const struct cluster *c, struct cluster_settings *next);
/* The core before us knew it. False: it held nothing of it. */
bool lock_resume(struct cluster *c, const struct cluster_tenure *was);
void lock_ask(struct cluster *c, const char *name, bool wanted);
/* Before what is done with every group. */
void lock_settle(struct cluster *c, uint8_t g);
void lock_say(const struct cluster *c, struct message *m);
void lock_heard(struct cluster *c, const char *name);
void locks_govern(struct cluster *c);
enum order_error lock_take_away(struct cluster *c, uint8_t g);

/* fitness.c */
/* Whether it may be given a lock that it asks for. */
bool may_have_locks(const struct cluster *c, uint8_t node);
enum place fitness(const struct cluster *c, uint8_t g, uint8_t node);
/* Whether one of the groups in the mask `company` has failed on the node. */
bool company_failed(const struct cluster *c, uint64_t company, uint8_t node);
bool peer_present(const struct cluster *c, uint8_t node);
void placement_ask(const struct cluster *c, struct placement_query *ret_query);

/* after.c */
/* What the group starts after and which is not started yet, or NULL. */
const struct cluster_group *waits_for(const struct cluster *c, uint8_t g);
/* Whether any group that comes after it is still held: on this node, or on any that we hear. */
bool dependents_hold(const struct cluster *c, uint8_t g, bool here);

/* Whether dependents on this node use the local instance of a group that runs everywhere, and not just any instance. */
bool after_uses_local(const struct cluster *c, uint8_t g);

/* everywhere.c */
/* Whether it has no owner any more, and nobody is left who may still hold it. */
bool everywhere_may_begin(const struct assignment *a);
void everywhere_govern(struct cluster *c, uint8_t g);
/* One step towards having one node: to be called until it may be given to one. */
void everywhere_end(struct cluster *c, uint8_t g);
/* A node that may still run what is to have one node, as far as we know; NODE_NONE: none does. */
uint8_t everywhere_runner(const struct cluster *c, uint8_t g);
/* Whoever has ended the group may start it again. */
void everywhere_renew(struct cluster *c, uint8_t g);
void everywhere_settle(struct cluster *c, uint8_t g);

/* fencing.c */
void fencing_settle(struct cluster *c);
/* Whether the group cannot start on this node before the node has been unfenced. */
bool waits_for_storage(const struct cluster *c, uint8_t g);
void fencing_distrust(struct cluster *c);
void fencing_distrust_former(struct cluster *c, uint64_t nodes);
/* The same for what is committed alone while leading. */
void fencing_doubt(struct cluster *c);
/* Whether a voter without which it was committed may start this group's data too. */
bool fencing_in_doubt(const struct cluster *c, uint8_t g);
void fencing_ended(struct cluster *c, const struct cluster_event *event);
enum order_error fencing_order(struct cluster *c, const struct order *o);
/* Whether it was powered off for certain, and nothing newer of it is known. */
bool fenced(const struct cluster *c, uint8_t node);
/* What makes it certain that this holder has let go without saying so; NULL: nothing does. */
const char *debt_settled(const struct cluster *c, const struct debt *d);
/* Of a node that is there and cannot say that it let go. */
#define UNNAMED_ADVICE "add the group to that node's configuration and run 'haven reload' there"
/* What will pay it, and what a person can do. */
void debt_advice(const struct cluster *c, uint8_t group, const struct debt *d, char *text, size_t size);

/* membership.c */
/* Takes over the timing that our document has; after every change of it. */
void membership_apply(struct cluster *c);
/* A leader begins: its document says what is in force. */
void membership_begin(struct cluster *c);
/* The leader: one step from what is in force to what all files want. */
void membership_govern(struct cluster *c);
/* What a leader's first document says of who is there. */
void membership_found(struct cluster *c);
/* We have no document yet, and this one is of a cluster that has taken us in: we are of that one. */
void membership_join(struct cluster *c, const struct document *d, uint8_t from);
/* Whether the document numbers us as our settings do. */
bool names_us(const struct cluster *c, const struct document *d);
bool self_arranged(const struct cluster *c, const struct document *d);
void membership_settle(struct cluster *c);

/* memory.c */
/* Whether the node says that it cannot write its state, and hears us. */
bool cannot_write(const struct cluster *c, uint8_t node);
/* The same, and we have on disk all that it knows: it would vote for us. */
bool forgoes_vote(const struct cluster *c, uint8_t node);
void memory_saved(struct cluster *c, uint32_t serial);
void memory_failed(struct cluster *c, uint8_t error);
/* When we may ask to lead in the place of a leader that cannot write; NEVER: there is none. */
instant relieve_due(const struct cluster *c);
void relieve_begin(struct cluster *c);
/* Whether nobody may know of our term yet: it would end the lead of one who lives, and our own vote is not
 * written. */
bool term_is_unsaid(const struct cluster *c);
void memory_settle(struct cluster *c);

/* foresee.c */
void foresee(struct cluster *c);
instant foresee_due(const struct cluster *c);

/* tenure.c */
void lease_expire(struct cluster *c);
void tenure_settle(struct cluster *c);
void tenure_event(struct cluster *c, const struct cluster_event *event);
void tenure_adopt(struct cluster *c);
void tenure_start(struct cluster *c, uint8_t g, struct epoch epoch);
void tenure_stop(struct cluster *c, uint8_t g, const char *why);
/* Groups that start after this one stop before it, if they leave this node with it or restart with it. */
bool tenure_dependents_go_too(const struct cluster *c, uint8_t g);
/* Given what nobody here wants any more: it is over before it begins (rule 12). */
void tenure_forgo(struct cluster *c, uint8_t g);
/* Given what our file says runs everywhere: we do not start it, and say so. */
void tenure_decline(struct cluster *c, uint8_t g);
/* Rule 17: told to let go of what it never held, a node seals it and says so. */
void tenure_seal_unheld(struct cluster *c, uint8_t g, const struct assignment *a);
/* STUCK: tries the stop once more when it is time. */
void tenure_stop_again(struct cluster *c, uint8_t g);

/* maintenance.c */
/* As in maintenance.h. */
bool is_suspended(const struct cluster *c, uint8_t g);
/* Whether the group is suspended, or the node or the whole cluster is in maintenance. */
bool is_unmanaged_on(const struct cluster *c, uint8_t g, uint8_t node);
/* Whether this node must stop the group by itself, because havend is stopping and the leader will not move the group. */
bool maintenance_stops_now(const struct cluster *c, uint8_t g);
/* Of a group that no core of this boot has known: whatever may run of it is stopped before it is given, unless haven has never
 * managed it. */
struct tenure tenure_unknown(const struct cluster *c, const struct cluster_group *group);
void maintenance_track(struct cluster *c, uint8_t g);
/* Whether a node that is online runs a release below FEATURE_MAINTENANCE. */
bool maintenance_is_unsupported(const struct cluster *c);
enum order_error maintenance_order(struct cluster *c, const struct order *o);
/* Corrects the state and the reason of a suspended group, which must not promise a start or a failover. */
enum group_state maintenance_status(const struct cluster *c, uint8_t g, enum group_state state,
                                    struct state_reason *r);

/* unnamed.c */
void unnamed_keep(struct cluster *c, const struct cluster_tenure *t);
/* It is the configuration's again: what of it was sealed stays so. Not one of them: `t` is left as it is. */
void unnamed_resume(struct cluster *c, uint32_t group, struct tenure *t);
bool unnamed_runs(const struct cluster *c);
void unnamed_promise(const struct cluster *c, struct cluster_promise *p);
void unnamed_say(const struct cluster *c, struct message *m);

/* order.c */
void order_take(struct cluster *c, const struct order *order);
void order_settle(struct cluster *c);
void order_heard(struct cluster *c, uint8_t from, const struct message *m);

/* leave.c */
void leave_settle(struct cluster *c);

/* speak.c */
void speak_settle(struct cluster *c);
/* That peer has answered what was sent then; NULL: it is too long ago to be known. */
void speak_answered(const struct cluster *c, struct peer *p, const struct sent *s);
instant speak_due(const struct cluster *c);
