/* Explains why a node appears to be offline if its heartbeats arrive with the wrong key or cluster name.
 *
 * Rejected packets are not authenticated, so they affect only what operators are told, and never a decision
 * of the cluster. */
#include "daemon/core/core.h"

#include "base/text.h"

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
