/* The thread of haven-core that attaches the lease filter through TCX and keeps it ahead of other software's
 * TCX programs. */
#include "net/address/lease_gate/worker.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "net/address/lease_gate/tcx.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* How often the thread checks that the lease filter is still the first TCX program. Each check makes two
 * quick system calls for each interface. */
#define POLL_INTERVAL_MS 250
/* The kernel holds its lock on the network configuration (RTNL) while it attaches or detaches a program. This
 * pause after each change lets the event loop's netlink requests through. */
#define PAUSE_AFTER_CHANGE_US 2000

/* The event loop and the thread pass data to each other by atomically exchanging pointers, so neither waits
 * for the other. */
struct gate_worker {
        pthread_t thread;
        int wake; /* An eventfd. */
        atomic_bool stop;
        _Atomic(struct gate_interface_list *)
                next_list;                             /* A new list for the thread; NULL once it is taken. */
        _Atomic(struct gate_interface_list *) results; /* New results for the event loop. */

        uint32_t instance; /* The remaining fields belong to the thread. */
        int program[GATE_DIRECTIONS];
        uint32_t id[GATE_DIRECTIONS];
        bool tcx_only;
        bool no_tcx; /* The kernel has no TCX. */
        struct netlink requests;
        struct gate_interface_list *list;
        bool unpublished; /* `list` has results that the event loop has not been given. */
        /* The thread has attached or detached a program, which is slow, in its current pass over `list`. */
        bool made_change;
};

struct gate_interface_list *gate_interface_list_new(size_t count)
{
        return calloc(1, sizeof(struct gate_interface_list) + count * sizeof(struct gate_worker_link));
}

static void publish_results(struct gate_worker *g)
{
        struct gate_interface_list *copy = g->unpublished ? gate_interface_list_new(g->list->count) : nullptr;

        if (!copy)
                return;
        memcpy(copy, g->list, sizeof(*copy) + g->list->count * sizeof(copy->link[0]));
        free(atomic_exchange(&g->results, copy));
        g->unpublished = false;
}

static void pause_after_change(struct gate_worker *g)
{
        g->made_change = true;
        usleep(PAUSE_AFTER_CHANGE_US);
}

/* Attaches the lease filter at the front of the TCX list. If it is already further back, it is detached
 * first, because a program can be attached only once. A copy of the filter on the clsact qdisc protects the
 * interface between the two steps, even if the process is killed there. */
static int attach_at_front(struct gate_worker *g, struct gate_worker_link *link,
                           enum gate_direction direction, const struct tcx_list *list)
{
        int old = tcx_open_lease_filter(list, g->instance), r = 0;

        if (old >= 0) {
                if (g->tcx_only)
                        (void)gate_hook_attach_clsact(&g->requests, link->ifindex, g->instance, g->program);
                link->cleaned_up = false;
                r = tcx_detach(link->ifindex, direction, old);
                close(old);
        }
        if (r == 0)
                r = tcx_attach_first(link->ifindex, direction, g->program[direction]);
        pause_after_change(g);
        return r;
}

/* Makes the lease filter the first TCX program on the ingress or egress of an interface. Returns 0 or a
 * negative errno. If another program stays in front, writes a message to `text`. */
static int ensure_filter_runs_first(struct gate_worker *g, struct gate_worker_link *link,
                                    enum gate_direction direction, char text[static GATE_WORKER_TEXT_SIZE])
{
        char name[TCX_NAME_SIZE];
        struct tcx_list list;
        int r = tcx_list_programs(link->ifindex, direction, &list);

        g->no_tcx = r == -EINVAL;
        if (r < 0 || (list.count == 0 ? !g->tcx_only : list.id[0] == g->id[direction]))
                return r;
        r = attach_at_front(g, link, direction, &list);
        if (r == 0 || r == -ENODEV || list.count == 0)
                return r;
        tcx_program_name(list.id[0], name);
        snprintf(text, GATE_WORKER_TEXT_SIZE,
                 "another eBPF program ('%s') runs first, and haven cannot move its filter ahead: %s", name,
                 strerror(-r));
        return r;
}

/* Attaches the filter to one interface, or confirms that it is attached. If TCX fails, uses clsact. */
static void attach_to_interface(struct gate_worker *g, struct gate_worker_link *link)
{
        char text[GATE_WORKER_TEXT_SIZE] = "";
        int r = ensure_filter_runs_first(g, link, GATE_INGRESS, text),
            out = ensure_filter_runs_first(g, link, GATE_EGRESS, text);

        r = r < 0 ? r : out;
        if (g->tcx_only && r < 0 && r != -ENODEV) {
                /* Keep detach_unneeded_filters() from removing the clsact filter, which is needed because TCX
                 * failed. */
                link->cleaned_up = true;
                r = gate_hook_attach_clsact(&g->requests, link->ifindex, g->instance, g->program);
        }
        if (r == -ENODEV)
                r = 0;
        g->unpublished |= r != link->result;
        link->result = r;
        if (text[0] ? g->list->bypassed_ifindex == 0 : g->list->bypassed_ifindex == link->ifindex) {
                g->list->bypassed_ifindex = text[0] ? link->ifindex : 0;
                text_copy(g->list->text, sizeof(g->list->text), text);
                g->unpublished = true;
        }
}

