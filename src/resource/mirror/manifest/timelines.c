/* Implements the operations on the timeline history of a tree, and its encoding. */
#include "resource/mirror/manifest/timelines.h"

#include <assert.h>
#include <string.h>

#define RANDOM_BITS 16

static size_t place(const struct lines *l, uint64_t line)
{
        size_t i = 0;

        while (i < l->count && l->at[i].line < line)
                i++;
        return i;
}

bool lines_contain(const struct lines *l, struct stamp s)
{
        size_t i = place(l, s.line);

        return s.line != 0 && i < l->count && l->at[i].line == s.line && s.version <= l->at[i].version;
}

struct stamp lines_newest(const struct lines *l)
{
        return l->count > 0 ? l->at[l->count - 1] : (struct stamp){0};
}

int stamp_compare(struct stamp a, struct stamp b)
{
        if (a.line != b.line)
                return a.line < b.line ? -1 : 1;
        return (a.version > b.version) - (a.version < b.version);
}

void lines_set(struct lines *l, struct stamp s)
{
        size_t i = place(l, s.line);

        assert(s.line != 0);
        if (i < l->count && l->at[i].line == s.line) {
                l->at[i].version = s.version;
                return;
        }
        if (l->count == LINES_MAX) {
                if (i == 0)
                        return;
                memmove(l->at, l->at + 1, (LINES_MAX - 1) * sizeof(*l->at));
                l->count--;
                i--;
        }
        memmove(l->at + i + 1, l->at + i, (l->count - i) * sizeof(*l->at));
        l->at[i] = s;
        l->count++;
}

void lines_cut(struct lines *l, const struct lines *other)
{
        size_t kept = 0;

        for (size_t i = 0; i < l->count; i++) {
                size_t j = place(other, l->at[i].line);
                if (j == other->count || other->at[j].line != l->at[i].line)
                        continue;
                l->at[kept] = l->at[i];
                if (other->at[j].version < l->at[kept].version)
                        l->at[kept].version = other->at[j].version;
                kept++;
        }
        l->count = kept;
}

uint64_t lines_begin(const struct lines *l, uint64_t heard, uint16_t random)
{
        uint64_t newest = lines_newest(l).line;

        newest = newest > heard ? newest : heard;
        return ((newest >> RANDOM_BITS) + 1) << RANDOM_BITS | random;
}

void lines_put(struct writer *w, const struct lines *l)
{
        put_u16(w, (uint16_t)l->count);
        for (size_t i = 0; i < l->count; i++) {
                put_u64(w, l->at[i].line);
                put_u64(w, l->at[i].version);
        }
}

void lines_get(struct reader *r, struct lines *ret_lines)
{
        struct lines *l = ret_lines;
        uint64_t before = 0;

        l->count = get_u16(r);
        if (l->count > LINES_MAX)
                r->failed = true;
        for (size_t i = 0; i < l->count && !r->failed; i++) {
                l->at[i].line = get_u64(r);
                l->at[i].version = get_u64(r);
                r->failed |= l->at[i].line <= before;
                before = l->at[i].line;
        }
        if (r->failed)
                l->count = 0;
}
