/* Connects haven-core to the etcd arbiter. src/cluster/arbiter/cas_arbiter.c decides each request from the
 * value of the etcd key, and the helper process haven-etcd communicates with etcd.
 *
 * Only one exchange with etcd runs at a time. A new request waits until the running exchange has ended, and
 * replaces any request that is already waiting. */
#include "daemon/core/quorum/quorum.h"

#include "base/child/supervised.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "cluster/arbiter/cas_arbiter.h"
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
 * key (cluster/arbiter/cas_arbiter.h). Reaching this number normally takes a minute. */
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
        struct etcd_arbiter *etcd = user;
        char how[CHILD_STATUS_TEXT_SIZE];

        log_warning("arbiter etcd: the helper process haven-etcd exited: %s",
                    child_status_format(status, how));
        etcd->fault = ARBITER_FAULT_UNREACHABLE;
        text_format(etcd->fault_text, sizeof(etcd->fault_text),
                    "the helper process haven-etcd exited (%s); see the log of havend", how);
        etcd->busy = false;
        supervised_restart_later(&etcd->helper);
}

static int start_helper(struct etcd_arbiter *etcd)
{
        const struct config_arbiter *a = &etcd->core->config->arbiter;
        size_t endpoints = 0, n = 0;
        char *environment[] = {nullptr};

        while (a->endpoint[endpoints])
                endpoints++;
        char **argv = calloc(endpoints + 6, sizeof(*argv));
        if (!argv)
                return -ENOMEM;
        argv[n++] = etcd->program;
        argv[n++] = etcd->key;
        argv[n++] = (char *)a->ca;
        argv[n++] = (char *)a->cert;
        argv[n++] = (char *)a->cert_key;
        memcpy(argv + n, a->endpoint, endpoints * sizeof(*argv));
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = -1};
        int error = supervised_start(&etcd->helper, &setup);
        free(argv);
        return error;
}

/* --- Sending requests --- */

/* Logs an error, unless the same message has been logged since the last successful reply. */
static void log_error_once(struct etcd_arbiter *etcd, const char *why)
{
        uint32_t id = text_hash(why);

        for (size_t i = 0; i < ARRAY_SIZE(etcd->logged_errors); i++)
                if (etcd->logged_errors[i] == id)
                        return;
        log_warning("arbiter etcd: %s", why);
        etcd->logged_errors[etcd->next_logged++ % ARRAY_SIZE(etcd->logged_errors)] = id;
}

static void report_unavailable(struct etcd_arbiter *etcd, enum arbiter_fault fault, const char *why)
{
        etcd->fault = fault;
        text_copy(etcd->fault_text, sizeof(etcd->fault_text), why);
        log_error_once(etcd, why);
        core_arbiter_set_status(etcd->core, "unavailable: %.180s", why);
        core_dispatch_event(etcd->core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER, .text = why});
}

static void send_request(struct etcd_arbiter *etcd, enum etcd_op op)
{
        etcd->request.id++;
        etcd->request.op = op;
        etcd->request.timeout_ms = (uint32_t)(etcd->current.q.dead.us / 1000);
        etcd->busy = supervised_send(&etcd->helper, &etcd->request, sizeof(etcd->request)) == 0;
        etcd->sent = instant_now();
}

static void start_next_request(struct etcd_arbiter *etcd)
{
        etcd->current = etcd->next;
        etcd->current.q.document = etcd->current.document;
        etcd->has_next = false;
        etcd->tries = 0;
        if (!etcd->helper.running && !supervised_may_start(&etcd->helper))
                return;
        int error = etcd->helper.running ? 0 : start_helper(etcd);
        if (error) {
                supervised_restart_later(&etcd->helper);
                report_unavailable(etcd, ARBITER_FAULT_UNREACHABLE, strerror(-error));
                return;
        }
        send_request(etcd, etcd->current.q.type == ARBITER_PROBE ? ETCD_PROBE : ETCD_READ);
}

void core_arbiter_etcd_request(struct core *core, const struct arbiter_request *request)
{
        struct etcd_arbiter *etcd = core->etcd;
        struct etcd_vote_request *next = &etcd->next;

        next->requested_at = instant_now();
        next->q = witness_from_arbiter_request(request, core->config->node[core->self].name,
                                               core_own_incarnation(core), next->document);
        etcd->has_next = true;
        if (etcd->busy && span_between(etcd->sent, next->requested_at).us > 2 * request->dead.us)
                report_unavailable(etcd, ARBITER_FAULT_UNREACHABLE,
                                   "the helper process haven-etcd does not respond");
        if (!etcd->busy)
                start_next_request(etcd);
}

/* --- Handling replies --- */

