/* The node's history on disk: what a restart, a full file and a power cut leave of it. */
#include "api/journal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[64], path[128], old_path[128];

static struct {
        int count;
        uint64_t first, last;
        bool ordered;
        struct view_event event; /* the last */
} seen;

static void on_event(void *user, const struct view_event *e)
{
        seen.ordered = seen.ordered && (seen.count == 0 || e->number > seen.last);
        if (seen.count == 0)
                seen.first = e->number;
        seen.last = e->number;
        seen.event = *e;
        seen.count++;
}

static void read_events(struct journal *j, uint64_t after, int count)
{
        memset(&seen, 0, sizeof(seen));
        seen.ordered = true;
        journal_read(j, after, count, on_event, nullptr);
        assert_true(seen.ordered);
}

static struct journal *opened(void)
{
        struct journal *j;

        assert_int_equal(journal_open(path, &j), 0);
        return j;
}

static uint64_t append(struct journal *j, const char *text)
{
        struct view_event e;

        assert_int_equal(journal_append(j,
                                        &(struct journal_entry){.wall_us = 1700000000000000,
                                                                .kind = "node-down",
                                                                .code = "node-unreachable",
                                                                .subject = "beta",
                                                                .text = text},
                                        &e),
                         0);
        return e.number;
}

/* On the disk, and read back from there. */
static struct journal *reopened(struct journal *j)
{
        journal_close(j);
        return opened();
}

static void damage(const char *bytes)
{
        FILE *f = fopen(path, "a");

        fputs(bytes, f);
        fclose(f);
}

static off_t size_of(const char *file)
{
        struct stat st;

        return stat(file, &st) == 0 ? st.st_size : -1;
}

static int fresh(void **state)
{
        strcpy(directory, "/tmp/haven-journal-XXXXXX");
        if (!mkdtemp(directory))
                return -1;
        snprintf(path, sizeof(path), "%s/events.log", directory);
        snprintf(old_path, sizeof(old_path), "%s/events.log.old", directory);
        return 0;
}

static int swept(void **state)
{
        unlink(path);
        unlink(old_path);
        rmdir(directory);
        return 0;
}

static void events_are_read_back(void **state)
{
        struct journal *j = opened();

        read_events(j, 0, 10);
        assert_int_equal(seen.count, 0);
        assert_int_equal(append(j, "silent on 2 links\nand \"gone\" caf\xc3\xa9"), 1);
        read_events(j, 0, 10);
        assert_int_equal(seen.count, 1);
        assert_string_equal(seen.event.kind, "node-down");
        assert_string_equal(seen.event.subject, "beta");
        assert_string_equal(seen.event.text, "silent on 2 links\nand \"gone\" caf\xc3\xa9");
        assert_int_equal(seen.event.wall_us, 1700000000000000);
        journal_close(j);
}

static void numbering_continues_after_restart(void **state)
{
        struct journal *j = opened();

        append(j, "one");
        append(j, "two");
        j = reopened(j);
        assert_int_equal(append(j, "three"), 3);
        read_events(j, 0, 10);
        assert_int_equal(seen.count, 3);
        journal_close(j);
}

static void events_are_selected_by_count_and_number(void **state)
{
        struct journal *j = opened();

        for (int i = 0; i < 50; i++)
                append(j, "x");
        read_events(j, 0, 7);
        assert_int_equal(seen.first, 44);
        assert_int_equal(seen.last, 50);
        read_events(j, 47, 20);
        assert_int_equal(seen.first, 48);
        assert_int_equal(seen.count, 3);
        read_events(j, 50, 20);
        assert_int_equal(seen.count, 0);
        read_events(j, 0, 0);
        assert_int_equal(seen.count, 0);
        read_events(j, 0, -1);
        assert_int_equal(seen.count, 0);
        journal_close(j);
}

static void partial_line_loses_only_one_event(void **state)
{
        struct journal *j = opened();

        append(j, "one");
        journal_close(j);
        damage("{\"number\":2,\"wall_us\":17000");
        j = opened();
        assert_int_equal(append(j, "after"), 2);
        append(j, "more");
        read_events(j, 0, 10);
        assert_int_equal(seen.count, 3);
        assert_string_equal(seen.event.text, "more");
        journal_close(j);
}

static void garbage_is_skipped(void **state)
{
        struct journal *j = opened();

        append(j, "one");
        journal_close(j);
        FILE *f = fopen(path, "a");
        for (int i = 0; i < 4096; i++)
                fputc(0, f);
        fputs("\n\n[1,2]\n{\"number\":\"x\"}\nnonsense\n", f);
        fclose(f);
        j = opened();
        assert_int_equal(append(j, "two"), 2);
        read_events(j, 0, 10);
        assert_int_equal(seen.count, 2);
        journal_close(j);
}

