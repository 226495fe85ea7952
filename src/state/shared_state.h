/* The shared memory state (the "ledger"). It records which groups and addresses this node holds, and its
 * promise: what it has told the other nodes and must not contradict after a restart of haven-core.
 *
 * The supervisor creates the ledger in a memfd and shares it with haven-core. haven-core updates it before
 * sending a message (docs/internals/rules.md, rule 5), and a restarted haven-core continues from it. If the
 * lease expires and haven-core has not released the resources, the supervisor releases those that the ledger
 * lists (rule 18). Fields that both processes write are atomic. The ledger contains no pointers.
 *
 * The ledger survives `haven restart`, so a later release must be able to read the ledger of the previous one.
 * New fields may only be appended to struct shared_state, where the memory already exists and is zero. Each
 * such change increments SHARED_STATE_VERSION, and a zero in a new field must select the behavior of the
 * earlier release. A release refuses a ledger with a later layout, so a downgrade requires stopping and
 * starting havend. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "cluster/document.h"
#include "config/config.h"

#include <stdatomic.h>
#include <stdint.h>

#define SHARED_STATE_MAGIC       0x4841564eu
#define SHARED_STATE_VERSION     8
#define SHARED_STATE_VERSION_MIN 8 /* of the previous release */
/* size of the shared memory, which is the same in all layout versions; untouched pages use no RAM */
#define SHARED_STATE_SIZE 65536
/* entries in shared_state.address */
#define SHARED_ADDRESSES_MAX 256
/* entries in shared_state.extra_address */
#define SHARED_EXTRA_ADDRESSES_MAX 768
#define SHARED_ADDRESS_CAPACITY    (SHARED_ADDRESSES_MAX + SHARED_EXTRA_ADDRESSES_MAX)
#define WATCHDOG_STATE_ARMED       1
#define RESET_REASON_STOP_FAILED   1 /* reason for resetting the machine: a group has failed to stop */
/* reason for resetting the machine: this node has received a poison pill */
#define RESET_REASON_POISON_PILL 2
#define SHARED_STATE_PATH_SIZE   512

/* The state of a group or address entry. It is changed only by compare-and-swap:
 *
 *   FREE -> HELD        by haven-core
 *   HELD -> RELEASING   by the process that begins the release
 *   RELEASING -> FREE   when the resource is gone
 *   HELD <-> FROZEN     by haven-core, for groups only (rule 40); since version 8
 *   FROZEN -> RELEASING by the process that begins the release
 *
 * An entry never returns from RELEASING to HELD. */
enum shared_entry_state { SHARED_ENTRY_FREE, SHARED_ENTRY_HELD, SHARED_ENTRY_RELEASING, SHARED_ENTRY_FROZEN };

struct shared_address {
        _Atomic uint32_t state; /* enum shared_entry_state */
        struct ip ip;
        uint8_t prefix;
        uint32_t ifindex;
};

struct shared_group {
        uint32_t group;         /* text_hash() of the name; 0: unused entry */
        _Atomic uint32_t state; /* enum shared_entry_state */
        /* the epoch (assignment of the group) in which this node runs or last ran the group */
        uint32_t epoch_term, epoch_n;
        /* The highest epoch that has ended on this node. The group must never start again in this or a lower
         * epoch; such an epoch is called sealed (rule 12). */
        uint32_t sealed_term, sealed_n;
        /* enum ownership_state (message.h), saved so that a restarted haven-core can continue */
        uint32_t ownership;
};

/* For a group with replicated data: the synchronous replicas that the primary has requested, and those whose
 * confirmation of writes it waits for. This is the shared memory form of struct sync_set_request
 * (cluster/cluster.h). It is valid only for the epoch in which this node holds the group. */
/* Here and below, alignas(8) gives 32-bit x86 the layout of the other architectures. */
struct shared_sync_set_request {
        alignas(8) uint64_t requested, wait;
        uint32_t serial;
};

