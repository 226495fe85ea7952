/* The trees of `haven copy`: the recorded format, malformed trees, and the order of the steps. */
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "monitor/inspect/file_tree.h"
#include "tools/admin/copy/receive.h"
#include "tools/admin/copy/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

static void only_entries_below_a_directory_of_the_tree_are_valid(void **state)
{
        static const char *const wrong[] = {"/etc/other",
                                            "/etc/app/..",
                                            "/etc/app/../passwd",
                                            "/etc/app/link/x",
                                            "/etc/app/key/x",
                                            "/etc/app/missing/x",
                                            "/etc/app/",
                                            "/etc/app/.haven-copy",
                                            "/etc/app/\033",
                                            "key",
                                            ""};
        json_auto_t *sample = json_load_file(SAMPLES "/file-tree.json", 0, NULL);
        size_t size;

        assert_true(file_tree_is_valid(sample, "/etc/app"));
        auto_free char *data = file_tree_decode(json_object_get(sample, "/etc/app/key"), &size);
        assert_string_equal(data, "secret\n");
        assert_false(file_tree_is_valid(sample, "/etc/other"));
        assert_false(file_tree_is_valid(NULL, "/etc/app"));
        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
                json_auto_t *tree = json_deep_copy(sample);
                json_object_set(tree, wrong[i], json_object_get(sample, "/etc/app/key"));
                assert_false(file_tree_is_valid(tree, "/etc/app"));
        }
}

static void only_security_attributes_are_valid(void **state)
{
        static const char *const wrong[] = {"trusted.x", "system.posix_acl_access", "security.evm",
                                            "security.capability"};
        json_auto_t *sample = json_load_file(SAMPLES "/file-tree-attributes.json", 0, NULL);
        json_t *entry = json_object_get(sample, "/etc/app"), *labels = json_object_get(entry, "labels");
        size_t size;

        assert_true(file_tree_is_valid(sample, "/etc/app"));
        auto_free char *label = file_tree_decode_value(json_object_get(labels, "security.selinux"), &size);
        assert_string_equal(label, "system_u:object_r:bin_t:s0");
        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
                json_object_set(labels, wrong[i], json_object_get(entry, "capability"));
                assert_false(file_tree_is_valid(sample, "/etc/app"));
                json_object_del(labels, wrong[i]);
        }
        json_object_set_new(entry, "capability", json_string("?"));
        assert_false(file_tree_is_valid(sample, "/etc/app"));
}

static void unit_files_are_recognized(void **state)
{
        assert_true(copy_is_unit_path("/etc/systemd/system/job.service.d/override.conf"));
        assert_true(copy_is_unit_path("/etc/containers/systemd/app.container"));
        assert_true(copy_is_unit_path("/opt/app/app.timer"));
        assert_true(copy_is_unit_path("/etc/init.d/app"));
        assert_false(copy_is_unit_path("/etc/letsencrypt/live/my.service.example/cert.pem"));
}

static void a_file_is_replaced_only_after_it_has_been_saved(void **state)
{
        char made[] = "/tmp/haven-copy-XXXXXX", top[PATH_MAX], why[ADMIN_ERROR_SIZE];

        assert_non_null(realpath(mkdtemp(made), top));
        const char *path = PATH_FORMAT("%s/file", top);
        assert_int_equal(file_write_text(path, "new", 0600), 0);
        json_auto_t *tree = file_tree_read(path, why), *staged = json_array();
        assert_int_equal(file_write_text(path, "old", 0600), 0);
        json_auto_t *old = file_tree_read(path, why);

        json_object_set_new(json_object_get(tree, path), "user", json_string("no such user"));
        assert_false(copy_stage(staged, path, old, tree, why));
        copy_discard(staged);
        json_object_set(json_object_get(tree, path), "user",
                        json_object_get(json_object_get(old, path), "user"));
        assert_true(copy_stage(staged, path, old, tree, why));
        assert_false(copy_commit(staged, why));
        json_auto_t *saved = copy_save_replaced(staged, top, why);
        assert_true(file_has_content(PATH_FORMAT("%s%s", json_string_value(saved), path), "old", 3));
        assert_int_equal(file_write_text(path, "edited", 0600), 0);
        assert_false(copy_commit(staged, why));
        assert_true(file_has_content(path, "edited", 6));
        assert_int_equal(file_write_text(path, "old", 0600), 0);
        assert_true(copy_commit(staged, why));
        assert_true(file_has_content(path, "new", 3));
        directory_remove_tree(top);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_entries_below_a_directory_of_the_tree_are_valid),
                cmocka_unit_test(only_security_attributes_are_valid),
                cmocka_unit_test(unit_files_are_recognized),
                cmocka_unit_test(a_file_is_replaced_only_after_it_has_been_saved),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
