/* Simulates replicating database engines and haven-data. database_invariants.c checks that no acknowledged
 * write is lost (invariant I6). */
#include "world/database.h"

#include "world/database_internal.h"
#include "world/timeline.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A replica counts as responsive for this long after it last confirmed writes to the primary. */
#define REPLICA_RESPONSE_TIMEOUT_US 150000
/* haven-data repeats an unchanged status report to haven-core at this interval. */
#define REPORT_INTERVAL_US 200000
/* The primary's commits begin to wait for a joining replica once that replica lags by at most this many
 * writes. */
#define REPLICA_JOIN_LAG_MAX_WRITES 4

static struct sim_database *get_database(const struct world *w, uint8_t group, uint8_t node)
{
        return &w->databases[group].database[node];
}

/* Iterates over the node's databases: `for (e = NULL; (e = next_database(w, node, e)) != NULL;)`. */
static struct sim_database *next_database(const struct world *w, uint8_t node,
                                          const struct sim_database *before)
{
        uint8_t group = before ? (uint8_t)(before->all->group + 1) : 0;

        return group < w->config.replicated ? get_database(w, group, node) : nullptr;
}

/* Returns the maximum delay between a core and haven-data, in microseconds. */
static uint32_t max_ipc_delay_us(const struct world *w)
{
        return w->config.slow_databases ? 120000 : 10000;
}

static uint64_t node_bit(uint8_t node)
{
        return 1ULL << node;
}

enum replica_data_state sim_db_probe_data_state(const struct sim_database *e)
{
        const struct data_marker *mark = &e->data.marker, *memory = &e->recorded_marker;

        if (!e->data.exists)
                return memory->exists ? REPLICA_DATA_STALE : REPLICA_DATA_NONE;
        if (!mark->exists || !memory->exists)
                return memory->exists ? REPLICA_DATA_STALE : REPLICA_DATA_UNMARKED;
        return !e->is_unproven && epoch_equal(mark->epoch, memory->epoch) && mark->serial == memory->serial &&
                               timeline_contains(&e->all->history, e->data.position, e->recorded_position)
                       ? REPLICA_DATA_MARKED
                       : REPLICA_DATA_STALE;
}

static void trace_database(const struct world *w, const struct sim_database *db, const char *what)
{
        if (w->config.trace)
                fprintf(w->config.trace,
                        "[%10.3f] %s: the database of group%u %s (at %u.%u, epoch %u.%u, waits %llx)\n",
                        (double)w->now / 1000, world_node_name(w, db->node), db->all->group, what,
                        db->data.position.timeline, db->data.position.offset, db->epoch.term, db->epoch.n,
                        (unsigned long long)db->awaited);
}

/* --- The primary --- */

static void set_awaited_replicas(struct sim_database *db, uint64_t nodes)
{
        for (uint64_t new = nodes & ~db->awaited; new; new &= new - 1)
                db->catch_up_offset[__builtin_ctzll(new)] = db->data.position.offset;
        db->awaited = nodes;
}

static bool is_replica_responsive(const struct world *w, const struct sim_database *db, uint8_t node)
{
        return w->now - db->last_confirmed_at[node] < REPLICA_RESPONSE_TIMEOUT_US;
}

static uint32_t confirmed_position(const struct sim_database *db, uint8_t node)
{
        struct timeline_position p = db->confirmed[node];

        return db->last_confirmed_at[node] && timeline_contains(&db->all->history, db->data.position, p)
                       ? p.offset
                       : 0;
}

/* Updates the replicas that must confirm a write before the primary acknowledges it. A replica in `may_join`
 * is added once it has nearly caught up, and stays until the core removes it. */
static void update_awaited_replicas(struct world *w, struct sim_database *db)
{
        uint64_t nodes = db->applied.wait & ~db->applied.may_join;

        for (uint64_t left = db->applied.wait & db->applied.may_join; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (db->awaited & node_bit(node) ||
                    (is_replica_responsive(w, db, node) &&
                     confirmed_position(db, node) + REPLICA_JOIN_LAG_MAX_WRITES >= db->data.position.offset))
                        nodes |= node_bit(node);
        }
        world_check_awaited_replicas(w, db->node, nodes);
        set_awaited_replicas(db, nodes);
}

