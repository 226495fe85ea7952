/* Keeps the lease filter attached to every interface, including new interfaces and those from which other
 * software has removed it. Implements the vip_gate_*() functions of vip.h. */
#include "net/address/address.h"
#include "net/address/lease_gate/gate.h"
#include "net/address/lease_gate/tcx.h"
#include "net/address/lease_gate/worker.h"
#include "net/address/remove.h"

#include "base/log.h"
#include "base/text.h"
#include "net/address/vmac_link.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_interface_excluded(const struct vip_manager *manager, const struct net_interface *link)
{
        for (const char *p = manager->gate_exclude; p && *p; p += strlen(p) + 1)
                if (fnmatch(p, link->name, 0) == 0)
                        return link->index != LOOPBACK_IFINDEX && !vmac_link_is_ours(manager->instance, link);
        return false;
}

static bool has_virtual_ip(const struct vip_manager *manager, const struct net_interface *link)
{
        for (const struct address *a = manager->first; a; a = a->next)
                if (a->ifindex == link->index)
                        return true;
        return false;
}

static void record_attach_result(struct net_interface *link, int error)
{
        if (error == -ENODEV) /* The interface is gone, and its notification has not arrived yet. */
                error = 0;
        if (error < 0 && error != link->hook_error)
                log_error(
                        "cannot attach haven's eBPF lease filter to %s: %s. Without the filter, this node might keep answering on its virtual IPs on that interface for a short time if haven hangs",
                        link->name, lease_gate_attach_error_text(error));
        else if (error == 0 && link->hook_error != 0 && !link->hook_excluded)
                log_info("haven's eBPF lease filter is now attached to %s", link->name);
        link->hook_error = error;
        link->hook_pending = false;
}

/* Attaches the eBPF lease filter to an interface through clsact. If the TCX hook is available, leaves the
 * work to the worker thread instead. clsact is avoided on a new interface because it would conflict with an
 * ingress qdisc that the interface's creator might be about to add. */
static void attach_to_interface(struct vip_manager *manager, struct net_interface *link)
{
        bool was_attached = link->hook_known && !link->hook_excluded;

        link->hook_tried = link->hook_known = true;
        link->hook_excluded = is_interface_excluded(manager, link);
        if (link->hook_excluded)
                record_attach_result(link, has_virtual_ip(manager, link) ? GATE_ERROR_EXCLUDED : 0);
        else if (!manager->tcx_only)
                record_attach_result(link, lease_gate_attach(manager->gate, &manager->requests, link->index));
        else if (!was_attached)
                link->hook_pending = true;
}

/* Attaches the eBPF lease filter to an interface at startup, without waiting for the slow TCX hook. The
 * filter of an earlier process is replaced in place. If there is none, clsact is used until the worker thread
 * has attached the filter through TCX. Returns false if an earlier filter could not be replaced. */
static bool attach_at_startup(struct vip_manager *manager, struct net_interface *link)
{
        const int *program = lease_gate_program_fds(manager->gate);
        int replaced = gate_hook_replace(&manager->requests, link->index, manager->instance, program);

        link->hook_tried = link->hook_known = true;
        link->hook_excluded = is_interface_excluded(manager, link);
        /* If virtual IPs are already in service, do not remove the clsact qdisc later. The kernel drops all
         * outgoing packets of an interface while it removes a qdisc. */
        link->keeps_clsact = replaced > 0 && manager->gate_in_use;
        int r = replaced < 0 ? replaced : 0;
        if (link->hook_excluded)
                r = has_virtual_ip(manager, link) ? GATE_ERROR_EXCLUDED : 0;
        else if (replaced == 0)
                r = lease_gate_attach(manager->gate, &manager->requests, link->index);
        if (r < 0 && manager->tcx_only && !link->hook_excluded)
                link->hook_pending = true;
        else
                record_attach_result(link, r);
        return replaced >= 0;
}

/* Passes all interfaces to the thread that attaches the lease filter. Those that still lack the filter come
 * first. */
static void send_interfaces_to_worker(struct vip_manager *manager)
{
        struct gate_interface_list *list =
                manager->gate_worker ? gate_interface_list_new(manager->interfaces.link_count) : nullptr;

        if (!list)
                return;
        for (int pending = 1; pending >= 0; pending--)
                for (size_t i = 0; i < manager->interfaces.link_count; i++) {
                        const struct net_interface *link = &manager->interfaces.links[i];
                        bool wanted = manager->gate && !link->hook_excluded;
                        if (link->hook_pending == pending)
                                list->link[list->count++] =
                                        (struct gate_worker_link){.ifindex = link->index,
                                                                  .wanted = wanted,
                                                                  .cleaned_up = wanted && link->keeps_clsact};
                }
        gate_worker_set_interfaces(manager->gate_worker, list);
}

static void update_gate_fully_attached(struct vip_manager *manager)
{
        bool complete = manager->gate != nullptr;

        for (size_t i = 0; complete && i < manager->interfaces.link_count; i++)
                complete = manager->interfaces.links[i].hook_error == 0;
        if (manager->gate_fully_attached && !complete)
                vip_lifetime_invalidate_all(manager);
        manager->gate_fully_attached = complete;
}

