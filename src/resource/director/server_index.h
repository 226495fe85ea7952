/* An index that finds a real server's entries in a plan by its address. One server can belong to many
 * services. Used by server_farm.c to drain servers. */
#pragma once

#include "resource/director/plan.h"

struct place {
        size_t service, server;
        const struct real_server *real; /* points into the plan, which must outlive the index */
};

struct places {
        size_t count;
        struct place *place; /* sorted by address and port */
};

/* Builds the index; {0} is the empty index. Returns 0 or -ENOMEM. */
int places_list(const struct plan *plan, struct places *ret_places);
void places_free(struct places *p);
/* Returns the first of `*ret_count` consecutive entries for the server. Port 0 matches every port. */
const struct place *places_find(const struct places *p, const struct ip *ip, uint16_t port,
                                size_t *ret_count);
