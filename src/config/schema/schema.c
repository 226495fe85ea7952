/* The main table of configuration settings, and the functions that look up rows in it, in group.c, in
 * check.c and in the descriptors of the resource types. */
#include "config/schema/schema.h"
#include "config/value/template.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/node_attributes.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"

#include <assert.h>
#include <stddef.h>
#include <string.h>

/* The rows that several sections of a director share. */
#define REAL_SERVER_SETTINGS(section)                                                                        \
        {section,                                                                                            \
         "forward",                                                                                          \
         &value_type_choice,                                                                                 \
         .choices = forward_methods,                                                                         \
         .offset = REAL_SERVER_OFFSET(forward),                                                              \
         .default_value = "masq",                                                                            \
         .help = "packet forwarding method"},                                                                \
                {section,                                                                                    \
                 "tunnel",                                                                                   \
                 &value_type_choice,                                                                         \
                 .choices = tunnel_types,                                                                    \
                 .offset = REAL_SERVER_OFFSET(tunnel),                                                       \
                 .default_value = "ipip",                                                                    \
                 .help = "encapsulation for forward = tunnel"},                                              \
                {section,  "tunnel-port", &value_type_int,      .offset = REAL_SERVER_OFFSET(tunnel_port),   \
                 .min = 0, .max = 65535,  .default_value = "0", .help = "UDP port of a gue tunnel"},         \
                {section,                                                                                    \
                 "tunnel-checksum",                                                                          \
                 &value_type_choice,                                                                         \
                 .choices = tunnel_checksums,                                                                \
                 .offset = REAL_SERVER_OFFSET(checksum),                                                     \
                 .default_value = "none",                                                                    \
                 .help = "checksum mode of gue and gre tunnels"},                                            \
                {section,  "weight",     &value_type_int,      .offset = REAL_SERVER_OFFSET(weight),         \
                 .min = 0, .max = 65535, .default_value = "1", .help = "share of the new connections"},      \
                {section,                                                                                    \
                 "connections",                                                                              \
                 &value_type_int,                                                                            \
                 .offset = REAL_SERVER_OFFSET(upper_threshold),                                              \
                 .min = 0,                                                                                   \
                 .max = 1000000000,                                                                          \
                 .default_value = "0",                                                                       \
                 .help = "upper connection threshold; 0 is unlimited"},                                      \
                {section,                                                                                    \
                 "connections-again",                                                                        \
                 &value_type_int,                                                                            \
                 .offset = REAL_SERVER_OFFSET(lower_threshold),                                              \
                 .min = 0,                                                                                   \
                 .max = 1000000000,                                                                          \
                 .default_value = "0",                                                                       \
                 .help = "lower connection threshold; 0 is three quarters of the upper one"}
#define HOOK_SETTING(section, word, at, text)                                                                \
        {section,                                                                                            \
         word,                                                                                               \
         &value_type_command,                                                                                \
         .offset = (at),                                                                                     \
         .default_value = "",                                                                                \
         .original_default = "",                                                                             \
         .help = (text)}
#define HOOK_SETTINGS(section, at, subject)                                                                  \
        HOOK_SETTING(section, "on-up", (at) + offsetof(struct config_hooks, on_up),                          \
                     "command to run when the " subject " recovers"),                                        \
                HOOK_SETTING(section, "on-down", (at) + offsetof(struct config_hooks, on_down),              \
                             "command to run when the " subject " goes down")

#define SECTION_CACHE_SIZE 64 /* Cache size; there are about forty types of section. */

static const char *const schema_lease_gate_policies[] = {"try", "require", "off", nullptr};
const char *const schema_alert_events[] = {"down",    "up",       "moved",    "split",     "blocked",
                                           "failing", "flapping", "fenced",   "quorum",    "acknowledged",
                                           "unknown", "problem",  "resolved", "incidents", nullptr};
static const char *const schema_mail_tls_modes[] = {"try", "require", "off", nullptr};
static const char *const webhook_styles[] = {"haven",   "slack",       "mattermost", "teams",
                                             "discord", "google-chat", nullptr};
static const char *const schema_fence_actions[] = {"reboot", "off", nullptr};
static const char *const schema_scheduler_flags[] = {"fallback", "port", "flag-3", nullptr};
static const char *const forward_methods[] = {"masq", "direct", "tunnel", nullptr};
static const char *const tunnel_types[] = {"ipip", "gue", "gre", nullptr};
static const char *const tunnel_checksums[] = {"none", "full", "remote", nullptr};
static const char *const failed_server_actions[] = {"remove", "quiesce", nullptr};
static const char *const transports[] = {"tcp", "udp", "sctp", nullptr};
static const char *const ip_versions[] = {"ipv4", "ipv6", nullptr};
static const char *const yes_by_default[] = {"yes", "no", nullptr};
static const char *const node_initial_states[] = {"online", "standby", nullptr};
static const char *const profiles[] = {"default", "fast", "wan", "auto", nullptr};

