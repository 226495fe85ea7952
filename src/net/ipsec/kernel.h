/* Reads and changes the kernel's IPsec policies and associations, for ESP in transport mode. A call can block while the
 * kernel loads a module. The functions return 0 or a negative errno. */
#pragma once

#include "net/address/netlink/netlink.h"
#include "net/ipsec/peering.h"

struct ipsec_kernel {
        struct netlink netlink;
        uint32_t
                owner; /* Marks the entries of one cluster (the "reqid"). No other entry is listed or changed. */
};

/* Requires ESP for the packets of one direction that have this port. */
struct ipsec_policy {
        struct ipsec_path path;
        uint8_t protocol;
        bool is_inbound, is_local_port;
        uint16_t port;
};

[[nodiscard]] int ipsec_kernel_open(struct ipsec_kernel *k);

/* These replace the content of an array (base/array.h). The listed associations have no keys. */
[[nodiscard]] int ipsec_kernel_list_policies(struct ipsec_kernel *k, struct ipsec_policy **list,
                                             size_t *count);
[[nodiscard]] int ipsec_kernel_list_associations(struct ipsec_kernel *k, struct ipsec_association **list,
                                                 size_t *count);

[[nodiscard]] int ipsec_kernel_add_policy(struct ipsec_kernel *k, const struct ipsec_policy *policy);
[[nodiscard]] int ipsec_kernel_remove_policy(struct ipsec_kernel *k, const struct ipsec_policy *policy);
[[nodiscard]] int ipsec_kernel_add_association(struct ipsec_kernel *k, const struct ipsec_association *a);
[[nodiscard]] int ipsec_kernel_remove_association(struct ipsec_kernel *k, const struct ipsec_association *a);
