/* The calling convention for Open Cluster Framework (OCF) resource agents: where an agent is installed, which
 * environment variables it receives, and what its exit status means.
 *
 * The convention is the OCF resource agent API 1.1, plus the additional variables that agents expect from
 * Pacemaker. This module does not run agents; haven-core and base/child/run.h do that. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "config/parser/argv.h"

#define AGENT_PATH_SIZE 512
#define AGENT_TEXT_SIZE 512

/* The exit statuses that the OCF specification defines. */
enum agent_exit {
        AGENT_SUCCESS = 0,
        AGENT_FAILED = 1,
        AGENT_INVALID_ARGUMENTS = 2,
        AGENT_NOT_IMPLEMENTED = 3,
        AGENT_NOT_PERMITTED = 4,
        AGENT_NOT_INSTALLED = 5,
        AGENT_NOT_CONFIGURED = 6,
        AGENT_NOT_RUNNING = 7,
        AGENT_PROMOTED = 8,
        AGENT_FAILED_PROMOTED = 9,
        AGENT_DEGRADED = 190,
        AGENT_DEGRADED_PROMOTED = 191,
};

/* The servers that haven can ask about their replication. */
enum agent_server { AGENT_SERVER_NONE, AGENT_SERVER_REDIS, AGENT_SERVER_POSTGRESQL, AGENT_SERVER_MYSQL };

/* The parameters of one invocation of an OCF resource agent. */
struct agent_call {
        const struct config_resource *resource;
        const char *action;     /* The action, such as "start", "stop" or "monitor". */
        span timeout;           /* The time limit, which is passed to the agent. */
        span interval;          /* The interval of a recurring health check; 0 for other calls. */
        const char *node;       /* The name of this node. */
        const char *tools_dir;  /* The directory of the emulated Pacemaker tools, or NULL. */
        char *const *extra_env; /* Additional NAME=VALUE variables, NULL-terminated; may be NULL. */
};

/* Collects NAME=VALUE strings. A zeroed struct is an empty list. */
struct variable_list {
        char **text;
        size_t count, capacity;
        bool failed; /* Memory has run out. Later additions are ignored. */
};

void variable_list_add(struct variable_list *list, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Appends two strings, typically an item and a separator, to the last variable. */
void variable_list_extend(struct variable_list *list, const char *first, const char *second);
/* Adds a variable whose value is `lines`, separated by newlines. `lines` may be NULL. */
void variable_list_add_lines(struct variable_list *list, const char *name, char *const *lines);
/* Returns the strings of a nonempty list, for argv_free(), or NULL if memory has run out. */
char **variable_list_finish(struct variable_list *list);

/* Returns the root directory of the agents: $OCF_ROOT if that is an absolute path, otherwise /usr/lib/ocf. */
const char *agent_root_directory(void);
/* Writes the path of an agent such as "heartbeat:IPaddr2" to `path`, and returns `path`. The result is "" if
 * the path is too long. */
const char *agent_path(const char *agent, char path[static AGENT_PATH_SIZE]);
/* Returns the type of server that an agent such as "heartbeat:redis" manages. */
enum agent_server agent_server_type(const char *agent);
/* Returns whether a promotable agent is known to have no data of its own, or to replicate synchronously. */
bool agent_has_nothing_to_hand_over(const char *agent);
/* Returns the complete environment for a call as a NULL-terminated array, or NULL if memory runs out. The
 * caller frees it with argv_free(). */
char **agent_build_environment(const struct agent_call *call);
/* Like agent_build_environment(), for one of haven's own programs, which poses as `agent`. Frees
 * `parameters`. */
char **agent_build_helper_environment(const struct agent_call *call, const char *agent,
                                      struct variable_list *parameters);
/* Creates the directory in which agents keep their temporary state (HA_RSCTMP). Agents expect their package
 * or the cluster manager to create this directory at boot. */
void agent_create_temp_directory(void);

/* Returns true if the wait status `status` reports an error that a retry cannot fix, because the machine or
 * the configuration has to change first. */
bool agent_exit_is_permanent_error(int status);
/* Writes a description of an agent call's result to `text`, for operators, and returns `text`. The
 * description combines the last error reason in the agent's `output` with the meaning of the exit status.
 * `status` is a wait status as from waitpid(), or -1 if there is none. If `output` contains no reason, the
 * fallback message `message` is used instead; this can be the last lines of the output, for example. */
const char *agent_describe_result(int status, const char *output, const char *message,
                                  char text[static AGENT_TEXT_SIZE]);
