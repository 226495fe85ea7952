/* Raises the problems of the heartbeat links. Each link has at most one problem for each code, regardless of
 * which nodes observe it. */
#include "daemon/core/problems/problems.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "daemon/core/core.h"
#include "net/heartbeat/size_test.h"

#include <string.h>

/* Estimate of how many bytes a failover can add to the encoded replicated state, for each group and for each
 * node. The heartbeat links are tested with packets that are large enough for this growth. A group's entry
 * can gain a former owner that might still run it, the source node of a move, a failure record and an epoch
 * that has ended. A node's entry can gain its fencing state. */
#define STATE_GROWTH_BYTES_PER_GROUP 51
#define STATE_GROWTH_BYTES_PER_NODE  14

#define SAMPLE_INTERVAL     span_ms(900)
#define RECENT_SAMPLES_MASK ((1ULL << 40) - 1)
/* A link is reported as unstable if it was interrupted this often in the last 40 samples
 * (RECENT_SAMPLES_MASK). */
#define UNSTABLE_LINK_INTERRUPTIONS 5

/* For each other node and each link, the recent samples of the link's state, one per bit, with the newest in
 * bit 0. A bit is set if the link was not up. */
static uint64_t link_down_history[NODES_MAX][LINKS_MAX];
static instant next_sample;

/* Explains why a node appears to be offline if its heartbeats arrive with the wrong key or cluster name.
 *
 * Rejected packets are not authenticated, so they affect only what operators are told, and never a decision
 * of the cluster. */

/* How long a report of rejected packets stays valid. This is a little more than a minute, because the
 * transport reports each node's rejected packets only once a minute. */
#define REPORT_MAX_AGE       span_s(70)
#define REJECTION_WINDOW_MIN span_s(3)

static void describe_mismatch(const struct core *core, enum packet_result why, struct state_reason *reason)
{
        if (why == PACKET_OTHER_CLUSTER) {
                state_reason_set(reason, CODE_CLUSTER_MISMATCH, "uses a different cluster name");
                state_reason_add_advice(
                        reason,
                        "use the same configuration on all nodes and restart havend on each node where the name changed");
                return;
        }
        state_reason_set(reason, CODE_KEY_MISMATCH, "uses a different cluster key");
        state_reason_add_advice(
                reason,
                "make %s identical on all nodes and run 'haven reload' on each node where the file changed",
                core->config->key_path);
}

/* Returns whether the node's packets were rejected recently, and none has been accepted since. */
static bool has_recent_key_mismatch(const struct core *core, int node, instant now)
{
        const struct core_key_mismatch *m = &core->mismatch[node];

        return m->why != PACKET_ACCEPTED && instant_before(now, instant_add(m->at, REPORT_MAX_AGE)) &&
               instant_before(cluster_get_peer_liveness(core->cluster, (uint8_t)node).heard, m->at);
}

void core_key_mismatch_record(struct core *core, int node, enum packet_result why)
{
        instant now = instant_now();
        struct state_reason reason;

        if (node < 0 ||
            (why != PACKET_UNKNOWN_KEY && why != PACKET_AUTH_FAILED && why != PACKET_OTHER_CLUSTER))
                return;
        struct core_key_mismatch *m = &core->mismatch[node];
        bool reported = m->reported && has_recent_key_mismatch(core, node, now);
        *m = (struct core_key_mismatch){.why = why, .at = now, .reported = reported};
        if (reported || cluster_node_status(core->cluster, (uint8_t)node, now, &reason) != NODE_OFFLINE)
                return;
        m->reported = true;
        describe_mismatch(core, why, &reason);
        core_log_event(core, "link", reason.code, core->config->node[node].name, 0, reason.text);
}