static void post_reply_event(struct etcd_arbiter *etcd)
{
        static struct document document; /* Static because it is large; only the event loop uses it. */
        struct arbiter_reply reply = witness_to_arbiter_reply(&etcd->answer, &document);

        core_dispatch_event(etcd->core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER,
                                                                .requested_at = etcd->current.requested_at,
                                                                .arbiter = &reply,
                                                                .text = etcd->reply.text});
}

static void deliver_arbiter_reply(struct etcd_arbiter *etcd)
{
        const struct witness_reply *reply = &etcd->answer;
        char took[SPAN_TEXT_SIZE];

        etcd->fault = ARBITER_FAULT_NONE;
        memset(etcd->logged_errors, 0, sizeof(etcd->logged_errors));
        core_arbiter_set_status(
                etcd->core, "%.48s responds in %s%s", etcd->reply.text,
                duration_format(span_between(etcd->current.requested_at, instant_now()), took),
                core_arbiter_vote_text(reply->type, reply->granted, reply->state_lost,
                                       reply->state_outdated));
        post_reply_event(etcd);
}

/* Tells the state machine that the lease was renewed, although etcd refused to store the renewal. An etcd
 * that is out of space must not cost the surviving node its lease, so the preceding read of the key is
 * accepted as the renewal. */
static void renew_lease_despite_write_error(struct etcd_arbiter *etcd)
{
        log_error_once(etcd, etcd->reply.text);
        core_arbiter_set_status(etcd->core,
                                "granted its vote, but does not accept writes: %.100s; see 'haven health'",
                                etcd->reply.text);
        post_reply_event(etcd);
}

static void decide_vote_from_etcd_value(struct etcd_arbiter *etcd)
{
        size_t n;

        enum cas_action action =
                cas_arbiter_grant_or_deny(&etcd->cas, instant_now(), etcd->current.requested_at,
                                          &etcd->current.q, &etcd->answer, etcd->request.bytes, &n);
        if (action == CAS_ACTION_REPLY) {
                deliver_arbiter_reply(etcd);
                return;
        }
        if (etcd->tries++ == CAS_ATTEMPTS_MAX)
                /* Other nodes keep changing the etcd key, so give up without an answer. The cluster state
                 * machine repeats the request within one heartbeat interval. */
                return;
        etcd->request.n = (uint32_t)n;
        etcd->request.revision = etcd->cas.revision;
        send_request(etcd, action == CAS_ACTION_SWAP_QUIET ? ETCD_SWAP_QUIET : ETCD_SWAP);
}

/* Records the result of a write to etcd, and schedules the next periodic test of whether etcd accepts writes.
 * `error` is "" after a success. */
static void record_write_result(struct etcd_arbiter *etcd, const char *error)
{
        text_copy(etcd->write_error, sizeof(etcd->write_error), error);
        etcd->write_test_due = instant_add(instant_now(), error[0] ? WRITE_TEST_RETRY : WRITE_TEST_INTERVAL);
}

/* If a write test is due, sends a transaction that tests whether etcd accepts writes. The test is sent only
 * after a successful routine read (ETCD_PROBE), so that it never delays a request while this node needs the
 * arbiter's vote. */
static void test_write_if_due(struct etcd_arbiter *etcd)
{
        if (etcd->request.op == ETCD_PROBE && etcd->fault == ARBITER_FAULT_NONE &&
            instant_reached(instant_now(), etcd->write_test_due))
                send_request(etcd, ETCD_TEST_WRITE);
}

static void handle_failed_etcd_request(struct etcd_arbiter *etcd)
{
        bool wrote = etcd->request.op == ETCD_SWAP || etcd->request.op == ETCD_SWAP_QUIET;

        if (wrote)
                record_write_result(etcd, etcd->reply.text);
        if (wrote && cas_arbiter_on_swap_failed(&etcd->cas, instant_now(), etcd->current.requested_at,
                                                &etcd->current.q, &etcd->answer))
                renew_lease_despite_write_error(etcd);
        else
                report_unavailable(etcd,
                                   wrote || etcd->reply.full ? ARBITER_FAULT_UNWRITABLE
                                                             : ARBITER_FAULT_UNREACHABLE,
                                   etcd->reply.text);
}

