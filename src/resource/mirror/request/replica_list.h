/* Lists, on the primary, every cluster node and external replica (receiver) that should have the files,
 * whether or not it is connected. */
#pragma once

#include "resource/mirror/request/request.h"

#define MIRROR_REPLICAS_MAX (MIRROR_NODES_MAX + MIRROR_RECEIVERS_MAX)

struct configured_replica {
        char name[64];
        bool connected;
        struct connected_replica state; /* valid if `connected` is set */
};

/* Fills `ret` and returns the number of replicas. Their order is the same in every call for one request. */
size_t request_list_replicas(const struct mirror_request *r,
                             struct configured_replica ret[static MIRROR_REPLICAS_MAX]);
