/* Perl's expressions: what they find, and that none of them takes the checker's time. */
#include "base/perl_regex.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static bool finds(const char *expression, const char *text, size_t n)
{
        char why[160];
        struct perl_regex *p = perl_regex_compile(expression, why, sizeof(why));

        if (!p)
                fail_msg("%s: %s", expression, why);
        bool found = perl_regex_matches(p, text, n);
        perl_regex_free(p);
        return found;
}

static void test_patterns_match_as_in_perl(void **state)
{
        static const struct {
                const char *expression, *text;
                bool found;
        } rows[] = {
                {"web[\\d]+ ok", "web12 ok, all", true},
                {"[\\w.]+ is up", "web1.lan is up", true},
                {"OK\\tready", "OK\tready", true},
                {"[^\\s]+ok", "it's-ok", true},
                {"[\\s\\S]*end", "begin\nend", true},
                {"\\AOK", "not OK", false},
                {"OK\\Z", "OK\n", true},
                {"OK\\z", "OK\n", false},
                {"^second", "first\nsecond", false}, /* ^ is the text's begin, */
                {"(?m:^second)", "first\nsecond", true},
                {"first$", "first\nsecond", false}, /* and $ its end */
                {"\\r?\\n\\D\\x20\\h", "\r\na  ", true},
                {"{\"state\":\"up\"", "{\"state\":\"up\"}", true},
                {"up(?! to date)", "up to date", false},
                {"(?i)all good", "All Good", true},
                {"", "", true},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                static const char *const marks[] = {PERL_REGEX_PREFIX, PERL_REGEX_BYTES_PREFIX};
                for (size_t m = 0; m < 2; m++) {
                        char marked[64];
                        snprintf(marked, sizeof(marked), "%s%s", marks[m], rows[i].expression);
                        if (finds(marked, rows[i].text, strlen(rows[i].text)) != rows[i].found)
                                fail_msg("%s in '%s'", marked, rows[i].text);
                }
        }
}

static void test_patterns_match_characters_unless_in_byte_mode(void **state)
{
        static const char *const expressions[] = {"^St.rung$", "(?i)STÖRUNG", "St[öo]rung", "^\\w+$"};
        const char *text = "Störung", *latin1 = "St\xf6rung ok";
        char marked[64];

        for (size_t i = 0; i < sizeof(expressions) / sizeof(expressions[0]); i++) {
                snprintf(marked, sizeof(marked), "%s%s", PERL_REGEX_PREFIX, expressions[i]);
                assert_true(finds(marked, text, strlen(text)));
                snprintf(marked, sizeof(marked), "%s%s", PERL_REGEX_BYTES_PREFIX, expressions[i]);
                assert_false(finds(marked, text, strlen(text)));
        }
        assert_true(finds(PERL_REGEX_PREFIX "ok", latin1, strlen(latin1)));
        assert_true(finds(PERL_REGEX_BYTES_PREFIX "^St.rung", latin1, strlen(latin1)));
}

static void test_invalid_pattern_is_reported(void **state)
{
        static const char *const wrong[] = {"a(b", "[a", "a**", "(?{1})", "\\"};
        char why[160], marked[64];

        for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
                why[0] = '\0';
                strcpy(marked, PERL_REGEX_PREFIX);
                strcat(marked, wrong[i]);
                if (perl_regex_compile(marked, why, sizeof(why)) || !why[0])
                        fail_msg("%s is taken", wrong[i]);
        }
        assert_null(perl_regex_compile(PERL_REGEX_BYTES_PREFIX "(*UTF)a", why, sizeof(why)));
        assert_false(perl_regex_has_prefix("a(*PERL)"));
}

static void test_long_input_matches_and_backtracking_is_bounded(void **state)
{
        size_t n = 1 << 20;
        char *page = malloc(n + 1);

        assert_non_null(page);
        memset(page, 'a', n);
        memcpy(page + n - 7, "</html>", 8);
        assert_true(finds(PERL_REGEX_PREFIX "</html>$", page, n));
        assert_true(finds(PERL_REGEX_PREFIX "(a|b)+</html>", page + n - 20000, 20000));
        assert_true(finds(PERL_REGEX_PREFIX "^[\\s\\S]*</html>", page, n));
        assert_false(finds(PERL_REGEX_PREFIX "^(a+)+$", page, n));
        free(page);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_patterns_match_as_in_perl),
                cmocka_unit_test(test_patterns_match_characters_unless_in_byte_mode),
                cmocka_unit_test(test_invalid_pattern_is_reported),
                cmocka_unit_test(test_long_input_matches_and_backtracking_is_bounded),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
