/* Raises the problems of the interfaces and gateways that virtual IPs use, and decides whether this node is
 * cut off from its clients.
 *
 * A gateway that does not reply may itself have failed, and moving the groups would then not help. A node
 * therefore counts as cut off only if another node can reach the gateway. The nodes learn this from each
 * other's lists of problems. Every node reports an unresponsive gateway immediately, as an unconfirmed
 * problem, and probes the gateway every second while another node reports it. So if another node does not
 * report the problem for several seconds, that node must be able to reach the gateway. Only then do the
 * groups move.
 *
 * Serial and disk links carry no lists of problems. If only such a link remains, a node counts as cut off when it
 * reaches neither the gateway nor the other node on the interface. After the failure of a switch, that is true of all
 * nodes. The groups then stay, because the active node is the last to count as cut off and the first to recover. */
#include "daemon/core/problems/problems.h"

#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "daemon/core/problems/inspection.h"
#include "net/address/reachability.h"
#include "resource/types/address/address_provider.h"

#include <string.h>

#define MISSED_PROBES_TO_SUSPECT 2
#define MISSED_PROBES_TO_CONFIRM 5
#define REPLIES_TO_RECOVER       3

/* This node counts as cut off from the gateway when its isolation score reaches this threshold. A separate
 * score is kept for each other node. The gateway is probed once a second. Each probe that fails here, while
 * the other node seems to reach the gateway, adds one of the amounts below; ISOLATION_SCORE_LINK_UP is the
 * normal amount. */
#define ISOLATION_SCORE_THRESHOLD 16
#define ISOLATION_SCORE_LINK_UP   1
/* Added to the isolation score for a failed gateway probe if the other node's heartbeats do not arrive on
 * that interface either. */
#define ISOLATION_SCORE_LINK_DOWN 4
/* Replaces ISOLATION_SCORE_LINK_DOWN on the active node if only a serial or disk link remains. */
#define ISOLATION_SCORE_ACTIVE_ALONE 2
/* Added to the isolation score for a failed probe if the gateway has never replied to this node, and no group
 * that uses the gateway runs here. The amount is high because declaring this node isolated then moves no
 * group, and doing so early keeps groups from failing back to it. */
#define ISOLATION_SCORE_NEW_GATEWAY 8

#define INTERFACE_FAULTS_MAX 32

static_assert(NODES_MAX <= REACHABILITY_NODES_MAX && GROUPS_MAX <= 64,
              "the survey has room for all nodes and groups");

static uint64_t node_group_mask(const struct core *core, int node)
{
        uint64_t groups = 0;

        for (size_t g = 0; g < core->config->group_count; g++)
                groups |= (uint64_t)core_group_has_node(&core->config->group[g], node) << g;
        return groups;
}

/* Returns a copy of the problem sink `to` for reporting a fault of `object` that affects the groups in the
 * bit mask `groups`. If exactly one group is affected, the problem names it. A fault that affects several
 * groups is reported once, without a group. */
static struct problem_sink problem_sink_for_groups(const struct core *core, const struct problem_sink *to,
                                                   uint64_t groups, const char *object)
{
        struct problem_sink about = *to;

        about.object = object;
        if (__builtin_popcountll(groups) == 1)
                about.group = core->config->group[__builtin_ctzll(groups)].name;
        return about;
}

/* Returns whether a problem that affects `groups` may have its `disqualifies` flag set, which makes this node
 * ineligible. The flag can apply only to a single group or to all groups of the node. For any other set of
 * groups, it would also exclude groups that are not affected. */
static bool can_disqualify_only_these_groups(const struct core *core, uint64_t groups)
{
        return __builtin_popcountll(groups) == 1 || groups == node_group_mask(core, core->self);
}

/* Returns the first unicast heartbeat link on the interface, or -1. If `family` is not 0, only links of that
 * address family are considered. */
static int find_link_on_interface(struct core *core, const char *device, sa_family_t family)
{
        char name[VIP_IFNAME_SIZE];
        bool carrier;

        for (int link = 0; link < (int)core->config->link_count; link++) {
                const struct ip *own = config_link_local_ip(core->config, link, core->self);
                if (own && core->config->link[link].type == LINK_UDP && (!family || own->family == family) &&
                    vip_find_interface(core->vip_manager, own, name, &carrier) && !strcmp(name, device))
                        return link;
        }
        return -1;
}

/* --- Address roles and interfaces --- */

