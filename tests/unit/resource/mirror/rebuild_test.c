/* A damaged manifest is rebuilt without loss of the node's position, and without loss of files on other nodes. */
#include "scene.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#define PAGE 4096

/* Overwrites the first page of the table of entries while the node is off. */
static void damage_manifest(int node)
{
        static const char zeros[PAGE];
        sqlite3_stmt *s;
        sqlite3 *db;

        play_crash(&p, node);
        assert_int_equal(sqlite3_open(p.node[node].manifest, &db), SQLITE_OK);
        assert_int_equal(sqlite3_exec(db, "PRAGMA wal_checkpoint(TRUNCATE)", nullptr, nullptr, nullptr),
                         SQLITE_OK);
        sqlite3_prepare_v2(db, "SELECT rootpage FROM sqlite_master WHERE name = 'entry'", -1, &s, nullptr);
        assert_int_equal(sqlite3_step(s), SQLITE_ROW);
        off_t offset = (off_t)(sqlite3_column_int(s, 0) - 1) * PAGE;
        sqlite3_finalize(s);
        sqlite3_close(db);
        int fd = open(p.node[node].manifest, O_WRONLY | O_CLOEXEC);
        assert_int_equal(pwrite(fd, zeros, PAGE, offset), PAGE);
        close(fd);
        play_crash(&p, node);
}

static void rebuild(int node)
{
        struct mirror *m = &p.node[node].m;

        assert_false(manifest_is_damaged());
        manifest_check_integrity(m->manifest);
        assert_true(manifest_is_damaged());
        assert_int_equal(history_rebuild_manifest(m), 0);
        manifest_check_integrity(m->manifest);
        assert_false(manifest_is_damaged());
        assert_true(history_is_manifest_rebuilt(m));
}

static void a_replica_keeps_its_position_and_fetches_what_it_has_lost(void **state)
{
        struct version_stamp before = history_get_position(&p.node[1].m);

        damage_manifest(1);
        rebuild(1);
        assert_int_equal(timelines_compare_stamps(history_get_position(&p.node[1].m), before), 0);
        sh(1, "rm -r a b");
        play_level(&p);
        assert_true(has(1, "one", true));
        assert_false(history_is_manifest_rebuilt(&p.node[1].m));
}

static void a_rebuilt_primary_destroys_no_file_of_a_replica(void **state)
{
        damage_manifest(0);
        rebuild(0);
        assert_int_not_equal(history_get_position(&p.node[0].m).timeline, 0);
        sh(0, "echo rot >a/x; rm b/y");
        p.same = true;
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(1, "one"));
        assert_true(is_aside(1, "two"));
        sh(0, "echo new >a/x");
        play_level(&p);
        assert_false(is_aside(1, "rot"));
}

static void unsynced_changes_do_not_count_after_a_reboot(void **state)
{
        primary_flush_tree_to_disk(&p.node[0].lead);
        uint64_t synced = p.node[0].lead.synced_version;

        sh(0, "echo three >z");
        play_level(&p);
        play_power_cut(&p, 0);
        damage_manifest(0);
        rebuild(0);
        (void)history_verify_after_reboot(&p.node[0].m);
        assert_int_equal(history_get_position(&p.node[0].m).version, synced);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(a_replica_keeps_its_position_and_fetches_what_it_has_lost),
                TEST(a_rebuilt_primary_destroys_no_file_of_a_replica),
                TEST(unsynced_changes_do_not_count_after_a_reboot),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
