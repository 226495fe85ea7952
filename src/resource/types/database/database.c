/* The resource types `postgresql`, `mariadb`, `mysql` and `drbd`: replicated data, of which each node of the group has
 * a copy.
 *
 * haven-data (src/database) manages the server on every node of the group for as long as havend
 * runs. This file sends the desired state to haven-data, and turns haven-data's reports into resource events.
 * The resource is `started` on the primary, and `stopped` on the replicas.
 *
 * An epoch is one assignment of the group to a node. A server that has stopped being the primary may not
 * become the primary again in the same epoch (rule K5 in docs/internals/rules.md). A failed primary is
 * therefore never restarted in place; the cluster assigns the group to this or another node with a new
 * epoch. */
#include "resource/types/database/database.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "config/node_overrides.h"
#include "config/resource/replicas.h"
#include "config/resource_type.h"
#include "database/settings.h"
#include "database/unit/protocol.h"
#include "resource/engine/resource_ops.h"
#include "resource/types/database/data_helper.h"
#include "resource/types/database/hang_detector.h"
#include "resource/types/database/replica_health.h"
#include "resource/types/database/replica_switchover.h"
#include "resource/types/volume/volume.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* If a resource that uses the data has not stopped after this time, haven assumes that the resource is
 * blocked in a write that no replica will confirm. See may_abort_pending_writes(). */
#define BLOCKED_WRITE_TIMEOUT span_s(10)
/* How long the services that use a database may take to stop before its sessions are ended. */
#define SESSION_GRACE_TIME span_s(2)
#define TICK_INTERVAL      span_ms(500)
#define HUNG_KILL_TIMEOUT  span_s(3) /* The time for haven-data to kill a hung primary. */

struct database_resource {
        struct resource r;
        /* The supervisor of haven-data. NULL if this node has no copy, or before the first call of
         * database_resource_set_replication(). */
        struct data_helper *helper;
        /* The configuration from which haven-data's settings were built. */
        const struct config *settings_source;
        uint64_t named_nodes; /* A bit mask of the nodes whose names are in haven-data's settings. */
        struct data_node node[NODES_MAX];
        struct replication_instructions instructions; /* The desired state according to the cluster. */
        bool shut_down;      /* The server must be shut down completely, instead of running as a replica. */
        bool users_stopping; /* The resources that use the data are being stopped. */
        instant users_stopping_since;      /* When `users_stopping` became true. */
        struct data_desired_state desired; /* The last desired state that was sent to haven-data. */
        uint32_t command_count;
        /* The number (`order`) of the first command that asked haven-data for the current goal: primary,
         * replica or down. A report with a lower number was sent before haven-data knew that goal. */
        uint64_t goal_command_id;
        struct replica_view view;
        struct replica_health health;
        struct replica_placement placement;
        struct replica_switchover switchover;
        struct hang_detector hang;
        struct epoch hung_epoch; /* The last epoch whose primary was declared hung. */
        struct loop_timer *tick;
        struct resource_cgroup_waiter *cgroup_waiter;
        char cgroup[CGROUP_PATH_SIZE];
};

static struct database_resource *as_database_resource(struct resource *r)
{
        return (struct database_resource *)r;
}

static struct epoch resource_epoch(const struct resource *r)
{
        return (struct epoch){.term = r->epoch.term, .n = r->epoch.n};
}

/* --- Commands to haven-data --- */

static const struct config_group *find_group(const struct resource *r)
{
        const struct config *c = r->context->setup.config;
        int g = config_find_group(c, r->group);

        return g < 0 ? nullptr : &c->group[g];
}

/* Returns a bit mask of the nodes whose names haven-data needs. These are the group's nodes, and any former
 * node of the group that is still recorded as a synchronous replica or must still confirm the primary's
 * writes (replication rule K2). haven-data needs the name of a former node to remove it from the database's
 * list of synchronous replicas. */
