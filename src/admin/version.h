/* version.h - configuration versions, and their storage in STATE_DIR/config. A version is the result of one `haven apply`:
 *
 *     {"format": 1, "term": N, "number": N, "id": HEX, "state": STATE, "time": SECONDS, "user": NAME, "node": NAME,
 *      "next": SNAPSHOT, "previous": SNAPSHOT, "found": BOOL, "ancestors": [DIGEST, ...]}
 *
 * "next" is the new configuration, and "previous" is the one that it replaces. If "found" is true, "previous" did not come from
 * `haven apply`, and has the number before this one. "ancestors" identifies the configurations that the cluster had earlier.
 *
 * Versions are totally ordered by term, number, id and state. Every node keeps the greatest one that it has seen, so all nodes
 * that can communicate end up with the same. The term is that of the cluster's leader. It orders the changes of two nodes that
 * were never online at the same time. */
#pragma once

#include "admin/admin.h"

#define VERSION_FORMAT 1
#define VERSIONS_KEPT  20

/* In ascending order: a confirmation overrides a rollback that it raced with. */
enum version_state { VERSION_APPLIED, VERSION_UNCONFIRMED, VERSION_REVERTED, VERSION_CONFIRMED };

enum version_state version_state(const json_t *version);
void version_set_state(json_t *version, enum version_state state);
/* As strcmp(). NULL is less than any version. Only the members of version_summary() are used. */
int version_order(const json_t *a, const json_t *b);
/* The borrowed snapshot that the nodes must have. NULL if `version` is NULL. */
json_t *version_target(const json_t *version);
/* The version without its snapshots and ancestors. NULL if `version` is NULL. */
json_t *version_summary(const json_t *version);
/* Whether this release understands the version. */
bool version_is_valid(const json_t *version);

/* Takes the lock that protects the storage and the node's configuration files. Returns a descriptor to close, or -1. */
int store_lock(const struct options *o, char why[static WHY_SIZE]);
/* The path of a file in the storage. */
const char *store_path(const struct options *o, const char *name, char path[static 2 * PATH_SIZE]);
/* NULL if the file is missing or damaged. */
json_t *store_read(const struct options *o, const char *name);
bool store_write(const struct options *o, const char *name, const json_t *value, char why[static WHY_SIZE]);

/* The greatest version that this node has recorded, or NULL. */
json_t *store_current(const struct options *o);
/* Writes a version without recording it, so that store_commit() needs no disk space. */
bool store_stage(const struct options *o, const json_t *version, char why[static WHY_SIZE]);
void store_discard(const struct options *o);
/* Makes the staged version the current one, durably. If it is unconfirmed, it expires after `remaining`. */
bool store_commit(const struct options *o, const json_t *version, span remaining, char why[static WHY_SIZE]);
/* The time that is left to confirm the version. Zero if it has expired, or if havend was stopped in the meantime. */
span store_remaining(const struct options *o, const json_t *version);

/* The summaries of the kept versions, in ascending order. */
json_t *store_history(const struct options *o);
/* The snapshot with that number, or NULL. */
json_t *store_snapshot(const struct options *o, json_int_t number);
