/* Connects haven-core to the etcd arbiter. src/cluster/arbiter/cas_arbiter.c decides each request from the value of the
 * etcd key, and the helper process haven-etcd communicates with etcd.
 *
 * Only one exchange with etcd runs at a time. A new request waits until the running exchange has ended, and
 * replaces any request that is already waiting. */
#include "daemon/core/quorum/arbiter_diagnosis.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "base/child/supervised.h"
#include "cluster/arbiter/cas_arbiter.h"
#include "quorum/etcd/ipc.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RESTART_AFTER span_s(1)
/* Maximum number of compare-and-swap attempts for one request. An attempt fails if another node has changed
 * the key first. */
#define TRIES_MAX 4
/* Number of consecutive lease renewals that this node writes to etcd before it stops writing. It then moves
 * the value to a second etcd key, and renews the lease by only reading that key (cluster/arbiter/cas_arbiter.h).
 * Reaching this number normally takes a minute. The delay is for older releases, which know only the first
 * key: a node that restarts within that minute still finds the value there. */
#define QUIET_AFTER 600
/* Timeout in seconds of core_arbiter_etcd_votes(). haven-etcd makes two requests, and each gets half of this
 * time. */
#define TRY_S 3
/* No votes are written in normal operation, so a periodic test transaction checks that etcd would accept a
 * write. */
#define WRITE_TEST_INTERVAL span_s(20)
#define WRITE_TEST_RETRY    span_s(3)

struct etcd_question {
        struct witness_question q;
        instant asked;
        uint8_t document[DOCUMENT_BYTES_MAX];
};

struct etcd_way {
        struct core *core;
        char program[PATH_SIZE], key[192];
        struct supervised helper; /* haven-etcd, which is started when a request needs it */
        struct register_arbiter judge;
        bool busy, waits;
        int tries;
        instant sent;
        struct etcd_question now, next;
        struct etcd_request request;
        struct etcd_reply reply;
        struct witness_answer answer;
        /* The text_id() of each error that was logged since the last successful reply. Several are kept,
         * because errors can alternate. */
        uint32_t told[8];
        size_t next_told;
        enum arbiter_fault fault; /* result of the latest request */
        char fault_text[ETCD_TEXT];
        char write_error[ETCD_TEXT]; /* error of the latest write or test; "" after a success */
        instant write_test_due;
};

/* --- The helper process --- */

static void on_exit_of(void *user, int status)
{
        struct etcd_way *w = user;
        char how[CHILD_STATUS_TEXT];

        log_warning("arbiter etcd: the helper process haven-etcd exited: %s",
                    child_status_format(status, how));
        w->fault = ARBITER_FAULT_UNREACHABLE;
        text_format(w->fault_text, sizeof(w->fault_text),
                    "the helper process haven-etcd exited (%s); see the log of havend", how);
        w->busy = false;
        supervised_restart_later(&w->helper);
}

static int start(struct etcd_way *w)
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
static void log_trouble(struct etcd_way *w, const char *why)
{
        uint32_t id = text_id(why);

        for (size_t i = 0; i < COUNT(w->told); i++)
                if (w->told[i] == id)
                        return;
        log_warning("arbiter etcd: %s", why);
        w->told[w->next_told++ % COUNT(w->told)] = id;
}

static void say_trouble(struct etcd_way *w, enum arbiter_fault fault, const char *why)
{
        w->fault = fault;
        text_copy(w->fault_text, sizeof(w->fault_text), why);
        log_trouble(w, why);
        core_arbiter_said(w->core, "unavailable: %.180s", why);
        core_event(w->core, &(struct cluster_event){.kind = CLUSTER_EV_ARBITER, .text = why});
}

static void send_request(struct etcd_way *w, enum etcd_op op)
{
        w->request.id++;
        w->request.op = op;
        w->request.timeout_ms = (uint32_t)(w->now.q.dead.us / 1000);
        w->busy = supervised_send(&w->helper, &w->request, sizeof(w->request)) == 0;
        w->sent = instant_now();
}