static uint64_t nodes_named_in_helper_settings(const struct database_resource *db,
                                               const struct config_group *g)
{
        uint64_t nodes = db->instructions.sync_set | db->instructions.wait | db->view.status.waits;

        for (size_t i = 0; i < g->node_count; i++)
                nodes |= 1ULL << g->node[i];
        return nodes;
}

/* Updates the names and addresses of the nodes. A node that is no longer in the configuration keeps its
 * previous name. */
static void update_node_names(struct database_resource *db, const struct config_group *g)
{
        const struct config *config = db->r.context->setup.config;

        db->named_nodes = nodes_named_in_helper_settings(db, g);
        for (size_t i = 0; i < config->node_count; i++) {
                const struct config_node *n = &config->node[i];
                const struct ip *ip = config_replication_ip(&db->r.config, n);
                if (!(db->named_nodes >> i & 1))
                        memset(&db->node[i], 0, sizeof(db->node[i]));
                if (!(db->named_nodes >> i & 1) || !n->name[0])
                        continue;
                text_copy(db->node[i].name, DATA_NAME_SIZE, n->name);
                if (ip)
                        ip_format(ip, db->node[i].address);
                db->node[i].local[0] = '\0';
                if (ip && (int)i == db->r.context->setup.self && !ip_equal(config_local_ip(n, ip), ip))
                        ip_format(config_local_ip(n, ip), db->node[i].local);
        }
}

/* Adds the settings for DRBD. Managing the kernel device requires root, and haven-data must know which file
 * system the group mounts on the device. */
static void add_drbd_settings(const struct database_resource *db, struct data_settings *s)
{
        const struct config_group *g = find_group(&db->r);

        if (db->r.config.kind != RESOURCE_DRBD)
                return;
        text_copy(s->user, sizeof(s->user), "root");
        text_copy(s->disk, sizeof(s->disk), db->r.config.drbd.disk);
        s->keep = db->r.config.drbd.keep;
        const struct config_resource *mounted = g ? config_first_filesystem(g) : nullptr;
        if (mounted)
                text_copy(s->filesystem, sizeof(s->filesystem),
                          mounted->filesystem.fstype[0] ? mounted->filesystem.fstype : "ext4");
}

static void build_helper_settings(const struct database_resource *db, struct data_settings *s)
{
        const struct resource *r = &db->r;
        const struct engine_setup *setup = &r->context->setup;

        memset(s, 0, sizeof(*s)); /* The settings are compared byte by byte. */
        data_settings_from_config(s, setup->config, find_group(r), &r->config);
        text_copy(s->group, sizeof(s->group), r->group);
        text_copy(s->secret, sizeof(s->secret), setup->data_secret);
        text_format(s->memory, sizeof(s->memory), "%s/%s.%s/memory", setup->data_dir, r->group,
                    r->config.name);
        s->self = (uint8_t)setup->self;
        memcpy(s->node, db->node, sizeof(db->node));
        add_drbd_settings(db, s);
}

static enum data_start_mode convert_bootstrap_mode(enum initial_data begin)
{
        switch (begin) {
        case INITIAL_DATA_EMPTY: return DATA_START_EMPTY;
        case INITIAL_DATA_CHOSEN: return DATA_START_FORCED;
        default: return DATA_START_VERIFIED;
        }
}

/* Returns true if haven-data may abort, with an error, the writes that are waiting for a replica's
 * confirmation.
 *
 * This is necessary while the resources that use the data are being stopped. At that stage, this node may no
 * longer ask the leader to remove a failed replica from the synchronous set (rule 12). A process whose write
 * waits for that replica would therefore block forever and could not be stopped. The writes are given up once
 * the lease has expired, the cluster has issued a newer epoch, or the stop has lasted for
 * BLOCKED_WRITE_TIMEOUT. Aborting them is safe, because they have not been acknowledged. */
