/* core.h - the process that thinks and acts: it turns what happens into events for src/cluster, and what that
 * decides into deeds of the other rooms. It decides nothing itself.
 *
 * One loop, one thread but for the writing of the state file. Every event goes through core_event(); deeds
 * may report at once, so events that arise during a turn wait for its end. */
#pragma once

#include "api/api.h"
#include "api/journal.h"
#include "base/protection.h"
#include "cluster/arbiter_fence.h"
#include "cluster/cluster.h"
#include "config/config.h"
#include "core/writer.h"
#include "disk/disk.h"
#include "fence/fencer.h"
#include "heartbeat/transport.h"
#include "main/inherit.h"
#include "main/options.h"
#include "main/state.h"
#include "monitor/checker.h"
#include "monitor/ping.h"
#include "resource/engine.h"
#include "takeover/takeover.h"

#include <stdbool.h>
#include <uv.h>

#define CORE_QUEUE_MAX  256 /* events that arise within one turn; every group may report a few times */
#define CORE_ORDERS_MAX TODO_ORDERS_MAX

struct core_event {
        struct cluster_event event;
        char text[NOTE_TEXT];
};

/* An operator who waits for the end of an order. */
struct core_order {
        uint32_t id; /* 0: free */
        struct api_reply *reply;
        struct request command;
};

/* The last time that a node's heartbeats were rejected because of their key or cluster name. */
struct core_mismatch {
        enum packet_refusal why;
        instant at;
        bool reported;
};

struct core {
        struct options options;
        struct inheritance inherited;
        uv_loop_t *loop;
        struct config *config;
        int self; /* index into config->node */
        struct cluster_settings *settings;
        struct cluster *brain;

        struct transport *transport;
        struct takeover *takeover;
        struct engine *engine;
        struct checker *checker;         /* NULL: nothing has a check */
        char checker_program[PATH_SIZE]; /* haven-checker */
        char guard_program[PATH_SIZE];   /* haven-guard */
        char data_program[PATH_SIZE];    /* haven-data */
        char data_dir[PATH_SIZE];        /* what databases remember */
        char data_secret[KEY_FOR_DATA];  /* by which they know each other */
        struct watching *watching;
        struct gather *gather;
        struct problems *problems;
        struct drill *drill;          /* NULL: none is under way */
        struct cluster_promise found; /* what the core before this one had left running */
        bool looked;                  /* `found` is filled */
        bool unwell;                  /* a check of this node's own is down */
        uint16_t penalty;             /* of those that only make it less preferred */
        struct notifier *notifier;    /* NULL: nobody is told */
        struct groups {
                size_t count;
                uint32_t id[GROUPS_MAX];
        } unable,              /* groups that the engine says this node cannot serve */
                full,          /* whose database has no room here */
                lesser,        /* of whose data another node has more */
                behind,        /* that read a copy which is too old here, */
                written;       /* or is written here */
        struct pinger *pinger; /* NULL: the arbiter is another */
        struct fencer *fencer;
        struct core_unfence *unfence;
        struct arbiter_fence fence_arbiter;
        uv_timer_t fence_timer; /* its answer to the question */
        struct arbiter_answer fence_answer;
        instant fence_asked;
        int32_t watchdog_state; /* as told to the brain */
        struct group_started {
                instant at;     /* or again, also by a core before this one; 0: not known */
                bool adopted;   /* by a core before this one */
                uint8_t served; /* which of its checks have been up since: a bit for each */
                uint8_t down;   /* likewise, those whose failure an alert has told, and not yet its end */
                bool missed;    /* the same of the group itself */
                struct api_reply *restart; /* to a `haven restart` that is in progress, or NULL */
        } started[GROUPS_MAX];
        struct journal *journal;
        bool journal_lost; /* its newest event could not be written */
        struct api *api;
        struct api *looks; /* for those who may look; NULL: it could not be had */
        struct names *names;
        struct takeovers *takeovers;
        struct web_way *web; /* NULL: there has been no web section */
        uint32_t shown;      /* core_view_turn(): a digest of what those who watch have seen */

