/* The voting algorithm of the disk arbiter. A disk cannot vote by itself, so the nodes derive its vote from
 * records that they write to it.
 *
 * This is Disk Paxos (Gafni and Lamport, "Disk Paxos", 2003) with a single disk. Each node writes its own
 * record and then reads the records of all others. If two nodes do this concurrently, at least one of them
 * sees the other's write. This provides the guarantees that cluster/arbiter/arbiter.h requires for its two
 * main requests:
 *
 * VOTE: A candidate for leader writes a ballot for the election's term, and then reads. The ballot fails if
 * another node's record has the same or a higher term (rules.md rule 21). The answer also gives an age, which
 * is the time since any lease can last have been renewed. To be safe, every change to a record counts as a
 * renewal and resets that age.
 *
 * RENEW: The leader writes a renewal of its lease, and then reads. The renewal fails under the same condition
 * as a ballot. The new lease period is counted from before the write. The leader may rely on the lease only
 * after the read, however, because a candidate whose ballot reached the disk first may not have seen the
 * renewal.
 *
 * Each record also carries the node's latest copy of the replicated state ("document"), and the newest copy
 * on the disk wins (rule 22).
 *
 * This module makes no system calls, reads no clock and allocates no memory. The caller (disk_arbiter.c in
 * haven-core) performs one operation at a time: at most one write, followed by a read of all records. The
 * caller must report the result before it begins the next operation. Before the first operation, the caller
 * must ensure that no operation of an earlier run (incarnation) of this node is still in progress. */
#pragma once

#include "base/instant.h"
#include "cluster/arbiter/arbiter.h"
#include "quorum/disk/format.h"

#define VOTER_TEXT_SIZE 160

/* One node's vote record, as last read from the arbiter disk. */
struct voter_peer {
        bool exists; /* The node has written at least one record. */
        struct incarnation writer;
        uint64_t seq;
        uint32_t term;
        enum disk_record_type kind;
        struct version version;
        uint64_t written;
        /* When a read last found the record changed; the actual write was no later than this. The first read
         * counts as a change, because the record's age is unknown then. */
        instant changed;
        instant renewed; /* When a read last found a new lease renewal in the record, or INSTANT_LONG_AGO. */
        /* How long other nodes must wait after the record's last change (`changed`) before they take over. 0
         * means the failure timeout. */
        span promise_duration;
};

struct disk_voter {
        uint8_t self;
        uint8_t node_count; /* Number of node slots on the disk, including those that no node uses. */
        struct incarnation writer;
        span interval; /* Time between reads while there is no request. */

        /* The first valid read of all records is complete. No request is processed before that, because the
         * node must first know its own record. */
        bool ready;
        /* The record of each node. For this node, `node[self]` is the last write that is known to have
         * reached the disk. */
        struct voter_peer node[DISK_NODES_MAX];
        bool written;        /* This run of haven-core has tried to write its record at least once. */
        bool needs_rekey;    /* This node's records must be rewritten with the current key. */
        unsigned next_index; /* Which of this node's two records is written next. */
        uint64_t last_seq;   /* Sequence number of the latest write, even if it failed. */
        uint16_t stored_n;   /* Length of `stored`, the replicated state in this node's record. */
        struct version stored_version;
        uint8_t stored[DOCUMENT_BYTES_MAX];
        struct version newest; /* The newest version of the replicated state in any record. */
        struct document newest_document;
        bool newest_readable;

        /* The pending request, or ARBITER_NO_REQUEST. Its replicated state is in `request_document`. */
        struct arbiter_request request;
        uint16_t request_document_n;
        uint8_t request_document[DOCUMENT_BYTES_MAX];

        bool usable; /* The last read was valid. If not, `text` has the reason. */
        bool busy;
        struct { /* The operation in progress. */
                instant began;
                bool wrote;
                struct disk_record record;
                struct arbiter_request request;
        } op;
        instant read_due;
        span last_duration; /* Duration of the last operation. */
        /* The reason for granting or denying the last request, or an error message. */
        char text[VOTER_TEXT_SIZE];
};

/* A disk operation for the caller to perform: an optional write of this node's record, and then a read of all
 * nodes' records. */
struct voter_operation {
        bool write;
        unsigned index; /* Which of this node's two records to write. */
        struct disk_record record;
};

/* The result of a disk operation (struct voter_operation), which the caller reports back. */
struct voter_result {
        bool wrote; /* The write is on the disk. A failed write may or may not have reached it. */
        bool read;  /* The records of all nodes were read successfully, after any write. */
        bool own_record_has_old_key; /* One of this node's records uses a key that is being retired. */
        instant read_began;          /* When the read began. It must begin only after the write has ended. */
        instant read_ended;
        struct
        /* The record that was read for each node, including this one. The data must stay valid during
         * disk_voter_complete_operation(). */
        {
                enum disk_decode_result status;
                unsigned index; /* Which of the node's two records is newer, if DISK_OK. */
                struct disk_record record;
        } found[DISK_NODES_MAX];
};

void disk_voter_init(struct disk_voter *v, uint8_t self, uint8_t node_count, struct incarnation writer,
                     span interval, instant now);

/* Makes the voting algorithm consider all `slots` node slots on the disk, even those beyond this node's
 * configuration. Other nodes may already know members that this node does not, and their records must count.
 * Must be called before the first operation. */
void disk_voter_set_slot_count(struct disk_voter *v, uint8_t slots);

/* Submits a request to the arbiter, such as for a vote or a lease renewal, and copies the replicated state in
 * it. The request replaces an earlier one that has not been started yet. */
void disk_voter_submit_request(struct disk_voter *v, const struct arbiter_request *question);

/* Returns true and fills in `ret_operation` if a disk operation is due. `now` must be read just before the
 * call, because a renewed lease starts at that time. */
bool disk_voter_begin_operation(struct disk_voter *v, instant now, struct voter_operation *ret_operation);

/* Makes the next disk operation due at once, even if there is no request. */
void disk_voter_schedule_read_now(struct disk_voter *v, instant now);

/* Reports the result of the disk operation. Returns true if this answers a request. `ret_answer` then
 * receives the answer, and `ret_asked` the time at which the operation began. The replicated state in the
 * answer is valid until the next call. If the function returns false, `v->text` describes any invalid content
 * that was read. */
bool disk_voter_complete_operation(struct disk_voter *v, const struct voter_result *result,
                                   struct arbiter_reply *ret_answer, instant *ret_asked);

/* Returns the latest time at which disk_voter_begin_operation() must be called, or INSTANT_NEVER while an
 * operation is in progress. */
instant disk_voter_deadline(const struct disk_voter *v);
