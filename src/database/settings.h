/* Derives the part of haven-data's settings that depends only on haven.conf. */
#pragma once

#include "config/config.h"
#include "database/protocol.h"

/* Fills in all settings except the nodes, the state file, the secret and the settings of a replicated disk.
 * `g` is the group of the resource `r`; if it is NULL, the lists of addresses are not filled in. */
void data_settings_from_config(struct data_settings *s, const struct config *c, const struct config_group *g,
                               const struct config_resource *r);
