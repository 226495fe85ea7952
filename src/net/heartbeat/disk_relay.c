/* Passes heartbeats between the transport and the shared disk that serves as the quorum tiebreaker
 * (disk_relay.h). */
#include "net/heartbeat/disk_relay.h"

#include <errno.h>
#include <stdlib.h>

struct disk_relay {
        struct medium medium;
        struct medium_hooks hooks;
        int link;
        int error;
        disk_relay_send_fn *send;
        void *user;
};

static struct disk_relay *to_disk_relay(struct medium *m)
{
        return (struct disk_relay *)m;
}

static int relay_create(uv_loop_t *loop, const struct config *config, int self,
                        const struct medium_hooks *hooks, struct medium **ret_medium)
{
        struct disk_relay *r = calloc(1, sizeof(*r));

        if (!r)
                return -ENOMEM;
        r->medium.ops = &medium_disk_relay;
        r->hooks = *hooks;
        r->error = -EIO;
        for (size_t l = 0; l < config->link_count; l++)
                if (config->link[l].type == LINK_DISK)
                        r->link = (int)l;
        *ret_medium = &r->medium;
        return 0;
}

static void relay_free(struct medium *m)
{
        free(to_disk_relay(m));
}

static int relay_send(struct medium *m, int node, int link, const uint8_t *bytes, size_t n)
{
        struct disk_relay *r = to_disk_relay(m);

        return r->send ? r->send(r->user, node, bytes, n) : -EIO;
}

static int relay_get_error(const struct medium *m, int node, int link)
{
        return ((const struct disk_relay *)m)->error;
}

void disk_relay_set_send_callback(struct medium *m, disk_relay_send_fn *send, void *user)
{
        to_disk_relay(m)->send = send;
        to_disk_relay(m)->user = user;
}

void disk_relay_receive(struct medium *m, int node, const uint8_t *bytes, size_t n, instant received)
{
        struct disk_relay *r = to_disk_relay(m);

        r->hooks.on_packet(r->hooks.user, node, r->link, nullptr, bytes, n, received);
}

void disk_relay_set_error(struct medium *m, int error)
{
        struct disk_relay *r = to_disk_relay(m);

        if (r->error == error)
                return;
        r->error = error;
        if (r->hooks.on_error_change)
                r->hooks.on_error_change(r->hooks.user, MEDIUM_NODE_SELF, r->link, error);
}

const struct medium_ops medium_disk_relay = {
        .link_types = 1U << LINK_DISK,
        .create = relay_create,
        .free = relay_free,
        .send = relay_send,
        .error = relay_get_error,
};
