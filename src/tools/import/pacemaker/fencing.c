/* Imports Pacemaker's STONITH resources and fencing topology as 'fence' sections, and chooses the arbiter. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"
#include "config/fence_agents.h"
#include "config/output/secret.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define LEVEL_MAX 9

struct device {
        struct directive *e;
        const char *id, *agent;
        bool replaced;               /* external/ipmi of cluster-glue, which fence_ipmilan replaces */
        bool plugin;                 /* any other plugin of cluster-glue */
        bool lists;                  /* the device knows which nodes it controls */
        const char *plug[NODES_MAX]; /* each node's name on the device; NULL if the device cannot fence it */
        unsigned levels[NODES_MAX];  /* per node: bit N is set if the device is used at level N */
};

/* Returns whether `word` is in the comma-separated `list`. */
static bool is_listed(const char *word, const char *list)
{
        return text_has_word(list, word);
}

/* Returns true if haven must never call the agent's "on" action as part of fencing. These agents do not
 * switch the power: they cut a node off from storage or from the network, or wait for its crash dump. Their
 * "on" action would undo the fencing. */
static bool never_switches_on(const char *agent)
{
        return is_listed(
                agent,
                "fence_scsi,fence_mpath,fence_brocade,fence_cisco_mds,fence_sanbox2,fence_ifmib,fence_mcdata,fence_vixel,fence_compute,fence_kdump");
}

/* Returns haven's fence agent for the device. Returns NULL, after recording the reason, if there is none. */
static const char *find_agent(struct pcm *p, const struct directive *e)
{
        const char *type = element_get(e, "type"), *plugin = arena_format(&p->im->arena, "stonith:%s", type);

        if (element_is_sbd(e))
                return "disk";
        if (strcmp(type, "fence_watchdog") == 0)
                pcm_explain(
                        p, e,
                        "haven configures watchdog fencing with a 'watchdog' section, which applies to all nodes, "
                        "instead of a fence device");
        else if (strcmp(type, "fence_rcd_serial") == 0)
                pcm_explain(p, e,
                            "fence_rcd_serial can only reset a node, but haven requires a fence agent "
                            "that can power a node off");
        else if (strncmp(type, "fence_", 6) == 0 && strcmp(type, "fence_legacy") != 0)
                return type;
        else if (strcmp(type, "external/ipmi") == 0)
                return "fence_ipmilan";
        else if (fence_agent_is_for_tests(plugin))
                pcm_explain(
                        p, e,
                        "the plugin %s is meant for tests, and can report success while the node is running; write a "
                        "'fence' section for a device that cuts the power",
                        type);
        else if (is_listed(type, "fence_legacy,suicide") || !fence_plugin_is_name(type))
                pcm_explain(
                        p, e,
                        "haven cannot fence another node with a device of this type; write a 'fence' section with an "
                        "agent of the package fence-agents");
        else
                return plugin;
        return NULL;
}

/* --- the nodes that a device fences --- */

/* Parses a list of node names, or a list of NODE:PLUG pairs if `map` is set. */
static void take_hosts(struct pcm *p, struct device *d, const char *text, bool map)
{
        char *copy = arena_format(&p->im->arena, "%s", text ? text : ""), *save = NULL;
        const char *separators = map ? "; \t" : ",; \t";

        for (char *w = strtok_r(copy, separators, &save); w; w = strtok_r(NULL, separators, &save)) {
                char *plug = map ? strpbrk(w, ":=") : NULL;
                if (plug)
                        *plug++ = '\0';
                int n = pcm_find_node(p, w);
                if (n >= 0 && (!map || (plug && *plug)))
                        d->plug[n] = map ? plug : p->uname[n];
                else
                        remark(p->im, REMARK_LEFT, d->e->at, NULL,
                               "host %.100s of fence device %s is not imported: %s", w, d->id,
                               n < 0 ? "the host is not a node of the cluster"
                                     : "the host's entry in pcmk_host_map has no plug (outlet or port)");
        }
}

