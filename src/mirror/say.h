/* say.h - what owner and receiver of a mirror say to each other (wire.h). The receiver asks, the owner answers,
 * in order. What a later release adds stands at the end of a message, or has a tag of its own. */
#pragma once

#include "config/mirror.h"
#include "mirror/hash.h"
#include "mirror/identity.h"
#include "mirror/manifest.h"
#include "mirror/wire.h"

enum say {
        SAY_HELLO = 1, /* receiver: node, epoch of the owner that it means, newest timeline that it knows */
        SAY_REFUSED,   /* why: not now */
        SAY_WELCOME,   /* line, floor, the seed of hashes, what the timeline contains */
        SAY_WANTING,   /* a hash: the owner should have it and has not */
        SAY_READY,     /* that was all */
        SAY_ASK,       /* what is new since that version; how the receiver is */
        SAY_ENTRY,
        SAY_LEFT, /* a content that is out of the owner's sight, and the version in which it was born */
        SAY_TOLD, /* up to which version all is told; and up to which nothing is out of sight */
        SAY_GET,  /* a file, so many bytes of it */
        SAY_BYTES,
        SAY_GOT,   /* the end of it; 0: whole */
        SAY_SUMS,  /* as CHUNKS, for fixed blocks: the hash of each SAY_PIECE */
        SAY_SUM,   /* some of them, in order; GOT ends them */
        SAY_PART,  /* as GET, from an offset on */
        SAY_ALONG, /* the whole content of the file whose ENTRY was the last, unasked */
        SAY_ROOT,  /* mode, owner and attributes of the tree's own directory */
        SAY_CHUNKS, /* as GET, for a large file of which the receiver has an older one: what pieces it is made of (chunk.h) */
        SAY_CHUNK, /* hash and size of some of them, in order; GOT ends them */
        SAY_FORMER, /* the hash of a name, and of one that its file had before: for who may be the owner next */
        SAY_OWNER,  /* a user or group ID and its name on the primary; only with SAY_KNOWS_OWNERS */
        SAY_UPLOAD, /* a large file that is not published yet (upload.h); only with SAY_PREFETCHES */
};

#define SAY_PIECE   (1 << 16) /* bytes */
#define SAY_AT_ONCE 2048      /* hashes in one message */
#define SAY_WHY     256
#define SAY_SMALL   32768 /* bytes of a file that comes along, at most */

/* Bits of say_hello.features. Earlier releases send none. */
#define SAY_KNOWS_OWNERS   1U
#define SAY_MAPS_OWNERS    2U /* the names must precede the entries that use them */
#define SAY_TAKES_SECURITY 4U /* entries may have security attributes */
#define SAY_TAKES_LARGE    8U /* SAY_BYTES may be a large message (wire.h) */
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
        bool cuts;       /* answers CHUNKS */
        uint64_t before; /* the timeline of the same owner with which it goes on; 0: none */
        char exclude
                [MIRROR_EXCLUDE_BYTES]; /* the primary's patterns; earlier releases neither send nor read them */
};
struct say_ask {
        uint64_t after;
        bool all;            /* not only what is new */
        uint32_t patience;   /* ms that the answer may wait for news */
        uint64_t unfinished; /* files that the receiver does not have yet */
        uint64_t reach;      /* its copy is whole up to here */
        uint32_t along;      /* bytes of small files that may come with their news, together */
};
struct say_told {
        uint64_t version, sight;
        bool all;
        /* Optional, at the end of the message. Earlier releases neither send nor read them. */
        uint32_t unpublished_ms; /* age of the oldest change that `version` does not cover (M20) */
        char why[SAY_WHY];       /* why it is not published; may be "" */
};
struct say_get {
        char dir[ITEM_PATH], name[ITEM_NAME];
        uint64_t size;   /* how far it is wanted, */
        uint64_t offset; /* and from where on; PART */
};
struct say_upload {
        struct say_get file; /* with its present size */
        uint64_t inode;
};

void say_hello(struct wire *w, const struct say_hello *h);
/* `seed`: of the hashes with which it will answer soon, or NULL. */
void say_refused(struct wire *w, const char *why, const uint8_t *seed);
void say_welcome(struct wire *w, const struct say_welcome *s);
void say_hash(struct wire *w, enum say tag, const struct content *c);
void say_former(struct wire *w, const struct former *f);
void say_owner(struct wire *w, const struct identity *i);
void say_ready(struct wire *w);
void say_ask(struct wire *w, const struct say_ask *a);
/* `replaced`: as in struct wanted. Earlier releases neither send nor read it. */
void say_entry(struct wire *w, const char *dir, const struct row *r, bool replaced);
void say_told(struct wire *w, const struct say_told *t);
/* GET, SUMS or PART. */
void say_get(struct wire *w, enum say tag, const struct say_get *g);
void say_upload(struct wire *w, const struct say_upload *u);
void say_sum(struct wire *w, const uint8_t *hashes, size_t count);
#define SAY_CHUNK_SIZE (MIRROR_HASH + 4)
/* So many times that size. */
void say_chunk(struct wire *w, const uint8_t *chunks, size_t count);
void say_bytes(struct wire *w, uint64_t offset, const void *bytes, size_t n);
void say_along(struct wire *w, const void *bytes, size_t n);
void say_root(struct wire *w, const struct item *is);
void say_got(struct wire *w, bool whole);

/* Each fails the reader for what nobody says. */
void hear_hello(struct reader *r, struct say_hello *ret);
void hear_text(struct reader *r, char *text, size_t size);
void hear_welcome(struct reader *r, struct say_welcome *ret);
void hear_hash(struct reader *r, struct content *ret);
void hear_former(struct reader *r, struct former *ret);
void hear_owner(struct reader *r, struct identity *ret);
void hear_ask(struct reader *r, struct say_ask *ret);
/* The item is the caller's unless it fails. A name is there all the same if it could be here: a later release tells what this
 * one does not know. */
void hear_entry(struct reader *r, struct wanted *ret);
void hear_told(struct reader *r, struct say_told *ret);
void hear_root(struct reader *r, struct item *ret); /* the caller's unless it fails */
void hear_get(struct reader *r, struct say_get *ret);
void hear_upload(struct reader *r, struct say_upload *ret);
