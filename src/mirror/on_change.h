/* on_change.h - runs the command of the setting on-change after a replica has applied changes. */
#pragma once

#include "mirror/talk.h"

struct on_change;

/* `settings` must remain valid. NULL: there is no such command, no memory or no thread. */
struct on_change *on_change_new(const struct mirror_settings *settings);
/* Enclose a batch of changes; the command does not start in between. `o` may be NULL. */
void on_change_begin_batch(struct on_change *o);
void on_change_end_batch(struct on_change *o, bool changed);
