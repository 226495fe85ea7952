/* Groups whose nodes each have a copy of the data, as one brain sees them: each of K1 to K8 by itself, where
 * the simulator needs many schedules until another rule fails, too. */
#include "bench.h"

#include "base/text.h"

#include <string.h>

#define ALL (1U << ALPHA | 1U << BETA | 1U << GAMMA)

/* What beta and gamma say of their copies and of what they hold, until a test changes it. */
struct play {
        struct bench *b;
        struct replica_report copy[3];
        struct group_report hold[3];
};

static struct play begin(enum replica_data_state alpha, enum replica_data_state beta)
{
        struct play p = {.b = bench_new(3)};

        p.b->settings.group[0].replicated = true;
        bench_take_settings(p.b);
        for (int i = ALPHA; i <= GAMMA; i++)
                p.copy[i] = (struct replica_report){.group = text_hash("web"), .state = REPLICA_DATA_NONE};
        for (int i = ALPHA; i <= GAMMA; i++)
                p.hold[i] = (struct group_report){.group = text_hash("web")};
        p.copy[BETA].state = beta;
        step(p.b, (struct cluster_event){.type = CLUSTER_EV_STOPPED}); /* what an earlier boot left */
        step(p.b, (struct cluster_event){.type = CLUSTER_EV_REPLICA_STATE, .replica_state = alpha});
        return p;
}

static void hear_all_of(struct play *p, uint8_t from)
{
        struct bench *b = p->b;

        say(b, from);
        struct message *m = message_from(b, from);
        m->newest = cluster_document(b->c)->version;
        m->committed = cluster_committed_version(b->c);
        m->ack = (struct heartbeat_ack){.present = true, .term = cluster_term(b->c), .seq = b->heard[from]};
        m->group[0] = p->hold[from];
        m->replica_count = 1;
        m->replica[0] = p->copy[from];
        hear(b, m);
        if (b->todo.save)
                saved(b);
}

/* Alpha leads, and all have what it decides. */
static void rounds(struct play *p, int n)
{
        for (int i = 0; i < n; i++) {
                pass(p->b, span_ms(20));
                hear_all_of(p, BETA);
                hear_all_of(p, GAMMA);
        }
}

static void lead(struct play *p)
{
        meet(p->b, GAMMA);
        elect_alpha(p->b);
        rounds(p, 10);
}

static const struct assignment *web(const struct play *p)
{
        return document_find_group_const(cluster_document(p->b->c), text_hash("web"));
}

/* Beta has it, and its copy alone is current. */
static struct play beta_owns(void)
{
        struct play p = begin(REPLICA_DATA_NONE, REPLICA_DATA_MARKED);

        lead(&p);
        assert_int_equal(web(&p)->owner, BETA);
        assert_int_equal(web(&p)->sync_set, 1U << BETA);
        p.hold[BETA].state = OWNERSHIP_STARTED;
        p.hold[BETA].epoch = web(&p)->epoch;
        rounds(&p, 3);
        return p;
}

static void ask(struct play *p, uint64_t set, uint32_t serial, struct epoch epoch)
{
        p->copy[BETA].requested = set;
        p->copy[BETA].serial = serial;
        p->copy[BETA].epoch = epoch;
        rounds(p, 3);
}

static void a_leader_takes_each_request_of_the_present_epoch_once(void **state)
{
        struct play p = beta_owns();
        struct epoch now = web(&p)->epoch, former = {now.term, now.n - 1};
        uint32_t serial = web(&p)->serial;

        ask(&p, 1U << BETA | 1U << GAMMA, serial + 5, now);
        assert_int_equal(web(&p)->sync_set, 1U << BETA | 1U << GAMMA);
        ask(&p, ALL, serial + 4, now); /* late: it was asked before the one that was taken */
        assert_int_equal(web(&p)->sync_set, 1U << BETA | 1U << GAMMA);
        ask(&p, ALL, serial + 9, former);
        assert_int_equal(web(&p)->sync_set, 1U << BETA | 1U << GAMMA);
        ask(&p, ALL, serial + 9, now);
        assert_int_equal(web(&p)->sync_set, ALL);
        bench_free(p.b);
}

