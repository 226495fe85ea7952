/* Lists the files on this node whose content does not match the checksum in the manifest (mirror rule M27).
 *
 * There is one list per process, and any thread may use it. A file is identified by its inode, so an entry
 * covers all hard links and survives a rename. Scans leave the original checksum of a listed file in the
 * manifest, so the mismatching content is never published as a new version. */
#pragma once

#include "mirror/scan/scan.h"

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
extern const char *const damage_type_names[DAMAGE_TYPE_COUNT];
/* Formats a description that is meant to follow the file's name in a message. */
void damage_describe(const struct damaged_file *d, char *text, size_t size);
/* Reports the damaged files as problems in `haven health` and as entries in `haven mirror list`. */
void damage_report(void);

/* These functions convert the list of damaged files to and from JSON, for storage on disk. damage_from_json()
 * ignores invalid entries. */
json_t *damage_to_json(void);
void damage_from_json(const json_t *json);

/* --- Damage during a scan ---
 *
 * Prevents a scan from mistaking disk corruption for a change that must be replicated (mirror rule M27).
 *
 * After chmod or a rename, a scan reads the file again. If the file is damaged, its content would then look
 * like a new version. */

/* Returns true if the file events prove that the open file was not written since a scan last recorded it.
 * `linked` means that it has had several names. */
bool damage_filter_is_unwritten(struct scan *l, int fd, bool linked);
/* Checks the item that a scan has read for a regular file. If the content is damaged, records the damage and
 * puts the recorded checksum back into the item. */
void damage_filter_check_content(struct scan *l, const struct scan_target *t);
/* Handles a file that a scan could not read. Returns true if the file is listed as damaged; the item then
 * describes the file with its recorded checksum. */
bool damage_filter_check_unreadable(const struct scan_target *t);
/* Returns true if the scanned item is a change to a damaged file, and must not be sent to the replicas
 * until the primary has begun a new timeline. The new content may include the damage, so the replicas must
 * quarantine their intact versions. Replicas learn which versions to keep only when a timeline begins (mirror
 * rule M9). */
bool damage_filter_must_delay_change(struct scan *l, const struct scan_target *t);
/* Called when a scan finds that the entry `r` has disappeared. If that was the last known name of a damaged
 * file, the file may have been renamed and changed without the scan having read it yet. The replicas must
 * then keep their intact versions. The function therefore sets `l->needs_new_timeline`, which delays the
 * deletion until a new timeline begins. While a full scan can still find the new name, it returns true instead,
 * and the deletion must wait. */
bool damage_filter_must_delay_deletion(struct scan *l, const char *dir, const struct manifest_row *r);
