/* Masks the secrets in settings, because logs are sent to log servers and users paste their configuration
 * when they ask for help. A secret is replaced with an unquoted ***, which the parser rejects, so that masked
 * output cannot be loaded by accident. */
#pragma once

#include "config/schema/schema.h"
#include "config/value/url.h"

/* Returns a copy of `text` with its secrets masked. `text` is the value of `setting` as config_format_setting()
 * formats it. The caller frees the result. */
char *secret_mask_setting(const struct config_setting *setting, const char *text);
/* Like secret_mask_setting(), but for a single raw value from the file, which may be invalid. */
char *secret_mask_raw_value(const struct config_setting *setting, const char *value);
/* Returns true if the name of a parameter suggests that its value is a secret. */
bool secret_is_sensitive_name(const char *name);
/* Returns the value of an OCF agent's parameter with its secrets masked, including those within a list of
 * options. The caller frees the result. */
char *secret_mask_parameter(const char *name, const char *value);
/* Returns a copy of an unexpected word, with secrets masked, for quoting in a syntax error. The word follows
 * the value of `setting`, so it may be the rest of an unquoted password. The caller frees the result. */
char *secret_mask_stray_token(const char *setting, const char *word);
/* Registers each secret in the configuration with redact_add_secret(), so that the secret is masked if
 * another program prints it. */
void secret_register_for_redaction(const struct config *c);
