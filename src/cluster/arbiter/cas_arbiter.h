/* An arbiter whose state is one key in a store with compare-and-swap, such as etcd (docs/internals/rules.md,
 * rule 24).
 *
 * The store has no clock and makes no decisions. Each node reads the key, and itself applies the rules of a
 * witness (witness_vote.h) to the value. It writes the result on the condition that the key still has the
 * revision that it read, which means that no other node has voted or renewed in between. A node measures the
 * age of a renewal on its own clock, from when it first saw that renewal, so it never overestimates the age.
 *
 * etcd keeps every value until its history is compacted, so constant renewals would fill etcd's storage while
 * a node is offline. After many renewals in a row, the leader therefore moves the value to a second key,
 * called the quiet key. From then on, the leader renews its lease by reading the value and finding it
 * unchanged. As a result, a store that is full and rejects writes does not end such a lease.
 *
 * Other nodes cannot see these reads. A candidate therefore first moves the value back to the first key,
 * which the code calls waking the holder, and then watches the value. A leader that is still running resumes
 * writing. If no write follows, the candidate can count the age of the last renewal from the time of the
 * move.
 *
 * An older release (22ef7ed) knows only the first key. If that key is missing, that release concludes that
 * the arbiter has lost its state and cannot vote. If both keys exist, the first one counts, because it was
 * written by a leader that had a lease without the arbiter.
 *
 * These functions have no side effects. Only one exchange with the store may be in progress at a time:
 *
 *     read -> cas_arbiter_on_read() -> cas_arbiter_grant_or_deny() -> swap -> cas_arbiter_on_swapped(), answer
 *                                                 not swapped: cas_arbiter_on_read(), decide again
 *                                                 refused:     cas_arbiter_on_swap_failed() */
#pragma once

#include "cluster/arbiter/witness_vote.h"

#define CAS_VALUE_SIZE_MAX (64 + DOCUMENT_BYTES_MAX)

struct cas_arbiter {
        bool key_exists, seen;
        int64_t revision; /* the store's revision of the key; 0: the key does not exist */
        /* when this node first saw the present values of `key_exists` and `state.voter` */
        instant first_seen;
        struct witness_state state;
        uint32_t lease_holder;
        uint64_t renewal; /* a value that is unique to each renewal; 0: none */
        instant renewed;  /* when this node first saw `renewal` */
        /* The value is stored under the second ("quiet") key. The leader then renews its lease by reading the
         * value, without writing to the store. */
        bool quiet;
        /* When this node last moved the value from the second ("quiet") key back to the first key, which
         * forces the leader to write its renewals again. */
        instant woken;
        /* Set by the caller: the number of consecutive lease renewals after which the leader stops writing
         * them to the store, and renews by reading instead (see `quiet`); 0: never. */
        uint32_t quiet_after;
        uint32_t consecutive_renewals;
        uint64_t ours;     /* the value of `renewal` that this node last wrote */
        instant confirmed; /* time of the last request that wrote `ours` or found it unchanged */
        struct witness witness;
        struct { /* the values that the swap in progress writes */
                uint32_t lease_holder;
                uint64_t renewal;
                bool quiet;
                bool ours;            /* the swap renews this node's lease */
                instant requested_at; /* time of the arbiter request that caused the swap */
        } next;
};

/* Records the value that has just been read from the store. `revision` is 0 if neither of the arbiter's two
 * keys exists. `quiet` means that only the second key exists, which is used while the leader renews its lease
 * by reading. Returns false if the value is not in haven's format; cas_arbiter_grant_or_deny() must then
 * not be called. */
bool cas_arbiter_on_read(struct cas_arbiter *cas, instant now, int64_t revision, bool quiet,
                         const uint8_t *bytes, size_t n);

enum cas_action {
        CAS_ACTION_REPLY, /* the answer may be used at once, and nothing has to be written */
        /* The answer is valid only after `bytes` have been written to the arbiter's normal (first) key, by a
         * compare-and-swap against r->revision. */
        CAS_ACTION_SWAP,
        /* As CAS_ACTION_SWAP, but `bytes` go to the second ("quiet") key, so that the leader can renew its
         * lease by reading from then on. A swap to either key also deletes the other key. */
        CAS_ACTION_SWAP_QUIET
};
/* Grants or denies an arbiter request that was made at `asked_at`, based on the value that was last seen in
 * the store. The answer points into `cas`. `bytes` must have room for CAS_VALUE_SIZE_MAX bytes. */
enum cas_action cas_arbiter_grant_or_deny(struct cas_arbiter *cas, instant now, instant asked_at,
                                          const struct witness_request *request,
                                          struct witness_reply *ret_answer, uint8_t *bytes, size_t *ret_n);
/* Records that the swap has succeeded, and that the key now has this revision. */
void cas_arbiter_on_swapped(struct cas_arbiter *cas, instant now, int64_t revision);
/* Handles a swap that the store has rejected, or whose outcome is unknown. Returns true if the preceding read
 * has renewed the lease anyway. `answer`, which came from cas_arbiter_grant_or_deny(), is then updated to
 * name the version that the store still has. */
bool cas_arbiter_on_swap_failed(struct cas_arbiter *cas, instant now, instant asked_at,
                                const struct witness_request *request, struct witness_reply *answer);