#define CONFIG_OFFSET(field)      offsetof(struct config, field)
#define NODE_OFFSET(field)        offsetof(struct config_node, field)
#define ARBITER_OFFSET(field)     offsetof(struct config_arbiter, field)
#define WATCHDOG_OFFSET(field)    offsetof(struct config_watchdog, field)
#define FENCE_OFFSET(field)       offsetof(struct config_fence, field)
#define ALERT_OFFSET(field)       offsetof(struct config_alert, field)
#define WATCH_OFFSET(field)       offsetof(struct config_watch, field)
#define SERVICE_OFFSET(field)     offsetof(struct config_service, field)
#define REAL_SERVER_OFFSET(field) offsetof(struct config_real_server, field)
#define VIRTUAL_OFFSET(field)     offsetof(struct config_virtual_service, field)
#define WEB_OFFSET(field)         offsetof(struct config_web, field)

/* Settings are printed in this order. A default in angle brackets is computed in build/build.c. */
static const struct config_setting main_settings[] = {
        {"cluster", "key", &value_type_path, .offset = CONFIG_OFFSET(key_path), .max = 256,
         .default_value = "/etc/haven/key", .help = "path of the cluster key file"},
        {"cluster", "profile", &value_type_profile, .choices = profiles,
         .default_value = "<auto for a new cluster without timing settings, otherwise default>",
         .help = "heartbeat timing: fixed presets, or automatic tuning"},
        {"cluster", "heartbeat", &value_type_span, .offset = CONFIG_OFFSET(heartbeat), .min = 10 * MS,
         .max = 10 * SECOND, .default_value = "100ms", .help = "interval between heartbeats"},
        {"cluster", "dead", &value_type_span, .offset = CONFIG_OFFSET(dead), .min = 30 * MS,
         .max = 300 * SECOND, .default_value = "500ms", .help = "failure timeout"},
        {"cluster", "dead-least", &value_type_span, .offset = CONFIG_OFFSET(dead_least), .min = 0,
         .max = SECOND, .default_value = "0s", .original_default = "",
         .help = "lower limit of the automatically tuned failure timeout"},
        {"cluster", "warn", &value_type_span, .offset = CONFIG_OFFSET(warn), .min = 1 * MS,
         .max = 300 * SECOND, .default_value = "<60% of dead>",
         .help = "time without heartbeats on a link before a warning"},
        {"cluster", "start-wait", &value_type_span, .offset = CONFIG_OFFSET(start_wait), .min = 0,
         .max = HOUR, .default_value = "10s", .help = "how long a starting node waits for the others"},
        {"cluster", "port", &value_type_port, .offset = CONFIG_OFFSET(port), .default_value = "694",
         .help = "UDP port"},
        {"cluster", "gate", &value_type_choice, .choices = schema_lease_gate_policies,
         .offset = CONFIG_OFFSET(gate), .default_value = "try",
         .help = "whether an eBPF filter blocks the virtual IPs of a hung node"},
        {"cluster", "gate-exclude", &value_type_gate_patterns, .is_list = true,
         .offset = CONFIG_OFFSET(gate_exclude), .max = 64, .default_value = "", .original_default = "",
         .help = "name patterns of interfaces that do not get the eBPF filter"},
        {"cluster", "ungated-wait", &value_type_span, .offset = CONFIG_OFFSET(ungated_wait),
         .max = 60 * SECOND, .default_value = "0s",
         .help = "extra failover delay for nodes without the eBPF filter (see gate)"},
        {"cluster", "nonlocal-bind", &value_type_inverted_bool, .offset = CONFIG_OFFSET(no_nonlocal_bind),
         .default_value = "", .original_default = "",
         .help = "whether a starting service may bind to a virtual IP that is added after it; default: yes"},
        {"cluster", "accept", &value_type_string_list, .is_list = true, .offset = CONFIG_OFFSET(accept),
         .max = 256, .default_value = "", .original_default = "",
         .help = "warnings that are intended, and are not reported"},

        {"cluster", "multicast-group", &value_type_ips, .is_list = true,
         .offset = CONFIG_OFFSET(multicast_group), .count_offset = CONFIG_OFFSET(multicast_group_count),
         .max = 2, .default_value = "<239.255.6.94 and ff12::694>",
         .help = "destination addresses of multicast heartbeats"},
        {"cluster", "multicast-ttl", &value_type_multicast_ttl, .offset = CONFIG_OFFSET(multicast_ttl),
         .min = 1, .max = 255, .default_value = "1", .help = "TTL of multicast heartbeats"},

        {"cluster", "apply", &value_type_optional_choice, .choices = yes_by_default,
         .offset = CONFIG_OFFSET(apply), .default_value = "", .original_default = "",
         .help = "whether root on any node may change the files of all nodes; default: yes"},
        {"cluster", "encryption", &value_type_optional_choice, .choices = yes_by_default,
         .offset = CONFIG_OFFSET(encryption), .default_value = "", .original_default = "",
         .help = "whether the replication of volumes, DRBD and databases is encrypted; default: yes"},
        {"cluster", "operators", &value_type_access_list, .is_list = true, .offset = CONFIG_OFFSET(operators),
         .count_offset = CONFIG_OFFSET(operator_count), .default_value = "", .original_default = "",
         .help = "users and @groups besides root that may control the cluster"},
        {"cluster", "viewers", &value_type_access_list, .is_list = true, .offset = CONFIG_OFFSET(viewers),
         .count_offset = CONFIG_OFFSET(viewer_count), .default_value = "", .original_default = "",
         .help = "additional users and @groups that may read the status, or 'everybody'"},
        {"cluster", "lockers", &value_type_access_list, .is_list = true, .offset = CONFIG_OFFSET(lockers),
         .count_offset = CONFIG_OFFSET(locker_count), .default_value = "", .original_default = "",
         .help = "additional users and @groups that may take locks, or 'everybody'"},

        {"web", "address", &value_type_ips, .is_list = true, .offset = WEB_OFFSET(address),
         .count_offset = WEB_OFFSET(address_count), .max = WEB_ADDRESSES_MAX, .default_value = "<127.0.0.1>",
         .original_default = "", .help = "addresses on which haven-web listens"},
        {"web", "port", &value_type_port, .offset = WEB_OFFSET(port), .default_value = "6942",
         .original_default = "", .help = "TCP port"},
        {"web", "hosts", &value_type_string_list, .is_list = true, .offset = WEB_OFFSET(host), .max = 254,
         .default_value = "", .original_default = "",
         .help = "accepted host names besides IP addresses, localhost and the node names"},
        {"web", "trusted", &value_type_networks, .is_list = true, .offset = WEB_OFFSET(trusted),
         .count_offset = WEB_OFFSET(trusted_count), .max = WEB_TRUSTED_MAX, .default_value = "",
         .original_default = "",
         .help = "addresses and networks that may read metrics and the status without a login"},
        {"web", "trust-local", &value_type_bool, .offset = WEB_OFFSET(trust_local), .default_value = "yes",
         .original_default = "",
         .help = "whether the local machine may read metrics and the status without a login"},
        {"web", "proxies", &value_type_networks, .is_list = true, .offset = WEB_OFFSET(proxy),
         .count_offset = WEB_OFFSET(proxy_count), .max = WEB_TRUSTED_MAX, .default_value = "",
         .original_default = "",
         .help = "addresses and networks of reverse proxies, whose X-Forwarded headers are used"},
        {"web", "certificate", &value_type_path, .offset = WEB_OFFSET(certificate), .max = 256,
         .default_value = "", .original_default = "", .help = "path of the TLS certificate and its chain"},
        {"web", "key", &value_type_path, .offset = WEB_OFFSET(key), .max = 256, .default_value = "",
         .original_default = "", .help = "path of the private key, if it is not in the certificate file"},
        {"web", "tls-port", &value_type_port, .offset = WEB_OFFSET(tls_port), .default_value = "6943",
         .original_default = "", .help = "TCP port for TLS"},
        {"web", "users", &value_type_path, .offset = WEB_OFFSET(users), .max = 256, .default_value = "",
         .original_default = "", .help = "path of the file of users who may log in and control the cluster"},

        {"node", "address", &value_type_ips, .is_list = true, .offset = NODE_OFFSET(address),
         .count_offset = NODE_OFFSET(address_count), .max = LINKS_MAX, .default_value = "",
         .help = "one IP address for each heartbeat link"},
        {"node", "local-address", &value_type_ips, .is_list = true, .offset = NODE_OFFSET(local),
         .count_offset = NODE_OFFSET(local_count), .max = LINKS_MAX, .default_value = "",
         .original_default = "",
         .help = "for a node behind 1:1 NAT, its own address for each entry of 'address'"},
        {"node", "interfaces", &value_type_interface_names, .is_list = true,
         .offset = NODE_OFFSET(interfaces), .default_value = "", .original_default = "",
         .help = "NAME=OWN-NAME pairs for interfaces that have another name on this node"},
        {"node", "multicast", &value_type_ips, .is_list = true, .offset = NODE_OFFSET(multicast),
         .count_offset = NODE_OFFSET(multicast_count), .max = LINKS_MAX, .default_value = "",
         .help = "local addresses for multicast heartbeats"},
        {"node", "broadcast", &value_type_broadcasts, .is_list = true, .max = LINKS_MAX, .default_value = "",
         .help = "local addresses, with prefix length, for broadcast heartbeats"},
        {"node", "serial", &value_type_serial_lines, .is_list = true, .max = LINKS_MAX, .default_value = "",
         .help = "serial devices for heartbeats"},

        {"node", "capacity", &value_type_int, .offset = NODE_OFFSET(capacity), .min = 0, .max = 1000000,
         .default_value = "0", .help = "maximum total load of the node's groups; 0 is unlimited"},
        {"node", "attributes", &value_type_attributes, .is_list = true, .offset = NODE_OFFSET(attributes),
         .default_value = "", .original_default = "",
         .help = "NAME=VALUE pairs by which groups can select the node"},
        {"node", "initial-state", &value_type_optional_choice, .choices = node_initial_states,
         .offset = NODE_OFFSET(initial_state), .default_value = "", .original_default = "",
         .help = "state of the node when it is added to the cluster; default: online"},

        {"arbiter ping", "target", &value_type_ips, .is_list = true, .required = true,
         .offset = ARBITER_OFFSET(target), .count_offset = ARBITER_OFFSET(target_count),
         .max = TARGET_ADDRESSES_MAX, .help = "IP addresses to ping"},

        {"arbiter disk", "device", &value_type_path, .required = true, .offset = ARBITER_OFFSET(device),
         .max = 256, .help = "the shared disk, prepared with 'haven disk init'"},
        {"arbiter disk", "dead", &value_type_span, .offset = ARBITER_OFFSET(disk_lease_time), .min = 0,
         .max = HOUR, .default_value = "0s",
         .help = "duration of a leader's lease on the disk; 0s selects it automatically"},
        {"arbiter disk", "link", &value_type_bool, .offset = ARBITER_OFFSET(disk_link),
         .default_value = "yes", .help = "whether the disk also carries heartbeats"},

        {"arbiter witness", "address", &value_type_ips, .is_list = true, .required = true,
         .offset = ARBITER_OFFSET(target), .count_offset = ARBITER_OFFSET(target_count),
         .max = TARGET_ADDRESSES_MAX, .help = "IP addresses of the witness"},
        {"arbiter witness", "port", &value_type_port, .offset = ARBITER_OFFSET(port), .default_value = "6941",
         .help = "UDP port of the witness"},

        {"arbiter etcd", "endpoint", &value_type_endpoints, .is_list = true, .required = true,
         .offset = ARBITER_OFFSET(endpoint), .help = "URLs of the etcd members"},
        {"arbiter etcd", "key-prefix", &value_type_path, .offset = ARBITER_OFFSET(key_prefix), .max = 128,
         .default_value = "/haven/", .help = "prefix of the etcd key, to which the cluster name is appended"},
        {"arbiter etcd", "ca", &value_type_path, .offset = ARBITER_OFFSET(ca), .max = 256,
         .default_value = "", .help = "CA file for verifying the etcd members"},
        {"arbiter etcd", "cert", &value_type_path, .offset = ARBITER_OFFSET(cert), .max = 256,
         .default_value = "", .help = "path of the client certificate"},
        {"arbiter etcd", "cert-key", &value_type_path, .offset = ARBITER_OFFSET(cert_key), .max = 256,
         .default_value = "", .help = "path of the client's private key"},

        {"watchdog", "device", &value_type_path, .offset = WATCHDOG_OFFSET(device), .max = 256,
         .default_value = "/dev/watchdog", .help = "path of the watchdog device"},
        {"watchdog", "timeout", &value_type_span, .offset = WATCHDOG_OFFSET(timeout), .min = SECOND,
         .max = HOUR, .default_value = "10s", .help = "time without a keepalive before the machine is reset"},
        {"watchdog", "reset", &value_type_span, .offset = WATCHDOG_OFFSET(reset), .min = 0, .max = HOUR,
         .default_value = "5s", .help = "maximum duration of the reset"},

        {"fence", "agent", &value_type_fence_agent, .required = true, .offset = FENCE_OFFSET(agent),
         .max = 256, .help = "the fence agent program, such as fence_ipmilan"},
        {"fence", "node", &value_type_nodes, .is_list = true, .required = true, .offset = FENCE_OFFSET(node),
         .count_offset = FENCE_OFFSET(node_count), .max = NODES_MAX,
         .help = "nodes that this device can fence"},
        {"fence", "level", &value_type_int, .offset = FENCE_OFFSET(level), .min = 1, .max = 9,
         .default_value = "1",
         .help = "order in which fence devices are tried; equal levels are used together"},
        {"fence", "option", &value_type_environment, .is_list = true, .offset = FENCE_OFFSET(option),
         .help = "KEY=VALUE options for the agent"},
        {"fence", "plug", &value_type_environment, .is_list = true, .offset = FENCE_OFFSET(plug),
         .help = "NODE=PLUG pairs that map nodes to the device's outlets"},
        {"fence", "password-file", &value_type_path, .offset = FENCE_OFFSET(password_file), .max = 256,
         .default_value = "", .help = "file whose first line is the agent's password"},
        {"fence", "user", &value_type_user, .offset = FENCE_OFFSET(user), .max = 32, .default_value = "",
         .help = "user that runs the agent; default: root"},
        {"fence", "timeout", &value_type_span, .offset = FENCE_OFFSET(timeout), .min = SECOND, .max = HOUR,
         .default_value = "60s", .help = "timeout for one call of the agent"},
        {"fence", "delay", &value_type_span, .offset = FENCE_OFFSET(delay), .min = 0, .max = HOUR,
         .default_value = "5s", .help = "delay that keeps two nodes from fencing each other at once"},
        {"fence", "action", &value_type_choice, .choices = schema_fence_actions,
         .offset = FENCE_OFFSET(action), .default_value = "reboot",
         .help = "whether the fenced node is rebooted or stays off"},
        {"fence", "confirm", &value_type_bool, .offset = FENCE_OFFSET(confirm), .default_value = "yes",
         .help = "whether to confirm with the device that the node is off"},
        {"fence", "list-nodes", &value_type_bool, .offset = FENCE_OFFSET(list_nodes), .default_value = "no",
         .original_default = "", .help = "whether to ask the device which of the nodes it controls"},
        {"fence", "unfence", &value_type_bool, .offset = FENCE_OFFSET(unfence), .default_value = "no",
         .original_default = "",
         .help = "whether each node enables its own access to the storage when havend starts"},
};

