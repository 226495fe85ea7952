/* Converts the list of problems in a status snapshot (struct view) to and from JSON. Used by view_json.c. */
#pragma once

#include "api/view.h"

#include <jansson.h>

/* Adds the members "health", "problems", "unconfirmed" and "problems_omitted" to `json`. */
void view_problems_to_json(const struct view *v, json_t *json);
void view_problems_from_json(const json_t *json, struct view *v);
