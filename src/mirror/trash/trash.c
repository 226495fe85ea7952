/* Moves deleted files into a replica's trash, and removes them again when they expire or space runs out
 * (mirror rule M30). */
#include "mirror/trash/trash.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <xxhash.h>

/* --- Shares ---
 *
 * Accounts for the space that the trash uses, and chooses which files to remove when space runs out.
 *
 * The entries of one user below one top-level directory form a share. The largest share loses its oldest
 * entries first, so that the deletions of one customer do not displace the files of the others. Shares are
 * found by a hash, so two of them are occasionally counted as one. The caller does all locking. */

#define TRASH_SHARE_COUNT             1024
#define TRASH_DIRECTORY_CHARGED_BYTES 4096

struct removal_candidate {
        char *id;
        int64_t deleted_ns;
        bool directory;
};

/* The next entries to be removed from the trash, all of which were deleted in the same minute. A zeroed
 * struct is empty. */
struct trash_queue {
        struct removal_candidate *victim;
        size_t count, capacity, next;
};

struct trash_share {
        int64_t bytes;
        /* the earliest minute of deletion (in seconds since 1970) for which the trash may have removable
         * entries of this user and directory; 0 if there is none */
        int64_t oldest_minute;
        bool queue_valid; /* the entries of `oldest_minute` have not changed since `queue` was filled */
        struct trash_queue queue;
};

/* The space that the trash uses, in total and per share (a user's files below one top-level directory). A
 * zeroed struct is empty. */
struct trash_usage {
        int64_t bytes;
        struct trash_share share[TRASH_SHARE_COUNT];
};

#define ENTRY_CHARGED_BYTES_MIN 1024

/* --- Queues --- */

/* Adds an entry to `queue`, which is a struct trash_queue. This is a trash_entry_fn. */
static bool queue_add(void *queue, const struct trash_entry *e)
{
        struct trash_queue *q = queue;

        if (!ARRAY_RESERVE(q->victim, q->capacity, q->count + 1))
                return false;
        q->victim[q->count] = (struct removal_candidate){
                .id = strdup(e->id), .deleted_ns = e->deleted_ns, .directory = S_ISDIR(e->st.st_mode)};
        return q->victim[q->count].id && ++q->count;
}

static int compare_removal_order(const void *a, const void *b)
{
        const struct removal_candidate *x = a, *y = b;

        if (x->directory != y->directory)
                return x->directory - y->directory;
        return x->directory ? strcmp(y->id, x->id)
                            : (x->deleted_ns > y->deleted_ns) - (x->deleted_ns < y->deleted_ns);
}

/* Sorts the queue for removal: files in the order of their deletion, and directories from the bottom up. If
 * the queue has any file, its directories are dropped from it, because files that enter the trash later may
 * need the attributes of those directories. */
static void queue_sort(struct trash_queue *q)
{
        if (q->count > 0)
                qsort(q->victim, q->count, sizeof(*q->victim), compare_removal_order);
        while (q->count > 0 && !q->victim[0].directory && q->victim[q->count - 1].directory)
                free(q->victim[--q->count].id);
}

static void queue_clear(struct trash_queue *q)
{
        for (size_t i = 0; i < q->count; i++)
                free(q->victim[i].id);
        free(q->victim);
        *q = (struct trash_queue){0};
}

/* --- Accounting --- */

/* Returns the number of bytes that a file or directory counts toward the trash's size limit. */
static int64_t entry_charged_bytes(const struct stat *st)
{
        return S_ISDIR(st->st_mode) ? TRASH_DIRECTORY_CHARGED_BYTES
                                    : MAX(st->st_blocks * 512, ENTRY_CHARGED_BYTES_MIN);
}

/* Returns the index in trash_usage.share to which a deleted file is charged. The index is a hash of the
 * file's owner and of the top-level directory of `path`. */
