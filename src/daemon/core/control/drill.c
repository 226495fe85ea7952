/* Implements `haven drill GROUP`, a deliberate failover test, on the node that runs the group.
 *
 * The node first reports that it is ineligible for the group, so that the leader looks for another node. Only
 * when the leader has found one does the node simulate an unrecoverable failure of the group. A group that no
 * other node can take over is therefore not interrupted. The node stays ineligible until the client has
 * measured the outage (haven(8), tools/cli/commands/drill.c), or for DRILL_DURATION_MAX. The result is stored
 * in the replicated alert state. */
#include "daemon/core/monitoring/watch.h"

#include "base/bytes.h"
#include "base/duration.h"
#include "base/text.h"
#include "daemon/core/control/outage.h"
#include "daemon/core/group/health.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/problems/clients.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/missing_files.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DRILL_RECORD_VERSION  1
#define DRILL_RECORD_SIZE_MAX (1 + 3 * (1 + NAME_SIZE) + 8 + 8)
/* Minimum time in microseconds for which the group must have run on this node before a failover test
 * (`haven drill`). */
#define GROUP_UPTIME_MIN_US 10000000
/* A failover test (`haven drill`) is canceled if the leader has not chosen a new owner within this time. That
 * normally takes one or two heartbeats. */
#define NEW_OWNER_TIMEOUT span_s(5)
/* Maximum duration of a failover test (`haven drill`), in case the client dies and never ends it. */
#define DRILL_DURATION_MAX span_s(90)

struct failover_drill {
        uint32_t group; /* group ID, because a reload can change the index */
        instant began;
        struct api_reply *reply; /* the waiting client; NULL after it has been told which node takes over */
        char who[32], new_owner[NAME_SIZE];
        struct epoch epoch;
};

/* --- The record of the result --- */

static void write_drill_result(struct core *core, const char *group, const char *new_owner, span outage)
{
        struct monitoring *mon = core->monitoring;
        uint8_t bytes[DRILL_RECORD_SIZE_MAX];
        struct writer out;

        if (!mon)
                return;
        writer_init(&out, bytes, sizeof(bytes));
        writer_put_u8(&out, DRILL_RECORD_VERSION);
        writer_put_text(&out, group);
        writer_put_text(&out, core->config->node[core->self].name);
        writer_put_text(&out, new_owner);
        writer_put_u64(&out, (uint64_t)monitoring_now().wall_us);
        writer_put_u64(&out, (uint64_t)outage.us);
        monitoring_put_record(mon, alert_state_key(ALERT_RECORD_FAILOVER_TEST, group),
                              ALERT_RECORD_FAILOVER_TEST, bytes, (size_t)(out.at - bytes));
        monitoring_schedule_save(mon);
}

void core_drill_view(const struct core *core, const char *group, struct view_drill *v)
{
        const struct monitoring *mon = core->monitoring;
        const struct alert_record *r =
                mon ? alert_state_get(mon->alert_state, alert_state_key(ALERT_RECORD_FAILOVER_TEST, group))
                    : nullptr;
        char name[NAME_SIZE];
        struct reader in;

        if (!r)
                return;
        reader_init(&in, r->bytes, r->size);
        uint8_t version = reader_get_u8(&in);
        reader_get_text(&in, name, sizeof(name));
        reader_get_text(&in, v->from, sizeof(v->from));
        reader_get_text(&in, v->to, sizeof(v->to));
        int64_t wall_us = (int64_t)reader_get_u64(&in);
        int64_t outage_us = (int64_t)reader_get_u64(&in);
        if (in.failed || version != DRILL_RECORD_VERSION)
                return;
        int64_t age = monitoring_now().wall_us - wall_us;
        v->since_us = wall_us;
        v->age_us = age > 0 ? age : 0;
        v->outage_us = outage_us;
}

/* --- The simulated failure --- */

bool core_drill_is_running(const struct core *core, uint32_t group)
{
        return core->drill && core->drill->group == group;
}

static bool has_failover_target(const struct core *core, const struct config_group *g, uint64_t excluded)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (g->node[i] != core->self && !(excluded & 1ULL << g->node[i]) &&
                    core_node_state(core, g->node[i], instant_now()) == NODE_ONLINE)
                        return true;
        return false;
}

