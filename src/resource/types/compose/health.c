/* The problems of a compose project, and the paths that it adds to its group's volume and to `same`. */
#include "resource/types/compose/compose_internal.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/group/group_internal.h"
#include "resource/types/volume/settings.h"

#include <stdlib.h>

#define FIRST_REPORT_TIME span_s(60)

static json_t *get_paths(const struct resource *r, const char *kind)
{
        return r->config.kind == RESOURCE_COMPOSE
                       ? json_object_get(json_object_get(((const struct compose_resource *)r)->watcher.report,
                                                         "paths"),
                                         kind)
                       : nullptr;
}

/* --- Paths --- */

/* Two projects can share a directory. */
static bool overlaps_listed(char *const *list, const char *path)
{
        for (; *list; list++)
                if (path_is_within(path, *list) || path_is_within(*list, path))
                        return true;
        return false;
}

char **compose_list_volume_paths(const struct resource *r)
{
        const struct resource_group *g = r->user;
        const struct config_group *group = resource_find_group(r);
        char *list[VOLUME_PATHS_MAX + 1] = {nullptr};
        size_t count = 0;
        const char *path;
        json_t *unused;

        for (size_t i = 0; group && i < g->count; i++) {
                if (g->resource[i]->config.kind == RESOURCE_COMPOSE && !get_paths(g->resource[i], "data"))
                        return nullptr;
                json_object_foreach (get_paths(g->resource[i], "data"), path, unused) {
                        if (count < VOLUME_PATHS_MAX && !overlaps_listed(list, path) &&
                            config_volume_takes_path(r->context->setup.config, group, path))
                                list[count++] = (char *)path;
                }
        }
        return resource_strv_copy(list);
}

void compose_add_same_paths(const struct engine *e, int group, json_t *same)
{
        const struct resource_group *g = engine_group(e, group);
        const struct config *c = g->context->setup.config;
        const char *path;
        json_t *unused;

        for (size_t i = 0; i < g->count; i++)
                json_object_foreach (get_paths(g->resource[i], "same"), path, unused) {
                        if (config_implies_same_path(c, &c->group[group], path))
                                json_array_append_new(same, json_string(path));
                }
}

/* Returns the next key of the watcher's `state` that nothing replicates and nobody has accepted, or NULL. */
static const char *find_unreplicated_state(const struct compose_resource *c, const char *after)
{
        const struct config *config = c->r.context->setup.config;
        const struct config_group *group = resource_find_group(&c->r);
        json_t *state = json_object_get(c->watcher.report, "state");
        char **taken = compose_list_volume_paths(&c->r);
        const char *found = nullptr;

        for (void *at = after ? json_object_iter_next(state, json_object_key_to_iter(after))
                              : json_object_iter(state);
             at && !found && group && group->node_count > 1; at = json_object_iter_next(state, at)) {
                const char *name = json_object_iter_key(at);
                bool is_covered = name[0] == '/' && config_replicates_path(config, name);
                for (char *const *path = taken; path && *path; path++)
                        is_covered |= path_is_within(name, *path);
                if (!is_covered && !problem_is_accepted(config->accept, problem_state_not_replicated.code,
                                                        PATH_FORMAT("path %s", name)))
                        found = name;
        }
        argv_free(taken);
        return found;
}

bool compose_has_unreplicated_state(const struct compose_resource *c)
{
        return find_unreplicated_state(c, nullptr);
}

/* --- Problems --- */

const char *compose_find_obstacle(const struct compose_resource *c)
{
        static char text[PROBLEM_TEXT_SIZE];
        const struct compose_record record = compose_read_record(&c->r);
        const json_t *report = c->watcher.report;

        /* A node that cannot even describe the project must not be the first to try it. */
        if (compose_is_current(&c->r, &record) && (record.node[0] || !json_get_bool(report, "lacks")))
                return nullptr;
        if (record.has_unreplicated_state)
                text_format(text, sizeof(text), "only %s has some of the project's data; see 'haven health'",
                            record.node);
        else if (!report)
                text_copy(text, sizeof(text), "the images and files have not been compared yet");
        else if (json_get_bool(report, "lacks"))
                json_copy_string(report, json_get_string(report, "unusable")[0] ? "unusable" : "differs",
                                 text, sizeof(text));
        else
                return nullptr;
        return text;
}

static void raise_unreplicated_state(const struct compose_resource *c, const struct problem_sink *to)
{
        struct problem_sink about = *to;

        about.node = "";
        for (const char *name = nullptr; (name = find_unreplicated_state(c, name));) {
                about.object = PATH_FORMAT("path %s", name);
                struct problem *p = problem_raise(
                        &about, &problem_state_not_replicated,
                        "compose %s keeps data in %s%s, which nothing replicates, so no other node can take over",
                        c->r.config.name, name[0] == '/' ? "" : "the anonymous volume ", name);
                p->confirmed = true;
                problem_set_remedy(
                        p, "%s; if the data may be lost, add \"%s %s\" to the cluster's 'accept' setting",
                        name[0] == '/' ? "add a volume or a mirror for its directory"
                                       : "move the data to a named volume",
                        p->code, name);
        }
}

static void raise_difference(const struct compose_resource *c, const struct problem_sink *to)
{
        const struct compose_record record = compose_read_record(&c->r);
        const struct config *config = c->r.context->setup.config;
        int author = config_find_node(config, record.node);
        struct problem *p = problem_raise(to, &problem_compose_differs, "%s",
                                          json_get_string(c->watcher.report, "differs"));

        if (author >= 0 && resource_is_peer_absent(&c->r, author))
                problem_set_remedy(
                        p,
                        "start %s, or pull the image; to run what this node has on the present data, run 'haven move %s %s --accept-loss'",
                        record.node, c->r.group, to->node);
        else if (author >= 0 && author != c->r.context->setup.self)
                problem_set_remedy(p, "run 'haven copy' on %s", record.node);
}

void compose_report_problems(struct resource *r, const struct problem_sink *to)
{
        struct compose_resource *c = (struct compose_resource *)r;
        const json_t *report = c->watcher.report;
        enum compose_phase phase = (enum compose_phase)json_get_integer(report, "phase");

        c->recheck_generation = to->recheck_generation;
        if (!c->guard.process.running || !c->watcher.process.running ||
            (!report && instant_reached(to->now, instant_add(c->watcher.process.started, FIRST_REPORT_TIME))))
                problem_raise(to, &problem_compose_unusable,
                              "haven-compose does not work; see 'journalctl -u havend'");
        if (json_get_string(report, "unusable")[0])
                problem_raise(to, &problem_compose_unusable, "%s", json_get_string(report, "unusable"));
        if (json_get_string(report, "differs")[0])
                raise_difference(c, to);
        if (r->state != RESOURCE_STARTED)
                return;
        raise_unreplicated_state(c, to);
        if (json_object_get(report, "unlisted"))
                problem_raise(to, &problem_compose_service_unlisted, "%s",
                              json_get_string(report, "unlisted"));
        if (phase == COMPOSE_UNHEALTHY || phase == COMPOSE_FAILING ||
            (c->unready_since.us != INSTANT_NEVER.us &&
             instant_reached(to->now, instant_add(c->unready_since, r->config.start_timeout))))
                problem_raise(to, &problem_compose_service_failing, "%s", json_get_string(report, "text"));
}
