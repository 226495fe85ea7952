/* Building blocks for the descriptors of the resource types: rows for their settings tables, and functions
 * that parse titles and compare settings. */
#pragma once

#include "config/resource/replicas.h"
#include "config/resource_type.h"
#include "config/schema/schema.h"

/* The start and stop timeout of the resource types that only change kernel state. */
#define RESOURCE_KERNEL_TIMEOUT span_s(20)

/* Defines a schema row for a duration setting of at least one second. The setting is marked as added after
 * the first release, so its default value does not change the configuration digest. */
#define DURATION_SETTING(section, word, field, longest, normal, text)                                        \
        {section,                                                                                            \
         word,                                                                                               \
         &value_type_span,                                                                                   \
         .offset = RESOURCE_FIELD(field),                                                                    \
         .min = SECOND,                                                                                      \
         .max = (longest),                                                                                   \
         .default_value = (normal),                                                                          \
         .original_default = "",                                                                             \
         .help = (text)}

/* Defines a schema row for an optional setting. The setting is marked as added after the first release, so
 * its default value does not change the configuration digest. */
#define OPTIONAL_SETTING(section, word, type, field, normal, ...)                                            \
        {section,                                                                                            \
         word,                                                                                               \
         &(type),                                                                                            \
         .offset = RESOURCE_FIELD(field),                                                                    \
         .default_value = (normal),                                                                          \
         .original_default = "",                                                                             \
         __VA_ARGS__}

/* The settings of the types whose resources can be independent of their group (resource.h). */
#define INDEPENDENCE_SETTINGS(section)                                                                       \
        OPTIONAL_SETTING(section, "optional", value_type_optional_bool, optional, "no",                      \
                         .help = "whether the group keeps running if the resource fails"),                   \
                OPTIONAL_SETTING(section, "stopped", value_type_optional_bool, stopped, "no",                \
                                 .help = "whether the resource is kept stopped while its group runs")

/* The settings that services, processes and scripts have in common. */
#define PROGRAM_SETTINGS(section)                                                                            \
        {section,                                                                                            \
         "warm",                                                                                             \
         &value_type_bool,                                                                                   \
         .offset = RESOURCE_FIELD(warm),                                                                     \
         .default_value = "no",                                                                              \
         .help = "whether the resource may start before it has stopped on the old node"},                    \
                {section,                                                                                    \
                 "start-timeout",                                                                            \
                 &value_type_span,                                                                           \
                 .offset = RESOURCE_FIELD(start_timeout),                                                    \
                 .min = 10 * MS,                                                                             \
                 .max = HOUR,                                                                                \
                 .default_value = "60s",                                                                     \
                 .help = "timeout for starting"},                                                            \
                {section,                                                                                    \
                 "stop-timeout",                                                                             \
                 &value_type_span,                                                                           \
                 .offset = RESOURCE_FIELD(stop_timeout),                                                     \
                 .min = 10 * MS,                                                                             \
                 .max = HOUR,                                                                                \
                 .default_value = "60s",                                                                     \
                 .help = "timeout for stopping"}

/* Parses a section title that is an IP address without a prefix length, and names the resource after its
 * canonical form. Records an error and returns false if the title is invalid. */
bool resource_parse_ip_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r,
                             struct ip *ret_ip);
/* Sets the resource's name from a section title that is a directory, without repeated and trailing slashes.
 * If the title is invalid, the error message shows `example` as a correct section. */
void resource_parse_directory_title(struct config_tree *t, const struct config_entry *e,
                                    struct config_resource *r, const char *example);
/* Compares two NULL-terminated lists of strings. NULL equals an empty list. */
bool resource_string_lists_equal(char *const *a, char *const *b);
/* Always returns true. A resource type uses this as its `same_instance` function if a reload can apply every
 * change without replacing the running resource. */
bool resource_always_same_instance(const struct config_resource *a, const struct config_resource *b);
