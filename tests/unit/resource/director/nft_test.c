/* The table as commands for nftables. What leads from one table to another is tried in the kernel, in a
 * network of the test's own: that part is skipped without root, or without nft(8). */
#include "director/nft/digest.h"
#include "director/nft/events.h"
#include "director/nft/protocol.h"
#include "director/nft/ruleset.h"
#include "director/nft/slots.h"

#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define TABLE "haven.test"

static bool has_kernel;

static struct real_server server(const char *ip, uint16_t port, uint32_t weight)
{
        struct real_server r = {.port = port, .weight = weight};

        assert_int_equal(ip_parse(ip, &r.ip), 0);
        return r;
}

static struct virtual_service service(const char *ip, uint16_t port, const char *scheduler)
{
        struct virtual_service s = {.key = {.protocol = IPPROTO_TCP, .port = port}};

        assert_int_equal(ip_parse(ip, &s.key.ip), 0);
        s.key.family = s.key.ip.family;
        snprintf(s.scheduler, sizeof(s.scheduler), "%s", scheduler);
        return s;
}

/* --- slots --- */

static void assert_share(const uint16_t *slot, size_t count, uint16_t who, size_t expected, size_t about)
{
        size_t n = 0;

        for (size_t i = 0; i < count; i++)
                n += slot[i] == who;
        if (n + about < expected || n > expected + about)
                fail_msg("server %u has %zu of %zu slots, not %zu", who, n, count, expected);
}

static void test_round_robin_slots_follow_the_weights(void **state)
{
        static const uint32_t weight[] = {2, 0, 6}, huge[] = {65535, 1, 30000}, none[] = {0, 0};
        static const uint16_t expected[] = {2, 0, 2, 2};
        uint16_t slot[SLOTS_MAX];

        assert_int_equal(nft_slots_fill_round_robin(weight, 3, slot), 4);
        for (size_t i = 0; i < 4; i++)
                assert_true(slot[i] == expected[i] || slot[i] == 2);
        assert_share(slot, 4, 0, 1, 0);
        assert_share(slot, 4, 2, 3, 0);
        size_t n = nft_slots_fill_round_robin(huge, 3, slot);
        assert_true(n <= SLOTS_MAX);
        assert_share(slot, n, 0, n * 65535 / 95536, 2);
        assert_share(slot, n, 1, 1, 0);
        assert_int_equal(nft_slots_fill_round_robin(none, 2, slot), 0);
        assert_int_equal(nft_slots_fill_round_robin(none, 0, slot), 0);
}

static void test_server_removal_preserves_other_slots(void **state)
{
        uint32_t weight[10], seed[10];
        uint16_t before[SLOTS_MAX], after[SLOTS_MAX];
        size_t n = 0, moved = 0;

        for (uint32_t i = 0; i < 10; i++) {
                weight[i] = 1;
                seed[i] = 1000 + i;
        }
        n = nft_slots_fill_by_hash(weight, seed, 10, before);
        for (uint16_t i = 0; i < 10; i++)
                assert_share(before, n, i, n / 10, 2);
        weight[3] = 0;
        assert_int_equal(nft_slots_fill_by_hash(weight, seed, 10, after), n);
        for (size_t i = 0; i < n; i++)
                moved += before[i] != 3 && before[i] != after[i];
        assert_share(after, n, 3, 0, 0);
        assert_true(moved < n / 10); /* a modulo would move nine of ten */
        weight[3] = 3;
        n = nft_slots_fill_by_hash(weight, seed, 10, after);
        assert_share(after, n, 3, n * 3 / 12, 4);
}

/* --- what it cannot do --- */

