/* What a director is asked to do, from the configuration and from ldirectord's files. */
#include "base/text.h"
#include "director/ldirectord/parser.h"
#include "director/plan.h"
#include "director/server_farm.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define NATIVE                                                                                               \
        "    pool farm { real 10.1.0.1:80 { } real 10.1.0.2:8080 { weight = 3 }\n"                           \
        "        check tcp { }  check http { url = \"http://%h:%p/\" } }\n"                                  \
        "    virtual 10.0.0.1:80 { pool = farm }\n    virtual 10.0.0.2:80 { pool = farm }\n"
#define OLD                                                                                                  \
        "checkinterval=5\nfailurecount=2\nvirtual=10.0.0.3:80\n    real=10.1.0.1:8080 masq 5\n    "          \
        "real=10.1.0.2->10.1.0.3:80 gate\n"                                                                  \
        "    fallback=127.0.0.1:80\n    request=\"x\"\n    receive=\"ok\"\n    virtualhost=www\n"            \
        "virtual=10.0.0.4:25\n    real=10.1.0.1:25 masq\n    checktype=connect\n"                            \
        "virtual=7\n    real=10.1.0.1 gate\n    checktype=off\n"

static char path[] = "/tmp/plan-test-XXXXXX";

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        fail_msg("%s:%d: %s", file, line, text);
}

static int plan_of(const char *inside, const char *old, struct director_plan *plan,
                   char why[static PLAN_ERROR_SIZE])
{
        char text[4000];
        FILE *to = fopen(path, "w");

        fputs(old, to);
        fclose(to);
        snprintf(text, sizeof(text),
                 "cluster c { key = /k }\nnode a { address = 10.9.0.1 }\nnode b { address = 10.9.0.2 }\n"
                 "group lb { nodes = {a, b}\n director d {\n%s    ldirectord = {%s}\n } }\n",
                 inside, path);
        struct config *c = config_parse(text, "test", on_mistake, nullptr);
        assert_non_null(c);
        int error = plan_from_config(c->group[0].resource[0].director, plan, why);
        config_free(c);
        return error;
}

static const struct plan_service *find(const struct director_plan *p, const char *key)
{
        char text[SERVICE_KEY_TEXT_SIZE];

        for (size_t i = 0; i < p->service_count; i++)
                if (strcmp(lb_service_key_format(&p->service[i].service.key, text), key) == 0)
                        return &p->service[i];
        fail_msg("no service %s", key);
        return nullptr;
}

static void test_pools_are_shared_and_checked_once(void **state)
{
        char why[PLAN_ERROR_SIZE];
        struct director_plan p;

        assert_int_equal(plan_of(NATIVE, "# none\n", &p, why), 0);
        assert_int_equal(p.service_count, 2);
        assert_int_equal(p.check_count, 4);
        assert_string_equal(p.check[3].name, "farm 10.1.0.2:8080 http");
        for (size_t i = 0; i < 2; i++) {
                assert_int_equal(p.service[i].server[1].check_count, 2);
                assert_int_equal(p.service[i].server[1].check[0], 2);
                assert_int_equal(p.service[i].server[1].real.weight, 3);
        }
        plan_free(&p);
}

static void test_ldirectord_and_native_services_are_combined(void **state)
{
        char why[PLAN_ERROR_SIZE];
        struct director_plan p;

        assert_int_equal(plan_of(NATIVE, OLD, &p, why), 0);
        assert_int_equal(p.service_count, 5);
        const struct plan_service *web = find(&p, "tcp 10.0.0.3:80"), *mail = find(&p, "tcp 10.0.0.4:25"),
                                  *mark = find(&p, "mark 7");
        assert_int_equal(web->server_count, 3);
        assert_true(web->has_fallback);
        assert_string_equal(web->service.scheduler, "wrr");
        const struct config_check *c = &p.check[web->server[0].check[0]].check;
        assert_int_equal(c->type, CHECK_HTTP);
        assert_string_equal(c->http.url, "http://10.1.0.1:8080/x");
        assert_string_equal(c->http.expect, "ok");
        assert_string_equal(c->http.host, "www");
        assert_int_equal(c->interval.us, 5000000);
        assert_int_equal(c->fall, 2);
        assert_int_equal(c->rise, 1);
        assert_int_equal(p.check[mail->server[0].check[0]].check.type, CHECK_TCP);
        assert_int_equal(p.check[mail->server[0].check[0]].check.port, 25);
        assert_int_equal(mark->server[0].use, USE_NEVER);
        struct farm *farm = farm_new(&p);
        struct lb_table t;
        assert_int_equal(farm_build_table(farm, INSTANT_LONG_AGO, &t), 0);
        assert_int_equal(t.count, 5);
        lb_table_free(&t);
        farm_free(farm);
        plan_free(&p);
}