static size_t share_index(const char *path, const struct stat *st)
{
        size_t n = strcspn(path, "/");

        return XXH3_64bits_withSeed(path, path[n] || S_ISDIR(st->st_mode) ? n : 0, st->st_uid) %
               TRASH_SHARE_COUNT;
}

static struct trash_share *find_share(struct trash_usage *u, const char *id, const struct stat *st)
{
        const char *slash = strchr(id, '/');

        return &u->share[share_index(slash ? slash + 1 : "", st)];
}

static void add_to_share(struct trash_share *s, int64_t bytes, int64_t minute)
{
        s->bytes += bytes;
        if (minute <= 0 || (s->oldest_minute && s->oldest_minute < minute))
                return;
        s->oldest_minute = minute;
        s->queue_valid = false;
}

/* Adds an entry's size to the space in use. `id` is the entry's path relative to the trash directory. */
static void usage_add(struct trash_usage *u, const char *id, const struct stat *st)
{
        u->bytes += entry_charged_bytes(st);
        add_to_share(find_share(u, id, st), entry_charged_bytes(st), trash_parse_generation_time(id));
}

static void usage_subtract(struct trash_usage *u, const char *id, const struct stat *st)
{
        struct trash_share *s = find_share(u, id, st);
        int64_t cost = entry_charged_bytes(st);

        u->bytes = u->bytes > cost ? u->bytes - cost : 0;
        s->bytes = s->bytes > cost ? s->bytes - cost : 0;
}

static void usage_clear(struct trash_usage *u)
{
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                queue_clear(&u->share[i].queue);
        memset(u, 0, sizeof(*u));
}

/* --- Removing entries --- */

/* Removes the entry from the directory `trash`, and subtracts its size from `u`. Returns false if the entry
 * still exists. `early` means that the entry has not expired, so that its removal is recorded.
 *
 * No symbolic link is followed, because the directories in the trash keep their original owners, who are not
 * trusted. */
static bool usage_unlink_entry(struct trash_usage *u, int trash, const struct removal_candidate *v,
                               bool early)
{
        const char *id = v->id, *name;
        auto_close int at = tree_open_parent(trash, id, &name);
        struct stat st;

        if (at < 0)
                return at == -ENOENT;
        if (fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) == -1 ||
            unlinkat(at, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) == -1)
                return errno == ENOENT;
        usage_subtract(u, id, &st);
        if (early && !S_ISDIR(st.st_mode))
                trash_dropped_add(trash, id + TRASH_GENERATION_SIZE, v->deleted_ns,
                                  item_timespec_ns(&st.st_mtim));
        return true;
}

/* Returns true if a new entry of `cost` bytes can fit within the trash's size `limit`, if necessary after
 * evicting other entries. `share` identifies the entry's user and top-level directory. Every other share may
 * keep up to `cost` bytes, so that one large file cannot displace all files of other users. */
static bool usage_can_fit(const struct trash_usage *u, size_t share, int64_t cost, int64_t limit)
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
        size_t share = share_index(e->path, &e->st);

        return !l->selected[share] || queue_add(&l->usage->share[share].queue, e);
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
                        queue_clear(&s->queue);
        }
        trash_format_generation(largest->oldest_minute, 0, prefix);
        prefix[TRASH_GENERATION_SIZE - 2] = '\0';
        (void)trash_walk(trash, prefix, "", enqueue_if_selected, &l);
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                if (l.selected[i]) {
                        queue_sort(&u->share[i].queue);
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
        queue_clear(&s->queue);
}

