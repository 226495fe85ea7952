/* Connects the cluster state machine to the databases of groups with replicated data. The desired replication
 * state is passed to each database before it starts and after every change. The database's reports are passed
 * back to the state machine. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "cluster/consensus/old_peers.h"
#include "cluster/placement/what_if.h"
#include "config/resource/replicas.h"
#include "config/resource_type.h"
#include "daemon/core/group/connections.h"
#include "daemon/core/group/encryption.h"
#include "daemon/core/group/health.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/problems/problems.h"
#include "database/persistent_state.h"
#include "resource/types/database/database.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void core_replication_set_keys(struct core *core, const struct keyring *keys)
{
        key_derive_replication_password(keys, core->data_secret);
        core_connections_set_keys(core,
                                  keys); /* The lists of connections are replicated with these keys too. */
}

/* Returns whether the local database server should be stopped because the group is stopped (`haven stop`).
 * The primary stops first, and the replicas stop when there is no primary left to replicate from. */
static bool should_stop_server(const struct core *core, const struct config_group *g,
                               const struct replication_instructions *instructions)
{
        const struct assignment *a = document_find_group_const(cluster_document(core->cluster), g->id);

        return (a ? a->admin == GROUP_DISABLED : g->policy.initial_state == INITIAL_STOPPED) &&
               instructions->upstream == NODE_NONE && !cluster_holds_group(core->cluster, g->id);
}

static bool has_failover_target(const struct core *core, uint8_t group)
{
        struct placement p[CLUSTER_GROUPS_MAX];

        what_if_simulate(core->cluster,
                         &(struct what_if_scenario){.failing = 1ULL << group, .group = CLUSTER_GROUPS_MAX}, p,
                         nullptr);
        return p[group].to != NODE_NONE && p[group].reason != PLACEMENT_DEGRADED_NODE &&
               p[group].reason != PLACEMENT_PARTIAL && p[group].reason != PLACEMENT_NO_NODE_READY;
}

static struct replica_placement get_replica_placement(const struct core *core, uint8_t group)
{
        const struct assignment *a = core_assignment(core, group);
        const struct replica_view *view = engine_get_replica_view(core->engine, group);
        struct replica_placement p = {0};

        for (uint64_t unit = core->settings->group[group].with | 1ULL << group; unit; unit &= unit - 1)
                p.stays |= core->started[__builtin_ctzll(unit)].verification.may_lose_data;
        if (a && a->owner == core->self && a->from != NODE_NONE && a->from != core->self &&
            core_group_state_on(core, group, a->from, instant_now()) == GROUP_STARTED &&
            what_if_is_switchover(core->cluster, group, a->from)) {
                struct replica_report source = cluster_replica_report(core->cluster, group, a->from);
                p.switchover = a->epoch;
                p.is_dropped = source.requested && !(source.requested & 1ULL << core->self);
                p.primary_is_leaving = what_if_must_switch_over(core->cluster, group, a->from);
        }
        if (!epoch_is_none(p.switchover) || (view && view->unresponsive))
                p.has_alternative = has_failover_target(core, group);
        return p;
}

void core_replication_update(struct core *core)
{
        if (old_peers_must_wait(core->cluster))
                return;
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                if (!core->settings->group[i].replicated)
                        continue;
                struct replication_instructions instructions =
                        cluster_replication_instructions(core->cluster, (uint8_t)i);
                struct replica_placement placement = get_replica_placement(core, (uint8_t)i);
                engine_set_replica_placement(core->engine, (int)i, &placement);
                engine_set_replication(core->engine, (int)i,
                                       core_group_has_node(g, core->self) ? &instructions : nullptr,
                                       should_stop_server(core, g, &instructions));
        }
}

/* A node whose server awaits a restart is less preferred, so the leader switches over from such a primary as soon
 * as a replica needs none. The primary waits for whatever that would destroy, such as a backup of a paused replica. */
static bool awaits_restart_for_upgrade(const struct core *core, int group,
                                       const struct data_observed_state *is)
{
        if (is->role != DATA_ROLE_PRIMARY)
                return is->upgrade != DATA_UPGRADE_NONE;
        return is->upgrade == DATA_UPGRADE_DUE && !is->long_write &&
               !is->warning[DATA_WARN_OUTSIDE_SOURCE][0] &&
               !core_problems_find(core, &problem_data_replay_paused, core->config->group[group].name,
                                   nullptr);
}

