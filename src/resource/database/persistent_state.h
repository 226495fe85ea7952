/* The two files with which haven-data detects restored or replaced data and ended epochs (K5, K7): the state
 * file ("memory") and the marker ("mark").
 *
 * The marker names the last synchronous set that included this node. It is stored with the data, and so goes
 * with it into a backup or onto another machine. The state file is outside the data and stays on the node.
 * The data is up to date only if both agree. */
#pragma once

#include "resource/database/protocol.h"

#define DATA_MARK_FILE "haven.mark" /* Name of the marker in the data directory. */
#define DATA_NOTE      256

struct data_memory {
        /* Together with `serial`, identifies the last synchronous set that included this node. */
        struct epoch epoch;
        uint32_t serial;
        bool unproven; /* The data is invalid until this node joins a synchronous set again. */
        /* haven-core has withheld the permission to write the marker (want.mark was false) at some time since
         * the data was created or invalidated. A later permission therefore refers to the current data, not
         * to the data that was replaced. */
        bool seen_out;
        /* Version of the cluster's replicated state (want.document) from which this replica last took its
         * primary. Older versions are ignored (K8). */
        char followed[DATA_DOCUMENT];
        struct epoch led;     /* Latest epoch in which the server was, or tried to become, the primary. */
        bool left;            /* The epoch `led` has ended. */
        char note[DATA_NOTE]; /* Private state of the engine. */
};

/* Reads the state file. A missing file yields an empty state. Returns 0 or a negative errno; -EBADMSG means
 * that the file is damaged or belongs to another cluster, group, resource or node. */
int data_memory_load(const struct data_settings *s, struct data_memory *ret_memory);
/* Finds the resource name under which this node has recorded the data at s->data for s->group, ignoring
 * s->resource. Searches the state files DIRECTORY/GROUP.NAME/memory, and returns "" in `ret_name` if none
 * matches. Does not access the data, whose disk may hang. */
void data_memory_find(const struct data_settings *s, const char *directory, char ret_name[static DATA_NAME]);
/* Writes the state file. Returns 0 once the file is on disk, or a negative errno. */
int data_memory_save(const struct data_settings *s, const struct data_memory *m);

/* Returns true if this node has ever had the group's data, or has begun to copy it. */
bool data_memory_knows(const struct data_memory *m);

/* Classifies existing data as DATA_COPY_FOUND, DATA_COPY_MARKED or DATA_COPY_STALE, by comparing its marker
 * with the state file. A marker without a record in the state file, as after `haven init`, proves nothing and
 * yields DATA_COPY_FOUND. */
enum data_copy data_mark_judge(const struct data_settings *s, const struct data_memory *m);
/* Records that this node is in the synchronous set that want->epoch and want->serial identify. Writes both
 * the marker and the state file, after which the data counts as up to date. Returns 0 or a negative errno. */
int data_mark_write(const struct data_settings *s, struct data_memory *m, const struct data_want *want);
/* Records in the state file that the data is invalid (`unproven`). Returns 0 or a negative errno. */
int data_mark_void(const struct data_settings *s, struct data_memory *m);
