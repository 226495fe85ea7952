/* repair.h - repairs the files in damage.h. No repair destroys a content: the replaced version is quarantined.
 *
 * Only the role's thread may change the tree and the manifest. Other threads therefore submit work, which the role's thread carries out
 * between two rounds of replication. */
#pragma once

#include "mirror/checker.h"
#include "mirror/follow.h"
#include "mirror/lead.h"
#include "mirror/request.h"

/* --- repair.c: for any thread but the role's --- */

/* Tries to repair the listed files below `path`, and waits for the result. A repaired file leaves the list. Unless `requested`, only
 * the entries marked as automatic are tried. */
void repair_files(struct checker *c, const char *path, bool requested);
/* Asks for a full scan of the tree, and on a replica for a comparison of all entries with the primary's. Returns a ticket. */
uint64_t repair_request_comparison(void);
/* Whether that comparison has ended. `*ret_missing` is the number of entries that the replica could not bring up to date. */
bool repair_has_compared(uint64_t ticket, uint64_t *ret_missing);

/* --- repair.c: for the role's thread --- */

/* It may end the timeline; `l->begun` is false then. */
void repair_on_primary(struct lead *l);
/* While no answer of the primary is outstanding. 0, or -ENOTCONN. */
int repair_on_replica(struct follow *f);

/* --- repair_place.c --- */

/* The replacement of a damaged file is a file in the work area. It needs a name, because a descriptor from a checker's mount cannot be
 * linked into the role's. Both functions return a descriptor or a negative errno. */
int repair_create_replacement(const struct tree *t, const struct damage *d);
int repair_open_replacement(const struct tree *t, const struct damage *d);
void repair_drop_replacement(const struct tree *t, uint64_t inode);
/* Gives all names of the damaged file to the replacement, which is open as `fd`. The primary passes `rescan`, which receives those
 * names. NULL, or the reason for the failure. */
const char *repair_place(struct copy *c, const struct damage *d, int fd, struct marks *rescan);
/* Inside of a transaction: the next timeline publishes the file's content, and the replicas quarantine their versions. */
void repair_republish(struct look *l, const struct damage *d);

/* --- repair_fetch.c --- */

/* Fetches the replacement from a node at one of the space-separated addresses. False: `why` has the reason. */
bool repair_fetch(struct checker *c, const char *addresses, const struct damage *d,
                  char why[static DAMAGE_REASON]);
/* The operation `content`, which answers repair_fetch(). */
void repair_serve_content(struct mirror_request *r);
