/* manifest.h - what a node knows of its own tree, and how far that copy is: a file of SQLite's.
 *
 * Entries may be thrown away at any time: the next look makes them anew. One thread writes, others read what
 * was committed (manifest_open() for each). The first failure is remembered and turns every later call into
 * nothing, so that the caller asks once, at manifest_commit(). */
#pragma once

#include "mirror/hash.h"
#include "mirror/item.h"
#include "mirror/lines.h"

struct manifest;

struct row {
        char *name;
        struct item is;
        uint64_t inode; /* here, */
        int64_t ctime;  /* when it was as `is` says; 0: it has to be looked at */
        struct stamp stamp;
        uint64_t born, first; /* of the stamp's timeline: version of its content; in which the name came */
        bool missing;         /* the last look did not find it (M6) */
};

struct rows {
        size_t count;
        struct row *row;
};

/* Optional: tunes SQLite for the whole process. Call it before the first manifest_open() and before any thread starts. */
void manifest_configure(void);

void row_done(struct row *r);
void rows_free(struct rows *r);

/* 0, or a negative errno. What is damaged is thrown away. */
int manifest_open(const char *path, bool write, struct manifest **ret_manifest);
void manifest_close(struct manifest *m);
/* Room on the disk for when that is full: what frees some has to be written down, too. `keep`: takes it, if it is not
 * there; else gives it up. */
void manifest_spare(const char *path, bool keep);
/* Whether there is as much room where it lies. */
bool manifest_has_room(struct manifest *m);
/* Everything between the two is there after a crash, or nothing of it. */
void manifest_begin(struct manifest *m);
/* 0, or a negative errno: then nothing of it is there, and the next one may succeed. */
int manifest_commit(struct manifest *m);
/* Makes all commits so far survive a power failure. Outside of a transaction. 0 or -EIO. */
int manifest_sync(struct manifest *m);

/* Whether any connection of this process has found the file damaged. */
bool manifest_is_damaged(void);
/* Reads the whole file in search of damage. Outside of a transaction. */
void manifest_check(struct manifest *m);
/* Erases everything except the values of manifest_bytes(), which are kept if all of them are readable. 0: a transaction is open, and
 * the caller commits it. Otherwise a negative errno. */
int manifest_begin_rebuild(struct manifest *m);

/* Gives back the memory that work with all of it has taken. Outside of a transaction. */
void manifest_relax(struct manifest *m);

/* Forgets the entries, and what this copy contained. */
void manifest_reset(struct manifest *m);
/* The first look writes down all files at once: what finds them by content is made after that. Outside of a transaction. */
bool manifest_is_empty(struct manifest *m);
void manifest_fill(struct manifest *m, bool begins);
/* What is there, by name. */
void manifest_children(struct manifest *m, const char *dir, struct rows *ret_rows);
/* Also what is gone (is.kind). False: never heard of. */
bool manifest_get(struct manifest *m, const char *dir, const char *name, struct row *ret_row);
/* The first regular file after `dir` and `name`. `dir` becomes the directory of that file. False: there is none. */
bool manifest_next_file(struct manifest *m, char dir[static ITEM_PATH], const char *name,
                        struct row *ret_row);
void manifest_put(struct manifest *m, const char *dir, const struct row *r);
void manifest_forget(struct manifest *m, const char *dir, const char *name);
/* Only the stamp, `born` and `first`. */
void manifest_stamp(struct manifest *m, const char *dir, const struct row *r);
/* Only where it was found here. */
void manifest_found(struct manifest *m, const char *dir, const char *name, uint64_t inode, int64_t ctime);

typedef bool row_fn(void *user, const char *dir, const struct row *r); /* false: enough */
/* Files of that content that are there; with `shared`, those that are one with others. */
void manifest_with_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH], row_fn *on_row,
                        void *user);
void manifest_with_inode(struct manifest *m, uint64_t inode, row_fn *on_row, void *user);
/* One name that was recorded for that file at that ctime. */
void manifest_with_state(struct manifest *m, uint64_t inode, int64_t ctime, row_fn *on_row, void *user);
/* The names of the hard-linked file `is` that have its content, owner, mode and time. */
void manifest_with_links(struct manifest *m, const struct item *is, row_fn *on_row, void *user);
uint64_t manifest_count_links(struct manifest *m, uint64_t inode, uint64_t shared);
/* Records a change of the file under all of its names. Their stamps and `shared` stay. */
void manifest_change_links(struct manifest *m, uint64_t inode, const struct item *is, int64_t ctime);
/* Another name of the file, as a path. False: the manifest has none. */
bool manifest_other_name(struct manifest *m, uint64_t inode, const char *dir, const char *name,
                         char path[static ITEM_PATH]);
