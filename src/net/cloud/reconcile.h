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
        unsigned refusals; /* How many of the latest failures in a row had the result CLOUD_REFUSED. */
        char error[CLOUD_ERROR_SIZE];
};

struct reconcile_state {
        span interval; /* How often the provider is polled while the address is assigned to this node. */
        bool passive;  /* The address is in maintenance, so its assignment is polled but never changed. */
        bool check_requested; /* The caller wants a CLOUD_CHECK_ASSIGNABLE. Cleared by its reply. */
        bool check_urgent;

        /* Where the provider has the address assigned, as of the latest successful query. */
        enum cloud_location location;
        char holder[CLOUD_MACHINE_NAME_SIZE];
        instant read_at;

        bool wanted; /* The address must be assigned to this node. */
        /* The latest query of the provider since reconcile_acquire() found the address assigned to this
         * node. */
        bool confirmed;
        /* When the provider first reported that the address is not assigned to this node although it should
         * be. INSTANT_NEVER if that is not the case. */
        instant missing_since;
        /* The assignment may have changed at this time, so a query that was sent earlier cannot confirm
         * it. */
        instant invalidated_at;
        instant due;
        bool assign_next; /* The next request is CLOUD_ASSIGN. */
        /* The delay until a confirmed assignment is polled again. It starts short and doubles until it
         * reaches `interval`. */
        span recheck_delay;
        /* The number of assign requests that the provider has accepted without the address arriving at this
         * node. */
        unsigned accepted_assign_count;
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
/* Stops trying to keep the address assigned to this node. Nothing is sent to the provider, so the current
 * assignment remains. */
void reconcile_release(struct reconcile_state *r);
/* If the address should be on this node, polls its assignment at once and then at short intervals. Use this
 * when another node might have assigned the address to itself. */
void reconcile_force_recheck(struct reconcile_state *r, instant now);
struct reconcile_step reconcile_next_step(const struct reconcile_state *r);
/* Records the reply to a request that was sent at `sent`. */
void reconcile_handle_reply(struct reconcile_state *r, enum cloud_operation operation, instant sent,
                            instant now, const struct cloud_reply *reply);
/* Returns true if the provider has refused so often that further attempts are pointless. */
bool reconcile_has_too_many_refusals(const struct reconcile_state *r);
/* Returns the latest error from querying or changing the address's assignment, or "". */
const char *reconcile_error(const struct reconcile_state *r);