static void begin(struct etcd_way *w)
{
        w->now = w->next;
        w->now.q.document = w->now.document;
        w->waits = false;
        w->tries = 0;
        if (!w->helper.running && !supervised_may_start(&w->helper))
                return;
        int error = w->helper.running ? 0 : start(w);
        if (error) {
                supervised_restart_later(&w->helper);
                say_trouble(w, ARBITER_FAULT_UNREACHABLE, strerror(-error));
                return;
        }
        send_request(w, w->now.q.ask == ARBITER_WATCH ? ETCD_LOOK : ETCD_READ);
}

void core_arbiter_etcd_ask(struct core *core, const struct arbiter_question *q)
{
        struct etcd_way *w = core->etcd;
        struct etcd_question *next = &w->next;
        const struct ledger *l = core->inherited.ledger;

        next->asked = instant_now();
        next->q = witness_question_of(q, core->config->node[core->self].name,
                                      (struct incarnation){.boot = l->boot, .core = l->core}, next->document);
        w->waits = true;
        if (w->busy && span_between(w->sent, next->asked).us > 2 * q->dead.us)
                say_trouble(w, ARBITER_FAULT_UNREACHABLE, "the helper process haven-etcd does not respond");
        if (!w->busy)
                begin(w);
}

/* --- Handling replies --- */

static void tell_brain(struct etcd_way *w)
{
        static struct document document; /* Static because it is large; only the event loop uses it. */
        struct arbiter_answer told = witness_answer_for(&w->answer, &document);

        core_event(w->core, &(struct cluster_event){.kind = CLUSTER_EV_ARBITER,
                                                    .asked = w->now.asked,
                                                    .arbiter = &told,
                                                    .text = w->reply.text});
}

static void tell(struct etcd_way *w)
{
        const struct witness_answer *a = &w->answer;
        char took[SPAN_TEXT];

        w->fault = ARBITER_FAULT_NONE;
        memset(w->told, 0, sizeof(w->told));
        core_arbiter_said(w->core, "%.48s responds in %s%s", w->reply.text,
                          duration_readable(span_between(w->now.asked, instant_now()), took),
                          core_arbiter_result(a->ask, a->yes, a->lost, a->older));
        tell_brain(w);
}

/* Tells the state machine that the lease was renewed, although etcd refused to store the renewal. An etcd
 * that is out of space must not cost the surviving node its lease, so the preceding read of the key is
 * accepted as the renewal. */
static void tell_unwritten(struct etcd_way *w)
{
        log_trouble(w, w->reply.text);
        core_arbiter_said(w->core, "granted its vote, but does not accept writes: %.100s; see 'haven health'",
                          w->reply.text);
        tell_brain(w);
}

static void judge(struct etcd_way *w)
{
        size_t n;

        enum register_verdict verdict = register_judge(&w->judge, instant_now(), w->now.asked, &w->now.q,
                                                       &w->answer, w->request.bytes, &n);
        if (verdict == REGISTER_ANSWER) {
                tell(w);
                return;
        }
        if (w->tries++ == TRIES_MAX)
                /* Give up without an answer. The state machine repeats the request within one heartbeat
                 * interval. */
                return;
        w->request.n = (uint32_t)n;
        w->request.revision = w->judge.revision;
        send_request(w, verdict == REGISTER_SWAP_QUIET ? ETCD_SWAP_QUIET : ETCD_SWAP);
}

/* Records the result of a write, and schedules the next write test. `error` is "" after a success. */
static void record_write(struct etcd_way *w, const char *error)
{
        text_copy(w->write_error, sizeof(w->write_error), error);
        w->write_test_due = instant_add(instant_now(), error[0] ? WRITE_TEST_RETRY : WRITE_TEST_INTERVAL);
}

/* If a write test is due, sends a transaction that tests whether etcd accepts writes. The test is sent only
 * after a successful routine read (ETCD_LOOK), so that it never delays a request while this node needs the
 * arbiter's vote. */
static void test_write_if_due(struct etcd_way *w)
{
        if (w->request.op == ETCD_LOOK && w->fault == ARBITER_FAULT_NONE &&
            instant_reached(instant_now(), w->write_test_due))
                send_request(w, ETCD_TEST_WRITE);
}

