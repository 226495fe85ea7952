/* One brain alone, spoken to by hand: what a single message may and may not do. The simulator holds the
 * whole against the truth; here each rule is seen by itself. */
#include "bench.h"

#include "base/text.h"

#include <errno.h>
#include <string.h>

/* --- who is heard --- */

static void message_without_echo_does_not_mark_a_node_online(void **state)
{
        struct bench *b = bench_new(3);
        struct message *m = message_from(b, BETA);

        hear(b, m); /* it has heard nothing of ours */
        assert_int_equal(seen(b, BETA), NODE_OFFLINE);
        assert_true(b->todo.send_to & 1U << BETA); /* so that it can */
        meet(b, BETA);
        assert_int_equal(seen(b, BETA), NODE_ONLINE);
        bench_free(b);
}

static void an_echo_of_our_former_core_proves_nothing(void **state)
{
        struct bench *b = bench_new(3);

        say(b, BETA);
        struct message *m = message_from(b, BETA);
        m->echo.incarnation.core = 0;
        hear(b, m);
        assert_int_equal(seen(b, BETA), NODE_OFFLINE);
        bench_free(b);
}

static void a_message_of_a_former_boot_is_ignored(void **state)
{
        struct bench *b = bench_new(3);

        b->peer[BETA].boot = 1001;
        meet(b, BETA);
        struct message *m = message_from(b, BETA);
        m->incarnation.boot = 1000;
        m->seq += 100;
        m->term = 9;
        m->is_leader = true;
        hear(b, m);
        assert_int_equal(cluster_term(b->c), 0);
        assert_int_equal(cluster_leader(b->c), NODE_NONE);
        assert_int_equal(cluster_incarnation(b->c, BETA).boot, 1001);
        bench_free(b);
}

static void a_replayed_message_is_ignored(void **state)
{
        struct bench *b = bench_new(3);

        meet(b, BETA);
        struct message *m = message_from(b, BETA);
        m->seq = b->seq[BETA] - 1;
        m->term = 9;
        hear(b, m);
        assert_int_equal(cluster_term(b->c), 0);
        bench_free(b);
}

static void message_of_another_membership_is_ignored(void **state)
{
        struct bench *b = bench_new(3);

        say(b, BETA);
        struct message *m = message_from(b, BETA);
        m->members = 2;
        m->term = 9;
        m->is_leader = true;
        hear(b, m);
        assert_int_equal(cluster_term(b->c), 0);
        assert_int_equal(cluster_leader(b->c), NODE_NONE);
        bench_free(b);
}

/* --- votes --- */

static void vote_is_sent_only_after_it_is_saved(void **state)
{
        struct bench *b = bench_new(3);

        meet(b, BETA);
        struct message *m = message_from(b, BETA);
        m->term = 1;
        m->ballot = (struct ballot){.type = BALLOT_VOTE, .term = 1};
        hear(b, m);
        assert_true(b->todo.save);
        assert_false(say(b, BETA)->ballot.reply);
        b->now = instant_add(b->now, span_ms(30));
        saved(b);
        assert_true(b->todo.send_to & 1U << BETA);
        say(b, BETA);
        assert_true(b->said.ballot.reply && b->said.ballot.granted);
        assert_int_equal(b->said.ballot.term, 1);
        assert_int_equal(b->said.ballot.age.us, 30000); /* since its start: it may have promised before */
        bench_free(b);
}

static void node_votes_once_per_term(void **state)
{
        struct bench *b = bench_new(3);

        for (int from = BETA; from <= GAMMA; from++) {
                meet(b, from);
                struct message *m = message_from(b, from);
                m->term = 1;
                m->ballot = (struct ballot){.type = BALLOT_VOTE, .term = 1};
                hear(b, m);
                saved(b);
        }
        assert_true(say(b, BETA)->ballot.reply);
        assert_false(say(b, GAMMA)->ballot.reply);
        bench_free(b);
}

/* Rule 2: who led has promised by leading, up to the moment it stepped down. */
static void former_leader_grants_no_lease(void **state)
{
        struct bench *b = bench_new(3);

        elect_alpha(b);
        b->now = instant_add(b->now, span_ms(450));
        meet(b, BETA);
        struct message *m = message_from(b, BETA);
        m->term = cluster_term(b->c) + 1;
        m->newest = cluster_document(b->c)->version;
        m->ballot = (struct ballot){.type = BALLOT_VOTE, .term = m->term};
        hear(b, m);
        saved(b);
        say(b, BETA);
        assert_true(b->said.ballot.reply && b->said.ballot.granted);
        assert_int_equal(b->said.ballot.age.us, 0);
        bench_free(b);
}

