/* Lets a replica fetch the beginning of a large file while the file is still being written on the primary
 * (primary/upload.h).
 *
 * The data is only a guess at the future content, and is stored in an unnamed file. It is used only after the
 * primary has published the file, and only if the completed data has the published hash (mirror rule M12). */
#pragma once

#include "resource/mirror/net/protocol.h"

struct mirror_replica;

struct prefetch {
        /* the unfinished file that the primary last offered for prefetching; its name is "" if there is
         * none */
        struct proto_upload upload;
        bool announced; /* the primary's last reply still offered this file for prefetching */
        int64_t announced_ms;
        bool abandoned; /* prefetching of this file has been given up */
        int fd;         /* valid if `size` is not 0 */
        uint64_t size;
        uint8_t hash[MIRROR_HASH_SIZE]; /* hash of the data so far, for hash_restore_state() */
        uint64_t slice_size;            /* size of the next request in bytes */
};

/* Processes a PROTO_UPLOAD message, in which the primary offers a large file that is still being written. */
void prefetch_handle_announcement(struct mirror_replica *f, struct reader *r);
/* Returns true if prefetch_continue() has something to fetch. The next request for changes must then be
 * answered at once, without a long poll. */
bool prefetch_is_due(const struct prefetch *p);
/* Fetches the next part of a large file that is still being written on the primary. Called after each batch
 * of changes. The part is short enough not to delay the next batch noticeably. Returns 0 or -ENOTCONN. */
int prefetch_continue(struct mirror_replica *f);
/* Hands over the prefetched data for `w`, as content_source.take_prefetched describes. Returns a descriptor
 * that the caller must close, or -ENOENT. */
int prefetch_take_file(void *user, const struct queued_change *w, uint64_t *ret_size);
void prefetch_discard(struct prefetch *p);
