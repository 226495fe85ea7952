/* Creates and maps the shared memory state, and changes the states of its entries. Both the supervisor and
 * haven-core use this code. */
#include "state/shared_state.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Two processes share these fields. An atomic type that is implemented with a lock would not work, because
 * each process would have its own lock. */
_Static_assert(ATOMIC_INT_LOCK_FREE == 2 && ATOMIC_LLONG_LOCK_FREE == 2,
               "the ledger's words must be lock-free");
/* These offsets are fixed by earlier releases. */
_Static_assert(offsetof(struct ledger, group) == 572 && offsetof(struct ledger, group_data) == 9532 &&
                       offsetof(struct ledger, heard) == 9904 && offsetof(struct ledger, copies) == 9920 &&
                       offsetof(struct ledger, lock) == 9920 + GROUPS_MAX * 24 + 1,
               "the ledger only grows, at its end");
_Static_assert(sizeof(struct ledger) <= LEDGER_BYTES, "the ledger has outgrown the memory of older releases");

/* Maps the ledger's memfd. Returns NULL and sets errno on failure. */
static struct ledger *map(int fd)
{
        void *l = mmap(NULL, LEDGER_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

        return l == MAP_FAILED ? NULL : (struct ledger *)l;
}

int ledger_create(uint64_t boot, struct ledger **ret_ledger, int *ret_fd)
{
        struct ledger *l = NULL;
        int fd = memfd_create("haven-ledger", MFD_CLOEXEC | MFD_ALLOW_SEALING);

        if (fd == -1)
                return -errno;
        /* The seals keep any process with the descriptor from shrinking the file while another one uses
         * it. */
        if (ftruncate(fd, LEDGER_BYTES) == 0 &&
            fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0)
                l = map(fd);
        if (!l) {
                int error = -errno;
                close(fd);
                return error;
        }
        l->magic = LEDGER_MAGIC;
        l->version = LEDGER_VERSION;
        l->boot = boot;
        l->last_answer_us = instant_now().us;
        l->watch_fd = -1;
        l->looks_at_more = 1;
        l->can_detach = true;
        *ret_ledger = l;
        *ret_fd = fd;
        return 0;
}

int ledger_map(int fd, struct ledger **ret_ledger)
{
        struct stat st;

        if (fstat(fd, &st) == -1)
                return -errno;
        if (st.st_size != LEDGER_BYTES)
                return -EBADMSG;
        struct ledger *l = map(fd);
        if (!l)
                return -errno;
        if (l->magic != LEDGER_MAGIC || l->version == 0 || l->version > LEDGER_VERSION) {
                ledger_unmap(l);
                return -EBADMSG;
        }
        l->version = LEDGER_VERSION; /* The fields that the earlier layout lacked are zero. */
        *ret_ledger = l;
        return 0;
}

void ledger_unmap(struct ledger *l)
{
        if (l)
                munmap(l, LEDGER_BYTES);
}

static bool change(_Atomic uint32_t *state, enum ledger_hold from, enum ledger_hold to)
{
        uint32_t expected = from;

        return atomic_compare_exchange_strong(state, &expected, to);
}

static bool epoch_newer(struct epoch a, struct epoch b)
{
        return a.term != b.term ? a.term > b.term : a.n > b.n;
}

/* The supervisor sets no lease timer while nothing is held, so it must be woken when that changes. */
static void wake_supervisor(const struct ledger *l)
{
        if (l->watch_fd != -1)
                eventfd_write(l->watch_fd, 1); /* This fails only if a wakeup is already pending. */
}

static bool goes_before(const struct ledger *l, const struct ledger_group *a, const struct ledger_group *b)
{
        bool lock = l->lock[a - l->group][0] != '\0';

        if (lock != (l->lock[b - l->group][0] != '\0'))
                return lock;
        return epoch_newer((struct epoch){b->sealed_term, b->sealed_n},
                           (struct epoch){a->sealed_term, a->sealed_n});
}

/* Chooses an entry to reuse when the table is full, or returns NULL if all entries are held.
 *
 * The entry of a lock is reused first. New lock names appear all the time, and nothing is lost, because the
 * newest sealed epoch of all locks applies to each of them (rule 36). Among groups, the one with the oldest
 * sealed epoch is chosen, because it is the most likely to have been removed from the configuration. If it is
 * still configured, haven-core records its sealed epoch again at the next event. */
static struct ledger_group *oldest_free(struct ledger *l)
{
        struct ledger_group *oldest = NULL;

        for (size_t i = 0; i < GROUPS_MAX; i++) {
                struct ledger_group *g = &l->group[i];
                if (ledger_state(&g->state) == LEDGER_FREE && g->hold == 0 &&
                    (!oldest || goes_before(l, g, oldest)))
                        oldest = g;
        }
        return oldest;
}

struct ledger_group *ledger_group(struct ledger *l, uint32_t group)
{
        struct ledger_group *unused = NULL;

