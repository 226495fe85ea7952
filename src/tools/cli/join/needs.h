/* The *needs* tell a joining node what the inviting node's services require. They are a JSON object in the bundle:
 *
 *   is_setup       `haven setup` is waiting. The node starts havend, and does not join without its needs.
 *   nodes          for a witness, instead of all that follows: the set of the nodes' addresses
 *   system         the distribution and its release
 *   time_zone      its name, or ""
 *   locales        the set of the lines in JOIN_LOCALES_FILE; a database does not start without its locale
 *   configuration  the text of the configuration that the cluster will have
 *   accounts       see accounts.h
 *   packages       see packages.h
 *   directories    {PATH: entry} of the directories that must exist, each after its parent; see files.h
 *   roots          {PATH: digest} of the files and directories to copy; the digest of an unreadable one is null
 *   replicated     the set of the paths that resources fill
 *   enabled        the set of the units that are enabled on the inviting node
 *   used           the set of the units outside the groups that must run on every node
 *   former         the units of the record in teardown/former.h, if there is one
 *
 * A set is an object whose keys are the members. */
#pragma once

#include "config/config.h"

#include <jansson.h>

#define JOIN_AUTHORITIES_DIRECTORY "/usr/local/share/ca-certificates"
#define JOIN_LOCALES_FILE          "/etc/locale.gen"

/* Returns the needs of the configuration's groups on this machine, or NULL after printing an error. */
json_t *join_collect_needs(const struct config *planned);
json_t *join_collect_witness_needs(const struct config *planned);

/* These functions return the members of the needs for this machine. A text is valid until the next call. */
const char *join_describe_system(void);
const char *join_describe_time_zone(void);
json_t *join_list_locales(void);
json_t *join_list_enabled_units(void);
