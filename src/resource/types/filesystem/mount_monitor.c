/* Detects manual mounts of a shared disk on a standby node. Two machines that write to one file system
 * destroy it, and such a mount also makes the next failover to this node fail. The kernel signals changes of
 * the mount table, and reading the table accesses no disk that could hang. */
#include "resource/types/filesystem/mount_monitor.h"

#include "base/handle.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MOUNTINFO_PATH "/proc/self/mountinfo"
/* The delay between a change of the mount table and reading the table. It batches changes, which are frequent
 * on a machine with containers. */
#define DEBOUNCE_DELAY span_s(1)

struct mount_monitor {
        struct resource *r;
        int fd;
        /* The resource was created while haven-core was starting. It may stay in RESOURCE_UNKNOWN without
         * being probed, and is then checked like a stopped resource. */
        bool created_at_startup;
        struct loop_watch *watch;
        struct loop_timer *debounce_timer;
};

/* Writes the mount point of the device to `point`, or "" if it is not mounted. Also records whether that
 * mount is read-only. */
static void find_device_mount_point(struct resource *r, char *point, size_t size)
{
        struct mount_table t;
        struct stat st;

        point[0] = '\0';
        if (stat(r->config.filesystem.device, &st) == -1 || !S_ISBLK(st.st_mode) ||
            mount_table_read(MOUNTINFO_PATH, &t) != 0)
                return;
        const struct mount_entry *e = mount_find_by_device(&t, st.st_rdev);
        if (e)
                text_copy(point, size, e->point);
        r->stray_is_harmless = e && text_list_contains(e->super_options, "ro");
        mount_table_free(&t);
}

static bool is_configured_mount_point(const struct config *c, const char *point)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_FILESYSTEM &&
                            strcmp(c->group[g].resource[i].name, point) == 0)
                                return true;
        return false;
}

/* Makes this node ineligible if mounting the file system would hide another mount below its mount point.
 * haven-mount refuses such a mount, and the cluster must know that before the active node stops the group for
 * a switchover. File systems that haven itself manages are ignored, because in a valid configuration they are
 * unmounted before this one is mounted. */
static void check_for_mount_below(struct resource *r)
{
        struct mount_table t;

        if (r->config.kind != RESOURCE_FILESYSTEM || mount_table_read(MOUNTINFO_PATH, &t) != 0)
                return;
        const struct mount_entry *below = mount_find_visible_at(&t, r->config.name)
                                                  ? NULL
                                                  : mount_find_visible_below(&t, r->config.name);
        if (below && !is_configured_mount_point(r->context->setup.config, below->point))
                resource_report(
                        r, RESOURCE_EV_INELIGIBLE,
                        "cannot be mounted, because it would hide %s, which is mounted on %s and must be unmounted first",
                        below->source, below->point);
        else
                resource_report(r, RESOURCE_EV_ELIGIBLE, "%s", "no longer hides another mount");
        mount_table_free(&t);
}

static void check_mount_table(void *user)
{
        struct mount_monitor *m = user;
        struct resource *r = m->r;
        char point[RESOURCE_TEXT_SIZE / 2];

        check_for_mount_below(r);
        if (r->state != RESOURCE_STOPPED && (r->state != RESOURCE_UNKNOWN || !m->created_at_startup))
                return;
        find_device_mount_point(r, point, sizeof(point));
        if (point[0] && !r->stray)
                resource_report(r, RESOURCE_EV_STRAY, "the device is mounted on %s", point);
        else if (!point[0] && r->stray)
                resource_report(r, RESOURCE_EV_STRAY_GONE, "%s",
                                "the device is no longer mounted on this node");
}

static void on_mount_table_changed(void *user, int events)
{
        struct mount_monitor *m = user;

        loop_timer_set(m->debounce_timer, DEBOUNCE_DELAY);
}

void mount_monitor_free(struct mount_monitor *m)
{
        if (!m)
                return;
        loop_watch_free(m->watch);
        loop_timer_free(m->debounce_timer);
        if (m->fd != -1)
                close(m->fd);
        free(m);
}

struct mount_monitor *mount_monitor_new(struct resource *r)
{
        struct mount_monitor *m = calloc(1, sizeof(*m));

        if (!m)
                return NULL;
        m->r = r;
        m->created_at_startup = !r->context->loop_running;
        m->fd = open(MOUNTINFO_PATH, O_RDONLY | O_CLOEXEC);
        m->debounce_timer = loop_timer_new(r->context->setup.loop, check_mount_table, m);
        if (m->fd != -1 && m->debounce_timer)
                m->watch = loop_watch_new(r->context->setup.loop, m->fd, UV_PRIORITIZED,
                                          on_mount_table_changed, m);
        if (!m->watch) {
                mount_monitor_free(m);
                return NULL;
        }
        loop_timer_set(m->debounce_timer, DEBOUNCE_DELAY);
        return m;
}
