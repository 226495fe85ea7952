/* The main table of configuration settings, and the functions that look up rows in it, in group.c, in
 * check.c and in the descriptors of the resource types. */
#include "config/schema/schema.h"

#include "base/text.h"
#include "config/node_attributes.h"
#include "config/node_overrides.h"
#include "config/resource_section.h"
#include "config/schema/real_server.h"

#include <assert.h>
#include <limits.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define ROWS_MAX 64 /* Cache size; there are about forty types of section. */

const char *const gate_wishes[] = {"try", "require", "off", NULL};
const char *const alert_events[] = {"down",    "up",       "moved",    "split",  "blocked",
                                    "failing", "flapping", "fenced",   "quorum", "acknowledged",
                                    "unknown", "problem",  "resolved", NULL};
const char *const mail_tls[] = {"try", "require", "off", NULL};
static const char *const webhook_styles[] = {"haven",   "slack",       "mattermost", "teams",
                                             "discord", "google-chat", NULL};
const char *const fence_actions[] = {"reboot", "off", NULL};
const char *const scheduler_flags[] = {"fallback", "port", "flag-3", NULL};
static const char *const forwards[] = {"masq", "direct", "tunnel", NULL};
static const char *const tunnels[] = {"ipip", "gue", "gre", NULL};
static const char *const tunnel_checksums[] = {"none", "full", "remote", NULL};
static const char *const failed_servers[] = {"remove", "quiesce", NULL};
static const char *const transports[] = {"tcp", "udp", "sctp", NULL};
static const char *const ip_versions[] = {"ipv4", "ipv6", NULL};
static const char *const apply_settings[] = {"yes", "no", NULL};
static const char *const node_initial_states[] = {"online", "standby", NULL};
static const char *const profiles[] = {"default", "fast", "wan", "auto", NULL};

#define CONFIG(field)   offsetof(struct config, field)
#define NODE(field)     offsetof(struct config_node, field)
#define ARBITER(field)  offsetof(struct config_arbiter, field)
#define WATCHDOG(field) offsetof(struct config_watchdog, field)
#define FENCE(field)    offsetof(struct config_fence, field)
#define ALERT(field)    offsetof(struct config_alert, field)
#define WATCH(field)    offsetof(struct config_watch, field)
#define SERVICE(field)  offsetof(struct config_service, field)
#define REAL(field)     offsetof(struct config_real, field)
#define VIRTUAL(field)  offsetof(struct config_virtual, field)
#define WEB(field)      offsetof(struct config_web, field)

/* Settings are printed in this order. A default in angle brackets is computed in build/build.c. */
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
};

/* These rows follow those of the resource types. The order decides which section is suggested for a misplaced
 * setting. */
static const struct word later_words[] = {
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
        for (size_t k = 0; k < resource_type_count; k++) {
                if (i < resource_types[k]->word_count)
                        return &resource_types[k]->words[i];
                i -= resource_types[k]->word_count;
        }
        if (i < COUNT(later_words))
                return &later_words[i];
        i -= COUNT(later_words);
        if (i < group_words_count)
                return &group_words[i];
        i -= group_words_count;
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
