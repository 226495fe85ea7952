/* The main file of the Pacemaker importer. It collects the nodes and the units (resources that are placed
 * together), drafts a group for each unit, and calls the other pacemaker_ files in the required order. */
#include "tools/import/pacemaker/pacemaker.h"

#include "tools/import/pacemaker/audit.h"
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COROSYNC_CONF "/etc/corosync/corosync.conf"

#define NESTING_MAX 8

int pcm_find_node(const struct pcm *p, const char *uname)
{
        for (int n = 0; n < p->node_count; n++)
                if (strcasecmp(p->uname[n], uname) == 0)
                        return n;
        return -1;
}

void pcm_explain(struct pcm *p, const struct directive *e, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&p->im->arena, format, args);
        va_end(args);
        names_put(&p->explanations, arena_format(&p->im->arena, "%p", (const void *)e), text);
}

const char *pcm_explanation(const struct pcm *p, const struct directive *e)
{
        return names_find(&p->explanations, arena_format(&p->im->arena, "%p", (const void *)e));
}

void pcm_group_set(struct pcm *p, struct item *group, const char *word, const char *value, bool list)
{
        struct item added = {.section = true}, *in = item_find(group, word) ? group : &added, *last = NULL;

        if (list)
                item_add(p->im, in, word, value);
        else
                item_set(p->im, in, word, "%s", value);
        for (struct item *i = group->first; i && !i->section; i = i->next)
                last = i;
        item_insert(group, last, &added);
}

static void add_node(struct pcm *p, const char *name, const struct corosync_node *known, struct place at)
{
        struct import *im = p->im;
        int first = 0;

        if (p->node_count == NODES_MAX) {
                remark(im, REMARK_UNSAFE, at, NULL,
                       "node %.60s is not imported: haven supports at most %d nodes", name, NODES_MAX);
                return;
        }
        while (known && first < LINKS_MAX - 1 && !known->address[first])
                first++;
        struct item *node =
                import_node(im, import_node_name(im, name, at), known ? known->address[first] : NULL, at);
        for (int i = first + 1; known && i < LINKS_MAX; i++)
                if (known->address[i])
                        item_add(im, node, "address", known->address[i]);
        p->uname[p->node_count] = name;
        p->node[p->node_count] = node->title;
        p->node_item[p->node_count++] = node;
}

static const struct corosync_node *find_corosync(const struct pcm *p, const struct directive *e)
{
        const struct corosync_node *n = p->corosync;

        while (n && strcasecmp(n->name ? n->name : "", element_get(e, "uname")) != 0 &&
               (n->name || !n->id || strcmp(n->id, element_get(e, "id")) != 0))
                n = n->next;
        return n;
}

static void collect_nodes(struct pcm *p)
{
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                const char *name = element_get(e, "uname");
                if (!element_is(e, "node") || !*name)
                        continue;
                e->used = true;
                if (strcmp(element_get(e, "type"), "remote") == 0) {
                        remark(p->im, REMARK_UNSAFE, e->at, NULL,
                               "node %.60s is not imported: haven does not support Pacemaker Remote; install haven on that machine, "
                               "and add a 'node' section for it",
                               name);
                        continue;
                }
                if (p->node_count < NODES_MAX)
                        p->node_element[p->node_count] = e;
                add_node(p, name, find_corosync(p, e), e->at);
        }
        for (const struct corosync_node *n = p->node_count ? NULL : p->corosync; n; n = n->next)
                if (n->name && n->address[0])
                        add_node(p, n->name, n, n->at);
        if (p->node_count)
                return;
        add_node(p, "NAME", NULL, p->at);
        remark(p->im, REMARK_WRITE, p->at, p->node_item[0],
               "add the nodes to the new configuration: the Pacemaker configuration defines no nodes; to "
               "read the nodes from corosync.conf, run 'haven import pacemaker %.200s corosync.conf'",
               p->at.file);
}

/* Adds a resource to the unit, recursively for groups and clones. The unit can then be found by its own ID
 * and by the ID of any resource in it. */
static void add_member(struct pcm *p, struct pcm_unit *u, struct directive *e,
                       const struct pcm_member *parent, int depth)
{
        struct pcm_member *m = arena_new(&p->im->arena, sizeof(*m));

        *m = (struct pcm_member){.e = e, .parent = parent};
        names_put(&p->units, element_get(e, "id"), u);
        if (element_is(e, "primitive")) {
                *u->member_end = m;
                u->member_end = &m->next;
                return;
        }
        for (struct directive *c = e->first; c; c = c->next) {
                const char *id = element_get(c, "id");
                bool refers = element_is(c, "resource_ref");
                struct directive *member = refers ? names_find(&p->resources, id) : c;
                if (!refers && !element_is(c, "primitive") && !element_is_set(c))
                        continue;
                if (member && !names_find(&p->units, id) && depth < NESTING_MAX)
                        add_member(p, u, member, m, depth + 1);
                else
                        remark(p->im, REMARK_UNSAFE, c->at, NULL,
                               "member %.100s of %.100s is not imported: %s", id, element_get(e, "id"),
                               !member ? "no resource has that name"
                               : depth < NESTING_MAX
                                       ? "the resource is listed more than once"
                                       : "the resource is inside too many levels of groups and clones");
        }
}

