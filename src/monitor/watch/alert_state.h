/* The replicated alert state: small records of which every node has a copy. They hold the known
 * failures, their acknowledgments, the notifications that were sent and those that are pending. Used by
 * haven-core.
 *
 * None of this affects safety, so it is separate from the cluster's replicated state and needs no quorum. The
 * latest write of a record wins on all nodes. Writes are ordered by a Lamport clock, and ties by the writer's
 * ID. An erased record leaves a tombstone for a week, so that a node that was offline cannot bring
 * the record back. Nodes exchange update messages of a few records each until they have the same records;
 * see alert_state_encode_update().
 *
 * These functions read no clock and make no system calls. Memory grows with the number of records, up to
 * ALERT_STATE_RECORDS_MAX. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define ALERT_STATE_VALUE_MAX       1000
#define ALERT_STATE_RECORDS_MAX     8192
#define ALERT_STATE_TOMBSTONES_MAX  2048 /* Maximum number of tombstones. Beyond it, the oldest is dropped. */
#define ALERT_STATE_TOMBSTONE_TTL_S (7 * 24 * 3600) /* Lifetime of a tombstone. */
#define ALERT_STATE_PEERS_MAX       16
/* An update message of this size can hold the largest record. */
#define ALERT_STATE_UPDATE_SIZE_MIN (48 + ALERT_STATE_VALUE_MAX)

/* The record types. A node also stores and forwards records of types that it does not know. */
enum alert_record_type {
        /* A failure of a monitored service: its state, its start time and the notifications sent. */
        ALERT_RECORD_SERVICE_STATE = 1,
        /* How many services of a watch are up and down. Written by the node that runs the watch. */
        ALERT_RECORD_WATCH_SUMMARY,
        ALERT_RECORD_SUPPRESSION, /* An operator has acknowledged, silenced or disabled monitored services. */
        ALERT_RECORD_NOTIFICATION, /* A pending notification. */
        /* The last trap (a result pushed from outside) that a `trap` check has received. */
        ALERT_RECORD_LAST_TRAP,
        ALERT_RECORD_DELIVERY_HISTORY, /* The delivery times of an alert's messages. */
        /* The node that runs a group, and the time at which the group arrived there. */
        ALERT_RECORD_GROUP_PLACEMENT,
        ALERT_RECORD_MAINTENANCE_REASON, /* The reason for maintenance mode. */
        ALERT_RECORD_FAILOVER_TEST,      /* The last failover test of a group. */
        ALERT_RECORD_AGENT_SHARED_DATA,  /* Data that the instances of a promotable agent share. */
        ALERT_RECORD_PROBLEM,       /* A problem that has been reported to the operators and still exists. */
        ALERT_RECORD_CHECK_RESULT,  /* The result of a health check of a node or a group. */
        ALERT_RECORD_DRAIN,         /* The last `haven drain` or `haven undrain` for a real server. */
        ALERT_RECORD_INCIDENT,      /* An incident of the cluster (incident.h). */
        ALERT_RECORD_ANNOUNCER,     /* A node's incarnation, which only release 0.6.0 reads. */
        ALERT_RECORD_DELIVERY_TURN, /* The node that tries to deliver an alert instead of the leader. */
};

struct alert_record {
        uint64_t key;
        uint8_t type;
        bool erased;
        uint64_t clock;  /* Lamport time of the latest write. */
        uint32_t author; /* The node that wrote the record, as the text_hash() of its name. */
        uint32_t wall_s; /* Time of the write in seconds since 1970, to expire tombstones. */
        uint32_t seq;    /* Local sequence number of the last change. */
        /* The peer that sent the record, or -1 if this node wrote the record or loaded it from disk. */
        int8_t from_peer;
        uint16_t size;
        uint8_t bytes[] __attribute__((counted_by(size))); /* The value. */
};

struct alert_state;