/* Returns true, with the reason in `text`, if a failover test (`haven drill`) must be refused. That is the
 * case if the test is impossible, or would interrupt the service for longer than a normal failover. */
static bool find_drill_obstacle(const struct core *core, int group, bool force, char *text, size_t size)
{
        const struct config_group *g = &core->config->group[group];
        const struct document *d = cluster_document(core->cluster);
        const struct assignment *a = document_find_group_const(d, g->id);
        char state[CLUSTER_TEXT_SIZE];
        const char *name = g->name;

        bool started = cluster_group_state(core->cluster, (uint8_t)group, instant_now(), state,
                                           sizeof(state)) == GROUP_STARTED;
        int64_t since = a ? core_group_start_time(core, group, core->self, a->epoch) : 0;
        if (core->drill)
                snprintf(
                        text, size,
                        "another failover test (drill) is in progress on this node; try again when it has finished");
        else if (g->everywhere)
                snprintf(text, size, "%s runs on all its nodes, so it has no failover to test", name);
        else if (d->maintenance)
                snprintf(text, size,
                         "maintenance mode is on, so %s would not fail over; run 'haven maintenance "
                         "off' first",
                         name);
        else if (core_maintenance_explain(core, group, state, sizeof(state)))
                text_format(text, size, "the group would not fail over: %s", state);
        else if (!a || a->owner == NODE_NONE || !started)
                snprintf(text, size,
                         "%s is not started, so its failover cannot be tested; see 'haven explain %s'", name,
                         name);
        else if (a->owner != core->self)
                snprintf(text, size, "%s runs on %s; run 'haven drill %s' on that node", name,
                         core->config->node[a->owner].name, name);
        else if (since && monitoring_now().wall_us - since < GROUP_UPTIME_MIN_US)
                snprintf(
                        text, size,
                        "%s started on this node less than 10 s ago; wait until it has run for 10 s before you test its failover",
                        name);
        else if (!has_failover_target(core, g, 0))
                snprintf(text, size, "no other node can take over %s now; see 'haven explain %s'", name,
                         name);
        else if (!has_failover_target(core, g, a->failed))
                snprintf(
                        text, size,
                        "%s has failed on every other node that is online; fix the cause, and run 'haven clear %s' before the drill",
                        name, name);
        else
                return !force &&
                       core_describe_refusal(
                               core,
                               planned_predict_standby(core->cluster, (uint8_t)core->self,
                                                       core->settings->group[group].with | 1ULL << group),
                               (uint8_t)core->self, text, size);
        return true;
}

/* Describes where clients reach the group, as "ADDRESS PORT". The port is 0 if no health check reveals it. */
static void format_service_endpoint(const struct config_group *g, char *text, size_t size)
{
        char address[IP_TEXT_SIZE] = "none";
        struct ip ip = {0};
        unsigned port = 0;

        for (size_t i = g->resource_count; i-- > 0;)
                if (g->resource[i].kind == RESOURCE_ADDRESS) {
                        ip = g->resource[i].address.ip;
                        ip_format(&ip, address);
                }
        for (size_t i = g->check_count; i-- > 0;)
                if ((g->check[i].type == CHECK_TCP || g->check[i].type == CHECK_TLS) && !g->check[i].socket)
                        port = g->check[i].port;
        for (size_t i = 0; ip.family && port == 0 && i < g->check_count; i++) {
                struct ip target = core_check_target(&g->check[i]);
                port = ip_equal(&target, &ip) ? core_check_tcp_port(&g->check[i]) : 0;
        }
        snprintf(text, size, "%s %u", address, port);
}

static void end_drill(struct core *core, const char *text)
{
        struct failover_drill *d = core->drill;
        int group = core_group_index(core->config, d->group);

        core_missing_files_expect_return(d->group);
        core->drill = nullptr;
        free(d);
        if (group >= 0)
                core_set_obstacle(core, group, OBSTACLE_DRILL, false, text);
}

