/* exchange.h - what the core and haven-etcd say to each other, over a socket pair that keeps messages whole.
 */
#pragma once

#include "cluster/register.h"

#define ETCD_FD 3 /* the socket in haven-etcd */
/* What the quiet key's name has more than the first's (cluster/register.h): no cluster's name has it in it.
 */
#define ETCD_QUIET "!"

enum etcd_op {
        ETCD_READ,
        ETCD_LOOK, /* the same in peace: an etcd that is full fails, for it could not vote */
        ETCD_SWAP,
        ETCD_SWAP_QUIET, /* into the quiet key */
        ETCD_TEST_WRITE  /* a transaction that etcd must authorize and commit, but that changes nothing */
};
enum etcd_result { ETCD_VALUE, ETCD_SWAPPED, ETCD_FAILED };

struct etcd_request {
        uint32_t id;
        uint32_t timeout_ms;
        enum etcd_op op;
        int64_t revision; /* SWAP: as it was read; 0: neither key was there */
        uint32_t n;
        uint8_t bytes[REGISTER_BYTES_MAX];
};

struct etcd_reply {
        uint32_t id;
        enum etcd_result result; /* a SWAP that found another revision is answered with the VALUE */
        int64_t revision;        /* of the key; 0: neither is there */
        bool quiet;              /* VALUE: that of the quiet key, the first is not there */
        char text[160];          /* FAILED: why; else the endpoint that answered */
        bool full;               /* FAILED: etcd has raised its NOSPACE alarm */
        uint32_t n;
        uint8_t bytes[REGISTER_BYTES_MAX];
};
