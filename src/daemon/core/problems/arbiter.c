/* Raises the problems that would keep this node from obtaining the arbiter's vote. The fence arbiter has no
 * state of its own, so its problems are those of the fence devices. */
#include "base/duration.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"

#include <string.h>

/* The arbiter counts as responding if its last response is at most this old. If two failure timeouts are
 * longer, that time is used instead. */
#define RESPONSE_MAX_AGE span_s(3)

/* Periodically tests each target of `arbiter ping`, so that an unreachable target is reported before the
 * arbiter is needed. The arbiter itself (quorum/arbiter.c) never waits for these probes, and never counts their
 * results as a vote. */

#define PROBE_INTERVAL span_s(20)
/* Minimum time that a probe waits for a reply. It is much longer than the arbiter's usual timeout, so that a
 * slow target can be distinguished from an unreachable one. */
#define PROBE_TIMEOUT span_s(2)

static_assert(TARGET_ADDRESSES_MAX < PING_QUERIES_MAX, "the probes leave room for an arbitration");

/* The state of each ping target. The array is static because the pinger keeps pointers into it, and the
 * pinger exists until the process exits. */
static struct ping_target {
        struct ip ip;
        span limit; /* longest acceptable round-trip time */
        struct readiness_check check;
        /* Advice for the operator about the last failure. If NULL, the default advice in
         * ping_target_unreachable is shown. */
        const char *remedy;
} targets[TARGET_ADDRESSES_MAX];

static void on_reply(void *user, const struct ping_result *result)
{
        struct ping_target *t = user;
        char ip[IP_TEXT_SIZE], rtt[SPAN_TEXT_SIZE], limit[SPAN_TEXT_SIZE];

        ip_format(&t->ip, ip);
        t->remedy =
                result->replied
                        ? "look for congestion on the route to the target, or replace it in 'arbiter ping' with a host that replies faster"
                        : nullptr;
        if (!result->replied)
                readiness_record_failure(&t->check, instant_now(), &problem_ping_target_unreachable,
                                         "%s does not answer ICMP echo requests", ip);
        else if (result->rtt.us > t->limit.us)
                readiness_record_failure(
                        &t->check, instant_now(), &problem_ping_target_unreachable,
                        "%s is too slow as a ping target: its reply took %s, but the arbiter waits only %s",
                        ip, duration_format(result->rtt, rtt), duration_format(t->limit, limit));
        else
                readiness_record_success(&t->check, instant_now());
}

static void probe_if_due(struct core *core, const struct problem_sink *to, struct ping_target *t,
                         const struct ip *ip)
{
        char text[IP_TEXT_SIZE];

        if (!t->check.running && !ip_equal(&t->ip, ip))
                *t = (struct ping_target){
                        .ip = *ip, .check = {.subject = "the ping target", .interval = PROBE_INTERVAL}};
        if (!readiness_begin_if_due(&t->check, to))
                return;
        t->limit = core_arbiter_ping_timeout(core);
        int error =
                pinger_start_query(core->pinger, &t->ip, 1, span_max(PROBE_TIMEOUT, t->limit), on_reply, t);
        if (error) {
                t->remedy =
                        "on that node, check that havend may open ICMP sockets and has not run out of file descriptors";
                readiness_record_failure(&t->check, to->now, &problem_ping_target_unreachable,
                                         "cannot open an ICMP socket for %s: %s", ip_format(ip, text),
                                         strerror(-error));
        }
}

static void report_target_problem(const struct problem_sink *to, const struct ping_target *t)
{
        char ip[IP_TEXT_SIZE];
        struct problem_sink about = SINK_FOR(to, "ping-target", ip_format(&t->ip, ip));
        struct problem *p = readiness_report(&t->check, &about);

        if (p && t->remedy)
                problem_set_remedy(p, "%s", t->remedy);
}

/* Starts each probe of a ping target that is due, and evaluates the results so far. If at least one target
 * works, reports each failing target to `to` as a separate problem. If all targets fail, the arbiter as a
 * whole is unusable, and the function describes that fault in *ret instead. */
static void core_arbiter_ping_diagnose(struct core *core, const struct problem_sink *to,
                                       struct arbiter_diagnosis *ret)
{
        const struct config_arbiter *arbiter = &core->config->arbiter;
        size_t failing = 0;

