/* The trees of `haven copy`: the recorded format, malformed trees, and the order of the steps. */
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/admin/copy/units.h"
#include "tools/transfer/send.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <unistd.h>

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
        json_auto_t *sample = json_load_file(SAMPLES "/file-tree-digests.json", 0, nullptr);
        size_t size;

        assert_true(file_tree_is_valid(sample, "/etc/app"));
        auto_free char *data =
                file_tree_decode(json_object_get(json_object_get(sample, "/etc/app/link"), "data"), &size);
        assert_string_equal(data, "key");
        assert_false(file_tree_is_valid(sample, "/etc/other"));
        assert_false(file_tree_is_valid(nullptr, "/etc/app"));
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
        json_auto_t *sample = json_load_file(SAMPLES "/file-tree-digests.json", 0, nullptr);
        json_t *entry = json_object_get(sample, "/etc/app/key"), *labels = json_object_get(entry, "labels");
        size_t size;

        assert_true(file_tree_is_valid(sample, "/etc/app"));
        auto_free char *label = file_tree_decode(json_object_get(labels, "security.selinux"), &size);
        assert_string_equal(label, "system_u:object_r:bin_t:s0");
        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
                json_object_set(labels, wrong[i], json_object_get(entry, "capability"));
                assert_false(file_tree_is_valid(sample, "/etc/app"));
                json_object_del(labels, wrong[i]);
        }
        json_object_set_new(entry, "capability", json_string("?"));
        assert_false(file_tree_is_valid(sample, "/etc/app"));
}

static void only_known_acl_entries_are_valid(void **state)
{
        static const char *const wrong[] = {"{}",
                                            "[]",
                                            "{\"everybody\":4}",
                                            "{\"owner\":8}",
                                            "{\"owner\":\"r\"}",
                                            "{\"user:\\u001b\":4}"};
        json_auto_t *sample = json_load_file(SAMPLES "/file-tree-digests.json", 0, nullptr);

        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
                json_object_set_new(json_object_get(sample, "/etc/app/key"), "acl",
                                    json_loads(wrong[i], 0, nullptr));
                assert_false(file_tree_is_valid(sample, "/etc/app"));
        }
}

static void trees_with_embedded_content_are_rejected(void **state)
{
        json_auto_t *plain = json_load_file(SAMPLES "/file-tree.json", 0, nullptr),
                    *attributes = json_load_file(SAMPLES "/file-tree-attributes.json", 0, nullptr);

        assert_true(plain && attributes);
        assert_false(file_tree_is_valid(plain, "/etc/app") || file_tree_is_valid(attributes, "/etc/app"));
}

static void unit_files_are_recognized(void **state)
{
        assert_true(copy_is_unit_path("/etc/systemd/system/job.service.d/override.conf"));
        assert_true(copy_is_unit_path("/etc/containers/systemd/app.container"));
        assert_true(copy_is_unit_path("/opt/app/app.timer"));
        assert_true(copy_is_unit_path("/etc/init.d/app"));
        assert_false(copy_is_unit_path("/etc/letsencrypt/live/my.service.example/cert.pem"));
}

static bool stage(struct file_transfer *t, const char *path, json_t *old, json_t *tree)
{
        char why[FILE_TRANSFER_ERROR_SIZE];

        file_transfer_discard(t);
        json_auto_t *wanted = file_transfer_stage(t, path, old, tree, why);
        return json_array_size(wanted) == 1;
}

