/* The main program of haven-core: startup, signal handling and shutdown. The supervisor (havend) starts this
 * process, and restarts it whenever it exits unexpectedly. A restarted process continues from the state in
 * shared memory. */
#include "daemon/core/core.h"

#include "api/view_text.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "cluster/consensus/old_peers.h"
#include "cluster/groups/owner_history.h"
#include "config/node_overrides.h"
#include "config/output/secret.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/group/encryption.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/quorum/unfence.h"
#include "resource/types/volume/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Replaces an invalid configuration file with the last configuration that was in effect. A missing file is not
 * replaced, because an operator may have removed it to retire the node. */
static struct config *load_last_config(const struct daemon_options *o, bool *ret_good)
{
        char path[PATH_SIZE];

        if (o->shared_state_version || access(o->config, F_OK) == -1)
                return nullptr;
        if ((path_join(o->run_dir, PATH_RUNNING_CONFIG, path) < 0 || access(path, F_OK) == -1) &&
            (path_join(o->state_dir, PATH_LAST_CONFIG, path) < 0 || access(path, F_OK) == -1))
                return nullptr;
        struct config *last = config_load_lenient(path, config_error_to_stderr, nullptr, ret_good);
        if (!last)
                return nullptr;
        fprintf(stderr, "%s is invalid; starting with the last configuration that was in effect, %s\n",
                o->config, path);
        text_copy(last->path, sizeof(last->path), o->config);
        return last;
}

static int read_config(struct core *core)
{
        bool good;

        core->config = config_load_lenient(core->options.config, config_error_to_stderr, nullptr, &good);
        if (core->config && path_database_state_dir(core->options.state_dir, core->data_dir) == 0 &&
            !config_keeps_used_volumes(core->config, core->data_dir, stderr)) {
                config_free(core->config);
                core->config = nullptr;
        }
        if (!core->config)
                core->config = load_last_config(&core->options, &good);
        if (!core->config)
                return HAVEND_EXIT_CONFIG;
        secret_register_for_redaction(core->config);
        if (!good)
                log_warning(
                        "%s: starting despite the errors above, because an earlier release accepted this file; fix the errors, or 'haven reload' will reject the file",
                        core->options.config);
        core->self = config_find_node_by_hostname(core->config, core->options.node);
        if (core->self < 0) {
                fprintf(stderr,
                        "%s: node '%s' is not defined; give this machine's node name with 'havend -n "
                        "NODE'\n",
                        core->options.config, core->options.node);
                return HAVEND_EXIT_CONFIG;
        }
        text_copy(core->options.node, sizeof(core->options.node), core->config->node[core->self].name);
        config_apply_interface_names(core->config, core->options.node);
        return 0;
}

/* Renumbers the nodes of the configuration so that each has the index that it has in the saved replicated
 * state. Without this, the indices would follow the order of the node names. Returns 0 or a negative
 * errno. */
static int restore_node_indices(struct core *core)
{
        uint32_t ids[DOCUMENT_NODES_MAX];
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        if (state_load(core->options.state_dir, &s, text) < 0 || s.document.voters == 0 ||
            !config_hostname_matches(s.node, core->options.node))
                return 0;
        for (uint8_t i = 0; i < s.document.member_count; i++)
                ids[i] = s.document.member[i].name;
        int error = config_renumber_nodes(core->config, ids, s.document.member_count);
        if (error) {
                fprintf(stderr,
                        "the cluster has had more than the maximum of %d nodes, counting removed nodes; stop havend on all nodes, run 'haven init --force' on each, and start havend again\n",
                        NODES_MAX);
                return error;
        }
        core->self = config_find_node(core->config, core->options.node);
        return 0;
}

/* Locks memory and acquires real-time priority, so that heartbeats wait neither for the disk nor for other
 * programs. A failure is logged only if it is specific to this process, because the supervisor has already
 * logged the restrictions that affect both processes. */
