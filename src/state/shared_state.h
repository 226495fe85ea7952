/* The shared memory state (the "ledger"). It records which groups and addresses this node holds, and its
 * promise: what it has told the other nodes and must not contradict after a restart of haven-core.
 *
 * The supervisor creates the ledger in a memfd and shares it with haven-core. haven-core updates it before
 * sending a message (docs/rules.md, rule 5), and a restarted haven-core continues from it. If the lease
 * expires and haven-core has not released the resources, the supervisor releases those that the ledger lists
 * (rule 18). Fields that both processes write are atomic. The ledger contains no pointers.
 *
 * The ledger survives `haven restart`, so a later release must be able to read the ledger of an earlier one.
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
#include <stdbool.h>
#include <stdint.h>

#define SHARED_STATE_MAGIC         0x4841564eu
#define SHARED_STATE_VERSION       8
#define SHARED_STATE_SIZE          65536 /* size of the memory in all versions; untouched pages cost nothing */
#define SHARED_ADDRESSES_MAX       256   /* entries in `address`, which all releases know */
#define SHARED_EXTRA_ADDRESSES_MAX 768   /* entries in `more`; see shared_address_capacity() */
#define WATCHDOG_STATE_ARMED       1
#define RESET_REASON_STOP_FAILED   1 /* reason for a reset: a group has failed to stop */
#define RESET_REASON_PILL          2 /* reason for a reset: this node has received a poison pill */
#define SHARED_STATE_PATH_SIZE     512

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
        uint32_t group;               /* text_hash() of the name; 0: unused entry */
        _Atomic uint32_t state;       /* enum shared_entry_state */
        uint32_t epoch_term, epoch_n; /* the epoch in which the group is or was last held */
        /* The highest epoch that has ended on this node. The group must never start again in this or a lower
         * epoch; such an epoch is called sealed (rule 12). */
        uint32_t sealed_term, sealed_n;
        uint32_t ownership; /* enum ownership_state (message.h), for the next haven-core */
};

/* For a group with replicated data, the stored form of struct sync_set_request (cluster/cluster.h), which
 * concerns the replicas that the primary waits for. It is valid for the epoch in which the group is held. */
/* Here and below, _Alignas(8) gives 32-bit x86 the layout of the other architectures. */
struct shared_sync_request {
        _Alignas(8) uint64_t requested, wait;
        uint32_t serial;
};

struct shared_state {
        uint32_t magic;
        uint32_t version;
        uint64_t boot; /* the supervisor's boot count; 0: the node has no valid state */
        uint32_t core; /* number of haven-core processes that the supervisor has started */
        /* End of the lease in CLOCK_BOOTTIME. haven-core extends it, and the supervisor enforces it. */
        _Atomic int64_t lease_end_us;
        /* This field and the next two are part of the promise (struct cluster_shared_state). haven-core
         * writes them, and only the next haven-core reads them. */
        uint32_t term;
        /* When this node last acknowledged a leader. It is initialized to the supervisor's start time,
         * because an earlier havend may have sent an acknowledgment until then. */
        _Alignas(8) int64_t last_ack_us;
        bool is_leader;
        /* How often the supervisor has released everything by force. */
        _Atomic uint32_t forced_releases;
        /* An eventfd with which haven-core wakes the supervisor, for example when it begins to hold
         * something. It has the same number in both processes; -1 if there is none. */
        int32_t wake_fd;
        /* All processes below this cgroup are killed in a forced release; "" if there is none. */
        char cgroup_root[SHARED_STATE_PATH_SIZE];
        struct shared_group group[GROUPS_MAX];
        struct shared_address address[SHARED_ADDRESSES_MAX];
        /* Added in version 2. */
        uint8_t exclusive_data[GROUPS_MAX]; /* group[i] has exclusive data; written by haven-core */
        char watchdog_device[256];          /* The watchdog device and timeout that haven-core requests. */
        uint32_t watchdog_timeout_s;
        /* Set by haven-core to ask the supervisor to arm the watchdog, once nothing is left running from an
         * earlier havend. */
        _Atomic uint32_t watchdog_wanted;
        /* WATCHDOG_STATE_ARMED, WATCHDOG_STATE_UNRELIABLE (watchdog.h), 0 if arming has not been tried, or a
         * negative errno. The supervisor writes this field and the next two. */
        _Atomic int32_t watchdog_state;
        uint32_t watchdog_armed_s; /* the timeout that the device actually uses */
        char watchdog_identity[32];
        _Atomic uint32_t reset_wanted; /* LEDGER_RESET_* or 0; set by haven-core or haven-pill */
        /* Added in version 3. */
        /* Part of the promise. Bit i: a message from node i has arrived since the supervisor started. */
        _Alignas(8) uint64_t heard;
        /* The time by which haven-core plans to wake up again; 0 if it has not set one yet. */
        _Atomic int64_t next_wakeup_us;
        /* Added in version 4. */
        struct shared_sync_request sync_request[GROUPS_MAX]; /* for group[i]; part of the promise */
        /* Added in version 5. */
        /* Part of the promise: this node knows that its replicated state is the newest in the cluster. */
        bool has_newest_state;
        /* Added in version 6. */
        char lock[GROUPS_MAX][DOCUMENT_NAME_SIZE]; /* name of group[i] if it is a lock */
        /* Added in version 7. */
        /* Nonzero if the supervisor also releases the addresses in `extra_address`. The supervisor of an
         * earlier release does not, and `extra_address` must then stay unused. */
        uint32_t has_extra_addresses;
        struct shared_address extra_address[SHARED_EXTRA_ADDRESSES_MAX];
        /* Added in version 8. From this version on, a `lease_end_us` of INSTANT_NEVER means that the node is
         * detached (rule 39). */
        bool can_detach;       /* the supervisor understands CORE_MSG_DETACHED */
        bool watchdog_disarms; /* the armed watchdog can be switched off */
        /* Set by haven-core if it can freeze a group, and the eBPF lease filter blocks the addresses. After a
         * pause of the machine, the supervisor then gives haven-core a moment to do so. */
        _Atomic bool core_freezes;
};

