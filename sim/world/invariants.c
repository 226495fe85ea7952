/* Tracks which nodes really hold each group, checks the invariants of the cluster, and answers the queries of
 * world.h. */
#include "world/arbiter_model.h"
#include "world/database.h"
#include "world/migration.h"

#include <assert.h>
#include <string.h>

static const char *const violation_names[] = {
        [VIOLATION_TWO_OWNERS] = "two owners",
        [VIOLATION_NO_OWNER] = "no owner",
        [VIOLATION_NEEDLESS_MOVE] = "moved",
        [VIOLATION_TWO_LEADERS] = "two leaders",
        [VIOLATION_STATE_DIVERGED] = "document forked",
        [VIOLATION_CONSTRAINT] = "company",
        [VIOLATION_EPOCH_REUSED] = "revived",
        [VIOLATION_MESSAGE_STORM] = "storm",
        [VIOLATION_LOST_WRITE] = "lost",
};

const char *world_violation_name(enum violation v)
{
        return violation_names[v];
}

const char *world_node_name(const struct world *w, uint8_t node)
{
        return node < w->config.nodes ? w->settings[0][0].node_name[node] : "nobody";
}

void world_record_node_violation(struct world *w, enum violation v, const char *what, uint8_t a, uint8_t b)
{
        if (w->violations[v]++ == 0 && !w->violation[0])
                snprintf(w->violation, sizeof(w->violation), "seed %llu at %.3fms: %s: %s and %s",
                         (unsigned long long)w->config.seed, (double)w->now / 1000, what,
                         world_node_name(w, a), world_node_name(w, b));
        if (w->config.trace)
                fprintf(w->config.trace, "[%10.3f] VIOLATION %s: %s and %s\n", (double)w->now / 1000, what,
                        world_node_name(w, a), world_node_name(w, b));
}

void world_record_violation(struct world *w, enum violation v, const char *what)
{
        if (w->violations[v]++ == 0 && !w->violation[0])
                snprintf(w->violation, sizeof(w->violation), "seed %llu at %.3fms: %s",
                         (unsigned long long)w->config.seed, (double)w->now / 1000, what);
        if (w->config.trace)
                fprintf(w->config.trace, "[%10.3f] VIOLATION %s\n", (double)w->now / 1000, what);
}

/* --- Holders --- */

/* Returns whether the machine really holds the group. If the supervisor is paused or gone, a group with only
 * an address stays held until the eBPF lease filter blocks the address. A group with exclusive data stays
 * held indefinitely. */
static bool holds_group(const struct world *w, const struct machine *m, uint8_t g)
{
        if (is_guest_group(w, g))
                return m->guest.runs;
        if (!m->powered || !m->held[g].exclusive)
                return false;
        /* The program that holds the lock stops using it when the lease ends, even if haven hangs. */
        if (g == WORLD_LOCK_INDEX)
                return instant_before(machine_clock(w, m), m->held[g].lease_gate_end);
        return !(m->supervisor_paused || m->held[g].orphan) || m->held[g].everywhere ||
               w->config.exclusive_data || instant_before(machine_clock(w, m), m->held[g].lease_gate_end);
}

int world_count_holders(const struct world *w, uint8_t g, uint8_t *ret_first, uint8_t *ret_second)
{
        int n = 0;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (!holds_group(w, &w->machine[i], g))
                        continue;
                *(n == 0 ? ret_first : ret_second) = i;
                n++;
        }
        return n;
}

/* Returns whether every node that runs the group started it with the setting `everywhere`. Only then may the
 * group run on several nodes at once. */
static bool all_started_as_everywhere(const struct world *w, uint8_t g)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (holds_group(w, &w->machine[i], g) && !w->machine[i].held[g].everywhere)
                        return false;
        return true;
}

/* Returns for how long the node held the group without a lease, between the last call of
 * world_update_time_stats() and `until`. */
static int64_t time_held_without_lease(const struct world *w, const struct machine *m, uint8_t g,
                                       int64_t until)
{
        bool held = m->powered && m->held[g].exclusive && !m->held[g].everywhere;
        int64_t from = held ? machine_to_world_time(m, m->shared_state.lease_end) : INT64_MAX;

        from = from > w->accounted ? from : w->accounted;
        return from < until ? until - from : 0;
}

