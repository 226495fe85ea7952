/* The implementation of libhaven. It runs in applications, reads the status file that haven-core writes
 * (status_file.h), and watches that file for changes. It depends only on libc. */
#include "haven.h"

#include "api/library/lock_client.h"
#include "api/library/status_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define SOCKET_DEFAULT "/run/haven/haven.sock"
/* Interval between attempts to read the status file while havend is not running. */
#define RETRY_INTERVAL_US 500000
/* Polling interval if no inotify instance or watch is available. */
#define STATUS_FILE_POLL_INTERVAL_US 100000
#define DEFAULT_LOCK_GRACE_MS        10000
/* Maximum number of attempts to read a consistent snapshot of the status file. Retries are rare, because the
 * file changes only a few times a minute. */
#define SNAPSHOT_ATTEMPTS_MAX 100

struct haven {
        char path[PATH_MAX];
        int epoll, timer, notify;
        int watch;                             /* The inotify watch in `notify`, or -1. */
        int fd;                                /* The status file, or -1. */
        const struct status_file *status_file; /* The mapped status file, or NULL. */
        size_t size;                           /* Size of the mapping. */
        struct lock_connection *locks;
        int64_t wake_us; /* Expiry time of `timer`; 0 if it is not set. */
        /* The state of each group as haven_next() last reported it. */
        struct status_file_group reported[STATUS_FILE_GROUPS_MAX];
        uint32_t reported_count;
};

/* A consistent snapshot of the status file. */
struct status_snapshot {
        /* The snapshot is valid: havend is running, or has stopped so recently that the expiry times in the
         * status file have not passed. */
        bool valid;
        int64_t now_us, until_us, awake_until_us;
        uint32_t count;
        struct status_file_group group[STATUS_FILE_GROUPS_MAX];
};

/* These structures are part of the library's ABI, so their layout must not change. */
static_assert(sizeof(struct haven_role) == 88 && offsetof(struct haven_role, node) == 24, "the ABI");
static_assert(sizeof(struct haven_event) == 120 && offsetof(struct haven_event, role) == 32, "the ABI");

static int64_t now_us(void)
{
        struct timespec ts;

        clock_gettime(CLOCK_BOOTTIME, &ts);
        return ts.tv_sec * 1000000LL + ts.tv_nsec / 1000;
}

static void unmap_status_file(struct haven *h)
{
        if (h->watch != -1)
                inotify_rm_watch(h->notify, h->watch);
        if (h->status_file)
                munmap((void *)h->status_file, h->size);
        if (h->fd != -1)
                close(h->fd);
        h->status_file = nullptr;
        h->fd = h->watch = -1;
}

/* Returns false if the status file is from an earlier boot, in which case its times and groups are
 * meaningless. */
static bool is_from_current_boot(const struct status_file *file)
{
        char boot[sizeof(file->boot)] = {0};
        int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -1 : read(fd, boot, sizeof(boot) - 1);

        if (fd != -1)
                close(fd);
        if (n > 0 && boot[n - 1] == '\n')
                boot[n - 1] = '\0';
        return n <= 0 || strncmp(boot, file->boot, sizeof(boot)) == 0;
}

static bool is_status_file_valid(const struct haven *h)
{
        const struct status_file *file = h->status_file;

        return file->magic == STATUS_FILE_MAGIC && file->group_size >= sizeof(struct status_file_group) &&
               file->list_size >= offsetof(struct status_file_group_list, group) +
                                          (size_t)file->group_size * STATUS_FILE_GROUPS_MAX &&
               h->size >= offsetof(struct status_file, list) + 2 * (size_t)file->list_size &&
               is_from_current_boot(file);
}

/* Maps the status file if it exists, unless the current mapping is still valid. */
static void map_status_file(struct haven *h)
{
        struct stat st;

        if (h->fd != -1 && fstat(h->fd, &st) == 0 && st.st_nlink > 0)
                return;
        unmap_status_file(h);
        h->fd = open(h->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        if (h->fd == -1)
                return;
        void *map = MAP_FAILED;
        if (fstat(h->fd, &st) == 0 && S_ISREG(st.st_mode) && (size_t)st.st_size >= sizeof(struct status_file))
                map = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_SHARED, h->fd, 0);
        h->status_file = map == MAP_FAILED ? nullptr : map;
        h->size = (size_t)st.st_size;
        if (!h->status_file || !is_status_file_valid(h))
                unmap_status_file(h);
        else if (h->notify != -1) /* Deleting the file also raises IN_ATTRIB, because its link count drops. */
                h->watch = inotify_add_watch(h->notify, h->path, IN_ATTRIB | IN_DONT_FOLLOW);
}

