/* Imports the operations of a Pacemaker resource, together with op_defaults: timeouts, intervals, and the
 * action after a failure. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

static bool is_named(const struct directive *op, const char *name)
{
        return strcmp(element_get(op, "name"), name) == 0;
}

static struct directive *first_operation(struct directive *e)
{
        const struct directive *operations = directive_use(e, "operations");

        return operations ? operations->first : NULL;
}

/* Returns the option as set in the operation itself, or "". `op` can be NULL. */
static const char *own_option(struct directive *op, const char *name)
{
        const char *value =
                *element_get(op, name) ? element_get(op, name) : element_value(op, "meta_attributes", name);

        value = value ? value : element_parameter(op, name);
        return value ? value : "";
}

const char *pcm_operation_option(const struct pcm *p, struct directive *op, const char *name)
{
        const char *value = *own_option(op, name) ? own_option(op, name) : pcm_operation_default(p, name);

        return value ? value : "";
}

static bool is_enabled(struct directive *op)
{
        return !pcm_is_false(own_option(op, "enabled"));
}

static struct directive *find_operation(struct directive *e, const char *name)
{
        struct directive *op = first_operation(e);

        while (op && !(is_named(op, name) && is_enabled(op)))
                op = op->next;
        return op;
}

static void draft_timeout(struct pcm *p, struct item *r, struct directive *e, struct directive *op,
                          const char *word)
{
        const char *timeout = pcm_time(p->im, pcm_operation_option(p, op, "timeout"));
        bool migration = strcmp(word, "migration-timeout") == 0;
        int hours = migration ? 24 : 1; /* haven's maximum */
        char *unit;

        if (!timeout)
                return;
        double seconds = strtod(timeout, &unit);
        seconds *= strcmp(unit, "h") == 0   ? 3600
                   : strcmp(unit, "m") == 0 ? 60
                   : strcmp(unit, "s") == 0 ? 1
                                            : 0.001;
        if (seconds > hours * 3600) {
                remark(p->im, REMARK_OTHER, (op ? op : e)->at, r,
                       "the %s of resource %.100s is shortened from %.30s to %dh, which is haven's maximum; check that the operation never takes longer",
                       word, element_get(e, "id"), timeout, hours);
                timeout = arena_format(&p->im->arena, "%dh", hours);
        }
        if (migration && seconds < 1)
                timeout = "1s"; /* haven's minimum */
        item_set(p->im, r, word, "%s", timeout);
}

/* Imports the monitor operations. Pacemaker allows several for one resource, but haven has only one. A
 * recurring monitor is preferred, because one without an interval runs only once, as a probe. The highest
 * check level of all monitors is used. */
static void draft_monitor(struct pcm *p, struct item *r, struct directive *e)
{
        struct directive *monitor = NULL;
        int level = 0;

        for (struct directive *op = first_operation(e); op; op = op->next) {
                if (!is_named(op, "monitor") || !is_enabled(op))
                        continue;
                if (atoi(own_option(op, "OCF_CHECK_LEVEL")) > level)
                        level = atoi(own_option(op, "OCF_CHECK_LEVEL"));
                if (!monitor || (pcm_time(p->im, own_option(op, "interval")) &&
                                 !pcm_role_is_promoted(element_get(monitor, "role"))))
                        monitor = op;
        }
        const char *interval = pcm_time(p->im, own_option(monitor, "interval"));
        if (level)
                item_set(p->im, r, "check-level", "%d", level);
        if (interval)
                item_set(p->im, r, "monitor-interval", "%s", interval);
        draft_timeout(p, r, e, monitor, "monitor-timeout");
}

void pcm_draft_operations(struct pcm *p, struct item *r, struct directive *e)
{
        for (struct directive *op = first_operation(e); op; op = op->next)
                if (!is_enabled(op))
                        remark(p->im, REMARK_LEFT, op->at, r,
                               "enabled = false of operation %.30s of resource %.100s is not imported, "
                               "because operations cannot be disabled in haven",
                               element_get(op, "name"), element_get(e, "id"));
        if (strcmp(r->word, "ocf") == 0)
                draft_monitor(p, r, e);
        draft_timeout(p, r, e, find_operation(e, "start"), "start-timeout");
        draft_timeout(p, r, e, find_operation(e, "stop"), "stop-timeout");
}

/* --- allow-migrate --- */

/* Returns the unit whose group contains `u`. A DRBD clone belongs to the group that has received its disk. */
static const struct pcm_unit *group_unit(const struct pcm_unit *u)
{
        return u->user ? u->user : u;
}

static bool links_to(const struct pcm_link *link, const struct pcm_unit *u)
{
        while (link && group_unit(link->to) != group_unit(u))
                link = link->next;
        return link != NULL;
}

/* Returns the group's resource if it is the only one and has the type ocf, or NULL. */
static struct item *only_agent(const struct item *group)
{
        struct item *found = NULL;

        for (struct item *i = group->first; i; i = i->next) {
                if (i->section && (found || strcmp(i->word, "ocf") != 0))
                        return NULL;
                found = i->section ? i : found;
        }
        return found;
}

/* Returns why haven cannot migrate a resource of the unit, or NULL if it can. */
static const char *migration_obstacle(const struct pcm *p, const struct pcm_unit *u)
{
        if (u->everywhere || u->promoted)
                return "haven does not migrate the instances of a clone";
        if (!only_agent(u->item))
                return "haven migrates only an OCF resource that is alone in its group";
        for (const struct pcm_unit *o = p->unit; o; o = o->next)
                if (!o->everywhere && links_to(o->later, u) &&
                    (links_to(u->with, o) || links_to(u->followers, o)))
                        return "the resource needs another one that moves with it";
        return NULL;
}

