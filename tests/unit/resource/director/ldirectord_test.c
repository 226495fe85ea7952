/* ldirectord.cf: what the original takes, what it refuses, and what it makes of it. */
#include "director/ldirectord/parser.h"

#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define V "virtual=192.0.2.1:80\n"
#define R "    real=192.0.2.10:80 gate\n"

static int host(void *user, const char *name, sa_family_t family, struct ip *ret_ip)
{
        return strcmp(name, "web1") == 0 && family == AF_INET ? ip_parse("192.0.2.77", ret_ip) : -ENOENT;
}

static int port(void *user, const char *name, uint8_t protocol, uint16_t *ret_port)
{
        *ret_port = strcmp(name, "http") == 0 ? 80 : 53;
        return strcmp(name, "http") == 0 || (strcmp(name, "domain") == 0 && protocol != IPPROTO_TCP)
                       ? 0
                       : -ENOENT;
}

static const struct ldirectord_callbacks lookup = {.resolve_host = host, .resolve_port = port};

static struct ldirectord_file file;

static const struct ldirectord_service *only(const char *text)
{
        struct ldirectord_error mistake;

        ldirectord_free(&file);
        if (ldirectord_parse(text, &lookup, &file, &mistake) != 0)
                fail_msg("line %d: %s, of\n%s", mistake.line, mistake.text, text);
        assert_int_equal(file.service_count, 1);
        return &file.service[0];
}

static int done(void **state)
{
        ldirectord_free(&file);
        return 0;
}

static void test_defaults_match_ldirectord(void **state)
{
        const struct ldirectord_service *s = only(V R);

        assert_int_equal(s->protocol, IPPROTO_TCP);
        assert_int_equal(s->port, 80);
        assert_string_equal(s->scheduler, "wrr");
        assert_string_equal(s->service, "http");
        assert_int_equal(s->checktype, LD_CHECK_NEGOTIATE);
        assert_int_equal(s->common.checktimeout, 5);
        assert_int_equal(s->common.negotiatetimeout, 30);
        assert_int_equal(s->common.checkinterval, 10);
        assert_int_equal(s->common.failurecount, 1);
        assert_false(s->common.quiescent);
        assert_true(s->common.cleanstop);
        assert_int_equal(s->server_count, 1);
        assert_int_equal(s->server[0].weight, 1);
        assert_int_equal(s->server[0].forward, FORWARD_DIRECT);
}

static void test_timeouts_default_to_each_other(void **state)
{
        static const struct {
                const char *text;
                unsigned check, negotiate;
        } rows[] = {
                {"negotiatetimeout=9\n" V R, 9, 9},
                {"checktimeout=7\n" V R "    negotiatetimeout=2\n", 2, 2},
                {"checktimeout=7\nnegotiatetimeout=9\n" V R, 7, 9},
                {V R "    checktimeout=3\n", 3, 3},
                {"checktimeout=3 # c\n" V R, 3, 3},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                const struct ldirectord_service *s = only(rows[i].text);
                assert_int_equal(s->common.checktimeout, rows[i].check);
                assert_int_equal(s->common.negotiatetimeout, rows[i].negotiate);
        }
}

static void test_dns_is_udp_and_marks_have_no_service(void **state)
{
        const struct ldirectord_service *s =
                only("virtual=192.0.2.1:53\n\treal=192.0.2.2:53 masq\n\tops=yes\n");

        assert_int_equal(s->protocol, IPPROTO_UDP);
        assert_string_equal(s->service, "dns");
        assert_true(s->ops);
        assert_int_equal(only("virtual=192.0.2.1:domain\n")->port, 53);
        s = only("virtual=1\n    real=192.0.2.10 gate\n    service=http\n    checkport=80\n");
        assert_int_equal(s->mark, 1);
        assert_int_equal(s->checkport, 80);
        assert_int_equal(s->server[0].port, 0);
        assert_string_equal(only("virtual=5\n")->service, "none");
        assert_int_equal(only("virtual=192.0.2.1\n")->mark, 192); /* a trap, and the original falls in */
}

