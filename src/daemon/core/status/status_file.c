/* Writes the status file that libhaven reads (api/library/status_file.h). The file lists the groups and locks
 * that this node holds, and when its lease expires. Any program can map the file into memory, so any number
 * of readers can use it without contacting haven-core. */
#include "daemon/core/core.h"

#include "api/library/status_file.h"
#include "base/cleanup.h"
#include "base/log.h"
#include "base/system/boot_id.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* The lease expiry in the status file is up to this much earlier than the real one, so that programs can stop
 * before the supervisor would kill them. This has no effect in normal operation, because every heartbeat
 * renews the lease long before it expires. */
#define LEASE_MARGIN span_ms(20)

struct status_file_writer {
        int fd;
        struct status_file *mapping;
        struct status_file_group_list next; /* the group list that will be published next */
};

/* Maps the status file into memory. Returns NULL on failure. */
static struct status_file *map_status_file(int fd)
{
        void *map = mmap(nullptr, sizeof(struct status_file), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

        return map == MAP_FAILED ? nullptr : map;
}

/* Reuses the status file of the previous haven-core, so that programs that have mapped it keep receiving
 * updates. Returns 0 or a negative errno. */
static int reuse_status_file(const char *path, struct status_file_writer *w)
{
        auto_close int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
        struct stat st;

        if (fd == -1 || fstat(fd, &st) == -1)
                return -errno;
        struct status_file *file = st.st_size == sizeof(*file) ? map_status_file(fd) : nullptr;
        if (!file)
                return -EBADMSG;
        if (file->magic != STATUS_FILE_MAGIC || file->group_size != sizeof(struct status_file_group)) {
                munmap(file, sizeof(*file));
                return -EBADMSG;
        }
        w->mapping = file;
        w->fd = take_fd(&fd);
        return 0;
}

static int create_status_file(const char *path, struct status_file_writer *w)
{
        char fresh[PATH_SIZE + 8];

        snprintf(fresh, sizeof(fresh), "%s.new", path);
        unlink(fresh);
        w->fd = open(fresh, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        if (w->fd == -1)
                return -errno;
        /* Allocate all blocks in advance. On a full file system, a later write to the mapping would otherwise
         * raise SIGBUS. */
        int error = -posix_fallocate(w->fd, 0, sizeof(struct status_file));
        if (!error && fchmod(w->fd, 0644) == -1)
                error = -errno;
        w->mapping = error ? nullptr : map_status_file(w->fd);
        if (!w->mapping) {
                error = error ? error : -ENOMEM;
        } else {
                w->mapping->magic = STATUS_FILE_MAGIC;
                w->mapping->group_size = sizeof(struct status_file_group);
                w->mapping->list_size = sizeof(struct status_file_group_list);
                error = rename(fresh, path) == -1 ? -errno : 0;
                if (error)
                        munmap(w->mapping, sizeof(*w->mapping));
        }
        if (error) {
                unlink(fresh);
                close(w->fd);
        }
        return error;
}

static void write_host_info(const struct core *core, struct status_file *file)
{
        char boot[BOOT_ID_SIZE];

        if (boot_id_read(boot) > 0) {
                boot[strcspn(boot, "\n")] = '\0';
                text_copy(file->boot, sizeof(file->boot), boot);
        }
        text_copy(file->cgroup_root, sizeof(file->cgroup_root), core->inherited.shared->cgroup_root);
}

void core_status_file_open(struct core *core)
{
        struct status_file_writer *w = calloc(1, sizeof(*w));
        char path[PATH_SIZE];

        if (!w)
                abort(); /* Out of memory; the supervisor restarts this process. */
        int error = path_join(core->options.run_dir, STATUS_FILE_NAME, path);
        if (!error && reuse_status_file(path, w) < 0)
                error = create_status_file(path, w);
        if (error || !w->mapping) {
                if (core->status_file_error !=
                    error) /* Log each error once; this is retried every two seconds. */
                        log_warning("cannot create %s/%s: %s; 'haven active' and libhaven will report no "
                                    "active group on this node",
                                    core->options.run_dir, STATUS_FILE_NAME, strerror(-error));
                core->status_file_error = error;
                free(w);
                return;
        }
        core->status_file_error = 0;
        write_host_info(core, w->mapping);
        core->status_file = w;
}

void core_status_file_ensure_exists(struct core *core)
{
        if (access(CORE_RUN_PATH(core, STATUS_FILE_NAME), F_OK) == 0 || errno != ENOENT)
                return;
        /* Readers notice that their file is unlinked, and open the new one. */
        core_status_file_close(core, false);
        core_status_file_open(core);
        core_status_file_write(core);
}

static enum haven_state to_haven_state(const struct cluster_ownership *ownership)
{
        switch (ownership->state) {
        case OWNERSHIP_STARTING: return ownership->was_started ? HAVEN_ACTIVE : HAVEN_STARTING;
        case OWNERSHIP_STARTED: return HAVEN_ACTIVE;
        case OWNERSHIP_STOPPING: return ownership->frozen ? HAVEN_AWAY : HAVEN_LEAVING;
        case OWNERSHIP_STOP_FAILED:
        case OWNERSHIP_FAILED: return HAVEN_LEAVING;
        case OWNERSHIP_NONE:
        case OWNERSHIP_WARM: break;
        }
        return HAVEN_AWAY;
}

static enum haven_state local_group_state(struct core *core, int group,
                                          const struct cluster_ownership *ownership)
{
        if (core->config->group[group].everywhere) {
                enum group_state s = core_group_state_on(core, group, core->self, instant_now());
                return s == GROUP_STARTED ? HAVEN_ACTIVE : s == GROUP_STARTING ? HAVEN_STARTING : HAVEN_AWAY;
        }
        return ownership ? to_haven_state(ownership) : HAVEN_AWAY;
}

static void fill_status_file_group(struct core *core, int group, struct status_file_group *to)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);
        const struct cluster_ownership *ownership = core_ownership(core, g->id);

