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
        [VIOLATION_MOVED] = "moved",
        [VIOLATION_TWO_LEADERS] = "two leaders",
        [VIOLATION_FORK] = "document forked",
        [VIOLATION_COMPANY] = "company",
        [VIOLATION_REVIVED] = "revived",
        [VIOLATION_STORM] = "storm",
        [VIOLATION_LOST] = "lost",
};

const char *violation_name(enum violation v)
{
        return violation_names[v];
}

const char *world_name(const struct world *w, uint8_t node)
{
        return node < w->config.nodes ? w->settings[0][0].node_name[node] : "nobody";
}

void world_violate(struct world *w, enum violation v, const char *what, uint8_t a, uint8_t b)
{
        if (w->violations[v]++ == 0 && !w->violation[0])
                snprintf(w->violation, sizeof(w->violation), "seed %llu at %.3fms: %s: %s and %s",
                         (unsigned long long)w->config.seed, (double)w->now / 1000, what, world_name(w, a),
                         world_name(w, b));
        if (w->config.trace)
                fprintf(w->config.trace, "[%10.3f] VIOLATION %s: %s and %s\n", (double)w->now / 1000, what,
                        world_name(w, a), world_name(w, b));
}

void world_found(struct world *w, enum violation v, const char *what)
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
static bool holds(const struct world *w, const struct machine *m, uint8_t g)
{
        if (guest_is(w, g))
                return m->guest.runs;
        if (!m->powered || !m->held[g].exclusive)
                return false;
        if (g == WORLD_LOCK) /* the program checks the lease's end itself */
                return instant_before(machine_clock(w, m), m->held[g].gate);
        return !(m->supervisor_paused || m->held[g].orphan) || m->held[g].everywhere || w->config.data ||
               instant_before(machine_clock(w, m), m->held[g].gate);
}

int world_holders(const struct world *w, uint8_t g, uint8_t *ret_first, uint8_t *ret_second)
{
        int n = 0;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (!holds(w, &w->machine[i], g))
                        continue;
                *(n == 0 ? ret_first : ret_second) = i;
                n++;
        }
        return n;
}

/* Returns whether every holder started the group as an `everywhere` group. Only then may there be several
 * holders. */
static bool all_everywhere(const struct world *w, uint8_t g)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (holds(w, &w->machine[i], g) && !w->machine[i].held[g].everywhere)
                        return false;
        return true;
}

/* Returns for how long the node held the group without a lease, between the last accounting and `until`. */
static int64_t closed_since_accounted(const struct world *w, const struct machine *m, uint8_t g,
                                      int64_t until)
{
        bool held = m->powered && m->held[g].exclusive && !m->held[g].everywhere;
        int64_t from = held ? machine_truth(m, m->ledger.lease_end) : INT64_MAX;

        from = from > w->accounted ? from : w->accounted;
        return from < until ? until - from : 0;
}

static bool is_served(const struct world *w, uint8_t g)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                if (holds(w, m, g) && !m->held[g].starting && !m->held[g].stopping && !m->paused &&
                    !m->unable[g] && !m->hidden)
                        return true;
        }
        return false;
}

span world_unserved(const struct world *w, uint8_t group)
{
        return span_us(w->unserved[group]);
}

/* Returns the time since the last acknowledged write if clients would notice it, and otherwise 0. */
static int64_t write_gap(const struct world *w, uint8_t g)
{
        int64_t gap = w->now - w->written_at[g];

        return gap > span_ms(150).us ? gap : 0;
}

void world_note_write(struct world *w, uint8_t g)
{
        w->unwritten[g] += write_gap(w, g);
        w->written_at[g] = w->now;
}

span world_unwritten(const struct world *w, uint8_t group)
{
        return span_us(w->unwritten[group] + write_gap(w, group));
}

span world_started_at(const struct world *w, uint8_t node, uint8_t group)
{
        return span_us(w->machine[node].held[group].started);
}

uint64_t world_servers(const struct world *w, uint8_t group)
{
        return w->servers[group];
}

uint32_t world_fencings(const struct world *w)
{
        return w->fencings;
}

bool world_is_frozen(const struct world *w, uint8_t node, uint8_t group)
{
        return w->machine[node].powered && w->machine[node].held[group].frozen;
}