static void test_errors_name_their_file_and_line(void **state)
{
        char why[PLAN_ERROR_SIZE], wanted[200];
        struct director_plan p;

        assert_int_equal(plan_of(NATIVE, "quiescent=maybe\n", &p, why), -EINVAL);
        assert_int_equal(p.service_count, 2); /* those of haven.conf */
        assert_false(p.file[0].parsed);
        assert_string_equal(p.file[0].path, path); /* so that it can be watched */
        plan_free(&p);
        snprintf(wanted, sizeof(wanted), "%s:1: quiescent must be", path);
        assert_non_null(strstr(why, wanted));
        assert_int_equal(plan_of(NATIVE,
                                 "virtual=10.0.0.9:80\n    real=10.1.0.1:80 masq\n    receive=\"a(?=b\"\n",
                                 &p, why),
                         -EINVAL);
        assert_non_null(strstr(
                why,
                ":3: the value of 'receive' is not a valid Perl regular expression: missing closing parenthesis"));
        plan_free(&p);
        assert_int_equal(plan_of(NATIVE, "virtual=10.0.0.1:80\n", &p, why), -EEXIST);
        snprintf(wanted, sizeof(wanted),
                 "%s:1: virtual service tcp 10.0.0.1:80 is already defined in line 8 of the haven "
                 "configuration; remove one of the two definitions",
                 path);
        assert_string_equal(why, wanted);
        plan_free(&p);
}

static void test_ldirectord_services_are_checked_against_nft(void **state)
{
        static const char *const cases[][2] = {
                {"real=10.1.0.1:80 masq\n", nullptr},
                {"real=10.1.0.1:80 gate\n", "forward = direct"},
                {"real=10.1.0.1:80 gate\n    checktype=off\n", nullptr},
                {"real=10.1.0.1:80 masq\n    fallback=127.0.0.1:80\n", "forward = direct"},
                {"real=10.1.0.1->10.1.1.252:80 masq\n    scheduler=sh\n", nullptr},
                {"real=10.1.0.1->10.1.1.253:80 masq\n    scheduler=sh\n", "more than 508 real servers"},
        };
        char why[PLAN_ERROR_SIZE], text[200], wanted[200];
        struct director_plan p;

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                snprintf(text, sizeof(text), "# web\nvirtual=10.0.0.9:80\n    %s", cases[i][0]);
                assert_int_equal(plan_of(NATIVE "backend = nft\n", text, &p, why), 0);
                assert_int_equal(plan_is_supported_by_nft(&p, why), !cases[i][1]);
                plan_free(&p);
                if (!cases[i][1])
                        continue;
                snprintf(
                        wanted, sizeof(wanted),
                        "%s:2: tcp 10.0.0.9:80: the nftables backend does not support %s; use backend = ipvs",
                        path, cases[i][1]);
                assert_string_equal(why, wanted);
        }
}

/* Another file beside `path`, of these bytes. */
static char other[sizeof(path) + 2];

static void write_other(const char *bytes, size_t n)
{
        FILE *to = fopen(other, "w");

        assert_int_equal(fwrite(bytes, 1, n, to), n);
        assert_int_equal(fclose(to), 0);
}

static int plan_of_both(const char *old, const char *other_text, char why[static PLAN_ERROR_SIZE])
{
        struct director_plan p;

        write_other(other_text, strlen(other_text));
        FILE *to = fopen(path, "w");
        fputs(old, to);
        fclose(to);
        char *paths[] = {path, other, nullptr};
        const struct config_director d = {.ldirectord = paths};
        int error = plan_from_config(&d, &p, why);
        assert_int_equal(p.file_count, 2);
        plan_free(&p);
        return error;
}

