/* The agreement of two nodes on the keys and the use of IPsec (docs/internals/encryption.md). These functions make no
 * system calls, except to obtain random bytes.
 *
 * Each node repeats its whole state, the "post", in its heartbeats, which the cluster key authenticates. Two public keys
 * define a session. A node installs the session's keys for receiving first, and sends with them only when the peer has
 * done the same, so a new session loses no packet. */
#pragma once

#include "base/bytes.h"
#include "base/instant.h"
#include "base/net/ip.h"

#define IPSEC_EXCHANGE_KEY_SIZE    32
#define IPSEC_SESSIONS_PER_KEY_MAX 8

/* Why a node does not use IPsec with a peer. The values are sent to the peer. */
enum ipsec_obstacle {
        IPSEC_POSSIBLE,
        IPSEC_TURNED_OFF,
        IPSEC_NOT_IN_KERNEL,
        IPSEC_BEHIND_NAT,
        IPSEC_OLD_RELEASE,
        IPSEC_OBSTACLE_COUNT
};

/* Returns whether encryption is wanted, and only a database server itself can provide it. */
static inline bool ipsec_obstacle_calls_for_tls(enum ipsec_obstacle obstacle)
{
        return obstacle == IPSEC_NOT_IN_KERNEL || obstacle == IPSEC_BEHIND_NAT;
}

struct ipsec_post {
        enum ipsec_obstacle obstacle;
        bool receives; /* The peer's large test packets arrive on all paths. */
        bool sends;    /* The node encrypts the replication that it sends to the peer. */
        uint8_t public_key[IPSEC_EXCHANGE_KEY_SIZE];
        uint64_t accepted, used; /* The sessions with which the node receives and sends; 0 for none. */
        /* The source address of the node's connections to the peer's databases, unless that is the node's address. */
        struct ip source;
};

void ipsec_post_write(const struct ipsec_post *post, struct writer *w);
[[nodiscard]] bool ipsec_post_read(struct reader *r, struct ipsec_post *ret_post);
bool ipsec_post_equal(const struct ipsec_post *a, const struct ipsec_post *b);

/* The addresses of a packet, or of a connection's packets from this node's point of view. */
struct ipsec_path {
        struct ip local, remote;
};

static inline bool ipsec_path_equal(const struct ipsec_path *a, const struct ipsec_path *b)
{
        return ip_equal(&a->local, &b->local) && ip_equal(&a->remote, &b->remote);
}

/* What the kernel needs to protect one direction of a path: a security association. */
struct ipsec_association {
        struct ip from, to;
        uint32_t spi;
        uint8_t key[32 + 4]; /* ChaCha20's key, and the salt of RFC 7634 */
};

struct ipsec_peering {
        struct ipsec_post own;
        uint8_t secret_key[IPSEC_EXCHANGE_KEY_SIZE];
        uint64_t session; /* 0 until the peer's key is known */
        uint8_t receive_key[IPSEC_EXCHANGE_KEY_SIZE], send_key[IPSEC_EXCHANGE_KEY_SIZE];
        /* The sessions of `secret_key`. None may begin twice, because its packets would be numbered from 1 again. */
        uint64_t begun[IPSEC_SESSIONS_PER_KEY_MAX];
        size_t begun_count;
        /* The two nodes have replicated without IPsec, and have not changed over yet. This is saved on disk. */
        bool allows_clear_text;
        instant doubted_since; /* The last time at which both directions worked, or the key was new. */
};

/* Replaces this node's key pair, so that a new session begins. */
void ipsec_peering_renew(struct ipsec_peering *p, instant now);
/* Begins a session if a public key has changed. `peer` has no obstacle. */
void ipsec_peering_follow(struct ipsec_peering *p, const struct ipsec_post *peer, instant now);
/* Derives an association of the current session. The caller must erase it. */
struct ipsec_association ipsec_peering_association(const struct ipsec_peering *p,
                                                   const struct ipsec_path *path, bool is_inbound);
/* Sets `own.sends` and `allows_clear_text`. `peer` is NULL while the peer is silent. Renews the key if the test packets
 * have failed for `patience`, because one of the kernels might have lost or rewound its associations. */
void ipsec_peering_decide(struct ipsec_peering *p, const struct ipsec_post *peer, span patience, instant now);
