/* A scan tells damage from a change, and the state of the verification survives a restart. */
#include "scene.h"

#include "mirror/scrub.h"

#include <stdlib.h>
#include <string.h>

#define REWRITE "touch -r a/x ../time; echo rot >a/x; touch -r ../time a/x; chmod 600 a/x"
#define DAY     86400

static void a_write_that_restores_the_time_is_replicated(void **state)
{
        p.watches = true;
        play_lead(&p, 0);
        play_level(&p);
        sh(0, REWRITE);
        play_level(&p);
        assert_true(has(1, "rot", true));
        assert_int_equal(damage_count(), 0);
}

static void without_events_the_replica_keeps_its_version(void **state)
{
        sh(0, REWRITE);
        play_level(&p);
        assert_true(is_aside(1, "one"));
}

static bool never_stops(void *user, uint64_t bytes)
{
        return true;
}

static void known_damage_is_never_published(void **state)
{
        struct mirror *m = &p.node[0].m;
        struct checker c = {.m = m, .progress = never_stops};
        struct checker_cursor at;
        char why[TREE_WHY];
        struct damage d;
        struct stat st;
        struct row r;

        sh(0, "touch -r a/x ../time; echo rot >a/x; touch -r ../time a/x");
        assert_int_equal(tree_stat(&m->tree, m->tree.root, "a/x", &st), 0);
        manifest_begin(m->manifest);
        manifest_found(m->manifest, "a", "x", st.st_ino, item_time(&st.st_ctim));
        assert_int_equal(manifest_commit(m->manifest), 0);
        assert_true(checker_open(&c, p.node[0].path, why));
        assert_int_equal(checker_find(&c, "a/x", &at, &r), 1);
        assert_int_equal(checker_check(&c, at.dir, &r, &d), CHECKER_MISMATCH);
        row_done(&r);
        checker_close(&c);

        sh(0, "mv a/x b/z; chmod 600 b/z");
        play_level(&p);
        sh(1, "grep -q one b/z; test $(stat -c %a b/z) = 600");
        sh(0, "echo new >b/z");
        play_level(&p);
        sh(1, "grep -q new b/z");
        damage_remove(d.inode);
}

static void assert_dumps_as(json_t *json, const char *sample)
{
        char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);

        assert_string_equal(text, sample);
        free(text);
        json_decref(json);
}

static void the_stored_damage_is_read_and_written(void **state)
{
        static const char sample[] =
                "{\"files\":[{\"automatic\":true,\"ctime\":1800000000000000002,\"found\":\"ffeeddccbbaa99887766554433221100\","
                "\"inode\":-2,\"kind\":\"unrecorded\",\"mtime\":1800000000000000001,\"path\":\"a/caf?\","
                "\"path_hex\":\"612f636166e9\",\"recorded\":\"00112233445566778899aabbccddeeff\",\"size\":4}]}";
        json_t *json = json_loads(sample, 0, NULL);
        struct damage d;

        damage_from_json(json);
        json_decref(json);
        assert_true(damage_get(UINT64_MAX - 1, &d));
        assert_string_equal(d.path, "a/caf\xe9");
        assert_int_equal(d.kind, DAMAGE_UNRECORDED);
        assert_dumps_as(damage_to_json(), sample);
        damage_remove(d.inode);
}

static void the_stored_progress_is_read_and_written(void **state)
{
        static const char sample[] =
                "{\"began\":1800000600,\"created\":1800000000,\"directory\":\"a/b\",\"ended\":0,\"name\":\"x\",\"running\":true}";
        json_t *json = json_loads(sample, 0, NULL);
        struct scrub_progress progress;

        scrub_progress_from_json(json, &progress);
        json_decref(json);
        assert_string_equal(progress.cursor.dir, "a/b");
        assert_true(scrub_is_due(&progress, DAY, progress.began + 1));
        assert_dumps_as(scrub_progress_to_json(&progress), sample);
}

static void the_first_pass_comes_soon_and_later_ones_at_the_interval(void **state)
{
        struct scrub_progress progress = {.created = 1800000000};

        assert_false(scrub_is_due(&progress, DAY, progress.created + 599));
        assert_true(scrub_is_due(&progress, DAY, progress.created + 600));
        progress.began = progress.created + 600;
        assert_false(scrub_is_due(&progress, DAY, progress.began + DAY - 1));
        assert_true(scrub_is_due(&progress, DAY, progress.began + DAY));
        assert_true(scrub_is_due(&progress, DAY, progress.began - DAY - 1));
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(a_write_that_restores_the_time_is_replicated),
                TEST(without_events_the_replica_keeps_its_version),
                TEST(known_damage_is_never_published),
                cmocka_unit_test(the_stored_damage_is_read_and_written),
                cmocka_unit_test(the_stored_progress_is_read_and_written),
                cmocka_unit_test(the_first_pass_comes_soon_and_later_ones_at_the_interval),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, NULL, NULL) : 77;
}
