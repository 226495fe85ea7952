/* Translates fanotify events into a set of paths for the next scan to examine (mirror rule M3). */
#include "mirror/scan/file_events.h"

#include "base/system/privilege.h"
#include "base/text.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define INODE_REUSE_WAIT_MS 100

#define WRITE_TRACKER_SLOTS 4096

struct file_events {
        int fd;
        const struct mirror_tree *tree;
        pid_t ignored_pid;
        int64_t unknown_until_ms;                   /* writes up to this time are unknown */
        uint32_t last_write_s[WRITE_TRACKER_SLOTS]; /* time of the last write in seconds, rounded up */
        char prefix[LONG_PATH_SIZE];                /* the root's path according to the kernel */
        size_t prefix_size;
        size_t last_handle_size; /* size of `last_handle`; 0 if no handle is cached */
        /* file handle of the directory in the previous event */
        uint8_t last_handle[sizeof(struct file_handle) + MAX_HANDLE_SZ];
        /* path of the directory in `last_handle`, relative to the mirrored directory */
        char dir[ITEM_PATH_SIZE];
        bool dir_in_tree; /* the directory in `last_handle` is inside the mirrored directory */
};

/* --- The times of writes ---
 *
 * Remembers when the kernel last reported a write to a file, so that a scan can prove that a file was not
 * written (mirror rule M27).
 *
 * Files share slots, so the table may report a write that never happened, but it never misses one that the
 * kernel has reported. */

#define HANDLE_OFFSET (sizeof(struct fanotify_event_info_fid) + sizeof(struct file_handle))

static size_t slot_for_handle(const void *handle, size_t size)
{
        const uint8_t *byte = handle;
        uint32_t hash = 2166136261U;

        for (size_t i = 0; i < size; i++)
                hash = (hash ^ byte[i]) * 16777619U;
        return (hash ^ hash >> 16) % WRITE_TRACKER_SLOTS;
}

/* Records a fanotify event, given its mask and the information records that follow its header. */
static void record_write(struct file_events *w, uint64_t mask, const char *records, size_t size)
{
        struct fanotify_event_info_header header;
        uint32_t handle_size;

        if (!(mask & (FAN_MODIFY | FAN_CLOSE_WRITE | FAN_Q_OVERFLOW)) || mask & FAN_ONDIR)
                return;
        for (; size >= HANDLE_OFFSET; records += header.len, size -= header.len) {
                memcpy(&header, records, sizeof(header));
                memcpy(&handle_size, records + sizeof(struct fanotify_event_info_fid), sizeof(handle_size));
                if (header.len < HANDLE_OFFSET + handle_size || header.len > size)
                        break;
                if (header.info_type == FAN_EVENT_INFO_TYPE_FID) {
                        w->last_write_s[slot_for_handle(records + HANDLE_OFFSET, handle_size)] =
                                (uint32_t)(mirror_now_ms() / 1000 + 1);
                        return;
                }
        }
        /* The queue has overflowed, or the kernel is older than 5.17 and does not identify the file. */
        w->unknown_until_ms = mirror_now_ms();
}

bool file_events_unwritten_since(const struct file_events *w, int fd, int64_t since_ms)
{
        alignas(struct file_handle) char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
        struct file_handle *handle = (struct file_handle *)space;
        int mount;

        handle->handle_bytes = MAX_HANDLE_SZ;
        if (since_ms <= w->unknown_until_ms || name_to_handle_at(fd, "", handle, &mount, AT_EMPTY_PATH) == -1)
                return false;
        uint32_t second = w->last_write_s[slot_for_handle(handle->f_handle, handle->handle_bytes)];
        return second == 0 || second * 1000LL < since_ms;
}

/* --- Events --- */

#define EVENT_MASK                                                                                           \
        (FAN_CREATE | FAN_DELETE | FAN_MOVED_FROM | FAN_MOVED_TO | FAN_CLOSE_WRITE | FAN_MODIFY |            \
         FAN_ATTRIB | FAN_ONDIR)

/* Since Linux 5.17, the event for a removed name also identifies the file, which may have other names. */
#ifdef FAN_REPORT_DFID_NAME_TARGET
#define REPORT_FLAGS FAN_REPORT_DFID_NAME_TARGET
#else
#define REPORT_FLAGS FAN_REPORT_DFID_NAME
#endif

/* Makes the kernel suppress events from the work area (.haven), where a replica causes about a dozen events
 * for each file. Kernels before 6.0 cannot do that, so there the events are read and discarded. */