static void add_unit(struct pcm *p, struct directive *e, struct pcm_unit ***end)
{
        if (names_find(&p->units, element_get(e, "id")))
                return;
        struct pcm_unit *u = arena_new(&p->im->arena, sizeof(*u));
        u->id = element_get(e, "id");
        u->e = e;
        u->member_end = &u->member;
        **end = u;
        *end = &u->next;
        add_member(p, u, e, NULL, 0);
        pcm_read_options(p, u);
}

static void collect_units(struct pcm *p)
{
        struct pcm_unit **end = &p->unit;

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_is(e, "primitive") || element_is_set(e))
                        names_put(&p->resources, element_get(e, "id"), e);
        /* Create the units for clones and groups before those for primitives. In crm syntax, a primitive is
         * defined at the top level, before the group that contains it, and would otherwise become a unit of
         * its own. */
        static const char *const order[] = {"clone", "master", "bundle", "group", "primitive"};
        for (size_t i = 0; i < COUNT(order); i++)
                for (struct directive *e = p->root; e; e = element_next(p->root, e))
                        if (element_is(e, order[i]))
                                add_unit(p, e, &end);
        int position = 0;
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                struct pcm_unit *u = names_find(&p->units, element_get(e, "id"));
                if (u && u->e == e)
                        u->position = position++;
        }
}

static bool is_group_resource(struct directive *e)
{
        return !element_is_stonith(e) && !element_is_sensor(e) && !element_is_remote(e);
}

bool pcm_is_group(const struct pcm_unit *u)
{
        for (const struct pcm_member *m = u->member; m; m = m->next)
                if (is_group_resource(m->e))
                        return true;
        return false;
}

static void draft_promoted(struct pcm *p, const struct pcm_unit *u)
{
        int count = 0;

        for (struct item *agent = u->item->first; agent; agent = agent->next)
                if (agent->section && ++count)
                        item_set(p->im, agent, "promotable", "yes");
        remark(p->im, REMARK_OTHER, u->e->at, u->item,
               "resource %s is promoted on the active node of its group, and runs unpromoted on the other "
               "nodes. For PostgreSQL and MariaDB, haven's own 'postgresql' and 'mariadb' resources give "
               "stronger guarantees",
               u->id);
        if (count > 1)
                remark(p->im, REMARK_OTHER, u->e->at, u->item,
                       "haven promotes the members of %s in their order, but starts their unpromoted instances independently; "
                       "check that no member needs an earlier one before it is promoted",
                       u->id);
}

static bool has_only_addresses(const struct item *group)
{
        for (const struct item *i = group->first; i; i = i->next)
                if (i->section && strcmp(i->word, "address") != 0)
                        return false;
        return true;
}

/* Sets the group's protection against split brain to match Pacemaker's, which fences a failed node before it
 * recovers any resource. With `arbiter fence`, haven does the same for all groups. With other arbiters, haven
 * waits for fencing only in groups with exclusive = data, so that setting is added. A group of only virtual
 * IPs does not need it if a majority decides. */
static void draft_protection(struct pcm *p, const struct pcm_unit *u, bool data)
{
        bool fence_arbiter = p->arbiter && strcmp(p->arbiter->title, "fence") == 0,
             majority = p->node_count % 2 || (p->arbiter && !fence_arbiter);

        if (u->everywhere || p->node_count < 2)
                return;
        if (p->fences || (p->watchdog && majority)) {
                /* Unfencing requires the setting too, because only groups with exclusive = data wait for
                 * it. */
                if ((!fence_arbiter && !(majority && has_only_addresses(u->item))) ||
                    (p->unfences && !has_only_addresses(u->item)))
                        pcm_group_set(p, u->item, "exclusive", "data", false);
                return;
        }
        if (!data)
                return;
        if (!majority) {
                pcm_group_set(p, u->item, "accept-split", "yes", false);
                remark(p->im, REMARK_OTHER, u->e->at, u->item,
                       "group %s has 'accept-split = yes': without fencing, a network partition can cause both sides to "
                       "write the group's data (split brain); add fence devices or a witness to prevent that",
                       u->item->title);
        }
        remark(p->im, REMARK_OTHER, u->e->at, u->item,
               "group %s stores data, but the configuration has no fence device; if the "
               "active node stops responding, failover %s for an operator to confirm with "
               "'haven confirm-off' that the node is powered off",
               u->item->title, majority ? "waits" : "may have to wait");
}

