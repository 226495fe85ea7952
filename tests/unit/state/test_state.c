#include "state/state_file.h"

#include "base/file.h"
#include "cluster/message.h"
#include "state/paths.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FILE_BYTES 32768

static char dir[64];

static const char *file(const char *name)
{
        static char path[PATH_SIZE];

        assert_int_equal(path_join(dir, name, path), 0);
        return path;
}

static int setup(void **state)
{
        strcpy(dir, "/tmp/haven-state-XXXXXX");
        return mkdtemp(dir) ? 0 : -1;
}

static int teardown(void **state)
{
        unlink(file(PATH_BOOT_COUNT));
        unlink(file(PATH_CLUSTER_STATE));
        unlink(file(PATH_BOOT_COUNT ".spare"));
        unlink(file(PATH_CLUSTER_STATE ".spare"));
        return rmdir(dir);
}

static void the_boot_count_goes_up_by_one(void **state)
{
        uint64_t boot;

        assert_int_equal(state_write_boot_count(dir, 41), 0);
        assert_int_equal(state_increment_boot_count(dir, &boot), 0);
        assert_int_equal(boot, 42);
        assert_int_equal(state_increment_boot_count(dir, &boot), 0);
        assert_int_equal(boot, 43);
}

static void without_a_boot_count_there_is_no_state_and_none_is_made(void **state)
{
        uint64_t boot = 9;

        assert_int_equal(state_increment_boot_count(dir, &boot), 0);
        assert_int_equal(boot, 0);
        assert_int_equal(access(file(PATH_BOOT_COUNT), F_OK), -1);
}

static void damaged_boot_count_is_refused_and_kept(void **state)
{
        static const char *const bad[] = {"",       "\n",
                                          "12",     "-1\n",
                                          "0\n",    "12 \n",
                                          "0x12\n", "99999999999999999999\n",
                                          "1\n1\n", "123456789012345678901234567890\n"};

        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
                uint64_t boot = 9;
                char text[64] = "";
                assert_int_equal(file_replace(file(PATH_BOOT_COUNT), bad[i], strlen(bad[i]), 0600), 0);
                assert_int_equal(state_increment_boot_count(dir, &boot), -EBADMSG);
                assert_int_equal(boot, 0);
                assert_int_equal(file_read(file(PATH_BOOT_COUNT), text, sizeof(text)),
                                 (ssize_t)strlen(bad[i]));
                assert_string_equal(text, bad[i]);
        }
}

static struct persistent_state sample(void)
{
        struct persistent_state s = {
                .node = "alpha",
                .valid = true,
                .term = 77,
                .voted_for = 3,
                .committed = {76, 1, 12},
                .arbiter_watermark = {.term = 76, .version = {75, 0, 3}},
                .document = {.version = {77, 1, 13}, .members = 0xabcdef01, .member_count = 2}};
        struct assignment *a = document_add_group(&s.document, 0x1234);

        s.document.member[1].boot = 99;
        a->owner = 1;
        a->owner_boot = 99;
        a->epoch = (struct epoch){77, 2};
        a->from = NODE_NONE;
        a->move_target = NODE_NONE;
        return s;
}

static void saved_state_is_loaded(void **state)
{
        struct persistent_state s = sample(), back;
        char text[STATE_ERROR_SIZE];
        struct stat st;

        assert_int_equal(state_save(dir, &s), 0);
        assert_int_equal(state_load(dir, &back, text), 0);
        assert_string_equal(back.node, "alpha");
        assert_true(back.valid);
        assert_int_equal(back.term, 77);
        assert_int_equal(back.voted_for, 3);
        assert_true(back.arbiter_watermark.term == 76 && back.arbiter_watermark.version.term == 75 &&
                    back.arbiter_watermark.version.n == 3);
        assert_true(back.committed.term == 76 && back.committed.author == 1 && back.committed.n == 12);
        assert_true(back.document.version.n == 13 && back.document.members == 0xabcdef01);
        assert_int_equal(back.document.member[1].boot, 99);
        assert_int_equal(document_find_group(&back.document, 0x1234)->owner, 1);
        assert_int_equal(stat(file(PATH_CLUSTER_STATE), &st), 0);
        assert_int_equal(st.st_mode & 0777, 0600);
}

static void missing_and_damaged_files_are_distinguished(void **state)
{
        struct persistent_state s;
        char text[STATE_ERROR_SIZE];

        assert_int_equal(state_load(dir, &s, text), -ENOENT);
        assert_non_null(strstr(text, "/cluster: No such file"));
}

