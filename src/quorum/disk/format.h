/* The format of the arbiter disk: a header, followed by one area per node that only this node writes.
 *
 *     0                       header block, which identifies the cluster
 *     DISK_SCRATCH_OFFSET     a block for test writes, which is never read
 *     DISK_NODE_AREAS_OFFSET  areas of node 0, 1, ... (index in the replicated state), DISK_NODE_AREA_SIZE bytes each:
 *                             record 0, record 1     the node's ballot or lease renewal; written alternately, so that a
 *                             torn write leaves the previous record intact
 *                             message to node 0, 1, ... the latest packet for that node (the disk as a heartbeat link)
 *
 * All writes are whole blocks of 4096 bytes. A record is valid only if its checksum, its position and the
 * disk's UUID are correct. The checksum detects torn writes. The authentication tag, which is keyed with the
 * cluster key, proves that a cluster node wrote the record. docs/internals/protocol-arbiters.md specifies
 * every byte. These functions make no system calls. */
#pragma once

#include "cluster/document.h"
#include "cluster/message.h"

#include <stddef.h>
#include <stdint.h>

#define DISK_MAGIC             "HAVENDSK"
#define DISK_VERSION           1
#define DISK_BLOCK_SIZE        4096
#define DISK_UUID_SIZE         16
#define DISK_CLUSTER_NAME_SIZE 32 /* Size of the cluster name, including the terminating NUL. */
#define DISK_NODES_MAX         16 /* The most nodes that a configuration may have. */
/* The size of a vote record's header. The replicated state follows the header. */
#define DISK_RECORD_HEADER_SIZE 256
/* The space for one vote record: its header and the largest replicated state. */
#define DISK_RECORD_SIZE (8 * DISK_BLOCK_SIZE)
/* The space for one message between nodes: its header and the largest heartbeat packet. */
#define DISK_MESSAGE_SIZE         (8 * DISK_BLOCK_SIZE)
#define DISK_MESSAGE_HEADER_SIZE  64
#define DISK_MESSAGE_PAYLOAD_MAX  (DISK_MESSAGE_SIZE - DISK_MESSAGE_HEADER_SIZE)
#define DISK_SCRATCH_OFFSET       DISK_BLOCK_SIZE /* A block for test writes, which is never read. */
#define DISK_NODE_AREAS_OFFSET    (16 * DISK_BLOCK_SIZE)
#define DISK_NODE_AREA_SIZE       (2 * DISK_RECORD_SIZE + DISK_NODES_MAX * DISK_MESSAGE_SIZE)
#define DISK_REQUIRED_SIZE(nodes) ((uint64_t)DISK_NODE_AREAS_OFFSET + (uint64_t)(nodes) * DISK_NODE_AREA_SIZE)
#define DISK_KEY_SIZE             32
#define DISK_KEYS_MAX             2

struct disk_header {
        /* Identifies this initialization of the disk. Each record repeats the UUID, so records left over from
         * an earlier initialization are rejected. */
        uint8_t uuid[DISK_UUID_SIZE];
        char cluster[DISK_CLUSTER_NAME_SIZE];
        uint8_t node_count;
        uint64_t made; /* Creation time in seconds since 1970, for information only. */
};

enum disk_record_type {
        DISK_BALLOT = 1, /* The node requests the arbiter's vote in `term`. */
        DISK_RENEWAL,    /* The node is the leader of `term` and renews its lease. */
};

/* The record that a node writes to the arbiter disk to request the disk's vote, or to renew its lease as the
 * leader. */
struct disk_record {
        uint8_t node;
        enum disk_record_type kind;
        struct incarnation writer;
        uint64_t seq; /* Increases with every write, also across restarts of the node. */
        uint32_t term;
        struct version version; /* Version of the replicated state in `document`. */
        uint64_t written; /* When the record was written, in seconds since 1970, for information only. */
        /* How long the other nodes must wait, after they have seen this record change, before they may
         * override it and take over. Stored in milliseconds, rounded up. 0 means the cluster's failure
         * timeout. */
        span promise_duration;
        uint16_t document_n;
        /* The replicated state from document_encode(). After decoding, this points into the input buffer. */
        const uint8_t *document;
};

