/* The client of the witness in haven-core. Each request of the state machine is encrypted, authenticated and
 * sent to every address of the witness. The first reply is used.
 *
 * Requests are numbered. A reply is accepted only for a request that this haven-core process sent and still
 * remembers. The state machine is given the time at which that request was sent, and not the time at which
 * the reply arrived.
 *
 * Every request also contains `life`, a number that identifies the current run of the witness process (its
 * incarnation). If the witness has restarted and the number is outdated, the witness asks for the request to
 * be repeated. */
#include "daemon/core/quorum/arbiter_diagnosis.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "base/net/vrf.h"
#include "config/node_overrides.h"
#include "net/heartbeat/witness_protocol.h"
#include "net/heartbeat/cipher.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Number of recent requests that are remembered, so that replies can be matched with them. This is far more
 * than are normally sent within one failure timeout. */
#define ASKED_MAX 16

struct asked {
        uint32_t seq; /* 0: unused entry */
        instant at;
        bool answered;
};

struct witness_way {
        struct core *core;
        uv_udp_t udp[2]; /* IPv4, IPv6 */
        bool open[2];
        struct seal seal;
        /* Like `seal`, but encrypts with the second key. During a key rotation the witness might have only
         * that key, because it reads its key file only at startup. */
        struct seal second;
        bool asks_by_second; /* use `second`; toggled after each unanswered request */
        uint64_t life;
        uint32_t seq;
        struct asked asked[ASKED_MAX];
        /* When the first request after the last reply was sent; INSTANT_LONG_AGO if none has been sent since
         * that reply. */
        instant unanswered_since;
        enum packet_refusal refused;
        int send_error;    /* result of sending the latest request: 0 or a negative errno */
        int storage_error; /* last errno from the witness; 0: it can store a vote */
        instant storage_reported;
        instant key_rejected; /* When a packet with an unknown key last arrived from the witness's address. */

        struct witness_question question; /* the latest request */
        bool repeated; /* `question` was already repeated for a new incarnation of the witness */
        uint8_t document[DOCUMENT_BYTES_MAX];
        uint8_t body[PACKET_BODY_MAX], packet[PACKET_MAX], input[PACKET_MAX];
};

/* --- Sending requests --- */

/* Binds the socket of the family to the VRF through which the witness is reached. This is repeated before
 * each request, because the network might be configured after haven has started. */
static void enter_vrf(struct witness_way *w, int family, const struct ip *witness)
{
        const struct ip *own = config_node_local_ip(&w->core->config->node[w->core->self]);
        uv_os_fd_t fd;

        if (w->open[family] && uv_fileno((uv_handle_t *)&w->udp[family], &fd) == 0)
                vrf_bind(fd, vrf_toward(witness,
                                        own)); /* After a failure, the witness is reported as unreachable. */
}

static int send_packet(struct witness_way *w, size_t n)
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
                        enter_vrf(w, family, &a->target[i]);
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

static void say_silence(struct witness_way *w, const char *why)
{
        char text[IP_TEXT];

        core_arbiter_said(w->core, "no response from %s; %s",
                          ip_format(&w->core->config->arbiter.target[0], text), why);
        core_event(w->core, &(struct cluster_event){.kind = CLUSTER_EV_ARBITER, .text = why});
}

static void ask(struct witness_way *w)
{
        struct witness_question *q = &w->question;
        struct asked *a;

        q->seq = ++w->seq;
        q->life = w->life;
        int n = question_encode(q, w->body, sizeof(w->body));
        if (n > 0)
                n = seal_close(w->asks_by_second ? &w->second : &w->seal, w->body, (size_t)n, w->packet,
                               sizeof(w->packet));
        a = &w->asked[q->seq % ASKED_MAX];
        *a = (struct asked){.seq = q->seq, .at = instant_now()};
        if (w->unanswered_since.us == 0)
                w->unanswered_since = a->at;
        int error = n > 0 ? send_packet(w, (size_t)n) : n;
        w->send_error = error;
        if (error)
                say_silence(w, strerror(-error));
}

void core_arbiter_witness_ask(struct core *core, const struct arbiter_question *q)
{
        struct witness_way *w = core->witness;
        const struct ledger *l = core->inherited.ledger;
        const char *name = core->config->node[core->self].name;

        if (w->unanswered_since.us != 0 && span_between(w->unanswered_since, instant_now()).us >= q->dead.us)
                say_silence(w, "check that haven-witness is running, is reachable over UDP, and has this "
                               "cluster's name and key");
        if (w->unanswered_since.us != 0)
                w->asks_by_second = !w->asks_by_second;
        w->question = witness_question_of(q, name, (struct incarnation){.boot = l->boot, .core = l->core},
                                          w->document);
        w->repeated = false;
        ask(w);
}

/* --- Handling replies --- */

static bool is_witness(const struct witness_way *w, const struct ip *ip)
{
        const struct config_arbiter *a = &w->core->config->arbiter;

        for (size_t i = 0; i < a->target_count; i++)
                if (ip_equal(&a->target[i], ip))
                        return true;
        return false;
}

static void refuse(struct witness_way *w, enum packet_refusal why, const struct sockaddr *from)
{
        char text[IP_TEXT];
        struct ip ip;

        ip_from_sockaddr(from, &ip);
        if (why == PACKET_UNKNOWN_KEY && is_witness(w, &ip))
                w->key_rejected = instant_now();
        if (w->refused == why)
                return; /* This reason has already been logged. */
        w->refused = why;
        log_warning("arbiter witness: rejected a packet from %s: %s", ip_format(&ip, text),
                    packet_refusal_name(why));
}