static void a_file_is_replaced_only_after_it_has_been_saved(void **state)
{
        char made[] = "/tmp/haven-copy-XXXXXX", top[PATH_MAX], saved[PATH_MAX + 1],
             why[FILE_TRANSFER_ERROR_SIZE];
        struct file_transfer t = {0};

        assert_non_null(realpath(mkdtemp(made), top));
        const char *path = PATH_FORMAT("%s/file", top);
        assert_int_equal(file_write_text(path, "new", 0600), 0);
        json_auto_t *tree = file_tree_read(path, nullptr, why);
        assert_int_equal(file_write_text(path, "old", 0600), 0);
        json_auto_t *old = file_tree_read(path, nullptr, why);

        json_object_set_new(json_object_get(tree, path), "user", json_string("no such user"));
        assert_false(stage(&t, path, old, tree));
        json_object_set(json_object_get(tree, path), "user",
                        json_object_get(json_object_get(old, path), "user"));
        /* Incomplete, different and surplus content */
        assert_true(stage(&t, path, old, tree) && file_transfer_write(&t, "ne", 2, why));
        assert_false(file_transfer_save_replaced(&t, top, saved, why) || file_transfer_commit(&t, why));
        assert_false(file_transfer_write(&t, "t", 1, why) ||
                     file_transfer_save_replaced(&t, top, saved, why));
        assert_true(stage(&t, path, old, tree));
        assert_false(file_transfer_write(&t, "newer", 5, why));

        assert_true(stage(&t, path, old, tree) && file_transfer_write(&t, "n", 1, why) &&
                    file_transfer_write(&t, "ew", 2, why));
        assert_false(file_transfer_commit(&t, why));
        assert_true(file_transfer_save_replaced(&t, top, saved, why));
        assert_true(file_has_content(PATH_FORMAT("%s%s", saved, path), "old", 3));
        assert_int_equal(file_write_text(path, "edited", 0600), 0);
        assert_false(file_transfer_commit(&t, why));
        assert_true(file_has_content(path, "edited", 6));
        assert_int_equal(file_write_text(path, "old", 0600), 0);
        assert_true(file_transfer_commit(&t, why));
        assert_true(file_has_content(path, "new", 3));
        file_transfer_discard(&t);
        directory_remove_tree(top);
}

static bool count_bytes(const void *bytes, size_t n, void *count)
{
        *(size_t *)count += n;
        return true;
}

static void only_the_described_files_are_sent(void **state)
{
        char made[] = "/tmp/haven-copy-XXXXXX", top[PATH_MAX], why[FILE_TRANSFER_ERROR_SIZE];
        size_t count = 0;

        assert_non_null(realpath(mkdtemp(made), top));
        const char *app = PATH_FORMAT("%s/app", top), *file = PATH_FORMAT("%s/file", app),
                   *moved = PATH_FORMAT("%s/moved", top), *other = PATH_FORMAT("%s/file", moved);
        assert_int_equal(mkdir(app, 0700), 0);
        assert_int_equal(file_write_text(file, "one", 0600), 0);
        json_auto_t *tree = file_tree_read(app, nullptr, why), *wanted = json_pack("[s]", file),
                    *outside = json_pack("[s]", other);
        assert_true(file_transfer_send(tree, wanted, count_bytes, &count, why));

        assert_true(rename(app, moved) == 0 && symlink(moved, app) == 0);
        assert_false(file_transfer_send(tree, outside, count_bytes, &count, why));
        assert_false(file_transfer_send(tree, wanted, count_bytes, &count, why));
        assert_true(unlink(app) == 0 && mkdir(app, 0700) == 0 && symlink(other, file) == 0);
        assert_false(file_transfer_send(tree, wanted, count_bytes, &count, why));
        assert_true(unlink(file) == 0 && file_write_text(file, "two", 0600) == 0);
        assert_false(file_transfer_send(tree, wanted, count_bytes, &count, why));
        assert_int_equal(count, 3);
        directory_remove_tree(top);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_entries_below_a_directory_of_the_tree_are_valid),
                cmocka_unit_test(only_security_attributes_are_valid),
                cmocka_unit_test(only_known_acl_entries_are_valid),
                cmocka_unit_test(trees_with_embedded_content_are_rejected),
                cmocka_unit_test(only_the_described_files_are_sent),
                cmocka_unit_test(unit_files_are_recognized),
                cmocka_unit_test(a_file_is_replaced_only_after_it_has_been_saved),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
