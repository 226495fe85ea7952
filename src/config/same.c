/* Parses and validates the group setting `same`. */
#include "config/same.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "config/validate/validate.h"

#include <string.h>

#define PATHS_MAX     32
#define PATH_SIZE_MAX 256

/* What distinguishes one machine from another. An entry that ends with '_' or '-' is a prefix. */
static const char *const own_paths[] = {"/etc/hostname",
                                        "/etc/hosts",
                                        "/etc/machine-id",
                                        "/var/lib/dbus/machine-id",
                                        "/etc/ssh/ssh_host_",
                                        "/etc/krb5.keytab",
                                        "/etc/iscsi/initiatorname.iscsi",
                                        "/etc/nvme/hostnqn",
                                        "/etc/network",
                                        "/etc/netplan",
                                        "/etc/systemd/network",
                                        "/etc/NetworkManager/system-connections",
                                        "/etc/sysconfig/network-",
                                        "/etc/fstab",
                                        "/etc/crypttab",
                                        "/etc/lvm",
                                        "/etc/mdadm",
                                        "/etc/passwd",
                                        "/etc/group",
                                        "/etc/shadow",
                                        "/etc/gshadow",
                                        "/etc/haven",
                                        "/var/lib/haven",
                                        "/var/lib/haven-",
                                        "/boot",
                                        "/dev",
                                        "/proc",
                                        "/run",
                                        "/sys"};

static bool paths_overlap(const char *a, const char *b)
{
        return path_is_within(a, b) || path_is_within(b, a);
}

/* Stores the path without a trailing slash. Returns 0, or the result of value_reject(). */
static int check_same_path(const char *text, char path[static PATH_SIZE_MAX], char *why, size_t size)
{
        if (text[0] != '/' || !text_copy(path, PATH_SIZE_MAX, text))
                return value_reject(why, size, "is not an absolute path of at most 255 characters");
        if (path[1] && path[strlen(path) - 1] == '/')
                path[strlen(path) - 1] = '\0';
        for (size_t i = 0; i < ARRAY_SIZE(own_paths); i++) {
                bool is_prefix = strchr("_-", own_paths[i][strlen(own_paths[i]) - 1]);
                if (paths_overlap(path, own_paths[i]) || (is_prefix && text_starts_with(path, own_paths[i])))
                        return value_reject(
                                why, size,
                                "would copy %s%s, which belongs to one machine; list only the files and directories of the application",
                                own_paths[i], is_prefix ? "*" : "");
        }
        const char *closed = PATH_FORMAT("%s/", path);
        if (strstr(closed, "//") || strstr(closed, "/./") || strstr(closed, "/../") || strpbrk(path, "*?"))
                return value_reject(
                        why, size, "contains '.', '..', '//' or a wildcard; write a path such as /etc/nginx");
        return 0;
}

bool config_is_valid_same_path(const char *text)
{
        char path[PATH_SIZE_MAX], why[1];

        return check_same_path(text, path, why, sizeof(why)) == 0;
}

static int parse_same_path(const struct config_setting *setting, const struct setting_target *to,
                           const char *text, char *why, size_t size)
{
        char path[PATH_SIZE_MAX];
        int error = check_same_path(text, path, why, size);

        return error ? error
                     : config_list_add_unique(SETTING_FIELD(char **, setting, to), path, PATHS_MAX, why,
                                              size);
}

const struct value_type value_type_same_paths = {"paths", parse_same_path, config_list_format};

/* Returns the directory whose contents the resource replicates or mounts, or "". */
static const char *find_data_directory(const struct config_resource *r, char path[static PATH_MAX])
{
        (void)config_mount_point(r, path);
        return r->kind == RESOURCE_MIRROR           ? r->name
               : resource_kind_is_database(r->kind) ? r->database.data
                                                    : path;
}

static void validate_same_path(struct config_tree *t, const struct config *c, const struct config_group *g,
                               const char *path)
{
        struct config_location place = config_setting_location(t, g, "same");
        char buffer[PATH_MAX];

        if (c->key_path[0] && paths_overlap(path, c->key_path))
                config_error(t, place, "same: %s contains the cluster key; move the key, or list other paths",
                             path);
        for (const struct config_group *o = c->group; o < c->group + c->group_count; o++) {
                for (const struct config_resource *r = o->resource; r < o->resource + o->resource_count;
                     r++) {
                        const char *data = find_data_directory(r, buffer);
                        if (data[0] && config_groups_share_node(g, o) && paths_overlap(path, data))
                                config_error(
                                        t, place,
                                        "same: %s overlaps %s, the data of a %s of group %s; list only paths outside it",
                                        path, data, config_resource_type_name(r->kind), o->name);
                }
                for (char **other = o->same; other && *other; other++)
                        if (strcmp(path, *other) != 0 && path_is_within(path, *other) &&
                            config_groups_share_node(g, o))
                                config_error(
                                        t, place,
                                        "same: %s is part of %s, which group %s lists; remove one of the two",
                                        path, *other, o->name);
        }
}

void config_validate_same_paths(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (char **path = g->same; path && *path; path++)
                        validate_same_path(t, c, g, *path);
}

bool config_group_keeps_same(const struct config_group *g, int node, const char *path)
{
        for (char **listed = g->same; listed && *listed; listed++)
                if (strcmp(*listed, path) == 0)
                        return memchr(g->node, node, g->node_count);
        return false;
}
