/* Passes work from the request threads (request/request.h) to the primary's thread. There is one queue per
 * process. */
#pragma once

#include "resource/mirror/primary/primary.h"

/* Asks the primary to scan a name. This is needed because changes that haven-mirror makes itself produce no
 * file events. */
void lead_request_scan(struct mirror *m, const char *dir, const char *name);

/* A request to publish every change that was made before the request. */
struct lead_request {
        struct lead_request *next;
        int64_t asked_ms;
        bool scanned;        /* a complete scan has begun after `asked_ms` */
        struct stamp result; /* the position that contains those changes; `line` is 0 until it is known */
        char why[TREE_WHY];  /* the reason why there is no result yet */
};
/* Queues the request. `r` must remain valid until lead_request_end(), which must follow each call. */
void lead_request_publish(struct mirror *m, struct lead_request *r);
/* Returns `result` and copies `why`. */
struct stamp lead_request_result(const struct lead_request *r, char why[static TREE_WHY]);
void lead_request_end(struct lead_request *r);

/* Processes the queue. The primary's thread calls this in each iteration of its loop. */
void lead_serve_requests(struct lead *l);
