/* Shared functions for those of haven's own programs that are called like OCF agents (haven-mount, haven-nfs,
 * haven-gluster). Each of these programs performs one action and exits. */
#pragma once

/* Exits with `status`, a value of enum agent_exit (agent.h). The message is printed as an OCF exit reason, on
 * one line, and is truncated if it is too long. */
[[noreturn]] void __attribute__((format(printf, 2, 3))) agent_fail(int status, const char *format, ...);
/* Returns the value of an environment variable such as OCF_RESKEY_device, or "" if the variable is not
 * set. */
const char *agent_get_parameter(const char *name);
/* Prints one line that havend logs as an event. */
void __attribute__((format(printf, 1, 2))) agent_log_event(const char *format, ...);
/* Prints one line that makes havend add an entry to its list of problems. `code` is the type of problem;
 * resource/types/ocf/storage_health.c lists the valid codes. `node` is the affected node: "" for this node,
 * or "*" for the whole cluster. */
void __attribute__((format(printf, 3, 4))) agent_report_problem(const char *code, const char *node,
                                                                const char *format, ...);
/* Reports a problem for this node with agent_report_problem(), and then exits with status AGENT_DEGRADED. The
 * message is used both for the problem and as the OCF exit reason. */
[[noreturn]] void __attribute__((format(printf, 2, 3))) agent_exit_degraded(const char *code,
                                                                            const char *format, ...);
/* Creates a directory and any missing parents. Returns true if the directory was created, and false if it
 * already existed. Exits through agent_fail() if the directory cannot be created or `path` is not a
 * directory. */
bool agent_make_directories(const char *path);
