/* Tracks busy files: files such as logs, which are written so often that every scan finds them just modified.
 * A scan normally postpones such a file. When the file has been postponed for too long, it is read anyway, up
 * to its current size. Scans then skip the file for some time, its cooldown, so that it is not read
 * continuously.
 *
 * On the primary, the same table says which of these files have unpublished changes (mirror rule M20). */
#pragma once

#include "mirror/manifest/item.h"

#include <sys/queue.h>

/* Says whether a file has an unpublished change, and which scan retries it. */
enum pending_type {
        PENDING_NONE,
        PENDING_RESCAN = 1, /* the scan of scan.rescan_paths */
        PENDING_BUSY = 2,   /* the scan of scan.busy_paths */
        PENDING_UPLOAD = 4  /* like PENDING_RESCAN, for an upload (primary/upload.h) */
};
#define PENDING_LAG (PENDING_RESCAN | PENDING_BUSY) /* the types that count as replication lag */

struct busy_file {
        LIST_ENTRY(busy_file) in_table, in_bucket;
        /* CLOCK_MONOTONIC: the first postponement, the growth to `size`, and the last use of this entry */
        int64_t deferred_ns, grown_ns, used_ns;
        int64_t cooldown_until_ns;
        uint64_t size;
        enum pending_type pending;
        bool stale;       /* the running scan has not postponed the file again yet */
        int64_t since_ms; /* the oldest unpublished change was made after this time */
        struct upload_state {
                uint64_t inode, hashed;
                int64_t ctime;
                uint8_t hash[MIRROR_HASH_SIZE]; /* of the first `hashed` bytes, for hash_restore_state() */
        } upload;
        struct fill_state {
                uint64_t inode, size, empty; /* `empty` bytes were unwritten at `marked_ns` */
                int64_t sampled_ns, marked_ns, until_ns;
        } fill;
        char path[];
};

struct busy_files;

/* Returns an empty table, or NULL if out of memory. */
struct busy_files *busy_files_new(void);
void busy_files_free(struct busy_files *b);
void busy_files_clear(struct busy_files *b);
/* Finds or creates the entry of a file. Returns NULL if out of memory. */
struct busy_file *busy_files_add(struct busy_files *b, const char *dir, const char *name);
/* Returns the entry after `f`, or the first one if `f` is NULL. */
struct busy_file *busy_files_next(const struct busy_files *b, const struct busy_file *f);

/* Records that reading the file was postponed again. Returns true if the file has waited so long that it must
 * be read as it is. `size` is the size of a new file, or 0; a larger new file is given more time to be
 * completed. */
bool busy_files_record_deferral(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                                uint64_t size);
/* Records that a continuously changing file was read, which took `took_ns`. Scans then skip the file for a
 * cooldown period that grows with that time. */
void busy_files_start_cooldown(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                               int64_t took_ns);
/* Returns true if scans must still skip this continuously changing file, because it was read only
 * recently. */
bool busy_files_in_cooldown(const struct busy_files *b, const char *dir, const char *name, int64_t now_ns);
/* Returns true if the file was being filled so recently that its writer has probably only paused. */
bool busy_files_expects_data(const struct busy_files *b, const char *dir, const char *name, int64_t now_ns);
/* Lets the next scan read all continuously changing files without waiting for their cooldown, for example
 * because the writers may have stopped. */
void busy_files_end_cooldowns(struct busy_files *b);
/* Forgets the postponements and the cooldown of a file that did not change while it was read. */
void busy_files_remove(struct busy_files *b, const char *dir, const char *name);

/* Records whether the file has an unpublished change. A file that already counts as lag keeps its `since_ms`.
 * Returns false if the file has no entry and has not got one. */
bool busy_files_set_pending(struct busy_files *b, const char *dir, const char *name, enum pending_type type,
                            int64_t since_ms);
/* Returns `since_ms` of a file that counts as lag, or else `otherwise`. */
int64_t busy_files_get_change_time(const struct busy_files *b, const char *path, int64_t otherwise);
/* Call these two functions before and after a scan that retries all pending files of the types in the mask
 * `types`. Such a file stays pending only if the scan says so. The second function also removes idle entries. */
void busy_files_scan_begin(struct busy_files *b, unsigned types);
void busy_files_scan_end(struct busy_files *b);
/* Returns the file that has counted as lag for the longest time, or NULL. */
const struct busy_file *busy_files_oldest_pending(const struct busy_files *b);
