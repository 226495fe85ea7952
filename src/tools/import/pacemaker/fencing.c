/* Imports Pacemaker's STONITH resources and fencing topology as 'fence' sections, and chooses the arbiter
 * (quorum tiebreaker). */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/fence_agents.h"
#include "config/output/secret.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- SBD --- */

/* Imports sbd as haven's watchdog and poison pill and, with an even number of nodes, as a quorum disk. */

static bool element_is_sbd(const struct directive *e)
{
        return element_is_stonith(e) &&
               text_list_contains("external/sbd,sbd,fence_sbd", element_attribute(e, "type"));
}

/* Returns a variable from sbd's configuration file, which is a list of shell assignments, or NULL if it is
 * not set. */
static const char *read_sbd_setting(struct pcm_importer *p, const char *name)
{
        static const char *const usual[] = {"/etc/sysconfig/sbd", "/etc/default/sbd"};
        const char *found = nullptr;

        for (size_t i = 0; i < ARRAY_SIZE(usual) && !p->sbd_file; i++)
                p->sbd_file = access(usual[i], R_OK) == 0 ? usual[i] : nullptr;
        char *text = p->sbd_file ? import_read_file(p->im, p->sbd_file) : nullptr;
        for (char *line; text && (line = strsep(&text, "\n"));) {
                line += strspn(line, " \t");
                if (!text_starts_with(line, name) || line[strlen(name)] != '=')
                        continue;
                line += strlen(name) + 1;
                bool quoted = *line == '"' || *line == '\'';
                found = arena_strndup(&p->im->arena, line + quoted,
                                      strcspn(line + quoted, quoted ? "\"'" : " \t"));
        }
        return found && *found ? found : nullptr;
}

static void pcm_convert_watchdog(struct pcm_importer *p)
{
        if (p->has_watchdog)
                return;
        const char *device = read_sbd_setting(p, "SBD_WATCHDOG_DEV");
        struct import_item *w = import_add_section(p->im, nullptr, "watchdog", nullptr);
        if (device && strcmp(device, "/dev/watchdog") != 0)
                import_set_value(p->im, w, "device", "%s", device);
        p->has_watchdog = true;
        import_add_remark(
                p->im, REMARK_CHANGED, p->location, w,
                "sbd's watchdog became a 'watchdog' section with haven's default timeout of 10s; disable the sbd service before you "
                "start havend, because only one program can open the watchdog device");
}

static void pcm_convert_sbd_device(struct pcm_importer *p, struct import_item *fence, struct directive *e)
{
        struct import *im = p->im;
        const char *id = element_attribute(e, "id"), *list = element_parameter(e, "sbd_device"),
                   *action = pcm_fencing_property(p, "action");

        list = list ? list : element_parameter(e, "devices");
        list = list ? list : read_sbd_setting(p, "SBD_DEVICE");
        size_t length = list ? strcspn(list, ";, ") : 0;
        const char *device = length ? arena_strndup(&im->arena, list, length) : "DEVICE";
        const struct import_item *option =
                import_append_value(im, fence, "option", arena_format(&im->arena, "device=%s", device));
        if (!length)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, e->location, option,
                        "replace DEVICE with the shared disk of fence device %s; alternatively, repeat the import with a copy of "
                        "/etc/sysconfig/sbd or /etc/default/sbd as an additional argument",
                        id);
        else if (list[length + strspn(list + length, ";, ")])
                import_add_remark(
                        im, REMARK_CHANGED, e->location, fence,
                        "fence device %s uses several disks, but haven uses only the first, %.200s; while that disk is unavailable, haven "
                        "cannot send a poison pill. Use a mirrored or multipath disk",
                        id, device);
        if (action && strcmp(action, "reboot") != 0)
                import_add_remark(
                        im, REMARK_CHANGED, e->location, fence,
                        "fence device %s: the fencing action is '%.30s' in Pacemaker, but haven's poison pill always reboots the node",
                        id, action);
        import_add_remark(
                im, REMARK_CHANGED, e->location, fence,
                "fence device %s became haven's poison pill (agent = disk), which has its own disk format. After you have stopped sbd on all "
                "nodes, run 'haven disk init %.200s --force' once; that command erases sbd's data on the disk",
                id, device);
        pcm_convert_watchdog(p);
        if (p->node_count % 2 || p->arbiter)
                return;
        p->arbiter = import_add_section(im, nullptr, "arbiter", "disk");
        import_set_value(im, p->arbiter, "device", "%s", device);
        import_add_remark(
                im, REMARK_CHANGED, e->location, p->arbiter,
                "the disk of fence device %s is also the quorum tiebreaker ('arbiter disk'): after a network partition, only the side "
                "that obtains the disk's vote runs groups",
                id);
}

