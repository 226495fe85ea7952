/* health.h - the decision whether this node's replica may receive read queries. Has no side effects. */
#pragma once

#include <jansson.h>

struct health_answer {
        unsigned status; /* of HTTP */
        const char *text;
};

/* `view` is the status of the cluster, or NULL if havend does not respond. `lag` is the client's limit, or NULL. */
struct health_answer health_of_replica(const json_t *view, const char *group, const char *lag);
struct health_answer health_of_node(const json_t *view);
/* Status 400 if `lag` is neither NULL, a duration nor an amount; otherwise status 200. */
struct health_answer health_check_lag(const char *lag);
