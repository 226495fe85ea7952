/* Builds the status of the cluster as plain data (struct view) for the control socket in src/api. */
#include "daemon/core/core.h"

#include "base/duration.h"
#include "base/revision.h"
#include "base/text.h"
#include "cluster/placement/planned.h"
#include "cluster/timing/restart_cost.h"
#include "config/node_overrides.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/group/freezing.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/group/waits.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/status/simulate.h"

#include <stdio.h>
#include <string.h>

/* Sets the link's display name, which includes the local interface if there is one. */
static void set_link_name(struct core *core, int node, int link, struct view_link *v)
{
        const struct ip *own = config_link_local_ip(core->config, link, core->self);
        enum link_type kind = core->config->link[link].type;
        char device[VIP_IFNAME_SIZE], name[LINK_NAME_SIZE];
        bool carrier, here = own && vip_find_interface(core->vip_manager, own, device, &carrier);

        config_link_name(core->config, link, core->self, node, name);
        if (here && kind == LINK_UDP)
                snprintf(v->name, sizeof(v->name), "%s %s", device, name);
        else if (here)
                snprintf(v->name, sizeof(v->name), "%.*s %s", (int)strcspn(name, " "), name, device);
        else
                text_copy(v->name, sizeof(v->name), name);
}

static void fill_link_status(struct core *core, int node, int link, instant now, struct view_link *v)
{
        span silent;

        set_link_name(core, node, link, v);
        text_copy(v->state, sizeof(v->state),
                  cluster_link_state_name(
                          cluster_link_state(core->cluster, (uint8_t)node, (uint8_t)link, now, &silent)));
        v->silent_us = silent.us;
}

static void fill_fencing_state(struct core *core, int node, struct view_node *v)
{
        static const char *const power[] = {
                [FENCE_NONE] = "", [FENCE_RUNNING] = "fencing", [FENCE_OFF] = "off"};
        span watchdog = cluster_watchdog_timeout(core->cluster, (uint8_t)node);
        char time[SPAN_TEXT_SIZE];

        text_copy(v->power, sizeof(v->power), power[cluster_fence_state(core->cluster, (uint8_t)node)]);
        if (node == core->self)
                core_watchdog_text(core, v->watchdog);
        else if (watchdog.us)
                snprintf(v->watchdog, sizeof(v->watchdog), "armed, resets the node within %s",
                         duration_format(span_s((watchdog.us + 999999) / 1000000), time));
}

/* Describes problems of this node that the cluster state machine does not know about: a failed check, or a heartbeat
 * address that no interface has. Other nodes receive nothing from this node on a link whose address is missing. */
static void describe_local_problem(struct core *core, struct state_reason *r)
{
        char device[VIP_IFNAME_SIZE], address[IP_TEXT_SIZE];
        bool carrier;

        core_health_describe_failure(core, r->text, sizeof(r->text));
        if (r->text[0]) {
                r->code = CODE_CHECK_FAILED;
                return;
        }
        for (int l = 0; l < (int)core->config->link_count; l++) {
                const struct ip *own = config_link_local_ip(core->config, l, core->self);
                if (own && !vip_find_interface(core->vip_manager, own, device, &carrier))
                        state_reason_set(r, CODE_ADDRESS_MISSING,
                                         "no interface has this node's heartbeat address %s",
                                         ip_format(own, address));
        }
}

static void fill_node_status(struct core *core, int node, instant now, struct view_node *v)
{
        struct incarnation inc = cluster_incarnation(core->cluster, (uint8_t)node);
        struct state_reason reason;
        enum node_state state = cluster_node_status(core->cluster, (uint8_t)node, now, &reason);

        text_copy(v->name, sizeof(v->name), core->config->node[node].name);
        text_copy(v->state, sizeof(v->state), cluster_node_state_name(state));
        v->self = node == core->self;
        if (v->self && reason.code == CODE_NONE)
                describe_local_problem(core, &reason);
        if (state == NODE_OFFLINE)
                core_key_mismatch_explain(core, node, now, &reason);
        text_copy(v->code, sizeof(v->code), reason_code_name(reason.code));
        text_copy(v->text, sizeof(v->text), reason.text);
        if (reason.code == CODE_NODE_OFF && fencer_get_outcome_text(core->fencer, node)[0])
                text_format(v->text, sizeof(v->text), "fenced: %s",
                            fencer_get_outcome_text(core->fencer, node));
        core_maintenance_view_node(core, node, v);
        if (v->self)
                core_admin_show_confirm_deadline(core, now, v);
        fill_fencing_state(core, node, v);
        v->config_differs = cluster_config_differs(core->cluster, (uint8_t)node);
        v->boot = inc.boot;
        v->core = inc.core;
        if (v->self)
                return;
        for (int l = 0; l < (int)core->config->link_count; l++)
                if (config_link_is_shared(core->config, l, core->self, node))
                        fill_link_status(core, node, l, now, &v->link[v->link_count++]);
}

