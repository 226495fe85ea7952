/* Keeps the established TCP connections of a virtual IP that moves to another node (setting `keep-connections`).
 * The address stays in the kernel, and the lease filter (lease_gate/keep.bpf.h) hides it from everything else. */
#include "net/address/address.h"

#include "base/text.h"
#include "net/address/tcp_reset.h"

#include <string.h>

#define COUNT_INTERVAL span_ms(500)
#define COUNT_TIME_MAX span_ms(2)
/* The filter allows this much more time than the setting, so that the resets at its end still pass. */
#define RESET_TIME span_s(2)
/* How long a failure remains an obstacle, unless it recurs. */
#define ERROR_LIFETIME span_s(60)

static void record_error(struct address *a, const char *action, int error)
{
        a->keep_failure.action = action;
        a->keep_failure.error = error;
        a->keep_failure.until = instant_add(instant_now(), ERROR_LIFETIME);
}

/* Returns `otherwise` if the kernel does not tell. */
static uint32_t count_connections(struct address *a, instant now, uint32_t otherwise)
{
        int count = tcp_count_connections(&a->ip, instant_add(now, COUNT_TIME_MAX));

        if (count < 0)
                record_error(a, "cannot count its connections", count);
        return count < 0 ? otherwise : (uint32_t)count;
}

bool address_find_keep_obstacle(const struct address *a, char *text, size_t size)
{
        if (!a->manager->gate_fully_attached)
                text_copy(text, size, "the lease filter is not active on every interface");
        else if (!instant_reached(instant_now(), a->keep_failure.until))
                text_format(text, size, "%s: %s", a->keep_failure.action, strerror(-a->keep_failure.error));
        else if (a->ifindex && !a->endpoint)
                text_format(text, size, "%s is not an Ethernet interface", a->device);
        else
                return false;
        return true;
}

bool address_keep_connections(struct address *a, instant until)
{
        struct vip_manager *manager = a->manager;
        struct ip own = vip_host_address_on_interface(a);
        instant now = instant_now();

        if (!address_is_held(a) || !a->endpoint || !a->carrier || vip_is_lease_expired(a, now) ||
            !manager->gate_fully_attached)
                return false;
        /* The filter refuses new connections before they are counted. */
        int error = lease_gate_keep_connections(manager->gate, &a->ip, a->prefix, a->ifindex, &own,
                                                instant_add(until, RESET_TIME));
        if (error) {
                record_error(a, "the lease filter refused the address", error);
                return false;
        }
        a->has_keepers = false;
        a->kept = count_connections(a, now, 1);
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
                                 : count_connections(a, now, a->kept);
        if (count == 0 && !a->acquiring) {
                (void)address_release(a); /* After an error, the filter blocks the address. */
                return;
        }
        a->kept = count ? count : a->kept;
        address_schedule_task(a, VIP_TASK_COUNT_CONNECTIONS, instant_add(now, COUNT_INTERVAL));
}

void vip_end_all_keeping(struct vip_manager *manager)
{
        for (struct address *a = manager->first; a; a = a->next)
                if (a->kept)
                        (void)address_release(a);
}

uint32_t address_kept_connections(const struct address *a)
{
        return a->kept;
}

void address_set_keepers(struct address *a, const struct mac *keeper, size_t count)
{
        if (!a->manager->gate || (count == 0 && !a->has_keepers))
                return;
        a->has_keepers = count > 0;
        int error = lease_gate_set_keepers(a->manager->gate, &a->ip, a->ifindex, keeper, count);
        if (error)
                record_error(a, "cannot forward to the former nodes", error);
}

struct mac address_interface_mac(const struct address *a)
{
        return a->ifindex ? a->mac : (struct mac){{0}};
}
