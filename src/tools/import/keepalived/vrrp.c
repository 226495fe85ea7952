/* Imports keepalived's VRRP instances and sync groups as groups, with their node order, failback setting and
 * virtual IPs. Called from keepalived.c. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

/* --- Gratuitous ARP --- */

/* Imports the periodic gratuitous ARP settings of a keepalived VRRP instance. */

#define GARP_REPEAT_MAX 20

/* Converts keepalived's periodic gratuitous ARP settings (garp_master_refresh). haven uses one configuration
 * on all nodes, so if the nodes' files differ, the shortest interval and the highest repeat count are
 * used. */
static void ka_convert_garp_refresh(struct keepalived_importer *k, const struct ka_instance *i,
                                    struct import_item *address)
{
        const struct directive *shortest = nullptr;
        int repeat = 1, first = -1;
        bool differs = false;

        for (int n = 0; n < k->node_count; n++) {
                if (!i->block[n])
                        continue;
                const struct directive *d =
                        ka_find_setting(k, n, i->block[n], "garp_master_refresh", "vrrp_garp_master_refresh");
                int copies = ka_parse_int(ka_find_setting(k, n, i->block[n], "garp_master_refresh_repeat",
                                                          "vrrp_garp_master_refresh_repeat"),
                                          1);
                int seconds = ka_parse_int(d, 0);
                first = first < 0 ? seconds : first;
                differs |= seconds != first;
                if (seconds > 0 && (!shortest || seconds < ka_parse_int(shortest, 0)))
                        shortest = d;
                if (seconds > 0 && copies > repeat)
                        repeat = copies;
        }
        if (!shortest)
                return;
        import_set_value(k->im, address, "announce-interval", "%ds", ka_parse_int(shortest, 0));
        if (repeat > 1)
                import_set_value(k->im, address, "announce-repeat", "%d",
                                 repeat < GARP_REPEAT_MAX ? repeat : GARP_REPEAT_MAX);
        if (differs)
                import_add_remark(
                        k->im, REMARK_CHANGED, shortest->location, nullptr,
                        "garp_master_refresh differs between the nodes; haven uses the shortest interval on all nodes");
        if (repeat > GARP_REPEAT_MAX)
                import_add_remark(k->im, REMARK_CHANGED, shortest->location, nullptr,
                                  "garp_master_refresh_repeat was reduced to haven's maximum of %d",
                                  GARP_REPEAT_MAX);
}

/* --- Instances --- */

static struct ka_instance *find_instance(struct keepalived_importer *k, struct arena_map *by_name,
                                         struct arena_map *by_number, const char *name, const char *number)
{
        struct ka_instance *i = arena_map_get(by_name, name);

        return i ? i : number[0] ? arena_map_get(by_number, number) : nullptr;
}

/* Returns whether the instance uses VRRP for IPv6, which its first virtual IP decides. */
static bool is_ipv6_instance(struct directive *instance)
{
        const struct directive *block = directive_lookup(instance, "virtual_ipaddress");

        return block && block->first && strchr(directive_word(block->first, 0), ':');
}

/* Returns a key for matching a VRRP instance across the nodes' files. The key consists of the
 * virtual_router_id and the address family. Two instances in one file can have the same ID if one is IPv4 and
 * the other IPv6, or if they use different interfaces. */
static const char *router_id_key(struct keepalived_importer *k, struct directive *d)
{
        const struct directive *number = directive_lookup(d, "virtual_router_id");
        bool six = is_ipv6_instance(d);

        return number ? arena_format(&k->im->arena, "%s %d", directive_word(number, 1), six) : "";
}

/* Returns true if the instance has a line "state MASTER" on this node. A later "state BACKUP" does not
 * override that line. */
static bool has_state_master(const struct ka_instance *i, int node)
{
        bool master = false;

        for (struct directive *d = directive_lookup(i->block[node], "state"); d; d = directive_lookup_next(d))
                master |= strcmp(directive_word(d, 1), "MASTER") == 0;
        return master;
}

