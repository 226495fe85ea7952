/* A vote in a key that compares and swaps (cluster/arbiter/cas_arbiter.h), as one node reads and writes it. */
#include "cluster/arbiter/cas_arbiter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define ALPHA 1
#define BETA  2

static const uint8_t document[] = "as it was decided";

/* The value in the store. */
struct key {
        int64_t revision;
        bool quiet; /* it stands in the second key */
        bool full;  /* nothing can be written */
        size_t n;
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
};

struct node {
        struct cas_arbiter r;
        struct witness_reply a;
};

static instant at(int64_t ms)
{
        return (instant){1000000000 + ms * 1000};
}

static struct witness_request question(enum arbiter_request_type ask, uint32_t from, uint32_t term)
{
        return (struct witness_request){.from = from,
                                        .incarnation = {.boot = 5, .core = 1},
                                        .type = ask,
                                        .term = term,
                                        .election = span_ms(220),
                                        .dead = span_ms(500),
                                        .newest = {.term = 9, .n = 9}};
}

/* Reads, judges, and swaps where that comes of it. Whether it was written. */
static bool exchange(struct node *node, struct key *key, instant now, const struct witness_request *q)
{
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
        size_t n = 0;

        assert_true(cas_arbiter_on_read(&node->r, now, key->revision, key->quiet, key->bytes, key->n));
        enum cas_action verdict = cas_arbiter_grant_or_deny(&node->r, now, now, q, &node->a, bytes, &n);
        if (verdict == CAS_ACTION_REPLY)
                return false;
        if (key->full) {
                node->a.granted = cas_arbiter_on_swap_failed(&node->r, now, now, q, &node->a);
                return false;
        }
        key->revision++;
        key->quiet = verdict == CAS_ACTION_SWAP_QUIET;
        key->n = n;
        memcpy(key->bytes, bytes, n);
        cas_arbiter_on_swapped(&node->r, now, key->revision);
        return true;
}

/* From a leader that needs it not. */
static struct witness_request readmission(uint32_t term)
{
        struct witness_request q = question(ARBITER_RENEW, ALPHA, term);

        q.may_readmit = true;
        q.version = (struct version){.term = term, .n = 1};
        q.document = document;
        q.document_size = sizeof(document);
        return q;
}

/* A key that is not there is readmitted by who leads without it. */
static void make_key(struct node *node, struct key *key, int64_t ms, uint32_t term)
{
        struct witness_request q = readmission(term);

        exchange(node, key, at(ms), &q);
        assert_true(node->a.state_lost);
        assert_true(exchange(node, key, at(ms + 600), &q));
        assert_true(!node->a.state_lost && node->a.highest_term == term);
}

static void key_gives_one_vote_per_term(void **state)
{
        static struct node alpha, beta;
        static struct key key;
        struct witness_request q = question(ARBITER_VOTE, ALPHA, 4);

        make_key(&alpha, &key, 0, 3);
        exchange(&beta, &key, at(700), &(struct witness_request){.from = BETA, .type = ARBITER_PROBE});
        assert_true(exchange(&alpha, &key, at(5000), &q) && alpha.a.granted);
        q = question(ARBITER_VOTE, BETA, 4);
        assert_false(exchange(&beta, &key, at(9000), &q) || beta.a.granted);
        q.term = 5;
        assert_true(exchange(&beta, &key, at(9001), &q) && beta.a.granted);
}

/* Rule 6: a copy of the store is put back; a node was told more than stands there now. */
static void restored_key_is_invalid(void **state)
{
        static struct node alpha, beta;
        static struct key key, copy;
        struct witness_request q = question(ARBITER_RENEW, ALPHA, 4);

        make_key(&alpha, &key, 0, 3);
        copy = key;
        assert_true(exchange(&alpha, &key, at(1000), &q) && alpha.a.granted);
        struct arbiter_watermark told = {.term = alpha.a.highest_term, .version = alpha.a.stored};
        assert_int_equal(told.term, 4);

        copy.revision = key.revision + 10;
        key = copy;
        q = readmission(4);
        q.watermark = told;
        assert_true(exchange(&alpha, &key, at(2000), &q)); /* marked, for those who were told less */
        assert_true(alpha.a.state_lost && alpha.a.state_outdated && !alpha.a.granted);
        q = question(ARBITER_VOTE, BETA, 4);
        assert_false(exchange(&beta, &key, at(2100), &q));
        assert_true(beta.a.state_lost && !beta.a.granted);

        q = readmission(6);
        assert_false(exchange(&alpha, &key, at(2400), &q)); /* `dead` is not over */
        assert_true(alpha.a.state_lost);
        assert_true(exchange(&alpha, &key, at(2600), &q));
        assert_true(!alpha.a.state_lost && alpha.a.granted && alpha.a.highest_term == 6);
        q = question(ARBITER_VOTE, BETA, 6);
        exchange(&beta, &key, at(9000), &q);
        assert_true(!beta.a.state_lost && !beta.a.granted);
}

