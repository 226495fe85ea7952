/* Raises the problems that would keep this node from obtaining the arbiter's vote. The fence arbiter has no
 * state of its own, so its problems are those of the fence devices. */
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/arbiter_diagnosis.h"

#include "base/problem/types.h"
#include "base/text.h"

/* The arbiter counts as responding if its last response is at most this old. If two failure timeouts are
 * longer, that time is used instead. */
#define RESPONSE_MAX_AGE span_s(3)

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
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;
        struct arbiter_diagnosis d = {0};

        if (cluster_is_changing_arbiter(core->cluster))
                problem_raise(to, &problem_arbiter_changing,
                              "no arbiter votes for %s, because the change of the arbiter is not complete",
                              to->node);
        if (kind == ARBITER_NONE || kind == ARBITER_FENCE ||
            cluster_get_arbiter_type(core->cluster) == CLUSTER_ARBITER_ABSENT)
                return;
        text_format(object, sizeof(object), "arbiter %s", config_arbiter_type_name(kind));
        about.object = object;
        if (kind != ARBITER_PING) {
                check_strong_arbiter(core, &about);
                return;
        }
        core_arbiter_ping_diagnose(core, &about, &d);
        if (d.fault != ARBITER_FAULT_NONE)
                raise_arbiter_fault(&about, &d);
}
