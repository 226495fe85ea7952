/* Implements the tree of timelines that database.c uses to compare replication positions. */
#include "world/timeline.h"

#include <assert.h>
#include <stdlib.h>

struct timeline {
        uint32_t parent, fork;
};

static struct timeline_position position_in_parent(const struct timeline_tree *h, struct timeline_position p)
{
        const struct timeline *l = &h->timeline[p.timeline];

        return (struct timeline_position){l->parent, l->fork < p.offset ? l->fork : p.offset};
}

struct timeline_position timeline_common_ancestor(const struct timeline_tree *h, struct timeline_position a,
                                                  struct timeline_position b)
{
        while (a.timeline != b.timeline)
                if (a.timeline > b.timeline)
                        a = position_in_parent(h, a);
                else
                        b = position_in_parent(h, b);
        return (struct timeline_position){a.timeline, a.offset < b.offset ? a.offset : b.offset};
}

bool timeline_contains(const struct timeline_tree *h, struct timeline_position all,
                       struct timeline_position write)
{
        return timeline_common_ancestor(h, all, write).offset >= write.offset;
}

struct timeline_position timeline_position_at(const struct timeline_tree *h, struct timeline_position p,
                                              uint32_t at)
{
        while (p.offset > at)
                p = h->timeline[p.timeline].fork >= at ? position_in_parent(h, p)
                                                       : (struct timeline_position){p.timeline, at};
        return p;
}

void timeline_fork(struct timeline_tree *h, struct timeline_position *p)
{
        if (h->count == h->capacity) {
                h->capacity = h->capacity * 2 + 64;
                h->timeline = realloc(h->timeline, h->capacity * sizeof(*h->timeline));
                assert(h->timeline);
        }
        h->timeline[h->count] = (struct timeline){p->timeline, p->offset};
        p->timeline = h->count++;
}

void timeline_tree_free(struct timeline_tree *h)
{
        free(h->timeline);
}