/* --- leases --- */

static void only_answers_of_this_term_give_a_lease(void **state)
{
        struct bench *b = bench_new(3);

        elect_alpha(b);
        uint32_t before = b->heard[BETA]; /* sent as a candidate */
        say(b, BETA);
        assert_true(b->said.is_leader && !b->said.grant.present);

        struct message *m = message_from(b, BETA);
        hear(b, m); /* an echo is no answer */
        assert_false(cluster_has_lease(b->c, b->now));
        m = message_from(b, BETA);
        m->ack = (struct heartbeat_ack){
                .present = true, .term = cluster_term(b->c) - 1, .seq = b->heard[BETA]};
        hear(b, m);
        assert_false(cluster_has_lease(b->c, b->now));
        m = message_from(b, BETA);
        m->ack = (struct heartbeat_ack){.present = true, .term = cluster_term(b->c), .seq = before};
        hear(b, m);
        assert_false(cluster_has_lease(b->c, b->now));
        m = message_from(b, BETA);
        m->invalid_voter = true;
        m->ack = (struct heartbeat_ack){.present = true, .term = cluster_term(b->c), .seq = b->heard[BETA]};
        hear(b, m);
        assert_false(cluster_has_lease(b->c, b->now));
        m = message_from(b, BETA);
        m->ack = (struct heartbeat_ack){.present = true, .term = cluster_term(b->c), .seq = b->heard[BETA]};
        hear(b, m);
        assert_true(cluster_has_lease(b->c, b->now));
        bench_free(b);
}

static void leader_lease_starts_at_the_acknowledged_heartbeat(void **state)
{
        struct bench *b = bench_new(3);

        elect_alpha(b);
        instant asked = b->now;
        say(b, BETA);
        b->now = instant_add(b->now, span_ms(150));
        struct message *m = message_from(b, BETA);
        m->ack = (struct heartbeat_ack){.present = true, .term = cluster_term(b->c), .seq = b->heard[BETA]};
        hear(b, m);
        assert_int_equal(cluster_get_shared_state(b->c)->lease_end.us,
                         instant_add(asked, b->settings.timing.lease).us);
        /* and what it grants then is what is left of it (rule 9) */
        say(b, BETA);
        assert_true(b->said.grant.present);
        assert_int_equal(b->said.grant.length.us, b->settings.timing.lease.us - 150000);
        bench_free(b);
}

static void hear_grant(struct bench *b, uint32_t seq, span length, struct version version)
{
        struct message *m = message_from(b, BETA);

        m->is_leader = true;
        m->term = 1;
        m->leader = BETA;
        m->grant = (struct lease_grant){.present = true, .seq = seq, .length = length, .version = version};
        hear(b, m);
}

static void grant_starts_at_its_request_and_is_limited(void **state)
{
        struct bench *b = bench_new(3);

        meet(b, BETA);
        instant asked = b->now;
        uint32_t seq = say(b, BETA)->seq;
        b->now = instant_add(b->now, span_ms(20));
        hear_grant(b, seq, span_ms(300), (struct version){0});
        assert_int_equal(cluster_get_shared_state(b->c)->lease_end.us, instant_add(asked, span_ms(300)).us);
        hear_grant(b, seq, span_s(30), (struct version){0});
        assert_int_equal(cluster_get_shared_state(b->c)->lease_end.us,
                         instant_add(asked, b->settings.timing.lease).us);
        bench_free(b);
}

static void grant_for_an_unknown_document_is_ignored(void **state)
{
        struct bench *b = bench_new(3);

        meet(b, BETA);
        uint32_t seq = say(b, BETA)->seq;
        instant before = cluster_get_shared_state(b->c)->lease_end;
        hear_grant(b, seq, span_ms(300), (struct version){.term = 1, .author = BETA, .n = 1});
        assert_int_equal(cluster_get_shared_state(b->c)->lease_end.us, before.us);
        bench_free(b);
}

static void grant_for_an_unsent_request_is_ignored(void **state)
{
        struct bench *b = bench_new(3);

        meet(b, BETA);
        instant before = cluster_get_shared_state(b->c)->lease_end;
        hear_grant(b, b->heard[BETA] + 40, span_ms(300), (struct version){0});
        assert_int_equal(cluster_get_shared_state(b->c)->lease_end.us, before.us);
        bench_free(b);
}

