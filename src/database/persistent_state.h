/* The two files with which haven-data detects restored or replaced data and prevents a second promotion in
 * the same epoch (replication rules K7 and K5): the state file, named "memory", and the marker file, named
 * "haven.mark".
 *
 * The marker names the last synchronous set that included this node. It is stored with the data, and so goes
 * with it into a backup or onto another machine. The state file is outside the data and stays on the node.
 * The data is up to date only if both agree. */
#pragma once

#include "database/protocol.h"

/* The name of the marker file in the data directory. haven compares it with the node's state file to detect
 * restored or replaced data. */
#define DATA_MARKER_FILE      "haven.mark"
#define DATA_ENGINE_NOTE_SIZE 256

struct data_persistent_state {
        /* Together with `serial`, identifies the last version of the synchronous set (the primary and its
         * synchronous replicas) that included this node. */
        struct epoch epoch;
        uint32_t serial;
        /* The local data does not count as up to date until this node joins the synchronous set again. */
        bool unproven;
        /* At some time since the data was created or invalidated, haven-core did not permit marking it as up
         * to date (desired.mark was false). A later permission therefore refers to the current data, not to
         * the data that was replaced. */
        bool seen_out;
        /* The version of the cluster's replicated state (desired.document) that named this replica's current
         * primary. Older versions are ignored, so that the replica never returns to a former primary
         * (replication rule K8). */
        char followed[DATA_DOCUMENT_VERSION_SIZE];
        struct epoch led; /* Latest epoch in which the server was, or tried to become, the primary. */
        /* The server is no longer the primary of epoch `led`, and must not be promoted in that epoch
         * again. */
        bool left;
        /* The operator's choice from which the local data derives (desired.choice, keep_data.h). */
        struct epoch choice;
        bool restored; /* `haven database adopt` has begun, and the cluster has not started with the data yet. */
        /* This node was the primary without a synchronous replica, and has waited for none since. No other node can then
         * be promoted, unless an operator accepts a loss. */
        bool sole_copy;
        uint32_t lineage; /* The node's lineage (desired.lineage) to which this record belongs. */
        /* The machine may have gone back in time, so the engine's own records of the data prove nothing either. An
         * engine that relies on such records copies all data again, and clears the flag. */
        bool suspect;
        bool resync_peer; /* Data that was suspect has been chosen, so the other node must get all of it. */
        char mount[DATA_PATH_SIZE];       /* The mount point that held verified data; "" for the root. */
        char note[DATA_ENGINE_NOTE_SIZE]; /* Private state of the engine. */
};

/* Builds the path of `name` in the directory of the state file. Returns `to`. */
char *data_state_path(const struct data_settings *s, const char *name, char *to, size_t size);
/* Reads the state file. A missing file yields an empty state. Returns 0 or a negative errno; -EBADMSG means
 * that the file is damaged or belongs to another cluster, group, resource or node. */
[[nodiscard]] int data_state_load(const struct data_settings *s, struct data_persistent_state *ret_memory);
/* Sets the members of `ret_settings` that data_state_load() and data_marker_validate() need, from the state file at
 * `path`. Returns 0 or a negative errno. */
[[nodiscard]] int data_state_identify(const char *path, struct data_settings *ret_settings);
/* Finds the resource of group s->group whose state file names the data directory s->data. s->resource is
 * ignored. Searches the state files DIRECTORY/GROUP.NAME/memory, and returns "" in `ret_name` if none
 * matches. Does not access the data, whose disk may hang. */
void data_state_find_resource_name(const struct data_settings *s, const char *directory,
                                   char ret_name[static DATA_NAME_SIZE]);
/* Writes the state file. Returns 0 once the file is on disk, or a negative errno. */
[[nodiscard]] int data_state_save(const struct data_settings *s, const struct data_persistent_state *m);
/* Returns the result of the last data_state_save() in this process. */
int data_state_last_save_error(void);

/* Returns true if this node has ever had the group's data, or has begun to copy it. */
bool data_state_node_ever_had_data(const struct data_persistent_state *m);

/* Classifies existing data as DATA_REPLICA_UNVERIFIED, DATA_REPLICA_VERIFIED or DATA_REPLICA_STALE, by
 * comparing the marker file in the data directory with this node's state file. A marker without a record in
 * the state file, as after `haven init`, proves nothing and yields DATA_REPLICA_UNVERIFIED. An unreadable
 * marker yields DATA_REPLICA_UNKNOWN (file_errors.h). */
enum data_replica_state data_marker_validate(const struct data_settings *s,
                                             const struct data_persistent_state *m);
/* Records that this node is in the synchronous set that want->epoch and want->serial identify. Writes both
 * the marker and the state file, after which the data counts as up to date. Returns 0 or a negative errno. */
[[nodiscard]] int data_marker_write(const struct data_settings *s, struct data_persistent_state *m,
                                    const struct data_desired_state *want);
/* Reserves the space for the next marker of a disk, so that a promotion needs no free block. A database server needs free
 * space anyway, and its directory gets no second file. */
void data_marker_reserve_space(const struct data_settings *s);
/* Records in the state file that the data no longer counts as up to date (`unproven`). Returns 0 or a
 * negative errno. */
[[nodiscard]] int data_state_mark_invalid(const struct data_settings *s, struct data_persistent_state *m);
