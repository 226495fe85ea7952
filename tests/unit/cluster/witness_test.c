/* What a witness answers (cluster/arbiter/arbiter.h): a row per rule, played in order on one witness. */
#include "cluster/arbiter/witness_vote.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define ALPHA 1
#define BETA  2
#define LIFE  77

static const uint8_t document[] = "as it was decided";

static struct witness_request question(enum arbiter_request_type ask, uint32_t from, uint32_t term)
{
        static uint32_t seq;

        seq++;
        return (struct witness_request){.from = from,
                                        .incarnation = {.boot = 5, .core = 1},
                                        .seq = seq,
                                        .run_id = LIFE,
                                        .type = ask,
                                        .term = term,
                                        .newest = {.term = 9, .n = 9},
                                        .election = span_ms(220),
                                        .dead = span_ms(500)};
}

static const struct row {
        const char *what;
        int64_t at_ms;
        enum arbiter_request_type ask;
        uint32_t from, term;
        bool yes, written;
        uint32_t known;
        int64_t age_ms; /* of a vote */
} rows[] = {
        {"right after its start it may have renewed until it ended", 100, ARBITER_PREVOTE, ALPHA, 4, false,
         false, 3},
        {"a pre-vote changes nothing", 300, ARBITER_PREVOTE, ALPHA, 4, true, false, 3},
        {"an old term", 300, ARBITER_VOTE, ALPHA, 2, false, false, 3},
        {"a vote is written down", 300, ARBITER_VOTE, ALPHA, 4, true, true, 4, 300},
        {"another candidate of that term", 310, ARBITER_VOTE, BETA, 4, false, false, 4},
        {"the same one again: its answer was lost", 320, ARBITER_VOTE, ALPHA, 4, true, false, 4, 320},
        {"a renewal", 400, ARBITER_RENEW, ALPHA, 4, true, false, 4},
        {"a leader is near", 500, ARBITER_PREVOTE, BETA, 5, false, false, 4},
        {"but it may be elected again itself", 510, ARBITER_VOTE, ALPHA, 5, true, true, 5, 110},
        {"a leader of before", 520, ARBITER_RENEW, ALPHA, 4, false, false, 5},
        {"silence of the leader", 700, ARBITER_VOTE, BETA, 6, true, true, 6, 300},
        {"a leader elected without us", 800, ARBITER_RENEW, ALPHA, 8, true, true, 8},
        {"whose term is then nobody else's", 1100, ARBITER_VOTE, BETA, 8, false, false, 8},
        {"a look promises nothing", 1200, ARBITER_PROBE, BETA, 1, true, false, 8},
};

static void request_sequence_follows_the_voting_rules(void **state)
{
        static struct witness w;
        const struct witness_state kept = {.voter = true, .term = 3};

        witness_init(&w, &kept, LIFE, (instant){1000000});
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                const struct row *r = &rows[i];
                struct witness_request q = question(r->ask, r->from, r->term);
                struct witness_reply a;
                w.dirty = false;
                assert_int_equal(witness_grant_or_deny(&w, (instant){1000000 + r->at_ms * 1000}, &q, &a),
                                 WITNESS_SEND_REPLY);
                if (a.granted != r->yes || w.dirty != r->written || a.highest_term != r->known ||
                    (r->age_ms && a.age.us != r->age_ms * 1000))
                        fail_msg("%s: yes %d, written %d, known %u, age %lld", r->what, a.granted, w.dirty,
                                 a.highest_term, (long long)a.age.us);
        }
}

static void a_document_is_kept_handed_over_and_never_replaced_by_an_older_one(void **state)
{
        static struct witness w;
        const struct witness_state kept = {.voter = true, .term = 3};
        struct witness_request q = question(ARBITER_RENEW, ALPHA, 4);
        struct witness_reply a;

        witness_init(&w, &kept, LIFE, (instant){0});
        q.version = (struct version){.term = 4, .n = 7};
        q.document = document;
        q.document_size = sizeof(document);
        witness_grant_or_deny(&w, (instant){1000000}, &q, &a);
        assert_true(a.granted && w.dirty && a.stored.n == 7 && a.document == nullptr);
        q = question(ARBITER_RENEW, ALPHA, 4);
        q.version = (struct version){.term = 4, .n = 6};
        q.document = (const uint8_t *)"old";
        q.document_size = 3;
        witness_grant_or_deny(&w, (instant){1000000}, &q, &a);
        assert_int_equal(a.stored.n, 7);
        q = question(ARBITER_VOTE, BETA, 9);
        q.newest = (struct version){.term = 4, .n = 6};
        witness_grant_or_deny(&w, (instant){9000000}, &q, &a);
        assert_false(a.granted);
        assert_int_equal(a.document_size, sizeof(document));
        assert_memory_equal(a.document, document, sizeof(document));
}

