#include "state/supervisor_ipc.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/timerfd.h>
#include <unistd.h>

static struct shared_state *fresh(int *ret_fd)
{
        struct shared_state *l;

        assert_int_equal(shared_state_create(7, &l, ret_fd), 0);
        return l;
}

/* Every state, every transition: whether it is made, and what comes of it. */
static const struct {
        enum shared_entry_state from;
        enum { HOLD, BEGIN, FREE } verb;
        bool done;
        enum shared_entry_state to;
} transitions[] = {
        {SHARED_ENTRY_FREE, HOLD, true, SHARED_ENTRY_HELD},
        {SHARED_ENTRY_FREE, BEGIN, false, SHARED_ENTRY_FREE},
        {SHARED_ENTRY_FREE, FREE, false, SHARED_ENTRY_FREE},
        {SHARED_ENTRY_HELD, HOLD, true, SHARED_ENTRY_HELD}, /* the same epoch: it is held */
        {SHARED_ENTRY_HELD, BEGIN, true, SHARED_ENTRY_RELEASING},
        {SHARED_ENTRY_HELD, FREE, false, SHARED_ENTRY_HELD},
        {SHARED_ENTRY_RELEASING, HOLD, false, SHARED_ENTRY_RELEASING}, /* nothing revives it */
        {SHARED_ENTRY_RELEASING, BEGIN, false, SHARED_ENTRY_RELEASING},
        {SHARED_ENTRY_RELEASING, FREE, true, SHARED_ENTRY_FREE},
};

static void group_makes_only_valid_transitions(void **state)
{
        for (size_t i = 0; i < sizeof(transitions) / sizeof(transitions[0]); i++) {
                int fd;
                struct shared_state *l = fresh(&fd);
                struct shared_group *g = shared_group_find_or_add(l, 42);
                struct epoch e = {3, 5};
                bool done = false;

                g->epoch_term = e.term;
                g->epoch_n = e.n;
                atomic_store(&g->state, transitions[i].from);
                switch (transitions[i].verb) {
                case HOLD: done = shared_group_mark_held(l, g, e); break;
                case BEGIN: done = shared_group_begin_release(g); break;
                case FREE: done = shared_group_mark_free(g); break;
                }
                assert_int_equal(done, transitions[i].done);
                assert_int_equal(shared_entry_get_state(&g->state), transitions[i].to);
                shared_state_unmap(l);
                close(fd);
        }
}

static void address_makes_only_valid_transitions(void **state)
{
        for (size_t i = 0; i < sizeof(transitions) / sizeof(transitions[0]); i++) {
                int fd;
                struct shared_state *l = fresh(&fd);
                struct shared_address *a = &l->address[0];
                bool done = false;

                assert_int_equal(ip_parse_prefix("10.0.0.1/24", &a->ip, &a->prefix), 0);
                a->ifindex = 3;
                atomic_store(&a->state, transitions[i].from);
                switch (transitions[i].verb) {
                case HOLD: done = shared_address_mark_held(l, &a->ip, 24, 3) != nullptr; break;
                case BEGIN: done = shared_address_begin_release(a); break;
                case FREE: done = shared_address_mark_free(a); break;
                }
                assert_int_equal(done, transitions[i].done);
                assert_int_equal(shared_entry_get_state(&a->state), transitions[i].to);
                shared_state_unmap(l);
                close(fd);
        }
}

static void a_released_epoch_is_never_held_again(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        struct shared_group *g = shared_group_find_or_add(l, 42);

        assert_true(shared_group_mark_held(l, g, (struct epoch){2, 9}));
        assert_false(
                shared_group_mark_held(l, g, (struct epoch){2, 10})); /* another epoch, and not released */
        assert_true(shared_group_begin_release(g));
        assert_int_equal(shared_group_last_ended_epoch(g).n, 9);
        assert_true(shared_group_mark_free(g));
        assert_false(shared_group_mark_held(l, g, (struct epoch){2, 9}));
        assert_false(shared_group_mark_held(l, g, (struct epoch){1, 100}));
        assert_true(shared_group_mark_held(l, g, (struct epoch){2, 10}));
        shared_state_unmap(l);
        close(fd);
}

