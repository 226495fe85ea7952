/* The settings and the descriptor of the resource type `volume`. See config/resource_type.h. */
#include "resource/types/volume/settings.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "config/resource_section.h"
#include "config/validate/validate.h"
#include "resource/types/compose/settings.h"

#include <string.h>
#include <unistd.h>

#define FIELD(member)   RESOURCE_PRIVATE_FIELD(struct volume_settings, member)
#define PATH_LENGTH_MAX 200 /* haven-volume uses a path as part of a file name. */
#define SMALLEST_SIZE   (32 << 20)
#define FIRST_PORT      7800
#define PORT_COUNT      100

/* A node needs these directories while it is the standby. */
static const char *const system_trees[] = {"/bin",           "/boot",
                                           "/dev",           "/etc/drbd.d",
                                           "/etc/haven",     "/etc/systemd",
                                           "/lib",           "/lib64",
                                           "/proc",          "/run",
                                           "/sbin",          "/sys",
                                           "/usr/bin",       "/usr/libexec",
                                           "/usr/sbin",      "/usr/lib/systemd",
                                           "/var/lib/dpkg",  "/var/lib/drbd",
                                           "/var/lib/haven", "/var/lib/haven-data",
                                           "/var/lib/rpm",   "/var/log/journal",
                                           "/var/run"};

static bool paths_overlap(const char *a, const char *b)
{
        return path_is_within(a, b) || path_is_within(b, a);
}

/* Stores the path without a trailing slash. Returns 0, or the result of value_reject(). */
static int check_path(const char *text, char path[static PATH_LENGTH_MAX + 1], char *why, size_t size)
{
        if (text[0] != '/' || !text_copy(path, PATH_LENGTH_MAX + 1, text))
                return value_reject(why, size, "is not an absolute path of at most %d characters",
                                    PATH_LENGTH_MAX);
        if (path[1] && text_ends_with(path, "/"))
                path[strlen(path) - 1] = '\0';
        for (size_t i = 0; i < ARRAY_SIZE(system_trees); i++)
                if (paths_overlap(path, system_trees[i]))
                        return value_reject(
                                why, size,
                                "overlaps %s, which each node needs for itself; list only the application's data",
                                system_trees[i]);
        const char *closed = PATH_FORMAT("%s/", path);
        if (strstr(closed, "//") || strstr(closed, "/./") || strstr(closed, "/../") || strpbrk(path, ":*?") ||
            !text_is_sanitized(path))
                return value_reject(
                        why, size,
                        "contains '.', '..', '//', a colon or a wildcard; write a path such as /var/lib/redis");
        return 0;
}

bool config_is_valid_volume_path(const char *text)
{
        char path[PATH_LENGTH_MAX + 1], why[1];

        return check_path(text, path, why, sizeof(why)) == 0;
}

static int parse_path(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        char path[PATH_LENGTH_MAX + 1], ***list = SETTING_FIELD(char **, setting, to);
        int error = check_path(text, path, why, size);

        if (error)
                return error;
        for (char **other = *list; other && *other; other++)
                if (paths_overlap(path, *other))
                        return value_reject(why, size, "overlaps %s; remove one of the two", *other);
        return config_list_add(list, path, VOLUME_PATHS_MAX, why, size);
}

static const struct value_type value_type_paths = {"directories", parse_path, config_list_format};