static void handle_reply(struct etcd_arbiter *etcd)
{
        const struct etcd_reply *r = &etcd->reply;

        etcd->busy = false;
        if (etcd->request.op == ETCD_TEST_WRITE) {
                record_write_result(etcd, r->result == ETCD_FAILED ? r->text : "");
        } else if (r->result == ETCD_FAILED) {
                handle_failed_etcd_request(etcd);
        } else if (r->result == ETCD_SWAPPED) {
                record_write_result(etcd, "");
                cas_arbiter_on_swapped(&etcd->cas, instant_now(), r->revision);
                deliver_arbiter_reply(etcd);
        } else if (cas_arbiter_on_read(&etcd->cas, instant_now(), r->revision, r->quiet, r->bytes, r->n)) {
                decide_vote_from_etcd_value(etcd);
        } else {
                report_unavailable(
                        etcd, ARBITER_FAULT_INVALID,
                        "the cluster's etcd key was not written by haven; delete it or change the setting 'key-prefix'");
        }
}

static void on_reply(void *user, int events)
{
        struct etcd_arbiter *etcd = user;
        size_t n = supervised_receive(&etcd->helper, &etcd->reply, sizeof(etcd->reply), 0);

        if (n != sizeof(etcd->reply) || etcd->reply.id != etcd->request.id ||
            etcd->reply.n > sizeof(etcd->reply.bytes))
                return;
        etcd->reply.text[sizeof(etcd->reply.text) - 1] = '\0';
        handle_reply(etcd);
        if (!etcd->busy && etcd->has_next)
                start_next_request(etcd);
        else if (!etcd->busy)
                test_write_if_due(etcd);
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
        const struct etcd_arbiter *etcd = core->etcd;

        if (!responds && etcd->fault != ARBITER_FAULT_NONE) {
                ret->fault = etcd->fault;
                text_format(ret->cause, sizeof(ret->cause), "cannot use the etcd key %s: %s", etcd->key,
                            etcd->fault_text);
        } else if (etcd->write_error[0]) {
                ret->fault = ARBITER_FAULT_UNWRITABLE;
                text_format(ret->cause, sizeof(ret->cause), "cannot write the etcd key %s: %s", etcd->key,
                            etcd->write_error);
        }
        ret->remedy = remedies[ret->fault];
}

/* --- Setup and shutdown --- */

int core_arbiter_etcd_open(struct core *core)
{
        struct etcd_arbiter *etcd = calloc(1, sizeof(*etcd));

        if (!etcd)
                return -ENOMEM;
        core->etcd = etcd;
        etcd->core = core;
        etcd->cas.quiet_after = RENEWAL_WRITES_BEFORE_READ_ONLY;
        snprintf(etcd->key, sizeof(etcd->key), "%s%s", core->config->arbiter.key_prefix,
                 core->config->cluster);
        const struct supervised_setup helper = {
                .loop = core->loop,
                .backoff = {.first = HELPER_RESTART_DELAY, .max = HELPER_RESTART_DELAY, .from_start = true},
                .on_socket = on_reply,
                .on_exit = on_helper_exit,
                .user = etcd};
        int error = supervised_init(&etcd->helper, &helper);
        return error ? error : path_find_program("haven-etcd", etcd->program);
}

void core_arbiter_etcd_close(struct core *core)
{
        struct etcd_arbiter *etcd = core->etcd;

        if (!etcd)
                return;
        supervised_stop(&etcd->helper, 0);
        supervised_destroy(&etcd->helper);
        etcd->busy = false;
}

/* The test is a single read (ETCD_PROBE), and writes nothing. haven-etcd nevertheless reports a failure if
 * etcd is out of space, because etcd could then not store a vote. */
bool core_arbiter_etcd_can_vote(struct core *core, char why[static ETCD_TEXT_SIZE])
{
        /* Starting haven-etcd requires an event loop, although the loop is never run. */
        core->loop = uv_default_loop();
        int error = core_arbiter_etcd_open(core);
        struct etcd_arbiter *etcd = core->etcd;

        if (!error)
                error = start_helper(etcd);
        if (error) {
                text_copy(why, ETCD_TEXT_SIZE, strerror(-error));
                return false;
        }
        etcd->request = (struct etcd_request){.op = ETCD_PROBE, .timeout_ms = VOTE_TEST_TIMEOUT_S * 1000 / 2};
        struct pollfd readable = {.fd = etcd->helper.socket, .events = POLLIN};
        bool answered = supervised_send(&etcd->helper, &etcd->request, sizeof(etcd->request)) == 0 &&
                        poll(&readable, 1, VOTE_TEST_TIMEOUT_S * 1000) == 1 &&
                        supervised_receive(&etcd->helper, &etcd->reply, sizeof(etcd->reply), 0) ==
                                sizeof(etcd->reply);
        supervised_stop(&etcd->helper, 0);
        etcd->reply.text[sizeof(etcd->reply.text) - 1] = '\0';
        text_copy(why, ETCD_TEXT_SIZE, answered ? etcd->reply.text : "etcd does not respond");
        return answered && etcd->reply.result != ETCD_FAILED;
}
