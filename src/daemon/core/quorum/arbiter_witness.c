/* The client of the witness in haven-core. Each request of the state machine is encrypted, authenticated and
 * sent to every address of the witness. The first reply is used.
 *
 * Requests are numbered. A reply is accepted only for a request that this haven-core process sent and still
 * remembers. The state machine is given the time at which that request was sent, and not the time at which
 * the reply arrived.
 *
 * Every request also contains `run_id`, a number that identifies the current run of the witness process (its
 * incarnation). If the witness has restarted and the number is outdated, the witness asks for the request to
 * be repeated. */
#include "daemon/core/quorum/quorum.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/net/vrf.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "net/heartbeat/voting_key.h"
#include "net/heartbeat/witness_protocol.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Number of recent requests that are remembered, so that replies can be matched with them. This is far more
 * than are normally sent within one failure timeout. */
#define SENT_REQUESTS_MAX 16

struct sent_request {
        uint32_t seq; /* 0: unused entry */
        instant at;
        bool answered;
};

struct witness_client {
        struct core *core;
        uv_udp_t udp[2]; /* IPv4, IPv6 */
        bool open[2];
        struct packet_cipher cipher;
        /* Like `cipher`, but encrypts with the second key. During a key rotation the witness might have only
         * that key. */
        struct packet_cipher second_cipher;
        bool use_second_key; /* use `second_cipher`; toggled after each unanswered request */
        uint64_t incarnation;
        uint32_t seq;
        struct sent_request sent[SENT_REQUESTS_MAX];
        /* When the first request after the last reply was sent; INSTANT_LONG_AGO if none has been sent since
         * that reply. */
        instant unanswered_since;
        enum packet_result refused;
        int send_error;    /* result of sending the latest request: 0 or a negative errno */
        int storage_error; /* last errno from the witness; 0: it can store a vote */
        instant storage_reported;
        instant key_rejected; /* When a packet with an unknown key last arrived from the witness's address. */
        struct voting_key_report keys; /* from the latest reply; `count` is 0 if that had none */
        instant replied;

        struct witness_request request; /* the latest request */
        bool repeated; /* `request` has already been resent once because the witness restarted */
        uint8_t document[DOCUMENT_BYTES_MAX], key_offer[VOTING_KEY_OFFER_SIZE_MAX];
        uint8_t body[PACKET_BODY_MAX], packet[PACKET_MAX], input[PACKET_MAX];
};

/* --- Sending requests --- */

/* Binds the IPv4 socket (`family` is 0) or the IPv6 socket (1) to the VRF through which the witness is
 * reached. This is repeated before each request, because the network might be configured after haven has
 * started. */
static void bind_to_vrf(struct witness_client *w, int family, const struct ip *witness)
{
        const struct ip *own = config_node_local_ip(&w->core->config->node[w->core->self]);
        uv_os_fd_t fd;

        if (w->open[family] && uv_fileno((uv_handle_t *)&w->udp[family], &fd) == 0)
                /* An error is ignored here; the witness is then reported as unreachable. */
                vrf_bind(fd, vrf_for_destination(witness, own));
}

static int send_packet(struct witness_client *w, size_t n)
{
        const struct config_arbiter *a = &w->core->config->arbiter;
        uv_buf_t buffer = uv_buf_init((char *)w->packet, (unsigned)n);
        bool entered[2] = {false, false};
        int result = -ENETUNREACH;

        for (size_t i = 0; i < a->target_count; i++) {
                struct sockaddr_storage to;
                int family = a->target[i].family == AF_INET6;

                ip_to_sockaddr(&a->target[i], a->port, &to);
                if (!entered[family])
                        bind_to_vrf(w, family, &a->target[i]);
                entered[family] = true;
                int r = w->open[family] ? uv_udp_try_send(&w->udp[family], &buffer, 1, (struct sockaddr *)&to)
                                        : -EAFNOSUPPORT;
                if (r >= 0)
                        result = 0;
                else if (result)
                        result = r;
        }
        return result;
}