static void test_unsupported_settings_are_reported(void **state)
{
        struct virtual_service s = service("10.0.0.1", 80, "wlc");
        struct real_server r = server("10.0.0.2", 80, 1);
        char why[NFT_ERROR_SIZE];

        assert_true(nft_supports_service(&s, why));
        s.flags = SERVICE_ONE_PACKET;
        assert_false(nft_supports_service(&s, why));
        s.flags = 0;
        strcpy(s.scheduler, "lblc");
        assert_false(nft_supports_service(&s, why));
        assert_string_equal(why, "tcp 10.0.0.1:80: the nftables backend does not support the scheduler lblc; "
                                 "use backend = ipvs");
        strcpy(s.scheduler, "mh");
        r.forward = FORWARD_TUNNEL;
        assert_int_equal(lb_service_add_server(&s, &r), 0);
        assert_false(nft_supports_service(&s, why));
        assert_string_equal(why, "tcp 10.0.0.1:80: the nftables backend does not support forward = tunnel; "
                                 "use backend = ipvs");
        lb_service_free_servers(&s);
        s = (struct virtual_service){.key = {.family = AF_INET, .mark = 7}};
        assert_false(nft_supports_service(&s, why));
}

/* --- in the kernel --- */

static char *text_of(const struct lb_table *wanted, const struct lb_table *actual)
{
        static const struct nft_ruleset_options style = {.table = TABLE, .masquerade = true};
        char *text = nullptr;
        size_t n;
        FILE *to = open_memstream(&text, &n);

        assert_non_null(to);
        if (actual)
                nft_emit_changes(&style, wanted, actual, to);
        else
                nft_emit_replace_table(&style, wanted, to);
        assert_int_equal(fclose(to), 0);
        return text;
}

/* As nft(8) takes them: without the lines that are haven-nft's. */
static void make(const struct lb_table *wanted, const struct lb_table *actual)
{
        char *text = text_of(wanted, actual), *save = nullptr;
        FILE *to = popen("nft -f -", "w");

        assert_non_null(to);
        for (char *line = strtok_r(text, "\n", &save); line; line = strtok_r(nullptr, "\n", &save))
                if (strncmp(line, "forget ", 7) != 0 && strncmp(line, "keep ", 5) != 0)
                        fprintf(to, "%s\n", line);
        assert_int_equal(pclose(to), 0);
        free(text);
}

/* What is in the kernel, in no order. */
static char *listed(void)
{
        char *text = calloc(1, 1 << 20);
        FILE *from = popen("nft -s list table inet " TABLE " | sort", "r");

        assert_non_null(text);
        assert_non_null(from);
        assert_true(fread(text, 1, (1 << 20) - 1, from) > 0);
        assert_int_equal(pclose(from), 0);
        return text;
}

static void add_servers(struct virtual_service *s, unsigned bits)
{
        for (unsigned i = 0; i < 4; i++) {
                char ip[32];
                snprintf(ip, sizeof(ip), s->key.family == AF_INET6 ? "fd00::2:%u" : "10.2.0.%u", i + 1);
                struct real_server r = server(ip, i % 2 ? 8080 : 0, rand() % 3 == 0 ? 0 : 1 + bits % 5);
                if (bits & 1u << i)
                        assert_int_equal(lb_service_add_server(s, &r), 0);
        }
}

static void random_table(struct lb_table *t)
{
        static const char *const addresses[] = {"10.1.0.1", "10.1.0.2", "fd00::1", "10.1.0.3"};
        static const char *const schedulers[] = {"rr", "wrr", "mh", "sh"};
        const struct virtual_service *twin;

        *t = (struct lb_table){0};
        for (size_t i = 0; i < 4; i++) {
                struct virtual_service s = service(addresses[i], 80, schedulers[rand() % 4]);
                if (rand() % 4 == 0)
                        continue;
                s.key.protocol = i == 3 ? IPPROTO_UDP : IPPROTO_TCP;
                s.persistence_s = rand() % 2 ? 300 : 0;
                s.mask_bits = rand() % 2 ? 24 : s.key.family == AF_INET6 ? 128 : 32;
                s.flags = rand() % 2 ? SERVICE_SCHED_FLAG_2 : 0;
                struct virtual_service *in = lb_table_add_service(t, &s);
                assert_non_null(in);
                add_servers(in, (unsigned)rand() % 16);
        }
        assert_true(lb_table_sort(t, &twin));
}

static char *wire_of(const struct lb_table *t)
{
        char *text = nullptr;
        size_t n;
        FILE *to = open_memstream(&text, &n);

        assert_non_null(to);
        nft_protocol_write_table(t, to);
        assert_int_equal(fclose(to), 0);
        return text;
}