/* Records the latest results of the thread that attaches the lease filter, if there are any. */
static void collect_attach_results(struct vip_manager *manager)
{
        struct gate_interface_list *list =
                manager->gate_worker ? gate_worker_take_results(manager->gate_worker) : nullptr;

        if (!list)
                return;
        manager->bypassed_ifindex = list->bypassed_ifindex;
        text_copy(manager->bypassed_text, sizeof(manager->bypassed_text), list->text);
        for (size_t i = 0; manager->tcx_only && i < list->count; i++) {
                struct net_interface *link = interfaces_by_index(&manager->interfaces, list->link[i].ifindex);
                if (link && !link->hook_excluded && list->link[i].result != GATE_WORKER_PENDING)
                        record_attach_result(link, list->link[i].result);
        }
        free(list);
        update_gate_fully_attached(manager);
}

void vip_gate_attach_missing(struct vip_manager *manager)
{
        bool hung = false;

        for (size_t i = 0; manager->gate && i < manager->interfaces.link_count; i++) {
                struct net_interface *link = &manager->interfaces.links[i];
                hung |= !link->hook_tried;
                if (!link->hook_tried)
                        attach_to_interface(manager, link);
        }
        update_gate_fully_attached(manager);
        if (hung)
                send_interfaces_to_worker(manager);
}

bool vip_gate_is_attach_pending(struct vip_manager *manager, unsigned ifindex)
{
        const struct net_interface *link = interfaces_by_index(&manager->interfaces, ifindex);

        collect_attach_results(manager);
        return manager->gate && link && link->hook_pending;
}

void vip_gate_recheck_interface(struct vip_manager *manager, unsigned ifindex)
{
        struct net_interface *link = interfaces_by_index(&manager->interfaces, ifindex);

        if (!manager->gate || !link || !link->hook_excluded)
                return;
        attach_to_interface(manager, link);
        update_gate_fully_attached(manager);
}

int vip_gate_exclude_interfaces(struct vip_manager *manager, char *const *patterns)
{
        size_t size = 1, used = 0;

        for (char *const *p = patterns; p && *p; p++)
                size += strlen(*p) + 1;
        char *copy = calloc(1, size);
        if (!copy)
                return -ENOMEM;
        for (char *const *p = patterns; p && *p; p++)
                used += text_format(copy + used, size - used, "%s", *p) + 1;
        free(manager->gate_exclude);
        manager->gate_exclude = copy;
        for (size_t i = 0; i < manager->interfaces.link_count; i++) {
                struct net_interface *link = &manager->interfaces.links[i];
                link->hook_tried &= link->hook_excluded == is_interface_excluded(manager, link);
        }
        vip_gate_attach_missing(manager);
        return 0;
}

static void stop_attach_thread(struct vip_manager *manager)
{
        gate_worker_free(manager->gate_worker);
        manager->gate_worker = nullptr;
        manager->tcx_only = false;
        manager->bypassed_ifindex = 0;
}

struct carry_over_context {
        const struct vip_manager *manager;
        struct lease_gate *new_gate;
};

static void mark_removed_in_new_filter(void *user, const struct ip *ip, uint8_t prefix)
{
        const struct carry_over_context *l = user;

        lease_gate_mark_removed(l->new_gate, ip, interfaces_has_noarp_address(&l->manager->interfaces, ip));
}

int vip_gate_load(struct vip_manager *manager, uint32_t instance, char reason[static VIP_GATE_TEXT_SIZE])
{
        struct lease_gate *fresh;
        int r = lease_gate_new(instance, &fresh, reason);

        if (r < 0)
                return r;
        vip_end_all_keeping(manager);
        /* Mark the addresses of the previous filter as removed in the new filter, so that queued packets with
         * those source addresses are still dropped. */
        lease_gate_for_each_leftover_ip(instance, &manager->requests, LOOPBACK_IFINDEX,
                                        mark_removed_in_new_filter,
                                        &(struct carry_over_context){.manager = manager, .new_gate = fresh});
        stop_attach_thread(manager);
        lease_gate_free(manager->gate);
        manager->gate = fresh;
        manager->instance = instance;
        vmac_block_all(manager);
        vmac_schedule_update(manager);
        return 0;
}

int vip_gate_add_address(struct vip_manager *manager, const struct ip *ip, uint8_t prefix, bool leased)
{
        int r = manager->gate ? lease_gate_add_address(manager->gate, ip, prefix, leased) : 0;

        manager->gate_in_use |= leased;
        return r == 0 && manager->gate ? vmac_register_in_gate(manager, ip, leased) : r;
}

static void start_attach_thread(struct vip_manager *manager)
{
        const int *program = lease_gate_program_fds(manager->gate);

        manager->tcx_only = tcx_is_usable(program[GATE_INGRESS]);
        int r = gate_worker_new(manager->instance, program, manager->tcx_only, &manager->gate_worker);
        if (r == 0)
                return;
        manager->tcx_only = false;
        log_warning(
                "cannot watch for other eBPF programs: %s. haven will not notice if such a program bypasses "
                "the packet filter that blocks virtual IPs when haven hangs",
                strerror(-r));
}

