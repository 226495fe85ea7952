/* Carries out `haven database` commands on the node that they address.
 *
 * A call to another node is repeated in heartbeats until its answer arrives (docs/protocol.md). The node that
 * runs the database server passes each call to haven-data only once, and answers from haven-data's latest
 * report (resource/database/operation_protocol.h). */
#include "daemon/core/control/database.h"

#include "base/handle.h"
#include "base/text.h"
#include "config/resource/replicas.h"
#include "resource/types/database/database.h"
#include "resource/types/database/data_helper.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define CALLS_MAX 8
#define POLL_MS   20
/* haven-data must begin a call within this time, so that no call starts after its client has been told that
 * it failed. */
#define EXPIRY  span_s(12)
#define TIMEOUT span_s(25) /* The client is told after this time that the call has failed. */
/* Age at which the last report from haven-data is too old, so that haven-data counts as not responding. The
 * limit is long because haven-data can spend a minute waiting for the size of the primary's data. */
#define STALE_AFTER span_s(90)
#define ANSWER_MAX  1100
#define TEXT_MAX    400

struct call {
        char group[NAME_SIZE];
        /* The target node. It is stored by name, because a reload can change a node's index during the
         * call. */
        char node[NAME_SIZE];
        struct data_call data;
};

/* A command from one of this node's clients. */
struct command {
        struct core *core;
        struct api_reply *reply;
        uv_timer_t timer;
        instant deadline;
        int node;
        size_t slot;
        struct call call;
};

static struct command *commands[CALLS_MAX];
/* For each other node, its latest call that this node has not answered yet. The ID is 0 if there is none. */
static struct call unanswered[NODES_MAX];
/* IDs of the latest calls that were passed to haven-data, so that a repeated call is not run twice. */
static uint32_t passed_on[4 * CALLS_MAX];

/* Returns the time, in milliseconds on the clock of instant_now(), after which haven-data must not begin a
 * call that arrives now. The time is fixed here and not in haven-data, because haven-data might be too busy
 * to receive the call for a long time. */
static uint64_t expiry(void)
{
        return (uint64_t)instant_add(instant_now(), EXPIRY).us / 1000;
}

static json_t *refusal(const char *text)
{
        return json_pack("{s:s}", "refusal", text);
}

static json_t *describe(const struct copy_view *view, const struct data_report *r)
{
        static const char *const roles[DATA_ROLES] = {
                [DATA_ROLE_STARTING] = "starting", [DATA_ROLE_FOLLOWER] = "follows",
                [DATA_ROLE_LEADER] = "leads",      [DATA_ROLE_DOWN] = "down",
                [DATA_ROLE_FAILED] = "failed",
        };
        json_t *answer = json_pack("{s:s, s:s, s:b, s:b}", "role", roles[view->is.role], "text",
                                   view->is.text, "paused", view->is.warning[DATA_WARN_PAUSED][0] != '\0',
                                   "restart_pending", view->is.warning[DATA_WARN_RESTART][0] != '\0');

        if (r->id)
                json_object_update_new(
                        answer, json_pack("{s:I, s:s, s:s, s:s, s:b, s:b, s:I}", "id", (json_int_t)r->id,
                                          "operation", data_operation_name(r->operation), "state",
                                          data_state_name(r->state), "error", r->error, "ready", r->ready,
                                          "lowers_limits", r->lowers_limits, "pid", (json_int_t)r->pid));
        return answer;
}

static void pass_on(const struct core *core, int group, struct copy_process *process, struct data_call call)
{
        struct config_replica replica = config_replica_on(config_copy(&core->config->group[group]),
                                                          core->config->node[core->self].name);
        static size_t next;

        for (size_t i = 0; i < COUNT(passed_on); i++)
                if (passed_on[i] == call.id)
                        return;
        call.asynchronous = replica.asynchronous;
        call.delayed = replica.delay.us > 0;
        if (copy_process_call(process, &call))
                passed_on[next++ % COUNT(passed_on)] = call.id;
}

