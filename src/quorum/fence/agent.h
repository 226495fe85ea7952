/* Runs one call of a fence agent for haven-core, following the conventions of the fence-agents project.
 *
 * The agent gets no arguments. It reads its parameters as KEY=VALUE lines from standard input, so that no
 * password appears in the process list. The exit status is the result: 0 means success, or "on" for a status
 * query, and 2 means "off" for a status query. Any other status, or a timeout, is a failure and says nothing
 * about the node. */
#pragma once

#include "quorum/fence/credential_cache.h"

#include <uv.h>

enum fence_agent_action {
        AGENT_OFF,
        AGENT_ON,
        AGENT_STATUS,
        AGENT_METADATA,
        AGENT_LIST,
        AGENT_VERIFY_RESERVATION
};
const char *fence_agent_action_name(enum fence_agent_action action);

/* The result of running a fence agent. Some actions give it a special meaning:
 * - AGENT_METADATA is AGENT_DONE if the agent switches power, and AGENT_NOT_POWER_DEVICE if its metadata says that
 *   it does not.
 * - AGENT_LIST is AGENT_DONE if the device lists every plug of the node, and otherwise AGENT_NOT_LISTED.
 * - AGENT_VERIFY_RESERVATION is AGENT_DONE if each of the `disks` rejects writes from nodes without a registered SCSI reservation key.
 * - For a STONITH plugin, AGENT_STATUS tests the device and says nothing about the node. */
enum fence_agent_result {
        AGENT_DONE,
        AGENT_NODE_IS_OFF,
        AGENT_NOT_POWER_DEVICE,
        AGENT_NOT_LISTED,
        AGENT_FAILED
};

#define FENCE_AGENT_TEXT_SIZE  FENCE_CACHE_TEXT_SIZE
#define FENCE_AGENT_INPUT_SIZE 16384

/* Everything that is needed to run a fence agent against one node. The values are copied, because a reload
 * may replace the configuration during the call. The struct can contain a password, and must be wiped with
 * fence_agent_wipe(). */
struct fence_agent {
        char name[NAME_SIZE]; /* name of the fence device */
        struct fence_cache_key cache_key;
        bool as_user;
        unsigned uid, gid; /* used if `as_user` is set */
        span timeout;
        bool confirm, reboot;
        /* a successful "off" is proof enough, and needs no status query (true for a poison pill) */
        bool self_confirming;
        bool readiness_check; /* the call is a periodic check, not part of fencing */
        bool must_list_node;  /* The device may be used only if its "list" action names the node. */
        /* It is not reported as an error if the device's "list" action omits the node (setting
         * `list-nodes`). */
        bool may_omit_node;
        bool resets; /* AGENT_OFF resets the node instead of powering it off. */
        /* The device fences by cutting access to storage. Only the fenced node itself may run AGENT_ON, to
         * unfence itself. */
        bool unfences;
        int level;
        char plugin[256]; /* name of the STONITH plugin; "" for an ordinary fence agent */
        char plug[256];   /* the device's names for the node, separated by commas */
        char disks[2048]; /* disks with SCSI reservations, separated by commas, or "" */
        char reservation_tool[256];
        /* The KEY=VALUE lines for the agent's standard input, except for the action. */
        char input[FENCE_AGENT_INPUT_SIZE];
};

struct fencer_pill_params;
/* Stores in *ret_key the program, the password file and the user that device `f` needs. The result is the
 * key under which credential_cache.h caches them. */
void fence_agent_cache_key(const struct config_fence *f, const struct fencer_pill_params *pill,
                           struct fence_cache_key *ret_key);
/* Fills `ret_agent` with the parameters for fencing `node` with device `f`, except for the password and the
 * user, which fence_agent_add_credentials() adds. `pill` is NULL if this node cannot write poison pills.
 * Returns 0, or a negative errno with the error and its remedy in `text`. */
[[nodiscard]] int fence_agent_prepare(const struct config *c, const struct config_fence *f, int node,
                                      const struct fencer_pill_params *pill, struct fence_agent *ret_agent,
                                      char text[static FENCE_AGENT_TEXT_SIZE]);
/* Adds the password and the user to a prepared agent. `known` is the result of fence_cache_find(), and may be
 * NULL. Returns 0, or a negative errno with a message in `text`. */
[[nodiscard]] int fence_agent_add_credentials(struct fence_agent *a, const struct fence_cache_entry *known,
                                              char text[static FENCE_AGENT_TEXT_SIZE]);
void fence_agent_wipe(struct fence_agent *a);

/* Called in the event loop when the fence agent has exited or timed out. `text` describes how the agent
 * ended, usually with its last line of output. */
typedef void fence_agent_done_fn(void *user, enum fence_agent_result result, const char *text);

struct fence_agent_call;
/* Starts the fence agent with the given action. `a` must stay valid until the call has ended. Returns 0, or a
 * negative errno; `on_end` is not called after an error. */
[[nodiscard]] int fence_agent_start(uv_loop_t *loop, const struct fence_agent *a,
                                    enum fence_agent_action action, fence_agent_done_fn *on_end, void *user,
                                    struct fence_agent_call **ret_call);
/* Kills the agent and frees the call, without calling `on_end`. */
void fence_agent_cancel(struct fence_agent_call *call);
