/* Building blocks for the descriptors of the resource types: rows for their settings tables, and functions
 * that parse titles and compare settings. */
#pragma once

#include "config/resource_type.h"
#include "config/schema/schema.h"

/* Units for the limits of a duration. */
#define MS     1000LL
#define SECOND 1000000LL
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)

/* The start and stop timeout of the types that only change kernel state. */
#define RESOURCE_KERNEL_TIMEOUT span_s(20)

/* A duration of at least one second that the first release did not have. */
#define DURATION_SETTING(section, word, field, longest, normal, text)                                        \
        {                                                                                                    \
                section, word, &value_type_span, .offset = RESOURCE_FIELD(field), .min = SECOND,             \
                                                 .max = (longest), .default_value = (normal),                \
                                                 .original_default = "", .help = (text)                      \
        }

/* An optional setting that the first release did not have. */
#define OPTIONAL_SETTING(section, word, type, field, normal, ...)                                            \
        {                                                                                                    \
                section, word, &(type), .offset = RESOURCE_FIELD(field), .default_value = (normal),          \
                                        .original_default = "", __VA_ARGS__                                  \
        }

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
        {                                                                                                    \
                section, "stop-timeout", &value_type_span,                                                   \
                        .offset = RESOURCE_FIELD(stop_timeout), .min = 10 * MS, .max = HOUR,                 \
                        .default_value = "60s", .help = "timeout for stopping"                               \
        }

/* Parses a title that is an IP address without a prefix length, and names the resource after its canonical
 * form. Records an error and returns false if the title is invalid. */
bool resource_parse_host_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r,
                               struct ip *ret_ip);
/* Stores a title that is a directory as the resource's name, without repeated and trailing slashes. The error
 * for an invalid title quotes the section `example`. */
void resource_parse_directory_title(struct config_tree *t, const struct config_entry *e,
                                    struct config_resource *r, const char *example);
/* Compares two NULL-terminated lists of strings. NULL equals an empty list. */
bool resource_lists_equal(char *const *a, char *const *b);
/* The `same_instance` function of a type whose driver can apply every change. Returns true. */
bool resource_always_same(const struct config_resource *a, const struct config_resource *b);
