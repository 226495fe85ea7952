/* `haven drain` and `haven undrain`. Each command is a record in the replicated alert state, which every node
 * applies to its directors. A later command for an address overrides the earlier ones that it overlaps.
 * A node that is itself a real server is also drained before a standby or a shutdown stops its services. */
#include "daemon/core/monitoring/watch.h"

#include "base/bytes.h"
#include "base/text.h"
#include "director/director.h"

#include <errno.h>
#include <stdlib.h>

/* Record format: version u8, drained u8, "ADDRESS[:PORT]" as text, and the time of the command (u64, UTC in
 * microseconds), which makes a repeated command a new write. Later releases may append fields. */
#define RECORD_VERSION 1
#define ENDPOINT_SIZE  64
/* For the directors to learn of a standby or a shutdown, and for the last requests to be answered. */
#define NODE_DRAIN_TIME span_s(2)
/* How long a returning node stays withdrawn if its groups do not start. By then, the checks know its servers. */
#define NODE_RETURN_TIME span_s(30)

struct drain_command {
        struct ip ip;
        uint16_t port; /* 0: all ports */
        bool drained;
        uint64_t clock; /* this and `author` order the commands alike on all nodes */
        uint32_t author;
};

static bool read_record(const struct alert_record *r, struct drain_command *ret)
{
        char endpoint[ENDPOINT_SIZE];
        struct reader in;

        *ret = (struct drain_command){.clock = r->clock, .author = r->author};
        reader_init(&in, r->bytes, r->size);
        uint8_t version = reader_get_u8(&in);
        ret->drained = reader_get_u8(&in) != 0;
        reader_get_text(&in, endpoint, sizeof(endpoint));
        return !in.failed && version == RECORD_VERSION &&
               ip_parse_endpoint(endpoint, &ret->ip, &ret->port) == 0;
}

static int write_record(struct monitoring *mon, const char *endpoint, const struct drain_command *command)
{
        uint8_t bytes[2 + 1 + ENDPOINT_SIZE + 8];
        char address[IP_TEXT_SIZE], name[IP_TEXT_SIZE + 8];
        int64_t now = monitoring_now().wall_us;
        struct writer out;

        writer_init(&out, bytes, sizeof(bytes));
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_u8(&out, command->drained);
        writer_put_text(&out, endpoint);
        writer_put_u64(&out, (uint64_t)now);
        text_format(name, sizeof(name), "%s %u", ip_format(&command->ip, address), command->port);
        monitoring_schedule_save(mon);
        return monitoring_put_record(mon, alert_state_key(ALERT_RECORD_DRAIN, name), ALERT_RECORD_DRAIN,
                                     bytes, (size_t)(out.at - bytes));
}

static size_t count_drained_servers(const struct director *d)
{
        const struct director_plan *plan = director_get_plan(d);
        size_t count = 0;

        for (size_t i = 0; i < plan->service_count; i++)
                for (size_t k = 0; k < plan->service[i].server_count; k++)
                        count += farm_server_state(director_get_farm(d), i, k) == SERVER_DRAINED;
        return count;
}

/* Returns the number of virtual services that have the server. `ret_changed` may be NULL. */
static size_t apply_command(struct core *core, const struct drain_command *command, bool *ret_changed)
{
        size_t places = 0;
        struct director *d;

        for (size_t g = 0; g < core->config->group_count; g++)
                for (size_t i = 0; (d = engine_get_director(core->engine, (int)g, i)); i++) {
                        size_t before = ret_changed ? count_drained_servers(d) : 0;
                        places += director_set_drained(d, &command->ip, command->port, command->drained);
                        if (ret_changed)
                                *ret_changed |= count_drained_servers(d) != before;
                }
        return places;
}

static int compare_by_age(const void *one, const void *two)
{
        const struct drain_command *a = one, *b = two;

        if (a->clock != b->clock)
                return a->clock < b->clock ? -1 : 1;
        return a->author < b->author ? -1 : a->author > b->author;
}

void core_apply_drains(struct core *core, const struct alert_record *changed)
{
        const struct alert_state *state = core->monitoring ? core->monitoring->alert_state : nullptr;
        struct drain_command about = {0};
        const struct alert_record *r;
        size_t count = 0;

        if (!state || !core->engine || (changed && !read_record(changed, &about)))
                return;
        struct drain_command *list = calloc(alert_state_count(state, ALERT_RECORD_DRAIN) + 1, sizeof(*list));
        if (!list)
                abort();
        for (struct alert_cursor at = {state, ALERT_RECORD_DRAIN}; (r = alert_state_next(&at));)
                count += read_record(r, &list[count]) && (!changed || ip_equal(&list[count].ip, &about.ip));
        qsort(list, count, sizeof(*list), compare_by_age);
        for (size_t i = 0; i < count; i++)
                (void)apply_command(core, &list[i], nullptr);
        free(list);
}

