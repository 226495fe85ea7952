/* Keeps the tables of interfaces and addresses (interfaces.h) up to date from the kernel's rtnetlink
 * notifications.
 *
 * `on_change` is called only after all queued notifications have been applied. The callback therefore sees
 * the current state, not an intermediate one. */
#pragma once

#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

#include <uv.h>

struct netlink_monitor;
typedef void netlink_monitor_change_fn(void *user);

/* Subscribes to the notifications, and only then reads the whole state through `requests`, so that no change
 * is missed. `tables` and `requests` must outlive the result. Returns 0 or a negative errno. */
[[nodiscard]] int netlink_monitor_new(uv_loop_t *loop, struct netlink *requests, struct interfaces *tables,
                                      netlink_monitor_change_fn *on_change, void *user,
                                      struct netlink_monitor **ret_monitor);
/* Frees `monitor`, after which `on_change` is not called again. The memory is released in a later iteration of the
 * event loop. */
void netlink_monitor_free(struct netlink_monitor *monitor);
