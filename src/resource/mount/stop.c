/* The stop action of haven-mount. It terminates the users of the file system, unmounts it, verifies that the
 * device is unused, closes the layers and releases the reservation. */
#include "resource/agent/agent.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "resource/mount/holders.h"
#include "resource/mount/layers.h"
#include "resource/mount/loop_device.h"
#include "resource/mount/mount.h"
#include "resource/mount/reservation.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define ASKED       5  /* Seconds to wait for processes after SIGTERM. */
#define ENDED       5  /* Seconds to wait after SIGKILL. Longer means that they hang in the kernel. */
#define NAMED       12 /* Maximum number of processes named in a message. */
#define PAUSE       100000
#define NESTING_MAX 8 /* Maximum depth of nested loop devices. */

static void read_subtree(const struct work *w, struct subtree *ret)
{
        int error = subtree_read(getpid(), w->number, ret);

        if (error)
                fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
}

/* Unmounts every visible mount of the subtree. Returns false if one remains, and stores its path in
 * `busy`. */
static bool unmount(const struct work *w, char busy[static PATH_MAX])
{
        struct subtree s;
        int error = 0;

        read_subtree(w, &s);
        while (s.count > 0 && !error) {
                error = subtree_unmount_one(&s, busy);
                subtree_free(&s);
                read_subtree(w, &s);
        }
        for (size_t i = 0; i < s.count; i++) {
                const struct mount_entry *e = s.entry[i], *cover = cover_of(&s.table, e);
                /* Fail if an unrelated file system is mounted over this mount. The mount's path then leads
                 * into that other file system, so unmounting by path could remove the wrong mount. */
                if (cover && !subtree_has_id(&s, cover->id))
                        fail(AGENT_FAILED,
                             "cannot unmount %s: it is hidden by %s, which is mounted on %s; unmount that file system first",
                             e->point, cover->source, cover->point);
        }
        bool done = s.count == 0;
        subtree_free(&s);
        /* EINVAL and ENOENT mean that the mounts have changed in the meantime. */
        if (!done && error != -EBUSY && error != -EINVAL && error != -ENOENT)
                fail(AGENT_FAILED, "cannot unmount %s: %s", busy, strerror(-error));
        return done;
}

static bool unmount_within(const struct work *w, int seconds, char busy[static PATH_MAX])
{
        for (int i = 0; i < seconds * 1000000 / PAUSE; i++) {
                if (unmount(w, busy))
                        return true;
                usleep(PAUSE);
        }
        return false;
}

/* Resolves symbolic links without reading the attributes of the result, which would hang on an unreachable
 * server. */
static void resolve_path(char path[static PATH_MAX])
{
        char link[32];
        int fd = open(path, O_PATH | O_CLOEXEC);

        if (fd == -1)
                return;
        text_format(link, sizeof(link), "/proc/self/fd/%d", fd);
        ssize_t n = readlink(link, path, PATH_MAX - 1);
        if (n > 0)
                path[n] = '\0';
        close(fd);
}

/* Returns true if a file system that belongs to another group is mounted in the subtree, and stores its mount
 * point in `point`. Mounts of the device `w->number` itself are skipped, because they belong to this
 * resource. If `inner` is set, that device is a loop device on top of the resource, and its mounts are
 * examined too. */
static bool find_managed(const struct work *w, bool inner, char point[static PATH_MAX])
{
        struct subtree s;
        bool found = false;

        read_subtree(w, &s);
        for (size_t i = 0; i < s.count && !found; i++) {
                if (!inner && mount_is_of(s.entry[i], w->number))
                        continue;
                for (const char *at = w->managed; *at && !found; at += strspn(at, "\n")) {
                        size_t length = strcspn(at, "\n");
                        text_format(point, PATH_MAX, "%.*s", (int)length, at);
                        resolve_path(point);
                        found = strcmp(point, s.entry[i]->point) == 0;
                        at += length;
                }
        }
        subtree_free(&s);
        return found;
}

/* Waits until other groups have unmounted their file systems below this one, and fails if they do not. This
 * process must not unmount them itself: the other group's services would keep running, and write into the
 * directory that was hidden under the mount. */
