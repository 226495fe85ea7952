/* haven-fence-disk, with this test in the place of the node that it gives a pill. */
#include "quorum/disk/device.h"
#include "quorum/pill/format.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#define TARGET 1

static char path[] = "/tmp/haven-pill-XXXXXX", lock[64];
static struct disk_device area;
static struct disk_header header = {.uuid = {7}, .cluster = "shop", .node_count = 2};
static struct disk_keys keys = {.count = 1, .key = {{42}}};
static struct pill_node_status life;
static alignas(DISK_BLOCK_SIZE) uint8_t block[DISK_BLOCK_SIZE];

static int make_area(void **state)
{
        char why[DISK_ERROR_SIZE];
        int fd = mkstemp(path);

        if (fd == -1 || ftruncate(fd, (off_t)DISK_REQUIRED_SIZE(2)) == -1)
                return -1;
        close(fd);
        snprintf(lock, sizeof(lock), "%s.lock", path);
        if (disk_device_open(&area, path, true, why) != 0)
                return -1;
        disk_header_encode(&header, block);
        return disk_device_write(&area, 0, block, sizeof(block));
}

static int remove_area(void **state)
{
        disk_device_close(&area);
        unlink(path);
        unlink(lock);
        return 0;
}

static void live(span watchdog, uint64_t taken, uint8_t boot)
{
        life = (struct pill_node_status){.node = TARGET,
                                         .boot = {boot},
                                         .count = life.count + 1,
                                         .watchdog = watchdog,
                                         .taken = taken};
        pill_status_encode(&life, header.uuid, &keys, block);
        assert_int_equal(disk_device_write(&area, pill_status_offset(TARGET), block, sizeof(block)), 0);
}

static struct poison_pill given(void)
{
        struct pill_table pills;

        assert_int_equal(disk_device_read(&area, pill_table_offset(0), block, sizeof(block)), 0);
        if (pill_table_decode(block, header.uuid, 0, &keys, &pills) != DISK_OK)
                return (struct poison_pill){.number = 0};
        return pills.to[TARGET];
}

/* The agent at work; its last words go to `said`. */
static FILE *begin(int timeout_ms)
{
        char command[1024], hex[2 * DISK_KEY_SIZE + 1] = "2a";

        memset(hex + 2, '0', sizeof(hex) - 3);
        snprintf(
                command, sizeof(command),
                "printf 'action=off\ndevice=%s\ncluster=shop\nnodes=2\nself=0\nslot=%d\nlock=%s\nreset_ms=0\n"
                "timeout_ms=%d\nseal=%s\nnodename=beta\n' | " PROGRAM,
                path, TARGET, lock, timeout_ms, hex);
        return popen(command, "r");
}

static int end(FILE *agent, char said[static 256])
{
        said[0] = '\0';
        while (fgets(said, 256, agent))
                ;
        return WEXITSTATUS(pclose(agent));
}

static void wait_for_the_pill(void)
{
        for (int i = 0; i < 3000 && given().number == 0; i++)
                nanosleep(&(struct timespec){.tv_nsec = 10000000}, nullptr);
        assert_int_not_equal(given().number, 0);
        assert_memory_equal(given().boot, life.boot, PILL_BOOT_ID_SIZE);
}

static void acknowledged_pill_succeeds_after_the_watchdog_timeout(void **state)
{
        char said[256];

        live(span_s(1), 0, 1);
        FILE *agent = begin(60000);
        wait_for_the_pill();
        instant taken = instant_now();
        live(span_s(1), given().number, 1);
        assert_int_equal(end(agent, said), 0);
        assert_non_null(strstr(said, "its watchdog has expired"));
        assert_true(span_between(taken, instant_now()).us >= span_s(1).us);
}

static void new_boot_confirms_fencing_at_once(void **state)
{
        char said[256];

        live(span_s(1000), 0, 2);
        FILE *agent = begin(3000000);
        wait_for_the_pill();
        live(span_s(1000), 0, 2);
        nanosleep(&(struct timespec){.tv_sec = 1}, nullptr); /* it looks five times */
        live(span_s(1000), 0, 3);
        assert_int_equal(end(agent, said), 0);
        assert_non_null(strstr(said, "has rebooted"));
}

/* What stands there may be of a boot before the one that runs: that it took a pill says nothing of now. */
static void acknowledgment_of_an_earlier_boot_is_ignored(void **state)
{
        char said[256];

        live(span_s(1), 7, 6);
        assert_int_equal(end(begin(8200), said), 1);
        assert_non_null(strstr(said, "did not accept the poison pill"));
}

/* Its watchdog was lost after the pill was given. */
static void acknowledgment_without_a_watchdog_is_insufficient(void **state)
{
        char said[256];

        live(span_s(1), 0, 9);
        FILE *agent = begin(8500);
        wait_for_the_pill();
        live(SPAN_ZERO, given().number, 9);
        assert_int_equal(end(agent, said), 1);
}

/* Nor does the first word of a boot that may have run all the time. */
static void first_disk_access_does_not_confirm_fencing(void **state)
{
        char said[256];

        live(span_s(1), 0, 7);
        FILE *agent = begin(60000);
        wait_for_the_pill();
        live(span_s(1), 0, 8);
        assert_int_equal(end(agent, said), 1);
        assert_non_null(strstr(said, "addressed to a different boot"));
        assert_int_equal(given().number, 0);
}

/* Silence proves nothing. */
static void unacknowledged_pill_is_withdrawn(void **state)
{
        char said[256];

        live(span_s(1), 0, 4);
        assert_int_equal(end(begin(8200), said), 1);
        assert_non_null(strstr(said, "did not accept the poison pill"));
        assert_int_equal(given().number, 0);
}

static void no_pill_is_written_without_a_watchdog(void **state)
{
        char said[256];

        live(SPAN_ZERO, 0, 5);
        assert_int_equal(end(begin(60000), said), 1);
        assert_non_null(strstr(said, "no armed watchdog"));
        live(span_s(100), 0, 5);
        assert_int_equal(end(begin(60000), said), 1);
        assert_non_null(strstr(said, "set the timeout of the fence device"));
        assert_int_equal(given().number, 0);
}

static void the_area_records_whether_it_bypasses_the_page_cache(void **state)
{
        assert_int_equal(area.direct, (fcntl(area.fd, F_GETFL) & O_DIRECT) != 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(no_pill_is_written_without_a_watchdog),
                cmocka_unit_test(acknowledged_pill_succeeds_after_the_watchdog_timeout),
                cmocka_unit_test(unacknowledged_pill_is_withdrawn),
                cmocka_unit_test(new_boot_confirms_fencing_at_once),
                cmocka_unit_test(acknowledgment_of_an_earlier_boot_is_ignored),
                cmocka_unit_test(acknowledgment_without_a_watchdog_is_insufficient),
                cmocka_unit_test(first_disk_access_does_not_confirm_fencing),
                cmocka_unit_test(the_area_records_whether_it_bypasses_the_page_cache),
        };

        return cmocka_run_group_tests(tests, make_area, remove_area);
}
