/* Lists the files on this node whose content does not match the checksum in the manifest (mirror rule M27).
 *
 * There is one list per process, and any thread may use it. A file is identified by its inode, so an entry
 * covers all hard links and survives a rename. Scans leave the original checksum of a listed file in the
 * manifest, so the mismatching content is never published as a new version. */
#pragma once

#include "resource/mirror/manifest/item.h"

#include <jansson.h>

#define DAMAGE_ENTRIES_MAX 20000 /* maximum number of files in the list of damaged files */
#define DAMAGE_REASON_SIZE 200

enum damage_type {
        DAMAGE_CORRUPT,        /* the content has changed although nothing has written to the file */
        DAMAGE_UNREADABLE,     /* the disk reports an error */
        DAMAGE_MANIFEST_WRONG, /* the file is intact, and the checksum in the manifest is wrong */
        DAMAGE_AMBIGUOUS,      /* either the content or the manifest is wrong */
        DAMAGE_TYPE_COUNT
};

struct damaged_file {
        uint64_t inode;
        int64_t ctime, mtime; /* the file's timestamps when it was read */
        uint64_t size;
        uint8_t recorded[MIRROR_HASH_SIZE], found[MIRROR_HASH_SIZE];
        enum damage_type kind;
        bool automatic;                   /* repair without waiting for 'haven mirror verify --repair' */
        char failure[DAMAGE_REASON_SIZE]; /* why the last repair failed; may be "" */
        char path[ITEM_PATH_SIZE];        /* one of the file's names; must be the last member */
};

/* Adds or replaces the entry for `d->inode` in the list of damaged files. Returns false if the list is full
 * or memory is exhausted. */
bool damage_put(const struct damaged_file *d);
bool damage_get(uint64_t inode, struct damaged_file *ret);
/* Gets the damaged file with the lowest inode number above `after`. Returns false if there is none. */
bool damage_next(uint64_t after, struct damaged_file *ret);
void damage_remove(uint64_t inode);
/* Logs each damaged file and empties the list. Called when the manifest has lost the hash seed, without which
 * the recorded checksums are useless. `tree` is the path of the mirrored directory, for the log message. */
void damage_discard_all(const char *tree);
void damage_set_repair_error(uint64_t inode, const char *why);
size_t damage_count(void);
/* Returns a counter that changes whenever the list of damaged files changes. */
uint64_t damage_generation(void);

/* Determines the kind of damage for an open file whose content differs from the recorded one although its
 * timestamps match. */
enum damage_type damage_classify(int fd);
const char *damage_type_name(enum damage_type kind);
/* Formats a description that is meant to follow the file's name in a message. */
void damage_describe(const struct damaged_file *d, char *text, size_t size);
/* Reports the damaged files as problems in `haven health` and as entries in `haven mirror list`. */
void damage_report(void);

/* These functions convert the list of damaged files to and from JSON, for storage on disk. damage_from_json()
 * ignores invalid entries. */
json_t *damage_to_json(void);
void damage_from_json(const json_t *json);
