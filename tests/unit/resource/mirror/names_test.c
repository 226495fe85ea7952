/* What files were called before, and who still knows it when one is lost (M9): whoever was away has the older state under that
 * name. */
#include "scene.h"

#include "base/text.h"

static void lose(int node, const char *file)
{
        char command[64];

        play_power_cut(&p, node);
        text_format(command, sizeof(command), ": >%s", file);
        sh(node, command);
}

/* The second owner loses what the first one has moved and changed, and the first one's disk is gone, too. */
static void the_next_owner_knows_former_names(void **state)
{
        sh(0, "mv a/x b/moved; echo more >>b/moved");
        play_look(&p);
        while (!play_follow(&p, 1))
                ;
        play_lead(&p, 1);
        sh(0, "rm -r *");
        lose(1, "b/moved");
        play_lead(&p, 1);
        play_level(&p);
        assert_true(is_aside(2, "one"));
}

static void forget_all(int node)
{
        struct mirror *m = &p.node[node].m;

        play_crash(&p, node);
        sh(node, "rm -r *");
        manifest_begin(m->manifest);
        manifest_reset(m->manifest);
        assert_int_equal(manifest_commit(m->manifest), 0);
}

/* Who follows the second owner hears of what the first one did, though neither of them has seen it. */
static void former_names_are_handed_on(void **state)
{
        sh(0, "mv a/x b/moved; echo more >>b/moved");
        play_look(&p);
        while (!play_follow(&p, 1))
                ;
        play_lead(&p, 1);
        forget_all(0);
        while (!play_follow(&p, 0))
                ;
        play_lead(&p, 0);
        forget_all(1);
        lose(0, "b/moved");
        play_lead(&p, 0);
        play_level(&p);
        assert_true(is_aside(2, "one"));
}

/* The copy hears of each step by itself, and the old name is looked at first, or last. */
static void moved_step_by_step(void **state)
{
        sh(0, "mv a/x b/first");
        for (int i = 0; i < 3; i++) {
                look_into(i == 0 ? "b" : "a");
                play_follow(&p, 1);
        }
        sh(0, "mv b/first a/second; echo more >>a/second");
        for (int i = 0; i < 4; i++) {
                look_into(i < 3 ? "b" : "a");
                play_follow(&p, 1);
        }
        play_look(&p); /* nothing is out of its sight any more */
        while (!play_follow(&p, 1))
                ;
        play_lead(&p, 1);
        sh(0, "rm -r *");
        lose(1, "a/second");
        play_lead(&p, 1);
        play_level(&p);
        assert_true(is_aside(2, "one"));
}

static bool count(void *user, const struct rename_record *f)
{
        ++*(int *)user;
        return true;
}

/* Programs write a file by a name of its own each time, and the disk gives its inode to the next: nobody has all of these names. */
static void an_inode_that_is_used_again(void **state)
{
        struct manifest *m = p.node[0].m.manifest;
        struct rename_record f = {.stamp = {.timeline = 1}};
        int told = 0;

        manifest_begin(m);
        for (uint8_t i = 0; i < 100; i++) {
                manifest_content_add(m, CONTENT_UNLINKED_NAMES,
                                     &(struct content_record){.hash = {i}, .version = i, .origin = 7});
                f.new_path_hash[0] = i;
                f.stamp.version = i + 1;
                manifest_record_renames_of_inode(m, &f, 7);
        }
        manifest_for_each_rename(m, (struct version_stamp){.timeline = 1}, count, &told);
        assert_int_equal(manifest_commit(m), 0);
        assert_int_equal(told, 100);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(the_next_owner_knows_former_names),
                TEST(former_names_are_handed_on),
                TEST(moved_step_by_step),
                TEST(an_inode_that_is_used_again),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
