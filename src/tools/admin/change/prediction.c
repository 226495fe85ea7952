/* Predicts the outcome of `haven apply` (prediction.h). */
#include "tools/admin/change/prediction.h"

#include "api/view_json.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/output/diff.h"
#include "config/output/secret.h"
#include "config/parser/syntax_tree.h"
#include "director/plan.h"
#include "resource/engine/prerequisites_probe.h"
#include "tools/admin/snapshot.h"
#include "tools/cli/check/compose.h"
#include "tools/cli/check/obstacles.h"
#include "tools/cli/probe_once.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- Obstacles --- */

/* Predicts whether a configuration change would stop a group. A prediction must be certain,
 * because it refuses the change. What it cannot know is left to the verification afterwards. */

/* Checks that are still untried after this time are left to the verification. */
#define PROBE_TIME_MAX     span_s(60)
#define PROBE_ATTEMPTS_MAX 3
#define PROBE_PAUSE_US     100000

struct prediction {
        const struct config *old, *fresh;
        int self; /* in `fresh` */
        const json_t *status;
        instant probe_deadline;
        json_t *obstacles;
};

static void add_obstacle(const struct prediction *p, const char *group, bool is_check, const char *kind,
                         const char *name, const char *cause)
{
        char text[OBSTACLE_TEXT_SIZE + 160];

        text_format(text, sizeof(text), "%s %s: %s", kind, name, cause);
        json_array_append_new(p->obstacles, json_pack("{s:s, s:o, s:b}", "group", group, "text",
                                                      admin_sanitize_text(text), "is_check", is_check));
}

static bool runs_here(const struct prediction *p, const char *group)
{
        return text_has_word(json_get_string(view_json_find(p->status, "groups", group), "running_on"),
                             p->fresh->node[p->self].name);
}

/* --- What has changed --- */

static const struct config_group *find_old_group(const struct prediction *p, const char *name)
{
        int g = config_find_group(p->old, name);

        return g < 0 ? nullptr : &p->old->group[g];
}

static bool is_unchanged(const struct config_group *old, const struct config_resource *r)
{
        for (size_t i = 0; old && i < old->resource_count; i++)
                if (config_resource_equal(&old->resource[i], r))
                        return true;
        return false;
}

/* Directors are left out, because nothing that a check tests depends on their settings. */
static bool has_changed_resource(const struct prediction *p, const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind != RESOURCE_DIRECTOR &&
                    !is_unchanged(find_old_group(p, g->name), &g->resource[i]))
                        return true;
        return false;
}

static bool has_any_changed_resource(const struct prediction *p, const struct config_group *except)
{
        for (size_t i = 0; i < p->fresh->group_count; i++)
                if (&p->fresh->group[i] != except && has_changed_resource(p, &p->fresh->group[i]))
                        return true;
        return false;
}

/* Returns whether a change to another group might provide what this group needs. */
static bool may_depend_on_change(const struct prediction *p, const struct config_group *g)
{
        return ((g->after && g->after[0]) || (g->with && g->with[0])) && has_any_changed_resource(p, g);
}

/* --- Resources --- */

/* `follows_others`: resources that do not run here now might mount or create the paths. */
static bool find_missing_program(const struct config_resource *r, bool follows_others,
                                 char text[static OBSTACLE_TEXT_SIZE])
{
        bool is_process = r->kind == RESOURCE_PROCESS;

        if (!is_process && r->kind != RESOURCE_SCRIPT)
                return false;
        struct prerequisite list[3];
        struct prerequisites_probe probe = {
                .list = list,
                .mount_points = (char *[]){nullptr},
                /* The resource may have a PATH of its own, so any interpreter passes. */
                .environment = (char *[]){"PATH=.", nullptr},
                .may_have_unknown_mounts = follows_others};
        if (is_process && r->process.user[0])
                list[probe.count++] = (struct prerequisite){PREREQUISITE_RUN_AS, r->process.user};
        list[probe.count++] = (struct prerequisite){PREREQUISITE_PROGRAM,
                                                    is_process ? r->process.argv[0] : r->script.argv[0]};
        if (is_process && r->process.directory[0])
                list[probe.count++] = (struct prerequisite){PREREQUISITE_DIRECTORY, r->process.directory};
        prerequisites_probe_run(&probe);
        text_copy(text, OBSTACLE_TEXT_SIZE, probe.cause);
        return probe.unmet != nullptr;
}

