/* An owner whose process begins anew under its epoch, and what it comes back to only later. */
#include "scene.h"

#include <sys/resource.h>
#include <unistd.h>

/* Only its process begins anew, and whoever has the group goes on writing (M9). */
static void changed_while_the_owner_began_anew(void **state)
{
        play_crash(&p, 0);
        sh(0, "echo new >a/x; rm b/y");
        p.same = true;
        play_lead(&p, 0);
        play_level(&p);
        assert_true(has(1, "new", true));
        assert_false(has(1, "two", true));
        assert_false(is_aside(1, "."));
}

/* The copy that was away all the time has the only one left, under the old name (M9). */
static void moved_in_one_run_and_lost_in_the_next(void **state)
{
        sh(0, "mv a/x b/moved; echo more >>b/moved");
        play_look(&p);
        play_lead(&p, 0);
        play_look(&p);
        play_power_cut(&p, 0);
        sh(0, ": >b/moved");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(2, "one"));
}

/* It was nowhere as the next run began. */
static void moved_out_and_back_in_another_run(void **state)
{
        sh(0, "mv a/x ../x");
        play_look(&p);
        play_lead(&p, 0);
        sh(0, "mv ../x b/moved; echo more >>b/moved");
        play_look(&p);
        play_power_cut(&p, 0);
        sh(0, ": >b/moved");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(2, "one"));
}

/* It was moved while the owner's process was away, and changes as it is asked for: what is held back is all that the copy has. */
static void moved_and_not_finished_after_a_pause(void **state)
{
        struct mirror_replica *f = &p.node[1].follow;

        sh(0, "dd if=/dev/urandom of=a/big bs=100k count=1 status=none; echo its end >>a/big");
        play_level(&p);
        sh(0, "mv a/big ../big");
        usleep(20000);
        for (int i = 0; i < 2; i++)
                primary_scan_full(&p.node[0].lead);
        play_follow(&p, 1);
        assert_true(has(1, "its end", false));
        play_crash(&p, 0);
        sh(0, "mv ../big b/big; echo more >>b/big");
        p.same = true;
        play_lead(&p, 0);
        sh(0, "echo torn | dd of=b/big conv=notrunc status=none");
        f->all_applied_ms -= 3600000; /* it was long */
        for (int i = 0; i < 2; i++)
                assert_false(play_follow(&p, 1));
        assert_true(has(1, "its end", false));
        play_level(&p);
        assert_true(has(1, "torn", true));
        assert_false(is_aside(1, "."));
}

/* Only the look at everything comes back to it: nobody is to wait half an hour for a file of which the old name is gone. */
static void a_moved_file_that_cannot_be_read(void **state)
{
        struct node *n = &p.node[0];
        struct rlimit files, none;

        n->lead.next_full_scan_ms = mirror_now_ms() + 1800000;
        sh(0, "mv a/x b/z");
        usleep(20000);
        path_set_add_name(&n->m.dirty_paths, "b", "z");
        int next = dup(0);
        close(next);
        assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
        none = files;
        none.rlim_cur = (rlim_t)next + 1; /* for the directory, and not for the file */
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
        primary_scan_and_publish(&n->lead);
        uint64_t errors = n->lead.scan.errors;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
        assert_int_equal(errors, 1);
        assert_true(n->lead.next_full_scan_ms <= mirror_now_ms() + 60000);
}

static bool note_any(void *user, const struct content_record *c)
{
        *(bool *)user = true;
        return false;
}

static bool lacks(int node)
{
        struct manifest *m = p.node[node].m.manifest;
        bool any = false;

        manifest_begin(m);
        manifest_content_for_each(m, CONTENT_MISSING, note_any, &any);
        assert_int_equal(manifest_commit(m), 0);
        return any;
}

/* Else the list of it would only grow. */
static void what_is_lacked_is_forgotten_when_nobody_has_it(void **state)
{
        play_crash(&p, 0);
        sh(0, "rm a/x");
        play_lead(&p, 0);
        while (!play_follow(&p, 1))
                ;
        play_follow(&p, 1);
        play_look(&p);
        assert_true(lacks(0)); /* the third one may have it */
        play_level(&p);
        play_follow(&p, 2);
        play_look(&p);
        assert_false(lacks(0));
        assert_true(is_aside(1, "one"));
        assert_true(is_aside(2, "one"));
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(changed_while_the_owner_began_anew),
                TEST(moved_in_one_run_and_lost_in_the_next),
                TEST(moved_out_and_back_in_another_run),
                TEST(moved_and_not_finished_after_a_pause),
                TEST(a_moved_file_that_cannot_be_read),
                TEST(what_is_lacked_is_forgotten_when_nobody_has_it),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
