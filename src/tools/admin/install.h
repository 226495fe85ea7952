/* Installs a configuration version on this node: replaces the files and reloads havend. The caller must hold
 * version_store_lock(). Messages for the administrator are appended to the array `notes`. */
#pragma once

#include "tools/admin/version_store.h"

/* Checks that havend would accept the configuration version and, unless `force` is set, that no local edit
 * would be overwritten. If `confirm` is set, the version will be reverted unless an operator confirms it, so
 * havend also checks that the change can be undone. Changes nothing. Returns the member "check" of havend's
 * response. */
json_t *install_check_version(const struct daemon_options *o, const json_t *version, bool force, bool confirm,
                              json_t *notes, char why[static ADMIN_ERROR_SIZE]);
/* If the result `check` of install_check_version() says that the arbiter changes, waits until this node is ready
 * for that. All nodes must be ready before any of them activates the version. */
bool install_prepare_arbiter_change(const struct daemon_options *o, const json_t *check,
                                    char why[static ADMIN_ERROR_SIZE]);
/* Writes the new files under temporary names, and backs up any local files whose content would otherwise be
 * lost. This is the only part of an installation that needs disk space. Call install_check_version()
 * first. */
bool install_stage_version(const struct daemon_options *o, const json_t *version, json_t *notes,
                           char why[static ADMIN_ERROR_SIZE]);
/* Replaces this node's configuration files with those of `version`, and reloads havend. Call
 * install_stage_version() first. */
bool install_activate_version(const struct daemon_options *o, const json_t *version, json_t *notes,
                              char why[static ADMIN_ERROR_SIZE]);

/* Returns true if install_activate_version() has succeeded for this version. */
bool install_is_done(const struct daemon_options *o, const json_t *version);
/* Validates the configuration version, writes its files and reloads havend, unless it is already installed.
 * Logs the result, but does not log the same failure twice in a row. */
bool install_version_if_needed(const struct daemon_options *o, const json_t *version,
                               char why[static ADMIN_ERROR_SIZE]);
