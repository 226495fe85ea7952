#include "mirror/stranded.h"

#include "base/file.h"
#include "base/mounts.h"
#include "base/text.h"
#include "mirror/mirror.h"
#include "mirror/problems.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define CODE       "mirror-program-read-only"
#define AGAIN_MS   5000
#define NAMESPACES 1024 /* that are remembered as examined */
#define DEPTH      256

struct search {
        char path[PATH_MAX];
        int root;
        struct stat root_stat;
        dev_t device;    /* as the mount table gives it */
        bool nodiratime; /* of the ordinary mount; the read-only mount has the opposite */
        size_t count;
        ino_t examined[NAMESPACES];
        char cause[PATH_MAX];
};

static struct {
        const char *path;
        pthread_t thread;
        bool running, clean;
        atomic_bool done;
        int64_t next_ms;
        bool complete; /* the result of the thread, */
        char cause[PATH_MAX];
} self;

/* Whether what the process sees at `point` is in the mirrored directory. */
static bool is_in_tree(const struct search *s, int pid, const char *point)
{
        _Alignas(struct file_handle) char buffer[sizeof(struct file_handle) + MAX_HANDLE_SZ];
        struct file_handle *handle = (struct file_handle *)buffer;
        char path[PATH_MAX], link[32];
        int mount;

        handle->handle_bytes = MAX_HANDLE_SZ;
        text_format(path, sizeof(path), "/proc/%d/root%s", pid, point);
        int fd = name_to_handle_at(AT_FDCWD, path, handle, &mount, 0) == 0
                         ? open_by_handle_at(s->root, handle, O_PATH | O_CLOEXEC)
                         : -1;
        if (fd == -1)
                return false;
        text_format(link, sizeof(link), "/proc/self/fd/%d", fd);
        ssize_t n = readlink(link, path, sizeof(path) - 1);
        close(fd);
        path[n > 0 ? n : 0] = '\0';
        return mount_path_is_in(path, s->path);
}

static bool is_read_only(int pid, const char *path)
{
        char seen[PATH_MAX];
        struct statvfs fs;

        text_format(seen, sizeof(seen), "/proc/%d/root%s", pid, path);
        return statvfs(seen, &fs) == 0 && fs.f_flag & ST_RDONLY;
}

static bool has_copied_mount(struct search *s, int pid)
{
        struct mount_table t;
        char path[64];

        text_format(path, sizeof(path), "/proc/%d/mountinfo", pid);
        if (mount_table_read(path, &t) < 0)
                return false;
        for (size_t i = 0; i < t.count && !s->cause[0]; i++) {
                const struct mount_entry *e = &t.entry[i];
                if (e->device == s->device && text_has_word(e->options, "ro") &&
                    text_has_word(e->options, "nodiratime") != s->nodiratime && is_read_only(pid, e->point) &&
                    is_in_tree(s, pid, e->point))
                        text_format(s->cause, sizeof(s->cause),
                                    "still has a read-only mount of the directory at %s", e->point);
        }
        mount_table_free(&t);
        return s->cause[0];
}

static bool find_unit(int pid, char unit[static 256])
{
        static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:_.@-\\";
        char path[64], text[4096];

        text_format(path, sizeof(path), "/proc/%d/cgroup", pid);
        ssize_t n = file_read(path, text, sizeof(text) - 1);
        text[n > 0 ? n : 0] = '\0';
        const char *end = strstr(text, ".service"), *start = end;
        while (start && start > text && strchr(allowed, start[-1]))
                start--;
        if (start != end)
                text_format(unit, 256, "%.*s.service", (int)(end - start), start);
        return start != end;
}

/* For ReadWritePaths=, systemd makes no mount of its own where there is one already. When that mount goes, ProtectSystem= applies. */
static bool has_lost_writable_path(struct search *s, int pid)
{
        char unit[256], command[400], paths[8192] = "", *rest;

        if (!is_read_only(pid, s->path) || !find_unit(pid, unit))
                return false;
        text_format(command, sizeof(command), "systemctl show --value -p ReadWritePaths -- '%s' 2>/dev/null",
                    unit);
        FILE *answer = popen(command, "re"); // NOLINT(cert-env33-c): the name contains no quote
        if (!answer)
                return false;
        if (!fgets(paths, sizeof(paths), answer))
                paths[0] = '\0';
        pclose(answer);
        for (char *path = strtok_r(paths, " \n", &rest); path && !s->cause[0];
             path = strtok_r(NULL, " \n", &rest)) {
                char real[PATH_MAX];
                if (realpath(path + strspn(path, "-+"), real) && mount_path_is_in(real, s->path) &&
                    is_read_only(pid, real))
                        text_format(s->cause, sizeof(s->cause),
                                    "of %s cannot write to %s despite ReadWritePaths=", unit, real);
        }
        return s->cause[0];
}