void world_account(struct world *w, int64_t until)
{
        if (until == w->accounted)
                return;
        for (uint8_t g = 0; g < w->config.groups; g++) {
                uint8_t a, b;
                int n = world_holders(w, g, &a, &b);
                bool both = n > 1 && !all_everywhere(w, g);
                if (!is_served(w, g))
                        w->unserved[g] += until - w->accounted;
                if (n == 0)
                        w->unheld[g] += until - w->accounted;
                else if (both)
                        w->both[g] += until - w->accounted;
                w->both_since[g] = both ? w->both_since[g] + until - w->accounted : 0;
                if (w->both_since[g] > w->both_longest)
                        w->both_longest = w->both_since[g];
                for (uint8_t i = 0; i < w->config.nodes; i++)
                        w->closed[g] += closed_since_accounted(w, &w->machine[i], g, until);
        }
        w->accounted = until;
}

/* Returns whether two voters have no link, because the configuration of one of them no longer lists the
 * other. */
static bool parted_by_file(const struct world *w, uint8_t from, uint8_t to)
{
        const struct machine *m = &w->machine[from];
        bool linked = m->named & 1ULL << to && w->machine[to].named & 1ULL << from;

        return !linked && m->core_up && cluster_votes(m->brain, from) && cluster_votes(m->brain, to);
}

/* Returns the shortest heartbeat interval that the nodes may use. A longer delay counts as a missed
 * heartbeat. */
static int64_t heartbeat_least_us(const struct world *w)
{
        return w->config.pace.us ? w->config.pace_least.us / 4 : w->config.heartbeat.us;
}

static bool somebody_apart(const struct world *w)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (w->machine[i].powered && (w->machine[i].paused || !w->machine[i].core_up))
                        return true;
                for (uint8_t j = 0; j < w->config.nodes; j++)
                        if (i != j && (world_cut_off(w, i, j) || parted_by_file(w, i, j) ||
                                       w->delay[i][j].us > heartbeat_least_us(w)))
                                return true;
        }
        return false;
}

void world_note_apart(struct world *w)
{
        if (somebody_apart(w))
                w->apart = w->now;
}

/* Returns whether the current or the previous voter list has an even size, so that the arbiter has a vote. */
static bool voters_even(const struct world *w, const struct document *d)
{
        uint64_t voters = d->voters ? d->voters : world_founders(w);

        return !__builtin_parityll(voters) || (d->before && !__builtin_parityll(d->before));
}

static bool weak(const struct world *w)
{
        if (w->settings[0][0].arbiter != CLUSTER_ARBITER_WEAK)
                return false;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (voters_even(w, &w->machine[i].disk.document) ||
                    (w->machine[i].core_up && voters_even(w, cluster_document(w->machine[i].brain))))
                        return true;
        return false;
}

/* Returns whether a second holder of the group is tolerated now instead of being a violation. It is tolerated
 * during and just after a partition or a pause, because a weak arbiter cannot tell these from a node failure.
 * It is never tolerated for exclusive data. */
static bool weak_admits(struct world *w, uint8_t g)
{
        world_note_apart(w);
        return weak(w) && (!w->config.data || g == WORLD_LOCK) && w->apart >= 0 &&
               w->now - w->apart <= w->dead_most.us;
}

/* Checks that the group has only one holder (I1), and counts its moves. `takes` means that a node has just
 * taken the group. A second holder is reported only at that moment, because a split brain that was tolerated
 * when it began may persist while one node cannot stop the group. */
static void check_holders(struct world *w, uint8_t g, bool takes)
{
        uint8_t a = NODE_NONE, b = NODE_NONE;
        int n = world_holders(w, g, &a, &b);

        if (n > 0 && all_everywhere(w, g)) {
                w->moves[g] += takes;
                return;
        }
        if (n > 1 && takes && weak_admits(w, g))
                w->admitted++;
        else if (n > 1 && takes)
                world_violate(w, VIOLATION_TWO_OWNERS,
                              g == WORLD_LOCK ? "the lock" : w->settings[0][0].group[g].name, a, b);
        if (n >= 1 && w->last_holder[g] != a) {
                w->last_holder[g] = a;
                w->moves[g]++;
        }
}