struct interface_faults {
        size_t count;
        struct interface_fault {
                char object[PROBLEM_OBJECT_SIZE];
                const struct address *address;
                uint64_t groups;
                uint64_t needed_by; /* The groups in which the interface has a required address. */
                char unserved[PROBLEM_TEXT_SIZE / 2]; /* Those addresses whose group runs here. */
        } item[INTERFACE_FAULTS_MAX];
};

static void add_interface_fault(struct interface_faults *faults, const struct config_resource *r,
                                const struct address *a, uint64_t group, bool runs_here)
{
        const char *device = address_ifindex(a) ? address_device(a) : config_as_address(r)->device;
        struct ip network = ip_network(&config_as_address(r)->ip, config_as_address(r)->prefix);
        char object[PROBLEM_OBJECT_SIZE], ip[IP_TEXT_SIZE];
        size_t i = 0;

        if (device[0])
                text_format(object, sizeof(object), "interface %s", device);
        else
                text_format(object, sizeof(object), "network %s/%u", ip_format(&network, ip),
                            config_as_address(r)->prefix);
        while (i < faults->count && strcmp(faults->item[i].object, object) != 0)
                i++;
        if (i == INTERFACE_FAULTS_MAX)
                return;
        if (i == faults->count) {
                faults->item[faults->count++] = (struct interface_fault){.address = a};
                text_copy(faults->item[i].object, sizeof(faults->item[i].object), object);
        }
        faults->item[i].groups |= group;
        faults->item[i].needed_by |= config_resource_is_independent(r) ? 0 : group;
        char *list = faults->item[i].unserved;
        size_t used = strlen(list);
        if (runs_here && !config_resource_is_independent(r))
                text_format(list + used, sizeof(faults->item[i].unserved) - used, "%s%s", used ? ", " : "",
                            r->name);
}

static void raise_interface_fault(const struct core *core, const struct problem_sink *to,
                                  const struct interface_fault *f)
{
        struct problem_sink about =
                problem_sink_for_groups(core, to, f->needed_by ? f->needed_by : f->groups, f->object);
        const struct problem_type *type =
                address_ifindex(f->address) ? &problem_interface_down : &problem_interface_missing;

        about.warnings_only = !f->needed_by;
        struct problem *p = problem_raise(&about, type, "%s cannot serve virtual IPs: %s%s%s", to->node,
                                          address_status_text(f->address),
                                          f->unserved[0] ? "; no node serves " : "", f->unserved);
        p->disqualifies = f->needed_by && can_disqualify_only_these_groups(core, f->needed_by);
        if (f->unserved[0])
                p->severity = SEVERITY_SERVICE_DOWN;
}

static enum address_holder get_address_holder(const struct core *core, int group, instant now, int *ret_owner)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);
        char text[CLUSTER_TEXT_SIZE];
        enum group_state state = cluster_group_state(core->cluster, (uint8_t)group, now, text, sizeof(text));

        if (g->everywhere)
                return HOLDER_UNKNOWN;
        if (state == GROUP_STARTED && a && a->owner != NODE_NONE) {
                *ret_owner = a->owner;
                return a->owner == core->self ? HOLDER_SELF : HOLDER_PEER;
        }
        for (size_t i = 0; state == GROUP_STOPPED && i < g->node_count; i++)
                if (core_is_offline(core, g->node[i], now))
                        /* A node of the group is offline, so the group might be running on the other side of
                         * a network partition. */
                        return HOLDER_UNKNOWN;
        return state == GROUP_STOPPED ? HOLDER_NOBODY : HOLDER_UNKNOWN;
}

static void update_expected_vip_holders(struct core *core, int group, instant now,
                                        struct interface_faults *faults)
{
        const struct config_group *g = &core->config->group[group];
        uint64_t bit = (uint64_t)core_group_has_node(g, core->self) << group;
        enum address_holder holder = HOLDER_UNKNOWN;
        size_t index = 0;
        int owner = -1;

        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                struct address *a = r->kind == RESOURCE_ADDRESS
                                            ? engine_get_address(core->engine, group, index++)
                                            : nullptr;
                if (!a)
                        continue;
                if (index == 1 && bit)
                        holder = get_address_holder(core, group, now, &owner);
                /* The network of an independent address does not count for or against a node. */
                struct address_role role = {.group = config_resource_is_independent(r) ? 0 : bit,
                                            .holder = r->stopped ? HOLDER_UNKNOWN : holder};
                int link = holder == HOLDER_PEER ? find_link_on_interface(core, address_device(a),
                                                                          config_as_address(r)->ip.family)
                                                 : -1;
                const struct ip *peer = link >= 0 ? config_link_local_ip(core->config, link, owner) : nullptr;
                if (peer)
                        role.peer = *peer;
                else if (holder == HOLDER_PEER)
                        /* This node does not know the active node's own address on this network. It therefore
                         * cannot tell whether a reply for the virtual IP comes from the active node or from a
                         * conflicting host, and leaves that check to the active node. */
                        role.holder = HOLDER_UNKNOWN;
                text_copy(role.silent_node, sizeof(role.silent_node),
                          core_inspection_find_silent_node(core, address_conflicting_mac(a)));
                address_set_role(a, &role);
                if (bit && !r->stopped && !address_has_carrier(a))
                        add_interface_fault(faults, r, a, bit, holder == HOLDER_SELF);
        }
}

