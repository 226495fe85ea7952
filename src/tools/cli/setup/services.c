/* Decides which of the running units form the application, and in which order they start. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/cgroup_tree.h"
#include "base/system/liveness.h"
#include "base/system/proc.h"
#include "base/system/systemd_units.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/cli/tools.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

static const char properties[] =
        "Id,LoadState,ActiveState,SubState,Type,Transient,DefaultDependencies,FragmentPath,ControlGroup,"
        "MainPID,Before,After,Requires,Wants,BindsTo,ConsistsOf,PartOf,Triggers,TriggeredBy,Listen,ExecStart,"
        "ReadWritePaths,TimeoutStartUSec,InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic";

/* Logins, time, logs, hardware, networks, updates, monitoring and container engines. Most other parts of the system are
 * recognized by their place in the boot. */
#define MACHINE_UNITS                                                                                                      \
        "@(systemd-*|user@*|*getty*|dbus*|ssh*|dropbear|sssd*|nscd|nslcd|cron*|anacron|atd|*ntp*|chrony*|*syslog*|auditd|" \
        "logrotate|acpid|irqbalance|haveged|rng*|smart*|md@(adm|check|monitor)*|lvm*|multipath*|iscsi*|zfs-*|fstrim|"      \
        "e2scrub*|fwupd*|thermald|watchdog|uuidd|ifup@*|dhc@(lient|pcd)*|networkd-*|avahi*|rpc*|openvpn*|tailscaled|"      \
        "fail2ban|crowdsec*|apt-*|dpkg-*|dnf-*|unattended-upgrades|snapd*|man-db|?locate*|motd-news|exim4-base|sysstat*|"  \
        "cloud-*|*guest-agent|open-vm-tools|vgauth|hv-*|puppet|salt-minion|*[-_]exporter*|zabbix-agent*|munin-node|"       \
        "nagios-nrpe*|check[-_]mk*|snmpd|monit|telegraf|collectd|bacula-fd|docker|containerd|libvirt*|virt*d|haven*)"

const json_t *proposal_get_inventory(const struct proposal *p, const char *unit)
{
        return json_object_get(json_object_get(p->units, unit), "inventory");
}

const char *proposal_short_name(const char *unit)
{
        static char name[NAME_MAX + 1];

        text_format(name, sizeof(name), "%.*s",
                    (int)(strlen(unit) - (text_ends_with(unit, ".service") ? strlen(".service") : 0)), unit);
        return name;
}

static bool has_word(const json_t *unit, const char *property, const char *word)
{
        return text_has_word(json_get_string(unit, property), word);
}

bool proposal_is_machine_unit(const json_t *unit)
{
        return fnmatch(MACHINE_UNITS ".@(service|socket|timer)", json_get_string(unit, "Id"), FNM_EXTMATCH) ==
                       0 ||
               has_word(unit, "DefaultDependencies", "no") || has_word(unit, "Type", "dbus") ||
               has_word(unit, "Transient", "yes") || has_word(unit, "Before", "network.target") ||
               has_word(unit, "Before", "network-pre.target");
}

/* --- Reading --- */

/* Adds the units that match the names or patterns. Returns the last one, or NULL. */
static json_t *read_units(struct proposal *p, const json_t *names)
{
        json_auto_t *units =
                systemd_read_units((struct systemd_options){.limit = SPAN_FOREVER}, names, properties);
        json_t *last = nullptr;

        for (size_t i = 0; i < json_array_size(units); i++) {
                json_t *unit = json_array_get(units, i);
                const char *id = json_get_string(unit, "Id");
                if (has_word(unit, "LoadState", "loaded") && !json_object_get(p->units, id))
                        json_object_set(p->units, id, unit);
                last = json_object_get(p->units, id) ? json_object_get(p->units, id) : last;
        }
        return last;
}

static bool has_processes(const json_t *unit)
{
        char directory[PATH_MAX];

        cgroup_tree_directory(json_get_string(unit, "ControlGroup"), directory, sizeof(directory));
        return json_get_string(unit, "ControlGroup")[0] && liveness_cgroup_is_populated(directory);
}