/* --- Fence devices --- */

#define FENCING_LEVEL_MAX 9

struct stonith_device {
        struct directive *element;
        const char *id, *agent;
        /* the device uses the cluster-glue plugin external/ipmi, which is imported as the agent
         * fence_ipmilan */
        bool is_external_ipmi;
        bool is_glue_plugin; /* the device uses a STONITH plugin of cluster-glue other than external/ipmi */
        /* no host list is configured, so haven must ask the fence device which nodes it controls */
        bool can_list_nodes;
        const char *plug[NODES_MAX]; /* each node's name on the device; NULL if the device cannot fence it */
        /* per node: bit N is set if the device is used at level N of the fencing topology */
        unsigned levels[NODES_MAX];
};

/* Returns true if haven must never call the agent's "on" action as part of fencing. These agents do not
 * switch the power: they cut a node off from storage or from the network, or wait for its crash dump. Their
 * "on" action would undo the fencing. */
static bool is_non_power_agent(const char *agent)
{
        return text_list_contains(
                "fence_scsi,fence_mpath,fence_brocade,fence_cisco_mds,fence_sanbox2,fence_ifmib,fence_mcdata,fence_vixel,fence_compute,fence_kdump",
                agent);
}

/* Returns haven's fence agent for the device. Returns NULL, after recording the reason, if there is none. */
static const char *find_fence_agent(struct pcm_importer *p, const struct directive *e)
{
        const char *type = element_attribute(e, "type"),
                   *plugin = arena_format(&p->im->arena, "stonith:%s", type);

        if (element_is_sbd(e))
                return "disk";
        if (strcmp(type, "fence_watchdog") == 0)
                pcm_set_skip_reason(
                        p, e,
                        "haven configures watchdog fencing with a 'watchdog' section, which applies to all nodes, "
                        "instead of a fence device");
        else if (strcmp(type, "fence_rcd_serial") == 0)
                pcm_set_skip_reason(
                        p, e,
                        "fence_rcd_serial can only reset a node, but haven requires a fence agent "
                        "that can power a node off");
        else if (text_starts_with(type, "fence_") && strcmp(type, "fence_legacy") != 0)
                return type;
        else if (strcmp(type, "external/ipmi") == 0)
                return "fence_ipmilan";
        else if (fence_agent_is_test_only(plugin))
                pcm_set_skip_reason(
                        p, e,
                        "the plugin %s is meant for tests, and can report success while the node is running; write a "
                        "'fence' section for a device that cuts the power",
                        type);
        else if (text_list_contains("fence_legacy,suicide", type) || !fence_plugin_name_is_valid(type))
                pcm_set_skip_reason(
                        p, e,
                        "haven cannot fence another node with a device of this type; write a 'fence' section with an "
                        "agent of the package fence-agents");
        else
                return plugin;
        return nullptr;
}

/* --- the nodes that a device fences --- */

/* Parses a list of node names, or a list of NODE:PLUG pairs if `map` is set. */
static void parse_host_list(struct pcm_importer *p, struct stonith_device *d, const char *text, bool map)
{
        char *copy = arena_format(&p->im->arena, "%s", text ? text : ""), *save = nullptr;
        const char *separators = map ? "; \t" : ",; \t";

        for (char *w = strtok_r(copy, separators, &save); w; w = strtok_r(nullptr, separators, &save)) {
                char *plug = map ? strpbrk(w, ":=") : nullptr;
                if (plug)
                        *plug++ = '\0';
                int n = pcm_find_node(p, w);
                if (n >= 0 && (!map || (plug && *plug)))
                        d->plug[n] = map ? plug : p->uname[n];
                else
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, d->element->location, nullptr,
                                "host %.100s of fence device %s is not imported: %s", w, d->id,
                                n < 0 ? "the host is not a node of the cluster"
                                      : "the host's entry in pcmk_host_map has no plug (outlet or port)");
        }
}

