#include "base/redact.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void expect(const char *text, const char *redacted)
{
        char copy[128];

        snprintf(copy, sizeof(copy), "%s", text);
        assert_string_equal(redact_secrets(copy), redacted);
}

static void secrets_are_replaced(void **state)
{
        static const char *const secrets[] = {"hunter2", "hunter2-and-more", "a1!b2@c3", "short", "hunter2"};

        expect("hunter2", "hunter2");
        for (size_t i = 0; i < sizeof(secrets) / sizeof(secrets[0]); i++)
                redact_add_secret(secrets[i], strlen(secrets[i]));
        expect("", "");
        expect("-phunter2hunter2 refused", "-p****** refused");
        expect("'hunter2-and-more' or a1!b2@c3", "'***' or ***");
        expect("too short", "too short");
        expect("cut off: a1!b2@", "cut off: ***");
        expect("a1!b2@ differs, and so does a1!", "a1!b2@ differs, and so does a1!");
}

int main(void)
{
        const struct CMUnitTest tests[] = {cmocka_unit_test(secrets_are_replaced)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