void core_key_mismatch_explain(const struct core *core, int node, instant now, struct state_reason *reason)
{
        enum packet_result why = core->mismatch[node].why;
        span quiet = span_max(REJECTION_WINDOW_MIN, cluster_timing(core->cluster).dead);

        if (has_recent_key_mismatch(core, node, now) &&
            instant_before(now, instant_add(transport_get_packet_counters(core->transport)[why].at, quiet)))
                describe_mismatch(core, why, reason);
}

/* Returns how many bytes a link must be able to carry in addition to an ordinary heartbeat. A heartbeat can
 * also contain the replicated state and one piggybacked message. The result is the larger of these two sizes,
 * not their sum. That is enough because each is retransmitted if it is lost, and can then travel without the
 * other. */
static size_t max_extra_payload_size(const struct core *core)
{
        /* Static because it is large; only the event loop uses it. */
        static uint8_t bytes[DOCUMENT_BYTES_MAX];
        const struct document *d = cluster_document(core->cluster);
        int n = document_encode(d, bytes, sizeof(bytes));
        size_t state = (n > 0 ? (size_t)n : sizeof(bytes)) +
                       STATE_GROWTH_BYTES_PER_GROUP * (size_t)d->group_count +
                       STATE_GROWTH_BYTES_PER_NODE * (size_t)d->member_count;

        return state > PIGGYBACK_SIZE_MAX ? state : PIGGYBACK_SIZE_MAX;
}

/* Returns whether the link's failure is the consequence of a problem that is already listed. */
static bool has_known_root_cause(const struct core *core, int node, int link, const char *object)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (size_t i = 0; i < list->count; i++) {
                const struct problem *p = &list->item[i];
                if (core->config->link[link].type == LINK_DISK && strcmp(p->object, "arbiter disk") == 0)
                        return true;
                if (strcmp(p->code, problem_link_address_missing.code) == 0 &&
                    strcmp(p->object, object) == 0 && strcmp(p->node, core->config->node[node].name) == 0)
                        return true;
        }
        return false;
}

static int count_interruptions(uint64_t samples)
{
        return __builtin_popcountll(samples & ~(samples >> 1) & RECENT_SAMPLES_MASK);
}

/* Describes the node's end of the link to `other`, for example "alpha (10.0.0.1)". Returns `text`. */
static const char *format_link_endpoint(const struct config *c, int link, int node, int other,
                                        char text[static PROBLEM_OBJECT_SIZE])
{
        char name[LINK_NAME_SIZE];

        if (config_link_ip(c, link, node))
                config_link_name(c, link, other, node, name);
        else
                config_link_name(c, link, node, other, name);
        text_format(text, PROBLEM_OBJECT_SIZE, "%s (%s)", c->node[node].name, name);
        return text;
}

static void raise_link_state_problems(const struct core *core, int node, int link, enum link_state state,
                                      const struct problem_sink *to)
{
        size_t dropped = transport_dropped_test_packet_size(core->transport, node, link);
        /* Only a network link can be reported as unstable. Serial lines and disks are inherently slow, so
         * their heartbeats are often late. */
        bool unstable = config_link_ip(core->config, link, node) &&
                        count_interruptions(link_down_history[node][link]) >= UNSTABLE_LINK_INTERRUPTIONS;
        char here[PROBLEM_OBJECT_SIZE], there[PROBLEM_OBJECT_SIZE];

        if ((state == LINK_UP && !dropped && !unstable) || has_known_root_cause(core, node, link, to->object))
                return;
        format_link_endpoint(core->config, link, core->self, node, here);
        format_link_endpoint(core->config, link, node, core->self, there);
        if (state == LINK_DOWN)
                problem_raise(to, &problem_link_down, "no heartbeats pass between %s and %s", here, there);
        else if (state == LINK_ONE_WAY_IN || state == LINK_ONE_WAY_OUT)
                problem_raise(to, &problem_link_one_way,
                              "heartbeats from %s do not reach %s; the other direction works",
                              state == LINK_ONE_WAY_IN ? here : there,
                              state == LINK_ONE_WAY_IN ? there : here);
        else if (dropped)
                problem_raise(
                        to, &problem_link_drops_large_packets,
                        "small packets from %s reach %s, but large ones do not; this cluster needs UDP datagrams of up to %zu bytes",
                        there, here, (dropped + 99) / 100 * 100);
        if (unstable && !dropped)
                problem_raise(to, &problem_link_late,
                              "heartbeats between %s and %s are repeatedly delayed or lost", here, there);
}

