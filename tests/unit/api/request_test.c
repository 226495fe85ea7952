/* What the control socket understands, and what it says to what it does not. */
#include "api/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

static void valid_request_is_parsed(void **state)
{
        char error[REQUEST_ERROR_SIZE];
        struct request r;
        const char *line = "{\"command\":\"standby\",\"node\":\"beta\",\"for\":\"2h\"}";

        assert_int_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_int_equal(r.type, REQUEST_STANDBY);
        assert_string_equal(r.node, "beta");
        assert_int_equal(r.duration.us, span_s(7200).us);

        line = "{\"command\":\"events\",\"follow\":true,\"count\":0,\"after\":9007199254740993}";
        assert_int_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_true(r.follow);
        assert_int_equal(r.count, 0);
        assert_true(r.after == 9007199254740993u);

        line = "{\"command\":\"drain\",\"server\":\"[fd00::2]:80\"}";
        assert_int_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_int_equal(r.type, REQUEST_DRAIN);
        assert_string_equal(r.server, "[fd00::2]:80");

        line = "{\"command\":\"events\",\"all\":true}";
        assert_int_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_true(r.all && r.count == REQUEST_EVENT_COUNT_DEFAULT);
        line = "{\"command\":\"maintenance\",\"on\":true,\"text\":\"new kernel\"}";
        assert_int_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_true(r.on);
        assert_int_equal(r.duration.us, 0);
        assert_string_equal(r.text, "new kernel");
}

/* One that holds line ends, terminal codes or a turned direction would forge log lines, mails and screens. */
static void user_text_is_one_plain_line(void **state)
{
        static const char *const bad[] = {"on it\\n<0>web: lost", "\\u001b[31mred", "\\u202egpj.exe",
                                          "\\u0085"};
        static const char *const members[] = {"text", "who", "about"};
        char error[REQUEST_ERROR_SIZE], line[200];
        struct request r;

        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
                for (size_t k = 0; k < sizeof(members) / sizeof(members[0]); k++) {
                        snprintf(line, sizeof(line), "{\"command\":\"ack\",%s\"%s\":\"%s\"}",
                                 k < 2 ? "\"about\":\"web\"," : "", members[k], bad[i]);
                        assert_int_not_equal(request_parse(line, strlen(line), &r, error), 0);
                        snprintf(line, sizeof(line), "the member '%s' of ack", members[k]);
                        assert_non_null(strstr(error, line));
                }
        static const char good[] = "{\"command\":\"ack\",\"about\":\"web\",\"text\":\"Jörg schaut, 磁盘\"}";
        assert_int_equal(request_parse(good, strlen(good), &r, error), 0);
        assert_string_equal(r.text, "Jörg schaut, 磁盘");
}

static void watch_target_names_are_parsed(void **state)
{
        char error[REQUEST_ERROR_SIZE];
        struct request r;
        const char *line =
                "{\"command\":\"silence\",\"about\":\"web:http@10.1.0.1\",\"for\":\"2h\",\"who\":\"me\"}";

        assert_int_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_int_equal(r.type, REQUEST_SILENCE);
        assert_string_equal(r.about, "web:http@10.1.0.1");
        assert_string_equal(r.who, "me");
        assert_int_equal(r.duration.us, span_s(7200).us);
        line = "{\"command\":\"silence\",\"about\":\"web\"}";
        assert_int_not_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_non_null(strstr(error, "silence needs the member 'for'"));
        line = "{\"command\":\"ack\",\"about\":\"\"}";
        assert_int_not_equal(request_parse(line, strlen(line), &r, error), 0);
        assert_non_null(strstr(error, "WATCH:SERVICE@HOST"));
}

