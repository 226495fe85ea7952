/* prerequisites_probe.h - the part of the prerequisite check that may block. Only prerequisites.c uses it. */
#pragma once

#include "problem/problem.h"
#include "resource/prerequisites.h"

struct prerequisites_probe {
        struct prerequisite *list;
        size_t count;
        char **mount_points; /* of other resources; NULL-terminated */
        char **environment;  /* of the resource, for its PATH; NULL-terminated */
        /* A script, agent, unit or process starts first, and may mount or create something that haven does not know. */
        bool has_unknown_provider;
        bool is_active; /* the resource's group, or one that starts before it, is not idle on this node */

        const struct prerequisite *unmet; /* the result; NULL if all are met */
        char cause[PROBLEM_TEXT_SIZE];
};

void prerequisites_probe_run(struct prerequisites_probe *probe);
