/* The network part of haven-witness. It receives requests over UDP, and sends each answer once the state that
 * it depends on is on disk. */
#include "quorum/witness/witness_internal.h"

#include "base/bytes.h"
#include "base/log.h"
#include "base/system/privilege.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SECOND_US 1000000LL

static const char *advice(enum packet_refusal why)
{
        return why == PACKET_OTHER_CLUSTER
                       ? "; the cluster name in witness.conf must match the one in the nodes' "
                         "haven.conf"
               : why == PACKET_UNKNOWN_KEY ? "; the witness needs a copy of the nodes' key file"
               : why == PACKET_BROKEN_SEAL
                       ? " (authentication failed: a different cluster key, or a damaged packet)"
                       : "";
}

/* Counts a rejected packet, and logs the first one for each reason. The log matters because a node whose
 * cluster name or key is wrong gets no normal answer, so the operator must look for the cause on this
 * machine. */
static void refuse(struct witness_process *p, enum packet_refusal why, const struct sockaddr *from)
{
        struct witness_refused *r = &p->refused[why];
        struct ip ip;

        if (ip_from_sockaddr(from, &ip))
                ip_format(&ip, r->from);
        if (r->count++ == 0)
                log_warning("rejecting packets from %s: %s%s", r->from, packet_refusal_name(why),
                            advice(why));
}

/* Answers a request that names a served cluster but is encrypted with an unknown key. The reply is an empty
 * body that is encrypted with this witness's key. A node that lacks this key cannot decrypt the reply, and so
 * learns that the keys differ. A node that has it as its other key, during a key rotation, ignores the reply.
 * The reply cannot be abused for a flood: it is shorter than the request, is rate-limited, and is never
 * answered itself. */
static void send_key_notice(struct served *s, uv_udp_t *udp, const struct sockaddr *to, size_t request_size)
{
        uint8_t packet[PACKET_HEADER + PACKET_TAG];
        instant now = instant_now();

        if (instant_reached(now, instant_add(s->key_notices_since, span_s(1)))) {
                s->key_notices_since = now;
                s->key_notices = 0;
        }
        if (request_size < 2 * sizeof(packet) || s->key_notices == WITNESS_KEY_NOTICES)
                return;
        s->key_notices++;
        uv_buf_t buffer = uv_buf_init((char *)packet, sizeof(packet));
        if (seal_close(&s->seal, (const uint8_t *)"", 0, packet, sizeof(packet)) > 0)
                (void)uv_udp_try_send(udp, &buffer, 1, to);
}

/* Finds the cluster of a packet from its unencrypted header: magic u32, version u8, cluster u32. */
static struct served *find(struct witness_process *p, const uint8_t *packet, size_t n)
{
        struct reader r;

        reader_init(&r, packet, n);
        (void)get_u32(&r);
        (void)get_u8(&r);
        uint32_t cluster = get_u32(&r);
        for (size_t i = 0; !r.failed && i < p->served_count; i++)
                if (p->served[i].seal.cluster == cluster)
                        return &p->served[i];
        return NULL;
}

/* Applies a token bucket rate limit, so that a flood from one cluster cannot starve the others. */
static bool may_ask(struct served *s, instant now)
{
        int64_t most = SECOND_US * WITNESS_BURST / WITNESS_RATE, each = SECOND_US / WITNESS_RATE;

        s->tokens_us += span_between(s->refilled, now).us;
        s->tokens_us = s->tokens_us > most ? most : s->tokens_us;
        s->refilled = now;
        if (s->tokens_us < each)
                return false;
        s->tokens_us -= each;
        return true;
}

static void note_change(const struct served *s)
{
        const struct witness_kept *is = &s->witness.kept;

        if (is->voter && !s->answer.was_voter)
                log_info(
                        "%s: this witness can now vote; the cluster leader initialized it in election term %u",
                        s->name, is->term);
        else if (!is->voter && s->answer.was_voter)
                log_warning(
                        "%s: this witness cannot vote for now, because its saved state (election term %u) is outdated, possibly restored from a backup. The cluster updates the witness's state automatically once more than half of the cluster's nodes are online and connected",
                        s->name, s->answer.was_term);
        else if (is->term != s->answer.was_term || is->vote != s->answer.was_vote)
                log_info("%s: this witness voted for a node in leader election %u", s->name, is->term);
}

/* Encodes and encrypts the answer, and stores it in `s->answer`. The answer may be sent only later, after the
 * state has been saved. That delay is safe: the answer then understates the time since the last lease
 * renewal, so the node waits longer than necessary. */
