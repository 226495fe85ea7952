/* The settings and the descriptor of the resource type `compose`. See config/resource_type.h. */
#include "resource/types/compose/settings.h"

#include "base/path.h"
#include "base/text.h"
#include "config/resource_section.h"
#include "config/same.h"
#include "resource/types/volume/settings.h"

#include <string.h>

#define FIELD(member) RESOURCE_PRIVATE_FIELD(struct compose_settings, member)

static int parse_file(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        if (text[0] != '/' || strlen(text) > 255 || text[strlen(text) - 1] == '/' || !text_is_sanitized(text))
                return value_reject(why, size,
                                    "is not the absolute path of a file, such as /srv/shop/compose.yaml");
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, COMPOSE_FILES_MAX, why,
                                      size);
}

static const struct value_type value_type_files = {"files", parse_file, config_list_format};

static const struct config_setting settings_table[] = {
        {"compose", "file", &value_type_files, .is_list = true, .required = true, .offset = FIELD(files),
         .help = "the compose file, or several that Compose merges"},
        DURATION_SETTING("compose", "start-timeout", start_timeout, HOUR, "5m",
                         "time for the containers to become healthy"),
        DURATION_SETTING("compose", "stop-timeout", stop_timeout, HOUR, "1m",
                         "time after which all remaining containers are killed"),
};

char *const *config_compose_files(const struct config_resource *r)
{
        static char *const none[] = {nullptr};
        char *const *files = r->kind == RESOURCE_COMPOSE
                                     ? RESOURCE_PRIVATE(const struct compose_settings, r)->files
                                     : nullptr;

        return files ? files : none;
}

bool config_group_has_compose(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_COMPOSE)
                        return true;
        return false;
}

/* Returns the resource that replicates or mounts the path or, with `or_below`, anything in it. */
static const struct config_resource *find_storage(const struct config *c, const char *path, bool or_below)
{
        char point[RESOURCE_PATH_SIZE];

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        char *own[] = {r->kind == RESOURCE_MIRROR           ? (char *)r->name
                                       : resource_kind_is_database(r->kind) ? (char *)r->database.data
                                       : config_mount_point(r, point)       ? point
                                                                            : nullptr,
                                       nullptr};
                        for (char *const *each = own[0] ? own : config_volume_paths(r); *each; each++)
                                if (**each && (path_is_within(path, *each) ||
                                               (or_below && path_is_within(*each, path))))
                                        return r;
                }
        return nullptr;
}

bool config_replicates_path(const struct config *c, const char *path)
{
        return find_storage(c, path, false);
}

static bool overlaps_same_path(const struct config_group *g, const char *path)
{
        for (char *const *same = g->same; same && *same; same++)
                if (path_is_within(path, *same) || path_is_within(*same, path))
                        return true;
        return false;
}

bool config_volume_takes_path(const struct config *c, const struct config_group *g, const char *path)
{
        return config_volume_follows_projects(g) && config_is_valid_volume_path(path) &&
               !find_storage(c, path, true) && !overlaps_same_path(g, path);
}

bool config_implies_same_path(const struct config *c, const struct config_group *g, const char *path)
{
        return config_group_has_compose(g) && config_is_valid_same_path(path) &&
               !find_storage(c, path, true) && !overlaps_same_path(g, path) &&
               !(c->key_path[0] && path_is_within(c->key_path, path));
}

static void validate_project(struct config_tree *t, const struct config *c, const struct config_group *g,
                             const struct config_resource *r)
{
        if (r->name[strspn(r->name, "abcdefghijklmnopqrstuvwxyz0123456789_-")])
                config_error(
                        t, r->place,
                        "compose %s: the name must be that of the project, which has only lowercase letters, digits, '_' and '-'",
                        r->name);
        if (g->everywhere)
                config_error(t, r->place,
                             "compose %s: a project runs on one node, but group %s has 'everywhere = yes'",
                             r->name, g->name);
        for (char *const *file = config_compose_files(r); *file; file++) {
                const struct config_resource *storage = find_storage(c, *file, false);
                if (storage && storage->kind != RESOURCE_MIRROR)
                        config_error(
                                t, r->place,
                                "compose %s: the standby cannot read %s, which is in %s %s; replicate only the data, and use 'haven copy' for the file",
                                r->name, *file, config_resource_type_name(storage->kind), storage->name);
        }
        for (const struct config_resource *later = r + 1; later < g->resource + g->resource_count; later++)
                if (later->kind == RESOURCE_MIRROR || later->kind == RESOURCE_FILESYSTEM)
                        config_error(
                                t, r->place,
                                "compose %s would start before %s %s has its data; list the project after it",
                                r->name, config_resource_type_name(later->kind), later->name);
}

static void validate_all(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_COMPOSE)
                                validate_project(t, c, g, r);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        return resource_string_lists_equal(config_compose_files(a), config_compose_files(b));
}

static const char *conflict(const struct config_resource *a, const struct config_resource *b, bool share_node)
{
        return share_node && strcmp(a->name, b->name) == 0
                       ? "both resources would start and stop the same containers; remove one of the two definitions"
                       : nullptr;
}

const struct resource_type resource_type_compose = {
        .name = "compose",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {FIELD(files)},
        .validate_all = validate_all,
        .conflict = conflict,
        .same_instance = same_instance,
        .freeze = FREEZE_BY_CGROUP,
        .runs_user_program = true,
        .is_separable = true,
};
