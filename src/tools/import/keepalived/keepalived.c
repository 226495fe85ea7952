/* The main file of the keepalived importer. It reads each node's file, imports the timing, nodes and mail
 * settings, and calls the other files in this directory for the rest. */
#include "tools/import/import.h"

#include "base/parse.h"
#include "base/text.h"
#include "tools/import/keepalived/keepalived_internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define US_PER_SECOND 1000000

int64_t ka_parse_time_us(const struct directive *d, int64_t fallback)
{
        char *end;
        double s = d ? strtod(directive_word(d, 1), &end) : 0;

        return d && end != directive_word(d, 1) && s >= 0 && s < 1e7 ? llround(s * US_PER_SECOND) : fallback;
}

int ka_parse_int(const struct directive *d, int fallback)
{
        char *end;
        long n = d ? strtol(directive_word(d, 1), &end, 10) : 0;

        return d && end != directive_word(d, 1) && labs(n) < 1000000000 ? (int)n : fallback;
}

const char *ka_format_time_us(struct import *im, int64_t us)
{
        if (us % US_PER_SECOND == 0)
                return arena_format(&im->arena, "%llds", (long long)(us / US_PER_SECOND));
        if (us > US_PER_SECOND && us % 100000 == 0)
                return arena_format(&im->arena, "%.1fs", (double)us / US_PER_SECOND);
        if (us % 1000 == 0)
                return arena_format(&im->arena, "%lldms", (long long)(us / 1000));
        return arena_format(&im->arena, "%lldus", (long long)us);
}

struct directive *ka_find_setting(const struct keepalived_importer *k, int node, struct directive *in,
                                  const char *word, const char *global_word)
{
        struct directive *d = directive_lookup(in, word),
                         *global = directive_lookup(k->node[node].global, global_word);

        return d ? d : global;
}

/* Maximum number of vrrp_instance blocks per node. The limit bounds the running time, which is quadratic
 * because the importer scans all instances for each group. */
#define VRRP_INSTANCES_MAX 2048

static void refuse_excess_instances(struct import *im, struct directive *conf)
{
        struct directive *d = directive_lookup(conf, "vrrp_instance");

        for (int i = 0; d && i < VRRP_INSTANCES_MAX; i++)
                d = directive_lookup_next(d);
        if (d)
                import_reject_input(
                        im, d->location,
                        "too many vrrp_instance blocks: the import accepts at most %d for each node; divide the "
                        "configuration",
                        VRRP_INSTANCES_MAX);
}

/* Reads the file of one node from an argument NAME=FILE. A FILE without a name belongs to this machine. */
static void read_node_config(struct keepalived_importer *k, const char *word)
{
        struct import *im = k->im;
        const char *equals = strchr(word, '=');
        struct ka_node *n = &k->node[k->node_count];

        if (k->node_count == KA_NODES_MAX) {
                import_reject_input(
                        im, (struct input_location){word, 0},
                        "too many files: specify one file for each node; haven supports at most %d nodes",
                        KA_NODES_MAX);
                return;
        }
        if (equals == word || (equals && !equals[1])) {
                import_reject_input(im, (struct input_location){word, 0},
                                    "this argument does not have the form NODE=FILE; write, for example, "
                                    "web1=keepalived.conf");
                return;
        }
        n->path = equals ? equals + 1 : word;
        n->name = equals ? arena_strndup(&im->arena, word, (size_t)(equals - word)) : im->machine.host;
        for (int i = 0; i < k->node_count; i++)
                if (strcmp(k->node[i].name, n->name) == 0) {
                        import_reject_input(
                                im, (struct input_location){n->path, 0},
                                "node %s is specified twice; specify one file for each node, as in web1=FILE web2=FILE",
                                n->name);
                        return;
                }
        n->name = import_unique_node_name(im, n->name, (struct input_location){n->path, 0});
        n->conf = keepalived_parse_config(im, n->path, n->name);
        if (n->conf)
                ka_normalize_config(im, n->conf);
        refuse_excess_instances(im, n->conf);
        n->global = directive_lookup(n->conf, "global_defs");
        directive_lookup(n->global, "router_id"); /* Nearly every file has it, so the report omits it. */
        k->node_count++;
}

