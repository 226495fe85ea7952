/* Supports virtual IPs that have a virtual MAC address, and registers those MAC addresses in the eBPF lease
 * filter.
 *
 * Such a virtual IP is configured on a macvlan interface. Its `ifindex` and `device` still
 * name the parent interface, which determines the carrier and the neighbors. Duplicate address probes are
 * sent from the parent, because a frame from the virtual MAC address would draw the traffic to this node. */
#include "base/child/worker.h"
#include "base/handle.h"
#include "base/text.h"
#include "net/address/address.h"
#include "net/address/vmac_link.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>

unsigned address_effective_ifindex(const struct address *a)
{
        return a->vmac.wanted ? a->vmac.ifindex : a->ifindex;
}

void vmac_select_endpoint(struct address *a, bool macvlan)
{
        struct neighbor_endpoint *other = a->vmac.other_endpoint;

        if (!other || a->vmac.selected == macvlan)
                return;
        if (a->endpoint)
                neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_NONE);
        a->vmac.other_endpoint = a->endpoint;
        a->endpoint = other;
        a->vmac.selected = macvlan;
}

void vmac_unbind_interface(struct address *a)
{
        vmac_select_endpoint(a, false);
        neighbor_endpoint_free(a->vmac.other_endpoint);
        a->vmac.other_endpoint = nullptr;
        a->vmac.ifindex = 0;
        a->vmac.configured = false;
}

void vmac_bind_interface(struct address *a)
{
        struct vip_manager *manager = a->manager;

        if (!a->vmac.wanted)
                return;
        a->vmac.name[0] = '\0';
        if (a->ifindex)
                vmac_link_name(manager->instance, a->ifindex, a->vmac.mac, a->vmac.name);
        const struct net_interface *link =
                a->endpoint ? interfaces_by_name(&manager->interfaces, a->vmac.name) : nullptr;
        vmac_schedule_update(manager);
        if ((link ? link->index : 0) == a->vmac.ifindex)
                return;
        vmac_unbind_interface(a);
        if (!link)
                return;
        const struct neighbor_interface place = {
                .ifindex = link->index, .device = link->name, .own_mac = a->vmac.mac};
        int r = neighbor_endpoint_new(manager->loop, manager->sender, &manager->listeners, &place, &a->ip,
                                      address_on_neighbor_event, a, &a->vmac.other_endpoint);
        if (r == 0) {
                a->vmac.ifindex = link->index;
                return;
        }
        a->vmac.error = r;
        a->vmac.retry_at = instant_add(instant_now(), VMAC_RETRY_DELAY);
}

/* Returns true if the kernel would refuse to bring the macvlan up, because its parent or another macvlan on
 * that parent uses the MAC address. */
static bool is_mac_in_use(const struct address *a)
{
        const struct interfaces *all = &a->manager->interfaces;

        for (const struct net_interface *l = all->links; l < all->links + all->link_count; l++)
                if (mac_equal(l->mac, a->vmac.mac) && strcmp(l->name, a->vmac.name) != 0 &&
                    (l->index == a->ifindex || (l->macvlan && l->up && l->parent == a->ifindex)))
                        return true;
        return false;
}

static const char *explain_unusable_vmac(const struct address *a)
{
        const struct net_interface *parent = interfaces_by_index(&a->manager->interfaces, a->ifindex);

        if (!a->manager->gate)
                return "it requires the eBPF packet filter, which is unavailable (see 'gate')";
        if (!a->endpoint)
                return "the interface is not an Ethernet interface";
        if (parent && parent->in_vrf)
                return "the interface is in a VRF";
        if (is_mac_in_use(a))
                return "another interface of this node has that MAC address";
        if (a->vmac.error == -EOPNOTSUPP)
                return "the kernel has no macvlan driver";
        return a->vmac.error ? strerror(-a->vmac.error) : nullptr;
}

