/* Determines from a fence agent's metadata whether the agent switches power, or cuts a node off from its
 * storage or network.
 *
 * The difference decides whether haven may run the action "on" after fencing. On a power device, that action
 * boots the node, which then holds no resources. On any other device, it reconnects a node that may still
 * have its file systems mounted, which is unsafe. */
#pragma once

enum fence_type {
        FENCE_TYPE_UNKNOWN, /* the agent has printed no complete metadata */
        FENCE_TYPE_POWER,   /* the agent has "reboot" and "on", and needs no unfencing */
        FENCE_TYPE_OTHER,   /* storage or fabric fencing, or power that cannot be switched on */
};

/* Returns the type of the agent. `xml` is the output of the agent's action "metadata". */
enum fence_type fence_type_from_metadata(const char *xml);
