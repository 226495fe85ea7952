/* Predicts how a new configuration affects each group, for the output of `haven apply`. */
#pragma once

#include "tools/admin/session.h"

/* Predicts what the new configuration `fresh` does to each group. Returns [{"group": NAME, "effect": EFFECT,
 * "text": SENTENCE}, ...], where EFFECT is "added", "removed", "moves", "restarts" or "stays". `changed` is
 * an object from havend that maps a group's name to an array with the names of its changed resources. */
json_t *admin_predict_effects(const struct admin_session *s, const struct config *fresh,
                              const json_t *changed);
