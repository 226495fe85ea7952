/* A scan tells damage from a change, and the state of the verification survives a restart. */
#include "scene.h"

#include "base/text.h"
#include "mirror/integrity/checker.h"
#include "mirror/integrity/repair.h"
#include "mirror/scan/file_events.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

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
        struct checker c = {.mirror = m, .progress = never_stops};
        struct checker_cursor at;
        char why[TREE_ERROR_SIZE];
        struct damaged_file d;
        struct stat st;
        struct manifest_row r;

        sh(0, "touch -r a/x ../time; echo rot >a/x; touch -r ../time a/x");
        assert_int_equal(tree_stat(&m->tree, m->tree.root, "a/x", &st), 0);
        manifest_begin(m->manifest);
        manifest_update_inode(m->manifest, "a", "x", st.st_ino, item_timespec_ns(&st.st_ctim));
        assert_int_equal(manifest_commit(m->manifest), 0);
        assert_true(checker_open(&c, p.node[0].path, why));
        assert_int_equal(checker_find_file(&c, "a/x", &at, &r), 1);
        assert_int_equal(checker_verify_file(&c, at.dir, &r, &d), CHECKER_MISMATCH);
        manifest_row_destroy(&r);
        checker_close(&c);

        sh(0, "mv a/x b/z; chmod 600 b/z");
        play_level(&p);
        sh(1, "grep -q one b/z; test $(stat -c %a b/z) = 600");
        sh(0, "echo new >b/z");
        play_level(&p);
        sh(1, "grep -q new b/z");
        damage_remove(d.inode);
}

/* With no event waiting, the primary assumes that all further changes are new, and would take an earlier write for damage. */
static void an_event_that_a_scan_reads_is_still_waiting(void **state)
{
        struct mirror *m = &p.node[0].m;
        struct path_set marks = {0};

        p.watches = true;
        play_lead(&p, 0);
        play_level(&p);
        sh(0, REWRITE "; sleep 0.05");
        assert_non_null(m->file_events);
        file_events_read(m->file_events, &marks);
        sh(0, "echo new >b/y");
        manifest_begin(m->manifest);
        scan_dirty_paths(&p.node[0].lead.scan, &marks);
        assert_int_equal(manifest_commit(m->manifest), 0);
        assert_true(path_set_has_entries(&m->dirty_paths));
        play_level(&p);
        sh(1, "grep -q rot a/x; grep -q new b/y");
}

static void a_repair_spares_a_new_file_at_the_name_of_a_hard_link(void **state)
{
        struct mirror *m = &p.node[0].m;
        struct applier c = {.tree = &m->tree, .manifest = m->manifest, .hash = m->hash};
        struct manifest_row r;

        sh(0, "ln a/x b/x");
        play_level(&p);
        assert_true(manifest_get(m->manifest, "a", "x", &r));
        struct damaged_file d = {.inode = r.inode, .ctime = r.ctime, .size = r.item.size};
        memcpy(d.recorded, r.item.hash, MIRROR_HASH_SIZE);
        manifest_row_destroy(&r);
        int fd = repair_create_replacement(&m->tree, &d);
        assert_int_equal(write(fd, "one\n", 4), 4);

        sh(0, "mv b b.old; mkdir b; echo new >b/x");
        assert_non_null(repair_install_replacement(&c, &d, fd, &m->dirty_paths));
        sh(0, "grep -q new b/x; rm -r b; mv b.old b");
        assert_null(repair_install_replacement(&c, &d, fd, &m->dirty_paths));
        path_set_clear(&c.modified_dirs);
        close(fd);
}

static void timestamps_of_whole_seconds_prove_no_damage(void **state)
{
        char text[512];

        text_format(
                text, sizeof(text),
                "cd '%s' && mkdir disk && truncate -s 4M image && mkfs.ext4 -q -I 128 image >/dev/null 2>&1 && mount -o loop image disk",
                p.place);
        if (system(text) != 0)
                skip();
        text_format(text, sizeof(text), "%s/disk/file", p.place);
        int fd = open(text, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
        text_format(text, sizeof(text), "%s/disk", p.place);
        assert_int_equal(umount2(text, MNT_DETACH), 0);
        assert_int_not_equal(fd, -1);
        assert_int_equal(damage_classify(fd), DAMAGE_AMBIGUOUS);
        close(fd);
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
        json_t *json = json_loads(sample, 0, nullptr);
        struct damaged_file d;

        damage_from_json(json);
        json_decref(json);
        assert_true(damage_get(UINT64_MAX - 1, &d));
        assert_string_equal(d.path, "a/caf\xe9");
        assert_int_equal(d.kind, DAMAGE_MANIFEST_WRONG);
        assert_dumps_as(damage_to_json(), sample);
        damage_remove(d.inode);
}

static void the_stored_progress_is_read_and_written(void **state)
{
        static const char sample[] =
                "{\"began\":1800000600,\"created\":1800000000,\"directory\":\"a/b\",\"ended\":0,\"name\":\"x\",\"running\":true}";
        json_t *json = json_loads(sample, 0, nullptr);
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
                TEST(an_event_that_a_scan_reads_is_still_waiting),
                TEST(a_repair_spares_a_new_file_at_the_name_of_a_hard_link),
                TEST(timestamps_of_whole_seconds_prove_no_damage),
                cmocka_unit_test(the_stored_damage_is_read_and_written),
                cmocka_unit_test(the_stored_progress_is_read_and_written),
                cmocka_unit_test(the_first_pass_comes_soon_and_later_ones_at_the_interval),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