static void fill_resource_status(struct core *core, int group, bool here, struct view_group *v)
{
        const struct config_group *g = &core->config->group[group];

        v->resource_count = (int)g->resource_count;
        for (int i = 0; i < v->resource_count; i++) {
                struct view_resource *r = &v->resource[i];
                text_copy(r->name, sizeof(r->name), g->resource[i].name);
                text_copy(r->kind, sizeof(r->kind), config_resource_type_name(g->resource[i].kind));
                text_copy(r->state, sizeof(r->state), g->resource[i].stopped ? "stopped" : "unknown");
                text_copy(r->text, sizeof(r->text), g->resource[i].stopped ? ENGINE_KEPT_STOPPED_TEXT : "");
                if ((size_t)i >= engine_resource_count(core->engine, group))
                        continue;
                struct engine_resource_view e = engine_get_resource_view(core->engine, group, (size_t)i);
                if (!here && !e.stray && !config_as_ocf(&g->resource[i])->promotable &&
                    g->resource[i].kind != RESOURCE_MIRROR)
                        continue;
                text_copy(r->state, sizeof(r->state), e.state);
                snprintf(r->text, sizeof(r->text), "%s%s",
                         !here && e.stray ? "also running on this node: " : "", e.text ? e.text : "");
        }
}

static void fill_check_status(struct core *core, int group, struct view_group *v)
{
        const struct config_group *g = &core->config->group[group];
        char text[REASON_TEXT_SIZE];
        struct check_result result;

        v->check_count = (int)g->check_count;
        for (int i = 0; i < v->check_count; i++) {
                struct view_check *c = &v->check[i];
                text_copy(c->name, sizeof(c->name), g->check[i].name);
                text_copy(c->state, sizeof(c->state), "unknown");
                c->age_us = -1;
                if (!core->checker || !checker_get_result(core->checker, g->check[i].id, &result, text))
                        continue;
                text_copy(c->state, sizeof(c->state), check_state_name(result.state));
                text_copy(c->text, sizeof(c->text), text);
                c->age_us = span_between(result.since, instant_now()).us;
        }
}

static void format_node_names(const struct core *core, uint64_t failed, char *text, size_t size)
{
        size_t n = 0;

        for (size_t i = 0; i < core->config->node_count && n < size; i++)
                if (failed & 1ULL << i)
                        n += (size_t)snprintf(text + n, size - n, "%s%s", n ? " " : "",
                                              core->config->node[i].name);
}

static void fill_kept_connections(const struct core *core, int group, struct view_group *v)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < (uint8_t)core->config->node_count; i++) {
                uint32_t kept = cluster_kept_connections(core->cluster, (uint8_t)group, i);
                v->kept_connections += kept;
                nodes |= (uint64_t)(kept > 0) << i;
        }
        format_node_names(core, nodes, v->kept_on, sizeof(v->kept_on));
}

/* Computes the start time and age of a group on a node. This uses the wall clock, because no other clock is
 * common to all nodes or survives a reboot. */
static void fill_start_time(const struct core *core, int group, int node, struct epoch epoch,
                            int64_t *ret_since_us, int64_t *ret_age_us)
{
        int64_t since = core_group_start_time(core, group, node, epoch),
                age = instant_wall_clock_us() - since;

        *ret_since_us = since;
        *ret_age_us = since == 0 ? -1 : age > 0 ? age : 0;
}

static void fill_group_instances(struct core *core, int group, const struct assignment *a, instant now,
                                 struct view_group *v)
{
        const struct config_group *g = &core->config->group[group];

