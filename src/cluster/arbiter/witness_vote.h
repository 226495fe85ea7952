/* The vote of a witness in one cluster: its state, and how it decides requests. arbiter.h defines the rules
 * that it follows.
 *
 * Like the state machine, this code makes no system calls, reads no clock and allocates no memory. The caller
 * (src/quorum/witness or the simulator) authenticates the packets, saves witness.state to disk and sends the
 * answers. The replicated state is opaque bytes here, so a witness can store it without running the cluster's
 * release. */
#pragma once

#include "cluster/arbiter/arbiter.h"
#include "cluster/message.h"

#include <stddef.h>

/* The persistent state, which must survive a restart. */
struct witness_state {
        /* false: the witness has lost its state, and cannot vote until a leader restores it (rule 6) */
        bool voter;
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
        bool dirty; /* `state` has unsaved changes, and no answer may be sent until they are on disk */
        /* Random ID that the witness chooses when it starts. A request must contain this ID, which proves
         * that the request is not a replay from an earlier run. */
        uint64_t run_id;
        /* The witness has discarded `state`, because that state was older than one that the witness had
         * reported to a node before, as after a restore from a backup. */
        bool state_outdated;
        /* The witness has no state, and has waited until all leases that could depend on its forgotten votes
         * have expired. `run_id` was changed at the end of the wait. */
        bool waited;
        instant started;
        /* when the witness last renewed a leader's lease; LONG_AGO: not since the witness started */
        instant renewed;
        uint32_t lease_holder;
        /* The newest request from each node. Older requests and duplicates are ignored. */
        struct witness_requester {
                uint32_t node; /* 0: the entry is free */
                struct incarnation incarnation;
                uint32_t seq;
                instant at;
                /* The node's latest mark (rule 55). The caller saves it now and then, and no answer waits for that. */
                struct history_mark mark;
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
        /* the highest term and version that this witness has reported to the requester */
        struct arbiter_watermark watermark;
        bool has_mark; /* false: the requester runs an earlier release */
        struct history_mark mark;
        struct version version; /* version of `document`; n == 0: the request carries no replicated state */
        size_t document_size;
        const uint8_t *document;
        size_t key_offer_size; /* See net/heartbeat/voting_key.h. The offer has no effect on the vote. */
        const uint8_t *key_offer;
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
        bool has_mark;
        struct history_mark mark;
        uint32_t highest_term;
        span age;
        struct version stored;
        size_t document_size; /* 0: no replicated state is included */
        const uint8_t *document;
        size_t key_report_size; /* See net/heartbeat/voting_key.h. 0: the witness runs an earlier release. */
        const uint8_t *key_report;
};

/* Converts a request of the state machine (arbiter.h) into the form that is sent to a witness. The caller
 * must fill in `seq` and `run_id`. If the request carries the replicated state, it is encoded into `bytes`,
 * which must stay valid for as long as the result is used. */
struct witness_request witness_from_arbiter_request(const struct arbiter_request *request, const char *name,
                                                    struct incarnation self,
                                                    uint8_t bytes[static DOCUMENT_BYTES_MAX]);
/* Converts a witness's answer for the state machine. If the answer carries a replicated state that this
 * release can read, it is decoded into `document`, and the result points to it. */
struct arbiter_reply witness_to_arbiter_reply(const struct witness_reply *reply, struct document *document);

enum witness_action {
        WITNESS_SEND_REPLY,
        WITNESS_IGNORE_STALE, /* a duplicate, replayed or outdated request, which gets no answer */
};

/* Initializes the witness. `stored` is the state from disk, or all zeros. `incarnation` becomes the `run_id`,
 * and must be random and not 0. */
void witness_init(struct witness *w, const struct witness_state *stored, uint64_t incarnation, instant now);

/* Adds a saved mark of the node whose name has the hash `node`, after witness_init(). */
void witness_restore_mark(struct witness *w, uint32_t node, struct history_mark mark);

/* Grants or denies one request of a node. The answer points into `w`, and is valid until the next call. The
 * answer must not be sent while w->dirty is set; the caller clears that flag when w->state is on disk. If the
 * write fails, the request must not be granted, and the flag stays set for the next request. */
enum witness_action witness_grant_or_deny(struct witness *w, instant now,
                                          const struct witness_request *request,
                                          struct witness_reply *ret_answer);
