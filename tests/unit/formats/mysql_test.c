/* The recorded marks in the data directory of a MySQL replica. */
#include "recording.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "database/mysql/mysqld.h"

#define SAMPLE "4301bd2a/mysql-marks.txt"

static void test_marks(void **state)
{
        static struct data_settings s = {.cluster = "lab", .group = "shop", .resource = "main"};

        text_copy(s.data, sizeof(s.data), recording_directory());
        recording_save(recording_get(SAMPLE, ".haven/group"), ".haven/group");
        recording_save(recording_get(SAMPLE, ".haven/disabled-events"), ".haven/disabled-events");
        assert_true(maria_data_belongs_to_group(&s));

        auto_free char *events = mysqld_events_read_disabled(&s);
        assert_true(text_list_contains(events, "73686F70.7075726765")); /* shop.purge */
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_marks),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