bool vmac_has_fault(const struct address *a, char text[static VIP_STATUS_TEXT_SIZE])
{
        char mac[MAC_TEXT_SIZE];
        /* Report no fault for an address that this node already holds, so that it stays in service. */
        const char *why = a->vmac.wanted && !address_is_held(a) ? explain_unusable_vmac(a) : nullptr;

        if (!why)
                return false;
        text_format(text, VIP_STATUS_TEXT_SIZE, "cannot set up the virtual MAC address %s on %s: %s",
                    mac_format(a->vmac.mac, mac), a->device, why);
        return true;
}

bool vmac_is_ready(struct address *a)
{
        const struct net_interface *link = interfaces_by_index(&a->manager->interfaces, a->vmac.ifindex);

        vmac_schedule_update(a->manager);
        return a->manager->gate && link && link->up && !vip_gate_is_attach_pending(a->manager, link->index);
}

int vmac_allow_traffic(struct address *a)
{
        const struct net_interface *link = interfaces_by_index(&a->manager->interfaces, a->vmac.ifindex);

        if (!a->vmac.wanted)
                return 0;
        if (!link || !a->manager->gate)
                return -ENODEV;
        return link->hook_error ? link->hook_error
                                : lease_gate_add_mac(a->manager->gate, link->index, link->mac, true);
}

int vmac_register_in_gate(struct vip_manager *manager, const struct ip *ip, bool leased)
{
        const struct local_address *here = nullptr;
        int r = 0;

        while (r == 0 && (here = address_table_find(&manager->interfaces.addresses, ip, here)) != nullptr) {
                const struct net_interface *link = interfaces_by_index(&manager->interfaces, here->ifindex);
                if (link && vmac_link_is_ours(manager->instance, link))
                        r = lease_gate_add_mac(manager->gate, link->index, link->mac, leased);
        }
        return r;
}

int vmac_block_if_unused(struct vip_manager *manager, unsigned ifindex)
{
        const struct net_interface *link = interfaces_by_index(&manager->interfaces, ifindex);

        if (!manager->gate || !link)
                return 0;
        for (const struct address *a = manager->first; a; a = a->next)
                if (a->vmac.ifindex == ifindex && address_is_held(a) && !a->lease_lapsed)
                        return 0;
        return lease_gate_add_mac(manager->gate, ifindex, link->mac, false);
}

void vmac_block_all(struct vip_manager *manager)
{
        for (size_t i = 0; i < manager->interfaces.link_count; i++) {
                const struct net_interface *link = &manager->interfaces.links[i];
                if (vmac_link_is_ours(manager->instance, link))
                        (void)lease_gate_add_mac(manager->gate, link->index, link->mac, false);
        }
}

/* Keeps the macvlan interfaces of the virtual MAC addresses in the state that their virtual IPs need.
 *
 * Every node creates the interface in advance, so that a node that cannot create it is known to be unable to
 * run the group before a failover. The interface is up only while it has a virtual IP or is about to get one.
 * The changes are slow, so a thread makes them, one at a time. Safety does not depend on that thread: the
 * lease filter blocks the MAC address from before the interface is up until its first virtual IP is added. */

/* The changes that can be made to a macvlan interface, from the least to the most urgent. */
enum vmac_action { ACTION_NONE, ACTION_DELETE, ACTION_CREATE, ACTION_DOWN, ACTION_UP };

struct vmac_job {
        enum vmac_action action;
        char name[IFNAMSIZ], parent_name[IFNAMSIZ];
        unsigned ifindex, parent;
        struct mac mac;
        bool ipv4;
        int error;
};

struct vmac_worker {
        struct vip_manager *manager;
        uv_timer_t timer;
        struct worker_thread *thread;
        struct netlink requests; /* The netlink socket that only the worker thread uses. */
        /* The current job. The event loop must not access it while the worker thread is busy. */
        struct vmac_job job;
        /* After setting an interface down or deleting it has failed, neither is tried again before this
         * time. */
        instant cleanup_retry_at;
};

