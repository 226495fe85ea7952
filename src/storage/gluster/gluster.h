/* Internal header of the haven-gluster program. The program performs one action and exits, so any failure is
 * fatal. It reports a failure as an OCF agent does, with an OCF exit status and a reason
 * (resource/agent/agent.h).
 *
 * A brick is the directory in which one node stores its replica of the
 * volume. */
#pragma once

#include "base/instant.h"
#include "resource/agent/helper.h"

#include <stddef.h>

#define GLUSTER_NODES_MAX   64
#define BRICK_COUNT         3     /* Number of bricks. With two, a split brain could not be resolved. */
#define GLUSTER_OUTPUT_SIZE 16384 /* Buffer size for the output of one command. */

struct gluster_params {
        const char *volume, *mount, *brick; /* `brick` is the same path on every node. */
        /* `count` is the number of nodes in the group, and `self` is this node's index. The first BRICK_COUNT
         * nodes have a brick. */
        size_t count, self;
        const char *name[GLUSTER_NODES_MAX], *address[GLUSTER_NODES_MAX];
        const char *ping_timeout; /* Seconds until an unresponsive node is disconnected. */
        const char *options;      /* Additional mount options, or empty. */
        /* The last brick is a gluster arbiter brick, which stores file names and metadata but no file
         * contents. */
        bool has_arbiter_brick;
        instant heal_deadline; /* Deadline until which the stop action waits for the volume to heal. */
};

/* Prints what the action is waiting for. The message is reported if the action times out. */
void __attribute__((format(printf, 1, 2))) gluster_report_progress(const char *format, ...);

/* Runs `gluster WORDS...` with at most twelve arguments. Returns the same as child_run_tool(). */
#define GLUSTER_CLI(text, ...) gluster_run_cli((text), (char *[]){__VA_ARGS__, nullptr})
int gluster_run_cli(char text[static GLUSTER_OUTPUT_SIZE], char *const *words);

/* Returns true if this node's brick is missing or was wiped: the node should have a brick, but the brick
 * directory is not marked with gluster's volume ID. */
bool gluster_is_brick_lost(const struct gluster_params *params);

/* --- volume.c: glusterd, the trusted storage pool and the volume --- */
#define GLUSTERD_STATE_DIR "/var/lib/glusterd" /* The state directory of glusterd. */
/* Starts glusterd unless it is running, and waits until it responds. */
void gluster_daemon_start(void);
/* Takes the lock that serializes starting and stopping glusterd, which all volumes of a node share. To stop
 * glusterd temporarily, hold the lock throughout, and restart glusterd with gluster_daemon_start_locked().
 * Returns a descriptor; close it to unlock. */
int gluster_daemon_lock(void);
void gluster_daemon_start_locked(void);
bool gluster_daemon_is_responding(void);
/* Stops glusterd, which serves all volumes on this node. The brick processes keep running. Returns false if
 * stopping takes more than ten seconds. */
bool gluster_daemon_stop(void);
/* Cleans up when this node stops using the volume. The gluster processes in this volume's cgroup are
 * terminated. If another haven volume is in use, they are moved to its cgroup instead, because they may serve
 * that volume too. */
void gluster_stop_or_move_processes(void);
/* Creates the volume if this is the group's first node, and otherwise waits until that node has created it. A
 * reinstalled node rejoins the pool. */
void gluster_prepare_volume(struct gluster_params *params);
/* Asks gluster which nodes have the volume's bricks, and moves those nodes to the front of the lists in `params`.
 * Leaves `params` unchanged if gluster does not respond. */
void gluster_query_brick_nodes(struct gluster_params *params);
/* Adds the group's nodes that are not yet in gluster's trusted storage pool to the pool. Does nothing unless
 * this node is the first in `params`. */
void gluster_add_missing_peers(const struct gluster_params *params);
/* Returns the number of connected nodes in gluster's trusted storage pool, including this one. */
size_t gluster_count_connected_nodes(void);

/* --- rejoin.c: restoring the pool membership of a reinstalled node --- */
/* Returns true if this node's glusterd has peers or volumes. */
bool gluster_has_peers_or_volumes(void);
/* Lets a reinstalled node rejoin gluster's trusted storage pool under its previous identity, provided that
 * the other nodes' information identifies it with certainty. If not, the function prints what it is waiting
 * for, or exits with instructions for the operator. Returns false only if there is nothing to rejoin: all
 * other nodes have responded, and none has the volume. */
bool gluster_rejoin_pool(const struct gluster_params *params);
/* Makes gluster refill this node's empty brick from the other bricks, after a reinstallation. This happens
 * only once per volume: at the first start of the volume after gluster_rejoin_pool() has restored the node's
 * pool membership. gluster_rejoin_pool() may have done so while starting another volume. */
void gluster_refill_brick(const struct gluster_params *params);

/* --- heal.c: the location and health of the bricks --- */
/* Parses the output of `gluster volume info`, and moves the nodes that have the volume's bricks to the front
 * of `params`, regardless of their order in the group. */
void gluster_parse_brick_nodes(struct gluster_params *params, const char *info);
struct heal_status {
        bool offline[GLUSTER_NODES_MAX];      /* The node's brick is not connected. */
        unsigned long long unhealed_files;    /* Files that are missing or different on some brick. */
        unsigned long long split_brain_files; /* Files in split brain. */
};
/* Parses the output of `gluster volume heal VOLUME info summary`. Returns false if `text` lists no brick. */
bool gluster_parse_heal_status(const struct gluster_params *params, const char *text,
                               struct heal_status *ret);
/* Queries the heal status. Returns false if gluster does not report it. */
bool gluster_query_heal_status(const struct gluster_params *params, struct heal_status *ret);
/* Triggers a heal if all bricks are connected and files need healing. Gluster's own self-heal may wait for
 * ten minutes. */
void gluster_trigger_heal(const struct gluster_params *params, const struct heal_status *h);
/* Describes the heal status in `text`. Returns false, with `text` empty, if the volume is healthy. */
bool gluster_describe_heal_status(const struct gluster_params *params, const struct heal_status *h,
                                  char *text, size_t size);
