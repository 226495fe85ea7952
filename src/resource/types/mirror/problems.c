/* Raises the problems of a mirror on this node, based on the reports of haven-mirror. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/problem/problem.h"
#include "base/text.h"

#include <string.h>

/* The age at which haven-mirror's status counts as outdated. It normally reports every second. */
#define STATUS_STALE_AFTER        span_s(10)
#define REPLICATION_STALLED_AFTER span_s(30)

static const struct problem_type state_unknown = {
        .code = "mirror-state-unknown",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 25,
        .unknown = true,
        .remedy =
                "look for a hung disk or a stopped haven-mirror process on that node, and read havend's log",
};

/* This problem does not set `disqualifies`, because mirror_update_eligibility() decides whether the node is
 * eligible, and might still allow a switchover to it. */
static const struct problem_type replica_ineligible = {
        .code = "mirror-replica-ineligible",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 20,
        .remedy =
                "fix the reported error, if any, and wait for the replica to catch up; 'haven mirror list' shows the files that are pending or cannot be replicated",
};

static const struct problem_type diverged = {
        .code = "mirror-diverged",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 5,
        .remedy =
                "upgrade that node, so that haven can compare the files. To keep the primary's files instead, run 'haven files --accept-loss DIRECTORY' on the primary; the other node then quarantines its changes",
};

static const struct problem_type replication_stalled = {
        .code = "mirror-replication-stalled",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "run 'haven mirror list' to see which files fail and why, and check the free space on that node; a failover would lose the changes that have not arrived on the replica",
};

static const struct problem_type receiver_disconnected = {
        .code = "mirror-receiver-disconnected",
        .severity = SEVERITY_WARNING,
        .delay_s = 40,
        .remedy = "check that the receiver (a host outside the cluster that gets a copy of the "
                  "files) is running and can reach the mirror's port, or remove it from the "
                  "configuration",
};

static const struct problem_type files_quarantined = {
        .code = "mirror-files-quarantined",
        .severity = SEVERITY_WARNING,
        .remedy = "list the files with 'haven mirror quarantined', and restore or discard them",
};

/* The problems that haven-mirror detects itself (resource/mirror/problems.h). */
static const struct problem_type helper_problem_types[] = {
        {.code = "mirror-files-damaged",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "check the node's disk, and run 'haven mirror verify --repair'; if no node has an intact copy, restore the file from a backup"},
        {.code = "mirror-files-differ",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "run 'haven mirror list', compare the files on the nodes, and choose a version as described under VERIFICATION in haven-mirror(5)"},
        {.code = "mirror-program-read-only",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "restart the program. To prevent a recurrence, make the program a resource of the group, or give it access to the parent of the mirrored directory; see haven-mirror(5), WRITE PROTECTION ON REPLICAS"},
        {.code = "mirror-owners-differ",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "create each user and group on all nodes; use the same IDs, or set owners = name in the mirror section"},
        {.code = "mirror-attributes-not-replicated",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "set security-attributes = replicate in the mirror section; 'haven mirror list' shows the files"},
        {.code = "mirror-manifest-damaged",
         .severity = SEVERITY_REDUNDANCY_LOST,
         .delay_s = 5,
         .remedy =
                 "check the disk that holds the manifest (the mirror's file index) for errors and free space; haven rebuilds the manifest automatically"},
        {.code = "mirror-file-busy",
         .severity = SEVERITY_REDUNDANCY_LOST,
         .delay_s = 15,
         .remedy =
                 "exclude the file from the mirror, make it smaller, or increase the setting 'loss' (the allowed replication lag). Alternatively, move the directory to XFS or btrfs, where haven can take a snapshot of a file that keeps changing"},
        {.code = "mirror-path-skipped",
         .severity = SEVERITY_REDUNDANCY_LOST,
         .delay_s = 5,
         .remedy =
                 "the other nodes lack these files; move them out of the mirrored directory, or add the path to the mirror's 'exclude' setting and run 'haven reload'; 'haven mirror list' shows all skipped paths"},
        {.code = "mirror-receiver-stalled",
         .severity = SEVERITY_WARNING,
         .delay_s = 20,
         .remedy =
                 "check the receiver's disk and its connection; 'systemctl status haven-mirror' on the receiver shows its state"},
        {.code = "mirror-mass-deletion",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "if the deletion was a mistake, run 'haven mirror restore PATH'; otherwise no action is needed, and this warning clears automatically"},
        {.code = "mirror-on-change-failed",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "correct the command of the mirror's on-change setting, or the cause of its failure; haven repeats the command until it succeeds"},
};

