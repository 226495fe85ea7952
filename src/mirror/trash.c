#include "mirror/trash.h"

#include "base/text.h"
#include "mirror/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define NS             1000000000LL
#define CHECK_EVERY_US 500000
#define RECOUNT_NS     (3600 * NS) /* an administrator may remove kept files */
#define DIGITS         10          /* deletions of one path that are kept from one minute */
#define DIRECTORY_COST 4096
#define LEAST_COST     1024
#define COPY_MAX       (4 << 20)    /* bytes of a file that is copied if it can be neither moved nor cloned */
#define RESERVE_SHARE  20           /* 1/20 of the file system stays free, */
#define RESERVE_MAX    (8ULL << 30) /* but no more bytes */
#define RESERVE_INODES 200000       /* or inodes than these */

struct victim {
        char *id;
        int64_t deleted_ns, cost;
        bool directory;
};

struct trash {
        int64_t keep_ns, limit;
        pthread_mutex_t lock; /* of the rest, and of all changes to the directory */
        int dir;              /* -1: not attached */
        int64_t used, added;  /* bytes; `added` counts from the start of the last recount */
        int64_t recount_ns;
        int64_t oldest_ns; /* nothing was deleted before this time; INT64_MAX: nothing is kept */

        /* The next entries to be removed. They are all from the oldest minute. */
        struct victim *queue;
        size_t count, capacity, next;
        char minute[TRASH_GENERATION];
        bool progress;               /* one of them could be removed */
        char skip[TRASH_GENERATION]; /* the generations up to this one cannot be emptied */
};

static int64_t wall_ns(void)
{
        struct timespec now;

        clock_gettime(CLOCK_REALTIME, &now);
        return item_time(&now);
}

static int64_t cost_of(const struct stat *st)
{
        int64_t bytes = st->st_blocks * 512;

        return S_ISDIR(st->st_mode) ? DIRECTORY_COST : bytes > LEAST_COST ? bytes : LEAST_COST;
}

static void charge(struct trash *t, int64_t cost)
{
        t->used += cost;
        t->added += cost;
}

