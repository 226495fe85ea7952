/* Simulates the heartbeat network: packet loss, duplication, delays, replays, send buffers, receive windows
 * and partitions. */
#include "world/world_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define WINDOW_LAG 64 /* as in src/net/heartbeat/replay_window.h */

/* --- Packets --- */

/* Allocates a packet. Few messages carry the replicated state. All other packets are allocated without that
 * large field, and are reused through a free list. */
static struct packet *packet_new(struct world *w, bool document)
{
        struct packet *p = document ? NULL : w->spare;

        if (p)
                w->spare = p->next;
        else
                p = malloc(document ? sizeof(*p) : offsetof(struct packet, message.document));
        assert(p);
        return p;
}

/* Copies a message into a new packet. Most of a message is unused, and only the used parts are copied. */
static struct packet *packet_of(struct world *w, const struct message *m)
{
        struct packet *p = packet_new(w, m->has_document);

        p->users = 1;
        memcpy(&p->message, m, offsetof(struct message, hold) + m->hold_count * sizeof(m->hold[0]));
        if (m->copy_count)
                memcpy(p->message.copy, m->copy, m->copy_count * sizeof(m->copy[0]));
        if (m->has_document)
                document_copy(&p->message.document, &m->document);
        return p;
}

void packet_drop(struct world *w, struct packet *p)
{
        if (!p || --p->users > 0)
                return;
        if (p->message.has_document) {
                free(p);
                return;
        }
        p->next = w->spare;
        w->spare = p;
}

void packets_end(struct world *w)
{
        for (struct packet *p = w->spare, *next; p; p = next) {
                next = p->next;
                free(p);
        }
}

static void put_on_its_way(struct world *w, struct packet *p, uint8_t link, span more)
{
        span takes = world_random_span(w, w->config.delay_min, w->config.delay_max);

        p->users++;
        world_happen(w, span_add(takes, more),
                     (struct happening){.kind = HAPPEN_PACKET,
                                        .node = p->message.to,
                                        .from = p->message.from,
                                        .link = link,
                                        .packet = p});
}

/* On Linux, a packet for a machine that does not answer ARP waits in the socket's send buffer until an answer
 * arrives. The kernel discards the packet after a timeout. */
#define BUFFER_MOST 150
#define GIVEN_UP    span_s(3)

/* Returns the number of packets in the send buffer. Each peer has its own socket, as in
 * src/net/heartbeat/udp.c. */
static uint32_t in_buffer(const struct world *w, uint8_t from, uint8_t to, uint8_t link)
{
        return w->unanswered[from][to][link].packets;
}

static bool finds_room(struct world *w, uint8_t from, uint8_t to, uint8_t link)
{
        struct unanswered *u = &w->unanswered[from][to][link];
        bool answers = w->machine[to].powered && !w->cut[from][to][link] && !w->cut[to][from][link];

        if (answers || w->now - u->since > GIVEN_UP.us)
                *u = (struct unanswered){.since = w->now};
        bool room = in_buffer(w, from, to, link) < BUFFER_MOST;
        u->packets += room && !answers;
        return room;
}

/* Keeps a reference to the packet, so that world_replay() can deliver it again. */
static void keep_for_replay(struct world *w, struct packet *p)
{
        struct packet **place = &w->replay[w->replay_next++ % REPLAY_MAX];

        packet_drop(w, *place);
        *place = p;
        p->users++;
}

void world_send(struct world *w, uint8_t from, uint8_t to, const struct message *m)
{
        struct packet *p = NULL;
        bool leaves = false;

        if (!(w->machine[from].named & 1ULL << to) || !(w->machine[to].named & 1ULL << from))
                return;
        for (uint8_t l = 0; l < w->config.links; l++) {
                if (!finds_room(w, from, to, l) || w->cut[from][to][l])
                        continue;
                leaves = true;
                if (world_chance(w, w->config.loss))
                        continue;
                p = p ? p : packet_of(w, m);
                span more = w->delay[from][to];
                if (world_chance(w, w->config.late))
                        more = span_add(more, world_random_span(w, SPAN_ZERO, span_s(3)));
                put_on_its_way(w, p, l, more);
                if (world_chance(w, w->config.duplicate))
                        put_on_its_way(w, p, l, more);
        }
        if (p && w->config.keeps && ++w->packets % 16 == 0)
                keep_for_replay(w, p);
        packet_drop(w, p);
        if (!leaves && w->machine[to].powered) /* a full buffer separates nodes as a cut does */
                w->apart = w->now;
} /* the agenda holds references: NOLINT(clang-analyzer-unix.Malloc) */