bool ka_is_strict_mode(struct keepalived_importer *k, const struct ka_instance *i, int node)
{
        return directive_lookup(i->block[node], "strict_mode")
                       ? directive_is_enabled(i->block[node], "strict_mode")
                       : directive_is_enabled(k->node[node].global, "vrrp_strict");
}

static void collect_instances(struct keepalived_importer *k)
{
        struct arena_map by_name = {.arena = &k->im->arena}, by_number = by_name;
        struct ka_instance **end = &k->instance;

        for (int n = 0; n < k->node_count; n++)
                for (struct directive *d = directive_lookup(k->node[n].conf, "vrrp_instance"); d;
                     d = directive_lookup_next(d)) {
                        const char *name = directive_word(d, 1), *number = router_id_key(k, d);
                        struct ka_instance *i = find_instance(k, &by_name, &by_number, name, number);
                        if (i && i->block[n]) {
                                if (strcmp(i->name, name) == 0)
                                        import_add_remark(
                                                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                                "vrrp_instance %.100s is defined twice; only the first definition is imported",
                                                name);
                                i = strcmp(i->name, name) == 0 ? i : nullptr;
                                if (i) {
                                        directive_mark_all_used(d);
                                        continue;
                                }
                        }
                        if (!i) {
                                i = arena_alloc(&k->im->arena, sizeof(*i));
                                i->name = name;
                                *end = i;
                                end = &i->next;
                                arena_map_put(&by_name, name, i);
                                if (number[0])
                                        arena_map_put(&by_number, number, i);
                        } else if (strcmp(i->name, name) != 0) {
                                import_add_remark(
                                        k->im, REMARK_CHANGED, d->location, nullptr,
                                        "vrrp_instance %.100s was merged with vrrp_instance %.100s of another "
                                        "node, because both have the same virtual_router_id",
                                        name, i->name);
                                arena_map_put(&by_name, name, i);
                        }
                        i->block[n] = d;
                        i->priority[n] = ka_parse_int(directive_lookup(d, "priority"),
                                                      has_state_master(i, n) ? VRRP_OWNER_PRIORITY : 100);
                        directive_lookup(d, "interface");
                }
}

static struct ka_group *new_group(struct keepalived_importer *k, const char *name)
{
        struct ka_group *g = arena_alloc(&k->im->arena, sizeof(*g));

        g->name = name;
        *k->group_tail = g;
        k->group_tail = &g->next;
        return g;
}

/* Assigns the instances in a sync group's "group" block to `g`. The names can be on one line or on
 * several. */
static void assign_sync_group_members(struct keepalived_importer *k, struct ka_group *g,
                                      const struct arena_map *by_name, struct directive *members)
{
        for (struct directive *d = members ? members->first : nullptr; d; d = d->next) {
                d->used = true;
                for (size_t w = 0; w < d->count; w++) {
                        struct ka_instance *i = arena_map_get(by_name, d->word[w]);
                        if (i && !i->group)
                                i->group = g;
                        else if (!i)
                                import_add_remark(
                                        k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                        "member %.100s of the sync group is not imported, because no "
                                        "vrrp_instance has that name",
                                        d->word[w]);
                }
        }
}

static void collect_groups(struct keepalived_importer *k)
{
        struct arena_map by_name = {.arena = &k->im->arena}, groups = by_name;

        for (struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++)
                        if (i->block[n])
                                arena_map_put(&by_name, directive_word(i->block[n], 1), i);
        for (int n = 0; n < k->node_count; n++)
                for (struct directive *d = directive_lookup(k->node[n].conf, "vrrp_sync_group"); d;
                     d = directive_lookup_next(d)) {
                        struct ka_group *g = arena_map_get(&groups, directive_word(d, 1));
                        if (!g) {
                                g = new_group(k, directive_word(d, 1));
                                arena_map_put(&groups, g->name, g);
                        }
                        g->sync_block[n] = d;
                        assign_sync_group_members(k, g, &by_name, directive_lookup(d, "group"));
                }
        for (struct ka_instance *i = k->instance; i; i = i->next)
                if (!i->group)
                        i->group = new_group(k, i->name);
}

