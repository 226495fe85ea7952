/* Carries out `haven database` commands on the node that they address.
 *
 * A call to another node is repeated in heartbeats until its answer arrives (docs/internals/protocol.md). The
 * node that runs the database server passes each call to haven-data only once, and answers from haven-data's
 * latest report (database/operation_protocol.h). */
#include "daemon/core/control/database.h"

#include "base/handle.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/resource/replicas.h"
#include "resource/types/database/data_helper.h"
#include "resource/types/database/database.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define PENDING_DATABASE_CALLS_MAX 8
#define POLL_MS                    20
/* haven-data must begin a `haven database` request within this time. Otherwise the operation could start
 * after the client has already been told that it timed out. */
#define CALL_START_TIMEOUT span_s(12)
#define CALL_TIMEOUT       span_s(25) /* The client is told after this time that the call has failed. */
/* Age at which the last report from haven-data is too old, so that haven-data counts as not responding. The
 * limit is long because haven-data can spend a minute waiting for the size of the primary's data. */
#define REPORT_MAX_AGE        span_s(90)
#define REPLY_SIZE_MAX        1100
#define REPLY_STRING_SIZE_MAX 400

struct database_call {
        char group[NAME_SIZE];
        /* The target node. It is stored by name, because a reload can change a node's index during the
         * call. */
        char node[NAME_SIZE];
        struct data_operation_request data;
};

/* A `haven database` command from a local client that is waiting for the result. */
struct database_command {
        struct core *core;
        struct api_reply *reply;
        uv_timer_t timer;
        instant deadline;
        int node;
        size_t slot;
        struct database_call call;
};

static struct database_command *commands[PENDING_DATABASE_CALLS_MAX];
/* For each other node, its latest `haven database` request that this node has not answered yet. The ID is 0
 * if there is none. */
static struct database_call unanswered_calls[NODES_MAX];
/* IDs of the latest `haven database` requests that were passed to haven-data. A request is retransmitted
 * until it is answered, and must not be run twice. */
static uint32_t forwarded_call_ids[4 * PENDING_DATABASE_CALLS_MAX];

/* Returns the deadline by which haven-data must begin a request that arrives now, in milliseconds on the
 * clock of instant_now(). The deadline is computed here because a busy haven-data might not read the request
 * for a long time. */
static uint64_t call_start_deadline_ms(void)
{
        return (uint64_t)instant_add(instant_now(), CALL_START_TIMEOUT).us / 1000;
}

static json_t *refusal_to_json(const char *text)
{
        return json_pack("{s:s}", "refusal", text);
}

static json_t *report_to_json(const struct replica_view *view, const struct data_operation_report *r)
{
        static const char *const roles[DATA_ROLE_COUNT] = {
                [DATA_ROLE_STARTING] = "starting", [DATA_ROLE_REPLICA] = "follows",
                [DATA_ROLE_PRIMARY] = "leads",     [DATA_ROLE_DOWN] = "down",
                [DATA_ROLE_FAILED] = "failed",
        };
        json_t *answer =
                json_pack("{s:s, s:s, s:b, s:b}", "role", roles[view->status.role], "text", view->status.text,
                          "paused", view->status.warning[DATA_WARN_PAUSED][0] != '\0', "restart_pending",
                          view->status.warning[DATA_WARN_RESTART_NEEDED][0] != '\0');

        if (r->id)
                json_object_update_new(answer, json_pack("{s:I, s:s, s:s, s:s, s:b, s:b, s:I}", "id",
                                                         (json_int_t)r->id, "operation",
                                                         data_operation_name(r->operation), "state",
                                                         data_operation_state_name(r->state), "error",
                                                         r->error, "ready", r->ready, "lowers_limits",
                                                         r->lowers_limits, "pid", (json_int_t)r->pid));
        return answer;
}

static void forward_call_to_data_helper(const struct core *core, int group, struct data_helper *process,
                                        struct data_operation_request call)
{
        struct config_replica replica = config_replica_for_node(
                config_replicated_resource(&core->config->group[group]), core->config->node[core->self].name);
        static size_t next;

        for (size_t i = 0; i < ARRAY_SIZE(forwarded_call_ids); i++)
                if (forwarded_call_ids[i] == call.id)
                        return;
        call.asynchronous = replica.asynchronous;
        call.delayed = replica.delay.us > 0;
        if (data_helper_send_request(process, &call))
                forwarded_call_ids[next++ % ARRAY_SIZE(forwarded_call_ids)] = call.id;
}

/* Passes a `haven database` request to this node's haven-data, unless it was passed before. Returns the
 * answer, or NULL if there is none yet. */
