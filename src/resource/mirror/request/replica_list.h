/* Lists, on the primary, every node and receiver that should have the files, whether or not it is
 * connected. */
#pragma once

#include "resource/mirror/request/request.h"

#define REPLICAS_MAX (MIRROR_NODES + MIRROR_OTHERS)

struct replica {
        char name[64];
        bool connected;
        struct receiver state; /* valid if `connected` is set */
};

/* Fills `ret` and returns the number of replicas. Their order is the same in every call for one request. */
size_t replicas_of(const struct mirror_request *r, struct replica ret[static REPLICAS_MAX]);
