/* A cache of what fence devices need from disks or name services: passwords, user IDs, and whether the agent
 * is installed. A worker thread reads these as soon as the configuration names them, again every 20 s, and
 * whenever a node is to be fenced. Fencing therefore works even if this machine's disk hangs at that moment.
 * All functions are called from haven-core's event loop. */
#pragma once

#include "config/config.h"

#include <uv.h>

#define KNOWN_TEXT     160
#define KNOWN_PASSWORD 1024

/* What one device needs. This is the key of the cache. */
struct known_needs {
        char program[256 + 16];
        char password_file[256]; /* "": none */
        char user[32];           /* "": root */
};

/* The result of the lookup for one device. */
struct known_one {
        struct known_needs of;
        int error; /* 0, or a negative errno with the error and its remedy in `text` */
        char text[KNOWN_TEXT];
        char password[KNOWN_PASSWORD];
        unsigned uid, gid;
};

struct known;

/* Creates an empty cache. `on_news` is called when the latest request of known_want() has been completed,
 * successfully or not. Returns 0 or -ENOMEM. */
int known_new(uv_loop_t *loop, void (*on_news)(void *user), void *user, struct known **ret_known);
void known_free(struct known *k);
/* Starts a worker thread that reads the password, user and program for each of the `count` entries in
 * `needs`. When it has finished, the results replace the whole cache. If no memory or thread is available,
 * the cache stays unchanged. */
void known_want(struct known *k, const struct known_needs *needs, size_t count);
/* Returns the cached entry, or NULL if it has not been read yet. The entry is valid until the next read
 * completes. */
const struct known_one *known_find(const struct known *k, const struct known_needs *needs);