/* Runs a call on this node. Returns the answer, or NULL if there is none yet. */
static json_t *serve(const struct core *core, const struct call *call)
{
        int group = config_find_group(core->config, call->group);
        const struct copy_view *view = group < 0 ? NULL : engine_copy(core->engine, group);

        if (strcmp(call->node, core->config->node[core->self].name) != 0)
                return refusal("the list of nodes has changed; run the command again");
        if (!view || !view->process)
                return refusal(
                        "the node has no copy of the group's database; 'haven status' shows which nodes have one");
        if (call->data.operation == DATA_OPERATIONS)
                return refusal(
                        "the release of haven on that node does not support this operation; upgrade haven there");
        if (!view->heard || instant_reached(instant_now(), instant_add(view->heard_at, STALE_AFTER)))
                return refusal(
                        "the process that manages the database server (haven-data) does not respond; see 'haven health'");
        const struct data_report *report = copy_process_report(view->process);
        if (call->data.operation == DATA_OP_STATUS)
                return describe(view, report);
        pass_on(core, group, view->process, call->data);
        if (report->call != call->data.id)
                return NULL;
        return report->refusal[0] ? refusal(report->refusal) : describe(view, report);
}

/* Sends the answer to the client, and ends the command. Takes ownership of `answer`, which is NULL after a
 * timeout. */
static void finish(struct command *c, json_t *answer)
{
        const char *why = json_string_value(json_object_get(answer, "refusal"));
        char text[DATA_TEXT];

        commands[c->slot] = NULL;
        uv_close((uv_handle_t *)&c->timer, loop_free_data);
        if (!answer) {
                api_reply_refuse(
                        c->reply, API_ERROR_TIMEOUT,
                        "the node does not answer; it might be hung, or run a release of haven without 'haven database'");
        } else if (why) {
                text_copy(text, sizeof(text), why);
                api_reply_refuse(c->reply, API_ERROR_FAILED, text_clean(text));
                json_decref(answer);
        } else {
                api_reply_object(c->reply, "database", answer);
        }
}

static void on_timer(uv_timer_t *timer)
{
        struct command *c = timer->data;
        json_t *answer = c->node == c->core->self ? serve(c->core, &c->call) : NULL;

        if (answer || instant_reached(instant_now(), c->deadline))
                finish(c, answer);
}

/* Returns the index of the node that the request addresses, or a negative errno with a message in `text`. */
static int validate(const struct core *core, const struct request *r, char *text, size_t size)
{
        int group = core_find_group(core, r->group, text, size);
        int node = group < 0 ? group : r->node[0] ? core_find_node(core, r->node, text, size) : core->self;
        char detail[NOTE_TEXT];

        if (node < 0)
                return node;
        const struct config_group *g = &core->config->group[group];
        const char *name = core->config->node[node].name;
        if (!config_copy(g) || config_copy(g)->kind == RESOURCE_DRBD)
                text_format(text, size, "group %s has no postgresql or mariadb section", g->name);
        else if (!memchr(g->node, node, g->node_count))
                text_format(text, size, "%s is not a node of group %s", name, g->name);
        else if (data_operation_find(r->operation) == DATA_OPERATIONS)
                text_format(text, size, "there is no database operation '%s'", r->operation);
        else if (r->lasts.us / 1000000 >= UINT32_MAX)
                text_format(text, size, "the duration is too long; specify a shorter one");
        else if (node != core->self && cluster_node(core->brain, (uint8_t)node, instant_now(), detail,
                                                    sizeof(detail)) == NODE_OFFLINE)
                text_format(text, size, "%s is offline", name);
        else
                return node;
        return -EINVAL;
}

