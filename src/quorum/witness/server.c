/* The network part of haven-witness. It receives requests over UDP, and sends each answer once the state that
 * it depends on is on disk. */
#include "quorum/witness/witness_internal.h"

#include "base/bytes.h"
#include "base/log.h"
#include "base/system/privilege.h"

#include <assert.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECOND_US 1000000LL

static const char *rejection_advice(enum packet_result why)
{
        return why == PACKET_OTHER_CLUSTER
                       ? "; the cluster name in witness.conf must match the one in the nodes' "
                         "haven.conf"
               : why == PACKET_UNKNOWN_KEY ? "; run 'haven invite --witness' on a node to get the current key"
               : why == PACKET_AUTH_FAILED ? " (authentication failed: a different key, or a damaged packet)"
                                           : "";
}

/* Counts a rejected packet, and logs the first one for each reason. The log matters because a node whose
 * cluster name or key is wrong gets no normal answer, so the operator must look for the cause on this
 * machine. */
static void reject_packet(struct witness_process *p, enum packet_result why, const struct sockaddr *from)
{
        struct witness_rejection_stats *r = &p->refused[why];
        struct ip ip;

        if (ip_from_sockaddr(from, &ip))
                ip_format(&ip, r->from);
        if (r->count++ == 0)
                log_warning("rejecting packets from %s: %s%s", r->from, packet_result_name(why),
                            rejection_advice(why));
}

/* Answers a request that names a served cluster but is encrypted with an unknown key. The reply is an empty
 * body that is encrypted with this witness's key. A node that lacks this key cannot decrypt the reply, and so
 * learns that the keys differ. During a key rotation, a node may have the witness's key in addition to the
 * one that it used; that node ignores the reply. The reply cannot be abused for a flood: it is shorter than
 * the request, is rate-limited, and is never answered itself. */
static void send_unknown_key_reply(struct served_cluster *s, uv_udp_t *udp, const struct sockaddr *to,
                                   size_t request_size)
{
        uint8_t packet[PACKET_HEADER_SIZE + PACKET_TAG_SIZE];
        instant now = instant_now();

        if (instant_reached(now, instant_add(s->key_errors_since, span_s(1)))) {
                s->key_errors_since = now;
                s->key_errors = 0;
        }
        if (request_size < 2 * sizeof(packet) || s->key_errors == WITNESS_KEY_ERROR_REPLIES_PER_S)
                return;
        s->key_errors++;
        uv_buf_t buffer = uv_buf_init((char *)packet, sizeof(packet));
        if (cipher_encrypt(&s->cipher, (const uint8_t *)"", 0, packet, sizeof(packet)) > 0)
                (void)uv_udp_try_send(udp, &buffer, 1, to);
}

/* Finds the cluster of a packet from its unencrypted header: magic u32, version u8, cluster u32. */
static struct served_cluster *find_cluster_of_packet(struct witness_process *p, const uint8_t *packet,
                                                     size_t n)
{
        struct reader r;

        reader_init(&r, packet, n);
        (void)reader_get_u32(&r);
        (void)reader_get_u8(&r);
        uint32_t cluster = reader_get_u32(&r);
        for (size_t i = 0; !r.failed && i < p->served_count; i++)
                if (p->served[i].cipher.cluster == cluster)
                        return &p->served[i];
        return nullptr;
}

/* Applies a token bucket rate limit, so that a flood from one cluster cannot starve the others. */
static bool take_rate_limit_token(struct served_cluster *s, instant now)
{
        int64_t maximum = SECOND_US * WITNESS_BURST_LIMIT / WITNESS_RATE_LIMIT,
                each = SECOND_US / WITNESS_RATE_LIMIT;

        s->tokens_us += span_between(s->refilled, now).us;
        s->tokens_us = s->tokens_us > maximum ? maximum : s->tokens_us;
        s->refilled = now;
        if (s->tokens_us < each)
                return false;
        s->tokens_us -= each;
        return true;
}

static void log_state_change(const struct served_cluster *s)
{
        const struct witness_state *is = &s->witness.state;

        if (is->voter && !s->reply.was_voter)
                log_info(
                        "%s: this witness can now vote; the cluster leader initialized it in election term %u",
                        s->name, is->term);
        else if (!is->voter && s->reply.was_voter)
                log_warning(
                        "%s: this witness cannot vote for now, because its saved state (election term %u) is outdated, possibly restored from a backup. The cluster updates the witness's state automatically once more than half of the cluster's nodes are online and connected",
                        s->name, s->reply.was_term);
        else if (is->term != s->reply.was_term || is->vote != s->reply.was_vote)
                log_info("%s: this witness voted for a node in leader election %u", s->name, is->term);
}

/* Encodes and encrypts the answer, and stores it in `s->reply`. The answer may be sent only later, after the
 * state has been saved. The answer says how long ago a lease was last renewed, and the delay makes that value
 * too small. This is safe, because the node then only waits longer before it takes over. */
