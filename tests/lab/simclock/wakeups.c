/* Reads the tracepoint sched_wakeup through perf's ring buffers. Any processor can wake a thread, so each has one. */
#include "wakeups.h"

#include <fcntl.h>
#include <linux/mount.h>
#include <linux/perf_event.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define PROCESSORS_MAX 256
#define RING_BYTES     (256UL * 1024)
#define RECORD_MAX     256

/* Where the tracepoint has the thread's ID. wakeups_open() verifies that. */
#define ID_OFFSET (sizeof(struct perf_event_header) + sizeof(uint32_t) + 24)

static struct ring {
        int fd;
        struct perf_event_mmap_page *page;
} rings[PROCESSORS_MAX];
static int ring_count;
static bool has_seen_self;

/* Uses a mount that is attached nowhere. Returns -1 on failure. */
static long find_tracepoint(void)
{
        int context = (int)syscall(SYS_fsopen, "tracefs", FSOPEN_CLOEXEC);
        char text[32] = "";

        syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0);
        int root = (int)syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, MOUNT_ATTR_RDONLY);
        int file = openat(root, "events/sched/sched_wakeup/id", O_RDONLY | O_CLOEXEC);
        long id = read(file, text, sizeof(text) - 1) > 0 ? atol(text) : -1;

        close(file);
        close(root);
        close(context);
        return id;
}

static bool add_ring(long tracepoint, int processor, const char *filter)
{
        struct perf_event_attr event = {.type = PERF_TYPE_TRACEPOINT,
                                        .size = sizeof(event),
                                        .config = (uint64_t)tracepoint,
                                        .sample_period = 1,
                                        .sample_type = PERF_SAMPLE_RAW};
        int fd = (int)syscall(SYS_perf_event_open, &event, -1, processor, -1, PERF_FLAG_FD_CLOEXEC);
        void *page = MAP_FAILED;

        if (fd != -1 && ioctl(fd, PERF_EVENT_IOC_SET_FILTER, filter) == 0)
                page = mmap(nullptr, (size_t)getpagesize() + RING_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED,
                            fd, 0);
        if (page == MAP_FAILED) {
                close(fd);
                return false;
        }
        rings[ring_count++] = (struct ring){fd, page};
        return true;
}

static void copy_from_ring(const struct ring *r, uint64_t position, void *ret, size_t size)
{
        const char *data = (const char *)r->page + r->page->data_offset;

        for (size_t i = 0; i < size; i++)
                ((char *)ret)[i] = data[(position + i) % RING_BYTES];
}

/* The kernel reports lost records only with the next one, so a ring that is nearly full counts as incomplete. */
static bool read_ring(const struct ring *r, void (*on_woken)(pid_t id))
{
        /* These words are aligned, although their declarations do not say so on 32-bit x86. */
        _Atomic uint64_t *written = (void *)&r->page->data_head, *consumed = (void *)&r->page->data_tail;
        uint64_t head = atomic_load_explicit(written, memory_order_acquire), at = r->page->data_tail;
        bool is_complete = head - at < RING_BYTES - RECORD_MAX;

        while (at < head) {
                struct perf_event_header header;
                pid_t id;

                copy_from_ring(r, at, &header, sizeof(header));
                if (header.type == PERF_RECORD_SAMPLE) {
                        copy_from_ring(r, at + ID_OFFSET, &id, sizeof(id));
                        on_woken(id);
                } else {
                        is_complete = false;
                }
                at += header.size;
        }
        atomic_store_explicit(consumed, head, memory_order_release);
        return is_complete;
}

bool wakeups_read(void (*on_woken)(pid_t id))
{
        bool is_complete = ring_count > 0;

        for (int i = 0; i < ring_count; i++)
                is_complete &= read_ring(&rings[i], on_woken);
        return is_complete;
}

static void note_self(pid_t id)
{
        has_seen_self |= id == gettid();
}

/* In a PID namespace, the records have other IDs than this process sees. */
static bool records_own_wakeup(void)
{
        has_seen_self = false;
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, nullptr);
        wakeups_read(note_self);
        return has_seen_self;
}

void wakeups_open(int processor)
{
        long tracepoint = find_tracepoint(), count = sysconf(_SC_NPROCESSORS_CONF);
        bool works = tracepoint != -1 && count <= PROCESSORS_MAX;
        char filter[32];

        snprintf(filter, sizeof(filter), "target_cpu == %d", processor);
        for (int i = 0; works && i < count; i++)
                works = add_ring(tracepoint, i, filter);
        if (!works || !records_own_wakeup())
                wakeups_close();
}

void wakeups_close(void)
{
        for (; ring_count > 0; ring_count--) {
                munmap(rings[ring_count - 1].page, (size_t)getpagesize() + RING_BYTES);
                close(rings[ring_count - 1].fd);
        }
}
