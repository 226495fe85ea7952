/* The settings of a mirror that haven-mirror applies by itself, both on a node and on a receiver outside the
 * cluster. */
#pragma once

#include "base/instant.h"

#include <stdint.h>

#define MIRROR_EXCLUDE_BYTES_MAX 8192 /* Total size of all patterns, with one separator byte each. */
#define MIRROR_COMMAND_BYTES_MAX 1024 /* Total size of all arguments, with one separator byte each. */
#define MIRROR_CHECK_FROM_MAX    16

enum mirror_owner_mapping { MIRROR_OWNERS_NUMBER, MIRROR_OWNERS_NAME };
enum mirror_security { MIRROR_SECURITY_REPORT, MIRROR_SECURITY_REPLICATE };

struct config_mirror {
        char **exclude;     /* NULL-terminated list of patterns, or NULL. */
        span scrub;         /* Interval between full comparisons of the file contents; 0 means never. */
        int64_t scrub_rate; /* In bytes per second; 0 for no limit. */
        span keep_deleted;  /* How long deleted files are kept; 0 means that they are not kept. */
        int64_t keep_deleted_size;
        char **on_change; /* The command to run after files have changed, as an argument list; or NULL. */
        span on_change_delay;
        enum mirror_owner_mapping owners;
        enum mirror_security security_attributes;
        char **check_from; /* NULL-terminated list of addresses and networks, or NULL. */
};

struct config_setting;
struct value_type;

/* Value types for the settings above. They print nothing for a default value, so adding such a setting to
 * haven does not change the canonical text of a file that does not use it. */
extern const struct value_type value_type_excludes, value_type_check_from, value_type_mirror_command,
        value_type_optional_interval, value_type_optional_span, value_type_optional_bytes;

/* Returns the name that the mirror setting `setting` has in the configuration file of a receiver, a server outside
 * the cluster that gets a copy of the directory. Returns NULL if receivers do not have the setting. */
const char *config_receiver_setting_name(const struct config_setting *setting);
