/* Decides the results of haven-web's health endpoints for load balancers: whether this node is usable, and
 * whether its replica may receive read queries. Has no side effects. */
#pragma once

#include <jansson.h>

struct health_response {
        unsigned status; /* HTTP status code */
        const char *text;
};

/* Returns status 200 if this node's replica in `group` may receive read queries. `view` is the cluster
 * status, or NULL if havend does not respond. `lag` is the client's limit for the replication lag, or
 * NULL. */
struct health_response web_replica_health(const json_t *view, const char *group, const char *lag);
/* Returns status 200 if this node is online and has quorum. */
struct health_response web_node_health(const json_t *view);
/* Validates a limit for the replication lag. Returns status 200 if `lag` is NULL, a duration or an amount of
 * bytes or transactions, and status 400 otherwise. */
struct health_response web_validate_lag_limit(const char *lag);
