/* The main file of the Pacemaker importer. It collects the nodes and the top-level resources (primitives,
 * groups and clones), generates a haven group for each such resource, and calls the other files of this
 * directory in the required order. */
#include "tools/import/import.h"

#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#define COROSYNC_CONF "/etc/corosync/corosync.conf"

#define NESTING_MAX 8

int pcm_find_node(const struct pcm_importer *p, const char *uname)
{
        for (int n = 0; n < p->node_count; n++)
                if (strcasecmp(p->uname[n], uname) == 0)
                        return n;
        return -1;
}

void pcm_set_skip_reason(struct pcm_importer *p, const struct directive *e, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&p->im->arena, format, args);
        va_end(args);
        arena_map_put(&p->skip_reasons, arena_format(&p->im->arena, "%p", (const void *)e), text);
}

const char *pcm_get_skip_reason(const struct pcm_importer *p, const struct directive *e)
{
        return arena_map_get(&p->skip_reasons, arena_format(&p->im->arena, "%p", (const void *)e));
}

void pcm_add_group_setting(struct pcm_importer *p, struct import_item *group, const char *word,
                           const char *value, bool list)
{
        struct import_item added = {.is_section = true}, *in = import_find_item(group, word) ? group : &added,
                           *last = nullptr;

        if (list)
                import_append_value(p->im, in, word, value);
        else
                import_set_value(p->im, in, word, "%s", value);
        for (struct import_item *i = group->first; i && !i->is_section; i = i->next)
                last = i;
        import_insert_items(group, last, &added);
}

static void add_node(struct pcm_importer *p, const char *name, const struct corosync_node *known,
                     struct input_location at)
{
        struct import *im = p->im;
        int first = 0;

        if (p->node_count == NODES_MAX) {
                import_add_remark(im, REMARK_UNSAFE, at, nullptr,
                                  "node %.60s is not imported: haven supports at most %d nodes", name,
                                  NODES_MAX);
                return;
        }
        while (known && first < LINKS_MAX - 1 && !known->address[first])
                first++;
        struct import_item *node = import_add_node(im, import_unique_node_name(im, name, at),
                                                   known ? known->address[first] : nullptr, at);
        for (int i = first + 1; known && i < LINKS_MAX; i++)
                if (known->address[i])
                        import_append_value(im, node, "address", known->address[i]);
        p->uname[p->node_count] = name;
        p->node[p->node_count] = node->title;
        p->node_item[p->node_count++] = node;
}

static const struct corosync_node *find_corosync_node(const struct pcm_importer *p, const struct directive *e)
{
        const struct corosync_node *n = p->corosync;

        while (n && strcasecmp(n->name ? n->name : "", element_attribute(e, "uname")) != 0 &&
               (n->name || !n->id || strcmp(n->id, element_attribute(e, "id")) != 0))
                n = n->next;
        return n;
}

static void collect_nodes(struct pcm_importer *p)
{
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                const char *name = element_attribute(e, "uname");
                if (!element_has_name(e, "node") || !*name)
                        continue;
                e->used = true;
                if (element_has_value(e, "type", "remote")) {
                        import_add_remark(
                                p->im, REMARK_UNSAFE, e->location, nullptr,
                                "node %.60s is not imported: haven does not support Pacemaker Remote; install haven on that machine, "
                                "and add a 'node' section for it",
                                name);
                        continue;
                }
                if (p->node_count < NODES_MAX)
                        p->node_element[p->node_count] = e;
                add_node(p, name, find_corosync_node(p, e), e->location);
        }
        for (const struct corosync_node *n = p->node_count ? nullptr : p->corosync; n; n = n->next)
                if (n->name && n->address[0])
                        add_node(p, n->name, n, n->location);
        if (p->node_count)
                return;
        add_node(p, "NAME", nullptr, p->location);
        import_add_remark(
                p->im, REMARK_NEEDS_EDIT, p->location, p->node_item[0],
                "add the nodes to the new configuration: the Pacemaker configuration defines no nodes; to "
                "read the nodes from corosync.conf, run 'haven import pacemaker %.200s corosync.conf'",
                p->location.file);
}

/* Adds the element `e` to the top-level resource `top`, descending into groups and clones. Afterwards,
 * `p->top_resource_by_id` maps the ID of `e` and of everything in it to `top`. */
