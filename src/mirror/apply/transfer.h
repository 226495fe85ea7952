/* Fetches large files in slices, one slice per batch, so that new files pass them (mirror rule M37).
 *
 * The data is collected in an unnamed file. A transfer continues if the primary publishes another version, and
 * can begin while the file is still being written (primary/upload.h). The data is therefore only a guess, which
 * is used if the complete file has the published hash (mirror rule M12). */
#pragma once

#include "mirror/net/protocol.h"

#define TRANSFERS_MAX 8

struct applier;

struct transfer {
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE]; /* `name` is "" if the slot is free */
        uint64_t since_version; /* the changes after this version may have passed the file */
        /* the last batch for which the file was announced as an upload, was queued, and remained unfinished */
        uint64_t announced_batch, queued_batch, running_batch;
        uint64_t known_version; /* the end of the first batch that named the file; 0 during that batch */
        int64_t written_ns;     /* the last write to a new file that may be unfinished, or else 0 */
        int64_t used_ms;
        uint64_t inode, offered_size; /* from the announcement */
        bool prefetch_failed;
        unsigned failures;

        int fd;              /* valid if `end` is not 0 */
        uint64_t begin, end; /* the range that has arrived; `begin` is 0 unless the data is to be appended */
        uint8_t hash[MIRROR_HASH_SIZE];       /* hash of the data so far, for hash_restore_state() */
        uint8_t first_hash[MIRROR_HASH_SIZE]; /* the published hash when the first slice was fetched */
};

struct transfers {
        /* time in each batch for all slices together; 0 if the primary cannot send slices */
        uint32_t slice_ms;
        uint64_t batch, received_version;
        /* the queued files that this batch has left for the next one, and the files that found no free slot */
        uint32_t unfinished, waiting;
        bool may_unblock; /* in this batch, a file was completed or turned out to be still growing */
        int64_t grown_ns; /* from the end of the last slice; see proto_send_slice_end() */
        struct transfer slot[TRANSFERS_MAX];
};

/* Begins a batch, which has the changes after `received_version`. */
void transfer_begin_batch(struct transfers *all, uint64_t received_version);
void transfer_handle_announcement(struct applier *c, struct reader *r);
/* Fetches a slice of each upload, and drops the data that is no longer needed. Returns 0 or -ENOTCONN. */
int transfer_end_batch(struct applier *c);
/* Returns true if there is more to fetch, so that the next batch must begin at once. */
bool transfer_is_due(const struct transfers *all);
void transfer_discard_all(struct transfers *all);

/* Returns true if the beginning of the file has arrived, so that no other way of updating it should be tried. */
bool transfer_has_begun(struct applier *c, const struct queued_change *w);
/* Fetches a slice of the file, and creates the staging file named `number` if that was the last one. No request
 * may be outstanding. Returns 0, -EINPROGRESS if the next batch must continue, -ENOENT if the file must be
 * fetched in one piece, or another negative errno. */
[[nodiscard]] int transfer_stage_file(struct applier *c, const struct queued_change *w, uint64_t number);
/* Works like transfer_stage_file() for the part of the file from `offset` on. After success,
 * transfer_take_tail() hands over the descriptor of the data; at other times it returns -1. */
int transfer_fetch_tail(struct applier *c, const struct queued_change *w, uint64_t offset);
int transfer_take_tail(struct applier *c, const struct queued_change *w);

/* Returns true if `w` is a new file whose transfer makes progress. Such a file does not count as lag. */
bool transfer_is_new_file(struct applier *c, const struct queued_change *w);
/* Returns true if `w` is an outdated beginning of a large file that the primary announces as an upload again. */
bool transfer_is_announced(struct applier *c, const struct queued_change *w);
/* Returns true if the change `w`, which destroys the entry `old`, might depend on an incomplete file. */
bool transfer_blocks_change(struct applier *c, const struct queued_change *w, const struct manifest_row *old);
/* Returns the lowest `since_version` of the incomplete files at or below `path`, or UINT64_MAX if there are
 * none. "" stands for the whole tree. */
uint64_t transfer_oldest_version(const struct transfers *all, const char *path);
/* Lists the incomplete files in `text`, and returns how many of them the primary has not published yet. */
uint64_t transfer_list_files(const struct transfers *all, char *text, size_t size);
/* Returns the bytes that have arrived of the queued files. */
uint64_t transfer_count_bytes(const struct transfers *all);
