/* What a director leaves in the run directory for the daemon after it. */
#include "director/saved_state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[] = "/tmp/haven-keep-XXXXXX", path[64];

static struct drain_entry drained(const char *text)
{
        struct drain_entry d = {0};

        assert_int_equal(ip_parse_endpoint(text, &d.ip, &d.port), 0);
        return d;
}

static void order(struct drain_list *d, const char *text, bool drain)
{
        struct drain_entry server = drained(text);

        assert_int_equal(director_drains_set(d, &server.ip, server.port, drain), 0);
        assert_int_equal(director_save_drain(path, d, &server, drain), 0);
}

static void assert_kept(const struct drain_list *d)
{
        struct drain_list kept;

        director_load_drains(path, &kept);
        assert_int_equal(kept.count, d->count);
        assert_int_equal(kept.lines, d->lines);
        for (size_t i = 0; i < d->count; i++) {
                size_t k = 0;
                while (k < kept.count && (!ip_equal(&kept.server[k].ip, &d->server[i].ip) ||
                                          kept.server[k].port != d->server[i].port))
                        k++;
                assert_true(k < kept.count);
                assert_int_equal(kept.server[k].exception, d->server[i].exception);
        }
        director_drains_free(&kept);
}

static void test_latest_drain_entry_wins(void **state)
{
        struct drain_list d = {0};

        unlink(path);
        order(&d, "10.0.0.11:80", true);
        order(&d, "[fd00::2]:80", true);
        order(&d, "10.0.0.11:80", false);
        order(&d, "10.0.0.12", true);
        assert_int_equal(d.count, 2);
        assert_kept(&d);
        order(&d, "10.0.0.12:81", true);
        order(&d, "10.0.0.12", false); /* whatever its port */
        assert_int_equal(d.count, 1);
        assert_kept(&d);
        director_drains_free(&d);
}

static void test_one_port_of_a_drained_address_stays_undrained(void **state)
{
        struct drain_list d = {0};

        unlink(path);
        order(&d, "10.0.0.11:80", true);
        order(&d, "10.0.0.12", true);
        order(&d, "10.0.0.12:81", false);
        for (int i = 0; i < 300; i++) /* enough to have the file rewritten */
                order(&d, "10.0.0.11:80", false);
        assert_int_equal(d.count, 2);
        assert_true(d.server[0].port == 0 && !d.server[0].exception);
        assert_true(d.server[1].port == 81 && d.server[1].exception);
        assert_kept(&d);
        order(&d, "10.0.0.12", true);
        assert_int_equal(d.count, 1);
        assert_kept(&d);
        director_drains_free(&d);
}

static void test_drain_file_size_is_bounded(void **state)
{
        struct drain_list d = {0};

        unlink(path);
        order(&d, "10.0.0.99:80", true);
        for (int i = 0; i < 1000; i++) {
                order(&d, "10.0.0.11:80", true);
                order(&d, "10.0.0.11:80", false);
        }
        assert_int_equal(d.count, 1);
        assert_true(d.lines < 300);
        assert_kept(&d);
        director_drains_free(&d);
}

static void test_many_drains_are_saved(void **state)
{
        struct drain_list d = {0};
        char text[32];

        unlink(path);
        for (int i = 0; i < 3000; i++) {
                snprintf(text, sizeof(text), "10.0.%d.%d:80", i / 250, i % 250);
                order(&d, text, true);
        }
        assert_int_equal(d.count, 3000);
        assert_kept(&d);
        director_drains_free(&d);
}

static void test_invalid_lines_are_skipped(void **state)
{
        struct drain_list kept;
        FILE *file = fopen(path, "w");

        assert_non_null(file);
        fputs("10.0.0.11:80\nnobody\n-\n-10.0.0.13:80\n10.0.0.12:99999\n10.0.0.12:80\n", file);
        assert_int_equal(fclose(file), 0);
        director_load_drains(path, &kept);
        assert_int_equal(kept.count, 2);
        director_drains_free(&kept);
}

static void test_services_are_read_as_they_were_written(void **state)
{
        static const char *const keys[] = {"tcp 10.0.0.111:80", "udp [fd00::1]:53", "mark 7", "mark6 7"};
        const struct virtual_service *twin;
        struct lb_table t = {0}, kept;

        for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
                struct virtual_service s = {0};
                assert_int_equal(lb_service_key_parse(keys[i], &s.key), 0);
                assert_non_null(lb_table_add_service(&t, &s));
        }
        assert_true(lb_table_sort(&t, &twin));
        assert_int_equal(director_save_services(path, &t), 0);
        director_load_services(path, &kept);
        assert_int_equal(kept.count, t.count);
        for (size_t i = 0; i < t.count; i++)
                assert_int_equal(lb_service_key_compare(&kept.service[i].key, &t.service[i].key), 0);
        lb_table_free(&t);
        lb_table_free(&kept);
}

static int end(void **state)
{
        unlink(path);
        return rmdir(directory);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_latest_drain_entry_wins),
                cmocka_unit_test(test_one_port_of_a_drained_address_stays_undrained),
                cmocka_unit_test(test_drain_file_size_is_bounded),
                cmocka_unit_test(test_many_drains_are_saved),
                cmocka_unit_test(test_invalid_lines_are_skipped),
                cmocka_unit_test(test_services_are_read_as_they_were_written),
        };

        if (!mkdtemp(directory))
                return 1;
        snprintf(path, sizeof(path), "%s/kept", directory);
        return cmocka_run_group_tests(tests, nullptr, end);
}
