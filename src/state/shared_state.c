/* Creates and maps the shared memory state, and changes the states of its entries. Both the supervisor and
 * haven-core use this code. */
#include "state/shared_state.h"

#include "base/cleanup.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Two processes share these fields. An atomic type that is implemented with a lock would not work, because
 * each process would have its own lock. */
static_assert(ATOMIC_INT_LOCK_FREE == 2 && ATOMIC_LLONG_LOCK_FREE == 2,
              "the ledger's words must be lock-free");
/* These offsets must never change, because after `haven restart` a new version of haven reads the memory that
 * an older version has written. */
static_assert(offsetof(struct shared_state, group) == 572 &&
                      offsetof(struct shared_state, exclusive_data) == 9532 &&
                      offsetof(struct shared_state, heard) == 9904 &&
                      offsetof(struct shared_state, sync_request) == 9920 &&
                      offsetof(struct shared_state, lock) == 9920 + GROUPS_MAX * 24 + 1,
              "the ledger only grows, at its end");
static_assert(sizeof(struct shared_state) <= SHARED_STATE_SIZE,
              "the ledger has outgrown the memory of older releases");

/* Maps the memfd of the shared memory state. Returns NULL and sets errno on failure. */
static struct shared_state *map_memfd(int fd)
{
        void *l = mmap(nullptr, SHARED_STATE_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

        return l == MAP_FAILED ? nullptr : (struct shared_state *)l;
}

int shared_state_create(uint64_t boot, struct shared_state **ret_ledger, int *ret_fd)
{
        struct shared_state *shared = nullptr;
        auto_close int fd = memfd_create("haven-ledger", MFD_CLOEXEC | MFD_ALLOW_SEALING);

        if (fd == -1)
                return -errno;
        /* The memfd seals (F_ADD_SEALS) keep any process with the descriptor from shrinking the file while
         * another one uses it. */
        if (ftruncate(fd, SHARED_STATE_SIZE) == 0 &&
            fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0)
                shared = map_memfd(fd);
        if (!shared)
                return -errno;
        shared->magic = SHARED_STATE_MAGIC;
        shared->version = SHARED_STATE_VERSION;
        shared->boot = boot;
        shared->last_ack_us = instant_now().us;
        shared->wake_fd = -1;
        shared->has_extra_addresses = 1;
        shared->can_detach = true;
        *ret_ledger = shared;
        *ret_fd = take_fd(&fd);
        return 0;
}

int shared_state_map(int fd, struct shared_state **ret_ledger)
{
        struct stat st;

        if (fstat(fd, &st) == -1)
                return -errno;
        if (st.st_size != SHARED_STATE_SIZE)
                return -EBADMSG;
        struct shared_state *shared = map_memfd(fd);
        if (!shared)
                return -errno;
        if (shared->magic != SHARED_STATE_MAGIC || shared->version < SHARED_STATE_VERSION_MIN ||
            shared->version > SHARED_STATE_VERSION) {
                shared_state_unmap(shared);
                return -EBADMSG;
        }
        shared->version = SHARED_STATE_VERSION; /* The fields that the earlier layout lacked are zero. */
        *ret_ledger = shared;
        return 0;
}

void shared_state_unmap(struct shared_state *shared)
{
        if (shared)
                munmap(shared, SHARED_STATE_SIZE);
}

static bool compare_and_swap_state(_Atomic uint32_t *state, enum shared_entry_state from,
                                   enum shared_entry_state to)
{
        uint32_t expected = from;

        return atomic_compare_exchange_strong(state, &expected, to);
}

static bool is_epoch_newer(struct epoch a, struct epoch b)
{
        return a.term != b.term ? a.term > b.term : a.n > b.n;
}

void shared_state_wake_supervisor(const struct shared_state *shared)
{
        if (shared->wake_fd != -1)
                eventfd_write(shared->wake_fd, 1); /* This fails only if a wakeup is already pending. */
}

static bool should_evict_first(const struct shared_state *shared, const struct shared_group *a,
                               const struct shared_group *b)
{
        bool lock = shared->lock[a - shared->group][0] != '\0';

        if (lock != (shared->lock[b - shared->group][0] != '\0'))
                return lock;
        return is_epoch_newer((struct epoch){b->sealed_term, b->sealed_n},
                              (struct epoch){a->sealed_term, a->sealed_n});
}

/* Chooses an entry to reuse when the table is full, or returns NULL if all entries are held.
 *
 * The entry of a lock is reused first. A free entry only stores the sealed epoch, the last epoch that has
 * ended on this node. New lock names appear all the time, and locks do not need their own value, because the
 * newest sealed epoch of all locks applies to each of them (rule 36). Among groups, the one with the oldest
 * sealed epoch is chosen, because it is the most likely to have been removed from the configuration. If it is
 * still configured, haven-core records its sealed epoch again at the next event. */
static struct shared_group *find_entry_to_evict(struct shared_state *shared)
{
        struct shared_group *oldest = nullptr;

        for (size_t i = 0; i < GROUPS_MAX; i++) {
                struct shared_group *g = &shared->group[i];
                if (shared_entry_get_state(&g->state) == SHARED_ENTRY_FREE && g->ownership == 0 &&
                    (!oldest || should_evict_first(shared, g, oldest)))
                        oldest = g;
        }
        return oldest;
}

struct shared_group *shared_group_find_or_add(struct shared_state *shared, uint32_t group)
{
        struct shared_group *unused = nullptr;

