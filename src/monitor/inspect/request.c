/* Translates the configuration for haven-inspect (request.h). */
#include "monitor/inspect/request.h"

#include "base/json_map.h"
#include "base/parse.h"
#include "base/problem/problem.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "resource/types/volume/settings.h"

json_t *inspect_request_strings(char *const *list)
{
        json_t *array = list ? json_array() : nullptr;

        for (; list && *list; list++)
                json_array_append_new(array, json_string_sanitized(*list));
        return array;
}

json_t *inspect_request_program(const struct config_resource *r)
{
        char object[PROBLEM_OBJECT_SIZE];

        if (r->stopped)
                return nullptr;
        text_format(object, sizeof(object), "%s %s", config_resource_type_name(r->kind), r->name);
        if (r->kind == RESOURCE_SERVICE)
                return json_pack("{s:s, s:s, s:o*}", "object", object, "unit", r->service.unit, "test",
                                 inspect_request_strings(r->service.test));
        if (resource_kind_is_database(r->kind))
                return json_pack("{s:s, s:o*}", "object", object, "data", json_string(r->database.data));
        if (r->kind != RESOURCE_PROCESS)
                return nullptr;
        return json_pack("{s:s, s:s, s:o*, s:o, s:o*, s:o*}", "object", object, "user", r->process.user,
                         "directory", json_string(r->process.directory), "argv",
                         inspect_request_strings(r->process.argv), "environment",
                         inspect_request_strings(r->process.environment), "test",
                         inspect_request_strings(r->process.test));
}

/* Adds the paths whose contents another node has after a failover. The value is the group's name if the group's
 * programs write the files, and otherwise "". */
static void add_replicated_paths(json_t *paths, const struct config_group *g)
{
        char point[RESOURCE_PATH_SIZE];

        for (char *const *path = g->same; path && *path; path++)
                json_object_set_new(paths, *path, json_string(""));
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                if (resource_kind_is_database(r->kind))
                        json_object_set_new(paths, config_replicated_path(r), json_string(""));
                else if (r->kind == RESOURCE_MIRROR)
                        json_object_set_new(paths, r->name, json_string(g->name));
                else if (config_mount_point(r, point))
                        json_object_set_new(paths, point, json_string(g->name));
                for (char *const *path = config_volume_paths(r); *path; path++)
                        json_object_set_new(paths, *path, json_string(g->name));
                if (r->kind == RESOURCE_GLUSTER && r->gluster.brick[0])
                        json_object_set_new(paths, r->gluster.brick, json_string(""));
        }
}

/* Returns the name of the group's volume, or else whether the configuration would allow one. */
static json_t *describe_volume(const struct config *c, const struct config_group *g)
{
        const struct config_resource *r = config_replicated_resource(g);

        if (r && r->kind == RESOURCE_VOLUME)
                return json_string(r->name);
        return json_boolean(!r && g->node_count == 2 && g->exclusive != EXCLUSIVE_DATA &&
                            !config_risks_split_brain(c));
}

void inspect_request_add_storage(json_t *request, const struct config *c)
{
        json_t *paths = json_object(), *volumes = json_object();
        bool may_mount = false;

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                add_replicated_paths(paths, g);
                json_object_set_new(volumes, g->name, describe_volume(c, g));
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        may_mount |=
                                r->kind == RESOURCE_SCRIPT || r->kind == RESOURCE_OCF ||
                                (r->kind == RESOURCE_SERVICE && text_ends_with(r->service.unit, ".mount"));
        }
        json_object_set_new(request, "replicated", paths);
        json_object_set_new(request, "volumes", volumes);
        json_object_set_new(request, "may_mount", json_boolean(may_mount));
}
