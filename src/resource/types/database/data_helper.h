/* Supervises the haven-data process (src/database) of one replicated resource, in haven-core. This
 * module restarts haven-data when it exits, sends it the desired state, and receives its reports. The
 * database server is not a child of haven-data, and keeps running when haven-data exits. */
#pragma once

#include "database/operation_protocol.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/resource_ops.h"

struct data_helper;

/* These callbacks are never invoked from within a data_helper_*() call. */
struct data_helper_callbacks {
        void (*on_status)(void *user, const struct data_observed_state *is);
        void (*on_event)(void *user, const char *text);   /* A one-time event for the event log. */
        void (*on_failure)(void *user, const char *text); /* haven-data has exited, and will be restarted. */
};

/* Creates the object that supervises haven-data, and starts haven-data in the next iteration of the event
 * loop. `engine` is "postgresql", "mariadb", "mysql" or "drbd". `cgroup` is the server's cgroup, or "" for none.
 * `events` must remain valid as long as the object exists. Returns NULL if memory runs out. */
struct data_helper *data_helper_new(struct resource_context *world, const char *engine, const char *cgroup,
                                    const struct data_settings *settings,
                                    const struct data_helper_callbacks *events, void *user);
/* Applies changed settings by starting a new haven-data, which takes over the server. If the data directory
 * has changed, the server is stopped first. */
void data_helper_reconfigure(struct data_helper *helper, const struct data_settings *settings);
/* Returns true from a change of the settings until the new haven-data reports a running server. */
bool data_helper_has_unproven_settings(const struct data_helper *helper);
/* Sends haven-data the complete desired state of the database server, which replaces the previous one. */
void data_helper_set_desired_state(struct data_helper *helper, const struct data_desired_state *want);
bool data_helper_is_running(const struct data_helper *helper);
/* Kills haven-data, which is then restarted. The server keeps running. */
void data_helper_kill(struct data_helper *helper);
/* Forwards a request of `haven database`. Returns false if haven-data cannot receive it now. */
bool data_helper_send_request(struct data_helper *helper, const struct data_operation_request *call);
/* Returns the latest `struct data_operation_report` that the running haven-data has sent, or all zeros if it
 * has sent none. */
const struct data_operation_report *data_helper_last_report(const struct data_helper *helper);
/* Returns the next entry in the list context->stopping_databases. */
struct data_helper *data_helper_next_stopping(const struct data_helper *helper);
/* Frees `helper`, which makes haven-data exit. The server keeps running. */
void data_helper_free(struct data_helper *helper);
/* Shuts the server down cleanly, kills it if that takes longer than `limit`, and then frees `helper`. Until then,
 * `helper` is listed in context->stopping_databases and delivers no more events. */
void data_helper_shut_down(struct data_helper *helper, span limit);

/* Kills haven-data in `cgroup`, and the server there or in its systemd unit. Works even if systemd hangs. */
void data_kill_processes(const char *cgroup, const char *group, const char *resource);
