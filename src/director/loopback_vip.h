/* Sets up a real server for direct routing or tunneling: the virtual IP is added to the loopback interface,
 * and the machine is kept from answering ARP requests for it. Used by the `realserver` resource in
 * haven-core.
 *
 * IPv6 needs only the address, because a neighbor solicitation is answered only for addresses of the
 * receiving interface (RFC 4861 7.2.3). IPv4 treats an address as belonging to the whole machine and answers
 * ARP requests for it on every interface, unless arp_ignore is at least 1 and arp_announce is 2
 * (Documentation/networking/ip-sysctl.rst). The kernel uses the higher of the values for `all` and for the
 * interface.
 *
 * Several resources ("users") can share these sysctls. A state file records the users and the original
 * values. The last user restores the values, even after a crash. All functions are synchronous. */
#pragma once

#include "base/net/ip.h"

struct loopback_vip {
        struct ip ip;
        /* Interface on which ARP requests for the virtual IP must not be answered; "" for all interfaces. */
        const char *device;
        /* File that records the original ARP sysctl values; shared by all `realserver` resources on this
         * machine. */
        const char *state_path;
        const char *user; /* Unique name of the resource that needs the address, without whitespace. */
};

#define LOOPBACK_MESSAGE_SIZE 200

/* Sets the ARP sysctls and then adds the virtual IP to the loopback interface, skipping whatever is already
 * in place. Returns 1 if anything had to be changed, 0 if not, or a negative errno. Unless the result is 0,
 * `why` receives a message for operators. */
[[nodiscard]] int loopback_vip_add(const struct loopback_vip *l, char why[static LOOPBACK_MESSAGE_SIZE]);
/* Removes the virtual IP from the loopback interface, and then restores the ARP sysctls that no other
 * resource needs. Safe to call in any state. Returns 0, or a negative errno with a message in `why`. */
int loopback_vip_remove(const struct loopback_vip *l, char why[static LOOPBACK_MESSAGE_SIZE]);
/* Returns whether the resource l->user has added the virtual IP, and the address is still on the loopback
 * interface. */
bool loopback_vip_exists(const struct loopback_vip *l);
