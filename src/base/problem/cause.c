/* Finds the problems that are only consequences of another one, by `causes` in problems.def. */
#include "base/problem/list.h"

#include <string.h>

static bool is_compatible(const char *a, const char *b)
{
        return !a[0] || !b[0] || strcmp(a, b) == 0;
}

static bool can_explain(const struct problem *cause, const struct problem *p)
{
        return cause != p && cause->confirmed && is_compatible(cause->group, p->group) &&
               is_compatible(cause->node, p->node);
}

/* Returns the index of the problem's direct cause, or -1. */
static int find_cause(const struct problem_list *list, const struct problem *p)
{
        for (const struct problem_type *const *type = problem_type_of(p->code)->causes; type && *type; type++)
                for (const struct problem *c = list->item; c < list->item + list->count; c++)
                        if (can_explain(c, p) &&
                            (*type == &problem_any_unfit ? c->disqualifies
                                                         : strcmp(c->code, (*type)->code) == 0))
                                return (int)(c - list->item);
        /* The same mistake on several nodes is one problem. */
        for (const struct problem *c = list->item; c < p; c++)
                if (strcmp(c->code, p->code) == 0 && strcmp(c->object, p->object) == 0 &&
                    strcmp(c->group, p->group) == 0 && strcmp(c->cause, p->cause) == 0)
                        return (int)(c - list->item);
        return -1;
}

void problem_list_link_causes(struct problem_list *list)
{
        for (size_t i = 0; i < list->count; i++)
                list->item[i].caused_by = list->item[i].confirmed ? find_cause(list, &list->item[i]) + 1 : 0;
        for (struct problem *p = list->item; p < list->item + list->count; p++)
                for (size_t steps = 0; p->caused_by && list->item[p->caused_by - 1].caused_by; steps++)
                        p->caused_by = steps < list->count ? list->item[p->caused_by - 1].caused_by : 0;
}
