/* Hashes growing files, such as logs, on the primary without rereading their old part where possible (mirror
 * rule M25). */
#include "resource/mirror/scan/content.h"

#include "base/directory.h"
#include "base/file.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/mirror.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <unistd.h>

/* --- Watching the writers with fanotify and /proc/PID/fdinfo --- */

#define WRITERS_MAX 256 /* maximum number of processes to examine */
/* maximum number of reads of the fanotify queue per check; a file that is written continuously never stops
 * producing events */
#define EVENT_READS_MAX 64

struct writer_pid_set {
        pid_t pid[WRITERS_MAX];
        size_t count;
        bool unknown;
};

int append_watch_start(int file)
{
        auto_close int fd =
                fanotify_init(FAN_CLASS_NOTIF | FAN_REPORT_FID | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY);

        if (fd == -1 || fanotify_mark(fd, FAN_MARK_ADD, FAN_MODIFY | FAN_CLOSE_WRITE, file, NULL) == 0)
                return take_fd(&fd);
        return -1;
}

static void add_writer_pid(struct writer_pid_set *w, const struct fanotify_event_metadata *e)
{
        w->unknown |= e->mask != FAN_MODIFY || e->pid <= 0 || w->count == WRITERS_MAX;
        for (size_t i = 0; i < w->count; i++)
                if (w->pid[i] == e->pid)
                        return;
        if (!w->unknown)
                w->pid[w->count++] = e->pid;
}

static void collect_writer_pids_from_events(int watch, struct writer_pid_set *w)
{
        struct fanotify_event_metadata e;
        char buffer[16384];

        for (int i = 0; i < EVENT_READS_MAX; i++) {
                ssize_t n = read(watch, buffer, sizeof(buffer));
                if (n <= 0) {
                        w->unknown |= n == 0 || errno != EAGAIN;
                        return;
                }
                for (size_t at = 0; at + sizeof(e) <= (size_t)n; at += e.event_len) {
                        memcpy(&e, buffer + at, sizeof(e));
                        add_writer_pid(w, &e);
                        if (e.event_len < sizeof(e))
                                break;
                }
        }
        w->unknown = true;
}

/* Returns the open flags from the fdinfo file `name`, or -1 if the descriptor refers to another inode or has
 * been closed. */
static long read_open_flags(pid_t pid, const char *name, uint64_t inode)
{
        char text[256];

        (void)file_read_head(PATH_FORMAT("/proc/%d/fdinfo/%s", pid, name), text, sizeof(text));
        /* The "ino" field requires Linux 5.14. */
        const char *flags = strstr(text, "\nflags:"), *number = strstr(text, "\nino:");
        return flags && number && strtoull(number + 5, NULL, 10) == inode ? strtol(flags + 7, NULL, 8) : -1;
}

/* Returns true if the process has the inode open for writing, and only for appending. The function reads
 * /proc/PID/fdinfo, because a stat() of the process's other descriptors could hang on a network file
 * system. */
static bool is_append_only_writer(pid_t pid, uint64_t inode)
{
        auto_closedir DIR *d = opendir(PATH_FORMAT("/proc/%d/fdinfo", pid));
        bool appends = false, overwrites = false;

        for (const struct dirent *e; !overwrites && (e = directory_next(d));) {
                long flags = read_open_flags(pid, e->d_name, inode);
                if (flags == -1 || (flags & O_ACCMODE) == O_RDONLY)
                        continue;
                appends = true;
                overwrites = (flags & O_ACCMODE) != O_WRONLY || !(flags & O_APPEND);
        }
        return appends && !overwrites;
}

bool append_watch_is_append_only(int watch, int file)
{
        struct writer_pid_set w = {0};
        struct stat st;
        size_t examined = 0;

        w.unknown = fstat(file, &st) == -1;
        collect_writer_pids_from_events(watch, &w);
        /* is_append_only_writer() cannot see a descriptor that a process closes in the meantime. Closing it
         * causes an event, so read the events again after each round of checks. */
        while (!w.unknown && examined < w.count) {
                for (; !w.unknown && examined < w.count; examined++)
                        w.unknown = !is_append_only_writer(w.pid[examined], st.st_ino);
                collect_writer_pids_from_events(watch, &w);
        }
        return !w.unknown && w.count > 0;
}

/* --- Hashing --- */

/* minimum size in bytes of a file for which only the appended part is hashed */
#define FILE_SIZE_MIN     (1 << 20)
#define WATCHED_FILES_MAX 32 /* maximum number of watched files; each needs its own fanotify group */
/* a growing file is read completely after this many ms, to verify that its old part is unchanged */
#define FULL_READ_INTERVAL_MS 300000
/* number of bytes remembered from the end of a growing file, to detect that it was truncated and rewritten */
#define TAIL_SIZE 256

static struct watched_file {
        int watch_fd;
        dev_t device;
        uint64_t inode;
        uint8_t hash[MIRROR_HASH_SIZE]; /* hash of the content that was read last */
        /* the final bytes of the file at the last read; if they change, the file was truncated and
         * rewritten */
        uint8_t tail[TAIL_SIZE];
        int64_t full_read_ms; /* when the file was last read completely */
} watched_files[WATCHED_FILES_MAX];
static size_t watched_count;

static void unwatch_file(struct watched_file *g)
{
        close(g->watch_fd);
        *g = watched_files[--watched_count];
}

void growing_files_unwatch_all(void)
{
        while (watched_count > 0)
                unwatch_file(watched_files);
}

/* Returns the record for the file, and starts watching the file if necessary. Returns NULL if it cannot be
 * watched. */
