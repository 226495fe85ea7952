/* Compatibility with configuration files that an earlier release accepted.
 *
 * Later releases detect more errors, and the author of a file should be told about them. However, a server
 * that boots after an upgrade must not stay out of the cluster because of a file that it has used for years
 * (see config_load_lenient()). Anything that the first release (revision 22ef7ed) accepted must therefore be
 * rejected only if config_is_strict() is true, and otherwise keep the meaning that it had in that
 * revision. */
#pragma once

/* Returns true unless the calling thread has called config_set_strict(false). */
bool config_is_strict(void);
void config_set_strict(bool on);