/* The new obstacle is set before the old one ends, so that the node never seems eligible between them. */
static void update_unit_obstacles(struct core *core, int group, const struct data_observed_state *is)
{
        bool stopping = is->out_of_service && is->role == DATA_ROLE_PRIMARY && !is->suspended;
        const char *text = stopping ? "the database server's unit is being stopped"
                           : is->out_of_service
                                   ? "the database server's unit was stopped, and has not started again"
                                   : "the database server is no longer stopped";

        if (stopping)
                core_set_obstacle(core, group, OBSTACLE_DATABASE_STOPPING, true, text);
        core_set_obstacle(core, group, OBSTACLE_DATABASE_STOPPED, is->out_of_service && !stopping, text);
        core_set_obstacle(core, group, OBSTACLE_DATABASE_STOPPING, stopping, text);
}

void core_replication_on_report(struct core *core, int group)
{
        static const enum replica_data_state states[DATA_REPLICA_STATE_COUNT] = {
                [DATA_REPLICA_UNKNOWN] = REPLICA_DATA_UNKNOWN,
                [DATA_REPLICA_EMPTY] = REPLICA_DATA_NONE,
                [DATA_REPLICA_UNVERIFIED] = REPLICA_DATA_UNMARKED,
                [DATA_REPLICA_VERIFIED] = REPLICA_DATA_MARKED,
                [DATA_REPLICA_STALE] = REPLICA_DATA_STALE,
        };
        const struct replica_view *v = engine_get_replica_view(core->engine, group);

        if (!v || !v->has_report)
                return;
        core_encryption_on_report(core, group);
        core_dispatch_event(core,
                            &(struct cluster_event){.type = CLUSTER_EV_REPLICA_STATE,
                                                    .group = (uint8_t)group,
                                                    .replica_state = states[v->status.data],
                                                    .lineage = v->status.lineage,
                                                    .is_new_copy = v->is_new,
                                                    .write_ms = (uint16_t)v->status.write_ms,
                                                    .position = v->status.position,
                                                    .settled_revision = v->status.settled ? v->revision : 0,
                                                    .text = v->status.text});
        core_set_obstacle(core, group, OBSTACLE_DISK_FULL, v->status.full,
                          v->status.full ? "the database disk is full"
                                         : "the database disk has free space again");
        update_unit_obstacles(core, group, &v->status);
        bool upgraded = awaits_restart_for_upgrade(core, group, &v->status);
        core_set_obstacle(core, group, OBSTACLE_UPGRADED, upgraded,
                          upgraded ? "the database server needs a restart after a package upgrade"
                                   : "no automatic restart of the database server is pending");
        core_update_read_sources(core);
        /* Report the state of the replicas whenever the local database server has been given an epoch. That
         * includes a server that is about to be promoted. Before it can become the primary, the cluster state
         * machine may have to tell it which replicas it need not wait for. */
        if (epoch_is_none(v->status.epoch) || v->status.answers_unknown)
                return;
        core_dispatch_event(core,
                            &(struct cluster_event){.type = CLUSTER_EV_PRIMARY_REPORT,
                                                    .group = (uint8_t)group,
                                                    .epoch = v->status.epoch,
                                                    .primary_report = {.revision = v->revision,
                                                                       .awaited = v->status.waits,
                                                                       .caught_up = v->status.complete,
                                                                       .responsive = v->status.answers}});
}

void core_restore_database_names(struct core *core)
{
        struct data_settings s = {0};
        char name[DATA_NAME_SIZE];

        text_copy(s.cluster, sizeof(s.cluster), core->config->cluster);
        text_copy(s.node[0].name, sizeof(s.node[0].name), core->options.node);
        for (size_t i = 0; i < core->config->group_count; i++) {
                struct config_group *g = &core->config->group[i];
                /* A database is always the group's first resource. */
                struct config_resource *r = g->resource;
                if (!config_replicated_resource(g) || !config_replicated_path(r)[0] ||
                    !core_group_has_node(g, core->self))
                        continue;
                if (access(PATH_FORMAT("%s/%s.%s/memory", core->data_dir, g->name, r->name), F_OK) == 0)
                        /* This node already has a record of the database under its configured name, so the
                         * database was not renamed. */
                        continue;
                text_copy(s.group, sizeof(s.group), g->name);
                text_copy(s.data, sizeof(s.data), config_replicated_path(r));
                data_state_find_resource_name(&s, core->data_dir, name);
                if (!name[0])
                        continue;
                log_warning(
                        "group %s: %s %s was renamed to %s in %s, but its existing data is stored under the old name, so haven keeps using the old name %s; restore that name in the file",
                        g->name, config_resource_type_name(r->kind), name, r->name, core->options.config,
                        name);
                text_copy(r->name, sizeof(r->name), name);
        }
}

