/* Uses fanotify and /proc/PID/fdinfo to determine whether all writers of a file only append to it (mirror
 * rule M25). */
#include "resource/mirror/scan/append_watch.h"

#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/stat.h>
#include <unistd.h>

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
        int fd = fanotify_init(FAN_CLASS_NOTIF | FAN_REPORT_FID | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY);

        if (fd == -1 || fanotify_mark(fd, FAN_MARK_ADD, FAN_MODIFY | FAN_CLOSE_WRITE, file, NULL) == 0)
                return fd;
        close(fd);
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
static long read_open_flags(const char *directory, const char *name, uint64_t inode)
{
        char path[320], text[256];

        text_format(path, sizeof(path), "%s/%s", directory, name);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -1 : read(fd, text, sizeof(text) - 1);
        if (fd != -1)
                close(fd);
        text[n > 0 ? n : 0] = '\0';
        /* The "ino" field requires Linux 5.14. */
        const char *flags = strstr(text, "\nflags:"), *number = strstr(text, "\nino:");
        return flags && number && strtoull(number + 5, NULL, 10) == inode ? strtol(flags + 7, NULL, 8) : -1;
}

/* Returns true if the process has the inode open for writing, and only for appending. The function reads
 * /proc/PID/fdinfo, because a stat() of the process's other descriptors could hang on a network file
 * system. */
static bool is_append_only_writer(pid_t pid, uint64_t inode)
{
        char directory[48];
        bool appends = false, overwrites = false;

        text_format(directory, sizeof(directory), "/proc/%d/fdinfo", (int)pid);
        DIR *d = opendir(directory);
        if (!d)
                return false;
        for (struct dirent *e; !overwrites && (e = readdir(d));) {
                long flags = e->d_name[0] == '.' ? -1 : read_open_flags(directory, e->d_name, inode);
                if (flags == -1 || (flags & O_ACCMODE) == O_RDONLY)
                        continue;
                appends = true;
                overwrites = (flags & O_ACCMODE) != O_WRONLY || !(flags & O_APPEND);
        }
        closedir(d);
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
