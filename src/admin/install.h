/* install.h - brings the files and the havend of this node to a version. The caller holds store_lock(). Messages for the
 * administrator are appended to the array `notes`. */
#pragma once

#include "admin/version.h"

/* Checks that no local edit is in the way, unless `force` is set, and that havend would accept the version. With `confirm`, the
 * change must also be reversible. Changes nothing. Returns the member "check" of havend's response. */
json_t *install_check(const struct options *o, const json_t *version, bool force, bool confirm, json_t *notes,
                      char why[static WHY_SIZE]);
/* After install_check(): does everything that needs disk space, and saves the files that would otherwise be lost. */
bool install_stage(const struct options *o, const json_t *version, json_t *notes, char why[static WHY_SIZE]);
/* After install_stage(): replaces the files, and reloads havend. */
bool install_publish(const struct options *o, const json_t *version, json_t *notes,
                     char why[static WHY_SIZE]);

/* Whether install_publish() has succeeded for this version. */
bool install_is_done(const struct options *o, const json_t *version);
/* Does all three steps, unless install_is_done(). Logs the result, but not the same failure twice. */
bool install_catch_up(const struct options *o, const json_t *version, char why[static WHY_SIZE]);