/* Returns a bit mask of the levels at which the topology uses the device for the node. Sets `ret_defined` if
 * the node has a topology. */
static unsigned topology_levels(struct pcm *p, const struct device *d, int node, bool *ret_defined)
{
        unsigned levels = 0;

        *ret_defined = false;
        for (const struct pcm_level *l = p->level; l; l = l->next) {
                int index = atoi(element_get(l->e, "index"));
                if (!l->applies[node])
                        continue;
                *ret_defined = true;
                if (index >= 1 && index <= LEVEL_MAX && is_listed(d->id, element_get(l->e, "devices")))
                        levels |= 1U << index;
        }
        return levels;
}

static void collect_levels(struct pcm *p)
{
        int rank[NODES_MAX] = {0};

        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                if (!element_is(e, "fencing-level"))
                        continue;
                struct pcm_level *l = arena_new(&p->im->arena, sizeof(*l));
                *l = (struct pcm_level){.e = e, .next = p->level};
                p->level = l;
                for (int n = 0; n < p->node_count; n++) {
                        l->applies[n] = pcm_level_matches(p, e, n) > 0;
                        rank[n] = l->applies[n] && pcm_level_rank(e) > rank[n] ? pcm_level_rank(e) : rank[n];
                }
        }
        for (struct pcm_level *l = p->level; l; l = l->next)
                for (int n = 0; n < p->node_count; n++)
                        l->applies[n] &= pcm_level_rank(l->e) == rank[n];
}

/* Returns true if the agent selects the machine by its name, and fails for a name that it does not know. Only
 * such a device can safely be asked which nodes it controls, as Pacemaker does. In contrast, an agent for a
 * single BMC ignores the name, and would power off the wrong node. */
static bool selects_by_name(const struct device *d)
{
        return is_listed(
                       d->agent,
                       "fence_xvm,fence_virt,fence_virsh,fence_vbox,fence_vmware_soap,fence_vmware_rest,fence_rhevm,fence_gce,"
                       "fence_azure_arm") &&
               !element_parameter(d->e, "port") && !element_parameter(d->e, "plug") &&
               !element_parameter(d->e, "domain") && !element_parameter(d->e, "pcmk_host_argument") &&
               !element_parameter(d->e, "missing_as_off");
}

/* Determines the nodes that the device fences, and returns whether they are known. Without a host list,
 * Pacemaker asks the device. haven does so too if the agent is known to provide a list. */
