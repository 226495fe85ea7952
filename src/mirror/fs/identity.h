/* Looks up the names and IDs of users and groups on this machine.
 *
 * A directory service can hang, so a background thread performs all lookups and repeats them periodically.
 * Any thread may call these functions. */
#pragma once

#include <stdint.h>

#define IDENTITY_NAME_SIZE 256
/* Maximum number of cached lookups; beyond it, IDs without a name are not cached. A limit is needed because
 * any user can put arbitrary IDs into an ACL. */
#define IDENTITY_CACHE_MAX 65536

struct identity {
        bool is_group;
        uint32_t id;
        char name[IDENTITY_NAME_SIZE];
};

enum identity_result { IDENTITY_PENDING, IDENTITY_NOT_FOUND, IDENTITY_FOUND };

/* identity_find_name() looks up the name for `i->id`, and identity_find_id() the ID for `i->name`. On
 * IDENTITY_FOUND, the result is stored in `i`. IDENTITY_PENDING means that the background thread has no
 * answer yet. With `wait`, the call waits up to two seconds for that answer.
 *
 * When the cache has IDENTITY_CACHE_MAX entries, identity_find_name() looks up a new ID only with `wait`, and
 * caches the result only if the ID has a name. */
enum identity_result identity_find_name(struct identity *i, bool wait);
enum identity_result identity_find_id(struct identity *i, bool wait);
/* Returns a counter that increases whenever the result of a cached user or group lookup changes. */
uint64_t identity_generation(void);
