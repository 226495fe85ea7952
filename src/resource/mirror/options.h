/* The settings of config/resource/mirror.h in a form without pointers, as haven-mirror receives them. They do
 * not change while the process runs: a reload that changes one restarts haven-mirror. A zeroed struct turns
 * every feature off. */
#pragma once

#include "config/resource/mirror.h"

struct json_t;

struct mirror_options {
        /* patterns of paths that are not replicated, each followed by a newline */
        char exclude[MIRROR_EXCLUDE_BYTES_MAX];
        int64_t scrub_ms;   /* interval between background verifications of all file contents; 0 means off */
        int64_t scrub_rate; /* bytes per second; 0 means no limit */
        int64_t keep_deleted_ms; /* how long deleted files stay in the trash; 0 means off */
        int64_t keep_deleted_size;
        /* absolute program path and arguments, each followed by a newline; "" for none */
        char on_change[MIRROR_COMMAND_BYTES_MAX];
        int64_t on_change_delay_ms;
        enum mirror_owner_mapping owners;
        enum mirror_security security_attributes;
};

void mirror_options_from_config(const struct config_mirror *config, struct mirror_options *ret);
/* Returns a new JSON reference, or NULL. */
struct json_t *mirror_options_to_json(const struct mirror_options *o);
/* Returns false if a string value is missing or too long. */
bool mirror_options_from_json(const struct json_t *json, struct mirror_options *ret);