static void a_release_counts_as_sealed_before_the_seal_is_written(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        struct shared_group *g = shared_group_find_or_add(l, 42);

        /* the releaser died between its two stores */
        assert_true(shared_group_mark_held(l, g, (struct epoch){2, 9}));
        atomic_store(&g->state, SHARED_ENTRY_RELEASING);
        assert_int_equal(g->sealed_n, 0);
        assert_int_equal(shared_group_last_ended_epoch(g).n, 9);
        assert_true(shared_group_mark_free(g));
        assert_int_equal(g->sealed_n, 9);
        shared_state_unmap(l);
        close(fd);
}

static void a_hold_wakes_the_supervisor(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        eventfd_t count;
        struct ip ip;

        l->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        assert_int_equal(eventfd_read(l->wake_fd, &count), -1);
        assert_true(shared_group_mark_held(l, shared_group_find_or_add(l, 42), (struct epoch){1, 1}));
        assert_int_equal(eventfd_read(l->wake_fd, &count), 0);
        assert_int_equal(ip_parse("::1", &ip), 0);
        struct shared_address *a = shared_address_mark_held(l, &ip, 128, 1);
        assert_int_equal(eventfd_read(l->wake_fd, &count), -1); /* it watches already */
        assert_true(shared_group_begin_release(shared_group_find_or_add(l, 42)) &&
                    shared_address_begin_release(a));
        assert_non_null(shared_address_mark_held(l, &ip, 128, 2));
        assert_int_equal(eventfd_read(l->wake_fd, &count), 0);
        close(l->wake_fd);
        shared_state_unmap(l);
        close(fd);
}

static void full_shared_state_refuses_entries(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        struct ip ip = {.family = AF_INET};

        for (uint32_t i = 1; i <= GROUPS_MAX; i++)
                assert_true(shared_group_mark_held(l, shared_group_find_or_add(l, i), (struct epoch){1, i}));
        assert_null(shared_group_find_or_add(l, 1000));
        assert_ptr_equal(shared_group_find_or_add(l, 5), &l->group[4]);
        /* one that is let go makes room for a group of a later configuration */
        assert_true(shared_group_begin_release(&l->group[6]));
        assert_true(shared_group_mark_free(&l->group[6]));
        assert_ptr_equal(shared_group_find_or_add(l, 1000), &l->group[6]);
        assert_true(epoch_is_none(shared_group_last_ended_epoch(&l->group[6])));
        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++) {
                ip.bytes[2] = (uint8_t)(i >> 8);
                ip.bytes[3] = (uint8_t)i;
                assert_non_null(shared_address_mark_held(l, &ip, 24, 1));
        }
        ip.bytes[0] = 1;
        assert_null(shared_address_mark_held(l, &ip, 24, 1));
        shared_state_unmap(l);
        close(fd);
}

/* Each day has its own lock, and what a group has sealed has to outlive them all. */
static void locks_make_room_before_groups_do(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);

        for (uint32_t i = 1; i <= GROUPS_MAX; i++) {
                shared_group_mark_epoch_ended(shared_group_find_or_add(l, i),
                                              (struct epoch){i == 1 ? 1 : 2, GROUPS_MAX - i});
                l->lock[i - 1][0] = i > 3 ? '@' : '\0';
        }
        assert_ptr_equal(shared_group_find_or_add(l, 1000), &l->group[GROUPS_MAX - 1]);
        assert_int_equal(l->lock[GROUPS_MAX - 1][0], '\0');
        l->lock[GROUPS_MAX - 1][0] = '@';
        assert_true(shared_group_mark_held(l, shared_group_find_or_add(l, 1000), (struct epoch){3, 1}));
        assert_ptr_equal(shared_group_find_or_add(l, 1001), &l->group[GROUPS_MAX - 2]);
        for (uint32_t i = 1; i <= 3; i++)
                assert_int_equal(shared_group_last_ended_epoch(shared_group_find_or_add(l, i)).n,
                                 GROUPS_MAX - i);
        shared_state_unmap(l);
        close(fd);
}

static void two_processes_share_one_state(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd), *other;

        assert_int_equal(shared_state_map(fd, &other), 0);
        assert_int_equal(other->boot, 7);
        assert_true(other->last_ack_us > 0); /* may have promised until now */
        shared_state_set_lease_end(other, (instant){123456});
        assert_int_equal(shared_state_lease_end(l).us, 123456);
        assert_int_equal(ftruncate(fd, 100), -1); /* sealed */
        shared_state_unmap(other);
        l->version = SHARED_STATE_VERSION_MIN - 1;
        assert_int_equal(shared_state_map(fd, &other), -EBADMSG);
        l->version = SHARED_STATE_VERSION + 1;
        assert_int_equal(shared_state_map(fd, &other), -EBADMSG);
        shared_state_unmap(l);
        close(fd);

        fd = memfd_create("short", MFD_CLOEXEC);
        assert_int_equal(shared_state_map(fd, &other), -EBADMSG);
        close(fd);
}