/* Returns whether the node has come back a moment ago, and one of its `everywhere` groups has not started yet. */
static bool is_returning(const struct core *core, int node, instant now)
{
        const struct config *c = core->config;

        for (uint8_t g = 0; instant_before(now, core->return_end[node]) && g < (uint8_t)c->group_count; g++)
                if (c->group[g].everywhere && core_group_has_node(&c->group[g], node) &&
                    core_group_state_on(core, g, node, now) != GROUP_STARTED)
                        return true;
        return false;
}

/* Returns whether the checks may not have noticed yet that the node's servers were stopped. A started service need not
 * listen yet. A node that is stopping its servers now is the worse choice, however. */
static bool has_outdated_checks(const struct core *core, const struct director *d, int node, instant now)
{
        const struct director_plan *plan = director_get_plan(d);

        if (instant_reached(now, core->return_end[node]))
                return false;
        for (int other = 0; other < (int)core->config->node_count; other++) {
                enum node_state state = core_node_state(core, other, now);
                if (state != NODE_ONLINE && state != NODE_OFFLINE)
                        return false;
        }
        span online_for = span_sub(NODE_RETURN_TIME, span_between(now, core->return_end[node]));
        for (size_t i = 0; i < plan->check_count; i++)
                if (online_for.us < plan->check[i].check.interval.us * (plan->check[i].check.fall + 1))
                        return true;
        return false;
}

/* Returns whether the director has a real server on the node, and the node is stopping its services. An offline or
 * returning node keeps its mark, because the checks may not have noticed yet that its services have stopped. */
static bool update_withdrawal(struct core *core, struct director *d, int node)
{
        const struct config *c = core->config;
        instant now = instant_now();
        enum node_state state = core_node_state(core, node, now);
        bool stops =
                state != NODE_ONLINE && !member_is_unmanaged(&cluster_document(core->cluster)->member[node]);
        bool withdrawn = false, found = false;

        if (stops)
                core->return_end[node] = instant_add(now, NODE_RETURN_TIME);
        if (stops ? state == NODE_OFFLINE
                  : is_returning(core, node, now) || has_outdated_checks(core, d, node, now))
                return false;
        for (size_t g = 0; stops && g < c->group_count; g++)
                withdrawn |= c->group[g].everywhere && core_group_has_node(&c->group[g], node);
        for (size_t i = 0; i < c->node[node].address_count; i++)
                found |= director_set_withdrawn(d, &c->node[node].address[i], withdrawn);
        return withdrawn && found;
}

void core_withdrawal_update(struct core *core)
{
        bool withdrawn = false;
        struct director *d;

        for (size_t g = 0; g < core->config->group_count; g++)
                for (size_t i = 0; (d = engine_get_director(core->engine, (int)g, i)); i++)
                        for (int node = 0; node < (int)core->config->node_count; node++)
                                withdrawn |= update_withdrawal(core, d, node) && node == core->self;
        if (!withdrawn)
                core->drain_end = (instant){0};
        else if (!core->drain_end.us)
                core->drain_end = instant_add(instant_now(), NODE_DRAIN_TIME);
}

void core_handle_drain_command(struct core *core, const struct request *request, struct api_reply *reply)
{
        struct drain_command command = {.drained = request->type == REQUEST_DRAIN};
        bool changed = false;
        char text[256];

        if (ip_parse_endpoint(request->server, &command.ip, &command.port) < 0) {
                text_format(text, sizeof(text),
                            "'%s' is not a valid server address; examples: 10.0.0.11 or 10.0.0.11:80",
                            request->server);
                api_reply_send(reply, -EINVAL, text);
                return;
        }
        size_t places = apply_command(core, &command, &changed);
        if (!changed)
                api_reply_mark_unchanged(reply);
        if (places == 0) {
                text_format(text, sizeof(text),
                            "no director on this node has the server %s; 'haven lvs' lists the servers",
                            request->server);
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        size_t n = text_format(text, sizeof(text), "server %s %s in %zu virtual service%s", request->server,
                               command.drained ? "drained" : "accepts connections again", places,
                               places == 1 ? "" : "s");
        core_log_event(core, "director", command.drained ? CODE_SERVER_DRAINED : CODE_SERVER_UNDRAINED, "", 0,
                       text);
        if (!core->monitoring || write_record(core->monitoring, request->server, &command) != 0)
                text_format(text + n, sizeof(text) - n,
                            " of this node only; repeat the command on the other nodes");
        else if (command.drained)
                text_format(text + n, sizeof(text) - n,
                            "; 'haven lvs' on the active node shows the remaining connections");
        api_reply_send(reply, 0, text);
}