static struct watched_file *find_or_watch_file(int file, const struct stat *st)
{
        int64_t now = mirror_now_ms();

        for (size_t i = watched_count; i-- > 0;)
                if (now - watched_files[i].full_read_ms > 2 * (int64_t)FULL_READ_INTERVAL_MS)
                        unwatch_file(&watched_files[i]);
        for (size_t i = 0; i < watched_count; i++)
                if (watched_files[i].device == st->st_dev && watched_files[i].inode == st->st_ino)
                        return &watched_files[i];
        int watch =
                watched_count < WATCHED_FILES_MAX && content_has_writer(file) ? append_watch_start(file) : -1;
        if (watch == -1)
                return NULL;
        watched_files[watched_count] = (struct watched_file){
                .watch_fd = watch, .device = st->st_dev, .inode = st->st_ino, .full_read_ms = now};
        return &watched_files[watched_count++];
}

static bool read_tail(int file, uint64_t size, uint8_t ret_bytes[static TAIL_SIZE])
{
        return pread(file, ret_bytes, TAIL_SIZE, (off_t)(size - TAIL_SIZE)) == TAIL_SIZE;
}

static bool hash_range(struct scan *l, int file, uint64_t from, uint64_t to,
                       uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        bool whole = content_hash_range(l, file, from, to) == 0;

        hash_end(l->hash, ret_hash);
        return whole;
}

/* Hashes only the appended part, continuing from the cached hash state. Sets `*ret_untouched` if no program
 * has written to the old part. Returns false if the whole file must be read. */
static bool hash_appended_part(struct scan *l, const struct scan_target *t, const struct watched_file *g,
                               const struct item *old, uint64_t size, bool *ret_untouched)
{
        uint8_t ending[TAIL_SIZE];
        bool hashed = !l->has_waiters && mirror_now_ms() - g->full_read_ms <= FULL_READ_INTERVAL_MS &&
                      hash_restore_state(l->hash, old->hash) &&
                      hash_range(l, t->fd, old->size, size, t->item->hash);
        bool continues = memcmp(g->hash, old->hash, MIRROR_HASH_SIZE) == 0 &&
                         read_tail(t->fd, old->size, ending) && memcmp(ending, g->tail, TAIL_SIZE) == 0;

        /* Call append_watch_is_append_only() after reading, so that its answer covers the data just read.
         * Call it even if the whole file must be read anyway, because the call discards the old write events,
         * which must not affect the next check. */
        *ret_untouched = append_watch_is_append_only(g->watch_fd, t->fd) && continues;
        return *ret_untouched && hashed;
}

/* Records possible damage if the old part of a log has changed although the log was only appended to (mirror
 * rule M27). A write through a memory mapping could also explain the change. */
static void record_suspected_damage(struct scan *l, const struct scan_target *t,
                                    const struct manifest_row *old)
{
        struct damaged_file d = {.inode = old->inode,
                                 .mtime = old->item.mtime,
                                 .size = old->item.size,
                                 .kind = DAMAGE_AMBIGUOUS};

        memcpy(d.recorded, old->item.hash, MIRROR_HASH_SIZE);
        if (item_path_join(t->dir, old->name, d.path) && content_hash(l, t->fd, d.size, d.found) == 0 &&
            memcmp(d.found, d.recorded, MIRROR_HASH_SIZE) != 0)
                (void)damage_put(&d);
}

/* Hashes the whole file, and verifies that it has only grown. The old part must still have its recorded hash.
 * The new part must hash identically before and after the full read. */
static bool hash_whole_file(struct scan *l, const struct scan_target *t, const struct item *old,
                            uint64_t size)
{
        uint8_t before[MIRROR_HASH_SIZE], after[MIRROR_HASH_SIZE], beginning[MIRROR_HASH_SIZE];

        hash_begin(l->hash);
        if (!hash_range(l, t->fd, old->size, size, before) ||
            content_hash(l, t->fd, old->size, beginning) < 0 ||
            memcmp(beginning, old->hash, MIRROR_HASH_SIZE) != 0 ||
            !hash_range(l, t->fd, old->size, size, t->item->hash))
                return false;
        hash_save_state(l->hash, old->hash);
        hash_begin(l->hash);
        return hash_range(l, t->fd, old->size, size, after) && memcmp(before, after, MIRROR_HASH_SIZE) == 0;
}

bool growing_files_hash(struct scan *l, const struct scan_target *t, const struct stat *st)
{
        auto_row struct manifest_row row = {0};
        const struct item *old = &row.item;
        uint64_t size = (uint64_t)st->st_size;

        if (!l->timeline || size < FILE_SIZE_MIN || st->st_nlink != 1 ||
            !manifest_get(l->manifest, t->dir, t->name, &row) || old->type != ITEM_FILE ||
            row.inode != st->st_ino || old->size >= size || old->size < size / 2)
                return false;
        struct watched_file *g = find_or_watch_file(t->fd, st);
        uint8_t ending[TAIL_SIZE];
        bool known = read_tail(t->fd, size, ending), untouched = false;
        bool appended = known && g && hash_appended_part(l, t, g, old, size, &untouched);

        if (appended)
                hash_save_state(l->hash, old->hash);
        known = appended || (known && hash_whole_file(l, t, old, size));
        if (!known && untouched)
                record_suspected_damage(l, t, &row);
        if (g && !known)
                unwatch_file(g);
        if (!g || !known)
                return known;
        memcpy(g->hash, t->item->hash, MIRROR_HASH_SIZE);
        memcpy(g->tail, ending, TAIL_SIZE);
        if (!appended)
                g->full_read_ms = mirror_now_ms();
        return true;
}