char *core_list_database_names(const struct core *core)
{
        char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct config_resource *r = config_replicated_resource(g);
                const struct replica_view *v = engine_get_replica_view(core->engine, (int)i);
                if (r && r->kind != RESOURCE_VOLUME && v && v->status.data == DATA_REPLICA_VERIFIED)
                        fprintf(to, "%s %s %s %s\n", g->name, config_resource_type_name(r->kind), r->name,
                                config_replicated_path(r));
        }
        fclose(to);
        return text;
}

/* A database resource cannot be renamed, because its resource name identifies the data. The name is stored in
 * a marker file next to the data, and in each node's record of the database. Under a new name, every node
 * would treat its copy as data that does not belong to the cluster. */
bool core_validate_database_names(const char *names, const struct config *fresh, FILE *to)
{
        char *text = strdup(names), *rest = text, *data;
        bool keep = true;

        if (!text)
                abort();
        while ((data = strsep(&rest, "\n")) && *data) {
                const char *group = strsep(&data, " "), *kind = strsep(&data, " "),
                           *name = strsep(&data, " ");
                int same = config_find_group(fresh, group);
                const struct config_resource *r =
                        same < 0 ? nullptr : config_replicated_resource(&fresh->group[same]);

                if (!r || !data || strcmp(config_resource_type_name(r->kind), kind) != 0 ||
                    strcmp(config_replicated_path(r), data) != 0 || strcmp(r->name, name) == 0)
                        continue;
                fprintf(to,
                        "group %s: %s %s cannot be renamed to %s, because haven identifies its existing data by the old name; keep the old name\n",
                        group, kind, name, r->name);
                keep = false;
        }
        free(text);
        return keep;
}

/* --- Status output --- */

static const char *role_name_on_node(const struct core *core, int group, int node)
{
        static const char *const roles[DATA_ROLE_COUNT] = {
                [DATA_ROLE_STARTING] = "starting", [DATA_ROLE_REPLICA] = "follows",
                [DATA_ROLE_PRIMARY] = "leads",     [DATA_ROLE_DOWN] = "down",
                [DATA_ROLE_FAILED] = "failed",
        };
        const struct replica_view *own = engine_get_replica_view(core->engine, group);

        if (node == core->self)
                return own && own->has_report ? roles[own->status.role] : "unknown";
        if (core_is_offline(core, node, instant_now()))
                return "offline";
        if (core_group_state_on(core, group, node, instant_now()) == GROUP_STARTED)
                return core_maintenance_has_lost_primary(core, group) ? "unknown" : "leads";
        switch (cluster_replica_report(core->cluster, (uint8_t)group, (uint8_t)node).state) {
        case REPLICA_DATA_UNKNOWN: return "unknown";
        case REPLICA_DATA_NONE: return "none";
        default: return "follows";
        }
}

/* Fills in how far the replica on `node` lags behind the primary; -1 means unknown. If this node is the
 * primary, it knows the lag from the replica's confirmations. Otherwise the lag is the difference between the
 * log positions that the nodes last reported. `primary_position` is the log position of the primary. */
static void fill_replica_lag(const struct core *core, int group, int node, uint64_t primary_position,
                             struct view_replica *replica)
{
        const struct replica_view *own = engine_get_replica_view(core->engine, group);
        bool reported = own && own->status.role == DATA_ROLE_PRIMARY &&
                        own->status.reported_replicas >> node & 1 &&
                        own->status.replica[node].stream != DATA_STREAM_DISCONNECTED;
        /* A MariaDB primary knows what a replica has received, but not how much of it the replica has
         * applied. While such a replica is still applying changes, use the reported log positions instead. */
        bool unapplied =
                reported && own->status.replica[node].behind_seconds > 0 &&
                resource_kind_is_semisync(config_replicated_resource(&core->config->group[group])->kind);