static void lock_memory_and_set_realtime(struct core *core)
{
        struct protections *p = &core->protections;
        pid_t supervisor = getppid();

        if (protection_lock_memory(p) < 0)
                log_warning("in the haven-core process, %s", p->unavailable[PROTECTION_MEMORY_LOCK]);
        if (protection_set_realtime(p, PRIORITY_CORE) < 0 &&
            (sched_getscheduler(supervisor) & ~SCHED_RESET_ON_FORK) == SCHED_RR)
                log_warning("in the haven-core process, %s", p->unavailable[PROTECTION_REALTIME]);
        core_realtime_limit_start();
        protection_check_supervisor(p, supervisor);
        protection_check_capabilities(p);
        if (core->inherited.shared->cgroup_root[0] == '\0')
                protection_record_cgroup_error(p, 0);
}

static void on_message(void *user, const struct message *m, int link, instant received)
{
        core_dispatch_event(user, &(struct cluster_event){.type = CLUSTER_EV_MESSAGE,
                                                          .message = m,
                                                          .link = (uint8_t)link,
                                                          .now = received});
}

static void on_duplicate_message(void *user, int node, int link, instant received)
{
        core_dispatch_event(user, &(struct cluster_event){.type = CLUSTER_EV_DUPLICATE,
                                                          .from = (uint8_t)node,
                                                          .link = (uint8_t)link,
                                                          .now = received});
}

static void on_packet_rejected(void *user, int node, int link, enum packet_result why, const struct ip *from)
{
        struct core *core = user;
        const char *hint = view_packet_rejection_hint(packet_result_name(why));
        char text[IP_TEXT_SIZE];

        log_warning("heartbeat link %d: rejecting packets from %s (%s): %s%s%s%s", link + 1,
                    from ? ip_format(from, text) : "the peer",
                    node < 0 ? "not a cluster node" : core->config->node[node].name, hint ? hint : "",
                    hint ? " (counted as '" : "", packet_result_name(why), hint ? "')" : "");
        core_key_mismatch_record(core, node, why);
}

static void on_link_change(void *user, int node, int link, int error)
{
        struct core *core = user;
        char name[LINK_NAME_SIZE], cause[PRIVILEGE_TEXT_SIZE];
        const char *to = node < 0 ? "the other nodes" : core->config->node[node].name;

        config_link_name(core->config, link, core->self, node < 0 ? core->self : node, name);
        if (error == -EACCES && node < 0 && core->config->port < IPPORT_RESERVED &&
            !privilege_has_capability(CAP_NET_BIND_SERVICE))
                log_error(
                        "heartbeat link %d (%s): cannot bind UDP port %u for heartbeats: %s; alternatively, set 'port' to a number above 1023",
                        link + 1, name, core->config->port,
                        privilege_explain_error(CAP_NET_BIND_SERVICE, error, cause));
        else if (error)
                log_warning("heartbeat link %d (%s): cannot send to %s: %s", link + 1, name, to,
                            strerror(-error));
        else
                log_info("heartbeat link %d (%s) to %s: sending works again", link + 1, name, to);
}

static void report_stopping(uv_timer_t *timer)
{
        struct core *core = timer->data;

        if (engine_is_stopping(core->engine))
                supervisor_ipc_send(&core->inherited, CORE_MSG_STOPPING);
}

static void on_sigterm(uv_signal_t *signal, int number)
{
        struct core *core = signal->data;

        uv_signal_stop(signal);
        uv_timer_start(&core->stop_timer, report_stopping, 1000, 1000);
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_LEAVE});
}

/* Exits without stopping any resource, because SIGUSR2 means that the supervisor is about to start a new
 * haven-core. */
static void on_sigusr2(uv_signal_t *signal, int number)
{
        struct core *core = signal->data;

        log_info(
                "the haven-core process is exiting so that it can be restarted; running groups are not affected");
        core->exiting = core->has_successor = true;
        uv_stop(core->loop);
}

static void on_sighup(uv_signal_t *signal, int number)
{
        core_reload(signal->data, SPAN_ZERO, nullptr);
}

