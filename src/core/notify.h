/* Repeats the call of a group's `notify` program. The other functions of notify.c are declared in core.h. */
#pragma once

struct core;

/* Schedules another MASTER call if this node is MASTER for the group. Another node may have run the group in
 * the meantime, and its `notify` program may have redirected external state. */
void core_notify_repeat(struct core *core, int group);
