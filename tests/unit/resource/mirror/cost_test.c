/* The cost of a change follows its size (M25, M26, M40, M42). These tests count bytes and database steps, not time. */
#include "scene.h"

#include "base/text.h"
#include "mirror/manifest/manifest_internal.h"
#include "mirror/scan/content.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIB      (1 << 20)
#define OVERHEAD (64 << 10) /* bytes of one update, mostly for the manifest */

static void expect_same(int node)
{
        char command[900];

        text_format(
                command, sizeof(command),
                "list() { find . -type f -printf '%%p %%n %%m %%U %%G %%T@\\n' | sort; }; diff -r . '%s'; "
                "test \"$(list)\" = \"$(cd '%s'; list)\"",
                p.node[p.owner].path, p.node[p.owner].path);
        sh(node, command);
        assert_false(is_aside(node, "."));
}

/* What the scanned changes cost node 1. */
static struct cost follow(void)
{
        struct mirror_replica *f = &p.node[1].follow;
        struct cost before = cost_since((struct cost){0});

        assert_int_equal(replica_pull_changes(f), 0);
        assert_int_equal(f->applier.unfinished, 0);
        assert_int_equal(apply_flush(&f->applier), 0);
        return cost_since(before);
}

static struct cost replicate(const char *change)
{
        sh(0, change);
        busy_files_end_cooldowns(
                p.node[0]
                        .m
                        .busy_files); /* a file that was read just after its last change is not read again at once */
        play_look(&p);
        struct cost cost = follow();
        follow(); /* releases what was held back */
        expect_same(1);
        return cost;
}

static void begin_with(const char *files)
{
        sh(0, files);
        play_level(&p);
        play_level(&p);
}

static void an_append_writes_only_the_new_bytes(void **state)
{
        begin_with("head -c 6M /dev/urandom >a/log");
        sh(1, "stat -c %i a/log >../inode");
        for (int i = 0; i < 3; i++) {
                struct cost cost = replicate("echo line >>a/log");
                assert_in_range(cost.written, 0, OVERHEAD);
                assert_in_range(cost.read, 0, MIB / 4);
        }
        assert_in_range(replicate("head -c 2M /dev/urandom >>a/log").written, 0, 3 * 2 * MIB);
        assert_in_range(replicate("truncate -s +5M a/log").written, 0, OVERHEAD);
        play_crash(&p, 1); /* the state of the hash is lost */
        play_level(&p);
        assert_in_range(replicate("echo line >>a/log; chmod 600 a/log").written, 0, OVERHEAD);
        sh(1, "test $(stat -c %i a/log) = $(cat ../inode); test -z \"$(ls -A ../.haven/tree/new)\"");
        replicate("echo rewritten >a/log");
}

/* What the primary reads to publish one more line. */
static uint64_t read_for_line(int log)
{
        assert_int_equal(write(log, "line\n", 5), 5);
        busy_files_end_cooldowns(p.node[0].m.busy_files);
        struct cost before = cost_since((struct cost){0});
        look_into("a");
        uint64_t bytes = cost_since(before).read;
        follow();
        expect_same(1);
        return bytes;
}

static void the_primary_reads_only_what_was_appended(void **state)
{
        char path[300];

        begin_with("head -c 4M /dev/urandom >a/log");
        text_format(path, sizeof(path), "%s/a/log", p.node[0].path);
        int log = open(path, O_WRONLY | O_APPEND | O_CLOEXEC), watch = append_watch_start(log);
        assert_in_range(read_for_line(log), 4 * MIB, 5 * MIB);
        bool observed = watch != -1 && append_watch_is_append_only(watch, log);
        close(watch);
        for (int i = 0; observed && i < 2; i++)
                assert_in_range(read_for_line(log), 0, MIB / 4);

        sh(0, "echo x | dd of=a/log seek=99 conv=notrunc status=none"); /* by a process that is gone */
        read_for_line(log);
        read_for_line(log);
        int other = open(path, O_WRONLY | O_CLOEXEC); /* by the same process */
        assert_int_equal(pwrite(other, "changed", 7, 1000), 7);
        read_for_line(log);
        close(other);
        read_for_line(log);
        read_for_line(log);
        assert_int_equal(ftruncate(log, 0), 0); /* through the same descriptor */
        assert_int_equal(ftruncate(log, 5 * MIB), 0);
        read_for_line(log);
        close(log);
        if (!observed)
                skip();
}