/* Leaves the cluster when the supervisor has exited. If this process then died too, nothing would release the
 * node's resources, so the groups are handed over while that is still possible. */
static void on_supervisor_exit(uv_poll_t *poll, int status, int events)
{
        struct core *core = poll->data;

        uv_poll_stop(poll);
        log_error(
                "the main havend process has exited, so this node is leaving the cluster; start havend again to rejoin");
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_LEAVE});
}

static int open_transport(struct core *core)
{
        const struct transport_hooks hooks = {
                .on_message = on_message,
                .on_duplicate = on_duplicate_message,
                .on_rejected = on_packet_rejected,
                .on_link_change = on_link_change,
                .get_piggyback = core_piggyback_write,
                .on_piggyback = core_piggyback_read,
                .user = core,
        };
        char reason[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(core->config->key_path, &keys, reason) < 0) {
                fprintf(stderr, "%s\n", reason);
                return HAVEND_EXIT_CONFIG;
        }
        int error = core_event_collector_open(core);
        if (!error)
                error = transport_new(core->loop, core->config, core->self, &keys, &hooks, &core->transport);
        if (!error && core->config->arbiter.type == ARBITER_FENCE)
                error = core_arbiter_fence_open(core);
        if (!error && core->config->arbiter.type == ARBITER_DISK)
                error = core_arbiter_disk_open(core, &keys);
        if (!error)
                error = core_pill_open(core, &keys);
        if (!error && core->config->arbiter.type == ARBITER_WITNESS)
                error = core_arbiter_witness_open(core, &keys);
        if (!error && core->config->arbiter.type == ARBITER_ETCD)
                error = core_arbiter_etcd_open(core);
        core_replication_set_keys(core, &keys);
        key_wipe(&keys);
        if (error)
                log_error("heartbeat: cannot open the sockets for the heartbeat links: %s", strerror(-error));
        return error ? HAVEND_EXIT_FAILURE : 0;
}

static bool are_files_in_doubt(void *user, const char *group)
{
        const struct core *core = user;
        const struct assignment *a =
                document_find_group_const(cluster_document(core->cluster), text_hash(group));

        return a && a->files_in_doubt;
}

static uint32_t get_lineage(void *user)
{
        return ((const struct core *)user)->lineage;
}

static struct engine_owner_history get_owner_history(void *user, const char *group)
{
        const struct core *core = user;
        const struct assignment *a =
                document_find_group_const(cluster_document(core->cluster), text_hash(group));

        if (!a)
                return (struct engine_owner_history){.is_known = true};
        uint64_t owners = owner_history_recent_owners(a);
        return (struct engine_owner_history){
                .is_known = owners != OWNER_HISTORY_UNKNOWN,
                .recent_owners = owners,
                .last_run = {.term = a->history.last_run.term, .n = a->history.last_run.n}};
}

static bool awaits_repair(void *user, const char *group, const char *resource)
{
        const struct core *core = user;
        const struct assignment *a =
                core->cluster ? document_find_group_const(cluster_document(core->cluster), text_hash(group))
                              : nullptr;

        return a && a->repair == text_hash(resource);
}

static bool should_hold(void *user, const char *group)
{
        const struct core *core = user;
        int g = config_find_group(core->config, group);

        return core->cluster && g >= 0 && cluster_should_hold_failed_group(core->cluster, (uint8_t)g);
}

static bool is_node_offline(void *user, int node)
{
        return core_is_offline(user, node, instant_now());
}

static bool is_cut_off(void *user, const char *group, int node)
{
        const struct core *core = user;
        instant now = instant_now();

        if (!core->settings->slow_links || node == core->self || core_working_network_links(core, node, now))
                return false;
        int g = config_find_group(core->config, group);
        enum group_state state = g < 0 ? GROUP_UNKNOWN : core_group_state_on(core, g, node, now);
        return state == GROUP_STOPPING || state == GROUP_STOPPED || state == GROUP_FAILED;
}

