/* Tracks this node's problems from one periodic collection (a pass) to the next, and implements
 * problem_raise(). */
#include "base/problem/table.h"

#include "base/problem/types.h"
#include "base/text.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

struct entry {
        struct problem problem;
        const struct problem_type *type;
        instant since;
        bool raised; /* problem_raise() has reported this problem since the last problem_table_end_pass(). */
};

struct problem_table {
        size_t count;
        struct entry *entry[PROBLEM_REPORT_ENTRIES_MAX];
        /* Number of currently raised problems that did not fit into the table. The last slot of `entry` is
         * reserved for the problem that reports this number. */
        size_t omitted;
        enum problem_severity omitted_severity;
        /* A dummy that problem_raise() returns for a duplicate, or for a problem that does not fit into the
         * table. */
        struct problem discarded;
};

struct problem_table *problem_table_new(void)
{
        return calloc(1, sizeof(struct problem_table));
}

void problem_table_free(struct problem_table *t)
{
        for (size_t i = 0; t && i < t->count; i++)
                free(t->entry[i]);
        free(t);
}

static void record_omitted_problem(struct problem_table *t, enum problem_severity severity)
{
        t->omitted++;
        if (severity > t->omitted_severity)
                t->omitted_severity = severity;
}

/* Returns a table entry for a new problem, or NULL if there is no room. If the table is full, the entry of a
 * less severe problem is reused. */
static struct entry *new_entry(struct problem_table *t, const struct problem_type *type)
{
        if (t->count < PROBLEM_REPORT_ENTRIES_MAX - (type != &problem_problems_omitted)) {
                struct entry *e = malloc(sizeof(*e));
                if (e)
                        t->entry[t->count++] = e;
                return e;
        }
        for (size_t i = t->count; i-- > 0;) {
                struct entry *e = t->entry[i];
                if (e->type == &problem_problems_omitted || e->type->severity >= type->severity)
                        continue;
                if (e->raised)
                        record_omitted_problem(t, e->problem.severity);
                return e;
        }
        return nullptr;
}

static struct entry *find_or_add_entry(const struct problem_sink *to, const struct problem_type *type)
{
        struct problem_table *t = to->table;
        struct problem key = {.since_us = to->wall_us};

        text_copy(key.code, sizeof(key.code), type->code);
        text_copy(key.group, sizeof(key.group), to->group);
        text_copy(key.object, sizeof(key.object), to->object);
        text_sanitize(key.object);
        text_copy(key.node, sizeof(key.node), to->node);
        for (size_t i = 0; i < t->count; i++)
                if (problem_compare(&t->entry[i]->problem, &key) == 0)
                        return t->entry[i];
        struct entry *e = new_entry(t, type);
        if (e)
                *e = (struct entry){.problem = key, .type = type, .since = to->now};
        else
                record_omitted_problem(t, type->severity);
        return e;
}

struct problem *problem_raise(const struct problem_sink *to, const struct problem_type *type,
                              const char *format, ...)
{
        struct entry *e = find_or_add_entry(to, type);
        va_list args;

        if (!e || e->raised)
                return &to->table->discarded;
        struct problem *p = &e->problem;
        e->raised = true;
        e->type = type;
        p->severity = to->warnings_only ? SEVERITY_WARNING : type->severity;
        p->disqualifies = problem_type_disqualifies(type) && !to->warnings_only;
        p->loses_data = false;
        p->confirmed = instant_reached(to->now, instant_add(e->since, span_s(type->delay_s)));
        text_copy(p->remedy, sizeof(p->remedy), type->remedy);
        va_start(args, format);
        text_sanitize(text_abridge_vformat(p->cause, sizeof(p->cause), format, args));
        va_end(args);
        return p;
}

static bool should_include_in_report(const struct problem_sink *to, const struct entry *e)
{
        if (e->problem.severity == SEVERITY_WARNING &&
            problem_is_accepted(to->accepted, e->problem.code, e->problem.object))
                return false;
        return e->problem.confirmed || e->problem.severity > SEVERITY_WARNING || e->type->unknown;
}

int problem_table_end_pass(const struct problem_sink *to, struct problem_list *report)
{
        struct problem_table *t = to->table;
        size_t kept = 0;
        int error = 0;

        if (t->omitted > 0)
                problem_raise(to, &problem_problems_omitted,
                              "this node has more problems than it can list; %zu are omitted", t->omitted)
                        ->severity = t->omitted_severity;
        t->omitted = 0;
        t->omitted_severity = SEVERITY_WARNING;
        report->count = 0;
        for (size_t i = 0; i < t->count; i++) {
                struct entry *e = t->entry[i];
                if (!e->raised) {
                        free(e);
                        continue;
                }
                e->raised = false;
                t->entry[kept++] = e;
                if (should_include_in_report(to, e) && problem_list_append(report, &e->problem) < 0)
                        error = -ENOMEM;
        }
        t->count = kept;
        return error;
}
