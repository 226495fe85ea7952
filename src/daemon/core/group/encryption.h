/* The encryption of replication in haven-core: tells src/net/ipsec what to protect, exchanges its posts with the peers,
 * and reports what is not encrypted. */
#pragma once

#include "base/bytes.h"
#include "daemon/core/core.h"

/* Must be called before the state file is first written. Returns 0 or -ENOMEM. */
[[nodiscard]] int core_encryption_open(struct core *core);
/* With `has_stopped`, no replication runs on this node, and the kernel's entries are removed. */
void core_encryption_close(struct core *core, bool has_stopped);

/* Must be called when the configuration has changed, before the resources use it. */
void core_encryption_reload(struct core *core);
/* Begins new sessions, because the cluster key that authenticated the present ones is being replaced. */
void core_encryption_renew_keys(struct core *core);
/* Must be called after a report of the group's database, which has the server's port. */
void core_encryption_on_report(struct core *core, int group);
/* The callback `get_encryption` of struct engine_setup. */
enum engine_encryption core_encryption_get_state(void *user);

/* These functions write and read the posts that are attached to heartbeats. */
bool core_encryption_write_post(struct core *core, int node, struct writer *w);
void core_encryption_read_post(struct core *core, int node, struct reader *r);

void core_encryption_raise_problems(const struct core *core, const struct problem_sink *to);
