/* Distinguishes a hung server from a busy one, and kills a hung primary when haven-core requests it. Part of
 * haven-data.
 *
 * An engine's inspect() times out after DATA_TIMEOUT_MS, which a busy server can exceed every time. A
 * separate probe process therefore connects like a new client, reads from and writes to the disks that hold
 * the data, and waits without a time limit. The probe fails with any error that does not mean "busy".
 * haven-core decides what to do about a probe that fails or does not finish (resource/types/database/hang_detector.h). */
#pragma once

#include "database/engine.h"

/* Starts the child process that probes for a hang when it is due, and records whether the server responds:
 * sets d->observed.stalled, d->observed.probe_error, d->observed.answers_unknown, d->unresponsive_ms and d->stalled_ms. Call this
 * after the engine's inspect(). */
void data_hang_detect(struct data_context *d);
/* Probes the disk of `directory`, whose files are at most `depth` levels below it. Only for the engine's probe(), if
 * the server uses disks other than those of the data directory and the log. */
void data_hang_probe_disk(const char *directory, int depth);
/* While the database server or its disk is not responding or fails the probe, replaces the status text with a message that says
 * so. Call this after the engine's step function. */
void data_hang_set_status(struct data_context *d);
/* Kills the server and its children if haven-core has declared it hung, that is, if the server is still the
 * primary in the epoch d->desired.hung. Also restores the status text that data_hang_set_status() replaced.
 * Call this before the engine's inspect(). */
void data_hang_kill_if_requested(struct data_context *d);
