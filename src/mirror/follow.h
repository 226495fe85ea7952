/* follow.h - the part of everybody but the owner, step by step: follow_run() (mirror.h) goes through them for ever. */
#pragma once

#include "mirror/along.h"
#include "mirror/copy.h"
#include "mirror/look.h"
#include "mirror/mirror.h"
#include "mirror/owners.h"
#include "mirror/prefetch.h"
#include "mirror/say.h"
#include "mirror/wire.h"

#define FOLLOW_SCAN_EVERY 60000 /* ms at least between two full scans */

/* It had everything at `ms` (mirror_now_ms()) if it reaches this version; 0: nothing is waited for. */
struct due {
        uint64_t version;
        int64_t ms;
        int64_t asked_ms; /* at this time it had everything that the primary had published */
};

struct follow {
        struct mirror *m;
        struct copy copy;
        struct look look;
        struct wire *wire;         /* NULL: nobody is followed now */
        uint64_t told;             /* of the timeline that is followed */
        bool all;                  /* everything is to be told, not only what is new */
        bool compares;             /* everything was told, and some of it is unfinished */
        uint64_t comparison;       /* the ticket of the requested comparison (repair.h), */
        int64_t comparison_ms;     /* and when its listing had been processed; 0: not yet */
        unsigned names;            /* former ones, heard since the oldest were forgotten */
        bool cuts;                 /* the owner knows CHUNKS */
        int64_t level_ms;          /* mirror_now_ms() when it had everything */
        int64_t received_ms;       /* likewise, apart from unpublished changes */
        char unread[TREE_WHY];     /* what the last periodic scan could not read; may be "" */
        struct stamp durable;      /* the position that the manifest has on disk */
        char unpublished[SAY_WHY]; /* why the primary has not published its latest changes; may be "" */
        struct due oldest, newest; /* of those that it has not reached */
        struct along *along;
        struct prefetch prefetch;
        struct owners owners;
        struct item root; /* what the tree's own directory is to be like; kind GONE: not told */
        bool root_is_new;
        int64_t done_ms;   /* likewise when nothing was unfinished */
        uint32_t patience; /* ms that the owner may wait for news with its answer */
        size_t node;       /* of m->nodes: who is called */
        int64_t older_ms;  /* since when only older timelines are heard of; 0: they are not */
        int64_t look_at;   /* mirror_now_ms() of the next full scan, */
        int64_t rest_at;   /* and of the next one at files that rest (busy.h) */
};

/* Looks at what a crash or another role has left. */
void follow_prepare(struct follow *f, struct mirror *m);
/* Looks where this tree was changed, as a whole the first time. A periodic scan also runs follow_turn().
 * False: it cannot be known, or the connection is over. */
bool follow_look(struct follow *f);
/* Greets the owner over `fd`, which it takes over. 0; -EAGAIN: the connection is good for nothing yet, and the owner
 * has said why, or we have to look first; or another negative errno. */
int follow_connect(struct follow *f, int fd);
/* Asks once, and does what it is told. 0, or a negative errno: the connection is over. */
int follow_turn(struct follow *f);
void follow_disconnect(struct follow *f);
void follow_end(struct follow *f);

/* --- between the files follow*.c --- */

/* follow_settings.c: what this replica announces in its greeting. */
uint32_t follow_features(const struct mirror *m);
/* Applies the replica's patterns and the primary's; NULL: those that are known. 0 or a negative errno. */
int follow_exclude(struct follow *f, const char *primary);
/* Adapts an entry from the primary to this replica's patterns and IDs. */
void follow_adapt(const struct follow *f, struct wanted *w);
/* After the entries of a reply. -EAGAIN: they must not be applied. */
int follow_check_owners(const struct follow *f);

/* follow_fetch.c: asks for a file, or a part of it. 0 or -ENOTCONN. */
int follow_ask(struct follow *f, enum say tag, const struct wanted *w, uint64_t offset, uint64_t size);
/* The owner's next message, as wire_next(): it is alive, however long a file takes. */
int follow_next(struct follow *f, uint8_t *ret_tag, struct reader *ret_message);
/* Writes the bytes of one answer. `error`: why they cannot be written; they are passed over. As copy_owner.receive. */
int follow_receive(struct follow *f, const struct wanted *w, int fd, int error);
/* copy_owner.change */
int follow_change(void *user, const struct wanted *w, int from, uint64_t size, int fd, bool cloned);
