/* Long tables of the kernel, read while others change them. Needs root; skipped otherwise. */

#include "lab.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define ADDRESSES 2000 /* many answers of the kernel, each of which may find another table */
#define READINGS  30

static struct netlink_address restless(void)
{
        struct netlink_address a = {.prefix = 32, .ifindex = 1, .valid_s = NETLINK_INFINITE_LIFETIME};

        assert_int_equal(ip_parse("10.6.0.1", &a.ip), 0);
        return a;
}

/* Comes and goes until it is ended. */
static pid_t begin_changes(void)
{
        const struct netlink_address a = restless();
        pid_t child = fork();
        struct netlink n;

        if (child != 0)
                return child;
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        int r = netlink_open(&n);
        while (r == 0) {
                r = netlink_address_set(&n, &a);
                if (r == 0)
                        r = netlink_address_remove(&n, &a.ip, a.prefix, a.ifindex);
                usleep(500);
        }
        _exit(1);
}

static void changing_table_is_read_completely(void **state)
{
        struct netlink n;

        here("for i in $(seq 0 %d); do echo addr add 10.7.$((i / 250)).$((i %% 250 + 1))/32 dev lo; done | "
             "ip -batch -",
             ADDRESSES - 1);
        assert_int_equal(netlink_open(&n), 0);
        pid_t others = begin_changes();
        for (int i = 0; i < READINGS; i++) {
                struct interfaces all = {0};
                int r = netlink_dump(&n, RTM_GETADDR, interfaces_on_message, &all);
                assert_true(r == 0 || r == -EAGAIN);
                assert_true(all.addresses.count >= ADDRESSES);
                interfaces_free(&all);
        }
        kill(others, SIGKILL);
        waitpid(others, nullptr, 0);
        netlink_close(&n);
}

/* Whoever gives up in the middle leaves the socket as good as before. */
static int gives_up(const struct nlmsghdr *message, void *user)
{
        errno = ENOMEM;
        return MNL_CB_ERROR;
}

static void dump_succeeds_after_an_aborted_dump(void **state)
{
        struct interfaces all = {0};
        struct netlink n;

        assert_int_equal(netlink_open(&n), 0);
        assert_int_equal(netlink_dump(&n, RTM_GETADDR, gives_up, nullptr), -ENOMEM);
        assert_int_equal(netlink_dump(&n, RTM_GETADDR, interfaces_on_message, &all), 0);
        assert_true(all.addresses.count >= ADDRESSES);
        interfaces_free(&all);
        netlink_close(&n);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(changing_table_is_read_completely),
                cmocka_unit_test(dump_succeeds_after_an_aborted_dump),
        };
        const char *why;

        if (!lab_open(&why)) {
                printf("skipped: %s\n", why);
                return 77;
        }
        int r = cmocka_run_group_tests(tests, nullptr, nullptr);
        lab_close();
        return r;
}