/* A file system may report no size or no number of inodes; then it has no such limit. */
static bool has_room(const struct trash *t, uint64_t bytes)
{
        struct statvfs fs;

        if (fstatvfs(t->dir, &fs) == -1)
                return true;
        uint64_t reserve = (uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_SHARE,
                 inodes = fs.f_files / RESERVE_SHARE;
        uint64_t available = (uint64_t)fs.f_bavail * fs.f_frsize;
        return (fs.f_blocks == 0 || available >= bytes + (reserve < RESERVE_MAX ? reserve : RESERVE_MAX)) &&
               fs.f_favail >= (inodes < RESERVE_INODES ? inodes : RESERVE_INODES);
}

/* --- removing the oldest entries --- */

static void clear_queue(struct trash *t)
{
        for (size_t i = 0; i < t->count; i++)
                free(t->queue[i].id);
        free(t->queue);
        t->queue = NULL;
        t->count = t->capacity = t->next = 0;
}

static bool enqueue(void *user, const struct trash_entry *e)
{
        struct trash *t = user;

        if (t->count == t->capacity) {
                struct victim *larger = reallocarray(t->queue, 2 * t->capacity + 64, sizeof(*larger));

                if (!larger)
                        return false;
                t->queue = larger;
                t->capacity = 2 * t->capacity + 64;
        }
        t->queue[t->count] = (struct victim){.id = strdup(e->id),
                                             .deleted_ns = e->deleted_ns,
                                             .cost = cost_of(&e->st),
                                             .directory = S_ISDIR(e->st.st_mode)};
        return t->queue[t->count].id && ++t->count;
}

/* Files in the order of their deletion, then directories from the bottom up. */
static int compare_victims(const void *a, const void *b)
{
        const struct victim *x = a, *y = b;

        if (x->directory != y->directory)
                return x->directory - y->directory;
        return x->directory ? strcmp(y->id, x->id)
                            : (x->deleted_ns > y->deleted_ns) - (x->deleted_ns < y->deleted_ns);
}

/* Directories are queued only when their minute has no files left, because files that are kept later may need their attributes. */
static void fill_queue(struct trash *t)
{
        if (t->minute[0] && !t->progress)
                text_format(t->skip, sizeof(t->skip), "%s~", t->minute);
        clear_queue(t);
        t->progress = false;
        if (!trash_first_generation(t->dir, t->skip, t->minute)) {
                t->minute[0] = '\0';
                t->oldest_ns = INT64_MAX;
                t->used = t->skip[0] ? t->used : 0;
                return;
        }
        t->oldest_ns = trash_generation_start(t->minute) * NS;
        t->minute[TRASH_GENERATION - 2] = '\0';
        (void)trash_walk(t->dir, t->minute, "", enqueue, t);
        if (t->count > 0)
                qsort(t->queue, t->count, sizeof(*t->queue), compare_victims);
        while (t->count > 0 && !t->queue[0].directory && t->queue[t->count - 1].directory)
                free(t->queue[--t->count].id);
}

/* Follows no symbolic link, because kept directories belong to their users. False: the entry still exists. */
static bool remove_victim(const struct trash *t, const struct victim *v)
{
        char dir[ITEM_PATH];
        const char *name = item_split(v->id, dir);
        int at = trash_directory(t->dir, dir);

        if (at < 0)
                return at == -ENOENT;
        bool removed = unlinkat(at, name, v->directory ? AT_REMOVEDIR : 0) == 0 || errno == ENOENT;
        close(at);
        return removed;
}

/* Removes the oldest entry, if that was deleted at `until_ns` or earlier. False: there is no such entry. */
static bool remove_oldest(struct trash *t, int64_t until_ns)
{
        while (t->dir != -1 && t->oldest_ns != INT64_MAX && t->oldest_ns <= until_ns) {
                if (t->next == t->count) {
                        fill_queue(t);
                        continue;
                }
                const struct victim *v = &t->queue[t->next];
                if (v->deleted_ns > until_ns)
                        return false;
                bool removed = remove_victim(t, v);
                t->progress |= removed;
                if (removed)
                        t->used = t->used > v->cost ? t->used - v->cost : 0;
                t->next++;
                return true;
        }
        return false;
}

/* Calls remove_oldest() once, and lets other threads work between the calls. */
static bool remove_one(struct trash *t, int64_t until_ns, int64_t limit, uint64_t bytes)
{
        pthread_mutex_lock(&t->lock);
        bool urgent = t->dir != -1 && t->oldest_ns != INT64_MAX && (t->used > limit || !has_room(t, bytes));
        bool removed = remove_oldest(t, urgent ? INT64_MAX : until_ns);
        pthread_mutex_unlock(&t->lock);
        return removed;
}

void trash_make_room(struct trash *t, uint64_t bytes)
{
        struct statvfs fs;

        if (!t)
                return;
        pthread_mutex_lock(&t->lock);
        bool can_fit = t->dir != -1 && fstatvfs(t->dir, &fs) == 0 &&
                       (uint64_t)fs.f_bfree * fs.f_frsize + (uint64_t)t->used >= bytes;
        pthread_mutex_unlock(&t->lock);
        while (can_fit && remove_one(t, -1, INT64_MAX, bytes))
                ;
}

bool trash_shrink(struct trash *t)
{
        if (!t)
                return false;
        pthread_mutex_lock(&t->lock);
        int64_t half = t->used / 2;
        bool removed = remove_oldest(t, INT64_MAX);
        pthread_mutex_unlock(&t->lock);
        while (remove_one(t, -1, half, 0))
                ;
        return removed;
}

static bool add_cost(void *user, const struct trash_entry *e)
{
        *(int64_t *)user += cost_of(&e->st);
        return true;
}

/* Runs without the lock. Files that are added meanwhile may be counted twice, which errs toward the limit. */
static void recount_when_due(struct trash *t)
{
        int64_t total = 0;

        pthread_mutex_lock(&t->lock);
        int dir = t->dir != -1 && wall_ns() >= t->recount_ns ? fcntl(t->dir, F_DUPFD_CLOEXEC, 0) : -1;
        if (dir != -1) {
                t->recount_ns = wall_ns() + RECOUNT_NS;
                t->added = 0;
        }
        pthread_mutex_unlock(&t->lock);
        if (dir == -1)
                return;
        (void)trash_walk(dir, "", "", add_cost, &total);
        close(dir);
        pthread_mutex_lock(&t->lock);
        t->used = total + t->added;
        t->skip[0] = t->minute[0] = '\0';
        t->oldest_ns = 0;
        clear_queue(t);
        pthread_mutex_unlock(&t->lock);
}

static void *maintain(void *user)
{
        struct trash *t = user;

        for (;; usleep(CHECK_EVERY_US)) {
                recount_when_due(t);
                while (remove_one(t, wall_ns() - t->keep_ns, t->limit, 0))
                        ;
        }
        return NULL;
}

/* --- the directory --- */

struct trash *trash_new(int64_t keep_ms, int64_t size_limit)
{
        struct trash *t = calloc(1, sizeof(*t));
        pthread_t thread;

        if (!t)
                return NULL;
        *t = (struct trash){.keep_ns = keep_ms * 1000000, .limit = keep_ms ? size_limit : 0, .dir = -1};
        pthread_mutex_init(&t->lock, NULL);
        if (pthread_create(&thread, NULL, maintain, t) == 0 && pthread_detach(thread) == 0)
                return t;
        free(t);
        return NULL;
}

static void attach(struct trash *t, const struct tree *tree, bool create)
{
        int dir = tree->root == -1 ? -1 : trash_open(tree, create);
        struct stat old, new;

        if (dir >= 0 && t->dir != -1 && fstat(dir, &new) == 0 && fstat(t->dir, &old) == 0 &&
            old.st_dev == new.st_dev && old.st_ino == new.st_ino) {
                close(dir);
                return;
        }
        if (t->dir != -1)
                close(t->dir);
        t->dir = dir < 0 ? -1 : dir;
        t->used = t->recount_ns = t->oldest_ns = 0;
        t->skip[0] = t->minute[0] = '\0';
        clear_queue(t);
}

void trash_attach(struct trash *t, const struct tree *tree)
{
        if (pthread_mutex_trylock(&t->lock) != 0)
                return;
        attach(t, tree, false);
        pthread_mutex_unlock(&t->lock);
}

/* --- keeping --- */

/* Returns a descriptor of the directory `id`, which is created with its parents if necessary, or a negative errno. */
static int make_directories(struct trash *t, const char *id)
{
        int fd = trash_directory(t->dir, id);
        char name[ITEM_NAME];

        if (fd != -ENOENT)
                return fd;
        fd = trash_directory(t->dir, "");
        for (size_t n; *id && fd >= 0; id += n + (id[n] == '/')) {
                n = strcspn(id, "/");
                text_format(name, sizeof(name), "%.*s", (int)n, id);
                if (mkdirat(fd, name, 0700) == 0)
                        charge(t, DIRECTORY_COST);
                int below = trash_directory(fd, name);
                close(fd);
                fd = below;
        }
        return fd;
}

/* The directory `dir` in one generation of this minute. */
static int open_generation(struct trash *t, int digit, const char *dir)
{
        char generation[TRASH_GENERATION], id[ITEM_PATH];
        int64_t now = wall_ns() / NS;

        trash_name_generation(now, digit, generation);
        if (!item_path(generation, dir, id))
                return -ENAMETOOLONG;
        if (t->oldest_ns > now / 60 * 60 * NS)
                t->oldest_ns = now / 60 * 60 * NS;
        if (strcmp(generation, t->skip) <= 0)
                t->skip[0] = '\0';
        t->progress = true; /* a directory that is not empty any more is no reason to skip its generation */
        return make_directories(t, id);
}

static int copy_content(int from, int to, off_t size)
{
        if (ioctl(to, FICLONE, from) == 0)
                return 0;
        if (size > COPY_MAX)
                return -EFBIG;
        for (ssize_t n; size > 0; size -= n)
                if ((n = copy_file_range(from, NULL, to, NULL, (size_t)size, 0)) <= 0)
                        return n == 0 ? -EIO : -errno;
        return 0;
}

static int copy_file_to(int at, const char *file, int dir, const char *name)
{
        struct item is;
        int from = trash_open_entry(at, file, &is);

        if (from < 0)
                return from;
        int to = is.kind == ITEM_FILE ? openat(dir, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600) : -1;
        int error = to == -1 ? -EOPNOTSUPP : copy_content(from, to, (off_t)is.size);
        error = error ? error : copy_dress(to, &is);
        if (!error)
                error = fsync(to) == -1 ? -errno : copy_name_file(to, dir, name);
        if (to != -1)
                close(to);
        close(from);
        item_done(&is);
        return error;
}

/* The last generation of a minute gives up its entry for a later deletion of the same path. */
static int store(struct trash *t, int digit, int at, const char *file, const char *path, bool copy)
{
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        int fd = open_generation(t, digit, dir), error = -EXDEV;
        struct stat st;

        if (fd < 0)
                return fd;
        if (digit == DIGITS - 1 && fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(fd, name, 0) == 0)
                charge(t, -cost_of(&st));
        if (!copy)
                error = renameat2(at, file, fd, name, RENAME_NOREPLACE) == -1 ? -errno : 0;
        if (error == -EXDEV)
                error = copy_file_to(at, file, fd, name);
        close(fd);
        return error;
}

static bool is_taken(int error)
{
        return error == -EEXIST || error == -ENOTDIR || error == -ELOOP;
}

/* Makes room for an entry. The lock is held. */
static bool admit(struct trash *t, const struct tree *tree, const char *path, int64_t cost)
{
        if (cost > t->limit || strlen(path) + TRASH_GENERATION + 2 > ITEM_PATH)
                return false;
        if (t->dir == -1)
                attach(t, tree, true);
        while (t->dir != -1 && (t->used + cost > t->limit || !has_room(t, 0)))
                if (!remove_oldest(t, INT64_MAX))
                        return false;
        return t->dir != -1;
}

bool trash_keep(struct trash *t, const struct tree *tree, int at, const char *file, const char *path,
                bool copy)
{
        int error = -EEXIST;
        struct stat st;

        if (fstatat(at, file, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return false;
        pthread_mutex_lock(&t->lock);
        if (admit(t, tree, path, cost_of(&st)))
                for (int digit = 0; digit < DIGITS && is_taken(error); digit++)
                        error = store(t, digit, at, file, path, copy);
        if (!error)
                charge(t, cost_of(&st));
        pthread_mutex_unlock(&t->lock);
        return !error;
}

void trash_keep_directory(struct trash *t, const struct tree *tree, const char *path, const struct item *is)
{
        char record[64];
        size_t n =
                text_format(record, sizeof(record), "%lld %lld", (long long)wall_ns(), (long long)is->mtime);
        int fd = -EEXIST;

        pthread_mutex_lock(&t->lock);
        if (admit(t, tree, path, DIRECTORY_COST))
                for (int digit = 0; digit < DIGITS && is_taken(fd); digit++)
                        fd = open_generation(t, digit, path);
        if (fd >= 0 && copy_dress(fd, is) == 0)
                (void)fsetxattr(fd, TRASH_RECORD, record, n, 0);
        if (fd >= 0)
                close(fd);
        pthread_mutex_unlock(&t->lock);
}
