/* Keeps the primary's table of snapshots, and pins snapshots while a replica fetches them (mirror rule
 * M23). */
#include "mirror/snapshot/snapshot.h"

#include "base/text.h"
#include "mirror/lock.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define FETCH_FAILURE_SLOTS 8192
#define DESIRED_FD_LIMIT    65536

struct snapshot_table {
        pthread_mutex_t lock; /* protects everything that the connection threads read or write */
        size_t count;
        struct snapshot_file *bucket[SNAPSHOT_BUCKETS];
        struct fetch_failure {
                uint32_t id;
                int64_t at_ms;
        } fetch_failures[FETCH_FAILURE_SLOTS];
        int64_t slowest_ms;
        char slowest_path[ITEM_PATH_SIZE];
};

struct snapshot_pin {
        struct snapshot_pin *next;
        struct snapshot *snapshot;
        bool sent;
        char path[];
};

static uint32_t nonzero_path_hash(const char *path)
{
        uint32_t id = text_hash(path);

        return id ? id : 1;
}

struct snapshot *snapshot_new(int fd)
{
        struct snapshot *snapshot = calloc(1, sizeof(*snapshot));

        if (!snapshot) {
                close(fd);
                return nullptr;
        }
        snapshot->fd = fd;
        snapshot->references = 1;
        return snapshot;
}

void snapshot_release(struct snapshot *snapshot)
{
        if (!snapshot || atomic_fetch_sub(&snapshot->references, 1) > 1)
                return;
        close(snapshot->fd);
        free(snapshot->history.changed_in);
        free(snapshot);
}

/* --- The table --- */

struct snapshot_table *snapshots_new(void)
{
        struct snapshot_table *s = calloc(1, sizeof(*s));

        if (s)
                pthread_mutex_init(&s->lock, nullptr);
        return s;
}

void snapshots_free(struct snapshot_table *s)
{
        for (size_t i = 0; i < SNAPSHOT_BUCKETS; i++)
                while (s->bucket[i])
                        snapshots_remove(s, s->bucket[i]);
        pthread_mutex_destroy(&s->lock);
        free(s);
}

/* Returns the link that points to the entry, or the NULL link at the end of its bucket. */
static struct snapshot_file **find_entry(struct snapshot_table *s, const char *path)
{
        struct snapshot_file **at = &s->bucket[nonzero_path_hash(path) % SNAPSHOT_BUCKETS];

        while (*at && strcmp((*at)->path, path) != 0)
                at = &(*at)->next;
        return at;
}

struct snapshot_file *snapshots_find(struct snapshot_table *s, const char *path)
{
        return s->count > 0 ? *find_entry(s, path) : nullptr;
}

struct snapshot_file *snapshots_add(struct snapshot_table *s, const char *path)
{
        struct snapshot_file **at = find_entry(s, path);
        size_t size = strlen(path) + 1;
        struct snapshot_file *f = *at;
        struct rlimit files;

        /* An entry has at most two descriptors, and snapshots may use half of the process's limit. */
        if (f || (getrlimit(RLIMIT_NOFILE, &files) == 0 && s->count > files.rlim_cur / 4))
                return f;
        f = calloc(1, sizeof(*f) + size);
        if (!f)
                return nullptr;
        memcpy(f->path, path, size);
        LOCK_SCOPE(&s->lock);
        *at = f;
        s->count++;
        return f;
}

void snapshots_remove(struct snapshot_table *s, struct snapshot_file *f)
{
        pthread_mutex_lock(&s->lock);
        *find_entry(s, f->path) = f->next;
        s->count--;
        pthread_mutex_unlock(&s->lock);
        snapshot_release(f->current);
        snapshot_release(f->spare);
        page_tracker_end(&f->pages);
        free(f);
}

void snapshots_set_current(struct snapshot_table *s, struct snapshot_file *f, struct snapshot *snapshot)
{
        struct snapshot *previous = f->current;

        pthread_mutex_lock(&s->lock);
        f->read_failed = !snapshot;
        f->current = snapshot ? snapshot : previous;
        pthread_mutex_unlock(&s->lock);
        if (!snapshot)
                return;
        snapshot_release(f->spare);
        f->spare = previous && previous->updatable ? previous : nullptr;
        if (!f->spare)
                snapshot_release(previous);
}

struct snapshot *snapshots_take_spare(struct snapshot_file *f)
{
        struct snapshot *spare = f->spare;

        f->spare = nullptr;
        if (spare && spare->updatable && spare->references == 1) {
                free(spare->history.changed_in);
                spare->history = (struct page_history){0};
                return spare;
        }
        snapshot_release(spare);
        return nullptr;
}

void snapshots_for_each(struct snapshot_table *s, void (*visit)(void *user, struct snapshot_file *f),
                        void *user)
{
        for (size_t i = 0; s->count > 0 && i < SNAPSHOT_BUCKETS; i++)
                for (struct snapshot_file *f = s->bucket[i], *next; f; f = next) {
                        next = f->next;
                        visit(user, f);
                }
}

void snapshots_raise_fd_limit(void)
{
        struct rlimit files;

        if (getrlimit(RLIMIT_NOFILE, &files) == -1 || files.rlim_cur >= DESIRED_FD_LIMIT)
                return;
        files.rlim_cur = files.rlim_max < DESIRED_FD_LIMIT ? files.rlim_max : DESIRED_FD_LIMIT;
        (void)setrlimit(RLIMIT_NOFILE, &files);
}

int64_t snapshots_fetch_failure_age(struct snapshot_table *s, const char *path)
{
        uint32_t id = nonzero_path_hash(path);

        LOCK_SCOPE(&s->lock);
        struct fetch_failure missed = s->fetch_failures[id % FETCH_FAILURE_SLOTS];
        return missed.id == id ? mirror_now_ms() - missed.at_ms : INT64_MAX;
}

