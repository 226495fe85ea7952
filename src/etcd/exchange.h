/* The messages that haven-core and haven-etcd exchange over a SOCK_SEQPACKET socket pair. */
#pragma once

#include "cluster/register.h"

#define ETCD_FD 3 /* Descriptor of the socket in haven-etcd. */
/* The suffix of the "quiet" key, which holds the value while the leader renews its lease by reading
 * (cluster/register.h). A cluster name cannot contain this character. */
#define ETCD_QUIET "!"

enum etcd_op {
        ETCD_READ,
        ETCD_LOOK, /* A read in normal operation. Fails if etcd is full, because it could not vote. */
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
        uint8_t bytes[REGISTER_BYTES_MAX];
};

struct etcd_reply {
        uint32_t id;
        enum etcd_result result; /* A swap that finds another revision returns ETCD_VALUE. */
        int64_t revision;        /* Revision of the key, or 0 if neither key exists. */
        bool quiet;              /* ETCD_VALUE: only the quiet key exists. */
        char text[160];          /* The error for ETCD_FAILED; otherwise the endpoint that answered. */
        bool full;               /* ETCD_FAILED: etcd has raised its NOSPACE alarm. */
        uint32_t n;
        uint8_t bytes[REGISTER_BYTES_MAX];
};