        uv_timer_t timer;
        uv_timer_t stop_timer; /* runs during a shutdown */
        uv_signal_t term, hup, usr2;
        uv_poll_t life;

        bool turning;
        struct todo todo;
        struct message message;
        size_t queued;
        struct core_event queue[CORE_QUEUE_MAX];

        struct writer *writer;
        uv_timer_t save_timer;
        bool saving;
        int save_error;       /* negative errno of the last try; 0: it could be written */
        uint32_t save_serial; /* of what is being written */

        char gate_text[TAKEOVER_REASON]; /* why it could not be had; "" */
        struct protections protections;

        struct disk *disk;     /* NULL: the arbiter is another */
        struct child *pill;    /* haven-pill; NULL: none runs */
        int pill_socket;       /* to it; -1: none */
        instant pill_due;      /* when it is started again */
        char pill_device[256]; /* that it reads */
        struct disk_keys pill_keys;
        bool founds;                 /* our state is from before the cluster: the file numbers us */
        struct witness_way *witness; /* NULL: the arbiter is another */
        struct etcd_way *etcd;       /* likewise */
        bool pinging;
        instant arbiter_answered; /* LONG_AGO: not yet */
        char arbiter_text[208];
        struct core_mismatch mismatch[NODES_MAX];

        uint32_t next_order;
        struct core_order order[CORE_ORDERS_MAX];

        struct reload *reload; /* NULL: there has been none */
        struct config *before; /* reload --confirm: what we go back to; else NULL */
        instant before_at;     /* when */
        bool taken_back;       /* this core has begun with it: its time was over */
        uv_timer_t confirm;
        uv_timer_t door;          /* door.c: when it is looked at next, */
        int door_error;           /* and what was said of it: 0, or a negative errno */
        int looks_error;          /* likewise, of the socket by which nobody orders */
        struct page_writer *page; /* NULL: it could not be made */
        int page_error;           /* that was told of; 0: none */
        struct runs *runs;
        struct held *held; /* held.c; NULL: it could not be had */
        struct locks *locks;
        struct api_reply *detach_reply; /* to a `haven detach` that is in progress, or NULL */
        bool exiting;
        bool ends;         /* core_again() */
        bool file_refused; /* before.c: to be told */
        bool succeeded;    /* exiting, and another core goes on with what is held */
};

/* turn.c */
/* Gives the event to the brain and does what it says. The time is read here; `text` is copied. */
void core_event(struct core *core, const struct cluster_event *event);
/* Once, before the loop: the brain learns what the core before this one has left. */
void core_begin(struct core *core);

/* group.c */
/* In the ledger, for all actions of a turn before the first is carried out. At the lease's end the supervisor waits 20 ms for
 * it and then lets go of everything by itself; many addresses take longer to remove. */
void core_act_begins(struct core *core, const struct cluster_action *action);
void core_act(struct core *core, const struct cluster_action *action);
void core_report(void *user, const struct engine_report *report);
int core_checks_open(struct core *core);
/* Whether the ledger still has an address that the configuration no longer names. */
bool core_address_forgotten(const struct core *core);
/* After a reload: the ledger names the addresses that are held now, no others. */
void core_addresses_reload(struct core *core);
/* After a reload: ends the checks that are gone, starts new and changed ones where their group runs. */
void core_checks_reload(struct core *core, const struct config *old);
/* Removes floating addresses that an earlier run left in the kernel. */
void core_clear_leftovers(struct core *core);
/* Restarts the group's checks that are down, so that a failure which was ignored is reported again. */
void core_checks_repeat_failed(struct core *core, int group);

/* mirror.c */
void core_mirrors_turn(struct core *core);
/* group.c: tells the state machine when a group that others restart with begins or ends a restart on this node. */
void core_restarts_turn(struct core *core);

/* copies.c */
void core_copies_keys(struct core *core, const struct keyring *keys);
/* After each step, before what follows from it is done. */
void core_copies_turn(struct core *core);
/* A group's database has said how it is. */
void core_copy_said(struct core *core, int group);
void core_copies_view(const struct core *core, int group, struct view_group *ret_group);
/* A digest of what people watch of them. */
uint32_t core_copies_digest(const struct core *core, int group);
/* A database that the file calls by another name than this node remembers goes on by that. */
void core_copies_recall(struct core *core);
/* Of each database that counts here a line, "GROUP KIND NAME DATA". To be freed. */
char *core_copies_names(const struct core *core);
/* Whether each of them has its name in that file, too; `to` gets which has not. */
bool core_copies_keep_names(const char *names, const struct config *fresh, FILE *to);

