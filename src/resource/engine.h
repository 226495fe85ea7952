/* engine.h - runs the groups of this node: starts their resources in order, stops them in reverse, looks
 * after them in between. It does what it is told; where a group belongs is decided in src/cluster.
 *
 * A group has two parts. The warm part (resources with `warm = yes`, or nothing) may run beside the old owner
 * during a planned move; the rest is exclusive. ENGINE_WARM starts the warm part alone. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "takeover/takeover.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct engine;
struct director;
struct copy_view;
struct problem_sink;
struct cluster_copies; /* cluster/cluster.h */

struct engine_epoch {
        uint32_t term;
        uint32_t n;
};

enum engine_report_kind {
        ENGINE_WARMED,       /* the warm part runs */
        ENGINE_STARTED,      /* everything runs */
        ENGINE_START_FAILED, /* a resource did not start, in-place retries included; all was stopped again */
        ENGINE_REFUSED,      /* not started: somebody else answers for an address; all was stopped again */
        ENGINE_RELEASED,     /* while stopping: all that is exclusive is gone, the warm part still stops */
        ENGINE_STOPPED,      /* nothing of it runs */
        ENGINE_STOP_FAILED,  /* something cannot be stopped: it may still run. Never report STOPPED after this
                                until a later stop succeeded. Also instead of START_FAILED, and while mending,
                                when the stop that these need fails: `text` then names both reasons */
        ENGINE_FAILED,       /* broke while started and cannot be mended in place: `restart` is used up.
                                What is left keeps running until told to stop */
        ENGINE_ENDED, /* the database that was written here, or was to be, is no more: nobody is to blame, and
                         what is left of the group keeps running until told to stop */
        ENGINE_BROKEN, /* broke, or did not start at once; `text` says what is done about it; for the events
                          only */
        ENGINE_RESTARTED,      /* broke and was mended in place; for the events only */
        ENGINE_MIGRATED,       /* the step of engine_migrate() has succeeded */
        ENGINE_NOT_MIGRATED,   /* it has failed; on the source, the resource is still running */
        ENGINE_MIGRATION_LOST, /* on the source: the resource may be gone, and is not started again */
        ENGINE_UNFIT,          /* this node cannot serve the group now (carrier lost, interface missing) */
        ENGINE_FIT,            /* it can again */
        ENGINE_LESSER,         /* it could, and another node that is heard has newer data: better there */
        ENGINE_EQUAL,          /* none has any more */
        ENGINE_COPY,           /* engine_copy() has news */
        ENGINE_NOTE,           /* worth an event line (verified, conflict, restored...), nothing changes */
};

struct engine_report {
        enum engine_report_kind kind;
        int group; /* index into config.group */
        struct engine_epoch epoch;
        enum resource_kind resource; /* the type of the resource for ENGINE_NOTE, otherwise RESOURCE_KINDS */
        const char *text;            /* the reason, for people; valid during the call */
};

/* Orders may be given from inside, but for engine_free() and engine_reload(). */
typedef void engine_report_fn(void *user, const struct engine_report *report);

/* Short texts that all nodes have: what the copies of a promotable agent know of each other. */
struct engine_notes {
        /* NULL takes it back. 0 or a negative errno. */
        int (*put)(void *user, const char *name, const char *text);
        /* NULL: there is none. Valid until the next call. */
        const char *(*get)(void *user, const char *name);
        /* Whether a node that is heard does not have it yet as it is now; names one. */
        bool (*is_late)(void *user, const char *name, int *ret_node);
        /* Whether each node that is heard has told all that it had: before, what is missing may be on its way. */
        bool (*is_whole)(void *user);
        /* A number that changes whenever haven-core starts on that node. */
        uint32_t (*incarnation)(void *user, int node);
};

