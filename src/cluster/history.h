/* The records with which voters recognize a node that has gone back in time, such as a virtual machine that was
 * reverted to a snapshot or cloned (docs/internals/rules.md, rule 55). */
#pragma once

#include "base/bytes.h"
#include "cluster/document.h"

/* A point in the history of one node. A node announces only marks that are on its disk, so no voter can know a later
 * mark than the node itself. */
struct history_mark {
        /* The boot count with which the node began anew: by `haven init`, after losing its state, or after going back
         * in time. It is 0 for a node that an earlier release has initialized. */
        uint64_t lineage;
        uint64_t count;
};

static inline int history_mark_compare(struct history_mark a, struct history_mark b)
{
        if (a.lineage != b.lineage)
                return a.lineage < b.lineage ? -1 : 1;
        return a.count < b.count ? -1 : a.count > b.count;
}

static inline bool history_mark_is_none(struct history_mark mark)
{
        return mark.lineage == 0 && mark.count == 0;
}

static inline void history_mark_put(struct writer *w, struct history_mark mark)
{
        writer_put_u64(w, mark.lineage);
        writer_put_u64(w, mark.count);
}

static inline struct history_mark history_mark_get(struct reader *r)
{
        uint64_t lineage = reader_get_u64(r);

        return (struct history_mark){lineage, reader_get_u64(r)};
}

/* What a node stores about one other voter. */
struct history_peer {
        uint32_t id;               /* text_hash() of its name; 0: the entry is unused */
        uint64_t count;            /* the count that this node announces to it */
        struct history_mark heard; /* the latest mark that it has announced to this node */
};

/* A node's part of the persistent state. */
struct history {
        uint64_t lineage;
        uint64_t count; /* the highest count that this node has used for any voter */
        bool reverted;  /* the node has gone back in time, and has not regained its vote */
        uint64_t arbiter_count;
        struct history_peer peer[DOCUMENT_NODES_MAX];
};

/* The part of a heartbeat. */
struct history_report {
        bool present; /* false: the sender runs an earlier release */
        bool reverted;
        struct history_mark own;   /* the sender's mark */
        struct history_mark heard; /* the receiver's latest mark that the sender knows */
};