/* Returns a bit mask of the levels at which the topology uses the device for the node. Sets `ret_defined` if
 * the node has a topology. */
static unsigned get_topology_levels(struct pcm_importer *p, const struct stonith_device *d, int node,
                                    bool *ret_defined)
{
        unsigned levels = 0;

        *ret_defined = false;
        for (const struct pcm_fencing_level *l = p->level; l; l = l->next) {
                int index = atoi(element_attribute(l->element, "index"));
                if (!l->applies[node])
                        continue;
                *ret_defined = true;
                if (index >= 1 && index <= FENCING_LEVEL_MAX &&
                    text_list_contains(element_attribute(l->element, "devices"), d->id))
                        levels |= 1U << index;
        }
        return levels;
}

static void collect_fencing_levels(struct pcm_importer *p)
{
        int rank[NODES_MAX] = {0};

        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                if (!element_has_name(e, "fencing-level"))
                        continue;
                struct pcm_fencing_level *l = arena_alloc(&p->im->arena, sizeof(*l));
                *l = (struct pcm_fencing_level){.element = e, .next = p->level};
                p->level = l;
                for (int n = 0; n < p->node_count; n++) {
                        l->applies[n] = pcm_fencing_level_matches(p, e, n) > 0;
                        rank[n] = l->applies[n] && pcm_fencing_level_specificity(e) > rank[n]
                                          ? pcm_fencing_level_specificity(e)
                                          : rank[n];
                }
        }
        for (struct pcm_fencing_level *l = p->level; l; l = l->next)
                for (int n = 0; n < p->node_count; n++)
                        l->applies[n] &= pcm_fencing_level_specificity(l->element) == rank[n];
}

/* Returns true if the agent selects the machine by its name, and fails for a name that it does not know. Only
 * such a device can safely be asked which nodes it controls, as Pacemaker does. In contrast, an agent for a
 * single BMC ignores the name, and would power off the wrong node. */
static bool agent_selects_node_by_name(const struct stonith_device *d)
{
        return text_list_contains(
                       "fence_xvm,fence_virt,fence_virsh,fence_vbox,fence_vmware_soap,fence_vmware_rest,fence_rhevm,fence_gce,"
                       "fence_azure_arm",
                       d->agent) &&
               !element_parameter(d->element, "port") && !element_parameter(d->element, "plug") &&
               !element_parameter(d->element, "domain") &&
               !element_parameter(d->element, "pcmk_host_argument") &&
               !element_parameter(d->element, "missing_as_off");
}

/* Determines the nodes that the device fences, and returns whether they are known. Without a host list,
 * Pacemaker asks the device. The generated configuration does the same if the agent is known to be able to
 * list its nodes. */
static bool find_fence_targets(struct pcm_importer *p, struct stonith_device *d,
                               const struct pcm_top_resource *top)
{
        const char *list = element_parameter(d->element, "pcmk_host_list"),
                   *map = element_parameter(d->element, "pcmk_host_map"),
                   *check = element_parameter(d->element, "pcmk_host_check");
        bool all = check && strcmp(check, "none") == 0, found = false, defined;

        list = list ? list : element_parameter(d->element, "hostlist");
        list = list ? list : element_parameter(d->element, "hostname");
        d->can_list_nodes = !list && !map && !all && (d->is_glue_plugin || agent_selects_node_by_name(d));
        all |= d->can_list_nodes;
        all |= !list && !map && element_is_sbd(d->element);
        for (int n = 0; n < p->node_count; n++)
                if (all || (!list && !map && get_topology_levels(p, d, n, &defined))) {
                        d->plug[n] = p->uname[n];
                        found = true;
                }
        parse_host_list(p, d, list, false);
        parse_host_list(p, d, map, true);
        if (list || map || found)
                return true;
        for (int n = 0; n < p->node_count; n++)
                if (top->score[n] < 0) {
                        d->plug[n] = p->uname[n];
                        import_add_remark(
                                p->im, REMARK_CHANGED, d->element->location, nullptr,
                                "fence device %s has no host list; the importer assumes that the device "
                                "fences node %s, because a location constraint keeps the device away from "
                                "that node",
                                d->id, p->node[n]);
                        return true;
                }
        return false;
}

/* Sets `d->levels`, the fencing levels at which each node uses the device. If the node has a fencing
 * topology, the levels come from there. Without one, Pacemaker tries the devices one after another until one
 * succeeds. In haven, all devices of one level must succeed, so each device then gets a level of its own. */