        v->instance_count = (int)g->node_count;
        for (int i = 0; i < v->instance_count; i++) {
                enum group_state s = core_group_state_on(core, group, g->node[i], now);
                text_copy(v->instance[i].node, sizeof(v->instance[i].node),
                          core->config->node[g->node[i]].name);
                text_copy(v->instance[i].state, sizeof(v->instance[i].state), cluster_group_state_name(s));
                fill_start_time(core, group, g->node[i], a ? a->epoch : (struct epoch){0},
                                &v->instance[i].since_us, &v->instance[i].age_us);
        }
}

static void fill_eligibility(const struct core *core, int group, struct view_group *v)
{
        const struct config_group *g = &core->config->group[group];
        char text[CLUSTER_TEXT_SIZE];

        v->eligibility_count = (int)g->node_count;
        for (int i = 0; i < v->eligibility_count; i++) {
                struct view_eligibility *e = &v->eligibility[i];
                text_copy(e->node, sizeof(e->node), core->config->node[g->node[i]].name);
                text_copy(e->code, sizeof(e->code),
                          reason_code_name(cluster_eligibility(core->cluster, (uint8_t)group, g->node[i],
                                                               text, sizeof(text))));
        }
}

/* Returns a bit mask of the nodes on which the group is active. Besides the assigned owner, this can include
 * a previous owner that is still stopping the group. */
static uint64_t get_nodes_running_group(const struct core *core, int group, instant now)
{
        uint64_t nodes = 0;

        for (size_t i = 0; i < core->config->node_count; i++) {
                enum group_state s = core_group_state_on(core, group, i, now);
                if (core->config->node[i].name[0] && s != GROUP_STOPPED && s != GROUP_FAILED)
                        nodes |= 1ULL << i;
        }
        return nodes;
}

static void fill_group_status(struct core *core, int group, instant now, struct view_group *v)
{
        static const char *const verification_names[] = {[VERIFICATION_PASSED] = "passed",
                                                         [VERIFICATION_PENDING] = "pending",
                                                         [VERIFICATION_FAILED] = "failed"};
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);
        struct state_reason reason;
        enum group_state state = cluster_group_status(core->cluster, (uint8_t)group, now, &reason);

        text_copy(v->name, sizeof(v->name), g->name);
        text_copy(v->state, sizeof(v->state), cluster_group_state_name(state));
        text_copy(v->code, sizeof(v->code), reason_code_name(reason.code));
        text_copy(v->text, sizeof(v->text), reason.text);
        core_maintenance_view_group(core, group, v);
        v->age_us = -1;
        if (a && a->owner != NODE_NONE) {
                if (reason.code != CODE_NO_QUORUM && reason.code != CODE_RECOVERY_SUSPENDED &&
                    state != GROUP_UNKNOWN)
                        fill_start_time(core, group, a->owner, a->epoch, &v->since_us, &v->age_us);
                text_copy(v->node, sizeof(v->node), core->config->node[a->owner].name);
                snprintf(v->epoch, sizeof(v->epoch), "%u.%u", a->epoch.term, a->epoch.n);
        }
        if (state == GROUP_STARTED)
                text_copy(v->verification, sizeof(v->verification),
                          verification_names[planned_verification_of_group(core->cluster, (uint8_t)group)]);
        core_drill_view(core, g->name, &v->drill);
        core_failover_stats_view(core, g->id, &v->takeovers);
        v->everywhere = g->everywhere;
        if (g->everywhere)
                fill_group_instances(core, group, a, now, v);
        if (a) {
                format_node_names(core, a->failed, v->failed_on, sizeof(v->failed_on));
                text_copy(v->placement, sizeof(v->placement),
                          a->move_target == NODE_NONE ? "automatic" : "manual");
        }
        if (a && a->failed & 1ULL << core->self)
                text_copy(v->failure, sizeof(v->failure),
                          cluster_last_group_failure(core->cluster, (uint8_t)group));
        format_node_names(core, get_nodes_running_group(core, group, now), v->running_on,
                          sizeof(v->running_on));
        fill_kept_connections(core, group, v);
        v->wait = core_find_wait(core, group);
        fill_eligibility(core, group, v);
        fill_resource_status(core, group, cluster_holds_group(core->cluster, g->id), v);
        fill_check_status(core, group, v);
        core_replication_view(core, group, v);
        core_freezing_view(core, group, &v->freezing);
}