static void add_top_resource_member(struct pcm_importer *p, struct pcm_top_resource *top, struct directive *e,
                                    const struct pcm_member *parent, int depth)
{
        struct pcm_member *m = arena_alloc(&p->im->arena, sizeof(*m));

        *m = (struct pcm_member){.element = e, .parent = parent};
        arena_map_put(&p->top_resource_by_id, element_attribute(e, "id"), top);
        if (element_has_name(e, "primitive")) {
                *top->member_tail = m;
                top->member_tail = &m->next;
                return;
        }
        for (struct directive *c = e->first; c; c = c->next) {
                const char *id = element_attribute(c, "id");
                bool refers = element_has_name(c, "resource_ref");
                struct directive *member = refers ? arena_map_get(&p->resources, id) : c;
                if (!refers && !element_has_name(c, "primitive") && !element_is_container(c))
                        continue;
                if (member && !arena_map_get(&p->top_resource_by_id, id) && depth < NESTING_MAX)
                        add_top_resource_member(p, top, member, m, depth + 1);
                else
                        import_add_remark(
                                p->im, REMARK_UNSAFE, c->location, nullptr,
                                "member %.100s of %.100s is not imported: %s", id, element_attribute(e, "id"),
                                !member ? "no resource has that name"
                                : depth < NESTING_MAX
                                        ? "the resource is listed more than once"
                                        : "the resource is inside too many levels of groups and clones");
        }
}

static void add_top_resource(struct pcm_importer *p, struct directive *e, struct pcm_top_resource ***end)
{
        if (arena_map_get(&p->top_resource_by_id, element_attribute(e, "id")))
                return;
        struct pcm_top_resource *top = arena_alloc(&p->im->arena, sizeof(*top));
        top->id = element_attribute(e, "id");
        top->element = e;
        top->member_tail = &top->member;
        **end = top;
        *end = &top->next;
        add_top_resource_member(p, top, e, nullptr, 0);
        pcm_read_resource_options(p, top);
}

static void collect_top_resources(struct pcm_importer *p)
{
        struct pcm_top_resource **end = &p->unit;

        for (struct directive *e = p->root; e; e = element_next(p->root, e))
                if (element_has_name(e, "primitive") || element_is_container(e))
                        arena_map_put(&p->resources, element_attribute(e, "id"), e);
        /* Collect clones and groups before primitives. In crm syntax, a primitive is defined outside and
         * before the group that contains it, so it would otherwise be mistaken for a top-level resource. */
        static const char *const order[] = {"clone", "master", "bundle", "group", "primitive"};
        for (size_t i = 0; i < ARRAY_SIZE(order); i++)
                for (struct directive *e = p->root; e; e = element_next(p->root, e))
                        if (element_has_name(e, order[i]))
                                add_top_resource(p, e, &end);
        int position = 0;
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                struct pcm_top_resource *top =
                        arena_map_get(&p->top_resource_by_id, element_attribute(e, "id"));
                if (top && top->element == e)
                        top->position = position++;
        }
}

static bool belongs_in_haven_group(struct directive *e)
{
        return !element_is_stonith(e) && !element_is_sensor(e) && !element_is_remote(e);
}

bool pcm_needs_haven_group(const struct pcm_top_resource *top)
{
        for (const struct pcm_member *m = top->member; m; m = m->next)
                if (belongs_in_haven_group(m->element))
                        return true;
        return false;
}

static void mark_resources_promotable(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        int count = 0;

        for (struct import_item *agent = top->item->first; agent; agent = agent->next)
                if (agent->is_section && ++count)
                        import_set_value(p->im, agent, "promotable", "yes");
        import_add_remark(
                p->im, REMARK_CHANGED, top->element->location, top->item,
                "resource %s is promoted on the active node of its group, and runs unpromoted on the other "
                "nodes. For PostgreSQL and MariaDB, haven's own 'postgresql' and 'mariadb' resources give "
                "stronger guarantees",
                top->id);
        if (count > 1)
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, top->item,
                        "haven promotes the members of %s in their order, but starts their unpromoted instances independently; "
                        "check that no member needs an earlier one before it is promoted",
                        top->id);
}

static bool has_only_addresses(const struct import_item *group)
{
        for (const struct import_item *i = group->first; i; i = i->next)
                if (i->is_section && strcmp(i->keyword, "address") != 0)
                        return false;
        return true;
}