struct engine_setup {
        uv_loop_t *loop;
        const struct config *config;
        int self; /* index into config.node */
        struct takeover *takeover;
        const char *cgroup_root; /* directory of cgroup2 that is ours, "" if the machine has none */
        const char *run_dir;
        const char *guard;   /* the program haven-guard, which stands over each `process` */
        const char *checker; /* absolute path of haven-checker, for directors; "" if there is none */
        const char *data;    /* absolute path of haven-data, for databases; "" if there is none */
        const char
                *data_dir; /* where they remember what may not be forgotten; any user can pass through it */
        const char *data_secret; /* their password among each other */
        int life_fd;             /* read end of the supervisor's pipe: EOF when the supervisor is dead */
        engine_report_fn *on_report;
        /* Whether nothing is heard of that node (index into config.node); NULL: nobody knows. */
        bool (*is_silent)(void *user, int node);
        /* Whether that may be so soon: it is late with more than one heartbeat; NULL: nobody knows. */
        bool (*is_late)(void *user, int node);
        /* A node that may hold the group still by an epoch before this one (index into config.node), -1: none; NULL:
         * nobody knows. */
        int (*earlier_holder)(void *user, const char *group, struct engine_epoch epoch);
        const struct engine_notes *notes; /* NULL: there are none, and nothing can be promoted */
        uint64_t boot;                    /* grows with each start of havend */
        void *user;
};

int engine_new(const struct engine_setup *setup, struct engine **ret_engine);
/* Frees everything; what runs goes on running (a core that exits to be replaced). */
void engine_free(struct engine *e);

enum engine_part { ENGINE_WARM, ENGINE_ALL };

/* Starts the group under `epoch`, which processes find in HAVEN_EPOCH as "TERM.N". Starting what runs already
 * is right (WARM, then ALL). `probe`: ask for the addresses before taking them. */
void engine_start(struct engine *e, int group, struct engine_epoch epoch, enum engine_part part, bool probe);
/* Stops it in reverse order: what is exclusive, then RELEASED, then the warm part. A start under way is cut
 * short first. Always ends in STOPPED or STOP_FAILED. What nobody has looked at yet (after engine_new()) is
 * really stopped too: the way to make sure that nothing runs. */
void engine_stop(struct engine *e, int group);
/* Takes over what a former core left running, by looking: everything there -> STARTED at once; else what is
 * missing is restarted in place. */
void engine_adopt(struct engine *e, int group, struct engine_epoch epoch);
enum engine_migration_step {
        ENGINE_MIGRATE_PREPARE, /* on the target: checks that the resource could run here */
        ENGINE_MIGRATE_TO,
        ENGINE_MIGRATE_ABORT, /* makes ENGINE_MIGRATE_TO end now, also that of an earlier core */
        ENGINE_MIGRATE_FROM,
};
/* One step of a live migration from or to the node `peer`. On the target, engine_start() or engine_stop() ends the migration. */
void engine_migrate(struct engine *e, int group, struct engine_epoch epoch, enum engine_migration_step step,
                    const char *peer);
/* While this is set, a resource that would have to be started leads to ENGINE_MIGRATION_LOST instead. */
void engine_forbid_start(struct engine *e, int group, bool forbidden);
/* The lease of this node now ends then: passed on to the kernel (valid_lft of all held addresses). To be
 * called before the first start or adoption; until then addresses are taken without an end. */
void engine_lease(struct engine *e, instant lease_end);
/* The lease has ended before the group had stopped, and another node may have it by now. To be called before the next
 * lease is passed on, which would else open the gate for its addresses again. */
void engine_lapse(struct engine *e, int group);
/* A group's checks (src/monitor) say that it does not work although it runs: mend in place, then FAILED. */
void engine_check_failed(struct engine *e, int group, const char *text);
/* The group may have to be started soon, with `probe`: asks already whether somebody answers for its
 * addresses. */