/* The settings that schema_setting_at() lists after those of the resource types. The order matters when a
 * setting is written in the wrong section, because the error suggests the first section that has the
 * setting. */
static const struct config_setting later_words[] = {
        REAL_SERVER_SETTINGS("pool"),
        REAL_SERVER_SETTINGS("real"),
        HOOK_SETTINGS("pool", REAL_SERVER_OFFSET(hooks), "real server"),
        HOOK_SETTINGS("real", REAL_SERVER_OFFSET(hooks), "real server"),

        {"virtual", "protocol", &value_type_choice, .choices = transports,
         .offset = VIRTUAL_OFFSET(transport), .default_value = "tcp",
         .help = "transport protocol of an address and port"},
        {"virtual", "family", &value_type_choice, .choices = ip_versions, .offset = VIRTUAL_OFFSET(version),
         .default_value = "ipv4", .help = "IP version of a firewall mark"},
        {"virtual", "pool", &value_type_string_list, .is_list = true, .required = true,
         .offset = VIRTUAL_OFFSET(pool), .max = NAME_SIZE,
         .help = "the pools of real servers that receive the connections"},
        {"virtual", "scheduler", &value_type_name, .offset = VIRTUAL_OFFSET(scheduler), .max = SCHEDULER_SIZE,
         .default_value = "<wlc; wrr with backend = nft>", .help = "scheduling algorithm"},
        {"virtual", "scheduler-flags", &value_type_events, .is_list = true, .offset = VIRTUAL_OFFSET(flags),
         .choices = schema_scheduler_flags, .help = "flags for the sh and mh schedulers"},
        {"virtual", "one-packet", &value_type_bool, .offset = VIRTUAL_OFFSET(one_packet),
         .default_value = "no", .help = "whether each UDP packet is scheduled separately"},
        {"virtual", "persistence", &value_type_span, .offset = VIRTUAL_OFFSET(persistence), .min = 0,
         .max = 31 * DAY, .default_value = "0s",
         .help = "time for which a client stays with its server; 0s disables it"},
        {"virtual", "persistence-mask", &value_type_int, .offset = VIRTUAL_OFFSET(mask_bits), .min = 0,
         .max = 128, .default_value = "0",
         .help = "prefix length that groups clients for persistence; 0: no grouping"},
        {"virtual", "persistence-engine", &value_type_text, .offset = VIRTUAL_OFFSET(retriever),
         .max = SCHEDULER_SIZE, .default_value = "",
         .help = "how clients are identified, such as sip; default: by address"},
        {"virtual", "fallback", &value_type_endpoint, .offset = VIRTUAL_OFFSET(fallback),
         .help = "server to use when too few real servers are healthy"},
        {"virtual", "fallback-forward", &value_type_choice, .choices = forward_methods,
         .offset = VIRTUAL_OFFSET(fallback.forward), .default_value = "masq",
         .help = "forwarding method for the fallback server"},
        {"virtual", "failed", &value_type_choice, .choices = failed_server_actions,
         .offset = VIRTUAL_OFFSET(failed), .default_value = "remove",
         .help = "whether a failed server is removed or quiesced"},
        {"virtual", "slow-start", &value_type_span, .offset = VIRTUAL_OFFSET(slow_start), .min = 0,
         .max = HOUR, .default_value = "0s", .help = "time over which a recovered server regains its weight"},
        {"virtual", "quorum", &value_type_int, .offset = VIRTUAL_OFFSET(quorum), .min = 1,
         .max = POOL_SERVERS_MAX, .default_value = "1",
         .help = "healthy servers required for the service to come up"},
        {"virtual", "quorum-down", &value_type_int, .offset = VIRTUAL_OFFSET(quorum_down), .min = 0,
         .max = POOL_SERVERS_MAX, .default_value = "0",
         .help = "the service goes down below this many healthy servers; 0: same as quorum"},
        HOOK_SETTINGS("virtual", VIRTUAL_OFFSET(hooks), "virtual service"),

        {"watch", "hosts", &value_type_hosts, .is_list = true, .required = true, .offset = WATCH_OFFSET(host),
         .max = HOSTS_MAX, .help = "IP addresses or names of the hosts to monitor"},
        {"watch", "on", &value_type_watch_placement, .default_value = "leader",
         .help = "node that runs the checks"},
        {"watch", "depends", &value_type_service_refs, .is_list = true, .offset = WATCH_OFFSET(depends),
         .help = "services whose failure suppresses the alerts of this watch"},

        {"watch service", "period", &value_type_periods, .is_list = true, .offset = SERVICE_OFFSET(period),
         .count_offset = SERVICE_OFFSET(period_count), .help = "time periods in which failures are reported"},
        {"watch service", "depends", &value_type_service_refs, .is_list = true,
         .offset = SERVICE_OFFSET(depends),
         .help = "services whose failure suppresses the alerts of this service"},
        {"watch service", "flapping", &value_type_rate, .offset = SERVICE_OFFSET(flap_max),
         .count_offset = SERVICE_OFFSET(flap_window), .max = 16, .default_value = "6 in 10m",
         .help = "rate of state changes that counts as flapping"},

        {"alert", "name", &value_type_name, .offset = ALERT_OFFSET(name), .max = NAME_SIZE,
         .default_value = "<its type>", .help = "unique name of the alert"},
        {"alert", "on", &value_type_events, .is_list = true, .offset = ALERT_OFFSET(on),
         .choices = schema_alert_events,
         .default_value = "<all, but only the problems that no other event covers>",
         .help = "events to report",
         .original_default =
                 "{down, up, moved, split, blocked, failing, flapping, fenced, quorum, acknowledged}"},
        {"alert", "for", &value_type_string_list, .is_list = true, .offset = ALERT_OFFSET(subjects),
         .max = 128, .help = "watches, services, groups and nodes to report on"},
        {"alert", "period", &value_type_periods, .is_list = true, .offset = ALERT_OFFSET(period),
         .count_offset = ALERT_OFFSET(period_count), .help = "time periods in which failures are reported"},
        {"alert", "after", &value_type_alert_threshold, .default_value = "1",
         .help = "number of failures, or time, before an alert is sent"},
        {"alert", "every", &value_type_span, .offset = ALERT_OFFSET(every), .min = 0, .max = 365 * DAY,
         .default_value = "0s", .help = "interval between reminders of a lasting failure; 0s disables them"},
        {"alert", "unacknowledged", &value_type_span, .offset = ALERT_OFFSET(unacknowledged), .min = 0,
         .max = 365 * DAY, .default_value = "0s",
         .help = "report only failures that stay unacknowledged for this long"},
        {"alert", "most", &value_type_rate, .offset = ALERT_OFFSET(most),
         .count_offset = ALERT_OFFSET(most_window), .max = 1000, .default_value = "60 in 1h",
         .help = "rate limit, above which messages are combined"},
        {"alert", "timeout", &value_type_span, .offset = ALERT_OFFSET(timeout), .min = 100 * MS, .max = HOUR,
         .default_value = "30s", .help = "timeout for one delivery"},

        {"alert exec", "command", &value_type_command, .required = true, .offset = ALERT_OFFSET(argv),
         .help = "the program and its arguments"},

        {"alert mon", "command", &value_type_command, .required = true, .offset = ALERT_OFFSET(argv),
         .help = "the mon alert script and its arguments"},

        {"alert mail", "to", &value_type_mail_recipients, .is_list = true, .required = true,
         .offset = ALERT_OFFSET(to), .max = 128, .help = "email addresses of the recipients"},
        {"alert mail", "from", &value_type_mail_sender, .offset = ALERT_OFFSET(from), .max = 128,
         .default_value = "", .help = "email address of the sender"},
        {"alert mail", "server", &value_type_mail_server, .offset = ALERT_OFFSET(server), .max = 256,
         .default_value = "smtp://localhost", .help = "URL of the SMTP server"},
        {"alert mail", "tls", &value_type_choice, .choices = schema_mail_tls_modes,
         .offset = ALERT_OFFSET(tls), .default_value = "try", .help = "whether STARTTLS is used"},
        {"alert mail", "user", &value_type_text, .offset = ALERT_OFFSET(user), .max = 64, .default_value = "",
         .help = "user name for SMTP authentication"},
        {"alert mail", "password-file", &value_type_path, .offset = ALERT_OFFSET(secret_file), .max = 256,
         .default_value = "", .help = "file whose first line is the password"},
        {"alert mail", "ca", &value_type_path, .offset = ALERT_OFFSET(ca), .max = 256, .default_value = "",
         .help = "CA file for verifying the server"},
        {"alert mail", "gather", &value_type_span, .offset = ALERT_OFFSET(gather), .min = 0, .max = HOUR,
         .default_value = "5s", .help = "alerts within this time are combined into one email"},

        {"alert webhook", "url", &value_type_url, .required = true, .offset = ALERT_OFFSET(url), .max = 512,
         .help = "URL to which the JSON is posted"},
        {"alert webhook", "style", &value_type_choice, .choices = webhook_styles,
         .offset = ALERT_OFFSET(style), .default_value = "haven", .help = "format of the JSON payload",
         .original_default = ""},
        {"alert webhook", "body", &value_type_template, .is_list = true, .offset = ALERT_OFFSET(body),
         .max = 1024, .help = "template for the body of the request, one value per line"},
        {"alert webhook", "header", &value_type_headers, .is_list = true, .offset = ALERT_OFFSET(header),
         .max = 64, .help = "additional HTTP headers"},
        {"alert webhook", "proxy", &value_type_url, .offset = ALERT_OFFSET(proxy), .max = 256,
         .default_value = "", .help = "URL of the HTTP proxy", .original_default = ""},
        {"alert webhook", "token-file", &value_type_path, .offset = ALERT_OFFSET(secret_file), .max = 256,
         .default_value = "", .help = "file whose first line is the bearer token"},
        {"alert webhook", "ca", &value_type_path, .offset = ALERT_OFFSET(ca), .max = 256, .default_value = "",
         .help = "CA file for verifying the server"},
        {"alert webhook", "gather", &value_type_span, .offset = ALERT_OFFSET(gather), .min = 0, .max = HOUR,
         .default_value = "1s", .help = "alerts within this time are combined into one request"},
};

