/* pacemaker_audit.h - compares the finished draft with the input of a Pacemaker import.
 *
 * The audit reads the elements of the input and the sections of the draft. It does not rely on what the translation believes it has
 * done: it ignores the `used` marks and the scores and links of the units, and uses pcm_explain() only to add to the report. Whatever
 * it cannot find in the draft is reported, as REMARK_UNSAFE if the loss makes the cluster less safe. */
#pragma once

#include "import/pacemaker_inside.h"

/* A group of the draft. */
struct audit_group {
        const struct item *item;
        struct audit_group
                *unit; /* towards the representative of the groups that 'with' links; NULL: this one */
        unsigned visit;
};

/* Where a resource of the input, with all its members, is in the draft. */
struct audit_place {
        const struct item *section; /* of a primitive */
        struct audit_group *group;  /* NULL: in none */
        int first, last;            /* its positions in the group */
        bool missing;               /* it, or one of its members, is not in the draft */
        bool promotable;
};

struct audit {
        const struct pcm *p;
        struct import *im;
        struct names groups;  /* struct audit_group by title */
        struct names origins; /* struct audit_place by the address of the primitive's element */
        struct names places;  /* struct audit_place by id */
        unsigned visit;
};

void pcm_audit(const struct pcm *p);

/* NULL: the primitive is not in the draft. */
const struct audit_place *audit_find(const struct audit *a, const struct directive *primitive);
const struct audit_place *audit_locate(struct audit *a, const char *id);
/* Reports that `e` is not imported, with the translation's reason if there is one, and otherwise with `why`. */
void audit_report(const struct audit *a, bool unsafe, const char *noun, const struct directive *e,
                  const char *why);
void audit_constraints(struct audit *a);
void audit_fencing(struct audit *a);
