/* Connects the media (medium.h) with encryption, decoding and replay detection to implement transport.h. */
#include "net/heartbeat/transport.h"

#include "base/text.h"
#include "net/heartbeat/cipher.h"
#include "net/heartbeat/key_choice.h"
#include "net/heartbeat/medium.h"
#include "net/heartbeat/replay_window.h"
#include "net/heartbeat/size_test.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static_assert(WINDOW_LINKS_MAX == LINKS_MAX, "a window for every link");

/* The minimum interval between reports of rejected packets, so that a flood of them does not fill the log. */
#define REJECTION_LOG_INTERVAL span_s(60)
#define SMALL_PACKET_MAX       1200 /* A UDP payload that passes any IPv6 path. */
#define LARGE_PACKET_INTERVAL  span_s(2)

static const struct medium_ops *const medium_types[] = {&medium_udp, &medium_serial, &medium_disk_relay};
#define MEDIUM_COUNT ARRAY_SIZE(medium_types)

struct transport_peer {
        struct replay_window window;
        /* When a rejected packet was last logged, for each rejection reason. */
        instant logged_at[PACKET_RESULT_COUNT];
        struct transport_link_stats link[LINKS_MAX];
        struct key_choice key;
        struct size_test size_test;
        instant large_allowed_at[LINKS_MAX]; /* see may_extend_heartbeat() */
        /* The number of the last large heartbeat, until the peer has echoed it or a later one; then 0. */
        uint32_t unanswered_large_seq;
};

struct transport {
        struct medium *medium[MEDIUM_COUNT]; /* NULL: no link uses that medium */
        int link_count;
        struct {
                struct medium *medium;
                bool is_broadcast;     /* the link also delivers packets for other nodes */
                bool allows_piggyback; /* the link is fast enough for piggybacked data */
                uint32_t peers;        /* bit i: this node shares the link with node i */
        } link[LINKS_MAX];
        struct transport_hooks hooks;
        int self;
        int node_count;
        uint32_t members;
        uint32_t id[NODES_MAX]; /* text_hash() of each node's name */
        char cluster[NAME_SIZE];
        struct packet_cipher cipher;
        /* Like `cipher`, but encrypts with the second key. Used during a key rotation for peers that lack the
         * first key. */
        struct packet_cipher second_cipher;
        struct incarnation own; /* the incarnation of this node's outgoing messages */
        struct transport_peer peer[NODES_MAX];
        instant unknown_logged_at;
        /* The padding in bytes with which this node asks peers to test the links, or 0 for no tests
         * (size_test.h). */
        uint16_t test_padding;
        struct transport_packet_counter counter[PACKET_RESULT_COUNT];
        struct message in;
        size_t body_n;
        uint8_t body[PACKET_BODY_MAX];
        uint8_t packet[PACKET_MAX];
        /* A variant of `packet` that also has piggybacked data or a size test section. */
        uint8_t extended[PACKET_MAX];
};

/* --- Receiving --- */

static void count_packet(struct transport *t, enum packet_result why, int link, const struct ip *from,
                         instant at)
{
        struct transport_packet_counter *r = &t->counter[why];

        r->count++;
        r->from = from ? *from : (struct ip){0};
        r->link = link;
        r->at = at;
}

static void reject_packet(struct transport *t, int node, int link, enum packet_result why,
                          const struct ip *from, instant at)
{
        instant *logged_at = node == -1 ? &t->unknown_logged_at : &t->peer[node].logged_at[why];

        count_packet(t, why, link, from, at);
        if (logged_at->us != 0 && !instant_reached(at, instant_add(*logged_at, REJECTION_LOG_INTERVAL)))
                return;
        *logged_at = at;
        if (t->hooks.on_rejected)
                t->hooks.on_rejected(t->hooks.user, node, link, why, from);
}

static enum packet_result check_node_indices(const struct transport *t, const struct message *m, int node)
{
        if (m->from == t->self)
                return PACKET_FROM_SELF;
        if (m->from >= t->node_count)
                return PACKET_UNKNOWN_SENDER;
        if (m->from != node)
                return PACKET_WRONG_SENDER;
        return m->to == t->self ? PACKET_ACCEPTED : PACKET_NOT_FOR_US;
}

/* Checks that an authenticated message is from `node` and is meant for this node. A sender with a different
 * list of nodes is not rejected, provided that it identifies itself and this node correctly. The state
 * machine (src/cluster) needs such messages to know that the sender is running. */
static enum packet_result check_sender_and_receiver(const struct transport *t, struct message *m, int node)
{
        if (m->from_id != 0) { /* Compare by name, because node numbers may differ while a node joins. */
                if (m->from_id == t->id[t->self])
                        return PACKET_FROM_SELF;
                if (m->from_id != t->id[node])
                        return PACKET_WRONG_SENDER;
                if (m->to_id != t->id[t->self])
                        return PACKET_NOT_FOR_US;
                m->from = (uint8_t)node;
                m->to = (uint8_t)t->self;
                return PACKET_ACCEPTED;
        }
        enum packet_result why = check_node_indices(t, m, node);

