/* Parses the texts that describe a systemd unit. Results are JSON objects whose strings need not be UTF-8. */
#pragma once

#include <jansson.h>

/* Returns the properties in the output of `systemctl show`, which is overwritten. The values of a repeated
 * property are joined with newlines. */
json_t *unit_parse_properties(char *output);
/* Adds the variables of the property Environment to `environment`. */
void unit_parse_assignments(const char *text, json_t *environment);
/* Adds the variables of an environment file (systemd.exec(5)) to `environment`. */
void unit_parse_environment_file(const char *text, json_t *environment);