static void ignore_work_area(const struct file_events *w, const struct mirror_tree *t)
{
#ifdef FAN_MARK_IGNORE_SURV
        for (int i = 0; i < WORK_DIR_COUNT; i++)
                (void)fanotify_mark(w->fd, FAN_MARK_ADD | FAN_MARK_IGNORE_SURV,
                                    EVENT_MASK | FAN_EVENT_ON_CHILD, t->work_fd[i], nullptr);
#endif
}

struct file_events *file_events_new(const struct mirror_tree *t)
{
        /* Events carry file handles. Without the capability to open them, every event would be dropped. */
        if (!privilege_has_capability(CAP_DAC_READ_SEARCH)) {
                errno = EPERM;
                return nullptr;
        }
        struct file_events *w = calloc(1, sizeof(*w));
        if (!w)
                return nullptr;
        w->tree = t;
        w->ignored_pid = getpid();
        w->prefix_size = long_path_from_fd(t->root, 0, w->prefix);
        if (w->prefix_size == 1) /* The root is "/". */
                w->prefix_size = 0;
        w->fd = fanotify_init(FAN_CLASS_NOTIF | REPORT_FLAGS | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY);
        if (w->fd == -1 && errno == EINVAL)
                w->fd = fanotify_init(FAN_CLASS_NOTIF | FAN_REPORT_DFID_NAME | FAN_CLOEXEC | FAN_NONBLOCK,
                                      O_RDONLY);
        if (w->fd == -1 ||
            fanotify_mark(w->fd, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, EVENT_MASK, t->root, nullptr) == -1) {
                file_events_free(w);
                return nullptr;
        }
        ignore_work_area(w, t);
        w->unknown_until_ms = mirror_now_ms();
        return w;
}

void file_events_free(struct file_events *w)
{
        if (w)
                cleanup_close(&w->fd);
        free(w);
}

void file_events_include_own_changes(struct file_events *w)
{
        w->ignored_pid = 0;
}

int file_events_pending(const struct file_events *w)
{
        int n = 0;

        return ioctl(w->fd, FIONREAD, &n) == -1 ? 0 : n;
}

bool file_events_wait(const struct file_events *w, span timeout)
{
        struct pollfd p = {.fd = w ? w->fd : -1, .events = POLLIN};
        /* The timeout is less than a second. */
        struct timespec t = {.tv_nsec = timeout.us > 0 ? timeout.us * 1000 : 0};

        return ppoll(&p, 1, &t, nullptr) > 0;
}

/* Stores the absolute `path` of an event's directory in `w->dir` as a relative path, if it is inside the
 * mirrored directory. Also queues that directory's own entry for a scan, because changes in a directory alter
 * its timestamps. */
static void cache_directory(struct file_events *w, const char *path, struct path_set *marks)
{
        if (strncmp(path, w->prefix, w->prefix_size) != 0 ||
            (path[w->prefix_size] != '/' && path[w->prefix_size] != '\0'))
                return; /* The directory is elsewhere on the file system. */
        path += w->prefix_size;
        path += *path == '/';
        if (strncmp(path, TREE_WORK_AREA_NAME "/", sizeof(TREE_WORK_AREA_NAME)) == 0 ||
            strlen(path) >= ITEM_PATH_SIZE)
                return;
        text_copy(w->dir, sizeof(w->dir), path);
        w->dir_in_tree = true;
        path_set_add_path(marks, path);
}

/* Returns true if the handle is that of the previous event's directory, and otherwise remembers it. Writing
 * many files into one directory causes hundreds of events, and its path needs resolving only once. */
static bool is_cached_handle(struct file_events *w, const struct file_handle *h)
{
        size_t n = sizeof(*h) + h->handle_bytes;

        if (n == w->last_handle_size && memcmp(w->last_handle, h, n) == 0)
                return true;
        w->last_handle_size = n <= sizeof(w->last_handle) ? n : 0;
        memcpy(w->last_handle, h, w->last_handle_size);
        return false;
}

/* While ext4 reuses the inode of a deleted directory, it briefly reports ENOMEM instead of ESTALE. */
static int open_directory_handle(const struct file_events *w, struct file_handle *h)
{
        for (int waited_ms = 0;; waited_ms++) {
                int fd = open_by_handle_at(w->tree->root, h, O_PATH | O_DIRECTORY | O_CLOEXEC);
                if (fd != -1 || errno != ENOMEM || waited_ms == INODE_REUSE_WAIT_MS)
                        return fd;
                usleep(1000);
        }
}