static void answer_make(struct witness_process *p, struct served *s, uv_udp_t *udp, const struct sockaddr *to,
                        const struct witness_answer *a)
{
        int n = answer_encode(a, p->answer, sizeof(p->answer));

        if (n > 0)
                n = seal_close(&s->seal, p->answer, (size_t)n, s->answer.packet, sizeof(s->answer.packet));
        s->answer.n = n > 0 ? (size_t)n : 0;
        s->answer.udp = udp;
        s->answer.node = a->to;
        s->answer.incarnation = a->incarnation;
        memcpy(&s->answer.to, to,
               to->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
}

static void answer_send(struct served *s)
{
        uv_buf_t buffer = uv_buf_init((char *)s->answer.packet, (unsigned)s->answer.n);

        if (s->answer.n)
                /* Ignore errors, because the node repeats an unanswered request. */
                (void)uv_udp_try_send(s->answer.udp, &buffer, 1, (struct sockaddr *)&s->answer.to);
}

/* Sends the node an error reply instead of the prepared answer, because the state that the answer depends on
 * could not be saved. The reply has sequence number 0, which matches no request, so the node cannot mistake
 * it for a vote. */
static void send_storage_notice(struct served *s, int error)
{
        const struct witness_answer notice = {
                .to = s->answer.node, .incarnation = s->answer.incarnation, .storage_error = (uint8_t)-error};
        struct sockaddr_storage to = s->answer.to;

        answer_make(s->process, s, s->answer.udp, (struct sockaddr *)&to, &notice);
        answer_send(s);
}

static void serve_waiting(struct served *s);

static void on_saved(struct served *s, int error)
{
        if (error == 0) { /* An answer may be sent only once its state is on disk. */
                s->witness.dirty = false;
                note_change(s);
                answer_send(s);
        } else {
                send_storage_notice(s, error);
        }
        serve_waiting(s);
}

static void serve(struct witness_process *p, struct served *s, uv_udp_t *udp, const struct sockaddr *from,
                  const struct witness_question *q)
{
        struct witness_answer a;
        instant now = instant_now();

        s->asked++;
        s->last = now;
        if (!may_ask(s, now)) {
                s->too_many++;
                return;
        }
        s->answer.was_term = s->witness.kept.term;
        s->answer.was_vote = s->witness.kept.vote;
        s->answer.was_voter = s->witness.kept.voter;
        if (witness_judge(&s->witness, now, q, &a) == WITNESS_OLD) {
                s->old++;
                return;
        }
        if (!s->witness.dirty)
                a.storage_error = (uint8_t)-witness_storage_error(p, now);
        answer_make(p, s, udp, from, &a);
        if (s->witness.dirty)
                witness_file_save(p, s, on_saved);
        else
                answer_send(s);
}

/* Queues a request that arrives during a write, so that a slow disk does not cause requests to be lost. */
static void wait_for_turn(struct witness_process *p, struct served *s, uv_udp_t *udp,
                          const struct sockaddr *from, size_t n)
{
        struct witness_waiting *w = &s->waiting[s->waiting_count];

        if (s->waiting_count == WITNESS_WAITING_MAX || !(w->body = malloc(n)))
                return;
        s->waiting_count++;
        s->process = p;
        w->udp = udp;
        w->n = n;
        memcpy(w->body, p->body, n);
        memcpy(&w->from, from,
               from->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
}

static void serve_waiting(struct served *s)
{
        while (s->waiting_count && !s->writing.busy) {
                struct witness_waiting w = s->waiting[0];
                struct witness_question q;
                s->waiting_count--;
                memmove(&s->waiting[0], &s->waiting[1], s->waiting_count * sizeof(w));
                if (question_decode(w.body, w.n, &q) == PACKET_ACCEPTED)
                        serve(s->process, s, w.udp, (struct sockaddr *)&w.from, &q);
                free(w.body);
        }
}

void witness_serve_end(struct served *s)
{
        while (s->waiting_count)
                free(s->waiting[--s->waiting_count].body);
}

static void on_packet(uv_udp_t *udp, ssize_t n, const uv_buf_t *buffer, const struct sockaddr *from,
                      unsigned flags)
{
        struct witness_process *p = udp->data;
        const uint8_t *packet = (const uint8_t *)buffer->base;
        struct witness_question q;
        size_t length;

        if (n <= 0 || !from)
                return;
        if (flags & UV_UDP_PARTIAL) {
                refuse(p, PACKET_TOO_LONG, from);
                return;
        }
        struct served *s = find(p, packet, (size_t)n);
        /* If the packet is for no known cluster, still pass it to seal_open() with the first cluster's key,
         * only to learn why it is rejected. The reason may be something other than a wrong cluster name, such
         * as an invalid header. */
        enum packet_refusal why =
                seal_open(s ? &s->seal : &p->served[0].seal, packet, (size_t)n, p->body, &length);
        if (why == PACKET_ACCEPTED)
                why = question_decode(p->body, length, &q);
        if (why == PACKET_UNKNOWN_KEY && s)
                send_key_notice(s, udp, from, (size_t)n);
        if (why != PACKET_ACCEPTED || !s)
                refuse(p, why, from);
        else if (s->writing.busy)
                wait_for_turn(p, s, udp, from, length);
        else
                serve(p, s, udp, from, &q);
}

static void on_room(uv_handle_t *udp, size_t suggested, uv_buf_t *ret_buffer)
{
        struct witness_process *p = udp->data;

        (void)suggested;
        *ret_buffer = uv_buf_init((char *)p->input, sizeof(p->input));
}

static int listen_on(struct witness_process *p, const struct ip *address)
{
        uv_udp_t *udp = &p->udp[p->udp_count];
        struct sockaddr_storage at;
        char text[IP_TEXT], cause[PRIVILEGE_TEXT];

        ip_to_sockaddr(address, p->config.port, &at);
        int error = uv_udp_init(p->loop, udp);
        if (error)
                return error;
        udp->data = p;
        p->udp_count++;
        error = uv_udp_bind(udp, (struct sockaddr *)&at, address->family == AF_INET6 ? UV_UDP_IPV6ONLY : 0);
        if (!error)
                error = uv_udp_recv_start(udp, on_room, on_packet);
        if (error)
                log_error("cannot listen on %s port %u: %s", ip_format(address, text), p->config.port,
                          privilege_explain(CAP_NET_BIND_SERVICE, error, cause));
        return error;
}

int witness_listen(struct witness_process *p)
{
        static const struct ip any[] = {{.family = AF_INET6}, {.family = AF_INET}};
        int error = 0;

        for (size_t i = 0; !error && i < p->config.address_count; i++)
                error = listen_on(p, &p->config.address[i]);
        if (p->config.address_count > 0)
                return error;
        int error6 = listen_on(p, &any[0]); /* A machine may support only one address family. */
        int error4 = listen_on(p, &any[1]);
        return error4 && error6 ? error4 : 0;
}