/* Orders the group's nodes by descending priority. On a tie, a node whose initial state is MASTER comes
 * first. */
static void sort_nodes_by_priority(struct keepalived_importer *k, const struct ka_instance *i)
{
        struct ka_group *g = i->group;

        for (int n = 0; n < k->node_count; n++) {
                int at = g->node_count;
                if (!i->block[n] || g->priority[n])
                        continue;
                g->priority[n] = i->priority[n] > 0 ? i->priority[n] : 1;
                while (at > 0 && (g->priority[g->order[at - 1]] < g->priority[n] ||
                                  (g->priority[g->order[at - 1]] == g->priority[n] &&
                                   has_state_master(i, n) && !has_state_master(i, g->order[at - 1]))))
                        at--;
                memmove(&g->order[at + 1], &g->order[at], (size_t)(g->node_count - at) * sizeof(g->order[0]));
                g->order[at] = n;
                g->node_count++;
                k->group_count[n]++;
        }
        if (g->node_count > 1 && g->priority[g->order[0]] == g->priority[g->order[1]])
                import_add_remark(
                        k->im, REMARK_CHANGED, i->block[g->order[0]]->location, nullptr,
                        "%.100s has the same priority on %s and %s; keepalived then prefers the higher IP "
                        "address, whereas haven prefers the node that is listed first in the group's 'nodes' "
                        "setting",
                        i->name, k->node[g->order[0]].name, k->node[g->order[1]].name);
}

/* Returns the setting that makes keepalived ignore nopreempt and preempt_delay for the instance on this node:
 * "priority 255" or "state MASTER". Returns NULL if there is none. "state MASTER" does not count in strict
 * mode, where the priority alone determines the initial state. */
static const char *forced_preemption_reason(struct keepalived_importer *k, const struct ka_instance *i,
                                            int node)
{
        if (i->priority[node] == VRRP_OWNER_PRIORITY)
                return "priority 255";
        return has_state_master(i, node) && !ka_is_strict_mode(k, i, node) ? "state MASTER" : nullptr;
}

static int64_t get_preempt_delay(struct keepalived_importer *k, const struct ka_instance *i, int node)
{
        const struct directive *d = directive_lookup(i->block[node], "preempt_delay");
        const char *reason =
                ka_is_strict_mode(k, i, node) ? "vrrp_strict" : forced_preemption_reason(k, i, node);

        if (!reason || ka_parse_time_us(d, 0) == 0)
                return ka_parse_time_us(d, 0);
        import_add_remark(
                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                "preempt_delay: keepalived ignores this option with '%s', so the importer ignores it too; to delay "
                "the return of the virtual IP, set 'failback = \"after %s\"' in the group",
                reason, ka_format_time_us(k->im, ka_parse_time_us(d, 0)));
        return 0;
}

static const struct directive *find_nopreempt(struct keepalived_importer *k, const struct ka_instance *i,
                                              int node)
{
        const struct directive *d = directive_lookup(i->block[node], "nopreempt");

        if (!d || !forced_preemption_reason(k, i, node))
                return d;
        import_add_remark(k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                          "nopreempt: keepalived ignores this option with '%s', so the "
                          "importer ignores it too; to keep the virtual IP from moving back to a "
                          "recovered node, set 'failback = manual' in the group",
                          forced_preemption_reason(k, i, node));
        return nullptr;
}

static void convert_failback(struct keepalived_importer *k, const struct ka_instance *i, int best)
{
        int64_t delay = get_preempt_delay(k, i, best);
        struct import_item *item = i->group->item;

        if (find_nopreempt(k, i, best))
                import_set_value(k->im, item, "failback", "manual");
        else if (delay > 0)
                import_set_value(k->im, item, "failback", "after %s", ka_format_time_us(k->im, delay));
        for (int n = 0; n < k->node_count; n++) {
                const struct directive *d = find_nopreempt(k, i, n);
                directive_lookup(i->block[n], "preempt_delay");
                i->group->preempts[n] = !d;
                if (d && n != best && !find_nopreempt(k, i, best))
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                "nopreempt on node %s is not imported, because node %s has a higher priority and no nopreempt; "
                                "the node with the higher priority takes the virtual IP back when it recovers",
                                k->node[n].name, k->node[best].name);
        }
}

