/* Raises the problems of a mirror on this node, based on the reports of haven-mirror. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/problem/problem.h"
#include "base/text.h"

#include <string.h>

/* The age at which haven-mirror's status counts as outdated. It normally reports every second. */
#define STATUS_STALE_AFTER        span_s(10)
#define REPLICATION_STALLED_AFTER span_s(30)

/* Manual: haven-mirror has not reported for 35 s, or not at all within 25 s of its start. */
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
/* Manual: For 20 s, a mirror's replica could not have taken over: it is incomplete or lags by more than
 * `loss`. The cause names a busy or unreadable file. */
static const struct problem_type replica_ineligible = {
        .code = "mirror-replica-ineligible",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 20,
        .remedy =
                "fix the reported error, if any, and wait for the replica to catch up; 'haven mirror list' shows the files that are pending or cannot be replicated",
};

/* Manual: A node has changes that the mirror's primary never had, and does not replicate until an operator
 * has [chosen a copy](mirror.md#diverged-files). */
static const struct problem_type diverged = {
        .code = "mirror-diverged",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 5,
        .remedy =
                "upgrade that node, so that haven can compare the files. To keep the primary's files instead, run 'haven files --accept-loss DIRECTORY' on the primary; the other node then quarantines its changes",
};

/* Manual: A replica's lag is still within the mirror's `loss` limit, but the replica has been disconnected
 * or unable to receive a file for 40 s. */
static const struct problem_type replication_stalled = {
        .code = "mirror-replication-stalled",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "run 'haven mirror list' to see which files fail and why, and check the free space on that node; a failover would lose the changes that have not arrived on the replica",
};

/* Manual: A receiver outside the cluster has not been connected for 40 s. */
static const struct problem_type receiver_disconnected = {
        .code = "mirror-receiver-disconnected",
        .severity = SEVERITY_WARNING,
        .delay_s = 40,
        .remedy = "check that the receiver (a host outside the cluster that gets a copy of the "
                  "files) is running and can reach the mirror's port, or remove it from the "
                  "configuration",
};

/* Manual: A node has [quarantined files](mirror.md#restoring-quarantined-files). The problem ends when all
 * are restored or discarded. */
static const struct problem_type files_quarantined = {
        .code = "mirror-files-quarantined",
        .severity = SEVERITY_WARNING,
        .remedy = "list the files with 'haven mirror quarantined', and restore or discard them",
};

/* The problems that haven-mirror detects itself (resource/mirror/problems.h). */
static const struct problem_type helper_problem_types[] = {
        /* Manual: A mirrored file on this node does not match its checksum or cannot be read, and has not
         * been repaired. The cause names the file. */
        {.code = "mirror-files-damaged",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "check the node's disk, and run 'haven mirror verify --repair'; if no node has an intact copy, restore the file from a backup"},
        /* Manual: A mirrored file does not match its checksum, but might be the right version. An operator
         * must choose a version. */
        {.code = "mirror-files-differ",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "run 'haven mirror list', compare the files on the nodes, and choose a version as described under VERIFICATION in haven-mirror(5)"},
        /* Manual: A program on the primary still sees the mirrored directory as read-only, or has lost its
         * working directory, because the program started while that node was a replica. The cause names
         * the program. */
        {.code = "mirror-program-read-only",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "restart the program. To prevent a recurrence, make the program a resource of the group, or give it access to the parent of the mirrored directory; see haven-mirror(5), WRITE PROTECTION ON REPLICAS"},
        /* Manual: A user or group that owns mirrored files is missing on a replica, or has another ID
         * there and `owners = name` is not set. */
        {.code = "mirror-owners-differ",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "create each user and group on all nodes; use the same IDs, or set owners = name in the mirror section"},
        /* Manual: Mirrored files have security attributes, and `security-attributes = replicate` is not
         * set. */
        {.code = "mirror-attributes-not-replicated",
         .severity = SEVERITY_WARNING,
         .delay_s = 5,
         .remedy =
                 "set security-attributes = replicate in the mirror section; 'haven mirror list' shows the files"},
        /* Manual: The file system of a replica does not support an extended attribute or ACL of a mirrored
         * file. */
        {.code = "mirror-attributes-unsupported",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "enable the attribute on that node's file system, for example with the mount option acl, or remove it from the files on the primary; a failover to that node would lose the attribute"},
        /* Manual: A connected receiver has quarantined files, or its file system does not support an
         * attribute. */
        {.code = "mirror-receiver-warning",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "on the receiver, save the quarantined files that you need and delete all of them, or enable the missing attribute on the file system"},
        /* Manual: A mirror's manifest cannot be rebuilt, or was damaged again within 30 s of a rebuild. */
        {.code = "mirror-manifest-damaged",
         .severity = SEVERITY_REDUNDANCY_LOST,
         .delay_s = 5,
         .remedy =
                 "check the disk that holds the manifest (the mirror's file index) for errors and free space; haven rebuilds the manifest automatically"},
        /* Manual: For 15 s, the changes to a [continuously written
         * file](mirror.md#logs-sqlite-databases-and-other-busy-files) have not reached the replicas within
         * `loss`. The cause names the file. */
        {.code = "mirror-file-busy",
         .severity = SEVERITY_REDUNDANCY_LOST,
         .delay_s = 15,
         .remedy =
                 "exclude the file from the mirror, make it smaller, or increase the setting 'loss' (the allowed replication lag). Alternatively, move the directory to XFS or btrfs, where haven can take a snapshot of a file that keeps changing"},
        /* Manual: A mirrored directory contains a mount point, a database directory, an overlong path or a
         * running virtual machine's disk that is not excluded. The other nodes lack those files. */
        {.code = "mirror-path-skipped",
         .severity = SEVERITY_REDUNDANCY_LOST,
         .delay_s = 5,
         .remedy =
                 "the other nodes lack these files; move them out of the mirrored directory, or add the path to the mirror's 'exclude' setting and run 'haven reload'; 'haven mirror list' shows all skipped paths"},
        /* Manual: For 20 s, a connected receiver has been unable to apply a change, or has lagged by more
         * than `loss` and 30 s. The cause quotes the receiver's error. */
        {.code = "mirror-receiver-stalled",
         .severity = SEVERITY_WARNING,
         .delay_s = 20,
         .remedy =
                 "check the receiver's disk and its connection; 'systemctl status haven-mirror' on the receiver shows its state"},
        /* Manual: A large part of a mirrored directory was [deleted](mirror.md#restoring-deleted-files)
         * within ten minutes. The problem ends when the files are back, or after an hour. */
        {.code = "mirror-mass-deletion",
         .severity = SEVERITY_WARNING,
         .remedy =
                 "if the deletion was a mistake, run 'haven mirror restore PATH'; otherwise no action is needed, and this warning clears automatically"},
        /* Manual: The last run of a mirror's `on-change` command on that node has failed. The cause quotes
         * its last line of output. */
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
                if (strcmp(s->problem[i].code, diverged.code) == 0)
                        problem_raise(to, &diverged, "%s", s->problem[i].cause);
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