static void take_failure(struct etcd_way *w)
{
        bool wrote = w->request.op == ETCD_SWAP || w->request.op == ETCD_SWAP_QUIET;

        if (wrote)
                record_write(w, w->reply.text);
        if (wrote && register_unwritten(&w->judge, instant_now(), w->now.asked, &w->now.q, &w->answer))
                tell_unwritten(w);
        else
                say_trouble(w, wrote || w->reply.full ? ARBITER_FAULT_UNWRITABLE : ARBITER_FAULT_UNREACHABLE,
                            w->reply.text);
}

static void take_reply(struct etcd_way *w)
{
        const struct etcd_reply *r = &w->reply;

        w->busy = false;
        if (w->request.op == ETCD_TEST_WRITE) {
                record_write(w, r->result == ETCD_FAILED ? r->text : "");
        } else if (r->result == ETCD_FAILED) {
                take_failure(w);
        } else if (r->result == ETCD_SWAPPED) {
                record_write(w, "");
                register_swapped(&w->judge, instant_now(), r->revision);
                tell(w);
        } else if (register_observed(&w->judge, instant_now(), r->revision, r->quiet, r->bytes, r->n)) {
                judge(w);
        } else {
                say_trouble(
                        w, ARBITER_FAULT_INVALID,
                        "the cluster's etcd key was not written by haven; delete it or change the setting 'key-prefix'");
        }
}

static void on_reply(void *user, int events)
{
        struct etcd_way *w = user;
        size_t n = supervised_receive(&w->helper, &w->reply, sizeof(w->reply), 0);

        if (n != sizeof(w->reply) || w->reply.id != w->request.id || w->reply.n > sizeof(w->reply.bytes))
                return;
        w->reply.text[sizeof(w->reply.text) - 1] = '\0';
        take_reply(w);
        if (!w->busy && w->waits)
                begin(w);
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
        const struct etcd_way *w = core->etcd;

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
        struct etcd_way *w = calloc(1, sizeof(*w));

        if (!w)
                return -ENOMEM;
        core->etcd = w;
        w->core = core;
        w->judge.quiet_after = QUIET_AFTER;
        snprintf(w->key, sizeof(w->key), "%s%s", core->config->arbiter.key_prefix, core->config->cluster);
        const struct supervised_setup helper = {
                .loop = core->loop,
                .backoff = {.first = RESTART_AFTER, .max = RESTART_AFTER, .from_start = true},
                .on_socket = on_reply,
                .on_exit = on_exit_of,
                .user = w};
        int error = supervised_init(&w->helper, &helper);
        return error ? error : path_program("haven-etcd", w->program);
}

void core_arbiter_etcd_close(struct core *core)
{
        struct etcd_way *w = core->etcd;

        if (!w)
                return;
        supervised_stop(&w->helper, 0);
        supervised_done(&w->helper);
        w->busy = false;
}

/* The test is a single read (ETCD_LOOK), and writes nothing. haven-etcd nevertheless reports a failure if
 * etcd is out of space, because etcd could then not store a vote. */
bool core_arbiter_etcd_votes(struct core *core, char why[static ETCD_TEXT])
{
        core->loop = uv_default_loop(); /* Required to start the child; this loop is never run. */
        int error = core_arbiter_etcd_open(core);
        struct etcd_way *w = core->etcd;

        if (!error)
                error = start(w);
        if (error) {
                text_copy(why, ETCD_TEXT, strerror(-error));
                return false;
        }
        w->request = (struct etcd_request){.op = ETCD_LOOK, .timeout_ms = TRY_S * 1000 / 2};
        struct pollfd readable = {.fd = w->helper.socket, .events = POLLIN};
        bool answered = supervised_send(&w->helper, &w->request, sizeof(w->request)) == 0 &&
                        poll(&readable, 1, TRY_S * 1000) == 1 &&
                        supervised_receive(&w->helper, &w->reply, sizeof(w->reply), 0) == sizeof(w->reply);
        supervised_stop(&w->helper, 0);
        w->reply.text[sizeof(w->reply.text) - 1] = '\0';
        text_copy(why, ETCD_TEXT, answered ? w->reply.text : "etcd does not respond");
        return answered && w->reply.result != ETCD_FAILED;
}
