/* Verifies the result of a planned operation (service_watch.h). */
#include "tools/cli/service_watch.h"

#include "base/problem/types.h"
#include "base/text.h"

#include <string.h>

/* A check that still has no result this long after the start is not expected to get one. */
#define FIRST_RESULT_WITHIN_US 120000000

const struct watched_group *service_watch_find(const struct service_watch *w, const char *name)
{
        for (size_t i = 0; i < w->count; i++)
                if (strcmp(w->group[i].name, name) == 0)
                        return &w->group[i];
        return nullptr;
}

void service_watch_add(struct service_watch *w, const struct view_group *g, bool may_fail_over)
{
        if (service_watch_find(w, g->name) || w->count == GROUPS_MAX)
                return;
        struct watched_group *added = &w->group[w->count++];
        text_copy(added->name, sizeof(added->name), g->name);
        text_copy(added->failed_on, sizeof(added->failed_on), g->failed_on);
        added->had_failing_check = strcmp(g->verification, "failed") == 0;
        added->must_pass_checks = !added->had_failing_check && (strcmp(g->verification, "pending") != 0 ||
                                                                g->age_us < FIRST_RESULT_WITHIN_US);
        added->may_fail_over = may_fail_over;
}

static bool has_eligibility(const struct view_group *g, const char *node, const char *code)
{
        for (int i = 0; i < g->eligibility_count; i++)
                if (strcmp(g->eligibility[i].node, node) == 0)
                        return strcmp(g->eligibility[i].code, code) == 0;
        return false;
}

bool service_node_is_eligible(const struct view_group *g, const char *node)
{
        return has_eligibility(g, node, "eligible");
}

static bool has_failed(const struct watched_group *before, const struct view_group *g)
{
        bool failed = strcmp(g->verification, "failed") == 0 && !before->had_failing_check;
        bool has_next_node = false;

        for (const struct view_eligibility *e = g->eligibility; e < g->eligibility + g->eligibility_count;
             e++) {
                bool is_owner = strcmp(e->node, g->node) == 0;
                has_next_node |= !is_owner && service_node_is_eligible(g, e->node);
                failed |= text_has_word(g->failed_on, e->node) &&
                          !text_has_word(before->failed_on, e->node) &&
                          (!before->may_fail_over || is_owner || !g->node[0]);
        }
        return failed && !(before->may_fail_over && has_next_node);
}

/* A node that is chosen for lack of a better one keeps trying to assign a provider's address without a time
 * limit. Returns the cause, or NULL. */
static const char *find_failing_assignment(const struct view *v, const struct view_group *g)
{
        if (strcmp(g->state, "starting") != 0 || !has_eligibility(g, g->node, "node-degraded"))
                return nullptr;
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (problem_is(p, &problem_provider_unassigned) && strcmp(p->group, g->name) == 0 &&
                    strcmp(p->node, g->node) == 0)
                        return p->cause;
        return nullptr;
}

static enum service_state state_of_group(const struct watched_group *before, const struct view *v,
                                         const struct view_group *g, bool is_returning)
{
        bool started = strcmp(g->state, "started") == 0;

        if (text_has_word("stopped-by-operator dependency-stopped", g->code))
                return SERVICE_VERIFIED;
        if (!is_returning && has_failed(before, g))
                return SERVICE_FAILED;
        if (started && (!before->must_pass_checks || !text_has_word("pending failed", g->verification)))
                return SERVICE_VERIFIED;
        if (find_failing_assignment(v, g))
                return SERVICE_STALLED;
        /* A node that has lost an interface of the group waits for it without a time limit. */
        if (g->replica_count == 0 && strcmp(g->code, "waiting-for-files") != 0 &&
            has_eligibility(g, g->node, "node-not-ready"))
                return SERVICE_STALLED;
        return text_has_word("started starting stopping", g->state) ||
                               strcmp(g->code, "waiting-for-capacity") == 0
                       ? SERVICE_PENDING
                       : SERVICE_STALLED;
}

static void describe_group(const struct view *v, const struct view_group *g, enum service_state state,
                           char *text)
{
        const char *assignment = find_failing_assignment(v, g), *detail = assignment ? assignment : g->text;
        bool started = strcmp(g->state, "started") == 0;

        if (state == SERVICE_FAILED)
                text_format(text, SERVICE_TEXT_SIZE, "group %s has failed%s%s; see 'haven events --all %s'",
                            g->name, g->failed_on[0] || g->node[0] ? " on " : "",
                            strcmp(g->verification, "failed") == 0 || !g->failed_on[0] ? g->node
                                                                                       : g->failed_on,
                            g->name);
        else if (started && state != SERVICE_VERIFIED)
                text_format(text, SERVICE_TEXT_SIZE,
                            "group %s has not come up with all its resources and checks", g->name);
        else
                text_format(text, SERVICE_TEXT_SIZE, "group %s is %s%s%s%s%s", g->name, g->state,
                            g->node[0] ? " on " : "", g->node, detail[0] ? ": " : "", detail);
}

enum service_state service_watch_evaluate(const struct service_watch *w, const struct view *v,
                                          char text[static SERVICE_TEXT_SIZE])
{
        enum service_state worst = SERVICE_VERIFIED;

        text[0] = '\0';
        for (const struct watched_group *before = w->group; before < w->group + w->count; before++) {
                const struct view_group *g = view_find_group(v, before->name);
                enum service_state state =
                        g ? state_of_group(before, v, g, w->is_returning) : SERVICE_VERIFIED;
                if (g && (state > worst || !text[0])) {
                        worst = state;
                        describe_group(v, g, state, text);
                }
        }
        return worst;
}
