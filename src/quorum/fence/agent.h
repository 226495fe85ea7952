/* Runs one call of a fence agent for haven-core, following the conventions of the fence-agents project.
 *
 * The agent gets no arguments. It reads its parameters as KEY=VALUE lines from standard input, so that no
 * password appears in the process list. The exit status is the result: 0 means success, or "on" for a status
 * query, and 2 means "off" for a status query. Any other status, or a timeout, is a failure and says nothing
 * about the node. */
#pragma once

#include "quorum/fence/credential_cache.h"

#include <uv.h>

enum agent_action { AGENT_OFF, AGENT_ON, AGENT_STATUS, AGENT_METADATA, AGENT_LIST, AGENT_RESERVATION };
const char *agent_action_name(enum agent_action action);

/* The result of a call. Some actions give it a special meaning:
 * - AGENT_METADATA is AGENT_DONE if the agent switches power, and AGENT_NOT_POWER if its metadata says that
 *   it does not.
 * - AGENT_LIST is AGENT_DONE if the device lists every plug of the node, and otherwise AGENT_NOT_LISTED.
 * - AGENT_RESERVATION is AGENT_DONE if each of the `disks` rejects writes from nodes without a key.
 * - For a STONITH plugin (stonith.h), AGENT_STATUS tests the device and says nothing about the node. */
enum agent_result { AGENT_DONE, AGENT_IS_OFF, AGENT_NOT_POWER, AGENT_NOT_LISTED, AGENT_FAILED };

#define AGENT_TEXT  KNOWN_TEXT
#define AGENT_INPUT 16384

/* Everything that a call needs. The values are copied, because a reload may replace the configuration during
 * the call. The struct can contain a password, and must be wiped with agent_forget(). */
struct agent {
        char name[NAME_SIZE]; /* name of the fence device */
        struct known_needs needs;
        bool as_user;
        unsigned uid, gid; /* used if `as_user` is set */
        span timeout;
        bool confirm, on_again;
        /* a successful "off" is proof enough, and needs no status query (true for a poison pill) */
        bool proves;
        bool readiness_check; /* the call is a periodic check, not part of fencing */
        bool must_list;       /* the device is used only if it lists the node */
        bool may_omit;        /* it is no fault if the device does not list the node (setting `list-nodes`) */
        bool resets;          /* AGENT_OFF restarts the node */
        /* The device fences by cutting access to storage. Only the fenced node itself may run AGENT_ON, to
         * unfence itself. */
        bool unfences;
        int level;
        char plugin[256]; /* name of the STONITH plugin; "" for an ordinary fence agent */
        char plug[256];   /* the device's names for the node, separated by commas */
        char disks[2048]; /* disks with SCSI reservations, separated by commas, or "" */
        char reservation_tool[256];
        char input[AGENT_INPUT]; /* all parameters except the action */
};

struct fencer_pill;
/* Stores in *ret_needs the program, the password file and the user that device `f` needs. The result is the
 * key under which credential_cache.h caches them. */
void agent_needs(const struct config_fence *f, const struct fencer_pill *pill, struct known_needs *ret_needs);
/* Prepares the calls of device `f` for `node`, except for the password and the user, which agent_complete()
 * adds. `pill` is NULL if this node cannot write poison pills. Returns 0, or a negative errno with the error
 * and its remedy in `text`. */
int agent_prepare(const struct config *c, const struct config_fence *f, int node,
                  const struct fencer_pill *pill, struct agent *ret_agent, char text[static AGENT_TEXT]);
/* Adds the password and the user to a prepared agent. `known` is the result of known_find(), and may be NULL.
 * Returns 0, or a negative errno with a message in `text`. */
int agent_complete(struct agent *a, const struct known_one *known, char text[static AGENT_TEXT]);
void agent_forget(struct agent *a);

/* Called in the event loop when the call has ended. `text` describes how the agent ended, usually with its
 * last line of output. */
typedef void agent_end_fn(void *user, enum agent_result result, const char *text);

struct agent_call;
/* Starts a call. `a` must stay valid until the call has ended. Returns 0, or a negative errno; `on_end` is
 * not called after an error. */
int agent_start(uv_loop_t *loop, const struct agent *a, enum agent_action action, agent_end_fn *on_end,
                void *user, struct agent_call **ret_call);
/* Kills the agent and frees the call, without calling `on_end`. */
void agent_stop(struct agent_call *call);
