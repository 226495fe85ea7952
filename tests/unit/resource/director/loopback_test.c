/* The real server's own side, in a network of the test's own. Skipped without root. */
#include "director/loopback_vip.h"

#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[] = "/tmp/haven-loopback-XXXXXX", keep[64];

static struct loopback_vip loopback(const char *ip, const char *device)
{
        struct loopback_vip l = {.state_path = keep, .device = device, .user = ip};

        assert_int_equal(ip_parse(ip, &l.ip), 0);
        return l;
}

static void set_to(const char *name, long value)
{
        char path[128];

        snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s", name);
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fprintf(file, "%ld\n", value);
        assert_int_equal(fclose(file), 0);
}

static long value_of(const char *name)
{
        char path[128];
        long value = -1;

        snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s", name);
        FILE *file = fopen(path, "r");
        assert_non_null(file);
        assert_int_equal(fscanf(file, "%ld", &value), 1);
        fclose(file);
        return value;
}

static void assert_is(const char *scope, long ignore, long announce)
{
        char name[64];

        snprintf(name, sizeof(name), "%s/arp_ignore", scope);
        assert_int_equal(value_of(name), ignore);
        snprintf(name, sizeof(name), "%s/arp_announce", scope);
        assert_int_equal(value_of(name), announce);
}

static void set(const struct loopback_vip *l, int expected)
{
        char why[LOOPBACK_MESSAGE_SIZE];
        int r = loopback_vip_add(l, why);

        if (r != expected)
                fail_msg("loopback_set: %d, %s", r, why);
        assert_true(loopback_vip_exists(l));
}

static void clear(const struct loopback_vip *l)
{
        char why[LOOPBACK_MESSAGE_SIZE];
        int r = loopback_vip_remove(l, why);

        if (r != 0)
                fail_msg("loopback_clear: %d, %s", r, why);
        assert_false(loopback_vip_exists(l));
}

static void begin(long ignore, long announce)
{
        set_to("all/arp_ignore", ignore);
        set_to("all/arp_announce", announce);
}

static void test_original_sysctls_are_restored(void **state)
{
        static const long found[][2] = {{0, 0}, {0, 1}, {1, 0}, {2, 2}, {8, 1}};
        struct loopback_vip l = loopback("10.9.9.9", "");

        for (size_t i = 0; i < sizeof(found) / sizeof(found[0]); i++) {
                begin(found[i][0], found[i][1]);
                assert_false(loopback_vip_exists(&l));
                set(&l, 1);
                set(&l, 0);
                assert_is("all", found[i][0] ? found[i][0] : 1, 2);
                clear(&l);
                clear(&l);
                assert_is("all", found[i][0], found[i][1]);
                assert_int_equal(access(keep, F_OK), -1);
        }
}

static void test_the_last_user_restores(void **state)
{
        struct loopback_vip one = loopback("10.9.9.1", ""), two = loopback("10.9.9.2", ""),
                            six = loopback("fd00::9", ""), quiet = loopback("10.9.9.3", "lo");

        begin(0, 1);
        set(&one, 1);
        set(&two, 1);
        set(&six, 1);
        set(&quiet, 1);
        assert_is("lo", 1, 2);
        clear(&one);
        assert_is("all", 1, 2);
        assert_true(loopback_vip_exists(&two));
        clear(&quiet);
        assert_is("lo", 0, 0);
        clear(&two);
        assert_is("all", 0, 1);
        assert_true(loopback_vip_exists(&six));
        clear(&six);
}

static void test_external_changes_are_repaired(void **state)
{
        struct loopback_vip l = loopback("10.9.9.9", "");

        begin(0, 0);
        set(&l, 1);
        begin(0, 2);
        set(&l, 1);
        assert_is("all", 1, 2);
        assert_int_equal(system("ip addr flush dev lo"), 0);
        assert_false(loopback_vip_exists(&l));
        set(&l, 1);
        clear(&l);
        assert_is("all", 0, 0);
}

static void test_foreign_address_is_preserved(void **state)
{
        struct loopback_vip l = loopback("10.9.9.9", "");

        begin(1, 1);
        assert_int_equal(system("ip addr add 10.9.9.9/32 dev lo"), 0);
        clear(&l);
        assert_is("all", 1, 1);
        assert_int_equal(system("ip addr show dev lo | grep -q 10.9.9.9/32"), 0);
        assert_int_equal(system("ip addr del 10.9.9.9/32 dev lo"), 0);
}

static void test_missing_interface_is_reported(void **state)
{
        struct loopback_vip l = loopback("10.9.9.9", "none0");
        char why[LOOPBACK_MESSAGE_SIZE];

        begin(0, 0);
        assert_int_equal(loopback_vip_add(&l, why), -ENOENT);
        assert_string_equal(
                why,
                "cannot read net.ipv4.conf.none0.arp_ignore: No such file or directory; haven needs this sysctl to hide the virtual IP from ARP; check that the interface exists");
        assert_false(loopback_vip_exists(&l));
}

static int end(void **state)
{
        unlink(keep);
        return rmdir(directory);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_original_sysctls_are_restored),
                cmocka_unit_test(test_the_last_user_restores),
                cmocka_unit_test(test_external_changes_are_repaired),
                cmocka_unit_test(test_foreign_address_is_preserved),
                cmocka_unit_test(test_missing_interface_is_reported),
        };

        if (geteuid() != 0) {
                puts("SKIP: an interface's addresses need root");
                return 77;
        }
        if (unshare(CLONE_NEWNET) == -1) {
                perror("SKIP: no network of our own");
                return 77;
        }
        if (system("ip link set lo up") != 0 || !mkdtemp(directory))
                return 1;
        snprintf(keep, sizeof(keep), "%s/realserver", directory);
        return cmocka_run_group_tests(tests, nullptr, end);
}