static uint32_t copy_groups(const struct status_file *file, uint32_t serial, struct status_file_group *to)
{
        const char *list = (const char *)file->list + serial % 2 * (size_t)file->list_size;
        uint32_t count = ((const struct status_file_group_list *)list)->count;

        count = count < STATUS_FILE_GROUPS_MAX ? count : STATUS_FILE_GROUPS_MAX;
        for (uint32_t i = 0; i < count; i++)
                memcpy(&to[i],
                       list + offsetof(struct status_file_group_list, group) + (size_t)i * file->group_size,
                       sizeof(to[i]));
        return count;
}

/* Returns when the group's entry in the status file expires. After that time, the group counts as not running
 * on this node. */
static int64_t group_expiry_us(const struct status_snapshot *snapshot, const struct status_file_group *g)
{
        return g->everywhere ? snapshot->awake_until_us : snapshot->until_us;
}

/* Sets the state of a group to HAVEN_AWAY in the snapshot if the time returned by group_expiry_us() has
 * passed. */
static void expire_groups(struct status_snapshot *snapshot)
{
        for (uint32_t i = 0; i < snapshot->count; i++)
                if (snapshot->now_us >= group_expiry_us(snapshot, &snapshot->group[i]))
                        snapshot->group[i].state = HAVEN_AWAY;
}

/* Copies the status file into `snapshot`. The file has two lists of groups, and haven-core changes `serial` when it
 * makes the other list current. The copy is repeated if that happens while it is being made. */
static void read_snapshot(struct haven *h, struct status_snapshot *snapshot)
{
        map_status_file(h);
        struct status_file *file = (struct status_file *)h->status_file;

        snapshot->valid = false;
        snapshot->count = 0;
        snapshot->now_us = now_us();
        for (int i = 0; file && !snapshot->valid && i < SNAPSHOT_ATTEMPTS_MAX; i++) {
                uint32_t serial = atomic_load(&file->serial);
                snapshot->count = copy_groups(file, serial, snapshot->group);
                snapshot->until_us = atomic_load(&file->until_us);
                snapshot->awake_until_us = atomic_load(&file->awake_until_us);
                atomic_thread_fence(memory_order_acquire);
                snapshot->valid = serial == atomic_load_explicit(&file->serial, memory_order_relaxed);
        }
        if (snapshot->valid && snapshot->now_us >= snapshot->until_us &&
            snapshot->now_us >= snapshot->awake_until_us)
                snapshot->valid = false;
        if (!snapshot->valid)
                snapshot->count = 0;
        for (uint32_t i = 0; i < snapshot->count; i++)
                snapshot->group[i].name[HAVEN_NAME_SIZE - 1] = snapshot->group[i].node[HAVEN_NAME_SIZE - 1] =
                        '\0';
        expire_groups(snapshot);
}

static struct status_file_group *find_group(struct status_file_group *group, uint32_t count, const char *name)
{
        for (uint32_t i = 0; i < count; i++)
                if (strcmp(group[i].name, name) == 0)
                        return &group[i];
        return nullptr;
}

static void fill_role(const struct status_snapshot *snapshot, const struct status_file_group *g,
                      struct haven_role *role)
{
        *role = (struct haven_role){.state = g->state, .everywhere = g->everywhere, .token = g->token};
        if (g->state != HAVEN_AWAY)
                role->until_us = group_expiry_us(snapshot, g);
        memcpy(role->node, g->node, sizeof(role->node));
}

int haven_role(struct haven *h, const char *group, struct haven_role *ret_role)
{
        struct status_snapshot c;

        *ret_role = (struct haven_role){0};
        read_snapshot(h, &c);
        const struct status_file_group *g = find_group(c.group, c.count, group);
        if (g)
                fill_role(&c, g, ret_role);
        return g ? 0 : c.valid ? -ENOENT : -ENOTCONN;
}

int haven_fd(const struct haven *h)
{
        return h->epoll;
}

static void set_wakeup_timer(struct haven *h, int64_t us)
{
        struct itimerspec when = {.it_value = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000}};

        timerfd_settime(h->timer, TFD_TIMER_ABSTIME, &when, nullptr);
        h->wake_us = us;
}

/* Sets the timer to the next time at which a group's state expires, or at which a retry or poll is due.
 * inotify reports every change that haven-core makes. If haven-core fails, however, there is no notification.
 * The failure can be detected only when the expiry times in the status file pass. */
