/* world.h - a whole cluster in virtual time: nodes that run src/cluster as it is, the network between them,
 * their disks, ledgers and supervisors, and the truth about who holds what. Deterministic: one seed, one run.
 */
#pragma once

#include "cluster/cluster.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define WORLD_NODES  64
#define WORLD_GROUPS 4
#define WORLD_LINKS  3
#define WORLD_LOCK   WORLD_GROUPS /* the lock, in the place of a group */

struct arbiter_model;

struct world_config {
        uint64_t seed;
        uint8_t nodes;
        uint8_t groups;
        uint8_t links;
        const struct arbiter_model *arbiter; /* world_arbiter.h; NULL: none at all */
        span heartbeat, dead;
        span pace;       /* nodes choose both by how late things come: a round of it; 0: as their files say */
        span pace_least; /* `dead` is no shorter than this */
        bool pace_unasked; /* they do because their files name no times; an earlier release does not, then */
        bool buffers;      /* a core that stood still finds what came meanwhile; else that is lost */
        span arbiter_dead; /* of the disk, if longer; 0: no */
        span delay_min, delay_max; /* of a packet */
        double loss;               /* of a packet on a link, 0..1 */
        double duplicate;
        double late;              /* it takes up to three seconds */
        bool keeps;               /* packets, to be brought again by world_replay() */
        span save_min, save_max;  /* of a write to disk */
        span start_max, stop_max; /* of a group */
        double start_fails;
        double drift;              /* largest, of each node's clock: 0.01 */
        double clock[WORLD_NODES]; /* the error of one node's clock, -0.01 to 0.01; 0: by chance */
        bool data;                 /* groups are exclusive in their data */
        uint8_t copies; /* of so many groups' data, from group0 on, each node has a copy (world_engine.h);
                               not with `data` */
        uint64_t asynchronous,
                never_promoted; /* of these groups, bit i: node i; asynchronous implies never promoted */
        bool strict;            /* they acknowledge no write without a replica */
        uint64_t older;         /* bit i: node i begins with haven 22ef7ed, as after world_older_release() */
        bool engines_slow;      /* they hear of what is wanted, and are heard, after a tenth of a second */
        bool fence;             /* every node can be powered off, */
        bool fence_reboots;     /* and is then switched on again; */
        double fence_fails;     /* so often the device says that it could not */
        bool unfence;           /* a group with data needs access to the storage: world_storage() */
        span watchdog;          /* every node has one of this time; 0: none */
        unsigned words;         /* of the three groups, how they stand to each other: WORDS_... */
        bool locks;             /* a program on each node may take a lock */
        bool everywhere;   /* the last group runs on all nodes; then there are two or more, and no words */
        uint8_t instances; /* of that group; 0: no limit */
        enum cluster_initial initial;       /* of group2 */
        uint32_t first_file;                /* as for world_configure() */
        uint64_t initial_standby;           /* bit i: node i */
        enum cluster_on_failure on_failure; /* of group0 */
        bool migrates;                      /* group0 is a guest that can be migrated live; with `data` */
        bool fences_after_stop_failure;     /* of group0 */
        bool unforgiving;                   /* failures are remembered until cleared */
        uint64_t founders;                  /* bit i: node i is there from the start; 0: all */
        bool story;                         /* keep what nodes tell, for world_story() */
        FILE *trace;                        /* NULL: none */
};

#define WORDS_WITH    1U  /* group1 goes with group0 */
#define WORDS_APART   2U  /* group2 keeps apart from group0 */
#define WORDS_AFTER   4U  /* group1 starts after group0 */
#define WORDS_ROOM    8U  /* a node carries two of them */
#define WORDS_RESTART 16U /* with WORDS_AFTER: group1 restarts with group0 */

enum violation {
        VIOLATION_TWO_OWNERS,  /* I1 */
        VIOLATION_NO_OWNER,    /* I2: not recovered in time */
        VIOLATION_MOVED,       /* I2, I4, I5: moved without cause, or too often */
        VIOLATION_TWO_LEADERS, /* I3: of one term */
        VIOLATION_FORK,        /* I3: one committed version with two contents, or one that vanished */
        VIOLATION_COMPANY, /* two on one node that are to be apart, or one started before what it comes after
                            */
        VIOLATION_REVIVED, /* I1: an epoch that is over runs again (rule 12) */
        VIOLATION_LOST,    /* I6: an acknowledged write */
        VIOLATION_STORM,   /* more messages than any reason accounts for */
        VIOLATION_COUNT
};
const char *violation_name(enum violation v);

struct world;

struct world *world_new(const struct world_config *config);
void world_free(struct world *w);

/* Runs `length` of true time. */
void world_run(struct world *w, span length);
/* Runs until every group is started on exactly one live node, or on all where it runs everywhere, at most
 * `most`. False if that did not come. */
bool world_settle(struct world *w, span most);
span world_now(const struct world *w);
/* What each node holds in truth, for who reads the story. */
void world_explain(const struct world *w, FILE *out);
/* Whether the words are kept, as they have to be once all has settled. */
bool world_keeps_company(const struct world *w);

