/* A director (load balancer) on this machine. It is used by haven-core
 * (src/resource/types/director/director.c) and by haven-ldirectord.
 *
 * A director works from a plan (plan.h), which lists the configured virtual services, real servers and health
 * checks. Its farm (server_farm.h) tracks which of these servers are healthy. While the director is active,
 * it keeps the kernel's load balancing table (IPVS or nftables) consistent with the plan and the check
 * results.
 *
 * Health checks start as soon as the director is created, and run on standby nodes too, so a node that takes
 * over already knows which servers are healthy. On a node that is eligible to take over, the IPVS table is
 * preloaded (standby_table.h).
 *
 * All functions and callbacks run in the event loop's thread. That loop also carries the cluster heartbeats,
 * so the director works in steps of a few milliseconds.
 *
 * A director owns the virtual services in its plan and those that it set up earlier. Any other service in the
 * kernel's table belongs to another program. */
#pragma once

#include "cluster/wait.h"
#include "director/ipvs/ipvs.h"
#include "director/plan.h"
#include "director/server_farm.h"
#include "director/standby_table.h"
#include "monitor/check/checker.h"

#include <uv.h>

struct director;
struct problem_sink;

enum director_event {
        /* Results of director_start(), director_stop() and director_probe(). */
        DIRECTOR_EV_STARTED,
        DIRECTOR_EV_START_FAILED,
        DIRECTOR_EV_STOPPED,
        DIRECTOR_EV_STOP_FAILED,
        DIRECTOR_EV_TABLE_PRESENT,
        DIRECTOR_EV_TABLE_ABSENT,
        /* A message for operators, which can arrive at any time. */
        DIRECTOR_EV_MESSAGE,
};

typedef void director_event_fn(void *user, enum director_event event, const char *text);

struct director_setup {
        uv_loop_t *loop;
        const char *name;
        const char *checker_path; /* absolute path of haven-checker */
        const char *state_prefix; /* path prefix of the director's files in the run directory */
        struct sync_daemon sync;  /* connection synchronization; disabled if no interface is set */
        /* With synchronization: the number that identifies this director's messages. The callback returns whether a
         * message with `token` is from another director of the group. */
        uint64_t sync_token;
        bool (*is_peer_token)(void *user, uint64_t token);
        /* The director never runs on this node, so it starts neither health checks nor the IPVS connection
         * sync daemon. */
        bool never_active;
        enum config_backend backend; /* BACKEND_AUTO is IPVS if the kernel has it, and otherwise nftables. */
        /* Nftables only: apply source NAT, so that servers see the director as the client. */
        bool masquerade;
        /* Also remove virtual services that other programs have added to the kernel's table. */
        bool remove_foreign_services;
        /* When the director stops, virtual services with plan_service.keep_on_stop stay in the kernel's
         * table. */
        bool allow_keep_on_stop;
        director_event_fn *on_event;
        /* The following callbacks are optional. `is_local_server` returns whether the configuration makes
         * this node a real server with the address `ip`. `on_change` reports a change that was made to the
         * kernel's table. `on_check_result` reports every health check result; `check` is an index into
         * plan.check. */
        bool (*is_local_server)(void *user, const struct ip *ip);
        void (*on_change)(void *user, const struct lb_change *change);
        void (*on_check_result)(void *user, size_t check, const struct check_result *result);
        void *user;
};

/* Creates a director. Takes ownership of the contents of `plan`, even on failure. Creation succeeds even if
 * the kernel has no IPVS; the error is reported by the start. Returns 0 or a negative errno. */
[[nodiscard]] int director_new(const struct director_setup *setup, struct director_plan *plan,
                               struct director **ret_director);
/* Frees the director, and leaves its table in the kernel. The event loop must run once more to close the
 * director's handles. */
void director_free(struct director *d);
/* Removes a standby director's table from the kernel before returning. Does nothing if the director is
 * active. */
void director_remove_standby_table(struct director *d);
/* Replaces the director's plan (its virtual services, real servers and health checks). Only the differences
 * are applied to the kernel. Takes ownership of the contents of `plan`. Returns 0, or -ENOMEM, in which case
 * the old plan stays in effect. */
int director_set_plan(struct director *d, struct director_plan *plan);

/* Makes the director active: sets up the kernel's load balancing table and keeps it up to date. The result,
 * DIRECTOR_EV_STARTED or DIRECTOR_EV_START_FAILED, is never reported before this function returns. */
