/* Raises the problems of a mirror on this node, based on the reports of haven-mirror. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"

#include <string.h>

/* The age at which haven-mirror's status counts as outdated. It normally reports every second. */
#define STATUS_STALE_AFTER        span_s(10)
#define REPLICATION_STALLED_AFTER span_s(30)

/* The problems that haven-mirror detects itself (resource/mirror/mirror.h). */
static const struct problem_type *const helper_problem_types[] = {
        &problem_mirror_files_damaged,
        &problem_mirror_files_differ,
        &problem_mirror_program_read_only,
        &problem_mirror_owners_differ,
        &problem_mirror_attributes_not_replicated,
        &problem_mirror_attributes_unsupported,
        &problem_mirror_receiver_warning,
        &problem_mirror_manifest_damaged,
        &problem_mirror_file_busy,
        &problem_mirror_path_skipped,
        &problem_mirror_receiver_stalled,
        &problem_mirror_mass_deletion,
        &problem_mirror_on_change_failed,
};

static void raise_helper_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct mirror_status *s = &m->status;
        const char *path = m->r.config.name;

        for (size_t i = 0; i < s->problem_count; i++) {
                if (strcmp(s->problem[i].code, problem_mirror_diverged.code) == 0)
                        problem_raise(to, &problem_mirror_diverged, "%s", s->problem[i].cause);
                if (strcmp(s->problem[i].code, problem_mirror_files_quarantined.code) == 0)
                        problem_set_remedy(
                                problem_raise(to, &problem_mirror_files_quarantined, "%s",
                                              s->problem[i].cause),
                                "list them with 'haven mirror quarantined'; bring them back with 'haven mirror restore --quarantined %s', or delete them with 'haven mirror discard %s'",
                                path, path);
                for (size_t k = 0; k < ARRAY_SIZE(helper_problem_types); k++)
                        if (strcmp(s->problem[i].code, helper_problem_types[k]->code) == 0)
                                problem_raise(to, helper_problem_types[k], "%s", s->problem[i].cause);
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
                        to, &problem_mirror_receiver_disconnected,
                        "these receivers (hosts outside the cluster that get a copy of the files) are not connected: %s",
                        names);
}

static void raise_divergence(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const char *self = setup->config->node[setup->self].name, *path = m->r.config.name;
        struct problem *p = problem_raise(
                to, &problem_mirror_diverged,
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
                        problem_raise(to, &problem_mirror_replica_ineligible, "%s", m->ineligible_reason),
                        "the mirror has no primary, so this node cannot catch up. Bring back the node with the newest files. Use 'haven files --accept-loss DIRECTORY' only as a last resort, because it gives up the changes that this node lacks");
        else if (m->ineligible_reason[0] || m->switchover_only)
                problem_raise(to, &problem_mirror_replica_ineligible, "%s",
                              m->ineligible_reason[0] ? m->ineligible_reason : m->text);
        else if (!mirror_has_remote_primary(m) ||
                 !instant_reached(to->now,
                                  instant_add(m->placement.up_to_date_at, REPLICATION_STALLED_AFTER)))
                return;
        else if (s->lacks[0])
                problem_raise(to, &problem_mirror_replication_stalled, "%s", s->lacks);
        else if (!s->connected)
                problem_set_remedy(
                        problem_raise(to, &problem_mirror_replication_stalled,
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
                problem_raise(to, &problem_mirror_state_unknown,
                              "haven-mirror, which replicates the directory, %s",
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
