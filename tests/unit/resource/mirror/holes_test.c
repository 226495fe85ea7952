/* A sparse file is the same content as one with zeros, also for nodes of a release that reads them. */
#include "mirror/fs/sparse.h"
#include "mirror/net/chunk.h"

#include "base/text.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define SIZE (9 << 20)
#define MOST 1000

static const uint8_t seed[HASH_SEED_SIZE] = {7};

struct list {
        size_t count;
        struct chunk chunk[MOST];
};

static int open_file(void)
{
        const char *tmp = getenv("TMPDIR");
        char path[300];

        text_format(path, sizeof(path), "%s/haven-holes-XXXXXX", tmp ? tmp : "/tmp");
        int fd = mkostemp(path,
                          O_CLOEXEC); /* where containers lie, not every kernel has files without a name */
        assert_int_not_equal(fd, -1);
        unlink(path);
        assert_int_equal(ftruncate(fd, SIZE), 0);
        return fd;
}

/* Where neither pages nor pieces begin; the last one has a hole before and behind it. */
static void write_data(int fd)
{
        static const off_t at[] = {5000, 300000, (2 << 20) - 1, 7000001};
        uint8_t bytes[50000];

        for (size_t i = 0; i < sizeof(bytes); i++)
                bytes[i] = (uint8_t)(i * i >> 3);
        for (size_t i = 0; i < ARRAY_SIZE(at); i++)
                assert_int_equal(pwrite(fd, bytes, sizeof(bytes), at[i]), sizeof(bytes));
}

static bool keep(void *user, const struct chunk *c)
{
        struct list *l = user;

        assert_true(l->count < MOST);
        memcpy(l->chunk[l->count].hash, c->hash, MIRROR_HASH_SIZE);
        l->chunk[l->count].offset = c->offset;
        l->chunk[l->count].zero = c->zero;
        l->chunk[l->count++].size = c->size;
        return true;
}

static void holes_are_cut_as_zeros(void **state)
{
        static uint8_t zeros[1 << 20];
        static struct list sparse, dense;
        int a = open_file(), b = open_file();

        for (off_t at = 0; at < SIZE; at += (off_t)sizeof(zeros))
                assert_int_equal(pwrite(b, zeros, sizeof(zeros), at), sizeof(zeros));
        write_data(a);
        write_data(b);
        assert_true(chunk_split_file(a, SIZE, 0, seed, nullptr, keep, &sparse));
        assert_true(chunk_split_file(b, SIZE, 0, seed, nullptr, keep, &dense));
        assert_int_equal(sparse.count, dense.count);
        assert_memory_equal(sparse.chunk, dense.chunk, sizeof(sparse.chunk));
        close(a);
        close(b);
}

static void a_hole_ends_where_the_file_does(void **state)
{
        int fd = open_file();

        assert_int_equal(sparse_hole_end(fd, 0, SIZE), SIZE);
        assert_int_equal(sparse_hole_end(fd, 0, SIZE / 2), SIZE / 2);
        assert_int_equal(ftruncate(fd, 4096), 0);
        assert_int_equal(sparse_hole_end(fd, 0, SIZE), 4096);
        assert_int_equal(sparse_hole_end(fd, 8192, SIZE), 8192);
        close(fd);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(holes_are_cut_as_zeros),
                cmocka_unit_test(a_hole_ends_where_the_file_does),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
