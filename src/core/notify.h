/* notify.h - repeats a group's `notify` call. */
#pragma once

struct core;

/* Another node may have run the group and redirected external state. If this node is MASTER, it is notified again. */
void core_notify_repeat(struct core *core, int group);