bool world_node_serves_group(const struct world *w, uint8_t node, uint8_t g)
{
        const struct machine *m = &w->machine[node];

        return holds_group(w, m, g) && !m->held[g].starting && !m->held[g].stopping && !m->paused &&
               (!m->not_ready[g] || m->partial[g]) && !m->hidden;
}

static bool is_group_serving_clients(const struct world *w, uint8_t g)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (world_node_serves_group(w, i, g))
                        return true;
        return false;
}

span world_time_without_service(const struct world *w, uint8_t group)
{
        return span_us(w->unserved[group]);
}

/* Returns the time since the last acknowledged write if clients would notice it, and otherwise 0. */
static int64_t current_write_stall_us(const struct world *w, uint8_t g)
{
        int64_t gap = w->now - w->written_at[g];

        return gap > span_ms(150).us ? gap : 0;
}

void world_record_acked_write(struct world *w, uint8_t g)
{
        w->unwritten[g] += current_write_stall_us(w, g);
        w->written_at[g] = w->now;
}

span world_write_stall_time(const struct world *w, uint8_t group)
{
        return span_us(w->unwritten[group] + current_write_stall_us(w, group));
}

span world_group_started_at(const struct world *w, uint8_t node, uint8_t group)
{
        return span_us(w->machine[node].held[group].started);
}

uint64_t world_nodes_that_served(const struct world *w, uint8_t group)
{
        return w->servers[group];
}

uint32_t world_fence_attempt_count(const struct world *w)
{
        return w->fencings;
}

bool world_is_frozen(const struct world *w, uint8_t node, uint8_t group)
{
        return w->machine[node].powered && w->machine[node].held[group].frozen;
}

void world_update_time_stats(struct world *w, int64_t until)
{
        if (until == w->accounted)
                return;
        for (uint8_t g = 0; g < w->config.groups; g++) {
                uint8_t a, b;
                int n = world_count_holders(w, g, &a, &b);
                bool both = n > 1 && !all_started_as_everywhere(w, g);
                bool serving = is_group_serving_clients(w, g);
                for (uint8_t i = 0; serving && w->config.uses_epoch && i < w->config.nodes; i++)
                        w->machine[i].held[g].superseded = !world_node_serves_group(w, i, g);
                if (!serving)
                        w->unserved[g] += until - w->accounted;
                if (n == 0)
                        w->unheld[g] += until - w->accounted;
                else if (both)
                        w->split_time[g] += until - w->accounted;
                w->split_since[g] = both ? w->split_since[g] + until - w->accounted : 0;
                if (w->split_since[g] > w->longest_split)
                        w->longest_split = w->split_since[g];
                for (uint8_t i = 0; i < w->config.nodes; i++)
                        w->leaseless_time[g] += time_held_without_lease(w, &w->machine[i], g, until);
        }
        w->accounted = until;
}

/* Returns whether two voters have no link, because the configuration of one of them no longer lists the
 * other. */
static bool is_partitioned_by_config(const struct world *w, uint8_t from, uint8_t to)
{
        const struct machine *m = &w->machine[from];
        bool linked = m->configured_nodes & 1ULL << to && w->machine[to].configured_nodes & 1ULL << from;

        return !linked && m->core_up && cluster_is_voter(m->cluster, from) &&
               cluster_is_voter(m->cluster, to);
}

/* Returns the shortest heartbeat interval that the nodes may use. A longer delay counts as a missed
 * heartbeat. */
static int64_t min_heartbeat_us(const struct world *w)
{
        return w->config.tuning_round.us ? w->config.tuning_min_dead.us / 4 : w->config.heartbeat.us;
}

static bool is_any_node_cut_off(const struct world *w)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (w->machine[i].powered && (w->machine[i].paused || !w->machine[i].core_up))
                        return true;
                for (uint8_t j = 0; j < w->config.nodes; j++)
                        if (i != j && (world_all_links_cut(w, i, j) || is_partitioned_by_config(w, i, j) ||
                                       w->delay[i][j].us > min_heartbeat_us(w)))
                                return true;
        }
        return false;
}

void world_record_partition_time(struct world *w)
{
        if (is_any_node_cut_off(w))
                w->last_partition = w->now;
}