/* Raises a problem, and returns false, if no interface of this node has the address that the link is
 * configured with. Returns true if the address exists or the link needs none. */
static bool check_local_link_address_exists(const struct core *core, int link, const struct problem_sink *to)
{
        const struct ip *own = config_link_local_ip(core->config, link, core->self);
        char device[VIP_IFNAME_SIZE], address[IP_TEXT_SIZE];
        bool carrier;

        /* A loopback address always counts as present. The whole loopback network is local, although its
         * addresses are not assigned individually. */
        if (!own || ip_is_loopback(own) || vip_find_interface(core->vip_manager, own, device, &carrier))
                return true;
        problem_raise(to, &problem_link_address_missing, "no interface of %s has its heartbeat address %s",
                      to->node, ip_format(own, address));
        return false;
}

static void raise_rejected_heartbeat_problem(const struct core *core, int node, const struct problem_sink *to)
{
        struct problem_sink about = SINK_FOR(to, "node", core->config->node[node].name);
        struct state_reason reason = {0};

        core_key_mismatch_explain(core, node, to->now, &reason);
        if (reason.code == CODE_KEY_MISMATCH)
                problem_raise(&about, &problem_link_key_mismatch,
                              "%s rejects the heartbeats of %s, which uses a different cluster key", to->node,
                              about.node);
        else if (reason.code == CODE_CLUSTER_MISMATCH)
                problem_raise(&about, &problem_link_cluster_mismatch,
                              "%s rejects the heartbeats of %s, which uses a different cluster name",
                              to->node, about.node);
}

/* Returns a bit mask of the other nodes that are online; the caller examines only the links to those. For
 * each offline node, raises a problem if its heartbeats arrive but are rejected. */
static uint32_t check_peers_and_get_online_mask(const struct core *core, const struct problem_sink *to)
{
        uint32_t online = 0;

        for (int node = 0; node < (int)core->config->node_count; node++) {
                if (node == core->self || !core->config->node[node].name[0])
                        continue;
                if (!core_is_offline(core, node, to->now)) {
                        online |= 1U << node;
                        continue;
                }
                memset(link_down_history[node], 0, sizeof(link_down_history[node]));
                raise_rejected_heartbeat_problem(core, node, to);
        }
        return online;
}

void core_raise_link_problems(struct core *core, const struct problem_sink *to)
{
        uint32_t online = check_peers_and_get_online_mask(core, to);
        bool sample = instant_reached(to->now, next_sample);

        if (sample) {
                next_sample = instant_add(to->now, SAMPLE_INTERVAL);
                transport_set_test_padding(core->transport, max_extra_payload_size(core));
        }
        for (int link = 0; link < (int)core->config->link_count; link++) {
                char object[PROBLEM_OBJECT_SIZE];
                struct problem_sink about = *to;

                text_format(object, sizeof(object), "link %d", link + 1);
                about.object = object;
                if (!check_local_link_address_exists(core, link, &about))
                        continue;
                about.node = "";
                for (int node = 0; node < (int)core->config->node_count; node++) {
                        span silent;
                        if (!(online & 1U << node) ||
                            !config_link_is_shared(core->config, link, core->self, node))
                                continue;
                        enum link_state state = cluster_link_state(core->cluster, (uint8_t)node,
                                                                   (uint8_t)link, to->now, &silent);
                        if (sample)
                                link_down_history[node][link] =
                                        link_down_history[node][link] << 1 | (state != LINK_UP);
                        raise_link_state_problems(core, node, link, state, &about);
                }
        }
}
