/* The settings of a mirror that haven-mirror applies by itself, both on a node and on a receiver outside the
 * cluster. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>
#include <stdint.h>

#define MIRROR_EXCLUDE_BYTES 8192 /* Total size of all patterns, with one separator byte each. */
#define MIRROR_COMMAND_BYTES 1024 /* Total size of all arguments, with one separator byte each. */

enum mirror_owners { MIRROR_OWNERS_NUMBER, MIRROR_OWNERS_NAME };
enum mirror_security { MIRROR_SECURITY_REPORT, MIRROR_SECURITY_REPLICATE };

struct config_mirror {
        char **exclude;     /* NULL-terminated list of patterns, or NULL. */
        span scrub;         /* 0 means off. */
        int64_t scrub_rate; /* In bytes per second; 0 for no limit. */
        span keep_deleted;  /* 0 means off. */
        int64_t keep_deleted_size;
        char **on_change; /* Argument list of the command, or NULL. */
        span on_change_delay;
        enum mirror_owners owners;
        enum mirror_security security_attributes;
};

struct word;
struct value_type;

/* These types print nothing for the default, so the canonical text of a file that does not use a setting stays the same. */
extern const struct value_type type_excludes, type_mirror_command, type_later_interval, type_later_span,
        type_later_bytes;

/* Returns the name of the setting in a receiver's file, or NULL if receivers do not have the setting. */
const char *config_mirror_receiver_name(const struct word *w);
