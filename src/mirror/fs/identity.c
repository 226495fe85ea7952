/* Caches user and group lookups, which a background thread performs and refreshes. */
#include "mirror/fs/identity.h"

#include "base/instant.h"
#include "base/text.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <grp.h>
#include <pthread.h>
#include <pwd.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LOOKUP_TIMEOUT_S   2
#define REFRESH_INTERVAL_S 10 /* minimum interval between two refreshes of the cache */
/* the pause between two refreshes of the cache is extended by this multiple of the time that the last refresh
 * took */
#define REFRESH_PAUSE_FACTOR    100
#define NAME_SERVICE_BUFFER_MAX (16 << 20)

/* A cached lookup. Entries are never removed, and their key (`by_name` and the name or ID) never changes. */
struct cached_identity_lookup {
        struct cached_identity_lookup *next;
        bool by_name;
        struct identity identity;
        enum identity_result result;
};

static struct {
        pthread_mutex_t lock;
        pthread_cond_t cond;
        bool started;
        void *index;
        struct cached_identity_lookup *first, *last, *unresolved;
        size_t count;
        struct cached_identity_lookup overflow; /* looks up one ID at a time when the cache is full */
        bool overflow_requested;
        uint64_t generation;
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER, .cond = PTHREAD_COND_INITIALIZER};

static int compare_lookups(const void *x, const void *y)
{
        const struct cached_identity_lookup *a = x, *b = y;
        int order = 2 * (a->by_name - b->by_name) + (a->identity.is_group - b->identity.is_group) * 4;

        if (order != 0)
                return order;
        return a->by_name ? strcmp(a->identity.name, b->identity.name)
                          : (a->identity.id > b->identity.id) - (a->identity.id < b->identity.id);
}

/* Queries the name service. Returns 0, ENOENT, or another errno. */
static int query_name_service(bool by_name, struct identity *i, char *buffer, size_t size)
{
        struct passwd user, *u = nullptr;
        struct group group, *g = nullptr;
        int error;

        if (i->is_group)
                error = by_name ? getgrnam_r(i->name, &group, buffer, size, &g)
                                : getgrgid_r(i->id, &group, buffer, size, &g);
        else
                error = by_name ? getpwnam_r(i->name, &user, buffer, size, &u)
                                : getpwuid_r(i->id, &user, buffer, size, &u);
        if (!u && !g)
                return error && error != ESRCH ? error : ENOENT;
        if (by_name)
                i->id = u ? u->pw_uid : g->gr_gid;
        return by_name || text_copy(i->name, sizeof(i->name), u ? u->pw_name : g->gr_name) ? 0 : ENOENT;
}

/* Performs one lookup. The caller holds the lock, which is released during the query. A failed lookup leaves
 * the previous result in place. */
static void resolve_lookup(struct cached_identity_lookup *q)
{
        struct identity i = q->identity;
        int error = ERANGE;

        pthread_mutex_unlock(&cache.lock);
        for (size_t size = 16384; error == ERANGE && size <= NAME_SERVICE_BUFFER_MAX; size *= 4) {
                char *buffer = malloc(size);
                error = buffer ? query_name_service(q->by_name, &i, buffer, size) : ENOMEM;
                free(buffer);
        }
        pthread_mutex_lock(&cache.lock);
        if (error && error != ENOENT)
                return;
        enum identity_result result = error ? IDENTITY_NOT_FOUND : IDENTITY_FOUND;
        cache.generation +=
                result != q->result || i.id != q->identity.id || strcmp(i.name, q->identity.name) != 0;
        q->result = result;
        q->identity = i;
        pthread_cond_broadcast(&cache.cond);
}

static struct timespec deadline_after(int64_t seconds)
{
        struct timespec t;

        clock_gettime(CLOCK_MONOTONIC, &t);
        t.tv_sec += seconds;
        return t;
}

static struct cached_identity_lookup *add_lookup(const struct cached_identity_lookup *key)
{
        struct cached_identity_lookup *q = malloc(sizeof(*q));