/* K7 */
static void restored_replica_is_not_assigned(void **state)
{
        struct play p = beta_owns();
        struct epoch before = web(&p)->epoch;

        p.hold[BETA] = (struct group_report){.group = text_hash("web"), .sealed = before};
        p.copy[BETA].state = REPLICA_DATA_STALE;
        rounds(&p, 20);
        assert_int_equal(web(&p)->owner, NODE_NONE);
        p.copy[BETA].state = REPLICA_DATA_MARKED;
        rounds(&p, 20);
        assert_int_equal(web(&p)->owner, BETA);
        assert_true(epoch_compare(web(&p)->epoch, before) > 0);
        bench_free(p.b);
}

/* --- alpha has it --- */

static struct play alpha_owns(void)
{
        struct play p = begin(REPLICA_DATA_MARKED, REPLICA_DATA_NONE);

        lead(&p);
        assert_int_equal(web(&p)->owner, ALPHA);
        assert_true(cluster_holds_group(p.b->c, text_hash("web")));
        step(p.b, (struct cluster_event){.type = CLUSTER_EV_STARTED, .epoch = web(&p)->epoch});
        rounds(&p, 2);
        return p;
}

static void engine_says(struct play *p, struct primary_report seen)
{
        step(p->b, (struct cluster_event){.type = CLUSTER_EV_PRIMARY_REPORT,
                                          .epoch = web(p)->epoch,
                                          .primary_report = seen});
        rounds(p, 2);
}

/* K1 */
static void outdated_report_makes_no_replica_synchronous(void **state)
{
        struct play p = alpha_owns();
        const uint64_t beta = 1U << BETA;

        engine_says(&p, (struct primary_report){.responsive = beta});
        struct replication_instructions told = cluster_replication_instructions(p.b->c, 0);
        assert_int_equal(told.may_join, beta);
        assert_int_equal(told.wait, beta);
        struct primary_report seen = {
                .revision = told.revision - 1, .awaited = beta, .caught_up = beta, .responsive = beta};
        engine_says(&p, seen);
        assert_int_equal(web(&p)->sync_set, 1U << ALPHA);
        seen.revision = told.revision;
        engine_says(&p, seen);
        assert_int_equal(web(&p)->sync_set, 1U << ALPHA | beta);
        bench_free(p.b);
}

/* K6 */
static void new_core_uses_a_new_request_number(void **state)
{
        struct play p = alpha_owns();
        struct bench *b = p.b;
        struct cluster_start_params next = {
                .incarnation = {.boot = self.boot, .core = self.core + 1},
                .state_valid = true,
                .shared = *cluster_get_shared_state(b->c),
                .now = b->now,
        };
        uint32_t serial;

        next.shared.ownership[0].sync_request =
                (struct sync_set_request){.requested = ALL, .wait = 1U << BETA, .serial = 7};
        cluster_state_to_save(b->c, &next.state, &serial);
        cluster_init(b->c, &b->settings, &next, &b->todo);
        say(b, BETA);
        assert_int_equal(b->said.replica[0].requested, ALL);
        assert_int_equal(b->said.replica[0].serial, 8);
        assert_int_equal(cluster_replication_instructions(b->c, 0).wait, 1U << BETA | 1U << GAMMA);
        bench_free(b);
}

/* --- alpha follows --- */

static void beta_leads(struct bench *b, uint32_t n, uint8_t owner)
{
        say(b, BETA);
        struct message *m = message_from(b, BETA);
        m->is_leader = m->has_document = true;
        m->term = 1;
        m->leader = BETA;
        m->document = (struct document){.version = {.term = 1, .author = BETA, .n = n},
                                        .feature_level = FEATURE_BASE,
                                        .members = 1,
                                        .member_count = 3,
                                        .group_count = 1,
                                        .group[0] = {.group = text_hash("web"),
                                                     .owner = owner,
                                                     .owner_boot = b->peer[owner].boot,
                                                     .epoch = {.term = 1, .n = n},
                                                     .sync_set = ALL,
                                                     .serial = 1,
                                                     .from = NODE_NONE,
                                                     .move_target = NODE_NONE}};
        m->newest = m->committed = m->document.version;
        hear(b, m);
}