/* What a leader sends to a node that fell silent gives it nothing: it is replaced in its time. */
static void unanswered_heartbeats_extend_no_lease(void **state)
{
        struct bench *b = bench_new(3);
        const struct assignment *web = &cluster_document(b->c)->group[0];

        b->settings.group[0].node_count = 2;
        b->settings.group[0].node[0] = GAMMA;
        b->settings.group[0].node[1] = BETA;
        bench_take_settings(b);
        meet(b, GAMMA);
        elect_alpha(b);
        for (int i = 0; i < 8; i++) {
                pass(b, span_ms(100));
                for (int node = BETA; node <= GAMMA; node++) {
                        say(b, node);
                        answer(b, node);
                        say(b, node); /* what it is granted */
                }
        }
        assert_int_equal(web->owner, GAMMA);
        for (int i = 0; i < 4; i++) {
                pass(b, span_ms(100));
                say(b, GAMMA); /* in vain */
                say(b, BETA);
                answer(b, BETA);
        }
        assert_int_equal(web->owner, GAMMA); /* its lease may last until now */
        for (int i = 0; i < 2; i++) {
                pass(b, span_ms(100));
                say(b, GAMMA);
                say(b, BETA);
                answer(b, BETA);
        }
        assert_int_equal(web->owner, BETA);
        bench_free(b);
}

static void hear_that_beta_leads_and_owns(struct bench *b)
{
        struct message *m;

        meet(b, BETA);
        say(b, BETA);
        m = message_from(b, BETA);
        m->is_leader = m->has_document = true;
        m->term = 1;
        m->leader = BETA;
        m->document = (struct document){.version = {.term = 1, .author = BETA, .n = 1},
                                        .members = 1,
                                        .member_count = 2,
                                        .group_count = 1,
                                        .group[0] = {.group = text_hash("web"),
                                                     .owner = BETA,
                                                     .owner_boot = b->peer[BETA].boot,
                                                     .epoch = {.term = 1, .n = 1},
                                                     .from = NODE_NONE,
                                                     .move_target = NODE_NONE}};
        m->newest = m->document.version;
        hear(b, m);
}

static int actions(const struct bench *b, enum cluster_action_type kind)
{
        int count = 0;

        for (uint8_t i = 0; i < b->todo.action_count; i++)
                count += b->todo.action[i].type == kind;
        return count;
}

static struct bench *follower_of_beta(enum cluster_arbiter_type arbiter, span dead)
{
        struct bench *b = bench_new(2);

        b->settings.arbiter = arbiter;
        b->settings.timing = timing_derive(span_ms(100), dead);
        bench_take_settings(b);
        step(b, (struct cluster_event){.type = CLUSTER_EV_STOPPED}); /* what an earlier boot may have left */
        hear_that_beta_leads_and_owns(b);
        return b;
}

/* Nothing is heard for so long. It asks once, at that time. */
static void be_silent(struct bench *b, span length, span asks_after)
{
        instant silent = b->now;
        int asked = 0;

        while (span_between(silent, b->now).us < length.us) {
                asked += actions(b, ACTION_PROBE_ADDRESSES);
                assert_int_equal(asked, span_between(silent, b->now).us >= asks_after.us);
                if (b->todo.send_to)
                        say(b, BETA);
                if (b->todo.save)
                        saved(b);
                b->now = cluster_next_step_deadline(b->c);
                step(b, (struct cluster_event){.type = CLUSTER_EV_TIME});
        }
        assert_int_equal(asked, 1);
}

/* A follower has to be elected before it may take: what it would take is asked about as early as a campaign
 * may begin, so that the answer is there in time; whatever the arbiter, for each taking asks. */
static void follower_probes_the_address_of_a_silent_leader(void **state)
{
        static const enum cluster_arbiter_type arbiters[] = {CLUSTER_ARBITER_WEAK, CLUSTER_ARBITER_STRONG};

        for (size_t i = 0; i < ARRAY_SIZE(arbiters); i++) {
                struct bench *b = follower_of_beta(arbiters[i], span_ms(500));
                be_silent(b, span_ms(500), b->settings.timing.election);
                bench_free(b);
        }
}

