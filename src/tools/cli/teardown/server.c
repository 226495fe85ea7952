/* Carries out the plan of `haven teardown` on one node (teardown.h). */
#include "tools/cli/teardown/teardown.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/cli/firewall_open.h"
#include "tools/cli/teardown/former.h"
#include "tools/cli/tools.h"

#include <net/if.h>
#include <string.h>
#include <unistd.h>

#define DATA_STATE_DIRECTORY  PATH_STATE_DEFAULT "-data"
#define OWN_ADDRESS_DIRECTORY "/etc/systemd/system/havend.service.d"
#define NETWORK_CONFIGURATION                                                                                \
        "/etc/network", "/etc/netplan", "/etc/systemd/network", "/etc/NetworkManager/system-connections",    \
                "/etc/sysconfig/network-scripts"

/* --- Addresses --- */

/* Stores the word that follows `before` in the output of ip(8). */
static bool read_ip_word(const char *const *argv, const char *before, char word[static IFNAMSIZ])
{
        auto_free char *output = tool_read(argv, nullptr);
        const char *at = strstr(output, before);

        return at && sscanf(at + strlen(before), "%15s", word) == 1;
}

/* Outgoing connections keep the address that other hosts know. */
static void prefer_as_source(const char *ip, const char *device)
{
        const char *family = strchr(ip, ':') ? "-6" : "-4";
        auto_free char *route = TOOL_READ("ip", family, "route", "show", "default", "dev", device);
        json_auto_t *words = json_object();

        route[strcspn(route, "\n")] = '\0';
        set_add_words(words, route);
        if (!json_object_get(words, "src"))
                (void)tool_run(TOOL_ARGV("ip", family, "route", "change", "src", ip, "dev", device), words);
}

static bool add_address(const char *address, const json_t *settings)
{
        const char *ip = PATH_FORMAT("%.*s", (int)strcspn(address, "/"), address);
        char device[IFNAMSIZ];

        if (!read_ip_word(TOOL_ARGV("ip", "-o", "address", "show", "to", ip), ": ", device)) {
                text_copy(device, sizeof(device), json_get_string(settings, "device"));
                if (!device[0] &&
                    !read_ip_word(TOOL_ARGV("ip", "-o", "address", "show", "to", address), ": ", device))
                        (void)read_ip_word(TOOL_ARGV("ip", "-o", "route", "get", ip), " dev ", device);
                if (!TOOL_RUN("ip", "address", "add", address, "dev", device,
                              strchr(ip, ':') ? "nodad" : nullptr))
                        return false;
                if (json_get_bool(settings, "is_source"))
                        prefer_as_source(ip, device);
        }
        if (!TOOL_TEST("grep", "-qsRE", PATH_FORMAT("^[^#]*\\<%s\\>", ip), NETWORK_CONFIGURATION))
                printf("%s stays on %s only until the next boot; add it to this server's network configuration\n",
                       address, device);
        return true;
}

/* --- The services --- */

static void report_commands_that_need_haven(void)
{
        auto_free char *output =
                TOOL_READ("sh", "-c",
                          "grep -lsRE '^[^#]*\\<haven (active|copy|lock|run)\\>' /etc/cron* /var/spool/cron "
                          "/etc/letsencrypt /etc/systemd/system");
        json_auto_t *files = json_object();

        set_add_words(files, output);
        set_print("these files call haven, which no longer runs their commands; edit them:", files);
}

/* Starts the projects with their own restart policies, or removes their containers from a leaving node. */
static bool release_projects(const json_t *plan)
{
        const json_t *projects = json_object_get(plan, "projects");
        char helper[PATH_SIZE] = "haven-compose";
        bool good = true;

        (void)path_find_program("haven-compose", helper);
        SET_FOREACH (projects, name)
                good = (json_get_bool(plan, "is_leaving") ? TOOL_RUN(helper, "discard", name)
                                                          : tool_run(TOOL_ARGV(helper, "release", name),
                                                                     json_object_get(projects, name))) &&
                       good;
        return good;
}

