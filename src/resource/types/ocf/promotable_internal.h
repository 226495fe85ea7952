/* The state of a promotable OCF resource, and the functions that promotable_instance.c provides to
 * promotable.c. */
#pragma once

#include "resource/agent/agent.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/types/ocf/ocf_metadata.h"
#include "resource/types/ocf/ocf_notify.h"

enum instance_role { ROLE_UNKNOWN, ROLE_STOPPED, ROLE_UNPROMOTED, ROLE_PROMOTED, ROLE_FAILED };

enum ocf_action {
        OCF_ACTION_NONE,
        OCF_ACTION_PROBE,
        OCF_ACTION_START,
        OCF_ACTION_PROMOTE,
        OCF_ACTION_DEMOTE,
        OCF_ACTION_STOP,
        OCF_ACTION_MONITOR,
        OCF_ACTION_NOTIFY
};

struct promotable_resource {
        struct resource r;
        struct ocf_metadata *metadata;
        struct prerequisites *prerequisites;
        struct loop_timer *tick;
        struct action *action;
        enum ocf_action running_action; /* The OCF action that the agent is running, or ran last. */
        struct ocf_operation operation;
        /* The local action whose "pre" or "post" notification is being sent to all instances (see
         * `operation`). */
        enum ocf_action announced_action;
        /* The notification that is being passed to the agent's notify action. */
        struct ocf_notification notification;
        enum instance_role role;
        /* True once this node manages a local instance. promotable_step() does nothing until then. */
        bool managed;
        bool should_run; /* An instance is to run here, promoted or not. */
        bool killed;
        int stop_attempts, inconclusive_count, failures;
        instant monitor_due, retry_due;
        char failure_reason[RESOURCE_TEXT_SIZE]; /* The reason for the last failure. */
        char path[AGENT_PATH_SIZE];
        char cgroup[CGROUP_PATH_SIZE];
};

/* Makes the event loop call promotable_step() as soon as possible. */
void promotable_schedule_step(struct promotable_resource *p);
/* Starts the next agent action or notification that brings the local instance closer to its desired role.
 * This is the callback of `tick`, and `user` is the resource. The group may free the resource during the
 * call. */
void promotable_step(void *user);
/* Returns the timeout of `verb`, from the configuration or the agent's metadata. */
span promotable_action_timeout(const struct promotable_resource *p, enum ocf_action verb);
/* Returns the agent's environment for `verb`, or NULL if out of memory. Free the result with
 * resource_strv_free(). */
char **promotable_build_environment(const struct promotable_resource *p, enum ocf_action verb);
/* Records the role of the local instance, and makes it known to the other nodes with crm_tools_set_role(). */
void promotable_set_role(struct promotable_resource *p, enum instance_role role);
/* Returns the role that the local instance should have. ROLE_UNKNOWN means that the instance is left as it is
 * until the group starts or stops the resource. */
enum instance_role promotable_desired_role(const struct promotable_resource *p);
/* Returns true for a replica in maintenance, which is monitored but not started, stopped or demoted. */
bool promotable_is_replica_in_maintenance(const struct promotable_resource *p);