        if (!q)
                return nullptr;
        *q = *key;
        if (!tsearch(q, &cache.index, compare_lookups)) {
                free(q);
                return nullptr;
        }
        *(cache.last ? &cache.last->next : &cache.first) = q;
        cache.last = q;
        cache.count++;
        cache.unresolved = cache.unresolved ? cache.unresolved : q;
        pthread_cond_broadcast(&cache.cond);
        return q;
}

static void resolve_overflow_lookup(void)
{
        resolve_lookup(&cache.overflow);
        if (cache.overflow.result == IDENTITY_FOUND && !add_lookup(&cache.overflow))
                cache.overflow.result = IDENTITY_PENDING;
        cache.overflow_requested = false;
        pthread_cond_broadcast(&cache.cond);
}

static void *run_lookup_thread(void *user)
{
        struct timespec due = deadline_after(REFRESH_INTERVAL_S);
        struct cached_identity_lookup *again = nullptr;
        instant began = instant_now();

        pthread_mutex_lock(&cache.lock);
        for (;;) {
                struct cached_identity_lookup *q = cache.unresolved;
                if (cache.overflow_requested) {
                        resolve_overflow_lookup();
                } else if (q) {
                        cache.unresolved = q->next;
                        resolve_lookup(q);
                } else if (again) {
                        resolve_lookup(again);
                        again = again->next;
                        due = deadline_after(REFRESH_INTERVAL_S +
                                             REFRESH_PAUSE_FACTOR * span_between(began, instant_now()).us /
                                                     1000000);
                } else if (pthread_cond_clockwait(&cache.cond, &cache.lock, CLOCK_MONOTONIC, &due) ==
                           ETIMEDOUT) {
                        again = cache.first;
                        began = instant_now();
                        due = deadline_after(REFRESH_INTERVAL_S);
                }
        }
        return nullptr;
}

/* Looks up an ID while the cache is full, using the single spare entry `cache.overflow`. The caller holds the
 * lock, and the result is valid until the lock is released. Returns NULL if there is no result yet. */
static const struct cached_identity_lookup *request_overflow_lookup(const struct cached_identity_lookup *key,
                                                                    const struct timespec *until)
{
        bool asked = false;

        do {
                struct cached_identity_lookup **known = tfind(key, &cache.index, compare_lookups);
                if (known)
                        return *known;
                if (cache.overflow_requested)
                        continue;
                if (asked && compare_lookups(&cache.overflow, key) == 0)
                        return cache.overflow.result == IDENTITY_NOT_FOUND ? &cache.overflow : nullptr;
                cache.overflow = *key;
                cache.overflow_requested = asked = true;
                pthread_cond_broadcast(&cache.cond);
        } while (pthread_cond_clockwait(&cache.cond, &cache.lock, CLOCK_MONOTONIC, until) == 0);
        return nullptr;
}

static enum identity_result find_identity(bool by_name, struct identity *i, bool wait)
{
        struct cached_identity_lookup key = {.by_name = by_name, .identity = *i};
        struct timespec until = deadline_after(LOOKUP_TIMEOUT_S);

        pthread_mutex_lock(&cache.lock);
        cache.started = cache.started || mirror_start_thread(run_lookup_thread, nullptr) == 0;
        struct cached_identity_lookup **known = tfind(&key, &cache.index, compare_lookups);
        const struct cached_identity_lookup *q = known ? *known
                                                 : by_name || cache.count < IDENTITY_CACHE_MAX
                                                         ? add_lookup(&key)
                                                 : wait ? request_overflow_lookup(&key, &until)
                                                        : nullptr;
        while (q && wait && q->result == IDENTITY_PENDING)
                wait = pthread_cond_clockwait(&cache.cond, &cache.lock, CLOCK_MONOTONIC, &until) == 0;
        enum identity_result result = q ? q->result : IDENTITY_PENDING;
        if (result == IDENTITY_FOUND)
                *i = q->identity;
        pthread_mutex_unlock(&cache.lock);
        return result;
}

enum identity_result identity_find_name(struct identity *i, bool wait)
{
        return find_identity(false, i, wait);
}

enum identity_result identity_find_id(struct identity *i, bool wait)
{
        return find_identity(true, i, wait);
}

uint64_t identity_generation(void)
{
        pthread_mutex_lock(&cache.lock);
        uint64_t generation = cache.generation;
        pthread_mutex_unlock(&cache.lock);
        return generation;
}