/* Tells the state machine to which node the cloud providers still route all addresses of the group. */
static void report_provider_holder(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        bool first = true;
        int holder = -1;

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                if (config_as_address(r)->provider.type == PROVIDER_NONE || config_resource_is_independent(r))
                        continue;
                int node =
                        address_provider_find_holder(&core_attribute_ops, core, core->config, &r->address.ip);
                holder = first || node == holder ? node : -1;
                first = false;
        }
        if (!first)
                core_dispatch_event(
                        core, &(struct cluster_event){.type = CLUSTER_EV_PROVIDER_HOLDER,
                                                      .group = (uint8_t)group,
                                                      .node = holder < 0 ? NODE_NONE : (uint8_t)holder});
}

/* --- Gateways --- */

/* Returns whether `node` reports any problem about `object`, which names a gateway or another neighbor on the
 * network. */
static bool node_reports_problem(const struct core *core, int node, const char *object)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (size_t i = 0; i < list->count; i++)
                if (!strcmp(list->item[i].object, object) &&
                    !strcmp(list->item[i].node, core->config->node[node].name))
                        return true;
        return false;
}

static bool is_probe_result(const struct problem *p)
{
        return problem_is(p, &problem_gateway_unreachable) && !text_starts_with(p->object, "node ");
}

/* Returns whether `node` might be unable to reach the gateway even though it reports no such problem. That is
 * the case if its problem report is missing. It is also the case if the node has no usable interface or no
 * gateway for `groups`, because it is then not probing the gateway at all. */
static bool is_peer_gateway_state_unknown(const struct core *core, int node, uint64_t groups)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (size_t i = 0; i < list->count; i++) {
                const struct problem *p = &list->item[i];
                if (strcmp(p->node, core->config->node[node].name) != 0)
                        continue;
                int group = config_find_group(core->config, p->group);
                if (group >= 0 && !(groups >> group & 1))
                        continue;
                if (problem_is(p, &problem_report_missing) ||
                    (problem_type_of(p->code)->lacks_network && !is_probe_result(p)))
                        return true;
        }
        return false;
}

static bool is_cluster_node(const struct core *core, const struct ip *ip)
{
        for (size_t i = 0; i < core->config->node_count; i++)
                for (size_t j = 0; j < core->config->node[i].address_count; j++)
                        if (ip_equal(config_local_ip(&core->config->node[i],
                                                     &core->config->node[i].address[j]),
                                     ip))
                                return true;
        return false;
}

static uint8_t score_missed_probe(const struct neighbor *n, bool link_down, bool alone)
{
        if (!n->has_active_vip && n->answered.us == INSTANT_LONG_AGO.us)
                return ISOLATION_SCORE_NEW_GATEWAY;
        if (n->has_active_vip && alone)
                return ISOLATION_SCORE_ACTIVE_ALONE;
        return link_down ? ISOLATION_SCORE_LINK_DOWN : ISOLATION_SCORE_LINK_UP;
}

static void update_isolation_score(struct core *core, struct neighbor *n, const char *object, instant now)
{
        bool fails = n->misses > 0 && n->is_essential && !n->error && !is_cluster_node(core, &n->ip);
        int link = find_link_on_interface(core, n->device, 0);

        n->urgent = false;
        if (n->replies >= (n->has_active_vip ? 1 : REPLIES_TO_RECOVER) || (!n->is_essential && n->misses > 0))
                n->isolated = false;
        for (int i = 0; i < (int)core->config->node_count; i++) {
                bool is_peer = i != core->self && node_group_mask(core, i) & n->groups &&
                               !core_is_offline(core, i, now);
                bool down = is_peer && link >= 0 && !core_link_works(core, i, link, now),
                     silent = is_peer && node_reports_problem(core, i, object);
                bool reports = is_peer && core_working_network_links(core, i, now), alone = down && !reports;

                n->urgent |= down || silent;
                if (!fails ||
                    !(alone || (reports && !silent && !is_peer_gateway_state_unknown(core, i, n->groups))))
                        n->isolation_score[i] = 0;
                else if (n->missed && !n->isolated)
                        n->isolation_score[i] += score_missed_probe(n, down, alone);
                n->isolated |= n->isolation_score[i] >= ISOLATION_SCORE_THRESHOLD;
        }
}

