/* The handover of a running server to haven. haven-setup(8) lists the steps.
 *
 * Each step can be repeated, and HANDOVER_DIRECTORY holds all that a repeated command must know: the accepted
 * configuration, and an empty file for each step whose result cannot be observed. */
#pragma once

#include "config/config.h"
#include "tools/cli/cli.h"

#define HANDOVER_DIRECTORY CLI_STATE_DIR "/setup"
#define HANDOVER_PLAN      HANDOVER_DIRECTORY "/haven.conf"

struct handover {
        const struct arguments *args;
        const struct config *plan;
        int self, peer; /* indices into plan->node */
};

/* handover.c. Returns false once all machines have joined. */
bool handover_may_change_plan(void);
/* Saves the configuration as HANDOVER_PLAN. If that changes the file, all steps are due again. */
bool handover_save_plan(const char *text);
/* Carries out the remaining steps, and removes HANDOVER_DIRECTORY. */
bool handover_run(const struct handover *h);

/* switch.c. Starts the groups on this node, and verifies them. On failure, returns the server to its former state. */
bool handover_switch(const struct handover *h);

/* waits.c. These functions print what they wait for, and the reason for a failure. */
/* Waits until both nodes and the witness are in contact, and nothing is known to prevent the start of a group. */
bool handover_wait_for_cluster(const struct handover *h);
/* Waits until all groups run on this node, and their checks have passed. */
bool handover_wait_for_service(const struct handover *h);
/* Waits for as long as the other node is receiving data. */
void handover_wait_for_copies(const struct handover *h);
