/* Decides which request to send to the provider next, so that a virtual IP is assigned to the active node and
 * stays there. The functions have no side effects, and get the time from their caller.
 *
 * The active node reads the assignment, assigns the address if necessary, and reads until the provider
 * confirms it. The node then keeps reading, at first often, because a request of the previous active node can
 * complete late and a read can be outdated. An address is never unassigned: after a stop, the next active
 * node might already have it. */
#pragma once

#include "net/cloud/ipc.h"

/* Consecutive failed requests of one type. */
struct reconcile_failures {
        unsigned count;
        unsigned refusals; /* How many of the latest ones were refusals. */
        char error[CLOUD_ERROR_SIZE];
};

struct reconcile_state {
        span interval;        /* The time between reads while the address is here. */
        bool passive;         /* The address is in maintenance, so it is read but not assigned. */
        bool check_requested; /* The caller wants a CLOUD_CHECK. Cleared by its reply. */
        bool check_urgent;

        /* The provider's view, as of the latest successful read. */
        enum cloud_location location;
        char holder[CLOUD_HOLDER_SIZE];
        instant read_at;

        bool wanted;    /* The address must be assigned to this node. */
        bool confirmed; /* The latest read since reconcile_acquire() has found the address here. */
        /* Since when the reads have not found the wanted address here; INSTANT_NEVER otherwise. */
        instant missing_since;
        instant invalidated_at; /* A read that began before this time might miss a change. */
        instant due;
        bool assign_next; /* The next request is CLOUD_ASSIGN. */
        span follow_up;   /* The time until the next read, which doubles until it reaches `interval`. */
        unsigned writes;  /* The accepted assignments that have had no effect so far. */
        instant written_at, rewrite_at;
        struct reconcile_failures reading, writing;
};

struct reconcile_step {
        enum cloud_operation operation;
        instant due; /* INSTANT_NEVER if there is nothing to do. */
        bool urgent; /* Clients or a switchover are waiting for the request. */
};

void reconcile_init(struct reconcile_state *r, span interval);
/* Begins to assign the address to this node. */
void reconcile_acquire(struct reconcile_state *r, instant now);
/* Ends reconcile_acquire(), without any request to the provider. */
void reconcile_release(struct reconcile_state *r);
/* Reads a wanted address at once and then often, because another node might have assigned it. */
void reconcile_force_recheck(struct reconcile_state *r, instant now);
struct reconcile_step reconcile_next_step(const struct reconcile_state *r);
/* Records the reply to a request that was sent at `sent`. */
void reconcile_handle_reply(struct reconcile_state *r, enum cloud_operation operation, instant sent,
                            instant now, const struct cloud_reply *reply);
/* Returns true if the provider has refused so often that further attempts are pointless. */
bool reconcile_is_refused(const struct reconcile_state *r);
/* Returns the error that keeps the address from being read or assigned, or "". */
const char *reconcile_error(const struct reconcile_state *r);