static void run_job(void *user)
{
        struct vmac_worker *worker = user;
        struct vmac_job *j = &worker->job;
        int r = j->action == ACTION_CREATE ? vmac_link_create(&worker->requests, j->name, j->parent, j->mac)
                                           : 0;

        /* Set the sysctls again each time the interface is brought up, because udev may have overwritten them
         * after the interface was created. */
        if (r == 0 && (j->action == ACTION_CREATE || j->action == ACTION_UP))
                r = vmac_link_configure(j->name, j->parent_name, j->ipv4);
        if (r == 0 && (j->action == ACTION_UP || j->action == ACTION_DOWN))
                r = vmac_link_set_admin_state(&worker->requests, j->ifindex, j->action == ACTION_UP);
        if (j->action == ACTION_DELETE)
                r = vmac_link_delete(&worker->requests, j->ifindex);
        j->error = r;
}

static bool uses_macvlan(const struct address *a, const char *name)
{
        return a->vmac.wanted && strcmp(a->vmac.name, name) == 0;
}

static bool needs_macvlan_up(const struct address *a)
{
        return a->carrier && !a->lease_lapsed && (a->acquiring || address_is_held(a));
}

/* Returns the change that the address's macvlan interface needs, if any. ACTION_CREATE also sets the sysctls,
 * so it runs once even for an interface that already exists. It runs again after each failure, to find out
 * whether the failure persists. */
static struct vmac_job setup_job_for_address(const struct address *a, instant now)
{
        const struct net_interface *link = interfaces_by_index(&a->manager->interfaces, a->vmac.ifindex);
        struct vmac_job j = {.ifindex = a->vmac.ifindex, .parent = a->ifindex, .mac = a->vmac.mac};

        if (!a->vmac.wanted || !a->endpoint || !a->manager->gate || instant_before(now, a->vmac.retry_at))
                return j;
        text_copy(j.name, sizeof(j.name), a->vmac.name);
        text_copy(j.parent_name, sizeof(j.parent_name), a->device);
        if (link && !link->up && needs_macvlan_up(a))
                j.action = ACTION_UP;
        else if (!link || !a->vmac.configured)
                j.action = ACTION_CREATE;
        return j;
}

static struct vmac_job cleanup_job_for_macvlan(const struct vip_manager *manager,
                                               const struct net_interface *link)
{
        struct vmac_job j = {.ifindex = link->index, .mac = link->mac};
        bool known = false;

        if (!vmac_link_is_ours(manager->instance, link) ||
            vmac_link_has_ip_address(&manager->interfaces, link))
                return j;
        for (const struct address *a = manager->first; a; a = a->next) {
                if (uses_macvlan(a, link->name) && needs_macvlan_up(a))
                        return j;
                known |= uses_macvlan(a, link->name);
        }
        text_copy(j.name, sizeof(j.name), link->name);
        j.action = !known ? ACTION_DELETE : link->up ? ACTION_DOWN : ACTION_NONE;
        return j;
}

static struct vmac_job most_urgent_job(const struct vmac_worker *worker, instant now)
{
        const struct vip_manager *manager = worker->manager;
        struct vmac_job best = {0};

        for (const struct address *a = manager->first; a; a = a->next) {
                struct vmac_job j = setup_job_for_address(a, now);
                best = j.action > best.action ? j : best;
        }
        for (size_t i = 0;
             i < manager->interfaces.link_count && instant_reached(now, worker->cleanup_retry_at); i++) {
                struct vmac_job j = cleanup_job_for_macvlan(manager, &manager->interfaces.links[i]);
                best = j.action > best.action ? j : best;
        }
        for (const struct address *a = manager->first; a; a = a->next)
                best.ipv4 |= uses_macvlan(a, best.name) && a->ip.family == AF_INET;
        return best;
}