struct shared_state {
        uint32_t magic;
        uint32_t version;
        /* how often havend has been started on this node; 0 if the node has no valid persistent state */
        uint64_t boot;
        uint32_t core; /* number of haven-core processes that the supervisor has started */
        /* The time (CLOCK_BOOTTIME) until which this node may run its groups. haven-core extends this lease,
         * and the supervisor releases the resources by force if it expires.
         * INSTANT_NEVER means that the node is detached: its groups keep running without a lease (rule 39). */
        _Atomic int64_t lease_end_us;
        /* The election term. This field and the next two record what this node has told the other nodes
         * (struct cluster_shared_state). They are read only after a restart of haven-core, so that the new
         * process does not contradict the old one. */
        uint32_t term;
        /* When this node last acknowledged a leader. It is initialized to the supervisor's start time,
         * because an earlier havend may have sent an acknowledgment until then. */
        alignas(8) int64_t last_ack_us;
        bool is_leader;
        /* How many times the supervisor has forcibly stopped all of this node's groups and removed their
         * addresses. The next haven-core logs that, and resets the count. */
        _Atomic uint32_t forced_releases;
        /* An eventfd with which haven-core wakes the supervisor, for example when it begins to run a group.
         * It has the same number in both processes; -1 if there is none. */
        int32_t wake_fd;
        /* The cgroup whose processes the supervisor kills when it stops the groups by force; "" if there is
         * none. */
        char cgroup_root[SHARED_STATE_PATH_SIZE];
        struct shared_group group[GROUPS_MAX];
        struct shared_address address[SHARED_ADDRESSES_MAX];
        /* group[i] has data that only one node may write at a time; set by haven-core */
        uint8_t exclusive_data[GROUPS_MAX];
        char watchdog_device[256]; /* The watchdog device and timeout that haven-core requests. */
        uint32_t watchdog_timeout_s;
        /* Set by haven-core to ask the supervisor to arm the watchdog, once nothing is left running from an
         * earlier havend. */
        _Atomic uint32_t watchdog_wanted;
        /* WATCHDOG_STATE_ARMED, WATCHDOG_STATE_UNRELIABLE (watchdog.h), 0 if arming has not been tried, or a
         * negative errno. The supervisor writes this field and the next two. */
        _Atomic int32_t watchdog_state;
        uint32_t watchdog_armed_s; /* the timeout that the device actually uses */
        char watchdog_identity[32];
        /* A request to the supervisor to reset the machine: RESET_REASON_* or 0. Set by haven-core or
         * haven-pill. */
        _Atomic uint32_t reset_wanted;
        /* Bit i is set if a message from node i has arrived since the supervisor started. Kept here so that
         * it survives a restart of haven-core. */
        alignas(8) uint64_t heard;
        /* The time by which haven-core plans to wake up again; 0 if it has not set one yet. */
        _Atomic int64_t next_wakeup_us;
        /* the synchronous replica request of group[i], which must survive a restart of haven-core */
        struct shared_sync_set_request sync_request[GROUPS_MAX];
        /* This node knows that its replicated state is the newest in the cluster. Kept here so that it
         * survives a restart of haven-core. */
        bool has_newest_state;
        /* if group[i] stands for a cluster-wide lock instead of a resource group, the name of that lock */
        char lock[GROUPS_MAX][DOCUMENT_NAME_SIZE];
        /* This field and `can_detach` are always set, because the haven-core of 0.6.0 tests them. */
        uint32_t has_extra_addresses;
        struct shared_address extra_address[SHARED_EXTRA_ADDRESSES_MAX];
        bool can_detach;
        bool watchdog_disarms; /* the armed watchdog can be switched off */
        /* Set by haven-core if it can freeze a group when the lease expires, and the eBPF lease filter blocks
         * the addresses. If the lease expires during a pause of the machine, the supervisor then gives
         * haven-core a moment to freeze the group before stopping it by force. */
        _Atomic bool core_freezes;
};

/* Creates the shared memory state in a memfd of fixed size. Called by the supervisor. The descriptor is
 * close-on-exec, and the child that becomes haven-core clears that flag. Returns 0 or a negative errno. */
[[nodiscard]] int shared_state_create(uint64_t boot, struct shared_state **ret_ledger, int *ret_fd);
/* Maps the existing shared memory state, and raises its layout version to SHARED_STATE_VERSION. Called by
 * haven-core, and by a new supervisor after `haven restart`. Returns 0, -EBADMSG if the file has other
 * content or an unsupported layout, or another negative errno. */
[[nodiscard]] int shared_state_map(int fd, struct shared_state **ret_ledger);
void shared_state_unmap(struct shared_state *shared);
/* Makes the supervisor examine the shared memory at once. */
void shared_state_wake_supervisor(const struct shared_state *shared);

