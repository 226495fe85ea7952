/* Periodically tests each target of `arbiter ping`, so that an unreachable target is reported before the
 * arbiter is needed. The arbiter itself (arbiter.c) never waits for these probes, and never counts their
 * results as a vote. */
#include "daemon/core/quorum/arbiter_diagnosis.h"

#include "base/duration.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"

#include <string.h>

#define PROBE_INTERVAL span_s(20)
/* Minimum time that a probe waits for a reply. It is much longer than the arbiter's usual timeout, so that a
 * slow target can be distinguished from an unreachable one. */
#define PROBE_TIMEOUT span_s(2)

_Static_assert(TARGET_ADDRESSES_MAX < PING_QUERIES_MAX, "the probes leave room for an arbitration");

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

static void on_reply(void *user, const struct ping_result *a)
{
        struct ping_target *t = user;
        char ip[IP_TEXT_SIZE], rtt[SPAN_TEXT_SIZE], limit[SPAN_TEXT_SIZE];

        ip_format(&t->ip, ip);
        t->remedy =
                a->replied
                        ? "look for congestion on the route to the target, or replace it in 'arbiter ping' with a host that replies faster"
                        : NULL;
        if (!a->replied)
                readiness_record_failure(&t->check, instant_now(), &problem_ping_target_unreachable,
                                         "%s does not answer ICMP echo requests", ip);
        else if (a->rtt.us > t->limit.us)
                readiness_record_failure(
                        &t->check, instant_now(), &problem_ping_target_unreachable,
                        "%s is too slow as a ping target: its reply took %s, but the arbiter waits only %s",
                        ip, duration_format(a->rtt, rtt), duration_format(t->limit, limit));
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
        char object[PROBLEM_OBJECT_SIZE], ip[IP_TEXT_SIZE];
        struct problem_sink about = *to;

        text_format(object, sizeof(object), "ping-target %s", ip_format(&t->ip, ip));
        about.object = object;
        struct problem *p = readiness_report(&t->check, &about);
        if (p && t->remedy)
                problem_set_remedy(p, "%s", t->remedy);
}

void core_arbiter_ping_diagnose(struct core *core, const struct problem_sink *to,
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
