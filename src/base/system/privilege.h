/* Queries the capabilities of this process, and formats messages that explain a missing one.
 *
 * A capability in the effective set does not always take effect: in a user namespace it applies only to the
 * resources that the namespace owns. Callers therefore attempt the operation, and use this module to explain
 * a failure. */
#pragma once

#include <linux/capability.h>

#define PRIVILEGE_TEXT_SIZE 192

/* Returns true if the capability (CAP_*) is in the effective set. */
bool privilege_has_capability(int capability);

/* Drops all capabilities except those whose bits are in `mask`. Returns 0, or -1 and sets errno. */
int privilege_keep_only(unsigned mask);

/* Returns true if this process runs outside the initial user namespace, as in unprivileged LXC or rootless
 * Podman. */
bool privilege_in_user_namespace(void);

/* Formats the cause and the remedy for an operation that requires `capability` and failed with `error`, a
 * negative errno. An error that is unrelated to privileges yields strerror(3) alone. Returns `text`. */
const char *privilege_explain_error(int capability, int error, char text[static PRIVILEGE_TEXT_SIZE]);

/* If this process cannot switch to another user, formats the cause and the remedy and returns true. */
bool privilege_user_switch_denied(char text[static PRIVILEGE_TEXT_SIZE]);

/* Like privilege_explain_error(), for a failed switch to another user. */
const char *privilege_explain_user_switch(int error, char text[static PRIVILEGE_TEXT_SIZE]);