static void test_ipv6(void **state)
{
        const struct ldirectord_service *s = only(
                "virtual6=[2001:db8::5]:119\n    real6=[2001:db8::4]:119 masq\n    fallback6=[::1]:119\n");

        assert_int_equal(s->family, AF_INET6);
        assert_true(s->common.has_fallback);
        assert_string_equal(s->service, "nntp");
        s = only("virtual6=5\n    persistent=600\n    netmask=64\n");
        assert_int_equal(s->mark, 5);
        assert_int_equal(s->mask_bits, 64);
}

static void test_servers(void **state)
{
        const struct ldirectord_service *s = only(V "    real=10.0.0.254->10.0.1.1:80 gate\n");

        assert_int_equal(s->server_count, 4);
        assert_int_equal(s->server[3].ip.bytes[2], 1);
        assert_int_equal(s->server[3].ip.bytes[3], 1);
        s = only(V "    real=192.0.2.11:80 masq \"a.html\", \"OK\"\n");
        assert_string_equal(s->server[0].request, "/a.html");
        assert_string_equal(s->server[0].receive, "OK");
        assert_int_equal(s->server[0].weight, 1);
        assert_int_equal(only(V "    real=192.0.2.2:http gate\n")->server[0].port, 80);
        assert_int_equal(only(V "    real=web1:80 ipip 7\n")->server[0].ip.bytes[3], 77);
        s = only(V "    real=192.0.2.2:80 masq 2 l:10 u:20\n");
        assert_int_equal(s->server[0].lower, 10);
        assert_int_equal(s->server[0].upper, 20);
        s = only(V "    real=192.0.2.2:80 masq 2 u:10 l:5\n");
        assert_int_equal(s->server[0].lower, 5);
        assert_int_equal(s->server[0].upper, 0);
}

static void test_global_settings_apply_to_all_services(void **state)
{
        const struct ldirectord_service *s =
                only("quiescent=yes\nfallback=127.0.0.1:80\nfailurecount=3\n" V R
                     "    failurecount=2\n    checktype=every5\n    scheduler=WLC2foo\n"
                     "    persistent=abc600x\n    request=\"a b\" # c\n");

        assert_true(s->common.quiescent);
        assert_true(s->common.has_fallback);
        assert_int_equal(s->common.fallback.forward, FORWARD_DIRECT);
        assert_int_equal(s->common.failurecount, 2);
        assert_int_equal(s->checktype, LD_CHECK_CONNECT_AND_NEGOTIATE);
        assert_int_equal(s->connects, 5);
        assert_string_equal(s->scheduler, "foo");
        assert_int_equal(s->persistent, 600);
}

static void test_execute_entries_are_deduplicated(void **state)
{
        only("execute=mail\nexecute=news\nexecute=mail\n" V R);
        assert_int_equal(file.execute_count, 2);
        assert_string_equal(file.execute[0], "mail");
        assert_string_equal(file.execute[1], "news");
}

static void test_ftp_is_logged_into_as_anonymous(void **state)
{
        const struct ldirectord_service *s = only(V R "    service=ftp\n");

        assert_string_equal(s->login, "anonymous");
        assert_string_equal(s->passwd, "ldirectord@");
        s = only(V R "    login=\"joe\"\n    passwd=\"secret\"\n    service=ftp\n");
        assert_string_equal(s->login, "joe");
        assert_string_equal(s->passwd, "secret");
}

static void test_tcp_and_udp_services_are_distinct(void **state)
{
        struct ldirectord_error mistake;

        ldirectord_free(&file);
        assert_int_equal(
                ldirectord_parse(V "virtual=192.0.2.1:80\n    protocol=udp\n", &lookup, &file, &mistake), 0);
        assert_int_equal(file.service_count, 2);
}