        replica->behind = reported && !unapplied ? (int64_t)own->status.replica[node].behind_bytes
                          : replica->position > 0 && primary_position > 0
                                  ? (int64_t)(primary_position > replica->position
                                                      ? primary_position - replica->position
                                                      : 0)
                                  : -1;
        replica->behind_seconds = reported ? (int64_t)own->status.replica[node].behind_seconds : -1;
}

/* Returns an upper bound on the age of the data on this node's replica in microseconds, or -1 if it is
 * unknown. The bound grows while haven-data sends no reports. */
static int64_t local_lag_us(const struct config_group *g, const struct replica_view *own, bool synchronous)
{
        if (!own || !own->has_report || own->status.role != DATA_ROLE_REPLICA)
                return -1;
        span age = span_between(own->reported_at, instant_now());
        /* A synchronous DRBD replica has no lag, because it applies each write before acknowledging it. Only
         * the age of the report counts. */
        if (resource_kind_uses_drbd(config_replicated_resource(g)->kind))
                return synchronous ? age.us : -1;
        return own->status.lag == DATA_LAG_UNKNOWN ? -1 : span_add(span_ms(own->status.lag), age).us;
}

void core_replication_view(const struct core *core, int group, struct view_group *v)
{
        const struct config_group *g = &core->config->group[group];
        const struct replica_view *own = engine_get_replica_view(core->engine, group);
        uint64_t current = cluster_replication_instructions(core->cluster, (uint8_t)group).sync_set,
                 primary_position = 0;

        if (!config_replicated_resource(g))
                return;
        text_copy(v->copies_unit, sizeof(v->copies_unit), core->settings->group[group].position_unit);
        v->replica_count = (int)g->node_count;
        for (int i = 0; i < v->replica_count; i++) {
                struct view_replica *c = &v->replica[i];
                text_copy(c->node, sizeof(c->node), core->config->node[g->node[i]].name);
                text_copy(c->role, sizeof(c->role), role_name_on_node(core, group, g->node[i]));
                c->counts = current >> g->node[i] & 1;
                struct config_replica replica =
                        config_replica_for_node(config_replicated_resource(g), c->node);
                c->asynchronous = replica.asynchronous;
                c->never_promoted = replica.never_promote;
                c->delay_us = replica.delay.us;
                c->position = cluster_replica_report(core->cluster, (uint8_t)group, g->node[i]).position;
                c->lag_us = g->node[i] == core->self ? local_lag_us(g, own, c->counts) : -1;
                if (strcmp(c->role, "leads") == 0)
                        primary_position = c->position;
                if (g->node[i] == core->self && own && own->has_report)
                        text_copy(c->text, sizeof(c->text), own->status.text);
        }
        for (int i = 0; i < v->replica_count; i++)
                fill_replica_lag(core, group, g->node[i], primary_position, &v->replica[i]);
}

uint32_t core_replication_digest(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        uint32_t digest =
                config_replicated_resource(g)
                        ? (uint32_t)cluster_replication_instructions(core->cluster, (uint8_t)group).sync_set
                        : 0;

        for (size_t i = 0; config_replicated_resource(g) && i < g->node_count; i++)
                digest = digest * 31 + text_hash(role_name_on_node(core, group, g->node[i]));
        return digest;
}

/* Determines this node's eligibility for groups that read another group's database (setting `reads`). The
 * node is eligible while its replica is readable and does not lag too much. The primary's node is used only
 * if no better node is available. */

/* Returns whether the local replica of the group `read` lags by no more than the `lag` setting of `g`. If the
 * replica was over the limit before (`was_far`), a stricter limit applies, to prevent flapping. The stricter
 * limit is halfway between `lag` and the lowest possible lag, which is the replica's configured delay, or
 * zero. */
static bool is_lag_acceptable(const struct core *core, const struct config_group *g, int read,
                              const struct data_observed_state *is, bool was_far)
{
        span delay = config_replica_for_node(config_replicated_resource(&core->config->group[read]),
                                             core->config->node[core->self].name)
                             .delay;
        int64_t limit = (was_far ? (g->lag.us + delay.us) / 2 : g->lag.us) / 1000;

        return is->role == DATA_ROLE_REPLICA && is->lag != DATA_LAG_UNKNOWN && is->lag <= limit;
}

