/* The settings of `marker`, a resource type that exists only in test_new_type.c. A marker is a file that
 * exists while the resource is started. This directory is also the template for a new type. */
#pragma once

#include "config/resource_type.h"

struct marker_settings {
        char path[256];
        char **lines; /* The contents of the file. */
};

static_assert(sizeof(struct marker_settings) <= RESOURCE_PRIVATE_SIZE, "the settings must fit");

static inline const struct marker_settings *marker_settings(const struct config_resource *r)
{
        return RESOURCE_PRIVATE(const struct marker_settings, r);
}
