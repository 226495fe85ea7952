/* Receives rtnetlink notifications in haven-core's event loop, and rereads all tables if notifications were
 * lost. */
#include "net/address/netlink/monitor.h"

#include "base/log.h"
#include "base/poll.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

/* The buffer size for one netlink message. A link message takes 1 to 2 KiB, or more if the device has many
 * SR-IOV virtual functions. The kernel truncates a message that does not fit. */
#define MESSAGE_BUFFER_SIZE 32768
/* The size of the socket buffer. It is large enough for the burst of notifications when a routing daemon or
 * container engine restarts. An overflow would force all tables to be read again. */
#define SOCKET_BUFFER_SIZE (1024 * 1024)

/* The delay before the kernel's interfaces and addresses are read again after a failed or inconsistent
 * dump. */
#define RESYNC_RETRY_MS 1000

struct netlink_monitor {
        uv_poll_t poll;
        uv_timer_t retry_timer;
        int handles; /* The number of libuv handles that are not closed yet. */
        struct mnl_socket *socket;
        struct netlink *requests;
        struct interfaces *tables;
        netlink_monitor_change_fn *on_change;
        void *user;
};

/* Reads the kernel's interface or address table into `fresh`. If the table kept changing during the dump
 * (-EAGAIN), the result is used anyway, and `*ret_again` asks the caller to read again later. The queued
 * notifications will remove any stale entries. */
static int dump_kernel_table(struct netlink_monitor *monitor, uint16_t type, struct interfaces *fresh,
                             bool *ret_again)
{
        int r = netlink_dump(monitor->requests, type, interfaces_on_message, fresh);

        if (r != -EAGAIN)
                return r;
        *ret_again = true;
        return 0;
}

static void on_retry_timer(uv_timer_t *timer);

/* Reads all interfaces and addresses into new tables, which then replace the old ones. */
static int read_links_and_addresses(struct netlink_monitor *monitor)
{
        struct interfaces fresh = {0};
        bool again = false;
        int r = dump_kernel_table(monitor, RTM_GETLINK, &fresh, &again);

        if (r == 0)
                r = dump_kernel_table(monitor, RTM_GETADDR, &fresh, &again);
        if (again || r < 0)
                uv_timer_start(&monitor->retry_timer, on_retry_timer, RESYNC_RETRY_MS, 0);
        if (r < 0) {
                interfaces_free(&fresh);
                return r;
        }
        fresh.changes += monitor->tables->changes;
        fresh.own_changes += monitor->tables->own_changes + 1;
        interfaces_free(monitor->tables);
        *monitor->tables = fresh;
        return 0;
}

static void reread_links_and_addresses(struct netlink_monitor *monitor)
{
        int r = read_links_and_addresses(monitor);

        if (r < 0)
                log_warning(
                        "cannot reload the list of network interfaces after missing some kernel (netlink) notifications (%s), so haven might not notice a lost link or a removed address; retrying in 1 s",
                        strerror(-r));
}

static void on_retry_timer(uv_timer_t *timer)
{
        struct netlink_monitor *monitor = timer->data;

        reread_links_and_addresses(monitor);
        monitor->on_change(monitor->user);
}

/* Receives one rtnetlink notification and applies it to the cached interfaces and addresses. Returns 1 on
 * success, 0 if none is waiting, or a negative errno. -ENOBUFS means that messages were lost. */
static int receive_notification(struct netlink_monitor *monitor)
{
        char buffer[MESSAGE_BUFFER_SIZE];
        ssize_t size = recv(mnl_socket_get_fd(monitor->socket), buffer, sizeof(buffer), MSG_DONTWAIT);

        if (size == -1)
                return errno == EAGAIN || errno == EINTR ? 0 : -errno;
        if (mnl_cb_run(buffer, (size_t)size, 0, 0, interfaces_on_message, monitor->tables) == MNL_CB_ERROR)
                return -errno;
        return 1;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        struct netlink_monitor *monitor = poll->data;
        const uint64_t before = monitor->tables->changes;
        bool lost = status < 0;
        int r;

        while ((r = receive_notification(monitor)) != 0)
                if (r < 0) {
                        lost = true;
                        if (r != -ENOBUFS)
                                break;
                }
        if (lost)
                reread_links_and_addresses(monitor);
        /* Keep polling after a socket error, because a buffer overrun is reported as one. */
        poll_restart_after_error(poll, status, UV_READABLE, on_readable);
        /* Skip the callback if the tables are unchanged, as after a notification that only renews the
         * lifetime of an address. */
        if (lost || monitor->tables->changes != before)
                monitor->on_change(monitor->user);
}

static int open_notification_socket(struct netlink_monitor *monitor)
{
        const int size = SOCKET_BUFFER_SIZE;

        monitor->socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (!monitor->socket)
                return -errno;
        if (mnl_socket_bind(monitor->socket,
                            RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_TC,
                            MNL_SOCKET_AUTOPID) == -1)
                return -errno;
        int fd = mnl_socket_get_fd(monitor->socket);
        if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size)) == -1)
                setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
        return 0;
}

static void on_closed(uv_handle_t *handle)
{
        struct netlink_monitor *monitor = handle->data;

        if (--monitor->handles == 0)
                free(monitor);
}

static int start_monitor(struct netlink_monitor *monitor, uv_loop_t *loop)
{
        int r = open_notification_socket(monitor);

        if (r == 0)
                r = uv_poll_init(loop, &monitor->poll, mnl_socket_get_fd(monitor->socket));
        if (r == 0) {
                monitor->handles++;
                r = uv_poll_start(&monitor->poll, UV_READABLE, on_readable);
        }
        return r == 0 ? read_links_and_addresses(monitor) : r;
}

int netlink_monitor_new(uv_loop_t *loop, struct netlink *requests, struct interfaces *tables,
                        netlink_monitor_change_fn *on_change, void *user,
                        struct netlink_monitor **ret_monitor)
{
        struct netlink_monitor *monitor = calloc(1, sizeof(*monitor));
        int r;

        if (!monitor)
                return -ENOMEM;
        *monitor = (struct netlink_monitor){
                .requests = requests, .tables = tables, .on_change = on_change, .user = user};
        monitor->poll.data = monitor->retry_timer.data = monitor;
        r = uv_timer_init(loop, &monitor->retry_timer);
        if (r < 0) {
                free(monitor);
                return r;
        }
        monitor->handles = 1;
        r = start_monitor(monitor, loop);
        if (r < 0) {
                netlink_monitor_free(monitor);
                return r;
        }
        *ret_monitor = monitor;
        return 0;
}

void netlink_monitor_free(struct netlink_monitor *monitor)
{
        if (!monitor)
                return;
        if (monitor->handles > 1)
                uv_close((uv_handle_t *)&monitor->poll, on_closed);
        uv_close((uv_handle_t *)&monitor->retry_timer, on_closed);
        if (monitor->socket)
                mnl_socket_close(monitor->socket);
        monitor->socket = nullptr;
}
