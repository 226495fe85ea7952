/* The connection to haven-core through which a program requests and holds one lock. Private to libhaven.
 * src/daemon/core/control/locks.c describes the protocol. */
#pragma once

#include "haven.h"

#include <stddef.h>

#define LOCK_REFUSAL_TEXT_SIZE 256

struct lock_connection {
        struct lock_connection *next;
        char name[HAVEN_NAME_SIZE]; /* The name as in the status file, with a leading '@'. */
        uint32_t grace_ms;
        int fd;           /* -1 if not connected. */
        int64_t retry_us; /* Time of the next connection attempt (CLOCK_BOOTTIME). */
        uint64_t token;   /* The fencing token of the lock; 0 until the lock is granted. */
        bool lost;        /* The lock was granted and has been lost permanently. */
        bool refused;
        /* While this program waits for the lock: the node on which the lock is held. Otherwise "". */
        char node[HAVEN_NAME_SIZE];
        char text[LOCK_REFUSAL_TEXT_SIZE]; /* havend's reason for a refusal. */
        size_t used;
        char line[2 * LOCK_REFUSAL_TEXT_SIZE];
};

/* Returns a new lock request, or NULL if the name is invalid or memory is exhausted. */
struct lock_connection *lock_connection_new(const char *name, uint32_t grace_ms);
void lock_connection_free(struct lock_connection *l);
/* Connects to the socket in `directory` if an attempt is due, adds the connection to `epoll`, and reads any
 * pending messages. Never blocks. */
void lock_connection_poll(struct lock_connection *l, const char *directory, int epoll, int64_t now_us);
