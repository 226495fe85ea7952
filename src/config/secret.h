/* secret.h - settings as anybody may read them: logs go to log servers, and people paste their configuration
 * when they ask for help. What is left out is written *** outside of quotes, which no file is taken with. */
#pragma once

#include "config/url.h"
#include "config/words.h"

/* `text` is the setting's value as word_text() has it. The same without its secrets; the caller frees it. */
char *secret_hide(const struct word *w, const char *text);
/* The same of one value as it was read, which may be wrong. */
char *secret_open(const struct word *w, const char *value);
/* Whether a parameter of that name holds one, as far as a name can tell. */
bool secret_is_named(const char *name);
/* The value of an OCF agent's parameter without its secrets, which may also be among options. The caller frees it. */
char *secret_parameter(const char *name, const char *value);
/* A word that follows the value of `setting` in a syntax error, and may be the rest of that value. The caller frees the result. */
char *secret_stray_word(const char *setting, const char *word);
/* Passes the secrets of the configuration to redact_add(). */
void secret_register(const struct config *c);
