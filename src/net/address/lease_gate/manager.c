/* Keeps the lease filter attached to every interface, including new interfaces and those from which other
 * software has removed it. Implements the takeover_gate_*() functions of vip.h. */
#include "net/address/address.h"
#include "net/address/lease_gate/gate.h"
#include "net/address/lease_gate/worker.h"
#include "net/address/remove.h"
#include "net/address/lease_gate/tcx.h"

#include "base/log.h"
#include "base/text.h"
#include "net/address/vmac_link.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_excluded(const struct takeover *t, const struct link *link)
{
        for (const char *p = t->gate_exclude; p && *p; p += strlen(p) + 1)
                if (fnmatch(p, link->name, 0) == 0)
                        return link->index != LOOPBACK_IFINDEX && !vmac_link_is_ours(t->instance, link);
        return false;
}

static bool has_virtual_ip(const struct takeover *t, const struct link *link)
{
        for (const struct address *a = t->first; a; a = a->next)
                if (a->ifindex == link->index)
                        return true;
        return false;
}

static void set_result(struct link *link, int error)
{
        if (error == -ENODEV) /* The interface is gone, and its notification has not arrived yet. */
                error = 0;
        if (error < 0 && error != link->hook_error)
                log_error(
                        "cannot attach haven's eBPF packet filter to %s: %s. Without the filter, this node might keep answering on its virtual IPs on that interface for a short time if haven hangs",
                        link->name, gate_hang_error(error));
        else if (error == 0 && link->hook_error != 0 && !link->hook_excluded)
                log_info(
                        "haven's eBPF packet filter, which blocks virtual IPs if haven hangs, is now attached to %s",
                        link->name);
        link->hook_error = error;
        link->hook_pending = false;
}

/* Attaches the filter to an interface, or leaves that to the thread. A new interface must not get a clsact
 * qdisc if TCX is available, because its creator might be about to add an ingress qdisc. */
static void hang(struct takeover *t, struct link *link)
{
        bool was_attached = link->hook_known && !link->hook_excluded;

        link->hook_tried = link->hook_known = true;
        link->hook_excluded = is_excluded(t, link);
        if (link->hook_excluded)
                set_result(link, has_virtual_ip(t, link) ? GATE_EXCLUDED : 0);
        else if (!t->tcx_only)
                set_result(link, gate_hang(t->gate, &t->requests, link->index));
        else if (!was_attached)
                link->hook_pending = true;
}

/* Protects an interface at startup, without any delay: replaces the filter of an earlier process, or uses
 * clsact until the thread has attached the filter through TCX. Returns false if an earlier filter remains. */
static bool hang_at_startup(struct takeover *t, struct link *link)
{
        int program[GATE_WAYS];

        gate_programs(t->gate, program);
        int replaced = gate_hook_replace(&t->requests, link->index, gate_instance(t->gate), program);
        link->hook_tried = link->hook_known = true;
        link->hook_excluded = is_excluded(t, link);
        /* The kernel drops all outgoing packets of an interface while it removes a qdisc. */
        link->keeps_clsact = replaced > 0 && t->gate_in_use;
        int r = replaced < 0 ? replaced : 0;
        if (link->hook_excluded)
                r = has_virtual_ip(t, link) ? GATE_EXCLUDED : 0;
        else if (replaced == 0)
                r = gate_hang(t->gate, &t->requests, link->index);
        if (r < 0 && t->tcx_only && !link->hook_excluded)
                link->hook_pending = true;
        else
                set_result(link, r);
        return replaced >= 0;
}

/* Passes all interfaces to the thread, the unprotected ones first. */
static void keep_ahead(struct takeover *t)
{
        struct gate_ahead_list *list = t->ahead ? gate_ahead_list_new(t->interfaces.link_count) : NULL;

        if (!list)
                return;
        for (int pending = 1; pending >= 0; pending--)
                for (size_t i = 0; i < t->interfaces.link_count; i++) {
                        const struct link *link = &t->interfaces.links[i];
                        bool wanted = t->gate && !link->hook_excluded;
                        if (link->hook_pending == pending)
                                list->link[list->count++] =
                                        (struct gate_ahead_link){.ifindex = link->index,
                                                                 .wanted = wanted,
                                                                 .tidy = wanted && link->keeps_clsact};
                }
        gate_ahead_watch(t->ahead, list);
}