static void wait_for_other_groups(const struct work *w, bool inner)
{
        char point[PATH_MAX];

        for (int i = 0; find_managed(w, inner, point); i++) {
                if (i == (ASKED + ENDED) * 1000000 / PAUSE)
                        fail(AGENT_FAILED,
                             "%s is busy, because %s depends on it and belongs to another group; stop that group first",
                             w->directory, point);
                usleep(PAUSE);
        }
}

/* Reports the file systems that are mounted below this one. Returns true if there are any. */
static bool report_submounts(const struct work *w)
{
        struct subtree s;
        const char *first = NULL;
        size_t count = 0;

        read_subtree(w, &s);
        for (size_t i = 0; i < s.count; i++) {
                if (strcmp(s.entry[i]->point, "/") == 0)
                        fail(AGENT_FAILED,
                             "%s is the root file system of this node and cannot be unmounted; correct the 'device' setting",
                             w->device);
                if (!mount_is_of(s.entry[i], w->number) && count++ == 0)
                        first = s.entry[i]->point;
        }
        if (count == 1)
                tell("unmounting %s, which is mounted below %s", first, w->directory);
        else if (count > 1)
                tell("unmounting %s and %zu more file systems that are mounted below %s", first, count - 1,
                     w->directory);
        subtree_free(&s);
        return count > 0;
}

static void name_holders(const struct holder *list, size_t count, char *text, size_t size)
{
        size_t used = 0;

        text[0] = '\0';
        for (size_t i = 0; i < count && i < NAMED; i++)
                used += text_format(text + used, size - used, "%s%s (%d)", i ? ", " : "", list[i].name,
                                    list[i].pid);
        if (count > NAMED)
                text_format(text + used, size - used, " and %zu more", count - NAMED);
}

/* Finds the users of the mounted file system or, if there are none, those that still use it after `umount
 * -l`. */
static size_t find_holders(const struct work *w, struct holder list[static HOLDERS_MAX])
{
        size_t count = holders_find(w->number, list);

        return count > 0 ? count : holders_left(w->number, list);
}

static void signal_holders(const struct work *w, const struct holder *list, size_t count, int number)
{
        char names[700];

        if (count == 0)
                return;
        name_holders(list, count, names, sizeof(names));
        tell("%s is busy; %s the processes that use it: %s", w->directory,
             number == SIGKILL ? "killing" : "terminating", names);
        for (size_t i = 0; i < count; i++)
                holder_signal(&list[i], w->number, number);
}

static void end_holders(const struct work *w, int number)
{
        static struct holder list[HOLDERS_MAX];

        signal_holders(w, list, find_holders(w, list), number);
}

static void __attribute__((noreturn)) complain(const struct work *w, const char *busy)
{
        static struct holder list[HOLDERS_MAX];
        char text[700];
        size_t count = find_holders(w, list);

        if (count > 0)
                name_holders(list, count, text, sizeof(text));
        else if (!above_describe(w->number, text, sizeof(text)) &&
                 !holders_in_kernel(busy, text, sizeof(text)))
                text_copy(
                        text, sizeof(text),
                        "no process was found that uses it; check whether a container, a RAID array, swap or a systemd socket unit uses it");
        fail(AGENT_FAILED, "%s is busy: %s", busy, text);
}

/* Returns a device node for `w->number`. The configured name may be a link that udev has removed, or has
 * given to another disk, while this disk is still in use. */
static const char *device_node(const struct work *w, char path[static PATH_MAX])
{
        char real[PATH_MAX];
        struct stat st;

        if (stat(w->source, &st) == 0 && st.st_rdev == w->number)
                return w->source;
        text_format(path, PATH_MAX, "/sys/dev/block/%u:%u", major(w->number), minor(w->number));
        if (!realpath(path, real))
                return w->source;
        text_format(path, PATH_MAX, "/dev%s", strrchr(real, '/'));
        return path;
}

bool disk_is_free(const struct work *w)
{
        char path[PATH_MAX];
        int fd = open(device_node(w, path), O_RDONLY | O_EXCL | O_CLOEXEC);

        if (fd != -1) {
                close(fd);
                return true;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM)
                fail(AGENT_FAILED, "cannot determine whether %s is still in use: %s", w->device,
                     strerror(errno));
        return errno != EBUSY;
}

/* Unmounts the file system in other mount namespaces. Containers and services with private mounts could
 * otherwise keep writing to it. */
