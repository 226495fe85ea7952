/* mask.h - removes the secrets of a configuration from text that might quote them, such as the output of agents in a log.
 *
 * What counts as a secret is decided in config/secret.h alone: it is whatever config_print_for_all() leaves out. */
#pragma once

#include "admin/admin.h"

/* The words that the secrets consist of, as the keys of an object. */
json_t *mask_words(const struct config *c);
/* `text` with *** in place of each of those words. The caller frees it. */
char *mask_text(const json_t *words, const char *text);