static void truncated_state_is_refused(void **state)
{
        static uint8_t bytes[FILE_BYTES];
        struct persistent_state s = sample(), back = {.term = 5};
        char text[STATE_ERROR_SIZE];

        assert_int_equal(state_save(dir, &s), 0);
        ssize_t n = file_read(file(PATH_CLUSTER_STATE), bytes, sizeof(bytes));
        assert_true(n > 60);
        for (ssize_t cut = 0; cut < n; cut += cut < 300 ? 1 : 251) { /* then zeros */
                assert_int_equal(truncate(file(PATH_CLUSTER_STATE), 0), 0);
                FILE *f = fopen(file(PATH_CLUSTER_STATE), "we");
                assert_int_equal(fwrite(bytes, 1, (size_t)cut, f), cut);
                fclose(f);
                assert_int_equal(state_load(dir, &back, text), -EBADMSG);
                assert_int_equal(back.term, 5);
                assert_non_null(strstr(text, "/cluster: "));
        }
}

static void a_state_with_any_bit_flipped_is_refused(void **state)
{
        static uint8_t bytes[FILE_BYTES];
        struct persistent_state s = sample(), back;
        char text[STATE_ERROR_SIZE];

        assert_int_equal(state_save(dir, &s), 0);
        ssize_t n = file_read(file(PATH_CLUSTER_STATE), bytes, sizeof(bytes));
        for (ssize_t i = 0; i < n; i += i < 300 || i > n - 20 ? 1 : 251) {
                bytes[i] ^= (uint8_t)(1U << (i % 8));
                FILE *f = fopen(file(PATH_CLUSTER_STATE), "we");
                assert_int_equal(fwrite(bytes, 1, (size_t)n, f), n);
                fclose(f);
                bytes[i] ^= (uint8_t)(1U << (i % 8));
                assert_int_equal(state_load(dir, &back, text), -EBADMSG);
        }
}

static void a_longer_state_and_a_newer_version_are_refused_by_name(void **state)
{
        static uint8_t bytes[FILE_BYTES];
        struct persistent_state s = sample(), back;
        char text[STATE_ERROR_SIZE];

        assert_int_equal(state_save(dir, &s), 0);
        ssize_t n = file_read(file(PATH_CLUSTER_STATE), bytes, sizeof(bytes));
        assert_int_equal(file_replace(file(PATH_CLUSTER_STATE), bytes, (size_t)n + 1, 0600), 0);
        assert_int_equal(state_load(dir, &back, text), -EBADMSG);
        assert_non_null(strstr(text, "unexpected data at the end"));
        assert_int_equal(file_replace(file(PATH_CLUSTER_STATE), bytes, sizeof(bytes), 0600), 0);
        assert_int_equal(state_load(dir, &back, text), -EBADMSG);
        assert_non_null(strstr(text, "too large for a state file"));
        bytes[5]++;
        assert_int_equal(file_replace(file(PATH_CLUSTER_STATE), bytes, (size_t)n, 0600), 0);
        assert_int_equal(state_load(dir, &back, text), -EBADMSG);
        assert_non_null(strstr(text, "version"));
}

static void init_makes_a_voter_once(void **state)
{
        struct persistent_state s;
        char text[STATE_ERROR_SIZE] = "";
        uint64_t boot, again;
        uint64_t now = (uint64_t)time(nullptr);

        assert_int_equal(state_init(dir, "beta", false, text), 0);
        assert_int_equal(state_load(dir, &s, text), 0);
        assert_string_equal(s.node, "beta");
        assert_true(s.valid && s.voted_for == NODE_NONE && s.term == 0 && s.document.version.n == 0);
        assert_int_equal(state_increment_boot_count(dir, &boot), 0);
        assert_true(boot > now);

        assert_int_equal(state_init(dir, "beta", false, text), -EEXIST);
        assert_non_null(strstr(text, "--force"));

        assert_int_equal(state_write_boot_count(dir, now + 1000000), 0);
        assert_int_equal(state_init(dir, "beta", true, text), 0);
        assert_int_equal(state_increment_boot_count(dir, &again), 0);
        assert_int_equal(again, now + 1000002); /* above the old one, though the clock is behind */
}

