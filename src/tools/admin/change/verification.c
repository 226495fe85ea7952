/* Verifies the result of a configuration change (verification.h). */
#include "tools/admin/change/verification.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "state/paths.h"
#include "tools/cli/goal.h"

#include <stdlib.h>
#include <string.h>

/* A result must last for this long, in addition to three heartbeat intervals. The effects of the change on other
 * nodes take that long to appear in the status. */
#define SETTLE_TIME span_ms(200)
#define STALL_TIME  span_s(3)
/* The part of the time limit that does not depend on the resources. */
#define TIME_LIMIT_BASE    span_s(30)
#define ARBITER_TIME_LIMIT span_s(15)

struct view *admin_fetch_status(const char *run_dir, char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *response = admin_daemon_request(run_dir, json_pack("{s:s}", "command", "status"), why);
        struct view *v = config_xcalloc(1, sizeof(*v));

        if (response && view_from_json(json_object_get(response, "view"), v) == 0)
                return v;
        if (response)
                admin_fail(why, "havend has sent an invalid status");
        free(v);
        return nullptr;
}

void admin_watch_serving_groups(const struct view *status, struct service_watch *ret_watch)
{
        ret_watch->count = 0;
        for (const struct view_group *g = status->group; g < status->group + status->group_count; g++)
                if (strcmp(g->state, "started") == 0 && strcmp(g->verification, "failed") != 0 &&
                    !status->maintenance && !g->maintenance[0])
                        service_watch_add(ret_watch, g, false);
}

/* A program may use its start timeout twice, because it need not listen yet when it counts as started. */
span admin_verification_time_limit(const struct config *c)
{
        span longest = SPAN_ZERO;

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                span sum = SPAN_ZERO;
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        sum = span_add(sum, span_add(r->stop_timeout, span_multiply(r->start_timeout, 2)));
                for (const struct config_check *k = g->check; k < g->check + g->check_count; k++)
                        if (k->type != CHECK_TRAP)
                                sum = span_add(sum, span_multiply(span_add(k->interval, k->timeout),
                                                                  k->rise + k->fall));
                longest = span_max(longest, sum);
        }
        return span_add(TIME_LIMIT_BASE, longest);
}

/* Waits across the restarts of haven-core that some changes cause. */
static enum goal_state wait_for_goal(const char *run_dir, struct goal *goal, span limit)
{
        goal->polls = true;
        return goal_wait(goal, PATH_FORMAT("%s/%s", run_dir, PATH_SOCKET), limit);
}

/* Asks havend to forget the failures of the groups that it does not retry. */
static void clear_failed_groups(const char *run_dir, const struct service_watch *watch)
{
        char why[ADMIN_ERROR_SIZE];
        auto_free struct view *v = admin_fetch_status(run_dir, why);

        for (size_t i = 0; v && i < watch->count; i++) {
                const struct view_group *g = view_find_group(v, watch->group[i].name);
                if (g && strcmp(g->state, "started") != 0 &&
                    strcmp(g->failed_on, watch->group[i].failed_on) != 0)
                        json_decref(admin_daemon_request(
                                run_dir, json_pack("{s:s, s:s}", "command", "clear", "group", g->name), why));
        }
}

static void follow_heartbeat_interval(struct goal *goal, const struct view *v, enum goal_state state)
{
        goal->settle = span_add(SETTLE_TIME, span_us(3 * v->speed.heartbeat_us));
        goal->patience = span_add(goal->settle, STALL_TIME);
}

bool admin_verify_groups(const char *run_dir, const struct config *c, const struct service_watch *watch,
                         char why[static ADMIN_ERROR_SIZE])
{
        struct goal goal = {.type = GOAL_SERVICE, .watch = *watch, .on_progress = follow_heartbeat_interval};
        instant end = instant_add(instant_now(), admin_verification_time_limit(c));

        while (watch->count > 0) {
                enum goal_state state = wait_for_goal(run_dir, &goal, span_between(instant_now(), end));
                if (state != GOAL_NEEDS_OPERATOR || !watch->is_returning)
                        return state == GOAL_REACHED || admin_fail(why, "%s", goal.text);
                clear_failed_groups(run_dir, watch);
        }
        return true;
}

static bool has_offline_node(const struct view *v)
{
        for (int i = 0; i < v->node_count; i++)
                if (strcmp(v->node[i].state, "offline") == 0)
                        return true;
        return false;
}