void core_database_command(struct core *core, const struct request *r, struct api_reply *reply)
{
        char text[320];
        int node = validate(core, r, text, sizeof(text));
        size_t slot = 0;

        if (node < 0) {
                api_reply_send(reply, node, text);
                return;
        }
        while (slot < CALLS_MAX && commands[slot])
                slot++;
        struct command *c = slot < CALLS_MAX ? calloc(1, sizeof(*c)) : NULL;
        if (!c) {
                api_reply_send(reply, -EBUSY,
                               "too many database commands are running; try again in a moment");
                return;
        }
        *c = (struct command){.core = core,
                              .reply = reply,
                              .deadline = instant_add(instant_now(), TIMEOUT),
                              .node = node,
                              .slot = slot,
                              .call.data = {.id = 1 + randombytes_uniform(UINT32_MAX),
                                            .operation = data_operation_find(r->operation),
                                            .seconds = (uint32_t)((r->lasts.us + 999999) / 1000000),
                                            .accept_loss = r->accept_loss,
                                            .expires = expiry()}};
        text_copy(c->call.group, sizeof(c->call.group), r->group);
        text_copy(c->call.node, sizeof(c->call.node), core->config->node[node].name);
        commands[slot] = c;
        uv_timer_init(core->loop, &c->timer);
        c->timer.data = c;
        uv_timer_start(&c->timer, on_timer, 0, POLL_MS);
}

void core_database_close(void)
{
        for (size_t i = 0; i < CALLS_MAX; i++)
                if (commands[i])
                        finish(commands[i], refusal("havend is stopping"));
}

bool core_database_write_call(int node, struct writer *w)
{
        static size_t next[NODES_MAX];

        for (size_t i = 0; i < CALLS_MAX; i++) {
                const struct command *c = commands[next[node]++ % CALLS_MAX];

                /* Stop repeating a call when less than EXPIRY remains until its deadline. If the other node
                 * received the call only then, it could run the call after the client has been told that it
                 * failed. */
                if (!c || c->node != node || instant_reached(instant_add(instant_now(), EXPIRY), c->deadline))
                        continue;
                put_u32(w, c->call.data.id);
                put_text(w, c->call.group);
                put_text(w, c->call.node);
                put_text(w, data_operation_name(c->call.data.operation));
                put_u32(w, c->call.data.seconds);
                put_u8(w, c->call.data.accept_loss);
                return true;
        }
        return false;
}

void core_database_read_call(int node, struct reader *r)
{
        struct call call = {.data = {.id = get_u32(r), .expires = expiry()}};
        char operation[NAME_SIZE];

        get_text(r, call.group, sizeof(call.group));
        get_text(r, call.node, sizeof(call.node));
        get_text(r, operation, sizeof(operation));
        call.data.seconds = get_u32(r);
        call.data.accept_loss = get_u8(r) & 1;
        if (r->failed)
                return;
        call.data.operation = data_operation_find(operation);
        unanswered[node] = call;
}

static void shorten(json_t *answer, size_t length)
{
        char text[TEXT_MAX];
        const char *key;
        json_t *value;

        json_object_foreach(answer, key, value)
        {
                if (json_is_string(value) && !text_copy(text, length, json_string_value(value)))
                        json_string_set(value, text);
        }
}

bool core_database_write_answer(struct core *core, int node, struct writer *w)
{
        json_t *answer = unanswered[node].data.id ? serve(core, &unanswered[node]) : NULL;
        char text[ANSWER_MAX];

        if (!answer)
                return false;
        size_t n = json_dumpb(answer, text, sizeof(text), JSON_COMPACT);
        for (size_t length = TEXT_MAX; n > sizeof(text); length /= 2) {
                shorten(answer, length);
                n = json_dumpb(answer, text, sizeof(text), JSON_COMPACT);
        }
        json_decref(answer);
        put_u32(w, unanswered[node].data.id);
        put_bytes(w, text, n);
        unanswered[node].data.id = 0; /* If the answer is lost, the other node repeats the call. */
        return true;
}

void core_database_read_answer(int node, struct reader *r)
{
        uint32_t id = get_u32(r);
        size_t n = reader_left(r);

        for (size_t i = 0; i < CALLS_MAX && !r->failed; i++) {
                if (!commands[i] || commands[i]->node != node || commands[i]->call.data.id != id)
                        continue;
                json_t *answer = json_loadb((const char *)get_bytes(r, n), n, 0, NULL);
                if (json_is_object(answer))
                        finish(commands[i], answer);
                else
                        json_decref(answer);
                return;
        }
}