/* Creates an empty alert state. `author` is the text_hash() of this node's name. `instance` must differ at
 * each start, so that peers can tell that this node has restarted. Returns NULL if out of memory. */
struct alert_state *alert_state_new(uint32_t author, uint64_t instance);
void alert_state_free(struct alert_state *state);

/* Returns the key of a record, which is a hash of its type and name. */
uint64_t alert_state_key(enum alert_record_type kind, const char *name);
/* Writes a record. `wall` is the time in seconds since 1970. Returns 0, -EALREADY if the record already has
 * this value, -ENOSPC, -EMSGSIZE or -ENOMEM. */
int alert_state_put(struct alert_state *state, uint64_t key, enum alert_record_type kind, const void *bytes,
                    size_t n, uint32_t wall);
/* Replaces a record with a tombstone. Does nothing if there is no such record. */
void alert_state_erase(struct alert_state *state, uint64_t key, uint32_t wall);
/* Returns a record, or NULL if it does not exist or was erased. The pointer is valid until the next
 * change. */
const struct alert_record *alert_state_get(const struct alert_state *state, uint64_t key);
/* Returns true if the key has a tombstone. */
bool alert_state_is_erased(const struct alert_state *state, uint64_t key);

/* Iterates over the records of one type in the order of their keys. Records may be added or erased meanwhile.
 * Initialize only the first two members. */
struct alert_cursor {
        const struct alert_state *state;
        enum alert_record_type type;
        uint64_t next_key;
        bool finished;
};
/* Returns NULL after the last record. */
const struct alert_record *alert_state_next(struct alert_cursor *at);

size_t alert_state_count(const struct alert_state *state, enum alert_record_type kind);
/* Returns a number that increases with each change to this node's copy of the alert state. */
uint32_t alert_state_sequence(const struct alert_state *state);

/* Writes the next update message for a peer into `bytes` and returns its length, or 0 if there is nothing to
 * send. `size` must be at least ALERT_STATE_UPDATE_SIZE_MIN. The transport may lose, duplicate or delay a
 * message, because later messages repeat the records until the peer has acknowledged them. */
size_t alert_state_encode_update(struct alert_state *state, int peer, uint8_t *bytes, size_t size);
/* Called for each record that an update message from a peer has changed. The callback may write to the alert
 * state. */
typedef void alert_record_changed_fn(void *user, const struct alert_record *record);
/* Called with the value of a record that has lost to a version whose writer may not have known it. The callback
 * may write to the alert state. */
typedef void alert_record_lost_fn(void *user, enum alert_record_type type, const uint8_t *bytes, size_t n);
void alert_state_on_lost_write(struct alert_state *state, alert_record_lost_fn *on_lost, void *user);
/* Merges the records of an update message from `peer` into the local alert state. Returns 0, or -EBADMSG
 * without changing anything. */
int alert_state_merge_update(struct alert_state *state, int peer, const uint8_t *bytes, size_t n,
                             alert_record_changed_fn *on_changed, void *user);
/* Returns true once the initial synchronization with the peer is complete: each side has all records that the
 * other had at first contact. */
bool alert_state_is_peer_synced(const struct alert_state *state, int peer);
/* Returns true if at least one peer is known to have the current version of this record. */
bool alert_state_any_peer_has_record(const struct alert_state *state, const struct alert_record *record);

/* Returns true if this peer is known to have the current version of the record or its tombstone, or if there
 * is no such record. */
bool alert_state_peer_has_record(const struct alert_state *state, uint64_t key, int peer);

/* Serializes the whole alert state for saving to disk. The caller frees `*ret_bytes`. Returns 0 or
 * -ENOMEM. */
int alert_state_encode(const struct alert_state *state, uint8_t **ret_bytes, size_t *ret_n);
/* Loads data that alert_state_encode() produced into the empty alert state `state`. Returns 0, or -EBADMSG if the
 * data is invalid or damaged; `state` then stays empty. */
int alert_state_decode(struct alert_state *state, const uint8_t *bytes, size_t n);
