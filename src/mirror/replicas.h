/* replicas.h - on the primary: every node and receiver that is to have the files, whether or not it is connected. */
#pragma once

#include "mirror/request.h"

#define REPLICAS_MAX (MIRROR_NODES + MIRROR_OTHERS)

struct replica {
        char name[64];
        bool connected;
        struct receiver state; /* if it is connected */
};

/* Returns their number. The order depends only on the request. */
size_t replicas_of(const struct mirror_request *r, struct replica ret[static REPLICAS_MAX]);