        for (size_t i = 0; i < GROUPS_MAX; i++) {
                if (l->group[i].group == group)
                        return &l->group[i];
                if (l->group[i].group == 0 && !unused)
                        unused = &l->group[i];
        }
        if (!unused && (unused = oldest_free(l)) != NULL) {
                unused->epoch_term = unused->epoch_n = 0;
                unused->sealed_term = unused->sealed_n = 0;
                *ledger_group_copies(l, unused) = (struct ledger_copies){0};
                l->lock[unused - l->group][0] = '\0';
        }
        if (unused)
                unused->group = group;
        return unused;
}

struct ledger_copies *ledger_group_copies(struct ledger *l, const struct ledger_group *g)
{
        return &l->copies[g - l->group];
}

bool ledger_group_hold(struct ledger *l, struct ledger_group *g, struct epoch epoch)
{
        enum ledger_hold state = ledger_state(&g->state);

        if (!epoch_newer(epoch, ledger_group_sealed(g)))
                return false;
        bool same_epoch = g->epoch_term == epoch.term && g->epoch_n == epoch.n;
        if (state == LEDGER_HELD)
                return same_epoch;
        if (state != LEDGER_FREE && !(state == LEDGER_FROZEN && same_epoch))
                return false;
        g->epoch_term = epoch.term;
        g->epoch_n = epoch.n;
        if (!change(&g->state, state, LEDGER_HELD))
                return false;
        wake_supervisor(l);
        return true;
}

void ledger_group_seal(struct ledger_group *g, struct epoch epoch)
{
        if (!epoch_newer(epoch, (struct epoch){g->sealed_term, g->sealed_n}))
                return;
        g->sealed_term = epoch.term;
        g->sealed_n = epoch.n;
}

struct epoch ledger_group_sealed(struct ledger_group *g)
{
        struct epoch sealed = {g->sealed_term, g->sealed_n};
        struct epoch held = {g->epoch_term, g->epoch_n};

        /* The process that began the release may have died before it sealed the epoch. */
        if (ledger_state(&g->state) == LEDGER_RELEASING && epoch_newer(held, sealed))
                return held;
        return sealed;
}

void ledger_group_freeze(struct ledger_group *g)
{
        (void)change(&g->state, LEDGER_HELD, LEDGER_FROZEN);
}

void ledger_group_reassign(struct ledger_group *g, struct epoch epoch)
{
        if (ledger_state(&g->state) != LEDGER_FROZEN)
                return;
        g->epoch_term = epoch.term;
        g->epoch_n = epoch.n;
}

bool ledger_group_release_begin(struct ledger_group *g)
{
        if (!change(&g->state, LEDGER_HELD, LEDGER_RELEASING) &&
            !change(&g->state, LEDGER_FROZEN, LEDGER_RELEASING))
                return false;
        ledger_group_seal(g, (struct epoch){g->epoch_term, g->epoch_n});
        return true;
}

bool ledger_group_free(struct ledger_group *g)
{
        if (ledger_state(&g->state) != LEDGER_RELEASING)
                return false;
        ledger_group_seal(g, (struct epoch){g->epoch_term, g->epoch_n});
        return change(&g->state, LEDGER_RELEASING, LEDGER_FREE);
}

struct ledger_address *ledger_address_find(struct ledger *l, const struct ip *ip, uint8_t prefix,
                                           uint32_t ifindex)
{
        for (size_t i = 0; i < ledger_addresses(l); i++) {
                struct ledger_address *a = ledger_address(l, i);
                if (ledger_state(&a->state) != LEDGER_FREE && ip_equal(&a->ip, ip) && a->prefix == prefix &&
                    a->ifindex == ifindex)
                        return a;
        }
        return NULL;
}

struct ledger_address *ledger_address_hold(struct ledger *l, const struct ip *ip, uint8_t prefix,
                                           uint32_t ifindex)
{
        struct ledger_address *a = ledger_address_find(l, ip, prefix, ifindex);

        if (a)
                return ledger_state(&a->state) == LEDGER_HELD ? a : NULL;
        bool watched = ledger_holds(l);
        for (size_t i = 0; i < ledger_addresses(l); i++) {
                a = ledger_address(l, i);
                if (ledger_state(&a->state) != LEDGER_FREE)
                        continue;
                a->ip = *ip;
                a->prefix = prefix;
                a->ifindex = ifindex;
                if (!change(&a->state, LEDGER_FREE, LEDGER_HELD))
                        continue;
                if (!watched)
                        wake_supervisor(l);
                return a;
        }
        return NULL;
}

bool ledger_address_release_begin(struct ledger_address *a)
{
        return change(&a->state, LEDGER_HELD, LEDGER_RELEASING);
}

bool ledger_address_free(struct ledger_address *a)
{
        return change(&a->state, LEDGER_RELEASING, LEDGER_FREE);
}

bool ledger_holds(struct ledger *l)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (ledger_state(&l->group[i].state) == LEDGER_HELD)
                        return true;
        for (size_t i = 0; i < ledger_addresses(l); i++)
                if (ledger_state(&ledger_address(l, i)->state) == LEDGER_HELD)
                        return true;
        return false;
}