static void fill_lock_status(const struct core *core, struct view *v)
{
        struct cluster_lock_info lock;

        for (int g = (int)core->config->group_count; g < cluster_group_count(core->cluster); g++) {
                if (!cluster_get_lock_info(core->cluster, (uint8_t)g, &lock) ||
                    v->lock_count == VIEW_LOCKS_MAX)
                        continue;
                struct view_lock *to = &v->lock[v->lock_count++];
                text_copy(to->name, sizeof(to->name), lock.name);
                if (lock.held)
                        text_copy(to->node, sizeof(to->node), core->config->node[lock.owner].name);
                snprintf(to->token, sizeof(to->token), "%llu",
                         (unsigned long long)lock.epoch.term << 32 | lock.epoch.n);
                format_node_names(core, lock.waiting, to->waiting, sizeof(to->waiting));
        }
}

static void fill_rejected_packets(const struct core *core, struct view *v)
{
        const struct transport_packet_counter *r = transport_get_packet_counters(core->transport);

        for (int why = PACKET_ACCEPTED + 1;
             why < PACKET_RESULT_COUNT && v->refusal_count < VIEW_REJECT_REASONS_MAX; why++) {
                if (r[why].count == 0)
                        continue;
                struct view_rejected_packets *to = &v->refusal[v->refusal_count++];
                text_copy(to->reason, sizeof(to->reason), packet_result_name((enum packet_result)why));
                to->count = r[why].count;
                ip_format(&r[why].from, to->last_from);
        }
}

static void fill_quorum_status(struct core *core, instant now, struct view *v)
{
        bool odd = cluster_get_arbiter_type(core->cluster) == CLUSTER_ARBITER_ABSENT,
             strong = config_arbiter_is_strong(core->config->arbiter.type);
        struct quorum_status s = cluster_quorum_status(core->cluster, now);

        v->quorum_held = cluster_has_lease(core->cluster, now);
        text_copy(v->quorum_code, sizeof(v->quorum_code), reason_code_name(quorum_status_code(&s)));
        text_copy(v->arbiter_code, sizeof(v->arbiter_code), reason_code_name(quorum_status_arbiter_code(&s)));
        v->votes = s.votes;
        v->votes_needed = s.needed;
        quorum_status_text(&s, v->survives, sizeof(v->survives));
        core_describe_groups_at_risk(core, s.votes - s.needed, v->stops, sizeof(v->stops));
        text_copy(v->arbiter, sizeof(v->arbiter), config_arbiter_type_name(core->config->arbiter.type));
        text_copy(v->strength, sizeof(v->strength), odd || strong ? "strong" : "weak");
        text_copy(v->arbiter_text, sizeof(v->arbiter_text),
                  core->arbiter_text[0] ? core->arbiter_text
                  : core->config->arbiter.type == ARBITER_MAJORITY
                          ? "no tiebreaker; an even split stops the groups"
                  : s.arbiter_changing ? "not in effect yet"
                  : odd                ? "not needed with an odd number of nodes"
                                       : "not needed yet");
        if (strong)
                core->arbiter_answered = s.arbiter_answered;
        v->arbiter_age_us = core->arbiter_answered.us ? span_between(core->arbiter_answered, now).us : -1;
        if (core->disk)
                core_arbiter_disk_view(core, v->arbiter_text, sizeof(v->arbiter_text));
        if (odd)
                text_copy(v->promise, sizeof(v->promise),
                          "split brain cannot occur: groups run only on nodes that are part of a majority");
        else if (strong)
                snprintf(
                        v->promise, sizeof(v->promise),
                        "split brain cannot occur: groups run only with a majority of the votes (each node and the %s arbiter have one vote)",
                        config_arbiter_type_name(core->config->arbiter.type));
        else
                text_copy(v->promise, sizeof(v->promise), VIEW_SPLIT_BRAIN_WARNING);
}