static void init_keeps_the_state_of_a_running_havend(void **state)
{
        char text[STATE_ERROR_SIZE] = "";

        assert_int_equal(state_init(dir, "beta", false, text), 0);
        int lock = state_lock(dir);
        assert_true(lock >= 0);
        assert_int_equal(state_lock(dir), -EWOULDBLOCK);
        assert_int_equal(state_init(dir, "beta", true, text), -EBUSY);
        assert_non_null(strstr(text, "stop it first"));
        close(lock);
        assert_int_equal(state_init(dir, "beta", true, text), 0);
}

/* Epochs begin anew: a database that has led would wait for one above its last. */
static void init_deletes_database_states(void **state)
{
        char data[sizeof(dir) + 8], copy[sizeof(data) + 16], memory[sizeof(copy) + 16],
                log[sizeof(copy) + 16], text[STATE_ERROR_SIZE] = "";

        snprintf(data, sizeof(data), "%s-data", dir);
        snprintf(copy, sizeof(copy), "%s/shop.main", data);
        snprintf(memory, sizeof(memory), "%s/memory", copy);
        snprintf(log, sizeof(log), "%s/server.log", copy);
        assert_int_equal(state_init(dir, "beta", false, text), 0); /* there are none */
        assert_int_equal(mkdir(data, 0711) | mkdir(copy, 0700), 0);
        assert_int_equal(file_replace(memory, "{}", 2, 0600) | file_replace(log, "x", 1, 0600), 0);

        assert_int_equal(state_init(dir, "beta", false, text), -EEXIST);
        assert_int_equal(access(memory, F_OK), 0); /* refused: nothing has changed */
        assert_int_equal(state_init(dir, "beta", true, text), 0);
        assert_int_equal(access(memory, F_OK), -1);

        assert_int_equal(unlink(log) | rmdir(copy) | rmdir(data), 0); /* the rest was left */
}

/* Fields are tag u8, length u16, content; the hash at the end covers all. */
static void unknown_fields_are_skipped_unless_required(void **state)
{
        static uint8_t bytes[FILE_BYTES];
        struct persistent_state s = sample(), back;
        char text[STATE_ERROR_SIZE];

        for (int required = 0; required < 2; required++) {
                assert_int_equal(state_save(dir, &s), 0);
                size_t n = (size_t)file_read(file(PATH_CLUSTER_STATE), bytes, sizeof(bytes)) - 16;
                const uint8_t field[] = {required ? 0xc0 : 0x40, 0, 2, 7, 7};
                memcpy(bytes + n, field, sizeof(field));
                n += sizeof(field);
                size_t length = n - 10;
                bytes[8] = (uint8_t)(length >> 8);
                bytes[9] = (uint8_t)length;
                crypto_generichash(bytes + n, 16, bytes, n, nullptr, 0);
                assert_int_equal(file_replace(file(PATH_CLUSTER_STATE), bytes, n + 16, 0600), 0);
                assert_int_equal(state_load(dir, &back, text), required ? -EBADMSG : 0);
                if (required)
                        assert_non_null(strstr(text, "written by a newer release"));
                else
                        assert_int_equal(back.term, s.term);
        }
}

static void init_names_the_directory_that_it_cannot_make(void **state)
{
        char text[STATE_ERROR_SIZE] = "";

        assert_int_equal(state_init("/proc/nowhere/haven", "beta", false, text), -ENOENT);
        assert_non_null(strstr(text, "/proc/nowhere/haven"));
}

#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                WITH_DIR(the_boot_count_goes_up_by_one),
                WITH_DIR(without_a_boot_count_there_is_no_state_and_none_is_made),
                WITH_DIR(damaged_boot_count_is_refused_and_kept),
                WITH_DIR(saved_state_is_loaded),
                WITH_DIR(missing_and_damaged_files_are_distinguished),
                WITH_DIR(truncated_state_is_refused),
                WITH_DIR(a_state_with_any_bit_flipped_is_refused),
                WITH_DIR(a_longer_state_and_a_newer_version_are_refused_by_name),
                WITH_DIR(init_makes_a_voter_once),
                WITH_DIR(init_keeps_the_state_of_a_running_havend),
                WITH_DIR(init_deletes_database_states),
                WITH_DIR(unknown_fields_are_skipped_unless_required),
                cmocka_unit_test(init_names_the_directory_that_it_cannot_make),
        };

        return cmocka_run_group_tests_name("state", tests, nullptr, nullptr);
}
