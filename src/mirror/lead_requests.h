/* lead_requests.h - what request threads ask of the primary's thread. There is one set of requests per process. */
#pragma once

#include "mirror/lead.h"

/* Has the primary scan a name. Changes that this process makes produce no file events. */
void lead_request_scan(struct mirror *m, const char *dir, const char *name);

/* Has the primary publish every change that was made before this call. Each call needs a call of lead_request_end(). */
struct lead_request {
        struct lead_request *next;
        int64_t asked_ms;
        bool scanned;        /* a complete scan has begun after `asked_ms` */
        struct stamp result; /* the position that contains those changes; line 0: not yet */
        char why[TREE_WHY];  /* there is no result yet */
};
void lead_request_publish(struct mirror *m, struct lead_request *r);
/* Returns `result` and copies `why`. */
struct stamp lead_request_result(const struct lead_request *r, char why[static TREE_WHY]);
void lead_request_end(struct lead_request *r);

/* Called by the primary's thread in each round. */
void lead_serve_requests(struct lead *l);
