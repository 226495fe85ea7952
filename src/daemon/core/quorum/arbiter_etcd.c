/* Connects haven-core to the etcd arbiter. src/cluster/arbiter/cas_arbiter.c decides each request from the
 * value of the etcd key, and the helper process haven-etcd communicates with etcd.
 *
 * Only one exchange with etcd runs at a time. A new request waits until the running exchange has ended, and
 * replaces any request that is already waiting. */
#include "daemon/core/quorum/arbiter_diagnosis.h"

#include "base/child/supervised.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "cluster/arbiter/cas_arbiter.h"
#include "daemon/core/quorum/quorum.h"
#include "quorum/etcd/ipc.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HELPER_RESTART_DELAY span_s(1)
/* Maximum number of compare-and-swap attempts for one request. An attempt fails if another node has changed
 * the key first. */
#define CAS_ATTEMPTS_MAX 4
/* Number of consecutive lease renewals that this node writes to etcd before it switches to read-only
 * renewals. It then moves the arbiter's state to a second etcd key, and renews the lease by only reading that
 * key (cluster/arbiter/cas_arbiter.h). Reaching this number normally takes a minute. The delay is for older
 * releases of haven, which know only the first key: a node that restarts within that minute still finds the
 * state there. */
#define RENEWAL_WRITES_BEFORE_READ_ONLY 600
/* Timeout in seconds of core_arbiter_etcd_can_vote(). haven-etcd makes two requests, and each gets half of
 * this time. */
#define VOTE_TEST_TIMEOUT_S 3
/* No votes are written in normal operation, so a periodic test transaction checks that etcd would accept a
 * write. */
#define WRITE_TEST_INTERVAL span_s(20)
#define WRITE_TEST_RETRY    span_s(3)

struct etcd_vote_request {
        struct witness_request q;
        instant requested_at;
        uint8_t document[DOCUMENT_BYTES_MAX];
};

struct etcd_arbiter {
        struct core *core;
        char program[PATH_SIZE], key[192];
        struct supervised helper; /* haven-etcd, which is started when a request needs it */
        struct cas_arbiter cas;
        bool busy, has_next;
        int tries;
        instant sent;
        struct etcd_vote_request current, next;
        struct etcd_request request;
        struct etcd_reply reply;
        struct witness_reply answer;
        /* The text_hash() of each error that was logged since the last successful reply. Several are kept,
         * because errors can alternate. */
        uint32_t logged_errors[8];
        size_t next_logged;
        enum arbiter_fault fault; /* result of the latest request */
        char fault_text[ETCD_TEXT_SIZE];
        char write_error[ETCD_TEXT_SIZE]; /* error of the latest write or test; "" after a success */
        instant write_test_due;
};

/* --- The helper process --- */

static void on_helper_exit(void *user, int status)
{
        struct etcd_arbiter *w = user;
        char how[CHILD_STATUS_TEXT_SIZE];

        log_warning("arbiter etcd: the helper process haven-etcd exited: %s",
                    child_status_format(status, how));
        w->fault = ARBITER_FAULT_UNREACHABLE;
        text_format(w->fault_text, sizeof(w->fault_text),
                    "the helper process haven-etcd exited (%s); see the log of havend", how);
        w->busy = false;
        supervised_restart_later(&w->helper);
}

static int start_helper(struct etcd_arbiter *w)
{
        const struct config_arbiter *a = &w->core->config->arbiter;
        size_t endpoints = 0, n = 0;
        char *environment[] = {NULL};

        while (a->endpoint[endpoints])
                endpoints++;
        char **argv = calloc(endpoints + 6, sizeof(*argv));
        if (!argv)
                return -ENOMEM;
        argv[n++] = w->program;
        argv[n++] = w->key;
        argv[n++] = (char *)a->ca;
        argv[n++] = (char *)a->cert;
        argv[n++] = (char *)a->cert_key;
        memcpy(argv + n, a->endpoint, endpoints * sizeof(*argv));
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = -1};
        int error = supervised_start(&w->helper, &setup);
        free(argv);
        return error;
}