static void begin_drill(struct core *core, const struct request *request, int group, struct api_reply *reply)
{
        struct failover_drill *d = calloc(1, sizeof(*d));
        char text[160];

        if (!d) {
                api_reply_send(reply, -ENOMEM, "");
                return;
        }
        *d = (struct failover_drill){
                .group = core->config->group[group].id, .began = instant_now(), .reply = reply};
        text_copy(d->who, sizeof(d->who), request->who[0] ? request->who : "an unknown user");
        d->epoch = core_assignment(core, group)->epoch;
        core->drill = d;
        snprintf(text, sizeof(text), "%s started a failover drill; simulating a failure on this node",
                 d->who);
        core_log_event(core, "drill", CODE_DRILL_STARTED, core->config->group[group].name, 0, text);
        core_set_obstacle(core, group, OBSTACLE_DRILL, true, "failover drill");
}

static void handle_drill_end_request(struct core *core, const struct request *request,
                                     struct api_reply *reply)
{
        struct failover_drill *d = core->drill;
        char text[160], outage[SPAN_TEXT_SIZE];

        if (!d || d->reply || d->group != text_hash(request->group)) {
                api_reply_send(reply, -ENOENT,
                               "no failover test (drill) of this group is in progress on this node");
                return;
        }
        if (request->duration.us) {
                write_drill_result(core, request->group, d->new_owner, request->duration);
                snprintf(text, sizeof(text), "failed over to %s; the outage lasted %s", d->new_owner,
                         duration_format(request->duration, outage));
                core_log_event(core, "drill", CODE_DRILL_FINISHED, request->group, 0, text);
        }
        end_drill(core, "the failover test (drill) has finished");
        api_reply_send(reply, 0, "the failover test (drill) has finished");
}

void core_handle_drill_command(struct core *core, const struct request *request, struct api_reply *reply)
{
        char text[OUTAGE_TEXT_SIZE];
        int group = core_find_group(core, request->group, text, sizeof(text));

        if (group >= 0 && strcmp(request->text, "end") == 0) {
                handle_drill_end_request(core, request, reply);
                return;
        }
        if (group < 0 || find_drill_obstacle(core, group, request->force, text, sizeof(text))) {
                api_reply_send(reply, group < 0 ? group : -EBUSY, text);
                return;
        }
        if (strcmp(request->text, "begin") == 0) {
                begin_drill(core, request, group, reply);
                return;
        }
        format_service_endpoint(&core->config->group[group], text, sizeof(text));
        api_reply_send(reply, 0, text);
}

/* Simulates a failure of the group on this node for `haven drill`. Called after the leader has chosen the
 * node `successor` as the group's new owner. */
static void inject_group_failure(struct core *core, struct failover_drill *d, int group, uint8_t successor)
{
        struct api_reply *reply = d->reply;

        d->reply = nullptr;
        text_copy(d->new_owner, sizeof(d->new_owner), core->config->node[successor].name);
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_FAILED,
                                                          .group = (uint8_t)group,
                                                          .epoch = d->epoch,
                                                          .text = "failover drill"});
        api_reply_send(reply, 0, d->new_owner);
}

void core_drill_update(struct core *core)
{
        struct failover_drill *d = core->drill;
        instant now = instant_now();
        char text[200];

        if (!d)
                return;
        int group = core_group_index(core->config, d->group);
        const char *name = group < 0 ? "the group" : core->config->group[group].name;
        const struct assignment *a = document_find_group_const(cluster_document(core->cluster), d->group);
        if (d->reply && group >= 0 && a && a->owner != core->self && a->owner != NODE_NONE) {
                inject_group_failure(core, d, group, a->owner);
        } else if (d->reply && instant_reached(now, instant_add(d->began, NEW_OWNER_TIMEOUT))) {
                struct api_reply *reply = d->reply;
                end_drill(core, "the failover test (drill) was canceled");
                snprintf(text, sizeof(text),
                         "no other node is ready to take over %s, so the failover test was canceled; see "
                         "'haven explain %s'",
                         name, name);
                api_reply_send(reply, -EBUSY, text);
        } else if (instant_reached(now, instant_add(d->began, DRILL_DURATION_MAX))) {
                end_drill(core, "the failover test (drill) has timed out");
        }
}
