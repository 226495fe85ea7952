/* Tells haven-sentinel which programs must not outlast the lease if all of havend hangs
 * (daemon/supervisor/sentinel_main.c). The functions do nothing unless havend is a systemd unit. */
#pragma once

struct problem_sink;
struct resource;
struct resource_context;

/* Each program has a file in the run directory. Its name begins with this prefix, with the supervisor's process ID. */
#define SENTINEL_FILE_PREFIX "sentinel-%d-"
/* The file has one line for each cgroup: the seconds for which the program may stay suspended, its unit or "-", and its cgroup. */
#define SENTINEL_NO_UNIT   "-"
#define SENTINEL_FILE_SIZE 32768

void sentinel_init(struct resource_context *context);
/* Starts haven-sentinel if this node might run the resource, so that a failover need not do that. */
void sentinel_prepare(const struct resource *r);
/* Records the cgroup directory of a program, and starts haven-sentinel if necessary. */
void sentinel_add_program(struct resource *r, const char *cgroup);
/* Does the same for a NULL-terminated list of directories. */
void sentinel_add_cgroups(struct resource *r, const char *const *cgroups);
void sentinel_remove_program(const struct resource *r);
/* Starts haven-sentinel again if its unit was stopped, and raises a problem if that fails. */
void sentinel_monitor(struct resource_context *context, const struct problem_sink *to);