void snapshots_clear_fetch_failure(struct snapshot_table *s, const char *path)
{
        uint32_t id = nonzero_path_hash(path);

        LOCK_SCOPE(&s->lock);
        if (s->fetch_failures[id % FETCH_FAILURE_SLOTS].id == id)
                s->fetch_failures[id % FETCH_FAILURE_SLOTS].id = 0;
}

int64_t snapshots_take_max_latency(struct snapshot_table *s, char ret_path[static ITEM_PATH_SIZE])
{
        LOCK_SCOPE(&s->lock);
        int64_t ms = s->slowest_ms;
        text_copy(ret_path, ITEM_PATH_SIZE, s->slowest_path);
        s->slowest_ms = 0;
        return ms;
}

/* --- One connection --- */

static void record_latency(struct snapshot_table *s, const struct snapshot_pin *pin)
{
        int64_t took = mirror_now_ms() - pin->snapshot->since_ms;

        LOCK_SCOPE(&s->lock);
        /* Count the delay as lag only if the file has a newer snapshot by now. Otherwise the replica has the
         * latest content, however late it fetched the file. */
        const struct snapshot_file *f = snapshots_find(s, pin->path);
        if (f && f->current != pin->snapshot && took > s->slowest_ms) {
                s->slowest_ms = took;
                text_copy(s->slowest_path, sizeof(s->slowest_path), pin->path);
        }
}

void snapshot_reader_end_batch(struct snapshot_reader *r, bool complete)
{
        for (size_t i = 0; i < SNAPSHOT_BUCKETS; i++)
                while (r->pin[i]) {
                        struct snapshot_pin *pin = r->pin[i];
                        r->pin[i] = pin->next;
                        if (pin->sent && complete)
                                record_latency(r->snapshots, pin);
                        snapshot_release(pin->snapshot);
                        free(pin);
                }
        for (size_t i = 0; i < SNAPSHOT_REQUEST_SLOTS; i++) {
                r->failed[i] = complete ? 0 : r->requested[i] ? r->requested[i] : r->failed[i];
                r->requested[i] = 0;
        }
}

/* Pins the file's current snapshot for this batch. If `hash` is not NULL, the snapshot must have that
 * hash. */
static struct snapshot_pin *pin_current_snapshot(struct snapshot_reader *r, const char *path,
                                                 const uint8_t *hash, bool *ret_stuck)
{
        struct snapshot_table *s = r->snapshots;
        struct snapshot_pin *pin = nullptr, **bucket = &r->pin[nonzero_path_hash(path) % SNAPSHOT_BUCKETS];
        size_t size = strlen(path) + 1;

        LOCK_SCOPE(&s->lock);
        const struct snapshot_file *f = snapshots_find(s, path);
        *ret_stuck = f && f->read_failed;
        if (f && f->current && (!hash || memcmp(hash, f->current->hash, MIRROR_HASH_SIZE) == 0))
                pin = calloc(1, sizeof(*pin) + size);
        if (pin) {
                pin->snapshot = f->current;
                atomic_fetch_add(&pin->snapshot->references, 1);
                memcpy(pin->path, path, size);
                pin->next = *bucket;
                *bucket = pin;
        }
        return pin;
}

/* This function also detects failed transfers, which a replica does not report by name. A transfer counts as
 * failed if the replica requested the file in a batch that it could not complete, and the file is now
 * announced again. */
void snapshot_reader_pin_announced(struct snapshot_reader *r, const char *dir, const char *name,
                                   const uint8_t hash[static MIRROR_HASH_SIZE])
{
        struct snapshot_table *s = r->snapshots;
        char path[ITEM_PATH_SIZE];
        bool stuck;

        if (!item_path_join(dir, name, path))
                return;
        uint32_t id = nonzero_path_hash(path);
        if (r->failed[id % SNAPSHOT_REQUEST_SLOTS] == id) {
                r->failed[id % SNAPSHOT_REQUEST_SLOTS] = 0;
                pthread_mutex_lock(&s->lock);
                s->fetch_failures[id % FETCH_FAILURE_SLOTS] =
                        (struct fetch_failure){.id = id, .at_ms = mirror_now_ms()};
                pthread_mutex_unlock(&s->lock);
        }
        (void)pin_current_snapshot(r, path, hash, &stuck);
}

static struct snapshot_pin *find_pin(const struct snapshot_reader *r, const char *path)
{
        struct snapshot_pin *pin = r->pin[nonzero_path_hash(path) % SNAPSHOT_BUCKETS];

        while (pin && strcmp(pin->path, path) != 0)
                pin = pin->next;
        return pin;
}

const struct snapshot *snapshot_reader_find(const struct snapshot_reader *r, const char *dir,
                                            const char *name)
{
        char path[ITEM_PATH_SIZE];
        const struct snapshot_pin *pin = item_path_join(dir, name, path) ? find_pin(r, path) : nullptr;

        return pin ? pin->snapshot : nullptr;
}

int snapshot_reader_open(struct snapshot_reader *r, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];
        bool stuck = false;

        if (!item_path_join(dir, name, path))
                return -ENOENT;
        uint32_t id = nonzero_path_hash(path);
        struct snapshot_pin *pin = find_pin(r, path);
        r->requested[id % SNAPSHOT_REQUEST_SLOTS] = id;
        if (!pin)
                pin = pin_current_snapshot(r, path, nullptr, &stuck);
        if (!pin)
                return stuck ? -ESTALE : -ENOENT;
        pin->sent = true;
        int fd = fcntl(pin->snapshot->fd, F_DUPFD_CLOEXEC, 0);
        return fd == -1 ? -ESTALE : fd;
}
