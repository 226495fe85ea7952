/* Kept connections in haven-core (keep.h). Each node publishes its MAC address and its own IP address in each
 * network of such a group in advance, as the notes "mac NETWORK NODE" and "ip NETWORK NODE", so that a new owner
 * can forward from its first packet on. */
#include "daemon/core/group/keep.h"

#include "base/file.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/group/health.h"
#include "daemon/core/problems/problems.h"

#include <inttypes.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NOTE_NAME_SIZE (IP_TEXT_SIZE + NAME_SIZE + 16)
/* For how long a restarted haven-core takes a node that it has not heard yet for a keeper. */
#define FIRST_HEARTBEAT_TIMEOUT span_s(5)

static const char *format_note_name(const struct core *core, const char *kind,
                                    const struct config_resource *r, int node,
                                    char name[static NOTE_NAME_SIZE])
{
        struct ip network = ip_network(&r->address.ip, r->address.prefix);
        char ip[IP_TEXT_SIZE];

        text_format(name, NOTE_NAME_SIZE, "%s %s/%u %s", kind, ip_format(&network, ip), r->address.prefix,
                    core->config->node[node].name);
        return name;
}

/* Returns "" if the node has not published the note. */
static const char *get_note(struct core *core, const char *kind, const struct config_resource *r, int node)
{
        char name[NOTE_NAME_SIZE];
        const char *text = core_attribute_ops.get(core, format_note_name(core, kind, r, node, name));

        return text ? text : "";
}

static void publish_note(struct core *core, const char *kind, const struct config_resource *r,
                         const char *text)
{
        char name[NOTE_NAME_SIZE];

        if (strcmp(get_note(core, kind, r, core->self), text) != 0)
                (void)core_attribute_ops.put(core, format_note_name(core, kind, r, core->self, name), text);
}

static void publish_addresses(struct core *core, const struct config_resource *r, const struct address *a)
{
        struct ip own = vip_host_address_on_interface(a);
        char mac[MAC_TEXT_SIZE], ip[IP_TEXT_SIZE];

        publish_note(core, "mac", r, mac_format(address_interface_mac(a), mac));
        publish_note(core, "ip", r, ip_format(&own, ip));
}

static bool get_mac(struct core *core, const struct config_resource *r, int node, struct mac *ret_mac)
{
        struct ether_addr mac;

        if (!ether_aton_r(get_note(core, "mac", r, node), &mac))
                return false;
        memcpy(ret_mac->bytes, &mac, sizeof(ret_mac->bytes));
        return true;
}

bool core_is_keeper(const struct core *core, int group, int node)
{
        struct peer_liveness peer = cluster_get_peer_liveness(core->cluster, (uint8_t)node);
        instant now = instant_now();

        if (peer.ever_heard && peer.heard.us == INSTANT_LONG_AGO.us)
                return instant_before(now, instant_add(peer.silent_from, FIRST_HEARTBEAT_TIMEOUT));
        return cluster_kept_connections(core->cluster, (uint8_t)group, (uint8_t)node) > 0 ||
               core_group_state_on(core, group, node, now) == GROUP_STOPPING;
}

static void set_keepers(struct core *core, int group, const struct config_resource *r, struct address *a)
{
        struct mac keeper[NODES_MAX];
        size_t count = 0;

        for (int i = 0; i < (int)core->config->node_count; i++)
                if (i != core->self && core_is_keeper(core, group, i) && get_mac(core, r, i, &keeper[count]))
                        count++;
        address_set_keepers(a, keeper, count);
}

/* Ends the kept connections that cannot continue. A hung service would never answer them, and would also get the
 * new connections of this node's own programs. */
static void check_kept_connections(struct core *core, int group, const struct config_resource *r,
                                   struct address *a)
{
        const struct assignment *to = core_assignment(core, group);
        struct address_owner owner = {0};
        char failure[CLUSTER_TEXT_SIZE];

        core_health_describe_failure(core, failure, sizeof(failure));
        if (core_has_obstacle(core, group, OBSTACLE_LOCAL_SERVICE))
                text_copy(failure, sizeof(failure), "the service has failed on this node");
        if (failure[0]) {
                address_end_keeping(a, failure);
        } else if (to && to->owner != NODE_NONE && to->owner != core->self &&
                   get_mac(core, r, to->owner, &owner.mac)) {
                (void)ip_parse(get_note(core, "ip", r, to->owner), &owner.ip);
                owner.has_started =
                        core_group_state_on(core, group, to->owner, instant_now()) == GROUP_STARTED;
                owner.heard = cluster_get_peer_liveness(core->cluster, to->owner).heard;
                address_follow_owner(a, &owner);
        }
}

/* Every event leads to core_keep_update() again. The cluster logic ignores this one unless the group is
 * stopping, so an unguarded report could recurse without end. */