static void schedule_next_wakeup(struct haven *h, const struct status_snapshot *snapshot)
{
        int64_t due = !snapshot->valid ? snapshot->now_us + RETRY_INTERVAL_US
                      : h->watch == -1 ? snapshot->now_us + STATUS_FILE_POLL_INTERVAL_US
                                       : 0;

        for (uint32_t i = 0; i < snapshot->count; i++)
                if (snapshot->group[i].state != HAVEN_AWAY &&
                    (due == 0 || group_expiry_us(snapshot, &snapshot->group[i]) < due))
                        due = group_expiry_us(snapshot, &snapshot->group[i]);
        for (const struct lock_connection *l = h->locks; l; l = l->next)
                if (l->fd == -1 && !l->lost && !l->refused && (due == 0 || l->retry_us < due))
                        due = l->retry_us;
        set_wakeup_timer(h, due);
}

static void poll_lock(struct haven *h, struct lock_connection *l)
{
        char directory[PATH_MAX];

        memcpy(directory, h->path, sizeof(directory));
        char *slash = strrchr(directory, '/');
        if (slash)
                *slash = '\0';
        lock_connection_poll(l, slash ? directory : ".", h->epoll, now_us());
}

static void drain_notifications(struct haven *h)
{
        char buffer[1024] __attribute__((aligned(8)));
        uint64_t ticks;

        while (h->notify != -1 && read(h->notify, buffer, sizeof(buffer)) > 0)
                continue;
        (void)!read(h->timer, &ticks, sizeof(ticks));
        for (struct lock_connection *l = h->locks; l; l = l->next)
                poll_lock(h, l);
}

static bool has_group_changed(const struct status_file_group *a, const struct status_file_group *b)
{
        return a->state != b->state || a->token != b->token || strcmp(a->node, b->node) != 0;
}

/* Reports as HAVEN_AWAY a group that has disappeared, because it was removed from the configuration or
 * because havend has stopped. Returns 1 if there was such a group, otherwise 0. */
static int report_removed_group(struct haven *h, struct status_snapshot *snapshot, struct haven_event *e)
{
        for (uint32_t i = 0; i < h->reported_count; i++) {
                if (find_group(snapshot->group, snapshot->count, h->reported[i].name))
                        continue;
                struct status_file_group gone = h->reported[i];
                h->reported[i] = h->reported[--h->reported_count];
                if (gone.state == HAVEN_AWAY)
                        return report_removed_group(h, snapshot, e);
                memcpy(e->group, gone.name, sizeof(e->group));
                gone.state = HAVEN_AWAY;
                gone.node[0] = '\0';
                fill_role(snapshot, &gone, &e->role);
                return 1;
        }
        return 0;
}

int haven_next(struct haven *h, struct haven_event *e)
{
        static const struct status_file_group never;
        struct status_snapshot c;

        *e = (struct haven_event){0};
        /* Clear the pending notifications before reading the file, so that any change after the read causes
         * another wakeup. */
        drain_notifications(h);
        read_snapshot(h, &c);
        schedule_next_wakeup(h, &c);
        for (uint32_t i = 0; i < c.count; i++) {
                struct status_file_group *reported =
                        find_group(h->reported, h->reported_count, c.group[i].name);
                if (c.group[i].name[0] == '@' ||
                    !has_group_changed(reported ? reported : &never, &c.group[i]))
                        continue; /* Names with '@' are locks, which haven_lock() reports. */
                if (!reported && h->reported_count == STATUS_FILE_GROUPS_MAX)
                        /* h->reported is full. Report the groups that have disappeared first, which frees
                         * their entries. */
                        break;
                *(reported ? reported : &h->reported[h->reported_count++]) = c.group[i];
                memcpy(e->group, c.group[i].name, sizeof(e->group));
                fill_role(&c, &c.group[i], &e->role);
                return 1;
        }
        return report_removed_group(h, &c, e);
}

static struct lock_connection *find_lock(const struct haven *h, const char *name)
{
        for (struct lock_connection *l = h->locks; l; l = l->next)
                if (strcmp(l->name + 1, name) == 0)
                        return l;
        return nullptr;
}