static void simulate_writes(struct world *w, struct sim_database *db)
{
        uint32_t kept = db->data.position.offset + world_random(w, 4);

        db->data.position.offset = kept;
        /* An engine that can wait for only one replica acknowledges nothing while it has to wait for two. */
        if (w->config.one_sync_replica && __builtin_popcountll(db->awaited) > 1)
                return;
        for (uint64_t left = db->awaited; left; left &= left - 1) {
                uint32_t theirs = confirmed_position(db, (uint8_t)__builtin_ctzll(left));
                kept = theirs < kept ? theirs : kept;
        }
        if (kept > db->acknowledged && (db->awaited || !db->applied.strict))
                sim_db_acknowledge_write(w, db, kept);
}

static void stop_primary(struct world *w, struct sim_database *db, const char *why)
{
        if (!db->is_primary)
                return;
        trace_database(w, db, why);
        db->is_primary = false;
        db->ended_epoch = db->epoch;
        db->awaited = 0;
        db->session++;
}

static void write_data_marker(struct sim_database *db)
{
        db->data.marker = db->recorded_marker =
                (struct data_marker){true, db->applied.epoch, db->applied.serial};
        db->is_unproven = false;
        db->recorded_position = db->data.position;
}

/* Makes this database the primary. Returns false if the epoch has already ended here, or if the data is not
 * eligible for a promotion. */
static bool promote_to_primary(struct world *w, struct sim_database *db)
{
        if (epoch_compare(db->applied_epoch, db->ended_epoch) <= 0 ||
            w->machine[db->node].faults.promotion_fails ||
            (db->applied.initial_data == INITIAL_DATA_MARKED &&
             sim_db_probe_data_state(db) != REPLICA_DATA_MARKED))
                return false;
        if (!db->data.exists && db->applied.initial_data == INITIAL_DATA_EMPTY && db->recorded_marker.exists)
                return false;
        db->data.exists = true;
        /* Mark the data as belonging to the cluster before accepting any write. Otherwise a new, empty
         * database could later replace this one. */
        if (db->applied.may_mark)
                write_data_marker(db);
        memset(db->last_confirmed_at, 0, sizeof(db->last_confirmed_at));
        db->awaited = 0;
        /* Even the first write must wait for the synchronous replicas (replication rule K4). */
        update_awaited_replicas(w, db);
        db->epoch = db->applied_epoch;
        db->acknowledged = db->data.position.offset;
        sim_db_check_promotion(w, db);
        timeline_fork(&db->all->history, &db->data.position);
        db->is_primary = true;
        trace_database(w, db, "leads");
        return true;
}

static struct sim_group_state *get_group_state(const struct world *w, const struct sim_database *db)
{
        return &w->machine[db->node].held[db->all->group];
}

static void report_group_result(struct world *w, const struct sim_database *db, enum cluster_event_type kind,
                                span more)
{
        world_schedule_event(w, span_add(more, span_us(world_random(w, 2000))),
                             (struct sim_event){.type = SIM_EV_GROUP_RESULT,
                                                .node = db->node,
                                                .incarnation = get_group_state(w, db)->job,
                                                .serial = (uint32_t)w->machine[db->node].incarnation,
                                                .group = db->all->group,
                                                .epoch = get_group_state(w, db)->epoch,
                                                .result = kind});
}

/* Promotes the database, and reports the outcome to haven-core as the result of starting the group. The group
 * counts as started only when all its resources have started, so the database may accept writes long before
 * that. */
static void try_promotion(struct world *w, struct sim_database *db)
{
        /* the engine is still the primary under an earlier epoch */
        if (db->is_primary && !epoch_equal(db->epoch, db->applied_epoch)) {
                stop_primary(w, db, "stops as primary because the epoch has changed");
                db->busy_until = w->now + world_random(w, 20000);
        }
        bool leads = db->is_primary || (w->now >= db->busy_until && promote_to_primary(w, db));
        if (db->start_reported || (!leads && w->now < db->busy_until))
                return;
        db->start_reported = true;
        if (leads)
                report_group_result(w, db, CLUSTER_EV_STARTED, w->machine[db->node].faults.start_delay);
        else
                report_group_result(w, db, CLUSTER_EV_EPOCH_ENDED, SPAN_ZERO);
}

