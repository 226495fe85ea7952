/* Removes the secrets of a configuration from text that might quote them, such as the output of agents in a
 * log. Used by `haven report`.
 *
 * Only config/output/secret.h decides what counts as a secret: a secret is anything that
 * config_print_masked() leaves out. */
#pragma once

#include "tools/admin/admin.h"

/* Returns a JSON object whose keys are the words that occur in the configuration's secrets, such as
 * passwords. */
json_t *mask_collect_secret_words(const struct config *c);
/* Returns a copy of `text` in which each word from mask_collect_secret_words() is replaced by ***. The caller
 * frees the copy. */
char *mask_secrets_in_text(const json_t *words, const char *text);