bool pcm_draft_migration(struct pcm *p, const struct pcm_unit *u)
{
        for (const struct pcm_member *m = u->member; m; m = m->next) {
                if (!pcm_is_true(pcm_meta(p, m, "allow-migrate")))
                        continue;
                const char *obstacle = migration_obstacle(p, u);
                struct item *r = only_agent(u->item);
                if (!obstacle && r->origin == m->e) {
                        item_set(p->im, r, "live-migration", "yes");
                        draft_timeout(p, r, m->e, find_operation(m->e, "migrate_to"), "migration-timeout");
                        return true;
                }
                if (obstacle)
                        remark(p->im, REMARK_LEFT, m->e->at, NULL,
                               "allow-migrate = true of resource %.100s: %s, so a switchover stops the resource and starts it on the other node",
                               element_get(m->e, "id"), obstacle);
        }
        return false;
}

/* --- on-fail --- */

static bool can_fence_all(const struct pcm *p, const struct pcm_unit *u)
{
        for (int n = 0; n < p->node_count; n++)
                if (u->score[n] > -PCM_INFINITY || !(u->barred & 1U << n))
                        if (!(p->fenceable & 1U << n))
                                return false;
        return p->node_count > 1;
}

/* Returns the operation's effective on-fail action. With fencing disabled, Pacemaker stops the resource
 * instead of fencing its node. */
static const char *failure_action(const struct pcm *p, struct directive *op)
{
        const char *action = pcm_operation_option(p, op, "on-fail");

        if (strcmp(action, "fence") == 0 && pcm_is_false(pcm_fencing_property(p, "enabled")))
                return "stop";
        return *action ? action : "restart";
}

/* Returns the group's 'on-failure' value. This is the action on which the monitor operations of all members
 * agree, if the group supports it, and otherwise "restart". */
static const char *common_action(const struct pcm *p, const struct pcm_unit *u)
{
        const char *common = NULL;

        for (const struct pcm_member *m = u->member; m; m = m->next)
                for (struct directive *op = first_operation(m->e); op; op = op->next) {
                        if (!is_named(op, "monitor") || !is_enabled(op))
                                continue;
                        if (common && strcmp(common, failure_action(p, op)) != 0)
                                return "restart";
                        common = failure_action(p, op);
                }
        if (!common || u->disk || (strcmp(common, "fence") == 0 && !can_fence_all(p, u)))
                return "restart";
        return text_has_word(u->everywhere ? "stop,ignore,standby" : "stop,ignore,standby,block,fence",
                             common)
                       ? common
                       : "restart";
}

/* Returns the group's 'on-stop-failure' value. Pacemaker's default after a failed stop is to fence the node.
 * If any member must block instead, the whole group does. */
static const char *stop_action(const struct pcm *p, const struct pcm_unit *u)
{
        for (const struct pcm_member *m = u->member; m; m = m->next)
                if (!text_has_word("restart,fence,standby", failure_action(p, find_operation(m->e, "stop"))))
                        return "block";
        return can_fence_all(p, u) ? "fence" : p->watchdog ? "reset" : "block";
}

static void report_action(struct pcm *p, const struct directive *e, struct directive *op, const char *action,
                          const char *on_stop)
{
        const char *wanted = failure_action(p, op);
        bool stop = is_named(op, "stop"), kept;

        if (stop)
                kept = !*pcm_operation_option(p, op, "on-fail") || strcmp(wanted, on_stop) == 0 ||
                       (strcmp(wanted, "stop") == 0 && strcmp(on_stop, "block") == 0);
        else if (is_named(op, "monitor"))
                kept = strcmp(wanted, action) == 0;
        else
                kept = (strcmp(wanted, "stop") == 0) == (strcmp(action, "stop") == 0) &&
                       text_has_word("restart,stop", wanted);
        if (!kept)
                remark(p->im, REMARK_LEFT, op->at, NULL,
                       "on-fail = %.30s of the %.30s operation of resource %.100s: haven has one failure action for "
                       "a whole group, and this group has '%s = %s'; change that setting if you need another action "
                       "(see haven-groups(5))",
                       wanted, element_get(op, "name"), element_get(e, "id"),
                       stop ? "on-stop-failure" : "on-failure", stop ? on_stop : action);
}

void pcm_draft_failure(struct pcm *p, const struct pcm_unit *u)
{
        const char *action = common_action(p, u), *on_stop = stop_action(p, u);
        struct directive *disk = u->disk && !u->promoted ? pcm_disk_element(u->disk) : NULL;

        if (strcmp(action, "restart") != 0)
                item_set(p->im, u->item, "on-failure", "%s", action);
        if (strcmp(on_stop, "block") != 0)
                item_set(p->im, u->item, "on-stop-failure", "%s", on_stop);
        for (const struct pcm_member *m = u->member; m; m = m->next)
                for (struct directive *op = first_operation(m->e); op; op = op->next)
                        if (is_enabled(op))
                                report_action(p, m->e, op, action, on_stop);
        for (struct directive *op = disk ? first_operation(disk) : NULL; op; op = op->next)
                report_action(p, disk, op, action, on_stop);
}
