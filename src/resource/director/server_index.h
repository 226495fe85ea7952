/* An index that finds a real server's entries in a plan by its address. One server can belong to many
 * services. Used by server_farm.c to drain servers. */
#pragma once

#include "resource/director/plan.h"

struct server_index_entry {
        size_t service, server;
        const struct real_server *real; /* points into the plan, which must outlive the index */
};

struct server_index {
        size_t count;
        struct server_index_entry *entry; /* sorted by address and port */
};

/* Builds the index; {0} is the empty index. Returns 0 or -ENOMEM. */
int server_index_build(const struct director_plan *plan, struct server_index *ret_places);
void server_index_free(struct server_index *p);
/* Returns the first of `*ret_count` consecutive entries for the server. Port 0 matches every port. */
const struct server_index_entry *server_index_find(const struct server_index *p, const struct ip *ip,
                                                   uint16_t port, size_t *ret_count);
