/* Passes work from the request threads (request/request.h) to the primary's thread. There is one queue per
 * process. */
#pragma once

#include "mirror/primary/primary.h"

/* Asks the primary to scan the entry `name` in `dir`. This is needed because changes that haven-mirror makes
 * itself produce no file events. */
void primary_request_scan(struct mirror *m, const char *dir, const char *name);

/* A request that the primary find all changes made so far and announce them to the replicas. */
struct publish_request {
        struct publish_request *next;
        int64_t requested_ms;
        bool scanned; /* a complete scan has begun after `requested_ms` */
        /* the replication position that includes all changes made before the request; `timeline` is 0 until
         * it is known */
        struct version_stamp result;
        char pending_reason[TREE_ERROR_SIZE]; /* the reason why there is no result yet */
};
/* Queues the request. `r` must remain valid until primary_request_end(), which must follow each call. */
void primary_request_publish(struct mirror *m, struct publish_request *r);
/* Returns `r->result`, and copies `r->pending_reason` to `why`. Both are read under the lock, because the
 * primary's thread updates them. */
struct version_stamp primary_request_result(const struct publish_request *r,
                                            char why[static TREE_ERROR_SIZE]);
void primary_request_end(struct publish_request *r);

/* Carries out the scans that other threads have requested. The primary's thread calls this in each iteration
 * of its loop. */
void primary_process_requests(struct mirror_primary *l);