static void invalid_request_is_explained(void **state)
{
        const struct {
                const char *line;
                const char *said;
        } rows[] = {
                {"", "not valid JSON"},
                {"{\"command\":\"sta", "not valid JSON"},
                {"hello", "not valid JSON"},
                {"{\"command\":\"stop\",\"group\":\"a\",\"group\":\"b\"}", "duplicate"},
                {"[]", "an object with a member 'command'"},
                {"{\"command\":5}", "an object with a member 'command'"},
                {"{\"command\":\"explode\"}", "unknown command 'explode'"},
                {"{\"command\":\"move\"}", "move needs the member 'group'"},
                {"{\"command\":\"stop\",\"group\":\"\"}", "must be a name"},
                {"{\"command\":\"stop\",\"group\":\"a b\"}", "must be a name"},
                {"{\"command\":\"stop\",\"group\":\"../../etc\"}", "must be a name"},
                {"{\"command\":\"stop\",\"group\":\"abcdefghijklmnopqrstuvwxyz0123456789\"}", "up to 31"},
                {"{\"command\":\"stop\",\"group\":[\"a\"]}", "must be a name"},
                {"{\"command\":\"stop\",\"group\":\"web\",\"node\":\"beta\"}", "stop takes no member 'node'"},
                {"{\"command\":\"standby\",\"node\":\"b\",\"for\":\"2\"}", "a duration such as"},
                {"{\"command\":\"standby\",\"node\":\"b\",\"for\":\"-2h\"}", "a duration such as"},
                {"{\"command\":\"standby\",\"node\":\"b\",\"for\":\"0\"}", "a duration such as"},
                {"{\"command\":\"standby\",\"node\":\"b\",\"for\":7200}", "a duration such as"},
                {"{\"command\":\"drain\"}", "drain needs the member 'server'"},
                {"{\"command\":\"lvs\",\"server\":\"10.0.0.11\"}", "lvs takes no member 'server'"},
                {"{\"command\":\"maintenance\",\"on\":\"yes\"}", "true or false"},
                {"{\"command\":\"maintenance\",\"on\":true,\"resource\":\"r\"}", "needs the member 'group'"},
                {"{\"command\":\"maintenance\",\"on\":true,\"group\":\"g\",\"node\":\"n\"}", "but not both"},
                {"{\"command\":\"restart\",\"group\":\"g\"}", "needs the member 'resource'"},
                {"{\"command\":\"maintenance\"}", "needs the member 'on'"},
                {"{\"command\":\"maintenance\",\"on\":true,\"text\":"
                 "\"0123456789012345678901234567890123456789"
                 "012345678901234567890123456789\"}",
                 "up to 63 bytes"},
                {"{\"command\":\"events\",\"count\":100000}", "from 0 to 1000"},
                {"{\"command\":\"events\",\"count\":1.5}", "from 0 to 1000"},
                {"{\"command\":\"events\",\"after\":-1}", "an event number"},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                char error[REQUEST_ERROR_SIZE] = "";
                struct request r = {.type = REQUEST_CONFIRM, .count = -7};
                assert_int_not_equal(request_parse(rows[i].line, strlen(rows[i].line), &r, error), 0);
                if (!strstr(error, rows[i].said))
                        print_message("row %zu: %s\n", i, error);
                assert_non_null(strstr(error, rows[i].said));
                assert_int_equal(r.count, -7); /* untouched */
        }
}

static void errors_have_codes(void **state)
{
        const struct {
                const char *line;
                enum api_error code;
        } rows[] = {
                {"{\"command\":\"status\"}", API_ERROR_NONE},
                {"hello", API_ERROR_INVALID_REQUEST},
                {"{\"command\":\"stop\"}", API_ERROR_INVALID_REQUEST},
                {"{\"command\":\"stop\",\"group\":1}", API_ERROR_INVALID_REQUEST},
                {"{\"command\":\"teleport\"}", API_ERROR_UNKNOWN_COMMAND},
                {"{\"command\":\"status\",\"verbose\":true}", API_ERROR_UNKNOWN_MEMBER},
        };
        char error[REQUEST_ERROR_SIZE];
        struct request r;

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                assert_int_equal(request_parse(rows[i].line, strlen(rows[i].line), &r, error), rows[i].code);
}

static void invalid_utf8_is_refused(void **state)
{
        char error[REQUEST_ERROR_SIZE];
        struct request r;

        assert_int_not_equal(request_parse("\0\0\0\0", 4, &r, error), 0);
        assert_int_not_equal(request_parse("\xff\xfe{}", 4, &r, error), 0);
        assert_int_not_equal(request_parse("{\"command\":\"stop\",\"group\":\"a\\u0000b\"}", 36, &r, error),
                             0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(valid_request_is_parsed),
                cmocka_unit_test(user_text_is_one_plain_line),
                cmocka_unit_test(watch_target_names_are_parsed),
                cmocka_unit_test(invalid_request_is_explained),
                cmocka_unit_test(errors_have_codes),
                cmocka_unit_test(invalid_utf8_is_refused),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
