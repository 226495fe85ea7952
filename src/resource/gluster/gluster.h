/* Internal header of the haven-gluster program. The program performs one action and exits, so any failure is
 * fatal. It reports a failure as an OCF agent does, with an OCF exit status and a reason (resource/agent/agent.h).
 *
 * A "copy" in these names is a brick, which is the directory in which one node stores its replica of the
 * volume. */
#pragma once

#include "resource/agent/helper.h"
#include "base/instant.h"

#include <stdbool.h>
#include <stddef.h>

#define NODES_MOST  64
#define COPIES      3     /* Number of bricks. With two, a split brain could not be resolved. */
#define ANSWER_TEXT 16384 /* Buffer size for the output of one command. */

struct work {
        const char *volume, *mount, *brick; /* `brick` is the same path on every node. */
        /* `count` is the number of nodes in the group, and `self` is this node's index. The first COPIES
         * nodes have a brick. */
        size_t count, self;
        const char *name[NODES_MOST], *address[NODES_MOST];
        const char *ping;    /* Seconds until an unresponsive node is disconnected. */
        const char *options; /* Additional mount options, or empty. */
        /* The last brick is a gluster arbiter brick, which stores file names and metadata but no file
         * contents. */
        bool names_only;
        instant end; /* Deadline until which the stop action waits for the volume to heal. */
};

/* Prints what the action is waiting for. The message is reported if the action times out. */
void __attribute__((format(printf, 1, 2))) progress(const char *format, ...);

/* Runs `gluster WORDS...` with at most twelve arguments. Returns the same as child_run_tool(). */
#define ASK(text, ...) ask((text), (char *[]){__VA_ARGS__, NULL})
int ask(char text[static ANSWER_TEXT], char *const *words);

/* Returns true if this node's brick is missing or was wiped: the node should have a brick, but the brick
 * directory is not marked with gluster's volume ID. */
bool copy_lost(const struct work *w);

/* --- volume.c: glusterd, the trusted storage pool and the volume --- */
#define OWN "/var/lib/glusterd" /* The state directory of glusterd. */
/* Starts glusterd unless it is running, and waits until it responds. */
void daemon_start(void);
/* Takes the lock that serializes starting and stopping glusterd, which all volumes of a node share. To stop
 * glusterd temporarily, hold the lock throughout, and restart glusterd with daemon_start_locked(). Returns a
 * descriptor; close it to unlock. */
int daemon_lock(void);
void daemon_start_locked(void);
bool daemon_answers(void);
/* Stops glusterd, which serves all volumes on this node. The brick processes keep running. Returns false if
 * stopping takes more than ten seconds. */
bool daemon_end(void);
/* Cleans up when this node stops using the volume. The gluster processes in this volume's cgroup are
 * terminated. If another haven volume is in use, they are moved to its cgroup instead, because they may serve
 * that volume too. */
void daemon_leave(void);
/* Creates the volume if this is the group's first node, and otherwise waits until that node has created it. A
 * reinstalled node rejoins the pool. */
void volume_prepare(struct work *w);
/* Asks gluster which nodes have the volume's bricks, and moves those nodes to the front of the lists in `w`.
 * Leaves `w` unchanged if gluster does not respond. */
void volume_look(struct work *w);
/* Adds the new nodes of the group to the pool. Only the first node does this. */
void pool_complete(const struct work *w);
/* Returns the number of connected nodes in the pool, including this one. */
size_t pool_connected(void);

/* --- rejoin.c: restoring the pool membership of a reinstalled node --- */
/* Returns true if this node's glusterd has peers or volumes. */
bool place_known(void);
/* Lets a reinstalled node rejoin gluster's trusted storage pool under its previous identity, provided that
 * the other nodes' information identifies it with certainty. If not, the function prints what it is waiting
 * for, or exits with instructions for the operator. Returns false only if there is nothing to rejoin: all
 * other nodes have responded, and none has the volume. */
bool place_take(const struct work *w);
/* Makes gluster refill this node's empty brick from the other bricks, after a reinstallation. This happens
 * only once per volume: at the first start of the volume after place_take() has restored the node's pool
 * membership. place_take() may have done so while starting another volume. */
void place_fill(const struct work *w);

/* --- heal.c: the location and health of the bricks --- */
/* Parses the output of `gluster volume info`, and moves the nodes that have the volume's bricks to the front
 * of `w`, regardless of their order in the group. */
void copies_read(struct work *w, const char *info);
struct heal {
        bool away[NODES_MOST];    /* The node's brick is not connected. */
        unsigned long long files; /* Files that are missing or different on some brick. */
        unsigned long long split; /* Files in split brain. */
};
/* Parses the output of `gluster volume heal VOLUME info summary`. Returns false if `text` lists no brick. */
bool heal_read(const struct work *w, const char *text, struct heal *ret);
/* Queries the heal status. Returns false if gluster does not report it. */
bool heal_ask(const struct work *w, struct heal *ret);
/* Triggers a heal if all bricks are connected and files need healing. Gluster's own self-heal may wait for
 * ten minutes. */
void heal_hurry(const struct work *w, const struct heal *h);
/* Describes the heal status in `text`. Returns false, with `text` empty, if the volume is healthy. */
bool heal_describe(const struct work *w, const struct heal *h, char *text, size_t size);