static void report_kept_connections(struct core *core, uint8_t group, uint32_t kept)
{
        static bool reporting;

        if (reporting || kept == cluster_kept_connections(core->cluster, group, (uint8_t)core->self))
                return;
        reporting = true;
        core_dispatch_event(core,
                            &(struct cluster_event){.type = CLUSTER_EV_KEPT, .group = group, .kept = kept});
        reporting = false;
}

void core_keep_update(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        bool is_used = g->policy.keep_connections.us || core->started[group].had_keep_setting;
        size_t n = 0;

        core->started[group].had_keep_setting = g->policy.keep_connections.us > 0;
        for (const struct config_resource *r = g->resource; is_used && r < g->resource + g->resource_count;
             r++) {
                struct address *a =
                        r->kind == RESOURCE_ADDRESS ? engine_get_address(core->engine, group, n++) : nullptr;
                if (a && g->policy.keep_connections.us)
                        publish_addresses(core, r, a);
                if (a)
                        set_keepers(core, group, r, a);
                if (a && address_kept_connections(a))
                        check_kept_connections(core, group, r, a);
        }
        report_kept_connections(core, (uint8_t)group, engine_kept_connections(core->engine, group));
}

/* A restarted haven-core repeats the stop under the same epoch, and finds its deadline in the run directory. The
 * state machine ends those connections at once if they are no longer allowed. */
void core_keep_prepare_stop(struct core *core, const struct cluster_action *a)
{
        const struct config_group *g = &core->config->group[a->group];
        const char *path = PATH_FORMAT("%s/kept-%08" PRIx32, core->options.run_dir, g->id);
        instant until = instant_add(instant_now(), g->policy.keep_connections);
        bool keeps = a->keep_connections && !core_has_obstacle(core, a->group, OBSTACLE_TOLERATED_CHECK);
        char text[64];
        struct epoch epoch;

        if (keeps) {
                text_format(text, sizeof(text), "%" PRIu32 ".%" PRIu32 " %" PRId64 "\n", a->epoch.term,
                            a->epoch.n, until.us);
                (void)file_write_text(path, text, 0600);
        } else if (g->policy.keep_connections.us) {
                keeps = !core->started[a->group].keeps_connections && core->inherited.shared->core > 1 &&
                        file_read_text(path, text, sizeof(text)) > 0 &&
                        sscanf(text, "%" SCNu32 ".%" SCNu32 " %" SCNd64, &epoch.term, &epoch.n, &until.us) ==
                                3 &&
                        epoch_equal(epoch, a->epoch);
                if (!keeps)
                        (void)unlink(path);
        }
        core->started[a->group].keeps_connections = keeps;
        engine_keep_connections(core->engine, a->group,
                                keeps ? span_between(instant_now(), until) : SPAN_ZERO);
}

void core_keep_expect_keepers(struct core *core)
{
        for (const struct config_group *g = core->config->group;
             g < core->config->group + core->config->group_count; g++)
                for (size_t i = 0; g->policy.keep_connections.us && i < g->resource_count; i++)
                        if (g->resource[i].kind == RESOURCE_ADDRESS)
                                vip_expect_keepers(core->vip_manager, &g->resource[i].address.ip);
}

static bool find_obstacle(struct core *core, int group, const struct config_resource *r,
                          const struct address *a, char text[static PROBLEM_TEXT_SIZE])
{
        struct mac mac;

        if (address_find_keep_obstacle(a, text, PROBLEM_TEXT_SIZE))
                return true;
        for (int i = 0; i < (int)core->config->node_count; i++)
                if ((i == core->self || core_is_keeper(core, group, i)) && !get_mac(core, r, i, &mac)) {
                        text_format(text, PROBLEM_TEXT_SIZE, "the MAC address of %s has not been published",
                                    core->config->node[i].name);
                        return true;
                }
        return false;
}

static void raise_group_problem(struct core *core, int group, struct problem_sink to)
{
        const struct config_group *g = &core->config->group[group];
        char text[PROBLEM_TEXT_SIZE];
        size_t n = 0;

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                struct address *a =
                        r->kind == RESOURCE_ADDRESS ? engine_get_address(core->engine, group, n++) : nullptr;
                if (a && find_obstacle(core, group, r, a, text)) {
                        problem_raise(&to, &problem_connections_not_kept,
                                      "a switchover to or from %s resets the connections of %s: %s", to.node,
                                      r->name, text);
                        return;
                }
        }
}

void core_keep_raise_problems(struct core *core, const struct problem_sink *to)
{
        for (int i = 0; i < (int)core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                if (g->policy.keep_connections.us && core_group_has_node(g, core->self))
                        raise_group_problem(core, i, SINK_FOR(to, "group", g->name));
        }
}
