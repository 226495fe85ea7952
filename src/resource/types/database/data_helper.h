/* Supervises the haven-data process (src/resource/database) of one replicated resource, in haven-core. This module
 * restarts haven-data when it exits, sends it the desired state, and receives its reports. The database
 * server is not a child of haven-data, and keeps running when haven-data exits. */
#pragma once

#include "resource/database/operation_protocol.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/resource_ops.h"

struct copy_process;

/* These callbacks are never invoked from within one of the functions below. */
struct copy_process_events {
        void (*on_is)(void *user, const struct data_is *is);
        void (*on_event)(void *user, const char *text);   /* A one-time event for the event log. */
        void (*on_trouble)(void *user, const char *text); /* haven-data has exited, and will be restarted. */
};

/* Creates the supervisor, which starts haven-data in the next iteration of the event loop. `engine` is
 * "postgresql", "mariadb" or "drbd". `cgroup` is the server's cgroup, or "" for none. `events` must remain
 * valid as long as the object exists. Returns NULL if memory runs out. */
struct copy_process *copy_process_new(struct resource_world *world, const char *engine, const char *cgroup,
                                      const struct data_settings *settings,
                                      const struct copy_process_events *events, void *user);
/* Applies changed settings by starting a new haven-data, which takes over the server. If the data directory
 * has changed, the server is stopped first. */
void copy_process_renew(struct copy_process *p, const struct data_settings *settings);
/* Sets the complete desired state, which replaces the previous one. */
void copy_process_want(struct copy_process *p, const struct data_want *want);
bool copy_process_runs(const struct copy_process *p);
/* Kills haven-data, which is then restarted. The server keeps running. */
void copy_process_kill(struct copy_process *p);
/* Forwards a request of `haven database`. Returns false if haven-data cannot receive it now. */
bool copy_process_call(struct copy_process *p, const struct data_call *call);
/* Returns the latest `struct data_report` that the running haven-data has sent, or all zeros if it has sent
 * none. */
const struct data_report *copy_process_report(const struct copy_process *p);
/* Returns the next entry in the list world->ending. */
struct copy_process *copy_process_next(const struct copy_process *p);
/* Frees `p`, which makes haven-data exit. The server keeps running. */
void copy_process_free(struct copy_process *p);
/* Shuts the server down cleanly, kills it if that takes longer than `limit`, and then frees `p`. Until then,
 * `p` is listed in world->ending and delivers no more events. */
void copy_process_end(struct copy_process *p, span limit);
