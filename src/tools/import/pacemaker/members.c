/* Imports what distinguishes the members of a Pacemaker group from each other: which are optional, and that a
 * later member never keeps an earlier one from running. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"
#include "config/resource/ocf.h"

#include <math.h>
#include <string.h>

bool pcm_can_be_independent(const struct pcm_importer *p, const struct pcm_top_resource *top,
                            const struct pcm_member *m)
{
        const char *suffix = strrchr(element_attribute(m->element, "type"), '.');

        return !top->promotable && !(suffix && strcmp(suffix, ".mount") == 0) &&
               !pcm_is_true(pcm_meta_attribute(p, m, "allow-migrate")) &&
               !config_ocf_protects_data(element_ocf_agent(p->im, m->element));
}

struct import_item *pcm_member_section(const struct pcm_top_resource *top, const struct pcm_member *m)
{
        struct import_item *section = top->item->first;

        while (section && section->origin != m->element)
                section = section->next;
        return section;
}

/* --- Optional members --- */

static bool is_critical(const struct pcm_importer *p, const struct pcm_member *m)
{
        return !pcm_is_false(pcm_meta_attribute(p, m, "critical"));
}

/* Returns whether `top` must run with another resource, and its failure moves no such resource. */
static bool follows_without_influence(const struct pcm_importer *p, const struct pcm_top_resource *top)
{
        bool follows = false;

        for (const struct pcm_colocation *c = top->primaries; c; c = c->next_primary) {
                if (c->score != INFINITY || c->primary->everywhere)
                        continue;
                if (*c->influence ? pcm_is_true(c->influence) : is_critical(p, top->member))
                        return false;
                follows = true;
        }
        return follows;
}

/* Returns whether Pacemaker leaves the failed member stopped instead of moving the resources that it follows. */
static bool is_dispensable(const struct pcm_importer *p, const struct pcm_top_resource *top,
                           const struct pcm_member *m)
{
        if (follows_without_influence(p, top))
                return true;
        for (const struct pcm_member *later = m; later; later = later->next)
                if (is_critical(p, later))
                        return false;
        return m != top->member;
}

/* Returns whether `m` and the members after it can run without a fixed order. */
static bool can_rest_be_independent(const struct pcm_importer *p, const struct pcm_top_resource *top,
                                    const struct pcm_member *m)
{
        while (m && pcm_can_be_independent(p, top, m))
                m = m->next;
        return !m && !top->successors && !top->colocated_dependents;
}

void pcm_convert_optional_members(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        for (const struct pcm_member *m = top->member; m; m = m->next) {
                struct import_item *section = pcm_member_section(top, m);
                const char *id = element_attribute(m->element, "id");
                bool ignored = pcm_ignores_member_failure(p, top, m);
                if (!section || (!ignored && !is_dispensable(p, top, m)))
                        continue;
                if (!ignored && !can_rest_be_independent(p, top, m)) {
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, m->element->location, nullptr,
                                "critical = false or influence = false of resource %.100s: the resource cannot be optional, because data or other "
                                "resources depend on it, so its failure can move the resources that it runs with",
                                id);
                        continue;
                }
                import_set_value(p->im, section, "optional", "yes");
                import_add_remark(
                        p->im, REMARK_CHANGED, m->element->location, section,
                        "%s of resource %.100s: the resource became optional, so haven restarts it alone after a failure; the "
                        "resources after it wait at most one second for its start",
                        ignored ? "on-fail = ignore of the monitor operation"
                                : "critical = false or influence = false",
                        id);
        }
}

/* --- Dependent members --- */

static bool is_program(const struct import_item *section)
{
        return section->is_section && text_list_contains("service,script,ocf", section->keyword);
}

static bool is_independent(const struct import_item *section)
{
        return import_has_value(section, "optional", "yes") || import_has_value(section, "stopped", "yes");
}

/* Returns the last section that must stay in the group of `top`, so that the group has all addresses, all data
 * and a service. Returns NULL if the group has no service. */
static struct import_item *find_end_of_core(const struct pcm_importer *p, const struct pcm_top_resource *top)
{
        struct import_item *end = nullptr;
        bool has_service = false;

        for (const struct pcm_member *m = top->member; m; m = m->next) {
                struct import_item *section = pcm_member_section(top, m);
                if (!section)
                        continue;
                if (!has_service || !is_program(section) || !pcm_can_be_independent(p, top, m))
                        end = section;
                has_service |= is_program(section) && !is_independent(section) &&
                               !config_ocf_manages_disk(element_ocf_agent(p->im, m->element)) &&
                               !strstr(section->title, ".mount");
        }
        return has_service ? end : nullptr;
}