static bool is_new_missing_path(const char *path, const char *before, char text[static OBSTACLE_TEXT_SIZE])
{
        if (!path[0] || strcmp(path, before) == 0 || access(path, F_OK) == 0 || errno != ENOENT)
                return false;
        text_format(text, OBSTACLE_TEXT_SIZE, "%s does not exist", path);
        return true;
}

/* A running server is not restarted for most of these settings, so the verification would not find the mistake. */
static bool find_wrong_database_setting(const struct config_resource *r, const struct config_group *old,
                                        char text[static OBSTACLE_TEXT_SIZE])
{
        const struct config_resource *was = config_replicated_resource(old);

        if (!resource_kind_is_database(r->kind) || !was || was->kind != r->kind)
                return false;
        const struct config_database_resource *now = config_as_database(r), *before = config_as_database(was);
        if (is_new_missing_path(now->data, before->data, text) ||
            is_new_missing_path(now->config_file, before->config_file, text) ||
            is_new_missing_path(now->programs, before->programs, text))
                return true;
        if (!now->user[0] || strcmp(now->user, before->user) == 0)
                return false;
        const struct passwd *user = getpwnam(now->user);
        struct stat st;
        text_format(text, OBSTACLE_TEXT_SIZE, "user %s does not own %s", now->user, now->data);
        return !user || (stat(now->data, &st) == 0 && st.st_uid != user->pw_uid);
}

static void examine_resources(const struct prediction *p, const struct config_group *g,
                              const struct config_group *old)
{
        char text[OBSTACLE_TEXT_SIZE];
        bool is_active = runs_here(p, g->name), follows_others = g->after && g->after[0];

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                if (r->kind == RESOURCE_COMPOSE && !is_unchanged(old, r) &&
                    cli_find_compose_obstacle(r, text)) {
                        add_obstacle(p, g->name, false, "compose", r->name, text);
                        return;
                }
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                bool changed = !is_unchanged(old, r), is_address = r->kind == RESOURCE_ADDRESS;
                if (changed && !config_resource_is_independent(r) &&
                    (cli_find_missing_device(&p->fresh->node[p->self], g, r, true, text) ||
                     (r->kind == RESOURCE_SERVICE && cli_find_missing_unit(r, nullptr, text)) ||
                     find_wrong_database_setting(r, old, text) ||
                     find_missing_program(r, follows_others && !is_active, text))) {
                        add_obstacle(p, g->name, false, config_resource_type_name(r->kind), r->name, text);
                        return;
                }
                if (changed && !is_address)
                        return; /* This resource might provide what the later ones need. */
                follows_others |= !is_address;
        }
}

/* --- Checks --- */

static bool is_same_check(const struct config_check *a, const struct config_check *b)
{
        uint8_t x[CHECK_ENCODED_MAX], y[CHECK_ENCODED_MAX];
        size_t unused;
        int size = config_check_encode(a, x, &unused);

        return size > 0 && size == config_check_encode(b, y, &unused) && memcmp(x, y, (size_t)size) == 0;
}

static bool fails_now(const struct prediction *p, const struct config_check *check,
                      char text[static REASON_TEXT_SIZE])
{
        struct checker_packet report = {0};

        for (int i = 0; i == 0 || (i < check->fall && i < PROBE_ATTEMPTS_MAX); i++) {
                if (i > 0)
                        usleep(PROBE_PAUSE_US);
                if (check->type == CHECK_TRAP || instant_reached(instant_now(), p->probe_deadline) ||
                    cli_probe_once(check, &report) != 0 ||
                    reason_to_probe_status(report.outcome.reason) != PROBE_FAILED)
                        return false;
        }
        cli_format_probe_report(check, &report, text);
        return true;
}