/* In the comparison, `share` is also charged `cost` bytes for the entry that is about to be added. */
static struct trash_share *find_largest_share(struct trash_usage *u, size_t share, int64_t cost)
{
        struct trash_share *largest = nullptr;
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

/* Tries to remove the oldest entry of a share. Returns false if there is nothing left to try. */
static bool usage_evict_from_share(struct trash_usage *u, int trash, struct trash_share *s)
{
        while (s->oldest_minute) {
                if (s->queue.next < s->queue.count) {
                        if (usage_unlink_entry(u, trash, &s->queue.victim[s->queue.next++], true))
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

/* --- The trash --- */

#define CHECK_INTERVAL_US        500000
#define CHECKS_PER_RECORD_EXPIRY 120
#define CLOCK_STEP_MIN_NS        (60 * NS_PER_SECOND)
#define OVERDUE_MAX_NS           (3600 * NS_PER_SECOND) /* A reboot is shorter. */
/* interval at which the used space is counted again, because an administrator may remove files from the
 * trash */
#define RECOUNT_INTERVAL_NS    (3600 * NS_PER_SECOND)
#define GENERATIONS_PER_MINUTE 10 /* maximum number of deletions of one path that are kept per minute */
/* maximum size of a file that is copied if it can be neither moved nor reflinked */
#define COPY_BYTES_MAX             (4 << 20)
#define FREE_SPACE_RESERVE_DIVISOR 20           /* the trash must leave 1/20 of the file system free */
#define FREE_SPACE_RESERVE_MAX     (8ULL << 30) /* upper limit of the bytes that the trash must leave free */
#define FREE_INODE_RESERVE_MAX     200000       /* upper limit of the inodes that the trash must leave free */

struct trash {
        int64_t keep_ns, limit;
        pthread_mutex_t lock; /* protects the following fields and all changes to the directory */
        int dir;              /* descriptor of the trash directory, or -1 if it is not open */
        /* total space in use, and the part of it that was added since the last recount began */
        struct trash_usage used, added;
        int64_t recount_ns;
        bool is_counted; /* `used` includes the entries that the directory had when it was opened */
        /* no file in the trash was deleted before this time; INT64_MAX if the trash is empty */
        int64_t oldest_ns;

        /* the next entries to expire, all of which were deleted in the same minute */
        struct trash_queue queue;
        char minute[TRASH_GENERATION_SIZE];
        bool made_progress; /* at least one entry of `queue` was removed successfully */
        /* expiry skips the per-minute directories whose names sort up to this one, because their entries
         * could not be removed */
        char skip_through[TRASH_GENERATION_SIZE];
};

/* The trash that receives a deleted entry, and the tree and the ID mapping that the entry comes from. */
struct entry_origin {
        struct trash *trash;
        const struct mirror_tree *tree;
        struct id_map *id_map;
};

static void add_usage(struct trash *t, const char *id, const struct stat *st)
{
        usage_add(&t->used, id, st);
        usage_add(&t->added, id, st);
}

static void subtract_usage(struct trash *t, const char *id, const struct stat *st)
{
        usage_subtract(&t->used, id, st);
        usage_subtract(&t->added, id, st);
}

/* Returns true if the file system can take `bytes` more and still has the free space and inodes that the
 * trash must leave. A file system that reports no size or no number of inodes has no such limit. */
static bool has_free_space(const struct trash *t, uint64_t bytes)
{
        struct statvfs fs;

        if (fstatvfs(t->dir, &fs) == -1)
                return true;
        uint64_t reserve = (uint64_t)fs.f_blocks * fs.f_frsize / FREE_SPACE_RESERVE_DIVISOR,
                 inodes = fs.f_files / FREE_SPACE_RESERVE_DIVISOR;
        uint64_t available = (uint64_t)fs.f_bavail * fs.f_frsize;
        return (fs.f_blocks == 0 || available >= bytes + MIN(reserve, FREE_SPACE_RESERVE_MAX)) &&
               fs.f_favail >= MIN(inodes, FREE_INODE_RESERVE_MAX);
}

/* --- Removing the oldest entries --- */

static void fill_expiry_queue(struct trash *t)
{
        struct trash_queue *q = &t->queue;

        if (t->minute[0] && !t->made_progress)
                text_format(t->skip_through, sizeof(t->skip_through), "%s~", t->minute);
        queue_clear(&t->queue);
        t->made_progress = false;
        if (!trash_find_next_generation(t->dir, t->skip_through, t->minute)) {
                t->minute[0] = '\0';
                t->oldest_ns = INT64_MAX;
                if (!t->skip_through[0])
                        usage_clear(&t->used);
                return;
        }
        t->oldest_ns = trash_parse_generation_time(t->minute) * NS_PER_SECOND;
        t->minute[TRASH_GENERATION_SIZE - 2] = '\0';
        (void)trash_walk(t->dir, t->minute, "", queue_add, q);
        queue_sort(q);
}

/* Removes the oldest entry if it was deleted at `until_ns` or earlier. Returns false if there is no such
 * entry. */
static bool remove_oldest(struct trash *t, int64_t until_ns)
{
        while (t->dir != -1 && t->oldest_ns != INT64_MAX && t->oldest_ns <= until_ns) {
                if (t->queue.next == t->queue.count) {
                        fill_expiry_queue(t);
                        continue;
                }
                const struct removal_candidate *v = &t->queue.victim[t->queue.next];
                if (v->deleted_ns > until_ns)
                        return false;
                t->made_progress |= usage_unlink_entry(&t->used, t->dir, v, until_ns == INT64_MAX);
                t->queue.next++;
                return true;
        }
        return false;
}

/* Removes one entry before it expires, to make room for a new entry of `cost` bytes. `share` identifies the
 * new entry's user and top-level directory. Returns false if there is nothing to remove. */
static bool evict_entry(struct trash *t, size_t share, int64_t cost)
{
        for (struct trash_share *s; t->dir != -1 && (s = find_largest_share(&t->used, share, cost));)
                if (usage_evict_from_share(&t->used, t->dir, s))
                        return true;
        return remove_oldest(t, INT64_MAX);
}

/* Removes one entry if it was deleted by `until_ns`, if the trash exceeds `limit`, or if the disk has no room
 * for `bytes` more. Returns false if there was nothing to remove. The lock is released after each entry, so
 * that other threads can work between the calls. */
static bool remove_one_if_needed(struct trash *t, int64_t until_ns, int64_t limit, uint64_t bytes)
{
        LOCK_SCOPE(&t->lock);
        bool urgent = t->dir != -1 && t->oldest_ns != INT64_MAX &&
                      (t->used.bytes > limit || !has_free_space(t, bytes));
        return urgent ? evict_entry(t, 0, 0) : remove_oldest(t, until_ns);
}

void trash_reclaim_space(struct trash *t, uint64_t bytes)
{
        struct statvfs fs;

        if (!t)
                return;
        pthread_mutex_lock(&t->lock);
        bool can_fit = t->dir != -1 && fstatvfs(t->dir, &fs) == 0 &&
                       (uint64_t)fs.f_bfree * fs.f_frsize + (uint64_t)t->used.bytes >= bytes;
        pthread_mutex_unlock(&t->lock);
        while (can_fit && remove_one_if_needed(t, -1, INT64_MAX, bytes))
                ;
}

void trash_shrink_share(struct trash *t, const char *path, uid_t uid)
{
        struct trash_share *share = &t->used.share[share_index(path, &(struct stat){.st_uid = uid})];

        LOCK_SCOPE(&t->lock);
        for (int64_t half = share->bytes / 2; t->dir != -1 && share->bytes > half;)
                if (!usage_evict_from_share(&t->used, t->dir, share))
                        break;
}

static bool count_entry_usage(void *user, const struct trash_entry *e)
{
        usage_add(user, e->id, &e->st);
        return true;
}

/* Replaces the running account by `total`, the result of a walk, and the entries that were added during it. */
static void adopt_count(struct trash *t, const struct trash_usage *total)
{
        usage_clear(&t->used);
        t->used = *total;
        t->used.bytes += t->added.bytes;
        for (size_t i = 0; i < TRASH_SHARE_COUNT; i++)
                add_to_share(&t->used.share[i], t->added.share[i].bytes, t->added.share[i].oldest_minute);
        t->is_counted = t->recount_ns != 0; /* Another directory may have been opened during the walk. */
}

/* Recounts the used space without holding the lock. If entries are added or removed in the meantime, the
 * result can be too high. It then replaces the running account only if that is even higher, or incomplete. */
static void recount_used_space_if_due(struct trash *t)
{
        pthread_mutex_lock(&t->lock);
        int64_t now = clock_now_ns(CLOCK_REALTIME), before = t->used.bytes;
        auto_close int dir = t->dir != -1 && now >= t->recount_ns ? fcntl(t->dir, F_DUPFD_CLOEXEC, 0) : -1;
        if (dir != -1) {
                t->recount_ns = now + RECOUNT_INTERVAL_NS;
                usage_clear(&t->added);
        }
        pthread_mutex_unlock(&t->lock);
        if (dir == -1)
                return;
        struct trash_usage total = {0};
        (void)trash_walk(dir, "", "", count_entry_usage, &total);
        LOCK_SCOPE(&t->lock);
        bool is_exact = t->added.bytes == 0 && t->used.bytes == before;
        if (is_exact || !t->is_counted || total.bytes + t->added.bytes < t->used.bytes)
                adopt_count(t, &total);
        t->skip_through[0] = t->minute[0] = '\0';
        t->oldest_ns = 0;
        queue_clear(&t->queue);
}

int64_t trash_expiry_time(struct trash_clock *c, int64_t wall_ns, int64_t boot_ns, int64_t keep_ns)
{
        if (c->has_offset && wall_ns - boot_ns > c->offset_ns + CLOCK_STEP_MIN_NS)
                c->paused_until_ns = boot_ns + keep_ns;
        c->offset_ns = wall_ns - boot_ns;
        c->has_offset = true;
        return boot_ns < c->paused_until_ns ? -1 : wall_ns - keep_ns;
}

/* The clock might have stepped before this process started. A file that is long overdue therefore counts as a step. */
static struct trash_clock start_clock(const struct trash *t, int64_t boot_ns)
{
        char oldest[TRASH_GENERATION_SIZE];

        if (!trash_find_next_generation(t->dir, "", oldest))
                return (struct trash_clock){0};
        int64_t latest_ns = trash_parse_generation_time(oldest) * NS_PER_SECOND + t->keep_ns + OVERDUE_MAX_NS;
        return (struct trash_clock){.has_offset = true, .offset_ns = latest_ns - boot_ns};
}

/* Returns the time of deletion up to which files have expired, or -1. */
static int64_t read_clock(struct trash *t, struct trash_clock *clock)
{
        LOCK_SCOPE(&t->lock);
        int64_t boot_ns = clock_now_ns(CLOCK_BOOTTIME);

        if (t->dir == -1)
                return -1;
        if (!clock->has_offset)
                *clock = start_clock(t, boot_ns);
        return trash_expiry_time(clock, clock_now_ns(CLOCK_REALTIME), boot_ns, t->keep_ns);
}

static void *run_cleanup_thread(void *user)
{
        struct trash *t = user;
        struct trash_clock clock = {0};

        for (unsigned i = 0;; i++, usleep(CHECK_INTERVAL_US)) {
                int64_t expired = read_clock(t, &clock);
                recount_used_space_if_due(t);
                pthread_mutex_lock(&t->lock);
                if (t->dir != -1 && i % CHECKS_PER_RECORD_EXPIRY == 0)
                        trash_dropped_expire(t->dir, expired);
                pthread_mutex_unlock(&t->lock);
                while (remove_one_if_needed(t, expired, t->limit, 0))
                        ;
        }
        return nullptr;
}

/* --- The trash directory --- */

struct trash *trash_new(int64_t keep_ms, int64_t size_limit)
{
        struct trash *t = calloc(1, sizeof(*t));

        if (!t)
                return nullptr;
        t->keep_ns = keep_ms * 1000000;
        t->limit = keep_ms ? size_limit : 0;
        t->dir = -1;
        pthread_mutex_init(&t->lock, nullptr);
        if (mirror_start_thread(run_cleanup_thread, t) == 0)
                return t;
        free(t);
        return nullptr;
}

static void attach_to_tree(struct trash *t, const struct mirror_tree *tree, bool create)
{
        auto_close int dir = tree->root == -1 ? -1 : trash_open(tree, create);
        char oldest[TRASH_GENERATION_SIZE];
        struct stat old, new;

        if (dir < 0 && t->dir == -1)
                return;
        if (dir >= 0 && t->dir != -1 && fstat(dir, &new) == 0 && fstat(t->dir, &old) == 0 &&
            tree_is_same_file(&old, &new))
                return;
        cleanup_close(&t->dir);
        t->dir = dir < 0 ? -1 : take_fd(&dir);
        usage_clear(&t->used);
        t->is_counted = t->dir != -1 && !trash_find_next_generation(t->dir, "", oldest);
        t->recount_ns = t->oldest_ns = 0;
        t->skip_through[0] = t->minute[0] = '\0';
        queue_clear(&t->queue);
}

void trash_attach(struct trash *t, const struct mirror_tree *tree)
{
        if (pthread_mutex_trylock(&t->lock) != 0)
                return;
        attach_to_tree(t, tree, false);
        pthread_mutex_unlock(&t->lock);
}

/* --- Keeping deleted entries --- */

static void record_owners(const struct trash *t, const struct entry_origin *o, const char *id)
{
        auto_item struct item is = {0};
        auto_close int fd = o->id_map && o->id_map->by_name ? entry_open(t->dir, id, &is) : -1;

        if (fd >= 0)
                trash_record_owners(o->id_map, fd, &is);
}

/* Gives the directory `id` in the trash the attributes `is`, and marks it with TRASH_DELETED_XATTR or
 * TRASH_PARENT_XATTR. */
static void store_directory_attributes(struct trash *t, const struct entry_origin *o, int fd, const char *id,
                                       const struct item *is, const char *attribute)
{
        char record[64];
        size_t n = text_format(record, sizeof(record), "%lld %lld", (long long)clock_now_ns(CLOCK_REALTIME),
                               (long long)is->mtime);
        struct stat before, after;

        if (fstat(fd, &before) == -1)
                return;
        if (apply_file_attributes(fd, is) == 0) {
                record_owners(t, o, id);
                (void)fsetxattr(fd, attribute, record, n, 0);
        }
        if (fstat(fd, &after) == -1)
                return;
        subtract_usage(t, id, &before);
        add_usage(t, id, &after);
}

/* Counts and describes a directory that was just created to hold deleted entries. */
static void init_parent_directory(const void *user, int fd, const char *id, const struct item *original)
{
        const struct entry_origin *o = user;
        struct stat st;

        if (fstat(fd, &st) == 0)
                add_usage(o->trash, id, &st);
        if (original)
                store_directory_attributes(o->trash, o, fd, id, original, TRASH_PARENT_XATTR);
}

/* Opens or creates `dir` below the trash directory for the current minute. A minute has several such
 * directories (generations), and `digit` selects one. Sets `id` to the path relative to the trash. */
static int open_dir_in_current_generation(struct trash *t, const struct entry_origin *o, int digit,
                                          const char *dir, char id[static ITEM_PATH_SIZE])
{
        char generation[TRASH_GENERATION_SIZE];
        int64_t now = clock_now_ns(CLOCK_REALTIME) / NS_PER_SECOND;

        trash_format_generation(now, digit, generation);
        text_format(id, ITEM_PATH_SIZE, "%s%s%s", generation, dir[0] ? "/" : "", dir);
        t->oldest_ns = MIN(t->oldest_ns, now / 60 * 60 * NS_PER_SECOND);
        if (strcmp(generation, t->skip_through) <= 0)
                t->skip_through[0] = '\0';
        /* A directory that is queued for removal may gain entries here, and its removal then fails. Claim
         * progress, because fill_expiry_queue() would otherwise skip this minute's files as impossible to
         * remove. */
        t->made_progress = true;
        return trash_make_directories(t->dir, o->tree, id, init_parent_directory, o);
}

/* Moves or copies the file into the trash directory for the current minute and `digit`. Fails if the path
 * already exists there, except with the highest digit, where the file replaces the earlier one. */
static int store_file(struct trash *t, const struct entry_origin *o, int digit, int at, const char *file,
                      const char *path, bool copy)
{
        char dir[ITEM_PATH_SIZE], parent[ITEM_PATH_SIZE], id[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        auto_close int fd = open_dir_in_current_generation(t, o, digit, dir, parent);
        int error = -EXDEV;
        struct stat st;

        if (fd < 0)
                return fd;
        (void)item_path_join(parent, name, id); /* make_space_for_entry() has checked the length. */
        if (digit == GENERATIONS_PER_MINUTE - 1 && fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(fd, name, 0) == 0)
                subtract_usage(t, id, &st);
        if (!copy)
                error = renameat2(at, file, fd, name, RENAME_NOREPLACE) == -1 ? -errno : 0;
        if (error == -EXDEV) {
                auto_close int from = tree_open_entry(at, file);
                error = from < 0 ? -EOPNOTSUPP : entry_copy_file(from, fd, name, COPY_BYTES_MAX);
        }
        if (!error)
                record_owners(t, o, id);
        if (!error && fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
                add_usage(t, id, &st);
        return error;
}

static bool is_name_conflict(int error)
{
        return error == -EEXIST || error == -ENOTDIR || error == -ELOOP;
}

/* Removes old files from the trash until the new entry fits. Returns false if the entry cannot be kept. The
 * caller holds the lock. */
static bool make_space_for_entry(struct trash *t, const struct mirror_tree *tree, const char *path,
                                 const struct stat *st)
{
        size_t share = share_index(path, st);
        int64_t cost = entry_charged_bytes(st);

        if (t->dir == -1)
                attach_to_tree(t, tree, true);
        if (!usage_can_fit(&t->used, share, cost, t->limit) ||
            strlen(path) + TRASH_GENERATION_SIZE + 2 > ITEM_PATH_SIZE)
                return false;
        while (t->dir != -1 && (t->used.bytes + cost > t->limit || !has_free_space(t, 0)))
                if (!evict_entry(t, share, cost))
                        return false;
        return t->dir != -1;
}

bool trash_add_file(struct trash *t, const struct mirror_tree *tree, struct id_map *owners, int at,
                    const char *file, const char *path, bool copy)
{
        const struct entry_origin o = {.trash = t, .tree = tree, .id_map = owners};
        int error = -EEXIST;
        struct stat st;

        if (fstatat(at, file, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return false;
        LOCK_SCOPE(&t->lock);
        if (make_space_for_entry(t, tree, path, &st))
                for (int digit = 0; digit < GENERATIONS_PER_MINUTE && is_name_conflict(error); digit++)
                        error = store_file(t, &o, digit, at, file, path, copy);
        if (error && t->dir != -1) {
                (void)unlinkat(at, file, 0); /* The record may need this space. */
                trash_dropped_add(t->dir, path, clock_now_ns(CLOCK_REALTIME), item_timespec_ns(&st.st_mtim));
        }
        return !error;
}

void trash_add_directory(struct trash *t, const struct mirror_tree *tree, struct id_map *owners,
                         const char *path, const struct item *is)
{
        const struct entry_origin o = {.trash = t, .tree = tree, .id_map = owners};
        char id[ITEM_PATH_SIZE];
        auto_close int fd = -EEXIST;

        LOCK_SCOPE(&t->lock);
        if (make_space_for_entry(t, tree, path, &(struct stat){.st_mode = S_IFDIR, .st_uid = is->uid}))
                for (int digit = 0; digit < GENERATIONS_PER_MINUTE && is_name_conflict(fd); digit++)
                        fd = open_dir_in_current_generation(t, &o, digit, path, id);
        if (fd >= 0)
                store_directory_attributes(t, &o, fd, id, is, TRASH_DELETED_XATTR);
}
