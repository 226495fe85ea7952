/* Builds the parameters for haven-mount, and reads its output and progress, for the resource type
 * `filesystem`. */
#include "resource/types/filesystem/filesystem.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/parse.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "config/resource_type.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* --- Parameters for haven-mount --- */

/* Adds the parameter `gone`, which lists the nodes that cannot be writing to the file system. If ext4's
 * multiple mount protection block names one of them, haven-mount may clear the block. The list contains the
 * offline nodes, and also this node, which the block can name only after a crash. The list is empty if
 * `r.probe` is set, because the cluster then has no proof that the previous owner has stopped. */
static void add_offline_nodes(struct variable_list *list, const struct program_resource *p)
{
        const struct engine_setup *setup = &p->r.context->setup;

        variable_list_add(list, "gone=");
        for (size_t i = 0; !p->r.probe && setup->is_offline && i < setup->config->node_count; i++)
                if (setup->config->node[i].name[0] &&
                    ((int)i == setup->self || setup->is_offline(setup->user, (int)i)))
                        variable_list_extend(list, setup->config->node[i].name, " ");
}

/* Adds the cluster, node and epoch under which this node reserves the disk. haven-mount derives the
 * reservation key from them. */
static void add_reservation_owner(struct variable_list *list, const struct program_resource *p)
{
        const struct engine_setup *setup = &p->r.context->setup;

        if (p->r.config.filesystem.guard != DISK_GUARD_CLUSTER)
                variable_list_add(list, "claim=%u.%d.%u.%u", text_hash(setup->config->cluster), setup->self,
                                  p->r.epoch.term, p->r.epoch.n);
        else
                variable_list_add(list, "claim=");
}

/* Adds the parameter `owing`, which names a previous owner of the group that might still have the file
 * system mounted. That node could write to the file system as soon as the disk accepts its writes. The value
 * is empty if there is no such node. */
static void add_previous_owner(struct variable_list *list, const struct program_resource *p)
{
        const struct engine_setup *setup = &p->r.context->setup;
        int node = setup->find_previous_owner
                           ? setup->find_previous_owner(setup->user, p->r.group, p->r.epoch)
                           : -1;

        variable_list_add(list, "owing=%s", node < 0 ? "" : setup->config->node[node].name);
}

/* Adds haven-mount's parameter `managed`: the mount points of all other groups, one per line. */
static void add_other_groups_mount_points(struct variable_list *list, const struct program_resource *p)
{
        const struct config *c = p->r.context->setup.config;
        char point[RESOURCE_PATH_SIZE];

        variable_list_add(list, "managed=");
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (strcmp(c->group[g].name, p->r.group) != 0 &&
                            config_mount_point(&c->group[g].resource[i], point))
                                variable_list_extend(list, point, "\n");
}

/* The cluster knows the file system of a volume by the name of the volume. */
static const char *find_name_in_group(const struct resource *r)
{
        const struct config_group *g = resource_find_group(r);
        const struct config_resource *copy = g ? config_replicated_resource(g) : nullptr;

        return copy && copy->kind == RESOURCE_VOLUME ? copy->name : r->config.name;
}

char **filesystem_build_environment(const struct program_resource *p, const struct agent_call *call)
{
        const struct engine_setup *setup = &p->r.context->setup;
        const struct config *config = setup->config;
        const struct config_resource *c = &p->r.config;
        struct variable_list list = {0};
        char record[PATH_MAX];

        variable_list_add(&list, "device=%s", c->filesystem.device);
        variable_list_add(&list, "directory=%s", c->name);
        variable_list_add(&list, "fstype=%s", c->filesystem.fstype);
        variable_list_add(&list, "options=%s", c->filesystem.mount_options);
        variable_list_add(&list, "record=%s", resource_state_path(&p->r, "filesystem", record));
        add_offline_nodes(&list, p);
        variable_list_add(&list, "nodes=");
        for (size_t i = 0; i < config->node_count; i++)
                variable_list_extend(&list, config->node[i].name, " ");
        add_reservation_owner(&list, p);
        variable_list_add(&list, "lease=%s", c->filesystem.lease);
        add_previous_owner(&list, p);
        variable_list_add(&list, "key=%s", c->filesystem.key);
        variable_list_add_lines(&list, "keycommand", c->filesystem.key_command);
        add_other_groups_mount_points(&list, p);
        if (setup->awaits_repair && setup->awaits_repair(setup->user, p->r.group, find_name_in_group(&p->r)))
                variable_list_add(&list, "repair=yes");
        return agent_build_helper_environment(call, "haven:filesystem", &list);
}

