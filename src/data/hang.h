/* hang.h - tells a server that hangs from one that is busy, and kills a hung primary when the core asks for it.
 *
 * An engine's look gives up after DATA_PATIENCE_MS, which a busy server can exceed every time. A separate probe
 * therefore connects like a new client, reads from and writes to the data's disks, and waits for as long as that takes. Any
 * answer ends the probe, including an error. The core decides what a probe that does not end means (resource/copy_hang.h). */
#pragma once

#include "data/engine.h"

/* After the look. Sets is.stalled, is.answers_unknown, silent_ms and stalled_ms. */
void data_hang_look(struct data *d);
/* After the step: replaces the status text while the server is stalled. */
void data_hang_describe(struct data *d);
/* Before the look: restores that text. Kills the server and its children if it still leads in the epoch want.hung. */
void data_hang_prepare(struct data *d);