/* A backup of the store was put back and brought on: revision and length are what beta saw, the renewal is
 * another, and of now. Beta may not take it for the one that it saw long ago. */
static void renewal_after_a_restore_is_detected(void **state)
{
        static struct node alpha, beta;
        static struct key key, copy;
        const struct witness_request watch = question(ARBITER_PROBE, BETA, 0);
        struct witness_request q = question(ARBITER_RENEW, ALPHA, 3);

        make_key(&alpha, &key, 0, 3);
        copy = key;
        assert_true(exchange(&alpha, &key, at(1000), &q) && alpha.a.granted);
        exchange(&beta, &key, at(1001), &watch);
        int64_t revision = key.revision;

        key = copy;
        assert_true(exchange(&alpha, &key, at(9000), &q) && alpha.a.granted);
        assert_int_equal(key.revision, revision);
        q = question(ARBITER_VOTE, BETA, 4);
        assert_false(exchange(&beta, &key, at(9100), &q) || beta.a.granted);
        assert_true(exchange(&beta, &key, at(9500), &q) && beta.a.granted);
        assert_int_equal(beta.a.age.us, span_ms(400).us);
}

/* Alpha has renewed so often that it goes on without writing. */
static void make_quiet(struct node *alpha, struct key *key, int64_t *ms)
{
        const struct witness_request q = question(ARBITER_RENEW, ALPHA, 3);

        make_key(alpha, key, 0, 3);
        alpha->r.quiet_after = 5;
        for (*ms = 1000; exchange(alpha, key, at(*ms), &q); *ms += 100)
                assert_true(alpha->a.granted && *ms < 2000);
        assert_true(alpha->a.granted && key->quiet);
}

static void many_renewals_do_not_fill_the_store(void **state)
{
        static struct node alpha;
        static struct key key;
        struct witness_request q = question(ARBITER_RENEW, ALPHA, 3);
        int64_t ms;

        make_quiet(&alpha, &key, &ms);
        int64_t revision = key.revision;
        for (int i = 0; i < 1000; i++, ms += 100) {
                exchange(&alpha, &key, at(ms), &q);
                assert_true(alpha.a.granted);
        }
        assert_int_equal(key.revision, revision);
        /* a document is kept all the same, and a long pause is followed by a word */
        q.version = (struct version){.term = 3, .n = 2};
        q.document = document;
        q.document_size = sizeof(document);
        assert_true(exchange(&alpha, &key, at(ms), &q) && alpha.a.granted);
        assert_false(exchange(&alpha, &key, at(ms + 400), &q) || !alpha.a.granted);
        assert_true(exchange(&alpha, &key, at(ms + 900), &q) && alpha.a.granted);
        /* the other is back: whoever needs the key next finds it as ever */
        q = question(ARBITER_PROBE, ALPHA, 3);
        assert_true(exchange(&alpha, &key, at(ms + 1000), &q));
        assert_false(key.quiet);
        assert_false(exchange(&alpha, &key, at(ms + 2000), &q));
}

/* A node of release 22ef7ed does not know the second key. */
static void candidate_unaware_of_quiet_renewals_gets_no_vote(void **state)
{
        static struct node alpha, beta;
        static struct key key, first;
        const struct witness_request vote = question(ARBITER_VOTE, BETA, 4);
        int64_t ms;

        make_quiet(&alpha, &key, &ms);
        assert_true(key.quiet);
        for (int i = 0; i < 100; i++, ms += 100) {
                assert_false(exchange(&beta, &first, at(ms), &vote));
                assert_true(beta.a.state_lost && !beta.a.granted);
        }
}