const struct config_setting *schema_setting_at(size_t i)
{
        if (i < ARRAY_SIZE(main_settings))
                return &main_settings[i];
        i -= ARRAY_SIZE(main_settings);
        for (size_t k = 0; k < resource_type_count; k++) {
                if (i < resource_types[k]->setting_count)
                        return &resource_types[k]->settings[i];
                i -= resource_types[k]->setting_count;
        }
        if (i < ARRAY_SIZE(later_words))
                return &later_words[i];
        i -= ARRAY_SIZE(later_words);
        if (i < schema_group_setting_count)
                return &schema_group_settings[i];
        i -= schema_group_setting_count;
        return schema_check_setting_at(i);
}

/* A cache entry: the table rows that apply to one type of section. A large file has thousands of sections,
 * but few types. `section` and `type` may be truncated copies. That cannot cause a false match, because all
 * names in the table are shorter than these fields. */
struct section_cache_entry {
        bool valid;
        bool has_types; /* Otherwise `type` is only a title, such as the name of a pool. */
        char section[NAME_SIZE], type[NAME_SIZE];
        const struct config_setting *row[SECTION_SETTINGS_MAX + 1];
};

static bool cache_entry_matches(const struct section_cache_entry *entry, const char *section,
                                const char *kind)
{
        return entry->valid && strncmp(entry->section, section, NAME_SIZE - 1) == 0 &&
               (!entry->has_types || strncmp(entry->type, kind, NAME_SIZE - 1) == 0);
}