        if (why != PACKET_ACCEPTED && m->members != t->members)
                /* The sender has a different list of nodes, so its node indices mean nothing to this node. */
                return PACKET_NODE_LIST_MISMATCH;
        return why;
}

static enum packet_result decode_and_validate(struct transport *t, int node, int link, const uint8_t *bytes,
                                              size_t n, bool *ret_copy, bool *ret_test)
{
        size_t body_n = 0;
        enum packet_result why = cipher_decrypt(&t->cipher, bytes, n, t->body, &body_n);

        t->body_n = body_n;
        if (why == PACKET_ACCEPTED)
                why = packet_decode(t->body, body_n, &t->in);
        if (why == PACKET_ACCEPTED)
                why = check_sender_and_receiver(t, &t->in, node);
        if (why != PACKET_ACCEPTED)
                return why;
        /* A padded test packet (size_test.h) repeats a heartbeat. Keep it out of the replay detection, so
         * that it does not count as a heartbeat itself. */
        *ret_test = size_test_is_test_packet(t->body, body_n);
        if (*ret_test)
                return PACKET_ACCEPTED;
        switch (replay_window_update(&t->peer[node].window, (unsigned)link, t->in.incarnation, t->in.seq)) {
        case WINDOW_NEW: *ret_copy = false; return PACKET_ACCEPTED;
        case WINDOW_DUPLICATE: *ret_copy = true; return PACKET_ACCEPTED;
        case WINDOW_OLD_INCARNATION: return PACKET_OLD_INCARNATION;
        case WINDOW_REPLAYED: return PACKET_REPLAYED;
        }
        assert(!"a verdict");
        return PACKET_REPLAYED;
}

/* Passes the data that is piggybacked on the current packet to the `on_piggyback` hook. This is called for
 * every copy of a message, and not only for the first one, because the first may have come over a link that
 * carries no such data. */
static void deliver_piggyback(struct transport *t, int node)
{
        size_t n;
        const uint8_t *post = t->hooks.on_piggyback ? packet_find_piggyback(t->body, t->body_n, &n) : nullptr;

        if (post)
                t->hooks.on_piggyback(t->hooks.user, node, post, n);
}

static void on_packet(void *user, int node, int link, const struct ip *from, const uint8_t *bytes, size_t n,
                      instant received)
{
        struct transport *t = user;
        struct transport_peer *s = &t->peer[node];
        bool copy = false, test = false;

        enum packet_result why = decode_and_validate(t, node, link, bytes, n, &copy, &test);
        if (why == PACKET_NOT_FOR_US && t->link[link].is_broadcast)
                return;
        if (why != PACKET_ACCEPTED) {
                reject_packet(t, node, link, why, from, received);
                return;
        }
        if (test) {
                if (replay_window_is_recent(&s->window, t->in.incarnation, t->in.seq))
                        size_test_record_success(&s->size_test, link);
                return;
        }
        size_test_receive(&s->size_test, link, t->in.incarnation, t->body, t->body_n);
        count_packet(t, PACKET_ACCEPTED, link, from, received);
        s->link[link].received++;
        deliver_piggyback(t, node);
        if (!copy) {
                bool of_now = incarnation_compare(t->in.echo.incarnation, t->own) == 0;
                key_choice_on_message(&s->key, &t->cipher, cipher_packet_key_id(bytes),
                                      of_now ? t->in.echo.seq : 0);
                if (of_now && t->in.echo.seq >= s->unanswered_large_seq)
                        s->unanswered_large_seq = 0;
                t->hooks.on_message(t->hooks.user, &t->in, link, received);
                return;
        }
        s->link[link].duplicates++;
        if (t->hooks.on_duplicate)
                t->hooks.on_duplicate(t->hooks.user, node, link, received);
}

static void on_rejected(void *user, int node, int link, enum packet_result why, const struct ip *from,
                        instant received)
{
        reject_packet(user, node, link, why, from, received);
}

static void on_unreachable(void *user, int node, int link)
{
        struct transport *t = user;

        if (t->hooks.on_unreachable && node != t->self)
                t->hooks.on_unreachable(t->hooks.user, node, link);
}

static void on_error_change(void *user, int node, int link, int error)
{
        struct transport *t = user;

        if (t->hooks.on_link_change)
                t->hooks.on_link_change(t->hooks.user, node, link, error);
}

/* --- Creation and destruction --- */

static void free_media(struct transport *t)
{
        for (size_t i = 0; i < MEDIUM_COUNT; i++)
                if (t->medium[i])
                        medium_types[i]->free(t->medium[i]);
}

