/* Which groups and resources can be frozen instead of being stopped when a node loses its lease (setting
 * `freeze-timeout`; docs/internals/rules.md, rule 40). */
#pragma once

#include "config/config.h"
#include "config/resource_type.h"

#define FREEZE_TIMEOUT_DEFAULT span_s(45) /* must match the default of `freeze-timeout` in schema/group.c */
#define FREEZE_WEAK_ARBITER_TEXT                                                                             \
        "it has a database, and an arbiter of type ping or none cannot rule out split brain"

enum freeze_method config_freeze_method(const struct config_resource *r);
/* Returns whether the group is frozen when its node loses the lease. */
bool config_group_can_freeze(const struct config_group *g);
/* Returns whether the group's own settings or resources rule out freezing, and describes the cause in
 * `text`. */
bool config_find_freeze_blocker(const struct config_group *g, char *text, size_t size);
/* Returns whether `freeze-timeout` is neither 0s nor the default. A default that the file spells out is not
 * taken as the user's choice, because config_print() writes out all defaults. */
bool config_has_custom_freeze_timeout(const struct config_group *g);
/* Returns whether the group's settings show that the user expects the group to be frozen. */
bool config_relies_on_freezing(const struct config_group *g);
/* Returns whether the resource is a program that must be restarted after another node has served its group,
 * because its memory lacks that node's changes. */
bool config_resource_is_unresumable(const struct config_resource *r);
bool config_group_is_unresumable(const struct config_group *g);