static bool may_abort_pending_writes(const struct database_resource *db)
{
        instant now = instant_now();

        return db->users_stopping && resource_should_be_primary(&db->r) &&
               (instant_reached(now, db->r.context->lease_end) ||
                epoch_compare(db->instructions.epoch, resource_epoch(&db->r)) > 0 ||
                instant_reached(now, instant_add(db->users_stopping_since, BLOCKED_WRITE_TIMEOUT)));
}

/* Returns the number of seconds by which this node's replica must delay applying changes, as configured for a
 * delayed replica. Returns 0 while the replica is still recorded as synchronous (replication rule K9). */
static uint32_t replica_delay_seconds(const struct database_resource *db)
{
        int self = db->r.context->setup.self;

        if (!(db->instructions.asynchronous >> self & 1))
                return 0;
        return (uint32_t)(config_replica_for_node(&db->r.config, db->node[self].name).delay.us /
                          span_s(1).us);
}

static struct data_desired_state build_desired_state(const struct database_resource *db)
{
        const struct replication_instructions *k = &db->instructions;
        struct data_desired_state w = {.goal = db->shut_down ? DATA_GOAL_DOWN : DATA_GOAL_REPLICA,
                                       .epoch = k->epoch,
                                       .owner = k->upstream == NODE_NONE ? DATA_NO_NODE : k->upstream,
                                       .set = k->sync_set,
                                       .serial = k->serial,
                                       .committed = k->sync_set != 0,
                                       .mark = k->may_mark,
                                       .strict = k->strict,
                                       .asynchronous = k->asynchronous,
                                       .delay = replica_delay_seconds(db),
                                       .alone = db->r.maintenance,
                                       .manual_restart = config_as_database(&db->r.config)->manual_restart,
                                       .lost = may_abort_pending_writes(db),
                                       .switchover = db->switchover.epoch,
                                       .hung = db->hung_epoch,
                                       .source = k->source == NODE_NONE ? 0 : UINT64_C(1) << k->source,
                                       .choice = k->data_choice,
                                       .stale = k->stale,
                                       .superseded = k->superseded,
                                       .slow = k->slow,
                                       .has_older_peer = k->has_older_peer,
                                       .lineage = k->lineage,
                                       .unconfirmed = k->unconfirmed,
                                       .begin = convert_bootstrap_mode(k->initial_data)};

        snprintf(w.document, sizeof(w.document), "%08x%02x%08x", k->version.term, k->version.author,
                 k->version.n);
        if (!resource_should_be_primary(&db->r))
                return w;
        w.goal = DATA_GOAL_PRIMARY;
        w.epoch = resource_epoch(&db->r);
        w.owner = (uint8_t)db->r.context->setup.self;
        w.evict = db->users_stopping &&
                  instant_reached(instant_now(), instant_add(db->users_stopping_since, SESSION_GRACE_TIME));
        w.moving = db->view.status.out_of_service &&
                   (db->users_stopping || epoch_compare(k->epoch, w.epoch) > 0);
        w.stays = db->placement.stays;
        w.wait = k->wait;
        w.may_join = k->may_join;
        return w;
}

static bool is_same_desired_state(const struct data_desired_state *a, const struct data_desired_state *b)
{
        return a->goal == b->goal && epoch_equal(a->epoch, b->epoch) && a->owner == b->owner &&
               a->wait == b->wait && a->may_join == b->may_join && a->set == b->set &&
               a->serial == b->serial && a->committed == b->committed && a->mark == b->mark &&
               a->begin == b->begin && a->alone == b->alone && a->lost == b->lost && a->evict == b->evict &&
               a->manual_restart == b->manual_restart && epoch_equal(a->switchover, b->switchover) &&
               epoch_equal(a->hung, b->hung) && a->strict == b->strict &&
               a->asynchronous == b->asynchronous && a->delay == b->delay &&
               epoch_equal(a->choice, b->choice) && a->stale == b->stale && a->source == b->source &&
               a->superseded == b->superseded && a->moving == b->moving && a->stays == b->stays &&
               a->slow == b->slow && a->has_older_peer == b->has_older_peer && a->lineage == b->lineage &&
               a->unconfirmed == b->unconfirmed && strcmp(a->document, b->document) == 0;
}

