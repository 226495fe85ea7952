/* With the setting synchronous-strict, commits wait until a replica is synchronous. This module ends waiting
 * commits that themselves keep a replica from ever becoming synchronous. */
#pragma once

#include "database/engine.h"

/* Locks out writers and disconnects the clients if their waiting commits keep a replica from copying the data
 * or from becoming synchronous. Call this only on the primary. Returns true while writers are locked out,
 * during which accounts cannot be changed. */
bool maria_strict_break_deadlock(struct data_context *d);
/* Lets clients write again once the sessions that maria_strict_break_deadlock() has killed are gone, or after
 * a timeout. Call this after each inspection of the server, in any role. */
void maria_strict_unlock_writes_if_done(struct data_context *d);
