/* Keeps the established TCP connections of a virtual IP that moves to another node (setting `keep-connections`).
 * The address stays in the kernel, and the lease filter (lease_gate/keep.bpf.h) hides it from everything else. */
#include "net/address/address.h"

#include "base/net/tcp_packet.h"
#include "base/text.h"
#include "net/address/tcp_reset.h"

#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/tcp.h>
#include <string.h>

#define COUNT_INTERVAL       span_ms(500)
#define OWNER_RESET_TIME_MAX span_ms(10)
/* The filter allows this much more time than the setting, so that the resets at its end still pass. */
#define RESET_TIME span_s(2)
/* How long a failure remains an obstacle, unless it recurs. */
#define ERROR_LIFETIME span_s(60)
/* The owner does not forward if this many probes, with a heartbeat of the owner after each, have not returned. */
#define PROBES_MAX     6
#define PROBE_INTERVAL span_ms(150)

static void record_failure(struct address *a, const char *what, int error)
{
        text_format(a->keep_failure.text, sizeof(a->keep_failure.text), "%s%s%s", what, error ? ": " : "",
                    error ? strerror(-error) : "");
        a->keep_failure.until = instant_add(instant_now(), ERROR_LIFETIME);
}

/* Returns `otherwise` if the kernel does not tell. */
static uint32_t count_connections(struct address *a, uint32_t otherwise)
{
        int count = tcp_count_connections(&a->ip, &a->kept_port);

        if (count < 0)
                record_failure(a, "cannot count its connections", count);
        return count < 0 ? otherwise : (uint32_t)count;
}

bool address_find_keep_obstacle(const struct address *a, char *text, size_t size)
{
        if (!a->manager->gate_fully_attached)
                text_copy(text, size, "the lease filter is not active on every interface");
        else if (!instant_reached(instant_now(), a->keep_failure.until))
                text_copy(text, size, a->keep_failure.text);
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
        bool is_inherited = !address_is_held(a) && address_is_in_kernel(a);

        if (is_inherited)
                a->lease_end = manager->lease_end;
        if ((!address_is_held(a) && !is_inherited) || !a->endpoint || !a->carrier || a->lease_lapsed ||
            vip_is_lease_expired(a, now) || !manager->gate_fully_attached)
                return false;
        /* The filter refuses new connections before they are counted. */
        int error = lease_gate_keep_connections(manager->gate, &a->ip, a->prefix, a->ifindex, &own,
                                                instant_add(until, RESET_TIME));
        if (error) {
                record_failure(a, "the lease filter refused the address", error);
                return false;
        }
        a->has_keepers = false;
        a->kept = count_connections(a, 1);
        if (a->kept == 0)
                return false;
        a->keep_until = until;
        a->forwarding = (struct forwarding_test){0};
        vip_lifetime_refresh(a, now);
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
                                 : count_connections(a, a->kept);
        if (count == 0 && !a->acquiring) {
                (void)address_release(a); /* After an error, the filter blocks the address. */
                return;
        }
        a->kept = count ? count : a->kept;
        address_schedule_task(a, VIP_TASK_COUNT_CONNECTIONS, instant_add(now, COUNT_INTERVAL));
}

void address_end_keeping(struct address *a, const char *why)
{
        record_failure(a, why, 0);
        (void)address_release(a);
}

/* Sends the owner a TCP acknowledgment from this node's own address, as a client of a kept connection would. The
 * owner has no such connection, so its filter sends a copy back, with a source address that is not the owner's. */
static void send_probe(const struct address *a, const struct ip *own)
{
        struct sockaddr_ll to = {.sll_family = AF_PACKET,
                                 .sll_protocol = htons(a->ip.family == AF_INET ? ETH_P_IP : ETH_P_IPV6),
                                 .sll_ifindex = (int)a->ifindex,
                                 .sll_halen = ETH_ALEN};
        /* A firewall between the nodes admits the port of a kept connection. */
        struct tcp_packet p = {
                .from = *own, .to = a->ip, .from_port = UINT16_MAX, .to_port = a->kept_port, .flags = TH_ACK};

        tcp_packet_build(&p);
        memcpy(to.sll_addr, a->forwarding.owner.bytes, ETH_ALEN);
        (void)sendto(a->manager->sender, p.bytes, p.size, 0, (struct sockaddr *)&to, sizeof(to));
}

void address_follow_owner(struct address *a, const struct address_owner *owner)
{
        struct forwarding_test *test = &a->forwarding;
        struct ip own = vip_host_address_on_interface(a);

        if (!mac_equal(test->owner, owner->mac)) {
                /* Without an address of its own, this node cannot pose as a client. */
                *test = (struct forwarding_test){.owner = owner->mac,
                                                 .has_passed =
                                                         ip_equal(&own, &(struct ip){.family = own.family})};
                /* Once the owner has the address, it neither sends to this node nor accepts resets from it. */
                if (owner->ip.family == a->ip.family &&
                    tcp_reset_connections(&a->ip, &owner->ip,
                                          instant_add(instant_now(), OWNER_RESET_TIME_MAX)) > 0)
                        record_failure(a, "clients on the new node cannot keep their connections", 0);
        }
        /* Only the owner's heartbeats advance the test, so the connections outlast a failure of the owner. */
        if (test->has_passed || !owner->has_started ||
            instant_before(owner->heard, instant_add(test->probed_at, PROBE_INTERVAL)))
                return;
        test->has_passed = lease_gate_has_copy_arrived(a->manager->gate, &a->ip, owner->mac);
        test->probed_at = instant_now();
        if (!test->has_passed && test->probes++ == PROBES_MAX)
                address_end_keeping(
                        a,
                        "the packets that the new node forwards do not arrive; the switch might filter source addresses");
        else if (!test->has_passed)
                send_probe(a, &own);
}

void vip_leave_kept_connections(struct vip_manager *manager)
{
        for (struct address *a = manager->first; a; a = a->next)
                a->kept = 0;
}

void vip_expect_keepers(struct vip_manager *manager, const struct ip *ip)
{
        (void)lease_gate_set_keepers(manager->gate, ip, 0, &(struct mac){{0}}, 1);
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
                record_failure(a, "cannot forward to the former nodes", error);
}

struct mac address_interface_mac(const struct address *a)
{
        return a->ifindex ? a->mac : (struct mac){{0}};
}