/* --- A replica --- */

static bool is_reachable(const struct world *w, const struct sim_database_group *all, uint8_t from,
                         uint8_t to)
{
        return !world_all_links_cut(w, from, to) && !world_all_links_cut(w, to, from) && !all->cut[from][to];
}

static bool is_off_or_paused(const struct machine *m)
{
        return !m->powered || (m->paused && m->supervisor_paused);
}

static bool is_fetching(const struct sim_database *db)
{
        return !db->applied_primary && db->applied.revision && db->applied.source != NODE_NONE;
}

/* Returns whether the position can be compared with that of another replica (replication rule K14). */
static bool is_settled(const struct world *w, const struct sim_database *db)
{
        if (db->is_primary || db->applied_primary || db->applied.upstream != NODE_NONE || !db->data.exists ||
            w->now < db->busy_until)
                return false;
        if (!is_fetching(db))
                return true;
        const struct sim_database *source = &db->all->database[db->applied.source];
        return !is_off_or_paused(&w->machine[source->node]) &&
               is_reachable(w, db->all, db->node, source->node) && source->data.exists &&
               timeline_contains(&db->all->history, source->data.position, db->data.position);
}

/* `owner` is the primary, or the replica from which this one fetches its missing writes. */
static void replicate_from_primary(struct world *w, struct sim_database *e, uint8_t owner)
{
        const struct sim_database *o = &e->all->database[owner];

        if (!(is_fetching(e) ? o->data.exists : o->is_primary) || is_off_or_paused(&w->machine[owner]) ||
            !is_reachable(w, e->all, e->node, owner) || w->now < e->busy_until)
                return;
        /* Ignore instructions that are older than those last followed. Returning to an earlier primary would
         * roll back writes that this replica has confirmed to the newer primary (replication rule K8). */
        if (version_compare(e->applied.version, e->upstream_version) < 0)
                return;
        e->upstream_version = e->applied.version;
        struct timeline_position both =
                timeline_common_ancestor(&e->all->history, e->data.position, o->data.position);
        /* Initialize a replica that has no data, or roll back the writes that the primary lacks (replication
         * rule K8). */
        if (!e->data.exists || both.offset < e->data.position.offset) {
                if (e->data.exists)
                        trace_database(w, e, "discards its unreplicated writes");
                /* Keep the marker that identifies the data as valid, because the rollback discards no
                 * acknowledged write. */
                struct data_marker mark = sim_db_probe_data_state(e) == REPLICA_DATA_MARKED
                                                  ? e->data.marker
                                                  : (struct data_marker){0};
                e->data = (struct database_files){.exists = true, .position = both, .marker = mark};
                if (mark.exists)
                        e->recorded_position = both;
                e->session++;
                e->busy_until = w->now + world_random(w, 60000);
                return;
        }
        e->data.position = timeline_position_at(&e->all->history, o->data.position,
                                                e->data.position.offset + world_random(w, 8));
        world_schedule_event(
                w, world_random_span(w, w->config.delay_min, w->config.delay_max),
                (struct sim_event){.type = SIM_EV_DB_CONFIRM,
                                   .node = owner,
                                   .from = e->node,
                                   .group = e->all->group,
                                   .serial = e->session,
                                   .epoch = {e->data.position.timeline, e->data.position.offset}});
}

void sim_db_on_replica_confirmation(struct world *w, const struct sim_event *h)
{
        struct sim_database *db = get_database(w, h->group, h->node);

        if (!db->is_primary || !is_reachable(w, db->all, h->node, h->from) ||
            h->serial < db->session_of[h->from])
                return;
        db->session_of[h->from] = h->serial;
        db->confirmed[h->from] = (struct timeline_position){h->epoch.term, h->epoch.n};
        db->last_confirmed_at[h->from] = w->now;
}

