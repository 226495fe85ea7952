/* A cache of what fence devices need from disks or name services: passwords, user IDs, and whether the agent
 * is installed. A worker thread reads these as soon as the configuration names them, again every 20 s, and
 * whenever a node is to be fenced. Fencing therefore works even if this machine's disk hangs at that moment.
 * All functions are called from haven-core's event loop. */
#pragma once

#include "config/config.h"

#include <uv.h>

#define STONITH_PROGRAM       "/usr/sbin/stonith"
#define FENCE_CACHE_TEXT_SIZE 160
#define FENCE_PASSWORD_SIZE   1024

/* The program, password file and user that one fence device needs. Together they form the cache key. */
struct fence_cache_key {
        char program[256 + 16];
        char password_file[256]; /* "" if the device has no password file. */
        char user[32];           /* The user that runs the agent, or "" for root. */
};

/* The cached password and user IDs of one fence device, or the error from looking them up. */
struct fence_cache_entry {
        struct fence_cache_key key;
        int error; /* 0, or a negative errno with the error and its remedy in `text` */
        char text[FENCE_CACHE_TEXT_SIZE];
        char password[FENCE_PASSWORD_SIZE];
        unsigned uid, gid;
};

struct fence_cache;

/* Creates an empty cache. `on_news` is called when the latest request of fence_cache_refresh() has been
 * completed, successfully or not. Returns 0 or -ENOMEM. */
int fence_cache_new(uv_loop_t *loop, void (*on_news)(void *user), void *user, struct fence_cache **ret_cache);
void fence_cache_free(struct fence_cache *cache);
/* Starts a worker thread that reads the password, user and program for each of the `count` entries in
 * `needs`. When it has finished, the results replace the whole cache. If no memory or thread is available,
 * the cache stays unchanged. */
void fence_cache_refresh(struct fence_cache *cache, const struct fence_cache_key *needs, size_t count);
/* Returns the cached entry, or NULL if it has not been read yet. The entry is valid until the next read
 * completes. */
const struct fence_cache_entry *fence_cache_find(const struct fence_cache *cache,
                                                 const struct fence_cache_key *needs);
