/* damage.h - the files of this node whose content does not match the checksum in the manifest.
 *
 * There is one list per process, and any thread may use it. A file is identified by its inode, so an entry covers all hard links and
 * survives a rename. The manifest keeps the recorded checksum of such a file, so the content on the disk is never published. */
#pragma once

#include "mirror/item.h"

#include <jansson.h>

#define DAMAGE_MAX    20000 /* entries */
#define DAMAGE_REASON 200

enum damage_kind {
        DAMAGE_CORRUPT,    /* the content has changed although nothing has written to the file */
        DAMAGE_UNREADABLE, /* the disk reports an error */
        DAMAGE_UNRECORDED, /* the content is as it was written, and the manifest is wrong */
        DAMAGE_AMBIGUOUS,  /* either the content or the manifest is wrong */
        DAMAGE_KINDS
};

struct damage {
        uint64_t inode;
        int64_t ctime, mtime; /* of the file when it was read */
        uint64_t size;
        uint8_t recorded[MIRROR_HASH], found[MIRROR_HASH];
        enum damage_kind kind;
        bool automatic;              /* it is repaired without 'haven mirror verify --repair' */
        char failure[DAMAGE_REASON]; /* why the last repair has failed; may be "" */
        char path[ITEM_PATH];        /* one of its names; must be the last member */
};

/* Adds or replaces the entry of that inode. False: the list is full. */
bool damage_put(const struct damage *d);
bool damage_get(uint64_t inode, struct damage *ret);
/* The entry with the lowest inode above `after`. */
bool damage_next(uint64_t after, struct damage *ret);
void damage_remove(uint64_t inode);
/* Logs and removes all entries, because the hash of their checksums is lost. `tree` is the mirrored directory. */
void damage_abandon(const char *tree);
void damage_set_failure(uint64_t inode, const char *why);
size_t damage_count(void);
/* Changes whenever the list does. */
uint64_t damage_generation(void);

/* The file is open, and its content differs from the recorded one although its timestamps do not. */
enum damage_kind damage_classify(int fd);
const char *damage_kind_name(enum damage_kind kind);
/* A phrase that follows the file's name. */
void damage_describe(const struct damage *d, char *text, size_t size);
/* Updates `haven health` and `haven mirror list`. */
void damage_report(void);

/* The stored form of the list. Entries that are not valid are ignored. */
json_t *damage_to_json(void);
void damage_from_json(const json_t *json);