static bool find_targets(struct pcm *p, struct device *d, const struct pcm_unit *u)
{
        const char *list = element_parameter(d->e, "pcmk_host_list"),
                   *map = element_parameter(d->e, "pcmk_host_map"),
                   *check = element_parameter(d->e, "pcmk_host_check");
        bool all = check && strcmp(check, "none") == 0, found = false, defined;

        list = list ? list : element_parameter(d->e, "hostlist");
        list = list ? list : element_parameter(d->e, "hostname");
        d->lists = !list && !map && !all && (d->plugin || selects_by_name(d));
        all |= d->lists;
        all |= !list && !map && element_is_sbd(d->e);
        for (int n = 0; n < p->node_count; n++)
                if (all || (!list && !map && topology_levels(p, d, n, &defined))) {
                        d->plug[n] = p->uname[n];
                        found = true;
                }
        take_hosts(p, d, list, false);
        take_hosts(p, d, map, true);
        if (list || map || found)
                return true;
        for (int n = 0; n < p->node_count; n++)
                if (u->score[n] < 0) {
                        d->plug[n] = p->uname[n];
                        remark(p->im, REMARK_OTHER, d->e->at, NULL,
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
static void assign_levels(struct pcm *p, struct device *d, int last_level[static NODES_MAX])
{
        for (int n = 0; n < p->node_count; n++) {
                bool defined;
                unsigned levels = topology_levels(p, d, n, &defined);
                if (d->plug[n] && defined)
                        d->levels[n] = levels;
                else if (d->plug[n] && last_level[n] < LEVEL_MAX)
                        d->levels[n] = 1U << ++last_level[n];
                if (d->plug[n] && !d->levels[n])
                        remark(p->im, REMARK_LEFT, d->e->at, NULL,
                               "fence device %s is not used for node %s: %s", d->id, p->node[n],
                               defined ? "the fencing topology of that node does not list the device"
                                       : "the node already has nine fence devices, which is the maximum");
        }
}

/* --- device parameters --- */

/* Returns true if the node's Pacemaker plug must not be imported, because haven would mistake it for a
 * reservation key. With fence_scsi and fence_mpath, haven's `plug` setting holds that key. Pacemaker's plug
 * for fence_scsi is a corosync node name instead. For fence_mpath, the plug is not a key if it is only the
 * node's name, or if the `key` parameter is set. */
static bool plug_is_no_key(const struct pcm *p, const struct device *d, int node)
{
        return strcmp(d->agent, "fence_scsi") == 0 ||
               (strcmp(d->agent, "fence_mpath") == 0 &&
                (element_parameter(d->e, "key") || strcmp(d->plug[node], p->uname[node]) == 0));
}

/* Adds the node's plug. Pacemaker passes the node as the agent's plug, unless the plug is fixed or
 * pcmk_host_argument says otherwise. */
static void draft_plug(struct pcm *p, struct item *f, const struct device *d, int node)
{
        const char *argument = element_parameter(d->e, "pcmk_host_argument");
        bool usual = !argument || is_listed(argument, "port,plug");
        const char *fixed = element_parameter(d->e, usual ? "port" : argument);

        fixed = fixed || !usual ? fixed : element_parameter(d->e, "plug");
        if (d->plugin && strcmp(d->plug[node], p->node[node]) != 0)
                item_add(p->im, f, "plug",
                         arena_format(&p->im->arena, "%s=%s", p->node[node], d->plug[node]));
        if (d->plugin || d->replaced || (fixed && strcasecmp(fixed, "dynamic") != 0) ||
            is_listed(d->agent, "fence_kdump,fence_heuristics_ping"))
                return;
        if (usual && plug_is_no_key(p, d, node))
                return;
        if (usual)
                item_add(p->im, f, "plug",
                         arena_format(&p->im->arena, "%s=%s", p->node[node], d->plug[node]));
        else if (strcasecmp(argument, "none") != 0)
                item_add(p->im, f, "option", arena_format(&p->im->arena, "%s=%s", argument, d->plug[node]));
}

static bool ends_with(const char *text, const char *end)
{
        return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool is_secret(const char *name, const char *value)
{
        const char *authority = strstr(value, "://");

        if (authority && strchr(authority, '@'))
                return true;
        if (ends_with(name, "file") || ends_with(name, "script") || ends_with(name, "path"))
                return false;
        return secret_is_named(name) || strcasestr(name, "key") || strcasestr(name, "credential") ||
               ends_with(name, "_kg") || ends_with(name, "-kg");
}

static void draft_option(struct pcm *p, struct item *f, const struct device *d, struct place at,
                         const char *name, const char *value)
{
        struct import *im = p->im;

        if (is_listed(name, "passwd,password")) {
                struct item *i = item_set(im, f, "password-file", "/etc/haven/%s.password", f->title);
                remark(im, REMARK_WRITE, at, i,
                       "the password of fence device %s was not copied; write the password to %s, and make "
                       "that file readable only by root",
                       d->id, i->value->text);
                return;
        }
        if (is_secret(name, value) && !im->to_file) {
                remark(im, REMARK_WRITE, at, f,
                       "parameter %.60s of fence device %s is a secret and is not printed; to copy the "
                       "secret, repeat the import with -o FILE, which writes the configuration to a file "
                       "that only its owner can read",
                       name, d->id);
                return;
        }
        if (is_secret(name, value))
                remark(im, REMARK_OTHER, at, f,
                       "parameter %.60s of fence device %s is a secret and was copied; keep the new file readable only by root (mode 600)",
                       name, d->id);
        /* An agent may give a secret any name. The new file is therefore treated as secret unless this
         * parameter is known to be harmless. */
        im->secret |=
                is_secret(name, value) ||
                !is_listed(
                        name,
                        "hostname,hostlist,ip,ipaddr,ipport,username,login,lanplus,privlvl,port,plug,delay,method,ssl,ssl_insecure,"
                        "secure,ssh,power_wait,power_timeout,login_timeout,shell_timeout,identity_file,key_file,devices,region,verbose");
        item_add(im, f, "option", arena_format(&im->arena, "%s=%s", name, value));
}

/* Translates a parameter of the plug-in external/ipmi to its equivalent for fence_ipmilan. */
static void draft_ipmi_option(struct pcm *p, struct item *f, const struct device *d, struct place at,
                              const char *name, const char *value)
{
        static const char *const names[][2] = {
                {"ipaddr", "ip"}, {"userid", "username"}, {"priv", "privlvl"}, {"ipmitool", "ipmitool_path"}};

        for (size_t i = 0; i < COUNT(names); i++)
                if (strcmp(name, names[i][0]) == 0)
                        name = names[i][1];
        if (strcmp(name, "interface") == 0 && strcmp(value, "lanplus") == 0)
                draft_option(p, f, d, at, "lanplus", "1");
        else if (!is_listed(name, "interface,passwd_method"))
                draft_option(p, f, d, at, name, value);
}

static void draft_parameter(struct pcm *p, struct item *f, const struct device *d,
                            const struct directive *pair)
{
        const char *name = element_get(pair, "name"), *value = element_get(pair, "value");
        bool action = is_listed(name, "action,option,pcmk_reboot_action");

        if (!*name || pcm_is_legacy_meta(name) || strcasecmp(value, "dynamic") == 0 ||
            (action && is_listed(value, "off,reboot")) ||
            (!d->plugin && is_listed(name, "hostlist,hostname")) ||
            is_listed(
                    name,
                    "pcmk_host_list,pcmk_host_map,pcmk_host_check,pcmk_host_argument,pcmk_off_timeout,pcmk_reboot_timeout"))
                return;
        if (strncmp(name, "pcmk_", 5) == 0 || action)
                remark(p->im, REMARK_LEFT, pair->at, NULL, "parameter %.60s of fence device %s: %s", name,
                       d->id,
                       strstr(name, "delay")
                               ? "haven automatically delays fencing so that two nodes do not fence each "
                                 "other at once; to change the delay, set 'delay' in the 'fence' section"
                       : action || ends_with(name, "_action")
                               ? "the fencing action cannot be overridden; haven always calls the agent with "
                                 "the actions 'off' and 'status', followed by 'on' for a reboot"
                               : "haven has no equivalent");
        else if (d->replaced)
                draft_ipmi_option(p, f, d, pair->at, name, value);
        else
                draft_option(p, f, d, pair->at, name, value);
}

/* Imports the device's unfencing behavior. Returns whether the node must stay cut off after fencing. */
static bool draft_unfencing(struct pcm *p, struct item *f, const struct device *d, const struct pcm_member *m)
{
        const char *provides = pcm_meta(p, m, "provides");
        bool asked = provides && strcmp(provides, "unfencing") == 0;
        bool possible = !d->plugin && !fence_agent_is_bmc(d->agent) &&
                        !is_listed(d->agent, "fence_kdump,fence_heuristics_ping,fence_ovh");

        if (possible && (asked || is_listed(d->agent, "fence_scsi,fence_mpath"))) {
                p->unfences = true;
                remark(p->im, REMARK_OTHER, d->e->at, item_set(p->im, f, "unfence", "yes"),
                       "fence device %s has 'unfence = yes': each node enables its own access when havend starts, and only groups with 'exclusive = data' wait for that. A fenced node keeps running; reboot it to restore its access",
                       d->id);
        } else if (asked) {
                remark(p->im, REMARK_LEFT, d->e->at, f,
                       "provides=unfencing of fence device %s: haven cannot unfence nodes with agent %s. The device has 'action = off', so switch a fenced node on by hand",
                       d->id, d->agent);
        } else if (never_switches_on(d->agent) && strcmp(d->agent, "fence_kdump") != 0) {
                remark(p->im, REMARK_LEFT, d->e->at, f,
                       "automatic unfencing of fence device %s: without provides=unfencing, haven does not unfence nodes (restore their access after fencing). A fenced node keeps running but stays cut off; reboot it and restore its access by hand, or set 'unfence = yes'",
                       d->id);
        }
        return asked || never_switches_on(d->agent);
}

static void draft_action(struct pcm *p, struct item *f, const struct device *d, const struct pcm_member *m)
{
        const char *const actions[] = {pcm_fencing_property(p, "action"),
                                       element_parameter(d->e, "pcmk_reboot_action"),
                                       element_parameter(d->e, "action"), element_parameter(d->e, "option")};
        const char *timeout = element_parameter(d->e, "pcmk_off_timeout");
        bool off = draft_unfencing(p, f, d, m);

        for (size_t i = 0; i < COUNT(actions); i++)
                off |= actions[i] && is_listed(actions[i], "off,poweroff");
        if (off)
                item_set(p->im, f, "action", "off");
        if (is_listed(d->agent,
                      /* These agents have no status action. */
                      "fence_kdump,fence_heuristics_ping,fence_ovh"))
                item_set(p->im, f, "confirm", "no");
        timeout = timeout ? timeout : element_parameter(d->e, "pcmk_reboot_timeout");
        timeout = pcm_time(p->im, timeout ? timeout : pcm_fencing_property(p, "timeout"));
        if (timeout)
                item_set(p->im, f, "timeout", "%s", timeout);
}

/* Adds one fence section for the nodes in the bit mask `nodes`, which is 0 if the nodes are unknown. */
static void draft_section(struct pcm *p, const struct device *d, const struct pcm_member *m, int level,
                          unsigned nodes)
{
        struct import *im = p->im;
        struct item *f = item_section(im, NULL, "fence", import_name(im, "fence", d->id));

        f->comment = d->e->comment;
        f->origin = d->e;
        item_set(im, f, "agent", "%s", d->agent);
        for (int n = 0; n < p->node_count; n++)
                if (nodes & 1U << n) {
                        item_add(im, f, "node", p->node[n]);
                        if (!element_is_sbd(d->e))
                                draft_plug(p, f, d, n);
                }
        if (!nodes)
                remark(im, REMARK_WRITE, d->e->at, item_add(im, f, "node", "the nodes that it fences"),
                       "fence device %s has no host list; in its 'fence' section, list the nodes that the "
                       "device fences in 'node', and the outlet of each node in 'plug'",
                       d->id);
        if (d->lists)
                item_set(im, f, "list-nodes", "yes");
        if (level > 1)
                item_set(im, f, "level", "%d", level);
        p->fences = true;
        p->fenceable |= nodes;
        if (element_is_sbd(d->e)) {
                pcm_draft_pill(p, f, d->e);
                return;
        }
        draft_action(p, f, d, m);
        for (struct directive *set = directive_use(d->e, "instance_attributes"); set;
             set = directive_next(set, "instance_attributes"))
                for (const struct directive *pair = set->first; pair; pair = pair->next)
                        draft_parameter(p, f, d, pair);
}

/* Adds the device's fence sections. A section has one level and one set of options, so a device can need
 * several. */
static void draft_sections(struct pcm *p, const struct device *d, const struct pcm_member *m)
{
        const char *argument = element_parameter(d->e, "pcmk_host_argument");
        bool each = argument && !is_listed(argument, "port,plug,none");

        for (int level = 1; level <= LEVEL_MAX; level++) {
                unsigned nodes = 0;
                for (int n = 0; n < p->node_count; n++)
                        if (d->levels[n] & 1U << level && each)
                                draft_section(p, d, m, level, 1U << n);
                        else if (d->levels[n] & 1U << level)
                                nodes |= 1U << n;
                if (nodes)
                        draft_section(p, d, m, level, nodes);
        }
}

static void draft_device(struct pcm *p, const struct pcm_unit *u, const struct pcm_member *m,
                         int last_level[static NODES_MAX])
{
        const char *role = pcm_meta(p, m, "target-role");
        struct device d = {.e = m->e, .id = element_get(m->e, "id")};
        bool usable = false;

        for (int n = 0; n < p->node_count; n++)
                usable |= u->score[n] != -INFINITY;
        if (pcm_is_false(pcm_fencing_property(p, "enabled"))) {
                pcm_explain(p, d.e,
                            "fencing is disabled in the original configuration (stonith-enabled = "
                            "false)");
        } else if (role && strcasecmp(role, "stopped") == 0) {
                pcm_explain(p, d.e,
                            "the device is disabled in the original configuration (target-role = "
                            "Stopped)");
        } else if (!usable) {
                pcm_explain(p, d.e, "location constraints prevent every node from using the device");
        } else if ((d.agent = find_agent(p, d.e))) {
                d.plugin = fence_agent_plugin(d.agent) != NULL;
                d.replaced = strcmp(element_get(d.e, "type"), "external/ipmi") == 0;
                if (d.plugin)
                        remark(p->im, REMARK_OTHER, d.e->at, NULL,
                               "fence device %s is a STONITH plugin; keep the package cluster-glue installed on all nodes",
                               d.id);
                pcm_explain(p, d.e, "the device is not used for any node of the cluster");
                if (!find_targets(p, &d, u))
                        draft_section(p, &d, m, 1, 0);
                assign_levels(p, &d, last_level);
                draft_sections(p, &d, m);
        }
}

/* Adds `arbiter majority` if the cluster has four or more nodes and can split into equal halves. Pacemaker
 * stops both halves in that case, and so does this arbiter. Without it, haven would run groups in both
 * halves, and use fencing for the groups with data. */
static void draft_majority(struct pcm *p)
{
        const char *policy = pcm_property(p, "no-quorum-policy");

        if (p->node_count % 2 || p->node_count < 4 || p->arbiter || p->quorum_device.file ||
            (policy && strcmp(policy, "ignore") == 0))
                return;
        p->arbiter = item_section(p->im, NULL, "arbiter", "majority");
}

void pcm_fences(struct pcm *p)
{
        int last_level[NODES_MAX] = {0};

        collect_levels(p);
        for (const struct pcm_unit *u = p->unit; u; u = u->next)
                for (const struct pcm_member *m = u->member; m; m = m->next)
                        if (element_is_stonith(m->e))
                                draft_device(p, u, m, last_level);
        const char *timeout = pcm_fencing_property(p, "watchdog-timeout");
        if (!pcm_is_false(pcm_fencing_property(p, "enabled")) &&
            (pcm_is_true(pcm_property(p, "have-watchdog")) ||
             (timeout && (timeout[0] == '-' || pcm_time(p->im, timeout)))))
                pcm_draft_watchdog(p);
        draft_majority(p);
        if (p->fences && p->node_count == 2 && !p->arbiter) {
                p->arbiter = item_section(p->im, NULL, "arbiter", "fence");
                remark(p->im, REMARK_OTHER, p->at, p->arbiter,
                       "fencing of a two-node cluster became 'arbiter fence': when a node stops responding, "
                       "all groups stop until that node has been fenced");
        } else if (p->fences && p->node_count > 1) {
                remark(p->im, REMARK_OTHER, p->at, NULL,
                       "haven fences a failed node only if that node might still be running a group with "
                       "'exclusive = data', so the importer added that setting to the groups%s",
                       p->node_count % 2 || p->arbiter
                               ? ", except those that contain only virtual IPs"
                               : "; with an even number of nodes, also add a witness (quorum tiebreaker)");
        }
}