/* Returns whether the current or the previous voter list has an even size, so that the arbiter has a vote. */
static bool has_even_voter_count(const struct world *w, const struct document *d)
{
        uint64_t voters = d->voters ? d->voters : world_initial_members(w);

        return !__builtin_parityll(voters) || (d->old_voters && !__builtin_parityll(d->old_voters));
}

static bool has_weak_arbiter(const struct world *w)
{
        return w->settings[0][0].arbiter == CLUSTER_ARBITER_WEAK ||
               w->config.arbiter == &arbiter_changing_weak;
}

static bool uses_weak_arbiter(const struct world *w)
{
        if (!has_weak_arbiter(w))
                return false;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (has_even_voter_count(w, &w->machine[i].disk.document) ||
                    (w->machine[i].core_up &&
                     has_even_voter_count(w, cluster_document(w->machine[i].cluster))))
                        return true;
        return false;
}

/* Returns whether a second holder of the group is tolerated now instead of being a violation. It is tolerated
 * during and just after a partition or a pause, if the cluster has a weak arbiter (`none` or `ping`), which
 * cannot tell these from a node failure. It is never tolerated for exclusive data. */
static bool is_split_brain_tolerated(struct world *w, uint8_t g)
{
        world_record_partition_time(w);
        return uses_weak_arbiter(w) && (!w->config.exclusive_data || g == WORLD_LOCK_INDEX) &&
               w->last_partition >= 0 && w->now - w->last_partition <= w->max_dead.us;
}

/* Checks that the group has only one holder (invariant I1), and counts its moves. `takes` means that a node
 * has just taken the group. A second holder is reported only at that moment, because a split brain that was
 * tolerated when it began may persist while one node cannot stop the group. */
static void check_single_holder(struct world *w, uint8_t g, bool takes)
{
        uint8_t a = NODE_NONE, b = NODE_NONE;
        int n = world_count_holders(w, g, &a, &b);

        if (n > 0 && all_started_as_everywhere(w, g)) {
                w->moves[g] += takes;
                return;
        }
        if (n > 1 && takes && is_split_brain_tolerated(w, g))
                w->tolerated_splits++;
        else if (n > 1 && takes)
                world_record_node_violation(
                        w, VIOLATION_TWO_OWNERS,
                        g == WORLD_LOCK_INDEX ? "the lock" : w->settings[0][0].group[g].name, a, b);
        if (n >= 1 && w->last_holder[g] != a) {
                w->last_holder[g] = a;
                w->moves[g]++;
        }
}

void world_check_frozen_group_resume(struct world *w, const struct machine *m, uint8_t g, struct epoch epoch)
{
        if ((w->config.uses_epoch || sim_db_is_replicated(w, g)) &&
            !epoch_equal(epoch, m->held[g].first_epoch))
                world_record_node_violation(w, VIOLATION_EPOCH_REUSED,
                                            "a group that depends on its epoch resumes under another one",
                                            machine_index(w, m), NODE_NONE);
        /* With a weak arbiter, a resumable group does not wait to learn what the other side has done. A later
         * epoch can also stem from a split brain through which this node has kept the group (rule 25). */
        if ((m->held[g].superseded || !has_weak_arbiter(w)) && epoch_compare(w->served[g], epoch) > 0)
                world_record_node_violation(w, VIOLATION_EPOCH_REUSED,
                                            "a frozen group resumes after another node has served it",
                                            machine_index(w, m), NODE_NONE);
}

/* --- Placement constraints --- */

static bool holds_both_groups(const struct machine *m, uint8_t a, uint8_t b)
{
        return m->powered && m->held[a].exclusive && m->held[b].exclusive;
}

/* Checks the `apart` constraint, which forbids group0 and group2 on the same node. The check is skipped with
 * a weak arbiter, because one side of a partition does not know what runs on the other. */
static void check_apart_constraint(struct world *w, const struct machine *m)
{
        if (w->config.constraints & CONSTRAINT_APART && !uses_weak_arbiter(w) && holds_both_groups(m, 0, 2))
                world_record_node_violation(w, VIOLATION_CONSTRAINT, "group0 and group2 on one node",
                                            machine_index(w, m), NODE_NONE);
}

