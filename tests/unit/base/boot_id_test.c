/* Tests the form of the boot ID, on which stored formats depend. */
#include "base/system/boot_id.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static void keeps_the_newline(void **state)
{
        char id[BOOT_ID_SIZE];

        memset(id, 'x', sizeof(id));
        assert_int_equal(boot_id_read(id), BOOT_ID_LENGTH + 1);
        assert_int_equal(strspn(id, "0123456789abcdef-"), BOOT_ID_LENGTH);
        assert_string_equal(id + BOOT_ID_LENGTH, "\n");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(keeps_the_newline),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
