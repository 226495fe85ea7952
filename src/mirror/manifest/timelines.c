/* Implements the operations on the timeline history of a tree, and its encoding. */
#include "mirror/manifest/timelines.h"

#include "cluster/replication/mirror_timeline.h"

#include <assert.h>
#include <string.h>

static size_t lower_bound(const struct timelines *l, uint64_t line)
{
        size_t i = 0;

        while (i < l->count && l->entries[i].timeline < line)
                i++;
        return i;
}

bool timelines_contain(const struct timelines *l, struct version_stamp s)
{
        size_t i = lower_bound(l, s.timeline);

        return s.timeline != 0 && i < l->count && l->entries[i].timeline == s.timeline &&
               s.version <= l->entries[i].version;
}

struct version_stamp timelines_newest(const struct timelines *l)
{
        return l->count > 0 ? l->entries[l->count - 1] : (struct version_stamp){0};
}

int timelines_compare_stamps(struct version_stamp a, struct version_stamp b)
{
        if (a.timeline != b.timeline)
                return a.timeline < b.timeline ? -1 : 1;
        return (a.version > b.version) - (a.version < b.version);
}

void timelines_set_version(struct timelines *l, struct version_stamp s)
{
        size_t i = lower_bound(l, s.timeline);

        assert(s.timeline != 0);
        if (i < l->count && l->entries[i].timeline == s.timeline) {
                l->entries[i].version = s.version;
                return;
        }
        if (l->count == TIMELINES_MAX) {
                if (i == 0)
                        return;
                memmove(l->entries, l->entries + 1, (TIMELINES_MAX - 1) * sizeof(*l->entries));
                l->count--;
                i--;
        }
        memmove(l->entries + i + 1, l->entries + i, (l->count - i) * sizeof(*l->entries));
        l->entries[i] = s;
        l->count++;
}

void timelines_intersect(struct timelines *l, const struct timelines *other)
{
        size_t kept = 0;

        for (size_t i = 0; i < l->count; i++) {
                size_t j = lower_bound(other, l->entries[i].timeline);
                if (j == other->count || other->entries[j].timeline != l->entries[i].timeline)
                        continue;
                l->entries[kept] = l->entries[i];
                if (other->entries[j].version < l->entries[kept].version)
                        l->entries[kept].version = other->entries[j].version;
                kept++;
        }
        l->count = kept;
}

uint64_t timelines_next_id(const struct timelines *l, uint64_t heard, uint16_t random)
{
        uint64_t newest = timelines_newest(l).timeline;

        newest = newest > heard ? newest : heard;
        return timeline_advance(newest, TIMELINE_RESTART_SHIFT, 1) | random;
}

bool timelines_may_include(const struct timelines *l, uint64_t timeline)
{
        return timeline != 0 && (l->count == 0 || timeline < l->entries[0].timeline ||
                                 timelines_contain(l, (struct version_stamp){.timeline = timeline}));
}

bool timelines_is_fork(const struct timelines *l, uint64_t line, uint64_t seen, bool strict)
{
        return seen != 0 && seen != line && !timelines_may_include(l, seen) &&
               timeline_compare(seen, line, strict ? TIMELINE_DECISION_SHIFT : TIMELINE_TAKEOVER_SHIFT) >= 0;
}

uint64_t timelines_last_changed(const struct timelines *l)
{
        for (size_t i = l->count; i > 0; i--)
                if (l->entries[i - 1].version > 1)
                        return l->entries[i - 1].timeline;
        return 0;
}

void timelines_encode(struct writer *w, const struct timelines *l)
{
        writer_put_u16(w, (uint16_t)l->count);
        for (size_t i = 0; i < l->count; i++) {
                writer_put_u64(w, l->entries[i].timeline);
                writer_put_u64(w, l->entries[i].version);
        }
}

void timelines_decode(struct reader *r, struct timelines *ret_lines)
{
        struct timelines *l = ret_lines;
        uint64_t before = 0;

        l->count = reader_get_u16(r);
        if (l->count > TIMELINES_MAX)
                r->failed = true;
        for (size_t i = 0; i < l->count && !r->failed; i++) {
                l->entries[i].timeline = reader_get_u64(r);
                l->entries[i].version = reader_get_u64(r);
                r->failed |= l->entries[i].timeline <= before;
                before = l->entries[i].timeline;
        }
        if (r->failed)
                l->count = 0;
}