void world_check_resume(struct world *w, const struct machine *m, uint8_t g, struct epoch epoch)
{
        if ((w->config.uses_epoch || engine_has(w, g)) && !epoch_equal(epoch, m->held[g].first_epoch))
                world_violate(w, VIOLATION_REVIVED,
                              "a group that depends on its epoch resumes under another one",
                              machine_index(w, m), NODE_NONE);
        /* With a weak arbiter, one side of a partition does not know what the other side has done. */
        if (w->settings[0][0].arbiter != CLUSTER_ARBITER_WEAK && epoch_compare(w->served[g], epoch) > 0)
                world_violate(w, VIOLATION_REVIVED, "a frozen group resumes after another node has served it",
                              machine_index(w, m), NODE_NONE);
}

/* --- Placement constraints --- */

static bool holds_two(const struct machine *m, uint8_t a, uint8_t b)
{
        return m->powered && m->held[a].exclusive && m->held[b].exclusive;
}

/* Checks the `apart` constraint. The check is skipped with a weak arbiter, because one side of a partition
 * does not know what runs on the other. */
static void check_apart(struct world *w, const struct machine *m)
{
        if (w->config.words & WORDS_APART && !weak(w) && holds_two(m, 0, 2))
                world_violate(w, VIOLATION_COMPANY, "group0 and group2 on one node", machine_index(w, m),
                              NODE_NONE);
}

void world_check_order(struct world *w, const struct machine *m, uint8_t g)
{
        if (!(w->config.words & WORDS_AFTER) || g != 1 || weak(w))
                return;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].held[0].exclusive && !w->machine[i].held[0].starting)
                        return;
        /* No node can know whether group0 is still running on a detached node. */
        const struct document *d = cluster_document(m->brain);
        const struct assignment *a = document_group_const(d, world_group_id(0));
        if (a && a->owner != NODE_NONE && d->member[a->owner].detached)
                return;
        /* If group0 stopped within about one failure timeout, this node could not have known of the stop. */
        if (w->now - w->gone[0] > w->dead_most.us * 11 / 10)
                world_violate(w, VIOLATION_COMPANY, "group1 started before group0", machine_index(w, m),
                              NODE_NONE);
}

bool world_keeps_company(const struct world *w)
{
        unsigned words = w->config.words;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                unsigned load = 0;
                for (uint8_t g = 0; g < w->config.groups; g++)
                        load += m->powered && m->held[g].exclusive;
                if (words & WORDS_WITH && m->powered && m->held[0].exclusive != m->held[1].exclusive)
                        return false;
                if ((words & WORDS_APART && holds_two(m, 0, 2)) || (words & WORDS_ROOM && load > 2))
                        return false;
        }
        return !(words & WORDS_RESTART) || weak(w) || w->started[1] >= w->started[0];
}

void machine_set_exclusive(struct world *w, struct machine *m, uint8_t g, bool held)
{
        bool takes = held && !m->held[g].exclusive;

        world_account(w, w->now);
        if (m->held[g].exclusive && !held)
                w->gone[g] = w->now;
        m->held[g].exclusive = held;
        m->held[g].releasing = false;
        m->held[g].orphan = false;
        m->held[g].gate = m->ledger.lease_end;
        check_holders(w, g, takes);
        if (takes)
                check_apart(w, m);
        supervisor_watch(w, m);
}

/* --- Leaders and the replicated state --- */

/* Checks that the term has no other leader. This is not checked with a weak arbiter, which may elect two
 * leaders in a partition. */
static void check_leaders(struct world *w, const struct machine *m)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *other = &w->machine[i];
                if (other != m && other->core_up && other->ledger.leading &&
                    other->ledger.term == m->ledger.term)
                        world_violate(w, VIOLATION_TWO_LEADERS, "two leaders of one term",
                                      machine_index(w, m), i);
        }
}