int haven_lock(struct haven *h, const char *name, uint32_t grace_ms, struct haven_role *ret_role)
{
        struct lock_connection *l = find_lock(h, name);
        struct status_snapshot c;

        *ret_role = (struct haven_role){0};
        if (!l) {
                l = lock_connection_new(name, grace_ms ? grace_ms : DEFAULT_LOCK_GRACE_MS);
                if (!l)
                        return -EINVAL;
                l->next = h->locks;
                h->locks = l;
        }
        /* Read havend's messages before the status file. havend records a granted lock in the file before it
         * sends the lock's fencing token, so any token received here is already in the file. */
        poll_lock(h, l);
        read_snapshot(h, &c);
        const struct status_file_group *g = find_group(c.group, c.count, l->name);
        bool ours = l->token && !l->lost && g && g->token == l->token && g->state != HAVEN_AWAY;
        if (ours)
                fill_role(&c, g, ret_role);
        else if (l->token)
                /* The lock was granted, but the status file does not show it as ours. Treat it as lost
                 * permanently, even if the file shows it again later, because another program may have held
                 * the lock in between. */
                l->lost = true;
        else if (!l->refused)
                ret_role->state = HAVEN_STARTING;
        if (l->lost)
                poll_lock(h, l);
        /* While the request is waiting, report the node of the current holder. That is "" if the lock is
         * being granted to this handle. */
        if (ret_role->state == HAVEN_STARTING)
                memcpy(ret_role->node, l->token ? "" : l->node, l->token ? 1 : sizeof(ret_role->node));
        if (l->fd == -1 && !l->lost && !l->refused && (h->wake_us == 0 || l->retry_us < h->wake_us))
                set_wakeup_timer(h, l->retry_us);
        return l->refused ? -EPERM : l->fd == -1 && !l->token ? -ENOTCONN : 0;
}

void haven_unlock(struct haven *h, const char *name)
{
        for (struct lock_connection **at = &h->locks; *at; at = &(*at)->next)
                if (strcmp((*at)->name + 1, name) == 0) {
                        struct lock_connection *l = *at;
                        *at = l->next;
                        lock_connection_free(l);
                        return;
                }
}

const char *haven_lock_refusal(const struct haven *h, const char *name)
{
        const struct lock_connection *l = find_lock(h, name);

        return l ? l->text : "";
}

int haven_beat(struct haven *h, const char *path)
{
        if (utimensat(AT_FDCWD, path, nullptr, 0) == 0)
                return 0;
        int fd = errno == ENOENT ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0644)
                                 : -1;
        if (fd == -1)
                return -errno;
        close(fd);
        return 0;
}

static int build_status_file_path(struct haven *h, const char *directory)
{
        const char *socket = secure_getenv("HAVEN_SOCKET");
        int n;

        if (directory) {
                n = snprintf(h->path, sizeof(h->path), "%s/" STATUS_FILE_NAME, directory);
        } else {
                socket = socket && *socket ? socket : SOCKET_DEFAULT;
                const char *slash = strrchr(socket, '/');
                n = snprintf(h->path, sizeof(h->path), "%.*s" STATUS_FILE_NAME,
                             slash ? (int)(slash - socket) + 1 : 0, socket);
        }
        return n < (int)sizeof(h->path) ? 0 : -ENAMETOOLONG;
}

static int open_descriptors(struct haven *h)
{
        struct epoll_event readable = {.events = EPOLLIN};

        h->epoll = epoll_create1(EPOLL_CLOEXEC);
        h->timer = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
        h->notify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
        if (h->epoll == -1 || h->timer == -1 ||
            epoll_ctl(h->epoll, EPOLL_CTL_ADD, h->timer, &readable) == -1 ||
            (h->notify != -1 && epoll_ctl(h->epoll, EPOLL_CTL_ADD, h->notify, &readable) == -1))
                return -errno;
        /* Let the timer expire at once. This makes haven_fd() readable, so that the application fetches the
         * initial state. */
        set_wakeup_timer(h, 1);
        return 0;
}

int haven_open(const char *directory, struct haven **ret_haven)
{
        struct haven *h = calloc(1, sizeof(*h));

        *ret_haven = nullptr;
        if (!h)
                return -ENOMEM;
        h->epoll = h->timer = h->notify = h->watch = h->fd = -1;
        int error = build_status_file_path(h, directory);
        if (!error)
                error = open_descriptors(h);
        if (error) {
                haven_close(h);
                return error;
        }
        *ret_haven = h;
        return 0;
}

void haven_close(struct haven *h)
{
        if (!h)
                return;
        while (h->locks)
                haven_unlock(h, h->locks->name + 1);
        unmap_status_file(h);
        if (h->notify != -1)
                close(h->notify);
        if (h->timer != -1)
                close(h->timer);
        if (h->epoll != -1)
                close(h->epoll);
        free(h);
}
