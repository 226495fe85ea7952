/* A replica fetches a large file in slices, also while it is being written. New files pass it (mirror rule M37). */
#include "scene.h"

#include "base/file.h"
#include "base/text.h"
#include "mirror/primary/upload.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIB (1 << 20)

static struct mirror_replica *const replica = &p.node[1].follow;
static struct transfer *const prefetch = p.node[1].follow.applier.transfers.slot;
static int writer;

static uint64_t bytes_written(void)
{
        char text[512] = "";

        assert_true(file_read("/proc/thread-self/io", text, sizeof(text) - 1) > 0);
        return strtoull(strstr(text, "wchar:") + 6, nullptr, 10);
}

static void turn(void)
{
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
}

/* The file a/upload stays open, and the replica fetches as much of it as it wants. */
static void begin_upload(const char *command)
{
        play_level(&p);
        play_slice_bytes = MIB;
        writer = openat(p.node[0].m.tree.root, "a/upload", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        assert_true(writer >= 0);
        sh(0, command);
        look_into("a");
        do
                turn();
        while (transfer_is_due(&replica->applier.transfers));
        play_slice_bytes = 0;
        sh(1, "test ! -e a/upload");
}

#define UPLOAD "seq 9999999 | head -c 33M >>a/upload"

/* Returns the bytes that the replica writes after the writer has finished. */
static uint64_t end_upload(const char *command)
{
        char compare[400];

        sh(0, command);
        close(writer);
        play_look(&p);
        uint64_t before = bytes_written();
        turn();
        uint64_t written = bytes_written() - before;
        assert_int_equal(p.node[1].follow.applier.unfinished, 0);
        text_format(compare, sizeof(compare), "diff -rq . '%s'; test -z \"$(ls ../.haven/tree/new)\"",
                    p.node[0].path);
        sh(1, compare);
        return written;
}

static void only_the_rest_is_fetched_at_the_end(void **state)
{
        begin_upload(UPLOAD);
        assert_int_equal(prefetch->end, 33 * MIB);
        assert_in_range(end_upload("head -c 1000001 /dev/urandom >>a/upload"), 1000001, 2 * MIB);
        assert_int_equal(prefetch->end, 0);
}

static void a_temporary_name_does_not_matter(void **state)
{
        begin_upload(UPLOAD);
        assert_in_range(end_upload("mv a/upload a/film"), 0, MIB);
}

static void a_rewritten_header_is_noticed(void **state)
{
        begin_upload(UPLOAD);
        assert_true(end_upload("printf header | dd of=a/upload conv=notrunc status=none") >= 33 * MIB);
}

static void another_file_does_not_get_the_data(void **state)
{
        begin_upload(UPLOAD);
        end_upload("rm a/upload; yes | head -c 34M >a/other");
}

static void a_truncated_file_arrives(void **state)
{
        begin_upload(UPLOAD);
        end_upload("truncate -s 2M a/upload");
}

static void a_hole_ends_the_prefetch(void **state)
{
        begin_upload("seq 999999 | head -c 3M >>a/upload; truncate -s 33M a/upload; echo end >>a/upload");
        assert_in_range(prefetch->end, 1, 3 * MIB);
        end_upload("true");
}

static void other_changes_do_not_wait(void **state)
{
        play_level(&p);
        writer = openat(p.node[0].m.tree.root, "a/upload", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        play_slice_bytes = MIB;
        sh(0, UPLOAD "; echo news >a/news");
        look_into("a");
        turn();
        assert_true(has(1, "news", true));
        assert_in_range(prefetch->end, 1, MIB);
        replica_disconnect_primary(&p.node[1].follow);
        assert_int_equal(prefetch->end, 0);
        close(writer);
}

static void a_rate_limit_is_not_spent_on_a_guess(void **state)
{
        mirror_server_set_rate_limit(p.node[0].m.server, 1 << 30);
        begin_upload(UPLOAD);
        assert_int_equal(prefetch->end, 0);
        assert_string_equal(p.node[1].m.status.large_files, "a/upload");
        close(writer);
}

/* The manifest's value "uploads" is a stored format. */
static void the_list_of_uploads_keeps_its_format(void **state)
{
        static const char sample[] = "7 a/my film\0"
                                     "18446744073709551615 top";
        struct manifest *m = p.node[0].m.manifest;
        char stored[64], expected[64];
        struct stat st;

        manifest_set_bytes(m, "uploads", sample, sizeof(sample));
        turn();
        assert_string_equal(p.node[1].m.status.large_files, "a/my film, top");
        assert_true(prefetch[0].inode == 7 && prefetch[1].inode == UINT64_MAX);

        begin_upload(UPLOAD);
        assert_int_equal(fstat(writer, &st), 0);
        size_t size =
                1 + text_format(expected, sizeof(expected), "%llu a/upload", (unsigned long long)st.st_ino);
        assert_int_equal(manifest_get_bytes(m, "uploads", stored, sizeof(stored)), size);
        assert_memory_equal(stored, expected, size);
        end_upload("true");
        assert_int_equal(manifest_get_bytes(m, "uploads", stored, sizeof(stored)), 0);
}

#define FILM "head -c 12M /dev/urandom >>a/film"

/* Publishes the changes of the command. Returns true if the replica then counts as recent for a failover. */
static bool change(const char *command)
{
        play_slice_bytes = MIB / 2;
        sh(0, command);
        usleep(2000);
        int64_t changed_ms = mirror_now_ms();
        usleep(2000);
        play_look(&p);
        /* Without file events, the time since the last scan would count as lag. */
        mirror_server_set_unpublished_since(p.node[0].m.server, NOTHING_UNPUBLISHED, "");
        for (int i = 0; i < 2; i++)
                play_follow(&p, 1);
        return replica->caught_up_ms >= changed_ms;
}

static void finish(void)
{
        play_level(&p);
        play_slice_bytes = 0;
        sh(1, "diff -r . ../../0/tree");
        assert_false(is_aside(1, "."));
}

static void a_new_file_delays_a_switchover_but_no_failover(void **state)
{
        assert_true(change(FILM));
        int64_t received_ms = replica->received_ms;
        assert_true(change("echo paid >b/order; rm a/x"));
        sh(1, "test -e b/order; test -e a/x; test ! -e a/film");
        assert_false(play_follow(&p, 1));
        assert_int_equal(replica->received_ms, received_ms);
        assert_string_equal(p.node[1].m.status.large_files, "a/film and later changes or deletions");
        finish();
        assert_string_equal(p.node[1].m.status.large_files, "");
}

static void a_failover_keeps_the_file_and_the_files_that_it_replaces(void **state)
{
        change(FILM "; echo credits >>a/film");
        replica->all_applied_ms -= 3600000;
        change("rm a/x; echo paid >b/order");
        play_lead(&p, 1);
        play_level(&p);
        assert_true(is_aside(0, "credits") && has(1, "^one$", true) && has(2, "paid", true));
        assert_false(is_aside(0, "^paid$"));
}

static void changes_to_existing_files_wait_and_count_as_lag(void **state)
{
        change("seq 20000 >log; seq 400000 >index; echo old | tee renamed truncated >rewritten");
        finish();
        sh(1, "cksum log index renamed truncated rewritten a/x >../before");
        assert_false(change(
                FILM
                "; echo film >>log; echo film | dd of=index conv=notrunc status=none; "
                "echo film >new; mv new renamed; : >truncated; echo film >rewritten; mv a/x a/z; chmod 600 a/film"));
        assert_non_null(strstr(p.node[1].m.status.missing_text, "a/film"));
        change("mv a/film b/film");
        play_crash(&p, 1);
        play_follow(&p, 1);
        sh(1, "cksum log index renamed truncated rewritten a/x | cmp - ../before");
        finish();
}

static void a_file_that_is_newer_than_the_large_one_can_change(void **state)
{
        change(FILM);
        change("echo open | tee lock >order");
        assert_true(change("echo paid >order; rm lock"));
        sh(1, "grep -q paid order; test ! -e lock; test ! -e a/film");
        finish();
}

static void a_change_waits_for_a_large_file_at_the_end_of_a_long_batch(void **state)
{
        change(FILM "; echo film >a/x; sleep 0.02; touch $(seq 1100); sleep 0.02; chmod 600 a/film");
        sh(1, "grep -q one a/x; test -e 1100");
        finish();
}

static void two_replaced_files_do_not_wait_for_each_other(void **state)
{
        change("echo old | tee 1 >2");
        change("for i in 1 2; do head -c 3M /dev/urandom >new; mv new $i; done; rm a/x");
        sh(1, "test -e a/x");
        finish();
}

static void a_change_passes_an_upload_that_is_written_afterwards(void **state)
{
        sh(0, "rm b/y");
        look_into("b"); /* The next scan publishes the deletion. */
        writer = openat(p.node[0].m.tree.root, "a/upload", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        sh(0, "head -c 2M /dev/urandom >>a/upload; echo new >a/x");
        look_into("a");
        turn();
        sh(1, "grep -q one a/x");
        sh(0, "echo more >>a/upload");
        turn();
        sh(1, "grep -q new a/x; test -e b/y");
        end_upload("true");
}

/* The new file gets the inode number of the deleted one, if the file system reuses numbers. */
static void upload_after_deletion(bool deletion_is_known)
{
        sh(0, "stat -c %i b/y >../inode; rm b/y");
        if (deletion_is_known)
                look_into("b");
        sh(0,
           "touch $(seq -f a/spare%g 50); find a -inum $(cat ../inode) -exec mv {} a/upload ';'; rm a/spare*");
        writer = openat(p.node[0].m.tree.root, "a/upload", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        sh(0, "head -c 2M /dev/urandom >>a/upload; echo new >a/x");
        look_into("a");
        turn();
        sh(1, "grep -q one a/x");
        end_upload("true");
}

static void a_change_waits_for_an_upload_with_the_inode_of_a_missing_file(void **state)
{
        upload_after_deletion(true);
}

static void a_change_waits_for_an_upload_with_the_inode_of_a_listed_file(void **state)
{
        upload_after_deletion(false);
}

static void old_data_stays_until_a_restarted_primary_has_scanned_all_files(void **state)
{
        use_file_events();
        play_crash(&p, 0);
        sh(0, FILM "; echo film >b/y");
        p.same = p.trusts = true;
        play_lead(&p, 0);
        look_into("b");
        play_follow(&p, 1);
        sh(1, "! grep -q film b/y");
        assert_true(primary_scan_full(&p.node[0].lead));
        finish();
}

static void the_fields_for_the_order_keep_their_format(void **state)
{
        static const char upload[] = "\0\1a\0\1f"
                                     "\0\0\0\0\2\0\0\0"
                                     "\0\0\0\0\0\0\0\0"
                                     "\0\0\0\0\0\0\0\7"
                                     "\0\0\0\0\0\0\0\5";
        static const char end[] = "\0\0\0\0\0\0\0\7"
                                  "\0\0\0\0\0\0\0\6"
                                  "\0\0\0\0\0\0\0\0\0"
                                  "\0\1";
        struct proto_changes_end e;
        struct proto_upload u;
        struct reader r;

        reader_init(&r, upload, sizeof(upload) - 1);
        proto_decode_upload(&r, &u);
        assert_true(!r.failed && u.inode == 7 && u.written_ns == 5);
        reader_init(&r, end, sizeof(end) - 1);
        proto_decode_changes_end(&r, &e);
        assert_true(!r.failed && e.version == 7 && !e.abridged && e.incomplete);
        reader_init(&r, "\0\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4", 17);
        assert_true(proto_decode_file_end(&r, &u.file.offset, &u.written_ns) && u.file.offset == 3 &&
                    u.written_ns == 4);
}

static void a_link_and_the_deletions_wait_for_the_target(void **state)
{
        change("ln -s b current");
        assert_true(change(FILM "; ln -s a/x other"));
        assert_false(change("ln -sfn a current; rm -r b; echo paid >order"));
        sh(1, "test -e current/y; test -e order; test -e other");
        finish();
}

static void a_link_waits_for_an_unpublished_file(void **state)
{
        begin_upload(UPLOAD);
        sh(0, "ln -s a current");
        look_into("");
        turn();
        sh(1, "test ! -L current || test -e current/upload");
        end_upload("true");
}

static void a_long_append_is_passed_and_counts_as_lag(void **state)
{
        change(FILM);
        finish();
        sh(1, "stat -c %i a/film >../inode");
        assert_false(change(FILM "; echo paid >b/order"));
        sh(1, "test -e b/order");
        finish();
        sh(1, "stat -c %i a/film | cmp - ../inode");
}

static void a_transfer_continues_after_growth_and_a_rename(void **state)
{
        change(FILM);
        change("mv a/film b/film");
        change("echo credits >>b/film");
        assert_int_equal(prefetch->end, 3 * MIB);
        change("printf header | dd of=b/film conv=notrunc status=none");
        finish();
}

static void too_many_new_files_count_as_lag(void **state)
{
        assert_false(change(
                "for i in $(seq 9); do head -c 2M /dev/urandom >a/$i; done; ln -s a/9 last; echo paid >order"));
        sh(1, "test -e order; test ! -L last");
        finish();
}

static void slices_keep_their_format(void **state)
{
        static const char slice[] = "\0\1a\0\1f"
                                    "\0\0\0\0\2\0\0\0"
                                    "\0\0\0\0\0\0\0\5"
                                    "\0\0\0\144";
        static const char changes[] = "\0\0\0\0\0\0\0\11"
                                      "\0"
                                      "\0\0\0\0"
                                      "\0\0\0\0\0\0\0\3"
                                      "\0\0\0\0\0\0\0\4"
                                      "\0\0\0\0"
                                      "\0\0\0\0"
                                      "\0\0\0\2";
        struct proto_changes_request a;
        struct proto_file_request g;
        struct reader r;

        reader_init(&r, slice, sizeof(slice) - 1);
        proto_decode_file_request(&r, &g);
        assert_true(!r.failed && g.offset == 5 && g.slice_ms == 100);
        reader_init(&r, changes, sizeof(changes) - 1);
        proto_decode_changes_request(&r, &a);
        assert_true(!r.failed && a.unfinished == 3 && a.transferring == 2 && PROTO_PROGRESS == 23);
}

static void the_announcement_keeps_its_format(void **state)
{
        static const char sample[] = "\0\1a\0\1f"
                                     "\0\0\0\0\2\0\0\0"
                                     "\0\0\0\0\0\0\0\0"
                                     "\0\0\0\0\0\0\0\7";
        struct proto_upload u;
        struct reader r;

        reader_init(&r, sample, sizeof(sample) - 1);
        proto_decode_upload(&r, &u);
        assert_true(!r.failed && reader_remaining(&r) == 0 && PROTO_UPLOAD == 22);
        assert_true(strcmp(u.file.dir, "a") == 0 && strcmp(u.file.name, "f") == 0);
        assert_true(u.file.size == 32 * MIB && u.inode == 7);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                TEST(only_the_rest_is_fetched_at_the_end),
                TEST(a_temporary_name_does_not_matter),
                TEST(a_rewritten_header_is_noticed),
                TEST(another_file_does_not_get_the_data),
                TEST(a_truncated_file_arrives),
                TEST(a_hole_ends_the_prefetch),
                TEST(other_changes_do_not_wait),
                TEST(a_rate_limit_is_not_spent_on_a_guess),
                TEST(a_new_file_delays_a_switchover_but_no_failover),
                TEST(a_failover_keeps_the_file_and_the_files_that_it_replaces),
                TEST(changes_to_existing_files_wait_and_count_as_lag),
                TEST(a_file_that_is_newer_than_the_large_one_can_change),
                TEST(a_change_waits_for_a_large_file_at_the_end_of_a_long_batch),
                TEST(two_replaced_files_do_not_wait_for_each_other),
                TEST(a_change_passes_an_upload_that_is_written_afterwards),
                TEST(a_change_waits_for_an_upload_with_the_inode_of_a_missing_file),
                TEST(a_change_waits_for_an_upload_with_the_inode_of_a_listed_file),
                TEST(old_data_stays_until_a_restarted_primary_has_scanned_all_files),
                cmocka_unit_test(the_fields_for_the_order_keep_their_format),
                TEST(a_link_and_the_deletions_wait_for_the_target),
                TEST(a_link_waits_for_an_unpublished_file),
                TEST(a_long_append_is_passed_and_counts_as_lag),
                TEST(a_transfer_continues_after_growth_and_a_rename),
                TEST(too_many_new_files_count_as_lag),
                TEST(the_list_of_uploads_keeps_its_format),
                cmocka_unit_test(slices_keep_their_format),
                cmocka_unit_test(the_announcement_keeps_its_format),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, nullptr, nullptr) : 77;
}
