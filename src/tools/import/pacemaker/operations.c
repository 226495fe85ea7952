/* Imports the operations of a Pacemaker resource, together with op_defaults: timeouts, intervals, and the
 * action after a failure. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

static bool operation_has_name(const struct directive *op, const char *name)
{
        return element_has_value(op, "name", name);
}

static struct directive *first_operation(struct directive *e)
{
        const struct directive *operations = directive_lookup(e, "operations");

        return operations ? operations->first : nullptr;
}

/* Returns the value of the option `name` in the Pacemaker operation `op`, ignoring op_defaults. Returns "" if
 * the option is not set or `op` is NULL. */
static const char *get_explicit_option(struct directive *op, const char *name)
{
        const char *value = *element_attribute(op, name) ? element_attribute(op, name)
                                                         : element_nvpair_value(op, "meta_attributes", name);

        value = value ? value : element_parameter(op, name);
        return value ? value : "";
}

const char *pcm_operation_option(const struct pcm_importer *p, struct directive *op, const char *name)
{
        const char *value = *get_explicit_option(op, name) ? get_explicit_option(op, name)
                                                           : pcm_operation_default(p, name);

        return value ? value : "";
}

static bool is_operation_enabled(struct directive *op)
{
        return !pcm_is_false(get_explicit_option(op, "enabled"));
}

static struct directive *find_operation(struct directive *e, const char *name)
{
        struct directive *op = first_operation(e);

        while (op && !(operation_has_name(op, name) && is_operation_enabled(op)))
                op = op->next;
        return op;
}

static void convert_timeout(struct pcm_importer *p, struct import_item *r, struct directive *e,
                            struct directive *op, const char *word)
{
        const char *timeout = pcm_convert_duration(p->im, pcm_operation_option(p, op, "timeout"));
        bool migration = strcmp(word, "migration-timeout") == 0;
        int hours = migration ? 24 : 1; /* the longest timeout that haven.conf allows */
        char *unit;

        if (!timeout)
                return;
        double seconds = strtod(timeout, &unit);
        seconds *= strcmp(unit, "h") == 0   ? 3600
                   : strcmp(unit, "m") == 0 ? 60
                   : strcmp(unit, "s") == 0 ? 1
                                            : 0.001;
        if (seconds > hours * 3600) {
                import_add_remark(
                        p->im, REMARK_CHANGED, (op ? op : e)->location, r,
                        "the %s of resource %.100s is shortened from %.30s to %dh, which is haven's maximum; check that the operation never takes longer",
                        word, element_attribute(e, "id"), timeout, hours);
                timeout = arena_format(&p->im->arena, "%dh", hours);
        }
        if (migration && seconds < 1)
                timeout = "1s"; /* the shortest migration-timeout that haven.conf allows */
        import_set_value(p->im, r, word, "%s", timeout);
}

/* Imports the monitor operations. Pacemaker allows several for one resource, but haven has only one. A
 * recurring monitor is preferred, because one without an interval runs only once, as a probe. The highest
 * check level of all monitors is used. */
static void convert_monitor(struct pcm_importer *p, struct import_item *r, struct directive *e)
{
        struct directive *monitor = nullptr;
        int level = 0;

        for (struct directive *op = first_operation(e); op; op = op->next) {
                if (!operation_has_name(op, "monitor") || !is_operation_enabled(op))
                        continue;
                if (atoi(get_explicit_option(op, "OCF_CHECK_LEVEL")) > level)
                        level = atoi(get_explicit_option(op, "OCF_CHECK_LEVEL"));
                if (!monitor || (pcm_convert_duration(p->im, get_explicit_option(op, "interval")) &&
                                 !pcm_role_is_promoted(element_attribute(monitor, "role"))))
                        monitor = op;
        }
        const char *interval = pcm_convert_duration(p->im, get_explicit_option(monitor, "interval"));
        if (level)
                import_set_value(p->im, r, "check-level", "%d", level);
        if (interval)
                import_set_value(p->im, r, "monitor-interval", "%s", interval);
        convert_timeout(p, r, e, monitor, "monitor-timeout");
}