void director_start(struct director *d);
/* Removes the director's virtual services from the kernel, except what an eligible standby node keeps
 * preloaded for a failover (standby_table.h). The result, DIRECTOR_EV_STOPPED or DIRECTOR_EV_STOP_FAILED, is
 * never reported before this function returns. */
void director_stop(struct director *d);
/* Tells the director whether this node is eligible to take over. If `ready` is true, the director might be
 * started at any time, so it preloads its table into the kernel.
 *
 * `held` is true if a previous process has left a table in the kernel, and director_probe() or
 * director_stop() has yet to deal with it. The director preloads nothing until this function has been called
 * with `held` false, or until the director has been started or stopped. */
void director_set_eligible(struct director *d, bool ready, bool held);
/* Checks whether a previous process has left this director's load balancing table in the kernel. If so, the
 * director adopts the table and becomes active. The result is DIRECTOR_EV_TABLE_PRESENT or
 * DIRECTOR_EV_TABLE_ABSENT. */
void director_probe(struct director *d);

/* Drains or undrains a real server; port 0 matches every port. The state survives a restart of the daemon.
 * Returns the number of matching server entries in the plan. */
size_t director_set_drained(struct director *d, const struct ip *ip, uint16_t port, bool drain);
/* See farm_set_withdrawn(). A new plan resets the mark. Returns whether the plan has a server with this address. */
bool director_set_withdrawn(struct director *d, const struct ip *ip, bool withdrawn);

/* Returns what a switchover to this node waits for. DIRECTOR_EV_MESSAGE announces the end of the wait. */
struct wait director_awaits_connections(struct director *d);
/* Returns whether synchronization is configured, and does not reach this node. */
bool director_lacks_connections(const struct director *d);

/* Returns a number that changes whenever a real server has left the kernel's table, together with its connections. */
uint32_t director_count_removed_servers(const struct director *d);

/* Reports to `to` any problems that the director has on this node. Also starts the periodic check of whether
 * this standby node could take over, if that check is due. */
void director_report_problems(struct director *d, const struct problem_sink *to);

/* The remaining functions provide status information for operators. */
const char *director_name(const struct director *d);
const struct director_plan *director_get_plan(const struct director *d);
const struct farm *director_get_farm(const struct director *d);
bool director_is_active(const struct director *d);
/* Returns true if the kernel's table might not yet reflect the latest check results or commands. The next
 * iterations of the event loop apply the pending changes. */
bool director_has_pending_changes(const struct director *d);
/* Returns whether the director is on standby with its table preloaded into the kernel. */
bool director_has_standby_table(const struct director *d);
/* Returns which real servers of a virtual service a standby node preloads into its kernel. `service` is an
 * index into plan.service. */
enum standby_scope director_standby_scope(const struct director *d, size_t service);
/* Computes the desired table entry for service `i` of the plan. For a service that is not in this node's
 * table, computes the entry that the active director would have. The caller frees the result with
 * lb_service_free_servers(). Returns 0 or -ENOMEM. */
int director_build_service(const struct director *d, size_t i, instant now,
                           struct virtual_service *ret_service);
/* Returns a description of what is wrong with the kernel's load balancing table or with IP forwarding, or ""
 * if nothing is wrong. */
const char *director_error_text(const struct director *d);
/* Returns the name of the backend: "ipvs" or "nft". */
const char *director_backend_name(const struct director *d);
/* Returns whether the backend counts bytes and packets in addition to connections. */
bool director_counts_bytes(const struct director *d);
/* Reads the director's services from the kernel, including their counters. `ret_foreign` receives the number
 * of services that the director does not own. The caller frees the table with lb_table_free(). Returns 0 or a
 * negative errno.
 *
 * A small IPVS table is read immediately. Any other table takes too long to read, so the result is a cached
 * copy whose age is stored in `ret_age`. A copy that is more than a second old is refreshed soon. */
[[nodiscard]] int director_read_table(struct director *d, struct lb_table *ret_table, size_t *ret_foreign,
                                      span *ret_age);
/* Gets the latest result of the plan's health check with index `check`. Returns false if there is no result
 * yet. */
bool director_get_check_result(const struct director *d, size_t check, struct check_result *ret_result,
                               char text[static REASON_TEXT_SIZE]);