static void assign_fencing_levels(struct pcm_importer *p, struct stonith_device *d,
                                  int last_level[static NODES_MAX])
{
        for (int n = 0; n < p->node_count; n++) {
                bool defined;
                unsigned levels = get_topology_levels(p, d, n, &defined);
                if (d->plug[n] && defined)
                        d->levels[n] = levels;
                else if (d->plug[n] && last_level[n] < FENCING_LEVEL_MAX)
                        d->levels[n] = 1U << ++last_level[n];
                if (d->plug[n] && !d->levels[n])
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, d->element->location, nullptr,
                                "fence device %s is not used for node %s: %s", d->id, p->node[n],
                                defined ? "the fencing topology of that node does not list the device"
                                        : "the node already has nine fence devices, which is the maximum");
        }
}

/* --- device parameters --- */

/* Returns true if the node's plug (its name on the fence device) must be left out. For fence_scsi and
 * fence_mpath, haven interprets `plug` as the node's SCSI reservation key. In Pacemaker, the plug for
 * fence_scsi is a corosync node name, never a key. The plug for fence_mpath is not a key if it equals the
 * node's name, or if the parameter `key` is set. */
static bool is_plug_invalid_as_scsi_key(const struct pcm_importer *p, const struct stonith_device *d,
                                        int node)
{
        return strcmp(d->agent, "fence_scsi") == 0 ||
               (strcmp(d->agent, "fence_mpath") == 0 &&
                (element_parameter(d->element, "key") || strcmp(d->plug[node], p->uname[node]) == 0));
}

/* Adds the node's plug (its outlet or name on the fence device) to the `fence` section. Pacemaker passes this
 * value to the agent as "plug", unless the device sets that parameter to a fixed value or pcmk_host_argument
 * names another parameter. */
static void convert_plug(struct pcm_importer *p, struct import_item *f, const struct stonith_device *d,
                         int node)
{
        const char *argument = element_parameter(d->element, "pcmk_host_argument");
        bool usual = !argument || text_list_contains("port,plug", argument);
        const char *fixed = element_parameter(d->element, usual ? "port" : argument);

        fixed = fixed || !usual ? fixed : element_parameter(d->element, "plug");
        if (d->is_glue_plugin && strcmp(d->plug[node], p->node[node]) != 0)
                import_append_value(p->im, f, "plug",
                                    arena_format(&p->im->arena, "%s=%s", p->node[node], d->plug[node]));
        if (d->is_glue_plugin || d->is_external_ipmi || (fixed && strcasecmp(fixed, "dynamic") != 0) ||
            text_list_contains("fence_kdump,fence_heuristics_ping", d->agent))
                return;
        if (usual && is_plug_invalid_as_scsi_key(p, d, node))
                return;
        if (usual)
                import_append_value(p->im, f, "plug",
                                    arena_format(&p->im->arena, "%s=%s", p->node[node], d->plug[node]));
        else if (strcasecmp(argument, "none") != 0)
                import_append_value(p->im, f, "option",
                                    arena_format(&p->im->arena, "%s=%s", argument, d->plug[node]));
}

static bool is_secret_parameter(const char *name, const char *value)
{
        const char *authority = strstr(value, "://");

        if (authority && strchr(authority, '@'))
                return true;
        if (text_ends_with(name, "file") || text_ends_with(name, "script") || text_ends_with(name, "path"))
                return false;
        return secret_is_sensitive_name(name) || strcasestr(name, "key") || strcasestr(name, "credential") ||
               text_ends_with(name, "_kg") || text_ends_with(name, "-kg");
}

static void add_agent_option(struct pcm_importer *p, struct import_item *f, const struct stonith_device *d,
                             struct input_location at, const char *name, const char *value)
{
        struct import *im = p->im;

