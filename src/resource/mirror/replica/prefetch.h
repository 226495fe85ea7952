/* Lets a replica fetch the beginning of a large file while the file is still being written on the primary
 * (primary/upload.h).
 *
 * The data is only a guess at the future content, and is stored in an unnamed file. It is used only after the
 * primary has published the file, and only if the completed data has the published hash (M12). */
#pragma once

#include "resource/mirror/net/protocol.h"

struct mirror_replica;

struct prefetch {
        struct proto_upload upload; /* the last announcement; its name is "" if there is none */
        bool announced;             /* the last reply announced the file */
        int64_t announced_ms;
        bool abandoned; /* this file is not tried again */
        int fd;         /* valid if `size` is not 0 */
        uint64_t size;
        uint8_t hash[MIRROR_HASH_SIZE]; /* hash of the data so far, for hash_restore_state() */
        uint64_t slice_size;            /* size of the next request in bytes */
};

/* Processes a PROTO_UPLOAD message. */
void prefetch_handle_announcement(struct mirror_replica *f, struct reader *r);
/* Returns true if prefetch_continue() has something to fetch. The next request must then not wait for
 * changes. */
bool prefetch_is_due(const struct prefetch *p);
/* Fetches the next slice after a batch. A slice is short enough not to delay the next batch noticeably.
 * Returns 0 or -ENOTCONN. */
int prefetch_continue(struct mirror_replica *f);
/* Hands over the prefetched data for `w`, as content_source.take_prefetched describes. Returns a descriptor
 * that the caller must close, or -ENOENT. */
int prefetch_take(void *user, const struct queued_change *w, uint64_t *ret_size);
void prefetch_discard(struct prefetch *p);