/* Whether a machine runs from that file under another name; and all that machines run from, here or at the owner (ITEM_LEFT_FILE). */
bool manifest_is_run(struct manifest *m, uint64_t inode, const char *dir, const char *name);
void manifest_run(struct manifest *m, row_fn *on_row, void *user);
/* What has changed in the timeline after that version, what is gone too. */
void manifest_changes(struct manifest *m, struct stamp after, row_fn *on_row, void *user);
void manifest_all(struct manifest *m, row_fn *on_row, void *user);
/* Each combination of user, group and ACLs once. The other members of the item mean nothing. */
void manifest_owners(struct manifest *m, bool (*on_item)(void *user, const struct item *is), void *user);
/* The number of regular files. Takes time in proportion to that number. */
uint64_t manifest_count_files(struct manifest *m);

/* Gives a new stamp to all that `l` does not contain. */
void manifest_restamp(struct manifest *m, const struct lines *l, struct stamp s);
/* What the owner of timeline `from` has left alone is left alone by that of `to`, which is the same one. */
void manifest_leave_on(struct manifest *m, uint64_t from, uint64_t to);
/* What was stamped later than that has to be read anew. */
void manifest_doubt(struct manifest *m, struct stamp after);
/* Forgets those that are gone, but for this timeline's. */
void manifest_forget_gone(struct manifest *m, uint64_t line);
/* Forgets the oldest of those that are gone but so many; returns the newest version forgotten. */
uint64_t manifest_prune(struct manifest *m, uint64_t line, unsigned keep);

/* Contents: LEFT are out of the owner's sight, `version` is when that began and `born` as in a row. LACKED should
 * be here and are not (M9), WANTING should be at the owner that is followed and are not.
 *
 * These two have names as well (hash_path()), with the stamp of what is lacked there: `born` is its timeline, and the newest
 * stays. What is lacked has replaced nothing, so whoever has an older state of that name keeps it.
 *
 * NAMES are those that files had which have not been seen at another one yet, in this run of the node as the owner or the last one:
 * `born` is the inode, `version` when that ended; 0: before this run's first look did.
 *
 * REPLACING are contents that have taken the place of a shorter file, and were not appended to it (M25). */
enum content_list { CONTENT_LEFT, CONTENT_LACKED, CONTENT_WANTING, CONTENT_NAMES, CONTENT_REPLACING };
struct content {
        uint8_t hash[MIRROR_HASH];
        uint64_t version, born;
};
typedef bool content_fn(void *user, const struct content *c);
void manifest_content_add(struct manifest *m, enum content_list list, const struct content *c);
void manifest_content_remove(struct manifest *m, enum content_list list,
                             const uint8_t hash[static MIRROR_HASH]);
/* Those up to that version. */
void manifest_content_drop(struct manifest *m, enum content_list list, uint64_t version);
void manifest_content(struct manifest *m, enum content_list list, content_fn *on_content, void *user);
/* False: it is not in that list. */
bool manifest_content_get(struct manifest *m, enum content_list list, const uint8_t hash[static MIRROR_HASH],
                          struct content *ret_content);
/* Another run begins: those of the last one stay until the next begins, the older ones go. */
void manifest_names_age(struct manifest *m);
/* Adds to those that are LACKED whatever the file of that name and inode was called before, as NAMES or a former owner say. */
void manifest_lack_names(struct manifest *m, const uint8_t name[static MIRROR_HASH], uint64_t inode,
                         struct stamp s);
/* Forgets those that lacked and are there. */
void manifest_content_found(struct manifest *m);

/* The file at a name had another one before (both by hash_path()). Every copy is told, for it may be the next owner. The stamp says
 * when that was. */
