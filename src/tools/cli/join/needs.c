/* Collects the needs of the services from their inventory and from the configuration (needs.h). */
#include "tools/cli/join/needs.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "config/resource_type.h"
#include "monitor/inspect/request.h"
#include "resource/types/compose/settings.h"
#include "resource/types/volume/settings.h"
#include "tools/cli/cli.h"
#include "tools/cli/join/accounts.h"
#include "tools/cli/join/files.h"
#include "tools/cli/join/packages.h"
#include "tools/cli/teardown/former.h"
#include "tools/cli/tools.h"

#include <fnmatch.h>
#include <fts.h>
#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

#define OWNER_SEARCH_ENTRIES_MAX 100000 /* for each replicated path */
/* Several programs have files in each of these directories. */
#define SHARED_CONFIGURATION                                                                                 \
        "/etc/@(*.d|X11|cron*|dbus-1|default|dhcp|fonts|init|pki|security|skel|ssh|ssl|sysconfig|systemd|udev|xdg)"
#define UNPACKAGED_PLACES "/@(etc|opt|srv|usr/local)/*"

struct collector {
        const struct config *config;
        json_t *accounts, *packages, *directories, *replicated, *used;
        json_t *roots; /* A set, whose members may still contain each other. */
        bool has_fixed_ids;
};

static const char *string_at(const json_t *array, size_t i)
{
        return json_is_string(json_array_get(array, i)) ? json_string_value(json_array_get(array, i)) : "";
}

/* --- Files --- */

static void add_owners(struct collector *c, const json_t *entry, bool is_fixed)
{
        join_add_user(c->accounts, json_get_string(entry, "user"), is_fixed);
        join_add_group(c->accounts, json_get_string(entry, "group"), is_fixed);
}

static void add_owners_of_file(struct collector *c, const struct stat *st, bool is_fixed)
{
        const struct passwd *user = getpwuid(st->st_uid);
        const struct group *group = getgrgid(st->st_gid);
        json_auto_t *entry = json_pack("{s:s*, s:s*}", "user", user ? user->pw_name : nullptr, "group",
                                       group ? group->gr_name : nullptr);

        add_owners(c, entry, is_fixed);
}

static void add_existing_directory(struct collector *c, const char *path)
{
        json_auto_t *entry = json_object_get(c->directories, path) ? nullptr : join_describe_directory(path);

        if (entry) {
                json_object_set(c->directories, path, entry);
                add_owners(c, entry, false);
        }
}

/* Adds the directories above a path, and stores the path without links in them. Those links become roots. */
static bool add_parents(struct collector *c, const char *path, char real[static PATH_MAX])
{
        char parent[PATH_MAX] = "";

        if (path[0] != '/' || strstr(PATH_FORMAT("%s/", path), "/../") ||
            fnmatch("/@(dev|proc|sys|tmp|var/tmp)", path, FNM_EXTMATCH | FNM_LEADING_DIR) == 0)
                return false;
        for (const char *name = path + 1, *end;; name = end + 1) {
                end = strchrnul(name, '/');
                text_format(real, PATH_MAX, "%s/%.*s", strcmp(parent, "/") == 0 ? "" : parent,
                            (int)(end - name), name);
                if (!end[0] || !end[1])
                        return name[0];
                if (!realpath(real, parent))
                        return false;
                if (strcmp(real, parent) != 0 && strchr(real + 1, '/'))
                        set_add(c->roots, real);
                for (const char *slash = parent; (slash = strchr(slash + 1, '/'));)
                        add_existing_directory(c, PATH_FORMAT("%.*s", (int)(slash - parent), parent));
                add_existing_directory(c, parent);
        }
}

static void add_directory(struct collector *c, const char *path)
{
        char real[PATH_MAX];

        /* The last component can be a link too. */
        (void)add_parents(c, PATH_FORMAT("%s/file", path), real);
}

static void add_root(struct collector *c, const char *path)
{
        char real[PATH_MAX];

        if (!join_is_within_any(path, c->replicated) && !path_is_within(path, "/run") &&
            add_parents(c, path, real) && strchr(real + 1, '/') && !join_is_machine_file(real))
                set_add(c->roots, real);
}

/* A program also reads, later or indirectly, the other files in its own directory of /etc. */
static void add_configuration(struct collector *c, const char *path)
{
        int depth = fnmatch("/etc/postgresql/*/*/*", path, 0) == 0 ? 4 : 2;
        const char *end = path;

        while (depth-- > 0 && *end)
                end = strchrnul(end + 1, '/');
        const char *directory = PATH_FORMAT("%.*s", (int)(end - path), path);
        add_root(c, fnmatch(SHARED_CONFIGURATION, directory, FNM_EXTMATCH) == 0 ? path : directory);
}

