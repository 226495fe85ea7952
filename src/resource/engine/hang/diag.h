/* Lists the kernel's sockets with sock_diag(7). The functions can block. */
#pragma once

#include "base/net/ip.h"

#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <linux/unix_diag.h>

/* <netinet/tcp.h> has these states, but an outdated struct tcp_info. */
enum { STATE_ESTABLISHED = 1, STATE_SYN_SENT = 2, STATE_CLOSE = 7, STATE_CLOSE_WAIT = 8, STATE_LISTEN = 10 };

/* Calls `on_socket` for each socket that the request selects. Returns whether the list was complete. */
bool diag_dump_sockets(const void *request, size_t size, mnl_cb_t on_socket, void *user);
/* Returns the attribute `type` of a message if it has at least `size` bytes, or else NULL. */
const struct nlattr *diag_find_attribute(const struct nlmsghdr *m, size_t header, uint16_t type, size_t size);
/* An IPv4-mapped address becomes an IPv4 address. */
struct ip diag_read_ip(uint8_t family, const uint32_t *words);
bool diag_read_tcp_info(const struct nlmsghdr *m, struct tcp_info *ret_info);