/* Returns the node's address according to the VRRP instances, or NULL. The first choice is the source address
 * in the node's own file. With two nodes, the second choice is the only unicast peer in the other node's
 * file. */
static const char *find_node_address(struct keepalived_importer *k, int node)
{
        const char *from = nullptr;

        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int other = 0; other < k->node_count; other++) {
                        struct directive *own = directive_lookup(i->block[other], "unicast_src_ip"),
                                         *multi = directive_lookup(i->block[other], "mcast_src_ip"),
                                         *peers = directive_lookup(i->block[other], "unicast_peer");
                        if (peers)
                                directive_mark_all_used(peers);
                        own = own ? own : multi;
                        if (other == node && own)
                                return directive_word(own, 1);
                        if (other != node && k->node_count == 2 && peers && peers->first &&
                            !peers->first->next)
                                from = directive_word(peers->first, 0);
                }
        return from;
}

static void add_node_sections(struct keepalived_importer *k)
{
        for (int n = 0; n < k->node_count; n++)
                k->node[n].item = import_add_node(k->im, k->node[n].name, find_node_address(k, n),
                                                  (struct input_location){k->node[n].path, 0});
        if (k->node_count == 1)
                import_add_remark(
                        k->im, REMARK_CHANGED, (struct input_location){k->node[0].path, 0}, nullptr,
                        "only one node was imported; to import all nodes, repeat the import with the "
                        "keepalived.conf of every node, as in web1=FILE web2=FILE");
}

/* Returns the failure timeout of the VRRP instance in microseconds: how long the node with the second-highest
 * priority waits without advertisements before it takes over (Master_Down_Interval in RFC 5798, 6.1).
 * `advert` is the advertisement interval. */
static int64_t master_down_interval(struct keepalived_importer *k, const struct ka_instance *i,
                                    int64_t advert)
{
        const struct ka_group *g = i->group;
        int next = g->order[g->node_count > 1 ? 1 : 0],
            priority = i->priority[next] ? i->priority[next] : 100;
        struct directive *in = i->block[next] ? i->block[next] : i->block[g->order[0]];
        int adverts = ka_parse_int(
                ka_find_setting(k, next, in, "down_timer_adverts", "vrrp_down_timer_adverts"), 3);
        int version = ka_parse_int(ka_find_setting(k, next, in, "version", "vrrp_version"), 2);
        int64_t skew = (256 - priority) * (version == 3 ? advert : US_PER_SECOND) / 256;

        return (adverts < 3 ? 3 : adverts) * advert + skew;
}

/* Warns about each VRRP instance whose advertisement interval (advert_int) differs from `heartbeat`, the one
 * interval in microseconds that haven will use for all groups. */
static void warn_changed_advert_intervals(struct keepalived_importer *k, int64_t heartbeat)
{
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++) {
                        const struct directive *d = directive_lookup(i->block[n], "advert_int");
                        int version = ka_parse_int(
                                ka_find_setting(k, n, i->block[n], "version", "vrrp_version"), 2);
                        if (i->block[n] && ka_parse_time_us(d, US_PER_SECOND) > heartbeat)
                                import_add_remark(
                                        k->im, REMARK_CHANGED, d ? d->location : i->block[n]->location,
                                        nullptr,
                                        "advert_int differs between the instances, but haven has one heartbeat interval for all "
                                        "groups and uses the shortest; this instance therefore fails over sooner than before");
                        if (d && version != 3 && ka_parse_time_us(d, US_PER_SECOND) % US_PER_SECOND)
                                import_add_remark(
                                        k->im, REMARK_CHANGED, d->location, nullptr,
                                        "advert_int: with VRRP version 2, keepalived rounds this value to whole seconds, whereas "
                                        "haven uses it as written; to keep the previous timing, adjust 'heartbeat' and 'dead' in the "
                                        "cluster section");
                }
}