/* From now on nothing is lost, late or slow, and what is started starts. */
void world_calm(struct world *w);

/* --- faults of the network --- */
void world_cut(struct world *w, uint8_t from, uint8_t to, uint8_t link, bool cut); /* one direction */
void world_cut_pair(struct world *w, uint8_t a, uint8_t b, bool cut);              /* both, all links */
void world_isolate(struct world *w, uint8_t node, bool cut);
/* What `from` sends to `to` takes so much longer from now on. */
void world_delay(struct world *w, uint8_t from, uint8_t to, span more);
void world_replay(struct world *w); /* some packets of before come again */
void world_stop_flapping(struct world *w);
void world_flap_node(struct world *w, uint8_t node, uint32_t times, span each);

/* --- faults of machines --- */
void world_power_off(struct world *w, uint8_t node);
void world_power_on(struct world *w, uint8_t node);
void world_kill_core(struct world *w, uint8_t node, span back_after);
/* havend dies and is started anew: what it ran is nobody's, until the new one has stopped it. */
void world_restart_haven(struct world *w, uint8_t node, span back_after);
void world_pause_core(struct world *w, uint8_t node, span length);
void world_pause_supervisor(struct world *w, uint8_t node, span length);
void world_pause_machine(struct world *w, uint8_t node,
                         span length); /* both; its clock goes on, and so does its watchdog */
void world_lose_state(struct world *w, uint8_t node);
void world_keep_state(struct world *w, uint8_t node); /* a copy of its disk as of now, */
bool world_restore_state(
        struct world *w,
        uint8_t node); /* put back: the node believes that it is then; false: none was kept */
/* haven 22ef7ed runs there, which does not know who cannot write, nor who cannot serve yet. */
void world_older_release(struct world *w, uint8_t node);
/* It is upgraded while it runs: `haven restart`. */
void world_later_release(struct world *w, uint8_t node);
/* Its disk takes so much longer, or fails each write. */
void world_disk(struct world *w, uint8_t node, span more, bool fails);

/* --- faults of services --- */
struct trouble {
        double start_fails, stop_fails;           /* on top of the world's */
        span start_more, stop_more;               /* an action that hangs */
        span connect_more;                        /* migrate_to takes this much longer to reach the target */
        enum cluster_action_kind migration_fails; /* this step always does; 0: none */
        bool answers_late; /* that it has started is said also after it was told to stop */
};
void world_trouble(struct world *w, uint8_t node, struct trouble trouble);
void world_break_group(struct world *w, uint8_t node, uint8_t group);
/* The node restarts the group's resources by itself. The world runs for `length` meanwhile. */
void world_restart_in_place(struct world *w, uint8_t node, uint8_t group, span length);
void world_unfit(struct world *w, uint8_t node, uint8_t group, bool unfit);
/* A carrier, an interface or an address of the node's own is missing: what is started there waits for it. */
void world_unable(struct world *w, uint8_t node, uint8_t group, bool unable);
/* The node's mirror has a backlog: the node does not become ready for a switchover, and if it is unable, that is the reason. */
void world_backlog(struct world *w, uint8_t node, uint8_t group, bool backlog);
/* Checks that only make the node less preferred. */
void world_penalty(struct world *w, uint8_t node, uint16_t penalty);
/* Whether the node has access to the storage. At first, all nodes have. */
void world_storage(struct world *w, uint8_t node, bool access);
void world_refuse_probe(struct world *w, bool refuse); /* probes see a living holder */

/* --- programs that take a lock --- */
void world_ask(struct world *w, uint8_t node, bool wants);
void world_give_back(struct world *w, uint8_t node); /* and asks again, if it wants it still */
uint32_t world_lock_id(void);

/* --- faults of databases: of group0's, where that has copies --- */
void world_break_engine(struct world *w, uint8_t node);
/* Their engines, of all groups, do not reach each other, though the nodes may. */
void world_part_engines(struct world *w, uint8_t a, uint8_t b, bool parted);
/* A backup of its data is made; and put back while the machine is off, or nothing in its place. False: it
 * cannot be. */
void world_keep_copy(struct world *w, uint8_t node);
bool world_restore_copy(struct world *w, uint8_t node, bool nothing);
/* A person is about to accept that writes are lost. */
void world_accept_loss(struct world *w);
/* How many writes of that group clients were told of. */
uint32_t world_acknowledged(const struct world *w, uint8_t group);

/* --- operators --- */
void world_leave(struct world *w, uint8_t node);
/* `haven detach`. The node may refuse. */
void world_detach(struct world *w, uint8_t node);
/* Whether havend has exited there and left the groups running. */
bool world_is_detached(const struct world *w, uint8_t node);
/* havend is started on such a node. */
void world_attach(struct world *w, uint8_t node);
void world_order(struct world *w, uint8_t node, struct order order);
/* The configuration file of the node: a number of its own for each content, 0 the first. Bit 0: other
 * failback, bit 1: other preference (what runs everywhere, not on the last node), bit 2: the last group is
 * not in it. With `reload` the running core is told; it may refuse. Else it is what the next core reads. */