static bool is_same_goal(const struct data_desired_state *a, const struct data_desired_state *b)
{
        return a->goal == b->goal && (a->goal != DATA_GOAL_PRIMARY || epoch_equal(a->epoch, b->epoch));
}

/* Each command to haven-data has a number (`order`), which haven-data repeats in its reports. The low 32 bits
 * are a counter. The bits above them hold the low REVISION_BITS bits of `instructions.revision`, so that a
 * report also shows which revision of the cluster's instructions it answers. No more bits are used, because
 * JSON numbers are exact only up to 53 bits. */
#define REVISION_BITS 20
#define REVISION_MASK ((1U << REVISION_BITS) - 1)

static uint64_t next_command_id(struct database_resource *db)
{
        return (uint64_t)(db->instructions.revision & REVISION_MASK) << 32 | ++db->command_count;
}

static uint32_t sequence_from_command_id(uint64_t order)
{
        return (uint32_t)order;
}

static uint32_t revision_from_command_id(const struct database_resource *db, uint64_t order)
{
        uint32_t now = db->instructions.revision;

        return now - ((now - (uint32_t)(order >> 32)) & REVISION_MASK);
}

static void send_desired_state(struct database_resource *db)
{
        struct data_desired_state want = build_desired_state(db);

        /* A report counts as settled only if it answers the current revision (replication rule K14). */
        if (!db->helper || (db->command_count && is_same_desired_state(&want, &db->desired) &&
                            (want.owner != DATA_NO_NODE ||
                             revision_from_command_id(db, db->desired.order) == db->instructions.revision)))
                return;
        want.order = next_command_id(db);
        if (!db->command_count || !is_same_goal(&want, &db->desired))
                db->goal_command_id = want.order;
        db->desired = want;
        data_helper_set_desired_state(db->helper, &want);
}

/* --- Reports from haven-data --- */

static bool has_stepped_down(const struct database_resource *db)
{
        const struct epoch left = db->view.status.left;

        return db->view.has_report && !epoch_is_none(left) &&
               epoch_compare(left, resource_epoch(&db->r)) >= 0;
}

/* Returns true if the server may keep accepting writes although haven has not made it the primary. This
 * applies to a server that was already running before haven began to manage it. Such a server keeps serving
 * until the cluster assigns the group to a node, but does not count as the primary of any epoch (see
 * step_toward_goal() in src/database/iteration.c). The exception does not apply to a server that has
 * ever been the cluster's primary, or that must replicate from another node. */
static bool may_serve_before_first_assignment(const struct database_resource *db)
{
        const struct data_observed_state *is = &db->view.status;

        return db->desired.goal == DATA_GOAL_REPLICA && db->desired.owner == DATA_NO_NODE &&
               epoch_is_none(is->left) &&
               (is->data == DATA_REPLICA_UNVERIFIED || is->data == DATA_REPLICA_EMPTY);
}

/* Returns true if the resource counts as stopped. That is the case when haven-data has received the command
 * to step down or shut down, and reports that the server is not the primary of any epoch. The server itself
 * can still be running, for example as a replica. */
static bool has_stopped(const struct database_resource *db)
{
        const struct data_observed_state *is = &db->view.status;

        return db->view.has_report &&
               sequence_from_command_id(is->order) >= sequence_from_command_id(db->goal_command_id) &&
               epoch_is_none(is->epoch) &&
               (is->role != DATA_ROLE_PRIMARY || may_serve_before_first_assignment(db));
}

