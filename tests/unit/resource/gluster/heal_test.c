/* What gluster says of its copies, in the words that haven has for it. */
#include "storage/gluster/gluster.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define WELL                                                                                                 \
        "Status: Connected\nTotal Number of entries: 0\nNumber of entries in heal pending: 0\n"              \
        "Number of entries in split-brain: 0\nNumber of entries possibly healing: 0\n\n"

static const struct gluster_params three = {.volume = "pictures",
                                            .count = 3,
                                            .name = {"alpha", "beta", "gamma"},
                                            .address = {"10.0.0.1", "10.0.0.11", "10.0.0.12"}};

/* storage/gluster/heal.c asks by it; what it would answer is given to gluster_parse_heal_status() here */
int gluster_run_cli(char text[static GLUSTER_OUTPUT_SIZE], char *const *words)
{
        return -1;
}

static void expect(const char *answer, const char *wanted)
{
        char text[512];
        struct heal_status h;

        assert_true(gluster_parse_heal_status(&three, answer, &h));
        assert_int_equal(gluster_describe_heal_status(&three, &h, text, sizeof(text)), wanted[0] != '\0');
        assert_string_equal(text, wanted);
}

static void test_bricks_are_described(void **state)
{
        expect("Brick 10.0.0.1:/b\n" WELL "Brick 10.0.0.11:/b\n" WELL "Brick 10.0.0.12:/b\n" WELL, "");
        expect("Brick 10.0.0.1:/b\nStatus: Connected\nTotal Number of entries: 12\n"
               "Number of entries in heal pending: 12\nNumber of entries in split-brain: 0\n\n"
               "Brick 10.0.0.11:/b\nStatus: Connected\nTotal Number of entries: 9\n\n"
               "Brick 10.0.0.12:/b\nStatus: Transport endpoint is not connected\nTotal Number of entries: -\n",
               "gamma is not connected, 12 files are being healed");
        expect("Brick 10.0.0.1:/b\nStatus: Connected\nTotal Number of entries: 2\n"
               "Number of entries in split-brain: 2\n",
               "2 files are in split brain; run: gluster volume heal pictures info split-brain");
}

static void test_unrecognized_output_is_ignored(void **state)
{
        struct heal_status h;

        assert_false(gluster_parse_heal_status(&three, "", &h));
        assert_false(gluster_parse_heal_status(&three, "Volume pictures does not exist\n", &h));
        assert_false(gluster_query_heal_status(&three, &h));
}

static void test_bricks_keep_their_original_nodes(void **state)
{
        struct gluster_params w = {.count = 4,
                                   .self = 3,
                                   .name = {"alpha", "delta", "beta", "gamma"},
                                   .address = {"10.0.0.1", "10.0.0.4", "10.0.0.2", "10.0.0.3"}};
        static const char *const wanted[] = {"alpha", "beta", "gamma", "delta"};

        gluster_parse_brick_nodes(&w,
                                  "Volume Name: pictures\nBricks:\nBrick1: 10.0.0.1:/b\nBrick2: 10.0.0.2:/b\n"
                                  "Brick3: 10.0.0.3:/b\nOptions Reconfigured:\n");
        for (size_t i = 0; i < w.count; i++)
                assert_string_equal(w.name[i], wanted[i]);
        assert_string_equal(w.address[3], "10.0.0.4");
        assert_int_equal(w.self, 2);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_bricks_are_described),
                cmocka_unit_test(test_bricks_keep_their_original_nodes),
                cmocka_unit_test(test_unrecognized_output_is_ignored),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
