/* Counts the trash's space for each pair of user and top-level directory (a "share"), and evicts entries from
 * the share that uses the most. */
#include "resource/mirror/trash/usage.h"

#include "resource/mirror/trash/dropped.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#define ENTRY_CHARGED_BYTES_MIN 1024

/* --- Queues --- */

bool trash_queue_add(void *queue, const struct trash_entry *e)
{
        struct trash_queue *q = queue;

        if (q->count == q->capacity) {
                struct trash_removal_candidate *larger =
                        reallocarray(q->victim, 2 * q->capacity + 64, sizeof(*larger));

                if (!larger)
                        return false;
                q->victim = larger;
                q->capacity = 2 * q->capacity + 64;
        }
        q->victim[q->count] = (struct trash_removal_candidate){
                .id = strdup(e->id), .deleted_ns = e->deleted_ns, .directory = S_ISDIR(e->st.st_mode)};
        return q->victim[q->count].id && ++q->count;
}

static int compare_removal_order(const void *a, const void *b)
{
        const struct trash_removal_candidate *x = a, *y = b;

        if (x->directory != y->directory)
                return x->directory - y->directory;
        return x->directory ? strcmp(y->id, x->id)
                            : (x->deleted_ns > y->deleted_ns) - (x->deleted_ns < y->deleted_ns);
}

void trash_queue_sort(struct trash_queue *q)
{
        if (q->count > 0)
                qsort(q->victim, q->count, sizeof(*q->victim), compare_removal_order);
        while (q->count > 0 && !q->victim[0].directory && q->victim[q->count - 1].directory)
                free(q->victim[--q->count].id);
}

void trash_queue_clear(struct trash_queue *q)
{
        for (size_t i = 0; i < q->count; i++)
                free(q->victim[i].id);
        free(q->victim);
        *q = (struct trash_queue){0};
}

/* --- Accounting --- */

int64_t trash_entry_charged_bytes(const struct stat *st)
{
        int64_t bytes = st->st_blocks * 512;

        return S_ISDIR(st->st_mode)              ? TRASH_DIRECTORY_CHARGED_BYTES
               : bytes > ENTRY_CHARGED_BYTES_MIN ? bytes
                                                 : ENTRY_CHARGED_BYTES_MIN;
}

size_t trash_share_index(const char *path, const struct stat *st)
{
        size_t n = strcspn(path, "/");

        return XXH3_64bits_withSeed(path, path[n] || S_ISDIR(st->st_mode) ? n : 0, st->st_uid) %
               TRASH_SHARE_COUNT;
}

static struct trash_share *find_share(struct trash_usage *u, const char *id, const struct stat *st)
{
        const char *slash = strchr(id, '/');

        return &u->share[trash_share_index(slash ? slash + 1 : "", st)];
}

static void add_to_share(struct trash_share *s, int64_t bytes, int64_t minute)
{
        s->bytes += bytes;
        if (minute <= 0 || (s->oldest_minute && s->oldest_minute < minute))
                return;
        s->oldest_minute = minute;
        s->queue_valid = false;
}

void trash_usage_add(struct trash_usage *u, const char *id, const struct stat *st)
{
        u->bytes += trash_entry_charged_bytes(st);
        add_to_share(find_share(u, id, st), trash_entry_charged_bytes(st), trash_parse_generation_time(id));
}

void trash_usage_subtract(struct trash_usage *u, const char *id, const struct stat *st)
{
        struct trash_share *s = find_share(u, id, st);
        int64_t cost = trash_entry_charged_bytes(st);

        u->bytes = u->bytes > cost ? u->bytes - cost : 0;
        s->bytes = s->bytes > cost ? s->bytes - cost : 0;
}

void trash_usage_merge(struct trash_usage *to, const struct trash_usage *from)
{
        to->bytes += from->bytes;
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                add_to_share(&to->share[i], from->share[i].bytes, from->share[i].oldest_minute);
}

void trash_usage_clear(struct trash_usage *u)
{
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                trash_queue_clear(&u->share[i].queue);
        memset(u, 0, sizeof(*u));
}

/* --- Removing entries --- */

/* No symbolic link is followed, because the directories in the trash keep their original owners, who are not
 * trusted. */