/* health.c */
/* Runs this node's own checks; after a reload, those that differ. `old`: NULL at the start. */
void core_health_open(struct core *core, const struct config *old);
/* False: the number is of no check of this node. */
bool core_health_result(struct core *core, uint32_t id, const struct check_result *result);
/* Whether nothing of this node speaks against the group's running here. */
bool core_health_serves(const struct core *core, int group);
/* Which of them is down, for people; "" none is. */
void core_health_text(struct core *core, char *text, size_t size);
/* A list of its checks. */
json_t *core_health_report(const struct core *core);
/* The engine says whether this node can serve the group. */
void core_health_fit(struct core *core, int group, bool fit, const char *text);
/* Whether another node that is heard has newer data of the group: it is better there. */
void core_health_lesser(struct core *core, int group, bool lesser, const char *text);
/* The group's database says whether it has room to write here. */
void core_health_room(struct core *core, int group, bool full);
/* How well a group that reads another's database could do so here. */
enum health_reading { READS_WELL, READS_OWNER /* rather elsewhere: it is written here */, READS_NOT };
enum health_reading core_health_reading(const struct core *core, int group);
void core_health_read(struct core *core, int group, enum health_reading is, const char *text);

/* reading.c: judges that for all groups; when a database has said how it is, and after a reload. */
void core_reading_look(struct core *core);

/* notify.c */
/* After each turn: calls `notify` of groups in which this node has another part than it was told last. */
void core_notify_turn(struct core *core);
/* This node exits: the last calls. True: `left` comes when they have ended, or after some seconds. */
bool core_notify_leave(struct core *core, void (*left)(struct core *core));

/* watch.c */
int core_watch_open(struct core *core);
void core_watch_close(struct core *core);
/* After a reload: what is here too goes on. 0 or -ENOMEM. */
int core_watch_reload(struct core *core);
/* After each turn: which watches run here, and who tells. */
void core_watch_turn(struct core *core);
/* Of a check whose number has WATCH_CHECKS in it. */
void core_watch_result(struct core *core, uint32_t id, const struct check_result *result);
/* Hooks of the transport. */
size_t core_watch_post(void *user, int node, uint8_t *bytes, size_t size);
void core_watch_heard(void *user, int node, const uint8_t *bytes, size_t n);
/* Tells whoever wants it: one bit of enum alert_on, about a node or a group. */
void core_watch_raise(struct core *core, unsigned on, const char *kind, const char *subject,
                      const char *text);

/* watch_view.c */
void core_watch_view(const struct core *core, struct view *ret_view);
json_t *core_watch_report(void *user);
/* Carries out ack, silence, disable and enable; answers `reply`. */
void core_watch_order(struct core *core, const struct request *c, struct api_reply *reply);

/* gather.c */
int core_gather_open(struct core *core);
/* When the transport is closed; the loop must run once more. */
void core_gather_close(struct core *core);
/* The last `count` events of all nodes that can be reached; answers `reply`. */
void core_gather(void *user, int count, struct api_reply *reply);
/* Hooks of the transport: the board's posts and those of gather.c. */
size_t core_post(void *user, int node, uint8_t *bytes, size_t size);
void core_post_heard(void *user, int node, const uint8_t *bytes, size_t n);

/* watch_drill.c */
/* Carries out a step of `haven drill`; answers `reply`. */
void core_drill(struct core *core, const struct request *c, struct api_reply *reply);
/* Whether a drill makes this node unfit for the group of that id. */
bool core_drills(const struct core *core, uint32_t group);
/* Tells the brain whether this node is fit for the group, by all that it knows. */
void core_health_tell(struct core *core, int group, const char *text);
/* After each turn: goes on with it. */
void core_drill_turn(struct core *core);
/* The last drill of the group, if there was one. */
void core_drill_view(const struct core *core, const char *group, struct view_drill *ret_drill);