bool filesystem_is_fsck_running(struct program_resource *p)
{
        char path[PATH_MAX], text[64];

        (void)file_read_text(resource_state_path(&p->r, "filesystem", path), text, sizeof(text));
        if (!text_starts_with(text, "checking"))
                return false;
        text_format(p->r.text, sizeof(p->r.text), "checking the file system before mounting it%s%s",
                    text[8] ? ":" : "", text + 8);
        return true;
}

bool filesystem_has_new_writes(struct program_resource *p, uint64_t *written)
{
        char path[PATH_MAX], text[256];
        unsigned high, low;
        uint64_t sectors;

        (void)file_read_text(resource_state_path(&p->r, "filesystem", path), text, sizeof(text));
        if (sscanf(text, "%u:%u", &high, &low) != 2)
                return false;
        text_format(path, sizeof(path), "/sys/dev/block/%u:%u/stat", high, low);
        (void)file_read_text(path, text, sizeof(text));
        if (sscanf(text, "%*u %*u %*u %*u %*u %*u %" SCNu64, &sectors) != 1 || sectors == *written)
                return false;
        *written = sectors;
        return true;
}

/* --- Output of haven-mount --- */

/* Calls `report` with the rest of each output line that begins with `mark`. */
static void for_each_prefixed_line(struct program_resource *p, const struct action_result *result,
                                   const char *mark,
                                   void (*report)(struct program_resource *p, const char *text))
{
        char line[RESOURCE_TEXT_SIZE];
        size_t n = strlen(mark);

        for (const char *at = result->output; at && *at;
             at = strchr(at, '\n') ? strchr(at, '\n') + 1 : nullptr) {
                text_format(line, sizeof(line), "%.*s", (int)strcspn(at, "\n"), at);
                if (strncmp(line, mark, n) == 0)
                        report(p, text_sanitize(line) + n);
        }
}

static void report_helper_event(struct program_resource *p, const char *text)
{
        resource_report(&p->r, RESOURCE_EV_INFO, "%s", text);
}

static void set_status_text(struct program_resource *p, const char *text)
{
        text_copy(p->r.text, sizeof(p->r.text), text);
}

static void request_repair(struct program_resource *p, const char *command)
{
        const struct engine_setup *setup = &p->r.context->setup;

        p->r.needs_repair = true;
        p->step = PROGRAM_IDLE;
        resource_report(&p->r, RESOURCE_EV_START_REFUSED,
                        "%s needs a manual repair; run '%s' on %s, and then 'haven clear %s'",
                        p->r.config.name, command, setup->config->node[setup->self].name, p->r.group);
}

bool filesystem_report_needed_repair(struct program_resource *p, const struct action_result *result)
{
        for_each_prefixed_line(p, result, "haven-repair:", request_repair);
        return p->r.needs_repair;
}

void filesystem_log_helper_events(struct program_resource *p, const struct action_result *result)
{
        for_each_prefixed_line(p, result, "haven-event:", report_helper_event);
}

void filesystem_update_status_text(struct program_resource *p, const struct action_result *result)
{
        if (p->r.state == RESOURCE_STARTED)
                for_each_prefixed_line(p, result, "haven-state:", set_status_text);
}

/* --- Watching the mount table --- */

/* Detects manual mounts of a shared disk on a standby node. Two machines that write to one file system
 * destroy it, and such a mount also makes the next failover to this node fail. The kernel signals changes of
 * the mount table, and reading the table accesses no disk that could hang. */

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
                                                  ? nullptr
                                                  : mount_find_visible_below(&t, r->config.name);
        if (below && !is_configured_mount_point(r->context->setup.config, below->point))
                resource_report_phrase(
                        r, RESOURCE_EV_INELIGIBLE,
                        "cannot be mounted, because it would hide %s, which is mounted on %s and must be unmounted first",
                        below->source, below->point);
        else
                resource_report_phrase(r, RESOURCE_EV_ELIGIBLE, "%s", "no longer hides another mount");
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
        cleanup_close(&m->fd);
        free(m);
}

struct mount_monitor *mount_monitor_new(struct resource *r)
{
        struct mount_monitor *m = calloc(1, sizeof(*m));

        if (!m)
                return nullptr;
        m->r = r;
        m->created_at_startup = !r->context->loop_running;
        m->fd = open(MOUNTINFO_PATH, O_RDONLY | O_CLOEXEC);
        m->debounce_timer = loop_timer_new(r->context->setup.loop, check_mount_table, m);
        if (m->fd != -1 && m->debounce_timer)
                m->watch = loop_watch_new(r->context->setup.loop, m->fd, UV_PRIORITIZED,
                                          on_mount_table_changed, m);
        if (!m->watch) {
                mount_monitor_free(m);
                return nullptr;
        }
        loop_timer_set(m->debounce_timer, DEBOUNCE_DELAY);
        return m;
}
