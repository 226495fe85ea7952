/* gate_ahead.h - keeps the gate in front of the programs of others.
 *
 * Where the kernel has TCX (tcx.h), programs may hang in front of every filter of clsact, and let pass what
 * the gate would drop. The kernel tells nobody when one comes. So a thread looks often, and hangs the gate
 * before it, in addition to clsact. A thread, since the kernel takes its time for that. */
#pragma once

#include "takeover/gate_hook.h"

struct gate_ahead;

/* The programs are duplicated. 0, or a negative errno. */
int gate_ahead_new(uint32_t instance, const int program[static GATE_WAYS], struct gate_ahead **ret_ahead);
/* Waits until the thread has ended. What hangs stays. NULL is fine. */
void gate_ahead_free(struct gate_ahead *g);

/* The interfaces to look after: all there are. Copies. */
void gate_ahead_watch(struct gate_ahead *g, const unsigned *ifindex, size_t count);

/* Some interface where a program of others is still first, as of the last look. False if there is none. */
#define GATE_AHEAD_TEXT 128
bool gate_ahead_beaten(struct gate_ahead *g, unsigned *ret_ifindex, char text[static GATE_AHEAD_TEXT]);