/* Reports an instance whose failback settings cannot be kept. All instances of a sync group become one haven
 * group, which takes its `failback` setting from the first instance. */
static void report_failback_conflict(struct keepalived_importer *k, const struct ka_instance *i)
{
        const struct import_item *failback = import_find_item(i->group->item, "failback");
        const char *has = failback ? failback->value->text : "";
        bool stays = strcmp(has, "manual") == 0;
        int best = i->group->order[0];
        int64_t delay = get_preempt_delay(k, i, best);
        const char *wants = find_nopreempt(k, i, best) ? "manual"
                            : delay ? arena_format(&k->im->arena, "after %s", ka_format_time_us(k->im, delay))
                                    : "";

        if (i->block[best] && strcmp(wants, has) != 0 && strcmp(wants, "manual") != 0)
                import_add_remark(
                        k->im, REMARK_CHANGED, i->block[best]->location, nullptr,
                        "instance %.100s differs from the first instance of sync group %.100s in nopreempt or "
                        "preempt_delay; the whole group fails back like the first instance; to change that, edit the "
                        "group's 'failback' setting",
                        i->name, i->group->name);
        for (int n = 0; n < k->node_count; n++) {
                const struct directive *d = find_nopreempt(k, i, n);
                directive_lookup(i->block[n], "preempt_delay");
                if (d && !stays)
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                "the nopreempt setting of instance %.100s is not imported, because all "
                                "instances of sync group %.100s fail back together; the setting of the first "
                                "instance applies",
                                i->name, i->group->name);
        }
}

void ka_collect_vrrp_instances(struct keepalived_importer *k)
{
        collect_instances(k);
        collect_groups(k);
        for (struct ka_instance *i = k->instance; i; i = i->next) {
                sort_nodes_by_priority(k, i);
                for (int n = 0; n < k->node_count; n++)
                        if (i->block[n] && ka_is_strict_mode(k, i, n) &&
                            i->priority[n] != VRRP_OWNER_PRIORITY)
                                import_add_remark(
                                        k->im, REMARK_CHANGED, i->block[n]->location, nullptr,
                                        "vrrp_strict: in strict mode, keepalived drops packets that are addressed to the "
                                        "virtual IP, whereas haven accepts them; if they must be dropped, add a firewall rule");
        }
}

/* Records in `k->group_by_vip` the group that each virtual IP of the instance belongs to. Virtual servers are
 * converted before the `address` sections exist, so they need this map to find their group. */
static void record_group_of_each_vip(struct keepalived_importer *k, const struct ka_instance *i,
                                     const char *word)
{
        uint8_t bits;
        struct ip ip;

        for (int n = 0; n < k->node_count; n++) {
                const struct directive *block = directive_lookup(i->block[n], word);
                for (const struct directive *d = block ? block->first : nullptr; d; d = d->next)
                        if (ip_parse_prefix(directive_word(d, 0), &ip, &bits) == 0)
                                arena_map_put(&k->group_by_vip, import_format_ip(k->im, &ip), i->group);
        }
}

void ka_add_group_sections(struct keepalived_importer *k)
{
        for (struct ka_instance *i = k->instance; i; i = i->next) {
                struct ka_group *g = i->group;
                record_group_of_each_vip(k, i, "virtual_ipaddress");
                record_group_of_each_vip(k, i, "virtual_ipaddress_excluded");
                if (g->item) {
                        report_failback_conflict(k, i);
                        continue;
                }
                g->item = import_add_section(k->im, nullptr, "group",
                                             import_unique_name(k->im, "group", g->name));
                g->item->comment = i->block[g->order[0]]->comment;
                for (int at = 0; at < g->node_count; at++)
                        import_append_value(k->im, g->item, "nodes", k->node[g->order[at]].name);
                convert_failback(k, i, g->order[0]);
        }
}