void world_check_start_order(struct world *w, const struct machine *m, uint8_t g)
{
        if (!(w->config.constraints & CONSTRAINT_AFTER) || g != 1 || uses_weak_arbiter(w))
                return;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].held[0].exclusive && !w->machine[i].held[0].starting)
                        return;
        /* If group0 is on a detached node, no havend runs there, so no node can know whether the group is
         * still running. */
        const struct document *d = cluster_document(m->cluster);
        const struct assignment *a = document_find_group_const(d, world_group_id(0));
        if (a && a->owner != NODE_NONE && d->member[a->owner].detached)
                return;
        /* If group0 stopped within about one failure timeout, this node could not have known of the stop. */
        if (w->now - w->holder_lost_at[0] > w->max_dead.us * 11 / 10)
                world_record_node_violation(w, VIOLATION_CONSTRAINT, "group1 started before group0",
                                            machine_index(w, m), NODE_NONE);
}

bool world_satisfies_constraints(const struct world *w)
{
        unsigned words = w->config.constraints;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                unsigned load = 0;
                for (uint8_t g = 0; g < w->config.groups; g++)
                        load += m->powered && m->held[g].exclusive;
                if (words & CONSTRAINT_SAME_NODE && m->powered &&
                    m->held[0].exclusive != m->held[1].exclusive)
                        return false;
                if ((words & CONSTRAINT_APART && holds_both_groups(m, 0, 2)) ||
                    (words & CONSTRAINT_CAPACITY && load > 2))
                        return false;
        }
        return !(words & CONSTRAINT_RESTART) || uses_weak_arbiter(w) || w->started[1] >= w->started[0];
}

void machine_set_group_held(struct world *w, struct machine *m, uint8_t g, bool held)
{
        bool takes = held && !m->held[g].exclusive;

        world_update_time_stats(w, w->now);
        if (m->held[g].exclusive && !held)
                w->holder_lost_at[g] = w->now;
        m->held[g].exclusive = held;
        m->held[g].releasing = false;
        m->held[g].orphan = false;
        m->held[g].lease_gate_end = m->shared_state.lease_end;
        check_single_holder(w, g, takes);
        if (takes)
                check_apart_constraint(w, m);
        sim_supervisor_update_deadline(w, m);
}

/* --- Leaders and the replicated state --- */

/* Checks that the term has no other leader. This is not checked with a weak arbiter, which may elect two
 * leaders in a partition. */
static void check_single_leader(struct world *w, const struct machine *m)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *other = &w->machine[i];
                if (other != m && other->core_up && other->shared_state.is_leader &&
                    other->shared_state.term == m->shared_state.term)
                        world_record_node_violation(w, VIOLATION_TWO_LEADERS, "two leaders of one term",
                                                    machine_index(w, m), i);
        }
}

static uint64_t hash_document(const struct document *d)
{
        uint64_t sum = 14695981039346656037ULL;

#define HASH_VALUE(value) (sum = (sum ^ (uint64_t)(value)) * 1099511628211ULL)
        for (uint8_t i = 0; i < d->member_count; i++) {
                HASH_VALUE(d->member[i].boot);
                HASH_VALUE(d->member[i].standby);
                HASH_VALUE(d->member[i].detached);
                HASH_VALUE(d->member[i].name);
        }
        HASH_VALUE(d->voters);
        HASH_VALUE(d->old_voters);
        for (uint8_t g = 0; g < d->group_count; g++) {
                const struct assignment *a = &d->group[g];
                HASH_VALUE(a->group);
                HASH_VALUE(a->owner);
                HASH_VALUE(a->epoch.term);
                HASH_VALUE(a->epoch.n);
                HASH_VALUE(a->from);
                HASH_VALUE(a->admin);
                HASH_VALUE(a->unconfirmed_count);
                HASH_VALUE(a->run_mode);
        }
#undef HASH_VALUE
        return sum;
}

static void check_and_record_committed_version(struct world *w, const struct machine *m)
{
        const struct document *d = cluster_document(m->cluster);
        struct commit_record is = {.version = d->version, .digest = hash_document(d)};

        for (uint32_t i = w->commit_count; i > 0; i--) {
                const struct commit_record *was = &w->commit[(i - 1) % COMMIT_RECORDS_MAX];
                if (!version_equal(was->version, is.version))
                        continue;
                if (was->digest != is.digest)
                        world_record_node_violation(w, VIOLATION_STATE_DIVERGED,
                                                    "two committed states have the same version",
                                                    machine_index(w, m), NODE_NONE);
                return;
        }
        if (w->commit_count < COMMIT_RECORDS_MAX)
                w->commit[w->commit_count++] = is;
        if (version_compare(is.version, w->committed) > 0)
                w->committed = is.version;
}