static void fill_cache_entry(struct section_cache_entry *entry, const char *section, const char *kind)
{
        const struct config_setting *setting;
        size_t n = 0, length = strlen(section);

        *entry = (struct section_cache_entry){.valid = true};
        snprintf(entry->section, sizeof(entry->section), "%s", section);
        snprintf(entry->type, sizeof(entry->type), "%s", kind);
        for (size_t i = 0; (setting = schema_setting_at(i)); i++) {
                entry->has_types |=
                        strncmp(setting->section, section, length) == 0 && setting->section[length] == ' ';
                if (schema_setting_applies_to(setting, section, kind[0] ? kind : nullptr)) {
                        assert(n < SECTION_SETTINGS_MAX);
                        entry->row[n++] = setting;
                }
        }
}

static const struct section_cache_entry *get_cached_settings(const char *section, const char *kind)
{
        /* The cache is per thread, because one thread may read a file while another compares
         * configurations. */
        static thread_local struct section_cache_entry known[SECTION_CACHE_SIZE];
        static thread_local size_t last, next; /* The last hit, and the next entry to evict. */

        if (cache_entry_matches(&known[last], section, kind))
                return &known[last];
        for (last = 0; last < SECTION_CACHE_SIZE && known[last].valid; last++)
                if (cache_entry_matches(&known[last], section, kind))
                        return &known[last];
        if (last == SECTION_CACHE_SIZE)
                last = next++ % SECTION_CACHE_SIZE;
        fill_cache_entry(&known[last], section, kind);
        return &known[last];
}