static enum goal_state evaluate_arbiter(struct goal *goal, const struct view *v)
{
        const struct config *c = goal->user;
        const char *type = config_arbiter_type_name(c->arbiter.type);
        bool must_respond = c->arbiter.type == ARBITER_WITNESS || c->arbiter.type == ARBITER_DISK ||
                            c->arbiter.type == ARBITER_ETCD;
        bool works = v->quorum_held && strcmp(v->arbiter, type) == 0 &&
                     (!v->arbiter_code[0] ||
                      (strcmp(v->arbiter_code, "arbiter-changing") == 0 && has_offline_node(v)));

        /* The status reports no fault of an arbiter that has not received its vote yet. */
        if (works && must_respond && !has_offline_node(v))
                works = v->arbiter_age_us >= 0;
        text_format(goal->text, GOAL_TEXT_SIZE, "arbiter %s cannot vote: %s", type, v->arbiter_text);
        return works ? GOAL_REACHED : GOAL_PENDING;
}

bool admin_verify_arbiter(const char *run_dir, const struct config *c, char why[static ADMIN_ERROR_SIZE])
{
        struct goal goal = {.settle = SETTLE_TIME, .evaluate = evaluate_arbiter, .user = (void *)c};
        span limit = span_add(ARBITER_TIME_LIMIT, span_multiply(c->dead, 4));

        return wait_for_goal(run_dir, &goal, limit) == GOAL_REACHED || admin_fail(why, "%s", goal.text);
}

void admin_append_failure_cause(const char *run_dir, int64_t since_us, const struct service_watch *watch,
                                char why[static ADMIN_ERROR_SIZE])
{
        char cause[ADMIN_ERROR_SIZE] = "";
        bool good;
        auto_free char *output = admin_run_haven_cli(
                run_dir, (const char *const[]){"events", "--all", "--json", "-n", "100", nullptr}, &good);

        for (char *line, *rest = output; (line = strsep(&rest, "\n"));) {
                json_auto_t *event = json_loads(line, 0, nullptr);
                if (json_get_integer(event, "wall_us") >= since_us &&
                    service_watch_find(watch, json_get_string(event, "subject")) &&
                    text_has_word("resource-failed check-failed start-failed run-failed",
                                  json_get_string(event, "code")) &&
                    !cause[0])
                        admin_fail(cause, "on %s: %s", json_get_string(event, "node"),
                                   json_get_string(event, "text"));
        }
        if (cause[0])
                admin_fail(why, "%s\n  %s", why, cause);
}

static enum goal_state evaluate_added_groups_stopped(struct goal *goal, const struct view *v)
{
        const struct config *old = goal->user;

        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (config_find_group(old, g->name) < 0 && (g->node[0] || g->running_on[0]))
                        return GOAL_PENDING;
        return GOAL_REACHED;
}

void admin_stop_added_groups(const char *run_dir, const struct config *old, const struct config *fresh)
{
        struct goal goal = {
                .needs_daemon = true, .evaluate = evaluate_added_groups_stopped, .user = (void *)old};
        char why[ADMIN_ERROR_SIZE];

        for (const struct config_group *g = fresh->group; g < fresh->group + fresh->group_count; g++)
                if (config_find_group(old, g->name) < 0)
                        json_decref(admin_daemon_request(
                                run_dir, json_pack("{s:s, s:s}", "command", "stop", "group", g->name), why));
        (void)wait_for_goal(run_dir, &goal, admin_verification_time_limit(fresh));
}

/* --- Added groups --- */

/* How long to keep waiting for a group that is stopped or failed. It can be in that state briefly between two
 * attempts to start it. */
#define GROUP_STATE_SETTLE_TIME span_s(3)
#define GROUP_START_TIMEOUT     span_s(30)
/* The time from the creation of a volume's backing stores to the start of its group. */
#define VOLUME_START_TIMEOUT span_s(120)

struct added_groups {
        json_t *list;
        instant deadline;
};

/* A new group needs an explicit start request. A group of the same name may have been stopped and removed
 * earlier, for example by a rollback, and the cluster still remembers that it was stopped. */
void admin_start_added_groups(const struct admin_session *s, const struct config *fresh, json_t *added)
{
        char why[ADMIN_ERROR_SIZE];

        for (size_t i = 0; i < fresh->group_count; i++) {
                const struct config_group *g = &fresh->group[i];
                if (g->policy.initial_state != INITIAL_STARTED || config_find_group(s->config, g->name) >= 0)
                        continue;
                json_auto_t *response = admin_daemon_request(
                        s->run_dir, json_pack("{s:s, s:s}", "command", "start", "group", g->name), why);
                bool has_volume = g->resource_count > 0 && g->resource[0].kind == RESOURCE_VOLUME;
                json_array_append_new(added, json_pack("{s:s, s:b, s:o*}", "group", g->name, "has_volume",
                                                       has_volume, "error",
                                                       response ? nullptr : admin_sanitize_text(why)));
        }
}