static int from_wire(const char *text, struct lb_table *ret_table)
{
        FILE *from = fmemopen((void *)text, strlen(text), "r");

        assert_non_null(from);
        int error = nft_protocol_read_table(from, ret_table);
        fclose(from);
        return error;
}

static void test_table_round_trips_through_the_protocol(void **state)
{
        static const char *const bad[] = {"service 6 10.0.0.1 80 rr 0 0 32\n", "server 10.0.0.1 80 1\nend\n",
                                          "service 6 10.0.0 80 rr 0 0 32\nend\n", "nonsense\nend\n"};
        struct lb_table t, again;

        srand(2);
        for (int i = 0; i < 50; i++) {
                random_table(&t);
                char *text = wire_of(&t);
                assert_int_equal(from_wire(text, &again), 0);
                char *back = wire_of(&again), *commands = text_of(&t, nullptr),
                     *same = text_of(&again, nullptr);
                assert_string_equal(text, back);
                assert_string_equal(commands, same);
                free(text);
                free(back);
                free(commands);
                free(same);
                lb_table_free(&t);
                lb_table_free(&again);
        }
        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
                assert_true(from_wire(bad[i], &again) < 0 && again.count == 0);
}

static uint64_t digest_now(void)
{
        uint32_t generation;
        uint64_t digest;

        assert_int_equal(nft_compute_table_digest(TABLE, &digest, &generation), 0);
        return digest;
}

static void test_incremental_change_equals_full_load(void **state)
{
        struct lb_table from, to;

        if (!has_kernel)
                skip();
        srand(1);
        random_table(&from);
        make(&from, nullptr);
        for (int i = 0; i < 12; i++) {
                random_table(&to);
                char *text = text_of(&to, &from);
                if (text[0])
                        make(&to, &from);
                char *changed = listed();
                uint64_t digest = digest_now();
                make(&to, nullptr);
                char *whole = listed();
                assert_true(digest == digest_now());
                if (strcmp(changed, whole) != 0)
                        fail_msg("%s\n---\n%s\n---\n%s", text, changed, whole);
                free(text);
                free(changed);
                free(whole);
                lb_table_free(&from);
                from = to;
        }
        lb_table_free(&from);
}

static void test_digest_changes_only_with_the_table(void **state)
{
        static const char *const touches[] = {
                "delete element inet " TABLE " services4 { 10.1.0.1 . tcp . 80 }",
                "add element inet " TABLE " reals4 { 10.9.9.9 . tcp . 80 }",
                "add rule inet " TABLE " tcp/10.1.0.1/80 accept",
                "insert rule inet " TABLE " tcp/10.1.0.1/80/10.2.0.1/80 drop",
                "add chain inet " TABLE " somebody",
                "add set inet " TABLE " somebody { type ipv4_addr; }",
        };
        struct virtual_service s = service("10.1.0.1", 80, "sh");
        struct real_server one = server("10.2.0.1", 80, 1), two = server("10.2.0.2", 80, 1);
        struct lb_table t = {0};
        uint32_t before, after;
        uint64_t digest;
        char command[256];

        if (!has_kernel)
                skip();
        s.persistence_s = 60;
        struct virtual_service *in = lb_table_add_service(&t, &s);
        assert_int_equal(lb_service_add_server(in, &one), 0);
        assert_int_equal(lb_service_add_server(in, &two), 0);
        make(&t, nullptr);
        digest = digest_now();
        for (size_t i = 0; i < sizeof(touches) / sizeof(touches[0]); i++) {
                snprintf(command, sizeof(command), "nft '%s'", touches[i]);
                assert_int_equal(system(command), 0);
                if (digest_now() == digest)
                        fail_msg("the digest is the same after: %s", touches[i]);
                make(&t, nullptr);
                assert_true(digest_now() == digest);
        }
        /* who is remembered, and what another table has, is not of it */
        assert_int_equal(nft_read_generation(&before), 0);
        assert_true(digest_now() == digest);
        assert_int_equal(nft_read_generation(&after), 0);
        assert_int_equal(before, after);
        assert_int_equal(system("nft 'add element inet " TABLE " tcp/10.1.0.1/80/10.2.0.1/80 { 10.5.5.5 }'"),
                         0);
        assert_int_equal(system("nft 'add table inet somebody; add chain inet somebody tcp/10.1.0.1/80'"), 0);
        assert_true(digest_now() == digest);
        assert_int_equal(nft_read_generation(&after), 0);
        assert_true(before != after);
        assert_int_equal(system("nft delete table inet " TABLE), 0);
        assert_int_equal(nft_compute_table_digest(TABLE, &digest, &after), -ENOENT);
        lb_table_free(&t);
}