/* K8: forgotten, it would make alpha go back to beta, and take back what it has confirmed to gamma. */
static void replica_follows_only_a_saved_document(void **state)
{
        struct play p = begin(REPLICA_DATA_MARKED, REPLICA_DATA_NONE);
        struct bench *b = p.b;

        meet(b, BETA);
        beta_leads(b, 1, BETA);
        assert_int_equal(cluster_replication_instructions(b->c, 0).upstream, NODE_NONE);
        saved(b);
        assert_int_equal(cluster_replication_instructions(b->c, 0).upstream, BETA);
        beta_leads(b, 2, GAMMA);
        assert_int_equal(cluster_replication_instructions(b->c, 0).upstream, BETA);
        saved(b);
        assert_int_equal(cluster_replication_instructions(b->c, 0).upstream, GAMMA);
        bench_free(b);
}

/* --- K16 --- */

static void alpha_reports(struct play *p, enum replica_data_state state, bool is_new)
{
        step(p->b, (struct cluster_event){
                           .type = CLUSTER_EV_REPLICA_STATE, .replica_state = state, .is_new_copy = is_new});
        rounds(p, 10);
}

static void replace_data_with_volume(struct play *p)
{
        p->b->settings.group[0].adopts_files = true;
        bench_take_settings(p->b);
        for (int i = BETA; i <= GAMMA; i++)
                p->copy[i] = (struct replica_report){.group = text_hash("web")};
        alpha_reports(p, REPLICA_DATA_UNKNOWN, false);
}

static void report_new_copies(struct play *p, uint8_t node_with_files)
{
        for (int i = BETA; i <= GAMMA; i++) {
                p->copy[i].state = i == node_with_files ? REPLICA_DATA_UNMARKED : REPLICA_DATA_NONE;
                p->copy[i].is_new = true;
        }
        alpha_reports(p, node_with_files == ALPHA ? REPLICA_DATA_UNMARKED : REPLICA_DATA_NONE, true);
}

static void new_volume_is_chosen_once_all_copies_are_new(void **state)
{
        struct play p = beta_owns();

        p.hold[BETA] = (struct group_report){.group = text_hash("web"), .sealed = web(&p)->epoch};
        replace_data_with_volume(&p);
        p.copy[BETA].state = REPLICA_DATA_NONE;
        p.copy[GAMMA].state = REPLICA_DATA_NONE;
        p.copy[GAMMA].is_new = true;
        alpha_reports(&p, REPLICA_DATA_UNMARKED, true);
        assert_int_equal(web(&p)->sync_set, 1U << BETA);
        assert_int_equal(web(&p)->owner, NODE_NONE);

        uint32_t serial = web(&p)->serial;
        report_new_copies(&p, ALPHA);
        assert_int_equal(web(&p)->sync_set, 1U << ALPHA);
        assert_int_equal(web(&p)->owner, ALPHA);
        assert_int_equal(web(&p)->serial, serial + 1);
        bench_free(p.b);
}

static void owner_does_not_request_the_set_of_former_data(void **state)
{
        struct play p = alpha_owns();
        struct epoch epoch = web(&p)->epoch;

        p.copy[BETA].state = REPLICA_DATA_MARKED;
        for (int i = 0; i < 3; i++)
                engine_says(&p, (struct primary_report){cluster_replication_instructions(p.b->c, 0).revision,
                                                        .awaited = 1U << BETA, .caught_up = 1U << BETA,
                                                        .responsive = 1U << BETA});
        assert_int_equal(web(&p)->sync_set, 1U << ALPHA | 1U << BETA);
        engine_says(&p, (struct primary_report){0});
        replace_data_with_volume(&p);
        report_new_copies(&p, ALPHA);
        assert_int_equal(web(&p)->sync_set, 1U << ALPHA);
        assert_int_equal(web(&p)->initial_data, INITIAL_DATA_CHOSEN);
        assert_int_equal(cluster_replication_instructions(p.b->c, 0).wait, 0);
        assert_true(epoch_equal(web(&p)->epoch, epoch));
        bench_free(p.b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_leader_takes_each_request_of_the_present_epoch_once),
                cmocka_unit_test(restored_replica_is_not_assigned),
                cmocka_unit_test(outdated_report_makes_no_replica_synchronous),
                cmocka_unit_test(new_core_uses_a_new_request_number),
                cmocka_unit_test(replica_follows_only_a_saved_document),
                cmocka_unit_test(new_volume_is_chosen_once_all_copies_are_new),
                cmocka_unit_test(owner_does_not_request_the_set_of_former_data),
        };

        return cmocka_run_group_tests_name("copies", tests, nullptr, nullptr);
}
