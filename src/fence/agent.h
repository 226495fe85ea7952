/* agent.h - one call of a fence agent, by the fence-agents' convention.
 *
 * The agent gets no arguments but all it is to know as KEY=VALUE lines on its standard input, so that no
 * password stands in a list of processes. Its exit status is the answer: 0 done (of a status query: on), 2
 * off (status only), anything else, and a call that took too long, is no answer at all. */
#pragma once

#include "fence/known.h"

#include <uv.h>

enum agent_action { AGENT_OFF, AGENT_ON, AGENT_STATUS, AGENT_METADATA, AGENT_LIST, AGENT_RESERVATION };
const char *agent_action_name(enum agent_action action);

/* AGENT_METADATA is DONE if the agent switches power, and NOT_POWER if its metadata says that it does not.
 * AGENT_LIST is DONE if the device lists every plug of the node, and otherwise NOT_LISTED.
 * AGENT_RESERVATION is DONE if each of the `disks` rejects writes from nodes without a key.
 * For a STONITH plugin (legacy.h), AGENT_STATUS tests the device and says nothing about the node. */
enum agent_result { AGENT_DONE, AGENT_IS_OFF, AGENT_NOT_POWER, AGENT_NOT_LISTED, AGENT_FAILED };

#define AGENT_TEXT  KNOWN_TEXT
#define AGENT_INPUT 16384

/* What a call needs, copied from the configuration, which may change meanwhile. Wiped by agent_forget(). */
struct agent {
        char name[NAME_SIZE]; /* of the device */
        struct known_needs needs;
        bool as_user;
        unsigned uid, gid; /* of as_user */
        span timeout;
        bool confirm, on_again;
        bool proves;          /* its "off" is proof in itself: a pill that was taken */
        bool readiness_check; /* the call is periodic, and not part of a fencing */
        bool must_list;       /* the device is used only if it lists the node */
        bool may_omit;        /* it is normal that the device does not list the node */
        bool resets;          /* AGENT_OFF restarts the node */
        bool unfences;        /* AGENT_ON is for the node itself to run */
        int level;
        char plugin[256]; /* name of the STONITH plugin; "": an ordinary fence agent */
        char plug[256];   /* the node, as the device names it; several are separated by commas */
        char disks[2048]; /* that are protected by SCSI reservations, separated by commas; "": none */
        char reservation_tool[256];
        char input[AGENT_INPUT]; /* all but the action */
};

struct fencer_pill;
void agent_needs(const struct config_fence *f, const struct fencer_pill *pill, struct known_needs *ret_needs);
/* All but what it needs from elsewhere. `pill`: NULL where none can be given. 0, or a negative errno with what is
 * wrong, and what would be right, in `text`. */
int agent_prepare(const struct config *c, const struct config_fence *f, int node,
                  const struct fencer_pill *pill, struct agent *ret_agent, char text[static AGENT_TEXT]);
/* The rest. `known`: what is known of its needs; NULL: nothing. Likewise. */
int agent_complete(struct agent *a, const struct known_one *known, char text[static AGENT_TEXT]);
void agent_forget(struct agent *a);

/* `text` is the last line that the agent said, or what became of it. */
typedef void agent_end_fn(void *user, enum agent_result result, const char *text);

struct agent_call;
/* 0, or a negative errno: then there is no callback. `a` must stay until the end. */
int agent_start(uv_loop_t *loop, const struct agent *a, enum agent_action action, agent_end_fn *on_end,
                void *user, struct agent_call **ret_call);
/* Kills it; no callback. */
void agent_stop(struct agent_call *call);