static void add_matching_roots(struct collector *c, const char *pattern)
{
        glob_t found;

        if (glob(pattern, 0, nullptr, &found) != 0)
                return;
        for (char **path = found.gl_pathv; *path; path++)
                add_root(c, *path);
        globfree(&found);
}

/* Debian's mail servers share these files, so no inventory attributes them to one. Postfix does not start without the first. */
static void add_mail_files(struct collector *c)
{
        if (!json_object_get(c->roots, "/etc/postfix") && !json_object_get(c->roots, "/etc/exim4"))
                return;
        add_matching_roots(c, "/etc/mailname");
        add_matching_roots(c, "/etc/aliases*");
}

/* Adds the owners of the root's files, and the targets of its links. Returns its member of `roots`, or NULL if it is missing. */
static json_t *examine_root(struct collector *c, const char *root)
{
        json_auto_t *tree = join_read_root(root, c->replicated);
        char target[PATH_MAX];

        SET_FOREACH (tree, path) {
                const json_t *entry = json_object_get(tree, path);
                add_owners(c, entry, false);
                if (json_has_string(entry, "type", "link") && realpath(path, target) &&
                    fnmatch(UNPACKAGED_PLACES, target, FNM_EXTMATCH) == 0 &&
                    !join_is_within_any(target, c->roots))
                        add_root(c, target);
        }
        return !tree ? json_null() : json_object_size(tree) > 0 ? join_digest_tree(tree) : nullptr;
}

/* Returns the member `roots`. The loop also reaches the targets of links, which it appends. */
static json_t *describe_roots(struct collector *c)
{
        json_t *described = json_object();

        SET_FOREACH (c->roots, root)
                json_object_set_new(described, root, examine_root(c, root));
        SET_FOREACH (c->roots, root)
                if (join_is_within_any(PATH_FORMAT("%.*s", (int)(strrchr(root, '/') - root), root), c->roots))
                        json_object_del(described, root);
        return described;
}

/* --- Resources --- */

static void add_replicated_path(struct collector *c, const char *path, bool is_fixed)
{
        char real[PATH_MAX];

        if (!realpath(path, real))
                return;
        add_directory(c, path);
        set_add(c->replicated, real);
        FTS *tree = fts_open((char *[]){real, nullptr}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, nullptr);
        if (!tree)
                return;
        int remaining = OWNER_SEARCH_ENTRIES_MAX;
        for (const FTSENT *e; remaining > 0 && (e = fts_read(tree));) {
                if (e->fts_info == FTS_F || e->fts_info == FTS_D || e->fts_info == FTS_SL) {
                        add_owners_of_file(c, e->fts_statp, is_fixed);
                        remaining--;
                }
        }
        fts_close(tree);
}

static void add_resource(struct collector *c, const struct config_resource *r)
{
        bool stores_ids = r->kind == RESOURCE_VOLUME || r->kind == RESOURCE_FILESYSTEM ||
                          (r->kind == RESOURCE_MIRROR && r->mirror.options.owners == MIRROR_OWNERS_NUMBER);

        for (char *const *path = config_volume_paths(r); *path; path++)
                add_replicated_path(c, *path, stores_ids);
        if (r->kind == RESOURCE_MIRROR || r->kind == RESOURCE_FILESYSTEM)
                add_replicated_path(c, r->name, stores_ids);
        if (resource_kind_is_database(r->kind)) {
                add_replicated_path(c, r->database.data, false);
                if (r->database.config_file[0])
                        add_configuration(c, r->database.config_file);
        }
        c->has_fixed_ids |= stores_ids;
}

/* --- The inventory --- */

static void add_program(struct collector *c, const json_t *program)
{
        const json_t *packages = json_object_get(program, "packages"),
                     *directories = json_object_get(program, "directories"),
                     *files = json_object_get(program, "configuration"),
                     *installed = json_object_get(program, "installed");

        SET_FOREACH (json_object_get(program, "accounts"), name)
                join_add_user(c->accounts, name, c->has_fixed_ids);
        SET_FOREACH (packages, name)
                join_add_package(c->packages, name,
                                 json_get_bool(json_object_get(packages, name), "is_own") ? "own" : "used");
        SET_FOREACH (directories, path)
                if (json_get_bool(json_object_get(directories, path), "is_file"))
                        add_directory(c, PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path));
                else if (!join_is_within_any(path, c->replicated))
                        add_directory(c, path);
        for (size_t i = 0; i < json_array_size(files); i++)
                add_configuration(c, string_at(files, i));
        for (size_t i = 0; i < json_array_size(installed); i++)
                add_root(c, string_at(installed, i));
        SET_FOREACH (json_object_get(program, "units"), unit)
                set_add(c->used, unit);
}

