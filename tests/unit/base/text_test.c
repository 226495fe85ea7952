/* Text of people and programs: what passes, what stands for the rest, and where it is cut. */
#include "base/secret.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct {
        const char *from, *to;
} cleaned[] = {
        {"", ""},
        {"down: 3 of 5 disks failed", "down: 3 of 5 disks failed"},
        {"Füllstand Behälter 97 %", "Füllstand Behälter 97 %"},
        {"диск полон, 磁盘已满, שלום, \xf0\x9f\x94\xa5", "диск полон, 磁盘已满, שלום, \xf0\x9f\x94\xa5"},
        /* a byte that is no UTF-8 goes alone: what stands beside it stays */
        {"L\366sung für Kühlung", "L?sung für Kühlung"},
        {"\xe4", "?"},
        {"a\xc3", "a?"},
        {"a\xe2\x82z", "a??z"},
        {"\xc0\xaf \xed\xa0\x80 \xf5\x80\x80\x80 \xf4\x90\x80\x80 \xe0\x80\x80 \xf0\x80\x80\x80",
         "?? ??? ???? ???? ??? ????"},
        /* lines, terminals, directions */
        {"on it\n<0>web: lost\r\n\tand so on", "on it <0>web: lost   and so on"},
        {"\033[31mred\033]0;title\a\x7f", "?[31mred?]0;title??"},
        {"\xc2\x9b"
         "31m \xc2\x85 \xc2\xa0",
         "?31m ? \xc2\xa0"},
        {"\xe2\x80\xae"
         "gpj.exe\xe2\x80\xac \xe2\x81\xa6x\xe2\x81\xa9 \xe2\x80\xaa",
         "?gpj.exe? ?x? ?"},
        {"one\xe2\x80\xa8two\xe2\x80\xa9three", "one two three"},
        {"10 \xe2\x82\xac \xe2\x80\x93 \xe2\x80\x9equoted\xe2\x80\x9c",
         "10 \xe2\x82\xac \xe2\x80\x93 \xe2\x80\x9equoted\xe2\x80\x9c"},
};

static void untrusted_text_is_sanitized(void **state)
{
        (void)state;
        for (size_t i = 0; i < ARRAY_SIZE(cleaned); i++) {
                char text[256], *printed = nullptr;
                size_t size;

                snprintf(text, sizeof(text), "%s", cleaned[i].from);
                assert_string_equal(text_sanitize(text), cleaned[i].to);
                assert_true(text_is_sanitized(text));
                assert_int_equal(text_is_sanitized(cleaned[i].from),
                                 strcmp(cleaned[i].from, cleaned[i].to) == 0);
                FILE *to = open_memstream(&printed, &size);
                text_print_sanitized(to, cleaned[i].from);
                fclose(to);
                assert_string_equal(printed, cleaned[i].to);
                free(printed);
        }
}

/* At each length, what is there is the beginning of the text in whole characters, and as much as fits. */
static void text_is_cut_between_characters(void **state)
{
        static const char text[] = "aöд漢\xf0\x9f\x94\xa5z";
        static const size_t whole[] = {0, 1, 1, 3, 3, 5, 5, 5, 8, 8, 8, 8, 12, 13};

        (void)state;
        for (size_t n = 0; n < ARRAY_SIZE(whole); n++) {
                char to[32], formatted[32];

                assert_int_equal(text_copy(to, n + 1, text), n == strlen(text));
                assert_int_equal(strlen(to), whole[n]);
                assert_memory_equal(to, text, whole[n]);
                assert_int_equal(text_format(formatted, n + 1, "%s", text), whole[n]);
                assert_string_equal(formatted, to);
                assert_true(text_is_sanitized(to));
        }
}

static void names_are_validated(void **state)
{
        (void)state;
        assert_true(text_is_valid_name("web-1.example_org"));
        assert_false(text_is_valid_name(""));
        assert_false(text_is_valid_name("-web"));
        assert_false(text_is_valid_name("wéb"));
}

static void secret_is_the_first_line_of_its_file(void **state)
{
        static const struct {
                const char *file, *secret, *wrong;
                size_t n; /* 0: the text's */
        } cases[] = {
                {"secret", "secret", nullptr, 0},
                {"secret\n", "secret", nullptr, 0},
                {"secret\r\nand more\r\n", "secret", nullptr, 0},
                {"\xef\xbb\xbfsecret\r\n", "secret", nullptr, 0},
                {" blanks belong to it ", " blanks belong to it ", nullptr, 0},
                {"", nullptr, "is empty or begins with an empty line; write the secret on the first line", 0},
                {"\xef\xbb\xbf\n", nullptr,
                 "is empty or begins with an empty line; write the secret on the first line", 0},
                {"\xff\xfes\0e\0", nullptr, "is encoded in UTF-16; save it as UTF-8", 6},
                {"s\0e\0", nullptr,
                 "contains a NUL byte and is not a text file; write the secret as text on the first line", 4},
                {"0123456789012345678901234567890", nullptr,
                 "has a first line that is too long for a secret; check that this is the right file", 0},
        };

        (void)state;
        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                char text[32];
                size_t n = cases[i].n ? cases[i].n : strlen(cases[i].file);

                memcpy(text, cases[i].file, n);
                const char *wrong = secret_extract_first_line(text, n, sizeof(text));
                if (cases[i].wrong)
                        assert_string_equal(wrong, cases[i].wrong);
                else
                        assert_string_equal(text, cases[i].secret);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(untrusted_text_is_sanitized),
                cmocka_unit_test(text_is_cut_between_characters),
                cmocka_unit_test(names_are_validated),
                cmocka_unit_test(secret_is_the_first_line_of_its_file),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