static void report_state_from_helper_status(struct database_resource *db)
{
        struct resource *r = &db->r;
        const struct data_observed_state *is = &db->view.status;
        bool leads =
                (is->role == DATA_ROLE_PRIMARY || is->suspended) && epoch_equal(is->epoch, resource_epoch(r));

        if (r->state == RESOURCE_STOPPING && has_stopped(db))
                resource_report(r, RESOURCE_EV_STOPPED, "%s", is->text);
        else if (resource_should_be_primary(r) && has_stepped_down(db))
                resource_report(r, RESOURCE_EV_PRIMARY_LOST, "%s",
                                is->text[0] ? is->text : "the server has stopped");
        else if (r->state == RESOURCE_STARTING && leads)
                resource_report(r, RESOURCE_EV_STARTED, "%s", is->text);
        else if (r->state == RESOURCE_PROBING && leads)
                resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", is->text);
}

static void on_helper_status(void *user, const struct data_observed_state *is)
{
        struct database_resource *db = user;

        db->view.has_report = true;
        db->view.reported_at = instant_now();
        db->view.revision = revision_from_command_id(db, is->order);
        if (is->suspended || db->view.status.suspended) /* This excuses the group's checks. */
                db->r.external_restart_end = is->suspended ? INSTANT_NEVER : instant_now();
        db->view.status = *is;
        replica_health_update(&db->health, &db->desired, is);
        db->view.loss_unknown &= !replica_health_update_losses(&db->health, is);
        hang_detector_on_status(&db->hang, is);
        replica_switchover_check_catch_up(&db->switchover, &db->r, &db->placement);
        report_state_from_helper_status(db);
        resource_report(&db->r, RESOURCE_EV_REPLICA_STATUS, "%s", "");
}

static void on_helper_event(void *user, const char *text)
{
        struct database_resource *db = user;

        resource_report(&db->r, RESOURCE_EV_INFO, "%s", text);
}

static void on_helper_failure(void *user, const char *text)
{
        struct database_resource *db = user;

        /* Clear `stalled`, which means that haven-data's health query is waiting for the server's reply. That
         * query ended when haven-data exited. */
        db->view.status.stalled = false;
        db->view.status.probe_error[0] = '\0';
        db->hang.report_age = SPAN_ZERO;
        /* If haven-data has exited without ever reporting, it could not start, and has already logged the
         * reason itself. */
        if (!db->view.has_report)
                return;
        log_warning("%s %s: %s; starting it again", db->r.ops->name, db->r.config.name, text);
}

static const struct data_helper_callbacks helper_callbacks = {
        .on_status = on_helper_status, .on_event = on_helper_event, .on_failure = on_helper_failure};

/* --- Hung primaries --- */

static bool is_declared_hung(const struct database_resource *db)
{
        return !epoch_is_none(db->hung_epoch) && epoch_equal(db->hung_epoch, resource_epoch(&db->r));
}

/* haven-data starts the server again. */
static void kill_replica_if_it_needs_restart(struct database_resource *db)
{
        struct resource *r = &db->r;

        if (r->state != RESOURCE_STOPPED || r->maintenance || !db->cgroup[0] ||
            !hang_detector_needs_restart(r) || !hang_detector_has_timed_out(&db->hang, r))
                return;
        db->hang.stall_time = SPAN_ZERO;
        resource_report(r, RESOURCE_EV_INFO, "restarting the replica, which cannot serve clients: %s",
                        hang_detector_probe_error(r));
        data_kill_processes(db->cgroup, db->r.group, db->r.config.name);
}

/* Kills a hung primary, but only if a replica can take over or a restart is known to help. Otherwise the kill would only add crash recovery
 * to the outage. */