static void address_probe_is_delayed_until_its_result_is_fresh(void **state)
{
        struct bench *b = follower_of_beta(CLUSTER_ARBITER_WEAK, span_s(5));

        be_silent(b, span_s(5), span_s(4));
        bench_free(b);
}

/* The owner answers for its address, of course: kept, that would refuse it when the owner dies a moment later. */
static void address_probe_stops_when_the_owner_returns(void **state)
{
        struct bench *b = follower_of_beta(CLUSTER_ARBITER_WEAK, span_ms(500));

        be_silent(b, span_ms(300), b->settings.timing.election);
        say(b, BETA);
        hear(b, message_from(b, BETA));
        assert_int_equal(actions(b, ACTION_CANCEL_PROBE), 1);
        pass(b, span_ms(1));
        assert_int_equal(actions(b, ACTION_CANCEL_PROBE), 0);
        bench_free(b);
}

/* Two files that differ: the leader's gives it to one node, ours would run it everywhere. */
static void owned_group_does_not_run_everywhere(void **state)
{
        struct bench *b = bench_new(2);

        b->settings.group[0].everywhere = true;
        bench_take_settings(b);
        step(b, (struct cluster_event){.type = CLUSTER_EV_STOPPED});
        hear_that_beta_leads_and_owns(b);
        for (int i = 0; i < 20; i++) {
                pass(b, span_ms(10));
                assert_int_equal(b->todo.action_count, 0);
        }
        assert_false(cluster_holds_group(b->c, text_hash("web")));
        bench_free(b);
}

/* Of a new pair each node has but its file to say who votes: with the arbiter's vote, two files that differ
 * would found two clusters. */
static void a_strong_arbiter_founds_no_cluster(void **state)
{
        struct bench *b = bench_new(2);

        b->settings.arbiter = CLUSTER_ARBITER_STRONG;
        bench_take_settings(b);
        step(b, (struct cluster_event){.type = CLUSTER_EV_STOPPED});
        int asked = 0;
        for (int i = 0; i < 200; i++) {
                struct arbiter_request q = b->todo.arbiter_request;
                if (b->todo.save)
                        saved(b);
                if (q.type != ARBITER_NO_REQUEST) {
                        struct arbiter_reply yes = {
                                .type = q.type, .term = q.term, .granted = true, .age = SPAN_FOREVER};
                        step(b, (struct cluster_event){
                                        .type = CLUSTER_EV_ARBITER, .requested_at = b->now, .arbiter = &yes});
                        asked++;
                } else {
                        pass(b, span_ms(10));
                }
                assert_int_not_equal(cluster_leader(b->c), ALPHA);
        }
        assert_true(asked > 0);
        bench_free(b);
}

/* --- one node --- */

static void a_node_alone_leads_and_runs_everything(void **state)
{
        struct bench *b = bench_new(1);

        /* what an earlier boot may have left is stopped before anything is given */
        assert_int_equal(b->todo.action_count, 1);
        assert_int_equal(b->todo.action[0].type, ACTION_STOP);
        step(b, (struct cluster_event){.type = CLUSTER_EV_STOPPED});
        for (int i = 0; i < 10 && !cluster_holds_group(b->c, text_hash("web")); i++) {
                b->now = cluster_next_step_deadline(b->c);
                step(b, (struct cluster_event){.type = CLUSTER_EV_TIME});
                while (b->todo.save && b->todo.action_count == 0)
                        saved(b);
        }
        assert_int_equal(cluster_leader(b->c), ALPHA);
        assert_true(cluster_has_lease(b->c, b->now));
        assert_int_equal(b->todo.action_count, 1);
        assert_int_equal(b->todo.action[0].type, ACTION_START);
        assert_true(b->todo.action[0].probe);
        step(b, (struct cluster_event){.type = CLUSTER_EV_STARTED, .epoch = b->todo.action[0].epoch});
        for (int i = 0; i < 100; i++) { /* and goes on doing so */
                b->now = cluster_next_step_deadline(b->c);
                step(b, (struct cluster_event){.type = CLUSTER_EV_TIME});
                assert_int_equal(b->todo.action_count, 0);
        }
        assert_true(cluster_holds_group(b->c, text_hash("web")));
        assert_true(cluster_has_lease(b->c, b->now));
        bench_free(b);
}

