/* Configuration versions, and their storage in STATE_DIR/config by haven-admin. A version is the result of
 * one `haven apply`:
 *
 *     {"format": 1, "term": N, "number": N, "id": HEX, "state": STATE,
 *      "time": SECONDS, "user": NAME, "node": NAME,
 *      "next": SNAPSHOT, "previous": SNAPSHOT, "found": BOOL, "ancestors": [DIGEST, ...]}
 *
 * "next" is the new configuration, and "previous" is the one that it replaces. "found" is true if "previous"
 * was installed without `haven apply`. Such a configuration has no version of its own, so the history lists
 * it as version "number" - 1. "ancestors" holds the digests of the configurations that the cluster had
 * earlier.
 *
 * Versions are totally ordered by term, number, id and state. Every node keeps the greatest version that it
 * has seen, so all nodes that can communicate end up with the same version. The term is the election term of
 * the cluster leader. It decides which change wins if two nodes each accepted a change while the other was
 * offline. */
#pragma once

#include "tools/admin/admin.h"

#define VERSION_FORMAT 1
#define VERSIONS_KEPT  20

/* The state of a configuration version. If two nodes have the same version in different states, the state
 * with the higher value wins. A confirmation therefore overrides a rollback that happens at the same time. */
enum version_state { VERSION_APPLIED, VERSION_UNCONFIRMED, VERSION_REVERTED, VERSION_CONFIRMED };

enum version_state version_get_state(const json_t *version);
void version_set_state(json_t *version, enum version_state state);
/* Compares two configuration versions, with a result like that of strcmp(). NULL is less than any version.
 * Either argument may be a version_summary(). */
int admin_compare_versions(const json_t *a, const json_t *b);
/* Returns a borrowed reference to the configuration files that the nodes must install for this version:
 * "previous" if the version is reverted, otherwise "next". Returns NULL if `version` is NULL. */
json_t *version_snapshot_to_install(const json_t *version);
/* Returns a copy of a configuration version without its file contents and its list of earlier digests.
 * Returns NULL if `version` is NULL. */
json_t *version_summary(const json_t *version);
/* Returns true if the version is well-formed and has a format that this release understands. */
bool version_is_valid(const json_t *version);

/* Takes the lock that protects the stored configuration versions and the node's configuration files, waiting
 * up to 30 seconds. Returns a descriptor that releases the lock when it is closed, or -1. */
int version_store_lock(const struct daemon_options *o, char why[static ADMIN_ERROR_SIZE]);
/* Reads a JSON file from STATE_DIR/config, where configuration versions are stored. Returns NULL if the file
 * is missing or damaged. */
json_t *version_store_read(const struct daemon_options *o, const char *name);
bool version_store_write(const struct daemon_options *o, const char *name, const json_t *value,
                         char why[static ADMIN_ERROR_SIZE]);

/* Returns the newest configuration version that this node has recorded, or NULL. */
json_t *version_store_current(const struct daemon_options *o);
/* Writes a configuration version to disk without making it current, so that version_store_commit() needs no
 * disk space. */
bool version_store_stage(const struct daemon_options *o, const json_t *version,
                         char why[static ADMIN_ERROR_SIZE]);
void version_store_discard_staged(const struct daemon_options *o);
/* Durably makes the configuration version that version_store_stage() wrote the current one. An unconfirmed
 * version is reverted unless an operator confirms it within `remaining`. */
bool version_store_commit(const struct daemon_options *o, const json_t *version, span remaining,
                          char why[static ADMIN_ERROR_SIZE]);
/* Returns the time that is left to run `haven confirm` before the configuration version is reverted. Returns
 * zero if the deadline has passed, or if havend was stopped in the meantime. */
span version_confirm_time_left(const struct daemon_options *o, const json_t *version);

/* Returns the summaries of the stored versions, in ascending order. */
json_t *version_store_history(const struct daemon_options *o);
/* Returns the configuration files of the stored version with this number, as a snapshot, or NULL. */
json_t *version_store_find_snapshot(const struct daemon_options *o, json_int_t number);