/* Sets the group's protection against split brain to match Pacemaker's, which fences a failed node before it
 * recovers any resource. With `arbiter fence`, haven does the same for all groups. With other arbiters
 * (quorum tiebreakers), haven waits for fencing only in groups with exclusive = data, so that setting is
 * added. A group of only virtual IPs does not need the setting if quorum requires a majority. */
static void set_split_brain_protection(struct pcm_importer *p, const struct pcm_top_resource *top, bool data)
{
        bool fence_arbiter = p->arbiter && strcmp(p->arbiter->title, "fence") == 0,
             majority = p->node_count % 2 || (p->arbiter && !fence_arbiter);

        if (top->everywhere || p->node_count < 2)
                return;
        if (p->has_fencing || (p->has_watchdog && majority)) {
                /* A group with DRBD cannot have exclusive = data. */
                if (top->disk && !fence_arbiter)
                        import_add_remark(
                                p->im, REMARK_CHANGED, top->element->location, top->item,
                                "group %s does not wait for fencing, because haven keeps the former primary of its DRBD resource "
                                "from completing writes; if the group also uses shared storage, move that to a group with 'exclusive = data'",
                                top->item->title);
                if (top->disk)
                        return;
                /* Also set exclusive = data if a fence device uses unfencing, because only groups with that
                 * setting wait for their node to be unfenced. */
                if ((!fence_arbiter && !(majority && has_only_addresses(top->item))) ||
                    (p->has_unfencing && !has_only_addresses(top->item)))
                        pcm_add_group_setting(p, top->item, "exclusive", "data", false);
                return;
        }
        if (!data)
                return;
        if (!majority) {
                pcm_add_group_setting(p, top->item, "accept-split", "yes", false);
                import_add_remark(
                        p->im, REMARK_CHANGED, top->element->location, top->item,
                        "group %s has 'accept-split = yes': without fencing, a network partition can cause both sides to "
                        "write the group's data (split brain); add fence devices or a witness to prevent that",
                        top->item->title);
        }
        import_add_remark(p->im, REMARK_CHANGED, top->element->location, top->item,
                          "group %s stores data, but the configuration has no fence device; if the "
                          "active node stops responding, failover %s for an operator to confirm with "
                          "'haven confirm-off' that the node is powered off",
                          top->item->title, majority ? "waits" : "may have to wait");
}

static void convert_top_resource_to_group(struct pcm_importer *p, struct pcm_top_resource *top)
{
        bool data = top->disk || top->promotable;

        top->item = import_add_section(p->im, nullptr, "group", import_unique_name(p->im, "group", top->id));
        top->item->comment = top->element->comment;
        pcm_add_group_nodes(p, top);
        if (top->everywhere)
                import_set_value(p->im, top->item, "everywhere", "yes");
        if (top->everywhere && top->clone_max > 0 && top->clone_max < top->node_count &&
            !top->colocated_dependents)
                import_set_value(p->im, top->item, "instances", "%d", top->clone_max);
        if (element_has_name(top->element, "clone") && !top->promotable && !top->everywhere)
                import_add_remark(p->im, REMARK_CHANGED, top->element->location, top->item,
                                  "clone %s has clone-max = 1, so it became a group that runs on one node",
                                  top->id);
        pcm_convert_resource_options(p, top);
        pcm_convert_on_fail(p, top);
        pcm_convert_load(p, top);
        if (top->disk)
                pcm_convert_drbd_disk(p, top);
        for (const struct pcm_member *m = top->disk && top->promotable ? nullptr : top->member; m;
             m = m->next)
                if (belongs_in_haven_group(m->element))
                        pcm_convert_resource(p, top, m->element, &data);
        if (top->promotable && !top->disk)
                mark_resources_promotable(p, top);
        pcm_convert_optional_members(p, top);
        data |= pcm_convert_migration(p, top);
        set_split_brain_protection(p, top, data);
}

/* Returns why the top-level Pacemaker resource `top` cannot become a haven group, or NULL if it can. */
static const char *unsupported_resource_reason(const struct pcm_top_resource *top)
{
        if (element_has_name(top->element, "bundle"))
                return "bundles are not supported; run the container as a 'process' or 'service' of a group";
        for (const struct pcm_member *m = top->promotable ? top->member : nullptr; m; m = m->next)
                if (!element_has_value(m->element, "class", "ocf"))
                        return "haven supports a promotable clone only if the clone consists of OCF resources";
        if (!top->node_count)
                return "no node of the new configuration satisfies its constraints and its utilization "
                       "requirements; if Pacemaker runs the resource, add a group for it by hand";
        return nullptr;
}

