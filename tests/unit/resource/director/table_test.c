/* The wanted table and the kernel's: what leads from the one to the other, made on a kernel in memory that
 * refuses what the real one refuses. */
#include "random_table.h"

#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct ip ip(const char *text)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        return ip;
}

static struct virtual_service web(const char *address, uint16_t port)
{
        struct virtual_service s = {
                .key = {.family = ip(address).family, .protocol = IPPROTO_TCP, .port = port},
                .scheduler = "wrr",
                .mask_bits = 32};

        s.key.ip = ip(address);
        return s;
}

static struct real_server real(const char *address, uint16_t port, uint32_t weight)
{
        return (struct real_server){.ip = ip(address), .port = port, .weight = weight};
}

/* The kernel in memory. */

static struct virtual_service *there(struct lb_table *t, const struct lb_service_key *key)
{
        for (size_t i = 0; i < t->count; i++)
                if (lb_service_key_compare(&t->service[i].key, key) == 0)
                        return &t->service[i];
        return nullptr;
}

static struct real_server *server_there(struct virtual_service *s, const struct real_server *r)
{
        for (size_t i = 0; i < s->count; i++)
                if (ip_equal(&s->server[i].ip, &r->ip) && s->server[i].port == r->port)
                        return &s->server[i];
        return nullptr;
}

static void make_service(struct lb_table *t, const struct lb_change *c)
{
        struct virtual_service *s = there(t, &c->service->key);

        switch (c->type) {
        case CHANGE_SERVICE_ADD:
                assert_null(s);
                assert_non_null(lb_table_add_service(t, c->service));
                break;
        case CHANGE_SERVICE_UPDATE: {
                struct virtual_service before = *s;
                *s = *c->service;
                s->server = before.server;
                s->count = before.count;
                s->capacity = before.capacity;
                break;
        }
        default:
                assert_int_equal(c->type, CHANGE_SERVICE_REMOVE);
                assert_non_null(s);
                free(s->server);
                *s = t->service[--t->count];
        }
}

static void make_server(struct lb_table *t, const struct lb_change *c)
{
        struct virtual_service *s = there(t, &c->service->key);
        assert_non_null(s);
        struct real_server *r = server_there(s, c->server);

        if (c->type == CHANGE_SERVER_ADD) {
                assert_null(r);
                assert_int_equal(lb_service_add_server(s, c->server), 0);
                return;
        }
        assert_non_null(r);
        *r = c->type == CHANGE_SERVER_UPDATE ? *c->server : s->server[--s->count];
}

static void make_all(struct lb_table *t, const struct lb_change_list *c)
{
        const struct virtual_service *twin;

        for (size_t i = 0; i < c->count; i++) {
                if (c->change[i].server)
                        make_server(t, &c->change[i]);
                else
                        make_service(t, &c->change[i]);
        }
        assert_true(lb_table_sort(t, &twin));
}

static void copy(const struct lb_table *from, struct lb_table *ret_to)
{
        *ret_to = (struct lb_table){0};
        for (size_t i = 0; i < from->count; i++) {
                struct virtual_service *s = lb_table_add_service(ret_to, &from->service[i]);
                for (size_t j = 0; j < from->service[i].count; j++)
                        lb_service_add_server(s, &from->service[i].server[j]);
        }
}

static void assert_service_is(const struct virtual_service *s, const struct virtual_service *wanted)
{
        assert_true(lb_service_settings_equal(wanted, s));
        assert_int_equal(s->count, wanted->count);
        for (size_t j = 0; j < s->count; j++) {
                assert_true(ip_equal(&s->server[j].ip, &wanted->server[j].ip));
                assert_int_equal(s->server[j].port, wanted->server[j].port);
                assert_true(lb_server_settings_equal(&wanted->server[j], &s->server[j]));
        }
}

static void test_applied_changes_produce_the_desired_table(void **state)
{
        unsigned seed = 20261121;

        for (int round = 0; round < 3000; round++) {
                struct lb_table wanted, actual, before, mine;
                struct lb_change_list c = {0}, none = {0};
                bool sweep = random_next(&seed, 4) == 0;
                random_table(&seed, random_next(&seed, 9), 4, &wanted);
                random_table(&seed, random_next(&seed, 9), 4, &actual);
                random_table(&seed, random_next(&seed, 9), 0, &mine);
                copy(&actual, &before);
                assert_int_equal(lb_table_diff(&wanted, &before, &mine, sweep, &c), 0);
                make_all(&actual, &c);
                for (size_t i = 0; i < wanted.count; i++)
                        assert_service_is(lb_table_find_service(&actual, &wanted.service[i].key),
                                          &wanted.service[i]);
                size_t foreign = 0;
                for (size_t i = 0; i < actual.count; i++) {
                        const struct lb_service_key *key = &actual.service[i].key;
                        if (lb_table_find_service(&wanted, key))
                                continue;
                        assert_false(sweep || lb_table_find_service(&mine, key));
                        assert_service_is(&actual.service[i], lb_table_find_service(&before, key));
                        foreign++;
                }
                assert_int_equal(foreign, c.foreign);
                assert_int_equal(lb_table_diff(&wanted, &actual, &mine, sweep, &none), 0);
                assert_int_equal(none.count, 0);
                lb_change_list_free(&c);
                lb_change_list_free(&none);
                lb_table_free(&wanted);
                lb_table_free(&actual);
                lb_table_free(&before);
                lb_table_free(&mine);
        }
}