static void report_no_response(struct witness_client *w, const char *why)
{
        char text[IP_TEXT_SIZE];

        core_arbiter_set_status(w->core, "no response from %s; %s",
                                ip_format(&w->core->config->arbiter.target[0], text), why);
        core_dispatch_event(w->core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER, .text = why});
}

static void send_request(struct witness_client *w)
{
        struct witness_request *request = &w->request;
        struct sent_request *a;

        request->seq = ++w->seq;
        core_check_sequence_number(w->core, w->seq);
        request->run_id = w->incarnation;
        int n = witness_request_encode(request, w->body, sizeof(w->body));
        if (n > 0)
                n = cipher_encrypt(w->use_second_key ? &w->second_cipher : &w->cipher, w->body, (size_t)n,
                                   w->packet, sizeof(w->packet));
        a = &w->sent[request->seq % SENT_REQUESTS_MAX];
        *a = (struct sent_request){.seq = request->seq, .at = instant_now()};
        if (w->unanswered_since.us == 0)
                w->unanswered_since = a->at;
        int error = n > 0 ? send_packet(w, (size_t)n) : n;
        w->send_error = error;
        if (error)
                report_no_response(w, strerror(-error));
}

/* Only the leader offers its keys, because the nodes can be at different steps of a rotation. */
static void add_key_offer(struct witness_client *w)
{
        if (cluster_leader(w->core->cluster) != w->core->self || w->keys.count == 0 ||
            voting_key_report_matches(&w->keys, &w->cipher))
                return;
        w->request.key_offer = w->key_offer;
        w->request.key_offer_size = voting_key_encode_offer(&w->cipher, &w->keys, w->key_offer);
}

void core_arbiter_witness_request(struct core *core, const struct arbiter_request *request)
{
        struct witness_client *w = core->witness;
        const char *name = core->config->node[core->self].name;

        if (w->unanswered_since.us != 0 &&
            span_between(w->unanswered_since, instant_now()).us >= request->dead.us)
                report_no_response(w,
                                   "check that haven-witness is running, is reachable over UDP, and has this "
                                   "cluster's name and key");
        if (w->unanswered_since.us != 0)
                w->use_second_key = !w->use_second_key;
        w->request = witness_from_arbiter_request(request, name, core_own_incarnation(core), w->document);
        add_key_offer(w);
        w->repeated = false;
        send_request(w);
}

/* --- Handling replies --- */

static bool is_witness_address(const struct witness_client *w, const struct ip *ip)
{
        const struct config_arbiter *a = &w->core->config->arbiter;

        for (size_t i = 0; i < a->target_count; i++)
                if (ip_equal(&a->target[i], ip))
                        return true;
        return false;
}

static void log_rejected_packet(struct witness_client *w, enum packet_result why, const struct sockaddr *from)
{
        char text[IP_TEXT_SIZE];
        struct ip ip;

        ip_from_sockaddr(from, &ip);
        if (why == PACKET_UNKNOWN_KEY && is_witness_address(w, &ip))
                w->key_rejected = instant_now();
        if (w->refused == why)
                return; /* This reason has already been logged. */
        w->refused = why;
        log_warning("arbiter witness: rejected a packet from %s: %s", ip_format(&ip, text),
                    packet_result_name(why));
}