static void check_for_hang(struct database_resource *db)
{
        struct resource *r = &db->r;
        const char *error = hang_detector_probe_error(r);

        hang_detector_tick(&db->hang, r, db->helper, db->placement.has_alternative);
        db->view.unresponsive = hang_detector_suspects_hang(&db->hang, r);
        kill_replica_if_it_needs_restart(db);
        if (!db->view.unresponsive || !(db->placement.has_alternative || hang_detector_needs_restart(r)) ||
            r->maintenance || is_declared_hung(db))
                return;
        if (r->state == RESOURCE_STARTED && hang_detector_decide_failover(&db->hang, r)) {
                db->hung_epoch = resource_epoch(r);
                if (error != nullptr)
                        resource_report(r, RESOURCE_EV_PRIMARY_LOST,
                                        "cannot serve clients, so haven kills it: %s", error);
                else
                        resource_report_phrase(
                                r, RESOURCE_EV_PRIMARY_LOST,
                                "did not respond within the time set by 'hang-timeout', so haven kills it");
        } else if (r->state == RESOURCE_STOPPING && error == nullptr && r->config.status_timeout.us > 0 &&
                   !epoch_is_none(db->view.status.epoch) &&
                   epoch_equal(db->view.status.epoch, resource_epoch(r))) {
                db->hung_epoch = resource_epoch(r);
                resource_set_timeout(r, HUNG_KILL_TIMEOUT);
                resource_report(
                        r, RESOURCE_EV_INFO,
                        "killing the server, because it does not respond and a replica is waiting to take over");
        }
        send_desired_state(db);
}

/* Reports a hung primary as stopped without waiting for its processes, which can survive SIGKILL while they
 * wait for a disk. The failover is safe anyway: the former primary cannot acknowledge a write without the
 * replica that takes over (replication rule K2). */
static void report_hung_primary_stopped(struct database_resource *db)
{
        data_kill_processes(db->cgroup, db->r.group, db->r.config.name);
        db->view.status.role = DATA_ROLE_FAILED;
        db->view.status.epoch = (struct epoch){0};
        text_copy(db->view.status.text, sizeof(db->view.status.text),
                  "the server or its disk does not respond");
        resource_report(&db->r, RESOURCE_EV_STOPPED, "had to be killed, because it did not stop normally");
}

static void on_tick(void *user)
{
        struct database_resource *db = user;

        loop_timer_set(db->tick, TICK_INTERVAL);
        replica_switchover_check_catch_up(&db->switchover, &db->r, &db->placement);
        if (db->helper)
                check_for_hang(db);
        /* A switchover is waiting for this replica to catch up. Send an event to make the group call
         * database_await_catch_up() again. If the replica is still lagging, that call sets
         * `primary_is_waiting` again. */
        if (db->switchover.primary_is_waiting) {
                db->switchover.primary_is_waiting = false;
                resource_report(&db->r, RESOURCE_EV_REPLICA_STATUS, "%s", "");
        }
}

/* --- Resource operations --- */

static int database_resource_init(struct resource *r)
{
        char root[CGROUP_PATH_SIZE] = "";

        if (r->context->setup.cgroup_root[0])
                text_format(root, sizeof(root), "%s.data", r->context->setup.cgroup_root);
        resource_cgroup_path(root, r->group, r->config.name, as_database_resource(r)->cgroup);
        /* DRBD needs no periodic timer. It has no server process that could hang, and its replica never has
         * to catch up before a switchover, because each write is applied before it is confirmed. */
        if (r->config.kind == RESOURCE_DRBD)
                return 0;
        as_database_resource(r)->view.loss_unknown = true;
        as_database_resource(r)->tick = loop_timer_new(r->context->setup.loop, on_tick, r);
        if (!as_database_resource(r)->tick)
                return -ENOMEM;
        loop_timer_set(as_database_resource(r)->tick, TICK_INTERVAL);
        return 0;
}

static void database_resource_destroy(struct resource *r)
{
        resource_cgroup_waiter_free(as_database_resource(r)->cgroup_waiter);
        data_helper_free(as_database_resource(r)->helper);
        loop_timer_free(as_database_resource(r)->tick);
}

static void cancel_wait_for_empty_cgroup(struct database_resource *db)
{
        resource_cgroup_waiter_free(db->cgroup_waiter);
        db->cgroup_waiter = nullptr;
}

/* Asks haven-data to make the server the primary. If a reload has just added the resource, haven-data is not
 * running yet, and the request is sent by the next call of database_resource_set_replication(). */
static void database_resource_start(struct resource *r)
{
        cancel_wait_for_empty_cgroup(as_database_resource(r));
        send_desired_state(as_database_resource(r));
        report_state_from_helper_status(as_database_resource(r));
}