/* Everything that can wait follows the start of the services. */
static bool resume_services(const json_t *plan)
{
        const json_t *databases = json_object_get(plan, "databases"),
                     *addresses = json_object_get(plan, "addresses");
        bool good = true;

        SET_FOREACH (databases, name)
                good = teardown_release_database(name, json_object_get(databases, name)) && good;
        SET_FOREACH (addresses, address)
                good = add_address(address, json_object_get(addresses, address)) && good;
        good = former_restore_units(json_object_get(plan, "units")) && good;
        if (!release_projects(plan) || !good)
                return false;
        SET_FOREACH (databases, name)
                teardown_clean_database(json_object_get(databases, name));
        report_commands_that_need_haven();
        return true;
}

static bool retire_copies(const json_t *plan)
{
        const json_t *databases = json_object_get(plan, "databases");
        bool good = true;

        SET_FOREACH (databases, name)
                good = teardown_retire_database(name, json_object_get(databases, name)) && good;
        return release_projects(plan) && good;
}

/* --- haven's own state, which a later cluster must not find --- */

bool teardown_set_aside(const char *path)
{
        return access(path, F_OK) == -1 || TOOL_RUN("mv", "--backup=numbered", "--no-target-directory", "--",
                                                    path, PATH_FORMAT("%s" TEARDOWN_SUFFIX, path));
}

/* The volume was emptied, even if a leaving node has not noticed yet. Its metadata would revive old data in a later volume. */
static void remove_volume(const char *directory, const char *name)
{
        auto_free char *logical =
                TOOL_READ("lvs", "--noheadings", "-o", "lv_path", "--select",
                          PATH_FORMAT("lv_name=\"haven-%s\" || lv_name=\"haven-%s+meta\"", name, name));
        json_auto_t *devices = json_object();

        set_add_words(devices, logical);
        (void)tool_run(TOOL_ARGV("lvremove", "--yes", "--"), devices);
        (void)unlink(PATH_FORMAT("/etc/drbd.d/%s.res", name));
        directory_remove_tree(PATH_FORMAT(DATA_STATE_DIRECTORY "/%s", directory));
}

/* The directory itself can be a mount point. */
static bool set_aside_replication_state(void)
{
        const char *collected = DATA_STATE_DIRECTORY "/cluster";
        auto_closedir DIR *directory = opendir(DATA_STATE_DIRECTORY);
        json_auto_t *paths = json_object();

        for (const struct dirent *entry; (entry = directory_next(directory));)
                if (strchr(entry->d_name, '.') && !strstr(entry->d_name, TEARDOWN_SUFFIX))
                        set_add(paths, PATH_FORMAT(DATA_STATE_DIRECTORY "/%s", entry->d_name));
        if (json_object_size(paths) > 0)
                (void)directory_create(collected, 0700);
        return tool_run(TOOL_ARGV("mv", "--target-directory", collected, "--"), paths) &&
               teardown_set_aside(collected);
}

/* The state directory has the plan, and so goes last. */
static bool remove_state(const json_t *plan)
{
        const json_t *volumes = json_object_get(plan, "volumes");

        SET_FOREACH (volumes, directory)
                remove_volume(directory, json_get_string(volumes, directory));
        if (!set_aside_replication_state())
                return false;
        SET_FOREACH (json_object_get(plan, "mirrors"), path)
                if (!teardown_set_aside(
                            PATH_FORMAT("%.*s.haven/%s", (int)(basename(path) - path), path, basename(path))))
                        return false;
        /* The witness and any unreachable node still have this cluster's state, which they could pass on. */
        if (!teardown_set_aside(json_get_string(plan, "key")))
                return false;
        (void)unlink(OWN_ADDRESS_DIRECTORY "/own-address.conf");
        (void)rmdir(OWN_ADDRESS_DIRECTORY);
        sync();
        return TOOL_RUN("systemctl", "daemon-reload") && teardown_set_aside(PATH_STATE_DEFAULT);
}

bool teardown_restore_server(const json_t *plan)
{
        return TOOL_RUN("systemctl", "stop", "havend") &&
               (json_get_bool(plan, "is_leaving") ? retire_copies(plan) : resume_services(plan)) &&
               firewall_close_ports() && remove_state(plan);
}
