/* Compares problems, and formats their severities, subjects and remedies. */
#include "base/problem/problem.h"

#include "base/parse.h"
#include "base/text.h"

#include <fnmatch.h>
#include <stdarg.h>
#include <string.h>

static const char *const severity_names[] = {[SEVERITY_WARNING] = "warning",
                                             [SEVERITY_REDUNDANCY_LOST] = "redundancy-lost",
                                             [SEVERITY_SERVICE_DOWN] = "service-down"};

const char *problem_severity_name(enum problem_severity severity)
{
        return severity_names[severity];
}

enum problem_severity problem_parse_severity(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(severity_names); i++)
                if (strcmp(name, severity_names[i]) == 0)
                        return (enum problem_severity)i;
        return SEVERITY_SERVICE_DOWN;
}

bool problem_is(const struct problem *p, const struct problem_type *type)
{
        return strcmp(p->code, type->code) == 0;
}

int problem_compare(const struct problem *a, const struct problem *b)
{
        int order = strcmp(a->group, b->group);

        if (order == 0)
                order = strcmp(a->object, b->object);
        if (order == 0)
                order = strcmp(a->node, b->node);
        return order == 0 ? strcmp(a->code, b->code) : order;
}

void problem_set_remedy(struct problem *p, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        text_sanitize(text_abridge_vformat(p->remedy, sizeof(p->remedy), format, args));
        va_end(args);
}

/* Returns whether p->object consists of `type`, a space and `name`, as in "group web". */
static bool object_matches(const struct problem *p, const char *type, const char *name)
{
        size_t n = strlen(type);

        return strncmp(p->object, type, n) == 0 && p->object[n] == ' ' &&
               strcmp(p->object + n + 1, name) == 0;
}

const char *problem_format_subject(const struct problem *p, char text[static PROBLEM_SUBJECT_SIZE])
{
        const char *group = object_matches(p, "group", p->group) ? "" : p->group;
        const char *node = object_matches(p, "node", p->node) ? "" : p->node;

        /* For an arbiter problem, p->node is the node that observes the problem, so say "as seen by" and not
         * "on". */
        if (text_starts_with(p->object, "arbiter ")) {
                text_format(text, PROBLEM_SUBJECT_SIZE, "%s arbiter%s%s", p->object + strlen("arbiter "),
                            node[0] ? " as seen by " : "", node);
                return text;
        }
        /* For a failed fence device, p->node is the node that the device would fence. That node itself has no
         * fault, so do not say "on". */
        if (node[0] && text_starts_with(p->object, "fence ") && text_starts_with(p->code, "fence-")) {
                text_format(text, PROBLEM_SUBJECT_SIZE, "%s (used to fence %s)", p->object, node);
                return text;
        }
        const char *link = text_starts_with(p->object, "ping-target ") ? " as seen by " : " on ";
        text_format(text, PROBLEM_SUBJECT_SIZE, "%s%s%s%s%s", p->object, group[0] ? " of group " : "", group,
                    node[0] ? link : "", node);
        return text;
}

bool problem_is_accepted(char *const *accepted, const char *code, const char *object)
{
        const char *name = strchr(object, ' ');
        size_t n = strlen(code);

        for (; accepted && *accepted; accepted++)
                if (strncmp(*accepted, code, n) == 0 &&
                    ((*accepted)[n] == '\0' ||
                     ((*accepted)[n] == ' ' && fnmatch(*accepted + n + 1, name ? name + 1 : object, 0) == 0)))
                        return true;
        return false;
}