static void draft_group(struct pcm *p, struct pcm_unit *u)
{
        bool data = u->disk || u->promoted;

        u->item = item_section(p->im, NULL, "group", import_name(p->im, "group", u->id));
        u->item->comment = u->e->comment;
        pcm_draft_nodes(p, u);
        if (u->everywhere)
                item_set(p->im, u->item, "everywhere", "yes");
        if (u->everywhere && u->copies > 0 && u->copies < u->node_count && !u->followers)
                item_set(p->im, u->item, "instances", "%d", u->copies);
        if (element_is(u->e, "clone") && !u->promoted && !u->everywhere)
                remark(p->im, REMARK_OTHER, u->e->at, u->item,
                       "clone %s has clone-max = 1, so it became a group that runs on one node", u->id);
        pcm_draft_options(p, u);
        pcm_draft_failure(p, u);
        pcm_draft_load(p, u);
        if (u->disk)
                pcm_draft_disk(p, u);
        for (const struct pcm_member *m = u->disk && u->promoted ? NULL : u->member; m; m = m->next)
                if (is_group_resource(m->e))
                        pcm_resource(p, u, m->e, &data);
        if (u->promoted && !u->disk)
                draft_promoted(p, u);
        data |= pcm_draft_migration(p, u);
        draft_protection(p, u, data);
}

/* Returns why the unit cannot become a group, or NULL if it can. */
static const char *obstacle(const struct pcm_unit *u)
{
        if (element_is(u->e, "bundle"))
                return "bundles are not supported; run the container as a 'process' or 'service' of a group";
        for (const struct pcm_member *m = u->promoted ? u->member : NULL; m; m = m->next)
                if (strcmp(element_get(m->e, "class"), "ocf") != 0)
                        return "haven supports a promotable clone only if the clone consists of OCF resources";
        if (!u->node_count)
                return "no node of the new configuration satisfies its constraints and its utilization "
                       "requirements; if Pacemaker runs the resource, add a group for it by hand";
        return NULL;
}

/* Several steps of the import compare each unit with all others, so the number of units is limited. */
#define INPUT_UNITS_MAX 2048

static bool refuse_excess_units(struct pcm *p)
{
        const struct pcm_unit *u = p->unit;

        for (int i = 0; u && i < INPUT_UNITS_MAX; i++)
                u = u->next;
        if (u)
                refuse(p->im, u->e->at,
                       "too many resources: the import accepts at most %d top-level resources, and a haven "
                       "cluster has at most %d groups; divide the configuration",
                       INPUT_UNITS_MAX, GROUPS_MAX);
        return u != NULL;
}

static void draft_units(struct pcm *p)
{
        for (struct pcm_unit *u = p->unit; u; u = u->next) {
                const char *why = obstacle(u);
                bool is_group = false;
                if (why)
                        pcm_explain(p, u->e, "%s", why);
                for (const struct pcm_member *m = u->member; m; m = m->next) {
                        if (element_is_stonith(m->e) || element_is_remote(m->e))
                                continue;
                        if (element_is_sensor(m->e))
                                pcm_draft_sensor(p, m->e);
                        else if (why && m->e == u->e)
                                continue;
                        else if (why)
                                pcm_explain(p, m->e, "it is part of %s, which cannot be imported: %s", u->id,
                                            why);
                        else
                                is_group = true;
                }
                if (is_group && !u->user)
                        draft_group(p, u);
        }
        for (struct pcm_unit *u = p->unit; u; u = u->next)
                if (u->user)
                        u->item = u->user->item;
        for (const struct pcm_unit *u = p->unit; u; u = u->next)
                if (u->item && !u->user)
                        pcm_draft_state(p, u);
}

static const struct reason reasons[] = {
        {"tags", NULL},
        {"tag", NULL},
        {"acls", "haven has no Pacemaker-style ACLs; root and the users in the 'operators' setting of the "
                 "cluster section can control the whole cluster"},
        {"alerts", "to run a program on cluster events, add an 'alert exec' section instead"},
        {"alert", "to run a program on cluster events, add an 'alert exec' section instead"},
        {"user", NULL},
        {"commit", NULL},
        {"verify", NULL},
        {"quit", NULL},
        {"exit", NULL},
        {"end", NULL},
        {"role", NULL},
        {NULL, NULL},
};

/* Classifies the arguments after the first: a corosync.conf, DRBD resource files, sbd's configuration file,
 * and ha.cf. Returns the path of the given corosync.conf, or else that of this machine's, or NULL. */