static void test_duplicate_service_is_found_among_many(void **state)
{
        enum { MANY = 3000 };
        static char text[MANY * 100];
        struct ldirectord_error mistake;
        size_t n = 0;

        for (int i = 1; i <= MANY; i++) {
                if (i % 3 == 0)
                        n += (size_t)snprintf(text + n, sizeof(text) - n, "virtual%s=%d\n", i % 2 ? "6" : "",
                                              i);
                else
                        n += (size_t)snprintf(text + n, sizeof(text) - n, "virtual=192.0.%d.%d:%d\n", i / 500,
                                              i / 2 % 250, 80 + i % 2);
        }
        ldirectord_free(&file);
        assert_int_equal(ldirectord_parse(text, &lookup, &file, &mistake), 0);
        assert_int_equal(file.service_count, MANY);
        ldirectord_free(&file);
        snprintf(text + n, sizeof(text) - n, "virtual=192.0.0.2:80\n"); /* of line 4 */
        assert_int_equal(ldirectord_parse(text, &lookup, &file, &mistake), -EINVAL);
        assert_string_equal(mistake.text, "duplicate virtual server, see line 4");
        assert_int_equal(mistake.line, MANY + 1);
}

static void test_files_that_ldirectord_refuses_are_refused(void **state)
{
        static const struct {
                const char *text;
                int line;
                const char *said;
        } rows[] = {
                {"virtual=1\n    protocol=tcp\n", 2, "must be fwm"},
                {V "    protocol=fwm\n", 2, "cannot be fwm"},
                {"virtual=[2001:db8::5]:119\n", 1, "requires virtual6"},
                {V "    netmask=24\n", 2, "dotted quad"},
                {V "    real=192.0.2.13->192.0.2.11:80 gate\n", 2, "range"},
                {V "    real=192.0.2.2:80 gate 5 \"x\" , \"ok\"\n", 2, "must be given together"},
                {V "    real=192.0.2.2:80 gate 5 \"x\"\n", 2, "must be given together"},
                {V "    real=192.0.2.11:80\n", 2, "forward method"},
                {V "    real=192.0.2.11:80 nat\n", 2, "gate, masq or ipip"},
                {V "    real=192.0.2.11:80 gate 1 what\n", 2, "around what"},
                {V "    real6=[::1]:80 gate\n", 2, "cannot be used in a virtual section"},
                {"timeout=5\n", 1, "deprecated"},
                {"quiescent=yes # c\n", 1, "'yes' or 'no', not 'yes # c'"},
                {V R "    quiescent=yes, \n", 3, "'yes' or 'no'"},
                {"emailalertstatus=none,all\n", 1, "cannot be combined"},
                {V V, 2, "duplicate"},
                {" checktimeout=5\n", 1, "Unknown command"},
                {"checktimeout=0\n", 1, "greater than 0"},
                {V "   real=192.0.2.2:80 gate\n", 2, "a tab or four spaces"},
                {V R "\n    real=192.0.2.2:80 gate\n", 4, "an empty line ends a section"},
                {V R "      \n", 3, "contains only spaces"},
                {V R "    request=\"a#b\"\n", 3, "Unknown command"},
                {V R "    request=a\n", 3, "Unknown command"},
                {V R "    request=\"\"\n", 3, "no value"},
                {V R "    colour=blue\n", 3, "Unknown command"},
                {V R "    service=gopher\n", 3, "service"},
                {V R "    checkport=0\n", 3, "checkport"},
                {V R "    httpmethod=GETS\n", 3, "GET or HEAD"},
                {V "    real=192.0.2.011:80 gate\n", 2, "leading zero"},
                {V "    fallback=127.0.0.1:80 nat\n" R, 2, "gate, masq or ipip"},
                {"smtp=\"mail.lan\"\n", 1, "smtp must be"},
                {"emailalertfreq=x3\n", 1, "must be a number"},
                {"virtual=nowhere:80\n", 1, "unknown host"},
                {"virtual=192.0.2.1:gopher\n", 1, "unknown port"},
                {V "    real=192.0.2.2::5060 gate\n", 2, "forward method"},
                {V "    real=10.0.0.1->11.0.0.1:80 gate\n", 2, "too many real servers; the maximum is 4096"},
                {V "    real=10.0.0.0->10.0.15.255:80 gate\n    real=10.1.0.1->10.2.0.1:80 gate\n", 3,
                 "too many real servers"},
        };
        struct ldirectord_error mistake;

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                ldirectord_free(&file);
                if (ldirectord_parse(rows[i].text, &lookup, &file, &mistake) != -EINVAL)
                        fail_msg("taken: %s", rows[i].text);
                if (mistake.line != rows[i].line || !strstr(mistake.text, rows[i].said))
                        fail_msg("line %d: '%s' of\n%s", mistake.line, mistake.text, rows[i].text);
        }
}