static void check_neighbor(struct core *core, const struct problem_sink *to, struct neighbor *n)
{
        char object[PROBLEM_OBJECT_SIZE] = "", ip[IP_TEXT_SIZE];
        const struct problem_sink about = problem_sink_for_groups(core, to, n->groups, object);
        const struct problem_type *type =
                n->is_essential ? &problem_gateway_unreachable : &problem_neighbor_unreachable;
        struct problem *p;

        text_format(object, sizeof(object), "%s %s", n->is_gateway ? "gateway" : "neighbor",
                    ip_format(&n->ip, ip));
        update_isolation_score(core, n, object, to->now);
        if (!n->isolated && n->answered.us != INSTANT_LONG_AGO.us &&
            n->misses < (n->urgent ? 1 : MISSED_PROBES_TO_SUSPECT))
                return;
        if (n->error)
                p = problem_raise(&about, type, "%s cannot probe %s on %s: %s", to->node, ip, n->device,
                                  strerror(-n->error));
        else
                p = problem_raise(&about, type, "%s does not reply to %s from %s on %s%s", ip,
                                  n->ip.family == AF_INET ? "ARP requests" : "neighbor solicitations",
                                  to->node, n->device,
                                  n->isolated ? "; haven prefers another node that reaches it" : "");
        if (n->error)
                problem_set_remedy(
                        p,
                        "on that node, check that %s is up and that havend may use packet sockets (CAP_NET_RAW)",
                        n->device);
        p->confirmed = n->isolated || n->misses >= MISSED_PROBES_TO_CONFIRM;
        /* Keep groups away from this node only if it counts as cut off. If the gateway itself has failed,
         * moving the groups would not help. */
        p->disqualifies = n->isolated && can_disqualify_only_these_groups(core, n->groups);
        if (n->is_essential && n->has_active_vip)
                p->severity = SEVERITY_SERVICE_DOWN;
}

/* Handles the case that this node has no gateway at all, while another node reports that its gateway is
 * unreachable. This node must then raise a problem too. The other node would otherwise take this node's
 * silence as proof that this node can reach that gateway. */
static void report_missing_gateway(const struct core *core, const struct problem_sink *to, uint64_t groups)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (size_t i = 0; groups && i < list->count; i++) {
                const struct problem *p = &list->item[i];
                int group = config_find_group(core->config, p->group);
                if (strcmp(p->code, problem_gateway_unreachable.code) != 0 ||
                    text_starts_with(p->object, "node ") || !strcmp(p->node, to->node) ||
                    (group >= 0 && !(groups >> group & 1)))
                        continue;
                struct problem *own = problem_raise(
                        to, &problem_gateway_unreachable,
                        "%s has no default route on the interfaces of its virtual IPs, but %s uses %s",
                        to->node, p->node, p->object);
                own->confirmed = p->confirmed;
                problem_set_remedy(own, "add the default route on that node");
                return;
        }
}

void core_raise_address_problems(struct core *core, const struct problem_sink *to)
{
        struct interface_faults faults;
        bool has_gateway = false;
        uint64_t groups = 0;

        faults.count = 0;
        for (int g = 0; g < (int)core->config->group_count; g++) {
                update_expected_vip_holders(core, g, to->now, &faults);
                report_provider_holder(core, g);
                groups |= (uint64_t)(engine_get_address(core->engine, g, 0) != nullptr) << g;
        }
        for (size_t i = 0; i < faults.count; i++)
                raise_interface_fault(core, to, &faults.item[i]);
        for (struct neighbor *n = reachability_collect_replies(core->vip_manager, to->now); n; n = n->next) {
                /* Drop the groups that a reload has removed since the neighbors were last probed. */
                n->groups &= groups;
                check_neighbor(core, to, n);
                has_gateway = true;
        }
        if (!has_gateway && faults.count == 0)
                report_missing_gateway(core, to, groups & node_group_mask(core, core->self));
        reachability_send_probes(core->vip_manager, to->now);
}