/* Sets the time at which this node's cluster lease expires. Call this before marking a group or address as
 * held, because the supervisor immediately stops anything that is held under an expired lease. */
static inline void shared_state_set_lease_end(struct shared_state *shared, instant end)
{
        atomic_store_explicit(&shared->lease_end_us, end.us, memory_order_release);
}

static inline instant shared_state_lease_end(struct shared_state *shared)
{
        return (instant){atomic_load_explicit(&shared->lease_end_us, memory_order_acquire)};
}

static inline bool shared_state_is_detached(struct shared_state *shared)
{
        return shared_state_lease_end(shared).us == INSTANT_NEVER.us;
}

static inline void shared_state_set_next_wakeup(struct shared_state *shared, instant due)
{
        atomic_store_explicit(&shared->next_wakeup_us, due.us, memory_order_release);
}

static inline enum shared_entry_state shared_entry_get_state(_Atomic uint32_t *state)
{
        return (enum shared_entry_state)atomic_load_explicit(state, memory_order_acquire);
}

/* Returns the group's entry in shared memory, and creates it if necessary. If the table is full, the entry of
 * a group that is not held is reused. Returns NULL if all entries are in use. Only haven-core calls this. */
struct shared_group *shared_group_find_or_add(struct shared_state *shared, uint32_t group);
/* Returns the stored request for synchronous replicas that belongs to the group entry `g`. */
struct shared_sync_set_request *shared_group_sync_set_request(struct shared_state *shared,
                                                              const struct shared_group *g);
/* Records that this node runs the group in `epoch` (FREE or FROZEN becomes HELD), and wakes the supervisor.
 * Call it before any exclusive resource is started. Also returns true if the group is already held in this
 * epoch. Returns false if the group is being released or is held in another epoch, or if the epoch has
 * already ended on this node. */
bool shared_group_mark_held(struct shared_state *shared, struct shared_group *g, struct epoch epoch);
/* Changes the group's entry from HELD to FROZEN. Unlike a release, this does not end the epoch, so the group
 * can resume in it. */
void shared_group_mark_frozen(struct shared_group *g);
/* Changes the epoch of a FROZEN entry, so that shared_group_mark_held() accepts that epoch. */
void shared_group_set_epoch(struct shared_group *g, struct epoch epoch);
/* Changes the group's entry from HELD or FROZEN to RELEASING, and records that the group must never start in
 * this epoch again. Returns false in any other state, which means that the release has already begun or is
 * unnecessary. */
bool shared_group_begin_release(struct shared_group *g);
/* Changes the entry from RELEASING to FREE, after all resources of the group have stopped. Returns false if
 * the entry was not RELEASING. */
bool shared_group_mark_free(struct shared_group *g);
/* Records that this node must never start the group in `epoch` or an earlier one. The node need not have run
 * the group in that epoch (rule 17). The recorded epoch never decreases. */
void shared_group_mark_epoch_ended(struct shared_group *g, struct epoch epoch);
/* Returns the highest epoch in which this node must never start the group again. If the group is being
 * stopped, its current epoch counts too. */
struct epoch shared_group_last_ended_epoch(struct shared_group *g);

/* Returns the entry with an index below SHARED_ADDRESS_CAPACITY. */
static inline struct shared_address *shared_address_at(struct shared_state *shared, size_t i)
{
        return i < SHARED_ADDRESSES_MAX ? &shared->address[i]
                                        : &shared->extra_address[i - SHARED_ADDRESSES_MAX];
}

/* Marks an address as HELD, like shared_group_mark_held(). Only haven-core calls this. Returns the entry,
 * which is unchanged if the address was already held. Returns NULL if the address is being released or the
 * table is full. */
struct shared_address *shared_address_mark_held(struct shared_state *shared, const struct ip *ip,
                                                uint8_t prefix, uint32_t ifindex);
/* Returns the entry for this address that is not FREE, or NULL. */
struct shared_address *shared_address_find(struct shared_state *shared, const struct ip *ip, uint8_t prefix,
                                           uint32_t ifindex);
bool shared_address_begin_release(struct shared_address *a);
bool shared_address_mark_free(struct shared_address *a);

/* Returns whether any group or address is HELD. */
bool shared_state_has_held_entry(struct shared_state *shared);
