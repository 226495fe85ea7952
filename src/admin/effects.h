/* Predicts how a new configuration affects each group, for the output of `haven apply`. */
#pragma once

#include "admin/session.h"

/* Returns [{"group": NAME, "effect": EFFECT, "text": SENTENCE}, ...]. EFFECT is "added", "removed", "moves", "restarts" or "stays".
 * `changed` maps each group whose resources change to an array of their names, as havend reports it. */
json_t *effects_predict(const struct session *s, const struct config *fresh, const json_t *changed);
