/* `haven move --accept-loss` for a promotable resource. Any node of the cluster can execute it. */
#pragma once

#include "resource/engine/engine.h"

/* Lets `node` be promoted although it lacks the last writes of a demoted primary. Returns false, and changes
 * nothing, unless replicas of the resource are waiting for such writes. */
bool ocf_replication_accept_loss(const struct engine_note_store *notes, void *user, const char *resource,
                                 const char *node);
/* Lets `node` be promoted although another node might have newer data. Returns false, and changes nothing,
 * unless the instance on `node` is waiting for that reason. */
bool last_primary_accept_loss(const struct engine_note_store *notes, void *user, const char *resource,
                              const char *node);
