/* What is in the kernel of a director that only stands by. */
#include "director/standby_table.h"

#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define SERVERS 3

static struct ip ip(const char *text)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        return ip;
}

/* `user` is this machine's addresses, with blanks around each. */
static bool own(const void *user, const struct ip *ip)
{
        char address[IP_TEXT_SIZE], word[IP_TEXT_SIZE + 2];

        snprintf(word, sizeof(word), " %s ", ip_format(ip, address));
        return strstr(user, word) != nullptr;
}

/* One service, three servers 10.0.0.1 to 3 of weight 4, 0 and 2, all drained. */
static struct farm *make(enum forward_method forward, uint32_t mark, struct director_plan *plan)
{
        static struct plan_server servers[SERVERS];
        static struct plan_service service;

        service = (struct plan_service){
                .service = {.key = {.family = AF_INET, .protocol = IPPROTO_TCP, .port = 80},
                            .scheduler = "sh"},
                .server_count = SERVERS,
                .server = servers,
                .quorum = 1,
                .quorum_down = 1,
        };
        service.service.key.ip = ip("10.0.0.111");
        if (mark)
                service.service.key = (struct lb_service_key){.family = AF_INET, .mark = mark};
        for (unsigned i = 0; i < SERVERS; i++) {
                char address[20];
                snprintf(address, sizeof(address), "10.0.0.%u", i + 1);
                servers[i] = (struct plan_server){.real = {.port = 80,
                                                           .weight = (uint32_t[]){4, 0, 2}[i],
                                                           .upper = 7,
                                                           .lower = 3,
                                                           .forward = forward}};
                servers[i].real.ip = ip(address);
        }
        *plan = (struct director_plan){.service_count = 1, .service = &service};
        struct farm *farm = farm_new(plan);
        assert_non_null(farm);
        for (size_t i = 0; i < SERVERS; i++)
                farm_set_drained(farm, &servers[i].real.ip, 0, true);
        return farm;
}

struct row {
        enum forward_method forward;
        uint32_t mark;
        const char *own;
        enum standby_scope standing;
        const char *table; /* "1:4" is 10.0.0.1 with weight 4; "-": the service is not there */
};

static void assert_row(const struct row *row)
{
        struct director_plan plan;
        struct farm *farm = make(row->forward, row->mark, &plan);
        struct lb_table t;
        char text[100] = "";
        size_t n = 0;

        assert_int_equal(standby_service_scope(&plan.service[0], own, row->own), row->standing);
        assert_int_equal(standby_build_table(farm, INSTANT_LONG_AGO, own, row->own, &t), 0);
        if (t.count == 0)
                strcpy(text, "-");
        for (size_t i = 0; t.count && i < t.service[0].count; i++) {
                const struct real_server *r = &t.service[0].server[i];
                n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%u:%u", n ? " " : "",
                                      (unsigned)r->ip.bytes[3], r->weight);
                assert_int_equal(r->upper, row->standing == STANDBY_SELF_ONLY ? 0 : 7);
        }
        assert_string_equal(text, row->table);
        lb_table_free(&t);
        farm_free(farm);
}

static void test_standby_table_omits_locally_served_services(void **state)
{
        static const struct row rows[] = {
                {FORWARD_DIRECT, 0, " 10.0.0.9 ", STANDBY_ALL_SERVERS, "1:0 2:0 3:0"},
                /* drained or not: who sends packets here has chosen this node */
                {FORWARD_DIRECT, 0, " 10.0.0.1 ", STANDBY_SELF_ONLY, "1:4"},
                {FORWARD_TUNNEL, 0, " 10.0.0.9 10.0.0.2 10.0.0.111 ", STANDBY_SELF_ONLY, "2:1"},
                {FORWARD_DIRECT, 0, " 10.0.0.1 10.0.0.3 ", STANDBY_SELF_ONLY, "1:4 3:2"},
                /* a mark is no address that somebody could have */
                {FORWARD_DIRECT, 5, " 10.0.0.3 ", STANDBY_SELF_ONLY, "3:2"},
                {FORWARD_DIRECT, 5, " 10.0.0.111 ", STANDBY_ALL_SERVERS, "1:0 2:0 3:0"},
                /* what is rewritten is addressed to the server, and to no service */
                {FORWARD_MASQ, 0, " 10.0.0.1 ", STANDBY_ALL_SERVERS, "1:0 2:0 3:0"},
                {FORWARD_MASQ, 0, " 10.0.0.1 10.0.0.111 ", STANDBY_SERVICE_OMITTED, "-"},
                {FORWARD_DIRECT, 0, " 10.0.0.111 ", STANDBY_SERVICE_OMITTED, "-"},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                assert_row(&rows[i]);
}

static void test_other_servers_stay_with_weight_0_if_the_scheduler_skips_them(void **state)
{
        static const struct {
                const char *scheduler;
                uint32_t flags;
                size_t count;
        } rows[] = {{"wlc", 0, 3}, {"sh", SERVICE_SCHED_FLAG_1, 3}, {"mh", 0, 1}, {"dh", 0, 1}};

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                struct director_plan plan;
                struct farm *farm = make(FORWARD_DIRECT, 0, &plan);
                struct virtual_service s;
                farm_set_drained(farm, &plan.service[0].server[2].real.ip, 0, false);
                snprintf(plan.service[0].service.scheduler, SCHEDULER_SIZE, "%s", rows[i].scheduler);
                plan.service[0].service.flags = rows[i].flags;
                assert_int_equal(standby_build_service(farm, 0, INSTANT_LONG_AGO, own, " 10.0.0.1 ", &s), 0);
                assert_int_equal(s.count, rows[i].count);
                for (size_t k = 0; k < s.count; k++)
                        assert_int_equal(s.server[k].weight, k == 0 ? 4 : 0);
                lb_service_free_servers(&s);
                farm_free(farm);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_standby_table_omits_locally_served_services),
                cmocka_unit_test(test_other_servers_stay_with_weight_0_if_the_scheduler_skips_them),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