/* Returns a check of `list` that is new or changed and that fails, unless it has failed before the change too. */
static const struct config_check *find_broken_check(const struct prediction *p,
                                                    const struct config_check *list, size_t count,
                                                    const struct config_check *old, size_t old_count,
                                                    char text[static REASON_TEXT_SIZE])
{
        char unused[REASON_TEXT_SIZE];

        for (const struct config_check *check = list; check < list + count; check++) {
                const struct config_check *before = nullptr;
                for (size_t i = 0; i < old_count; i++)
                        before = strcmp(old[i].name, check->name) == 0 ? &old[i] : before;
                if (check->penalty == 0 && !(before && is_same_check(before, check)) &&
                    fails_now(p, check, text) && !(before && fails_now(p, before, unused)))
                        return check;
        }
        return nullptr;
}

static const struct config_check *find_broken_node_check(const struct prediction *p,
                                                         char text[static REASON_TEXT_SIZE])
{
        const struct config_node *n = &p->fresh->node[p->self],
                                 *old = &p->old->node[config_find_node(p->old, n->name)];

        return has_any_changed_resource(p, nullptr)
                       ? nullptr
                       : find_broken_check(p, n->check, n->check_count, old->check, old->check_count, text);
}

/* --- The checks of real servers --- */

enum server_check_result { SERVER_CHECK_UNTRIED, SERVER_CHECK_NOT_FAILING, SERVER_CHECK_FAILS };

struct director_trial {
        struct director_plan old, fresh;
        uint8_t *result; /* for each check of `fresh` */
        size_t failed;   /* the index of the last check that has failed */
        char text[REASON_TEXT_SIZE];
};

static bool is_new_server_check(const struct director_trial *t, const struct plan_check *check)
{
        for (size_t i = 0; i < t->old.check_count; i++)
                if (strcmp(t->old.check[i].name, check->name) == 0)
                        return !is_same_check(&t->old.check[i].check, &check->check);
        return true;
}

static bool server_would_fail(const struct prediction *p, struct director_trial *t,
                              const struct plan_server *s)
{
        for (size_t k = 0; s->use != USE_ALWAYS && k < s->check_count; k++) {
                size_t i = s->check[k];
                if (t->result[i] == SERVER_CHECK_UNTRIED)
                        t->result[i] = is_new_server_check(t, &t->fresh.check[i]) &&
                                                       fails_now(p, &t->fresh.check[i].check, t->text)
                                               ? SERVER_CHECK_FAILS
                                               : SERVER_CHECK_NOT_FAILING;
                if (t->result[i] == SERVER_CHECK_FAILS) {
                        t->failed = i;
                        return true;
                }
        }
        return false;
}

static bool service_would_lose_all_servers(const struct prediction *p, struct director_trial *t,
                                           const struct plan_service *s)
{
        for (size_t i = 0; i < s->server_count; i++)
                if (!server_would_fail(p, t, &s->server[i]))
                        return false;
        return s->server_count > 0 && plan_find_service(&t->old, &s->service.key);
}

static void examine_director(const struct prediction *p, const struct config_group *g,
                             const struct config_resource *r, const struct config_resource *old)
{
        struct director_trial t = {0};
        char why[PLAN_ERROR_SIZE];

        if (plan_from_config(old->director, &t.old, why) == 0 &&
            plan_from_config(r->director, &t.fresh, why) == 0)
                t.result = config_xcalloc(t.fresh.check_count + 1, 1);
        for (size_t i = 0; t.result && i < t.fresh.service_count; i++)
                if (service_would_lose_all_servers(p, &t, &t.fresh.service[i])) {
                        text_format(why, sizeof(why), "no real server would pass its checks; %s: %s",
                                    t.fresh.check[t.failed].name, t.text);
                        add_obstacle(p, g->name, true, "director", r->name, why);
                        break;
                }
        free(t.result);
        plan_free(&t.old);
        plan_free(&t.fresh);
}