static void take(struct witness_way *w, const struct witness_answer *a, const struct sockaddr *from)
{
        struct asked *asked = &w->asked[a->seq % ASKED_MAX];
        static struct document document; /* Static because it is large; only the event loop uses it. */
        char text[IP_TEXT], took[SPAN_TEXT];
        struct ip ip;

        asked->answered = true;
        w->life = a->life;
        w->unanswered_since = INSTANT_LONG_AGO;
        if (a->again && !w->repeated && a->seq == w->seq) {
                w->repeated = true;
                /* The flag `without` says that this node leads without the witness's vote, and therefore
                 * allows a witness that has lost its state to vote again (rule 6). That was true when the
                 * request was first sent, but might not be true any more, so the repeated request must not
                 * claim it. */
                w->question.without = false;
                ask(w);
                return;
        }
        struct arbiter_answer told = witness_answer_for(a, &document);
        instant now = instant_now();
        ip_from_sockaddr(from, &ip);
        core_arbiter_said(w->core, "%s%s responds in %s%s", ip_format(&ip, text),
                          a->again ? " has just restarted and" : "",
                          duration_readable(span_between(asked->at, now), took),
                          core_arbiter_result(a->ask, a->yes, a->lost, a->older));
        core_event(w->core,
                   &(struct cluster_event){
                           .kind = CLUSTER_EV_ARBITER, .asked = asked->at, .arbiter = &told, .text = text});
}

static void on_packet(uv_udp_t *udp, ssize_t n, const uv_buf_t *buffer, const struct sockaddr *from,
                      unsigned flags)
{
        struct witness_way *w = udp->data;
        const struct ledger *l = w->core->inherited.ledger;
        struct witness_answer a;
        size_t length;

        if (n <= 0 || !from || flags & UV_UDP_PARTIAL)
                /* There is no more data to read, or an ICMP error has arrived. Nothing needs to be done,
                 * because the state machine repeats an unanswered request. */
                return;
        enum packet_refusal why =
                seal_open(&w->seal, (const uint8_t *)buffer->base, (size_t)n, w->body, &length);
        if (why == PACKET_ACCEPTED && length == 0)
                /* An empty reply means that the witness has only the other one of this node's two keys. The
                 * next request is encrypted with that key. */
                return;
        if (why == PACKET_ACCEPTED)
                why = answer_decode(w->body, length, &a);
        if (why == PACKET_ACCEPTED && a.to != text_id(w->core->config->node[w->core->self].name))
                why = PACKET_NOT_FOR_US;
        if (why == PACKET_ACCEPTED && (a.incarnation.boot != l->boot || a.incarnation.core != l->core))
                why = PACKET_OLD_INCARNATION;
        if (why != PACKET_ACCEPTED) {
                refuse(w, why, from);
                return;
        }
        const struct asked *asked = &w->asked[a.seq % ASKED_MAX];
        if (a.seq != 0 && (asked->seq != a.seq || asked->answered))
                return; /* The reply is a duplicate from another address, or has arrived too late. */
        w->storage_error = a.storage_error;
        w->storage_reported = instant_now();
        /* A packet with sequence number 0 is not a reply to a request. It only reports that the witness could
         * not store its state. */
        if (a.seq != 0)
                take(w, &a, from);
}

static bool is_recent(const struct core *core, instant at)
{
        span max_age = span_max(span_s(5), span_times(cluster_timing(core->brain).heartbeat, 5));

        return at.us != 0 && !instant_reached(instant_now(), instant_add(at, max_age));
}

void core_arbiter_witness_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret)
{
        const struct witness_way *w = core->witness;
        char ip[IP_TEXT];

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
                ret->remedy = "copy the nodes' key file to the witness, and restart haven-witness";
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

static void on_room(uv_handle_t *udp, size_t suggested, uv_buf_t *ret_buffer)
{
        struct witness_way *w = udp->data;

        (void)suggested;
        *ret_buffer = uv_buf_init((char *)w->input, sizeof(w->input));
}

/* --- Setup and shutdown --- */

static int open_family(struct witness_way *w, int family)
{
        struct sockaddr_storage any = {.ss_family = family ? AF_INET6 : AF_INET};
        int error = uv_udp_init(w->core->loop, &w->udp[family]);

        if (error)
                return error;
        w->udp[family].data = w;
        w->open[family] = true;
        error = uv_udp_bind(&w->udp[family], (struct sockaddr *)&any, family ? UV_UDP_IPV6ONLY : 0);
        if (!error)
                error = uv_udp_recv_start(&w->udp[family], on_room, on_packet);
        return error;
}

void core_arbiter_witness_keys(struct core *core, const struct keyring *keys)
{
        char name[INQUIRY_SEAL_NAME];

        if (!core->witness)
                return;
        inquiry_seal_name(core->config->cluster, name);
        seal_init(&core->witness->seal, name, keys);
        seal_init_second(&core->witness->second, name, keys);
        core->witness->asks_by_second = false;
}

int core_arbiter_witness_open(struct core *core, const struct keyring *keys)
{
        int error4, error6;

        core->witness = calloc(1, sizeof(*core->witness));
        if (!core->witness)
                return -ENOMEM;
        core->witness->core = core;
        core_arbiter_witness_keys(core, keys);
        error4 = open_family(core->witness, 0);
        error6 = open_family(core->witness, 1);
        return error4 && error6 ? error4 : 0; /* A machine may support only one address family. */
}

void core_arbiter_witness_close(struct core *core)
{
        if (!core->witness)
                return;
        for (int i = 0; i < 2; i++)
                if (core->witness->open[i])
                        uv_close((uv_handle_t *)&core->witness->udp[i], NULL);
        seal_done(&core->witness->seal);
        seal_done(&core->witness->second);
}