static void handle_reply(struct witness_client *w, const struct witness_reply *a, const struct sockaddr *from)
{
        struct sent_request *asked = &w->sent[a->seq % SENT_REQUESTS_MAX];
        static struct document document; /* Static because it is large; only the event loop uses it. */
        char text[IP_TEXT_SIZE], took[SPAN_TEXT_SIZE];
        struct ip ip;

        asked->answered = true;
        w->replied = instant_now();
        if (!a->key_report_size || !voting_key_decode_report(a->key_report, a->key_report_size, &w->keys))
                w->keys.count = 0;
        w->incarnation = a->run_id;
        w->unanswered_since = INSTANT_LONG_AGO;
        if (a->retry && !w->repeated && a->seq == w->seq) {
                w->repeated = true;
                /* Clear `may_readmit` before resending the request. The flag states that this node is the
                 * leader without needing the witness's vote, which allows a witness that has lost its state
                 * to vote again (safety rule 6). That was true when the request was first sent, but might not
                 * be true now. */
                w->request.may_readmit = false;
                send_request(w);
                return;
        }
        struct arbiter_reply reply = witness_to_arbiter_reply(a, &document);
        instant now = instant_now();
        ip_from_sockaddr(from, &ip);
        core_arbiter_set_status(
                w->core, "%s%s responds in %s%s", ip_format(&ip, text),
                a->retry ? " has just restarted and" : "",
                duration_format(span_between(asked->at, now), took),
                core_arbiter_vote_text(a->type, a->granted, a->state_lost, a->state_outdated));
        core_dispatch_event(w->core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER,
                                                             .requested_at = asked->at,
                                                             .arbiter = &reply,
                                                             .text = text});
}

static void on_packet(uv_udp_t *udp, ssize_t n, const uv_buf_t *buffer, const struct sockaddr *from,
                      unsigned flags)
{
        struct witness_client *w = udp->data;
        const struct shared_state *shared = w->core->inherited.shared;
        struct witness_reply a;
        size_t length;

        if (n <= 0 || !from || flags & UV_UDP_PARTIAL)
                /* There is no more data to read, or an ICMP error has arrived. Nothing needs to be done,
                 * because the state machine repeats an unanswered request. */
                return;
        enum packet_result why =
                cipher_decrypt(&w->cipher, (const uint8_t *)buffer->base, (size_t)n, w->body, &length);
        if (why == PACKET_ACCEPTED && length == 0)
                /* During a key rotation this node has two keys. An empty reply means that the witness lacks
                 * the key that the request used, so the next request uses the other key. */
                return;
        if (why == PACKET_ACCEPTED)
                why = witness_reply_decode(w->body, length, &a);
        if (why == PACKET_ACCEPTED && a.to != text_hash(w->core->config->node[w->core->self].name))
                why = PACKET_NOT_FOR_US;
        if (why == PACKET_ACCEPTED &&
            (a.incarnation.boot != shared->boot || a.incarnation.core != shared->core))
                why = PACKET_OLD_INCARNATION;
        if (why != PACKET_ACCEPTED) {
                log_rejected_packet(w, why, from);
                return;
        }
        const struct sent_request *asked = &w->sent[a.seq % SENT_REQUESTS_MAX];
        if (a.seq != 0 && (asked->seq != a.seq || asked->answered))
                return; /* The reply is a duplicate from another address, or has arrived too late. */
        w->storage_error = a.storage_error;
        w->storage_reported = instant_now();
        /* A packet with sequence number 0 is not a reply to a request. It only reports that the witness could
         * not store its state. */
        if (a.seq != 0)
                handle_reply(w, &a, from);
}

static bool is_recent(const struct core *core, instant at)
{
        span max_age = span_max(span_s(5), span_multiply(cluster_timing(core->cluster).heartbeat, 5));

        return at.us != 0 && !instant_reached(instant_now(), instant_add(at, max_age));
}

