/* The vote of a witness in one cluster: its state, and how it decides requests. arbiter.h defines the rules
 * that it follows.
 *
 * Like the state machine, this code makes no system calls, reads no clock and allocates no memory. The caller
 * (src/quorum/witness or the simulator) authenticates the packets, saves `kept` to disk and sends the
 * answers. The replicated state is opaque bytes here, so a witness can store it without running the cluster's
 * release. */
#pragma once

#include "cluster/arbiter/arbiter.h"
#include "cluster/message.h"

#include <stddef.h>

/* The persistent state, which must survive a restart. */
struct witness_state {
        bool voter; /* false: no state was found, and a leader must readmit the witness (rule 6) */
        uint32_t term;
        uint32_t vote; /* text_hash() of the name of the node that got the vote in `term`; 0: none */
        struct version version;
        size_t document_size;
        uint8_t document[DOCUMENT_BYTES_MAX]; /* only the first `document_size` bytes are valid */
};

/* Copies the state, but skips the unused part of `document`. */
void witness_state_copy(struct witness_state *to, const struct witness_state *from);

#define WITNESS_REQUESTERS_MAX (2 * DOCUMENT_NODES_MAX) /* leaves room for entries of replaced nodes */

struct witness {
        bool dirty;      /* `state` has unsaved changes, and no answer may be sent until they are on disk */
        uint64_t run_id; /* random ID of this run; a request repeats it to prove that it is recent */
        /* The witness has discarded `state`, because that state was older than what the witness had reported
         * before. */
        bool state_outdated;
        /* The witness has no state, and has waited until all of its earlier promises have expired. `run_id`
         * was changed at the end of the wait. */
        bool waited;
        instant started;
        instant renewed; /* when it last renewed a lease; LONG_AGO: not since it started */
        uint32_t lease_holder;
        /* The newest request from each node. Older requests and duplicates are ignored. */
        struct witness_requester {
                uint32_t node; /* 0: the entry is free */
                struct incarnation incarnation;
                uint32_t seq;
                instant at;
        } requester[WITNESS_REQUESTERS_MAX];
        struct witness_state state;
};

/* A request as it is sent to a witness. See struct arbiter_request for the common fields. */
struct witness_request {
        uint32_t from;                  /* text_hash() of the requester's name */
        struct incarnation incarnation; /* of the requester */
        uint32_t seq;                   /* increases with each request of that incarnation */
        uint64_t run_id;                /* the witness's `run_id` from its last answer; 0: not known yet */
        enum arbiter_request_type type;
        uint32_t term;
        struct version newest;
        bool may_readmit;
        span election, dead;
        struct arbiter_watermark watermark; /* what this witness has reported to the requester so far */
        struct version version;             /* of `document`; n == 0: the request carries none */
        size_t document_size;
        const uint8_t *document;
};

/* A witness's answer. See struct arbiter_reply for the common fields. */
struct witness_reply {
        uint32_t to;
        struct incarnation incarnation; /* copied from the request, as are the next three fields */
        uint32_t seq;
        enum arbiter_request_type type;
        uint32_t term;
        uint64_t run_id;
        /* The request was ignored, because it did not name the witness's current `run_id`. The requester must
         * repeat it with the `run_id` of this answer. */
        bool retry;
        bool granted, state_lost, state_outdated;
        uint8_t storage_error; /* errno with which the witness could not store a vote; for messages only */
        uint32_t highest_term;
        span age;
        struct version stored;
        size_t document_size; /* 0: no replicated state is included */
        const uint8_t *document;
};

/* Converts a request of the state machine (arbiter.h) for a witness. The caller must fill in `seq` and
 * `life`. If the request carries the replicated state, it is encoded into `bytes`, which must stay valid for
 * as long as the result is used. */
struct witness_request witness_convert_request(const struct arbiter_request *q, const char *name,
                                               struct incarnation self,
                                               uint8_t bytes[static DOCUMENT_BYTES_MAX]);
/* Converts a witness's answer for the state machine. If the answer carries a replicated state that this
 * release can read, it is decoded into `document`, and the result points to it. */
struct arbiter_reply witness_convert_reply(const struct witness_reply *a, struct document *document);

enum witness_action {
        WITNESS_SEND_REPLY,
        WITNESS_IGNORE_STALE, /* a duplicate, replayed or outdated request, which gets no answer */
};

/* Initializes the witness. `kept` is the state from disk, or all zeros. `life` must be random and not 0. */
void witness_init(struct witness *w, const struct witness_state *kept, uint64_t life, instant now);

/* Decides one request. The answer points into `w`, and is valid until the next call. It must not be sent
 * while w->dirty is set; the caller clears that flag when `kept` is on disk. If the write fails, the request
 * must not be granted, and the flag stays set for the next one. */
enum witness_action witness_evaluate_request(struct witness *w, instant now, const struct witness_request *q,
                                             struct witness_reply *ret_answer);