static const struct config_setting settings_table[] = {
        {"volume", "paths", &value_type_paths, .is_list = true, .offset = FIELD(paths),
         .help = "the directories that the volume holds"},
        {"volume", "empty", &value_type_optional_bool, .offset = FIELD(is_emptied), .default_value = "no",
         .original_default = "",
         .help = "whether all directories are moved back to the active node's own disk"},
        {"volume", "size", &value_type_bytes, .offset = FIELD(size), .default_value = "0",
         .help = "size on each node, such as 20G; 0 is twice the present data"},
        {"volume", "volume-group", &value_type_text, .offset = FIELD(volume_group), .max = VOLUME_GROUP_SIZE,
         .default_value = "", .help = "LVM volume group for the backing store; default: a file"},
        {"volume", "accept-unencrypted", &value_type_optional_bool, .offset = FIELD(accepts_unencrypted),
         .default_value = "no", .original_default = "",
         .help = "whether data of an encrypted disk may move to an unencrypted one"},
        {"volume", "accept-no-quotas", &value_type_optional_bool, .offset = FIELD(accepts_no_quotas),
         .default_value = "no", .original_default = "",
         .help = "whether a path may leave a disk that enforces quotas"},
        {"volume", "port", &value_type_int, .offset = FIELD(port), .min = 1, .max = 65535,
         .default_value = "<from the name>", .help = "TCP port for replication"},
        {"volume", "link", &value_type_int, .offset = FIELD(link), .min = 1, .max = LINKS_MAX,
         .default_value = "1", .help = "which entry of each node's address list is used for replication"},
        DURATION_SETTING("volume", "start-timeout", start_timeout, HOUR, "2m",
                         "timeout for each step of a start"),
        DURATION_SETTING("volume", "stop-timeout", stop_timeout, HOUR, "1m",
                         "timeout for each step of a stop"),
};

char *const *config_volume_paths(const struct config_resource *r)
{
        static char *const none[] = {nullptr};

        return config_as_volume(r)->paths && !config_as_volume(r)->is_emptied ? config_as_volume(r)->paths
                                                                              : none;
}

static const struct config_resource *find_volume(const struct config_group *g)
{
        const struct config_resource *r = config_replicated_resource(g);

        return r && r->kind == RESOURCE_VOLUME ? r : nullptr;
}

bool config_volume_follows_projects(const struct config_group *g)
{
        const struct config_resource *r = g ? find_volume(g) : nullptr;

        return r && !config_volume_paths(r)[0] && !config_as_volume(r)->is_emptied &&
               config_group_has_compose(g);
}

/* The port depends on nothing but the name, so that both nodes and their firewalls agree, whatever else changes. */
static void choose_port(struct config_resource *r)
{
        struct volume_settings *s = RESOURCE_PRIVATE(struct volume_settings, r);

        if (s->port == 0)
                s->port = FIRST_PORT + (int)(text_hash(r->name) % PORT_COUNT);
}

/* --- Validation --- */

static void validate_settings(struct config_tree *t, const struct config *c, const struct config_resource *r)
{
        const struct volume_settings *s = config_as_volume(r);

        if (s->size != 0 && s->size < SMALLEST_SIZE)
                config_error(t, r->place, "volume %s: the size must be at least 32M", r->name);
        if (s->volume_group[0] && !text_is_valid_name(s->volume_group))
                config_error(t, r->place,
                             "volume %s: '%s' is not the name of a volume group; 'vgs' lists the names",
                             r->name, s->volume_group);
        if (strcmp(r->name, "all") == 0)
                config_error(t, r->place,
                             "volume all: the DRBD tools reserve the name 'all'; choose a different name");
}

static void validate_nodes(struct config_tree *t, const struct config *c, const struct config_group *g,
                           const struct config_resource *r)
{
        int link = config_as_volume(r)->link;

        if (g->node_count != 2)
                config_error(
                        t, r->place,
                        "volume %s needs exactly two nodes, but group %s has %zu; correct its 'nodes' setting, or " VOLUME_MIRROR_ADVICE,
                        r->name, g->name, g->node_count);
        for (size_t i = 0; link > 1 && i < g->node_count; i++) {
                const struct config_node *n = &c->node[g->node[i]];
                if ((size_t)link > n->address_count ||
                    (n->address[link - 1].family == AF_INET6 && ip_is_link_local(&n->address[link - 1])))
                        config_error(
                                t, r->place,
                                "volume %s: address %d of node %s is missing or link-local; choose another 'link'",
                                r->name, link, n->name);
        }
}

