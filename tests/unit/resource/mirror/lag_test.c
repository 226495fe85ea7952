/* Changes that the primary has not published count as lag (M20), and its last changes are not given up (M21,
 * M22). */
#include "scene.h"

#include "base/parse.h"

#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

/* Whether the replica counts as having had everything at that time, after it has asked. */
static bool is_level_since(int node, int64_t ms)
{
        play_follow(&p, node);
        play_follow(&p, node);
        return p.node[node].follow.caught_up_ms >= ms;
}

static int64_t a_moment_later(void)
{
        usleep(20000);
        int64_t now = mirror_now_ms();
        usleep(20000);
        return now;
}

static void without_events_a_replica_is_as_old_as_the_last_scan(void **state)
{
        int64_t moment = a_moment_later();

        primary_scan_and_publish(&p.node[0].lead);
        assert_false(is_level_since(1, moment));
        usleep(1000);
        play_look(&p);
        assert_true(primary_oldest_unpublished_time(&p.node[0].lead) >= moment);
}

static void a_busy_file_is_unpublished_until_it_is_read(void **state)
{
        struct mirror_primary *l = &p.node[0].lead;

        busy_files_start_cooldown(l->mirror->busy_files, "a", "x", instant_now().us * 1000, 3600000000000);
        sh(0, "echo new >a/x");
        play_look(&p);
        int64_t moment = a_moment_later();
        play_look(&p);
        assert_false(is_level_since(1, moment));
        assert_true(p.node[1].follow.received_ms >= moment);
        assert_string_equal(busy_files_oldest_pending(l->scan.busy_files)->path, "a/x");
        busy_files_end_cooldowns(l->mirror->busy_files);
        play_look(&p);
        assert_true(primary_oldest_unpublished_time(l) >= moment);
}

static void a_busy_file_that_is_removed_is_no_lag(void **state)
{
        struct mirror_primary *l = &p.node[0].lead;

        busy_files_start_cooldown(l->mirror->busy_files, "a", "x", instant_now().us * 1000, 3600000000000);
        sh(0, "echo new >a/x");
        play_look(&p);
        sh(0, "rm -r a");
        l->next_busy_scan_ms = 0;
        play_look(&p);
        assert_null(busy_files_oldest_pending(l->scan.busy_files));
}

/* Leaves descriptors for a directory, but not for a file in it. */
static void without_descriptors(void (*work)(struct mirror_primary *l))
{
        struct rlimit files, few;
        int next = dup(0);

        close(next);
        assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
        few = files;
        few.rlim_cur = (rlim_t)next + 1;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
        work(&p.node[0].lead);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
}

static void scan(struct mirror_primary *l)
{
        primary_scan_full(l);
        primary_scan_and_publish(l);
}

static void a_read_error_counts_as_lag(void **state)
{
        sh(0, "echo new >a/x");
        int64_t moment = a_moment_later();
        without_descriptors(scan);
        assert_false(is_level_since(1, moment));
        without_descriptors(primary_shut_down);
        assert_int_equal(p.node[0].m.handover.version, MIRROR_VERSION_UNPUBLISHED);
}

static void a_scan_with_a_read_error_is_repeated_soon(void **state)
{
        struct mirror_primary *l = &p.node[0].lead;

        l->mirror->file_events = file_events_new(&l->mirror->tree);
        sh(0, "echo new >a/x");
        without_descriptors(scan);
        assert_true(l->read_error[0]);
        assert_true(l->next_full_scan_ms <= mirror_now_ms() + 1000);
}

static void a_replica_replicates_during_its_periodic_scan(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        play_level(&p);
        int64_t moment = a_moment_later();
        sh(0, "echo meanwhile >a/new");
        play_look(&p);
        f->next_full_scan_ms = 0;
        assert_true(replica_scan_tree(f));
        assert_true(has(1, "meanwhile", true));
        assert_true(f->mirror->fully_scanned && f->next_full_scan_ms > moment);
}

static void a_stop_names_the_position_that_a_replica_needs(void **state)
{
        struct node *n = &p.node[0];

        n->m.file_events = file_events_new(&n->m.tree);
        if (!n->m.file_events)
                skip();                /* without fanotify, every stop scans the whole tree */
        n->lead.next_full_scan_ms = 0; /* events cover only what follows a full scan */
        sh(0, "ln a/x ../outside");
        play_level(&p);
        sh(0, "echo more >>../outside");
        uint64_t version = n->lead.scan.version;
        primary_shut_down(&n->lead); /* a restart does not wait for a full scan */
        assert_int_equal(n->m.handover.version, version);
        mirror_server_set_successor(n->m.server, MIRROR_ANY_SUCCESSOR);
        primary_shut_down(&n->lead);
        assert_false(n->m.handover.successor);
        assert_true(timelines_newest(&p.node[1].follow.applier.local_history).version <
                    n->m.handover.version);
        assert_int_equal(manifest_get_number(n->m.manifest, "synced"), n->m.handover.version);
        assert_true(is_level_since(1, 0));
        assert_true(has(1, "more", true));
        primary_shut_down(&n->lead);
        assert_true(n->m.handover.successor);
        assert_false(n->m.handover.all);
}