static instant last_heard(void *user, int node)
{
        const struct core *core = user;

        return cluster_get_peer_liveness(core->cluster, (uint8_t)node).heard;
}

/* Returns whether the node's heartbeats are overdue. The threshold is shorter than the failure timeout, so
 * that the caller can still react to the silence before the node is declared offline and the other nodes
 * act. */
static bool is_heartbeat_overdue(void *user, int node)
{
        const struct core *core = user;
        struct timing t = cluster_timing(core->cluster);
        span late = timing_uses_retransmission(&t)
                            ? t.arbiter_after
                            : span_max(span_multiply(t.heartbeat, 2), span_us(t.dead.us / 3));

        return span_between(last_heard(user, node), instant_now()).us > late.us;
}

/* A link that has missed two heartbeats that arrived on another link is given up before the failure timeout,
 * which can be long. */
static bool answers_on_link(void *user, int node, int link)
{
        const struct core *core = user;
        struct timing t = cluster_timing(core->cluster);
        instant now = instant_now();
        span silent;
        enum link_state state = cluster_link_state(core->cluster, (uint8_t)node, (uint8_t)link, now, &silent);

        return (state == LINK_UP || state == LINK_LATE) &&
               span_between(instant_sub(now, silent), last_heard(user, node)).us < t.peer_interval.us * 5 / 2;
}

/* Returns another node that might still run the group, or -1. `epoch` is the assignment under which this node
 * runs the group. There are two cases:
 *
 * - A former owner has not been proven to have stopped the group. Such nodes are listed in the assignment's `unconfirmed` array.
 * - A split brain has healed, and the group was given back to the node that owned it before. That node
 *   has its old epoch, which is lower than `epoch`. */
static int find_other_possible_owner(void *user, const char *group, struct engine_epoch epoch)
{
        const struct core *core = user;
        int g = config_find_group(core->config, group);
        const struct assignment *a = g < 0 ? nullptr : core_assignment(core, g);

        for (uint8_t i = 0; a && i < a->unconfirmed_count; i++)
                if (a->unconfirmed[i].node != core->self)
                        return a->unconfirmed[i].node;
        bool back = a && a->owner != NODE_NONE && a->owner != core->self &&
                    epoch_compare(a->epoch, (struct epoch){.term = epoch.term, .n = epoch.n}) < 0;
        return back ? a->owner : -1;
}

static int open_modules(struct core *core)
{
        const struct engine_setup setup = {
                .loop = core->loop,
                .config = core->config,
                .self = core->self,
                .vip_manager = core->vip_manager,
                .cgroup_root = core->inherited.shared->cgroup_root,
                .run_dir = core->options.run_dir,
                .checker_path = core->checker_program,
                .guard_path = core->guard_program,
                .data_helper_path = core->data_program,
                .data_dir = core->data_dir,
                .data_secret = core->data_secret,
                .supervisor_fd = core->inherited.liveness_fd,
                .on_report = core_on_engine_report,
                .is_offline = is_node_offline,
                .is_cut_off = is_cut_off,
                .are_files_in_doubt = are_files_in_doubt,
                .get_lineage = get_lineage,
                .get_encryption = core_encryption_get_state,
                .get_owner_history = get_owner_history,
                .awaits_repair = awaits_repair,
                .should_hold = should_hold,
                .is_heartbeat_overdue = is_heartbeat_overdue,
                .last_heard = last_heard,
                .answers_on_link = answers_on_link,
                .get_check_result = core_get_group_check_result,
                .find_previous_owner = find_other_possible_owner,
                .notes = &core_attribute_ops,
                .boot = core->inherited.shared->boot,
                .user = core,
        };
        char path[PATH_SIZE];
        int error = path_join(core->options.state_dir, PATH_EVENTS, path);

        /* Errors are ignored here. A missing program is reported when a resource that needs it is started. */
        (void)path_find_program("haven-guard", core->guard_program);
        (void)path_find_program("haven-data", core->data_program);
        if (path_find_program("haven-checker", core->checker_program) < 0)
                /* A load balancer (`director` resource) reports the missing haven-checker when it needs the
                 * program. */
                core->checker_program[0] = '\0';

        if (!error)
                error = path_database_state_dir(core->options.state_dir, core->data_dir);
        if (!error)
                error = journal_open(path, &core->journal);
        if (!error)
                error = core_encryption_open(core);
        if (!error)
                error = core_state_writer_open(core);
        if (!error)
                error = core_watch_open(core);
        if (!error && core->config->arbiter.type == ARBITER_PING)
                error = pinger_new(core->loop, &core->pinger);
        if (core->pinger)
                pinger_set_own_address(core->pinger, config_node_local_ip(&core->config->node[core->self]));
        if (!error)
                error = core_fence_open(core);
        if (!error)
                error = core_checks_open(core);
        core_start_times_load(core);
        if (!error)
                error = core_run_commands_open(core);
        if (!error)
                error = core_locks_open(core);
        if (!error)
                core_restore_database_names(core);
        if (!error)
                error = engine_new(&setup, &core->engine);
        if (!error)
                core_apply_drains(core, nullptr);
        if (!error)
                error = core_problems_open(core);
        core_status_file_open(core);
        return error;
}

