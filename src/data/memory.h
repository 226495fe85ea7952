/* memory.h - what a node remembers of its copy, and the mark that lies beside the data (K5, K7).
 *
 * The mark says in which set this node last saw itself. It goes where the data goes: into a backup, onto
 * another machine. The memory lies outside the data and stays. Data is current only if both agree. */
#pragma once

#include "data/talk.h"

#define DATA_MARK_FILE "haven.mark" /* in the data directory */
#define DATA_NOTE      256

struct data_memory {
        struct epoch epoch; /* of the newest set in which this node saw itself, with `serial` */
        uint32_t serial;
        bool unproven;                /* the data counts for no set that this node has not come into anew */
        bool seen_out;                /* since it was made, the core has said that it may not bear a mark */
        char followed[DATA_DOCUMENT]; /* the newest document by which the server followed somebody */
        struct epoch led;             /* the newest epoch in which the server led or tried to */
        bool left;                    /* and does no more */
        char note[DATA_NOTE];         /* the engine's own */
};

/* A file that is not there: nothing is remembered, 0. One that cannot be read: a negative errno; -EBADMSG for
 * one that is damaged, or of another cluster, group, resource or node. */
int data_memory_load(const struct data_settings *s, struct data_memory *ret_memory);
/* The name by which this node remembers the data of that group at s->data, whatever s->resource says, with a memory
 * below `directory` as the one of `s` is; "": there is none. Does not look at the data, whose disk may hang. */
void data_memory_find(const struct data_settings *s, const char *directory, char ret_name[static DATA_NAME]);
/* On disk when it returns 0. */
int data_memory_save(const struct data_settings *s, const struct data_memory *m);

/* Whether there has ever been data here that counted, or was copied to count. */
bool data_memory_knows(const struct data_memory *m);

/* What mark and memory say of data that is there: FOUND, MARKED or STALE. A mark that nobody remembers, as
 * after `haven init`, proves nothing: FOUND. */
enum data_copy data_mark_judge(const struct data_settings *s, const struct data_memory *m);
/* Both for the committed set in `want`, or for none (the data is unproven). 0 or a negative errno. */
int data_mark_write(const struct data_settings *s, struct data_memory *m, const struct data_want *want);
int data_mark_void(const struct data_settings *s, struct data_memory *m);