static void convert_timing(struct keepalived_importer *k, struct import_item *cluster)
{
        int64_t heartbeat_us = INT64_MAX, dead = 0;
        struct directive *directive = nullptr;

        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++) {
                        struct directive *d = directive_lookup(i->block[n], "advert_int");
                        int64_t advert = ka_parse_time_us(d, US_PER_SECOND);
                        if (!i->block[n] || advert >= heartbeat_us)
                                continue;
                        heartbeat_us = advert < 10000 ? 10000 : advert;
                        dead = master_down_interval(k, i, heartbeat_us);
                        directive = d ? d : i->block[n];
                }
        if (!directive)
                return;
        warn_changed_advert_intervals(k, heartbeat_us);
        if (heartbeat_us > 10 * US_PER_SECOND) {
                import_add_remark(k->im, REMARK_CHANGED, directive->location, nullptr,
                                  "advert_int was reduced to haven's maximum heartbeat interval of 10 s");
                heartbeat_us = 10 * US_PER_SECOND;
        }
        dead = (dead + 99999) / 100000 * 100000;
        import_set_value(k->im, cluster, "heartbeat", "%s", ka_format_time_us(k->im, heartbeat_us));
        import_set_value(
                k->im, cluster, "dead", "%s",
                ka_format_time_us(k->im, dead > 300LL * US_PER_SECOND ? 300LL * US_PER_SECOND : dead));
}

static bool is_sample_mail_address(const char *address)
{
        size_t n = strlen(address);

        return strcmp(address, "acassen") == 0 || (n > 13 && strcmp(address + n - 13, "@firewall.loc") == 0);
}

/* Returns true if the block or any nested block enables mail with smtp_alert. If `servers_do` is true, any
 * real_server counts too, because keepalived then sends mail about real servers by default. */
static bool has_smtp_alert(const struct directive *in, bool servers_do)
{
        for (const struct directive *d = in->first; d; d = d->next)
                if ((text_starts_with(directive_word(d, 0), "smtp_alert") &&
                     !text_list_contains("no,off,false", directive_word(d, 1))) ||
                    (servers_do && strcmp(directive_word(d, 0), "real_server") == 0) ||
                    has_smtp_alert(d, servers_do))
                        return true;
        return false;
}

/* Returns the notification_email block of a node's file, or NULL if keepalived would send no mail with that
 * file. */
static struct directive *find_mail_recipients(struct keepalived_importer *k, const struct ka_node *n)
{
        struct directive *to = directive_lookup(n->global, "notification_email");
        bool has_server = directive_lookup(n->global, "smtp_server");

        if (!to || (has_server && has_smtp_alert(n->conf, !directive_lookup(n->global, "no_checker_emails"))))
                return to;
        directive_mark_all_used(to);
        import_add_remark(
                k->im, REMARK_NOT_IMPORTED, to->location, nullptr,
                "notification_email: keepalived sends no mail with this file, because %s is not set, so haven sends "
                "none either; to get mail, add an 'alert mail' section",
                has_server ? "smtp_alert" : "smtp_server");
        return nullptr;
}

static void convert_mail_alerts(struct keepalived_importer *k)
{
        struct import *im = k->im;
        struct import_item *alert = nullptr;
        struct arena_map listed = {.arena = &im->arena};

        for (int n = 0; n < k->node_count; n++) {
                struct directive *global = k->node[n].global, *to = find_mail_recipients(k, &k->node[n]);
                struct directive *from = directive_lookup(global, "notification_email_from"),
                                 *server = directive_lookup(global, "smtp_server");
                for (struct directive *d = to ? to->first : nullptr; d; d = d->next) {
                        const char *address = directive_word(d, 0);
                        d->used = true;
                        if (is_sample_mail_address(address)) {
                                import_add_remark(
                                        im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                        "mail address %s is not imported, because it is a placeholder from "
                                        "keepalived's sample configuration",
                                        address);
                                continue;
                        }
                        if (!alert) {
                                alert = import_add_section(im, nullptr, "alert", "mail");
                                alert->comment = to->comment;
                                import_add_remark(
                                        im, REMARK_CHANGED, to->location, alert,
                                        "notification_email became 'alert mail', which reports all events; to "
                                        "report only some events, list them in the 'on' setting of that "
                                        "section");
                        }
                        if (!arena_map_get(&listed, address))
                                import_append_value(im, alert, "to", address);
                        arena_map_put(&listed, address, d);
                }
                if (alert && from && !import_find_item(alert, "from") &&
                    !is_sample_mail_address(directive_word(from, 1)))
                        import_set_value(im, alert, "from", "%s", directive_word(from, 1));
                if (alert && server && !import_find_item(alert, "server")) {
                        const char *host = directive_word(server, 1), *port = directive_word(server, 2);
                        bool six = strchr(host, ':');
                        import_set_value(im, alert, "server", "smtp://%s%s%s%s%s", six ? "[" : "", host,
                                         six ? "]" : "", *port ? ":" : "", port);
                }
        }
}

