/* Imports Heartbeat's ha.cf: timing, nodes, links, ping targets, the watchdog and fencing.
 * haresources.c imports haresources. */
#include "tools/import/import.h"

#include "base/parse.h"
#include "base/text.h"
#include "tools/import/heartbeat/heartbeat_internal.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- Heartbeat links --- */

/* Imports the heartbeat links of ha.cf (ucast, bcast, mcast and serial) as node sections with their
 * addresses. */

/* A network interface that carries heartbeats. */
struct hb_link {
        const char *device;
        struct input_location location;
        /* the addresses in ha.cf's `ucast` (unicast) lines for this interface, excluding this machine's
         * own */
        const char *peer[NODES_MAX];
        int peer_count;
        /* each node's IP address on this link, indexed by node; NULL if unknown */
        const char *address[NODES_MAX];
};

struct hb_link_list {
        struct heartbeat_importer *importer;
        int count;
        struct hb_link link[LINKS_MAX];
};

static struct hb_link *find_or_add_link(struct hb_link_list *links, const char *device,
                                        struct input_location at)
{
        for (int i = 0; i < links->count; i++)
                if (strcmp(links->link[i].device, device) == 0)
                        return &links->link[i];
        if (links->count == LINKS_MAX) {
                import_add_remark(
                        links->importer->im, REMARK_NOT_IMPORTED, at, nullptr,
                        "the heartbeat link over %.50s is not imported, because haven supports at most %d "
                        "links",
                        device, LINKS_MAX);
                return nullptr;
        }
        links->link[links->count] = (struct hb_link){.device = device, .location = at};
        return &links->link[links->count++];
}

static void collect_links(struct hb_link_list *links)
{
        static const char *const words[] = {"ucast", "bcast", "mcast", "ucast6", "mcast6"};
        struct ip ip;

        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                for (struct directive *d = directive_lookup(links->importer->conf, words[i]); d;
                     d = directive_lookup_next(d)) {
                        bool is_list = i == 1, is_peer = i % 3 == 0;
                        for (size_t w = 1; w < (is_list ? d->count : 2); w++) {
                                struct hb_link *found =
                                        find_or_add_link(links, directive_word(d, w), d->location);
                                bool other = found && is_peer && ip_parse(directive_word(d, 2), &ip) == 0 &&
                                             !import_find_local_address(links->importer->im, &ip);
                                if (other && found->peer_count < NODES_MAX)
                                        found->peer[found->peer_count++] = directive_word(d, 2);
                        }
                        if (!is_peer)
                                import_add_remark(
                                        links->importer->im, REMARK_CHANGED, d->location, nullptr,
                                        "%s: the new configuration sends heartbeats by unicast instead; to "
                                        "use broadcast or multicast, set 'broadcast' or 'multicast' in each "
                                        "node section",
                                        words[i]);
                }
}

static const char *find_interface_address(struct import *im, const char *device)
{
        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (strcmp(a->device, device) == 0)
                        return import_format_ip(im, &a->ip);
        return nullptr;
}

/* Determines each node's address on one link. This machine's own address is taken from its interface. In a
 * cluster of two nodes, the other node's address is the ucast peer. On the first link only, any addresses
 * that are still unknown are looked up in /etc/hosts. */
static void resolve_link_addresses(struct heartbeat_importer *h, struct hb_link *link, bool is_first)
{
        int here = -1;

        for (int n = 0; n < h->node_count; n++)
                if (h->im->machine.host[0] && config_hostname_matches(h->node[n], h->im->machine.host))
                        here = n;
        if (here >= 0)
                link->address[here] = find_interface_address(h->im, link->device);
        if (here >= 0 && h->node_count == 2 && link->peer_count == 1)
                link->address[!here] = link->peer[0];
        bool on_device = here >= 0 && link->address[here];
        for (int n = 0; n < h->node_count && is_first; n++) {
                const struct ip *ip =
                        link->address[n] ? nullptr : arena_map_get(&h->im->machine.hosts, h->node[n]);
                if (!ip)
                        continue;
                link->address[n] = import_format_ip(h->im, ip);
                const struct machine_address *network = import_find_local_network(h->im, ip);
                if (on_device && (!network || strcmp(network->device, link->device) != 0))
                        import_add_remark(
                                h->im, REMARK_NEEDS_EDIT, link->location, nullptr,
                                "address %s of node %s comes from /etc/hosts and is not on the network of %.50s; "
                                "replace it with the node's address on that link",
                                link->address[n], h->node[n], link->device);
        }
}

