/* gluster.h - what the parts of haven-gluster share. It does one thing and ends, so a failure ends it: with an exit
 * status of the OCF convention (agent/agent.h), and the reason as agents give it. */
#pragma once

#include "agent/called.h"
#include "base/instant.h"

#include <stdbool.h>
#include <stddef.h>

#define NODES_MOST  64
#define COPIES      3     /* of each file: two cannot tell who is right after a split */
#define ANSWER_TEXT 16384 /* of one command */

struct work {
        const char *volume, *mount, *brick; /* `brick`: of the same name on each node */
        size_t count, self; /* nodes of the group, in its order; the first COPIES have the files */
        const char *name[NODES_MOST], *address[NODES_MOST];
        const char *ping;    /* seconds until a silent node is given up */
        const char *options; /* additional mount options; "": none */
        bool names_only;     /* the last of the copies has no contents */
        instant end;         /* of the time that this call has */
};

/* What it waits for: said when it is not done in time. */
void __attribute__((format(printf, 1, 2))) progress(const char *format, ...);

/* Runs a program; its exit status, -1: it did not end by itself in time. `text`: all that it printed. */
int run(char *const *argv, span limit, char text[static ANSWER_TEXT]);
/* `gluster WORDS...`, at most twelve; likewise. */
#define ASK(text, ...) ask((text), (char *[]){__VA_ARGS__, NULL})
int ask(char text[static ANSWER_TEXT], char *const *words);

/* Whether gluster finds nothing of its own where this node's copy should be. */
bool copy_lost(const struct work *w);

/* volume.c: the daemon, the pool and the volume. */
#define OWN "/var/lib/glusterd" /* what glusterd remembers */
void daemon_start(void);
/* All volumes of a node share it: who ends it for a moment holds this meanwhile, and starts it by the second. Close it. */
int daemon_lock(void);
void daemon_start_locked(void);
bool daemon_answers(void);
/* Ends glusterd, which serves all volumes here: the copies go on. False: it takes more than ten seconds. */
bool daemon_end(void);
/* This volume is not used here any more: what it has started of gluster ends, or is left to another volume of haven's, for
 * that may be served by it. */
void daemon_leave(void);
/* Makes the volume, on the group's first node, or waits until that has. A node that was installed anew is let in again. */
void volume_prepare(struct work *w);
/* As copies_read(), where gluster answers. */
void volume_look(struct work *w);
/* Takes nodes into the pool that are new in the group. */
void pool_complete(const struct work *w);
/* How many are, with this one. */
size_t pool_connected(void);

/* place.c: a node that was installed anew, and had a place in the pool before. */
/* Whether this node's glusterd has peers or volumes. */
bool place_known(void);
/* Takes the place back, where that is certain; else waits, or ends with what a person does. False: nobody has the volume,
 * and all others have answered. */
bool place_take(const struct work *w);
/* Has the others fill this node's copy, at the first start of this volume after place_take() of any, if it is empty. */
void place_fill(const struct work *w);

/* heal.c: who has copies, and whether all are there and have everything. */
/* `gluster volume info`: whose copies the volume was made with is first from now on, wherever the group names him. */
void copies_read(struct work *w, const char *info);
struct heal {
        bool away[NODES_MOST];    /* its copy is not connected */
        unsigned long long files; /* that some copy lacks, or has otherwise */
        unsigned long long split; /* of which nobody can say what is right */
};
/* False: it is no such answer. */
bool heal_read(const struct work *w, const char *text, struct heal *ret);
/* False: gluster does not say. */
bool heal_ask(const struct work *w, struct heal *ret);
/* Has gluster look at once for what it can heal: by itself it may rest for ten minutes. */
void heal_hurry(const struct work *w, const struct heal *h);
/* In words; false: all is well, and `text` is empty. */
bool heal_describe(const struct work *w, const struct heal *h, char *text, size_t size);