struct former {
        uint8_t name[MIRROR_HASH], before[MIRROR_HASH];
        struct stamp stamp;
};
void manifest_former_put(struct manifest *m, const struct former *f);
/* All NAMES of that inode as `before`: they are none any more. */
void manifest_former_follow(struct manifest *m, const struct former *f, uint64_t inode);
typedef bool former_fn(void *user, const struct former *f);
/* What came in the timeline after that version; {0}: the newest of all timelines. */
void manifest_former(struct manifest *m, struct stamp after, former_fn *on_former, void *user);
/* Forgets the oldest of very many. */
void manifest_former_prune(struct manifest *m);

/* Files that were replaced here and wait for the owner's word (M14). `number` names the file. */
struct held {
        uint64_t number, until;
        char path[ITEM_PATH];
        uint8_t hash[MIRROR_HASH];
};
void manifest_hold(struct manifest *m, const struct held *h);
void manifest_release(struct manifest *m, uint64_t number);
/* All of them. */
void manifest_hold_until(struct manifest *m, uint64_t version);
/* One that may go: `until` up to that version. False: there is none. */
bool manifest_held(struct manifest *m, uint64_t until, struct held *ret_held);
bool manifest_held_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH], struct held *ret_held);

/* Small things by name. A number that is not there is 0. */
uint64_t manifest_number(struct manifest *m, const char *name);
void manifest_set_number(struct manifest *m, const char *name, uint64_t value);
/* Bytes read, at most `size`; 0: it is not there. */
size_t manifest_bytes(struct manifest *m, const char *name, void *bytes, size_t size);
void manifest_set_bytes(struct manifest *m, const char *name, const void *bytes, size_t n);
void manifest_lines(struct manifest *m, const char *name, struct lines *ret_lines);
void manifest_set_lines(struct manifest *m, const char *name, const struct lines *l);

/* What the owner has told and is not done yet: of the receiver alone, gone with the connection. */
struct wanted {
        char dir[ITEM_PATH], name[ITEM_NAME];
        struct item is;
        struct stamp stamp;
        uint64_t born, first;
        int64_t order; /* of files among each other: when they were changed, ns */
        bool replaced; /* by another file, so a replica must not append to the old one (M25) */
};
/* In the order in which they are to be done (M15). */
enum wanted_part { WANTED_DIRECTORIES, WANTED_FILES, WANTED_GONE };
void wanted_clear(struct manifest *m);
/* What was told of the name before is forgotten. */
void wanted_put(struct manifest *m, const struct wanted *w);
void wanted_reorder(struct manifest *m, const char *dir, const char *name, int64_t order);
void wanted_drop(struct manifest *m, const char *dir, const char *name);
/* After all that the owner has was told: what is here beside it has to go. */
void wanted_complete(struct manifest *m, struct stamp s);
uint64_t wanted_count(struct manifest *m);
/* Whether the owner has told that it has deleted it. What wanted_complete() adds does not count. */
bool wanted_is_gone(struct manifest *m, const char *dir, const char *name);
/* Whether the name is to be removed, for either reason. */
bool wanted_is_removed(struct manifest *m, const char *dir, const char *name);
/* M16: each is tried once; the next batch begins with all of them WAITING. */
enum wanted_state { WANTED_WAITS, WANTED_TRIED };
void wanted_begin(struct manifest *m);
void wanted_set(struct manifest *m, const char *dir, const char *name, enum wanted_state state);
typedef bool wanted_fn(void *user, const struct wanted *w); /* false: enough */
/* Those of a part that are in that state, in their order. None must be changed meanwhile. */
void wanted_each(struct manifest *m, enum wanted_part part, enum wanted_state state, wanted_fn *on_wanted,
                 void *user);

/* A file in the tree whose content is leaving its name, or that becomes one of several hard links. */
struct reusable {
        char dir[ITEM_PATH], name[ITEM_NAME];
        uint8_t hash[MIRROR_HASH];
        uint64_t size;
        uint64_t shared; /* the links that it joins; 0: it is leaving */
        bool deleted;
};
/* Lists them according to what is wanted now. The others search that list. */
void reusable_list(struct manifest *m);
/* One with that content, preferably with the same time. */
bool reusable_find(struct manifest *m, const struct item *is, struct reusable *ret_file);
/* The largest in that range whose name is deleted or gets a smaller file. */
bool reusable_find_shorter(struct manifest *m, uint64_t least, uint64_t than, struct reusable *ret_file);
void reusable_drop(struct manifest *m, const char *dir, const char *name);