static void copy_group_settings(struct pcm_importer *p, const struct import_item *from,
                                struct import_item *to)
{
        for (const struct import_item *i = from->first; i && !i->is_section; i = i->next) {
                if (text_list_contains("load,with,after,restart-with,stop-with,apart,initial-state",
                                       i->keyword) ||
                    (strcmp(i->keyword, "accept-split") == 0 && !import_find_item(from, "exclusive")))
                        continue;
                for (const struct item_value *v = i->value; v; v = v->next)
                        pcm_add_group_setting(p, to, i->keyword, v->text, i->is_list);
        }
}

/* Moves the sections after `end` from `group` to a new group that depends on it, and returns the new group. */
static struct import_item *split_group(struct pcm_importer *p, struct import_item *group,
                                       struct import_item *end)
{
        const struct directive *first = end->next->origin;
        struct import_item rest = {.first = end->next, .last = group->last}, holder = {0};
        struct import_item *dependent = import_add_section(
                p->im, &holder, "group", import_unique_name(p->im, "group", element_attribute(first, "id")));

        end->next = nullptr;
        group->last = end;
        /* A resource that waits for a Pacemaker group waits for its last member. */
        for (struct import_item *other = p->im->root.first; other; other = other->next)
                for (const char *const *word = (const char *const[]){"after", "restart-with", nullptr}; *word;
                     word++)
                        if (import_has_value(other, *word, group->title))
                                import_append_value(p->im, other, *word, dependent->title);
        copy_group_settings(p, group, dependent);
        if (p->load_attribute) /* The first group has the load of all members. */
                pcm_add_group_setting(p, dependent, "load", "0", false);
        pcm_add_group_setting(p, dependent, "with", group->title, true);
        pcm_add_group_setting(p, dependent, "restart-with", group->title, true);
        import_move_items(dependent, &rest);
        import_insert_items(&p->im->root, group, &holder);
        import_add_remark(
                p->im, REMARK_CHANGED, first->location, dependent,
                "resource %.100s became group %s, which runs with group %s; as in Pacemaker, the earlier "
                "members thus keep running if it can start on no node",
                element_attribute(first, "id"), dependent->title, group->title);
        return dependent;
}

void pcm_split_dependent_members(struct pcm_importer *p)
{
        int groups = 0;

        for (const struct import_item *i = p->im->root.first; i; i = i->next)
                groups += strcmp(i->keyword, "group") == 0;
        for (const struct pcm_top_resource *top = p->unit; top; top = top->next) {
                struct import_item *group = top->item;
                if (!group || top->merged_into || top->everywhere || top->promotable || top->unmanaged ||
                    import_find_item(group, "on-failure"))
                        continue;
                struct import_item *end = find_end_of_core(p, top);
                if (!end)
                        continue;
                while (end->next && groups < GROUPS_MAX) {
                        struct import_item *next = end->next;
                        if (next->origin && !is_independent(next)) {
                                group = split_group(p, group, end);
                                groups++;
                        }
                        end = next;
                }
        }
}

/* --- Members that can start on no node --- */

/* Returns whether haven keeps the section running while a later one fails on every node (rule 52). */
static bool is_storage(const struct pcm_importer *p, const struct import_item *section)
{
        const char *agent = section->origin ? element_ocf_agent(p->im, section->origin) : "";

        return strstr(section->title, ".mount") || import_has_value(section, "promotable", "yes") ||
               config_ocf_manages_disk(agent) || config_ocf_is_data_server(agent);
}

static void report_failed_member(struct pcm_importer *p, const struct import_item *group,
                                 const struct import_item *section, const char *difference)
{
        const struct directive *e = section ? section->origin : nullptr;

        if (e)
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "if resource %.100s can start on no node, Pacemaker keeps the earlier members of "
                        "group %s running; %s",
                        element_attribute(e, "id"), group->title, difference);
}

void pcm_report_failed_members(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        const struct import_item *group = top->item, *stops_all = nullptr, *is_held = nullptr;
        bool may_hold = !top->everywhere && (!import_find_item(group, "on-failure") ||
                                             import_has_value(group, "on-failure", "ignore"));
        bool has_storage = import_find_item(group, "drbd"), has_earlier = has_storage;

        for (const struct import_item *i = group->first; i; i = i->next) {
                if (!i->is_section || !i->origin || is_independent(i) || strcmp(i->keyword, "drbd") == 0)
                        continue;
                if (has_earlier)
                        *(has_storage && may_hold ? &is_held : &stops_all) = i;
                has_earlier = true;
                has_storage |= is_storage(p, i);
        }
        report_failed_member(p, group, stops_all, "haven stops them after each attempt");
        report_failed_member(p, group, is_held,
                             "so does haven, but it moves them every ten minutes to try another node");
}