static bool add_inventory(struct collector *c, json_t *programs)
{
        json_auto_t *request =
                json_pack("{s:s, s:[{s:O}]}", "self", "this machine", "groups", "programs", programs);
        char helper[PATH_SIZE];

        if (json_array_size(programs) == 0)
                return true;
        auto_free char *input = json_dumps(request, JSON_COMPACT),
                       *output = input && path_find_program("haven-inspect", helper) == 0
                                         ? tool_read_with_input(TOOL_ARGV(helper, "--inventory", "-"), input)
                                         : nullptr;
        json_auto_t *inventory = output ? json_loads(output, 0, nullptr) : nullptr;
        const json_t *found = json_object_get(inventory, "programs");
        for (size_t i = 0; i < json_array_size(found); i++)
                add_program(c, json_array_get(found, i));
        if (!found)
                cli_fail(
                        "cannot take the inventory of the services; check that haven is installed completely");
        return found;
}

/* Returns false if no package has the file. A package can list it with or without /usr. */
static bool add_package_of(struct collector *c, const char *path)
{
        const char *in_usr = text_skip_prefix(path, "/usr");
        auto_free char *owner = TOOL_READ("dpkg-query", "--search", in_usr ? in_usr : path,
                                          PATH_FORMAT("/usr%s", in_usr ? in_usr : path));

        owner[strcspn(owner, ":, ")] = '\0';
        if (owner[0] && !TEXT_IS_ONE_OF(owner, "diversion", "local"))
                join_add_package(c->packages, owner, "own");
        return owner[0];
}

/* The inventory knows only the files of a service, and only those in /etc. */
static void add_unit(struct collector *c, json_t *programs, const char *unit)
{
        json_auto_t *properties = tool_show_unit(unit, "FragmentPath,SourcePath,DropInPaths"),
                    *files = json_object();

        SET_FOREACH (properties, name)
                set_add_words(files, json_get_string(properties, name));
        SET_FOREACH (files, path)
                if (!add_package_of(c, path) || path_is_within(path, "/etc"))
                        add_root(c, path);
        json_array_append_new(programs, json_pack("{s:s+, s:s}", "object", "service ", unit, "unit", unit));
}

/* `haven copy` sends the files and images of a project. */
static void add_docker(struct collector *c, const struct config_resource *project)
{
        glob_t found;

        if (glob("/{usr/{bin,sbin}/{docker,dockerd,docker-compose,iptables-nft,apparmor_parser},"
                 "usr/{lib,libexec}/docker/cli-plugins/docker-compose,usr/local/{bin,lib/docker/cli-plugins}/docker-compose}",
                 GLOB_BRACE, nullptr, &found) == 0) {
                for (char **path = found.gl_pathv; *path; path++)
                        if (!add_package_of(c, *path) && path_is_within(*path, "/usr/local"))
                                add_root(c, *path);
                globfree(&found);
        }
        add_root(c, "/etc/docker/daemon.json");
        add_root(c, "/etc/systemd/system/docker.service.d");
        set_add(c->used, "docker.service");
        for (char *const *file = config_compose_files(project); *file; file++) {
                struct stat st;
                if (lstat(*file, &st) == 0)
                        add_owners_of_file(c, &st, false);
                add_directory(c, PATH_FORMAT("%.*s", (int)(basename(*file) - *file) - 1, *file));
        }
}

static bool add_services(struct collector *c)
{
        json_auto_t *units = former_list_units(c->config, true), *programs = json_array(),
                    *others = json_array();

        SET_FOREACH (units, unit) {
                json_auto_t *properties = tool_show_unit(unit, "Triggers");
                const char *triggered = json_get_string(properties, "Triggers");
                add_unit(c, programs, unit);
                if (triggered[0] && !json_object_get(units, triggered))
                        add_unit(c, programs, triggered);
        }
        for (const struct config_group *g = c->config->group; g < c->config->group + c->config->group_count;
             g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_PROCESS)
                                json_array_append_new(programs, inspect_request_program(r));
        if (!add_inventory(c, programs))
                return false;
        SET_FOREACH (units, unit)
                json_object_del(c->used, unit);
        SET_FOREACH (c->used, unit)
                add_unit(c, others, unit);
        json_auto_t *used = json_copy(c->used);
        bool good = add_inventory(c, others);
        json_object_clear(c->used);
        json_object_update(c->used, used);
        return good;
}