static json_t *execute_local_call(const struct core *core, const struct database_call *call)
{
        int group = config_find_group(core->config, call->group);
        const struct replica_view *view = group < 0 ? nullptr : engine_get_replica_view(core->engine, group);

        if (strcmp(call->node, core->config->node[core->self].name) != 0)
                return refusal_to_json("the list of nodes has changed; run the command again");
        if (!view || !view->helper)
                return refusal_to_json(
                        "the node has no copy of the group's database; 'haven status' shows which nodes have one");
        if (call->data.operation == DATA_OP_COUNT)
                return refusal_to_json(
                        "the release of haven on that node does not support this operation; upgrade haven there");
        if (!view->has_report ||
            instant_reached(instant_now(), instant_add(view->reported_at, REPORT_MAX_AGE)))
                return refusal_to_json(
                        "the process that manages the database server (haven-data) does not respond; see 'haven health'");
        const struct data_operation_report *report = data_helper_last_report(view->helper);
        if (call->data.operation == DATA_OP_STATUS)
                return report_to_json(view, report);
        forward_call_to_data_helper(core, group, view->helper, call->data);
        if (report->call != call->data.id)
                return nullptr;
        return report->refusal[0] ? refusal_to_json(report->refusal) : report_to_json(view, report);
}

/* Sends the answer to the client, and ends the command. Takes ownership of `answer`, which is NULL after a
 * timeout. */
static void finish_command(struct database_command *c, json_t *answer)
{
        const char *why = json_string_value(json_object_get(answer, "refusal"));
        char text[DATA_TEXT_SIZE];

        commands[c->slot] = nullptr;
        uv_close((uv_handle_t *)&c->timer, loop_free_handle_data);
        if (!answer) {
                api_reply_error(
                        c->reply, API_ERROR_TIMEOUT,
                        "the node does not answer; it might be hung, or run a release of haven without 'haven database'");
        } else if (why) {
                text_copy(text, sizeof(text), why);
                api_reply_error(c->reply, API_ERROR_FAILED, text_sanitize(text));
                json_decref(answer);
        } else {
                api_reply_object(c->reply, "database", answer);
        }
}

static void on_timer(uv_timer_t *timer)
{
        struct database_command *c = timer->data;
        json_t *answer = c->node == c->core->self ? execute_local_call(c->core, &c->call) : nullptr;

        if (answer || instant_reached(instant_now(), c->deadline))
                finish_command(c, answer);
}

/* Returns the index of the node that the request addresses, or a negative errno with a message in `text`. */
static int resolve_target_node(const struct core *core, const struct request *r, char *text, size_t size)
{
        int group = core_find_group(core, r->group, text, size);
        int node = group < 0 ? group : r->node[0] ? core_find_node(core, r->node, text, size) : core->self;

        if (node < 0)
                return node;
        const struct config_group *g = &core->config->group[group];
        const char *name = core->config->node[node].name;
        const struct config_resource *data = config_replicated_resource(g);
        bool is_disk = data && resource_kind_uses_drbd(data->kind);
        if (!is_disk && strcmp(r->operation, "verify") == 0)
                text_format(text, size, "group %s has no volume or drbd section", g->name);
        else if (!data || (is_disk && !TEXT_IS_ONE_OF(r->operation, "status", "verify", "rebuild")))
                text_format(text, size, "group %s has no postgresql, mariadb or mysql section", g->name);
        else if (!core_group_has_node(g, node))
                text_format(text, size, "%s is not a node of group %s", name, g->name);
        else if (data_operation_from_name(r->operation) == DATA_OP_COUNT)
                text_format(text, size, "there is no database operation '%s'", r->operation);
        else if (r->duration.us / 1000000 >= UINT32_MAX)
                text_format(text, size, "the duration is too long; specify a shorter one");
        else if (node != core->self && core_is_offline(core, node, instant_now()))
                text_format(text, size, "%s is offline", name);
        else
                return node;
        return -EINVAL;
}