static void update_gated(struct takeover *t)
{
        bool complete = t->gate != NULL;

        for (size_t i = 0; complete && i < t->interfaces.link_count; i++)
                complete = t->interfaces.links[i].hook_error == 0;
        if (t->gated && !complete)
                lease_shorten(t);
        t->gated = complete;
}

/* Applies the latest results of the thread, if there are any. */
static void collect_results(struct takeover *t)
{
        struct gate_ahead_list *list = t->ahead ? gate_ahead_results(t->ahead) : NULL;

        if (!list)
                return;
        t->beaten = list->beaten;
        text_copy(t->beaten_text, sizeof(t->beaten_text), list->text);
        for (size_t i = 0; t->tcx_only && i < list->count; i++) {
                struct link *link = (struct link *)interfaces_by_index(&t->interfaces, list->link[i].ifindex);
                if (link && !link->hook_excluded && list->link[i].result != GATE_AHEAD_PENDING)
                        set_result(link, list->link[i].result);
        }
        free(list);
        update_gated(t);
}

void gate_keep(struct takeover *t)
{
        bool hung = false;

        for (size_t i = 0; t->gate && i < t->interfaces.link_count; i++) {
                struct link *link = &t->interfaces.links[i];
                hung |= !link->hook_tried;
                if (!link->hook_tried)
                        hang(t, link);
        }
        update_gated(t);
        if (hung)
                keep_ahead(t);
}

bool gate_is_pending(struct takeover *t, unsigned ifindex)
{
        const struct link *link = interfaces_by_index(&t->interfaces, ifindex);

        collect_results(t);
        return t->gate && link && link->hook_pending;
}

void gate_review(struct takeover *t, unsigned ifindex)
{
        struct link *link = (struct link *)interfaces_by_index(&t->interfaces, ifindex);

        if (!t->gate || !link || !link->hook_excluded)
                return;
        hang(t, link);
        update_gated(t);
}

int takeover_gate_exclude(struct takeover *t, char *const *patterns)
{
        size_t size = 1, used = 0;

        for (char *const *p = patterns; p && *p; p++)
                size += strlen(*p) + 1;
        char *copy = calloc(1, size);
        if (!copy)
                return -ENOMEM;
        for (char *const *p = patterns; p && *p; p++)
                used += text_format(copy + used, size - used, "%s", *p) + 1;
        free(t->gate_exclude);
        t->gate_exclude = copy;
        for (size_t i = 0; i < t->interfaces.link_count; i++) {
                struct link *link = &t->interfaces.links[i];
                link->hook_tried &= link->hook_excluded == is_excluded(t, link);
        }
        gate_keep(t);
        return 0;
}

static void stop_thread(struct takeover *t)
{
        gate_ahead_free(t->ahead);
        t->ahead = NULL;
        t->tcx_only = false;
        t->beaten = 0;
}

static int each_left(struct takeover *t, uint32_t instance, gate_found_fn *on_found, void *user)
{
        return gate_each_left(instance, &t->requests, LOOPBACK_IFINDEX, on_found, user);
}

struct leaving {
        const struct takeover *takeover;
        struct gate *fresh;
};

static void on_left(void *user, const struct ip *ip, uint8_t prefix)
{
        const struct leaving *l = user;

        gate_leave(l->fresh, ip, interfaces_serve(&l->takeover->interfaces, ip));
}

int takeover_gate_open(struct takeover *t, uint32_t instance, char reason[static TAKEOVER_REASON])
{
        struct gate *fresh;
        int r = gate_new(instance, &fresh, reason);

        if (r < 0)
                return r;
        /* Carry the addresses of the previous filter over, so that packets that are still queued from them
         * cannot get out. */
        each_left(t, instance, on_left, &(struct leaving){.takeover = t, .fresh = fresh});
        stop_thread(t);
        gate_free(t->gate);
        t->gate = fresh;
        t->instance = instance;
        vmac_block_all(t);
        vmac_keep(t);
        return 0;
}

int takeover_gate_guard(struct takeover *t, const struct ip *ip, uint8_t prefix, bool leased)
{
        int r = t->gate ? gate_guard(t->gate, ip, prefix, leased) : 0;

        t->gate_in_use |= leased;
        return r == 0 && t->gate ? vmac_guard(t, ip, leased) : r;
}