static void lose_events(int number)
{
        p.node[0].m.dirty_paths.needs_full_scan = true;
}

static void events_that_are_lost_during_a_stop_do_not_block_the_successor(void **state)
{
        struct node *n = &p.node[0];

        play_level(&p);
        sh(0, "echo more >>a/x");
        mirror_server_set_successor(n->m.server, MIRROR_ANY_SUCCESSOR);
        n->lead.serving_since_ms = mirror_now_ms(); /* The primary then waits two seconds for a successor. */
        signal(SIGALRM, lose_events);
        alarm(1);
        primary_shut_down(&n->lead);
        assert_true(is_level_since(1, 0));
        assert_true(has(1, "more", true));
}

static void a_replica_with_events_scans_again(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        sh(1, "ln a/x ../outside");
        play_level(&p);
        f->mirror->file_events = file_events_new(&f->mirror->tree);
        sh(1, "echo more >>../outside");
        usleep(20000);
        f->next_full_scan_ms = 0;
        assert_true(replica_scan_tree(f));
        assert_int_equal(replica_pull_changes(f), 0);
        assert_false(has(1, "more", true));
        assert_true(is_aside(1, "more"));
}

/* A replica has a file that the primary has not synced. `damage` is what the power cut does to it. */
static struct mirror_reboot_check reboot_after(const char *damage)
{
        struct node *n = &p.node[0];

        primary_flush_tree_to_disk(&n->lead);
        sh(0, "echo upload >a/new");
        play_level(&p);
        play_follow(&p, 1);
        n->lead.synced_ms = mirror_now_ms() + 3600000; /* no sync comes first, however slow this machine is */
        n->lead.next_sync_ms = INT64_MAX;
        primary_flush_to_disk_if_due(&n->lead);
        play_power_cut(&p, 0);
        sh(0, damage);
        return history_verify_after_reboot(&n->m);
}

static void a_primary_that_has_lost_a_file_is_behind(void **state)
{
        assert_true(reboot_after(": >a/new").damaged);
        assert_true(timelines_compare_stamps(history_get_position(&p.node[0].m),
                                             timelines_newest(&p.node[1].follow.applier.local_history)) < 0);
}

static void a_primary_that_has_lost_nothing_is_not_behind(void **state)
{
        assert_false(reboot_after("true").damaged);
        assert_int_equal(timelines_compare_stamps(history_get_position(&p.node[0].m),
                                                  timelines_newest(&p.node[1].follow.applier.local_history)),
                         0);
}

/* TOLD as releases without the age of unpublished changes send it, and with that age. */
static void both_forms_of_told_are_read(void **state)
{
        static const uint8_t told[] = {0, 0, 0, 0, 0, 0, 0,    9,    0, 0, 0,   0,  0,
                                       0, 0, 8, 1, 0, 0, 0x30, 0x39, 0, 2, 'd', 'b'};
        struct proto_changes_end t;
        struct reader r;

        reader_init(&r, told, sizeof(told));
        proto_decode_changes_end(&r, &t);
        assert_true(!r.failed && t.version == 9 && t.resolved_version == 8 && t.full_listing &&
                    t.unpublished_ms == 12345);
        assert_string_equal(t.unpublished_reason, "db");
        reader_init(&r, told, 17);
        proto_decode_changes_end(&r, &t);
        assert_true(!r.failed && t.version == 9 && t.unpublished_ms == 0 && !t.unpublished_reason[0]);
}

static atomic_int manifest_flushes; /* on node 0 */

/* Replaces the C library's function for SQLite too. */
int fdatasync(int fd)
{
        char path[PATH_MAX] = "";

        if (readlink(PATH_FORMAT("/proc/self/fd/%d", fd), path, sizeof(path) - 1) > 0 &&
            text_ends_with(path, "/0/manifest-wal"))
                manifest_flushes++;
        return fsync(fd);
}

static void a_primary_notices_the_loss_of_the_last_file_that_it_has_sent(void **state)
{
        primary_flush_tree_to_disk(&p.node[0].lead);
        sh(0, "echo new >a/new");
        play_look(&p);
        manifest_flushes = 0;
        assert_true(play_follow(&p, 1));
        assert_true(manifest_flushes > 0);
        sh(0, ": >a/new");
        play_power_cut(&p, 0);
        assert_true(history_verify_after_reboot(&p.node[0].m).damaged);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(without_events_a_replica_is_as_old_as_the_last_scan),
                TEST(a_busy_file_is_unpublished_until_it_is_read),
                TEST(a_busy_file_that_is_removed_is_no_lag),
                TEST(a_read_error_counts_as_lag),
                TEST(a_scan_with_a_read_error_is_repeated_soon),
                TEST(a_replica_replicates_during_its_periodic_scan),
                TEST(a_stop_names_the_position_that_a_replica_needs),
                TEST(events_that_are_lost_during_a_stop_do_not_block_the_successor),
                TEST(a_replica_with_events_scans_again),
                TEST(a_primary_that_has_lost_a_file_is_behind),
                TEST(a_primary_notices_the_loss_of_the_last_file_that_it_has_sent),
                TEST(a_primary_that_has_lost_nothing_is_not_behind),
                cmocka_unit_test(both_forms_of_told_are_read),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