        if (text_list_contains("passwd,password", name)) {
                struct import_item *i =
                        import_set_value(im, f, "password-file", "/etc/haven/%s.password", f->title);
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, at, i,
                        "the password of fence device %s was not copied; write the password to %s, and make "
                        "that file readable only by root",
                        d->id, i->value->text);
                return;
        }
        if (is_secret_parameter(name, value) && !im->to_file) {
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, at, f,
                        "parameter %.60s of fence device %s is a secret and is not printed; to copy the "
                        "secret, repeat the import with -o FILE, which writes the configuration to a file "
                        "that only its owner can read",
                        name, d->id);
                return;
        }
        if (is_secret_parameter(name, value))
                import_add_remark(
                        im, REMARK_CHANGED, at, f,
                        "parameter %.60s of fence device %s is a secret and was copied; keep the new file readable only by root (mode 600)",
                        name, d->id);
        /* A fence agent's secret parameters cannot always be recognized by name. The generated file is
         * therefore made readable only by its owner unless this parameter is known to be harmless. */
        im->has_secret |=
                is_secret_parameter(name, value) ||
                !text_list_contains(
                        "hostname,hostlist,ip,ipaddr,ipport,username,login,lanplus,privlvl,port,plug,delay,method,ssl,ssl_insecure,"
                        "secure,ssh,power_wait,power_timeout,login_timeout,shell_timeout,identity_file,key_file,devices,region,verbose",
                        name);
        import_append_value(im, f, "option", arena_format(&im->arena, "%s=%s", name, value));
}

/* Translates a parameter of the plug-in external/ipmi to its equivalent for fence_ipmilan. */
static void convert_ipmi_option(struct pcm_importer *p, struct import_item *f, const struct stonith_device *d,
                                struct input_location at, const char *name, const char *value)
{
        static const char *const names[][2] = {
                {"ipaddr", "ip"}, {"userid", "username"}, {"priv", "privlvl"}, {"ipmitool", "ipmitool_path"}};

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (strcmp(name, names[i][0]) == 0)
                        name = names[i][1];
        if (strcmp(name, "interface") == 0 && strcmp(value, "lanplus") == 0)
                add_agent_option(p, f, d, at, "lanplus", "1");
        else if (!text_list_contains("interface,passwd_method", name))
                add_agent_option(p, f, d, at, name, value);
}

static void convert_device_parameter(struct pcm_importer *p, struct import_item *f,
                                     const struct stonith_device *d, const struct directive *pair)
{
        const char *name = element_attribute(pair, "name"), *value = element_attribute(pair, "value");
        bool action = text_list_contains("action,option,pcmk_reboot_action", name);

        if (!*name || pcm_is_legacy_meta_attribute(name) || strcasecmp(value, "dynamic") == 0 ||
            (action && text_list_contains("off,reboot", value)) ||
            (!d->is_glue_plugin && text_list_contains("hostlist,hostname", name)) ||
            text_list_contains(
                    "pcmk_host_list,pcmk_host_map,pcmk_host_check,pcmk_host_argument,pcmk_off_timeout,pcmk_reboot_timeout",
                    name))
                return;
        if (text_starts_with(name, "pcmk_") || action)
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, pair->location, nullptr,
                        "parameter %.60s of fence device %s: %s", name, d->id,
                        strstr(name, "delay")
                                ? "haven automatically delays fencing so that two nodes do not fence each "
                                  "other at once; to change the delay, set 'delay' in the 'fence' section"
                        : action || text_ends_with(name, "_action")
                                ? "the fencing action cannot be overridden; haven always calls the agent with "
                                  "the actions 'off' and 'status', followed by 'on' for a reboot"
                                : "haven has no equivalent");
        else if (d->is_external_ipmi)
                convert_ipmi_option(p, f, d, pair->location, name, value);
        else
                add_agent_option(p, f, d, pair->location, name, value);
}

/* Imports the device's unfencing behavior, that is, how a fenced node regains its access. Returns true if the
 * fence action must be "off" instead of a reboot, which would restore that access at once. */
static bool convert_unfencing(struct pcm_importer *p, struct import_item *f, const struct stonith_device *d,
                              const struct pcm_member *m)
{
        const char *provides = pcm_meta_attribute(p, m, "provides");
        bool asked = provides && strcmp(provides, "unfencing") == 0;
        bool possible = !d->is_glue_plugin && !fence_agent_is_bmc(d->agent) &&
                        !text_list_contains("fence_kdump,fence_heuristics_ping,fence_ovh", d->agent);

        if (possible && (asked || text_list_contains("fence_scsi,fence_mpath", d->agent))) {
                p->has_unfencing = true;
                import_add_remark(
                        p->im, REMARK_CHANGED, d->element->location,
                        import_set_value(p->im, f, "unfence", "yes"),
                        "fence device %s has 'unfence = yes': each node enables its own access when havend starts, and only groups with 'exclusive = data' wait for that. A fenced node keeps running; reboot it to restore its access",
                        d->id);
        } else if (asked) {
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, d->element->location, f,
                        "provides=unfencing of fence device %s: haven cannot unfence nodes with agent %s. The device has 'action = off', so switch a fenced node on by hand",
                        d->id, d->agent);
        } else if (is_non_power_agent(d->agent) && strcmp(d->agent, "fence_kdump") != 0) {
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, d->element->location, f,
                        "automatic unfencing of fence device %s: without provides=unfencing, haven does not unfence nodes (restore their access after fencing). A fenced node keeps running but stays cut off; reboot it and restore its access by hand, or set 'unfence = yes'",
                        d->id);
        }
        return asked || is_non_power_agent(d->agent);
}