        for (size_t i = 0; i < GROUPS_MAX; i++) {
                if (shared->group[i].group == group)
                        return &shared->group[i];
                if (shared->group[i].group == 0 && !unused)
                        unused = &shared->group[i];
        }
        if (!unused && (unused = find_entry_to_evict(shared)) != nullptr) {
                unused->epoch_term = unused->epoch_n = 0;
                unused->sealed_term = unused->sealed_n = 0;
                *shared_group_sync_set_request(shared, unused) = (struct shared_sync_set_request){0};
                shared->lock[unused - shared->group][0] = '\0';
        }
        if (unused)
                unused->group = group;
        return unused;
}

struct shared_sync_set_request *shared_group_sync_set_request(struct shared_state *shared,
                                                              const struct shared_group *g)
{
        return &shared->sync_request[g - shared->group];
}

bool shared_group_mark_held(struct shared_state *shared, struct shared_group *g, struct epoch epoch)
{
        enum shared_entry_state state = shared_entry_get_state(&g->state);

        if (!is_epoch_newer(epoch, shared_group_last_ended_epoch(g)))
                return false;
        bool same_epoch = g->epoch_term == epoch.term && g->epoch_n == epoch.n;
        if (state == SHARED_ENTRY_HELD)
                return same_epoch;
        if (state != SHARED_ENTRY_FREE && !(state == SHARED_ENTRY_FROZEN && same_epoch))
                return false;
        g->epoch_term = epoch.term;
        g->epoch_n = epoch.n;
        if (!compare_and_swap_state(&g->state, state, SHARED_ENTRY_HELD))
                return false;
        /* The supervisor does not watch for lease expiry while this node holds no group or address. It must
         * therefore be woken when the node begins to hold one. */
        shared_state_wake_supervisor(shared);
        return true;
}

void shared_group_mark_epoch_ended(struct shared_group *g, struct epoch epoch)
{
        if (!is_epoch_newer(epoch, (struct epoch){g->sealed_term, g->sealed_n}))
                return;
        g->sealed_term = epoch.term;
        g->sealed_n = epoch.n;
}

struct epoch shared_group_last_ended_epoch(struct shared_group *g)
{
        struct epoch sealed = {g->sealed_term, g->sealed_n};
        struct epoch held = {g->epoch_term, g->epoch_n};

        /* An epoch has ended as soon as the group's release begins. The process that began the release may
         * have died before it updated `sealed_term` and `sealed_n`. */
        if (shared_entry_get_state(&g->state) == SHARED_ENTRY_RELEASING && is_epoch_newer(held, sealed))
                return held;
        return sealed;
}

void shared_group_mark_frozen(struct shared_group *g)
{
        (void)compare_and_swap_state(&g->state, SHARED_ENTRY_HELD, SHARED_ENTRY_FROZEN);
}

void shared_group_set_epoch(struct shared_group *g, struct epoch epoch)
{
        if (shared_entry_get_state(&g->state) != SHARED_ENTRY_FROZEN)
                return;
        g->epoch_term = epoch.term;
        g->epoch_n = epoch.n;
}

bool shared_group_begin_release(struct shared_group *g)
{
        if (!compare_and_swap_state(&g->state, SHARED_ENTRY_HELD, SHARED_ENTRY_RELEASING) &&
            !compare_and_swap_state(&g->state, SHARED_ENTRY_FROZEN, SHARED_ENTRY_RELEASING))
                return false;
        shared_group_mark_epoch_ended(g, (struct epoch){g->epoch_term, g->epoch_n});
        return true;
}

bool shared_group_mark_free(struct shared_group *g)
{
        if (shared_entry_get_state(&g->state) != SHARED_ENTRY_RELEASING)
                return false;
        shared_group_mark_epoch_ended(g, (struct epoch){g->epoch_term, g->epoch_n});
        return compare_and_swap_state(&g->state, SHARED_ENTRY_RELEASING, SHARED_ENTRY_FREE);
}

struct shared_address *shared_address_find(struct shared_state *shared, const struct ip *ip, uint8_t prefix,
                                           uint32_t ifindex)
{
        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++) {
                struct shared_address *a = shared_address_at(shared, i);
                if (shared_entry_get_state(&a->state) != SHARED_ENTRY_FREE && ip_equal(&a->ip, ip) &&
                    a->prefix == prefix && a->ifindex == ifindex)
                        return a;
        }
        return nullptr;
}

struct shared_address *shared_address_mark_held(struct shared_state *shared, const struct ip *ip,
                                                uint8_t prefix, uint32_t ifindex)
{
        struct shared_address *a = shared_address_find(shared, ip, prefix, ifindex);

        if (a)
                return shared_entry_get_state(&a->state) == SHARED_ENTRY_HELD ? a : nullptr;
        bool watched = shared_state_has_held_entry(shared);
        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++) {
                a = shared_address_at(shared, i);
                if (shared_entry_get_state(&a->state) != SHARED_ENTRY_FREE)
                        continue;
                a->ip = *ip;
                a->prefix = prefix;
                a->ifindex = ifindex;
                if (!compare_and_swap_state(&a->state, SHARED_ENTRY_FREE, SHARED_ENTRY_HELD))
                        continue;
                if (!watched)
                        shared_state_wake_supervisor(shared);
                return a;
        }
        return nullptr;
}

bool shared_address_begin_release(struct shared_address *a)
{
        return compare_and_swap_state(&a->state, SHARED_ENTRY_HELD, SHARED_ENTRY_RELEASING);
}

bool shared_address_mark_free(struct shared_address *a)
{
        return compare_and_swap_state(&a->state, SHARED_ENTRY_RELEASING, SHARED_ENTRY_FREE);
}

bool shared_state_has_held_entry(struct shared_state *shared)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (shared_entry_get_state(&shared->group[i].state) == SHARED_ENTRY_HELD)
                        return true;
        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++)
                if (shared_entry_get_state(&shared_address_at(shared, i)->state) == SHARED_ENTRY_HELD)
                        return true;
        return false;
}