static void raise_helper_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct mirror_status *s = &m->status;
        const char *path = m->r.config.name;

        for (size_t i = 0; i < s->problem_count; i++) {
                if (strcmp(s->problem[i].code, files_quarantined.code) == 0)
                        problem_set_remedy(
                                problem_raise(to, &files_quarantined, "%s", s->problem[i].cause),
                                "list them with 'haven mirror quarantined'; bring them back with 'haven mirror restore --quarantined %s', or delete them with 'haven mirror discard %s'",
                                path, path);
                for (size_t k = 0; k < ARRAY_SIZE(helper_problem_types); k++)
                        if (strcmp(s->problem[i].code, helper_problem_types[k].code) == 0)
                                problem_raise(to, &helper_problem_types[k], "%s", s->problem[i].cause);
        }
}

static void raise_receiver_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        char names[PROBLEM_TEXT_SIZE];
        size_t n = 0;

        for (char **name = m->r.config.mirror.receivers; name && *name; name++)
                if (!mirror_is_receiver_connected(&m->status, *name))
                        n += text_format(names + n, sizeof(names) - n, "%s%s", n ? ", " : "", *name);
        if (n > 0)
                problem_raise(
                        to, &receiver_disconnected,
                        "these receivers (hosts outside the cluster that get a copy of the files) are not connected: %s",
                        names);
}

static void raise_divergence(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const char *self = setup->config->node[setup->self].name, *path = m->r.config.name;
        struct problem *p = problem_raise(
                to, &diverged,
                "%s has changes that the primary never had, and keeps them instead of replicating", self);

        if (m->status.chosen) /* A primary of an earlier release does not yield by itself. */
                problem_set_remedy(p, "run 'haven move %s %s'", m->r.group, self);
        else
                problem_set_remedy(
                        p,
                        "on %s, run 'haven files --accept-loss %s' to continue with its files, or 'haven files --force %s' to continue with the primary's; the other side's changes are quarantined",
                        self, path, path);
}

/* Raises the problems of a replica. A replica that is ineligible for a failover is always reported. A replica
 * whose lag is still within the setting `loss` is reported only if replication has stalled, because a file
 * cannot be fetched or the connection is down. Lag that is merely due to the amount of data is not a
 * problem. */
static void raise_replica_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct mirror_status *s = &m->status;

        if (s->fork.timeline)
                raise_divergence(m, to);
        else if (m->ineligible_reason[0] && !mirror_has_remote_primary(m))
                problem_set_remedy(
                        problem_raise(to, &replica_ineligible, "%s", m->ineligible_reason),
                        "the mirror has no primary, so this node cannot catch up. Bring back the node with the newest files. Use 'haven files --accept-loss DIRECTORY' only as a last resort, because it gives up the changes that this node lacks");
        else if (m->ineligible_reason[0] || m->switchover_only)
                problem_raise(to, &replica_ineligible, "%s",
                              m->ineligible_reason[0] ? m->ineligible_reason : m->text);
        else if (!mirror_has_remote_primary(m) ||
                 !instant_reached(to->now,
                                  instant_add(m->placement.up_to_date_at, REPLICATION_STALLED_AFTER)))
                return;
        else if (s->lacks[0])
                problem_raise(to, &replication_stalled, "%s", s->lacks);
        else if (!s->connected)
                problem_set_remedy(
                        problem_raise(to, &replication_stalled,
                                      "the replica is not connected to the primary%s%s",
                                      s->text[0] ? ": " : "", s->text),
                        "check that this node can reach TCP port %d of the primary; a failover would lose the changes that have not arrived on the replica",
                        (int)m->r.config.mirror.port);
}

void mirror_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        const struct mirror_resource *m = (const struct mirror_resource *)r;
        instant sent = {.us = m->status.sent_ms * 1000};

        if (!m->enabled)
                return;
        if (!m->has_status || instant_reached(to->now, instant_add(sent, STATUS_STALE_AFTER)))
                problem_raise(to, &state_unknown, "haven-mirror, which replicates the directory, %s",
                              !m->helper.running ? "is not running"
                              : m->has_status    ? "has stopped reporting"
                                                 : "has not reported yet")
                        ->disqualifies = !resource_should_be_primary(r);
        else if (m->status.role == MIRROR_ROLE_PRIMARY)
                raise_receiver_problems(m, to);
        else
                raise_replica_problems(m, to);
        if (m->has_status)
                raise_helper_problems(m, to);
}