/* --- haven-data, between the core and the engine --- */

static void send_replication_instructions(struct world *w, const struct machine *m, struct sim_database *db)
{
        if (machine_group_index(w, m, db->all->group) < 0)
                return;
        struct replication_instructions now = cluster_replication_instructions(m->cluster, db->all->group);
        if (db->sent_incarnation == m->incarnation && db->sent.revision == now.revision &&
            db->sent_primary == db->wants_primary && epoch_equal(db->sent_epoch, db->wanted_epoch))
                return;
        if (db->arrives_at <= w->now)
                db->arrives_at = w->now + world_random(w, max_ipc_delay_us(w));
        db->sent = now;
        db->sent_incarnation = m->incarnation;
        db->sent_primary = db->wants_primary;
        db->sent_epoch = db->wanted_epoch;
}

void sim_db_send_instructions(struct world *w, struct machine *m)
{
        for (struct sim_database *db = nullptr; (db = next_database(w, machine_index(w, m), db)) != nullptr;)
                send_replication_instructions(w, m, db);
}

/* As in src/database/iteration.c. */
static void adopt_lineage(struct sim_database *db)
{
        if (db->recorded_lineage == db->applied.lineage || (!db->recorded_marker.exists && db->applied.stale))
                return;
        db->recorded_lineage = db->applied.lineage;
        db->is_unproven = db->recorded_marker.exists;
        db->is_reverted = false;
}

static void apply_replication_instructions(struct world *w, const struct machine *m, struct sim_database *db)
{
        if (!m->core_up || db->sent_incarnation != m->incarnation || w->now < db->arrives_at)
                return; /* the previous instructions stay in effect */
        if (db->applied_primary && !db->sent_primary)
                db->busy_until = w->now + world_random(w, 30000);
        /* Record the write position that each joining replica must reach to become synchronous. Every attempt
         * to join needs a new position, even if the primary was already waiting for that replica (replication
         * rule K1). */
        for (uint64_t new = db->sent.may_join & ~db->applied.may_join; new; new &= new - 1)
                db->catch_up_offset[__builtin_ctzll(new)] = db->data.position.offset;
        db->applied = db->sent;
        db->applied_primary = db->sent_primary;
        db->applied_epoch = db->sent_epoch;
        db->applied_incarnation = db->sent_incarnation;
        adopt_lineage(db);
        if (!db->applied_primary)
                stop_primary(w, db, "is demoted");
        if (db->applied.may_mark && db->data.exists && (db->is_primary || !db->applied_primary)) {
                write_data_marker(db);
                sim_db_check_sync_set(w, db->all);
        }
}

static bool reports_equal(const struct primary_report *a, const struct primary_report *b)
{
        return a->revision == b->revision && a->awaited == b->awaited && a->caught_up == b->caught_up &&
               a->responsive == b->responsive;
}

