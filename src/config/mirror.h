/* mirror.h - the settings of a mirror that haven-mirror applies by itself, on a node and on a receiver. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>
#include <stdint.h>

#define MIRROR_EXCLUDE_BYTES 8192 /* of all patterns, each with one byte after it */
#define MIRROR_COMMAND_BYTES 1024 /* of all arguments, likewise */

enum mirror_owners { MIRROR_OWNERS_NUMBER, MIRROR_OWNERS_NAME };
enum mirror_security { MIRROR_SECURITY_REPORT, MIRROR_SECURITY_REPLICATE };

struct config_mirror {
        char **exclude;     /* patterns, NULL-terminated; NULL: none */
        span scrub;         /* 0: off */
        int64_t scrub_rate; /* bytes per second; 0: no limit */
        span keep_deleted;  /* 0: off */
        int64_t keep_deleted_size;
        char **on_change; /* argv; NULL: none */
        span on_change_delay;
        enum mirror_owners owners;
        enum mirror_security security_attributes;
};

struct word;
struct value_type;

/* These types print nothing for the default, so the canonical text of a file that does not use a setting stays the same. */
extern const struct value_type type_excludes, type_mirror_command, type_later_interval, type_later_span,
        type_later_bytes;

/* The name of the setting in a receiver's file; NULL if receivers do not have it. */
const char *config_mirror_receiver_name(const struct word *w);