static void test_port_names_are_resolved_after_the_protocol(void **state)
{
        const struct ldirectord_service *s = only(
                "virtual=192.0.2.1:domain\n    real=192.0.2.2:domain masq\n    fallback=192.0.2.3:domain\n"
                "    protocol=udp\n");

        assert_int_equal(s->port, 53);
        assert_int_equal(s->server[0].port, 53);
        assert_int_equal(s->common.fallback.port, 53);
        assert_int_equal(only("virtual=3\n    real=192.0.2.2:domain masq\n")->server[0].port, 53);
}

static void test_values_are_extracted_from_surrounding_text(void **state)
{
        const struct ldirectord_service *s =
                only(V "    real=192.0.2.2:80 gate -w 3\n    real=192.0.2.3:80 gate weight 4 \"x\", "
                       "\"{\"a\": \"b\"}\"\n"
                       "    real=192.0.2.4:80 masq\n    service=\"dns\";\n    checktype=\"connect\",\n"
                       "    protocol=\"udp\"\n    httpmethod=\"HEAD\"\n    smtp=mail.lan:25\n");

        assert_int_equal(s->server[0].weight, 3);
        assert_int_equal(s->server[1].weight, 4);
        assert_string_equal(s->server[1].request, "/x");
        assert_string_equal(s->server[1].receive, "{\"a\": \"b\"}");
        assert_int_equal(s->server[2].weight, 1);
        assert_string_equal(s->service, "dns");
        assert_int_equal(s->checktype, LD_CHECK_CONNECT);
        assert_int_equal(s->protocol, IPPROTO_UDP);
        assert_true(s->head);
        assert_string_equal(s->common.smtp, "mail.lan");
}

static void test_optional_values_may_be_empty(void **state)
{
        const struct ldirectord_service *s =
                only("callback=\"\"\nfallbackcommand=\"\"\nemailalertstatus=\nlogfile=\"\"\n" V R
                     "    virtualhost=\"\"\n    servicename=\n    comment=\n");

        assert_null(s->virtualhost);
        assert_null(s->servicename);
        assert_null(s->common.fallbackcommand);
        assert_string_equal(s->common.emailalertstatus, "none");
        assert_null(file.callback);
}

struct heard {
        int count;
        char last[200];
};

static void hear(void *user, int line, const char *text)
{
        struct heard *h = user;

        h->count++;
        snprintf(h->last, sizeof(h->last), "%s", text);
}

static void test_misleading_numbers_cause_a_warning(void **state)
{
        static const struct {
                const char *text, *said; /* NULL: nothing */
        } rows[] = {
                {"checkinterval=500ms\n",
                 "checkinterval: '500ms' is read as 500; the other characters of the value are ignored"},
                {"checktimeout=1,5\n",
                 "checktimeout: '1,5' is read as 1; the other characters of the value are ignored"},
                {V R "    persistent = 10m\n",
                 "persistent: '10m' is read as 10; the other characters of the value are ignored"},
                {V R "    scheduler=Wlc\n",
                 "scheduler: 'Wlc' is read as lc; the other characters of the value are ignored"},
                {"checkinterval=5s\nchecktimeout=\"3\"\nnegotiatetimeout=4 # c\n", nullptr},
        };
        struct ldirectord_error mistake;

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                struct heard heard = {0};
                const struct ldirectord_callbacks told = {.warn = hear, .user = &heard};
                ldirectord_free(&file);
                assert_int_equal(ldirectord_parse(rows[i].text, &told, &file, &mistake), 0);
                assert_int_equal(heard.count, rows[i].said != nullptr);
                assert_string_equal(heard.last, rows[i].said ? rows[i].said : "");
        }
}

