/* Keeps the established TCP connections of a virtual IP that moves to another node (setting `keep-connections`).
 * The address stays in the kernel, and the lease filter (lease_gate/keep.bpf.h) hides it from everything else. */
#include "net/address/address.h"

#include "base/log.h"
#include "net/address/tcp_reset.h"

#include <string.h>

#define COUNT_INTERVAL span_ms(500)
#define COUNT_TIME_MAX span_ms(2)
/* The filter allows this much more time than the setting, so that the resets at its end still pass. */
#define RESET_TIME span_s(2)

static uint32_t count_connections(const struct address *a, instant now)
{
        int count = tcp_count_connections(&a->ip, instant_add(now, COUNT_TIME_MAX));

        return count > 0 ? (uint32_t)count : 0;
}

bool address_keep_connections(struct address *a, instant until)
{
        struct vip_manager *t = a->manager;
        struct ip own = vip_host_address_on_interface(a);
        instant now = instant_now();

        /* The filter refuses new connections before they are counted. */
        if (!address_is_held(a) || !a->endpoint || !a->carrier || vip_is_lease_expired(a, now) ||
            !t->gate_fully_attached ||
            lease_gate_keep_connections(t->gate, &a->ip, a->prefix, a->ifindex, &own,
                                        instant_add(until, RESET_TIME)) < 0)
                return false;
        a->has_keepers = false;
        a->kept = count_connections(a, now);
        if (a->kept == 0)
                return false;
        a->keep_until = until;
        address_reset(a, ADDRESS_ABSENT, "not assigned: only its established connections continue here");
        address_schedule_task(a, VIP_TASK_COUNT_CONNECTIONS, instant_add(now, COUNT_INTERVAL));
        return true;
}

void vip_count_kept_connections(struct address *a, instant now)
{
        if (a->kept == 0)
                return;
        uint32_t count = instant_reached(now, a->keep_until) || vip_is_lease_expired(a, now)
                                 ? 0
                                 : count_connections(a, now);
        if (count == 0 && !a->acquiring) {
                (void)address_release(a); /* After an error, the filter blocks the address. */
                return;
        }
        a->kept = count ? count : a->kept;
        address_schedule_task(a, VIP_TASK_COUNT_CONNECTIONS, instant_add(now, COUNT_INTERVAL));
}

void vip_end_all_keeping(struct vip_manager *t)
{
        for (struct address *a = t->first; a; a = a->next)
                if (a->kept)
                        (void)address_release(a);
}

uint32_t address_kept_connections(const struct address *a)
{
        return a->kept;
}

void address_set_keepers(struct address *a, const struct mac *keeper, size_t count)
{
        char ip[IP_TEXT_SIZE];

        if (!a->manager->gate || (count == 0 && !a->has_keepers))
                return;
        a->has_keepers = count > 0;
        int error = lease_gate_set_keepers(a->manager->gate, &a->ip, a->ifindex, keeper, count);
        if (error)
                log_warning("cannot forward the connections of %s to its former node: %s",
                            ip_format(&a->ip, ip), strerror(-error));
}

struct mac address_interface_mac(const struct address *a)
{
        return a->ifindex ? a->mac : (struct mac){{0}};
}
