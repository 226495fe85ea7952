/* The main table of configuration settings, and the functions that look up rows in it, in words_group.c and
 * in words_check.c. */
#include "config/words.h"

#include "base/text.h"
#include "config/attributes.h"
#include "config/local.h"
#include "config/mac.h"
#include "config/nfs.h"
#include "config/ocf.h"
#include "config/replicas.h"
#include "config/words_server.h"

#include <assert.h>
#include <limits.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define ROWS_MAX 64 /* Cache size; there are about forty types of section. */

#define MS     1000LL
#define SECOND 1000000LL
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)

const char *const script_styles[] = {"lsb", "heartbeat", NULL};
const char *const disk_guards[] = {"cluster", "reservation", "lease", NULL};
const char *const nfs_squashes[] = {"root", "all", "none", NULL};
const char *const gate_wishes[] = {"try", "require", "off", NULL};
const char *const alert_events[] = {"down",    "up",       "moved",    "split",  "blocked",
                                    "failing", "flapping", "fenced",   "quorum", "acknowledged",
                                    "unknown", "problem",  "resolved", NULL};
const char *const mail_tls[] = {"try", "require", "off", NULL};
static const char *const webhook_styles[] = {"haven",   "slack",       "mattermost", "teams",
                                             "discord", "google-chat", NULL};
const char *const fence_actions[] = {"reboot", "off", NULL};
const char *const scheduler_flags[] = {"fallback", "port", "flag-3", NULL};
static const char *const backends[] = {"ipvs", "nft", "auto", NULL};
static const char *const forwards[] = {"masq", "direct", "tunnel", NULL};
static const char *const tunnels[] = {"ipip", "gue", "gre", NULL};
static const char *const tunnel_checksums[] = {"none", "full", "remote", NULL};
static const char *const failed_servers[] = {"remove", "quiesce", NULL};
static const char *const transports[] = {"tcp", "udp", "sctp", NULL};
static const char *const ip_versions[] = {"ipv4", "ipv6", NULL};
static const char *const apply_settings[] = {"yes", "no", NULL};
static const char *const node_initial_states[] = {"online", "standby", NULL};
static const char *const replication_tls[] = {"prefer", "require", "verify", NULL};
static const char *const mirror_owners[] = {"number", "name", NULL};
static const char *const mirror_security[] = {"report", "replicate", NULL};
static const char *const profiles[] = {"default", "fast", "wan", "auto", NULL};

#define CONFIG(field)   offsetof(struct config, field)
#define NODE(field)     offsetof(struct config_node, field)
#define ARBITER(field)  offsetof(struct config_arbiter, field)
#define WATCHDOG(field) offsetof(struct config_watchdog, field)
#define FENCE(field)    offsetof(struct config_fence, field)
#define RESOURCE(field) offsetof(struct config_resource, field)
#define ALERT(field)    offsetof(struct config_alert, field)
#define WATCH(field)    offsetof(struct config_watch, field)
#define SERVICE(field)  offsetof(struct config_service, field)
#define DIRECTOR(field) offsetof(struct config_director, field)
#define REAL(field)     offsetof(struct config_real, field)
#define VIRTUAL(field)  offsetof(struct config_virtual, field)
#define WEB(field)      offsetof(struct config_web, field)