/* Creates the ledger in a sealed memfd. Called by the supervisor. The descriptor is close-on-exec, and the
 * child that becomes haven-core clears that flag. Returns 0 or a negative errno. */
int shared_state_create(uint64_t boot, struct shared_state **ret_ledger, int *ret_fd);
/* Maps an existing ledger, and raises its version to SHARED_STATE_VERSION. Called by haven-core, and by a new
 * supervisor after `haven restart`. Returns 0, -EBADMSG if the file is not a ledger or has a later layout, or
 * another negative errno. */
int shared_state_map(int fd, struct shared_state **ret_ledger);
void shared_state_unmap(struct shared_state *l);

/* Sets the end of the lease. The lease must be extended before anything is held, because the supervisor
 * immediately releases whatever is held under an expired lease. */
static inline void shared_state_set_lease_end(struct shared_state *l, instant end)
{
        atomic_store_explicit(&l->lease_end_us, end.us, memory_order_release);
}

static inline instant shared_state_lease_end(struct shared_state *l)
{
        return (instant){atomic_load_explicit(&l->lease_end_us, memory_order_acquire)};
}

static inline bool shared_state_is_detached(struct shared_state *l)
{
        return shared_state_lease_end(l).us == INSTANT_NEVER.us;
}

static inline void shared_state_set_next_wakeup(struct shared_state *l, instant due)
{
        atomic_store_explicit(&l->next_wakeup_us, due.us, memory_order_release);
}

static inline enum shared_entry_state shared_entry_get_state(_Atomic uint32_t *state)
{
        return (enum shared_entry_state)atomic_load_explicit(state, memory_order_acquire);
}

/* Returns the group's entry, and creates it if necessary. If the table is full, the entry of a group that is
 * not held is reused. Returns NULL if all entries are in use. Only haven-core calls this. */
struct shared_group *shared_group_find_or_add(struct shared_state *l, uint32_t group);
/* Returns the replication state that belongs to the entry. */
struct shared_sync_request *shared_group_sync_request(struct shared_state *l, const struct shared_group *g);
/* Changes the entry from FREE or FROZEN to HELD in this epoch, and wakes the supervisor. Call it before any
 * exclusive resource is started. Also returns true if the group is already held in this epoch. Returns false
 * if the group is being released or is held in another epoch, or if the epoch is sealed. */
bool shared_group_mark_held(struct shared_state *l, struct shared_group *g, struct epoch epoch);
/* Changes the entry from HELD to FROZEN. The epoch stays usable. */
void shared_group_mark_frozen(struct shared_group *g);
/* Changes the epoch of a FROZEN entry, so that shared_group_mark_held() accepts that epoch. */
void shared_group_set_epoch(struct shared_group *g, struct epoch epoch);
/* Changes the entry from HELD or FROZEN to RELEASING, and seals its epoch. Returns false in any other state,
 * which means that the release has already begun or is unnecessary. */
bool shared_group_begin_release(struct shared_group *g);
/* Changes the entry from RELEASING to FREE, after all resources of the group have stopped. Returns false if
 * the entry was not RELEASING. */
bool shared_group_mark_free(struct shared_group *g);
/* Seals an epoch, so that the group is never started in it. The epoch need not have been held (rule 17). The
 * sealed epoch never decreases. */
void shared_group_seal_epoch(struct shared_group *g, struct epoch epoch);
/* Returns the highest epoch that must never be started again. This includes the epoch of a release in
 * progress. */
struct epoch shared_group_sealed_epoch(struct shared_group *g);

/* Returns the number of address entries that may be used. This depends on the release of the running
 * supervisor, which must be able to release all of them. shared_address_at() returns the entry with a given
 * index. */
static inline size_t shared_address_capacity(const struct shared_state *l)
{
        return SHARED_ADDRESSES_MAX + (l->has_extra_addresses ? SHARED_EXTRA_ADDRESSES_MAX : 0);
}
static inline struct shared_address *shared_address_at(struct shared_state *l, size_t i)
{
        return i < SHARED_ADDRESSES_MAX ? &l->address[i] : &l->extra_address[i - SHARED_ADDRESSES_MAX];
}

/* Marks an address as HELD, like shared_group_mark_held(). Only haven-core calls this. Returns the entry,
 * which is unchanged if the address was already held. Returns NULL if the address is being released or the
 * table is full. */
struct shared_address *shared_address_mark_held(struct shared_state *l, const struct ip *ip, uint8_t prefix,
                                                uint32_t ifindex);
/* Returns the entry for this address that is not FREE, or NULL. */
struct shared_address *shared_address_find(struct shared_state *l, const struct ip *ip, uint8_t prefix,
                                           uint32_t ifindex);
bool shared_address_begin_release(struct shared_address *a);
bool shared_address_mark_free(struct shared_address *a);

/* Returns whether any group or address is HELD. */
bool shared_state_has_held_entry(struct shared_state *l);