static void an_open_log_is_read_whole_every_five_minutes(void **state)
{
        begin_with("head -c 4M /dev/urandom >a/log");
        int log = openat(p.node[0].m.tree.root, "a/log", O_WRONLY | O_APPEND | O_CLOEXEC);
        int watch = append_watch_start(log);

        read_for_line(log);
        bool observed = watch != -1 && append_watch_is_append_only(watch, log);
        close(watch);
        if (!observed) { /* The kernel does not report appends. */
                close(log);
                skip();
        }
        assert_in_range(read_for_line(log), 0, MIB / 4);
        advance_clocks(270);
        assert_in_range(read_for_line(log), 0, MIB / 4);
        advance_clocks(31);
        assert_in_range(read_for_line(log), 4 * MIB, 5 * MIB);
        assert_in_range(read_for_line(log), 0, MIB / 4);
        close(log);
}

static void changed_blocks_and_shifted_content_arrive(void **state)
{
        begin_with("head -c 3000000 /dev/urandom >a/image");
        replicate("for at in 0 3000 5859; do echo x | dd of=a/image seek=$at conv=notrunc status=none; done");
        replicate("dd if=/dev/zero of=a/image bs=64K seek=3 count=2 conv=notrunc status=none");
        replicate("(echo x; head -c 2999998 a/image) >new; mv new a/image");
}

static void unchanged_blocks_are_read_and_written_once(void **state)
{
        begin_with("(head -c 5M /dev/urandom; head -c 1M /dev/zero; head -c 2000001 /dev/urandom) >a/image");
        struct cost cost = replicate("echo x | dd of=a/image bs=1K seek=8000 conv=notrunc status=none");
        assert_in_range(cost.read, 0, 9 * MIB);
        assert_in_range(cost.written, 0, 8 * MIB);
        /* So much differs that the file is also searched for shifted content. */
        cost = replicate("dd if=/dev/urandom of=a/image bs=100K seek=21 count=20 conv=notrunc status=none");
        assert_in_range(cost.written, 0, 8 * MIB);
        replicate("dd if=a/image of=a/image bs=64K skip=1 seek=70 count=2 conv=notrunc status=none");
}

#define OVERWRITE                                                                                            \
        "for at in 3 900; do dd if=/dev/urandom of=a/image bs=4K seek=$at count=1 conv=notrunc status=none; done"

static void an_overwrite_writes_only_the_changed_blocks(void **state)
{
        begin_with("head -c 6000001 /dev/urandom >a/image");
        assert_in_range(replicate(OVERWRITE).written, 0, 2 * OVERHEAD);
        assert_in_range(replicate(OVERWRITE "; seq 999 >>a/image; chmod 600 a/image").written, 0,
                        2 * OVERHEAD);
        assert_in_range(replicate(OVERWRITE "; truncate -s -5000 a/image").written, 0, 2 * OVERHEAD);
        assert_in_range(replicate("fallocate -p -o 60K -l 8K a/image").written, 0, 2 * OVERHEAD);
        assert_in_range(replicate(OVERWRITE "; truncate -s +9000 a/image").written, 0, 2 * OVERHEAD);
        sh(1, "test -z \"$(find ../.haven/tree -type f)\"");
        replicate("ln a/image b/image");
        replicate(OVERWRITE);
}

static void a_patch_spares_readers_and_hard_links(void **state)
{
        char text[300];

        begin_with("head -c 4M /dev/urandom >a/image");
        text_format(text, sizeof(text), "%s/a/image", p.node[1].path);
        int fd = open(text, O_RDONLY | O_CLOEXEC);
        sh(1, "cp a/image ../old");
        replicate(OVERWRITE);
        text_format(text, sizeof(text), "cmp ../old /proc/%d/fd/%d", (int)getpid(), fd);
        sh(1, text);
        assert_in_range(replicate(OVERWRITE).written, 0, 2 * OVERHEAD);
        close(fd);

        sh(1, "cp a/image ../old; ln a/image ../backup");
        play_level(&p);
        replicate(OVERWRITE);
        sh(1, "cmp ../old ../backup");
}

static void a_patch_spares_a_local_change(void **state)
{
        begin_with("head -c 4M /dev/urandom >a/image");
        sh(1, "echo precious | dd of=a/image conv=notrunc status=none");
        sh(0, OVERWRITE);
        play_level(&p);
        assert_true(is_aside(1, "precious"));
}

static void a_patch_spares_a_file_that_may_have_been_moved(void **state)
{
        begin_with("(echo precious; head -c 4M /dev/urandom) >a/image");
        sh(0, "mv a/image b; cp b/image a; echo replaced | dd of=a/image conv=notrunc status=none");
        look_into("a");
        sh(0, OVERWRITE);
        look_into("a");
        follow();
        sh(1, "grep -q replaced a/image");
        play_lead(&p, 1);
        assert_true(is_aside(1, "precious"));
}