static void a_frozen_group_resumes_only_in_its_epoch(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        struct shared_group *g = shared_group_find_or_add(l, 1);
        struct epoch epoch = {1, 2}, later = {1, 3};

        assert_true(shared_group_mark_held(l, g, epoch));
        shared_group_mark_frozen(g);
        assert_int_equal(shared_entry_get_state(&g->state),
                         3); /* the recorded value of SHARED_ENTRY_FROZEN */
        assert_false(shared_state_has_held_entry(l));
        assert_false(shared_group_mark_held(l, g, later));
        assert_true(shared_group_mark_held(l, g, epoch));
        assert_true(shared_state_has_held_entry(l));
        shared_group_mark_frozen(g);
        assert_true(shared_group_begin_release(g));
        shared_group_mark_frozen(g);
        assert_true(shared_group_mark_free(g));
        assert_false(shared_group_mark_held(l, g, epoch));
        shared_state_unmap(l);
        close(fd);
}

static void only_a_frozen_group_is_reassigned(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        struct shared_group *g = shared_group_find_or_add(l, 1);
        struct epoch epoch = {1, 2}, later = {1, 3};

        assert_true(shared_group_mark_held(l, g, epoch));
        shared_group_set_epoch(g, later);
        assert_false(shared_group_mark_held(l, g, later));
        shared_group_mark_frozen(g);
        shared_group_mark_epoch_ended(g, epoch);
        assert_false(shared_group_mark_held(l, g, epoch));
        shared_group_set_epoch(g, later);
        assert_true(shared_group_mark_held(l, g, later));
        shared_state_unmap(l);
        close(fd);
}

static void version_8_has_its_flags_at_the_recorded_offsets(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);

        assert_int_equal(pwrite(fd, "\1\0", 2, 35016), 2);
        assert_true(l->can_detach && !l->watchdog_disarms);
        assert_int_equal(pwrite(fd, "\0\1", 2, 35016), 2);
        assert_true(!l->can_detach && l->watchdog_disarms);
        assert_int_equal(pwrite(fd, "\1", 1, 35018), 1);
        assert_true(atomic_load(&l->core_freezes));
        shared_state_unmap(l);
        close(fd);
}

/* Whoever renews the lease moves the supervisor's timer, which must never be due later than 20 ms after its end. */
static void a_renewal_moves_the_supervisors_timer(void **state)
{
        int fd;
        struct shared_state *l = fresh(&fd);
        struct supervisor_ipc in = {.shared = l, .lease_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)};
        instant now = instant_now();
        struct itimerspec left;

        assert_int_not_equal(in.lease_fd, -1);
        for (int s = 100; s <= 300; s += 100) {
                supervisor_ipc_renew_lease(&in, instant_add(now, span_s(s)));
                assert_int_equal(shared_state_lease_end(l).us, now.us + s * 1000000LL);
                assert_int_equal(timerfd_gettime(in.lease_fd, &left), 0);
                instant due = instant_add(instant_now(), span_us(left.it_value.tv_sec * 1000000 +
                                                                 left.it_value.tv_nsec / 1000));
                assert_true(left.it_value.tv_sec > 0);
                assert_true(due.us >= now.us + s * 1000000LL);
        }
        close(in.lease_fd);
        shared_state_unmap(l);
        close(fd);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(group_makes_only_valid_transitions),
                cmocka_unit_test(address_makes_only_valid_transitions),
                cmocka_unit_test(a_released_epoch_is_never_held_again),
                cmocka_unit_test(a_release_counts_as_sealed_before_the_seal_is_written),
                cmocka_unit_test(a_hold_wakes_the_supervisor),
                cmocka_unit_test(full_shared_state_refuses_entries),
                cmocka_unit_test(locks_make_room_before_groups_do),
                cmocka_unit_test(two_processes_share_one_state),
                cmocka_unit_test(version_8_has_its_flags_at_the_recorded_offsets),
                cmocka_unit_test(a_frozen_group_resumes_only_in_its_epoch),
                cmocka_unit_test(only_a_frozen_group_is_reassigned),
                cmocka_unit_test(a_renewal_moves_the_supervisors_timer),
        };

        return cmocka_run_group_tests_name("ledger", tests, nullptr, nullptr);
}
