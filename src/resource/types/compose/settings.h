/* The settings of the resource type `compose`, and the rules about a project's paths that depend on the configuration. */
#pragma once

#include "config/resource_type.h"

#define COMPOSE_FILES_MAX 8

struct compose_settings {
        char **files;
};

/* Returns the NULL-terminated compose files, and an empty list for a resource of another type. */
char *const *config_compose_files(const struct config_resource *r);
bool config_group_has_compose(const struct config_group *g);
/* Returns true if a resource of the cluster mirrors or mounts the path, or if a volume lists it in `paths`. */
bool config_replicates_path(const struct config *c, const char *path);
/* Returns true if the group's volume takes this directory of a project by itself. */
bool config_volume_takes_path(const struct config *c, const struct config_group *g, const char *path);
/* Returns true if this file of a project is compared and copied although the setting `same` does not list it. */
bool config_implies_same_path(const struct config *c, const struct config_group *g, const char *path);
