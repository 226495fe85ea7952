/* Controls the kernel's IPVS sync daemons, which let connections survive a failover. The master daemon sends
 * connection state, and the backup daemon receives it. */
#pragma once

#include "resource/director/ipvs/ipvs.h"

struct director;

/* Starts or stops the sync daemon with the given role. Every node runs the backup daemon, and the active node
 * also runs the master. Does nothing if no sync interface is configured. Errors are logged. */
void director_set_sync_daemon(struct director *d, enum sync_role role, bool run);
