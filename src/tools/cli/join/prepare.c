/* Compares a joining node with the needs, and provides what it lacks (prepare.h). */
#include "tools/cli/join/prepare.h"

#include "base/json.h"
#include "base/path.h"
#include "tools/cli/firewall_open.h"
#include "tools/cli/join/accounts.h"
#include "tools/cli/join/files.h"
#include "tools/cli/join/needs.h"
#include "tools/cli/join/packages.h"
#include "tools/cli/json_result.h"
#include "tools/cli/teardown/former.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

struct preparation {
        int fd;
        const json_t *needs;
        const char *inviter;
        const struct config *config;
        json_t *packages; /* those that are missing */
        json_t *roots;    /* the set of those that differ */
        json_t *notes;    /* the set of the sentences about what was not done */
};

#define NEED(p, member) json_object_get((p)->needs, member)

static json_t *list_differing_roots(const json_t *needs)
{
        const json_t *roots = json_object_get(needs, "roots");
        json_t *differing = json_object();

        SET_FOREACH (roots, root) {
                json_auto_t *tree = join_read_root(root, json_object_get(needs, "replicated")),
                            *digest = join_digest_tree(tree);
                if (!json_equal(digest, json_object_get(roots, root)))
                        set_add(differing, root);
        }
        return differing;
}

/* Returns the set of the groups' units that are enabled or running here. */
static json_t *list_competing_units(const struct config *c)
{
        json_auto_t *units = former_list_units(c, true);
        json_t *competing = former_select_units(units, "enabled");

        json_object_update_new(competing, former_select_units(units, "running"));
        return competing;
}

static json_t *list_missing_locales(const struct preparation *p)
{
        json_auto_t *present = join_list_locales();
        json_t *missing = json_object();

        SET_FOREACH (NEED(p, "locales"), locale)
                if (!json_object_get(present, locale))
                        set_add(missing, locale);
        return missing;
}

static void print_plan(const struct preparation *p)
{
        json_auto_t *accounts = json_object(), *moved = json_object(), *locales = list_missing_locales(p),
                    *packages = json_object(), *configuration = json_object(), *programs = json_object(),
                    *units = list_competing_units(p->config);

        join_compare_accounts(NEED(p, "accounts"), accounts, moved);
        SET_FOREACH (p->packages, name)
                if (!json_get_bool(json_object_get(p->packages, name), "is_automatic"))
                        set_add(packages, name);
        size_t dependencies = json_object_size(p->packages) - json_object_size(packages);
        if (dependencies > 0)
                set_add(packages, PATH_FORMAT("dependencies (%zu)", dependencies));
        SET_FOREACH (p->roots, root)
                set_add(path_is_within(root, "/etc") ? configuration : programs, root);
        printf("To run the services of %s, this machine needs these changes:\n", p->inviter);
        set_print("  create:", accounts);
        set_print("  give another ID, also in their files:", moved);
        set_print("  install, without starting:", packages);
        set_print("  copy, with a backup in " JOIN_BACKUP_DIRECTORY ":", configuration);
        set_print("  copy, without replacing a file:", programs);
        set_print("  generate the locales:", locales);
        set_print("  stop and disable:", units);
        set_print("  start and enable:", NEED(p, "used"));
        puts("  open haven's ports, if there is a firewall");
        if (!json_has_string(p->needs, "system", join_describe_system()))
                printf("warning: this machine has %s, but %s has %s; their services might be unable to share data\n",
                       join_describe_system(), p->inviter, json_get_string(p->needs, "system"));
}

/* Returns the set of the mirrored directories that do not exist. */
static json_t *list_absent_mirrors(const struct config *c)
{
        json_t *absent = json_object();

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_MIRROR && access(r->name, F_OK) == -1 && errno == ENOENT)
                                set_add(absent, r->name);
        return absent;
}

/* The record survives an interruption, after which the work of the new packages would seem to have been here before. */
static bool remember_state(const struct preparation *p, json_t *record)
{
        if (json_object_get(record, "enabled_before_join"))
                return true;
        json_object_set_new(record, "enabled_before_join", join_list_enabled_units());
        json_object_set_new(record, "absent_before_join", list_absent_mirrors(p->config));
        return former_save(record);
}

/* A mirror would take the files that a package has created for data, and quarantine them. */
static bool clear_new_mirrors(json_t *record)
{
        SET_FOREACH (json_object_get(record, "absent_before_join"), path)
                if (access(path, F_OK) == 0 && !join_back_up_path(path))
                        return false;
        json_object_del(record, "absent_before_join");
        return former_save(record);
}

/* A package enables its units. They stay enabled only if they are on the inviting node, and no group has them. */
static bool disable_units(const struct preparation *p, const json_t *record)
{
        if (!TOOL_RUN("systemctl", "daemon-reload"))
                return false;
        json_auto_t *enabled = join_list_enabled_units(), *competing = list_competing_units(p->config),
                    *surplus = json_object();
        SET_FOREACH (enabled, unit)
                if (!json_object_get(json_object_get(record, "enabled_before_join"), unit) &&
                    !json_object_get(NEED(p, "enabled"), unit))
                        set_add(surplus, unit);
        json_object_update(surplus, competing);
        return tool_run(TOOL_ARGV("systemctl", "disable", "--"), surplus) &&
               tool_run(TOOL_ARGV("systemctl", "stop", "--"), competing);
}