static bool has_all_node_addresses(const struct heartbeat_importer *h, const struct hb_link *link)
{
        for (int n = 0; n < h->node_count; n++)
                if (!link->address[n])
                        return false;
        return true;
}

static void convert_serial_links(struct heartbeat_importer *h)
{
        const struct directive *baud = directive_lookup(h->conf, "baud");

        for (struct directive *d = directive_lookup(h->conf, "serial"); d; d = directive_lookup_next(d))
                for (size_t w = 1; w < d->count; w++)
                        for (int n = 0; n < h->node_count; n++)
                                import_append_value(h->im, h->node_item[n], "serial",
                                                    arena_format(&h->im->arena, "%s %s", d->word[w],
                                                                 baud ? directive_word(baud, 1) : "19200"));
}

/* Adds the node sections with their addresses. */
static void hb_convert_links(struct heartbeat_importer *h)
{
        struct hb_link_list links = {.importer = h};
        const struct hb_link *first = nullptr;

        collect_links(&links);
        for (int i = 0; i < links.count; i++) {
                resolve_link_addresses(h, &links.link[i], i == 0);
                if (!first && has_all_node_addresses(h, &links.link[i]))
                        first = &links.link[i];
        }
        if (!first && links.count)
                first = &links.link[0];
        for (int n = 0; n < h->node_count; n++)
                h->node_item[n] = import_add_node(h->im, h->node[n], first ? first->address[n] : nullptr,
                                                  h->node_location[n]);
        for (int i = 0; i < links.count; i++) {
                const struct hb_link *more = &links.link[i];
                if (more == first)
                        continue;
                if (!has_all_node_addresses(h, more)) {
                        import_add_remark(
                                h->im, REMARK_NOT_IMPORTED, more->location, nullptr,
                                "the link over %.50s is not imported, because the IP addresses of the nodes "
                                "on that link are unknown; in each node section, append the node's address on "
                                "that link to the 'address' list, as in address = {10.0.0.1, 192.168.7.1}",
                                more->device);
                        continue;
                }
                for (int n = 0; n < h->node_count; n++)
                        import_append_value(h->im, h->node_item[n], "address", more->address[n]);
        }
        convert_serial_links(h);
}

/* --- The cluster --- */

#define US_PER_SECOND 1000000

bool hb_parse_comment(struct arena_string *waiting, const char *line)
{
        const char *c = line + strspn(line, " \t\r\f");

        if (*c && *c != '#')
                return false;
        while (*c && isascii(*c) && !isalnum((unsigned char)*c))
                c++;
        if (*c)
                directive_collect_comment(waiting, line + strspn(line, "# \t\r\f"));
        else
                directive_take_comments(waiting);
        return true;
}

struct directive *hb_parse_line(struct import *im, struct directive *in, char *line, struct input_location at)
{
        size_t count = 0, capacity = strlen(line) / 2 + 1;
        const char **word = arena_alloc(&im->arena, capacity * sizeof(*word));
        char *save = nullptr, *comment = strchr(line, '#');

        if (comment)
                *comment++ = '\0';
        for (char *w = strtok_r(line, " \t\r\f", &save); w; w = strtok_r(nullptr, " \t\r\f", &save))
                word[count++] = w;
        if (!count)
                return nullptr;
        struct directive *d = directive_new(im, in, at, count, word);
        while (comment && isspace((unsigned char)*comment))
                comment++;
        d->inline_comment = comment && *comment ? comment : nullptr;
        return d;
}

static struct directive *parse_ha_cf(struct import *im, const char *path)
{
        struct directive *root = directive_new(im, nullptr, (struct input_location){path, 0}, 0, nullptr);
        char *text = import_read_file(im, path), *save = text;
        struct arena_string comment = {.arena = &im->arena};

        for (char *line; text && (line = strsep(&save, "\n"));) {
                root->location.line++;
                struct directive *d = hb_parse_comment(&comment, line)
                                              ? nullptr
                                              : hb_parse_line(im, root, line, root->location);
                if (d)
                        d->comment = directive_take_comments(&comment);
        }
        root->location.line = 0;
        return root;
}

