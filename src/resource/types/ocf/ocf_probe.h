/* The readiness check that asks an OCF agent whether it can work on a node where its resource is stopped.
 *
 * The check uses the probe (a monitor action with interval 0), which an agent must answer on any node. It
 * does not use validate-all: some agents change configuration files in that action, and many expect shared
 * storage to be mounted. */
#pragma once

#include "base/problem/readiness.h"
#include "resource/engine/exec/program.h"

/* The state of the periodic probe of an OCF agent on a standby node. To initialize it, set `program` and
 * `agent`, and leave the other members zero. */
struct ocf_probe {
        const struct program_resource *program;
        const char *agent; /* The path of the agent. */

        struct readiness_check readiness;
        struct action *action;
        /* True if `started_at` holds the start time of the probe in progress, so that its duration can be
         * measured. */
        bool is_timed;
        instant started_at;
};

/* Runs the agent's monitor action if that is due. Raises a problem if the last run showed that the agent
 * cannot work on this node. */
void ocf_probe_check_readiness(struct ocf_probe *probe, const struct problem_sink *to);
/* Records the start time of a probe (monitor action), including one that haven runs for another purpose than
 * this readiness check. ocf_probe_record_result() uses the time to learn how long the agent normally
 * takes. */
void ocf_probe_start_timing(struct ocf_probe *probe);
/* Records the result of a probe. A probe that was run for another purpose also counts as a readiness check,
 * and so postpones the next one. */
void ocf_probe_record_result(struct ocf_probe *probe, const struct action_result *result);
/* Terminates a running probe, because another action is about to begin. */
void ocf_probe_cancel(struct ocf_probe *probe);
void ocf_probe_destroy(struct ocf_probe *probe);