static void database_resource_stop(struct resource *r)
{
        cancel_wait_for_empty_cgroup(as_database_resource(r));
        send_desired_state(as_database_resource(r));
        if (is_declared_hung(as_database_resource(r)))
                resource_set_timeout(r, HUNG_KILL_TIMEOUT);
        if (!as_database_resource(r)->helper)
                resource_report(r, RESOURCE_EV_STOPPED, "%s", "");
        else
                report_state_from_helper_status(as_database_resource(r));
}

/* Probes whether the server that an earlier haven-core has left running is still the primary. The answer
 * arrives in a report from the new haven-data, which takes over that server. The probe may take up to the
 * start timeout, because the new haven-data might first have to wait for the previous one to exit. */
static void database_resource_probe(struct resource *r)
{
        send_desired_state(as_database_resource(r));
        resource_set_timeout(r, r->config.start_timeout);
        if (!as_database_resource(r)->helper)
                resource_report(r, RESOURCE_EV_FOUND_STOPPED, "%s", "");
}

static void on_server_processes_killed(void *user)
{
        struct database_resource *db = user;
        const char *unit = UNIT_CGROUP(db->r.group, db->r.config.name);

        cancel_wait_for_empty_cgroup(db);
        if (liveness_cgroup_is_populated(unit))
                db->cgroup_waiter = resource_cgroup_waiter_new(db->r.context->setup.loop, unit,
                                                               on_server_processes_killed, db);
        else if (db->r.state == RESOURCE_STOPPING)
                resource_report(&db->r, RESOURCE_EV_STOPPED,
                                "had to be killed, because it did not stop normally");
}

static bool database_resource_on_timeout(struct resource *r)
{
        struct database_resource *db = as_database_resource(r);

        if (resource_should_be_primary(r)) {
                resource_report_phrase(
                        r, RESOURCE_EV_PRIMARY_LOST, "did not become the primary within start-timeout%s%s",
                        db->view.status.text[0] ? "; last status: " : "", db->view.status.text);
                return true;
        }
        if (r->state == RESOURCE_STOPPING && is_declared_hung(db)) {
                report_hung_primary_stopped(db);
                return true;
        }
        if (r->state != RESOURCE_STOPPING || !db->cgroup[0] || db->cgroup_waiter)
                return false;
        data_kill_processes(db->cgroup, db->r.group, db->r.config.name);
        resource_report_stop_timeout_kill(r);
        db->cgroup_waiter = resource_cgroup_waiter_new(r->context->setup.loop, db->cgroup,
                                                       on_server_processes_killed, db);
        resource_set_timeout(r, span_s(5));
        return db->cgroup_waiter != nullptr;
}

/* Shuts down the server and haven-data. The shutdown can continue after the resource has been freed. */
static void database_resource_teardown(struct resource *r)
{
        struct database_resource *db = as_database_resource(r);

        if (db->helper)
                data_helper_shut_down(db->helper, r->config.stop_timeout);
        db->helper = nullptr;
        db->command_count = 0;
        db->view = (struct replica_view){0};
        db->health = (struct replica_health){0};
        db->hang = (struct hang_detector){0};
}

static void update_helper_settings(struct database_resource *db, const struct config_group *g)
{
        struct resource *r = &db->r;
        struct data_settings *s = malloc(sizeof(*s));

        if (!s)
                return; /* The next call of database_resource_set_replication() tries again. */
        update_node_names(db, g);
        build_helper_settings(db, s);
        if (db->helper)
                data_helper_reconfigure(db->helper, s);
        else
                db->helper = data_helper_new(r->context, r->ops->name, db->cgroup, s, &helper_callbacks, db);
        db->view.helper = db->helper;
        db->settings_source = r->context->setup.config;
        explicit_bzero(s, sizeof(*s));
        free(s);
}

