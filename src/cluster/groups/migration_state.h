/* The state that a node keeps for a live migration (migration.c). */
#pragma once

#include "cluster/message.h"

/* This node's part in the latest live migration of a group. */
struct migration_progress {
        struct migration record;
        enum migration_phase phase;
        /* On the target: the resource might still arrive, so stopping the group would not prove that it is
         * stopped. */
        bool may_arrive;
        bool inherited; /* source: an earlier haven-core may have begun to send */
        bool aborting;
};
