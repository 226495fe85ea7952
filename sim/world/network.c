/* Simulates the heartbeat network: packet loss, duplication, delays, replays, send buffers, receive windows
 * and partitions. */
#include "world/world_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A packet is rejected if its sequence number is more than this far behind the newest one, as in
 * src/net/heartbeat/replay_window.h. */
#define REPLAY_WINDOW_SEQUENCE_LAG_MAX 64

/* --- Packets --- */

/* Allocates a packet. Few messages carry the replicated state. All other packets are allocated without that
 * large field, and are reused through a free list. */
static struct packet *packet_new(struct world *w, bool document)
{
        struct packet *p = document ? nullptr : w->free_packets;

        if (p)
                w->free_packets = p->next;
        else
                p = malloc(document ? sizeof(*p) : offsetof(struct packet, message.document));
        assert(p);
        return p;
}

/* Copies a message into a new packet. Most of a message is unused, and only the used parts are copied. */
static struct packet *packet_from_message(struct world *w, const struct message *m)
{
        struct packet *p = packet_new(w, m->has_document);

        p->refcount = 1;
        memcpy(&p->message, m, offsetof(struct message, group) + m->group_count * sizeof(m->group[0]));
        if (m->replica_count)
                memcpy(p->message.replica, m->replica, m->replica_count * sizeof(m->replica[0]));
        if (m->has_document)
                document_copy(&p->message.document, &m->document);
        return p;
}

void world_unref_packet(struct world *w, struct packet *p)
{
        if (!p || --p->refcount > 0)
                return;
        if (p->message.has_document) {
                free(p);
                return;
        }
        p->next = w->free_packets;
        w->free_packets = p;
}

void world_free_packet_pool(struct world *w)
{
        for (struct packet *p = w->free_packets, *next; p; p = next) {
                next = p->next;
                free(p);
        }
}

static void schedule_delivery(struct world *w, struct packet *p, uint8_t link, span more)
{
        span takes = world_random_span(w, w->config.delay_min, w->config.delay_max);

        p->refcount++;
        world_schedule_event(w, span_add(takes, more),
                             (struct sim_event){.type = SIM_EV_PACKET,
                                                .node = p->message.to,
                                                .from = p->message.from,
                                                .link = link,
                                                .packet = p});
}

/* On Linux, a packet for a machine that does not answer ARP waits in the socket's send buffer until an answer
 * arrives. The kernel discards the packet after a timeout. */
#define SEND_BUFFER_PACKETS_MAX 150
#define ARP_TIMEOUT             span_s(3)

/* Returns the number of packets in the send buffer. Each peer has its own socket, as in
 * src/net/heartbeat/udp.c. */
static uint32_t buffered_packet_count(const struct world *w, uint8_t from, uint8_t to, uint8_t link)
{
        return w->send_backlog[from][to][link].packets;
}

static bool reserve_send_buffer(struct world *w, uint8_t from, uint8_t to, uint8_t link)
{
        struct send_backlog *u = &w->send_backlog[from][to][link];
        bool answers = w->machine[to].powered && !w->cut[from][to][link] && !w->cut[to][from][link];

        if (answers || w->now - u->since > ARP_TIMEOUT.us)
                *u = (struct send_backlog){.since = w->now};
        bool has_space = buffered_packet_count(w, from, to, link) < SEND_BUFFER_PACKETS_MAX;
        u->packets += has_space && !answers;
        return has_space;
}

/* Keeps a reference to the packet, so that world_replay_packets() can deliver it again. */
static void keep_for_replay(struct world *w, struct packet *p)
{
        struct packet **place = &w->replay[w->replay_next++ % REPLAY_PACKETS_MAX];

        world_unref_packet(w, *place);
        *place = p;
        p->refcount++;
}

void world_send_message(struct world *w, uint8_t from, uint8_t to, const struct message *m)
{
        struct packet *p = nullptr;
        bool leaves = false;

        if (!(w->machine[from].configured_nodes & 1ULL << to) ||
            !(w->machine[to].configured_nodes & 1ULL << from))
                return;
        for (uint8_t l = 0; l < w->config.links; l++) {
                if (!reserve_send_buffer(w, from, to, l) || w->cut[from][to][l])
                        continue;
                leaves = true;
                if (world_random_bool(w, w->config.loss))
                        continue;
                p = p ? p : packet_from_message(w, m);
                span more = w->delay[from][to];
                if (world_random_bool(w, w->config.late))
                        more = span_add(more, world_random_span(w, SPAN_ZERO, span_s(3)));
                schedule_delivery(w, p, l, more);
                if (world_random_bool(w, w->config.duplicate))
                        schedule_delivery(w, p, l, more);
        }
        if (p && w->config.keep_for_replay && ++w->packets % 16 == 0)
                keep_for_replay(w, p);
        world_unref_packet(w, p);
        /* No link could send the message. Record this as a partition, because a full send buffer has the same
         * effect as a cut link. */
        if (!leaves && w->machine[to].powered)
                w->last_partition = w->now;
} /* the agenda holds references: NOLINT(clang-analyzer-unix.Malloc) */