/* Returns the directive's time value in microseconds, or `fallback` if it is missing or invalid. A number
 * without a unit means seconds. */
static int64_t parse_time_us(const struct directive *d, int64_t fallback)
{
        const char *text = d ? directive_word(d, 1) : "";
        char *end;
        double n = strtod(text, &end);

        if (end == text || !(n >= 0 && n < 1e7))
                return fallback;
        return llround(n * (text_starts_with(end, "ms")   ? 1000
                            : text_starts_with(end, "us") ? 1
                                                          : US_PER_SECOND));
}

static const char *format_time_us(struct import *im, int64_t us)
{
        return us % US_PER_SECOND ? arena_format(&im->arena, "%lldms", (long long)us / 1000)
                                  : arena_format(&im->arena, "%llds", (long long)us / US_PER_SECOND);
}

static void copy_comments(struct import_item *i, const struct directive *d)
{
        i->comment = d ? d->comment : nullptr;
        i->inline_comment = d ? d->inline_comment : nullptr;
}

static void convert_timing(struct heartbeat_importer *h, struct import_item *cluster)
{
        struct import *im = h->im;
        struct directive *alive = directive_lookup(h->conf, "keepalive"),
                         *silent = directive_lookup(h->conf, "deadtime"),
                         *late = directive_lookup(h->conf, "warntime"),
                         *first = directive_lookup(h->conf, "initdead"),
                         *port = directive_lookup(h->conf, "udpport");
        int64_t heartbeat = parse_time_us(alive, US_PER_SECOND),
                dead = parse_time_us(silent, 30 * US_PER_SECOND), warn = parse_time_us(late, 0);
        struct input_location at = silent ? silent->location : alive ? alive->location : h->conf->location;

        if (heartbeat > 10 * US_PER_SECOND || heartbeat < 10000) {
                heartbeat = heartbeat > US_PER_SECOND ? 10 * US_PER_SECOND : 10000;
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "the value of 'keepalive' was changed to the nearest allowed value, because haven's "
                        "heartbeat interval must be between 10 ms and 10 s");
        }
        if (dead < 3 * heartbeat) {
                dead = 3 * heartbeat;
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "deadtime: %s is used instead of the original value, because haven's failure timeout "
                        "must be at least three heartbeat intervals (five are recommended); to get a shorter "
                        "failure timeout, decrease 'keepalive'",
                        format_time_us(im, dead));
        }
        if (dead > 300LL * US_PER_SECOND) {
                dead = 300LL * US_PER_SECOND;
                import_add_remark(im, REMARK_CHANGED, at, nullptr,
                                  "deadtime was reduced to haven's maximum failure timeout of 5 minutes");
        }
        copy_comments(import_set_value(im, cluster, "heartbeat", "%s", format_time_us(im, heartbeat)), alive);
        copy_comments(import_set_value(im, cluster, "dead", "%s", format_time_us(im, dead)), silent);
        if (late && warn > heartbeat && warn < dead)
                import_set_value(im, cluster, "warn", "%s", format_time_us(im, warn));
        else if (late)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, late->location, nullptr,
                        "warntime is not imported, because its value is not between the values of 'keepalive' and "
                        "'deadtime'; to be warned of delayed heartbeats, set 'warn' in the cluster section to a time in that range");
        if (first)
                import_set_value(im, cluster, "start-wait", "%s",
                                 format_time_us(im, parse_time_us(first, dead)));
        if (port && strcmp(directive_word(port, 1), "694") != 0)
                import_set_value(im, cluster, "port", "%s", directive_word(port, 1));
        if (alive || silent)
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "keepalive and deadtime became the settings 'heartbeat' (heartbeat interval) and "
                        "'dead' (failure timeout); if you remove both settings, haven's defaults apply and "
                        "failover begins after half a second");
}