static void duplicate_and_outdated_requests_are_ignored(void **state)
{
        static struct witness w;
        const struct witness_state kept = {.voter = true, .term = 3};
        struct witness_request q = question(ARBITER_VOTE, ALPHA, 4);
        struct witness_reply a;

        witness_init(&w, &kept, LIFE + 1, (instant){0});
        assert_int_equal(witness_grant_or_deny(&w, (instant){9000000}, &q, &a), WITNESS_SEND_REPLY);
        assert_true(a.retry && !a.granted && !w.dirty && a.run_id == LIFE + 1);
        assert_int_equal(witness_grant_or_deny(&w, (instant){9000000}, &q, &a), WITNESS_IGNORE_STALE);
        q = question(ARBITER_VOTE, ALPHA, 4);
        q.run_id = LIFE + 1;
        q.incarnation.core = 2;
        assert_int_equal(witness_grant_or_deny(&w, (instant){9000000}, &q, &a), WITNESS_SEND_REPLY);
        assert_true(a.granted);
        q.incarnation.core = 1;
        q.seq += 100;
        assert_int_equal(witness_grant_or_deny(&w, (instant){9000000}, &q, &a), WITNESS_IGNORE_STALE);
}

/* Rule 6. */
static void stateless_witness_is_readmitted_after_the_timeout(void **state)
{
        static struct witness w;
        static const struct {
                int64_t at_us;
                uint64_t life;
                bool again, lost;
        } asked[] = {
                {1000000 + 505000, LIFE, false, true},
                {1000000 + 511000, LIFE, true, true}, /* it may have been on its way since before */
                {1000000 + 512000, LIFE + 1, false, false},
        };
        const struct witness_state nothing = {0};
        struct witness_request q = question(ARBITER_VOTE, ALPHA, 4);
        struct witness_reply a;

        witness_init(&w, &nothing, LIFE, (instant){1000000});
        witness_grant_or_deny(&w, (instant){1100000}, &q, &a);
        assert_true(a.state_lost && !a.granted);
        for (size_t i = 0; i < sizeof(asked) / sizeof(asked[0]); i++) {
                q = question(ARBITER_PROBE, ALPHA, 4);
                q.run_id = asked[i].life;
                q.may_readmit = true;
                q.version = (struct version){.term = 4, .n = 7};
                q.document = document;
                q.document_size = sizeof(document);
                witness_grant_or_deny(&w, (instant){asked[i].at_us}, &q, &a);
                assert_int_equal(a.state_lost, asked[i].lost);
                assert_int_equal(a.retry, asked[i].again);
        }
        assert_true(w.dirty && w.state.term == 4 && w.state.vote == ALPHA && a.stored.n == 7);
        q = question(ARBITER_VOTE, BETA, 4);
        q.run_id = LIFE + 1;
        witness_grant_or_deny(&w, (instant){9000000}, &q, &a);
        assert_false(a.granted || a.retry);
}

