/* After a promotion or a restart, replication resumes without a full scan or a full listing (mirror rules M38, M39). */
#include "scene.h"

#include "mirror/manifest/manifest_internal.h"

#include <unistd.h>

static void promote_without_scan(void)
{
        usleep(20000);
        use_file_events();
        p.trusts = true;
        play_lead(&p, 1);
        assert_int_equal(p.node[1].lead.scan.files, 0);
}

static void restart_after(const char *command)
{
        play_crash(&p, 0);
        sh(0, command);
        use_file_events();
        p.same = true;
        play_lead(&p, 0);
        assert_int_equal(p.node[0].lead.scan.files, 0);
}

static void a_new_primary_sends_only_the_changes(void **state)
{
        promote_without_scan();
        sh(1, "echo new >new");
        play_look(&p);
        for (int i = 0; i < NODES; i += 2) {
                assert_true(play_follow(&p, i) && has(i, "new", true));
                assert_int_equal(p.node[i].follow.applier.applied, 1);
        }
}

static void a_restarted_primary_sends_only_the_missed_changes(void **state)
{
        sh(0, "rm a/x");
        play_look(&p);
        restart_after("echo new >new");
        play_level(&p);
        assert_int_equal(p.node[1].follow.applier.applied, 3); /* a, a/x and new */
        sh(1, "diff -r . ../../0/tree");
}

static void the_digest_reveals_a_missed_deletion(void **state)
{
        sh(0, "rm a/x");
        play_look(&p);
        play_follow(&p, 1);
        promote_without_scan();
        assert_true(play_follow(&p, 2));
        sh(2, "test ! -e a/x");
}

static void an_unnoticed_write_before_the_promotion_is_a_loss(void **state)
{
        sh(1, "echo bad >a/x");
        promote_without_scan();
        play_follow(&p, 2);
        p.node[1].lead.next_full_scan_ms = 0;
        play_level(&p);
        assert_true(has(2, "bad", true) && is_aside(2, "one"));
}

static void after_a_restart_only_files_pass_the_full_scan(void **state)
{
        restart_after("echo unseen >a/z");
        sh(0, "ln -s a current; rm -r b; echo new >new");
        for (int i = 0; i < 3; i++) {
                usleep(20000);
                primary_scan_and_publish(&p.node[0].lead);
        }
        int64_t caught_up_ms = p.node[1].follow.caught_up_ms;
        for (int i = 0; i < 2; i++)
                play_follow(&p, 1);
        sh(1, "test -e new; test ! -L current; test -e b/y");
        assert_int_equal(p.node[1].follow.caught_up_ms, caught_up_ms);
        play_level(&p);
        sh(1, "test -e current/z; test ! -e b");
}

static int count_step(void *steps)
{
        ++*(int *)steps;
        return 0;
}

static void the_digest_follows_the_changes_without_reading_the_entries(void **state)
{
        sh(0, "touch $(seq 50); ln a/x link");
        play_level(&p);
        promote_without_scan();
        sh(1, "rm 1; mv b c; echo more >>link; chmod 600 2");
        play_level(&p);
        for (int i = 0; i < NODES; i++) {
                struct manifest *m = p.node[i].m.manifest;
                uint64_t tracked = manifest_compute_digest(m);
                int steps = 0;

                sqlite3_progress_handler(m->db, 1, count_step, &steps);
                assert_int_equal(manifest_compute_digest(m), tracked);
                assert_in_range(steps, 1, 49);
                /* An earlier release leaves an outdated value. */
                assert_int_equal(sqlite3_exec(m->db, "UPDATE thing SET value = 1 WHERE name = 'digest'",
                                              nullptr, nullptr, nullptr),
                                 SQLITE_OK);
                play_crash(&p, i);
                assert_int_equal(manifest_compute_digest(p.node[i].m.manifest), tracked);
        }
}

static void restart_replica_after(const char *local_command)
{
        play_crash(&p, 1);
        sh(1, local_command);
        sh(0, "echo new >a/x");
        play_look(&p);
        play_start_replica(&p, 1);
}

static void a_restarted_replica_replicates_before_its_full_scan(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        restart_replica_after("chmod u+r a/x; echo stray >b/y");
        assert_int_equal(apply_flush(&f->applier), 0);
        assert_int_equal(replica_pull_changes(f), 0);
        sh(1, "grep -q new a/x; grep -q stray b/y");
        assert_true(f->caught_up_ms == 0 && f->received_ms == 0);
        assert_true(replica_scan_tree(f));
        assert_int_equal(replica_pull_changes(f), 0);
        sh(1, "diff -r . ../../0/tree");
        assert_true(f->received_ms > 0 && is_aside(1, "stray") && !is_aside(1, "one"));
}

static void a_replica_that_is_promoted_before_its_full_scan_scans_first(void **state)
{
        restart_replica_after("echo stray >a/x; rm b/y");
        assert_true(is_aside(1, "stray"));
        use_file_events();
        p.trusts = true;
        play_lead(&p, 1);
        assert_int_not_equal(p.node[1].lead.scan.files, 0);
        play_level(&p);
        assert_true(is_aside(2, "two"));
}

static void the_digest_and_its_messages_keep_their_format(void **state)
{
        static const char request[] = "\0\0\0\0\0\0\0\0\1\0\0\0\0"
                                      "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                                      "\0\0\0\0\0\0\0\0\0\0\0\0"
                                      "\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\6";
        static const char reply[] = "\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\1\1"
                                    "\0\0\0\0\0\0\0\0"
                                    "\1\0\0\0\0\0\0\0\7";
        struct manifest_row row = {.name = (char *)"f",
                                   .item = {.type = ITEM_FILE,
                                            .mode = 0644,
                                            .uid = 1,
                                            .gid = 2,
                                            .size = 3,
                                            .mtime = 4,
                                            .hash = {9}},
                                   .stamp = {5, 6}};
        struct manifest *m = p.node[2].m.manifest;
        struct proto_changes_request a;
        struct proto_changes_end end;
        struct reader r;

        reader_init(&r, request, sizeof(request) - 1);
        proto_decode_changes_request(&r, &a);
        assert_true(!r.failed && a.resume_from.timeline == 5 && a.resume_from.version == 6);
        reader_init(&r, reply, sizeof(reply) - 1);
        proto_decode_changes_end(&r, &end);
        assert_true(!r.failed && end.abridged && end.digest == 7);
        manifest_reset(m);
        manifest_put(m, "a", &row);
        assert_int_equal(manifest_compute_digest(m), 0x268129FFCE55ACDA);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(a_new_primary_sends_only_the_changes),
                TEST(a_restarted_primary_sends_only_the_missed_changes),
                TEST(the_digest_reveals_a_missed_deletion),
                TEST(an_unnoticed_write_before_the_promotion_is_a_loss),
                TEST(after_a_restart_only_files_pass_the_full_scan),
                TEST(the_digest_follows_the_changes_without_reading_the_entries),
                TEST(a_restarted_replica_replicates_before_its_full_scan),
                TEST(a_replica_that_is_promoted_before_its_full_scan_scans_first),
                TEST(the_digest_and_its_messages_keep_their_format),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
