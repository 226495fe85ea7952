/* The wire format of a message between nodes, and the reasons for rejecting a packet.
 *
 * A packet consists of an unencrypted header, an encrypted body and an authentication tag. cipher.h produces
 * the outer form, and this file encodes the body. docs/internals/protocol.md gives the exact format of both.
 * These functions keep no state. */
#pragma once

#include "cluster/message.h"

#include <stddef.h>
#include <stdint.h>

/* The unencrypted header is: magic u32, version u8, cluster u32, key u32, nonce[24]. The magic number and the
 * version never move, so that a packet from a later release can be recognized. The rest may change with the
 * version. */
#define PACKET_MAGIC       0x4841564eU /* "HAVN" */
#define PACKET_VERSION     1
#define PACKET_HEADER_SIZE (4 + 1 + 4 + 4 + 24)
#define PACKET_TAG_SIZE    16

#define PACKET_BODY_MAX (4096 + DOCUMENT_BYTES_MAX)
#define PACKET_MAX      (PACKET_HEADER_SIZE + PACKET_BODY_MAX + PACKET_TAG_SIZE)

/* The reasons for rejecting a packet, roughly in the order in which they are checked. */
enum packet_result {
        PACKET_ACCEPTED,
        PACKET_UNKNOWN_ADDRESS, /* from an address that no node has on this link */
        PACKET_NOISE,           /* bytes on a serial line that are not a valid frame */
        PACKET_TOO_SHORT,       /* shorter than any valid packet */
        PACKET_TOO_LONG,        /* longer than any valid packet */
        PACKET_BAD_MAGIC,       /* does not begin like a haven packet */
        PACKET_FUTURE_VERSION,  /* from a later release, in a format that this one cannot read */
        PACKET_OTHER_CLUSTER,   /* names another cluster */
        PACKET_UNKNOWN_KEY,     /* uses a key that is not in this node's key file */
        PACKET_AUTH_FAILED,     /* authentication failed: modified in transit, or forged */
        PACKET_BAD_LENGTH,      /* truncated, or longer than its length fields say */
        PACKET_BAD_VALUE,       /* a value is out of range */
        PACKET_BAD_DOCUMENT,    /* the replicated state in it cannot be decoded */
        PACKET_UNKNOWN_SECTION, /* has a required section that this release does not know */
        /* The sender is configured with a different list of nodes, so its node indices do not match. */
        PACKET_NODE_LIST_MISMATCH,
        PACKET_FROM_SELF,      /* This node's own packet has come back to it. */
        PACKET_UNKNOWN_SENDER, /* from a node that the configuration does not have */
        PACKET_WRONG_SENDER,   /* created by one node, but sent from the address of another */
        PACKET_NOT_FOR_US,     /* meant for another node */
        /* The packet predates the sender's last restart, or the sender has lost its persistent state. */
        PACKET_OLD_INCARNATION,
        PACKET_REPLAYED, /* not newer than an earlier packet on that link */
        PACKET_RESULT_COUNT,
};

/* Returns a short description of the result for operators, such as "unknown key". */
const char *packet_result_name(enum packet_result refusal);

/* Encodes the body of a message. Returns the number of bytes written, or -EMSGSIZE. */
int packet_encode(const struct message *m, uint8_t *body, size_t size);

/* Appends piggybacked data (`post`) to an encoded body of `n` bytes in a buffer of `size` bytes. Such data,
 * for example alert state, travels with a heartbeat but is not passed to the cluster state machine. Returns
 * the new length, or `n` if the data does not fit. */
size_t packet_append_piggyback(uint8_t *body, size_t n, size_t size, const uint8_t *post, size_t post_n);
/* Returns the piggybacked data in a body that packet_decode() has accepted, or NULL if it has none. */
const uint8_t *packet_find_piggyback(const uint8_t *body, size_t n, size_t *ret_n);

/* Decodes a body that cipher_decrypt() has authenticated. *ret_message is valid only if the result is
 * PACKET_ACCEPTED. In an accepted message, node indices are below DOCUMENT_NODES_MAX, or are NODE_NONE where
 * message.h allows it, and each group occurs at most once in `group`. */
enum packet_result packet_decode(const uint8_t *body, size_t n, struct message *ret_message);