static void examine_checks(const struct prediction *p, const struct config_group *g,
                           const struct config_group *old)
{
        char text[REASON_TEXT_SIZE];
        bool directors_change = false;

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                if (r->kind != RESOURCE_DIRECTOR || is_unchanged(old, r))
                        continue;
                directors_change = true;
                for (const struct config_resource *was = old->resource;
                     was < old->resource + old->resource_count; was++)
                        if (was->kind == r->kind && strcmp(was->name, r->name) == 0 &&
                            !has_any_changed_resource(p, nullptr))
                                examine_director(p, g, r, was);
        }
        const struct config_check *check =
                directors_change
                        ? nullptr
                        : find_broken_check(p, g->check, g->check_count, old->check, old->check_count, text);
        if (check)
                add_obstacle(p, g->name, true, "check", check->name, text);
}

/* --- All groups --- */

static void examine_groups(const struct prediction *p)
{
        char text[REASON_TEXT_SIZE];
        const struct config_check *node_check = find_broken_node_check(p, text);

        for (const struct config_group *g = p->fresh->group; g < p->fresh->group + p->fresh->group_count;
             g++) {
                const struct config_group *old = find_old_group(p, g->name);
                if (!old || !memchr(g->node, p->self, g->node_count))
                        continue;
                if (node_check)
                        add_obstacle(p, g->name, runs_here(p, g->name), "node check", node_check->name, text);
                else if (may_depend_on_change(p, g))
                        continue;
                else if (has_changed_resource(p, g))
                        examine_resources(p, g, old);
                else if (runs_here(p, g->name))
                        examine_checks(p, g, old);
        }
}

json_t *admin_find_start_obstacles(const struct daemon_options *o, const json_t *fresh_snapshot)
{
        char why[ADMIN_ERROR_SIZE];
        json_auto_t *response =
                admin_daemon_request(o->run_dir, json_pack("{s:s}", "command", "status"), why);
        auto_config struct config *old = admin_load_running_config(o->run_dir, why),
                                  *fresh = snapshot_parse_config(fresh_snapshot);
        struct prediction p = {.old = old,
                               .fresh = fresh,
                               .self = fresh ? config_find_node(fresh, o->node) : -1,
                               .status = json_object_get(response, "view"),
                               .probe_deadline = instant_add(instant_now(), PROBE_TIME_MAX),
                               .obstacles = json_array()};

        if (old && p.self >= 0 && config_find_node(old, o->node) >= 0) {
                config_apply_interface_names(old, o->node);
                config_apply_interface_names(fresh, o->node);
                secret_register_for_redaction(fresh);
                examine_groups(&p);
        }
        return p.obstacles;
}

/* --- The coordinator's judgment --- */

/* Returns the obstacle that the node has reported for the group, or NULL. */
static const json_t *find_reported_obstacle(const struct admin_session *s, const char *node,
                                            const char *group)
{
        int i = config_find_node(s->config, node);
        const json_t *list = i < 0 ? nullptr : json_object_get(s->node[i].response, "obstacles");

        for (size_t k = 0; k < json_array_size(list); k++)
                if (strcmp(json_get_string(json_array_get(list, k), "group"), group) == 0)
                        return json_array_get(list, k);
        return nullptr;
}

/* Returns havend's prediction for the group (core_simulate_config()), preferably from this node. */
static const json_t *find_predicted_placement(const struct admin_session *s, const char *group)
{
        const json_t *all = nullptr;

        for (int i = 0; i < s->count && !all; i++)
                all = json_object_get(json_object_get(s->node[(s->self + i) % s->count].response, "check"),
                                      "placement");
        return json_object_get(all, group);
}

