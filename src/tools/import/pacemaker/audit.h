/* The audit, a final check of a Pacemaker import that compares the draft (the new configuration) with the
 * input.
 *
 * The audit reads only the elements of the input and the sections of the draft. It does not trust the
 * translation's own bookkeeping: it ignores the `used` marks and the units' scores and links, and uses the
 * texts from pcm_set_skip_reason() only in its report. Anything that it cannot find in the draft is reported,
 * as REMARK_UNSAFE if the loss makes the cluster less safe. */
#pragma once

#include "tools/import/pacemaker/pacemaker_internal.h"

/* A group of the draft. */
struct audit_group {
        const struct import_item *item;
        /* union-find parent among groups linked by 'with'; NULL for the root */
        struct audit_group *union_parent;
        unsigned visit_id;
};

/* Where a Pacemaker resource has ended up in the draft. For a group or clone, this covers all of its
 * members. */
struct audit_position {
        const struct import_item *section; /* the section of a primitive */
        struct audit_group *group;         /* NULL if the resource is in no group */
        int first, last;                   /* range of positions in the group */
        bool missing;                      /* the resource or one of its members is not in the draft */
        bool promotable;
};

struct audit_context {
        const struct pcm_importer *importer;
        struct import *im;
        struct arena_map groups;    /* maps titles to struct audit_group */
        struct arena_map origins;   /* maps the address of a primitive's element to struct audit_position */
        struct arena_map positions; /* maps resource IDs to struct audit_position */
        unsigned visit_id;
};

void pcm_audit_import(const struct pcm_importer *p);

/* Returns the position of a primitive in the draft, or NULL if it is not in the draft. */
const struct audit_position *audit_find_primitive(const struct audit_context *a,
                                                  const struct directive *primitive);
/* Returns the position of the resource, group or clone with this ID. Never returns NULL; `missing` is set
 * instead. */
const struct audit_position *audit_locate_resource(struct audit_context *a, const char *id);
/* Reports that `e` is not imported, with the translation's reason if there is one, and otherwise with
 * `why`. */
void audit_report_omission(const struct audit_context *a, bool unsafe, const char *noun,
                           const struct directive *e, const char *why);
void audit_constraints(struct audit_context *a);
void audit_fencing(struct audit_context *a);