const struct config_setting *schema_next_setting(const char *section, const char *kind, size_t *i)
{
        const struct section_cache_entry *entry = get_cached_settings(section, kind ? kind : "");

        return entry->row[*i] ? entry->row[(*i)++] : nullptr;
}

/* Returns true if the row belongs to `section` or one of its types, as opposed to a nested section. */
static bool belongs_to_section(const char *row, const char *section)
{
        size_t n = strlen(section);

        if (strncmp(row, section, n) != 0)
                return false;
        return row[n] == '\0' ||
               (row[n] == ' ' && strcmp(row, schema_subsection_name(section, row + n + 1)) != 0);
}

size_t schema_list_settings(const char *section, const char *found[static SECTION_SETTINGS_MAX])
{
        const struct config_setting *setting;
        size_t count = 0;

        for (size_t i = 0; (setting = schema_setting_at(i)); i++) {
                bool known = false;
                for (size_t k = 0; k < count; k++)
                        known |= strcmp(found[k], setting->name) == 0;
                if (!belongs_to_section(setting->section, section) || known)
                        continue;
                assert(count < SECTION_SETTINGS_MAX);
                found[count++] = setting->name;
        }
        return count;
}

/* The table of the sections that a configuration file can have, and of how they nest. The functions are
 * declared in schema.h. */