static void test_each_of_several_files_is_reported(void **state)
{
        char why[PLAN_ERROR_SIZE], wanted[300];

        assert_int_equal(plan_of_both("quiescent=maybe\n", "\ncolour=blue\n", why), -EINVAL);
        snprintf(wanted, sizeof(wanted),
                 "%s:1: quiescent must be 'yes' or 'no', not 'maybe'\n%s:2: Unknown command colour=blue",
                 path, other);
        assert_string_equal(why, wanted);
        assert_int_equal(plan_of_both("virtual=10.0.0.1:80\n", "\nvirtual=10.0.0.1:80\n", why), -EEXIST);
        snprintf(
                wanted, sizeof(wanted),
                "%s:2: virtual service tcp 10.0.0.1:80 is already defined in %s:1; remove one of the two definitions",
                other, path);
        assert_string_equal(why, wanted);
}

static void expect_refused(const char *file, const char *said)
{
        struct ldirectord_error mistake;
        uint32_t digest;
        char *text;

        assert_true(plan_read_file(file, &text, &digest, &mistake) < 0);
        assert_null(text);
        if (!strstr(mistake.text, said))
                fail_msg("%s: %s", file, mistake.text);
}

static void test_non_text_file_is_refused_at_once(void **state)
{
        static char large[PLAN_FILE_SIZE_MAX + 1];

        expect_refused("/dev/zero", "not a regular file");
        expect_refused("/tmp", "not a regular file");
        expect_refused("/nonexistent/x.cf", "No such file");
        unlink(other);
        assert_int_equal(mkfifo(other, 0600), 0);
        expect_refused(other, "not a regular file");
        assert_int_equal(unlink(other), 0);
        write_other("virtual=10.0.0.1:80\n\0", 21);
        expect_refused(other, "NUL byte");
        memset(large, '#', sizeof(large));
        write_other(large, sizeof(large));
        expect_refused(other, "larger than 8 MiB");
        assert_int_equal(unlink(other), 0);
}

static void test_file_change_counts_after_two_equal_reads(void **state)
{
        struct plan_file f = {.path = other};
        struct ldirectord_error mistake;
        char *text;

        write_other("# one\n", 6);
        assert_int_equal(plan_read_file(other, &text, &f.digest, &mistake), 0);
        assert_string_equal(text, "# one\n");
        free(text);
        assert_false(plan_file_has_changed(&f));
        assert_false(plan_file_has_changed(&f));
        /* as large as before, and in the same tick of the clock */
        write_other("# two\n", 6);
        assert_false(plan_file_has_changed(&f));
        assert_true(plan_file_has_changed(&f));
        f.digest = f.last_seen_digest;
        assert_false(plan_file_has_changed(&f));
        write_other("\0\0\0\0\0\0", 6);
        assert_false(plan_file_has_changed(&f));
        assert_true(plan_file_has_changed(&f));
        f.digest = f.last_seen_digest;
        assert_int_equal(unlink(other), 0);
        assert_false(plan_file_has_changed(&f));
        assert_true(plan_file_has_changed(&f));
}

static int begin(void **state)
{
        int fd = mkstemp(path);

        snprintf(other, sizeof(other), "%s.2", path);
        return fd == -1 ? -1 : close(fd);
}

static int end(void **state)
{
        unlink(other);
        return unlink(path);
}

static void test_pools_that_select_a_role_stay_strict(void **state)
{
        static const struct {
                const char *check, *service;
                bool fails_open;
        } rows[] = {
                {"tcp { }", "", true},
                {"tcp { expect = ^220 }", "", true},
                {"http { url = \"http://%h/\" }", "", true},
                {"http { url = \"https://user:1@%h:%p/a:1\" }", "", true},
                {"tcp { }", "fallback = 127.0.0.1:80", false},
                {"tcp { strict = yes }", "", false},
                {"tcp { send = info  expect = role:master }", "", false},
                {"http { url = \"http://%h:8008/primary\" }", "", false},
                {"mirror { path = /srv }", "", false},
                {"command { command = \"/bin/role %h\" }", "", false},
#ifdef HAVE_POSTGRESQL
                {"postgresql { user = u }", "", true},
                {"postgresql { user = u  query = \"SELECT pg_is_in_recovery()\"  expect = f }", "", false},
#endif
        };
        char inside[400], why[PLAN_ERROR_SIZE];
        struct director_plan plan;

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                snprintf(inside, sizeof(inside),
                         "pool p { real 10.1.0.1:80 { } check %s } virtual 10.0.0.1:80 { pool = p %s }\n",
                         rows[i].check, rows[i].service);
                assert_int_equal(plan_of(inside, OLD, &plan, why), 0);
                if (find(&plan, "tcp 10.0.0.1:80")->server[0].fails_open != rows[i].fails_open)
                        fail_msg("check %s %s", rows[i].check, rows[i].service);
                assert_false(find(&plan, "tcp 10.0.0.4:25")->server[0].fails_open);
                plan_free(&plan);
        }
}