static void collect_nodes(struct heartbeat_importer *h)
{
        for (struct directive *d = directive_lookup(h->conf, "node"); d; d = directive_lookup_next(d))
                for (size_t w = 1; w < d->count; w++) {
                        char *name = arena_strdup(&h->im->arena, d->word[w]);
                        for (char *c = name; *c; c++)
                                *c = (char)tolower((unsigned char)*c);
                        char *save = nullptr;
                        for (name = strtok_r(name, ",", &save); name; name = strtok_r(nullptr, ",", &save)) {
                                if (h->node_count == NODES_MAX) {
                                        import_add_remark(
                                                h->im, REMARK_UNSAFE, d->location, nullptr,
                                                "node %.60s is not imported: haven supports at most %d nodes",
                                                name, NODES_MAX);
                                        continue;
                                }
                                h->node_location[h->node_count] = d->location;
                                h->node[h->node_count++] = import_unique_node_name(h->im, name, d->location);
                        }
                }
        if (!h->node_count)
                import_add_remark(
                        h->im, REMARK_NEEDS_EDIT, h->conf->location,
                        import_add_section(h->im, nullptr, "node", "NAME"),
                        "add the nodes to the new configuration: ha.cf defines no nodes, and haven has no "
                        "equivalent of autojoin");
}

/* Imports the ping targets, with which a node tests its network connectivity. If the number of nodes is even,
 * the targets become the quorum tiebreaker (`arbiter ping`). If the file starts ipfail, Heartbeat's helper
 * that moves resources off a node without connectivity, the targets also become health checks of the
 * nodes. */
static void convert_ping_targets(struct heartbeat_importer *h)
{
        static const char *const words[] = {"ping", "ping6", "ping_group"};
        struct import *im = h->im;
        struct import_item *arbiter = nullptr;
        bool ipfail = false;

        for (struct directive *d = directive_lookup(h->conf, "respawn"); d; d = directive_lookup_next(d)) {
                const char *program = strrchr(directive_word(d, 2), '/');
                if (program && strcmp(program, "/ipfail") == 0) {
                        ipfail = true;
                        continue;
                }
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, d->location, nullptr, "respawn %.100s is not imported; %s",
                        directive_word(d, 2),
                        program && strcmp(program, "/dopd") == 0
                                ? "dopd works only with Heartbeat, so use another fence-peer handler in the DRBD configuration"
                                : "to keep the program running, define it as a 'process' in a group with 'everywhere = yes'");
        }
        const char *gives_away =
                ipfail ? "; as with ipfail, groups move away from a node that cannot reach the ping target"
                       : "";
        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                for (struct directive *d = directive_lookup(h->conf, words[i]); d;
                     d = directive_lookup_next(d))
                        for (size_t w = 1 + (i == 2); w < d->count; w++) {
                                if (h->node_count % 2)
                                        import_add_remark(im, REMARK_CHANGED, d->location, nullptr,
                                                          "%s: no arbiter was added, because a cluster of "
                                                          "%d nodes decides by majority%s",
                                                          words[i], h->node_count, gives_away);
                                else if (!arbiter) {
                                        arbiter = import_add_section(im, nullptr, "arbiter", "ping");
                                        arbiter->comment = d->comment;
                                        import_add_remark(
                                                im, REMARK_CHANGED, d->location, arbiter,
                                                "%s became 'arbiter ping': when the two nodes lose contact, a node "
                                                "that can still reach the ping target is allowed to run groups%s",
                                                words[i], gives_away);
                                }
                                if (arbiter)
                                        import_append_value(im, arbiter, "target", d->word[w]);
                                for (int n = 0; ipfail && n < h->node_count && w < CHECKS_MAX; n++) {
                                        struct import_item *check =
                                                import_add_section(im, h->node_item[n], "check", "icmp");
                                        import_set_value(im, check, "name", "%s",
                                                         import_unique_name(im, h->node[n], d->word[w]));
                                        import_set_value(im, check, "address", "%s", d->word[w]);
                                }
                        }
}

static bool is_false_value(const char *word)
{
        return TEXT_IS_ONE_OF_NOCASE(word, "off", "no", "false", "n", "0");
}

static void convert_watchdog_and_failback(struct heartbeat_importer *h)
{
        struct directive *watchdog = directive_lookup(h->conf, "watchdog"),
                         *back = directive_lookup(h->conf, "auto_failback"),
                         *old = directive_lookup(h->conf, "nice_failback");
        const char *word = back ? directive_word(back, 1) : old ? directive_word(old, 1) : "legacy";
        bool stays = back ? is_false_value(word) : strcmp(word, "on") == 0;

        h->failback = stays ? "manual" : "auto";
        if (watchdog) {
                struct import_item *w = import_add_section(h->im, nullptr, "watchdog", nullptr);
                if (strcmp(directive_word(watchdog, 1), "/dev/watchdog") != 0)
                        import_set_value(h->im, w, "device", "%s", directive_word(watchdog, 1));
        }
}

