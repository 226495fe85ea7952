/* Raises the problems that would keep this node from obtaining the arbiter's vote. The fence arbiter has no
 * state of its own, so its problems are those of the fence devices. */
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/arbiter_diagnosis.h"

#include "base/text.h"

/* The arbiter counts as responding if its last response is at most this old. If two failure timeouts are
 * longer, that time is used instead. */
#define RESPONSE_MAX_AGE span_s(3)

/* Manual: The node could not obtain the arbiter's vote. No ping target answers in time, the witness or the
 * disk does not respond, or etcd is down, has no quorum or refuses the node. */
static const struct problem_type arbiter_unreachable = {
        .code = "arbiter-unreachable",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy = "check the arbiter and the node's connection to it",
};

/* Manual: The witness has another cluster key, or a node's vote on the arbiter disk was written with
 * another cluster key. */
static const struct problem_type arbiter_key_mismatch = {
        .code = "arbiter-key-mismatch",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy = "use the same cluster key on all nodes and on the arbiter",
};

/* Manual: The etcd key or the arbiter disk was overwritten, or a second machine writes to the area of the
 * disk that is reserved for this node. */
static const struct problem_type arbiter_state_invalid = {
        .code = "arbiter-state-invalid",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy = "find the other program or cluster that writes to the arbiter's storage, and stop it",
};

/* Manual: The arbiter could not store a vote. Its storage is full, read-only or too slow, or the node has
 * no write permission. */
static const struct problem_type arbiter_unwritable = {
        .code = "arbiter-unwritable",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy = "make the arbiter's storage writable, and free space on it",
};

/* `delay_s` is long so that a newly installed arbiter is not reported as having lost its state. A new arbiter
 * also has no state at first, until the leader initializes it after one failure timeout. */
/* Manual: The witness or etcd has no saved state. It can vote again once the nodes have a quorum without
 * it. */
static const struct problem_type arbiter_state_lost = {
        .code = "arbiter-state-lost",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 20,
        .remedy =
                "bring any offline nodes back; haven repairs the arbiter's state automatically once more than half of the nodes are online and connected",
};

/* Manual: The saved state of the witness or etcd lacks a vote that it has already cast, for example after
 * a restore from a backup. The arbiter can vote again once the nodes have a quorum without it. */
static const struct problem_type arbiter_state_outdated = {
        .code = "arbiter-state-outdated",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 20,
        .remedy =
                "bring any offline nodes back; haven repairs the arbiter's state automatically once more than half of the nodes are online and connected",
};

/* Manual: The node's configuration names another arbiter than the one in effect. No arbiter votes until all
 * configured nodes are online with the same file. */
static const struct problem_type arbiter_changing = {
        .code = "arbiter-changing",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy =
                "start havend on all configured nodes with the same file, or restore the former 'arbiter' section",
};

static void raise_arbiter_fault(const struct problem_sink *to, const struct arbiter_diagnosis *d)
{
        static const struct problem_type *const types[] = {
                [ARBITER_FAULT_UNREACHABLE] = &arbiter_unreachable,
                [ARBITER_FAULT_KEY] = &arbiter_key_mismatch,
                [ARBITER_FAULT_INVALID] = &arbiter_state_invalid,
                [ARBITER_FAULT_UNWRITABLE] = &arbiter_unwritable,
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
                        &about, &arbiter_state_outdated,
                        "the arbiter cannot vote, because its saved state is out of date; it might have been restored from a backup");
        else
                problem_raise(&about, &arbiter_state_lost,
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
                problem_raise(to, &arbiter_unreachable,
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
                problem_raise(to, &arbiter_changing,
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