void core_arbiter_witness_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret)
{
        const struct witness_client *w = core->witness;
        char ip[IP_TEXT_SIZE];

        ip_format(&core->config->arbiter.target[0], ip);
        if (w->storage_error && is_recent(core, w->storage_reported)) {
                ret->fault = ARBITER_FAULT_UNWRITABLE;
                ret->remedy =
                        w->storage_error == ETIMEDOUT
                                ? "on the witness, check whether the disk of the state directory is overloaded or has failed"
                                : "on the witness, make the state directory writable and free space on its file system";
                text_format(ret->cause, sizeof(ret->cause),
                            "the witness at %s cannot write to its state directory: %s", ip,
                            w->storage_error == ETIMEDOUT ? "the disk does not respond"
                                                          : strerror(w->storage_error));
        } else if (!responds && is_recent(core, w->key_rejected)) {
                ret->fault = ARBITER_FAULT_KEY;
                ret->remedy =
                        "remove the cluster's key file on the witness, and run 'haven invite --witness' on a node";
                text_format(ret->cause, sizeof(ret->cause),
                            "the witness at %s has a different key for cluster %s", ip,
                            core->config->cluster);
        } else if (!responds && w->unanswered_since.us != 0) {
                ret->fault = ARBITER_FAULT_UNREACHABLE;
                ret->remedy =
                        "check that haven-witness runs, that its witness.conf has this cluster's name and key, and "
                        "that no firewall drops the packets";
                text_format(ret->cause, sizeof(ret->cause),
                            "the witness at %s does not respond on UDP port %u%s%s", ip,
                            core->config->arbiter.port, w->send_error ? ": " : "",
                            w->send_error ? strerror(-w->send_error) : "");
        }
}

enum witness_key_state core_arbiter_witness_key_state(const struct core *core)
{
        const struct witness_client *w = core->witness;

        if (!w || !is_recent(core, w->replied))
                return WITNESS_KEYS_UNKNOWN;
        if (w->keys.count == 0)
                return WITNESS_KEYS_EARLIER_RELEASE;
        return voting_key_report_matches(&w->keys, &w->cipher) ? WITNESS_KEYS_CURRENT : WITNESS_KEYS_BEHIND;
}

bool core_arbiter_witness_has_cluster_key(const struct core *core)
{
        const struct witness_client *w = core->witness;

        return w && w->replied.us != 0 && (w->keys.count == 0 || w->keys.has_cluster_key);
}

static void on_alloc(uv_handle_t *udp, size_t suggested, uv_buf_t *ret_buffer)
{
        struct witness_client *w = udp->data;

        *ret_buffer = uv_buf_init((char *)w->input, sizeof(w->input));
}

/* --- Setup and shutdown --- */

static int open_udp_socket(struct witness_client *w, int family)
{
        struct sockaddr_storage any = {.ss_family = family ? AF_INET6 : AF_INET};
        int error = uv_udp_init(w->core->loop, &w->udp[family]);

        if (error)
                return error;
        w->udp[family].data = w;
        w->open[family] = true;
        error = uv_udp_bind(&w->udp[family], (struct sockaddr *)&any, family ? UV_UDP_IPV6ONLY : 0);
        if (!error)
                error = uv_udp_recv_start(&w->udp[family], on_alloc, on_packet);
        return error;
}

void core_arbiter_witness_set_keys(struct core *core, const struct keyring *keys)
{
        char name[WITNESS_KEY_DERIVATION_NAME_SIZE];

        if (!core->witness)
                return;
        witness_key_derivation_name(core->config->cluster, name);
        cipher_init(&core->witness->cipher, name, keys);
        cipher_init_with_second_key(&core->witness->second_cipher, name, keys);
        core->witness->use_second_key = false;
}

int core_arbiter_witness_open(struct core *core, const struct keyring *keys)
{
        int error4, error6;

        core->witness = calloc(1, sizeof(*core->witness));
        if (!core->witness)
                return -ENOMEM;
        core->witness->core = core;
        core_arbiter_witness_set_keys(core, keys);
        error4 = open_udp_socket(core->witness, 0);
        error6 = open_udp_socket(core->witness, 1);
        return error4 && error6 ? error4 : 0; /* A machine may support only one address family. */
}

void core_arbiter_witness_close(struct core *core)
{
        if (!core->witness)
                return;
        for (int i = 0; i < 2; i++)
                if (core->witness->open[i])
                        uv_close((uv_handle_t *)&core->witness->udp[i], nullptr);
        cipher_wipe(&core->witness->cipher);
        cipher_wipe(&core->witness->second_cipher);
}
