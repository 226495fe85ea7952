/* Records, for each continuously changing file, how long its read has been postponed and until when scans
 * skip it. The table has a fixed size. */
#include "resource/mirror/scan/busy_files.h"

#include "base/text.h"

#include <stdlib.h>

#define SLOT_COUNT        4096
#define HASH_PROBE_LENGTH 8 /* number of consecutive hash table slots that are searched for a file */
/* a file that keeps changing is read anyway after it has been postponed for this many ns */
#define READ_DEFER_MAX_NS 300000000LL
/* reading a new file that is still being written may be postponed longer, by this many ns per byte of its
 * size */
#define NEW_FILE_NS_PER_BYTE 100
/* upper limit in ns for the additional delay that NEW_FILE_NS_PER_BYTE gives */
#define NEW_FILE_DEFER_MAX_NS 10000000000U
/* minimum time in ns for which scans skip a continuously changing file after reading it */
#define COOLDOWN_MIN_NS 1000000000LL
/* after reading a continuously changing file, scans skip it for this multiple of the time that the read
 * took */
#define COOLDOWN_FACTOR 10

struct busy_files {
        struct slot {
                /* Hash of the path, or 0 if the slot is free. A collision only makes two files share one
                 * cooldown period. */
                uint32_t id;
                int64_t since, cooldown_until, last_used;
        } slot[SLOT_COUNT];
};

struct busy_files *busy_files_new(void)
{
        return calloc(1, sizeof(struct busy_files));
}

void busy_files_free(struct busy_files *b)
{
        free(b);
}

static uint32_t path_id(const char *dir, const char *name)
{
        uint32_t id = text_hash(dir) * 31 + text_hash(name);

        return id ? id : 1;
}

/* Returns the index of the slot that holds `id`. If there is none, returns the least recently used of the
 * HASH_PROBE_LENGTH slots in which `id` may be stored. */
static size_t find_slot_index(const struct busy_files *b, uint32_t id)
{
        size_t oldest = id % SLOT_COUNT;

        for (size_t i = 0; i < HASH_PROBE_LENGTH; i++) {
                size_t at = (id + i) % SLOT_COUNT;
                if (b->slot[at].id == id)
                        return at;
                if (b->slot[at].last_used < b->slot[oldest].last_used)
                        oldest = at;
        }
        return oldest;
}

static const struct slot *find_slot(const struct busy_files *b, uint32_t id)
{
        const struct slot *s = &b->slot[find_slot_index(b, id)];

        return s->id == id ? s : NULL;
}

/* Returns the slot for `id`, evicting another file if necessary. The evicted file's waiting time restarts,
 * which only delays its replication a little. */
static struct slot *acquire_slot(struct busy_files *b, uint32_t id, int64_t now)
{
        struct slot *s = &b->slot[find_slot_index(b, id)];

        if (s->id != id)
                *s = (struct slot){.id = id, .since = now};
        s->last_used = now;
        return s;
}

bool busy_files_record_deferral(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                                uint64_t size)
{
        int64_t more =
                (int64_t)(size < NEW_FILE_DEFER_MAX_NS / NEW_FILE_NS_PER_BYTE ? size * NEW_FILE_NS_PER_BYTE
                                                                              : NEW_FILE_DEFER_MAX_NS);

        return now_ns - acquire_slot(b, path_id(dir, name), now_ns)->since > READ_DEFER_MAX_NS + more;
}

void busy_files_start_cooldown(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                               int64_t took_ns)
{
        int64_t rest = COOLDOWN_FACTOR * took_ns;

        acquire_slot(b, path_id(dir, name), now_ns)->cooldown_until =
                now_ns + (rest > COOLDOWN_MIN_NS ? rest : COOLDOWN_MIN_NS);
}

bool busy_files_in_cooldown(const struct busy_files *b, const char *dir, const char *name, int64_t now_ns)
{
        const struct slot *s = find_slot(b, path_id(dir, name));

        return s && now_ns < s->cooldown_until;
}

void busy_files_end_cooldowns(struct busy_files *b)
{
        for (size_t i = 0; i < SLOT_COUNT; i++)
                b->slot[i].cooldown_until = 0;
}

void busy_files_remove(struct busy_files *b, const char *dir, const char *name)
{
        uint32_t id = path_id(dir, name);

        if (find_slot(b, id))
                b->slot[find_slot_index(b, id)] = (struct slot){0};
}