static void describe_delay_cause(struct core *core, const struct cluster_tuning_status *tuning, char *text,
                                 size_t size)
{
        const struct delay_summary *w = &tuning->worst;
        const char *at = core->config->node[tuning->measured_by].name;
        char late[SPAN_TEXT_SIZE];
        struct view_link link;

        duration_format(w->worst_delay, late);
        if (w->source == DELAY_SOURCE_SELF) {
                snprintf(text, size, "%s had a CPU scheduling delay of %s", at, late);
        } else if (w->source == DELAY_SOURCE_ARBITER) {
                snprintf(text, size, "the arbiter took %s to respond to %s", late, at);
        } else if (w->source < core->config->link_count && w->node < core->config->node_count) {
                if (tuning->measured_by == core->self)
                        set_link_name(core, w->node, w->source, &link);
                else
                        config_link_name(core->config, w->source, tuning->measured_by, w->node, link.name);
                snprintf(text, size, "a heartbeat from %s to %s was %s late on %s",
                         core->config->node[w->node].name, at, late, link.name);
        }
}

static void fill_timing_status(struct core *core, struct view_timing *timing)
{
        struct timing t = cluster_timing(core->cluster);
        struct cluster_tuning_status p = cluster_get_tuning_status(core->cluster);

        timing->heartbeat_us = t.heartbeat.us;
        timing->dead_us = t.dead.us;
        timing->held_us = core_loop_latency_max(core).us;
        timing->chosen = p.active;
        if (!p.active)
                return;
        timing->least_us = p.min_dead.us;
        timing->could_us = p.required_dead.us;
        timing->without_us = p.dead_without_worst.us;
        struct timeout_floor limit = cluster_timeout_floor(core->cluster);
        timing->restart_least_us = limit.dead.us;
        if (limit.dead.us)
                cluster_timeout_floor_text(core->cluster, &limit, timing->restart_cause,
                                           sizeof(timing->restart_cause));
        timing->late_us = p.worst.worst_delay.us;
        if (p.worst.worst_delay.us == 0)
                return;
        timing->wall_us = instant_wall_clock_us() - span_between(p.worst.when, instant_now()).us;
        describe_delay_cause(core, &p, timing->cause, sizeof(timing->cause));
}

static void fill_timing_text(struct core *core, struct view *v)
{
        struct timing t = cluster_timing(core->cluster);
        span heartbeat = core->config->heartbeat, dead = core->config->dead;
        char h[SPAN_TEXT_SIZE], d[SPAN_TEXT_SIZE], file_h[SPAN_TEXT_SIZE], file_d[SPAN_TEXT_SIZE];
        bool differs = !cluster_get_tuning_status(core->cluster).active &&
                       (t.heartbeat.us != heartbeat.us || t.dead.us != dead.us);

        v->timing_pending = differs;
        if (differs)
                text_format(
                        v->timing, sizeof(v->timing),
                        "heartbeat interval %s, failure timeout %s; the configured values (%s and %s) take effect when all nodes are online and "
                        "have reloaded the file",
                        duration_format_exact(t.heartbeat, h), duration_format_exact(t.dead, d),
                        duration_format_exact(heartbeat, file_h), duration_format_exact(dead, file_d));
        else /* Do not reword this string. It appears only in the JSON output, where scripts compare it. */
                text_format(v->timing, sizeof(v->timing), "heartbeat %s, dead %s",
                            span_format(t.heartbeat, h), span_format(t.dead, d));
}

static void fill_missing_protections(const struct core *core, struct view *v)
{
        static_assert(PROTECTION_COUNT <= VIEW_UNAVAILABLE_FEATURES_MAX, "the view holds every protection");

        v->unavailable_count = 0;
        for (enum protection i = 0; i < PROTECTION_COUNT; i++) {
                if (!core->protections.unavailable[i][0])
                        continue;
                struct view_unavailable_feature *entry = &v->unavailable[v->unavailable_count++];
                text_copy(entry->name, sizeof(entry->name), protection_name(i));
                text_copy(entry->text, sizeof(entry->text), core->protections.unavailable[i]);
        }
}

