/* The layout of the status file "roles" in the run directory, which shows which groups run on this node.
 * haven-core writes the file, and libhaven maps it into memory. Readers therefore put no load on haven-core,
 * and get an answer even while haven-core restarts. If havend dies, readers notice because the expiry time in
 * the file passes.
 *
 * Programs built with other releases read the file. Fields may only be added: at the end of struct
 * status_file_group or struct status_file_group_list, whose sizes are stored in the file, or in `spare`. A
 * change that an earlier library cannot understand requires a new magic number. */
#pragma once

#include "haven.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define STATUS_FILE_NAME       "roles"
#define STATUS_FILE_MAGIC      0x31656c6f72766168ULL /* "havrole1" */
#define STATUS_FILE_GROUPS_MAX 64
#define STATUS_FILE_PATH_SIZE  512
/* Readers of the status file regard haven-core as running until this long after its planned wakeup time. The
 * margin must cover a restart: the supervisor waits one second for a delayed haven-core, and then starts a
 * new one. */
#define STATUS_FILE_KEEPALIVE_MARGIN_S 3

struct status_file_group {
        char name[HAVEN_NAME_SIZE];
        char node[HAVEN_NAME_SIZE];
        uint32_t state; /* An enum haven_state. */
        uint32_t everywhere;
        /* The fencing token, which is the group's epoch: the election term in the high 32 bits, and a counter
         * in the low 32 bits. */
        uint64_t token;
};

struct status_file_group_list {
        uint32_t count;
        uint32_t reserved;
        struct status_file_group group[STATUS_FILE_GROUPS_MAX];
};

struct status_file {
        uint64_t magic;
        uint32_t group_size; /* sizeof(struct status_file_group) in the release that wrote the file. */
        uint32_t list_size;  /* sizeof(struct status_file_group_list) in the release that wrote the file. */
        _Atomic uint32_t serial; /* list[serial % 2] is current; the other list is stale or being written. */
        char boot[40];           /* The kernel's boot ID. Times from another boot are meaningless. */
        char reserved[4];
        /* The expiry of the node's lease (CLOCK_BOOTTIME). The node releases its groups by this time, unless
         * the lease is extended first. */
        _Atomic int64_t until_us;
        /* haven-core keeps advancing this deadline while it is working. Groups that run on all nodes
         * (`everywhere`) need no lease, so their state is valid until this time instead of `until_us`. */
        _Atomic int64_t awake_until_us;
        /* The cgroup whose descendants havend kills when the lease expires; "" if there is none. */
        char cgroup_root[STATUS_FILE_PATH_SIZE];
        uint8_t spare[256];
        struct status_file_group_list list[2];
};

static_assert(sizeof(struct status_file_group) == 80 && sizeof(struct status_file_group_list) == 8 + 64 * 80,
              "read by other releases");
static_assert(offsetof(struct status_file, list) == 64 + 16 + STATUS_FILE_PATH_SIZE + 256,
              "read by other releases");