static void update_reader_group_eligibility(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        int read = g->reads[0] ? config_find_group(core->config, g->reads) : -1;
        const struct replica_view *v = read < 0 ? nullptr : engine_get_replica_view(core->engine, read);
        bool lags = false, is_primary = false;
        char text[NAME_SIZE + 128];

        if (read < 0) {
                text_copy(text, sizeof(text),
                          "the group is no longer configured to read from a database replica");
        } else if (!v || !v->has_report) {
                /* The database has not reported its state yet, so this node is not eligible. An exception is
                 * a group that already runs here, because a restart of haven-core must not stop it. */
                if (cluster_holds_group(core->cluster, g->id))
                        return;
                lags = true;
                text_copy(
                        text, sizeof(text),
                        "the group needs a readable local database replica (setting 'reads'), and the replica has not reported its state yet");
        } else if (v->status.role == DATA_ROLE_PRIMARY) {
                is_primary = true;
                text_format(
                        text, sizeof(text),
                        "this node is the primary of %s, and the group prefers a replica (setting 'reads')",
                        g->reads);
        } else {
                lags = !is_lag_acceptable(core, g, read, &v->status,
                                          core_has_obstacle(core, group, OBSTACLE_REPLICA_LAGS));
                text_format(text, sizeof(text), "the local replica of %s %s", g->reads,
                            lags ? "lags too far behind the primary (setting 'lag')" : "is readable");
        }
        /* The new obstacle is set before the old one ends, so that the node never seems eligible between them. */
        if (lags)
                core_set_obstacle(core, group, OBSTACLE_REPLICA_LAGS, true, text);
        core_set_obstacle(core, group, OBSTACLE_READS_PRIMARY, is_primary, text);
        core_set_obstacle(core, group, OBSTACLE_REPLICA_LAGS, lags, text);
}

void core_update_read_sources(struct core *core)
{
        for (size_t g = 0; g < core->config->group_count; g++)
                update_reader_group_eligibility(core, (int)g);
}

/* Tells the mirrors (replicated directory trees) on this node which node is their primary. That is normally
 * the owner of their group. */

/* Returns whether a switchover is in progress and the previous owner has not stopped the group yet. Replicas
 * keep replicating from that node until it has stopped, so that they receive all its changes. */
static bool is_switchover_pending(const struct core *core, int group, const struct assignment *a)
{
        enum group_state s = GROUP_STOPPED;

        if (a->from != NODE_NONE && a->from != core->self)
                s = core_group_state_on(core, group, a->from, instant_now());
        return s == GROUP_STARTED || s == GROUP_STOPPING;
}

/* Returns the node that is the primary of the group's mirrors, or -1 if there is none. During a switchover
 * (`moves`), that is still the previous owner. If the group was assigned to this node before havend was last
 * started, the assignment has ended, and the result is -1. */
static int find_primary_node(const struct core *core, const struct assignment *a, bool moves)
{
        if (moves)
                return a->from;
        if (!a || a->owner == NODE_NONE ||
            (a->owner == core->self && a->owner_boot != cluster_incarnation(core->cluster, a->owner).boot))
                return -1;
        return a->owner;
}

/* Promotable OCF resources use the same call to tell a switchover from a failover. */
static bool needs_owner(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_MIRROR || config_as_ocf(&g->resource[i])->promotable)
                        return true;
        return false;
}

static bool runs_elsewhere(const struct core *core, int group, const struct assignment *a)
{
        return a && a->owner != NODE_NONE && a->owner != core->self && a->from == NODE_NONE &&
               core_group_state_on(core, group, a->owner, instant_now()) == GROUP_STARTED;
}

void core_mirrors_update(struct core *core)
{
        if (old_peers_must_wait(core->cluster))
                return;
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct assignment *a = core_assignment(core, (int)i);
                if (!core_group_has_node(g, core->self))
                        continue;
                if (!g->everywhere)
                        engine_update_last_use(core->engine, (int)i, runs_elsewhere(core, (int)i, a));
                if (!needs_owner(g))
                        continue;
                bool moves = a && is_switchover_pending(core, (int)i, a);
                uint8_t holder = !a ? NODE_NONE : a->from != NODE_NONE ? a->from : a->owner;
                bool planned =
                        holder != NODE_NONE && what_if_is_switchover(core->cluster, (uint8_t)i, holder);
                struct epoch epoch = {0};
                if (a)
                        epoch = moves ? a->from_epoch : a->epoch;
                engine_set_group_owner(core->engine, (int)i, find_primary_node(core, a, moves),
                                       (struct engine_epoch){.term = epoch.term, .n = epoch.n}, planned);
        }
}
