/* Problems are conditions that need an operator's attention. This header defines how a module reports
 * them.
 *
 * About once a second, haven-core asks every source for the conditions that hold at that moment. A source
 * calls problem_raise() for each one. A condition that is no longer raised has ended, so no source ever
 * clears a problem. The module has no side effects, and gets the time from its caller. docs/problems.md
 * describes every code. */
#pragma once

#include "base/instant.h"
#include "base/problem/type.h"

#include <stdint.h>

#define PROBLEM_CODE_SIZE   48
#define PROBLEM_NAME_SIZE   32
#define PROBLEM_OBJECT_SIZE 128
#define PROBLEM_TEXT_SIZE   768

/* A condition that needs an operator's attention. The code, group, object and node together identify a
 * problem. */
struct problem {
        char code[PROBLEM_CODE_SIZE];
        char group[PROBLEM_NAME_SIZE];    /* "" if the problem does not belong to one group */
        char object[PROBLEM_OBJECT_SIZE]; /* a type and a name: "group web", "service nginx", "fence ipmi1" */
        char node[PROBLEM_NAME_SIZE];     /* the affected node; "" for the whole cluster */
        enum problem_severity severity;
        bool confirmed;
        bool disqualifies;
        /* Even a switchover away from the group's active node would lose data, so planned operations are refused. */
        bool loses_data;
        /* In the cluster's list: one more than the index of the problem that explains this one, or 0. */
        int caused_by;
        int64_t since_us; /* when the condition was first observed, UTC in microseconds */
        char cause[PROBLEM_TEXT_SIZE];
        char remedy[PROBLEM_TEXT_SIZE];
};

/* The context for reporting problems, passed as the argument `to`. It holds the table that collects the
 * problems, the current time, and the group, object and node that they are about. To report on another
 * subject, copy the struct and change the copy. */
struct problem_sink {
        struct problem_table *table;
        const char *group;
        const char *object;
        const char *node;
        instant now;
        int64_t wall_us;
        /* Changes when all readiness checks (the periodic self-tests of what a failover needs) must be
         * repeated immediately. */
        uint32_t recheck_generation;
        char *const *accepted; /* The setting `accept`, or NULL. */
        bool warnings_only;    /* No service depends on the object, so its problems disqualify no node. */
};

/* Reports a condition that currently holds; `format` gives the cause. If a problem is raised twice before the
 * next problem_table_end_pass(), the first cause is kept. The result is never NULL, and is valid until the
 * next call. The caller may change its `severity`, `confirmed`, `disqualifies` and `loses_data`. */
struct problem *problem_raise(const struct problem_sink *to, const struct problem_type *type,
                              const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Sets the problem's advice to the operator, replacing the default remedy of its type. */
void problem_set_remedy(struct problem *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns whether an entry of the NULL-terminated list `accepted` selects the problem. An entry is a code,
 * optionally followed by a space and a pattern for the name of the object. */
bool problem_is_accepted(char *const *accepted, const char *code, const char *object);

bool problem_is(const struct problem *p, const struct problem_type *type);
/* Orders problems by group, object, node and code; 0 means that both are the same problem. */
int problem_compare(const struct problem *a, const struct problem *b);
/* Buffer size for problem_format_subject(). */
#define PROBLEM_SUBJECT_SIZE (PROBLEM_OBJECT_SIZE + 2 * PROBLEM_NAME_SIZE + 16)
/* Describes the object that has the problem, together with its group and node, unless the object already
 * names them, for example "service nginx of group web on beta". Returns `text`. */
const char *problem_format_subject(const struct problem *p, char text[static PROBLEM_SUBJECT_SIZE]);
/* Returns "warning", "redundancy-lost" or "service-down". */
const char *problem_severity_name(enum problem_severity severity);
/* Parses the name of a severity. A name that this release does not know counts as the highest severity. */
enum problem_severity problem_parse_severity(const char *name);