/* Maximum number of top-level Pacemaker resources. The limit bounds the running time, because several steps
 * compare each resource with all others. */
#define TOP_RESOURCES_MAX 2048

static bool reject_if_too_many_resources(struct pcm_importer *p)
{
        const struct pcm_top_resource *top = p->unit;

        for (int i = 0; top && i < TOP_RESOURCES_MAX; i++)
                top = top->next;
        if (top)
                import_reject_input(
                        p->im, top->element->location,
                        "too many resources: the import accepts at most %d top-level resources, and a haven "
                        "cluster has at most %d groups; divide the configuration",
                        TOP_RESOURCES_MAX, GROUPS_MAX);
        return top != nullptr;
}

/* A group keeps its addresses until its promotable resources have been demoted. A dependent group would stop first. */
static void merge_addresses_into_clone(struct pcm_importer *p, struct pcm_top_resource *top)
{
        bool data = false;

        for (const struct pcm_member *m = top->member; m; m = m->next)
                pcm_convert_resource(p, top, m->element, &data);
        import_add_remark(
                p->im, REMARK_CHANGED, top->element->location, top->item,
                "resource %.100s became part of group %s, because its addresses must stay until the demotion has ended",
                top->id, top->item->title);
}

static void convert_top_resources(struct pcm_importer *p)
{
        for (struct pcm_top_resource *top = p->unit; top; top = top->next) {
                const char *why = unsupported_resource_reason(top);
                bool is_group = false;
                if (why)
                        pcm_set_skip_reason(p, top->element, "%s", why);
                for (const struct pcm_member *m = top->member; m; m = m->next) {
                        if (element_is_stonith(m->element) || element_is_remote(m->element))
                                continue;
                        if (element_is_sensor(m->element))
                                pcm_convert_sensor(p, m->element);
                        else if (why && m->element == top->element)
                                continue;
                        else if (why)
                                pcm_set_skip_reason(p, m->element,
                                                    "it is part of %s, which cannot be imported: %s", top->id,
                                                    why);
                        else
                                is_group = true;
                }
                if (is_group && pcm_can_merge_addresses(top) &&
                    !unsupported_resource_reason(top->stops_after_demotion) &&
                    pcm_needs_haven_group(top->stops_after_demotion))
                        top->merged_into = top->stops_after_demotion;
                if (is_group && !top->merged_into)
                        convert_top_resource_to_group(p, top);
        }
        for (struct pcm_top_resource *top = p->unit; top; top = top->next) {
                if (top->merged_into)
                        top->item = top->merged_into->item;
                if (top->merged_into && !top->promotable)
                        merge_addresses_into_clone(p, top);
        }
        for (const struct pcm_top_resource *top = p->unit; top; top = top->next)
                if (top->item && !top->merged_into)
                        pcm_convert_initial_state(p, top);
}

static const struct skip_reason skip_reasons[] = {
        {"tags", nullptr},
        {"tag", nullptr},
        {"acls", "haven has no Pacemaker-style ACLs; root and the users in the 'operators' setting of the "
                 "cluster section can control the whole cluster"},
        {"alerts", "to run a program on cluster events, add an 'alert exec' section instead"},
        {"alert", "to run a program on cluster events, add an 'alert exec' section instead"},
        {"user", nullptr},
        {"commit", nullptr},
        {"verify", nullptr},
        {"quit", nullptr},
        {"exit", nullptr},
        {"end", nullptr},
        {"role", nullptr},
        {nullptr, nullptr},
};

/* Sorts the additional file arguments by their names into corosync.conf, DRBD resource files, sbd's
 * configuration file and ha.cf. Returns the path of the given corosync.conf. If none is given, returns the
 * path of this machine's corosync.conf, or NULL if that is not readable. */
