/* The replication protocol between a replica and the primary, carried by channel.h. The replica sends requests,
 * and the primary replies in order. The say_*() functions encode messages, and the hear_*() functions decode
 * them.
 *
 * For compatibility between releases, a new field goes at the end of a message, or into a message with a new
 * tag. */
#pragma once

#include "config/resource/mirror.h"
#include "resource/mirror/manifest/hash.h"
#include "resource/mirror/fs/identity.h"
#include "resource/mirror/manifest/manifest.h"
#include "resource/mirror/net/channel.h"

enum say {
        SAY_HELLO = 1, /* replica: its name, the expected epoch, and the newest timeline that it knows */
        SAY_REFUSED,   /* primary: the reason why it cannot serve the replica now */
        SAY_WELCOME,   /* primary: its timeline, history and hash seed */
        SAY_WANTING,   /* primary: the hash of a content that it is missing (M9) */
        SAY_READY,     /* primary: end of the handshake */
        SAY_ASK,       /* replica: its progress, and a request for the changes after a version */
        /* primary: one entry of the manifest */
        SAY_ENTRY,
        /* primary: a content that has vanished from its name (M6), and the version in which it appeared */
        SAY_LEFT,
        SAY_TOLD, /* primary: end of the reply to SAY_ASK; see struct say_told */
        SAY_GET,  /* replica: request for a file, up to a given size */
        /* primary: file data with its offset */
        SAY_BYTES,
        SAY_GOT,    /* primary: end of the reply about a file; 0 means complete */
        SAY_SUMS,   /* replica: like SAY_CHUNKS, but for the hashes of fixed blocks of SAY_PIECE bytes */
        SAY_SUM,    /* primary: some of these hashes, in order; SAY_GOT ends the list */
        SAY_PART,   /* replica: like SAY_GET, but starting at an offset */
        SAY_ALONG,  /* primary: the inline content of the file in the preceding SAY_ENTRY */
        SAY_ROOT,   /* primary: mode, owner and attributes of the root directory */
        SAY_CHUNKS, /* replica: request for the chunk list of a large file, for a delta transfer (chunk.h) */
        SAY_CHUNK,  /* primary: hashes and sizes of some chunks, in order; SAY_GOT ends the list */
        SAY_FORMER, /* primary: a rename (struct former), which the next primary must know */
        SAY_OWNER,  /* primary: a user or group ID and its name; only with SAY_KNOWS_OWNERS */
        SAY_UPLOAD, /* primary: a large file that is not published yet (primary/upload.h); only with SAY_PREFETCHES */
};

#define SAY_PIECE   (1 << 16) /* block size for SAY_SUMS, in bytes */
#define SAY_AT_ONCE 2048      /* maximum number of hashes in one message */
#define SAY_WHY     256
#define SAY_SMALL   32768 /* maximum size of a file that is sent inline */

/* Bits of say_hello.features. Earlier releases send none. */
#define SAY_KNOWS_OWNERS 1U
/* the replica translates user and group IDs, so SAY_OWNER must precede the entries that use an ID */
#define SAY_MAPS_OWNERS    2U
#define SAY_TAKES_SECURITY 4U /* entries may have security attributes */
#define SAY_TAKES_LARGE    8U /* SAY_BYTES may be a large message (channel.h) */
#define SAY_PREFETCHES     16U

struct say_hello {
        char node[64];
        char epoch[24];
        uint64_t newest;
        uint32_t features;
};
struct say_welcome {
        uint64_t line, floor;
        uint8_t seed[HASH_SEED];
        struct lines past;
        bool cuts;       /* the primary supports SAY_CHUNKS */
        uint64_t before; /* the same primary's timeline that this one continues, or 0 */
        char exclude
                [MIRROR_EXCLUDE_BYTES]; /* the primary's patterns; earlier releases neither send nor read them */
};
struct say_ask {
        /* send the changes after this version */
        uint64_t after;
        bool all;            /* send the full listing instead of only the changes */
        uint32_t patience;   /* ms for which the primary may delay its reply to wait for changes */
        uint64_t unfinished; /* number of entries that the replica has not applied yet */
        uint64_t reach;      /* the replica's position in the current timeline */
        uint32_t along;      /* maximum total bytes of inline content in the reply */
};
struct say_told {
        /* All changes up to `version` have been sent. For each file that vanished up to the version `sight`,
         * the primary knows whether it was moved or deleted (M6). */
        uint64_t version, sight;
        /* the reply was a full listing */
        bool all;
        /* The following fields are optional. Earlier releases neither send nor read them. */
        uint32_t unpublished_ms; /* age of the oldest change that `version` does not cover (M20) */
        char why[SAY_WHY];       /* why that change is not published; may be "" */
};
struct say_get {
        char dir[ITEM_PATH], name[ITEM_NAME];
        uint64_t size;   /* end of the requested range */
        uint64_t offset; /* start of the requested range, for SAY_PART */
};
struct say_upload {
        struct say_get file; /* the file with its current size */
        uint64_t inode;
};

void say_hello(struct wire *w, const struct say_hello *h);
/* `seed` is the hash seed that the primary will use once it is ready, or NULL. */
void say_refused(struct wire *w, const char *why, const uint8_t *seed);
void say_welcome(struct wire *w, const struct say_welcome *s);
void say_hash(struct wire *w, enum say tag, const struct content *c);
void say_former(struct wire *w, const struct former *f);
void say_owner(struct wire *w, const struct identity *i);
void say_ready(struct wire *w);
void say_ask(struct wire *w, const struct say_ask *a);
/* `replaced` tells the replica that it must not append to its old file (struct wanted). Earlier releases
 * neither send nor read this flag. */
void say_entry(struct wire *w, const char *dir, const struct row *r, bool replaced);
void say_told(struct wire *w, const struct say_told *t);
/* `tag` is SAY_GET, SAY_PART, SAY_SUMS or SAY_CHUNKS. */
void say_get(struct wire *w, enum say tag, const struct say_get *g);
void say_upload(struct wire *w, const struct say_upload *u);
void say_sum(struct wire *w, const uint8_t *hashes, size_t count);
#define SAY_CHUNK_SIZE (MIRROR_HASH + 4)
/* `chunks` holds `count` records of SAY_CHUNK_SIZE bytes. */
void say_chunk(struct wire *w, const uint8_t *chunks, size_t count);
void say_bytes(struct wire *w, uint64_t offset, const void *bytes, size_t n);
void say_along(struct wire *w, const void *bytes, size_t n);
void say_root(struct wire *w, const struct item *is);
void say_got(struct wire *w, bool whole);

/* Each of the following functions makes the reader fail if the message is invalid. */
void hear_hello(struct reader *r, struct say_hello *ret);
void hear_text(struct reader *r, char *text, size_t size);
void hear_welcome(struct reader *r, struct say_welcome *ret);
void hear_hash(struct reader *r, struct content *ret);
void hear_former(struct reader *r, struct former *ret);
void hear_owner(struct reader *r, struct identity *ret);
void hear_ask(struct reader *r, struct say_ask *ret);
/* On success, the caller must release the item. After a failure, `name` is still set if the path is valid,
 * because a later release may send an item that this one cannot decode. */
void hear_entry(struct reader *r, struct wanted *ret);
void hear_told(struct reader *r, struct say_told *ret);
void hear_root(struct reader *r, struct item *ret); /* On success, the caller must release the item. */
void hear_get(struct reader *r, struct say_get *ret);
void hear_upload(struct reader *r, struct say_upload *ret);