static const struct {
        const char *section;
        const char *inside;
} section_nesting[] = {
        {"root", "cluster"},  {"root", "node"},        {"root", "arbiter"},
        {"root", "group"},    {"root", "alert"},       {"root", "watchdog"},
        {"root", "watch"},    {"watch", "service"},    {"watch service", "check"},
        {"root", "fence"},    {"group", "check"},      {"node", "check"},
        {"director", "pool"}, {"director", "virtual"}, {"pool", "real"},
        {"pool", "check"},    {"root", "web"},
};

size_t schema_list_subsections(const char *section, const char *found[static SECTION_SETTINGS_MAX])
{
        size_t count = 0;

        if (strcmp(section, "group") == 0)
                for (size_t k = 0; k < resource_type_count; k++)
                        found[count++] = resource_types[k]->name;
        for (size_t i = 0; i < ARRAY_SIZE(section_nesting); i++)
                if (strcmp(section_nesting[i].section, section) == 0)
                        found[count++] = section_nesting[i].inside;
        return count;
}

const char *schema_subsection_name(const char *parent, const char *word)
{
        return strcmp(parent, "watch") == 0 && strcmp(word, "service") == 0 ? "watch service" : word;
}

bool schema_section_has_title(const char *section)
{
        return !TEXT_IS_ONE_OF(section, "watchdog", "web");
}
