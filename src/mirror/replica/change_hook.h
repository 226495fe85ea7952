/* Runs the command of the setting on-change after a replica has applied changes. */
#pragma once

#include "mirror/ipc.h"

struct change_hook;

/* Starts the thread that runs the `on-change` command. `settings` must remain valid. Returns NULL if no
 * command is configured, or if memory or threads are exhausted. */
struct change_hook *change_hook_new(const struct mirror_settings *settings);
/* Call these two functions before and after applying a batch of changes. The `on-change` command does not
 * start in between, unless continuous changes have already delayed it for too long. `o` may be NULL. */
void change_hook_begin_batch(struct change_hook *o);
void change_hook_end_batch(struct change_hook *o, bool changed);