/* restart_resource.c */
void core_restart_resource(struct core *core, const struct request *c, struct api_reply *reply);
/* Sends the response if the report ends such a restart. */
void core_restart_resource_report(struct core *core, const struct engine_report *report);

/* watch_since.c */
/* After each turn: notes what has started here. */
void core_since_turn(struct core *core);
/* When the node started the group under that epoch, UTC in microseconds; 0: nobody knows. */
int64_t core_since(const struct core *core, int group, int node, struct epoch epoch);

/* watch_reason.c */
/* Maintenance has been ordered on or off here: tells everybody by whom, and why. */
void core_maintenance_ordered(struct core *core, const struct request *c);
void core_maintenance_view(const struct core *core, struct view *ret_view);

/* arbiter_fence.c */
int core_arbiter_fence_open(struct core *core);
void core_arbiter_fence_ask(struct core *core, const struct arbiter_question *q);
/* A powering off has ended; a person says that the node is off. */
void core_arbiter_fenced(struct core *core, int node, bool off, instant asked);
void core_arbiter_confirmed(struct core *core, int node);

/* fence.c */
int core_fence_open(struct core *core);
/* Powers it off; the brain is told the end. */
void core_fence(struct core *core, int node);
/* Wants the watchdog armed when that is right, and tells the brain when it is. */
void core_watchdog(struct core *core);
/* For the status; "" without one. */
const char *core_watchdog_text(struct core *core, char text[static VIEW_WATCHDOG]);
/* Resets this node if the group's configuration wants that. */
void core_stop_failed(struct core *core, int group);

