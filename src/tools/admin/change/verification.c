/* Polls the status of havend after a configuration change (verification.h). */
#include "tools/admin/change/verification.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define POLL_INTERVAL_US 50000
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
        return NULL;
}

void admin_watch_serving_groups(const struct view *status, struct service_watch *ret_watch)
{
        ret_watch->count = 0;
        for (const struct view_group *g = status->group; g < status->group + status->group_count; g++)
                if (strcmp(g->state, "started") == 0 && strcmp(g->verification, "failed") != 0 &&
                    !status->maintenance && !g->maintenance[0])
                        service_watch_add(ret_watch, g, false);
}

/* Returns the time in which the slowest group can stop, start and pass its checks. A program may use its start
 * timeout twice, because it need not listen yet when it counts as started. */
static span time_limit(const struct config *c)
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

/* Asks havend to forget the failures of the groups that it does not retry. */
static void clear_failed_groups(const char *run_dir, const struct service_watch *watch, const struct view *v)
{
        char why[ADMIN_ERROR_SIZE];

        for (size_t i = 0; i < watch->count; i++) {
                const struct view_group *g = view_find_group(v, watch->group[i].name);
                if (g && strcmp(g->state, "started") != 0 &&
                    strcmp(g->failed_on, watch->group[i].failed_on) != 0)
                        json_decref(admin_daemon_request(
                                run_dir, json_pack("{s:s, s:s}", "command", "clear", "group", g->name), why));
        }
}

