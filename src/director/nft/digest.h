/* Computes a digest of an nftables table, to detect changes by other programs. Counter values and the
 * elements of dynamic sets are excluded.
 *
 * The table is read directly over netlink (linux/netfilter/nf_tables.h), because listing it as text takes ten
 * times as long. The kernel also has a generation number, which increases with every change to any table.
 * While that number is unchanged, the table need not be read at all. */
#pragma once

#include <libmnl/libmnl.h>
#include <stdint.h>

/* Reads the generation number of the kernel's ruleset. Returns 0 or a negative errno. */
[[nodiscard]] int nft_read_generation(uint32_t *ret_generation);
/* Computes the digest of `table` in the family inet, and stores the generation to which the digest applies.
 * Returns 0, -ENOENT if the table does not exist, -EAGAIN if the ruleset kept changing, or another negative
 * errno. */
[[nodiscard]] int nft_compute_table_digest(const char *table, uint64_t *ret_digest, uint32_t *ret_generation);
/* Sends a request, and passes each reply to `on_message`. Returns 0 or a negative errno. */
[[nodiscard]] int nft_netlink_query(struct mnl_socket *socket, const struct nlmsghdr *request,
                                    mnl_cb_t on_message, void *user);