/* Returns false if a service itself is missing. */
static bool report_unavailable_packages(const struct preparation *p, const json_t *unavailable)
{
        bool good = true;

        SET_FOREACH (unavailable, name)
                if (json_has_string(json_object_get(p->packages, name), "need", "own")) {
                        cli_fail(
                                "this machine's sources do not offer the package %s; add the source that 'apt-cache policy %s' shows on %s, or install the package yourself",
                                name, name, p->inviter);
                        good = false;
                } else {
                        set_add(p->notes,
                                PATH_FORMAT(
                                        "the package %s cannot be installed; install it yourself if the services use it",
                                        name));
                }
        return good;
}

static bool copy_files(const struct preparation *p)
{
        const json_t *directories = NEED(p, "directories");
        json_auto_t *kept = json_object(), *roots = list_differing_roots(p->needs);

        SET_FOREACH (directories, path)
                if (!join_is_machine_file(path) &&
                    !join_create_directory(path, json_object_get(directories, path)))
                        return false;
        if (!join_fetch_files(p->fd, roots, NEED(p, "replicated"), kept))
                return false;
        SET_FOREACH (kept, path)
                set_add(p->notes, PATH_FORMAT("%s differs from the file on %s, and was not replaced", path,
                                              p->inviter));
        SET_FOREACH (NEED(p, "roots"), root)
                if (path_is_within(root, JOIN_AUTHORITIES_DIRECTORY)) {
                        (void)TOOL_TEST("update-ca-certificates");
                        break;
                }
        (void)TOOL_TEST("systemd-tmpfiles", "--create");
        return TOOL_RUN("systemctl", "daemon-reload");
}

/* An interrupted run has listed the locales, but might not have generated them. */
static bool generate_locales(const struct preparation *p)
{
        json_auto_t *missing = list_missing_locales(p);

        if (json_object_size(NEED(p, "locales")) == 0)
                return true;
        if (!tool_run(TOOL_ARGV("sh", "-c", "printf '%s\\n' \"$@\" >>\"$0\"", JOIN_LOCALES_FILE), missing))
                return false;
        if (!TOOL_TEST("locale-gen", "--keep-existing"))
                set_add(p->notes, "the locales cannot be generated; see 'dpkg-reconfigure locales'");
        return true;
}

static void start_used_units(const struct preparation *p)
{
        SET_FOREACH (NEED(p, "used"), unit)
                if (!TOOL_RUN("systemctl", "start", "--", unit) ||
                    (json_object_get(NEED(p, "enabled"), unit) &&
                     !TOOL_RUN("systemctl", "enable", "--", unit)))
                        set_add(p->notes,
                                PATH_FORMAT("%s does not start; see 'journalctl -u %s'", unit, unit));
}

/* The accounts come first, so that the packages find them and do not choose other IDs. */
static bool provide_needs(const struct preparation *p)
{
        json_auto_t *record = former_load(), *unavailable = json_object();

        if (!record || !remember_state(p, record) || !join_create_accounts(NEED(p, "accounts"), p->notes))
                return false;
        bool installed = join_install_packages(p->packages, unavailable);
        if (!disable_units(p, record) || !installed || !report_unavailable_packages(p, unavailable) ||
            !clear_new_mirrors(record) || !generate_locales(p) || !copy_files(p) ||
            !firewall_open_ports(p->config))
                return false;
        start_used_units(p);
        if (json_get_string(p->needs, "time_zone")[0] &&
            !json_has_string(p->needs, "time_zone", join_describe_time_zone()))
                set_add(p->notes,
                        PATH_FORMAT("%s has another time zone; run 'timedatectl set-timezone %s' here",
                                    p->inviter, json_get_string(p->needs, "time_zone")));
        json_object_clear(record);
        json_object_set(record, "units", NEED(p, "former"));
        return former_save(record);
}

enum join_preparation join_prepare_node(int fd, const json_t *needs, const char *inviter, bool is_confirmed)
{
        auto_config struct config *c = config_parse(json_get_string(needs, "configuration"), inviter,
                                                    config_error_to_stderr, nullptr);

        if (!c) {
                cli_fail("haven " HAVEN_VERSION
                         " rejects the configuration of %s; install the same version on both machines",
                         inviter);
                return JOIN_PREPARATION_FAILED;
        }
        json_auto_t *packages = join_list_missing_packages(json_object_get(needs, "packages")),
                    *roots = list_differing_roots(needs), *notes = json_object();
        const struct preparation p = {.fd = fd,
                                      .needs = needs,
                                      .inviter = inviter,
                                      .config = c,
                                      .packages = packages,
                                      .roots = roots,
                                      .notes = notes};
        print_plan(&p);
        if (!is_confirmed && !tool_confirm("Make these changes?")) {
                puts(isatty(STDIN_FILENO)
                             ? "these changes were not made"
                             : "these changes were not made, because there is no terminal; to make them, add --yes");
                return JOIN_DECLINED;
        }
        cli_result_mark_changed();
        bool good = provide_needs(&p);
        SET_FOREACH (notes, note)
                printf("note: %s\n", note);
        return good ? JOIN_PREPARED : JOIN_PREPARATION_FAILED;
}