static void convert_fence_action(struct pcm_importer *p, struct import_item *f,
                                 const struct stonith_device *d, const struct pcm_member *m)
{
        const char *const actions[] = {
                pcm_fencing_property(p, "action"), element_parameter(d->element, "pcmk_reboot_action"),
                element_parameter(d->element, "action"), element_parameter(d->element, "option")};
        const char *timeout = element_parameter(d->element, "pcmk_off_timeout");
        bool off = convert_unfencing(p, f, d, m);

        for (size_t i = 0; i < ARRAY_SIZE(actions); i++)
                off |= actions[i] && text_list_contains("off,poweroff", actions[i]);
        if (off)
                import_set_value(p->im, f, "action", "off");
        /* These agents have no status action, so haven cannot confirm that the node is off. */
        if (text_list_contains("fence_kdump,fence_heuristics_ping,fence_ovh", d->agent))
                import_set_value(p->im, f, "confirm", "no");
        timeout = timeout ? timeout : element_parameter(d->element, "pcmk_reboot_timeout");
        timeout = pcm_convert_duration(p->im, timeout ? timeout : pcm_fencing_property(p, "timeout"));
        if (timeout)
                import_set_value(p->im, f, "timeout", "%s", timeout);
}

/* Adds one fence section for the nodes in the bit mask `nodes`, which is 0 if the nodes are unknown. */
static void add_fence_section(struct pcm_importer *p, const struct stonith_device *d,
                              const struct pcm_member *m, int level, unsigned nodes)
{
        struct import *im = p->im;
        struct import_item *f =
                import_add_section(im, nullptr, "fence", import_unique_name(im, "fence", d->id));

        f->comment = d->element->comment;
        f->origin = d->element;
        import_set_value(im, f, "agent", "%s", d->agent);
        for (int n = 0; n < p->node_count; n++)
                if (nodes & 1U << n) {
                        import_append_value(im, f, "node", p->node[n]);
                        if (!element_is_sbd(d->element))
                                convert_plug(p, f, d, n);
                }
        if (!nodes)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, d->element->location,
                        import_append_value(im, f, "node", "the nodes that it fences"),
                        "fence device %s has no host list; in its 'fence' section, list the nodes that the "
                        "device fences in 'node', and the outlet of each node in 'plug'",
                        d->id);
        if (d->can_list_nodes)
                import_set_value(im, f, "list-nodes", "yes");
        if (level > 1)
                import_set_value(im, f, "level", "%d", level);
        p->has_fencing = true;
        p->fenceable |= nodes;
        if (element_is_sbd(d->element)) {
                pcm_convert_sbd_device(p, f, d->element);
                return;
        }
        convert_fence_action(p, f, d, m);
        for (struct directive *set = directive_lookup(d->element, "instance_attributes"); set;
             set = directive_lookup_next(set))
                for (const struct directive *pair = set->first; pair; pair = pair->next)
                        convert_device_parameter(p, f, d, pair);
}

/* Adds the device's fence sections. A section has one level and one set of options, so a device can need
 * several. */
static void add_device_sections(struct pcm_importer *p, const struct stonith_device *d,
                                const struct pcm_member *m)
{
        const char *argument = element_parameter(d->element, "pcmk_host_argument");
        bool each = argument && !text_list_contains("port,plug,none", argument);

        for (int level = 1; level <= FENCING_LEVEL_MAX; level++) {
                unsigned nodes = 0;
                for (int n = 0; n < p->node_count; n++)
                        if (d->levels[n] & 1U << level && each)
                                add_fence_section(p, d, m, level, 1U << n);
                        else if (d->levels[n] & 1U << level)
                                nodes |= 1U << n;
                if (nodes)
                        add_fence_section(p, d, m, level, nodes);
        }
}