/* --- Sending requests --- */

/* Logs an error, unless the same message has been logged since the last successful reply. */
static void log_error_once(struct etcd_arbiter *w, const char *why)
{
        uint32_t id = text_hash(why);

        for (size_t i = 0; i < ARRAY_SIZE(w->logged_errors); i++)
                if (w->logged_errors[i] == id)
                        return;
        log_warning("arbiter etcd: %s", why);
        w->logged_errors[w->next_logged++ % ARRAY_SIZE(w->logged_errors)] = id;
}

static void report_unavailable(struct etcd_arbiter *w, enum arbiter_fault fault, const char *why)
{
        w->fault = fault;
        text_copy(w->fault_text, sizeof(w->fault_text), why);
        log_error_once(w, why);
        core_arbiter_set_status(w->core, "unavailable: %.180s", why);
        core_dispatch_event(w->core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER, .text = why});
}

static void send_request(struct etcd_arbiter *w, enum etcd_op op)
{
        w->request.id++;
        w->request.op = op;
        w->request.timeout_ms = (uint32_t)(w->current.q.dead.us / 1000);
        w->busy = supervised_send(&w->helper, &w->request, sizeof(w->request)) == 0;
        w->sent = instant_now();
}

static void start_next_request(struct etcd_arbiter *w)
{
        w->current = w->next;
        w->current.q.document = w->current.document;
        w->has_next = false;
        w->tries = 0;
        if (!w->helper.running && !supervised_may_start(&w->helper))
                return;
        int error = w->helper.running ? 0 : start_helper(w);
        if (error) {
                supervised_restart_later(&w->helper);
                report_unavailable(w, ARBITER_FAULT_UNREACHABLE, strerror(-error));
                return;
        }
        send_request(w, w->current.q.type == ARBITER_PROBE ? ETCD_PROBE : ETCD_READ);
}

void core_arbiter_etcd_request(struct core *core, const struct arbiter_request *q)
{
        struct etcd_arbiter *w = core->etcd;
        struct etcd_vote_request *next = &w->next;
        const struct shared_state *l = core->inherited.shared;

        next->requested_at = instant_now();
        next->q = witness_from_arbiter_request(q, core->config->node[core->self].name,
                                               (struct incarnation){.boot = l->boot, .core = l->core},
                                               next->document);
        w->has_next = true;
        if (w->busy && span_between(w->sent, next->requested_at).us > 2 * q->dead.us)
                report_unavailable(w, ARBITER_FAULT_UNREACHABLE,
                                   "the helper process haven-etcd does not respond");
        if (!w->busy)
                start_next_request(w);
}

/* --- Handling replies --- */

static void post_reply_event(struct etcd_arbiter *w)
{
        static struct document document; /* Static because it is large; only the event loop uses it. */
        struct arbiter_reply reply = witness_to_arbiter_reply(&w->answer, &document);

        core_dispatch_event(w->core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER,
                                                             .requested_at = w->current.requested_at,
                                                             .arbiter = &reply,
                                                             .text = w->reply.text});
}

static void deliver_arbiter_reply(struct etcd_arbiter *w)
{
        const struct witness_reply *a = &w->answer;
        char took[SPAN_TEXT_SIZE];

        w->fault = ARBITER_FAULT_NONE;
        memset(w->logged_errors, 0, sizeof(w->logged_errors));
        core_arbiter_set_status(
                w->core, "%.48s responds in %s%s", w->reply.text,
                duration_format(span_between(w->current.requested_at, instant_now()), took),
                core_arbiter_vote_text(a->type, a->granted, a->state_lost, a->state_outdated));
        post_reply_event(w);
}

/* Tells the state machine that the lease was renewed, although etcd refused to store the renewal. An etcd
 * that is out of space must not cost the surviving node its lease, so the preceding read of the key is
 * accepted as the renewal. */