/* Detaches the lease filter's clsact copy once TCX has replaced it, or the whole filter if the interface
 * should not have one. Errors are ignored, because a surplus filter is harmless. */
static void detach_unneeded_filters(struct gate_worker *g, struct gate_worker_link *link)
{
        uint32_t id;

        link->cleaned_up = true;
        if ((link->wanted && !g->tcx_only) ||
            gate_hook_find_program(&g->requests, link->ifindex, g->instance, !link->wanted, &id) < 0)
                return;
        if (link->wanted)
                gate_hook_detach_clsact(&g->requests, link->ifindex, g->instance);
        else
                gate_hook_detach(&g->requests, link->ifindex, g->instance);
        pause_after_change(g);
}

/* Returns true if the thread should abandon its pass over the interfaces, because it must stop or a new list
 * has arrived. The new list may contain more urgent interfaces. */
static bool should_abandon_pass(struct gate_worker *g)
{
        return atomic_load(&g->stop) || (g->made_change && atomic_load(&g->next_list));
}

static void update_filters_on_interfaces(struct gate_worker *g)
{
        struct gate_worker_link *first = g->list->link, *end = first + g->list->count;

        for (struct gate_worker_link *link = first; link < end && !g->no_tcx && !should_abandon_pass(g);
             link++) {
                if (link->wanted)
                        attach_to_interface(g, link);
                if (g->made_change)
                        publish_results(g);
        }
        publish_results(g);
        for (struct gate_worker_link *link = first; link < end && !should_abandon_pass(g); link++)
                if (!link->cleaned_up && (!link->wanted || link->result == 0))
                        detach_unneeded_filters(g, link);
}

static void *worker_thread_main(void *user)
{
        struct gate_worker *g = user;
        struct pollfd wake = {.fd = g->wake, .events = POLLIN};
        eventfd_t count;

        while (!atomic_load(&g->stop)) {
                struct gate_interface_list *fresh = atomic_exchange(&g->next_list, nullptr);
                if (fresh) {
                        free(g->list);
                        g->list = fresh;
                }
                g->made_change = false;
                if (g->list)
                        update_filters_on_interfaces(g);
                if (poll(&wake, 1, g->no_tcx || g->program[GATE_INGRESS] < 0 ? -1 : POLL_INTERVAL_MS) > 0)
                        eventfd_read(g->wake, &count);
        }
        return nullptr;
}

static void destroy_worker(struct gate_worker *g)
{
        for (enum gate_direction direction = 0; direction < GATE_DIRECTIONS; direction++)
                cleanup_close(&g->program[direction]);
        cleanup_close(&g->wake);
        netlink_close(&g->requests);
        free(atomic_load(&g->next_list));
        free(atomic_load(&g->results));
        free(g->list);
        free(g);
}

int gate_worker_new(uint32_t instance, const int program[static GATE_DIRECTIONS], bool tcx_only,
                    struct gate_worker **ret_worker)
{
        struct gate_worker *g = calloc(1, sizeof(*g));

        if (!g)
                return -ENOMEM;
        int r = netlink_open(&g->requests);
        g->instance = instance;
        g->tcx_only = tcx_only;
        g->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (g->wake == -1)
                r = -errno;
        for (enum gate_direction direction = 0; direction < GATE_DIRECTIONS; direction++) {
                g->program[direction] =
                        program[direction] < 0 ? -1 : fcntl(program[direction], F_DUPFD_CLOEXEC, 0);
                if (g->program[direction] == -1 && program[direction] >= 0)
                        r = -errno;
                else
                        g->id[direction] = tcx_program_id(g->program[direction]);
        }
        if (r == 0)
                r = -pthread_create(&g->thread, nullptr, worker_thread_main, g);
        if (r < 0) {
                destroy_worker(g);
                return r;
        }
        *ret_worker = g;
        return 0;
}

void gate_worker_free(struct gate_worker *g)
{
        if (!g)
                return;
        atomic_store(&g->stop, true);
        eventfd_write(g->wake, 1);
        pthread_join(g->thread, nullptr);
        destroy_worker(g);
}

void gate_worker_set_interfaces(struct gate_worker *g, struct gate_interface_list *list)
{
        for (size_t i = 0; i < list->count; i++)
                list->link[i].result = GATE_WORKER_PENDING;
        free(atomic_exchange(&g->next_list, list));
        eventfd_write(g->wake, 1);
}

struct gate_interface_list *gate_worker_take_results(struct gate_worker *g)
{
        return atomic_exchange(&g->results, nullptr);
}
