/* Implements the tree of timelines that database.c uses to compare replication positions. */
#include "world/timeline.h"

#include <assert.h>
#include <stdlib.h>

struct line {
        uint32_t parent, fork;
};

static struct place parent(const struct history *h, struct place p)
{
        const struct line *l = &h->line[p.line];

        return (struct place){l->parent, l->fork < p.at ? l->fork : p.at};
}

struct place history_meet(const struct history *h, struct place a, struct place b)
{
        while (a.line != b.line)
                if (a.line > b.line)
                        a = parent(h, a);
                else
                        b = parent(h, b);
        return (struct place){a.line, a.at < b.at ? a.at : b.at};
}

bool history_has(const struct history *h, struct place all, struct place write)
{
        return history_meet(h, all, write).at >= write.at;
}

struct place history_up_to(const struct history *h, struct place p, uint32_t at)
{
        while (p.at > at)
                p = h->line[p.line].fork >= at ? parent(h, p) : (struct place){p.line, at};
        return p;
}

void history_branch(struct history *h, struct place *p)
{
        if (h->count == h->room) {
                h->room = h->room * 2 + 64;
                h->line = realloc(h->line, h->room * sizeof(*h->line));
                assert(h->line);
        }
        h->line[h->count] = (struct line){p->line, p->at};
        p->line = h->count++;
}

void history_end(struct history *h)
{
        free(h->line);
}