/* Opened anew now and then, so that no more wait for the disk than may. */
static struct journal *filled(struct journal *j, const char *text, int count, uint64_t *ret_last)
{
        for (int i = 0; i < count; i++) {
                *ret_last = append(j, text);
                if (i % 500 == 499)
                        j = reopened(j);
        }
        return reopened(j);
}

static void full_file_is_rotated_and_still_read(void **state)
{
        struct journal *j = opened();
        char text[320];
        uint64_t last = 0;

        memset(text, 'x', sizeof(text) - 1);
        text[sizeof(text) - 1] = '\0';
        while (size_of(old_path) == -1)
                j = filled(j, text, 100, &last);
        assert_true(size_of(old_path) <= JOURNAL_SIZE_MAX);
        assert_true(size_of(path) < 100 * 500);
        read_events(j, 0, 10);
        assert_int_equal(seen.count, 10);
        assert_int_equal(seen.first, last - 9);
        assert_int_equal(seen.last, last);
        read_events(j, 0, 100000);
        assert_int_equal(seen.count, JOURNAL_READ_MAX);
        assert_int_equal(seen.last, last);

        /* a second time: the old file is replaced, the whole stays bounded */
        j = filled(j, text, 6000, &last);
        assert_true(size_of(old_path) + size_of(path) <= 2 * JOURNAL_SIZE_MAX);
        journal_close(j);

        /* numbers go on even if the current file is lost */
        unlink(path);
        j = opened();
        assert_true(append(j, "x") > last / 2);
        journal_close(j);
}

static size_t in_use(void)
{
        struct mallinfo2 all = mallinfo2();

        return all.uordblks + all.hblkhd;
}

static void memory_use_is_bounded(void **state)
{
        struct journal *j = opened();
        struct view_event e;
        size_t most = 0;

        for (int i = 1; i <= 8 * JOURNAL_READ_MAX; i++) {
                (void)journal_append(
                        j,
                        &(struct journal_entry){.wall_us = i,
                                                .kind = "group-moved",
                                                .code = "group-assigned",
                                                .subject = "web",
                                                .text = "alpha -> beta, as ordered (epoch 7.129)"},
                        &e);
                if (i == 3 * JOURNAL_READ_MAX)
                        most = in_use();
        }
        assert_true(in_use() <= most);
        journal_close(j);
}

/* A pipe that nobody empties stands for the disk. */
static void hung_disk_does_not_block(void **state)
{
        char text[320];
        int error = 0;

        assert_int_equal(mkfifo(path, 0600), 0);
        int disk = open(path, O_RDWR | O_NONBLOCK);
        while (write(disk, "x", 1) == 1)
                ;
        struct journal *j = opened();
        memset(text, 'x', sizeof(text) - 1);
        text[sizeof(text) - 1] = '\0';
        for (int i = 1; i <= 5000; i++) {
                struct view_event e;
                error = journal_append(j,
                                       &(struct journal_entry){.wall_us = i,
                                                               .kind = "node-down",
                                                               .code = "node-unreachable",
                                                               .subject = "beta",
                                                               .text = text},
                                       &e);
                assert_int_equal(e.number, i);
        }
        assert_int_equal(error, -EAGAIN); /* whoever keeps the log is told */
        read_events(j, 0, 100000);
        assert_int_equal(seen.count, JOURNAL_READ_MAX);
        assert_int_equal(seen.last, 5000);
        read_events(j, 4998, 10);
        assert_int_equal(seen.count, 2);
        journal_close(j);
        close(disk);
}

static void foreign_file_does_not_prevent_startup(void **state)
{
        FILE *f = fopen(path, "w");

        for (int i = 0; i < 3 * 1024 * 1024; i++)
                fputc('x', f);
        fclose(f);
        struct journal *j = opened();
        assert_int_equal(append(j, "one"), 1);
        j = reopened(j);
        assert_int_equal(size_of(old_path), 3 * 1024 * 1024);
        read_events(j, 0, 5);
        assert_int_equal(seen.count, 1);
        journal_close(j);
}

static void invalid_bytes_are_sanitized(void **state)
{
        struct journal *j = opened();
        char text[400];

        memset(text, '\x01', sizeof(text) - 1);
        text[sizeof(text) - 1] = '\0';
        append(j, text);
        append(j, "\xff\xfe");
        read_events(j, 0, 10);
        assert_int_equal(seen.count, 2);
        assert_string_equal(seen.event.text, "??");
        journal_close(j);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, fresh, swept)

int main(void)
{
        signal(SIGPIPE, SIG_IGN); /* as the core does */
        const struct CMUnitTest tests[] = {
                TEST(events_are_read_back),
                TEST(numbering_continues_after_restart),
                TEST(events_are_selected_by_count_and_number),
                TEST(partial_line_loses_only_one_event),
                TEST(garbage_is_skipped),
                TEST(full_file_is_rotated_and_still_read),
                TEST(memory_use_is_bounded),
                TEST(hung_disk_does_not_block),
                TEST(foreign_file_does_not_prevent_startup),
                TEST(invalid_bytes_are_sanitized),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