static bool tree_contains_word(const struct directive *root, const char *word)
{
        const struct directive *d = root->first;

        while (d) {
                for (size_t w = 0; w < d->count; w++)
                        if (strcmp(d->word[w], word) == 0)
                                return true;
                if (d->first) {
                        d = d->first;
                        continue;
                }
                while (d->parent && d->parent != root && !d->next)
                        d = d->parent;
                d = d->next;
        }
        return false;
}

/* Records in the node's `interfaces` setting that the interface called `device` in the shared configuration
 * is called `own` on this node. Returns false if the name `device` already refers to another interface on the
 * node. */
static bool add_interface_mapping(struct keepalived_importer *k, const struct ka_node *node,
                                  const char *device, const char *own)
{
        const struct import_item *list = import_find_item(node->item, "interfaces");
        const char *pair = arena_format(&k->im->arena, "%s=%s", device, own);

        for (const struct item_value *v = list ? list->value : nullptr; v; v = v->next)
                if (strncmp(v->text, pair, strlen(device) + 1) == 0)
                        return strcmp(v->text, pair) == 0;
        if (tree_contains_word(node->conf, device))
                return false;
        import_append_value(k->im, node->item, "interfaces", pair);
        return true;
}

/* Returns the interface name to use for a VRRP instance in the shared configuration. A node that has a
 * different name for the interface gets a name mapping. Returns NULL if no interface is specified, or if such
 * a mapping is impossible. */
static const char *get_instance_interface(struct keepalived_importer *k, const struct ka_instance *i)
{
        const char *device = nullptr;

        for (int n = 0; n < k->node_count; n++) {
                const struct directive *d = directive_lookup(i->block[n], "interface");
                if (d && device && strcmp(device, directive_word(d, 1)) != 0 &&
                    !add_interface_mapping(k, &k->node[n], device, directive_word(d, 1))) {
                        import_add_remark(
                                k->im, REMARK_CHANGED, d->location, nullptr,
                                "interface %.50s is called %.50s on another node, so the new configuration names no interface (setting 'device'); each node uses the interface that has an address in the subnet of the "
                                "virtual IP",
                                directive_word(d, 1), device);
                        return nullptr;
                }
                device = d && !device ? directive_word(d, 1) : device;
        }
        return device;
}

/* Sets `broadcast` to the address `given`, unless haven would derive the same address itself. In keepalived,
 * "+" means the last address of the subnet, and "-" means the first. */
static void convert_broadcast(struct keepalived_importer *k, struct import_item *address, const struct ip *ip,
                              uint8_t bits, const char *given)
{
        struct ip last = *ip, first = ip_network(ip, bits), broadcast;

        for (int bit = bits; bit < 32; bit++)
                last.bytes[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
        if (!*given || strcmp(given, "+") == 0 || (strcmp(given, "-") == 0 && bits > 30))
                return;
        if (strcmp(given, "-") == 0)
                given = import_format_ip(k->im, &first);
        if (ip_parse(given, &broadcast) != 0 || !ip_equal(&broadcast, &last) || bits == 31)
                import_set_value(k->im, address, "broadcast", "%s", given);
}

/* The options that follow the IP address in a line of a virtual_ipaddress block. */
struct ka_address_options {
        /* the interface given with "dev"; NULL means the interface of the vrrp_instance */
        const char *device;
        const char *label, *broadcast;
};

static struct ka_address_options parse_address_options(struct keepalived_importer *k,
                                                       const struct directive *d)
{
        struct ka_address_options words = {.label = "", .broadcast = ""};

        for (size_t w = 1; w < d->count; w++) {
                const char *word = d->word[w], *value = directive_word(d, w + 1);
                if (strcmp(word, "dev") == 0) {
                        words.device = value;
                } else if (strcmp(word, "label") == 0) {
                        words.label = import_interface_label(value);
                } else if (strcmp(word, "scope") == 0) {
                        if (strcmp(value, "global") != 0)
                                import_add_remark(
                                        k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                        "scope %.50s is not imported, because haven always adds virtual IPs "
                                        "with global scope",
                                        value);
                } else if (TEXT_IS_ONE_OF(word, "brd", "broadcast")) {
                        words.broadcast = value;
                } else {
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                "address option %.50s is not imported, because haven has no equivalent",
                                word);
                        continue;
                }
                w++;
        }
        return words;
}