void pcm_convert_operations(struct pcm_importer *p, struct import_item *r, struct directive *e)
{
        for (struct directive *op = first_operation(e); op; op = op->next)
                if (!is_operation_enabled(op))
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, op->location, r,
                                "enabled = false of operation %.30s of resource %.100s is not imported, "
                                "because operations cannot be disabled in haven",
                                element_attribute(op, "name"), element_attribute(e, "id"));
        if (strcmp(r->keyword, "ocf") == 0)
                convert_monitor(p, r, e);
        convert_timeout(p, r, e, find_operation(e, "start"), "start-timeout");
        convert_timeout(p, r, e, find_operation(e, "stop"), "stop-timeout");
}

/* --- allow-migrate --- */

static bool has_edge_to_resource(const struct pcm_constraint_edge *link, const struct pcm_top_resource *top)
{
        while (link && pcm_merge_target_or_self(link->to) != pcm_merge_target_or_self(top))
                link = link->next;
        return link != nullptr;
}

/* Returns the group's resource if it is the only one and has the type ocf, or NULL. */
static struct import_item *find_sole_ocf_resource(const struct import_item *group)
{
        struct import_item *found = nullptr;

        for (struct import_item *i = group->first; i; i = i->next) {
                if (i->is_section && (found || strcmp(i->keyword, "ocf") != 0))
                        return nullptr;
                found = i->is_section ? i : found;
        }
        return found;
}

/* Returns why haven cannot live-migrate the Pacemaker resource `top`, or NULL if it can. */
static const char *unsupported_migration_reason(const struct pcm_importer *p,
                                                const struct pcm_top_resource *top)
{
        if (top->everywhere || top->promotable)
                return "haven does not migrate the instances of a clone";
        if (!find_sole_ocf_resource(top->item))
                return "haven migrates only an OCF resource that is alone in its group";
        for (const struct pcm_top_resource *o = p->unit; o; o = o->next)
                if (!o->everywhere && has_edge_to_resource(o->successors, top) &&
                    (has_edge_to_resource(top->with, o) ||
                     has_edge_to_resource(top->colocated_dependents, o)))
                        return "the resource needs another one that moves with it";
        return nullptr;
}

bool pcm_convert_migration(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        for (const struct pcm_member *m = top->member; m; m = m->next) {
                if (!pcm_is_true(pcm_meta_attribute(p, m, "allow-migrate")))
                        continue;
                const char *obstacle = unsupported_migration_reason(p, top);
                struct import_item *r = find_sole_ocf_resource(top->item);
                if (!obstacle && r->origin == m->element) {
                        import_set_value(p->im, r, "live-migration", "yes");
                        convert_timeout(p, r, m->element, find_operation(m->element, "migrate_to"),
                                        "migration-timeout");
                        return true;
                }
                if (obstacle)
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, m->element->location, nullptr,
                                "allow-migrate = true of resource %.100s: %s, so a switchover stops the resource and starts it on the other node",
                                element_attribute(m->element, "id"), obstacle);
        }
        return false;
}

/* --- on-fail --- */

static bool can_fence_all_nodes(const struct pcm_importer *p, const struct pcm_top_resource *top)
{
        for (int n = 0; n < p->node_count; n++)
                if (top->score[n] > -PCM_INFINITY || !(top->banned_nodes & 1U << n))
                        if (!(p->fenceable & 1U << n))
                                return false;
        return p->node_count > 1;
}

/* Returns the operation's effective on-fail action. With fencing disabled, Pacemaker stops the resource
 * instead of fencing its node. */
static const char *get_on_fail_action(const struct pcm_importer *p, struct directive *op)
{
        const char *action = pcm_operation_option(p, op, "on-fail");

        if (strcmp(action, "fence") == 0 && pcm_is_false(pcm_fencing_property(p, "enabled")))
                return "stop";
        return *action ? action : "restart";
}

/* Returns the on-fail action that all monitor operations of the member share with `common`, which may be NULL.
 * Returns "" if they differ. */
static const char *merge_monitor_actions(const struct pcm_importer *p, const struct pcm_member *m,
                                         const char *common)
{
        for (struct directive *op = first_operation(m->element); op; op = op->next)
                if (operation_has_name(op, "monitor") && is_operation_enabled(op))
                        common = !common || strcmp(common, get_on_fail_action(p, op)) == 0
                                         ? get_on_fail_action(p, op)
                                         : "";
        return common;
}