static void renew_lease_despite_write_error(struct etcd_arbiter *w)
{
        log_error_once(w, w->reply.text);
        core_arbiter_set_status(w->core,
                                "granted its vote, but does not accept writes: %.100s; see 'haven health'",
                                w->reply.text);
        post_reply_event(w);
}

static void decide_vote_from_etcd_value(struct etcd_arbiter *w)
{
        size_t n;

        enum cas_action action = cas_arbiter_grant_or_deny(&w->cas, instant_now(), w->current.requested_at,
                                                           &w->current.q, &w->answer, w->request.bytes, &n);
        if (action == CAS_ACTION_REPLY) {
                deliver_arbiter_reply(w);
                return;
        }
        if (w->tries++ == CAS_ATTEMPTS_MAX)
                /* Other nodes keep changing the etcd key, so give up without an answer. The cluster state
                 * machine repeats the request within one heartbeat interval. */
                return;
        w->request.n = (uint32_t)n;
        w->request.revision = w->cas.revision;
        send_request(w, action == CAS_ACTION_SWAP_QUIET ? ETCD_SWAP_QUIET : ETCD_SWAP);
}

/* Records the result of a write to etcd, and schedules the next periodic test of whether etcd accepts writes.
 * `error` is "" after a success. */
static void record_write_result(struct etcd_arbiter *w, const char *error)
{
        text_copy(w->write_error, sizeof(w->write_error), error);
        w->write_test_due = instant_add(instant_now(), error[0] ? WRITE_TEST_RETRY : WRITE_TEST_INTERVAL);
}

/* If a write test is due, sends a transaction that tests whether etcd accepts writes. The test is sent only
 * after a successful routine read (ETCD_PROBE), so that it never delays a request while this node needs the
 * arbiter's vote. */
static void test_write_if_due(struct etcd_arbiter *w)
{
        if (w->request.op == ETCD_PROBE && w->fault == ARBITER_FAULT_NONE &&
            instant_reached(instant_now(), w->write_test_due))
                send_request(w, ETCD_TEST_WRITE);
}

static void handle_failed_etcd_request(struct etcd_arbiter *w)
{
        bool wrote = w->request.op == ETCD_SWAP || w->request.op == ETCD_SWAP_QUIET;

        if (wrote)
                record_write_result(w, w->reply.text);
        if (wrote && cas_arbiter_on_swap_failed(&w->cas, instant_now(), w->current.requested_at,
                                                &w->current.q, &w->answer))
                renew_lease_despite_write_error(w);
        else
                report_unavailable(
                        w, wrote || w->reply.full ? ARBITER_FAULT_UNWRITABLE : ARBITER_FAULT_UNREACHABLE,
                        w->reply.text);
}

static void handle_reply(struct etcd_arbiter *w)
{
        const struct etcd_reply *r = &w->reply;

        w->busy = false;
        if (w->request.op == ETCD_TEST_WRITE) {
                record_write_result(w, r->result == ETCD_FAILED ? r->text : "");
        } else if (r->result == ETCD_FAILED) {
                handle_failed_etcd_request(w);
        } else if (r->result == ETCD_SWAPPED) {
                record_write_result(w, "");
                cas_arbiter_on_swapped(&w->cas, instant_now(), r->revision);
                deliver_arbiter_reply(w);
        } else if (cas_arbiter_on_read(&w->cas, instant_now(), r->revision, r->quiet, r->bytes, r->n)) {
                decide_vote_from_etcd_value(w);
        } else {
                report_unavailable(
                        w, ARBITER_FAULT_INVALID,
                        "the cluster's etcd key was not written by haven; delete it or change the setting 'key-prefix'");
        }
}

static void on_reply(void *user, int events)
{
        struct etcd_arbiter *w = user;
        size_t n = supervised_receive(&w->helper, &w->reply, sizeof(w->reply), 0);

        if (n != sizeof(w->reply) || w->reply.id != w->request.id || w->reply.n > sizeof(w->reply.bytes))
                return;
        w->reply.text[sizeof(w->reply.text) - 1] = '\0';
        handle_reply(w);
        if (!w->busy && w->has_next)
                start_next_request(w);
        else if (!w->busy)
                test_write_if_due(w);
}

