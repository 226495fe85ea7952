/* Repeats the call of a group's `notify` program. The other functions of notify.c are declared in core.h. */
#pragma once

struct core;

/* Schedules another call of the group's `notify` program with the role MASTER, if this node already has that
 * role. This is needed after a split brain: another node may have run the group meanwhile, and its `notify`
 * program may have pointed external systems at that node. */
void core_notify_repeat_master(struct core *core, int group);