void world_replay(struct world *w)
{
        for (uint8_t i = 0; i < 8; i++) {
                struct packet *p = w->replay[world_random(w, REPLAY_MAX)];
                if (p)
                        put_on_its_way(w, p, (uint8_t)world_random(w, w->config.links), SPAN_ZERO);
        }
}

/* --- Delivery through the receive window --- */

enum verdict { IS_NEW, IS_COPY, IS_REFUSED };

static int incarnation_compare(struct incarnation a, struct incarnation b)
{
        if (a.boot != b.boot)
                return a.boot < b.boot ? -1 : 1;
        return a.core == b.core ? 0 : a.core < b.core ? -1 : 1;
}

static enum verdict hear(struct hearing *h, uint8_t link, const struct message *m)
{
        int age = incarnation_compare(m->incarnation, h->of);

        if (age < 0)
                return IS_REFUSED;
        if (age > 0)
                *h = (struct hearing){.of = m->incarnation};
        bool is_new = m->seq > h->seq;
        if ((!is_new && h->seq - m->seq > WINDOW_LAG) || m->seq <= h->link[link])
                return IS_REFUSED;
        h->link[link] = m->seq;
        if (is_new)
                h->seq = m->seq;
        return is_new ? IS_NEW : IS_COPY;
}

void world_deliver(struct world *w, const struct happening *h)
{
        struct machine *m = &w->machine[h->node];
        const struct message *message = &h->packet->message;

        if (!m->core_up || m->paused || w->cut[h->from][h->node][h->link])
                return;
        switch (hear(&m->hearing[h->from], h->link, message)) {
        case IS_NEW:
                machine_step(w, m,
                             &(struct cluster_event){
                                     .kind = CLUSTER_EV_MESSAGE, .message = message, .link = h->link});
                break;
        case IS_COPY:
                machine_step(
                        w, m,
                        &(struct cluster_event){.kind = CLUSTER_EV_COPY, .from = h->from, .link = h->link});
                break;
        case IS_REFUSED: break;
        }
}

/* --- Cuts and delays --- */

bool world_cut_off(const struct world *w, uint8_t from, uint8_t to)
{
        for (uint8_t l = 0; l < w->config.links; l++)
                if (!w->cut[from][to][l])
                        return false;
        return true;
}

void world_cut(struct world *w, uint8_t from, uint8_t to, uint8_t link, bool cut)
{
        world_note_apart(w);
        w->cut[from][to][link] = cut;
}

void world_cut_pair(struct world *w, uint8_t a, uint8_t b, bool cut)
{
        world_note_apart(w);
        for (uint8_t l = 0; l < w->config.links; l++)
                w->cut[a][b][l] = w->cut[b][a][l] = cut;
}

void world_isolate(struct world *w, uint8_t node, bool cut)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (i != node)
                        world_cut_pair(w, node, i, cut);
}

void world_delay(struct world *w, uint8_t from, uint8_t to, span more)
{
        w->delay[from][to] = more;
}

void world_calm(struct world *w)
{
        w->config.loss = w->config.duplicate = w->config.late = w->config.start_fails = 0;
        w->config.delay_max = span_us(400);
}

void world_uncalm(struct world *w, const struct world_config *config)
{
        w->config.loss = config->loss;
        w->config.duplicate = config->duplicate;
        w->config.late = config->late;
        w->config.start_fails = config->start_fails;
        w->config.delay_max = config->delay_max;
}

void world_hide(struct world *w, uint8_t node, bool hidden)
{
        world_account(w, w->now);
        w->machine[node].hidden = hidden;
}

/* --- Flapping: a node is repeatedly isolated and reconnected --- */

void world_flap_node(struct world *w, uint8_t node, uint32_t times, span each)
{
        world_happen(w, each,
                     (struct happening){.kind = HAPPEN_FLAP,
                                        .node = node,
                                        .serial = times * 2,
                                        .life = (uint64_t)each.us,
                                        .epoch.n = w->flapping});
}

void world_stop_flapping(struct world *w)
{
        w->flapping++;
}

void world_flap(struct world *w, const struct happening *h)
{
        struct happening next = *h;

        if (h->epoch.n != w->flapping)
                return;
        world_isolate(w, h->node, h->serial % 2 == 0);
        if (--next.serial > 0)
                world_happen(w, span_us((int64_t)h->life), next);
}