static void database_resource_set_replication(struct resource *r,
                                              const struct replication_instructions *instructions,
                                              bool shut_down, bool closes)
{
        struct database_resource *db = as_database_resource(r);
        const struct config_group *g = find_group(r);

        if (!instructions || !g) {
                database_resource_teardown(r);
                if (r->state == RESOURCE_STARTING)
                        resource_report(
                                r, RESOURCE_EV_START_REFUSED,
                                "this node has no copy of the data, because it is not among the group's configured nodes");
                return;
        }
        db->instructions = *instructions;
        db->shut_down = shut_down;
        db->users_stopping_since = closes && !db->users_stopping ? instant_now() : db->users_stopping_since;
        db->users_stopping = closes;
        if (!db->helper || db->settings_source != r->context->setup.config ||
            db->named_nodes != nodes_named_in_helper_settings(db, g))
                update_helper_settings(db, g);
        send_desired_state(db);
}

static int database_resource_reconfigure(struct resource *r, const struct config_resource *config)
{
        if (config->kind == RESOURCE_DRBD)
                r->config.drbd = config->drbd;
        else
                r->config.database = config->database;
        as_database_resource(r)->settings_source = nullptr;
        return 0;
}

static const char *database_resource_status_name(const struct resource *r)
{
        const struct database_resource *db = (const struct database_resource *)r;

        return r->state == RESOURCE_STOPPED && db->view.has_report &&
                               db->view.status.role == DATA_ROLE_REPLICA
                       ? "follows"
                       : nullptr;
}

static void database_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        if (!as_database_resource(r)->helper)
                return;
        replica_health_report_problems(&as_database_resource(r)->health, r, &as_database_resource(r)->desired,
                                       to);
        hang_detector_report_problems(&as_database_resource(r)->hang, r, to);
        replica_switchover_report_problems(&as_database_resource(r)->switchover, r, to);
}

static struct wait database_await_catch_up(struct resource *r, struct engine_epoch epoch)
{
        return replica_switchover_wait(&as_database_resource(r)->switchover, r,
                                       &as_database_resource(r)->placement);
}

void resource_set_replica_placement(struct resource *r, const struct replica_placement *placement)
{
        if (!resource_kind_is_database(r->config.kind))
                return;
        if (!epoch_equal(placement->switchover, as_database_resource(r)->placement.switchover))
                loop_timer_set_soon(as_database_resource(r)->tick);
        as_database_resource(r)->placement = *placement;
        replica_switchover_set_placement(&as_database_resource(r)->switchover, placement);
}

const struct replica_view *resource_get_replica_view(const struct resource *r)
{
        if (r->config.kind == RESOURCE_VOLUME)
                return volume_get_replica_view(r);
        return config_type_is_replicated(r->config.kind) ? &((const struct database_resource *)r)->view
                                                         : nullptr;
}

#define DATABASE_RESOURCE_OPS(called)                                                                        \
        {                                                                                                    \
                .name = (called),                                                                            \
                .size = sizeof(struct database_resource),                                                    \
                .init = database_resource_init,                                                              \
                .destroy = database_resource_destroy,                                                        \
                .start = database_resource_start,                                                            \
                .stop = database_resource_stop,                                                              \
                .probe = database_resource_probe,                                                            \
                .on_timeout = database_resource_on_timeout,                                                  \
                .reconfigure = database_resource_reconfigure,                                                \
                .teardown = database_resource_teardown,                                                      \
                .status_name = database_resource_status_name,                                                \
                .set_replication = database_resource_set_replication,                                        \
                .report_problems = database_resource_report_problems,                                        \
                .delays_switchover = database_await_catch_up,                                                \
        }

const struct resource_ops resource_ops_postgresql = DATABASE_RESOURCE_OPS("postgresql");
const struct resource_ops resource_ops_mariadb = DATABASE_RESOURCE_OPS("mariadb");
const struct resource_ops resource_ops_mysql = DATABASE_RESOURCE_OPS("mysql");
const struct resource_ops resource_ops_drbd = DATABASE_RESOURCE_OPS("drbd");