static void send_status_report_to_core(struct world *w, const struct machine *m, struct sim_database *db)
{
        struct database_report *was =
                &db->report[(db->report_next + DATABASE_REPORT_RING_SIZE - 1) % DATABASE_REPORT_RING_SIZE];
        struct database_report r = {.state = sim_db_probe_data_state(db),
                                    .position = db->data.position,
                                    .lineage = db->recorded_lineage,
                                    .is_primary = db->is_primary,
                                    .epoch = db->epoch};

        if (!m->core_up)
                return;
        if (db->probe_incarnation != m->incarnation) {
                db->probe_incarnation = m->incarnation;
                db->probed_at = w->now + world_random(w, 300000);
        }
        if (w->now < db->probed_at)
                return;
        r.incarnation = m->incarnation;
        r.replicas.revision = db->applied_incarnation == m->incarnation ? db->applied.revision : 0;
        r.settled_revision = is_settled(w, db) ? r.replicas.revision : 0;
        r.replicas.awaited = db->awaited;
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (i == db->node || !is_replica_responsive(w, db, i))
                        continue;
                r.replicas.responsive |= node_bit(i);
                if (db->awaited & node_bit(i) && confirmed_position(db, i) >= db->catch_up_offset[i])
                        r.replicas.caught_up |= node_bit(i);
        }
        bool same = was->incarnation == r.incarnation && was->state == r.state && was->lineage == r.lineage &&
                    was->settled_revision == r.settled_revision && was->is_primary == r.is_primary &&
                    epoch_equal(was->epoch, r.epoch) && reports_equal(&was->replicas, &r.replicas);
        if (same && w->now - db->report_at < REPORT_INTERVAL_US)
                return;
        db->report_at = w->now;
        int64_t arrives = w->now + world_random(w, max_ipc_delay_us(w) / 2);
        db->report_arrives = arrives > db->report_arrives ? arrives : db->report_arrives;
        db->report[db->report_next % DATABASE_REPORT_RING_SIZE] = r;
        world_schedule_event(w, span_us(db->report_arrives - w->now),
                             (struct sim_event){.type = SIM_EV_DB_REPORT,
                                                .node = db->node,
                                                .group = db->all->group,
                                                .incarnation = m->incarnation,
                                                .serial = db->report_next++});
}

void sim_db_deliver_status_report(struct world *w, const struct sim_event *h)
{
        struct machine *m = &w->machine[h->node];
        const struct sim_database *db = get_database(w, h->group, h->node);
        struct database_report r = db->report[h->serial % DATABASE_REPORT_RING_SIZE];

        if (!m->core_up || h->incarnation != m->incarnation || r.incarnation != h->incarnation ||
            machine_group_index(w, m, h->group) < 0)
                return;
        if (m->paused) {
                world_schedule_event(w, span_ms(1), *h);
                return;
        }
        machine_process_event(w, m,
                              &(struct cluster_event){.type = CLUSTER_EV_REPLICA_STATE,
                                                      .group = h->group,
                                                      .replica_state = r.state,
                                                      .write_ms = m->faults.write_ms,
                                                      .lineage = r.lineage,
                                                      .settled_revision = r.settled_revision,
                                                      .position = r.position.offset});
        if (r.is_primary)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_PRIMARY_REPORT,
                                                              .group = h->group,
                                                              .epoch = r.epoch,
                                                              .primary_report = r.replicas});
}

void sim_db_on_tick(struct world *w, const struct sim_event *h)
{
        struct machine *m = &w->machine[h->node];
        struct sim_database *db = get_database(w, h->group, h->node);

        world_schedule_event(w, span_us(4000 + world_random(w, 16000)), *h);
        if (is_off_or_paused(m))
                return;
        apply_replication_instructions(w, m, db);
        if (db->applied_primary && !db->start_reported && !get_group_state(w, db)->waiting && m->core_up &&
            w->now >= db->probed_at)
                try_promotion(w, db);
        if (db->is_primary) {
                update_awaited_replicas(w, db);
                simulate_writes(w, db);
        } else if (!db->applied_primary && db->applied.upstream != NODE_NONE && db->applied.revision) {
                replicate_from_primary(w, db, db->applied.upstream);
        } else if (is_fetching(db)) {
                replicate_from_primary(w, db, db->applied.source);
        }
        if (sim_db_probe_data_state(db) == REPLICA_DATA_MARKED)
                db->recorded_position = db->data.position;
        send_status_report_to_core(w, m, db);
}

/* --- Requests from the core --- */

void sim_db_request_promotion(struct world *w, struct machine *m, uint8_t g, struct epoch epoch)
{
        struct sim_database *db = get_database(w, g, machine_index(w, m));

        db->wants_primary = true;
        db->wanted_epoch = epoch;
        db->start_reported = false;
}

void sim_db_request_demotion(struct world *w, struct machine *m, uint8_t g)
{
        get_database(w, g, machine_index(w, m))->wants_primary = false;
}

void sim_db_on_group_stopped(struct world *w, struct machine *m, uint8_t g)
{
        struct sim_database *db = get_database(w, g, machine_index(w, m));

        db->applied_primary = false;
        stop_primary(w, db, "has stopped");
}

