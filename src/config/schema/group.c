/* The rows of the settings table for a group section. See schema.h for the columns. */
#include "config/node_attributes.h"
#include "config/resource/mirror.h"
#include "config/same.h"
#include "config/schema/schema.h"

#include "base/text.h"

#include <stddef.h>

#define GROUP_OFFSET(field) offsetof(struct config_group, field)

static const char *const schema_stop_failure_actions[] = {"block", "reset", "fence", nullptr};
const char *const schema_failure_actions[] = {"restart", "move",  "stop",    "block",
                                              "ignore",  "fence", "standby", nullptr};
static const char *const schema_exclusive_modes[] = {"address", "data", nullptr};

static const char *const initial_states[] = {"started", "stopped", "maintenance", nullptr};

const struct config_setting schema_group_settings[] = {
        {"group", "nodes", &value_type_nodes, .is_list = true, .required = true, .offset = GROUP_OFFSET(node),
         .count_offset = GROUP_OFFSET(node_count), .max = NODES_MAX,
         .help = "nodes that can run the group, in order of preference"},
        {"group", "preference", &value_type_preferences, .is_list = true, .offset = GROUP_OFFSET(preference),
         .count_offset = GROUP_OFFSET(preference_count), .min = 0, .max = 10000, .default_value = "",
         .help = "score of each node, from which check penalties are subtracted", .original_default = ""},
        {"group", "require", &value_type_conditions, .is_list = true, .offset = GROUP_OFFSET(require),
         .default_value = "", .original_default = "",
         .help = "conditions that the attributes of the group's nodes must meet"},
        {"group", "prefer", &value_type_conditions, .is_list = true, .offset = GROUP_OFFSET(prefer),
         .default_value = "", .original_default = "",
         .help = "conditions on node attributes, in order of importance, that make a node preferred"},
        {"group", "initial-state", &value_type_optional_choice, .choices = initial_states,
         .offset = GROUP_OFFSET(policy.initial_state), .default_value = "", .original_default = "",
         .help = "state of the group when it is added to the cluster; default: started"},
        {"group", "failback", &value_type_failback, .default_value = "auto",
         .help = "whether the group returns to a preferred node"},
        {"group", "failover-delay", &value_type_optional_span, .offset = GROUP_OFFSET(policy.failover_delay),
         .max = HOUR, .default_value = "0s", .original_default = "",
         .help = "time to wait for an unreachable active node before a failover"},
        {"group", "freeze-timeout", &value_type_optional_span, .offset = GROUP_OFFSET(freeze_timeout),
         .max = HOUR, .default_value = "45s", .original_default = "",
         .help = "how long a disconnected node keeps the group frozen; 0s stops it at once"},
        {"group", "keep-connections", &value_type_optional_span,
         .offset = GROUP_OFFSET(policy.keep_connections), .max = DAY, .default_value = "0s",
         .original_default = "",
         .help = "how long established connections continue on the former node after a switchover"},
        {"group", "reset-connections", &value_type_inverted_bool,
         .offset = GROUP_OFFSET(no_connection_resets), .default_value = "", .original_default = "",
         .help = "whether the new active node resets the TCP connections that a failover broke; default: yes"},
        {"group", "restart", &value_type_restart_limit, .default_value = "3 in 5m",
         .help = "local restarts allowed before a failover"},
        {"group", "forgive", &value_type_span, .offset = GROUP_OFFSET(policy.forgive_after), .min = 0,
         .max = 365 * DAY, .default_value = "0s",
         .help = "time after which a recorded failure is cleared; 0s is never"},
        {"group", "give-up", &value_type_optional_bool, .offset = GROUP_OFFSET(policy.gives_up),
         .default_value = "no", .original_default = "",
         .help = "whether a group that has failed on every node stays stopped"},
        {"group", "exclusive", &value_type_choice, .choices = schema_exclusive_modes,
         .offset = GROUP_OFFSET(exclusive), .default_value = "address",
         .help = "whether only virtual IPs or also data access must be limited to one node"},
        {"group", "accept-split", &value_type_bool, .offset = GROUP_OFFSET(policy.accept_split),
         .default_value = "no", .help = "whether to accept the risk of split brain"},
        {"group", "on-failure", &value_type_optional_choice, .choices = schema_failure_actions,
         .offset = GROUP_OFFSET(policy.on_failure), .default_value = "", .original_default = "",
         .help = "action to take when the running group fails; default: restart"},
        {"group", "on-stop-failure", &value_type_choice, .choices = schema_stop_failure_actions,
         .offset = GROUP_OFFSET(policy.on_stop_failure), .default_value = "block",
         .help = "action to take when the group cannot be stopped"},
        {"group", "load", &value_type_int, .offset = GROUP_OFFSET(policy.load), .min = 0, .max = 65535,
         .default_value = "1", .help = "share of a node's capacity that the group uses"},
        {"group", "priority", &value_type_int, .offset = GROUP_OFFSET(policy.priority), .min = 0, .max = 1000,
         .default_value = "0", .help = "groups with a higher priority are placed first"},
        {"group", "with", &value_type_groups, .is_list = true, .offset = GROUP_OFFSET(with),
         .help = "groups that must run on the same node"},
        {"group", "apart", &value_type_groups, .is_list = true, .offset = GROUP_OFFSET(apart),
         .help = "groups that must run on a different node"},
        {"group", "after", &value_type_groups, .is_list = true, .offset = GROUP_OFFSET(after),
         .help = "groups that must start before this one and stop after it"},
        {"group", "restart-with", &value_type_groups, .is_list = true, .offset = GROUP_OFFSET(restart_with),
         .default_value = "", .original_default = "",
         .help = "groups whose restart or move also restarts this group"},
        {"group", "stop-with", &value_type_groups, .is_list = true, .offset = GROUP_OFFSET(stop_with),
         .default_value = "", .original_default = "",
         .help = "groups whose 'haven stop' also stops this group"},
        {"group", "everywhere", &value_type_bool, .offset = GROUP_OFFSET(everywhere), .default_value = "no",
         .help = "whether the group runs on all of its nodes at once"},
        {"group", "instances", &value_type_optional_int, .offset = GROUP_OFFSET(policy.instances), .min = 1,
         .max = NODES_MAX, .default_value = "", .original_default = "",
         .help = "number of nodes that run the group if everywhere = yes; default: all"},
        {"group", "notify", &value_type_command, .offset = GROUP_OFFSET(notify), .default_value = "",
         .help = "command to run on a node when its role changes", .original_default = ""},
        {"group", "same", &value_type_same_paths, .is_list = true, .offset = GROUP_OFFSET(same),
         .default_value = "", .original_default = "",
         .help = "files and directories that must be equal on the group's nodes"},
        {"group", "reads", &value_type_name, .offset = GROUP_OFFSET(reads), .max = NAME_SIZE,
         .default_value = "", .original_default = "",
         .help = "database group on whose replicas this group runs"},
        {"group", "lag", &value_type_lag, .offset = GROUP_OFFSET(lag), .min = 5 * SECOND, .max = HOUR,
         .default_value = "10s", .original_default = "",
         .help = "maximum replication lag of a replica that this group uses"},
};

const size_t schema_group_setting_count = ARRAY_SIZE(schema_group_settings);
