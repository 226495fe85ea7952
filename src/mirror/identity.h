/* identity.h - names and IDs of users and groups on this machine.
 *
 * A directory service can hang, so a thread of this module does all lookups and repeats them periodically. Any thread may ask. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define IDENTITY_NAME 256
#define IDENTITY_MAX                                                                                         \
        65536 /* IDs that are remembered even if they have no name; any user can put any ID into an ACL */

struct identity {
        bool is_group;
        uint32_t id;
        char name[IDENTITY_NAME];
};

enum identity_result { IDENTITY_PENDING, IDENTITY_NONE, IDENTITY_FOUND };

/* Each completes `i` if it is found. With `wait`, a first lookup gets up to two seconds. Beyond IDENTITY_MAX, a lookup of a
 * name remains pending without `wait`, and its result is remembered only if the ID has a name. */
enum identity_result identity_find_name(struct identity *i, bool wait);
enum identity_result identity_find_id(struct identity *i, bool wait);
/* Increases whenever a result changes. */
uint64_t identity_generation(void);
