/* A replica fetches a large file while it is being written, and uses the data only if it turns out to be the published content. */
#include "scene.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/mirror/primary/upload.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIB (1 << 20)

static struct prefetch *const prefetch = &p.node[1].follow.prefetch;
static int writer;

static uint64_t bytes_written(void)
{
        char text[512] = "";

        assert_true(file_read("/proc/thread-self/io", text, sizeof(text) - 1) > 0);
        return strtoull(strstr(text, "wchar:") + 6, NULL, 10);
}

static void turn(void)
{
        assert_int_equal(replica_pull_changes(&p.node[1].follow), 0);
}

/* The file a/upload stays open, and the replica fetches as much of it as it wants. */
static void begin_upload(const char *command)
{
        play_level(&p);
        writer = openat(p.node[0].m.tree.root, "a/upload", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        assert_true(writer >= 0);
        sh(0, command);
        look_into("a");
        do
                turn();
        while (prefetch_is_due(prefetch));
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
        assert_int_equal(prefetch->size, 33 * MIB);
        assert_in_range(end_upload("head -c 1000001 /dev/urandom >>a/upload"), 1000001, 2 * MIB);
        assert_int_equal(prefetch->size, 0);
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
        assert_in_range(prefetch->size, 1, 3 * MIB);
        end_upload("true");
}

static void other_changes_do_not_wait(void **state)
{
        play_level(&p);
        writer = openat(p.node[0].m.tree.root, "a/upload", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        sh(0, UPLOAD "; echo news >a/news");
        look_into("a");
        turn();
        assert_true(has(1, "news", true));
        assert_in_range(prefetch->size, 1, MIB);
        replica_disconnect_primary(&p.node[1].follow);
        assert_int_equal(prefetch->size, 0);
        close(writer);
}

static void a_rate_limit_is_not_spent_on_a_guess(void **state)
{
        mirror_server_set_rate_limit(p.node[0].m.server, 1 << 30);
        begin_upload(UPLOAD);
        assert_int_equal(prefetch->size, 0);
        close(writer);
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
                cmocka_unit_test(the_announcement_keeps_its_format),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, NULL, NULL) : 77;
}