static void prepare_reply(struct witness_process *p, struct served_cluster *s, uv_udp_t *udp,
                          const struct sockaddr *to, const struct witness_reply *reply)
{
        int n = witness_reply_encode(reply, p->reply, sizeof(p->reply));

        if (n > 0)
                n = cipher_encrypt(&s->cipher, p->reply, (size_t)n, s->reply.packet, sizeof(s->reply.packet));
        s->reply.n = n > 0 ? (size_t)n : 0;
        s->reply.udp = udp;
        s->reply.node = reply->to;
        s->reply.incarnation = reply->incarnation;
        memcpy(&s->reply.to, to,
               to->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
}

static void send_reply(struct served_cluster *s)
{
        uv_buf_t buffer = uv_buf_init((char *)s->reply.packet, (unsigned)s->reply.n);

        if (s->reply.n)
                /* Ignore errors, because the node repeats an unanswered request. */
                (void)uv_udp_try_send(s->reply.udp, &buffer, 1, (struct sockaddr *)&s->reply.to);
}

/* Sends the node an error reply instead of the prepared answer, because the state that the answer depends on
 * could not be saved. The reply has sequence number 0, which matches no request, so the node cannot mistake
 * it for a vote. */
static void send_storage_error_reply(struct served_cluster *s, int error)
{
        const struct witness_reply notice = {
                .to = s->reply.node, .incarnation = s->reply.incarnation, .storage_error = (uint8_t)-error};
        struct sockaddr_storage to = s->reply.to;

        prepare_reply(s->process, s, s->reply.udp, (struct sockaddr *)&to, &notice);
        send_reply(s);
}

static void handle_queued_requests(struct served_cluster *s);

static void on_state_file_saved(struct served_cluster *s, int error)
{
        if (error == 0) { /* The vote is now on disk and survives a crash, so the answer may be sent. */
                s->witness.dirty = false;
                log_state_change(s);
                send_reply(s);
        } else {
                send_storage_error_reply(s, error);
        }
        handle_queued_requests(s);
}

static void handle_request(struct witness_process *p, struct served_cluster *s, uv_udp_t *udp,
                           const struct sockaddr *from, uint32_t key_id,
                           const struct witness_request *request)
{
        uint8_t report[VOTING_KEY_REPORT_SIZE_MAX];
        struct witness_reply a;
        instant now = instant_now();

        s->asked++;
        s->last_request = now;
        if (!take_rate_limit_token(s, now)) {
                s->too_many++;
                return;
        }
        s->reply.was_term = s->witness.state.term;
        s->reply.was_vote = s->witness.state.vote;
        s->reply.was_voter = s->witness.state.voter;
        if (witness_grant_or_deny(&s->witness, now, request, &a) == WITNESS_IGNORE_STALE) {
                s->stale_requests++;
                return;
        }
        if (!s->witness.dirty)
                a.storage_error = (uint8_t)-witness_storage_error(p, now);
        if (request->key_offer_size && !a.retry) /* A request that must be repeated might be a replay. */
                witness_keys_accept_offer(p, s, request->key_offer, request->key_offer_size);
        a.key_report = report;
        a.key_report_size = witness_keys_report(s, report);
        cipher_select_key(&s->cipher, key_id); /* During a rotation, the node might lack the other key. */
        prepare_reply(p, s, udp, from, &a);
        if (s->witness.dirty)
                witness_file_save(p, s, on_state_file_saved);
        else
                send_reply(s);
}

/* Queues a request that arrives while the cluster's state file is being written, so that a slow disk does not
 * cause requests to be lost. */
static void queue_request(struct witness_process *p, struct served_cluster *s, uv_udp_t *udp,
                          const struct sockaddr *from, uint32_t key_id, size_t n)
{
        struct witness_queued_request *w = &s->queue[s->queue_length];

        if (s->queue_length == WITNESS_QUEUE_MAX || !(w->body = malloc(n)))
                return;
        s->queue_length++;
        s->process = p;
        w->udp = udp;
        w->key_id = key_id;
        w->n = n;
        memcpy(w->body, p->body, n);
        memcpy(&w->from, from,
               from->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
}

static void handle_queued_requests(struct served_cluster *s)
{
        while (s->queue_length && !s->write_job.busy) {
                struct witness_queued_request w = s->queue[0];
                struct witness_request q;
                s->queue_length--;
                memmove(&s->queue[0], &s->queue[1], s->queue_length * sizeof(w));
                if (witness_request_decode(w.body, w.n, &q) == PACKET_ACCEPTED)
                        handle_request(s->process, s, w.udp, (struct sockaddr *)&w.from, w.key_id, &q);
                free(w.body);
        }
}

void witness_free_queued_requests(struct served_cluster *s)
{
        while (s->queue_length)
                free(s->queue[--s->queue_length].body);
}

static void on_packet(uv_udp_t *udp, ssize_t n, const uv_buf_t *buffer, const struct sockaddr *from,
                      unsigned flags)
{
        struct witness_process *p = udp->data;
        const uint8_t *packet = (const uint8_t *)buffer->base;
        struct witness_request q;
        size_t length;

        if (n <= 0 || !from)
                return;
        if (flags & UV_UDP_PARTIAL) {
                reject_packet(p, PACKET_TOO_LONG, from);
                return;
        }
        struct served_cluster *s = find_cluster_of_packet(p, packet, (size_t)n);
        /* If the packet is for no known cluster, still pass it to cipher_decrypt() with the first cluster's
         * key, only to learn why it is rejected. The reason may be something other than a wrong cluster name,
         * such as an invalid header. */
        enum packet_result why =
                cipher_decrypt(s ? &s->cipher : &p->served[0].cipher, packet, (size_t)n, p->body, &length);
        if (why == PACKET_ACCEPTED)
                why = witness_request_decode(p->body, length, &q);
        if (why == PACKET_UNKNOWN_KEY && s)
                send_unknown_key_reply(s, udp, from, (size_t)n);
        if (why != PACKET_ACCEPTED || !s)
                reject_packet(p, why, from);
        else if (s->write_job.busy)
                queue_request(p, s, udp, from, cipher_packet_key_id(packet), length);
        else
                handle_request(p, s, udp, from, cipher_packet_key_id(packet), &q);
}

static void on_alloc_buffer(uv_handle_t *udp, size_t suggested, uv_buf_t *ret_buffer)
{
        struct witness_process *p = udp->data;

        *ret_buffer = uv_buf_init((char *)p->input, sizeof(p->input));
}

static int listen_on_address(struct witness_process *p, const struct ip *address)
{
        uv_udp_t *udp = &p->udp[p->udp_count];
        struct sockaddr_storage at;
        char text[IP_TEXT_SIZE], cause[PRIVILEGE_TEXT_SIZE];

        ip_to_sockaddr(address, p->config.port, &at);
        int error = uv_udp_init(p->loop, udp);
        if (error)
                return error;
        udp->data = p;
        p->udp_count++;
        error = uv_udp_bind(udp, (struct sockaddr *)&at, address->family == AF_INET6 ? UV_UDP_IPV6ONLY : 0);
        if (!error)
                error = uv_udp_recv_start(udp, on_alloc_buffer, on_packet);
        if (error)
                log_error("cannot listen on %s port %u: %s", ip_format(address, text), p->config.port,
                          privilege_explain_error(CAP_NET_BIND_SERVICE, error, cause));
        return error;
}

int witness_listen(struct witness_process *p)
{
        static const struct ip any[] = {{.family = AF_INET6}, {.family = AF_INET}};
        int error = 0;

        for (size_t i = 0; !error && i < p->config.address_count; i++)
                error = listen_on_address(p, &p->config.address[i]);
        if (p->config.address_count > 0)
                return error;
        int error6 = listen_on_address(p, &any[0]); /* A machine may support only one address family. */
        int error4 = listen_on_address(p, &any[1]);
        return error4 && error6 ? error4 : 0;
}

/* --- Status --- */

/* Builds the status report that haven-witness returns to `haven status`. */

static json_t *cluster_status_json(const struct served_cluster *s, instant now)
{
        const struct witness_state *state = &s->witness.state;
        char document[40];

        snprintf(document, sizeof(document), "%u.%u.%u", state->version.term, state->version.author,
                 state->version.n);
        json_t *cluster = json_pack(
                "{s:s, s:s, s:s, s:I, s:s, s:I, s:I, s:I, s:I}", "name", s->name, "state",
                state->voter ? "voter" : "lost", "text",
                s->write_error[0] ? s->write_error
                : state->voter
                        ? ""
                        : "no saved state, so the witness cannot vote; the cluster initializes it automatically once more than half of the cluster's nodes are online and connected",
                "term", (json_int_t)state->term, "document", document, "asked", (json_int_t)s->asked,
                "overtaken", (json_int_t)s->stale_requests, "too_many", (json_int_t)s->too_many, "silent_us",
                (json_int_t)(s->last_request.us ? span_between(s->last_request, now).us : -1));
        assert(cluster);
        return cluster;
}

json_t *witness_status_json(void *user)
{
        const struct witness_process *p = user;
        json_t *clusters = json_array(), *refused = json_array();
        char host[256] = "";

        gethostname(host, sizeof(host) - 1);
        for (size_t i = 0; i < p->served_count; i++)
                json_array_append_new(clusters, cluster_status_json(&p->served[i], instant_now()));
        for (int why = PACKET_ACCEPTED + 1; why < PACKET_RESULT_COUNT; why++)
                if (p->refused[why].count)
                        json_array_append_new(refused, json_pack("{s:s, s:I, s:s}", "reason",
                                                                 packet_result_name((enum packet_result)why),
                                                                 "count", (json_int_t)p->refused[why].count,
                                                                 "last_from", p->refused[why].from));
        json_t *report = json_pack("{s:s, s:i, s:o, s:o}", "self", host, "port", (int)p->config.port,
                                   "clusters", clusters, "refused", refused);
        assert(report);
        return report;
}