static void test_additions_precede_removals(void **state)
{
        struct virtual_service wanted = web("10.0.0.111", 80), actual = wanted;
        struct real_server old = real("10.0.0.1", 80, 1), new = real("10.0.0.9", 80, 1);
        struct lb_change_list c = {0};

        assert_int_equal(lb_service_add_server(&wanted, &new), 0);
        assert_int_equal(lb_service_add_server(&actual, &old), 0);
        assert_int_equal(lb_service_diff(&wanted, &actual, &c), 0);
        assert_int_equal(c.count, 2);
        assert_int_equal(c.change[0].type, CHANGE_SERVER_ADD);
        assert_int_equal(c.change[1].type, CHANGE_SERVER_REMOVE);
        lb_change_list_free(&c);
        free(wanted.server);
        free(actual.server);
}

static void test_a_weight_is_one_change(void **state)
{
        struct virtual_service wanted = web("10.0.0.111", 80), actual = wanted;
        struct lb_change_list c = {0};
        char text[CHANGE_TEXT_SIZE];

        for (unsigned i = 0; i < 10; i++) {
                struct real_server r = real("10.0.0.1", (uint16_t)(8000 + i), 5);
                r.active = i; /* what the kernel counts is no difference */
                lb_service_add_server(&actual, &r);
                r.weight = i == 3 ? 0 : 5;
                r.active = 0;
                lb_service_add_server(&wanted, &r);
        }
        assert_int_equal(lb_service_diff(&wanted, &actual, &c), 0);
        assert_int_equal(c.count, 1);
        assert_string_equal(lb_change_format(&c.change[0], text),
                            "tcp 10.0.0.111:80: setting 10.0.0.1:8003 masq weight 0");
        lb_change_list_free(&c);
        free(wanted.server);
        free(actual.server);
}

static void test_a_mask_counts_with_persistence_only(void **state)
{
        struct virtual_service a = web("10.0.0.111", 80), b = a;

        b.mask_bits = 24;
        assert_true(lb_service_settings_equal(&a, &b));
        a.persistence_s = b.persistence_s = 300;
        assert_false(lb_service_settings_equal(&a, &b));
}

static void test_a_local_server_of_an_old_kernel_is_as_wanted(void **state)
{
        struct real_server wanted = real("10.0.0.1", 80, 1), actual = wanted;

        wanted.forward = FORWARD_TUNNEL;
        actual.forward = FORWARD_DIRECT;
        assert_false(lb_server_settings_equal(&wanted, &actual));
        actual.local = true;
        assert_true(lb_server_settings_equal(&wanted, &actual));
        actual.weight = 0;
        assert_false(lb_server_settings_equal(&wanted, &actual));
}

static void test_direct_routing_keeps_the_port_of_the_service(void **state)
{
        struct virtual_service s = web("10.0.0.111", 80), mark = {.key = {.family = AF_INET, .mark = 7}};
        struct real_server r = real("10.0.0.1", 8080, 1);

        r.forward = FORWARD_DIRECT;
        lb_service_add_server(&s, &r);
        r.ip = ip("10.0.0.2");
        r.forward = FORWARD_MASQ;
        lb_service_add_server(&s, &r);
        r.forward = FORWARD_DIRECT;
        lb_service_add_server(&mark, &r);
        assert_int_equal(s.server[0].port, 80);
        assert_int_equal(s.server[1].port, 8080);
        assert_int_equal(mark.server[0].port, 8080);
        free(s.server);
        free(mark.server);
}

static void test_duplicates_are_detected(void **state)
{
        struct lb_table t = {0};
        const struct virtual_service *twin = nullptr;
        struct virtual_service s = web("10.0.0.111", 80), udp = s;
        struct real_server r = real("10.0.0.1", 80, 1);

        udp.key.protocol = IPPROTO_UDP;
        struct virtual_service *added = lb_table_add_service(&t, &s);
        lb_service_add_server(added, &r);
        lb_table_add_service(&t, &udp);
        assert_true(lb_table_sort(&t, &twin));
        r.weight = 2;
        lb_service_add_server(lb_table_find_service(&t, &s.key), &r);
        assert_false(lb_table_sort(&t, &twin));
        assert_int_equal(lb_service_key_compare(&twin->key, &s.key), 0);
        lb_table_free(&t);
        lb_table_add_service(&t, &s);
        lb_table_add_service(&t, &s);
        assert_false(lb_table_sort(&t, &twin));
        lb_table_free(&t);
}

static void test_keys_are_formatted_as_text(void **state)
{
        static const struct {
                struct lb_service_key key;
                const char *address, *text;
        } rows[] = {
                {{.family = AF_INET, .protocol = IPPROTO_TCP, .port = 80}, "10.0.0.111", "tcp 10.0.0.111:80"},
                {{.family = AF_INET6, .protocol = IPPROTO_SCTP, .port = 53}, "fd00::1", "sctp [fd00::1]:53"},
                {{.family = AF_INET, .mark = 7}, nullptr, "mark 7"},
                {{.family = AF_INET6, .mark = 7}, nullptr, "mark6 7"},
        };
        char text[SERVICE_KEY_TEXT_SIZE];

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                struct lb_service_key key = rows[i].key;
                if (rows[i].address)
                        key.ip = ip(rows[i].address);
                assert_string_equal(lb_service_key_format(&key, text), rows[i].text);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_applied_changes_produce_the_desired_table),
                cmocka_unit_test(test_additions_precede_removals),
                cmocka_unit_test(test_a_weight_is_one_change),
                cmocka_unit_test(test_a_mask_counts_with_persistence_only),
                cmocka_unit_test(test_a_local_server_of_an_old_kernel_is_as_wanted),
                cmocka_unit_test(test_direct_routing_keeps_the_port_of_the_service),
                cmocka_unit_test(test_duplicates_are_detected),
                cmocka_unit_test(test_keys_are_formatted_as_text),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