static const char *classify_input_files(struct pcm_importer *p, int count, char *const *word)
{
        const char *corosync = nullptr;
        char **drbd = arena_alloc(&p->im->arena, (size_t)count * sizeof(*drbd));

        for (int i = 1; i < count; i++) {
                size_t n = strlen(word[i]);
                if ((n > 4 && strcmp(word[i] + n - 4, ".res") == 0) ||
                    strcmp(basename(word[i]), "global_common.conf") == 0)
                        drbd[p->drbd_file_count++] = word[i];
                else if (strcmp(basename(word[i]), "sbd") == 0)
                        p->sbd_file = word[i];
                else if (strcmp(basename(word[i]), "ha.cf") == 0)
                        p->heartbeat_file = word[i];
                else if (corosync)
                        import_reject_input(
                                p->im, (struct input_location){word[i], 0},
                                "too many files: specify one cib.xml and one corosync.conf, because these "
                                "files are the same on all nodes");
                else
                        corosync = word[i];
        }
        p->drbd_file = drbd;
        return corosync ? corosync : access(COROSYNC_CONF, R_OK) == 0 ? COROSYNC_CONF : nullptr;
}

/* Marks two kinds of element as used, so that the final report does not list them as unknown keywords:
 * structural elements such as <cib> and <resources>, and the elements that pcm_audit_import() or
 * pcm_report_unimported_options() has already reported on. */
static void mark_known_elements_used(struct pcm_importer *p)
{
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                const char *name = directive_word(e, 0);

                e->used |= TEXT_IS_ONE_OF(name, "cib", "configuration", "crm_config", "nodes", "resources",
                                          "constraints");
                if (element_is_container(e) ||
                    TEXT_IS_ONE_OF(name, "status", "primitive", "rsc_location", "rsc_order", "rsc_colocation",
                                   "rsc_ticket", "fencing-topology", "cluster_property_set", "rsc_defaults",
                                   "op_defaults", "template", "utilization", "instance_attributes",
                                   "unreadable"))
                        directive_mark_all_used(e);
        }
}

void import_pacemaker(struct import *im, int count, char *const *word)
{
        const char *path = word[0];
        struct pcm_importer p = {.im = im,
                                 .location = {path, 0},
                                 .resources.arena = &im->arena,
                                 .sensors.arena = &im->arena,
                                 .attributes.arena = &im->arena,
                                 .top_resource_by_id.arena = &im->arena,
                                 .skip_reasons.arena = &im->arena,
                                 .options = &(struct arena_map){.arena = &im->arena},
                                 .added_relations.arena = &im->arena};
        char *text = import_read_file(im, path);

        const char *corosync = classify_input_files(&p, count, word);
        if (corosync)
                p.corosync = pcm_read_corosync(im, corosync, &p.quorum_device);
        if (im->failed)
                return;
        p.root = directive_new(im, nullptr, p.location, 0, nullptr);
        if (text[strspn(text, " \t\n")] == '<')
                pcm_parse_xml(im, path, text, p.root);
        else
                pcm_parse_crm(im, path, text, p.root);
        if (im->failed)
                return;
        import_add_section(im, nullptr, "cluster", "ha");
        pcm_expand_definitions(&p);
        collect_nodes(&p);
        collect_top_resources(&p);
        if (reject_if_too_many_resources(&p))
                return;
        pcm_read_initial_states(&p);
        pcm_expand_locations(&p);
        p.opt_in = pcm_is_false(pcm_cluster_property(&p, "symmetric-cluster"));
        pcm_build_constraint_graph(&p);
        pcm_collect_sensors(&p);
        pcm_convert_capacities(&p);
        pcm_compute_location_scores(&p);
        pcm_mark_blocked_dependents(&p);
        pcm_compute_node_lists(&p);
        pcm_assign_drbd_disks(&p);
        pcm_convert_fencing(&p);
        convert_top_resources(&p);
        pcm_convert_constraints(&p);
        pcm_convert_priorities(&p);
        pcm_report_score_ties(&p);
        if (!p.unit)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, p.location, import_add_section(im, nullptr, "group", "NAME"),
                        "add a group to the new configuration: the Pacemaker configuration defines no "
                        "resources");
        /* Compare the output with the input before calling pcm_add_require_and_prefer(). That function puts
         * banned nodes back into the `nodes` lists and excludes them with `require` instead, which
         * pcm_audit_import() would misreport as a lost ban. */
        pcm_audit_import(&p);
        for (const struct pcm_top_resource *top = p.unit; top; top = top->next)
                if (top->item && !top->merged_into)
                        pcm_add_require_and_prefer(&p, top);
        pcm_report_unimported_options(&p);
        pcm_split_dependent_members(&p);
        for (const struct pcm_top_resource *top = p.unit; top; top = top->next)
                if (top->item && !top->merged_into)
                        pcm_report_failed_members(&p, top);
        mark_known_elements_used(&p);
        directive_report_unused(im, p.root, skip_reasons);
}
