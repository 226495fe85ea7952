/* The audit, a final check of a Pacemaker import that compares the draft (the generated haven.conf) with the
 * input.
 *
 * The audit reads only the elements of the input and the sections of the draft. It does not trust the
 * translation's own bookkeeping: it ignores the `used` marks and the scores and dependencies in struct
 * pcm_top_resource, and uses the texts from pcm_set_skip_reason() only in its report. Anything that it cannot
 * find in the draft is reported, as REMARK_UNSAFE if the loss makes the cluster less safe. */
#pragma once

#include "tools/import/pacemaker/pacemaker_internal.h"

/* A `group` section of the generated haven.conf, as seen by the final comparison with the Pacemaker input. */
struct audit_group {
        const struct import_item *item;
        /* Union-find parent; NULL for the root. Groups are in the same set if `with` settings force them onto
         * the same node. */
        struct audit_group *union_parent;
        unsigned visit_id;
};

/* Where a Pacemaker resource has ended up in the generated haven.conf. For a group or clone, this covers all
 * of its members. */
struct audit_position {
        /* the haven.conf section that was generated from a Pacemaker primitive */
        const struct import_item *section;
        struct audit_group *group; /* NULL if the resource is in no group */
        /* positions of the resource's first and last member in the haven group's start order */
        int first, last;
        bool missing; /* the resource or one of its members is not in the generated haven.conf */
        bool promotable;
};

struct audit_context {
        const struct pcm_importer *importer;
        struct import *im;
        struct arena_map groups; /* maps the names of the generated groups to struct audit_group */
        /* maps a Pacemaker primitive to its struct audit_position; the key is the pointer to the parsed
         * element, printed as text */
        struct arena_map origins;
        struct arena_map positions; /* maps resource IDs to struct audit_position */
        unsigned visit_id;
};

void pcm_audit_import(const struct pcm_importer *p);

/* Returns the group and position that a Pacemaker primitive has in the generated haven.conf, or NULL if it
 * was not imported. */
const struct audit_position *audit_find_primitive(const struct audit_context *a,
                                                  const struct directive *primitive);
/* Returns where the Pacemaker resource, group or clone with this ID is in the generated haven.conf. Never
 * returns NULL; if the resource was not imported, the result has `missing` set. */
const struct audit_position *audit_locate_resource(struct audit_context *a, const char *id);
/* Reports that the Pacemaker element `e` was not imported. The message gives the reason recorded by
 * pcm_set_skip_reason(), or `why` if there is none. */
void audit_report_omission(const struct audit_context *a, bool unsafe, const char *noun,
                           const struct directive *e, const char *why);
void audit_constraints(struct audit_context *a);
void audit_fencing(struct audit_context *a);
