/* The replicated alert state ("board"): small records of which every node has a copy. They hold the known
 * failures, their acknowledgments, the notifications that were sent and those that are pending. Used by
 * haven-core.
 *
 * None of this affects safety, so it is separate from the cluster's replicated state and needs no quorum. The
 * latest write of a record wins on all nodes. Writes are ordered by a Lamport clock, and ties by the writer's
 * ID. An erased record leaves a tombstone ("mark") for a week, so that a node that was offline cannot bring
 * the record back. Nodes exchange updates ("posts") of a few records each until they have the same records;
 * see board_post().
 *
 * These functions read no clock and make no system calls. Memory grows with the number of records, up to
 * BOARD_RECORDS_MAX. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BOARD_VALUE_MAX    1000
#define BOARD_RECORDS_MAX  8192
#define BOARD_MARKS_MAX    2048 /* Maximum number of tombstones. Beyond it, the oldest is dropped. */
#define BOARD_MARK_SECONDS (7 * 24 * 3600) /* Lifetime of a tombstone. */
#define BOARD_PEERS_MAX    16
#define BOARD_POST_MIN     (48 + BOARD_VALUE_MAX) /* A post of this size can hold any record. */

/* The record types. A node also stores and forwards records of types that it does not know. */
enum board_kind {
        /* A failure of a monitored service: its state, its start time and the notifications sent. */
        BOARD_TARGET = 1,
        /* How many services of a watch are up and down. Written by the node that runs the watch. */
        BOARD_WATCH,
        BOARD_MARK,    /* An operator has acknowledged, silenced or disabled something. */
        BOARD_NOTICE,  /* A pending notification. */
        BOARD_PAST,    /* The last trap that a check has received. */
        BOARD_SENT,    /* The delivery times of an alert's messages. */
        BOARD_PLACE,   /* Since when a group has been on a node. */
        BOARD_REASON,  /* The reason for maintenance mode. */
        BOARD_DRILL,   /* The last failover test of a group. */
        BOARD_NOTE,    /* Data that the instances of a promotable agent share. */
        BOARD_PROBLEM, /* A problem that has been announced and has not cleared. */
        BOARD_CHECK,   /* The result of a health check of a node or a group. */
};

struct board_record {
        uint64_t key;
        uint8_t kind;
        bool erased;
        uint64_t clock;  /* Lamport time of the latest write. */
        uint32_t author; /* The node that wrote it. */
        uint32_t wall;   /* Time of the write in seconds since 1970, to expire tombstones. */
        uint32_t seq;    /* Local sequence number of the last change. */
        int8_t from;     /* The peer that sent it, or -1 if it was written or loaded locally. */
        uint16_t n;
        uint8_t bytes[]; /* The value, of `n` bytes. */
};

struct board;

/* Creates an empty board. `author` is the text_id() of this node's name. `instance` must differ at each
 * start, so that peers can tell that this node has restarted. Returns NULL if out of memory. */
struct board *board_new(uint32_t author, uint64_t instance);
void board_free(struct board *b);

/* Returns the key of a record, which is a hash of its type and name. */
uint64_t board_key(enum board_kind kind, const char *name);
/* Writes a record. `wall` is the time in seconds since 1970. Returns 0, -EALREADY if the record already has
 * this value, -ENOSPC, -EMSGSIZE or -ENOMEM. */
int board_put(struct board *b, uint64_t key, enum board_kind kind, const void *bytes, size_t n,
              uint32_t wall);
/* Replaces a record with a tombstone. Does nothing if there is no such record. */
void board_erase(struct board *b, uint64_t key, uint32_t wall);
/* Returns a record, or NULL if it does not exist or was erased. The pointer is valid until the next
 * change. */
const struct board_record *board_get(const struct board *b, uint64_t key);
/* Returns true if the key has a tombstone. */
bool board_is_erased(const struct board *b, uint64_t key);
/* Returns the first record of this type whose key is at least `from`, or NULL. Use this to iterate. */
const struct board_record *board_next(const struct board *b, enum board_kind kind, uint64_t from);
size_t board_count(const struct board *b, enum board_kind kind);
/* Returns a number that increases with each change. */
uint32_t board_seq(const struct board *b);

/* Writes the next update ("post") for a peer into `bytes` and returns its length, or 0 if there is nothing to
 * send. `size` must be at least BOARD_POST_MIN. The transport may lose, duplicate or delay a post, because
 * later posts repeat the records until the peer has acknowledged them. */
size_t board_post(struct board *b, int peer, uint8_t *bytes, size_t size);
/* Called for each record that a peer's post has changed. The callback may write to the board. */
typedef void board_changed_fn(void *user, const struct board_record *record);
/* Merges a peer's post. Returns 0, or -EBADMSG without changing anything. */
int board_take(struct board *b, int peer, const uint8_t *bytes, size_t n, board_changed_fn *on_changed,
               void *user);
/* Returns true once the initial synchronization with the peer is complete: each side has all records that the
 * other had at first contact. */
bool board_met(const struct board *b, int peer);
/* Returns true if at least one peer is known to have the current version of this record. */
bool board_shared(const struct board *b, const struct board_record *record);

/* Returns true if this peer is known to have the current version of the record or its tombstone, or if there
 * is no such record. */
bool board_reached(const struct board *b, uint64_t key, int peer);

/* Serializes the whole board for saving to disk. The caller frees `*ret_bytes`. Returns 0 or -ENOMEM. */
int board_encode(const struct board *b, uint8_t **ret_bytes, size_t *ret_n);
/* Loads a saved board into an empty one. Returns 0, or -EBADMSG if the data is invalid or damaged; the board
 * then stays empty. */
int board_decode(struct board *b, const uint8_t *bytes, size_t n);