void engine_ask(struct engine *e, int group);
/* It stays where it is: that somebody answers is no news, and says nothing about a later silence. */
void engine_ask_no_more(struct engine *e, int group);
/* While it is on, what breaks is left as it is, and said; when it goes off, it is mended. */
void engine_maintenance(struct engine *e, bool on);
/* Maintenance that covers less than the whole cluster. */
struct engine_maintenance {
        bool group;        /* of the group, on all nodes */
        bool node;         /* of this node only: other nodes keep managing the group */
        uint32_t resource; /* text_id of the name of one resource; 0: none */
};
/* Takes effect at the next engine_maintenance(). */
void engine_group_maintenance(struct engine *e, int group, struct engine_maintenance wanted);
/* Whether any resource of the group is in maintenance on this node. */
bool engine_in_maintenance(const struct engine *e, int group);
/* Whether the group may have to be started here any time: what can be made ready beforehand is. `held`: this
 * node held it under an earlier core, and has not let go of it. To be said as often as one likes. */
void engine_ready(struct engine *e, int group, bool ready, bool held);
/* What the cluster wants of the group's copies here, before each start and when it changes. NULL: this node
 * is to have none. `rests`: nobody is to be served, the database is down. To be said as often as one likes.
 */
void engine_copies(struct engine *e, int group, const struct cluster_copies *wish, bool rests);
/* Who has the group (index into config.node; -1: nobody), and under which epoch: its trees follow. To be said as often
 * as one likes, on nodes of the group. `planned`: the node that holds the group is healthy, so a move is a switchover. */
void engine_follow(struct engine *e, int group, int owner, struct engine_epoch epoch, bool planned);
/* What the group's database said last (copy.h); NULL if it has none. */
const struct copy_view *engine_copy(const struct engine *e, int group);
/* Nothing will be started any more: what was made ready goes, before this returns. True: databases are still
 * stopping, and `on_ended` will be called once when they have. */
bool engine_withdraw(struct engine *e, void (*on_ended)(void *user), void *user);
/* Whether any resource is being stopped or migrated. Either ends within the timeouts of its resource. */
bool engine_is_stopping(const struct engine *e);
/* Announces the group's addresses again. */
void engine_announce(struct engine *e, int group);
/* Whether a tree of files, or one of ldirectord's, is what keeps this node from serving the group. */
bool engine_lacks_files(const struct engine *e, int group);
/* Whether resources of the started group are being restarted, after a failure or for a reload. */
bool engine_restarting(const struct engine *e, int group);
/* Restarts a resource of a started group, and what a reload would restart with it. Ends in ENGINE_RESTARTED or a report of a
 * failure, never before it returns. Returns NULL, or the reason why nothing is done. */
const char *engine_restart(struct engine *e, int group, size_t resource);
/* Raises the problems of all resources that can run on this node. */
void engine_problems(struct engine *e, const struct problem_sink *to);
/* A new generation of the configuration (reload). Groups absent from it must have been stopped; groups that
 * are equal go on untouched; resources that differ are stopped and started where the group runs, after those of the
 * reload before. 0, or a negative errno: only some have it, and only another engine helps. */
int engine_reload(struct engine *e, const struct config *config);
/* Whether `config` must not be passed to engine_reload() now: it changes the resources of a group during maintenance, or
 * while they could not be started again. Writes the reason to `text`. */
bool engine_refuses_reload(const struct engine *e, const struct config *config, char *text, size_t size);
/* Whether `config` has a group of the same name with other resources. */
bool engine_group_is_changed(const struct config_group *old, const struct config *config);
/* The first group of `old` that lists the node (an index of `old`) and has other resources in `config`, or NULL. */
const struct config_group *engine_changed_group(const struct config *old, int node,
                                                const struct config *config);

/* What runs, for status and for the ledger. */
struct engine_resource_view {
        const char *name;
        const char *kind;
        const char *state; /* "stopped starting started stopping failed waiting unknown" */
        const char *text;  /* detail for people, may be "" */
        bool stray;        /* runs although the group is not here: somebody else has started it */
};
size_t engine_resource_count(const struct engine *e, int group);
struct engine_resource_view engine_resource(const struct engine *e, int group, size_t i);
/* The group's director objects in order, NULL past the end. */
struct director *engine_director(const struct engine *e, int group, size_t i);
/* The group's address objects in order, NULL past the end; for the ledger. */
struct address *engine_address(const struct engine *e, int group, size_t i);