/* Reports that Heartbeat's protection against split brain (STONITH or a quorum server) is not imported. The
 * parameters of a STONITH plug-in are not printed, because they include its password. */
static void report_unimported_fencing(struct heartbeat_importer *h)
{
        for (struct directive *d = h->conf->first; d; d = d->next) {
                const char *word = directive_word(d, 0);
                bool per_host = strcmp(word, "stonith_host") == 0,
                     stonith = per_host || strcmp(word, "stonith") == 0;
                if (stonith)
                        import_add_remark(
                                h->im, REMARK_UNSAFE, d->location, nullptr,
                                "%s: the plug-in %.60s is not imported, so failed nodes are no longer fenced; "
                                "write a 'fence' section with an "
                                "agent of the package fence-agents, and %s",
                                word, directive_word(d, 1 + per_host),
                                h->node_count == 2 ? "use 'arbiter fence'"
                                                   : "set 'exclusive = data' in the groups");
                else if (strcmp(word, "quorum_server") == 0)
                        import_add_remark(
                                h->im, REMARK_UNSAFE, d->location, nullptr,
                                "quorum_server is not imported, so a network partition can cause a group to run "
                                "on both sides (split brain); use 'arbiter witness'");
                else
                        continue;
                d->used = h->had_split_brain_protection = true;
        }
}

static const struct skip_reason skip_reasons[] = {
        {"logfile", nullptr},
        {"logfacility", nullptr},
        {"debugfile", nullptr},
        {"debug", nullptr},
        {"use_logd", nullptr},
        {"apiauth", nullptr},
        {"hopfudge", nullptr},
        {"deadping", nullptr},
        {"compression", nullptr},
        {"compression_threshold", nullptr},
        {"coredumps", nullptr},
        {"realtime", nullptr},
        {"rtprio", nullptr},
        {"msgfmt", nullptr},
        {"hbgenmethod", nullptr},
        {"uuidfrom", nullptr},
        {"log_badpack", nullptr},
        {"syslogmsgfmt", nullptr},
        {"conn_logd_time", nullptr},
        {"memreserve", nullptr},
        {"traditional_compression", nullptr},
        {"autojoin", "nodes cannot join automatically, because haven requires every node to be listed in the "
                     "configuration; add nodes with 'haven invite' and 'haven join'"},
        {"failfast",
         "define the program as a 'process' in a group with 'everywhere = yes'; if the program fails, haven "
         "restarts the program but does not reboot the node"},
        {"use_apphbd", "to monitor a program, add a 'check' section to a group or to a node"},
        {nullptr, nullptr},
};

void import_heartbeat(struct import *im, int count, char *const *word)
{
        const char *directory = count ? word[0] : "/etc/ha.d";
        struct heartbeat_importer h = {.im = im, .directory = directory};
        const char *keys = arena_format(&im->arena, "%s/authkeys", directory);

        h.conf = parse_ha_cf(im, arena_format(&im->arena, "%s/ha.cf", directory));
        if (im->failed)
                return;
        struct directive *name = directive_lookup(h.conf, "cluster"), *crm = directive_lookup(h.conf, "crm");
        struct import_item *cluster =
                import_add_section(im, nullptr, "cluster",
                                   import_unique_name(im, "cluster", name ? directive_word(name, 1) : "ha"));
        crm = crm ? crm : directive_lookup(h.conf, "pacemaker");
        convert_timing(&h, cluster);
        collect_nodes(&h);
        hb_convert_links(&h);
        convert_ping_targets(&h);
        convert_watchdog_and_failback(&h);
        report_unimported_fencing(&h);
        if (crm && !is_false_value(directive_word(crm, 1)))
                import_add_remark(
                        im, REMARK_UNSAFE, crm->location, nullptr,
                        "no resources were imported, because Pacemaker manages them and haresources is not used; "
                        "run 'haven import pacemaker'");
        else
                hb_convert_haresources(&h, arena_format(&im->arena, "%s/haresources", directory));
        import_add_remark(
                im, REMARK_CHANGED, (struct input_location){keys, 0}, nullptr,
                "haven encrypts and authenticates heartbeats with its own key; run 'haven keygen', and copy /etc/haven/key to all nodes");
        directive_report_unused(im, h.conf, skip_reasons);
}
