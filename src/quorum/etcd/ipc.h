/* The messages that haven-core and haven-etcd exchange over a SOCK_SEQPACKET socket pair. */
#pragma once

#include "cluster/arbiter/cas_arbiter.h"

#define ETCD_SOCKET_FD 3 /* Descriptor of the socket in haven-etcd. */
/* The suffix that turns the name of the normal etcd key into the name of the "quiet" key. The value is moved
 * to the quiet key while the leader renews its lease by reading rather than writing
 * (cluster/arbiter/cas_arbiter.h). A cluster name cannot contain this character, so the quiet key cannot be
 * the key of another cluster. */
#define ETCD_QUIET_KEY_SUFFIX "!"

enum etcd_op {
        ETCD_READ,
        /* A periodic read while etcd's vote is not needed. Unlike ETCD_READ, it fails if etcd is full,
         * because a full etcd could not store a vote. */
        ETCD_PROBE,
        ETCD_SWAP,
        ETCD_SWAP_QUIET, /* A compare-and-swap that writes the quiet key. */
        ETCD_TEST_WRITE  /* A transaction that etcd must authorize and commit, but that changes nothing. */
};
enum etcd_result { ETCD_VALUE, ETCD_SWAPPED, ETCD_FAILED };

struct etcd_request {
        uint32_t id;
        uint32_t timeout_ms;
        enum etcd_op op;
        int64_t revision; /* For a swap: the expected revision, or 0 if neither key existed. */
        uint32_t n;
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
};

struct etcd_reply {
        uint32_t id;
        enum etcd_result result; /* A swap that finds another revision returns ETCD_VALUE. */
        int64_t revision;        /* Revision of the key, or 0 if neither key exists. */
        /* For ETCD_VALUE: the value comes from the quiet key, because the normal key does not exist. */
        bool quiet;
        char text[160]; /* The error for ETCD_FAILED; otherwise the endpoint that answered. */
        bool full;      /* For ETCD_FAILED: the cause is that etcd is full (NOSPACE alarm). */
        uint32_t n;
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
};