bool trash_usage_unlink_entry(struct trash_usage *u, int trash, const struct trash_removal_candidate *v,
                              bool early)
{
        const char *id = v->id;
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(id, dir);
        int at = trash_open_directory(trash, dir);
        struct stat st;

        if (at < 0)
                return at == -ENOENT;
        bool removed = fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                       unlinkat(at, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) == 0;
        bool gone = removed || errno == ENOENT;
        close(at);
        if (removed)
                trash_usage_subtract(u, id, &st);
        if (removed && early && !S_ISDIR(st.st_mode))
                trash_dropped_add(trash, id + TRASH_GENERATION_SIZE, v->deleted_ns,
                                  item_timespec_ns(&st.st_mtim));
        return gone;
}

bool trash_usage_can_fit(const struct trash_usage *u, size_t share, int64_t cost, int64_t limit)
{
        int64_t needed = cost;

        if (u->bytes + cost <= limit)
                return true;
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                if (i != share)
                        needed += u->share[i].bytes < cost ? u->share[i].bytes : cost;
        return needed <= limit;
}

struct share_selection {
        struct trash_usage *usage;
        bool selected[TRASH_SHARE_COUNT];
};

static bool enqueue_if_selected(void *user, const struct trash_entry *e)
{
        const struct share_selection *l = user;
        size_t share = trash_share_index(e->path, &e->st);

        return !l->selected[share] || trash_queue_add(&l->usage->share[share].queue, e);
}

/* Queues for eviction the oldest files of `largest`, the share (user and top-level directory) that uses the
 * most space. Shares of a similar size will probably be evicted from next, so the same directory walk fills
 * their queues too. */
static void fill_eviction_queues(struct trash_usage *u, int trash, const struct trash_share *largest)
{
        struct share_selection l = {.usage = u};
        char prefix[TRASH_GENERATION_SIZE];

        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++) {
                struct trash_share *s = &u->share[i];

                l.selected[i] = !s->queue_valid && s->oldest_minute == largest->oldest_minute &&
                                s->bytes >= largest->bytes / 2;
                if (l.selected[i])
                        trash_queue_clear(&s->queue);
        }
        trash_format_generation(largest->oldest_minute, 0, prefix);
        prefix[TRASH_GENERATION_SIZE - 2] = '\0';
        (void)trash_walk(trash, prefix, "", enqueue_if_selected, &l);
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                if (l.selected[i]) {
                        trash_queue_sort(&u->share[i].queue);
                        u->share[i].queue_valid = true;
                }
}

static void advance_oldest_minute(struct trash_share *s, int trash)
{
        char last[TRASH_GENERATION_SIZE], next[TRASH_GENERATION_SIZE];

        trash_format_generation(s->oldest_minute, 0, last);
        last[TRASH_GENERATION_SIZE - 2] = '~';
        s->oldest_minute =
                trash_find_next_generation(trash, last, next) ? trash_parse_generation_time(next) : 0;
        s->queue_valid = false;
        trash_queue_clear(&s->queue);
}

static struct trash_share *find_largest_share(struct trash_usage *u, size_t share, int64_t cost)
{
        struct trash_share *largest = NULL;
        int64_t maximum = 0;

        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++) {
                int64_t bytes = u->share[i].bytes + (i == share ? cost : 0);

                if (u->share[i].oldest_minute && u->share[i].bytes > 0 && bytes > maximum) {
                        largest = &u->share[i];
                        maximum = bytes;
                }
        }
        return largest;
}

bool trash_usage_evict_from_share(struct trash_usage *u, int trash, size_t share)
{
        for (struct trash_share *s = &u->share[share]; s->oldest_minute;) {
                if (s->queue.next < s->queue.count) {
                        if (trash_usage_unlink_entry(u, trash, &s->queue.victim[s->queue.next++], true))
                                s->queue_valid = false;
                        return true;
                }
                if (s->queue_valid)
                        advance_oldest_minute(s, trash);
                else
                        fill_eviction_queues(u, trash, s);
        }
        return false;
}

bool trash_usage_evict(struct trash_usage *u, int trash, size_t share, int64_t cost)
{
        for (struct trash_share *s; (s = find_largest_share(u, share, cost));)
                if (trash_usage_evict_from_share(u, trash, (size_t)(s - u->share)))
                        return true;
        return false;
}
