/* reservation.h - the disk itself lets nobody write but the node whose group it is: the guard `reservation`.
 *
 * Each node that mounts it registers a key (claim.h) over every path, and shuts out those whose claim is older.
 * A node that stands still and wakes can write nothing any more, so the next owner waits for no proof that it is
 * off. */
#pragma once

#include "mount/mount.h"

/* Registers, shuts out who was there before; fails where the disk is another's or cannot be reserved. */
void reservation_take(const struct work *w);

enum reservation_state {
        RESERVATION_OURS,
        RESERVATION_LOST,    /* `who` has it now */
        RESERVATION_UNKNOWN, /* the disk does not answer */
};
#define RESERVATION_WHO 80
/* Also shuts out again who came late, and registers over paths that have. `paths_seen`: over how many it was
 * registered when this was called before, 0: never. */
enum reservation_state reservation_hold(const struct work *w, size_t *paths_seen,
                                        char who[static RESERVATION_WHO]);
/* Lets others have it; nothing where it is lost. While a node may have it mounted that was shut out, the disk stays
 * reserved: what that one has not written yet is older than what is there now. The next owner takes it over. */
void reservation_give(const struct work *w);

/* Whether both devices lie on one disk, and `key` is registered there. */
bool reservation_covers(dev_t device, dev_t other, uint64_t key);

/* What a process knows of it from one look to the next; {0} before the first. */
struct held {
        size_t paths; /* see reservation_hold() */
        int lease;    /* see lease_hold() */
};
/* keeper.c: what guards the disk, a reservation or a lease, as the settings say. The same three; */
void claim_take(const struct work *w);
enum reservation_state claim_hold(const struct work *w, struct held *held, char who[static RESERVATION_WHO]);
void claim_give(const struct work *w);
/* and a process that holds it while the file system is mounted. It ends when that is lost, which havend notices at
 * once. */
void keeper_start(const struct work *w);
bool keeper_runs(const struct work *w);
void keeper_end(const struct work *w);
