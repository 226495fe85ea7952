/* Chooses and installs packages (packages.h). */
#include "tools/cli/join/packages.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "tools/cli/cli.h"
#include "tools/cli/tools.h"

#include <fnmatch.h>
#include <unistd.h>

#define MACHINE_PACKAGES                                                                                     \
        "@(cloud-init|dhcpcd*|firewalld|firmware-*|grub*|haven*|ifupdown*|iptables-persistent|libhaven*|"    \
        "linux-@(headers|image)-*|netfilter-persistent|netplan*|network-manager*|openresolv|resolvconf|"     \
        "systemd-resolved|ufw)"
/* No inventory can see which modules a script imports, or which tools it will call. */
#define EXTRA_SECTIONS                                                                                           \
        "database fonts gnu-r graphics httpd interpreters java javascript libs lisp localization math perl php " \
        "python ruby science sound tex text utils vcs video web"
#define PACKAGE_LOG "/var/log/haven-packages.log"
/* With SYSTEMD_OFFLINE, systemctl starts nothing. Unlike a policy-rc.d, the variable cannot outlast an interruption. The
 * output goes to a file, because a broken pipe would end the installation in the middle of a package. */
#define PACKAGE_COMMAND                                                                                      \
        "SYSTEMD_OFFLINE=1", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1", "sh", "-c",          \
                "exec \"$@\" </dev/null >>\"$0\" 2>&1", PACKAGE_LOG

static bool has_apt(void)
{
        return access("/usr/bin/apt-get", X_OK) == 0;
}

void join_add_package(json_t *packages, const char *name, const char *need)
{
        const json_t *known = json_object_get(packages, name);

        if (fnmatch(MACHINE_PACKAGES, name, FNM_EXTMATCH) != 0 && (!known || strcmp(need, "own") == 0))
                json_object_set_new(packages, name, json_pack("{s:s}", "need", need));
}

static void add_resource_packages(json_t *packages, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (resource_kind_uses_drbd(r->kind))
                                join_add_package(packages, "drbd-utils", "own");
                        else if (r->kind == RESOURCE_MARIADB)
                                join_add_package(packages, "mariadb-backup", "own");
}

/* Adds the manually installed packages of EXTRA_SECTIONS that have no service. */
static void add_extra_packages(json_t *packages, const json_t *manual)
{
        auto_free char *sections = TOOL_READ("dpkg-query", "--show", "--showformat=${Package} ${Section}\n"),
                       *units = TOOL_READ("dpkg-query", "--search", "*/systemd/system/*.service",
                                          "/etc/init.d/*");

        for (char *rest = sections, *section; (section = strsep(&rest, "\n"));) {
                const char *name = strsep(&section, " ");
                if (section && json_object_get(manual, name) &&
                    text_has_word(EXTRA_SECTIONS, basename(section)) &&
                    !text_starts_with(units, PATH_FORMAT("%s:", name)) &&
                    !strstr(units, PATH_FORMAT("\n%s:", name)))
                        join_add_package(packages, name, "extra");
        }
}

void join_complete_packages(json_t *packages, const struct config *c)
{
        auto_free char *text = TOOL_READ("apt-mark", "showmanual");
        json_auto_t *manual = json_object();

        set_add_words(manual, text);
        add_extra_packages(packages, manual);
        SET_FOREACH (packages, name)
                if (!json_object_get(manual, name) &&
                    !json_has_string(json_object_get(packages, name), "need", "own"))
                        json_object_set_new(json_object_get(packages, name), "is_automatic", json_true());
        if (has_apt())
                add_resource_packages(packages, c);
}

json_t *join_list_missing_packages(const json_t *packages)
{
        json_t *missing = json_object();

        SET_FOREACH (packages, name)
                if (text_is_sanitized(name) && name[0] != '-' &&
                    strcmp(packages_get_state(name), "installed") != 0)
                        json_object_set(missing, name, json_object_get(packages, name));
        return missing;
}

/* Returns the set of those packages that apt can install. */
static json_t *list_available(const json_t *packages)
{
        auto_free char *text = tool_read(TOOL_ARGV("apt-cache", "policy", "--"), packages);
        json_t *available = json_object();
        const char *name = "";

        for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
                if (line[0] != ' ')
                        name = strsep(&line, ":");
                else if (text_starts_with(line, "  Candidate: ") && !strstr(line, "(none)"))
                        set_add(available, name);
        return available;
}

static bool run_installation(const json_t *names)
{
        return tool_run_visibly(TOOL_ARGV(PACKAGE_COMMAND, "apt-get", "install", "--yes", "--no-remove",
                                          "--no-install-recommends", "-o", "DPkg::Lock::Timeout=600", "-o",
                                          "Dpkg::Use-Pty=0", "-o", "Dpkg::Options::=--force-confold", "--"),
                                names);
}

bool join_install_packages(const json_t *missing, json_t *unavailable)
{
        json_auto_t *needed = json_object(), *extra = json_object(), *automatic = json_object();

        if (json_object_size(missing) == 0)
                return true;
        printf("installing %s; the log is " PACKAGE_LOG "\n",
               json_object_size(missing) == 1 ? json_object_iter_key(json_object_iter((json_t *)missing))
                                              : "the packages");
        if (has_apt()) { /* Neither failure needs to prevent the installation. */
                (void)tool_run_visibly(
                        TOOL_ARGV(PACKAGE_COMMAND, "dpkg", "--configure", "--force-confold", "--pending"),
                        nullptr);
                (void)tool_run_visibly(TOOL_ARGV(PACKAGE_COMMAND, "apt-get", "update"), nullptr);
        }
        json_auto_t *available = list_available(missing);
        SET_FOREACH (missing, name) {
                const json_t *package = json_object_get(missing, name);
                if (!json_object_get(available, name)) {
                        set_add(unavailable, name);
                        continue;
                }
                set_add(json_has_string(package, "need", "extra") ? extra : needed, name);
                if (json_get_bool(package, "is_automatic"))
                        set_add(automatic, name);
        }
        if (!run_installation(needed)) {
                (void)tool_run_visibly(TOOL_ARGV("tail", "-n", "15", PACKAGE_LOG), nullptr);
                cli_fail(
                        "cannot install the packages; correct what apt-get reports above, and remove a conflicting package yourself");
                return false;
        }
        if (!run_installation(extra))
                json_object_update(unavailable, extra);
        return tool_run(TOOL_ARGV("apt-mark", "auto", "--"), automatic);
}

bool join_install_resource_packages(const struct config *planned)
{
        json_auto_t *packages = json_object(), *unavailable = json_object();

        if (has_apt())
                add_resource_packages(packages, planned);
        json_auto_t *missing = join_list_missing_packages(packages);
        if (!join_install_packages(missing, unavailable))
                return false;
        SET_FOREACH (unavailable, name)
                cli_fail(
                        "this machine's sources do not offer the package %s; install it, and repeat the command",
                        name);
        return json_object_size(unavailable) == 0;
}