static bool has_failed_job_to_retry(const struct vmac_worker *worker, instant now)
{
        for (const struct address *a = worker->manager->first; a; a = a->next)
                if (a->vmac.error)
                        return true;
        return instant_before(now, worker->cleanup_retry_at);
}

static void on_job_done(void *user);

static void on_timer(uv_timer_t *timer)
{
        struct vmac_worker *worker = timer->data;
        struct vip_manager *manager = worker->manager;
        instant now = instant_now();

        if (worker_is_busy(worker->thread))
                return;
        worker->job = most_urgent_job(worker, now);
        if (worker->job.action == ACTION_UP)
                worker->job.error = vmac_block_if_unused(manager, worker->job.ifindex);
        if (worker->job.action == ACTION_DELETE && manager->gate)
                lease_gate_remove_mac(manager->gate, worker->job.ifindex, worker->job.mac);
        if (worker->job.error)
                on_job_done(worker);
        else if (worker->job.action != ACTION_NONE)
                worker_request_run(worker->thread);
        else if (has_failed_job_to_retry(worker, now))
                uv_timer_start(&worker->timer, on_timer, (uint64_t)span_to_ms(VMAC_RETRY_DELAY), 0);
}

/* Stores the job's result in the addresses that use the macvlan interface. The next job is chosen a
 * millisecond later, when the kernel's notification of this change has been read. */
static void on_job_done(void *user)
{
        struct vmac_worker *worker = user;
        const struct vmac_job *j = &worker->job;
        instant now = instant_now();

        uv_timer_start(&worker->timer, on_timer, 1, 0);
        if (j->action == ACTION_DOWN || j->action == ACTION_DELETE) {
                if (j->error)
                        worker->cleanup_retry_at = instant_add(now, VMAC_RETRY_DELAY);
                return;
        }
        for (struct address *a = worker->manager->first; a; a = a->next) {
                if (!uses_macvlan(a, j->name))
                        continue;
                a->vmac.error = j->error;
                a->vmac.configured = j->error == 0;
                a->vmac.retry_at = j->error ? instant_add(now, VMAC_RETRY_DELAY) : INSTANT_LONG_AGO;
                address_schedule_task(a, VIP_TASK_SYNC_WITH_INTERFACE, now);
        }
}

int vmac_worker_start(struct vip_manager *manager)
{
        if (manager->vmac_worker)
                return 0;
        struct vmac_worker *worker = calloc(1, sizeof(*worker));
        if (!worker)
                return -ENOMEM;
        worker->manager = manager;
        /* The thread has real-time priority, because a failover waits for it. */
        const struct worker_setup setup = {.loop = manager->loop,
                                           .policy = SCHED_RR,
                                           .priority = 1,
                                           .work = run_job,
                                           .on_done = on_job_done,
                                           .user = worker};
        int r = netlink_open(&worker->requests);
        if (r == 0)
                r = worker_new(&setup, &worker->thread);
        if (r < 0) {
                netlink_close(&worker->requests);
                free(worker);
                return r;
        }
        uv_timer_init(manager->loop, &worker->timer);
        worker->timer.data = worker;
        manager->vmac_worker = worker;
        return 0;
}

void vmac_schedule_update(struct vip_manager *manager)
{
        /* Start the worker even if no address needs it, if an earlier configuration has left a macvlan
         * interface that must be deleted. */
        for (size_t i = 0; !manager->vmac_worker && i < manager->interfaces.link_count; i++)
                if (vmac_link_is_ours(manager->instance, &manager->interfaces.links[i]) &&
                    vmac_worker_start(manager) < 0)
                        return;
        if (manager->vmac_worker)
                uv_timer_start(&manager->vmac_worker->timer, on_timer, 0, 0);
}

void vmac_worker_free(struct vmac_worker *worker)
{
        if (!worker)
                return;
        worker_free(worker->thread);
        netlink_close(&worker->requests);
        uv_close((uv_handle_t *)&worker->timer, loop_free_handle_data);
}