static void a_patch_with_unpublished_content_is_refused(void **state)
{
        begin_with("head -c 4M /dev/urandom >a/image");
        sh(0, "cp a/image ../old; " OVERWRITE);
        play_look(&p);
        sh(0, OVERWRITE);
        assert_false(play_follow(&p, 1));
        sh(1, "cmp a/image ../../0/old");
}

/* The patch is a stored format. This one changes "one\n" into "One\nmore". */
static void recover_patch(const char *found, const char *expected)
{
        char text[800];

        play_crash(&p, 1);
        text_format(text, sizeof(text),
                    "printf '%s' >a/x; python3 -S -c \"import os, struct; os.write(1, "
                    "struct.pack('<4Q4096s256s', os.stat('a/x').st_ino, 4, 8, 5 * 10**9, b'a', b'x') + "
                    "struct.pack('<2Q4096s4096s', 0, 1, b'o', b'O') + "
                    "struct.pack('<2Q4096s4096s', 4, 4, b'', b'more'))\" >../.haven/tree/new/patch",
                    found);
        sh(1, text);
        play_lead(&p, 1);
        text_format(text, sizeof(text), "printf '%s' | cmp - a/x; test ! -e ../.haven/tree/new/patch",
                    expected);
        sh(1, text);
}

static void an_interrupted_patch_is_undone(void **state)
{
        recover_patch("One\n", "one\n");
        recover_patch("one\nmore", "one\n");
        sh(1, "test $(stat -c %Y a/x) = 5");
        recover_patch("One\nmore", "One\nmore");
        recover_patch("One\nedit", "One\nedit");
}

static void the_recorded_request_for_pages_is_understood(void **state)
{
        static const char sample[] =
                "\0\1a\0\2db\0\0\0\0\0\x20\0\0\0\0\0\0\0\0\0\0hash of the old.hash of the new.";
        struct proto_file_request g;
        struct reader r;

        for (size_t n = 0; n < sizeof(sample); n++) {
                reader_init(&r, sample, n);
                proto_decode_pages_request(&r, &g);
                assert_int_equal(r.failed, n < sizeof(sample) - 1);
        }
        assert_int_equal(PROTO_GET_PAGES, 24);
        assert_string_equal(g.name, "db");
        assert_int_equal(g.size, 2 * MIB);
        assert_memory_equal(g.old_hash, "hash of the old.", MIRROR_HASH_SIZE);
        assert_memory_equal(g.new_hash, "hash of the new.", MIRROR_HASH_SIZE);
}

static void a_new_file_passes_changes_of_attributes(void **state)
{
        static const char *const changes[] = {"chown -R 7 a; echo 1 >b/y", "touch a/*; echo 2 >b/y",
                                              "touch -r a/image ../time; " OVERWRITE
                                              "; touch -r ../time a/image; echo 3 >b/y"};

        begin_with("truncate -s 60M a/image; for i in $(seq 150); do echo $i >a/$i; done");
        for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
                sh(0, changes[i]);
                path_set_add_dir(&p.node[0].m.dirty_paths, "b");
                look_into("a");
                follow();
                sh(1, "cmp b/y ../../0/tree/b/y; state() { stat -c '%u %y' $1; cksum <$1; };"
                      "test \"$(state a/image)\" != \"$(state ../../0/tree/a/image)\"");
                replicate("true");
        }
}

static void postponed_attributes_count_as_lag_and_hide_no_write(void **state)
{
        sh(0, "head -c 40M /dev/urandom >a/image");
        use_file_events();
        play_lead(&p, 0);
        play_level(&p);
        sh(0, "touch -r a/image ../time; " OVERWRITE "; touch -r ../time a/image");
        int64_t changed = mirror_now_ms();
        look_into("a");
        assert_true(primary_oldest_unpublished_time(&p.node[0].lead) <= changed);
        replicate("true");
        assert_true(primary_oldest_unpublished_time(&p.node[0].lead) > changed);
}

static void a_file_that_has_not_only_grown_is_replaced(void **state)
{
        begin_with("head -c 2M /dev/urandom >a/large; head -c 100K /dev/urandom >a/medium");
        replicate(
                "for f in a/large a/medium; do echo x | dd of=$f seek=99 conv=notrunc status=none; echo y >>$f; done");
}

