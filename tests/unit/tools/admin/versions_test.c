/* The order and the storage of configuration versions, a recorded sample of their format, and the masking of reports. */
#include "base/json.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/admin/file_access.h"
#include "tools/admin/mask_secrets.h"
#include "tools/admin/snapshot.h"
#include "tools/admin/version_store.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct daemon_options options;
static json_t *sample;

static int start(void **state)
{
        text_copy(options.state_dir, PATH_SIZE, "/tmp/haven-versions-[1]-XXXXXX");
        sample = json_load_file(SAMPLES "/version-1.json", 0, nullptr);
        if (!sample || !mkdtemp(options.state_dir))
                return -1;
        text_copy(options.run_dir, PATH_SIZE, options.state_dir);
        return 0;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
        return remove(path);
}

static int stop(void **state)
{
        json_decref(sample);
        return nftw(options.state_dir, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

static void test_the_recorded_directories_of_a_file_are_created(void **state)
{
        json_auto_t *file = json_load_file(SAMPLES "/file-with-parents.json", 0, nullptr);
        struct stat st;

        file_access_create_parents(PATH_FORMAT("%s%s", options.state_dir, json_get_string(file, "name")),
                                   json_object_get(file, "parents"));
        assert_int_equal(stat(PATH_FORMAT("%s/etc/haven/included", options.state_dir), &st), 0);
        assert_int_equal(st.st_mode & 0777, 0700);
        assert_int_equal(stat(PATH_FORMAT("%s/etc/haven", options.state_dir), &st), 0);
        assert_int_equal(st.st_mode & 0777, 0755);
}

static void test_the_recorded_version_is_read(void **state)
{
        assert_true(version_is_valid(sample));
        assert_int_equal(version_get_state(sample), VERSION_APPLIED);
        struct config *c = snapshot_parse_config(version_snapshot_to_install(sample));
        assert_non_null(c);
        assert_int_equal(c->start_wait.us, 11000000);
        assert_true(snapshot_matches_config(version_snapshot_to_install(sample), c));
        config_free(c);

        version_set_state(sample, VERSION_REVERTED);
        c = snapshot_parse_config(version_snapshot_to_install(sample));
        assert_int_equal(c->start_wait.us, 10000000);
        config_free(c);

        json_object_set_new(sample, "format", json_integer(2));
        assert_false(version_is_valid(sample));
}

static void test_versions_are_totally_ordered(void **state)
{
        json_t *ascending =
                json_loads("[{\"term\": 1, \"number\": 9, \"id\": \"f\", \"state\": \"confirmed\"},"
                           " {\"term\": 2, \"number\": 2, \"id\": \"f\", \"state\": \"confirmed\"},"
                           " {\"term\": 2, \"number\": 10, \"id\": \"a\", \"state\": \"confirmed\"},"
                           " {\"term\": 2, \"number\": 10, \"id\": \"b\", \"state\": \"applied\"},"
                           " {\"term\": 2, \"number\": 10, \"id\": \"b\", \"state\": \"unconfirmed\"},"
                           " {\"term\": 2, \"number\": 10, \"id\": \"b\", \"state\": \"reverted\"},"
                           " {\"term\": 2, \"number\": 10, \"id\": \"b\", \"state\": \"confirmed\"}]",
                           0, nullptr);

        assert_non_null(ascending);
        for (size_t i = 0; i < json_array_size(ascending); i++) {
                assert_true(admin_compare_versions(nullptr, json_array_get(ascending, i)) < 0);
                for (size_t k = 0; k < json_array_size(ascending); k++) {
                        int order = admin_compare_versions(json_array_get(ascending, i),
                                                           json_array_get(ascending, k));
                        assert_true(i < k ? order < 0 : i > k ? order > 0 : order == 0);
                }
        }
        json_decref(ascending);
}

static void test_only_committed_versions_count_and_old_ones_are_dropped(void **state)
{
        char why[ADMIN_ERROR_SIZE];

        assert_true(version_store_stage(&options, sample, why));
        assert_null(version_store_current(&options));
        version_set_state(sample, VERSION_UNCONFIRMED);
        for (int number = 1; number <= VERSIONS_KEPT + 2; number++) {
                json_object_set_new(sample, "number", json_integer(number));
                assert_true(version_store_stage(&options, sample, why) &&
                            version_store_commit(&options, sample, span_s(3600), why));
        }
        assert_true(version_confirm_time_left(&options, sample).us > 0);
        version_set_state(sample, VERSION_CONFIRMED);
        assert_true(version_store_stage(&options, sample, why) &&
                    version_store_commit(&options, sample, SPAN_ZERO, why));
        assert_int_equal(version_confirm_time_left(&options, sample).us, 0);

        json_t *history = version_store_history(&options), *current = version_store_current(&options);
        assert_true(json_equal(current, sample));
        assert_int_equal(json_array_size(history), VERSIONS_KEPT);
        assert_int_equal(json_get_integer(json_array_get(history, 0), "number"), 3);
        assert_int_equal(admin_compare_versions(json_array_get(history, VERSIONS_KEPT - 1), sample), 0);
        assert_null(version_store_find_snapshot(&options, 1));
        json_decref(history);
        json_decref(current);
}

static void on_error(void *user, const char *file, int line, const char *text)
{
        fail_msg("%d: %s", line, text);
}

static void test_secrets_are_masked_in_any_text(void **state)
{
        struct config *c = config_parse(
                "cluster lab { }\nnode alpha { address = {10.0.0.1} }\n"
                "group web { nodes = {alpha} address 10.0.0.9/24 { }\n"
                "  check http { url = \"http://monitor:hunter2-horse@%h/health?key=t0ken\" } }\n",
                "haven.conf", on_error, nullptr);
        json_t *words = mask_collect_secret_words(c);
        char *masked = mask_secrets_in_text(words, "alpha: /health refused 'hunter2-horse'\\nt0ken horseman");

        assert_string_equal(masked, "alpha: /health refused '***-***'\\n*** horseman");
        free(masked);
        json_decref(words);
        config_free(c);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(test_the_recorded_version_is_read, start, stop),
                cmocka_unit_test_setup_teardown(test_the_recorded_directories_of_a_file_are_created, start,
                                                stop),
                cmocka_unit_test(test_versions_are_totally_ordered),
                cmocka_unit_test_setup_teardown(test_only_committed_versions_count_and_old_ones_are_dropped,
                                                start, stop),
                cmocka_unit_test(test_secrets_are_masked_in_any_text)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