static void test_one_weight_is_one_small_change(void **state)
{
        struct lb_table a = {0}, b = {0};
        struct virtual_service s = service("10.1.0.1", 80, "wrr");

        for (size_t i = 0; i < 2; i++) {
                struct virtual_service *in = lb_table_add_service(i ? &b : &a, &s);
                struct real_server one = server("10.2.0.1", 80, 1), two = server("10.2.0.2", 80, i ? 2 : 1);
                assert_int_equal(lb_service_add_server(in, &one), 0);
                assert_int_equal(lb_service_add_server(in, &two), 0);
        }
        char *text = text_of(&b, &a);
        assert_string_equal(
                text, "flush chain inet haven.test tcp/10.1.0.1/80\n"
                      "flush map inet haven.test tcp/10.1.0.1/80\n"
                      "add element inet haven.test tcp/10.1.0.1/80 "
                      "{ 0 : goto tcp/10.1.0.1/80/10.2.0.2/80, "
                      "1 : goto tcp/10.1.0.1/80/10.2.0.1/80, "
                      "2 : goto tcp/10.1.0.1/80/10.2.0.2/80 }\n"
                      "add rule inet haven.test tcp/10.1.0.1/80 numgen inc mod 3 vmap @tcp/10.1.0.1/80\n");
        free(text);
        text = text_of(&a, &a);
        assert_string_equal(text, "");
        free(text);
        /* who is gone has no connections any more; who stays keeps them */
        b.service[0].count = 1;
        text = text_of(&b, &a);
        assert_non_null(strstr(text, "forget tcp/10.1.0.1/80/10.2.0.2/80\n"));
        assert_null(strstr(text, "forget tcp/10.1.0.1/80/10.2.0.1/80\n"));
        free(text);
        lb_table_free(&a);
        lb_table_free(&b);
}

static void count_notification(void *count)
{
        ++*(int *)count;
}

/* The kernel has queued its notifications when nft(8) exits. */
static void test_only_changes_of_the_own_table_are_notified(void **state)
{
        struct nft_events *events;
        uv_loop_t loop;
        int count = 0;

        if (!has_kernel)
                skip();
        assert_int_equal(system("nft add table inet " TABLE), 0);
        assert_int_equal(uv_loop_init(&loop), 0);
        assert_int_equal(nft_events_new(&loop, TABLE, count_notification, &count, &events), 0);
        assert_int_equal(system("nft add table inet firewall"), 0);
        uv_run(&loop, UV_RUN_NOWAIT);
        assert_int_equal(count, 0);
        assert_int_equal(system("nft flush ruleset"), 0);
        uv_run(&loop, UV_RUN_NOWAIT);
        assert_int_equal(count, 1);
        nft_events_free(events);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_round_robin_slots_follow_the_weights),
                cmocka_unit_test(test_server_removal_preserves_other_slots),
                cmocka_unit_test(test_unsupported_settings_are_reported),
                cmocka_unit_test(test_one_weight_is_one_small_change),
                cmocka_unit_test(test_table_round_trips_through_the_protocol),
                cmocka_unit_test(test_incremental_change_equals_full_load),
                cmocka_unit_test(test_digest_changes_only_with_the_table),
                cmocka_unit_test(test_only_changes_of_the_own_table_are_notified),
        };

        has_kernel = geteuid() == 0 && unshare(CLONE_NEWNET) == 0 &&
                     system("nft list tables >/dev/null 2>&1") == 0;
        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