static void reject_overlap(struct config_tree *t, const struct config_resource *r, const char *other,
                           const char *kind, const char *name)
{
        for (char *const *path = config_volume_paths(r); other[0] == '/' && *path; path++)
                if (paths_overlap(*path, other))
                        config_error(
                                t, r->place,
                                "volume %s: %s overlaps %s, which belongs to %s %s; remove one of the two",
                                r->name, *path, other, kind, name);
}

static void validate_against_group(struct config_tree *t, const struct config_resource *r,
                                   const struct config_group *g, bool is_earlier)
{
        char path[RESOURCE_PATH_SIZE];

        for (char *const *same = g->same; same && *same; same++)
                reject_overlap(t, r, *same, "the setting 'same' of group", g->name);
        for (const struct config_resource *o = g->resource; o < g->resource + g->resource_count; o++) {
                const char *kind = config_resource_type_name(o->kind);
                if (o->kind == RESOURCE_VOLUME && !is_earlier)
                        continue;
                if (resource_kind_uses_drbd(o->kind) && strcmp(o->name, r->name) == 0)
                        config_error(t, r->place,
                                     "volume %s: group %s has a %s of the same name; rename one of them",
                                     r->name, g->name, kind);
                for (char *const *other = config_volume_paths(o); *other; other++)
                        reject_overlap(t, r, *other, kind, o->name);
                if (config_mount_point(o, path))
                        reject_overlap(t, r, path, kind, o->name);
                if (resource_type_of(o)->data_directory) {
                        resource_type_of(o)->data_directory(o, path);
                        reject_overlap(t, r, path, kind, o->name);
                }
        }
}

static void validate_all(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                const struct config_resource *r = find_volume(g);
                if (!r)
                        continue;
                validate_nodes(t, c, g, r);
                if (!config_volume_paths(r)[0] && !config_volume_follows_projects(g))
                        config_warning(
                                t, r->place,
                                "volume %s %s, so it replicates nothing; remove the section when its status says 'empty'",
                                r->name,
                                config_as_volume(r)->is_emptied ? "has 'empty = yes'" : "has no 'paths'");
                reject_overlap(t, r, c->key_path, "cluster", c->cluster);
                for (const struct config_group *o = c->group; o < c->group + c->group_count; o++)
                        if (config_groups_share_node(g, o))
                                validate_against_group(t, r, o, o < g);
        }
}

bool config_keeps_used_volumes(const struct config *c, const char *data_dir, FILE *to)
{
        auto_closedir DIR *all = opendir(data_dir);

        for (const struct dirent *e; (e = directory_next(all));) {
                const char *marker = PATH_FORMAT("%s/%s/" VOLUME_IN_USE_FILE, data_dir, e->d_name);
                bool is_kept = access(marker, F_OK) != 0;
                for (const struct config_group *g = c->group; !is_kept && g < c->group + c->group_count; g++)
                        is_kept = find_volume(g) &&
                                  strcmp(PATH_FORMAT("%s.%s", g->name, find_volume(g)->name), e->d_name) == 0;
                if (is_kept)
                        continue;
                fprintf(to,
                        "cannot remove or rename the volume in %s/%s, because it holds data; first add 'empty = yes' to it, and wait until its status says 'empty'\n",
                        data_dir, e->d_name);
                return false;
        }
        return true;
}

static bool same_server(const struct config_resource *a, const struct config_resource *b)
{
        const struct volume_settings *x = config_as_volume(a), *y = config_as_volume(b);

        return x->port == y->port && x->link == y->link &&
               resource_string_lists_equal(config_volume_paths(a), config_volume_paths(b));
}

const struct resource_type resource_type_volume = {
        .name = "volume",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .list_offsets = {FIELD(paths)},
        .finish = choose_port,
        .validate = validate_settings,
        .validate_all = validate_all,
        .same_instance = resource_always_same_instance,
        .same_server = same_server,
        .is_replicated = true,
        .ignores_addresses = true,
};