#define NO_DIRECTOR_MESSAGE                                                                                  \
        "haven synchronizes IPVS connections only for its own load balancer, and the file has no virtual_server; no action is needed unless another program manages IPVS"

static const struct skip_reason skip_reasons[] = {
        {"smtp_connect_timeout", nullptr},
        {"smtp_alert",
         "'alert mail' applies to all groups; to get mail about only some groups, list those groups in the "
         "'for' setting of the alert section"},
        {"smtp_helo_name", "haven's SMTP greeting contains the host name of the node that sends the mail"},
        {"router_id", nullptr},
        {"authentication",
         "haven encrypts and authenticates heartbeats with its own key; run 'haven keygen', and copy /etc/haven/key to all nodes"},
        {"use_vmac", "no virtual IP of this instance is on the instance's interface"},
        {"vmac_xmit_base", nullptr},
        {"virtual_router_id", nullptr},
        {"state", nullptr},
        {"script_user", nullptr},
        {"enable_script_security",
         "keepalived refused to run a script as root if another user could modify it, but haven does not test this; make sure that only root can write to the scripts and their directories"},
        {"vrrp_skip_check_adv_addr", nullptr},
        {"vrrp_strict", nullptr},
        {"strict_mode", nullptr},
        {"vrrp_garp_interval", nullptr},
        {"vrrp_gna_interval", nullptr},
        /* The garp_master_refresh keywords are normally imported. These entries apply only if there is no
         * virtual IP to announce. */
        {"vrrp_garp_master_refresh", nullptr},
        {"vrrp_garp_master_refresh_repeat", nullptr},
        {"garp_master_refresh", nullptr},
        {"garp_master_delay", nullptr},
        {"garp_master_repeat", nullptr},
        {"garp_lower_prio_repeat", nullptr},
        {"vrrp_garp_master_delay", nullptr},
        {"vrrp_garp_master_repeat", nullptr},
        {"vrrp_iptables", "this option is not needed: it affects only the firewall rules for "
                          "keepalived's no_accept mode, and haven does not support that mode"},
        {"vrrp_mcast_group4",
         "haven sends heartbeats by unicast; to use a multicast group, set 'multicast' in each node section"},
        {"vrrp_version", nullptr},
        {"version", nullptr},
        {"accept", nullptr},
        {"no_accept", "with haven, the active node always accepts packets addressed to the virtual IP; use "
                      "nftables to block them"},
        {"debug", nullptr},
        {"sync_group_tracking_weight", nullptr},
        {"global_tracking", nullptr},
        {"no_checker_emails",
         "'alert mail' also reports real servers; to report only some events, list them in the 'on' setting of that section"},
        {"dont_track_primary", "haven always moves a virtual IP away from an interface that has no carrier"},
        {"lvs_sync_daemon", NO_DIRECTOR_MESSAGE},
        {"lvs_sync_daemon_interface", NO_DIRECTOR_MESSAGE},
        {"linkbeat_use_polling", nullptr},
        {"preempt", nullptr},
        {"nat_mask", nullptr},
        {"ip_family", nullptr},
        {"ha_suspend", nullptr},
        {"warmup", nullptr},
        {"snmp_name", nullptr},
        {"delay", nullptr},
        {"helo_name", nullptr},
        {"garp_master_refresh_repeat", nullptr},
        {"alpha", "haven assumes at startup that a real server is up, and sends it connections until a "
                  "health check fails; notify_up therefore does not run at startup"},
        {"omega",
         "haven keeps the IPVS table on the old node after a failover of the load "
         "balancer, so that established connections are not interrupted; notify_down and quorum_down "
         "do not run when haven stops"},
        {"UDP_CHECK", "haven has no generic UDP check; use 'check dns', 'check sip' or 'check radius', or a "
                      "'check command' that runs your own UDP test"},
        {"BFD_CHECK", "haven does not support BFD; use a 'check icmp' with a short interval instead"},
        {"FILE_CHECK", "haven cannot control a real server through a file; use 'haven drain' and 'haven "
                       "undrain' to disable and enable a real server manually"},
        {"linkbeat_interfaces", nullptr},
        {"static_routes", "haven does not manage static routes; put static routes in the system's network "
                          "configuration"},
        {"static_ipaddress", "haven does not manage static addresses; put static addresses in the system's "
                             "network configuration"},
        {"static_rules", "haven does not manage static routing rules; put static rules in the system's "
                         "network configuration"},
        {"enable_snmp_vrrp", "haven does not support SNMP; for monitoring, use 'haven status --json' and "
                             "'alert' sections instead"},
        {"enable_snmp_keepalived", "haven does not support SNMP; for monitoring, use 'haven status --json' "
                                   "and 'alert' sections instead"},
        {"enable_snmp_checker", "haven does not support SNMP; for monitoring, use 'haven status --json' and "
                                "'alert' sections instead"},
        {"enable_traps", "haven does not send SNMP traps; use an 'alert' section to report state changes"},
        {"enable_dbus", "haven has no D-Bus interface; for monitoring, use 'haven status --json' and 'alert' "
                        "sections instead"},
        {"vrrp_startup_delay", "the closest equivalent is 'start-wait' in the cluster section, which sets "
                               "how long a starting node waits for the other nodes"},
        {"notify_fifo", "haven does not write to a FIFO; use 'haven events -f --json', which prints each "
                        "event as it occurs"},
        {"vrrp_notify_fifo", "haven does not write to a FIFO; use 'haven events -f --json', which prints "
                             "each event as it occurs"},
        {"track_file", "haven does not read a priority from a file; add a 'check command' whose program "
                       "reads the file"},
        {"bfd_instance",
         "haven does not support BFD; for fast failure detection, decrease the heartbeat interval (setting "
         "'heartbeat') and the failure timeout (setting 'dead')"},
        {"track_bfd",
         "haven does not support BFD; for fast failure detection, decrease the heartbeat interval (setting "
         "'heartbeat') and the failure timeout (setting 'dead')"},
        {"vrrp_priority", nullptr},
        {"checker_priority", nullptr},
        {"vrrp_rt_priority", nullptr},
        {"process_names", nullptr},
        {"max_auto_priority", nullptr},
        {"dynamic_interfaces", nullptr},
        {"default_interface", nullptr},
        {"SSL", "set 'certificate', 'key' and 'ca' in each 'check http' section instead"},
        {nullptr, nullptr},
};

void import_keepalived(struct import *im, int count, char *const *word)
{
        struct keepalived_importer k = {.im = im, .group_by_vip.arena = &im->arena};
        k.group_tail = &k.group;
        struct import_item *cluster = import_add_section(im, nullptr, "cluster", "ha");

        for (int i = 0; i < count && !im->failed; i++)
                read_node_config(&k, word[i]);
        if (im->failed)
                return;
        ka_collect_vrrp_instances(&k);
        ka_report_invalid_instances(&k);
        convert_timing(&k, cluster);
        add_node_sections(&k);
        ka_add_group_sections(&k);
        ka_convert_track_blocks(&k);
        ka_convert_virtual_servers(&k);
        ka_convert_addresses(&k);
        ka_report_missing_vips(&k);
        ka_convert_routes_and_notify(&k);
        ka_convert_priorities(&k);
        convert_mail_alerts(&k);
        if (!k.group)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, (struct input_location){k.node[0].path, 0}, nullptr,
                        "add a group to the new configuration: nothing was imported, because the file has no "
                        "vrrp_instance and no virtual_server");
        for (int n = 0; n < k.node_count; n++)
                directive_report_unused(im, k.node[n].conf, skip_reasons);
}