void world_configure(struct world *w, uint8_t node, uint32_t file, bool reload);
/* Whether the core that runs there goes on with another: it was refused, or not told. */
bool world_file_waits(const struct world *w, uint8_t node);
/* Whom its file names; its core starts anew with that, as at `haven reload`. Who does not name another has no
 * link to it. */
void world_name_nodes(struct world *w, uint8_t node, uint64_t nodes);
/* A machine without a state is switched on, with a file that names these. */
void world_join(struct world *w, uint8_t node, uint64_t nodes);
uint64_t world_all_nodes(const struct world *w);
/* Whether all who run know these to vote, and that this is committed. */
bool world_has_voters(const struct world *w, uint64_t nodes);
#define FILE_SLOW   8  /* `dead` is four times as long, */
#define FILE_QUICK  16 /* heartbeat and dead are two fifths of it */
#define FILE_PLAIN  64 /* without `asynchronous`, `never_promoted` and `strict` */
#define FILE_TURNED 32 /* the last group runs on one node if else everywhere, and the other way round */
#define FILES       64
struct timing world_file_timing(const struct world_config *c, uint32_t file);
/* Whether that is in force, whole, on all nodes that are up. */
bool world_has_timing(const struct world *w, uint32_t file);
/* The least that a node which is up has seen in its document. */
uint8_t world_feature_level(const struct world *w);
/* Who cannot read what the others have reached meanwhile is given their release. */
void world_upgrade_left_behind(struct world *w);
/* `haven restart`: another core of that release (0: the first) goes on from the ledger. */
void world_restart_as(struct world *w, uint8_t node, uint32_t release);
/* Another release of haven starts on this node from now on. What a release says and understands:
 * settings_of_release() in world_machine.c. */
void world_upgrade(struct world *w, uint8_t node, uint32_t release);
/* One fault of the arbiter's own, by chance; and all of them mended. */
void world_arbiter_fault(struct world *w);
void world_arbiter_mend(struct world *w);
enum arbiter_fate {
        ARBITER_KEPT,     /* a copy is made, */
        ARBITER_PUT_BACK, /* and put back: the arbiter believes that it is then; */
        ARBITER_LOST,     /* it is gone; */
        ARBITER_RESTARTED /* it is read again */
};
void world_arbiter_memory(struct world *w, enum arbiter_fate fate); /* of a witness or etcd */
/* The node does not reach it. A strong one only. */
void world_arbiter_cut(struct world *w, uint8_t node, bool cut);

/* --- the truth --- */
bool world_up(const struct world *w, uint8_t node);
struct version world_arbiter_version(const struct world *w); /* of the document that a strong one keeps */
/* The node that holds it in truth (the group, or WORLD_LOCK), or NODE_NONE; the first one if two do. */
uint8_t world_holder(const struct world *w, uint8_t group);
bool world_runs(const struct world *w, uint8_t node, uint8_t group);
/* Whether the files of all who are up say that it runs everywhere. */
bool world_everywhere(const struct world *w, uint8_t group);
uint8_t world_leader(const struct world *w);        /* as the first live node that leads with a lease says */
bool world_copies_are_level(const struct world *w); /* as many count as can */
const struct cluster *world_brain(const struct world *w, uint8_t node);
uint32_t world_group_id(uint8_t group);
struct epoch world_epoch(const struct world *w, uint8_t node, uint8_t group); /* newest that it acted on */
span world_unheld(const struct world *w, uint8_t group);      /* total time in which no live node held it */
span world_gate_closed(const struct world *w, uint8_t group); /* total time in which a holder had no lease */
span world_both_held(const struct world *w, uint8_t group);   /* total time in which two did */
span world_both_longest(const struct world *w);               /* the longest single one, of any group */
uint32_t world_moves(const struct world *w, uint8_t group);   /* changes of holder; everywhere: starts */
uint32_t world_starts(const struct world *w, uint8_t group);  /* on any node */
uint32_t world_said_most(const struct world *w); /* messages of one node to one peer in one second, at most */
uint64_t world_steps(const struct world *w);     /* of all brains */
void world_reset_figures(struct world *w);
uint32_t world_violations(const struct world *w, enum violation v);
/* Whoever watches the world from outside found one. */
void world_found(struct world *w, enum violation v, const char *what);
/* Two owners that a weak arbiter cannot prevent: somebody was cut off or stood still, then or within `dead`
 * before. They are no violation. */
uint32_t world_admitted(const struct world *w);
const char *world_violation_text(const struct world *w); /* the first, "" if none */
/* The notes of all nodes since the last call, one line each: "NODE kind subject: text". For tests. */
const char *world_story(struct world *w);

/* Deterministic random numbers for whoever makes up schedules. */
uint32_t world_random(struct world *w, uint32_t below);
