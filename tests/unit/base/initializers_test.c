/* The initializer {0} must clear a whole union. GCC does that only with the option that meson.build sets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

union address {
        uint8_t family;
        uint8_t bytes[64];
};

[[gnu::noinline]] static void fill_stack(void)
{
        volatile uint8_t bytes[4096];

        for (size_t i = 0; i < sizeof(bytes); i++)
                bytes[i] = 0xff;
}

[[gnu::noinline]] static void assert_zero(const void *bytes, size_t size)
{
        static const uint8_t zeros[sizeof(union address)];

        assert_memory_equal(bytes, zeros, size);
}

[[gnu::noinline]] static void check_union(void)
{
        union address address = {0};

        assert_zero(&address, sizeof(address));
}

static void test_a_union_is_cleared_beyond_its_first_member(void **state)
{
        fill_stack();
        check_union();
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_a_union_is_cleared_beyond_its_first_member),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