/* Checks that the node runs no group under an epoch that it has already declared ended (`sealed`, rule 12).
 * Other nodes treat that declaration as permission to start the group. */
static void check_no_ended_epoch_runs(struct world *w, const struct machine *m)
{
        for (uint8_t i = 0; i < m->shared_state.ownership_count; i++) {
                const struct cluster_ownership *ownership = &m->shared_state.ownership[i];
                bool runs = ownership->state == OWNERSHIP_STARTING || ownership->state == OWNERSHIP_STARTED ||
                            ownership->state == OWNERSHIP_FAILED;
                if (runs && !epoch_is_none(ownership->epoch) &&
                    epoch_compare(ownership->epoch, ownership->sealed) <= 0)
                        world_record_node_violation(w, VIOLATION_EPOCH_REUSED,
                                                    "a group runs under a released epoch",
                                                    machine_index(w, m), NODE_NONE);
        }
}

/* Checks the invariants after each step of a node's state machine. No group may run under an epoch that has
 * ended (invariant I1). Each term has at most one leader, and no committed version of the replicated state is
 * lost or changed (invariant I3). */
/* Rule 50. The filter in the kernel covers the time in which haven-core does not run. */
static void check_kept_connections(struct world *w, struct machine *m)
{
        for (uint8_t g = 0; g < machine_settings(w, m)->group_count; g++)
                if (m->held[g].keeping &&
                    !instant_before(machine_clock(w, m), cluster_get_shared_state(m->cluster)->lease_end))
                        world_record_node_violation(w, VIOLATION_TWO_OWNERS,
                                                    "a node keeps connections without a lease",
                                                    machine_index(w, m), NODE_NONE);
}

void world_check_invariants(struct world *w, struct machine *m)
{
        const struct document *d = cluster_document(m->cluster);
        bool leads = m->shared_state.is_leader,
             elected = leads && (!m->seen_leading || m->seen_term != m->shared_state.term);

        check_no_ended_epoch_runs(w, m);
        check_kept_connections(w, m);
        if (!uses_weak_arbiter(w)) {
                if (elected) {
                        check_single_leader(w, m);
                        /* A new leader must have the newest committed version of the replicated state, with
                         * two exceptions. A fence arbiter does not store the replicated state. Also, a
                         * candidate whose votes were delayed may be elected after the leader of a higher term
                         * has committed a version. That candidate steps down as soon as it learns of the
                         * higher term. */
                        if (version_compare(m->seen, w->committed) < 0 &&
                            w->committed.term <= m->shared_state.term && w->config.arbiter != &arbiter_fence)
                                world_record_node_violation(w, VIOLATION_STATE_DIVERGED,
                                                            "the new leader lacks the committed state",
                                                            machine_index(w, m), NODE_NONE);
                }
                struct version committed = cluster_committed_version(m->cluster);
                if (!version_equal(committed, m->seen_committed) && version_equal(committed, d->version))
                        check_and_record_committed_version(w, m);
                sim_db_record_sync_sets(w, d, committed);
                m->seen_committed = committed;
        }
        m->seen_leading = leads;
        m->seen_term = m->shared_state.term;
        m->seen = d->version;
}

/* --- Queries --- */

void world_print_state(const struct world *w, FILE *out)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                fprintf(out, "--- actual state of %s: %s, file %u%s%s;", world_node_name(w, i),
                        !m->powered   ? "off"
                        : !m->core_up ? "haven-core is not running"
                        : m->paused   ? "paused"
                                      : "up",
                        m->variant, m->variant == m->loaded_variant ? "" : " waits",
                        m->requests_lock ? ", asks for the lock" : "");
                for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                        if (m->held[g].exclusive)
                                fprintf(out, " %s%u%s%s", g == WORLD_LOCK_INDEX ? "lock" : "group", g,
                                        m->held[g].starting ? " starting" : "",
                                        m->held[g].stopping ? " stopping" : "");
                fputs("\n", out);
        }
}

span world_now(const struct world *w)
{
        return span_us(w->now);
}

