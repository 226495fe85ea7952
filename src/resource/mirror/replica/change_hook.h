/* Runs the command of the setting on-change after a replica has applied changes. */
#pragma once

#include "resource/mirror/ipc.h"

struct on_change;

/* Starts the thread that runs the command. `settings` must remain valid. Returns NULL if no command is
 * configured, or if memory or threads are exhausted. */
struct on_change *on_change_new(const struct mirror_settings *settings);
/* These two functions enclose a batch of changes. The command does not start during a batch, unless it is
 * overdue. `o` may be NULL. */
void on_change_begin_batch(struct on_change *o);
void on_change_end_batch(struct on_change *o, bool changed);