        text_copy(to->name, sizeof(to->name), g->name);
        to->everywhere = g->everywhere;
        to->state = local_group_state(core, group, ownership);
        /* For a group that runs here, publish the epoch (fencing token) with which it was started, even if
         * the replicated state has a newer one. */
        struct epoch e = a ? a->epoch : (struct epoch){0};
        if (ownership && to->state != HAVEN_AWAY && !g->everywhere)
                e = ownership->epoch;
        to->token = (uint64_t)e.term << 32 | e.n;
        if (a && a->owner != NODE_NONE)
                text_copy(to->node, sizeof(to->node), core->config->node[a->owner].name);
}

/* Appends the cluster locks that programs on this node hold to the status file's list of groups. */
static void append_status_file_locks(const struct core *core, struct status_file_group_list *list)
{
        const struct cluster_shared_state *p = cluster_get_shared_state(core->cluster);

        for (uint8_t i = 0; i < p->ownership_count && list->count < STATUS_FILE_GROUPS_MAX; i++) {
                const struct cluster_ownership *ownership = &p->ownership[i];
                if (!ownership->lock[0] || to_haven_state(ownership) == HAVEN_AWAY ||
                    epoch_is_none(ownership->epoch) || core_lock_is_revoked(core, ownership->group))
                        continue;
                struct status_file_group *to = &list->group[list->count++];
                text_copy(to->name, sizeof(to->name), ownership->lock);
                text_copy(to->node, sizeof(to->node), core->config->node[core->self].name);
                to->state = to_haven_state(ownership);
                to->token = (uint64_t)ownership->epoch.term << 32 | ownership->epoch.n;
        }
}

void core_status_file_write(struct core *core)
{
        struct status_file_writer *w = core->status_file;

        if (!w)
                return;
        uint32_t serial = atomic_load(&w->mapping->serial);
        memset(&w->next, 0, sizeof(w->next));
        w->next.count = (uint32_t)core->config->group_count;
        for (int i = 0; i < (int)core->config->group_count; i++)
                fill_status_file_group(core, i, &w->next.group[i]);
        append_status_file_locks(core, &w->next);
        bool differs = memcmp(&w->next, &w->mapping->list[serial % 2], sizeof(w->next)) != 0;
        if (differs) {
                w->mapping->list[(serial + 1) % 2] = w->next;
                atomic_store(&w->mapping->serial, serial + 1);
        }
        /* Publish the lease expiry after the list of groups. In the opposite order, a reader could combine
         * the new lease with the old list, and conclude that this node still holds a group that it has
         * lost. */
        struct timing t = cluster_timing(core->cluster);
        span margin = span_min(LEASE_MARGIN, span_min(t.retransmit, span_us(t.heartbeat.us / 4)));
        atomic_store(&w->mapping->until_us,
                     instant_sub(cluster_get_shared_state(core->cluster)->lease_end, margin).us);
        if (differs)
                futimens(w->fd, nullptr); /* Wakes the readers that wait with inotify. */
}

void core_status_file_keepalive(struct core *core, instant due)
{
        if (core->status_file)
                atomic_store(&core->status_file->mapping->awake_until_us,
                             instant_add(due, span_s(STATUS_FILE_KEEPALIVE_MARGIN_S)).us);
}

void core_status_file_close(struct core *core, bool nothing_held)
{
        struct status_file_writer *w = core->status_file;

        if (!w)
                return;
        if (nothing_held) {
                atomic_store(&w->mapping->awake_until_us, 0);
                atomic_store(&w->mapping->until_us, 0);
                futimens(w->fd, nullptr);
        }
        munmap(w->mapping, sizeof(*w->mapping));
        close(w->fd);
        free(w);
        core->status_file = nullptr;
}
