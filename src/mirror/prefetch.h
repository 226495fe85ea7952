/* prefetch.h - a replica fetches the beginning of a large file while the file is still being written on the primary (upload.h).
 *
 * The data is only a guess at a future content. It is stored in a file without a name, and counts for nothing until the primary has
 * published a file and the completed data has that file's hash (M12). */
#pragma once

#include "mirror/say.h"

struct follow;

struct prefetch {
        struct say_upload upload; /* as it was last announced; its name is "" if there is none */
        bool announced;           /* by the last answer */
        int64_t announced_ms;
        bool abandoned; /* this file is not tried again */
        int fd;         /* valid if `size` is not 0 */
        uint64_t size;
        uint8_t hash[MIRROR_HASH]; /* of the data so far, for hash_resume() */
        uint64_t slice;            /* bytes of the next request */
};

/* A SAY_UPLOAD message. */
void prefetch_hear(struct follow *f, struct reader *r);
/* Whether prefetch_continue() has something to fetch, so that the next request must not wait for news. */
bool prefetch_is_due(const struct prefetch *p);
/* After a batch: fetches a slice that is short enough not to delay the next batch noticeably. 0 or -ENOTCONN. */
int prefetch_continue(struct follow *f);
/* copy_owner.prefetched */
int prefetch_take(void *user, const struct wanted *w, uint64_t *ret_size);
void prefetch_drop(struct prefetch *p);
