/* Imports Pacemaker's utilization attributes as 'load' and 'capacity'. Resource priorities and
 * anti-colocations decide which group is displaced, and are imported as 'priority'. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define LOAD_MAX     65535
#define CAPACITY_MAX 1000000
#define PRIORITY_MAX 1000

static long long amount(struct directive *e, const char *name)
{
        const char *value = element_value(e, "utilization", name);

        return value && atoi(value) > 0 ? atoi(value) : 0;
}

static long long load_of(const struct pcm_unit *u, const char *name)
{
        long long load = 0;

        for (const struct pcm_member *m = u->member; m; m = m->next) {
                const struct pcm_member *source = m;
                while (source->parent && !element_value(source->e, "utilization", name))
                        source = source->parent;
                load += amount(source->e, name);
        }
        return load;
}

/* Returns how scarce the utilization attribute `name` is: the total load of all units divided by the capacity
 * of the smallest node. If the result is at most 1, everything fits on any node, so the attribute never
 * limits placement. */
static double pressure(const struct pcm *p, const char *name)
{
        double load = 0, least = INFINITY;

        for (const struct pcm_unit *u = p->unit; u; u = u->next)
                load += (double)load_of(u, name);
        for (int n = 0; n < p->node_count; n++)
                least = fmin(least, (double)amount(p->node_element[n], name));
        return load / fmax(least, 0.5);
}

static bool is_in_range(const struct pcm *p, const char *name)
{
        for (const struct pcm_unit *u = p->unit; u; u = u->next)
                if (load_of(u, name) > LOAD_MAX)
                        return false;
        for (int n = 0; n < p->node_count; n++)
                if (amount(p->node_element[n], name) > CAPACITY_MAX)
                        return false;
        return true;
}

/* Chooses the utilization attribute to import. haven supports only one measure of load, so the scarcest one
 * is used. */
static const char *choose_measure(const struct pcm *p)
{
        struct names seen = {.arena = &p->im->arena};
        const char *measure = NULL;
        double most = 0;

        for (struct directive *e = p->root; e && seen.count < GROUPS_MAX; e = element_next(p->root, e)) {
                const char *name = element_get(e, "name");
                if (!element_is(e, "nvpair") || !element_is(e->in, "utilization") || names_find(&seen, name))
                        continue;
                names_put(&seen, name, e);
                if (pressure(p, name) > most && is_in_range(p, name)) {
                        most = pressure(p, name);
                        measure = name;
                }
        }
        return measure;
}

void pcm_capacities(struct pcm *p)
{
        const char *strategy = pcm_property(p, "placement-strategy");

        p->strategy = !strategy || strcmp(strategy, "default") == 0 ? PCM_DEFAULT
                      : strcmp(strategy, "balanced") == 0           ? PCM_BALANCED
                      : strcmp(strategy, "minimal") == 0            ? PCM_MINIMAL
                                                                    : PCM_UTILIZATION;
        p->measure = p->strategy == PCM_DEFAULT ? NULL : choose_measure(p);
        for (int n = 0; n < p->node_count && p->measure; n++) {
                p->capacity[n] = amount(p->node_element[n], p->measure);
                if (p->capacity[n])
                        item_set(p->im, p->node_item[n], "capacity", "%lld", p->capacity[n]);
        }
        for (struct pcm_unit *u = p->unit; u && p->measure; u = u->next) {
                u->load = load_of(u, p->measure);
                for (int n = 0; n < p->node_count; n++)
                        if (u->load > p->capacity[n]) {
                                u->score[n] = -INFINITY;
                                u->barred |= 1U << n;
                        }
        }
}

static struct pcm_unit *group_of(struct pcm_unit *u)
{
        return u->user ? u->user : u;
}

/* Sets the groups' `priority`. If two resources must be apart and only one node is left, Pacemaker stops the
 * dependent resource (the "rsc" of the constraint) and keeps the other one. That other group therefore gets
 * the higher priority. */
void pcm_draft_priorities(struct pcm *p)
{
        bool raised = true;

        for (struct pcm_unit *u = p->unit; u && p->measure; u = u->next)
                u->precedence = (int)fmax(0, fmin(u->priority, PRIORITY_MAX));
        for (int depth = 0; raised && depth < GROUPS_MAX; depth++) {
                raised = false;
                for (struct pcm_unit *u = p->unit; u; u = u->next)
                        for (const struct pcm_colocation *c = u->primaries; c; c = c->next_primary) {
                                struct pcm_unit *own = group_of(u), *other = group_of(c->primary);
                                if (c->score != -INFINITY || !own->item || !other->item ||
                                    !item_has(own->item, "apart", other->item->title) ||
                                    item_has(other->item, "apart", own->item->title) ||
                                    other->precedence > own->precedence || own->precedence == PRIORITY_MAX)
                                        continue;
                                other->precedence = own->precedence + 1;
                                raised = true;
                        }
        }
        for (const struct pcm_unit *u = p->unit; u; u = u->next)
                if (u->item && !u->user && !u->everywhere && u->precedence)
                        pcm_group_set(p, u->item, "priority",
                                      arena_format(&p->im->arena, "%d", u->precedence), false);
}

void pcm_draft_load(struct pcm *p, const struct pcm_unit *u)
{
        if (p->measure)
                item_set(p->im, u->item, "load", "%lld", u->load);
        const struct pcm_unit *rival = p->unit;
        while (rival && !(rival->load && rival->deviation))
                rival = rival->next;
        if (u->load && rival && !u->deviation)
                remark(p->im, REMARK_OTHER, u->e->at, NULL,
                       "utilization of resource %.100s: the resource shares the capacity of the nodes with %.100s, which haven places "
                       "differently; check the placement with 'haven prove', and set 'priority' in the group that matters more",
                       u->id, rival->id);
        if (u->load && (u->promoted || (u->everywhere && u->copies < u->node_count)))
                remark(p->im, REMARK_OTHER, u->e->at, NULL,
                       "utilization of resource %.100s: Pacemaker counts each running instance, but haven counts the load %s; "
                       "check the placement with 'haven prove'",
                       u->id, u->promoted ? "only on the promoted node" : "on every node of the group");
}

void pcm_report_utilization(struct pcm *p, const struct directive *pair, const char *id)
{
        const char *name = element_get(pair, "name");
        const struct pcm_unit *u = names_find(&p->units, id);

        if (p->strategy == PCM_DEFAULT)
                remark(p->im, REMARK_LEFT, pair->at, NULL,
                       "utilization attributes: they have no effect in Pacemaker either, because placement-strategy is 'default'; no action is needed");
        else if (!p->measure || strcmp(name, p->measure) != 0 || (u && (u->user || !u->item)))
                remark(p->im, REMARK_LEFT, pair->at, NULL,
                       "utilization of resource %.100s: haven does not count its '%.60s' attribute when it places "
                       "groups. haven supports only one utilization value per group (the setting 'load', at most "
                       "%d); if this attribute matters, adjust the group's 'load' and the nodes' 'capacity'",
                       id, name, LOAD_MAX);
}