static void judge_group(const struct admin_session *s, const struct config_group *g,
                        const struct config *fresh, struct watched_group *watched,
                        char why[static ADMIN_ERROR_SIZE])
{
        const char *running_on = json_get_string(view_json_find(s->status, "groups", g->name), "running_on");
        const json_t *placement = find_predicted_placement(s, g->name),
                     *excluded = json_object_get(placement, "excluded");
        char reasons[ADMIN_ERROR_SIZE] = "";
        bool has_node = false, check_fails = false;

        for (size_t i = 0; i < g->node_count; i++) {
                const char *name = fresh->node[g->node[i]].name;
                const json_t *obstacle = find_reported_obstacle(s, name, g->name);
                const char *cause =
                        obstacle ? json_get_string(obstacle, "text") : json_get_string(excluded, name);
                has_node |= !cause[0];
                check_fails |= json_get_bool(obstacle, "is_check");
                watched->may_fail_over |= obstacle && text_has_word(running_on, name);
                if (cause[0])
                        admin_fail(reasons, "%s\n  on %s: %s", reasons, name, cause);
        }
        if (!has_node || check_fails)
                admin_fail(why, "%sgroup %s would %s:%s\n", why, g->name,
                           check_fails ? "fail a check" : "stop, and could start on no node", reasons);
        if (json_get_string(placement, "loss")[0])
                admin_fail(why, "%sgroup %s would move to %s and lose data: %s\n", why, g->name,
                           json_get_string(placement, "node"), json_get_string(placement, "loss"));
}

bool admin_judge_start_obstacles(const struct admin_session *s, const struct config *fresh,
                                 struct service_watch *watch, char why[static ADMIN_ERROR_SIZE])
{
        why[0] = '\0';
        for (size_t i = 0; i < watch->count; i++) {
                int g = config_find_group(fresh, watch->group[i].name);
                if (g >= 0)
                        judge_group(s, &fresh->group[g], fresh, &watch->group[i], why);
        }
        return !why[0] || admin_fail(why, "%sto apply the change anyway, add --force", why);
}

/* --- Effects --- */

static const char *find_group_owner(const json_t *status, const char *group)
{
        return json_get_string(view_json_find(status, "groups", group), "node");
}

static void add_effect(json_t *effects, const char *group, const char *effect, json_t *text)
{
        json_array_append_new(effects,
                              json_pack("{s:s, s:s, s:o}", "group", group, "effect", effect, "text", text));
}

/* Returns whether the groups differ only in independent resources, or in which resources are independent. */
static bool changes_only_independent_resources(const struct config_group *a, const struct config_group *b)
{
        if (a->resource_count != b->resource_count)
                return false;
        for (size_t i = 0; i < a->resource_count; i++) {
                const struct config_resource *x = &a->resource[i], *y = &b->resource[i];
                struct config_resource switched = *x;
                switched.optional = y->optional;
                switched.stopped = y->stopped;
                if (!config_resource_equal(&switched, y) &&
                    !(config_resource_is_independent(x) && config_resource_is_independent(y)))
                        return false;
        }
        return true;
}

static json_t *describe_restart(const json_t *resources, bool alone)
{
        char text[1024] = "";
        size_t used = 0;

        if (json_array_size(resources) == 0)
                return json_string(
                        "can restart resources, because their order or their replication settings change");
        for (size_t i = 0; i < json_array_size(resources); i++)
                used += text_format(text + used, sizeof(text) - used, "%s%s", i ? ", " : "",
                                    json_string_value(json_array_get(resources, i)));
        return json_sprintf("starts, stops or restarts %s%s", text,
                            alone ? "; its other resources keep running"
                                  : ", and can restart the resources that are listed later");
}

static bool has_only_addresses(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind != RESOURCE_ADDRESS)
                        return false;
        return true;
}

/* Returns whether a restart of `first` includes `g`, which starts after it. */
static bool restarts_with(const struct admin_session *s, const struct config_group *g,
                          const struct config_group *first)
{
        return text_is_listed(first->name, g->restart_with) || g->everywhere || first->everywhere ||
               strcmp(find_group_owner(s->status, g->name), find_group_owner(s->status, first->name)) == 0;
}