void core_database_command(struct core *core, const struct request *r, struct api_reply *reply)
{
        char text[320];
        int node = resolve_target_node(core, r, text, sizeof(text));
        size_t slot = 0;

        if (node < 0) {
                api_reply_send(reply, node, text);
                return;
        }
        while (slot < PENDING_DATABASE_CALLS_MAX && commands[slot])
                slot++;
        struct database_command *c = slot < PENDING_DATABASE_CALLS_MAX ? calloc(1, sizeof(*c)) : nullptr;
        if (!c) {
                api_reply_send(reply, -EBUSY,
                               "too many database commands are running; try again in a moment");
                return;
        }
        *c = (struct database_command){
                .core = core,
                .reply = reply,
                .deadline = instant_add(instant_now(), CALL_TIMEOUT),
                .node = node,
                .slot = slot,
                .call.data = {.id = 1 + randombytes_uniform(UINT32_MAX),
                              .operation = data_operation_from_name(r->operation),
                              .seconds = data_operation_from_name(r->operation) == DATA_OP_REPLAY
                                                 ? r->until
                                                 : (uint32_t)((r->duration.us + 999999) / 1000000),
                              .accept_loss = r->accept_loss,
                              .expires = call_start_deadline_ms()}};
        text_copy(c->call.group, sizeof(c->call.group), r->group);
        text_copy(c->call.node, sizeof(c->call.node), core->config->node[node].name);
        commands[slot] = c;
        uv_timer_init(core->loop, &c->timer);
        c->timer.data = c;
        uv_timer_start(&c->timer, on_timer, 0, POLL_MS);
}

void core_database_close(void)
{
        for (size_t i = 0; i < PENDING_DATABASE_CALLS_MAX; i++)
                if (commands[i])
                        finish_command(commands[i], refusal_to_json("havend is stopping"));
}

bool core_database_write_request(int node, struct writer *w)
{
        static size_t next[NODES_MAX];

        for (size_t i = 0; i < PENDING_DATABASE_CALLS_MAX; i++) {
                const struct database_command *c = commands[next[node]++ % PENDING_DATABASE_CALLS_MAX];

                /* Stop retransmitting a request when less than CALL_START_TIMEOUT remains until the client's
                 * deadline. The other node may take that long to start the operation, and could then run it
                 * after the client has been told that it failed. */
                if (!c || c->node != node ||
                    instant_reached(instant_add(instant_now(), CALL_START_TIMEOUT), c->deadline))
                        continue;
                writer_put_u32(w, c->call.data.id);
                writer_put_text(w, c->call.group);
                writer_put_text(w, c->call.node);
                writer_put_text(w, data_operation_name(c->call.data.operation));
                writer_put_u32(w, c->call.data.seconds);
                writer_put_u8(w, c->call.data.accept_loss);
                return true;
        }
        return false;
}

void core_database_read_request(int node, struct reader *r)
{
        struct database_call call = {.data = {.id = reader_get_u32(r), .expires = call_start_deadline_ms()}};
        char operation[NAME_SIZE];

        reader_get_text(r, call.group, sizeof(call.group));
        reader_get_text(r, call.node, sizeof(call.node));
        reader_get_text(r, operation, sizeof(operation));
        call.data.seconds = reader_get_u32(r);
        call.data.accept_loss = reader_get_u8(r) & 1;
        if (r->failed)
                return;
        call.data.operation = data_operation_from_name(operation);
        unanswered_calls[node] = call;
}

static void truncate_json_strings(json_t *answer, size_t length)
{
        char text[REPLY_STRING_SIZE_MAX];
        const char *key;
        json_t *value;

        json_object_foreach (answer, key, value) {
                if (json_is_string(value) && !text_copy(text, length, json_string_value(value)))
                        json_string_set(value, text);
        }
}

bool core_database_write_reply(struct core *core, int node, struct writer *w)
{
        json_t *answer =
                unanswered_calls[node].data.id ? execute_local_call(core, &unanswered_calls[node]) : nullptr;
        char text[REPLY_SIZE_MAX];

        if (!answer)
                return false;
        size_t n = json_dumpb(answer, text, sizeof(text), JSON_COMPACT);
        for (size_t length = REPLY_STRING_SIZE_MAX; n > sizeof(text); length /= 2) {
                truncate_json_strings(answer, length);
                n = json_dumpb(answer, text, sizeof(text), JSON_COMPACT);
        }
        json_decref(answer);
        writer_put_u32(w, unanswered_calls[node].data.id);
        writer_put_bytes(w, text, n);
        unanswered_calls[node].data.id = 0; /* If the answer is lost, the other node repeats the call. */
        return true;
}

void core_database_read_reply(int node, struct reader *r)
{
        uint32_t id = reader_get_u32(r);
        size_t n = reader_remaining(r);

        for (size_t i = 0; i < PENDING_DATABASE_CALLS_MAX && !r->failed; i++) {
                if (!commands[i] || commands[i]->node != node || commands[i]->call.data.id != id)
                        continue;
                json_t *answer = json_loadb((const char *)reader_get_bytes(r, n), n, 0, nullptr);
                if (json_is_object(answer))
                        finish_command(commands[i], answer);
                else
                        json_decref(answer);
                return;
        }
}