static bool is_same(const struct stat *a, const struct stat *b)
{
        return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* A detached mount has no parent directory, so the way up ends at the mirrored directory. */
static bool has_detached_directory(struct search *s, int pid)
{
        char path[64 + 3 * DEPTH];
        struct stat here, above;
        struct statx cached;
        size_t n = text_format(path, sizeof(path), "/proc/%d/cwd/.", pid);

        /* another file system might hang */
        if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &cached) == -1 ||
            makedev(cached.stx_dev_major, cached.stx_dev_minor) != s->root_stat.st_dev ||
            stat(path, &here) == -1)
                return false;
        for (int i = 0; i < DEPTH; i++, here = above) {
                n += text_format(path + n, sizeof(path) - n, "/..");
                if (stat(path, &above) == -1)
                        return false;
                if (is_same(&here, &above))
                        break;
        }
        if (is_same(&here, &s->root_stat))
                text_copy(s->cause, sizeof(s->cause),
                          "has its working directory in a mount that was removed, so getcwd fails");
        return s->cause[0];
}

static bool is_new_namespace(struct search *s, int pid)
{
        char path[64];
        struct stat st;

        text_format(path, sizeof(path), "/proc/%d/ns/mnt", pid);
        if (stat(path, &st) == -1)
                return false;
        for (size_t i = 0; i < s->count; i++)
                if (s->examined[i] == st.st_ino)
                        return false;
        if (s->count < NAMESPACES)
                s->examined[s->count++] = st.st_ino;
        return true;
}

static void examine(struct search *s, int pid)
{
        char path[64], name[32];

        if (!has_detached_directory(s, pid) &&
            !(is_new_namespace(s, pid) && (has_copied_mount(s, pid) || has_lost_writable_path(s, pid))))
                return;
        text_format(path, sizeof(path), "/proc/%d/comm", pid);
        ssize_t n = file_read(path, name, sizeof(name) - 1);
        name[n > 0 ? n - 1 : 0] = '\0';
        text_format(self.cause, sizeof(self.cause),
                    "%s (PID %d), which started while this node was a replica, %s", name, pid, s->cause);
}

static bool find_own_mount(struct search *s)
{
        struct mount_table t;
        struct statx st;
        bool found = false;

        if (statx(s->root, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) == -1 ||
            mount_table_read("/proc/self/mountinfo", &t) < 0)
                return false;
        for (size_t i = 0; i < t.count && !found; i++) {
                found = (uint64_t)t.entry[i].id == st.stx_mnt_id;
                s->device = t.entry[i].device;
                s->nodiratime = text_has_word(t.entry[i].options, "nodiratime");
        }
        mount_table_free(&t);
        return found;
}

static void *search_processes(void *user)
{
        struct search s = {.root = open(self.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
        bool ready = s.root != -1 && realpath(self.path, s.path) && fstat(s.root, &s.root_stat) == 0 &&
                     find_own_mount(&s);
        DIR *d = ready ? opendir("/proc") : NULL;

        self.cause[0] = '\0';
        self.complete = d != NULL;
        for (const struct dirent *e; d && !self.cause[0] && (e = readdir(d));)
                if (isdigit((unsigned char)e->d_name[0]))
                        examine(&s, atoi(e->d_name));
        if (d)
                closedir(d);
        if (s.root != -1)
                close(s.root);
        atomic_store(&self.done, true);
        return NULL;
}

void stranded_watch(const char *path, bool is_primary)
{
        if (self.running && atomic_load(&self.done)) {
                pthread_join(self.thread, NULL);
                self.running = false;
                self.clean = self.complete && !self.cause[0];
                self.next_ms = mirror_now_ms() + AGAIN_MS;
                if (self.cause[0])
                        mirror_problem_set(CODE, "%s", self.cause);
        }
        if (!is_primary || self.clean)
                mirror_problem_clear(CODE);
        self.clean &= is_primary;
        if (!is_primary)
                self.next_ms = mirror_now_ms() + AGAIN_MS / 2; /* the search is not to slow down a failover */
        if (self.running || self.clean || mirror_now_ms() < self.next_ms)
                return;
        self.path = path;
        atomic_store(&self.done, false);
        self.running = pthread_create(&self.thread, NULL, search_processes, NULL) == 0;
}
