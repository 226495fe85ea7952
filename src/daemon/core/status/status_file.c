/* Writes the status file that libhaven reads (api/library/status_file.h). The file lists the groups and locks that this node
 * holds, and when its lease expires. Any program can map the file into memory, so any number of readers can
 * use it without contacting haven-core. */
#include "daemon/core/core.h"

#include "base/boot_id.h"
#include "base/log.h"
#include "base/text.h"
#include "api/library/status_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* How long after its planned wakeup readers of the status file still regard haven-core as running. The margin
 * must cover a restart: the supervisor waits one second for a delayed haven-core, and then starts a new
 * one. */
#define AWAKE_MARGIN span_s(3)
/* Maximum time by which the lease in the status file ends before the real lease, so that programs can stop
 * before the supervisor would kill them. The margin costs nothing in normal operation: the lease is renewed
 * with every heartbeat, so it gets this close to its end only if it is about to expire anyway. */
#define LEASE_MARGIN span_ms(20)

struct page_writer {
        int fd;
        struct page *page;
        struct page_list next; /* the list that is being prepared */
};

/* Maps the file. Returns NULL on failure. */
static struct page *page_map(int fd)
{
        void *map = mmap(NULL, sizeof(struct page), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

        return map == MAP_FAILED ? NULL : map;
}

/* Reuses the file of the previous haven-core, so that programs that have mapped it keep receiving updates.
 * Returns 0 or a negative errno. */
static int page_take(const char *path, struct page_writer *w)
{
        struct stat st;

        w->fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
        if (w->fd == -1)
                return -errno;
        int error = fstat(w->fd, &st) == -1 ? -errno : st.st_size == sizeof(struct page) ? 0 : -EBADMSG;
        w->page = error ? NULL : page_map(w->fd);
        if (w->page && (w->page->magic != PAGE_MAGIC || w->page->group_size != sizeof(struct page_group))) {
                munmap(w->page, sizeof(struct page));
                w->page = NULL;
        }
        if (!error && !w->page)
                error = -EBADMSG;
        if (error)
                close(w->fd);
        return error;
}

static int page_make(const char *path, struct page_writer *w)
{
        char fresh[PATH_SIZE + 8];

        snprintf(fresh, sizeof(fresh), "%s.new", path);
        unlink(fresh);
        w->fd = open(fresh, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        if (w->fd == -1)
                return -errno;
        /* Allocate all blocks in advance. On a full file system, a later write to the mapping would otherwise
         * raise SIGBUS. */
        int error = -posix_fallocate(w->fd, 0, sizeof(struct page));
        if (!error && fchmod(w->fd, 0644) == -1)
                error = -errno;
        w->page = error ? NULL : page_map(w->fd);
        if (!w->page) {
                error = error ? error : -ENOMEM;
        } else {
                w->page->magic = PAGE_MAGIC;
                w->page->group_size = sizeof(struct page_group);
                w->page->list_size = sizeof(struct page_list);
                error = rename(fresh, path) == -1 ? -errno : 0;
        }
        if (error) {
                unlink(fresh);
                close(w->fd);
        }
        return error;
}

static void describe(const struct core *core, struct page *p)
{
        char boot[BOOT_ID_SIZE];

        if (boot_id_read(boot) > 0) {
                boot[strcspn(boot, "\n")] = '\0';
                text_copy(p->boot, sizeof(p->boot), boot);
        }
        text_copy(p->cgroup_root, sizeof(p->cgroup_root), core->inherited.ledger->cgroup_root);
}

void core_page_open(struct core *core)
{
        struct page_writer *w = calloc(1, sizeof(*w));
        char path[PATH_SIZE];

        if (!w)
                abort(); /* Out of memory; the supervisor restarts this process. */
        int error = path_join(core->options.run_dir, PAGE_FILE, path);
        if (!error && page_take(path, w) < 0)
                error = page_make(path, w);
        if (error || !w->page) {
                if (core->page_error != error) /* Log each error once; this is retried every two seconds. */
                        log_warning("cannot create %s/%s: %s; 'haven active' and libhaven will report no "
                                    "active group on this node",
                                    core->options.run_dir, PAGE_FILE, strerror(-error));
                core->page_error = error;
                free(w);
                return;
        }
        core->page_error = 0;
        describe(core, w->page);
        core->page = w;
}

void core_page_look(struct core *core)
{
        char path[PATH_SIZE];

        if (path_join(core->options.run_dir, PAGE_FILE, path) < 0 || access(path, F_OK) == 0 ||
            errno != ENOENT)
                return;
        core_page_close(core, false); /* Readers notice that their file is unlinked, and open the new one. */
        core_page_open(core);
        core_page_write(core);
}

static enum haven_state state_of(const struct cluster_tenure *t)
{
        switch (t->hold) {
        case HOLD_STARTING: return t->goes_on ? HAVEN_ACTIVE : HAVEN_STARTING;
        case HOLD_STARTED: return HAVEN_ACTIVE;
        case HOLD_STOPPING: return t->frozen ? HAVEN_AWAY : HAVEN_LEAVING;
        case HOLD_STUCK:
        case HOLD_FAILED: return HAVEN_LEAVING;
        case HOLD_NONE:
        case HOLD_WARM: break;
        }
        return HAVEN_AWAY;
}

static enum haven_state state_here(struct core *core, int group, const struct cluster_tenure *t)
{
        if (core->config->group[group].everywhere) {
                enum group_state s =
                        cluster_group_on(core->brain, (uint8_t)group, (uint8_t)core->self, instant_now());
                return s == GROUP_STARTED ? HAVEN_ACTIVE : s == GROUP_STARTING ? HAVEN_STARTING : HAVEN_AWAY;
        }
        return t ? state_of(t) : HAVEN_AWAY;
}

static void write_group(struct core *core, int group, struct page_group *to)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = document_group_at(cluster_document(core->brain), g->id, (size_t)group);
        const struct cluster_promise *p = cluster_promise(core->brain);
        const struct cluster_tenure *t = NULL;

        for (uint8_t i = 0; i < p->tenure_count && !t; i++)
                if (p->tenure[i].group == g->id)
                        t = &p->tenure[i];
        text_copy(to->name, sizeof(to->name), g->name);
        to->everywhere = g->everywhere;
        to->state = state_here(core, group, t);
        /* A group that runs here keeps the epoch with which it was started, even if the replicated state has
         * a newer one. */
        struct epoch e = a ? a->epoch : (struct epoch){0};
        if (t && to->state != HAVEN_AWAY && !g->everywhere)
                e = t->epoch;
        to->token = (uint64_t)e.term << 32 | e.n;
        if (a && a->owner != NODE_NONE)
                text_copy(to->node, sizeof(to->node), core->config->node[a->owner].name);
}

/* Appends the locks that programs on this node hold to the list, after the groups. */
static void write_locks(const struct core *core, struct page_list *list)
{
        const struct cluster_promise *p = cluster_promise(core->brain);

        for (uint8_t i = 0; i < p->tenure_count && list->count < PAGE_GROUPS_MAX; i++) {
                const struct cluster_tenure *t = &p->tenure[i];
                if (!t->lock[0] || state_of(t) == HAVEN_AWAY || epoch_none(t->epoch) ||
                    core_lock_is_away(core, t->group))
                        continue;
                struct page_group *to = &list->group[list->count++];
                text_copy(to->name, sizeof(to->name), t->lock);
                text_copy(to->node, sizeof(to->node), core->config->node[core->self].name);
                to->state = state_of(t);
                to->token = (uint64_t)t->epoch.term << 32 | t->epoch.n;
        }
}

void core_page_write(struct core *core)
{
        struct page_writer *w = core->page;

        if (!w)
                return;
        uint32_t serial = atomic_load(&w->page->serial);
        memset(&w->next, 0, sizeof(w->next));
        w->next.count = (uint32_t)core->config->group_count;
        for (int i = 0; i < (int)core->config->group_count; i++)
                write_group(core, i, &w->next.group[i]);
        write_locks(core, &w->next);
        bool differs = memcmp(&w->next, &w->page->list[serial % 2], sizeof(w->next)) != 0;
        if (differs) {
                w->page->list[(serial + 1) % 2] = w->next;
                atomic_store(&w->page->serial, serial + 1);
        }
        /* Publish the lease after the list. In the opposite order, a reader could combine the new lease with
         * the old list, and conclude that this node still holds a group that it has lost. */
        struct timing t = cluster_timing(core->brain);
        span margin = span_min(LEASE_MARGIN, span_min(t.again, span_us(t.heartbeat.us / 4)));
        atomic_store(&w->page->until_us, instant_sub(cluster_promise(core->brain)->lease_end, margin).us);
        if (differs)
                futimens(w->fd, NULL); /* Wakes the readers that wait with inotify. */
}

void core_page_awake(struct core *core, instant due)
{
        if (core->page)
                atomic_store(&core->page->page->awake_until_us, instant_add(due, AWAKE_MARGIN).us);
}

void core_page_close(struct core *core, bool nothing_held)
{
        struct page_writer *w = core->page;

        if (!w)
                return;
        if (nothing_held) {
                atomic_store(&w->page->awake_until_us, 0);
                atomic_store(&w->page->until_us, 0);
                futimens(w->fd, NULL);
        }
        munmap(w->page, sizeof(*w->page));
        close(w->fd);
        free(w);
        core->page = NULL;
}
