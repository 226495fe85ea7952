/* The messages that haven-core and haven-etcd exchange over a SOCK_SEQPACKET socket pair. */
#pragma once

#include "cluster/arbiter/cas_arbiter.h"

#define ETCD_SOCKET_FD 3 /* Descriptor of the socket in haven-etcd. */
/* haven stores its vote data under one of two etcd keys. The second one, called the quiet key, is the normal
 * key's name plus this suffix. The data moves there while the leader renews its lease by only reading from
 * etcd (cluster/arbiter/cas_arbiter.h). A cluster name cannot contain this character, so the quiet key cannot
 * collide with another cluster's key. */
#define ETCD_QUIET_KEY_SUFFIX "!"

enum etcd_op {
        ETCD_READ,
        /* A periodic read while etcd's vote is not needed. Unlike ETCD_READ, it fails if etcd is full,
         * because a full etcd could not store a vote. */
        ETCD_PROBE,
        ETCD_SWAP,
        /* Like ETCD_SWAP, but moves the value to the alternate key (ETCD_QUIET_KEY_SUFFIX), which is used
         * while the leader renews its lease by reading only. */
        ETCD_SWAP_QUIET,
        ETCD_TEST_WRITE /* A transaction that etcd must authorize and commit, but that changes nothing. */
};
enum etcd_result { ETCD_VALUE, ETCD_SWAPPED, ETCD_FAILED };

struct etcd_request {
        uint32_t id;
        uint32_t timeout_ms;
        enum etcd_op op;
        /* For a compare-and-swap, the etcd revision that the stored value must still have, or 0 if no value
         * may exist. */
        int64_t revision;
        uint32_t n;
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
};

struct etcd_reply {
        uint32_t id;
        /* If a compare-and-swap finds an unexpected revision, the result is ETCD_VALUE with the current
         * value. */
        enum etcd_result result;
        int64_t revision; /* The etcd revision of the stored value, or 0 if there is no value. */
        /* For ETCD_VALUE, true if the normal key does not exist and the value comes from the alternate key
         * (ETCD_QUIET_KEY_SUFFIX). That key is used while the leader renews its lease by reading only. */
        bool quiet;
        char text[160]; /* The error for ETCD_FAILED; otherwise the endpoint that answered. */
        bool full;      /* For ETCD_FAILED: the cause is that etcd is full (NOSPACE alarm). */
        uint32_t n;
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
};
