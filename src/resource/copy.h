/* copy.h - what the database of a group, of which each node has a copy, says of itself (copy.c). */
#pragma once

#include "base/instant.h"
#include "data/talk.h"

#include <stdbool.h>
#include <stdint.h>

struct copy_view {
        bool heard;        /* it has said something since this core began; else the rest means nothing */
        instant heard_at;  /* when the latest report arrived */
        uint32_t revision; /* of the struct cluster_copies that `is` came of */
        struct data_is is; /* masks and places of nodes are those of the configuration */
};