static unsigned configured_link_types(const struct config *config)
{
        unsigned kinds = 0;

        for (size_t l = 0; l < config->link_count; l++)
                kinds |= 1U << config->link[l].type;
        return kinds;
}

static int open_media(struct transport *t, uv_loop_t *loop, const struct config *config)
{
        const struct medium_hooks hooks = {.on_packet = on_packet,
                                           .on_rejected = on_rejected,
                                           .on_unreachable = on_unreachable,
                                           .on_error_change = on_error_change,
                                           .user = t,
                                           .max_size = PACKET_MAX};

        t->link_count = (int)config->link_count;
        for (size_t i = 0; i < MEDIUM_COUNT; i++) {
                if (!(medium_types[i]->link_types & configured_link_types(config)))
                        continue;
                int error = medium_types[i]->create(loop, config, t->self, &hooks, &t->medium[i]);
                if (error)
                        return error;
                for (int l = 0; l < t->link_count; l++) {
                        if (!(medium_types[i]->link_types & 1U << config->link[l].type))
                                continue;
                        t->link[l].medium = t->medium[i];
                        t->link[l].is_broadcast = config->link[l].type == LINK_MULTICAST ||
                                                  config->link[l].type == LINK_BROADCAST;
                        t->link[l].allows_piggyback = medium_types[i] == &medium_udp;
                        t->link[l].peers = config->link[l].peers[t->self];
                }
        }
        return 0;
}

static void init_ciphers(struct transport *t, const struct keyring *keys)
{
        cipher_init(&t->cipher, t->cluster, keys);
        cipher_init_with_second_key(&t->second_cipher, t->cluster, keys);
}

int transport_new(uv_loop_t *loop, const struct config *config, int self, const struct keyring *keys,
                  const struct transport_hooks *hooks, struct transport **ret_transport)
{
        assert(self >= 0 && (size_t)self < config->node_count && config->node_count <= NODES_MAX);
        struct transport *t = calloc(1, sizeof(*t));

        if (!t)
                return -ENOMEM;
        t->hooks = *hooks;
        t->self = self;
        t->node_count = (int)config->node_count;
        t->members = config->members_digest;
        for (size_t i = 0; i < config->node_count; i++)
                t->id[i] = text_hash(config->node[i].name);
        memcpy(t->cluster, config->cluster, sizeof(t->cluster));
        init_ciphers(t, keys);
        int error = open_media(t, loop, config);
        if (error) {
                transport_free(t);
                return error;
        }
        *ret_transport = t;
        return 0;
}

void transport_free(struct transport *t)
{
        if (!t)
                return;
        free_media(t);
        cipher_wipe(&t->cipher);
        cipher_wipe(&t->second_cipher);
        free(t);
}

struct medium *transport_get_disk_relay(struct transport *t)
{
        for (size_t i = 0; i < MEDIUM_COUNT; i++)
                if (medium_types[i] == &medium_disk_relay)
                        return t->medium[i];
        return nullptr;
}

bool transport_set_keys(struct transport *t, const struct keyring *keys)
{
        struct packet_cipher fresh;

        cipher_init(&fresh, t->cluster, keys);
        bool others = !cipher_equal(&fresh, &t->cipher);
        cipher_wipe(&fresh);
        if (!others)
                return false;
        init_ciphers(t, keys);
        for (int i = 0; i < t->node_count; i++)
                key_choice_on_keys_changed(&t->peer[i].key, &t->cipher);
        return true;
}

bool transport_keyring_has_peer_key(const struct transport *t, int node, const struct keyring *keys)
{
        const struct transport_peer *s = &t->peer[node];
        struct packet_cipher fresh;

        cipher_init(&fresh, t->cluster, keys);
        bool has = cipher_has_key(&fresh, s->key.key);
        cipher_wipe(&fresh);
        return has || !s->key.heard;
}

/* --- Sending --- */

static bool is_link_shared(const struct transport *t, int node, int link)
{
        return t->link[link].peers & 1U << node;
}

/* Builds the packet with piggybacked data in t->extended, and returns its length. Returns 0 if there is no
 * such data, or if it does not fit. The data also waits while a large heartbeat is unanswered, so that a link
 * that begins to drop large packets never loses two heartbeats in a row. */
static size_t build_piggyback_packet(struct transport *t, int node, const struct packet_cipher *seal,
                                     uint8_t *body, size_t n)
{
        uint8_t post[PIGGYBACK_SIZE_MAX];

        if (!t->hooks.get_piggyback || t->peer[node].unanswered_large_seq)
                return 0;
        size_t post_n = t->hooks.get_piggyback(t->hooks.user, node, post, sizeof(post));
        if (post_n == 0)
                return 0;
        size_t total_size = packet_append_piggyback(body, n, PACKET_BODY_MAX, post, post_n);
        if (total_size == n)
                return 0;
        int sealed = cipher_encrypt(seal, body, total_size, t->extended, sizeof(t->extended));
        assert(sealed > 0);
        return (size_t)sealed;
}

