/* redact.h - removes known secrets from the output of other programs and the replies of servers.
 *
 * The secrets belong to the whole process, like the log. They are never removed, because a program that was started before a
 * reload can still print an old one. config/secret.h decides what is a secret. Both functions are thread-safe. */
#pragma once

#include <stddef.h>

#define SECRET_SIGN "***"

/* Shorter secrets are ignored, because they occur in ordinary text. */
#define REDACT_MIN 6

void redact_add(const char *secret, size_t length);
/* Replaces each secret with SECRET_SIGN in place, also one that is cut off by the end of the text. Returns `text`. */
char *redact(char *text);