static const json_t *get_trigger(const struct proposal *p, const json_t *unit, const char *suffix)
{
        json_auto_t *triggers = json_object();

        set_add_words(triggers, json_get_string(unit, "TriggeredBy"));
        SET_FOREACH (triggers, name)
                if (text_ends_with(name, suffix) &&
                    has_word(json_object_get(p->units, name), "ActiveState", "active"))
                        return json_object_get(p->units, name);
        return nullptr;
}

/* A worker can be between two runs, and a socket starts its service on demand. */
static bool is_in_service(const struct proposal *p, const json_t *unit)
{
        return text_ends_with(json_get_string(unit, "Id"), ".service") && !get_trigger(p, unit, ".timer") &&
               (has_processes(unit) || has_word(unit, "SubState", "auto-restart") ||
                get_trigger(p, unit, ".socket"));
}

static bool runs_project(const struct proposal *p, const json_t *unit)
{
        return json_object_size(p->projects) > 0 && has_word(unit, "ActiveState", "active") &&
               fnmatch("*docker[- ]compose*", json_get_string(unit, "ExecStart"), 0) == 0;
}

/* A unit such as postgresql.service exists only to start its parts. */
static bool add_named_unit(struct proposal *p, const char *name, json_t *named)
{
        json_auto_t *names = json_object(), *parts = json_object();
        size_t before = json_object_size(named);

        set_add(names, name);
        const json_t *unit = read_units(p, names);
        if (!unit || !text_ends_with(json_get_string(unit, "Id"), ".service")) {
                cli_fail("systemd has no service '%s'; 'systemctl list-units --type=service' shows the names",
                         name);
                return false;
        }
        set_add_words(parts, has_processes(unit) ? "" : json_get_string(unit, "ConsistsOf"));
        SET_FOREACH (parts, part)
                if (is_in_service(p, json_object_get(p->units, part)))
                        set_add(named, part);
        if (json_object_size(named) > before)
                return true;
        set_add(named, json_get_string(unit, "Id"));
        if (is_in_service(p, unit) || has_word(unit, "ActiveState", "active"))
                return true;
        cli_fail("%s is not running, so haven cannot see what it needs; start it first", name);
        return false;
}

static bool take_inventory(struct proposal *p, const json_t *names)
{
        char program[PATH_SIZE];

        if (json_object_size(names) == 0)
                return true;
        auto_free char *text = path_find_program("haven-inspect", program) == 0
                                       ? tool_read(TOOL_ARGV(program, "--inventory"), names)
                                       : nullptr;
        json_auto_t *result = text ? json_loads(text, 0, nullptr) : nullptr;
        json_t *entry;
        size_t i;

        if (!result) {
                cli_fail(
                        "cannot take the inventory with haven-inspect; check that the package haven is installed");
                return false;
        }
        json_array_foreach (json_object_get(result, "programs"), i, entry) {
                json_object_set(
                        json_object_get(p->units, json_get_string(entry, "object") + strlen("service ")),
                        "inventory", entry);
        }
        json_array_foreach (json_object_get(result, "findings"), i, entry) {
                if (json_has_string(entry, "code", "inspection-incomplete"))
                        proposal_note(p->doubts, "The search was incomplete: %s.",
                                      json_get_string(entry, "cause"));
        }
        return true;
}

/* --- Choosing --- */

/* Returns the unit's first port among `ports`, or among all if that is NULL. Returns 0 if there is none. */
static int find_port(const struct proposal *p, const char *unit, const char *ports, bool is_public)
{
        json_t *listener;
        struct ip ip;
        size_t i;

        json_array_foreach (json_object_get(proposal_get_inventory(p, unit), "listeners"), i, listener) {
                int port = (int)json_get_integer(listener, "port");
                if (ip_parse(json_get_string(listener, "address"), &ip) == 0 &&
                    !(is_public && ip_is_loopback(&ip)) &&
                    (!ports || text_has_word(ports, PATH_FORMAT("%d", port))))
                        return port;
        }
        return 0;
}

static bool has_state(const struct proposal *p, const char *unit)
{
        const json_t *directories = json_object_get(proposal_get_inventory(p, unit), "directories");

        SET_FOREACH (directories, path)
                if (json_has_string(json_object_get(directories, path), "content", "state"))
                        return true;
        return false;
}