void world_replay_packets(struct world *w)
{
        for (uint8_t i = 0; i < 8; i++) {
                struct packet *p = w->replay[world_random(w, REPLAY_PACKETS_MAX)];
                if (p)
                        schedule_delivery(w, p, (uint8_t)world_random(w, w->config.links), SPAN_ZERO);
        }
}

/* --- Delivery through the receive window --- */

enum receive_result { RECEIVE_NEW, RECEIVE_DUPLICATE, RECEIVE_REJECTED };

static enum receive_result update_receive_window(struct sim_receive_window *h, uint8_t link,
                                                 const struct message *m)
{
        int age = incarnation_compare(m->incarnation, h->incarnation);

        if (age < 0)
                return RECEIVE_REJECTED;
        if (age > 0)
                *h = (struct sim_receive_window){.incarnation = m->incarnation};
        bool is_new = m->seq > h->seq;
        if ((!is_new && h->seq - m->seq > REPLAY_WINDOW_SEQUENCE_LAG_MAX) || m->seq <= h->link[link])
                return RECEIVE_REJECTED;
        h->link[link] = m->seq;
        if (is_new)
                h->seq = m->seq;
        return is_new ? RECEIVE_NEW : RECEIVE_DUPLICATE;
}

void world_deliver_packet(struct world *w, const struct sim_event *h)
{
        struct machine *m = &w->machine[h->node];
        const struct message *message = &h->packet->message;

        if (!m->core_up || m->paused || w->cut[h->from][h->node][h->link])
                return;
        switch (update_receive_window(&m->window[h->from], h->link, message)) {
        case RECEIVE_NEW:
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_MESSAGE,
                                                              .message = message,
                                                              .link = h->link});
                break;
        case RECEIVE_DUPLICATE:
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_DUPLICATE,
                                                              .from = h->from,
                                                              .link = h->link});
                break;
        case RECEIVE_REJECTED: break;
        }
}

/* --- Cuts and delays --- */

bool world_all_links_cut(const struct world *w, uint8_t from, uint8_t to)
{
        for (uint8_t l = 0; l < w->config.links; l++)
                if (!w->cut[from][to][l])
                        return false;
        return true;
}

void world_cut_link(struct world *w, uint8_t from, uint8_t to, uint8_t link, bool cut)
{
        world_record_partition_time(w);
        w->cut[from][to][link] = cut;
}

void world_cut_links_between(struct world *w, uint8_t a, uint8_t b, bool cut)
{
        world_record_partition_time(w);
        for (uint8_t l = 0; l < w->config.links; l++)
                w->cut[a][b][l] = w->cut[b][a][l] = cut;
}

void world_isolate_node(struct world *w, uint8_t node, bool cut)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (i != node)
                        world_cut_links_between(w, node, i, cut);
}

void world_set_link_delay(struct world *w, uint8_t from, uint8_t to, span more)
{
        w->delay[from][to] = more;
}

void world_disable_random_faults(struct world *w)
{
        w->config.loss = w->config.duplicate = w->config.late = w->config.start_fails = 0;
        w->config.delay_max = span_us(400);
}

void world_enable_random_faults(struct world *w, const struct world_config *config)
{
        w->config.loss = config->loss;
        w->config.duplicate = config->duplicate;
        w->config.late = config->late;
        w->config.start_fails = config->start_fails;
        w->config.delay_max = config->delay_max;
}

void world_hide_from_clients(struct world *w, uint8_t node, bool hidden)
{
        world_update_time_stats(w, w->now);
        w->machine[node].hidden = hidden;
}

/* --- Flapping: a node is repeatedly isolated and reconnected --- */

void world_flap_node(struct world *w, uint8_t node, uint32_t times, span each)
{
        world_schedule_event(w, each,
                             (struct sim_event){.type = SIM_EV_FLAP,
                                                .node = node,
                                                .serial = times * 2,
                                                .incarnation = (uint64_t)each.us,
                                                .epoch.n = w->flapping});
}

void world_stop_flapping(struct world *w)
{
        w->flapping++;
}

void world_on_flap(struct world *w, const struct sim_event *h)
{
        struct sim_event next = *h;

        if (h->epoch.n != w->flapping)
                return;
        world_isolate_node(w, h->node, h->serial % 2 == 0);
        if (--next.serial > 0)
                world_schedule_event(w, span_us((int64_t)h->incarnation), next);
}