/* Returns true if this virtual IP has already been imported; otherwise records it and returns false. An
 * address from an earlier node's file is always a duplicate. Within one file, it is a duplicate only on the
 * same interface, because an address such as fe80::1 is often on several. */
static bool test_and_mark_vip_imported(struct keepalived_importer *k, struct arena_map *drafted,
                                       const char *address, int node, const char *device)
{
        const struct ka_node *first = arena_map_get(drafted, address);
        const char *key = arena_format(&k->im->arena, "%s %s", address, device ? device : "");

        if ((first && first != &k->node[node]) || arena_map_get(drafted, key))
                return true;
        arena_map_put(drafted, address, &k->node[node]);
        arena_map_put(drafted, key, &k->node[node]);
        return false;
}

/* If keepalived gives this virtual IP a virtual MAC address (use_vmac), sets `mac` in the `address` section
 * and returns true. The MAC address is that of RFC 5798, section 7.3, unless `use_vmac` gives all of it or
 * its first five bytes. */
static bool convert_virtual_mac(struct keepalived_importer *k, const struct ka_instance *i, int node,
                                const char *device, struct import_item *address)
{
        struct directive *own = directive_lookup(i->block[node], "interface");

        if (device && (!own || strcmp(device, directive_word(own, 1)) != 0))
                return false;
        const struct directive *vmac = directive_lookup(i->block[node], "use_vmac");
        if (!vmac)
                return false;
        for (int n = 0; n < k->node_count; n++)
                directive_lookup(i->block[n], "use_vmac");
        const struct directive *id = directive_lookup(i->block[node], "virtual_router_id");
        const char *given = directive_word(vmac, strchr(directive_word(vmac, 1), ':') ? 1 : 2);
        long number = id ? strtol(directive_word(id, 1), nullptr, 10) : 0;
        size_t colons = 0;

        if (!strchr(given, ':'))
                given = is_ipv6_instance(i->block[node]) ? "00:00:5e:00:02" : "00:00:5e:00:01";
        for (const char *at = given; *at; at++)
                colons += *at == ':' && at[1];
        if (colons >= 5)
                import_set_value(k->im, address, "mac", "%s", given);
        else if (number >= 1 && number <= 255)
                import_set_value(k->im, address, "mac", "%.14s:%02lx", given, number);
        else
                import_add_remark(
                        k->im, REMARK_NEEDS_EDIT, vmac->location, address,
                        "use_vmac requires a virtual_router_id from 1 to 255; add the setting 'mac' to this address");
        import_add_remark(
                k->im, REMARK_CHANGED, vmac->location, nullptr,
                "use_vmac: haven keeps the virtual MAC address, but its macvlan interface has another name, which starts with hv; update firewall rules that name keepalived's interface");
        return true;
}

static void convert_address(struct keepalived_importer *k, const struct ka_instance *i, int node,
                            struct directive *d, struct arena_map *drafted)
{
        const struct ka_address_options words = parse_address_options(k, d);
        const char *device = words.device, *name, *title;
        bool has_prefix = strchr(directive_word(d, 0), '/');
        uint8_t bits;
        struct ip ip;