static void send_size_test_packets(struct transport *t, int node, const struct packet_cipher *seal,
                                   uint8_t *body, size_t n, uint16_t padding)
{
        int sealed = cipher_encrypt(seal, body, size_test_append_padding(body, n, padding), t->extended,
                                    sizeof(t->extended));

        for (int link = 0; sealed > 0 && link < t->link_count; link++) {
                struct medium *m = t->link[link].medium;
                if (is_link_shared(t, node, link) && m->ops->send_test)
                        m->ops->send_test(m, node, link, t->extended, (size_t)sealed);
        }
}

/* Returns true if this heartbeat should request or announce a large-packet test (size_test.h). A heartbeat
 * that carries the replicated state never does, because it might itself be too large for the link. */
static bool prepare_size_test_section(struct transport *t, int node, const struct message *m,
                                      struct size_test_section *ret_section)
{
        return !m->has_document &&
               size_test_next_section(&t->peer[node].size_test, instant_now(), t->test_padding, ret_section);
}

/* On a link that drops large packets, piggybacked data must cost only an occasional heartbeat. The data is still
 * tried, because it is smaller than the test packet. */
static bool may_extend_heartbeat(struct transport *t, int node, int link, size_t size)
{
        struct transport_peer *p = &t->peer[node];

        if (size == 0 || !t->link[link].allows_piggyback)
                return false;
        if (size <= SMALL_PACKET_MAX || size_test_dropped_packet_size(&p->size_test, link) == 0)
                return true;
        if (!instant_reached(instant_now(), p->large_allowed_at[link]))
                return false;
        p->large_allowed_at[link] = instant_add(instant_now(), LARGE_PACKET_INTERVAL);
        return true;
}

int transport_send(struct transport *t, int node, const struct message *message)
{
        /* Do not use t->body, because the caller may be a receive hook that is still reading it. */
        uint8_t body[PACKET_BODY_MAX];
        int result = -ENETUNREACH; /* the result if no link is shared with the node */

        int length = packet_encode(message, body, sizeof(body));
        assert(length > 0); /* PACKET_BODY_MAX is large enough for any message. */
        t->own = message->incarnation;
        const struct packet_cipher *seal =
                key_choice_select(&t->peer[node].key, &t->cipher, message->seq) == 0 ? &t->cipher
                                                                                     : &t->second_cipher;
        int n = cipher_encrypt(seal, body, (size_t)length, t->packet, sizeof(t->packet));
        assert(n > 0);
        struct size_test_section test = {0};
        size_t total_size =
                prepare_size_test_section(t, node, message, &test)
                        ? (size_t)cipher_encrypt(seal, body,
                                                 size_test_append_section(body, (size_t)length, &test),
                                                 t->extended, sizeof(t->extended))
                        : build_piggyback_packet(t, node, seal, body, (size_t)length);
        if (total_size > SMALL_PACKET_MAX)
                t->peer[node].unanswered_large_seq = message->seq;
        for (int link = 0; link < t->link_count; link++) {
                if (!is_link_shared(t, node, link))
                        continue;
                struct medium *m = t->link[link].medium;
                bool heavy = may_extend_heartbeat(t, node, link, total_size);
                int error = m->ops->send(m, node, link, heavy ? t->extended : t->packet,
                                         heavy ? total_size : (size_t)n);
                struct transport_link_stats *l = &t->peer[node].link[link];
                if (error)
                        l->errors++;
                else
                        l->sent++;
                if (error == 0 || result != 0)
                        result = error;
        }
        if (test.announcement)
                send_size_test_packets(t, node, seal, body, (size_t)length, test.announcement);
        return result;
}

void transport_set_test_padding(struct transport *t, size_t bytes)
{
        t->test_padding = (uint16_t)(bytes < DOCUMENT_BYTES_MAX ? bytes : DOCUMENT_BYTES_MAX);
}

size_t transport_dropped_test_packet_size(const struct transport *t, int node, int link)
{
        return size_test_dropped_packet_size(&t->peer[node].size_test, link);
}

/* --- Statistics --- */

const struct transport_packet_counter *transport_get_packet_counters(const struct transport *t)
{
        return t->counter;
}

void transport_get_link_stats(const struct transport *t, int node, int link,
                              struct transport_link_stats *ret_link)
{
        assert(link >= 0 && link < t->link_count && is_link_shared(t, node, link));
        const struct medium *m = t->link[link].medium;

        *ret_link = t->peer[node].link[link];
        ret_link->error = m->ops->error(m, node, link);
}