        for (size_t i = 0; i < arbiter->target_count; i++) {
                probe_if_due(core, to, &targets[i], &arbiter->target[i]);
                failing += targets[i].check.failures > 0;
        }
        if (failing < arbiter->target_count) {
                for (size_t i = 0; i < arbiter->target_count; i++)
                        report_target_problem(to, &targets[i]);
                return;
        }
        ret->fault = ARBITER_FAULT_UNREACHABLE;
        ret->remedy =
                "check the addresses in 'arbiter ping', the routes to them, and that no firewall drops ICMP echo";
        size_t n = text_format(ret->cause, sizeof(ret->cause), "%s has no working ping target", to->node);
        for (size_t i = 0; i < arbiter->target_count; i++)
                n += text_format(ret->cause + n, sizeof(ret->cause) - n, "%s %s", i ? ";" : ":",
                                 targets[i].check.cause);
}

static void raise_arbiter_fault(const struct problem_sink *to, const struct arbiter_diagnosis *d)
{
        static const struct problem_type *const types[] = {
                [ARBITER_FAULT_UNREACHABLE] = &problem_arbiter_unreachable,
                [ARBITER_FAULT_KEY] = &problem_arbiter_key_mismatch,
                [ARBITER_FAULT_INVALID] = &problem_arbiter_state_invalid,
                [ARBITER_FAULT_UNWRITABLE] = &problem_arbiter_unwritable,
        };
        struct problem *p = problem_raise(to, types[d->fault], "%s", d->cause);

        if (d->remedy)
                problem_set_remedy(p, "%s", d->remedy);
}

static void raise_arbiter_state_lost(const struct problem_sink *to, bool outdated)
{
        struct problem_sink about = *to;

        about.node = "";
        if (outdated)
                problem_raise(
                        &about, &problem_arbiter_state_outdated,
                        "the arbiter cannot vote, because its saved state is out of date; it might have been restored from a backup");
        else
                problem_raise(&about, &problem_arbiter_state_lost,
                              "the arbiter cannot vote, because it has no saved state");
}

static void check_witness_key(const struct core *core, const struct problem_sink *to)
{
        struct problem_sink about = *to;

        if (!core_arbiter_witness_has_cluster_key(core))
                return;
        about.node = "";
        struct problem *p = problem_raise(
                &about, &problem_witness_has_cluster_key,
                "the witness has the cluster key, so root on the witness can become root on every node");
        if (core_arbiter_witness_key_state(core) == WITNESS_KEYS_EARLIER_RELEASE)
                problem_set_remedy(
                        p,
                        "upgrade haven on the witness and on all nodes, and then run 'haven rotate-key' on a node");
}

static void check_strong_arbiter(struct core *core, const struct problem_sink *to)
{
        struct quorum_status s = cluster_quorum_status(core->cluster, to->now);
        span max_age = span_max(RESPONSE_MAX_AGE, span_multiply(cluster_timing(core->cluster).dead, 2));
        bool responds =
                s.arbiter_answered.us && !instant_reached(to->now, instant_add(s.arbiter_answered, max_age));
        struct arbiter_diagnosis d = {0};

        /* A node that cannot write its state file sends no requests to the arbiter, so the missing responses
         * are not the arbiter's fault. */
        if (!responds && core->save_error)
                return;
        if (core->witness)
                core_arbiter_witness_diagnose(core, responds, &d);
        else if (core->etcd)
                core_arbiter_etcd_diagnose(core, responds, &d);
        else if (core->disk)
                core_arbiter_disk_diagnose(core, &d);
        if (d.fault != ARBITER_FAULT_NONE)
                raise_arbiter_fault(to, &d);
        else if (!responds)
                problem_raise(to, &problem_arbiter_unreachable,
                              "%s receives no response from the arbiter within the failure timeout",
                              to->node);
        else if (s.arbiter_lost)
                raise_arbiter_state_lost(to, s.arbiter_outdated);
}

void core_raise_arbiter_problems(struct core *core, const struct problem_sink *to)
{
        enum arbiter_type kind = core->config->arbiter.type;
        struct arbiter_diagnosis d = {0};

        if (cluster_is_changing_arbiter(core->cluster))
                problem_raise(to, &problem_arbiter_changing,
                              "no arbiter votes for %s, because the change of the arbiter is not complete",
                              to->node);
        if (kind == ARBITER_NONE || kind == ARBITER_FENCE ||
            cluster_get_arbiter_type(core->cluster) == CLUSTER_ARBITER_ABSENT)
                return;
        struct problem_sink about = SINK_FOR(to, "arbiter", config_arbiter_type_name(kind));
        if (kind != ARBITER_PING) {
                check_strong_arbiter(core, &about);
                check_witness_key(core, &about);
                return;
        }
        core_arbiter_ping_diagnose(core, &about, &d);
        if (d.fault != ARBITER_FAULT_NONE)
                raise_arbiter_fault(&about, &d);
}