/* Returns a changed group whose restart includes `g`, or NULL. `seen` has the groups that have been examined. */
static const char *find_restart_cause(const struct admin_session *s, const struct config *fresh,
                                      const json_t *changed, const struct config_group *g, uint64_t *seen)
{
        for (char *const *name = g->after; name && *name; name++) {
                int i = config_find_group(fresh, *name), old = config_find_group(s->config, *name);
                if (i < 0 || old < 0 || *seen >> i & 1 || !restarts_with(s, g, &fresh->group[i]))
                        continue;
                *seen |= 1ULL << i;
                if (json_object_get(changed, *name) &&
                    !changes_only_independent_resources(&s->config->group[old], &fresh->group[i]) &&
                    !(has_only_addresses(&s->config->group[old]) && has_only_addresses(&fresh->group[i])))
                        return *name;
                const char *cause = find_restart_cause(s, fresh, changed, &fresh->group[i], seen);
                if (cause)
                        return cause;
        }
        return nullptr;
}

/* Appends to the text of the group's effect whose files each of its new mirrors begins with. */
static void describe_new_mirrors(const struct config_group *old, const struct config_group *g,
                                 const struct config *fresh, const char *last_node, json_t *effect)
{
        int node = last_node[0] ? config_find_node(fresh, last_node) : -1;
        bool known = node >= 0 && memchr(g->node, node, g->node_count);

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                if (r->kind == RESOURCE_MIRROR && !(old && config_has_mirror(old, r->name)))
                        json_object_set_new(
                                effect, "text",
                                json_sprintf(
                                        "%s; mirror %s starts from the files on %s, and the other nodes quarantine files that differ",
                                        json_get_string(effect, "text"), r->name,
                                        known ? last_node : "the first node that has any"));
}

json_t *admin_predict_effects(const struct admin_session *s, const struct config *fresh,
                              const json_t *changed)
{
        json_t *effects = json_array();

        for (int i = 0; i < (int)fresh->group_count; i++) {
                const struct config_group *g = &fresh->group[i];
                int old = config_find_group(s->config, g->name);
                const char *owner = g->everywhere ? "" : find_group_owner(s->status, g->name);
                const json_t *placement = find_predicted_placement(s, g->name);
                const char *target = json_get_string(placement, "node");
                int node = owner[0] ? config_find_node(fresh, owner) : -1;
                const json_t *resources = json_object_get(changed, g->name);
                const char *cause = has_only_addresses(g)
                                            ? nullptr
                                            : find_restart_cause(s, fresh, changed, g, &(uint64_t){0});

                if (old < 0)
                        add_effect(effects, g->name, "added", json_string("is added"));
                else if (owner[0] && target[0] && strcmp(target, owner) != 0)
                        add_effect(effects, g->name, "moves",
                                   json_sprintf("moves from %s to %s", owner, target));
                else if (owner[0] && placement && !target[0])
                        add_effect(effects, g->name, "moves",
                                   json_sprintf("stops on %s, and starts on no other node", owner));
                else if (owner[0] && !placement && (node < 0 || !memchr(g->node, node, g->node_count)))
                        add_effect(effects, g->name, "moves", json_sprintf("moves away from %s", owner));
                else if (resources)
                        add_effect(effects, g->name, "restarts",
                                   describe_restart(resources, changes_only_independent_resources(
                                                                       &s->config->group[old], g)));
                else if (cause)
                        add_effect(effects, g->name, "restarts",
                                   json_sprintf("can restart, because it starts after group %s", cause));
                else
                        add_effect(effects, g->name, "stays", json_string("is not interrupted"));
                describe_new_mirrors(old < 0 ? nullptr : &s->config->group[old], g, fresh,
                                     json_get_string(placement, "last_node"),
                                     json_array_get(effects, (size_t)i));
        }
        for (size_t i = 0; i < s->config->group_count; i++)
                if (config_find_group(fresh, s->config->group[i].name) < 0)
                        add_effect(effects, s->config->group[i].name, "removed", json_string("is removed"));
        return effects;
}