void core_arbiter_etcd_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret)
{
        static const char *const remedies[] = {
                [ARBITER_FAULT_UNREACHABLE] =
                        "check that etcd runs, has a quorum ('etcdctl endpoint health'), and accepts the node's requests. If the helper process haven-etcd has exited or hangs, see the log of havend",
                [ARBITER_FAULT_INVALID] =
                        "if no other program needs the key, delete the key with 'etcdctl del'; otherwise change the setting 'key-prefix', so that haven uses another key",
                [ARBITER_FAULT_UNWRITABLE] =
                        "check etcd's free space ('etcdctl alarm list'), its disk latency, and the write permission for the cluster's key",
        };
        const struct etcd_arbiter *w = core->etcd;

        if (!responds && w->fault != ARBITER_FAULT_NONE) {
                ret->fault = w->fault;
                text_format(ret->cause, sizeof(ret->cause), "cannot use the etcd key %s: %s", w->key,
                            w->fault_text);
        } else if (w->write_error[0]) {
                ret->fault = ARBITER_FAULT_UNWRITABLE;
                text_format(ret->cause, sizeof(ret->cause), "cannot write the etcd key %s: %s", w->key,
                            w->write_error);
        }
        ret->remedy = remedies[ret->fault];
}

/* --- Setup and shutdown --- */

int core_arbiter_etcd_open(struct core *core)
{
        struct etcd_arbiter *w = calloc(1, sizeof(*w));

        if (!w)
                return -ENOMEM;
        core->etcd = w;
        w->core = core;
        w->cas.quiet_after = RENEWAL_WRITES_BEFORE_READ_ONLY;
        snprintf(w->key, sizeof(w->key), "%s%s", core->config->arbiter.key_prefix, core->config->cluster);
        const struct supervised_setup helper = {
                .loop = core->loop,
                .backoff = {.first = HELPER_RESTART_DELAY, .max = HELPER_RESTART_DELAY, .from_start = true},
                .on_socket = on_reply,
                .on_exit = on_helper_exit,
                .user = w};
        int error = supervised_init(&w->helper, &helper);
        return error ? error : path_find_program("haven-etcd", w->program);
}

void core_arbiter_etcd_close(struct core *core)
{
        struct etcd_arbiter *w = core->etcd;

        if (!w)
                return;
        supervised_stop(&w->helper, 0);
        supervised_destroy(&w->helper);
        w->busy = false;
}

/* The test is a single read (ETCD_PROBE), and writes nothing. haven-etcd nevertheless reports a failure if
 * etcd is out of space, because etcd could then not store a vote. */
bool core_arbiter_etcd_can_vote(struct core *core, char why[static ETCD_TEXT_SIZE])
{
        /* Starting haven-etcd requires an event loop, although the loop is never run. */
        core->loop = uv_default_loop();
        int error = core_arbiter_etcd_open(core);
        struct etcd_arbiter *w = core->etcd;

        if (!error)
                error = start_helper(w);
        if (error) {
                text_copy(why, ETCD_TEXT_SIZE, strerror(-error));
                return false;
        }
        w->request = (struct etcd_request){.op = ETCD_PROBE, .timeout_ms = VOTE_TEST_TIMEOUT_S * 1000 / 2};
        struct pollfd readable = {.fd = w->helper.socket, .events = POLLIN};
        bool answered = supervised_send(&w->helper, &w->request, sizeof(w->request)) == 0 &&
                        poll(&readable, 1, VOTE_TEST_TIMEOUT_S * 1000) == 1 &&
                        supervised_receive(&w->helper, &w->reply, sizeof(w->reply), 0) == sizeof(w->reply);
        supervised_stop(&w->helper, 0);
        w->reply.text[sizeof(w->reply.text) - 1] = '\0';
        text_copy(why, ETCD_TEXT_SIZE, answered ? w->reply.text : "etcd does not respond");
        return answered && w->reply.result != ETCD_FAILED;
}