bool admin_verify_groups(const char *run_dir, const struct config *c, const struct service_watch *watch,
                         char why[static ADMIN_ERROR_SIZE])
{
        instant since = instant_now(), end = instant_add(since, time_limit(c));
        enum service_state state = SERVICE_PENDING;
        span settle = SETTLE_TIME;

        for (; watch->count > 0; usleep(POLL_INTERVAL_US)) {
                auto_free struct view *v =
                        admin_fetch_status(run_dir, why); /* haven-core restarts after some changes. */
                enum service_state now =
                        v && v->quorum_held ? service_watch_evaluate(watch, v, why) : SERVICE_PENDING;
                if (v && !v->quorum_held)
                        admin_fail(why, "this node has no quorum");
                if (v)
                        settle = span_add(SETTLE_TIME, span_us(3 * v->speed.heartbeat_us));
                since = now == state ? since : instant_now();
                state = now;
                span lasted = span_between(since, instant_now());
                bool stalled = state == SERVICE_STALLED && lasted.us >= span_add(settle, STALL_TIME).us;
                if (stalled && watch->is_returning) {
                        clear_failed_groups(run_dir, watch, v);
                        since = instant_now();
                }
                if (state == SERVICE_VERIFIED && lasted.us >= settle.us)
                        return true;
                if (state == SERVICE_FAILED || (stalled && !watch->is_returning) ||
                    instant_reached(instant_now(), end))
                        return false;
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

bool admin_verify_arbiter(const char *run_dir, const struct config *c, char why[static ADMIN_ERROR_SIZE])
{
        const char *type = config_arbiter_type_name(c->arbiter.type);
        bool must_respond = c->arbiter.type == ARBITER_WITNESS || c->arbiter.type == ARBITER_DISK ||
                            c->arbiter.type == ARBITER_ETCD;
        instant end = instant_add(instant_now(), span_add(ARBITER_TIME_LIMIT, span_multiply(c->dead, 4)));
        instant since = instant_now();

        for (; instant_before(instant_now(), end); usleep(POLL_INTERVAL_US)) {
                auto_free struct view *v = admin_fetch_status(run_dir, why);
                bool works = v && v->quorum_held && strcmp(v->arbiter, type) == 0 &&
                             (!v->arbiter_code[0] ||
                              (strcmp(v->arbiter_code, "arbiter-changing") == 0 && has_offline_node(v)));
                /* The status reports no fault of an arbiter that has not received its vote yet. */
                if (works && must_respond && !has_offline_node(v))
                        works = v->arbiter_age_us >= 0;
                if (v && !works)
                        admin_fail(why, "arbiter %s cannot vote: %s", type, v->arbiter_text);
                if (!works)
                        since = instant_now();
                else if (span_between(since, instant_now()).us >= SETTLE_TIME.us)
                        return true;
        }
        return false;
}

void admin_append_failure_cause(const char *run_dir, int64_t since_us, const struct service_watch *watch,
                                char why[static ADMIN_ERROR_SIZE])
{
        char cause[ADMIN_ERROR_SIZE] = "";
        bool good;
        auto_free char *output = admin_run_haven_cli(
                run_dir, (const char *const[]){"events", "--all", "--json", "-n", "100", NULL}, &good);

        for (char *line, *rest = output; (line = strsep(&rest, "\n"));) {
                json_auto_t *event = json_loads(line, 0, NULL);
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

static bool is_any_added_group_running(const char *run_dir, const struct config *old)
{
        char why[ADMIN_ERROR_SIZE];
        auto_free struct view *v = admin_fetch_status(run_dir, why);
        bool running = false;

        for (int i = 0; v && i < v->group_count; i++)
                running |= config_find_group(old, v->group[i].name) < 0 &&
                           (v->group[i].node[0] || v->group[i].running_on[0]);
        return running;
}

void admin_stop_added_groups(const char *run_dir, const struct config *old, const struct config *fresh)
{
        instant end = instant_add(instant_now(), time_limit(fresh));
        char why[ADMIN_ERROR_SIZE];

        for (const struct config_group *g = fresh->group; g < fresh->group + fresh->group_count; g++)
                if (config_find_group(old, g->name) < 0)
                        json_decref(admin_daemon_request(
                                run_dir, json_pack("{s:s, s:s}", "command", "stop", "group", g->name), why));
        while (is_any_added_group_running(run_dir, old) && instant_before(instant_now(), end))
                usleep(POLL_INTERVAL_US);
}

/* --- Added groups --- */

/* How long to keep waiting for a group that is stopped or failed. It can be in that state briefly between two
 * attempts to start it. */
#define GROUP_STATE_SETTLE_TIME span_s(3)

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
                json_array_append_new(added, json_pack("{s:s, s:o*}", "group", g->name, "error",
                                                       response ? NULL : admin_sanitize_text(why)));
        }
}

/* Copies the group's state from `status` to `entry`. `missing` is the reason to report if the status lacks
 * the group. */
static void update_group_state(json_t *entry, const json_t *status, const char *missing)
{
        const json_t *g = view_json_find(status, "groups", json_get_string(entry, "group"));
        const char *state = g ? json_get_string(g, "state") : "unknown", *node = json_get_string(g, "node"),
                   *reason = g ? json_get_string(g, "text") : missing;
        json_object_set_new(entry, "state", json_string(state));
        json_object_set_new(entry, "text",
                            json_sprintf("%s%s%s%s%s", state, node[0] ? " on " : "", node,
                                         reason[0] ? ": " : "", reason));
}

static void wait_for_stable_group_states(const char *run_dir, json_t *added, span limit)
{
        instant end = instant_add(instant_now(), limit),
                settled = instant_add(instant_now(), GROUP_STATE_SETTLE_TIME);

        for (;; usleep(100000)) {
                char why[ADMIN_ERROR_SIZE] = "the group is not in the status of this node";
                json_auto_t *response =
                        admin_daemon_request(run_dir, json_pack("{s:s}", "command", "status"), why);
                instant now = instant_now();
                bool all_started = true;

                for (size_t i = 0; i < json_array_size(added); i++) {
                        json_t *entry = json_array_get(added, i);
                        update_group_state(entry, json_object_get(response, "view"), why);
                        all_started &= json_has_string(entry, "state", "started");
                        if (TEXT_IS_ONE_OF(json_get_string(entry, "state"), "starting", "stopping",
                                           "unknown"))
                                settled = instant_add(now, GROUP_STATE_SETTLE_TIME);
                }
                if (all_started || instant_reached(now, settled) || instant_reached(now, end))
                        return;
        }
}

bool admin_wait_for_added_groups(const char *run_dir, json_t *added, span limit,
                                 char why[static ADMIN_ERROR_SIZE])
{
        why[0] = '\0';
        if (json_array_size(added) > 0)
                wait_for_stable_group_states(run_dir, added, limit);
        for (size_t i = 0; i < json_array_size(added); i++) {
                json_t *entry = json_array_get(added, i);
                const char *name = json_get_string(entry, "group");

                if (TEXT_IS_ONE_OF(json_get_string(entry, "state"), "failed", "blocked", "unknown"))
                        admin_fail(why, "%sgroup %s has not started; see 'haven explain %s'\n", why, name,
                                   name);
                else if (json_has_string(entry, "state", "stopped") && json_get_string(entry, "error")[0])
                        admin_fail(why, "%scannot start group %s: %s; run 'haven start %s'\n", why, name,
                                   json_get_string(entry, "error"), name);
                json_object_del(entry, "error");
        }
        return why[0] == '\0';
}
