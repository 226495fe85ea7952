/* Ends waiting commits that would keep a primary in strict mode from ever getting a synchronous replica. */
#pragma once

#include "resource/database/engine.h"

/* Locks out writers and disconnects the clients if their commits block a replica. Call this only on the
 * primary. Returns true while writers are locked out, during which accounts cannot be changed. */
bool maria_strict_break_deadlock(struct data_context *d);
/* Releases the lock of maria_strict_break_deadlock() when it is no longer needed. Call this after each look,
 * in any role. */
void maria_strict_update_lockout(struct data_context *d);
