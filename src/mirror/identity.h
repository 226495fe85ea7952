/* Looks up the names and IDs of users and groups on this machine.
 *
 * A directory service can hang, so a background thread performs all lookups and repeats them periodically.
 * Any thread may call these functions. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define IDENTITY_NAME 256
#define IDENTITY_MAX                                                                                         \
        65536 /* maximum number of IDs that are cached even without a name; any user can put any ID into an ACL */

struct identity {
        bool is_group;
        uint32_t id;
        char name[IDENTITY_NAME];
};

enum identity_result { IDENTITY_PENDING, IDENTITY_NONE, IDENTITY_FOUND };

/* Look up the name for an ID, or the ID for a name, and complete `i` if it is found. With `wait`, the first
 * lookup may block for up to two seconds. Once IDENTITY_MAX entries are cached, identity_find_name() for a
 * new ID stays pending without `wait`, and its result is cached only if the ID has a name. */
enum identity_result identity_find_name(struct identity *i, bool wait);
enum identity_result identity_find_id(struct identity *i, bool wait);
/* Returns a counter that increases whenever a result changes. */
uint64_t identity_generation(void);