void core_build_status_view(void *user, struct view *v)
{
        struct core *core = user;
        const struct document *d = cluster_document(core->cluster);
        uint8_t leader = cluster_leader(core->cluster);
        instant now = instant_now();

        text_copy(v->version, sizeof(v->version), HAVEN_VERSION);
        text_copy(v->revision, sizeof(v->revision), HAVEN_REVISION);
        text_copy(v->cluster, sizeof(v->cluster), core->config->cluster);
        text_copy(v->self, sizeof(v->self), core->config->node[core->self].name);
        if (leader != NODE_NONE)
                text_copy(v->leader, sizeof(v->leader), core->config->node[leader].name);
        v->term = cluster_term(core->cluster);
        snprintf(v->document, sizeof(v->document), "%u.%u.%u", d->version.term, d->version.author,
                 d->version.n);
        core_problems_view(core, v);
        fill_quorum_status(core, now, v);
        fill_timing_text(core, v);
        fill_timing_status(core, &v->speed);
        core_lease_gate_view(core, v);
        fill_missing_protections(core, v);
        core_maintenance_view(core, v);
        v->node_count = 0;
        for (int i = 0; i < (int)core->config->node_count; i++)
                if (core->config->node[i].name[0])
                        fill_node_status(core, i, now, &v->node[v->node_count++]);
        v->group_count = (int)core->config->group_count;
        for (int i = 0; i < v->group_count; i++)
                fill_group_status(core, i, now, &v->group[i]);
        core_failover_forecast_view(core, now, v);
        fill_lock_status(core, v);
        core_watch_view(core, v);
        fill_rejected_packets(core, v);
}

static void add_to_hash(uint32_t *hash, uint32_t value)
{
        *hash = (*hash ^ value) * 16777619U;
}

void core_notify_status_change(struct core *core)
{
        const struct document *d = cluster_document(core->cluster);
        instant now = instant_now();
        uint32_t hash = 2166136261U;

        if ((!core->api || !api_has_view_subscribers(core->api)) &&
            (!core->readonly_api || !api_has_view_subscribers(core->readonly_api)))
                return;
        add_to_hash(&hash, cluster_leader(core->cluster));
        add_to_hash(&hash, d->maintenance);
        for (size_t i = 0; i < core->config->node_count; i++) {
                add_to_hash(&hash, core_node_state(core, (int)i, now));
                add_to_hash(&hash, d->member[i].maintenance.on + 2U * d->member[i].detached);
        }
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct assignment *a = document_find_group_const(d, core->config->group[i].id);
                struct state_reason reason;
                add_to_hash(&hash, cluster_group_status(core->cluster, (uint8_t)i, now, &reason));
                add_to_hash(&hash, a ? a->owner : NODE_NONE);
                add_to_hash(&hash, a ? a->epoch.n : 0);
                add_to_hash(&hash, a ? (uint32_t)a->failed : 0);
                add_to_hash(&hash, planned_verification_of_group(core->cluster, (uint8_t)i));
                add_to_hash(&hash, a ? a->maintenance.on + a->maintenance.resource : 0);
                add_to_hash(&hash, (uint32_t)get_nodes_running_group(core, (int)i, now));
                add_to_hash(&hash, core_replication_digest(core, (int)i));
        }
        for (int g = (int)core->config->group_count; g < cluster_group_count(core->cluster); g++) {
                struct cluster_lock_info lock = {0};
                add_to_hash(&hash,
                            cluster_get_lock_info(core->cluster, (uint8_t)g, &lock) ? lock.owner : NODE_NONE);
                add_to_hash(&hash, lock.epoch.n ^ lock.held);
        }
        if (hash != core->status_digest && core->api)
                api_notify_view_changed(core->api);
        if (hash != core->status_digest && core->readonly_api)
                api_notify_view_changed(core->readonly_api);
        core->status_digest = hash;
}

int core_explain_group(void *user, const char *group, char *text, size_t size)
{
        struct core *core = user;
        int g = core_find_group(core, group, text, size);

        if (g < 0)
                return g;
        cluster_explain(core->cluster, (uint8_t)g, instant_now(), text, size);
        core_freezing_explain(core, g, text, size);
        char why[CLUSTER_TEXT_SIZE];
        core_health_describe_failure(core, why, sizeof(why));
        size_t n = strlen(text);
        if (why[0])
                snprintf(text + n, size - n, "%s: %s\n", core->config->node[core->self].name, why);
        return 0;
}