bool pcm_ignores_member_failure(const struct pcm_importer *p, const struct pcm_top_resource *top,
                                const struct pcm_member *m)
{
        const char *own = merge_monitor_actions(p, m, nullptr), *common = own;

        if (!own || strcmp(own, "ignore") != 0 || !pcm_can_be_independent(p, top, m))
                return false;
        /* If all members agree, the group's 'on-failure = ignore' is the exact equivalent. */
        for (const struct pcm_member *other = top->member; other; other = other->next)
                common = merge_monitor_actions(p, other, common);
        return !*common || top->disk;
}

/* Returns the value for the group's 'on-failure' setting. If the monitor operations of all members that are not
 * optional have the same on-fail action, and haven supports it for this group, that action is used. Otherwise
 * the result is "restart". */
static const char *choose_failure_action(const struct pcm_importer *p, const struct pcm_top_resource *top)
{
        const char *common = nullptr;

        for (const struct pcm_member *m = top->member; m; m = m->next)
                if (!pcm_ignores_member_failure(p, top, m))
                        common = merge_monitor_actions(p, m, common);
        if (!common || !*common || top->disk ||
            (strcmp(common, "fence") == 0 && !can_fence_all_nodes(p, top)))
                return "restart";
        return text_list_contains(top->everywhere ? "stop,ignore,standby" : "stop,ignore,standby,block,fence",
                                  common)
                       ? common
                       : "restart";
}

/* Returns the group's 'on-stop-failure' value. Pacemaker's default after a failed stop is to fence the node.
 * If the on-fail setting of any member's stop operation rules out fencing, the result is "block" for the
 * whole group. */
static const char *choose_stop_failure_action(const struct pcm_importer *p,
                                              const struct pcm_top_resource *top)
{
        for (const struct pcm_member *m = top->member; m; m = m->next)
                if (!text_list_contains("restart,fence,standby",
                                        get_on_fail_action(p, find_operation(m->element, "stop"))))
                        return "block";
        return can_fence_all_nodes(p, top) ? "fence" : p->has_watchdog ? "reset" : "block";
}

static void report_changed_on_fail(struct pcm_importer *p, const struct directive *e, struct directive *op,
                                   const char *action, const char *on_stop)
{
        const char *wanted = get_on_fail_action(p, op);
        bool stop = operation_has_name(op, "stop"), kept;

        if (stop)
                kept = !*pcm_operation_option(p, op, "on-fail") || strcmp(wanted, on_stop) == 0 ||
                       (strcmp(wanted, "stop") == 0 && strcmp(on_stop, "block") == 0);
        else if (operation_has_name(op, "monitor"))
                kept = strcmp(wanted, action) == 0;
        else
                kept = (strcmp(wanted, "stop") == 0) == (strcmp(action, "stop") == 0) &&
                       text_list_contains("restart,stop", wanted);
        if (!kept)
                import_add_remark(
                        p->im, REMARK_NOT_IMPORTED, op->location, nullptr,
                        "on-fail = %.30s of the %.30s operation of resource %.100s: haven has one failure action for "
                        "a whole group, and this group has '%s = %s'; change that setting if you need another action "
                        "(see haven-groups(5))",
                        wanted, element_attribute(op, "name"), element_attribute(e, "id"),
                        stop ? "on-stop-failure" : "on-failure", stop ? on_stop : action);
}

void pcm_convert_on_fail(struct pcm_importer *p, const struct pcm_top_resource *top)
{
        const char *action = choose_failure_action(p, top), *on_stop = choose_stop_failure_action(p, top);
        struct directive *disk = top->disk && !top->promotable ? pcm_disk_element(top->disk) : nullptr;

        if (strcmp(action, "restart") != 0)
                import_set_value(p->im, top->item, "on-failure", "%s", action);
        if (strcmp(on_stop, "block") != 0)
                import_set_value(p->im, top->item, "on-stop-failure", "%s", on_stop);
        for (const struct pcm_member *m = top->member; m; m = m->next)
                for (struct directive *op = first_operation(m->element); op; op = op->next)
                        if (is_operation_enabled(op) &&
                            !(pcm_ignores_member_failure(p, top, m) && !operation_has_name(op, "stop") &&
                              text_list_contains("ignore,restart", get_on_fail_action(p, op))))
                                report_changed_on_fail(p, m->element, op, action, on_stop);
        for (struct directive *op = disk ? first_operation(disk) : nullptr; op; op = op->next)
                report_changed_on_fail(p, disk, op, action, on_stop);
}