static struct plan_service service_of(const char *director, const char *virtual)
{
        char why[PLAN_ERROR_SIZE], text[400];
        struct director_plan p;

        snprintf(text, sizeof(text), "%s\n pool p { real 10.1.0.1:80 { } }\n virtual %s\n pool = p }\n",
                 director, virtual);
        assert_int_equal(plan_of(text, "# none\n", &p, why), 0);
        struct plan_service s = p.service[0];
        plan_free(&p);
        return s;
}

static void test_fallback_is_drained_only_where_that_is_harmless(void **state)
{
        assert_true(service_of("", "10.0.0.1:80 { fallback = 10.1.0.9:80").fallback_drain.us > 0);
        assert_false(
                service_of("", "10.0.0.1:80 { fallback = 10.1.0.9:80  protocol = udp").fallback_drain.us);
        assert_false(
                service_of("", "10.0.0.1:80 { fallback = 10.1.0.9:80  scheduler = dh").fallback_drain.us);
}

static void test_loopback_fallback_is_the_virtual_ip_for_ipvs(void **state)
{
        static const char *const cases[][3] = {
                {"", "10.0.0.1:80 { fallback = 127.0.0.1:8080", "10.0.0.1:8080"},
                {"backend = auto", "10.0.0.1:80 { fallback = 127.0.0.2:81", "10.0.0.1:81"},
                {"backend = nft", "10.0.0.1:80 { fallback = 127.0.0.1:8080", "127.0.0.1:8080"},
                {"", "10.0.0.1:80 { fallback = 127.0.0.1:80  fallback-forward = direct", "127.0.0.1:80"},
                {"", "10.0.0.1:80 { fallback = 10.1.0.9:8080", "10.1.0.9:8080"},
                {"", "mark:7 { fallback = 127.0.0.1:8080", "127.0.0.1:8080"}};
        char text[SERVER_TEXT_SIZE];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                struct real_server r = service_of(cases[i][0], cases[i][1]).fallback;
                assert_string_equal(lb_endpoint_format(&r.ip, r.port, text), cases[i][2]);
        }
}

static void test_hashing_schedulers_avoid_drained_servers(void **state)
{
        assert_int_equal(service_of("", "10.0.0.1:80 { scheduler = sh").service.flags, SERVICE_SCHED_FLAG_1);
        assert_int_equal(service_of("", "10.0.0.1:80 { scheduler = mh  scheduler-flags = port").service.flags,
                         SERVICE_SCHED_FLAG_1 | SERVICE_SCHED_FLAG_2);
        assert_int_equal(service_of("", "10.0.0.1:80 { scheduler = wlc").service.flags, 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_pools_are_shared_and_checked_once),
                cmocka_unit_test(test_ldirectord_and_native_services_are_combined),
                cmocka_unit_test(test_pools_that_select_a_role_stay_strict),
                cmocka_unit_test(test_loopback_fallback_is_the_virtual_ip_for_ipvs),
                cmocka_unit_test(test_fallback_is_drained_only_where_that_is_harmless),
                cmocka_unit_test(test_hashing_schedulers_avoid_drained_servers),
                cmocka_unit_test(test_errors_name_their_file_and_line),
                cmocka_unit_test(test_ldirectord_services_are_checked_against_nft),
                cmocka_unit_test(test_each_of_several_files_is_reported),
                cmocka_unit_test(test_non_text_file_is_refused_at_once),
                cmocka_unit_test(test_file_change_counts_after_two_equal_reads),
        };

        return cmocka_run_group_tests(tests, begin, end);
}