/* arbiter.c */
void core_ask_arbiter(struct core *core);
/* Describes a response of a strong arbiter; the caller puts the arbiter's name before it. */
const char *core_arbiter_result(enum arbiter_ask ask, bool yes, bool lost, bool older);
/* What the arbiter said last, for people. */
void core_arbiter_said(struct core *core, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* arbiter_witness.c */
/* 0, or a negative errno. */
int core_arbiter_witness_open(struct core *core, const struct keyring *keys);
void core_arbiter_witness_ask(struct core *core, const struct arbiter_question *q);
void core_arbiter_witness_keys(struct core *core, const struct keyring *keys);
void core_arbiter_witness_close(struct core *core);

/* arbiter_etcd.c */
int core_arbiter_etcd_open(struct core *core);
void core_arbiter_etcd_ask(struct core *core, const struct arbiter_question *q);
void core_arbiter_etcd_close(struct core *core);
/* Whether it could give a vote, asked once and waited for: by a core that is only tried. Else `why` says why not. */
#define ETCD_TEXT 160
bool core_arbiter_etcd_votes(struct core *core, char why[static ETCD_TEXT]);

/* gate.c */
/* Which lease gate is ours. */
uint32_t core_gate_instance(const struct core *core);
/* Puts the lease gate in place, or away, as the configuration wants it. What an earlier run left in the
 * kernel must be gone by then. */
void core_gate_open(struct core *core);
void core_gate_view(const struct core *core, struct view *ret_view);

/* arbiter_disk.c */
/* 0, or a negative errno. */
int core_arbiter_disk_open(struct core *core, const struct keyring *keys);
void core_arbiter_disk_ask(struct core *core, const struct arbiter_question *q);
void core_arbiter_disk_keys(struct core *core, const struct keyring *keys);
/* Those that seal what is written on a shared disk; the caller wipes them. */
void core_disk_keys(const struct core *core, const struct keyring *keys, struct disk_keys *ret_keys);
/* What it answered last, and how the disk does. */
void core_arbiter_disk_view(const struct core *core, char *text, size_t size);
/* Whether our number is ours for certain: what is written under it on a disk cannot be another's. */
bool core_numbered(const struct core *core);

/* pill.c: poison pills, given and taken */
int core_pill_open(struct core *core, const struct keyring *keys);
/* The fencer is there: what it needs to give one. */
void core_pill_tell(struct core *core);
void core_pill_close(struct core *core);
void core_pill_keys(struct core *core, const struct keyring *keys);
/* Each turn: haven-pill runs where the configuration wants it. */
void core_pill_turn(struct core *core);

/* mismatch.c */
/* Records that the node's packets are rejected. */
void core_mismatch_record(struct core *core, int node, enum packet_refusal why);
/* Replaces the reason of an offline node if its heartbeats arrive with the wrong key or cluster name. */
void core_mismatch_explain(const struct core *core, int node, instant now, struct state_reason *reason);

/* history.c */
void core_note(struct core *core, const struct note *note);
void core_tell(struct core *core, const char *kind, enum code code, const char *subject, unsigned alert,
               const char *text);

/* state.c */
void core_save(struct core *core);
/* Though nothing is new: to know that it can be. */
void core_save_soon(struct core *core);
void core_saved(void *user, int error);
/* What the state file says, if it is there and ours; else a node without a vote, and the log has why. */
void core_load(struct core *core, struct cluster_start *ret_start);
/* Whether this release understands what stands in the state (rules.md rule 27); if not, standard error says so. */
bool core_understands(const struct state *state);

/* settings.c */
void core_settings_make(const struct config *config, int self, struct cluster_settings *ret_settings);

/* restart.c */
/* An operator wants havend restarted with nothing stopped: the program in its place is tried, then the
 * supervisor becomes it. Answers `reply`. */
void core_restart(struct core *core, struct api_reply *reply);
/* In the program that is tried: whether it could serve with this configuration and state. An exit status. */
int core_rehearse(struct core *core);

/* before.c */
/* Once the ledger is known: goes on with the configuration before, where the file cannot name what runs. */
void core_before_choose(struct core *core);
void core_before_tell(struct core *core);
/* What is in force from now on, for the core that follows. */
void core_before_keep(struct core *core);
/* All groups have stopped, so the next havend may start with any configuration. */
void core_before_forget(const struct core *core);

/* view.c */
void core_view(void *user, struct view *ret_view);
/* After each turn: who watches sees at once what is another now, also on other nodes. */
void core_view_turn(struct core *core);
int core_explain(void *user, const char *group, char *text, size_t size);

/* lvs.c */
json_t *core_lvs(void *user);
void core_drain(struct core *core, const struct request *c, struct api_reply *reply);

/* command.c */
/* Index of what an operator has typed, or -ENOENT: then the text says so, and what may have been meant. */
int core_find_group(const struct core *core, const char *name, char *text, size_t size);
/* Returns the index of the resource in the group, or -ENOENT with a message in `text`. */
int core_find_resource(const struct core *core, int group, const char *name, char *text, size_t size);
/* Whether the resource can be restarted, or be in maintenance, without the rest of its group. */
bool core_resource_is_separable(const struct config_resource *r);
int core_find_node(const struct core *core, const char *name, char *text, size_t size);
void core_command(void *user, const struct request *command, struct api_reply *reply);
void core_order_done(struct core *core, const struct order_done *done);

/* reload.c */
/* Ends this core when what it just said has been heard; the next one adopts what runs. */
void core_again(struct core *core, const char *why);
/* Has the file read again, beside the loop, and then changes what differs. Answers `reply` with what changed,
 * or why nothing did; NULL: the log is told. With `confirm`, goes back by itself unless core_confirm() comes
 * within it. */
void core_reload(struct core *core, span confirm, struct api_reply *reply);
/* Before the end. What is being read is waited for by nobody. */
void core_reload_close(struct core *core);
/* Takes ownership of `fresh`; returns the old generation, or NULL when nothing was changed: `to` (or NULL) gets why.
 * `confirm`: as core_confirm_note() takes it; NULL: it is the one that comes back. */
struct config *core_put_in_place(struct core *core, struct config *fresh, const span *confirm, FILE *to);
/* Numbers its nodes as those of the running brain are. 0 or a negative errno. */
int core_number_alike(const struct core *core, struct config *fresh);

/* confirm.c */
/* Another configuration comes into force. `old` comes back after that time unless core_confirm() comes first; zero: for good,
 * unless an older one is to come back already. Written down before anything follows the new one, which may cost this core
 * its life. */
void core_confirm_note(struct core *core, struct config *old, span confirm);
/* It is in force. Takes ownership of `old`; what to answer. */
const char *core_confirm_reloaded(struct core *core, struct config *old);
/* -ENOENT: nothing waits for it. */
int core_confirm(struct core *core);
/* Whether the file was taken back, or is to be by now; `path` gets the configuration in its place. */
bool core_confirm_is_over(const struct core *core, char path[static PATH_SIZE]);
/* At the start: what the core before this one waited for is waited for still. */
void core_confirm_go_on(struct core *core);

/* door.c: the control socket. 0, or a negative errno, which has been logged. */
int core_door_open(struct core *core);
/* After a reload: others may come in. */
void core_door_reload(struct core *core);
void core_door_close(struct core *core);

/* files_difference.c */
struct fresh;
/* What has changed in the files of ldirectord that directors follow; a line each. `ret_wrong`: one of them
 * cannot be taken, and why is told. */
bool core_files_difference(const struct core *core, const struct fresh *fresh, FILE *to, bool *ret_wrong);

/* access.c */
void core_access_open(struct core *core);
enum api_right core_access(void *user, const struct peer *who);
bool core_may_lock(const struct core *core, const struct peer *who);
/* An order is on record before it is carried out. */
void core_access_tell(struct core *core, const struct request *r, const struct peer *by);

/* foresee.c: the answer to `foresee`, a new reference; or why not. */
int core_foresee(void *user, const struct request *r, char *text, size_t size, json_t **ret_cases);
/* What runs now and would run nowhere after one of so many `failures` of nodes, or after two: "if alpha fails, web stops";
 * "": all of it goes on. */
void core_foresee_stops(const struct core *core, int failures, char *text, size_t size);

/* takeovers.c */
void core_takeovers_turn(struct core *core);
void core_takeovers_view(const struct core *core, uint32_t group, struct view_takeovers *ret_sum);
void core_takeovers_close(struct core *core);

/* web.c */
/* Each turn: haven-web runs where the configuration wants it. */
void core_web_turn(struct core *core);
void core_web_close(struct core *core);
/* Whether that process is it. */
bool core_web_is(const struct core *core, pid_t pid);

/* page.c */
void core_page_open(struct core *core);
void core_page_close(struct core *core, bool nothing_held);
/* Somebody may have deleted it: then there is another. */
void core_page_look(struct core *core);
/* With the ledger, before anything is begun: what is to be stopped is shown as leaving first. */
void core_page_write(struct core *core);
/* The core means to wake again by then. */
void core_page_awake(struct core *core, instant due);

/* started.c */
void core_started_recall(struct core *core);
/* The group has just been started, or something of it again. */
void core_started(struct core *core, int group);
/* Groups have other numbers in another file. */
void core_started_renumber(struct core *core, const struct config *old);
/* Nobody has listened yet since it was started, as the check saw, and it still has time for that. */
bool core_started_listens_later(const struct core *core, int group, int check);

/* runs.c */
int core_runs_open(struct core *core);
bool core_runs_any(const struct core *core, int group);
void core_runs_close(struct core *core);
/* As core_page_look(). */
void core_runs_look(struct core *core);
/* Stops the group, once what `haven run` runs with it has ended. */
void core_runs_stop(struct core *core, int group);

/* locks.c */
int core_locks_open(struct core *core);
void core_locks_close(struct core *core);
/* As core_page_look(). */
void core_locks_look(struct core *core);
/* What is to be done with a lock. */
void core_locks_act(struct core *core, const struct cluster_action *action);
/* After each turn: who waits for one learns who has it. */
void core_locks_turn(struct core *core);
/* Whether its program has been told that it is over, though others may not have it yet. */
bool core_lock_is_away(const struct core *core, uint32_t id);

/* locks_room.c */
/* Whether the configuration could come into force beside the locks that programs use; if not, `to` (or NULL) gets why, with
 * the file's line. */
bool core_locks_leave_room(const struct core *core, const struct config *fresh, FILE *to);

/* notes.c: for the engine. */
extern const struct engine_notes core_notes;
