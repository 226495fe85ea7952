/* haven-core accepts only complete and well-formed reports from haven-bgp. */
#include "base/text.h"
#include "net/bgp/report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void the_largest_report_is_read_back_but_no_part_of_it(void **state)
{
        struct bgp_report report = {.status = BGP_STATUS_OK}, read;
        char text[BGP_REPORT_SIZE];

        memset(report.cause, 'c', sizeof(report.cause) - 1);
        for (size_t i = 0; i < ARRAY_SIZE(report.sessions); i++) {
                memset(report.sessions[i].up, 'u', BGP_SESSION_LIST_SIZE - 1);
                memset(report.sessions[i].down, 'd', BGP_SESSION_LIST_SIZE - 1);
        }
        memset(report.routes, BGP_ROUTE_EXPORTED, BGP_ROUTES_MAX);
        assert_true(bgp_report_parse(bgp_report_format(&report, text), &read));
        assert_int_equal(bgp_report_hash(&read), bgp_report_hash(&report));
        assert_true(strlen(text) < 4096); /* The output that haven-core keeps of a command. */
        for (size_t length = strlen(text); length-- > 0;) {
                text[length] = '\0';
                assert_false(bgp_report_parse(text, &read));
        }
}

static void malformed_reports_are_rejected(void **state)
{
        static const char *const texts[] = {"x\n\n\n\n\n\n\n", "\n\n\n\n\n\n\n", "oo\n\n\n\n\n\n\n",
                                            "o\n\n\n\n\n\n+x\n", "e\n\033[2J\n\n\n\n\n\n"};
        struct bgp_report read;

        assert_true(bgp_report_parse("o\n\nr1, r2\n\n\n\n+-mp\n", &read));
        for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
                assert_false(bgp_report_parse(texts[i], &read));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_largest_report_is_read_back_but_no_part_of_it),
                cmocka_unit_test(malformed_reports_are_rejected),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
