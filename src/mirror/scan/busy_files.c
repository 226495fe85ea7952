/* Keeps the files whose read has been postponed in a hash table. */
#include "mirror/scan/busy_files.h"

#include "base/clock.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define BUCKET_COUNT 1024
/* a file that keeps changing is read anyway after it has been postponed for this many ns */
#define READ_DEFER_MAX_NS 300000000LL
/* reading a new file that is still being written may be postponed longer, by this many ns per byte of its
 * size */
#define NEW_FILE_NS_PER_BYTE 100
/* after this many ns, a new file that has not grown is read, and an entry that no scan has used is removed */
#define IDLE_MAX_NS 10000000000LL
/* minimum time in ns for which scans skip a continuously changing file after reading it */
#define COOLDOWN_MIN_NS 1000000000LL
/* after reading a continuously changing file, scans skip it for this multiple of the time that the read
 * took */
#define COOLDOWN_FACTOR 10

struct busy_files {
        LIST_HEAD(busy_file_list, busy_file) all, bucket[BUCKET_COUNT];
};

struct busy_files *busy_files_new(void)
{
        return calloc(1, sizeof(struct busy_files));
}

static void remove_file(struct busy_file *f)
{
        LIST_REMOVE(f, in_table);
        LIST_REMOVE(f, in_bucket);
        free(f);
}

void busy_files_clear(struct busy_files *b)
{
        for (struct busy_file *f = LIST_FIRST(&b->all), *next; f; f = next) {
                next = LIST_NEXT(f, in_table);
                remove_file(f);
        }
}

void busy_files_free(struct busy_files *b)
{
        if (b)
                busy_files_clear(b);
        free(b);
}

struct busy_file *busy_files_next(const struct busy_files *b, const struct busy_file *f)
{
        return f ? LIST_NEXT(f, in_table) : LIST_FIRST(&b->all);
}

static struct busy_file *find_file(const struct busy_files *b, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];

        if (LIST_EMPTY(&b->all) || !item_path_join(dir, name, path))
                return nullptr;
        struct busy_file *f = LIST_FIRST(&b->bucket[text_hash(path) % BUCKET_COUNT]);
        while (f && strcmp(f->path, path) != 0)
                f = LIST_NEXT(f, in_bucket);
        return f;
}

struct busy_file *busy_files_add(struct busy_files *b, const char *dir, const char *name)
{
        struct busy_file *f = find_file(b, dir, name);
        char path[ITEM_PATH_SIZE];

        if (!f && item_path_join(dir, name, path) && (f = calloc(1, sizeof(*f) + strlen(path) + 1))) {
                memcpy(f->path, path, strlen(path) + 1);
                LIST_INSERT_HEAD(&b->all, f, in_table);
                LIST_INSERT_HEAD(&b->bucket[text_hash(path) % BUCKET_COUNT], f, in_bucket);
        }
        if (f)
                f->used_ns = clock_now_ns(CLOCK_MONOTONIC);
        return f;
}

/* --- When a file is read --- */

bool busy_files_record_deferral(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                                uint64_t size)
{
        struct busy_file *f = busy_files_add(b, dir, name);

        if (!f)
                return true;
        if (!f->deferred_ns)
                f->deferred_ns = f->grown_ns = now_ns;
        if (size > f->size) {
                f->size = size;
                f->grown_ns = now_ns;
        }
        return now_ns - f->grown_ns > IDLE_MAX_NS ||
               (now_ns - f->deferred_ns - READ_DEFER_MAX_NS) / NEW_FILE_NS_PER_BYTE > (int64_t)size;
}

void busy_files_start_cooldown(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                               int64_t took_ns)
{
        struct busy_file *f = busy_files_add(b, dir, name);
        int64_t rest = COOLDOWN_FACTOR * took_ns;

        if (f && !f->deferred_ns)
                f->deferred_ns = f->grown_ns = now_ns;
        if (f)
                f->cooldown_until_ns = now_ns + (rest > COOLDOWN_MIN_NS ? rest : COOLDOWN_MIN_NS);
}

bool busy_files_in_cooldown(const struct busy_files *b, const char *dir, const char *name, int64_t now_ns)
{
        const struct busy_file *f = find_file(b, dir, name);

        return f && now_ns < f->cooldown_until_ns;
}

bool busy_files_expects_data(const struct busy_files *b, const char *dir, const char *name, int64_t now_ns)
{
        const struct busy_file *f = find_file(b, dir, name);

        return f && now_ns < f->fill.until_ns;
}

void busy_files_end_cooldowns(struct busy_files *b)
{
        for (struct busy_file *f = nullptr; (f = busy_files_next(b, f));)
                f->cooldown_until_ns = 0;
}

void busy_files_remove(struct busy_files *b, const char *dir, const char *name)
{
        struct busy_file *f = find_file(b, dir, name);

        if (!f)
                return;
        f->deferred_ns = f->cooldown_until_ns = f->used_ns = 0;
        f->size = 0;
}

/* --- Unpublished changes --- */

bool busy_files_set_pending(struct busy_files *b, const char *dir, const char *name, enum pending_type type,
                            int64_t since_ms)
{
        struct busy_file *f = type ? busy_files_add(b, dir, name) : find_file(b, dir, name);

        if (!f)
                return false;
        if (!(f->pending & PENDING_LAG))
                f->since_ms = since_ms;
        f->pending = type;
        f->stale = false;
        return true;
}

int64_t busy_files_get_change_time(const struct busy_files *b, const char *path, int64_t otherwise)
{
        const struct busy_file *f = find_file(b, "", path);

        return f && f->pending & PENDING_LAG ? f->since_ms : otherwise;
}

void busy_files_scan_begin(struct busy_files *b, unsigned types)
{
        for (struct busy_file *f = nullptr; (f = busy_files_next(b, f));)
                f->stale = f->pending & types;
}

void busy_files_scan_end(struct busy_files *b)
{
        int64_t idle = clock_now_ns(CLOCK_MONOTONIC) - IDLE_MAX_NS;

        for (struct busy_file *f = LIST_FIRST(&b->all), *next; f; f = next) {
                next = LIST_NEXT(f, in_table);
                if (f->stale)
                        f->pending = PENDING_NONE;
                if (!f->pending && f->used_ns < idle && f->cooldown_until_ns < idle &&
                    f->fill.until_ns < idle)
                        remove_file(f);
        }
}

const struct busy_file *busy_files_oldest_pending(const struct busy_files *b)
{
        const struct busy_file *oldest = nullptr;

        for (const struct busy_file *f = nullptr; (f = busy_files_next(b, f));)
                if (f->pending & PENDING_LAG && (!oldest || f->since_ms < oldest->since_ms))
                        oldest = f;
        return oldest;
}
