/* Raises the problems of watched services and of alert delivery. */
#include "daemon/core/problems/problems.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/monitoring/watch.h"

/* Summarizes the hosts on which one watched service is failing: their number, and the one that has been
 * failing longest. */
struct failure_summary {
        const struct watch_target *oldest;
        int count;
};

/* Returns whether a monitored service's failure must be left out of the list of problems. That is the case if
 * an operator has acknowledged, silenced or disabled it, or if it results from a failed dependency. */
static bool is_suppressed(const struct monitoring *mon, const struct watch_target *t, instant now)
{
        return t->dependency_failing ||
               watches_find_suppression(mon->watches, t, SUPPRESSION_ACKNOWLEDGED, now) ||
               watches_find_suppression(mon->watches, t, SUPPRESSION_SILENCED, now) ||
               watches_find_suppression(mon->watches, t, SUPPRESSION_DISABLED, now);
}

static void raise_service_problem(const struct monitoring *mon, const struct failure_summary *f,
                                  const struct problem_sink *to)
{
        const struct watch_target *t = f->oldest;
        const struct config_watch *c = &mon->core->config->watch[t->watch];
        bool down = t->state == WATCH_TARGET_DOWN;
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.node = "";
        about.object = object;
        text_format(object, sizeof(object), "watch %s:%s", c->name, c->service[t->service].name);
        struct problem *p = problem_raise(
                &about, down ? &problem_watch_down : &problem_watch_unknown, "%s on %d of %zu hosts; %s: %s",
                down ? "down" : "cannot be checked", f->count, c->host_count, c->host[t->host], t->text);
        if (t->since_wall_us > 0)
                p->since_us = t->since_wall_us;
        problem_set_remedy(p, "repair the %s, or acknowledge the failure with 'haven ack %s:%s'",
                           down ? "service" : "check", c->name, c->service[t->service].name);
}

/* Raises one problem for each watched service that is in `state` on at least one host. Watches that run on
 * another node are skipped, because only that node has current results. The loop relies on the hosts of a
 * service being adjacent in the list. */
static void raise_watch_problems(const struct monitoring *mon, enum watch_target_state state,
                                 const struct problem_sink *to)
{
        struct failure_summary f = {0};

        for (size_t i = 0; i < watches_target_count(mon->watches); i++) {
                const struct watch_target *t = watches_get_target(mon->watches, i);

                if (t->state != state || !watches_is_run_locally(mon->watches, t->watch) ||
                    is_suppressed(mon, t, to->now))
                        continue;
                if (f.oldest && (f.oldest->watch != t->watch || f.oldest->service != t->service)) {
                        raise_service_problem(mon, &f, to);
                        f = (struct failure_summary){0};
                }
                if (!f.oldest || instant_before(t->since, f.oldest->since))
                        f.oldest = t;
                f.count++;
        }
        if (f.oldest)
                raise_service_problem(mon, &f, to);
}

static void on_alert_recovered(void *user, const char *alert)
{
        struct monitoring *mon = user;

        alert_queue_retry_now(mon->alert_queue, alert);
}

void core_raise_monitoring_problems(struct core *core, const struct problem_sink *to)
{
        struct monitoring *mon = core->monitoring;
        char program[PATH_SIZE];

        if (!mon || !mon->alert_queue)
                return;
        raise_watch_problems(mon, WATCH_TARGET_DOWN, to);
        raise_watch_problems(mon, WATCH_TARGET_UNCHECKABLE, to);
        alert_queue_report_problems(mon->alert_queue, to);
        if (!mon->probes && core->config->alert_count > 0 && path_find_program("haven-alert", program) == 0)
                mon->probes = alert_probes_new(core->loop, program, on_alert_recovered, mon);
        if (mon->probes)
                alert_probes_report_problems(mon->probes, core->config, to);
}