void vip_gate_attach_all(struct vip_manager *manager)
{
        bool replaced = true;
        uint32_t earlier;

        assert(manager->gate && !manager->gate_worker);
        if (gate_hook_find_program(&manager->requests, LOOPBACK_IFINDEX, manager->instance, true, &earlier) <
            0)
                earlier = 0;
        start_attach_thread(manager);
        for (size_t i = 0; i < manager->interfaces.link_count; i++)
                replaced &= attach_at_startup(manager, &manager->interfaces.links[i]);
        /* Make the earlier process's filter pass all packets. An interface that was moved to another network
         * namespace may still have that filter, whose lease nobody renews. If no interface has it, the kernel
         * has already unloaded it and the call does nothing. */
        if (earlier && replaced)
                tcx_clear_gate_maps(earlier);
        update_gate_fully_attached(manager);
        send_interfaces_to_worker(manager);
}

static void unload_gate(struct vip_manager *manager)
{
        vip_end_all_keeping(manager);
        stop_attach_thread(manager);
        lease_gate_free(manager->gate);
        manager->gate = nullptr;
        update_gate_fully_attached(manager);
}

void vip_gate_close(struct vip_manager *manager, uint32_t instance)
{
        unload_gate(manager);
        int r = lease_gate_detach_all(instance);
        if (r < 0)
                log_warning("cannot remove haven's eBPF lease filter from at "
                            "least one interface: %s; 'bpftool net' lists the filters that remain",
                            strerror(-r));
}

void vip_gate_disable(struct vip_manager *manager, uint32_t instance)
{
        uint32_t id;

        unload_gate(manager);
        manager->instance = instance;
        vmac_schedule_update(manager);
        if (gate_hook_find_program(&manager->requests, LOOPBACK_IFINDEX, instance, true, &id) == 0 &&
            tcx_clear_gate_maps(id) == 0 &&
            gate_worker_new(instance, (const int[]){-1, -1}, false, &manager->gate_worker) == 0)
                send_interfaces_to_worker(manager);
        else
                /* The filter is not attached, or is attached only through clsact, so detaching it directly is
                 * quick. */
                vip_gate_close(manager, instance);
}

static void remove_leftover_address(void *user, const struct ip *ip, uint8_t prefix)
{
        char text[IP_TEXT_SIZE];
        int r = vip_remover_remove(user, ip, prefix, 0);

        if (r < 0)
                log_warning(
                        "address %s: cannot remove this address, which a previous havend left behind: %s; remove it with 'ip address del'",
                        ip_format(ip, text), strerror(-r));
}

void vip_gate_remove_leftover_addresses(struct vip_manager *manager, uint32_t instance)
{
        struct vip_remover removal = {0};
        int r = lease_gate_for_each_leftover_ip(instance, &manager->requests, LOOPBACK_IFINDEX,
                                                remove_leftover_address, &removal);

        vip_remover_close(&removal);
        if (r < 0)
                log_warning(
                        "cannot list the virtual IPs that a previous havend left behind (%s); havend removes only "
                        "those that are in the current configuration, so look for others with 'ip address'",
                        strerror(-r));
}

void vip_set_lease_expiry(struct vip_manager *manager, instant end)
{
        manager->lease_end = end;
        if (manager->gate)
                lease_gate_set_expiry(manager->gate, end);
        collect_attach_results(manager);
}

void vip_gate_set_required(struct vip_manager *manager, bool required)
{
        manager->gate_required = required;
}

bool vip_gate_get_status(struct vip_manager *manager, char text[static VIP_GATE_TEXT_SIZE])
{
        size_t hung = 0, excluded = 0;

        if (!manager->gate)
                return false;
        collect_attach_results(manager);
        if (manager->bypassed_ifindex) {
                const struct net_interface *link =
                        interfaces_by_index(&manager->interfaces, manager->bypassed_ifindex);
                snprintf(text, VIP_GATE_TEXT_SIZE, "can be bypassed on %s: %s",
                         link ? link->name : "an interface", manager->bypassed_text);
                return false;
        }
        for (size_t i = 0; i < manager->interfaces.link_count; i++) {
                const struct net_interface *link = &manager->interfaces.links[i];
                if (link->hook_error) {
                        snprintf(text, VIP_GATE_TEXT_SIZE, "not attached to %s: %s", link->name,
                                 lease_gate_attach_error_text(link->hook_error));
                        return false;
                }
                excluded += link->hook_excluded;
                hung += link->hook_tried && !link->hook_pending && !link->hook_excluded;
        }
        size_t n = text_format(text, VIP_GATE_TEXT_SIZE, "%zu interface%s", hung, hung == 1 ? "" : "s");
        if (excluded)
                text_format(text + n, VIP_GATE_TEXT_SIZE - n, ", %zu excluded", excluded);
        return true;
}
