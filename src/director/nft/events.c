/* Listens to the netlink group of nftables. See events.h. */
#include "director/nft/events.h"

#include "base/handle.h"
#include "base/poll.h"

#include <errno.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MESSAGE_SIZE 8192
/* The maximum number of netlink reads in one event loop iteration. Loading a large firewall causes thousands
 * of messages, which must not block the loop. */
#define READS_PER_ITERATION_MAX 64

struct nft_events {
        uv_poll_t poll;
        int fd;
        const char *table;
        void (*on_change)(void *user);
        void *user;
};

/* Reads nftables change notifications, and calls `on_change` if one contains the name of our table. Every
 * notification about a table or its objects contains that name. The messages are not parsed, because a false
 * match only causes a needless check of the table. Lost messages count as a change. */
static void on_readable(uv_poll_t *poll, int status, int events)
{
        const struct nft_events *e = poll->data;
        char bytes[MESSAGE_SIZE];
        bool changed = status < 0;

        poll_restart_after_error(poll, status, UV_READABLE, on_readable);
        for (int i = 0; i < READS_PER_ITERATION_MAX; i++) {
                ssize_t n = recv(e->fd, bytes, sizeof(bytes), MSG_TRUNC);
                if (n == -1 && errno != ENOBUFS)
                        break;
                changed = changed || n == -1 || (size_t)n > sizeof(bytes) ||
                          memmem(bytes, (size_t)n, e->table, strlen(e->table) + 1);
        }
        if (changed)
                e->on_change(e->user);
}

int nft_events_new(uv_loop_t *loop, const char *table, void (*on_change)(void *user), void *user,
                   struct nft_events **ret_events)
{
        const struct sockaddr_nl group = {.nl_family = AF_NETLINK, .nl_groups = 1U << (NFNLGRP_NFTABLES - 1)};
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER);

        if (fd == -1)
                return -errno;
        struct nft_events *e = calloc(1, sizeof(*e));
        int error = !e                                                               ? -ENOMEM
                    : bind(fd, (const struct sockaddr *)&group, sizeof(group)) == -1 ? -errno
                                                                                     : 0;
        if (e && !error) {
                *e = (struct nft_events){.fd = fd, .table = table, .on_change = on_change, .user = user};
                error = uv_poll_init(loop, &e->poll, fd);
        }
        if (!e || error) {
                close(fd);
                free(e);
                return error;
        }
        e->poll.data = e;
        uv_poll_start(&e->poll, UV_READABLE, on_readable);
        *ret_events = e;
        return 0;
}

void nft_events_free(struct nft_events *e)
{
        if (!e)
                return;
        uv_close((uv_handle_t *)&e->poll, loop_free_handle_data);
        close(e->fd);
}