static void start_thread(struct takeover *t)
{
        int program[GATE_WAYS];

        gate_programs(t->gate, program);
        t->tcx_only = tcx_is_usable(program[GATE_IN]);
        int r = gate_ahead_new(gate_instance(t->gate), program, t->tcx_only, &t->ahead);
        if (r == 0)
                return;
        t->tcx_only = false;
        log_warning(
                "cannot watch for other eBPF programs: %s. haven will not notice if such a program bypasses "
                "the packet filter that blocks virtual IPs when haven hangs",
                strerror(-r));
}

void takeover_gate_hang(struct takeover *t)
{
        bool replaced = true;
        uint32_t earlier;

        assert(t->gate && !t->ahead);
        if (gate_hook_find(&t->requests, LOOPBACK_IFINDEX, gate_instance(t->gate), true, &earlier) < 0)
                earlier = 0;
        start_thread(t);
        for (size_t i = 0; i < t->interfaces.link_count; i++)
                replaced &= hang_at_startup(t, &t->interfaces.links[i]);
        /* An interface that was moved to another network namespace still has the earlier filter, whose lease
         * nobody renews. If no interface has that filter, the kernel has already unloaded it. */
        if (earlier && replaced)
                tcx_disarm(earlier);
        update_gated(t);
        keep_ahead(t);
}

static void unload(struct takeover *t)
{
        stop_thread(t);
        gate_free(t->gate);
        t->gate = NULL;
        update_gated(t);
}

void takeover_gate_close(struct takeover *t, uint32_t instance)
{
        unload(t);
        int r = gate_sweep(instance);
        if (r < 0)
                log_warning(
                        "cannot remove haven's eBPF packet filter (which blocks virtual IPs if haven hangs) from at "
                        "least one interface: %s; 'bpftool net' lists the filters that remain",
                        strerror(-r));
}

void takeover_gate_turn_off(struct takeover *t, uint32_t instance)
{
        uint32_t id;

        unload(t);
        t->instance = instance;
        vmac_keep(t);
        if (gate_hook_find(&t->requests, LOOPBACK_IFINDEX, instance, true, &id) == 0 && tcx_disarm(id) == 0 &&
            gate_ahead_new(instance, (const int[]){-1, -1}, false, &t->ahead) == 0)
                keep_ahead(t);
        else /* Nothing is attached, or only in clsact. */
                takeover_gate_close(t, instance);
}

static void remove_left(void *user, const struct ip *ip, uint8_t prefix)
{
        char text[IP_TEXT];
        int r = removal_do(user, ip, prefix, 0);

        if (r < 0)
                log_warning(
                        "address %s: cannot remove this address, which a previous havend left behind: %s; remove it with 'ip address del'",
                        ip_format(ip, text), strerror(-r));
}

void takeover_gate_clear_left(struct takeover *t, uint32_t instance)
{
        struct removal removal = {0};
        int r = each_left(t, instance, remove_left, &removal);

        removal_end(&removal);
        if (r < 0)
                log_warning(
                        "cannot list the virtual IPs that a previous havend left behind (%s); havend removes only "
                        "those that are in the current configuration, so look for others with 'ip address'",
                        strerror(-r));
}

void takeover_lease(struct takeover *t, instant end)
{
        t->lease_end = end;
        if (t->gate)
                gate_lease(t->gate, end);
        collect_results(t);
}

void takeover_gate_require(struct takeover *t, bool required)
{
        t->gate_required = required;
}

bool takeover_gate_text(struct takeover *t, char text[static TAKEOVER_REASON])
{
        size_t hung = 0, excluded = 0;

        if (!t->gate)
                return false;
        collect_results(t);
        if (t->beaten) {
                const struct link *link = interfaces_by_index(&t->interfaces, t->beaten);
                snprintf(text, TAKEOVER_REASON, "can be bypassed on %s: %s",
                         link ? link->name : "an interface", t->beaten_text);
                return false;
        }
        for (size_t i = 0; i < t->interfaces.link_count; i++) {
                const struct link *link = &t->interfaces.links[i];
                if (link->hook_error) {
                        snprintf(text, TAKEOVER_REASON, "not attached to %s: %s", link->name,
                                 gate_hang_error(link->hook_error));
                        return false;
                }
                excluded += link->hook_excluded;
                hung += link->hook_tried && !link->hook_pending && !link->hook_excluded;
        }
        size_t n = text_format(text, TAKEOVER_REASON, "%zu interface%s", hung, hung == 1 ? "" : "s");
        if (excluded)
                text_format(text + n, TAKEOVER_REASON - n, ", %zu excluded", excluded);
        return true;
}
