/* Removes known secrets from the output of other programs and the replies of servers.
 *
 * The table of secrets belongs to the whole process, like the log. A secret is never removed from the table,
 * because a program that was started before a reload can still print an old one. config/output/secret.h
 * decides which values are secrets. Both functions are thread-safe. */
#pragma once

#include <stddef.h>

#define REDACT_PLACEHOLDER "***"

/* The minimum length of a secret, in bytes. Shorter secrets are not redacted, because they could also occur
 * in ordinary text. */
#define REDACT_LENGTH_MIN 6

/* Adds a copy of the secret, which has `length` bytes, to the list of strings that redact_secrets()
 * replaces. */
void redact_add_secret(const char *secret, size_t length);
/* Replaces each secret in `text` with REDACT_PLACEHOLDER, in place. A secret that is cut off by the end of
 * the text is replaced too, if at least REDACT_LENGTH_MIN bytes of it remain. Returns `text`. */
char *redact_secrets(char *text);