enum disk_decode_result {
        DISK_OK,
        DISK_BLANK,        /* The area of the disk contains only zeros. */
        DISK_FOREIGN_DATA, /* Foreign data, or a record of another disk or node. */
        DISK_NEWER_FORMAT, /* Written by a newer release. */
        DISK_TORN_WRITE,   /* Checksum mismatch: a write was interrupted or is in progress. */
        DISK_AUTH_FAILED,  /* Authentication tag mismatch: not written with this cluster's key. */
        DISK_BAD_VALUE,    /* A field has an invalid value. */
};
const char *disk_decode_result_text(enum disk_decode_result refusal);
/* Returns the name of `refusal` for the "state" field of `haven disk show --json`. Scripts depend on these
 * names, so they must not change. */
const char *disk_decode_result_name(enum disk_decode_result refusal);

/* The keys that authenticate records, derived from the secrets in the key file and the cluster name. The
 * first key is used for writing, and any key is accepted when reading. With zero keys, authentication tags
 * are neither written nor verified (`haven disk show` without a key). */
struct disk_keys {
        size_t count;
        uint8_t key[DISK_KEYS_MAX][DISK_KEY_SIZE];
};
void disk_key_derive(const uint8_t secret[static DISK_KEY_SIZE], const char *cluster,
                     uint8_t ret_key[static DISK_KEY_SIZE]);

/* disk_record_offset() returns the byte offset on the disk of a node's record (`which` is 0 or 1).
 * disk_message_offset() returns the offset of the message from one node to another. */
uint64_t disk_record_offset(uint8_t node, unsigned which);
uint64_t disk_message_offset(uint8_t from, uint8_t to);

void disk_header_encode(const struct disk_header *h, uint8_t block[static DISK_BLOCK_SIZE]);
enum disk_decode_result disk_header_decode(const uint8_t block[static DISK_BLOCK_SIZE],
                                           struct disk_header *ret_header);

/* Encodes a record, padded to whole blocks. Returns the number of bytes to write. */
size_t disk_record_encode(const struct disk_record *r, const uint8_t uuid[static DISK_UUID_SIZE],
                          const struct disk_keys *keys, uint8_t bytes[static DISK_RECORD_SIZE]);
/* Returns the length of the record that begins with `block`, or DISK_BLOCK_SIZE if the block does not begin a
 * record. */
size_t disk_record_length(const uint8_t block[static DISK_BLOCK_SIZE]);
enum disk_decode_result disk_record_decode(const uint8_t *bytes, size_t n,
                                           const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                           const struct disk_keys *keys, struct disk_record *ret_record);

/* Selects the newer of a node's two records. Returns DISK_OK, or DISK_BLANK if the node has never completed a
 * write. Any other result means that the node's latest write is unknown, and the caller must draw no
 * conclusions. A torn record next to an intact one is the result of an interrupted write, which is treated as
 * if it had never happened. */
enum disk_decode_result disk_record_decode_newest(const uint8_t *const bytes[static 2],
                                                  const size_t n[static 2],
                                                  const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                                  const struct disk_keys *keys,
                                                  struct disk_record *ret_record, unsigned *ret_which);

/* Encodes a message that carries an already encrypted packet. Returns the number of bytes to write. */
size_t disk_message_encode(uint64_t number, const uint8_t uuid[static DISK_UUID_SIZE], const uint8_t *packet,
                           size_t n, uint8_t bytes[static DISK_MESSAGE_SIZE]);
size_t disk_message_length(const uint8_t block[static DISK_BLOCK_SIZE]);
enum disk_decode_result disk_message_decode(const uint8_t *bytes, size_t n,
                                            const uint8_t uuid[static DISK_UUID_SIZE], uint64_t *ret_number,
                                            const uint8_t **ret_packet, size_t *ret_n);