bool world_is_powered(const struct world *w, uint8_t node)
{
        assert(node < w->config.nodes);
        return w->machine[node].powered;
}

uint8_t world_group_holder(const struct world *w, uint8_t group)
{
        uint8_t a = NODE_NONE, b;

        world_count_holders(w, group, &a, &b);
        return a;
}

bool world_node_runs_group(const struct world *w, uint8_t node, uint8_t group)
{
        return w->machine[node].powered && w->machine[node].held[group].exclusive;
}

bool world_is_everywhere_group(const struct world *w, uint8_t group)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                int index = m->core_up ? machine_group_index(w, m, group) : -1;
                if (index >= 0 && !machine_settings(w, m)->group[index].everywhere)
                        return false;
        }
        return group > 0 && group == w->config.groups - 1;
}

uint8_t world_leader(const struct world *w)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].core_up && !w->machine[i].paused && w->machine[i].shared_state.is_leader &&
                    instant_before(machine_clock(w, &w->machine[i]), w->machine[i].shared_state.lease_end))
                        return i;
        return NODE_NONE;
}

/* Returns whether the group's synchronous set is as large as it can be. */
static bool is_sync_set_complete(const struct world *w, const struct machine *leader, uint8_t g)
{
        int index = machine_group_index(w, leader, g);

        if (index < 0)
                return true;
        const struct cluster_group *group = &machine_settings(w, leader)->group[index];
        const struct assignment *a = document_find_group_const(cluster_document(leader->cluster), group->id);
        int up = 0, maximum = group->sync_replicas_max ? group->sync_replicas_max + 1 : group->node_count;
        for (uint8_t i = 0; i < group->node_count; i++)
                up += w->machine[group->node[i]].powered && !(group->asynchronous >> group->node[i] & 1);
        return !a || __builtin_popcountll(a->sync_set) >= (up < maximum ? up : maximum);
}

bool world_replicas_are_in_sync(const struct world *w)
{
        uint8_t leader = world_leader(w);

        for (uint8_t g = 0; g < w->config.replicated; g++)
                if (leader == NODE_NONE || !is_sync_set_complete(w, &w->machine[leader], g))
                        return false;
        return true;
}

const struct cluster *world_node_cluster(const struct world *w, uint8_t node)
{
        return w->machine[node].core_up ? w->machine[node].cluster : nullptr;
}

struct epoch world_group_epoch(const struct world *w, uint8_t node, uint8_t group)
{
        return w->machine[node].held[group].epoch;
}

span world_time_without_lease(const struct world *w, uint8_t group)
{
        return span_us(w->leaseless_time[group]);
}

span world_time_without_holder(const struct world *w, uint8_t group)
{
        return span_us(w->unheld[group]);
}

span world_split_brain_time(const struct world *w, uint8_t group)
{
        return span_us(w->split_time[group]);
}

span world_longest_split_brain(const struct world *w)
{
        return span_us(w->longest_split);
}

uint32_t world_move_count(const struct world *w, uint8_t group)
{
        return w->moves[group];
}

uint32_t world_start_count(const struct world *w, uint8_t group)
{
        return w->starts[group];
}

uint32_t world_max_message_rate(const struct world *w)
{
        return w->max_message_rate;
}

uint64_t world_step_count(const struct world *w)
{
        return w->steps;
}

void world_reset_stats(struct world *w)
{
        world_update_time_stats(w, w->now);
        memset(w->unserved, 0, sizeof(w->unserved));
        memset(w->unwritten, 0, sizeof(w->unwritten));
        memset(w->servers, 0, sizeof(w->servers));
        w->fencings = 0;
        memset(w->unheld, 0, sizeof(w->unheld));
        memset(w->split_time, 0, sizeof(w->split_time));
        memset(w->leaseless_time, 0, sizeof(w->leaseless_time));
        memset(w->moves, 0, sizeof(w->moves));
        memset(w->starts, 0, sizeof(w->starts));
}

uint32_t world_tolerated_split_count(const struct world *w)
{
        return w->tolerated_splits;
}

uint32_t world_violation_count(const struct world *w, enum violation v)
{
        return w->violations[v];
}

const char *world_violation_text(const struct world *w)
{
        return w->violation;
}

const char *world_drain_log(struct world *w)
{
        w->log[w->log_length] = '\0';
        w->log_length = 0;
        return w->log;
}