/* Beta has seen the key unchanged for minutes: that says nothing of alpha, which renews it. */
static void quiet_leader_is_woken_before_a_vote(void **state)
{
        static struct node alpha, beta;
        static struct key key;
        const struct witness_request watch = question(ARBITER_PROBE, BETA, 0),
                                     prevote = question(ARBITER_PREVOTE, BETA, 4),
                                     vote = question(ARBITER_VOTE, BETA, 4),
                                     renew = question(ARBITER_RENEW, ALPHA, 3);
        int64_t ms;

        make_quiet(&alpha, &key, &ms);
        assert_false(exchange(&beta, &key, at(ms), &watch));
        for (int i = 0; i < 1000; i++, ms += 100)
                assert_false(exchange(&alpha, &key, at(ms), &renew));
        assert_true(exchange(&beta, &key, at(ms), &prevote) && !beta.a.granted);
        assert_true(exchange(&alpha, &key, at(ms + 90), &renew) &&
                    alpha.a.granted); /* it lives, and says so */
        assert_false(exchange(&beta, &key, at(ms + 300), &prevote) || beta.a.granted);
        int64_t revision = key.revision;
        for (int i = 0; i < 100; i++, ms += 100) { /* ten seconds in which both go on */
                exchange(&alpha, &key, at(ms + 390), &renew);
                exchange(&beta, &key, at(ms + 400), i % 2 ? &prevote : &vote);
                assert_true(alpha.a.granted && !beta.a.granted);
        }
        assert_true(key.revision - revision <= 2 * 6);
        /* alpha dies: its last renewal may be of just before beta wrote */
        for (ms += 500; !exchange(&beta, &key, at(ms), &vote); ms += 100)
                ;
        assert_false(beta.a.granted);
        assert_false(exchange(&beta, &key, at(ms + 200), &vote) || beta.a.granted);
        assert_true(exchange(&beta, &key, at(ms + 230), &vote) && beta.a.granted);
        assert_int_equal(beta.a.age.us, span_ms(230).us);
        assert_false(exchange(&alpha, &key, at(ms + 240), &renew) || alpha.a.granted);
}

/* Others have filled the store while alpha stands alone: a document that is to be kept is not, and the lease goes
 * on. */
static void a_full_store_ends_no_quiet_lease(void **state)
{
        static struct node alpha, beta;
        static struct key key;
        struct witness_request renew = question(ARBITER_RENEW, ALPHA, 3);
        const struct witness_request vote = question(ARBITER_VOTE, BETA, 4);
        int64_t ms;

        make_quiet(&alpha, &key, &ms);
        struct version had = alpha.a.stored;
        key.full = true;
        renew.version = (struct version){.term = 3, .n = 2};
        renew.document = document;
        renew.document_size = sizeof(document);
        for (int i = 0; i < 20; i++, ms += 100) {
                assert_false(exchange(&alpha, &key, at(ms), &renew));
                assert_true(alpha.a.granted && version_equal(alpha.a.stored, had));
                assert_false(exchange(&beta, &key, at(ms), &vote) || beta.a.granted);
        }
        /* there is room again: the other may have been elected as soon as it has written */
        key.full = false;
        assert_true(exchange(&beta, &key, at(ms), &vote) && !beta.a.granted);
        key.full = true;
        assert_false(exchange(&alpha, &key, at(ms), &renew) || alpha.a.granted);
}

/* Longer ago than D another may have taken over, and a backup have undone that. */
static void a_full_store_renews_nothing_after_a_long_pause(void **state)
{
        static struct node alpha;
        static struct key key;
        const struct witness_request renew = question(ARBITER_RENEW, ALPHA, 3);
        int64_t ms;

        make_quiet(&alpha, &key, &ms);
        key.full = true;
        assert_false(exchange(&alpha, &key, at(ms + 500), &renew) || alpha.a.granted);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(key_gives_one_vote_per_term),
                cmocka_unit_test(restored_key_is_invalid),
                cmocka_unit_test(renewal_after_a_restore_is_detected),
                cmocka_unit_test(many_renewals_do_not_fill_the_store),
                cmocka_unit_test(candidate_unaware_of_quiet_renewals_gets_no_vote),
                cmocka_unit_test(quiet_leader_is_woken_before_a_vote),
                cmocka_unit_test(a_full_store_ends_no_quiet_lease),
                cmocka_unit_test(a_full_store_renews_nothing_after_a_long_pause),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