        if (ip_parse_prefix(directive_word(d, 0), &ip, &bits) != 0) {
                struct import_item *odd =
                        import_add_section(k->im, i->group->item, "address", directive_word(d, 0));
                import_add_remark(
                        k->im, REMARK_NEEDS_EDIT, d->location, odd,
                        "%.100s is not a valid IP address; replace it with the intended address in the new "
                        "configuration",
                        directive_word(d, 0));
                return;
        }
        name = import_format_ip(k->im, &ip);
        device = device ? device : get_instance_interface(k, i);
        if (test_and_mark_vip_imported(k, drafted, name, node, device)) {
                if (arena_map_get(drafted, name) == &k->node[node])
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                "virtual IP %s is listed twice for one interface, and only the first line is imported; "
                                "check its group, prefix length and label in the new configuration",
                                name);
                return;
        }
        title = arena_format(&k->im->arena, device || has_prefix ? "%s/%d" : "%s/PREFIX", name, bits);
        struct import_item *a = import_add_section(k->im, i->group->item, "address", title);
        a->comment = d->comment;
        a->inline_comment = d->inline_comment;
        if (device)
                import_set_value(k->im, a, "device", "%s", device);
        bool has_mac = convert_virtual_mac(k, i, node, words.device, a);
        if (*words.label && has_mac)
                import_add_remark(
                        k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                        "the label is not imported, because haven cannot label an address that has a virtual MAC address");
        else if (*words.label && ip.family == AF_INET)
                import_set_value(k->im, a, "label", "%s", words.label);
        if (ip.family == AF_INET)
                convert_broadcast(k, a, &ip, bits, words.broadcast);
        ka_convert_garp_refresh(k, i, a);
        if (!has_prefix && device)
                import_add_remark(
                        k->im, REMARK_CHANGED, d->location, a,
                        "this address has no prefix length, so the importer added /%d, which is also "
                        "keepalived's default",
                        bits);
        else if (!has_prefix)
                import_add_remark(k->im, REMARK_NEEDS_EDIT, d->location, a,
                                  "replace PREFIX with the prefix length of the network of %s, such as 24",
                                  name);
}

void ka_convert_addresses(struct keepalived_importer *k)
{
        static const char *const blocks[] = {"virtual_ipaddress", "virtual_ipaddress_excluded"};
        struct arena_map drafted = {.arena = &k->im->arena};

        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int at = 0; at < 2 * i->group->node_count; at++) {
                        int node = i->group->order[at / 2];
                        for (struct directive *block = directive_lookup(i->block[node], blocks[at % 2]);
                             block; block = directive_lookup_next(block))
                                for (struct directive *d = block->first; d; d = d->next) {
                                        d->used = true;
                                        convert_address(k, i, node, d, &drafted);
                                }
                }
}

/* Returns the address in canonical form without its prefix length, or NULL if the word is not an address. */
static const char *canonical_address(struct keepalived_importer *k, const char *word)
{
        struct ip ip;

        if (ip_parse(arena_strndup(&k->im->arena, word, strcspn(word, "/")), &ip) != 0)
                return nullptr;
        return import_format_ip(k->im, &ip);
}

static void report_missing_vips_in_block(struct keepalived_importer *k, const struct directive *in,
                                         const struct arena_map *drafted)
{
        for (const struct directive *d = in->first; d; d = d->next) {
                bool addresses = text_starts_with(directive_word(in, 0), "virtual_ipaddress") ||
                                 text_starts_with(directive_word(d, 0), "virtual_ipaddress");
                for (size_t w = 0; addresses && w < d->count; w++) {
                        const char *address = canonical_address(k, d->word[w]);
                        if (address && !arena_map_get(drafted, address) &&
                            !(w && text_list_contains("brd,broadcast,peer", d->word[w - 1])))
                                import_add_remark(
                                        k->im, REMARK_UNSAFE, d->location, nullptr,
                                        "virtual IP %s is missing from the new configuration; add an "
                                        "'address' section for it to a group",
                                        address);
                }
                report_missing_vips_in_block(k, d, drafted);
        }
}

/* Searches the keepalived files for virtual IPs, and reports each one that is missing from the generated
 * configuration. This check is independent of the conversion code, so that it catches addresses that the
 * conversion has dropped. */
void ka_report_missing_vips(struct keepalived_importer *k)
{
        struct arena_map drafted = {.arena = &k->im->arena};

        for (const struct import_item *group = k->im->root.first; group; group = group->next)
                for (struct import_item *i = group->first; i; i = i->next) {
                        const char *address = i->is_section && strcmp(i->keyword, "address") == 0
                                                      ? canonical_address(k, i->title)
                                                      : nullptr;
                        if (address)
                                arena_map_put(&drafted, address, i);
                }
        for (int n = 0; n < k->node_count; n++)
                report_missing_vips_in_block(k, k->node[n].conf, &drafted);
}
