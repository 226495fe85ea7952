/* The states for which a handover waits (handover.h). */
#include "tools/cli/setup/handover.h"

#include "base/cleanup.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "tools/cli/connection.h"
#include "tools/cli/goal.h"

#include <fnmatch.h>

#define CLUSTER_TIMEOUT   span_s(60)
#define PROGRESS_INTERVAL span_s(10)
/* Readiness checks need about this long for their first results. */
#define COPY_PATIENCE span_s(45)

struct progress {
        const struct handover *handover;
        instant printed_at;
        char printed[GOAL_TEXT_SIZE];
};

#define REPORT(goal, state, ...) (text_format((goal)->text, GOAL_TEXT_SIZE, __VA_ARGS__), (state))

static void print_progress(struct goal *goal, const struct view *v, enum goal_state state)
{
        struct progress *p = goal->user;

        if (state == GOAL_REACHED || strcmp(p->printed, goal->text) == 0 ||
            !instant_reached(instant_now(), instant_add(p->printed_at, PROGRESS_INTERVAL)))
                return;
        printf("  %s\n", goal->text);
        fflush(stdout);
        text_copy(p->printed, sizeof(p->printed), goal->text);
        p->printed_at = instant_now();
}

static enum goal_state wait_with_progress(const struct handover *h, struct goal *goal, span timeout)
{
        struct progress progress = {.handover = h, .printed_at = instant_now()};

        goal->user = &progress;
        goal->on_progress = print_progress;
        fflush(stdout);
        enum goal_state state = goal_wait(goal, h->args->socket, timeout);
        goal->user = nullptr;
        return state;
}

static const struct handover *get_handover(const struct goal *goal)
{
        return ((const struct progress *)goal->user)->handover;
}

/* --- Before the switch --- */

static enum goal_state evaluate_cluster(struct goal *goal, const struct view *v)
{
        const struct handover *h = get_handover(goal);
        const char *name = h->plan->node[h->peer].name;
        const struct view_node *peer = view_find_node(v, name);

        if (!peer || strcmp(peer->state, "offline") == 0)
                return REPORT(goal, GOAL_PENDING,
                              "%s sends no heartbeats; check its address, havend there, and UDP port %u",
                              name, h->plan->port);
        if (!v->quorum_held || (h->plan->arbiter.type == ARBITER_WITNESS && v->arbiter_age_us < 0))
                return REPORT(goal, GOAL_PENDING, "the arbiter has not voted: %s", v->arbiter_text);
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                for (const struct view_replica *r = g->replica;
                     g->maintenance[0] && r < g->replica + g->replica_count; r++)
                        if (strcmp(r->node, v->self) == 0 && strcmp(r->role, "failed") == 0)
                                return REPORT(goal, GOAL_NEEDS_OPERATOR,
                                              "haven cannot run the data of %s: %s", g->name, r->text);
        return GOAL_REACHED;
}

bool handover_wait_for_cluster(const struct handover *h)
{
        struct goal goal = {.evaluate = evaluate_cluster, .settle = span_s(2), .patience = span_s(5)};

        if (wait_with_progress(h, &goal, CLUSTER_TIMEOUT) == GOAL_REACHED)
                return true;
        cli_fail("%s", goal.text);
        return false;
}

/* --- The switch --- */

/* A program may use its start timeout twice, because it need not listen yet when it counts as started. */
static span get_start_limit(const struct config *c)
{
        span limit = CLUSTER_TIMEOUT;

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        limit = span_add(limit, span_multiply(r->start_timeout, 2));
        return limit;
}

static void print_causes(const struct handover *h)
{
        json_auto_t *answer = cli_request_quietly(h->args->socket, "status");
        auto_free struct view *v = answer ? cli_decode_status(answer) : nullptr;

        for (int i = 0; v && i < v->group_count; i++) {
                const struct view_group *g = &v->group[i];
                if (g->failure[0] || g->text[0])
                        cli_fail("group %s: %s", g->name, g->failure[0] ? g->failure : g->text);
                for (const struct view_check *k = g->check; k < g->check + g->check_count; k++)
                        if (strcmp(k->state, "up") != 0 && k->text[0])
                                cli_fail("group %s: check %s: %s", g->name, k->name, k->text);
        }
}

static void watch_all_groups(struct service_watch *w, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                struct watched_group *watched = &w->group[w->count++];
                text_copy(watched->name, sizeof(watched->name), g->name);
                watched->must_pass_checks = true;
        }
}

bool handover_wait_for_service(const struct handover *h)
{
        struct goal goal = {.type = GOAL_SERVICE, .settle = span_s(2), .patience = span_s(15)};

        watch_all_groups(&goal.watch, h->plan);
        if (wait_with_progress(h, &goal, get_start_limit(h->plan)) == GOAL_REACHED) {
                printf("the services run under haven, and their checks pass\n");
                return true;
        }
        cli_fail("the services do not work under haven");
        print_causes(h);
        return false;
}

/* --- After the switch --- */

static bool is_copying(const struct problem *p)
{
        return problem_is(p, &problem_mirror_replica_ineligible) || problem_is(p, &problem_volume_incomplete);
}

static bool prevents_copying(const struct problem *p)
{
        return p->confirmed && !is_copying(p) &&
               fnmatch("@(data|mirror|node|volume)-*", p->code, FNM_EXTMATCH) == 0 &&
               (p->severity > SEVERITY_WARNING || problem_is(p, &problem_volume_failing));
}

/* Copying has no time limit, and the restart that completes a volume has the limits of its resources. Anything else that
 * prevents a failover gets COPY_PATIENCE. */
static enum goal_state evaluate_copies(struct goal *goal, const struct view *v)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (prevents_copying(p))
                        return REPORT(goal, GOAL_NEEDS_OPERATOR, "%s", p->cause);
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (is_copying(p))
                        return REPORT(goal, GOAL_PENDING, "%s", p->cause);
        if (service_watch_evaluate(&goal->watch, v, goal->text) == SERVICE_PENDING)
                return GOAL_PENDING;
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                for (const struct view_replica *r = g->replica; r < g->replica + g->replica_count; r++)
                        if (!r->counts && !r->asynchronous && !r->never_promoted)
                                return REPORT(goal, GOAL_PENDING,
                                              "the copy of %s on %s is not synchronous yet", g->name,
                                              r->node);
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (g->forecast.answer != SURVIVES_YES)
                        return REPORT(goal, GOAL_NEEDS_OPERATOR, "%s cannot fail over yet: %s", g->name,
                                      g->forecast.text);
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (!p->confirmed || p->severity > SEVERITY_WARNING)
                        return REPORT(goal, GOAL_NEEDS_OPERATOR, "%s", p->cause);
        return GOAL_REACHED;
}

void handover_wait_for_copies(const struct handover *h)
{
        struct goal goal = {.evaluate = evaluate_copies, .settle = span_s(3), .patience = COPY_PATIENCE};

        watch_all_groups(&goal.watch, h->plan);
        (void)wait_with_progress(h, &goal, SPAN_FOREVER);
}