/* A reader of the old file must not see a part of the new one. */
static void a_longer_file_that_is_renamed_into_place_is_not_appended(void **state)
{
        char path[300];

        begin_with("head -c 100K /dev/urandom >a/list");
        text_format(path, sizeof(path), "%s/a/list", p.node[1].path);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        replicate("cp a/list new; echo more >>new; mv new a/list");
        assert_int_equal(lseek(fd, 0, SEEK_END), 100 << 10);
        close(fd);
}

static void a_backup_by_hard_link_is_not_changed(void **state)
{
        begin_with("head -c 100K /dev/urandom >a/log; cp a/log a/other");
        sh(1, "mkdir ../backup; ln a/log a/other ../backup");
        play_level(&p);
        replicate("echo more >>a/log; chmod 600 a/other");
        sh(1, "cmp ../backup/log ../backup/other; test $(stat -c %a ../backup/other) != 600");
}

/* The name of the record is a stored format. */
static void an_interrupted_append_is_taken_back(void **state)
{
        begin_with("head -c 100000 /dev/urandom >a/log; touch -d @1700000000 a/log; cp a/log a/edited");
        play_crash(&p, 1);
        sh(1,
           "new=../.haven/tree/new; ln a/log \"$new/append 100000 100020 1700000000000000000 7\"; echo hal >>a/log;"
           "ln a/edited \"$new/append 100000 100020 1700000000000000000 8\"; seq 100 >>a/edited");
        play_lead(&p, 1);
        sh(1,
           "test \"$(stat -c '%s %Y %h' a/log)\" = '100000 1700000000 1'; test $(tail -n 1 a/edited) = 100");
}

static void attributes_change_in_place(void **state)
{
        begin_with("head -c 2M /dev/urandom >a/film; ln a/film b/film; cp a/film a/single");
        assert_in_range(replicate("chmod 640 a/film a/single").written, 0, OVERHEAD);
        assert_in_range(replicate("chown 7:8 a/film a/single; chmod 4750 a/single").written, 0, OVERHEAD);
        assert_in_range(replicate("touch -d @5 a/film a/single").written, 0, OVERHEAD);
        assert_in_range(replicate("echo line >>a/film").written, 0, 2 * OVERHEAD);
        assert_in_range(replicate("ln a/film third").written, 0, 2 * OVERHEAD);
        assert_in_range(replicate("ln a/single 0; ln a/single z").written, 0, 2 * OVERHEAD);
        replicate("echo new >a/film; rm z");
}

static void renames_copy_nothing(void **state)
{
        static const char *const renames[] = {
                "mv a media",
                "mv media/1 b/one",
                "mv media/2 t; mv media/3 media/2; mv t media/3",
                "mv media/3 media/4; mv media/2 media/3; echo new >media/2",
                "mv b/one b/uno; chmod 600 b/uno",
                "mv media release; ln -s release media",
                "mv release/4 release/5; echo more >>release/5; echo new >release/4",
        };

        begin_with("for i in 1 2 3; do head -c 2M /dev/urandom >a/$i; done; cp -p a/1 a/twin;"
                   "for i in $(seq 40); do head -c 30K /dev/urandom >a/small$i; done");
        for (size_t i = 0; i < ARRAY_SIZE(renames); i++)
                assert_in_range(replicate(renames[i]).written, 0, MIB / 2);
        sh(1, "test -z \"$(find ../.haven/tree -type f)\"");
        replicate("for f in release/* b/*; do echo other >$f; done"); /* the moved files are still known */
}

/* The replica asks after the first scan that sees the new name. */
static void both_names_are_published_together(void **state)
{
        begin_with("head -c 2M /dev/urandom >a/film");
        sh(0, "mv a media");
        look_into("");
        assert_in_range(follow().written, 0, MIB / 2);
        sh(1, "test ! -e a; test $(stat -c %h media/film) = 1");
}

static void the_old_name_may_be_published_first(void **state)
{
        begin_with("head -c 2M /dev/urandom >a/film; head -c 3M /dev/urandom >a/log");
        sh(0, "mv a/film a/log b; echo more >>b/log");
        look_into("a");
        look_into("a");
        follow();
        sh(1, "test ! -e a/film");
        assert_in_range(replicate("true").written, 0, MIB / 2);
        replicate("rm b/film b/log");
}

static void a_copy_is_a_file_of_its_own(void **state)
{
        begin_with("head -c 100K /dev/urandom >a/film");
        replicate("cp -p a/film b/film");
        replicate("cp -p a/film b/1; cp -p a/film b/2; rm a/film");
        replicate("cp -p b/1 b/3; echo more >>b/1");
}