/* `g` is NULL if the group's state is unknown. */
static void set_added_group_state(json_t *entry, const struct view_group *g, const char *why_unknown)
{
        const char *state = g ? g->state : "unknown", *node = g ? g->node : "",
                   *reason = g ? g->text : why_unknown;

        json_object_set_new(entry, "state", json_string(state));
        json_object_set_new(entry, "text",
                            json_sprintf("%s%s%s%s%s", state, node[0] ? " on " : "", node,
                                         reason[0] ? ": " : "", reason));
}

static const struct problem *find_problem(const struct view *v, const char *group,
                                          const struct problem_type *type)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (p->confirmed && strcmp(p->group, group) == 0 && strcmp(p->code, type->code) == 0)
                        return p;
        return nullptr;
}

/* A group is blocked until both nodes have created the backing stores of its volume, which has no time limit. */
static void follow_volume_creation(struct added_groups *added, json_t *entry, const struct view *v)
{
        const char *group = json_get_string(entry, "group");
        const struct problem *failure = find_problem(v, group, &problem_volume_failing);

        if (!TEXT_IS_ONE_OF(json_get_string(entry, "state"), "blocked", "stopped"))
                return;
        if (failure) {
                json_object_set_new(entry, "text",
                                    json_sprintf("%s: its volume has failed on %s: %s",
                                                 json_get_string(entry, "state"), failure->node,
                                                 failure->cause));
                return;
        }
        if (find_problem(v, group, &problem_volume_incomplete) && !has_offline_node(v))
                added->deadline = instant_add(instant_now(), VOLUME_START_TIMEOUT);
        else if (instant_reached(instant_now(), added->deadline))
                return;
        json_object_set_new(entry, "state", json_string("starting"));
        json_object_set_new(entry, "text", json_string("starting: its volume is being created"));
}

static enum goal_state evaluate_added_groups_started(struct goal *goal, const struct view *v)
{
        struct added_groups *added = goal->user;
        bool all_started = true, is_changing = false;

        for (size_t i = 0; i < json_array_size(added->list); i++) {
                json_t *entry = json_array_get(added->list, i);
                set_added_group_state(entry, view_find_group(v, json_get_string(entry, "group")),
                                      "the group is not in the status of this node");
                if (json_is_true(json_object_get(entry, "has_volume")))
                        follow_volume_creation(added, entry, v);
                all_started &= json_has_string(entry, "state", "started");
                is_changing |=
                        TEXT_IS_ONE_OF(json_get_string(entry, "state"), "starting", "stopping", "unknown");
        }
        if (all_started || instant_reached(instant_now(), added->deadline))
                return GOAL_REACHED;
        return is_changing ? GOAL_PENDING : GOAL_NEEDS_OPERATOR;
}

static bool has_added_volume(const json_t *added)
{
        for (size_t i = 0; i < json_array_size(added); i++)
                if (json_is_true(json_object_get(json_array_get(added, i), "has_volume")))
                        return true;
        return false;
}

bool admin_wait_for_added_groups(const char *run_dir, json_t *added, span limit,
                                 char why[static ADMIN_ERROR_SIZE])
{
        instant now = instant_now(), end = instant_add(now, limit);
        struct added_groups groups = {added, instant_add(now, has_added_volume(added) ? VOLUME_START_TIMEOUT
                                                                                      : GROUP_START_TIMEOUT)};
        struct goal goal = {.patience = GROUP_STATE_SETTLE_TIME,
                            .evaluate = evaluate_added_groups_started,
                            .user = &groups};

        why[0] = '\0';
        while (json_array_size(added) > 0 && instant_before(now, end) &&
               wait_for_goal(run_dir, &goal, span_min(span_between(now, end), GROUP_START_TIMEOUT)) ==
                       GOAL_PENDING &&
               goal.was_connected)
                now = instant_now();
        for (size_t i = 0; i < json_array_size(added); i++) {
                json_t *entry = json_array_get(added, i);
                const char *name = json_get_string(entry, "group");

                if (!goal.was_connected || !json_object_get(entry, "state"))
                        set_added_group_state(entry, nullptr, "havend does not respond");
                if (TEXT_IS_ONE_OF(json_get_string(entry, "state"), "failed", "blocked", "unknown"))
                        admin_fail(why, "%sgroup %s has not started; see 'haven explain %s'\n", why, name,
                                   name);
                else if (json_has_string(entry, "state", "stopped") && json_get_string(entry, "error")[0])
                        admin_fail(why, "%scannot start group %s: %s; run 'haven start %s'\n", why, name,
                                   json_get_string(entry, "error"), name);
                json_object_del(entry, "error");
                json_object_del(entry, "has_volume");
        }
        return why[0] == '\0';
}