static void convert_fence_device(struct pcm_importer *p, const struct pcm_top_resource *top,
                                 const struct pcm_member *m, int last_level[static NODES_MAX])
{
        const char *role = pcm_meta_attribute(p, m, "target-role");
        struct stonith_device d = {.element = m->element, .id = element_attribute(m->element, "id")};
        bool usable = false;

        for (int n = 0; n < p->node_count; n++)
                usable |= top->score[n] != -INFINITY;
        if (pcm_is_false(pcm_fencing_property(p, "enabled"))) {
                pcm_set_skip_reason(p, d.element,
                                    "fencing is disabled in the original configuration (stonith-enabled = "
                                    "false)");
        } else if (role && strcasecmp(role, "stopped") == 0) {
                pcm_set_skip_reason(p, d.element,
                                    "the device is disabled in the original configuration (target-role = "
                                    "Stopped)");
        } else if (!usable) {
                pcm_set_skip_reason(p, d.element,
                                    "location constraints prevent every node from using the device");
        } else if ((d.agent = find_fence_agent(p, d.element))) {
                d.is_glue_plugin = fence_agent_plugin(d.agent) != nullptr;
                d.is_external_ipmi = strcmp(element_attribute(d.element, "type"), "external/ipmi") == 0;
                if (d.is_glue_plugin)
                        import_add_remark(
                                p->im, REMARK_CHANGED, d.element->location, nullptr,
                                "fence device %s is a STONITH plugin; keep the package cluster-glue installed on all nodes",
                                d.id);
                pcm_set_skip_reason(p, d.element, "the device is not used for any node of the cluster");
                if (!find_fence_targets(p, &d, top))
                        add_fence_section(p, &d, m, 1, 0);
                assign_fencing_levels(p, &d, last_level);
                add_device_sections(p, &d, m);
        }
}

/* Adds `arbiter majority` if the cluster has four or more nodes and can split into equal halves. Pacemaker
 * stops both halves in that case, and so does this arbiter. Without it, haven would run groups in both
 * halves, and only fencing would protect the groups with `exclusive = data`. */
static void add_majority_arbiter(struct pcm_importer *p)
{
        const char *policy = pcm_cluster_property(p, "no-quorum-policy");

        if (p->node_count % 2 || p->node_count < 4 || p->arbiter || p->quorum_device.file ||
            (policy && strcmp(policy, "ignore") == 0))
                return;
        p->arbiter = import_add_section(p->im, nullptr, "arbiter", "majority");
}

void pcm_convert_fencing(struct pcm_importer *p)
{
        int last_level[NODES_MAX] = {0};

        collect_fencing_levels(p);
        for (const struct pcm_top_resource *top = p->unit; top; top = top->next)
                for (const struct pcm_member *m = top->member; m; m = m->next)
                        if (element_is_stonith(m->element))
                                convert_fence_device(p, top, m, last_level);
        const char *timeout = pcm_fencing_property(p, "watchdog-timeout");
        if (!pcm_is_false(pcm_fencing_property(p, "enabled")) &&
            (pcm_is_true(pcm_cluster_property(p, "have-watchdog")) ||
             (timeout && (timeout[0] == '-' || pcm_convert_duration(p->im, timeout)))))
                pcm_convert_watchdog(p);
        add_majority_arbiter(p);
        if (p->has_fencing && p->node_count == 2 && !p->arbiter) {
                p->arbiter = import_add_section(p->im, nullptr, "arbiter", "fence");
                import_add_remark(
                        p->im, REMARK_CHANGED, p->location, p->arbiter,
                        "fencing of a two-node cluster became 'arbiter fence': when a node stops responding, "
                        "all groups stop until that node has been fenced");
        } else if (p->has_fencing && p->node_count > 1) {
                import_add_remark(
                        p->im, REMARK_CHANGED, p->location, nullptr,
                        "haven fences a failed node only if that node might still be running a group with "
                        "'exclusive = data', so the importer added that setting to the groups%s",
                        p->node_count % 2 || p->arbiter
                                ? ", except those that contain DRBD or only virtual IPs"
                                : "; with an even number of nodes, also add a witness");
        }
}