/* A package does not create the home directory of a user that exists already. */
static void add_home_directories(struct collector *c)
{
        const json_t *users = json_object_get(c->accounts, "users");

        SET_FOREACH (users, name)
                add_directory(c, json_get_string(json_object_get(users, name), "home"));
}

const char *join_describe_system(void)
{
        static char text[128];
        auto_free char *output =
                TOOL_READ("sh", "-c", ". /etc/os-release && printf '%s' \"$ID $VERSION_ID $(uname -m)\"");

        text_copy(text, sizeof(text), text_sanitize(output));
        return text;
}

/* `systemctl list-unit-files` keeps systemd busy for so long that it can time out on a slow machine. */
json_t *join_list_enabled_units(void)
{
        json_t *units = json_object();
        glob_t found;

        if (glob("/etc/systemd/system/*.{wants,requires}/*", GLOB_BRACE, nullptr, &found) != 0)
                return units;
        for (char **path = found.gl_pathv; *path; path++)
                set_add(units, basename(*path));
        globfree(&found);
        return units;
}

json_t *join_list_locales(void)
{
        auto_free char *text = TOOL_READ("grep", "^[a-zA-Z]", JOIN_LOCALES_FILE);
        json_t *locales = json_object();

        for (char *rest = text, *line; (line = strsep(&rest, "\n")) && line[0];)
                set_add(locales, line);
        return locales;
}

const char *join_describe_time_zone(void)
{
        static char path[PATH_MAX];
        const char *name = realpath("/etc/localtime", path) ? strstr(path, "zoneinfo/") : nullptr;

        return name ? name + strlen("zoneinfo/") : "";
}

json_t *join_collect_needs(const struct config *planned)
{
        auto_free char *text = config_reparsable_text(planned);
        json_auto_t *roots = json_object(), *record = former_load();
        json_auto_t *needs =
                json_pack("{s:s, s:s, s:{s:{}, s:{}}, s:{}, s:{}, s:{}, s:{}, s:o, s:O*}", "system",
                          join_describe_system(), "configuration", text, "accounts", "users", "groups",
                          "packages", "directories", "replicated", "used", "enabled",
                          join_list_enabled_units(), "former", json_object_get(record, "units"));
        struct collector c = {.config = planned,
                              .accounts = json_object_get(needs, "accounts"),
                              .packages = json_object_get(needs, "packages"),
                              .directories = json_object_get(needs, "directories"),
                              .replicated = json_object_get(needs, "replicated"),
                              .used = json_object_get(needs, "used"),
                              .roots = roots};
        const struct config_group *end = planned->group + planned->group_count;

        if (!needs)
                cli_fail("cannot describe the services, because the configuration is not valid UTF-8");
        if (!needs || !record)
                return nullptr;
        for (const struct config_group *g = planned->group; g < end; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        add_resource(&c, &g->resource[i]);
        for (const struct config_group *g = planned->group; g < end; g++)
                for (char *const *path = g->same; path && *path; path++)
                        add_root(&c, *path);
        if (!add_services(&c))
                return nullptr;
        for (const struct config_group *g = planned->group; g < end; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_COMPOSE)
                                add_docker(&c, r);
        json_object_set_new(needs, "locales", join_list_locales());
        json_object_set_new(needs, "time_zone", json_string(join_describe_time_zone()));
        add_matching_roots(&c, JOIN_AUTHORITIES_DIRECTORY "/*");
        add_matching_roots(&c, "/etc/tmpfiles.d/*.conf");
        add_mail_files(&c);
        json_object_set_new(needs, "roots", describe_roots(&c));
        add_home_directories(&c);
        join_complete_packages(c.packages, planned);
        return json_incref(needs);
}

json_t *join_collect_witness_needs(const struct config *planned)
{
        json_t *nodes = json_object();
        char text[IP_TEXT_SIZE];

        for (const struct config_node *n = planned->node; n < planned->node + planned->node_count; n++)
                for (size_t i = 0; i < n->address_count; i++)
                        set_add(nodes, ip_format(&n->address[i], text));
        return json_pack("{s:o}", "nodes", nodes);
}