static uint64_t digest(const struct document *d)
{
        uint64_t sum = 14695981039346656037ULL;

#define MIX(value) (sum = (sum ^ (uint64_t)(value)) * 1099511628211ULL)
        for (uint8_t i = 0; i < d->member_count; i++) {
                MIX(d->member[i].boot);
                MIX(d->member[i].standby);
                MIX(d->member[i].detached);
                MIX(d->member[i].name);
        }
        MIX(d->voters);
        MIX(d->before);
        for (uint8_t g = 0; g < d->group_count; g++) {
                const struct assignment *a = &d->group[g];
                MIX(a->group);
                MIX(a->owner);
                MIX(a->epoch.term);
                MIX(a->epoch.n);
                MIX(a->from);
                MIX(a->admin);
                MIX(a->debt_count);
                MIX(a->spread);
        }
#undef MIX
        return sum;
}

static void check_commit(struct world *w, const struct machine *m)
{
        const struct document *d = cluster_document(m->brain);
        struct commit is = {.version = d->version, .digest = digest(d)};

        for (uint32_t i = w->commit_count; i > 0; i--) {
                const struct commit *was = &w->commit[(i - 1) % COMMITS_MAX];
                if (!version_equal(was->version, is.version))
                        continue;
                if (was->digest != is.digest)
                        world_violate(w, VIOLATION_FORK, "one committed version, two contents",
                                      machine_index(w, m), NODE_NONE);
                return;
        }
        if (w->commit_count < COMMITS_MAX)
                w->commit[w->commit_count++] = is;
        if (version_compare(is.version, w->committed) > 0)
                w->committed = is.version;
}

/* Checks that the node runs no sealed epoch (rule 12). Another node may already have started the group, or
 * may do so on this node's next message. */
static void check_sealed(struct world *w, const struct machine *m)
{
        for (uint8_t i = 0; i < m->ledger.tenure_count; i++) {
                const struct cluster_tenure *t = &m->ledger.tenure[i];
                bool runs = t->hold == HOLD_STARTING || t->hold == HOLD_STARTED || t->hold == HOLD_FAILED;
                if (runs && !epoch_none(t->epoch) && epoch_compare(t->epoch, t->sealed) <= 0)
                        world_violate(w, VIOLATION_REVIVED, "an epoch that is over runs again",
                                      machine_index(w, m), NODE_NONE);
        }
}

/* Checks after each step that no ended epoch runs (I1), that each term has one leader, and that no committed
 * version is lost or changed (I3). */
void world_check_step(struct world *w, struct machine *m)
{
        const struct document *d = cluster_document(m->brain);
        bool leads = m->ledger.leading,
             elected = leads && (!m->seen_leading || m->seen_term != m->ledger.term);

        check_sealed(w, m);
        if (!weak(w)) {
                if (elected) {
                        check_leaders(w, m);
                        /* A new leader must have the newest committed version, with two exceptions. A fence
                         * arbiter does not store the replicated state. Also, a candidate whose votes were
                         * delayed may be elected after a higher term has committed; the first node that hears
                         * that candidate corrects it. */
                        if (version_compare(m->seen, w->committed) < 0 &&
                            w->committed.term <= m->ledger.term && w->config.arbiter != &arbiter_fence)
                                world_violate(w, VIOLATION_FORK, "elected without what was committed",
                                              machine_index(w, m), NODE_NONE);
                }
                struct version committed = cluster_committed(m->brain);
                if (!version_equal(committed, m->seen_committed) && version_equal(committed, d->version))
                        check_commit(w, m);
                engines_documented(w, d, committed);
                m->seen_committed = committed;
        }
        m->seen_leading = leads;
        m->seen_term = m->ledger.term;
        m->seen = d->version;
}

/* --- Queries --- */

void world_explain(const struct world *w, FILE *out)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                fprintf(out, "--- %s in truth: %s, file %u%s%s;", world_name(w, i),
                        !m->powered   ? "off"
                        : !m->core_up ? "without a core"
                        : m->paused   ? "stands still"
                                      : "up",
                        m->file, m->file == m->file_used ? "" : " waits",
                        m->asks ? ", asks for the lock" : "");
                for (uint8_t g = 0; g < HELD_MAX; g++)
                        if (m->held[g].exclusive)
                                fprintf(out, " %s%u%s%s", g == WORLD_LOCK ? "lock" : "group", g,
                                        m->held[g].starting ? " starting" : "",
                                        m->held[g].stopping ? " stopping" : "");
                fputs("\n", out);
        }
}