/* Otherwise a write to the old name would change the new one after a failover. */
static void an_old_name_that_cannot_be_replaced_is_separated(void **state)
{
        begin_with("head -c 100K /dev/urandom >a/log");
        sh(0, "mv a/log a/log.1; head -c 50K /dev/urandom >a/log");
        play_look(&p);
        sh(0, "truncate -s 40K a/log");
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
        sh(1, "cmp a/log a/log.1; test ! a/log -ef a/log.1");
        replicate("true");
}

/* The journal is a stored format. */
static void a_new_primary_completes_interrupted_renames(void **state)
{
        play_crash(&p, 1);
        sh(1,
           "ln a/x a/moved; ln b/y b/y.1; printf 'Da/moved\\0a/x\\0Rb/y.1\\0b/y\\0Da/to' >../.haven/tree/new/.moves");
        play_lead(&p, 1);
        sh(1, "test ! -e a/x; test $(cat a/moved) = one; cmp b/y b/y.1; test ! b/y -ef b/y.1");
}

static uint64_t database_steps(void)
{
        uint64_t steps = 0;

        for (int node = 0; node < 2; node++)
                for (int i = 0; i < MANIFEST_QUERY_SLOTS; i++) {
                        sqlite3_stmt *s = p.node[node].m.manifest->query[i].statement;
                        steps += s ? (uint64_t)sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, true) : 0;
                }
        return steps;
}

static void make_names(const char *kind, int count, bool same_file)
{
        char first[300], path[300];

        text_format(first, sizeof(first), "%s/a/x", p.node[0].path);
        for (int i = 0; i < count; i++) {
                text_format(path, sizeof(path), "%s/many/%s%d", p.node[0].path, kind, i);
                if (same_file) {
                        assert_int_equal(link(first, path), 0);
                        continue;
                }
                int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
                assert_int_equal(write(fd, "same", 4), 4);
                close(fd);
        }
}

/* Names of one file, and files with one content, are created, changed, moved and deleted. */
static uint64_t steps_for_names(int count)
{
        database_steps();
        sh(0, "mkdir many");
        make_names("link", count, true);
        make_names("twin", count, false);
        replicate("true");
        replicate("echo more >>a/x");
        replicate("chmod o=$(stat -c %A a/x | grep -q 'r..$' || echo r) a/x");
        replicate("cp -al many snapshot");
        replicate("rm -r snapshot");
        replicate("mv many moved");
        replicate("rm -r moved");
        return database_steps();
}

static void hard_links_cost_linear_time(void **state)
{
        uint64_t few = steps_for_names(100), many = steps_for_names(500);

        assert_in_range(many, few, 7 * few);
}

static void links_stay_links_after_a_failover(void **state)
{
        begin_with("ln a/x a/second; : >a/empty; ln a/empty b/empty");
        play_lead(&p, 2);
        sh(2, "ln a/x a/third; ln a/empty empty");
        play_level(&p);
        expect_same(1);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(an_append_writes_only_the_new_bytes),
                TEST(the_primary_reads_only_what_was_appended),
                TEST(changed_blocks_and_shifted_content_arrive),
                TEST(unchanged_blocks_are_read_and_written_once),
                TEST(an_overwrite_writes_only_the_changed_blocks),
                TEST(a_patch_spares_readers_and_hard_links),
                TEST(a_patch_spares_a_local_change),
                TEST(a_patch_spares_a_file_that_may_have_been_moved),
                TEST(a_patch_with_unpublished_content_is_refused),
                TEST(an_interrupted_patch_is_undone),
                TEST(the_recorded_request_for_pages_is_understood),
                TEST(a_new_file_passes_changes_of_attributes),
                TEST(postponed_attributes_count_as_lag_and_hide_no_write),
                TEST(a_file_that_has_not_only_grown_is_replaced),
                TEST(a_longer_file_that_is_renamed_into_place_is_not_appended),
                TEST(a_backup_by_hard_link_is_not_changed),
                TEST(an_interrupted_append_is_taken_back),
                TEST(attributes_change_in_place),
                TEST(renames_copy_nothing),
                TEST(both_names_are_published_together),
                TEST(the_old_name_may_be_published_first),
                TEST(a_copy_is_a_file_of_its_own),
                TEST(an_old_name_that_cannot_be_replaced_is_separated),
                TEST(a_new_primary_completes_interrupted_renames),
                TEST(hard_links_cost_linear_time),
                TEST(links_stay_links_after_a_failover),
                TEST(an_open_log_is_read_whole_every_five_minutes),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