static const char *take_words(struct pcm *p, int count, char *const *word)
{
        const char *corosync = NULL;
        char **drbd = arena_new(&p->im->arena, (size_t)count * sizeof(*drbd));

        for (int i = 1; i < count; i++) {
                size_t n = strlen(word[i]);
                if (n > 4 && strcmp(word[i] + n - 4, ".res") == 0)
                        drbd[p->drbd_files++] = word[i];
                else if (strcmp(basename(word[i]), "sbd") == 0)
                        p->sbd_file = word[i];
                else if (strcmp(basename(word[i]), "ha.cf") == 0)
                        p->heartbeat_file = word[i];
                else if (corosync)
                        refuse(p->im, (struct place){word[i], 0},
                               "too many files: specify one cib.xml and one corosync.conf, because these "
                               "files are the same on all nodes");
                else
                        corosync = word[i];
        }
        p->drbd_file = drbd;
        return corosync ? corosync : access(COROSYNC_CONF, R_OK) == 0 ? COROSYNC_CONF : NULL;
}

/* Marks two kinds of element as used, so that the final report does not list them as unknown keywords: the
 * pure containers, and the elements that the audit or pcm_report_options() has already reported on. */
static void use_known_elements(struct pcm *p)
{
        static const char *const containers[] = {"cib",   "configuration", "crm_config",
                                                 "nodes", "resources",     "constraints"};
        static const char *const covered[] = {"status",
                                              "primitive",
                                              "group",
                                              "clone",
                                              "master",
                                              "bundle",
                                              "rsc_location",
                                              "rsc_order",
                                              "rsc_colocation",
                                              "rsc_ticket",
                                              "fencing-topology",
                                              "cluster_property_set",
                                              "rsc_defaults",
                                              "op_defaults",
                                              "template",
                                              "utilization",
                                              "instance_attributes",
                                              "unreadable"};

        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                for (size_t i = 0; i < COUNT(containers); i++)
                        e->used |= element_is(e, containers[i]);
                for (size_t i = 0; i < COUNT(covered); i++)
                        if (element_is(e, covered[i]))
                                directive_use_all(e);
        }
}

void import_pacemaker(struct import *im, int count, char *const *word)
{
        const char *path = word[0];
        struct pcm p = {.im = im,
                        .at = {path, 0},
                        .resources.arena = &im->arena,
                        .sensors.arena = &im->arena,
                        .attributes.arena = &im->arena,
                        .units.arena = &im->arena,
                        .explanations.arena = &im->arena,
                        .options = &(struct names){.arena = &im->arena},
                        .said.arena = &im->arena};
        char *text = import_read(im, path);

        const char *corosync = take_words(&p, count, word);
        if (corosync)
                p.corosync = pcm_read_corosync(im, corosync, &p.quorum_device);
        if (im->failed)
                return;
        p.root = directive_new(im, NULL, p.at, 0, NULL);
        if (text[strspn(text, " \t\n")] == '<')
                pcm_read_xml(im, path, text, p.root);
        else
                pcm_read_crm(im, path, text, p.root);
        if (im->failed)
                return;
        item_section(im, NULL, "cluster", "ha");
        pcm_expand_definitions(&p);
        collect_nodes(&p);
        collect_units(&p);
        if (refuse_excess_units(&p))
                return;
        pcm_read_states(&p);
        pcm_expand_locations(&p);
        p.opt_in = pcm_is_false(pcm_property(&p, "symmetric-cluster"));
        pcm_link_units(&p);
        pcm_collect_sensors(&p);
        pcm_capacities(&p);
        pcm_locations(&p);
        pcm_block_dependents(&p);
        pcm_schedule(&p);
        pcm_assign_disks(&p);
        pcm_fences(&p);
        draft_units(&p);
        pcm_constraints(&p);
        pcm_draft_priorities(&p);
        pcm_report_ties(&p);
        if (!p.unit)
                remark(im, REMARK_WRITE, p.at, item_section(im, NULL, "group", "NAME"),
                       "add a group to the new configuration: the Pacemaker configuration defines no "
                       "resources");
        /* Audit first. pcm_draft_conditions() below adds banned nodes back to the `nodes` lists and excludes
         * them with `require` instead, and the audit would mistake that for a lost ban. */
        pcm_audit(&p);
        for (const struct pcm_unit *u = p.unit; u; u = u->next)
                if (u->item && !u->user)
                        pcm_draft_conditions(&p, u);
        pcm_report_options(&p);
        use_known_elements(&p);
        directive_report(im, p.root, reasons);
        remark(im, REMARK_OTHER, (struct place){path, 0}, NULL,
               "the timeouts of corosync.conf are not imported; haven declares a node offline after half a "
               "second without heartbeats (to change this failure timeout, set 'dead' in the cluster section)");
}