span world_now(const struct world *w)
{
        return span_us(w->now);
}

bool world_up(const struct world *w, uint8_t node)
{
        assert(node < w->config.nodes);
        return w->machine[node].powered;
}

uint8_t world_holder(const struct world *w, uint8_t group)
{
        uint8_t a = NODE_NONE, b;

        world_holders(w, group, &a, &b);
        return a;
}

bool world_runs(const struct world *w, uint8_t node, uint8_t group)
{
        return w->machine[node].powered && w->machine[node].held[group].exclusive;
}

bool world_everywhere(const struct world *w, uint8_t group)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                int index = m->core_up ? machine_group(w, m, group) : -1;
                if (index >= 0 && !machine_settings(w, m)->group[index].everywhere)
                        return false;
        }
        return group > 0 && group == w->config.groups - 1;
}

uint8_t world_leader(const struct world *w)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].core_up && !w->machine[i].paused && w->machine[i].ledger.leading &&
                    instant_before(machine_clock(w, &w->machine[i]), w->machine[i].ledger.lease_end))
                        return i;
        return NODE_NONE;
}

/* Returns whether the group's synchronous set is as large as it can be. */
static bool is_level(const struct world *w, const struct machine *leader, uint8_t g)
{
        int index = machine_group(w, leader, g);

        if (index < 0)
                return true;
        const struct cluster_group *group = &machine_settings(w, leader)->group[index];
        const struct assignment *a = document_group_const(cluster_document(leader->brain), group->id);
        int up = 0, most = group->copies_max ? group->copies_max + 1 : group->node_count;
        for (uint8_t i = 0; i < group->node_count; i++)
                up += w->machine[group->node[i]].powered && !(group->asynchronous >> group->node[i] & 1);
        return !a || __builtin_popcountll(a->current) >= (up < most ? up : most);
}

bool world_copies_are_level(const struct world *w)
{
        uint8_t leader = world_leader(w);

        for (uint8_t g = 0; g < w->config.copies; g++)
                if (leader == NODE_NONE || !is_level(w, &w->machine[leader], g))
                        return false;
        return true;
}

const struct cluster *world_brain(const struct world *w, uint8_t node)
{
        return w->machine[node].core_up ? w->machine[node].brain : NULL;
}

struct epoch world_epoch(const struct world *w, uint8_t node, uint8_t group)
{
        return w->machine[node].held[group].epoch;
}

span world_gate_closed(const struct world *w, uint8_t group)
{
        return span_us(w->closed[group]);
}

span world_unheld(const struct world *w, uint8_t group)
{
        return span_us(w->unheld[group]);
}

span world_both_held(const struct world *w, uint8_t group)
{
        return span_us(w->both[group]);
}

span world_both_longest(const struct world *w)
{
        return span_us(w->both_longest);
}

uint32_t world_moves(const struct world *w, uint8_t group)
{
        return w->moves[group];
}

uint32_t world_starts(const struct world *w, uint8_t group)
{
        return w->starts[group];
}

uint32_t world_said_most(const struct world *w)
{
        return w->said_most;
}

uint64_t world_steps(const struct world *w)
{
        return w->steps;
}

void world_reset_figures(struct world *w)
{
        world_account(w, w->now);
        memset(w->unserved, 0, sizeof(w->unserved));
        memset(w->unwritten, 0, sizeof(w->unwritten));
        memset(w->servers, 0, sizeof(w->servers));
        w->fencings = 0;
        memset(w->unheld, 0, sizeof(w->unheld));
        memset(w->both, 0, sizeof(w->both));
        memset(w->closed, 0, sizeof(w->closed));
        memset(w->moves, 0, sizeof(w->moves));
        memset(w->starts, 0, sizeof(w->starts));
}

uint32_t world_admitted(const struct world *w)
{
        return w->admitted;
}

uint32_t world_violations(const struct world *w, enum violation v)
{
        return w->violations[v];
}

const char *world_violation_text(const struct world *w)
{
        return w->violation;
}

const char *world_story(struct world *w)
{
        w->story[w->story_length] = '\0';
        w->story_length = 0;
        return w->story;
}