/* Settings are printed in this order. A default in angle brackets is computed in build.c. */
static const struct word words[] = {
        {"cluster", "key", &type_path, .offset = CONFIG(key_path), .most = 256, .fallback = "/etc/haven/key",
         .help = "path of the cluster key file"},
        {"cluster", "profile", &type_profile, .choices = profiles,
         .fallback = "<auto for a new cluster without timing settings, otherwise default>",
         .help = "heartbeat timing: fixed presets, or automatic tuning"},
        {"cluster", "heartbeat", &type_span, .offset = CONFIG(heartbeat), .least = 10 * MS,
         .most = 10 * SECOND, .fallback = "100ms", .help = "interval between heartbeats"},
        {"cluster", "dead", &type_span, .offset = CONFIG(dead), .least = 30 * MS, .most = 300 * SECOND,
         .fallback = "500ms", .help = "failure timeout"},
        {"cluster", "dead-least", &type_span, .offset = CONFIG(dead_least), .least = 0, .most = SECOND,
         .fallback = "0s", .at_first = "", .help = "lower limit of the automatically tuned failure timeout"},
        {"cluster", "warn", &type_span, .offset = CONFIG(warn), .least = 1 * MS, .most = 300 * SECOND,
         .fallback = "<60% of dead>", .help = "time without heartbeats on a link before a warning"},
        {"cluster", "start-wait", &type_span, .offset = CONFIG(start_wait), .least = 0, .most = HOUR,
         .fallback = "10s", .help = "how long a starting node waits for the others"},
        {"cluster", "port", &type_port, .offset = CONFIG(port), .fallback = "694", .help = "UDP port"},
        {"cluster", "gate", &type_choice, .choices = gate_wishes, .offset = CONFIG(gate), .fallback = "try",
         .help = "whether an eBPF filter blocks the virtual IPs of a hung node"},
        {"cluster", "gate-exclude", &type_gate_patterns, .list = true, .offset = CONFIG(gate_exclude),
         .most = 64, .fallback = "", .at_first = "",
         .help = "name patterns of interfaces that do not get the eBPF filter"},
        {"cluster", "ungated-wait", &type_span, .offset = CONFIG(ungated_wait), .most = 60 * SECOND,
         .fallback = "0s", .help = "extra failover delay for nodes without the eBPF filter (see gate)"},
        {"cluster", "nonlocal-bind", &type_probe, .offset = CONFIG(no_nonlocal_bind), .fallback = "",
         .at_first = "",
         .help = "whether a starting service may bind to a virtual IP that is added after it; default: yes"},

        {"cluster", "multicast-group", &type_ips, .list = true, .offset = CONFIG(multicast_group),
         .count_offset = CONFIG(multicast_group_count), .most = 2, .fallback = "<239.255.6.94 and ff12::694>",
         .help = "destination addresses of multicast heartbeats"},
        {"cluster", "multicast-ttl", &type_hops, .offset = CONFIG(multicast_ttl), .least = 1, .most = 255,
         .fallback = "1", .help = "TTL of multicast heartbeats"},

        {"cluster", "apply", &type_later_choice, .choices = apply_settings, .offset = CONFIG(apply),
         .fallback = "", .at_first = "",
         .help = "whether root on any node may change the files of all nodes; default: yes"},
        {"cluster", "operators", &type_people, .list = true, .offset = CONFIG(operators),
         .count_offset = CONFIG(operator_count), .fallback = "", .at_first = "",
         .help = "users and @groups besides root that may control the cluster"},
        {"cluster", "viewers", &type_people, .list = true, .offset = CONFIG(viewers),
         .count_offset = CONFIG(viewer_count), .fallback = "", .at_first = "",
         .help = "additional users and @groups that may read the status, or 'everybody'"},
        {"cluster", "lockers", &type_people, .list = true, .offset = CONFIG(lockers),
         .count_offset = CONFIG(locker_count), .fallback = "", .at_first = "",
         .help = "additional users and @groups that may take locks, or 'everybody'"},

        {"web", "address", &type_ips, .list = true, .offset = WEB(address),
         .count_offset = WEB(address_count), .most = WEB_ADDRESSES_MAX, .fallback = "<127.0.0.1>",
         .at_first = "", .help = "addresses on which haven-web listens"},
        {"web", "port", &type_port, .offset = WEB(port), .fallback = "6942", .at_first = "",
         .help = "TCP port"},
        {"web", "hosts", &type_texts, .list = true, .offset = WEB(host), .most = 254, .fallback = "",
         .at_first = "", .help = "accepted host names besides IP addresses, localhost and the node names"},
        {"web", "trusted", &type_networks, .list = true, .offset = WEB(trusted),
         .count_offset = WEB(trusted_count), .most = WEB_TRUSTED_MAX, .fallback = "", .at_first = "",
         .help = "addresses and networks that may read metrics and the status without a login"},
        {"web", "trust-local", &type_bool, .offset = WEB(trust_local), .fallback = "yes", .at_first = "",
         .help = "whether the local machine may read metrics and the status without a login"},
        {"web", "proxies", &type_networks, .list = true, .offset = WEB(proxy),
         .count_offset = WEB(proxy_count), .most = WEB_TRUSTED_MAX, .fallback = "", .at_first = "",
         .help = "addresses and networks of reverse proxies, whose X-Forwarded headers are used"},
        {"web", "certificate", &type_path, .offset = WEB(certificate), .most = 256, .fallback = "",
         .at_first = "", .help = "path of the TLS certificate and its chain"},
        {"web", "key", &type_path, .offset = WEB(key), .most = 256, .fallback = "", .at_first = "",
         .help = "path of the private key, if it is not in the certificate file"},
        {"web", "tls-port", &type_port, .offset = WEB(tls_port), .fallback = "6943", .at_first = "",
         .help = "TCP port for TLS"},
        {"web", "users", &type_path, .offset = WEB(users), .most = 256, .fallback = "", .at_first = "",
         .help = "path of the file of users who may log in and control the cluster"},

        {"node", "address", &type_ips, .list = true, .offset = NODE(address),
         .count_offset = NODE(address_count), .most = LINKS_MAX, .fallback = "",
         .help = "one IP address for each heartbeat link"},
        {"node", "local-address", &type_ips, .list = true, .offset = NODE(local),
         .count_offset = NODE(local_count), .most = LINKS_MAX, .fallback = "", .at_first = "",
         .help = "for a node behind 1:1 NAT, its own address for each entry of 'address'"},
        {"node", "interfaces", &type_interface_names, .list = true, .offset = NODE(interfaces),
         .fallback = "", .at_first = "",
         .help = "NAME=OWN-NAME pairs for interfaces that have another name on this node"},
        {"node", "multicast", &type_ips, .list = true, .offset = NODE(multicast),
         .count_offset = NODE(multicast_count), .most = LINKS_MAX, .fallback = "",
         .help = "local addresses for multicast heartbeats"},
        {"node", "broadcast", &type_broadcasts, .list = true, .most = LINKS_MAX, .fallback = "",
         .help = "local addresses, with prefix length, for broadcast heartbeats"},
        {"node", "serial", &type_serials, .list = true, .most = LINKS_MAX, .fallback = "",
         .help = "serial devices for heartbeats"},

        {"node", "capacity", &type_int, .offset = NODE(capacity), .least = 0, .most = 1000000,
         .fallback = "0", .help = "maximum total load of the node's groups; 0 is unlimited"},
        {"node", "attributes", &type_attributes, .list = true, .offset = NODE(attributes), .fallback = "",
         .at_first = "", .help = "NAME=VALUE pairs by which groups can select the node"},
        {"node", "initial-state", &type_later_choice, .choices = node_initial_states,
         .offset = NODE(initial_state), .fallback = "", .at_first = "",
         .help = "state of the node when it is added to the cluster; default: online"},

        {"arbiter ping", "target", &type_ips, .list = true, .required = true, .offset = ARBITER(target),
         .count_offset = ARBITER(target_count), .most = TARGETS_MAX, .help = "IP addresses to ping"},

        {"arbiter disk", "device", &type_path, .required = true, .offset = ARBITER(device), .most = 256,
         .help = "the shared disk, prepared with 'haven disk init'"},
        {"arbiter disk", "dead", &type_span, .offset = ARBITER(disk_dead), .least = 0, .most = HOUR,
         .fallback = "0s", .help = "duration of a leader's lease on the disk; 0s selects it automatically"},
        {"arbiter disk", "link", &type_bool, .offset = ARBITER(disk_link), .fallback = "yes",
         .help = "whether the disk also carries heartbeats"},

        {"arbiter witness", "address", &type_ips, .list = true, .required = true, .offset = ARBITER(target),
         .count_offset = ARBITER(target_count), .most = TARGETS_MAX, .help = "IP addresses of the witness"},
        {"arbiter witness", "port", &type_port, .offset = ARBITER(port), .fallback = "6941",
         .help = "UDP port of the witness"},

        {"arbiter etcd", "endpoint", &type_endpoints, .list = true, .required = true,
         .offset = ARBITER(endpoint), .help = "URLs of the etcd members"},
        {"arbiter etcd", "key-prefix", &type_path, .offset = ARBITER(key_prefix), .most = 128,
         .fallback = "/haven/", .help = "prefix of the etcd key, to which the cluster name is appended"},
        {"arbiter etcd", "ca", &type_path, .offset = ARBITER(ca), .most = 256, .fallback = "",
         .help = "CA file for verifying the etcd members"},
        {"arbiter etcd", "cert", &type_path, .offset = ARBITER(cert), .most = 256, .fallback = "",
         .help = "path of the client certificate"},
        {"arbiter etcd", "cert-key", &type_path, .offset = ARBITER(cert_key), .most = 256, .fallback = "",
         .help = "path of the client's private key"},

        {"watchdog", "device", &type_path, .offset = WATCHDOG(device), .most = 256,
         .fallback = "/dev/watchdog", .help = "path of the watchdog device"},
        {"watchdog", "timeout", &type_span, .offset = WATCHDOG(timeout), .least = SECOND, .most = HOUR,
         .fallback = "10s", .help = "time without a keepalive before the machine is reset"},
        {"watchdog", "reset", &type_span, .offset = WATCHDOG(reset), .least = 0, .most = HOUR,
         .fallback = "5s", .help = "maximum duration of the reset"},

        {"fence", "agent", &type_agent, .required = true, .offset = FENCE(agent), .most = 256,
         .help = "the fence agent program, such as fence_ipmilan"},
        {"fence", "node", &type_nodes, .list = true, .required = true, .offset = FENCE(node),
         .count_offset = FENCE(node_count), .most = NODES_MAX, .help = "nodes that this device can fence"},
        {"fence", "level", &type_int, .offset = FENCE(level), .least = 1, .most = 9, .fallback = "1",
         .help = "order in which fence devices are tried; equal levels are used together"},
        {"fence", "option", &type_environment, .list = true, .offset = FENCE(option),
         .help = "KEY=VALUE options for the agent"},
        {"fence", "plug", &type_environment, .list = true, .offset = FENCE(plug),
         .help = "NODE=PLUG pairs that map nodes to the device's outlets"},
        {"fence", "password-file", &type_path, .offset = FENCE(password_file), .most = 256, .fallback = "",
         .help = "file whose first line is the agent's password"},
        {"fence", "user", &type_user, .offset = FENCE(user), .most = 32, .fallback = "",
         .help = "user that runs the agent; default: root"},
        {"fence", "timeout", &type_span, .offset = FENCE(timeout), .least = SECOND, .most = HOUR,
         .fallback = "60s", .help = "timeout for one call of the agent"},
        {"fence", "delay", &type_span, .offset = FENCE(delay), .least = 0, .most = HOUR, .fallback = "5s",
         .help = "delay that keeps two nodes from fencing each other at once"},
        {"fence", "action", &type_choice, .choices = fence_actions, .offset = FENCE(action),
         .fallback = "reboot", .help = "whether the fenced node is rebooted or stays off"},
        {"fence", "confirm", &type_bool, .offset = FENCE(confirm), .fallback = "yes",
         .help = "whether to confirm with the device that the node is off"},
        {"fence", "list-nodes", &type_bool, .offset = FENCE(list_nodes), .fallback = "no", .at_first = "",
         .help = "whether to ask the device which of the nodes it controls"},
        {"fence", "unfence", &type_bool, .offset = FENCE(unfence), .fallback = "no", .at_first = "",
         .help = "whether each node enables its own access to the storage when havend starts"},

        {"address", "device", &type_device, .offset = RESOURCE(device), .most = 16, .fallback = "",
         .help = "network interface; default: the one in the same subnet"},
        {"address", "mac", &type_mac, .offset = RESOURCE(mac), .fallback = "", .at_first = "",
         .help = "virtual MAC address that moves with the virtual IP; default: the node's own"},
        {"address", "verify", &type_ips, .list = true, .offset = RESOURCE(verify),
         .count_offset = RESOURCE(verify_count), .most = TARGETS_MAX,
         .help = "hosts used to verify that the address is reachable after it moves"},
        {"address", "probe", &type_probe, .offset = RESOURCE(skip_probe), .fallback = "", .at_first = "",
         .help = "whether to check that no other host uses the address before a failover"},
        {"address", "label", &type_label, .offset = RESOURCE(label), .most = 16, .fallback = "",
         .at_first = "", .help = "IPv4 address label, appended to the interface name"},
        {"address", "broadcast", &type_ip, .offset = RESOURCE(broadcast), .fallback = "", .at_first = "",
         .help = "IPv4 broadcast address; default: the last address of the subnet"},
        {"address", "announce-interval", &type_later_span, .offset = RESOURCE(announce_interval),
         .most = 31 * DAY, .fallback = "0s", .at_first = "",
         .help = "interval between periodic gratuitous ARP packets; 0s disables them"},
        {"address", "announce-repeat", &type_repeat, .offset = RESOURCE(announce_repeat), .least = 1,
         .most = 20, .fallback = "1", .at_first = "",
         .help = "number of copies of each periodic announcement"},
        {"address", "route", &type_routes, .list = true, .offset = RESOURCE(route),
         .count_offset = RESOURCE(route_count), .most = ROUTES_MAX, .fallback = "", .at_first = "",
         .help = "\"NETWORK via GATEWAY\" routes that move with the address"},
        {"address", "table", &type_table, .offset = RESOURCE(table), .least = 1, .most = INT_MAX,
         .fallback = "", .at_first = "",
         .help = "routing table for these routes and for traffic from the address; default: main"},

        {"process", "command", &type_command, .required = true, .offset = RESOURCE(argv),
         .help = "the program and its arguments"},
        {"process", "user", &type_user, .offset = RESOURCE(user), .most = 32, .fallback = "",
         .help = "user that runs the process; default: root"},
        {"process", "directory", &type_path, .offset = RESOURCE(directory), .most = 256, .fallback = "/",
         .help = "working directory"},
        {"process", "environment", &type_environment, .list = true, .offset = RESOURCE(environment),
         .help = "NAME=VALUE environment variables"},
        {"process", "stop-signal", &type_signal, .offset = RESOURCE(stop_signal), .fallback = "TERM",
         .help = "signal that stops the process"},
        {"process", "ready-after", &type_span, .offset = RESOURCE(ready_after), .least = 0, .most = HOUR,
         .fallback = "100ms", .help = "time the process must run before it counts as started"},
        {"process", "resumable", &type_later_bool, .offset = RESOURCE(resumable), .fallback = "no",
         .at_first = "", .help = "whether a failback may resume the frozen process instead of restarting it"},

        {"script", "command", &type_command, .required = true, .offset = RESOURCE(argv),
         .help = "the script, with its leading arguments if style = heartbeat"},
        {"script", "style", &type_choice, .choices = script_styles, .offset = RESOURCE(style),
         .fallback = "lsb", .help = "calling convention of the script"},
        {"script", "status-interval", &type_span, .offset = RESOURCE(status_interval), .least = 0,
         .most = DAY, .fallback = "10s", .help = "interval between status checks; 0s disables them"},
        {"script", "status-timeout", &type_span, .offset = RESOURCE(status_timeout), .least = 10 * MS,
         .most = HOUR, .fallback = "20s", .help = "timeout for one status check"},

#define TIMED(section, word, field, longest, normal, text)                                                   \
        {                                                                                                    \
                section, word, &type_span, .offset = RESOURCE(field), .least = SECOND, .most = (longest),    \
                                           .fallback = (normal), .at_first = "", .help = (text)              \
        }

#define RUNNABLE(section)                                                                                    \
        {section,          "warm",                                                                           \
         &type_bool,       .offset = RESOURCE(warm),                                                         \
         .fallback = "no", .help = "whether the resource may start before it has stopped on the old node"},  \
                {section,          "start-timeout", &type_span,        .offset = RESOURCE(start_timeout),    \
                 .least = 10 * MS, .most = HOUR,    .fallback = "60s", .help = "timeout for starting"},      \
        {                                                                                                    \
                section, "stop-timeout", &type_span, .offset = RESOURCE(stop_timeout), .least = 10 * MS,     \
                                                     .most = HOUR, .fallback = "60s",                        \
                                                     .help = "timeout for stopping"                          \
        }
        RUNNABLE("service"),
        RUNNABLE("process"),
        RUNNABLE("script"),

        {"director", "backend", &type_choice, .choices = backends, .offset = DIRECTOR(backend),
         .fallback = "ipvs", .help = "kernel facility that balances the connections"},
        {"director", "masquerade", &type_bool, .offset = DIRECTOR(masquerade), .fallback = "no",
         .help = "whether to apply source NAT; requires backend = nft"},
        {"director", "sync-interface", &type_device, .offset = DIRECTOR(sync_interface), .most = 16,
         .fallback = "", .help = "interface for connection synchronization; default: none"},
        {"director", "sync-id", &type_int, .offset = DIRECTOR(sync_id), .least = 0, .most = 255,
         .fallback = "0", .help = "ID that distinguishes director pairs on one network"},
        {"director", "sweep", &type_bool, .offset = DIRECTOR(sweep), .fallback = "no",
         .help = "whether to remove virtual services that haven did not create"},

        {"director", "ldirectord", &type_texts, .list = true, .offset = DIRECTOR(ldirectord), .most = 256,
         .help = "ldirectord configuration files whose services are added"},

#define OPTIONAL(section, word, type, field, normal, ...)                                                    \
        {                                                                                                    \
                section, word, &(type), .offset = RESOURCE(field), .fallback = (normal), .at_first = "",     \
                                        __VA_ARGS__                                                          \
        }

#define COPY(section, owner)                                                                                    \
        {section,                                                                                               \
         "data",                                                                                                \
         &type_path,                                                                                            \
         .required = true,                                                                                      \
         .offset = RESOURCE(data),                                                                              \
         .most = 256,                                                                                           \
         .help = "the data directory, which is the same on every node"},                                        \
                OPTIONAL(section, "port", type_int, port, "0", .least = 0, .most = 65535,                       \
                         .help = "TCP port; 0 uses the server's own configuration"),                            \
                OPTIONAL(section, "config", type_path, settings, "", .most = 256,                               \
                         .help = "server configuration file; default: derived from the data directory"),        \
                OPTIONAL(                                                                                       \
                        section, "programs", type_path, programs, "", .most = 256,                              \
                        .help = "directory of the server programs; default: chosen by data directory version"), \
                OPTIONAL(section, "user", type_user, user, owner, .most = 32,                                   \
                         .help = "user that runs the server"),                                                  \
                OPTIONAL(section, "replication-tls", type_later_choice, replication_tls, "",                    \
                         .choices = replication_tls,                                                            \
                         .help = "encryption of replication connections; default: prefer"),                     \
                OPTIONAL(section, "replication-ca", type_path, replication_ca, "", .most = 256,                 \
                         .help = "trusted certificates for replication-tls = verify"),                          \
                OPTIONAL(section, "hang-timeout", type_span, status_timeout, "20s", .least = 0,                 \
                         .most = HOUR,                                                                          \
                         .help = "time without a response from the primary before a failover; 0s: never"),      \
                TIMED(section, "start-timeout", start_timeout, HOUR, "1m", "timeout for becoming writable"),    \
                TIMED(section, "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping")
        COPY("postgresql", "postgres"),
        COPY("mariadb", "mysql"),

#define REPLICAS(section)                                                                                    \
        OPTIONAL(section, "asynchronous", type_asynchronous, replica, "", .list = true,                      \
                 .help = "nodes whose replicas are always asynchronous"),                                    \
                OPTIONAL(section, "delay", type_delays, replica, "", .list = true,                           \
                         .help = "NODE=DURATION pairs: replicas that apply changes later"),                  \
                OPTIONAL(section, "never-promote", type_never_promote, replica, "", .list = true,            \
                         .help = "nodes that are never promoted automatically"),                             \
                OPTIONAL(section, "synchronous-strict", type_later_bool, synchronous_strict, "no",           \
                         .help = "whether commits wait while there is no synchronous replica")
        REPLICAS("postgresql"),
        REPLICAS("mariadb"),

        {"drbd", "disk", &type_path, .required = true, .offset = RESOURCE(disk), .most = 256,
         .help = "the backing partition or volume, which is the same on every node"},
        {"drbd", "device", &type_path, .offset = RESOURCE(data), .most = 256, .fallback = "/dev/drbd0",
         .at_first = "", .help = "DRBD device that file systems and applications use"},
        {"drbd", "port", &type_int, .offset = RESOURCE(port), .least = 1, .most = 65535, .fallback = "7789",
         .at_first = "", .help = "TCP port for replication"},
        {"drbd", "link", &type_int, .offset = RESOURCE(link), .least = 1, .most = LINKS_MAX, .fallback = "1",
         .at_first = "", .help = "which entry of each node's address list is used for replication"},
        {"drbd", "keep", &type_bool, .offset = RESOURCE(keep), .fallback = "yes", .at_first = "",
         .help = "whether to snapshot diverged data before it is overwritten"},
        TIMED("drbd", "start-timeout", start_timeout, HOUR, "1m", "timeout for becoming writable"),
        TIMED("drbd", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),

        {"ocf", "agent", &type_ocf_agent, .required = true, .offset = RESOURCE(agent), .most = 96,
         .help = "PROVIDER:TYPE, such as heartbeat:Filesystem"},
        {"ocf", "monitor-interval", &type_span, .offset = RESOURCE(status_interval), .least = 0, .most = DAY,
         .fallback = "0s", .at_first = "",
         .help = "interval between monitor actions; 0s: as the agent recommends"},
        {"ocf", "monitor-timeout", &type_span, .offset = RESOURCE(status_timeout), .least = 0, .most = HOUR,
         .fallback = "0s", .at_first = "",
         .help = "timeout for one monitor action; 0s: as the agent recommends"},
        {"ocf", "check-level", &type_int, .offset = RESOURCE(check_level), .least = 0, .most = 100,
         .fallback = "0", .at_first = "", .help = "depth of the monitor action, usually 0, 10 or 20"},
        {"ocf", "runs-in", &type_text, .offset = RESOURCE(runs_in), .most = 96, .fallback = "",
         .at_first = "", .help = "earlier resource of the group whose stop also ends this resource"},
        {"ocf", "promotable", &type_bool, .offset = RESOURCE(promotable), .fallback = "no", .at_first = "",
         .help = "whether the resource runs on all nodes and is promoted on the active node"},
        {"ocf", "live-migration", &type_bool, .offset = RESOURCE(live_migration), .fallback = "no",
         .at_first = "",
         .help = "whether a switchover migrates the running resource instead of restarting it"},
        {"ocf", "migration-timeout", &type_span, .offset = RESOURCE(migration_timeout), .least = SECOND,
         .most = DAY, .fallback = "5m", .at_first = "", .help = "timeout for a live migration"},
        {"ocf", "warm", &type_bool, .offset = RESOURCE(warm), .fallback = "no", .at_first = "",
         .help = "whether the resource may start before it has stopped on the old node"},
        {"ocf", "start-timeout", &type_span, .offset = RESOURCE(start_timeout), .least = 0, .most = HOUR,
         .fallback = "0s", .at_first = "", .help = "timeout for starting; 0s: as the agent recommends"},
        {"ocf", "stop-timeout", &type_span, .offset = RESOURCE(stop_timeout), .least = 0, .most = HOUR,
         .fallback = "0s", .at_first = "", .help = "timeout for stopping; 0s: as the agent recommends"},

        {"filesystem", "device", &type_path, .required = true, .offset = RESOURCE(disk), .most = 256,
         .help = "the shared disk, such as /dev/disk/by-id/..."},
        {"filesystem", "type", &type_text, .offset = RESOURCE(fstype), .most = 32, .fallback = "",
         .at_first = "", .help = "file system type, such as ext4 or xfs; default: detected"},
        {"filesystem", "options", &type_text, .offset = RESOURCE(mount_options), .most = 256, .fallback = "",
         .at_first = "", .help = "mount options, such as noatime,discard"},
        {"filesystem", "guard", &type_choice, .choices = disk_guards, .offset = RESOURCE(guard),
         .fallback = "cluster", .at_first = "",
         .help = "mechanism that keeps a failed node from writing to the disk"},
        {"filesystem", "lease", &type_path, .offset = RESOURCE(lease), .most = 256, .fallback = "",
         .at_first = "", .help = "shared partition of at least 1 MiB for guard = lease"},
        {"filesystem", "key", &type_path, .offset = RESOURCE(key), .most = 256, .fallback = "",
         .at_first = "", .help = "key file of an encrypted disk"},
        {"filesystem", "key-command", &type_command, .offset = RESOURCE(argv), .fallback = "", .at_first = "",
         .help = "command that prints the passphrase of an encrypted disk"},
        TIMED("filesystem", "monitor-interval", status_interval, DAY, "10s",
              "interval between health checks"),
        TIMED("filesystem", "monitor-timeout", status_timeout, HOUR, "20s", "timeout for one health check"),
        TIMED("filesystem", "start-timeout", start_timeout, HOUR, "5m",
              "timeout for mounting, excluding fsck"),
        TIMED("filesystem", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for unmounting"),

        {"mirror", "loss", &type_span, .offset = RESOURCE(loss), .most = 30 * DAY, .fallback = "5s",
         .at_first = "", .help = "maximum replication lag of a node that may take over"},
        {"mirror", "port", &type_int, .offset = RESOURCE(port), .least = 1, .most = 65535, .fallback = "6694",
         .at_first = "", .help = "TCP port for replication; mirrors can share it"},
        {"mirror", "rate", &type_bytes, .offset = RESOURCE(rate), .fallback = "0", .at_first = "",
         .help = "limit in bytes per second to each server, such as 2M; 0 is unlimited"},
        {"mirror", "receivers", &type_names, .list = true, .offset = RESOURCE(argv), .most = 16,
         .fallback = "", .at_first = "", .help = "servers outside the cluster that also receive the files"},
        OPTIONAL("mirror", "exclude", type_excludes, mirror.exclude, "", .list = true, .repeatable = true,
                 .help = "patterns of paths that are not replicated, as in a .gitignore file"),
        OPTIONAL("mirror", "scrub", type_later_interval, mirror.scrub, "7d", .least = SECOND,
                 .most = 365 * DAY, .help = "interval between background checksum verifications, or off"),
        OPTIONAL("mirror", "scrub-rate", type_later_bytes, mirror.scrub_rate, "10M",
                 .help = "bytes per second that the background verification reads; 0 is unlimited"),
        OPTIONAL("mirror", "keep-deleted", type_later_interval, mirror.keep_deleted, "1d", .least = SECOND,
                 .most = 365 * DAY, .help = "time for which replicas keep deleted files, or off"),
        OPTIONAL("mirror", "keep-deleted-size", type_later_bytes, mirror.keep_deleted_size, "1G",
                 .help = "space limit for the deleted files on each replica"),
        OPTIONAL("mirror", "on-change", type_mirror_command, mirror.on_change, "",
                 .help = "command that runs on a replica after it has received changes"),
        OPTIONAL("mirror", "on-change-delay", type_later_span, mirror.on_change_delay, "2s", .most = HOUR,
                 .help = "time without further changes before on-change runs"),
        OPTIONAL("mirror", "owners", type_later_choice, mirror.owners, "number", .choices = mirror_owners,
                 .help = "whether the owner and group of a file are replicated by ID or by name"),
        OPTIONAL("mirror", "security-attributes", type_later_choice, mirror.security_attributes, "report",
                 .choices = mirror_security,
                 .help = "whether security.* attributes are only reported or also replicated"),
        TIMED("mirror", "start-timeout", start_timeout, HOUR, "30s", "timeout for becoming writable"),
        TIMED("mirror", "stop-timeout", stop_timeout, HOUR, "30s", "timeout for the replicas to catch up"),

        {"gluster", "mount", &type_path, .offset = RESOURCE(directory), .most = 256, .fallback = "",
         .at_first = "", .help = "mount point on each node; default: /srv/NAME"},
        {"gluster", "brick", &type_path, .offset = RESOURCE(disk), .most = 256, .fallback = "",
         .at_first = "", .help = "local directory for each node's replica; default: /var/lib/gluster/NAME"},
        {"gluster", "arbiter", &type_bool, .offset = RESOURCE(names_only), .fallback = "no", .at_first = "",
         .help = "whether the third node stores only metadata"},
        OPTIONAL("gluster", "options", type_text, mount_options, "", .most = 256,
                 .help = "additional mount options, such as acl"),
        TIMED("gluster", "monitor-interval", status_interval, DAY, "30s", "interval between health checks"),
        TIMED("gluster", "monitor-timeout", status_timeout, HOUR, "2m", "timeout for one health check"),
        TIMED("gluster", "start-timeout", start_timeout, HOUR, "5m", "timeout for becoming usable"),
        TIMED("gluster", "stop-timeout", stop_timeout, HOUR, "1m",
              "timeout for bringing the other replicas up to date and stopping"),

        {"nfs", "export", &type_exports, .list = true, .required = true, .offset = RESOURCE(argv),
         .most = 512, .help = "directories that clients may mount"},
        {"nfs", "clients", &type_clients, .list = true, .offset = RESOURCE(environment), .most = 64,
         .fallback = "", .at_first = "",
         .help = "addresses and networks that may mount the exports; default: all"},
        {"nfs", "nfsv3", &type_bool, .offset = RESOURCE(nfsv3), .fallback = "no", .at_first = "",
         .help = "whether clients may also use NFS version 3"},
        {"nfs", "read-only", &type_bool, .offset = RESOURCE(read_only), .fallback = "no", .at_first = "",
         .help = "whether the exports are read-only"},
        {"nfs", "squash", &type_choice, .choices = nfs_squashes, .offset = RESOURCE(squash),
         .fallback = "root", .at_first = "", .help = "client users that are mapped to the user nobody"},
        {"nfs", "address", &type_ip, .offset = RESOURCE(ip), .fallback = "", .at_first = "",
         .help = "address to listen on; default: all"},
        {"nfs", "port", &type_port, .offset = RESOURCE(port), .fallback = "2049", .at_first = "",
         .help = "TCP port to listen on"},
        {"nfs", "state", &type_path, .offset = RESOURCE(data), .most = 256, .fallback = "", .at_first = "",
         .help = "directory for client recovery state; default: .nfs-NAME on the first file system"},
        {"nfs", "lease", &type_span, .offset = RESOURCE(client_lease), .least = 5 * SECOND, .most = HOUR,
         .fallback = "30s", .at_first = "", .help = "time for which an unresponsive client keeps its locks"},
        TIMED("nfs", "monitor-interval", status_interval, DAY, "10s", "interval between health checks"),
        TIMED("nfs", "monitor-timeout", status_timeout, HOUR, "20s", "timeout for one health check"),
        TIMED("nfs", "start-timeout", start_timeout, HOUR, "1m", "timeout for starting"),
        TIMED("nfs", "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping"),

        {"realserver", "device", &type_device, .offset = RESOURCE(device), .most = 16, .fallback = "",
         .help = "interface on which ARP replies for the address are suppressed; default: all"},

        SERVER_WORDS("pool"),
        SERVER_WORDS("real"),
        HOOK_WORDS("pool", REAL(hooks), "real server"),
        HOOK_WORDS("real", REAL(hooks), "real server"),

        {"virtual", "protocol", &type_choice, .choices = transports, .offset = VIRTUAL(transport),
         .fallback = "tcp", .help = "transport protocol of an address and port"},
        {"virtual", "family", &type_choice, .choices = ip_versions, .offset = VIRTUAL(version),
         .fallback = "ipv4", .help = "IP version of a firewall mark"},
        {"virtual", "pool", &type_texts, .list = true, .required = true, .offset = VIRTUAL(pool),
         .most = NAME_SIZE, .help = "the pools of real servers that receive the connections"},
        {"virtual", "scheduler", &type_name, .offset = VIRTUAL(scheduler), .most = SCHEDULER_SIZE,
         .fallback = "<wlc; wrr with backend = nft>", .help = "scheduling algorithm"},
        {"virtual", "scheduler-flags", &type_events, .list = true, .offset = VIRTUAL(flags),
         .choices = scheduler_flags, .help = "flags for the sh and mh schedulers"},
        {"virtual", "one-packet", &type_bool, .offset = VIRTUAL(one_packet), .fallback = "no",
         .help = "whether each UDP packet is scheduled separately"},
        {"virtual", "persistence", &type_span, .offset = VIRTUAL(persistence), .least = 0, .most = 31 * DAY,
         .fallback = "0s", .help = "time for which a client stays with its server; 0s disables it"},
        {"virtual", "persistence-mask", &type_int, .offset = VIRTUAL(mask_bits), .least = 0, .most = 128,
         .fallback = "0", .help = "prefix length that groups clients for persistence; 0: no grouping"},
        {"virtual", "persistence-engine", &type_text, .offset = VIRTUAL(retriever), .most = SCHEDULER_SIZE,
         .fallback = "", .help = "how clients are identified, such as sip; default: by address"},
        {"virtual", "fallback", &type_endpoint, .offset = VIRTUAL(fallback),
         .help = "server to use when too few real servers are healthy"},
        {"virtual", "fallback-forward", &type_choice, .choices = forwards,
         .offset = VIRTUAL(fallback.forward), .fallback = "masq",
         .help = "forwarding method for the fallback server"},
        {"virtual", "failed", &type_choice, .choices = failed_servers, .offset = VIRTUAL(failed),
         .fallback = "remove", .help = "whether a failed server is removed or quiesced"},
        {"virtual", "slow-start", &type_span, .offset = VIRTUAL(slow_start), .least = 0, .most = HOUR,
         .fallback = "0s", .help = "time over which a recovered server regains its weight"},
        {"virtual", "quorum", &type_int, .offset = VIRTUAL(quorum), .least = 1, .most = SERVERS_MAX,
         .fallback = "1", .help = "healthy servers required for the service to come up"},
        {"virtual", "quorum-down", &type_int, .offset = VIRTUAL(quorum_down), .least = 0, .most = SERVERS_MAX,
         .fallback = "0", .help = "the service goes down below this many healthy servers; 0: same as quorum"},
        HOOK_WORDS("virtual", VIRTUAL(hooks), "virtual service"),

        {"watch", "hosts", &type_hosts, .list = true, .required = true, .offset = WATCH(host),
         .most = HOSTS_MAX, .help = "IP addresses or names of the hosts to monitor"},
        {"watch", "on", &type_where, .fallback = "leader", .help = "node that runs the checks"},
        {"watch", "depends", &type_watched, .list = true, .offset = WATCH(depends),
         .help = "services whose failure suppresses the alerts of this watch"},

        {"watch service", "period", &type_periods, .list = true, .offset = SERVICE(period),
         .count_offset = SERVICE(period_count), .help = "time periods in which failures are reported"},
        {"watch service", "depends", &type_watched, .list = true, .offset = SERVICE(depends),
         .help = "services whose failure suppresses the alerts of this service"},
        {"watch service", "flapping", &type_rate, .offset = SERVICE(flap_max),
         .count_offset = SERVICE(flap_window), .most = 16, .fallback = "6 in 10m",
         .help = "rate of state changes that counts as flapping"},

        {"alert", "name", &type_name, .offset = ALERT(name), .most = NAME_SIZE, .fallback = "<its type>",
         .help = "unique name of the alert"},
        {"alert", "on", &type_events, .list = true, .offset = ALERT(on), .choices = alert_events,
         .fallback = "<all except problem and resolved>", .help = "events to report",
         .at_first = "{down, up, moved, split, blocked, failing, flapping, fenced, quorum, acknowledged}"},
        {"alert", "for", &type_texts, .list = true, .offset = ALERT(about), .most = 128,
         .help = "watches, services, groups and nodes to report on"},
        {"alert", "period", &type_periods, .list = true, .offset = ALERT(period),
         .count_offset = ALERT(period_count), .help = "time periods in which failures are reported"},
        {"alert", "after", &type_after, .fallback = "1",
         .help = "number of failures, or time, before an alert is sent"},
        {"alert", "every", &type_span, .offset = ALERT(every), .least = 0, .most = 365 * DAY,
         .fallback = "0s", .help = "interval between reminders of a lasting failure; 0s disables them"},
        {"alert", "unacknowledged", &type_span, .offset = ALERT(unacknowledged), .least = 0,
         .most = 365 * DAY, .fallback = "0s",
         .help = "report only failures that stay unacknowledged for this long"},
        {"alert", "most", &type_rate, .offset = ALERT(most), .count_offset = ALERT(most_window), .most = 1000,
         .fallback = "60 in 1h", .help = "rate limit, above which messages are combined"},
        {"alert", "timeout", &type_span, .offset = ALERT(timeout), .least = 100 * MS, .most = HOUR,
         .fallback = "30s", .help = "timeout for one delivery"},

        {"alert exec", "command", &type_command, .required = true, .offset = ALERT(argv),
         .help = "the program and its arguments"},

        {"alert mon", "command", &type_command, .required = true, .offset = ALERT(argv),
         .help = "the mon alert script and its arguments"},

        {"alert mail", "to", &type_mails, .list = true, .required = true, .offset = ALERT(to), .most = 128,
         .help = "email addresses of the recipients"},
        {"alert mail", "from", &type_mail, .offset = ALERT(from), .most = 128, .fallback = "",
         .help = "email address of the sender"},
        {"alert mail", "server", &type_mail_server, .offset = ALERT(server), .most = 256,
         .fallback = "smtp://localhost", .help = "URL of the SMTP server"},
        {"alert mail", "tls", &type_choice, .choices = mail_tls, .offset = ALERT(tls), .fallback = "try",
         .help = "whether STARTTLS is used"},
        {"alert mail", "user", &type_text, .offset = ALERT(user), .most = 64, .fallback = "",
         .help = "user name for SMTP authentication"},
        {"alert mail", "password-file", &type_path, .offset = ALERT(secret_file), .most = 256, .fallback = "",
         .help = "file whose first line is the password"},
        {"alert mail", "ca", &type_path, .offset = ALERT(ca), .most = 256, .fallback = "",
         .help = "CA file for verifying the server"},
        {"alert mail", "gather", &type_span, .offset = ALERT(gather), .least = 0, .most = HOUR,
         .fallback = "5s", .help = "alerts within this time are combined into one email"},

        {"alert webhook", "url", &type_url, .required = true, .offset = ALERT(url), .most = 512,
         .help = "URL to which the JSON is posted"},
        {"alert webhook", "style", &type_choice, .choices = webhook_styles, .offset = ALERT(style),
         .fallback = "haven", .help = "format of the JSON payload", .at_first = ""},
        {"alert webhook", "header", &type_headers, .list = true, .offset = ALERT(header), .most = 64,
         .help = "additional HTTP headers"},
        {"alert webhook", "proxy", &type_url, .offset = ALERT(proxy), .most = 256, .fallback = "",
         .help = "URL of the HTTP proxy", .at_first = ""},
        {"alert webhook", "token-file", &type_path, .offset = ALERT(secret_file), .most = 256, .fallback = "",
         .help = "file whose first line is the bearer token"},
        {"alert webhook", "ca", &type_path, .offset = ALERT(ca), .most = 256, .fallback = "",
         .help = "CA file for verifying the server"},
        {"alert webhook", "gather", &type_span, .offset = ALERT(gather), .least = 0, .most = HOUR,
         .fallback = "1s", .help = "alerts within this time are combined into one request"},
};

const struct word *word_at(size_t i)
{
        if (i < COUNT(words))
                return &words[i];
        i -= COUNT(words);
        if (i < group_words_count)
                return &group_words[i];
        i -= group_words_count;
        if (i < provider_words_count)
                return &provider_words[i];
        i -= provider_words_count;
        if (i < bgp_words_count)
                return &bgp_words[i];
        i -= bgp_words_count;
        return i < check_words_count ? &check_words[i] : NULL;
}

/* A cache entry: the table rows that apply to one type of section. A large file has thousands of sections,
 * but few types. `section` and `kind` may be truncated copies. That cannot cause a false match, because all
 * names in the table are shorter than these fields. */
struct rows {
        bool known;
        char section[NAME_SIZE], kind[NAME_SIZE];
        const struct word *row[WORDS_MAX + 1];
};

static bool are_of(const struct rows *r, const char *section, const char *kind)
{
        return r->known && strncmp(r->section, section, NAME_SIZE - 1) == 0 &&
               strncmp(r->kind, kind, NAME_SIZE - 1) == 0;
}

static void find_rows(struct rows *r, const char *section, const char *kind)
{
        const struct word *w;
        size_t n = 0;

        *r = (struct rows){.known = true};
        snprintf(r->section, sizeof(r->section), "%s", section);
        snprintf(r->kind, sizeof(r->kind), "%s", kind);
        for (size_t i = 0; (w = word_at(i)); i++)
                if (word_is_of(w, section, kind[0] ? kind : NULL)) {
                        assert(n < WORDS_MAX);
                        r->row[n++] = w;
                }
}

static const struct rows *rows_of(const char *section, const char *kind)
{
        /* The cache is per thread, because one thread may read a file while another compares
         * configurations. */
        static _Thread_local struct rows known[ROWS_MAX];
        static _Thread_local size_t last, next; /* The last hit, and the next entry to evict. */

        if (are_of(&known[last], section, kind))
                return &known[last];
        for (last = 0; last < ROWS_MAX && known[last].known; last++)
                if (are_of(&known[last], section, kind))
                        return &known[last];
        if (last == ROWS_MAX)
                last = next++ % ROWS_MAX;
        find_rows(&known[last], section, kind);
        return &known[last];
}

const struct word *word_next(const char *section, const char *kind, size_t *i)
{
        const struct rows *r = rows_of(section, kind ? kind : "");

        return r->row[*i] ? r->row[(*i)++] : NULL;
}

/* Returns true if the row belongs to `section` or one of its types, as opposed to a nested section. */
static bool is_among(const char *row, const char *section)
{
        size_t n = strlen(section);

        if (strncmp(row, section, n) != 0)
                return false;
        return row[n] == '\0' || (row[n] == ' ' && strcmp(row, section_inside(section, row + n + 1)) != 0);
}

size_t words_of(const char *section, const char *found[static WORDS_MAX])
{
        const struct word *w;
        size_t count = 0;

        for (size_t i = 0; (w = word_at(i)); i++) {
                bool known = false;
                for (size_t k = 0; k < count; k++)
                        known |= strcmp(found[k], w->name) == 0;
                if (!is_among(w->section, section) || known)
                        continue;
                assert(count < WORDS_MAX);
                found[count++] = w->name;
        }
        return count;
}
