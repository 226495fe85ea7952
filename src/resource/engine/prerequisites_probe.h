/* The part of the prerequisite check that can block. haven-core runs it in a worker thread. */
#pragma once

#include "base/problem/problem.h"
#include "resource/engine/prerequisites.h"

struct prerequisites_probe {
        struct prerequisite *list;
        size_t count;
        char **mount_points; /* The directories that other resources mount or mirror; NULL-terminated. */
        char **environment;  /* The resource's environment, for its PATH; NULL-terminated. */
        /* True if a script, agent, systemd unit or process starts before this resource. Such a resource might
         * mount or create paths that haven does not know about. */
        bool may_have_unknown_mounts;
        /* The resource's group, or a group that must start before it, is running, starting or stopping on
         * this node. */
        bool is_active;

        const struct prerequisite *unmet; /* The result: the first unmet prerequisite, or NULL. */
        char cause[PROBLEM_TEXT_SIZE];
};

void prerequisites_probe_run(struct prerequisites_probe *probe);
