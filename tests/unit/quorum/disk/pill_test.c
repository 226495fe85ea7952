#include "quorum/pill/format.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const uint8_t uuid[DISK_UUID_SIZE] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16};
static const uint8_t other_uuid[DISK_UUID_SIZE] = {9};
static struct disk_keys keys, others;
static uint8_t block[DISK_BLOCK_SIZE], whole[DISK_BLOCK_SIZE];

static int set_keys(void **state)
{
        uint8_t secret[DISK_KEY_SIZE] = {42};

        keys.count = others.count = 1;
        disk_key_derive(secret, "shop", keys.key[0]);
        disk_key_derive(secret, "bar", others.key[0]);
        return 0;
}

static struct pill_node_status sample_life(void)
{
        return (struct pill_node_status){.node = 2,
                                         .boot = {0xaa, 0xbb, 0xcc},
                                         .count = 0x1122334455667788,
                                         .watchdog = span_s(10),
                                         .taken = 77,
                                         .written = 1795000000};
}

static struct pill_table sample_pills(void)
{
        struct pill_table p = {.node = 1};

        p.to[2] = (struct poison_pill){.number = 77, .boot = {0xaa, 0xbb, 0xcc}, .written = 1795000001};
        p.to[DISK_NODES_MAX - 1] = (struct poison_pill){.number = UINT64_MAX, .boot = {1}};
        return p;
}

static enum disk_decode_result life_is(uint8_t node, const uint8_t *of, const struct disk_keys *with)
{
        struct pill_node_status l;

        return pill_status_decode(block, of, node, with, &l);
}

static void pill_round_trips(void **state)
{
        struct pill_node_status l = sample_life(), life;
        struct pill_table p = sample_pills(), pills;

        pill_status_encode(&l, uuid, &keys, block);
        assert_int_equal(pill_status_decode(block, uuid, 2, &keys, &life), DISK_OK);
        assert_int_equal(life.node, l.node);
        assert_memory_equal(life.boot, l.boot, PILL_BOOT_ID_SIZE);
        assert_int_equal(life.count, l.count);
        assert_int_equal(life.watchdog.us, l.watchdog.us);
        assert_int_equal(life.taken, l.taken);
        assert_int_equal(life.written, l.written);
        pill_table_encode(&p, uuid, &keys, block);
        assert_int_equal(pill_table_decode(block, uuid, 1, &keys, &pills), DISK_OK);
        for (size_t i = 0; i < DISK_NODES_MAX; i++) {
                assert_int_equal(pills.to[i].number, p.to[i].number);
                assert_memory_equal(pills.to[i].boot, p.to[i].boot, PILL_BOOT_ID_SIZE);
                assert_int_equal(pills.to[i].written, p.to[i].written);
        }
}

static void foreign_pill_is_refused(void **state)
{
        struct pill_node_status l = sample_life();
        struct pill_table pills;

        memset(block, 0, sizeof(block));
        assert_int_equal(life_is(2, uuid, &keys), DISK_BLANK);
        pill_status_encode(&l, uuid, &keys, block);
        assert_int_equal(life_is(1, uuid, &keys), DISK_FOREIGN_DATA);
        assert_int_equal(life_is(2, other_uuid, &keys), DISK_FOREIGN_DATA);
        assert_int_equal(life_is(2, uuid, &others), DISK_AUTH_FAILED);
        assert_int_equal(pill_table_decode(block, uuid, 2, &keys, &pills), DISK_FOREIGN_DATA);
        memcpy(whole, block, sizeof(block));
        for (size_t at = 5; at < DISK_BLOCK_SIZE; at += 7) {
                memcpy(block, whole, sizeof(block));
                block[at] ^= 1;
                assert_int_not_equal(life_is(2, uuid, &keys), DISK_OK);
        }
        memcpy(block, whole, sizeof(block));
        block[4]++;
        assert_int_equal(life_is(2, uuid, &keys), DISK_NEWER_FORMAT);
}

static void pill_blocks_do_not_overlap(void **state)
{
        for (uint8_t i = 0; i < DISK_NODES_MAX; i++) {
                assert_true(pill_status_offset(i) >= disk_record_offset(i, 1) + DISK_RECORD_SIZE);
                assert_int_equal(pill_table_offset(i), pill_status_offset(i) + DISK_BLOCK_SIZE);
                assert_true(pill_table_offset(i) + DISK_BLOCK_SIZE <= DISK_REQUIRED_SIZE(i + 1));
                for (uint8_t j = 0; j < DISK_NODES_MAX; j++)
                        assert_true(i == j ||
                                    pill_status_offset(i) >= disk_message_offset(i, j) + DISK_MESSAGE_SIZE ||
                                    pill_table_offset(i) + DISK_BLOCK_SIZE <= disk_message_offset(i, j));
        }
}

static void compare_golden(const char *name)
{
        char path[512];
        uint8_t file[DISK_BLOCK_SIZE];

        snprintf(path, sizeof(path), GOLDEN "/%s", name);
        FILE *f = fopen(path, "rb");
        assert_non_null(f);
        assert_int_equal(fread(file, 1, sizeof(file), f), sizeof(file));
        fclose(f);
        assert_memory_equal(file, block, sizeof(file));
}

static void encoding_is_unchanged(void **state)
{
        struct pill_node_status l = sample_life();
        struct pill_table p = sample_pills();

        pill_status_encode(&l, uuid, &keys, block);
        compare_golden("life");
        pill_table_encode(&p, uuid, &keys, block);
        compare_golden("pills");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(pill_round_trips),
                cmocka_unit_test(foreign_pill_is_refused),
                cmocka_unit_test(pill_blocks_do_not_overlap),
                cmocka_unit_test(encoding_is_unchanged),
        };

        return cmocka_run_group_tests(tests, set_keys, nullptr);
}