/* A mail relay and a resolver serve the machine, unless they are what the machine is for. */
static bool is_relay(const struct proposal *p, const char *unit, const json_t *candidates)
{
        bool has_other_server = false;

        if (find_port(p, unit, "25 53", false) && !find_port(p, unit, nullptr, true))
                return true;
        if (!find_port(p, unit, "25", true))
                return false;
        SET_FOREACH (candidates, other) {
                if (find_port(p, other, "110 143 465 587 993 995", true))
                        return false;
                has_other_server |= strcmp(other, unit) != 0 && find_port(p, other, nullptr, true);
        }
        return has_other_server;
}

static bool connects_to(const struct proposal *p, const char *client, const char *server)
{
        return json_object_get(json_object_get(proposal_get_inventory(p, client), "units"), server);
}

static bool is_dependency(const struct proposal *p, const json_t *unit, const char *property,
                          const char *other)
{
        const char *whole = json_get_string(json_object_get(p->units, other), "PartOf");

        return has_word(unit, property, other) || (whole[0] && has_word(unit, property, whole));
}

static bool needs(const struct proposal *p, const char *client, const char *server)
{
        const json_t *unit = json_object_get(p->units, client);

        return connects_to(p, client, server) || is_dependency(p, unit, "Requires", server) ||
               is_dependency(p, unit, "BindsTo", server) || is_dependency(p, unit, "Wants", server);
}

/* Adds the unit if it shows by itself that it is part of an application. */
static void choose_by_evidence(const struct proposal *p, const char *name, json_t *chosen)
{
        const json_t *unit = json_object_get(p->units, name), *socket = get_trigger(p, unit, ".socket");
        int port = find_port(p, name, nullptr, true);

        if (port || find_port(p, name, nullptr, false))
                proposal_add(chosen, name, "listens on %sport %d", port ? "" : "the local ",
                             port ? port : find_port(p, name, nullptr, false));
        else if (socket && (has_processes(unit) || json_get_string(socket, "Listen")[0] != '/'))
                proposal_add(chosen, name, "serves %s", json_get_string(socket, "Id"));
        else if (has_state(p, name))
                proposal_add(chosen, name, "keeps data");
        else if (path_is_within(json_get_string(unit, "FragmentPath"), "/etc") ||
                 json_array_size(json_object_get(proposal_get_inventory(p, name), "installed")) > 0)
                proposal_add(chosen, name, "runs local software");
}

/* Adds the servers of the chosen units and, with `adds_clients`, their clients. Returns whether it has added any. */
static bool choose_related(const struct proposal *p, const json_t *candidates, bool adds_clients,
                           json_t *chosen)
{
        size_t before = json_object_size(chosen);

        SET_FOREACH (candidates, unit)
                SET_FOREACH (chosen, other) {
                        if (needs(p, other, unit))
                                proposal_add(chosen, unit, "%s uses it", proposal_short_name(other));
                        else if (adds_clients && needs(p, unit, other))
                                proposal_add(chosen, unit, "uses %s", proposal_short_name(other));
                }
        return json_object_size(chosen) > before;
}

static json_t *choose_units(struct proposal *p, const json_t *running, const json_t *named)
{
        json_auto_t *candidates = json_object();
        json_t *chosen = json_object();
        bool is_automatic = p->args->count <= 1;

        SET_FOREACH (named, unit)
                proposal_add(chosen, unit, "you have named it");
        SET_FOREACH (running, unit)
                if (!is_relay(p, unit, running))
                        set_add(candidates, unit);
        SET_FOREACH (candidates, unit)
                if (is_automatic && find_port(p, unit, nullptr, true))
                        choose_by_evidence(p, unit, chosen);
        while (choose_related(p, candidates, false, chosen))
                continue;
        SET_FOREACH (candidates, unit)
                if (is_automatic)
                        choose_by_evidence(p, unit, chosen);
        while (choose_related(p, candidates, is_automatic, chosen))
                continue;
        SET_FOREACH (running, unit)
                if (!json_object_get(chosen, unit) &&
                    (json_object_get(candidates, unit) || find_port(p, unit, nullptr, true)))
                        proposal_note(
                                p->doubts,
                                "%s was left out. If the application needs it, name all units as arguments.",
                                proposal_short_name(unit));
        return chosen;
}