/* Time passes; what is to be started starts, what is to be stopped stops, what is to be saved is. */
static void serve(struct bench *b, int turns, unsigned starts[static 2], struct epoch newest[static 2])
{
        for (int i = 0; i < turns; i++) {
                for (bool save = b->todo.save; save || b->todo.action_count; save |= b->todo.save) {
                        const struct cluster_action a = b->todo.action[0];
                        bool start = a.type == ACTION_START;
                        if (b->todo.action_count == 0) {
                                saved(b);
                                save = false;
                                continue;
                        }
                        starts[a.group] += start;
                        newest[a.group] = a.epoch;
                        step(b,
                             (struct cluster_event){.type = start ? CLUSTER_EV_STARTED : CLUSTER_EV_STOPPED,
                                                    .group = a.group,
                                                    .epoch = a.epoch});
                }
                b->now = cluster_next_step_deadline(b->c);
                step(b, (struct cluster_event){.type = CLUSTER_EV_TIME});
        }
}

/* Whoever comes after it stays, so it cannot be waited for. */
static void failed_everywhere_group_stops_despite_its_dependent(void **state)
{
        struct bench *b = bench_new(1);
        struct cluster_settings settings = b->settings;
        unsigned starts[2] = {0};
        struct epoch epoch[2] = {0};

        step(b, (struct cluster_event){.type = CLUSTER_EV_STOPPED});
        settings.group[0].everywhere = settings.group[0].policy.gives_up = true;
        settings.group[1] = (struct cluster_group){.name = "app", .node_count = 1, .after = 1};
        settings.group[1].id = text_hash("app");
        settings.group_count = 2;
        assert_int_equal(cluster_reconfigure(b->c, &settings), 0);
        serve(b, 30, starts, epoch);
        assert_int_equal(starts[0], 1);
        assert_int_equal(starts[1], 1);
        step(b, (struct cluster_event){.type = CLUSTER_EV_FAILED, .epoch = epoch[0]});
        serve(b, 20, starts, epoch);
        assert_false(cluster_holds_group(b->c, text_hash("web")));
        assert_true(cluster_holds_group(b->c, text_hash("app")));
        step(b,
             (struct cluster_event){.type = CLUSTER_EV_COMMAND,
                                    .command = {.type = COMMAND_CLEAR, .id = 1, .group = text_hash("web")}});
        serve(b, 20, starts, epoch);
        assert_int_equal(starts[0], 2);
        assert_int_equal(starts[1], 1);
        bench_free(b);
}

static void a_new_group_is_never_taken_for_a_lock(void **state)
{
        struct bench *b = bench_new(3);
        struct cluster_settings settings = b->settings;

        step(b, (struct cluster_event){.type = CLUSTER_EV_LOCK_REQUEST, .text = "@nightly", .yes = true});
        settings.group[1] = (struct cluster_group){.name = "app", .id = text_hash("@nightly")};
        settings.group_count = 2;
        assert_int_equal(cluster_reconfigure(b->c, &settings), -EBUSY);
        settings.group[1].id = text_hash("app");
        assert_int_equal(cluster_reconfigure(b->c, &settings), 0);
        bench_free(b);
}

static void explanation_separates_state_and_reason(void **state)
{
        struct bench *b = bench_new(3);
        char text[1024];

        cluster_explain(b->c, 0, b->now, text, sizeof(text));
        assert_non_null(
                strstr(text, "group web: stopped, no cluster leader has assigned the group to a node yet\n"));
        bench_free(b);
}

static void missing_prerequisite_is_reported(void **state)
{
        for (int files = 0; files < 2; files++) {
                struct bench *b = bench_new(1);
                char text[1024];

                step(b, (struct cluster_event){.type = CLUSTER_EV_STOPPED});
                step(b, (struct cluster_event){.type = CLUSTER_EV_ELIGIBILITY,
                                               .not_ready = true,
                                               .files_missing = files,
                                               .text = "it is not there"});
                for (int i = 0; i < 10 || !cluster_has_lease(b->c, b->now); i++) {
                        assert_true(i < 100);
                        b->now = cluster_next_step_deadline(b->c);
                        step(b, (struct cluster_event){.type = CLUSTER_EV_TIME});
                        while (b->todo.save)
                                saved(b);
                }
                assert_int_equal(cluster_group_state(b->c, 0, b->now, text, sizeof(text)), GROUP_STOPPED);
                assert_string_equal(text,
                                    files ? "waiting for files on alpha; on this node: it is not there"
                                          : "waiting for a network carrier, an interface or the "
                                            "node's own address on alpha; on this node: it is not there");
                bench_free(b);
        }
}