/* Rule 6: it only ever grows, so less than what it has told is an older copy. */
static void restored_state_is_invalid(void **state)
{
        static const struct {
                const char *what;
                struct arbiter_watermark told;
                bool older;
        } cases[] = {
                {"nothing yet", {0}, false},
                {"just that", {.term = 5, .version = {.term = 4, .n = 7}}, false},
                {"a term later", {.term = 6, .version = {.term = 4, .n = 7}}, true},
                {"a document newer", {.term = 5, .version = {.term = 4, .n = 8}}, true},
        };
        static struct witness w;
        struct witness_state kept = {.voter = true, .term = 5, .version = {.term = 4, .n = 7}};

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct witness_request q = question(ARBITER_RENEW, ALPHA, 6);
                struct witness_reply a;
                witness_init(&w, &kept, LIFE, (instant){1000000});
                q.watermark = cases[i].told;
                q.may_readmit = true; /* it is not readmitted by the question that showed it */
                q.version = (struct version){.term = 6, .n = 1};
                q.document = document;
                q.document_size = sizeof(document);
                witness_grant_or_deny(&w, (instant){9000000}, &q, &a);
                if (a.state_lost != cases[i].older || a.state_outdated != cases[i].older ||
                    a.granted == cases[i].older)
                        fail_msg("%s: lost %d, older %d, yes %d", cases[i].what, a.state_lost,
                                 a.state_outdated, a.granted);
                assert_true(w.dirty && w.state.voter != cases[i].older);
        }
        /* it waits from then on, as one that has just started without its state */
        static const struct {
                int64_t at_ms;
                uint64_t life;
                bool again, lost;
        } later[] = {{505, LIFE, false, true}, {511, LIFE, true, true}, {512, LIFE + 1, false, false}};
        for (size_t i = 0; i < sizeof(later) / sizeof(later[0]); i++) {
                struct witness_request q = question(ARBITER_PROBE, BETA, 6);
                struct witness_reply a;
                q.run_id = later[i].life;
                q.may_readmit = true;
                q.version = (struct version){.term = 6, .n = 1};
                q.document = document;
                q.document_size = sizeof(document);
                witness_grant_or_deny(&w, (instant){9000000 + later[i].at_ms * 1000}, &q, &a);
                assert_true(a.retry == later[i].again && a.state_lost == later[i].lost &&
                            a.state_outdated == later[i].lost);
        }
        assert_true(w.state.voter && w.state.term == 6);
}

static struct witness_reply renew_with_mark(struct witness *w, int64_t at_s, uint64_t boot,
                                            struct history_mark mark)
{
        struct witness_request q = question(ARBITER_RENEW, ALPHA, 3);
        struct witness_reply a;

        q.incarnation.boot = boot;
        q.has_mark = true;
        q.mark = mark;
        assert_int_equal(witness_grant_or_deny(w, (instant){span_s(at_s).us}, &q, &a), WITNESS_SEND_REPLY);
        return a;
}

static void clone_does_not_displace_the_original(void **state)
{
        static struct witness w;
        const struct witness_state kept = {.voter = true, .term = 3};

        witness_init(&w, &kept, LIFE, (instant){1});
        witness_restore_mark(&w, ALPHA, (struct history_mark){5, 20});
        struct witness_reply a = renew_with_mark(&w, 10, 6, (struct history_mark){5, 10});
        assert_true(!a.granted && a.has_mark && a.mark.lineage == 5 && a.mark.count == 20);
        /* The clone has lost its vote. */
        assert_false(renew_with_mark(&w, 10, 70, (struct history_mark){0}).granted);
        assert_true(renew_with_mark(&w, 11, 5, (struct history_mark){5, 21}).granted);
        /* Cloned nodes have readmitted each other. */
        assert_false(renew_with_mark(&w, 12, 70, (struct history_mark){70, 10}).granted);
        assert_true(renew_with_mark(&w, 12, 5, (struct history_mark){5, 22}).granted);
        /* The original has stopped asking. */
        assert_true(renew_with_mark(&w, 14, 70, (struct history_mark){70, 10}).granted);
        assert_false(renew_with_mark(&w, 20, 5, (struct history_mark){5, 23}).granted);
}

static void downgraded_node_is_not_taken_for_a_reverted_one(void **state)
{
        static struct witness w;
        const struct witness_state kept = {.voter = true, .term = 3};
        struct witness_request q = question(ARBITER_RENEW, ALPHA, 3);
        struct witness_reply a;

        witness_init(&w, &kept, LIFE, (instant){1});
        witness_restore_mark(&w, ALPHA, (struct history_mark){5, 20});
        assert_int_equal(witness_grant_or_deny(&w, (instant){2}, &q, &a), WITNESS_SEND_REPLY);
        assert_true(a.granted && !a.has_mark);
        assert_true(renew_with_mark(&w, 1, 5, (struct history_mark){0}).granted);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(request_sequence_follows_the_voting_rules),
                cmocka_unit_test(a_document_is_kept_handed_over_and_never_replaced_by_an_older_one),
                cmocka_unit_test(duplicate_and_outdated_requests_are_ignored),
                cmocka_unit_test(stateless_witness_is_readmitted_after_the_timeout),
                cmocka_unit_test(restored_state_is_invalid),
                cmocka_unit_test(clone_does_not_displace_the_original),
                cmocka_unit_test(downgraded_node_is_not_taken_for_a_reverted_one),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