static void count_warning(void *user, int line, const char *text)
{
        ++*(int *)user;
}

static void test_trailing_whitespace_is_ignored(void **state)
{
        static const struct {
                const char *text;
                int warnings;
        } rows[] = {
                {"quiescent=yes\r\ncheckinterval=5\r\n\r\n" V "    real=192.0.2.10:80 gate\r\n"
                 "    virtualhost=www\r\n    \r\n",
                 1},
                {"quiescent=yes \t\n" V R "    virtualhost=www \n", 1},
                {V R "    quiescent=yes  # so\n    virtualhost=\"www\" \n", 1},
                {"\xef\xbb\xbfquiescent=yes\n" V R "    virtualhost=www\n", 0},
        };
        struct ldirectord_error mistake;

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                int warnings = 0;
                const struct ldirectord_callbacks told = {.warn = count_warning, .user = &warnings};
                ldirectord_free(&file);
                if (ldirectord_parse(rows[i].text, &told, &file, &mistake) != 0)
                        fail_msg("row %zu, line %d: %s", i, mistake.line, mistake.text);
                assert_int_equal(file.service_count, 1);
                assert_true(file.service[0].common.quiescent);
                assert_string_equal(file.service[0].virtualhost, "www");
                assert_int_equal(warnings, rows[i].warnings);
        }
}

static void test_non_text_input_is_reported(void **state)
{
        static const struct {
                const char *bytes;
                size_t n;
                int line;
                const char *said;
        } rows[] = {
#define BYTES(text) text, sizeof(text) - 1
                {BYTES("\0\0\0\0"), 1, "NUL byte"},
                {BYTES("quiescent=yes\n" V "\0\0\0"), 3, "NUL byte"},
                {BYTES("q\0=\0\n\0"), 1, "UTF-16"},
                {BYTES("\xff\xfe"), 0, "UTF-16"},
                {BYTES(""), 0, "empty"},
                {BYTES(" \r\n\n"), 0, "empty"},
        };
        struct ldirectord_error mistake;

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                assert_int_equal(ldirectord_validate_text(rows[i].bytes, rows[i].n, &mistake), -EINVAL);
                if (mistake.line != rows[i].line || !strstr(mistake.text, rows[i].said))
                        fail_msg("row %zu, line %d: %s", i, mistake.line, mistake.text);
        }
        assert_int_equal(ldirectord_validate_text(BYTES("# nothing\n"), &mistake), 0);
}

static void test_comments_do_not_end_a_section(void **state)
{
        assert_int_equal(
                only(V "# one\n    # two\n" R "#three\n    real=192.0.2.11:80 masq # four\n")->server_count,
                2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, done)
        const struct CMUnitTest tests[] = {
                TEST(test_defaults_match_ldirectord),
                TEST(test_timeouts_default_to_each_other),
                TEST(test_dns_is_udp_and_marks_have_no_service),
                TEST(test_ipv6),
                TEST(test_servers),
                TEST(test_global_settings_apply_to_all_services),
                TEST(test_execute_entries_are_deduplicated),
                TEST(test_ftp_is_logged_into_as_anonymous),
                TEST(test_tcp_and_udp_services_are_distinct),
                TEST(test_duplicate_service_is_found_among_many),
                TEST(test_files_that_ldirectord_refuses_are_refused),
                TEST(test_port_names_are_resolved_after_the_protocol),
                TEST(test_values_are_extracted_from_surrounding_text),
                TEST(test_optional_values_may_be_empty),
                TEST(test_misleading_numbers_cause_a_warning),
                TEST(test_trailing_whitespace_is_ignored),
                TEST(test_non_text_input_is_reported),
                TEST(test_comments_do_not_end_a_section),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