static void core_adopts_and_saves_the_term_in_shared_memory(void **state)
{
        (void)state;
        struct bench *b = bench_new(3);
        struct cluster_start_params next = {
                .incarnation = {.boot = self.boot, .core = self.core + 1},
                .state_valid = true,
                .state = {.term = 3, .voted_for = BETA},
                .shared = {.term = 9, .last_ack = b->now},
                .now = b->now,
        };
        struct cluster_state kept;
        uint32_t serial;

        next.state.document.members = 1;
        cluster_init(b->c, &b->settings, &next, &b->todo);
        assert_int_equal(cluster_term(b->c), 9);
        assert_true(b->todo.save);
        cluster_state_to_save(b->c, &kept, &serial);
        assert_int_equal(kept.term, 9);
        assert_int_equal(kept.voted_for, NODE_NONE);

        next.shared.term = 2; /* the disk knows better */
        cluster_init(b->c, &b->settings, &next, &b->todo);
        cluster_state_to_save(b->c, &kept, &serial);
        assert_int_equal(kept.term, 3);
        assert_int_equal(kept.voted_for, BETA);
        bench_free(b);
}

static void a_command_result_of_a_later_release_has_a_text(void **state)
{
        for (int result = INT8_MIN; result <= INT8_MAX; result++) {
                const char *text = cluster_command_error_text((enum command_error)result);
                assert_int_equal(strstr(text, "this release does not know") != nullptr,
                                 result < COMMAND_OK || result > COMMAND_ERR_OUTAGE);
        }
}

static void a_prevote_is_withdrawn_when_the_leader_returns(void **state)
{
        struct bench *b = bench_new(3);

        meet(b, BETA);
        meet(b, GAMMA);
        struct message *m = message_from(b, GAMMA);
        m->ballot = (struct ballot){.type = BALLOT_PREVOTE, .term = 2};
        hear(b, m);
        assert_true(say(b, GAMMA)->ballot.granted);

        hear_grant(b, b->heard[BETA], span_ms(100), (struct version){0});
        saved(b);
        hear(b, message_from(b, GAMMA));
        assert_false(say(b, GAMMA)->ballot.granted);
        bench_free(b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_new_group_is_never_taken_for_a_lock),
                cmocka_unit_test(explanation_separates_state_and_reason),
                cmocka_unit_test(missing_prerequisite_is_reported),
                cmocka_unit_test(message_without_echo_does_not_mark_a_node_online),
                cmocka_unit_test(an_echo_of_our_former_core_proves_nothing),
                cmocka_unit_test(a_message_of_a_former_boot_is_ignored),
                cmocka_unit_test(a_replayed_message_is_ignored),
                cmocka_unit_test(message_of_another_membership_is_ignored),
                cmocka_unit_test(vote_is_sent_only_after_it_is_saved),
                cmocka_unit_test(node_votes_once_per_term),
                cmocka_unit_test(a_command_result_of_a_later_release_has_a_text),
                cmocka_unit_test(former_leader_grants_no_lease),
                cmocka_unit_test(only_answers_of_this_term_give_a_lease),
                cmocka_unit_test(leader_lease_starts_at_the_acknowledged_heartbeat),
                cmocka_unit_test(grant_starts_at_its_request_and_is_limited),
                cmocka_unit_test(grant_for_an_unknown_document_is_ignored),
                cmocka_unit_test(grant_for_an_unsent_request_is_ignored),
                cmocka_unit_test(unanswered_heartbeats_extend_no_lease),
                cmocka_unit_test(owned_group_does_not_run_everywhere),
                cmocka_unit_test(a_strong_arbiter_founds_no_cluster),
                cmocka_unit_test(follower_probes_the_address_of_a_silent_leader),
                cmocka_unit_test(address_probe_is_delayed_until_its_result_is_fresh),
                cmocka_unit_test(address_probe_stops_when_the_owner_returns),
                cmocka_unit_test(core_adopts_and_saves_the_term_in_shared_memory),
                cmocka_unit_test(a_prevote_is_withdrawn_when_the_leader_returns),
                cmocka_unit_test(a_node_alone_leads_and_runs_everything),
                cmocka_unit_test(failed_everywhere_group_stops_despite_its_dependent),
        };

        return cmocka_run_group_tests_name("brain", tests, nullptr, nullptr);
}
