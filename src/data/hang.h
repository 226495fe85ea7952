/* Distinguishes a hung server from a busy one, and kills a hung primary when haven-core requests it. Part of
 * haven-data.
 *
 * An engine's look() times out after DATA_PATIENCE_MS, which a busy server can exceed every time. A separate
 * probe process therefore connects like a new client, reads from and writes to the disks that hold the data,
 * and waits without a time limit. Any response ends the probe, including an error. haven-core decides what to
 * do about a probe that does not finish (resource/copy_hang.h). */
#pragma once

#include "data/engine.h"

/* Runs the probe, and sets is.stalled, is.answers_unknown, silent_ms and stalled_ms. Call this after the
 * engine's look(). */
void data_hang_look(struct data *d);
/* Replaces the status text while the server is stalled. Call this after the engine's step. */
void data_hang_describe(struct data *d);
/* Restores the status text that data_hang_describe() replaced. Kills the server and its children if the
 * server is still the primary in the epoch want.hung. Call this before the engine's look(). */
void data_hang_prepare(struct data *d);
