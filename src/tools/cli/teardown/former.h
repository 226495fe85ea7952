/* The record of what a server ran before haven, from which `haven teardown` restores it. The record is the JSON object
 * in FORMER_PATH:
 *
 *   units            {UNIT: {enabled, running, is_trigger}} in start order; a trigger is a socket, timer or path unit
 *                    that would start a resource
 *   is_handing_over  no other node can have run a group yet, so this server has the current data
 *   *_before_join    what an unfinished `haven join` has found (join/prepare.c)
 *   has_saved_configuration  `haven teardown` has copied haven.conf
 *   teardown         what remains to be done by `haven teardown` (teardown.h)
 *
 * A node that has joined has the units of the first server. All functions print their errors, and may be repeated. */
#pragma once

#include "config/config.h"
#include "state/paths.h"

#include <jansson.h>

#define FORMER_PATH PATH_STATE_DEFAULT "/former"

/* Records the state of the units that the configuration takes over. Keeps the entries of an earlier call. */
bool former_record(const struct config *planned);
/* Disables the recorded units, and stops the triggers. The services keep running. */
bool former_disable_units(void);
bool former_stop_units(void);
/* Must be called before another node may run a group. */
bool former_complete_handover(void);

/* Returns the record, which is empty if there is none, or NULL if it is unreadable. */
json_t *former_load(void);
bool former_save(const json_t *record);

/* Returns the member `units` for a server that serves the configuration without haven. With `as_found`, the entries
 * have this machine's present state instead. */
json_t *former_list_units(const struct config *c, bool as_found);
/* Returns the set of the units in which a member such as `enabled` is true. */
json_t *former_select_units(const json_t *units, const char *member);
/* Starts and enables the units as their entries say. Continues after a failure. */
bool former_restore_units(const json_t *units);
/* Returns the unit of the database's package, or "" if the server has none. The result is valid until the next call. */
const char *former_database_unit(const struct config_resource *r);