/* --- Startup and shutdown --- */

void sim_db_power_off(struct world *w, struct machine *m)
{
        for (struct sim_database *db = nullptr;
             (db = next_database(w, machine_index(w, m), db)) != nullptr;) {
                stop_primary(w, db, "loses its power");
                db->session++;
                db->wants_primary = db->applied_primary = false;
                db->applied = (struct replication_instructions){.upstream = NODE_NONE};
                /* Keep the database down for long enough that the primary notices its absence, as with a real
                 * reboot. */
                db->busy_until = w->now + REPLICA_RESPONSE_TIMEOUT_US * 2;
        }
}

static void init_database_group(struct world *w, uint8_t g)
{
        struct sim_database_group *all = &w->databases[g];

        all->group = g;
        timeline_fork(&all->history, &(struct timeline_position){0, 0});
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                all->database[i].all = all;
                all->database[i].node = i;
                all->database[i].applied.upstream = NODE_NONE;
                world_schedule_event(w, span_us(world_random(w, 20000)),
                                     (struct sim_event){.type = SIM_EV_DB_TICK, .node = i, .group = g});
        }
}

void sim_db_create_all(struct world *w)
{
        if (!w->config.replicated)
                return;
        w->databases = calloc(w->config.replicated, sizeof(*w->databases));
        assert(w->databases);
        for (uint8_t g = 0; g < w->config.replicated; g++)
                init_database_group(w, g);
}

void sim_db_destroy_all(struct world *w)
{
        for (uint8_t g = 0; g < w->config.replicated; g++)
                timeline_tree_free(&w->databases[g].history);
        free(w->databases);
}

/* --- Faults --- */

void world_crash_database(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];
        struct sim_database *db;

        if (!w->config.replicated || !m->powered)
                return;
        db = get_database(w, 0, node);
        bool led = db->is_primary;
        stop_primary(w, db, "crashes");
        db->session++;
        db->busy_until = w->now + world_random(w, 100000);
        if (led && m->core_up && (m->held[0].exclusive || m->held[0].frozen) && !m->held[0].stopping &&
            epoch_equal(db->epoch, m->held[0].epoch))
                report_group_result(w, db, CLUSTER_EV_EPOCH_ENDED, SPAN_ZERO);
}

void world_cut_replication(struct world *w, uint8_t a, uint8_t b, bool cut)
{
        for (uint8_t g = 0; g < w->config.replicated; g++)
                w->databases[g].cut[a][b] = w->databases[g].cut[b][a] = cut;
}

void world_back_up_data(struct world *w, uint8_t node)
{
        if (!w->config.replicated)
                return;
        get_database(w, 0, node)->backup = get_database(w, 0, node)->data;
        get_database(w, 0, node)->has_backup = true;
}

bool world_restore_data(struct world *w, uint8_t node, bool nothing)
{
        struct sim_database *db = w->config.replicated ? get_database(w, 0, node) : nullptr;

        if (!db || w->machine[node].powered || (!nothing && !db->has_backup))
                return false;
        db->data = db->backup;
        if (nothing)
                db->data = (struct database_files){0};
        trace_database(w, db, nothing ? "has lost its data" : "was restored from a backup");
        return true;
}

void sim_db_erase_node_records(struct world *w, uint8_t node)
{
        for (struct sim_database *db = nullptr; (db = next_database(w, node, db)) != nullptr;) {
                db->recorded_marker = (struct data_marker){0};
                db->recorded_lineage = 0;
                db->is_unproven = false;
                db->upstream_version = (struct version){0};
                db->ended_epoch = (struct epoch){0};
                trace_database(w, db, "has lost its replication state");
        }
}

void world_allow_data_loss(struct world *w)
{
        if (w->config.replicated)
                w->databases->loss_accepted = true;
}

struct replication_instructions world_replication_instructions(const struct world *w, uint8_t node)
{
        return get_database(w, 0, node)->applied;
}

uint32_t world_acked_write_count(const struct world *w, uint8_t group)
{
        return w->databases[group].last_acked.offset;
}
