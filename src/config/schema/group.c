/* The rows of the settings table for a group section. See schema.h for the columns. */
#include "config/node_attributes.h"
#include "config/resource/mirror.h"
#include "config/schema/schema.h"

#include "base/text.h"

#include <stddef.h>

#define SECOND 1000000LL
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)

#define GROUP(field) offsetof(struct config_group, field)

const char *const stop_failures[] = {"block", "reset", "fence", NULL};
const char *const failure_actions[] = {"restart", "move",  "stop",    "block",
                                       "ignore",  "fence", "standby", NULL};
const char *const exclusive_kinds[] = {"address", "data", NULL};

static const char *const initial_states[] = {"started", "stopped", "maintenance", NULL};

const struct word group_words[] = {
        {"group", "nodes", &type_nodes, .list = true, .required = true, .offset = GROUP(node),
         .count_offset = GROUP(node_count), .most = NODES_MAX,
         .help = "nodes that can run the group, in order of preference"},
        {"group", "preference", &type_preferences, .list = true, .offset = GROUP(preference),
         .count_offset = GROUP(preference_count), .least = 0, .most = 10000, .fallback = "",
         .help = "score of each node, from which check penalties are subtracted", .at_first = ""},
        {"group", "require", &type_conditions, .list = true, .offset = GROUP(require), .fallback = "",
         .at_first = "", .help = "conditions that the attributes of the group's nodes must meet"},
        {"group", "prefer", &type_conditions, .list = true, .offset = GROUP(prefer), .fallback = "",
         .at_first = "",
         .help = "conditions on node attributes, in order of importance, that make a node preferred"},
        {"group", "initial-state", &type_later_choice, .choices = initial_states,
         .offset = GROUP(initial_state), .fallback = "", .at_first = "",
         .help = "state of the group when it is added to the cluster; default: started"},
        {"group", "failback", &type_failback, .fallback = "auto",
         .help = "whether the group returns to a preferred node"},
        {"group", "failover-delay", &type_later_span, .offset = GROUP(failover_delay), .most = HOUR,
         .fallback = "0s", .at_first = "",
         .help = "time to wait for an unreachable active node before a failover"},
        {"group", "freeze-timeout", &type_later_span, .offset = GROUP(freeze_timeout), .most = HOUR,
         .fallback = "45s", .at_first = "",
         .help = "how long a disconnected node keeps the group frozen; 0s stops it at once"},
        {"group", "restart", &type_restart, .fallback = "3 in 5m",
         .help = "local restarts allowed before a failover"},
        {"group", "forgive", &type_span, .offset = GROUP(forgive_after), .least = 0, .most = 365 * DAY,
         .fallback = "0s", .help = "time after which a recorded failure is cleared; 0s is never"},
        {"group", "exclusive", &type_choice, .choices = exclusive_kinds, .offset = GROUP(exclusive),
         .fallback = "address",
         .help = "whether only virtual IPs or also data access must be limited to one node"},
        {"group", "accept-split", &type_bool, .offset = GROUP(accept_split), .fallback = "no",
         .help = "whether to accept the risk of split brain"},
        {"group", "on-failure", &type_later_choice, .choices = failure_actions, .offset = GROUP(on_failure),
         .fallback = "", .at_first = "",
         .help = "action to take when the running group fails; default: restart"},
        {"group", "on-stop-failure", &type_choice, .choices = stop_failures, .offset = GROUP(on_stop_failure),
         .fallback = "block", .help = "action to take when the group cannot be stopped"},
        {"group", "load", &type_int, .offset = GROUP(load), .least = 0, .most = 65535, .fallback = "1",
         .help = "share of a node's capacity that the group uses"},
        {"group", "priority", &type_int, .offset = GROUP(priority), .least = 0, .most = 1000, .fallback = "0",
         .help = "groups with a higher priority are placed first"},
        {"group", "with", &type_groups, .list = true, .offset = GROUP(with),
         .help = "groups that must run on the same node"},
        {"group", "apart", &type_groups, .list = true, .offset = GROUP(apart),
         .help = "groups that must run on a different node"},
        {"group", "after", &type_groups, .list = true, .offset = GROUP(after),
         .help = "groups that must start before this one and stop after it"},
        {"group", "restart-with", &type_groups, .list = true, .offset = GROUP(restart_with), .fallback = "",
         .at_first = "", .help = "groups whose restart or move also restarts this group"},
        {"group", "everywhere", &type_bool, .offset = GROUP(everywhere), .fallback = "no",
         .help = "whether the group runs on all of its nodes at once"},
        {"group", "instances", &type_later_int, .offset = GROUP(instances), .least = 1, .most = NODES_MAX,
         .fallback = "", .at_first = "",
         .help = "number of nodes that run the group if everywhere = yes; default: all"},
        {"group", "notify", &type_command, .offset = GROUP(notify), .fallback = "",
         .help = "command to run on a node when its role changes", .at_first = ""},
        {"group", "reads", &type_name, .offset = GROUP(reads), .most = NAME_SIZE, .fallback = "",
         .at_first = "", .help = "database group on whose replicas this group runs"},
        {"group", "lag", &type_lag, .offset = GROUP(lag), .least = 5 * SECOND, .most = HOUR,
         .fallback = "10s", .at_first = "",
         .help = "maximum replication lag of a replica that this group uses"},
};

const size_t group_words_count = COUNT(group_words);