/* --- Ordering --- */

/* A server that haven can replicate works in its data directory. */
static bool add_database(struct proposal *p, const char *unit)
{
        pid_t pid = atoi(json_get_string(json_object_get(p->units, unit), "MainPID"));
        char program[PATH_MAX], data[PATH_MAX];

        (void)proc_read_program(pid, program);
        const char *name =
                strsep(&(char *){basename(program)}, " "); /* After an upgrade, "(deleted)" follows. */
        const char *type = strcmp(name, "postgres") == 0   ? "postgresql"
                           : strcmp(name, "mariadbd") == 0 ? "mariadb"
                           : strcmp(name, "mysqld") == 0   ? "mysql"
                                                           : nullptr;
        return type && realpath(PATH_FORMAT("/proc/%d/cwd", pid), data) &&
               json_object_set_new(p->databases, unit,
                                   json_pack("{s:s, s:s, s:b}", "type", type, "data", data, "is_local",
                                             !find_port(p, unit, nullptr, true))) == 0;
}

/* Returns the number of the remaining units that should start before this one. Without a dependency, a server for the
 * clients starts after the others. */
static int count_obstacles(const struct proposal *p, const char *unit, const json_t *remaining)
{
        int count = find_port(p, unit, nullptr, true) ? 1 : 0;

        SET_FOREACH (remaining, other)
                if (strcmp(other, unit) != 0)
                        count += is_dependency(p, json_object_get(p->units, unit), "After", other) ? 1000
                                 : needs(p, unit, other)                                           ? 2
                                                                                                   : 0;
        return count;
}

static void add_in_order(struct proposal *p, json_t *remaining)
{
        while (json_object_size(remaining) > 0) {
                const char *next = nullptr;
                SET_FOREACH (remaining, unit)
                        if (!next ||
                            count_obstacles(p, unit, remaining) < count_obstacles(p, next, remaining))
                                next = unit;
                assert(next);
                if (!add_database(p, next)) {
                        const json_t *socket = get_trigger(p, json_object_get(p->units, next), ".socket");
                        if (socket)
                                proposal_add(p->services, json_get_string(socket, "Id"), "starts %s",
                                             proposal_short_name(next));
                        json_object_set(p->services, next, json_object_get(remaining, next));
                } else if (!find_port(p, next, nullptr, true)) {
                        proposal_note(
                                p->doubts,
                                "%s accepts only local connections now, but must also listen on each node's own address for replication. Restrict its port in your firewall.",
                                proposal_short_name(next));
                }
                json_object_del(remaining, next);
        }
}

bool proposal_find_services(struct proposal *p)
{
        json_auto_t *all = json_object(), *named = json_object(), *running = json_object(),
                    *examined = json_object();

        set_add_words(all, "*.service *.socket *.timer");
        (void)read_units(p, all);
        for (int i = 1; i < p->args->count; i++)
                if (!json_object_get(p->projects, p->args->positional[i]) &&
                    !add_named_unit(p, p->args->positional[i], named))
                        return false;
        SET_FOREACH (p->units, name) {
                const json_t *unit = json_object_get(p->units, name);
                if (proposal_is_machine_unit(unit))
                        continue;
                if (runs_project(p, unit))
                        proposal_note(
                                p->doubts,
                                "%s seems to start containers without haven. Run 'systemctl disable %s' first.",
                                name, name);
                else if (is_in_service(p, unit))
                        set_add(running, name);
                else if (get_trigger(p, unit, ".timer"))
                        set_add(examined, name);
        }
        json_object_update(examined, running);
        json_object_update(examined, named);
        if (!take_inventory(p, examined))
                return false;
        json_auto_t *chosen = choose_units(p, running, named);
        add_in_order(p, chosen);
        if (json_object_size(p->services) + json_object_size(p->databases) + json_object_size(p->projects) >
            0)
                return true;
        cli_fail(
                "no application is running on this server; start it, or name its units, as in 'haven setup %s nginx'",
                p->peer);
        return false;
}
