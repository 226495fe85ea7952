/* Keeps the waiting times and rest periods of busy files in a fixed-size table, which scans consult. */
#include "resource/mirror/scan/busy_files.h"

#include "base/text.h"

#include <stdlib.h>

#define SLOTS    4096
#define NEAR     8            /* number of consecutive slots in which a file may be stored */
#define PATIENCE 300000000LL  /* ns for which reading a file may be postponed */
#define NEW_BYTE 100          /* additional postponement for a new file, in ns per byte of its size */
#define NEW_MOST 10000000000U /* upper limit of that additional time, in ns */
#define REST     1000000000LL /* minimum rest period, in ns */
#define SHARE    10           /* rest period as a multiple of the time that the read took */

struct busy {
        struct slot {
                /* Hash of the path, or 0 if the slot is free. A collision only makes two files rest
                 * together. */
                uint32_t id;
                int64_t since, rests_until, used;
        } slot[SLOTS];
};

struct busy *busy_new(void)
{
        return calloc(1, sizeof(struct busy));
}

void busy_free(struct busy *b)
{
        free(b);
}

static uint32_t id_of(const char *dir, const char *name)
{
        uint32_t id = text_id(dir) * 31 + text_id(name);

        return id ? id : 1;
}

/* Returns the index of the slot that holds `id`. If there is none, returns the least recently used of the
 * NEAR slots in which `id` may be stored. */
static size_t place(const struct busy *b, uint32_t id)
{
        size_t oldest = id % SLOTS;

        for (size_t i = 0; i < NEAR; i++) {
                size_t at = (id + i) % SLOTS;
                if (b->slot[at].id == id)
                        return at;
                if (b->slot[at].used < b->slot[oldest].used)
                        oldest = at;
        }
        return oldest;
}

static const struct slot *find(const struct busy *b, uint32_t id)
{
        const struct slot *s = &b->slot[place(b, id)];

        return s->id == id ? s : NULL;
}

/* Returns the slot for `id`, evicting another file if necessary. The evicted file's waiting time restarts,
 * which only delays its publication a little. */
static struct slot *take(struct busy *b, uint32_t id, int64_t now)
{
        struct slot *s = &b->slot[place(b, id)];

        if (s->id != id)
                *s = (struct slot){.id = id, .since = now};
        s->used = now;
        return s;
}

bool busy_note(struct busy *b, const char *dir, const char *name, int64_t now_ns, uint64_t size)
{
        int64_t more = (int64_t)(size < NEW_MOST / NEW_BYTE ? size * NEW_BYTE : NEW_MOST);

        return now_ns - take(b, id_of(dir, name), now_ns)->since > PATIENCE + more;
}

void busy_took(struct busy *b, const char *dir, const char *name, int64_t now_ns, int64_t took_ns)
{
        int64_t rest = SHARE * took_ns;

        take(b, id_of(dir, name), now_ns)->rests_until = now_ns + (rest > REST ? rest : REST);
}

bool busy_rests(const struct busy *b, const char *dir, const char *name, int64_t now_ns)
{
        const struct slot *s = find(b, id_of(dir, name));

        return s && now_ns < s->rests_until;
}

void busy_wake(struct busy *b)
{
        for (size_t i = 0; i < SLOTS; i++)
                b->slot[i].rests_until = 0;
}

void busy_calm(struct busy *b, const char *dir, const char *name)
{
        uint32_t id = id_of(dir, name);

        if (find(b, id))
                b->slot[place(b, id)] = (struct slot){0};
}
