/* Reads the properties of units with systemctl (systemd.h). A program that uses these functions must link jansson. */
#pragma once

#include "base/system/systemd.h"

#include <jansson.h>

/* Returns an array with an object {PROPERTY: VALUE} for each unit that systemd has described. The keys of `names` are
 * names or patterns, and `properties` is separated by commas. The values of a repeated property, such as Listen, are joined
 * with spaces. */
json_t *systemd_read_units(struct systemd_options options, const json_t *names, const char *properties);
/* Returns the object for one unit. The object is empty after a failure. */
json_t *systemd_read_unit(struct systemd_options options, const char *unit, const char *properties);
