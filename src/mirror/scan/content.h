/* Reads a file's content hash and metadata for a scan, and detects whether the file changed during the read
 * (mirror rule M4). */
#pragma once

#include "mirror/scan/scan.h"

enum content_result {
        CONTENT_OK,
        CONTENT_DEFERRED, /* the file changed a moment ago or during the read */
        /* a database that is still being written; it does not count toward the replication lag yet */
        CONTENT_STILL_BEING_WRITTEN,
        CONTENT_UPLOAD, /* see primary/upload.h */
        CONTENT_GONE,
        CONTENT_ACTIVE_VM_IMAGE, /* the disk image of a running virtual machine */
        CONTENT_ERROR            /* the error message is in scan->error_text */
};

/* Tests whether the file system of the directory `dir` gives every change a distinct timestamp, and remembers
 * and returns the result. Until this call, coarse timestamps are assumed. */
bool content_detect_fine_timestamps(int dir);
/* Returns the time in ns that must pass after a change before the file can be read. A second change within
 * that time might get the same timestamp and go unnoticed (mirror rule M4). This is two ticks of the
 * timestamp clock, or 0 with fine-grained timestamps. A file that is open for writing always needs two
 * ticks. */
int64_t content_settle_time_ns(void);

/* Returns true if a process has the file open or mapped for writing. Returns false if that cannot be
 * determined. */
bool content_has_writer(int fd);
/* Returns true if the file's last change was probably a write, and not a change of its metadata. */
bool content_seems_written(const struct stat *st);

/* Adds the bytes from `from` to `to` of the file to `l->hash`. Returns 0 or a negative errno. */
[[nodiscard]] int content_hash_range(struct scan *l, int fd, uint64_t from, uint64_t to);

/* Opens an entry of `at` for reading, if possible without changing its atime. Returns -1 with errno set. */
int content_open(int at, const char *name);
/* Reports that the entry cannot be read, for the reason in errno. Returns CONTENT_ERROR. */
enum content_result content_report_error(struct scan *l, const char *dir, const char *name);
/* Starts readahead of the beginning of a file that will be read soon. */
void content_readahead(int fd, const char *name);

/* Returns true if the file `name` in the directory `fd` begins with the content whose size and hash are in
 * `with`. */
bool content_starts_with(struct scan *l, int fd, const char *name, const struct item *with);

/* Hashes the first `size` bytes of an open file. Returns 0 or a negative errno. */
[[nodiscard]] int content_hash(struct scan *l, int fd, uint64_t size, uint8_t hash[static MIRROR_HASH_SIZE]);
/* Works like content_read_file() for a file that is already open as `t->fd`. Unlike content_read_file(), it
 * never reads a snapshot, and does not read the extended attributes. `size` is the file's recent size, or -1
 * if unknown. For a small size, the function skips the checks for a growing or partly written file. */
enum content_result content_read_without_snapshot(struct scan *l, struct scan_target *t, int64_t size);

/* Reads the hash and metadata of a regular file into `t->item`, and sets `t->ctime`. The result is
 * CONTENT_DEFERRED if another file has taken the name. The caller must release the item. */
enum content_result content_read_file(struct scan *l, struct scan_target *t);

/* --- Changes of attributes --- */

/* Returns true if the changed file has been queued, and must not be read now. */
bool reread_postpone(struct scan *l, const struct scan_target *t);
/* Lets the next scan examine more such files. Busy replicas would apply them before any newer change. */
void reread_renew_budget(struct scan *l, bool replicas_are_busy);
/* Returns a path set entry that must be scanned now. Each scan ends by calling this until it returns NULL. */
char *reread_next(struct scan *l);
/* The queued changes were made after the returned time, which is INT64_MAX if there are none. */
int64_t reread_oldest_change(const struct scan *l);
/* Moves the queue to `l->rescan_paths`. */
void reread_end(struct scan *l);

/* --- Growing files ---
 *
 * Lets the primary hash a large file that has grown by reading it once, or by reading only its new part
 * (mirror rule M25). Only the scanning thread may call these functions. */

/* Stops watching for appends to all growing files, and closes their fanotify descriptors. */
void growing_files_unwatch_all(void);

/* Lets the primary find out whether a file was only appended to, without reading the file (mirror rule M25).
 *
 * fanotify reports each process that writes to the file, and each close of a writable descriptor. If no such
 * descriptor was closed, and each of these processes has the file open only with O_WRONLY and O_APPEND, then
 * none of the writes has changed earlier content. */
/* Starts watching writes to the open file with fanotify. Returns a descriptor that the caller must close, or
 * -1. */
int append_watch_start(int file);
/* Returns true if all writes since the previous call, or since append_watch_start(), were appends. Returns
 * false if that is unknown. */
bool append_watch_is_append_only(int watch, int file);