static void init_loop_handles(struct core *core)
{
        uv_timer_init(core->loop, &core->timer);
        uv_timer_init(core->loop, &core->confirm_timer);
        uv_timer_init(core->loop, &core->save_timer);
        uv_timer_init(core->loop, &core->stop_timer);
        core->stop_timer.data = core;
        uv_signal_init(core->loop, &core->term);
        uv_signal_init(core->loop, &core->hup);
        uv_signal_init(core->loop, &core->usr2);
        uv_poll_init(core->loop, &core->supervisor_poll, core->inherited.liveness_fd);
        core->timer.data = core->confirm_timer.data = core->save_timer.data = core->term.data =
                core->hup.data = core->usr2.data = core->supervisor_poll.data = core;
        uv_signal_start(&core->term, on_sigterm, SIGTERM);
        uv_signal_start(&core->hup, on_sighup, SIGHUP);
        uv_signal_start(&core->usr2, on_sigusr2, SIGUSR2);
        uv_poll_start(&core->supervisor_poll, UV_DISCONNECT | UV_READABLE, on_supervisor_exit);
}

/* Returns whether this release of haven can start with the node's state file. The result is false only if the
 * file requires a newer release. A missing or damaged file is acceptable, because the node then starts
 * without the right to vote. */
static bool is_state_file_supported(const struct core *core)
{
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        return state_load(core->options.state_dir, &s, text) != 0 || core_is_saved_state_supported(&s);
}

static int run_daemon(struct core *core)
{
        int status = open_transport(core);

        if (status)
                return status;
        int error = vip_manager_new(core->loop, &core->vip_manager);
        if (!error && core->inherited.shared->core == 1)
                core_remove_leftover_vips(core);
        if (!error) {
                core_lease_gate_configure(core, nullptr);
                error = open_modules(core);
        }
        if (error) {
                log_error("cannot start haven-core: %s", strerror(-error));
                return HAVEND_EXIT_FAILURE;
        }
        init_loop_handles(core);
        core_loop_latency_open(core);
        core_init_cluster(core);
        core_log_config_fallback(core);
        core_saved_config_write(core);
        core_confirm_resume_waiting(core);
        core_health_open(core, nullptr);
        core_admin_open(core);
        if (core_control_socket_open(core) < 0)
                return HAVEND_EXIT_FAILURE;
        supervisor_ipc_send(&core->inherited, CORE_MSG_READY);
        if (!core->options.foreground)
                supervisor_detach_stdio();
        uv_run(core->loop, UV_RUN_DEFAULT);
        return old_peers_has_refused(core->cluster) ? HAVEND_EXIT_CONFIG : HAVEND_EXIT_OK;
}