static void unmount_apart(const struct work *w)
{
        static struct holder list[HOLDERS_MAX];
        size_t count = holders_apart(w->number, list);

        for (size_t i = 0; i < count; i++)
                if (holder_unmount(&list[i], w->number) == 0)
                        tell("%s: also unmounted in the mount namespace of process %s (pid %d)", w->directory,
                             list[i].name, list[i].pid);
}

static void make_sure(const struct work *w)
{
        for (int i = 0; !disk_is_free(w); i++) {
                if (i == (ASKED + ENDED) * 1000000 / PAUSE) {
                        complain(w, w->device);
                } else if (
                        i % 10 ==
                        2) { /* Try once per second, starting 0.2 s after the unmount, because the kernel may need a moment to release the device. */
                        unmount_apart(w);
                        if (i > 10)
                                end_holders(w, i < ASKED * 1000000 / PAUSE ? SIGTERM : SIGKILL);
                }
                usleep(PAUSE);
        }
}

/* Terminates the processes that `find` still returns after `delay` seconds, and waits for them to exit. */
static void end_and_wait(const struct work *w, size_t (*find)(dev_t, struct holder[static HOLDERS_MAX]),
                         int delay)
{
        static struct holder list[HOLDERS_MAX];
        const int second = 1000000 / PAUSE;
        size_t count;

        for (int i = -delay * second; i < (ASKED + ENDED) * second && (count = find(w->number, list)) > 0;
             i++) {
                if (i == 0 || i == ASKED * second)
                        signal_holders(w, list, count, i == 0 ? SIGTERM : SIGKILL);
                usleep(PAUSE);
        }
}

struct nesting {
        const struct work *work;
        int depth; /* Nesting level of loop devices; 0 for the resource's own device. */
};

static void take_away(const struct work *w, int depth);

static void release_loop(const struct loop *loop, void *user)
{
        const struct nesting *outer = user;
        struct work inner = *outer->work;

        tell("detaching the loop device %s, which is backed by %s", loop->node, loop->file);
        inner.device = inner.source = inner.directory = loop->node;
        for (size_t i = 0; i < loop->count; i++) {
                inner.number = loop->device[i];
                take_away(&inner, outer->depth + 1);
        }
        int error = loop_detach(loop);
        if (error)
                fail(AGENT_FAILED, "cannot detach the loop device %s, which is backed by %s: %s", loop->node,
                     loop->file, strerror(-error));
}

static void release_loops(const struct work *w, int depth)
{
        struct subtree s;

        if (depth == NESTING_MAX)
                return;
        read_subtree(w, &s);
        loops_each(&s, release_loop, &(struct nesting){w, depth});
        subtree_free(&s);
}

static void take_away(const struct work *w, int depth)
{
        char busy[PATH_MAX] = "";

        wait_for_other_groups(w, depth > 0);
        /* If other file systems are mounted below this one, terminate all users before unmounting anything. A
         * process that kept running after such an unmount would write into the directory that was hidden
         * under the mount. */
        if (report_submounts(w))
                end_and_wait(w, holders_find, 0);
        if (!unmount(w, busy)) {
                end_holders(w, SIGTERM);
                release_loops(w, depth);
                if (!unmount_within(w, ASKED, busy)) {
                        end_holders(w, SIGKILL);
                        if (!unmount_within(w, ENDED, busy))
                                complain(w, busy);
                }
        }
        /* For a loop device, also terminate the processes that have the device itself open. Wait one second
         * first, because udev opens the device briefly. */
        if (depth > 0)
                end_and_wait(w, holders_of_node, 1);
        make_sure(w);
}

void stop(struct work *w)
{
        char point[PATH_MAX];
        uint64_t claim;
        dev_t mounted = record_device(&claim);

        text_copy(point, sizeof(point), w->directory);
        resolve_path(point);
        subtree_set_mount_point(point);
        if (mounted) {
                w->number = mounted;
                w->claim = claim;
                layers_find(w);
        }
        /* Without a device number, the device has never existed on this node, and there is nothing to
         * unmount. */
        if (w->number) {
                if (crypt_is_wanted(w))
                        above_close(w);
                take_away(w, 0);
                layers_close(w);
        }
        if (w->claim) {
                keeper_end(w);
                if (!record_claim_of_neighbor(w))
                        claim_give(w);
        }
        record_write("");
}
