/* Repairs the damaged files that damage.h lists (mirror rule M27). A repair never destroys content: the
 * replaced version is quarantined.
 *
 * Only the role's thread, which runs the primary or replica role, may change the tree and the manifest. Other
 * threads therefore submit work, which the role's thread carries out between two batches of changes. */
#pragma once

#include "mirror/integrity/checker.h"
#include "mirror/primary/primary.h"
#include "mirror/replica/replica.h"
#include "mirror/request/request.h"

/* --- For any thread except the role's thread --- */

/* Tries to repair the files in the list of damaged files that are below `path`, and waits for the result. A
 * repaired file is removed from the list. Unless `requested` is set, only the entries marked as automatic are
 * tried. */
void repair_files(struct checker *c, const char *path, bool requested);
/* Requests a full scan of the tree and, on a replica, a comparison of all entries with the primary's. Returns
 * a ticket number for repair_is_comparison_done(). */
uint64_t repair_request_full_comparison(void);
/* Returns true if the comparison that repair_request_full_comparison() requested under this ticket has ended.
 * `*ret_missing` is the number of entries that the replica could not bring up to date. */
bool repair_is_comparison_done(uint64_t ticket, uint64_t *ret_missing);

/* Handles the request `content`, with which the primary fetches an intact copy from a replica. */
void repair_handle_content_request(struct mirror_request *r);
/* Fetches the content `d->recorded` from one node into `fd`. With `accepts_older`, the node may send its own version of
 * `d->path` instead, which `d` then describes. Returns 0, -ESTALE if the node has sent neither, -EHOSTUNREACH if it has
 * not accepted the request, or another negative errno. */
[[nodiscard]] int repair_fetch_from_node(struct checker *c, const char *address, struct damaged_file *d,
                                         bool accepts_older, int fd);
/* Fetches the content `d->recorded` from `offset` on into `fd`, from any replica. */
bool repair_fetch_end(const struct mirror *m, const struct damaged_file *d, uint64_t offset, int fd);

/* --- For the role's thread --- */

/* Carries out the repairs and scans that other threads have requested, on the primary. A repair may require a
 * new timeline, in which case `l->serving` becomes false. */
void repair_on_primary(struct mirror_primary *l);
/* Carries out the repairs and comparisons that other threads have requested, on a replica. No reply from the
 * primary may be outstanding. Returns 0 or -ENOTCONN. */
int repair_on_replica(struct mirror_replica *f);

/* Creates the file in the staging directory that will replace a damaged file. Returns a descriptor or a negative
 * errno. The file cannot be unnamed (O_TMPFILE), because the threads that fetch and install it use different
 * mounts, and a descriptor cannot be linked across mounts. */
[[nodiscard]] int repair_create_replacement(const struct mirror_tree *t, const struct damaged_file *d);
/* Puts the replacement, which is open as `fd`, in place of the damaged file under each of that file's names.
 * On the primary, the names are added to `rescan` for the next scan; a replica passes NULL. Returns NULL on
 * success, or the reason for the failure. */
const char *repair_install_replacement(struct applier *c, const struct damaged_file *d, int fd,
                                       struct path_set *rescan);
