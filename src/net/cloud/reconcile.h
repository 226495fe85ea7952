/* Decides which request to send to the provider next, so that a virtual IP is assigned to the active node and
 * stays there. The functions have no side effects, and get the time from their caller.
 *
 * The active node assigns the address, and reads until the provider confirms it. Reads and writes have
 * separate schedules, so that a failure of one does not hold up the other. The node then keeps reading, at
 * first often, because a request of the previous active node can complete late and a read can be outdated. An
 * address is never unassigned: after a stop, the next active node might already have it. */
#pragma once

#include "net/cloud/ipc.h"
#include "net/cloud/rate_limit.h"

/* Consecutive failed requests of one type. */
struct reconcile_failures {
        unsigned count;
        unsigned refusals; /* How many of the latest failures in a row had the result CLOUD_REFUSED. */
        unsigned excused;  /* How many occurred while the provider was moving another address. */
        char error[CLOUD_ERROR_SIZE];
};

struct reconcile_state {
        span interval; /* How often the provider is polled while the address is assigned to this node. */
        /* The API's rate limit is unknown, and a long `interval` is the only sign that it is low. */
        bool slow_api;
        bool passive; /* The address is in maintenance, so its assignment is polled but never changed. */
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
        /* Until the confirmation: the provider has accepted an assignment, or only a part of one, such as some
         * of the route tables. */
        bool accepted, accepted_in_part;
        bool presumed; /* This node was the last known holder, and no query has contradicted that. */
        /* When the provider first reported that the address is not assigned to this node although it should
         * be. INSTANT_NEVER if that is not the case. */
        instant missing_since;
        /* The assignment may have changed at this time, so a query that was sent earlier cannot confirm
         * it. */
        instant invalidated_at;
        instant due;        /* The time of the next query. */
        instant assign_due; /* The time of the next CLOUD_ASSIGN, or INSTANT_NEVER. */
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
        bool first;  /* The request is the first attempt to assign the address, and precedes all others. */
};

/* What is known about an address when this node is to get it. */
enum reconcile_start {
        RECONCILE_TAKE_OVER, /* The address is probably elsewhere, so assign it at once. */
        RECONCILE_DISCOVER,  /* Nothing is known. Read first, and assign unless the address is here. */
        RECONCILE_RETURN,    /* Like RECONCILE_DISCOVER, but this node is the last known holder. */
        /* The group has not left this node. Assign the address only if a read shows that it is missing. */
        RECONCILE_CONTINUE,
};

void reconcile_init(struct reconcile_state *r, span interval);
/* Begins to assign the address to this node. */
void reconcile_acquire(struct reconcile_state *r, instant now, enum reconcile_start start);
/* Stops trying to keep the address assigned to this node. Nothing is sent to the provider, so the current
 * assignment remains. */
void reconcile_release(struct reconcile_state *r);
/* If the address should be on this node, polls its assignment at once and then at short intervals. Use this
 * when another node might have assigned the address to itself. */
void reconcile_force_recheck(struct reconcile_state *r, instant now);
/* Returns the next request, at a time that `budget` allows. */
struct reconcile_step reconcile_next_step(const struct reconcile_state *r, const struct cloud_budget *budget,
                                          instant now);
/* Returns true if the address may be assigned together with others. An address that keeps failing is assigned
 * alone, so that it does not hold up the others. */
bool reconcile_can_share_assignment(const struct reconcile_state *r);
/* Records the reply to a request that was sent at `sent`. */
void reconcile_handle_reply(struct reconcile_state *r, enum cloud_operation operation, instant sent,
                            instant now, const struct cloud_reply *reply);
/* Returns the time from which the group may use the address, unless another reply arrives, or INSTANT_NEVER.
 * If the address is probably here, the group does not wait for a confirmation that the API cannot give. */
instant reconcile_usable_at(const struct reconcile_state *r);
/* Returns true if the provider has refused the assignment so often that another node should try. */
bool reconcile_has_too_many_refusals(const struct reconcile_state *r);
/* Returns the latest error from querying or changing the address's assignment, or "". */
const char *reconcile_error(const struct reconcile_state *r);