static void stop_handle(uv_handle_t *handle, void *unused)
{
        if (uv_is_closing(handle))
                return;
        switch (handle->type) {
        case UV_TIMER: uv_timer_stop((uv_timer_t *)handle); break;
        case UV_POLL: uv_poll_stop((uv_poll_t *)handle); break;
        case UV_PREPARE: uv_prepare_stop((uv_prepare_t *)handle); break;
        case UV_SIGNAL: uv_signal_stop((uv_signal_t *)handle); break;
        default: break;
        }
}

/* Runs the close callbacks. All other callbacks would use the modules that have been freed. */
static void finish_closing_handles(uv_loop_t *loop)
{
        sigset_t signals;

        sigfillset(&signals);
        sigprocmask(SIG_BLOCK, &signals, nullptr); /* uv_signal_stop() restores the default action. */
        for (int i = 0; i < 3; i++) {
                uv_walk(loop, stop_handle, nullptr);
                uv_run(loop, UV_RUN_NOWAIT);
        }
}

/* Frees all modules without stopping any resource. Either the next haven-core adopts the resources, or none
 * is running. */
static void close_modules(struct core *core, int status)
{
        bool nothing_held =
                (core->exiting && !core->has_successor) || (status && core->inherited.shared->core == 1);

        if (core->vip_manager && nothing_held && !shared_state_is_detached(core->inherited.shared))
                vip_gate_close(core->vip_manager, core_lease_gate_id(core));
        if (core->vip_manager && core->has_successor)
                vip_leave_kept_connections(core->vip_manager);
        core_status_file_close(core, nothing_held);
        core_run_commands_close(core);
        core_locks_close(core);
        core_admin_close();
        core_reload_close(core);
        core_control_socket_close(core);
        core_problems_close(core);
        core_unfence_close(core);
        fencer_free(core->fencer);
        if (core->engine)
                engine_free(core->engine);
        core_encryption_close(core, core->exiting && nothing_held &&
                                            !shared_state_is_detached(core->inherited.shared));
        if (core->checker)
                checker_free(core->checker);
        core_watch_close(core);
        core_pill_close(core);
        core_web_close(core);
        core_failover_stats_close(core);
        disk_arbiter_free(core->disk);
        if (core->transport)
                transport_free(core->transport);
        core_event_collector_close(core);
        core_arbiter_witness_close(core);
        core_arbiter_etcd_close(core);
        core_state_writer_close(core);
        finish_closing_handles(core->loop);
        journal_close(core->journal);
        config_free(core->config);
}

int main(int argc, char **argv)
{
        struct core *core = calloc(1, sizeof(*core));
        int status;

        if (!core)
                return HAVEND_EXIT_FAILURE;
        switch (options_parse(argc, argv, stdout, stderr, &core->options)) {
        case OPTIONS_RUN: break;
        case OPTIONS_DONE: return HAVEND_EXIT_OK;
        case OPTIONS_INVALID: return HAVEND_EXIT_CONFIG;
        }
        status = read_config(core);
        if (status)
                return status;
        if (core->options.shared_state_version)
                return core_restart_dry_run(core);
        int error = supervisor_ipc_open(&core->inherited);
        if (error || sodium_init() < 0) {
                fprintf(stderr, "haven-core is started by havend and cannot be run directly\n");
                return HAVEND_EXIT_FAILURE;
        }
        log_open("haven-core", core->options.foreground,
                 getenv("HAVEN_DEBUG") ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO);
        if (!is_state_file_supported(core))
                /* A restart would not help; an operator must install a newer release. */
                return HAVEND_EXIT_CONFIG;
        core_select_startup_config(core);
        if (restore_node_indices(core) < 0)
                return HAVEND_EXIT_CONFIG;
        core->loop = uv_default_loop();
        core->settings = malloc(sizeof(*core->settings));
        core->cluster = malloc(cluster_size());
        if (!core->settings || !core->cluster)
                return HAVEND_EXIT_FAILURE;
        core_build_cluster_settings(core->config, core->self, core->settings);
        lock_memory_and_set_realtime(core);
        status = run_daemon(core);
        close_modules(core, status);
        return status;
}