static void resolve_directory_handle(struct file_events *w, struct file_handle *h, struct path_set *marks)
{
        char path[LONG_PATH_SIZE];

        w->dir_in_tree = false;
        auto_close int fd = open_directory_handle(w, h);
        if (fd == -1) {
                /* If resources ran out, the event cannot be resolved and is lost, so request a full scan. */
                marks->needs_full_scan |= errno == EMFILE || errno == ENFILE || errno == ENOMEM;
                /* Any other error means that the directory is gone, for which its parent gets an event. */
                return;
        }
        if (long_path_from_fd(fd, w->prefix_size / 2 + 1, path) > 0)
                cache_directory(w, path, marks);
}

/* Queues a scan of all remaining hard links of the file that `info` identifies, if it has at least
 * `min_links` links. */
static void mark_inode_dirty(const struct file_events *w, struct fanotify_event_info_fid *info,
                             nlink_t min_links, struct path_set *marks)
{
        struct stat st;
        auto_close int fd =
                open_by_handle_at(w->tree->root, (struct file_handle *)info->handle, O_PATH | O_CLOEXEC);

        if (fd == -1)
                return; /* The file had no other name. */
        if (tree_stat(w->tree, fd, "", &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink >= min_links)
                path_set_add_inode(marks, st.st_ino);
}

/* Queues a scan of the other hard links of a file whose name was removed. A program may create a link, write
 * through it and remove it again between two scans. That name never gets into the manifest, so only the inode
 * leads to the other names. `info` is the event's record for the directory; the record for the file follows
 * it. */
static void mark_other_hard_links(const struct file_events *w, const struct fanotify_event_metadata *e,
                                  struct fanotify_event_info_fid *info, struct path_set *marks)
{
        size_t left = e->event_len - sizeof(*e), n = info->hdr.len;

        if (n > left || left - n < sizeof(*info))
                return;
        info = (struct fanotify_event_info_fid *)((char *)info + n);
        if (info->hdr.info_type == FAN_EVENT_INFO_TYPE_FID)
                mark_inode_dirty(w, info, e->mask & FAN_DELETE ? 1 : 2, marks);
}

/* Processes one event. `info` is the first record after the event's header. */
static void handle_event(struct file_events *w, const struct fanotify_event_metadata *e,
                         struct fanotify_event_info_fid *info, struct path_set *marks)
{
        if (e->mask & FAN_Q_OVERFLOW)
                marks->needs_full_scan = true;
        if (e->pid == w->ignored_pid || e->event_len < sizeof(*e) + sizeof(*info))
                return;
        /* FAN_ATTRIB may mean that the file's link count has changed, so queue its remaining hard links for a
         * scan. When a rename replaces one of a file's hard links, this is the only event that identifies the
         * replaced file. */
        if (info->hdr.info_type == FAN_EVENT_INFO_TYPE_FID && e->mask & FAN_ATTRIB)
                mark_inode_dirty(w, info, 1, marks);
        if (info->hdr.info_type != FAN_EVENT_INFO_TYPE_DFID &&
            info->hdr.info_type != FAN_EVENT_INFO_TYPE_DFID_NAME)
                return;
        struct file_handle *h = (struct file_handle *)info->handle;
        if (!is_cached_handle(w, h))
                resolve_directory_handle(w, h, marks);
        if (!w->dir_in_tree)
                return;
        const char *name = info->hdr.info_type == FAN_EVENT_INFO_TYPE_DFID_NAME
                                   ? (const char *)h->f_handle + h->handle_bytes
                                   : ".";
        /* "." stands for the directory itself. */
        path_set_add_name(marks, w->dir, strcmp(name, ".") == 0 ? "" : name);
        if (e->mask & (FAN_DELETE | FAN_MOVED_FROM) && !(e->mask & FAN_ONDIR))
                mark_other_hard_links(w, e, info, marks);
}

void file_events_read(struct file_events *w, struct path_set *marks)
{
        alignas(struct fanotify_event_metadata) char buffer[65536];
        ssize_t n;

        while ((n = read(w->fd, buffer, sizeof(buffer))) > 0) {
                /* Each header is copied, because names have any length and the next event may not be aligned
                 * for 64-bit reads. */
                struct fanotify_event_metadata e;

                w->last_handle_size = 0; /* The cached directory may have been moved since the last read. */
                for (char *at = buffer; n >= (ssize_t)sizeof(e); at += e.event_len, n -= e.event_len) {
                        memcpy(&e, at, sizeof(e));
                        if (e.event_len < sizeof(e) || e.event_len > (size_t)n)
                                break;
                        record_write(w, e.mask, at + sizeof(e), e.event_len - sizeof(e));
                        handle_event(w, &e, (struct fanotify_event_info_fid *)(at + sizeof(e)), marks);
                }
        }
}
