/* The main program of haven-core: startup, signal handling and shutdown. The supervisor (havend) starts this
 * process, and restarts it whenever it exits unexpectedly. A restarted process continues from the state in
 * shared memory. */
#include "daemon/core/core.h"

#include "api/view_text.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/output/secret.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/loop_latency.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/unfence.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        config_print_mistake(stderr, file, line, text);
}

static int read_config(struct core *core)
{
        bool good;

        core->config = config_load_at_start(core->options.config, on_mistake, NULL, &good);
        if (!core->config)
                return HAVEND_EXIT_CONFIG;
        secret_register(core->config);
        if (!good)
                log_warning(
                        "%s: starting despite the errors above, because an earlier release accepted this file; fix the errors, or 'haven reload' will reject the file",
                        core->options.config);
        core->self = config_find_host(core->config, core->options.node);
        if (core->self < 0) {
                fprintf(stderr,
                        "%s: node '%s' is not defined; give this machine's node name with 'havend -n "
                        "NODE'\n",
                        core->options.config, core->options.node);
                return HAVEND_EXIT_CONFIG;
        }
        text_copy(core->options.node, sizeof(core->options.node), core->config->node[core->self].name);
        config_localize(core->config, core->options.node);
        return 0;
}

/* Renumbers the nodes of the configuration so that each has the index that it has in the saved replicated
 * state. Without this, the indices would follow the order of the node names. Returns 0 or a negative
 * errno. */
static int arrange(struct core *core)
{
        uint32_t ids[DOCUMENT_NODES_MAX];
        char text[STATE_TEXT];
        struct state s;

        if (state_load(core->options.state_dir, &s, text) < 0 || s.document.voters == 0 ||
            !config_is_host(s.node, core->options.node))
                return 0;
        for (uint8_t i = 0; i < s.document.member_count; i++)
                ids[i] = s.document.member[i].name;
        int error = config_arrange(core->config, ids, s.document.member_count);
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
static void acquire_protections(struct core *core)
{
        struct protections *p = &core->protections;
        pid_t supervisor = getppid();

        if (protection_lock_memory(p) < 0)
                log_warning("in the haven-core process, %s", p->unavailable[PROTECTION_MEMORY_LOCK]);
        if (protection_set_realtime(p, PRIORITY_CORE) < 0 &&
            (sched_getscheduler(supervisor) & ~SCHED_RESET_ON_FORK) == SCHED_RR)
                log_warning("in the haven-core process, %s", p->unavailable[PROTECTION_REALTIME]);
        protection_check_supervisor(p, supervisor);
        protection_check_capabilities(p);
        if (core->inherited.ledger->cgroup_root[0] == '\0')
                protection_note_cgroup(p, 0);
}

static void on_message(void *user, const struct message *m, int link, instant received)
{
        core_event(user,
                   &(struct cluster_event){
                           .kind = CLUSTER_EV_MESSAGE, .message = m, .link = (uint8_t)link, .now = received});
}

static void on_copy(void *user, int node, int link, instant received)
{
        core_event(user, &(struct cluster_event){.kind = CLUSTER_EV_COPY,
                                                 .from = (uint8_t)node,
                                                 .link = (uint8_t)link,
                                                 .now = received});
}

static void on_refused(void *user, int node, int link, enum packet_refusal why, const struct ip *from)
{
        struct core *core = user;
        const char *hint = view_refusal_hint(packet_refusal_name(why));
        char text[IP_TEXT];

        log_warning("heartbeat link %d: rejecting packets from %s (%s): %s%s%s%s", link + 1,
                    from ? ip_format(from, text) : "the peer",
                    node < 0 ? "not a cluster node" : core->config->node[node].name, hint ? hint : "",
                    hint ? " (counted as '" : "", packet_refusal_name(why), hint ? "')" : "");
        core_mismatch_record(core, node, why);
}

static void on_link(void *user, int node, int link, int error)
{
        struct core *core = user;
        char name[LINK_NAME], cause[PRIVILEGE_TEXT];
        const char *to = node < 0 ? "the other nodes" : core->config->node[node].name;

        config_link_name(core->config, link, core->self, node < 0 ? core->self : node, name);
        if (error == -EACCES && node < 0 && core->config->port < IPPORT_RESERVED &&
            !privilege_has(CAP_NET_BIND_SERVICE))
                log_error(
                        "heartbeat link %d (%s): cannot bind UDP port %u for heartbeats: %s; alternatively, set 'port' to a number above 1023",
                        link + 1, name, core->config->port,
                        privilege_explain(CAP_NET_BIND_SERVICE, error, cause));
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
                inheritance_say(&core->inherited, SAY_STOPPING);
}

static void on_term(uv_signal_t *signal, int number)
{
        struct core *core = signal->data;

        uv_signal_stop(signal);
        uv_timer_start(&core->stop_timer, report_stopping, 1000, 1000);
        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_LEAVE});
}

/* Exits without stopping any resource, because the supervisor is about to start a new haven-core. */
static void on_usr2(uv_signal_t *signal, int number)
{
        struct core *core = signal->data;

        log_info(
                "the haven-core process is exiting so that it can be restarted; running groups are not affected");
        core->exiting = core->succeeded = true;
        uv_stop(core->loop);
}

static void on_hup(uv_signal_t *signal, int number)
{
        core_reload(signal->data, SPAN_ZERO, NULL);
}

/* Leaves the cluster when the supervisor has exited. If this process then died too, nothing would release the
 * node's resources, so the groups are handed over while that is still possible. */
static void on_life(uv_poll_t *poll, int status, int events)
{
        struct core *core = poll->data;

        uv_poll_stop(poll);
        log_error(
                "the main havend process has exited, so this node is leaving the cluster; start havend again to rejoin");
        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_LEAVE});
}

static int open_transport(struct core *core)
{
        const struct transport_hooks hooks = {
                .on_message = on_message,
                .on_copy = on_copy,
                .on_refused = on_refused,
                .on_link = on_link,
                .post = core_post,
                .on_post = core_post_heard,
                .user = core,
        };
        char reason[KEY_REASON];
        struct keyring keys;

        if (key_load(core->config->key_path, &keys, reason) < 0) {
                fprintf(stderr, "%s\n", reason);
                return HAVEND_EXIT_CONFIG;
        }
        int error = core_gather_open(core);
        if (!error)
                error = transport_new(core->loop, core->config, core->self, &keys, &hooks, &core->transport);
        if (!error && core->config->arbiter.kind == ARBITER_FENCE)
                error = core_arbiter_fence_open(core);
        if (!error && core->config->arbiter.kind == ARBITER_DISK)
                error = core_arbiter_disk_open(core, &keys);
        if (!error)
                error = core_pill_open(core, &keys);
        if (!error && core->config->arbiter.kind == ARBITER_WITNESS)
                error = core_arbiter_witness_open(core, &keys);
        if (!error && core->config->arbiter.kind == ARBITER_ETCD)
                error = core_arbiter_etcd_open(core);
        core_copies_keys(core, &keys);
        key_wipe(&keys);
        if (error)
                log_error("heartbeat: cannot open the sockets for the heartbeat links: %s", strerror(-error));
        return error ? HAVEND_EXIT_FAILURE : 0;
}

static bool is_silent(void *user, int node)
{
        const struct core *core = user;
        char text[NOTE_TEXT];

        return cluster_node(core->brain, (uint8_t)node, instant_now(), text, sizeof(text)) == NODE_OFFLINE;
}

/* Returns whether the node's heartbeats are overdue. The threshold is shorter than the failure timeout, so
 * that the caller can still react to the silence before the node is declared offline and the other nodes
 * act. */
static bool is_late(void *user, int node)
{
        const struct core *core = user;
        struct timing t = cluster_timing(core->brain);
        span late = timing_asks(&t) ? t.arbiter_after
                                    : span_max(span_times(t.heartbeat, 2), span_us(t.dead.us / 3));

        return span_between(cluster_sight(core->brain, (uint8_t)node).heard, instant_now()).us > late.us;
}

/* Returns another node that might still run the group, or -1. `epoch` is the assignment under which this node
 * runs the group. There are two cases:
 *
 * - A former owner has not been proven to have stopped the group. The replicated state calls this a debt.
 * - A split brain has healed, and the group was given back to the node that owned it before. That node
 *   has its old epoch, which is lower than `epoch`. */
static int earlier_holder(void *user, const char *group, struct engine_epoch epoch)
{
        const struct core *core = user;
        int g = config_find_group(core->config, group);
        const struct assignment *a =
                g < 0 ? NULL : document_group_const(cluster_document(core->brain), core->config->group[g].id);

        for (uint8_t i = 0; a && i < a->debt_count; i++)
                if (a->debt[i].node != core->self)
                        return a->debt[i].node;
        bool back = a && a->owner != NODE_NONE && a->owner != core->self &&
                    epoch_compare(a->epoch, (struct epoch){.term = epoch.term, .n = epoch.n}) < 0;
        return back ? a->owner : -1;
}

static int open_rooms(struct core *core)
{
        const struct engine_setup setup = {
                .loop = core->loop,
                .config = core->config,
                .self = core->self,
                .takeover = core->takeover,
                .cgroup_root = core->inherited.ledger->cgroup_root,
                .run_dir = core->options.run_dir,
                .checker = core->checker_program,
                .guard = core->guard_program,
                .data = core->data_program,
                .data_dir = core->data_dir,
                .data_secret = core->data_secret,
                .life_fd = core->inherited.life_fd,
                .on_report = core_report,
                .is_silent = is_silent,
                .is_late = is_late,
                .checks = core_checks_result,
                .earlier_holder = earlier_holder,
                .notes = &core_notes,
                .boot = core->inherited.ledger->boot,
                .user = core,
        };
        char path[PATH_SIZE];
        int error = path_join(core->options.state_dir, PATH_EVENTS, path);

        /* Errors are ignored here. A missing program is reported when a resource that needs it is started. */
        path_program("haven-guard", core->guard_program);
        path_program("haven-data", core->data_program);
        if (path_program("haven-checker", core->checker_program) < 0)
                /* A director reports the missing program when it needs it. */
                core->checker_program[0] = '\0';

        if (!error)
                error = path_data(core->options.state_dir, core->data_dir);
        if (!error)
                error = journal_open(path, &core->journal);
        if (!error)
                error = writer_new(core->loop, core->options.state_dir, core_saved, core, &core->writer);
        if (!error)
                error = core_watch_open(core);
        if (!error && core->config->arbiter.kind == ARBITER_PING)
                error = pinger_new(core->loop, &core->pinger);
        if (core->pinger)
                pinger_set_own_address(core->pinger, config_node_local_ip(&core->config->node[core->self]));
        if (!error)
                error = core_fence_open(core);
        if (!error)
                error = core_checks_open(core);
        core_started_recall(core);
        if (!error)
                error = core_runs_open(core);
        if (!error)
                error = core_locks_open(core);
        if (!error)
                core_copies_recall(core);
        if (!error)
                error = engine_new(&setup, &core->engine);
        if (!error)
                error = core_problems_open(core);
        core_page_open(core);
        return error;
}

static void watch(struct core *core)
{
        uv_timer_init(core->loop, &core->timer);
        uv_timer_init(core->loop, &core->confirm);
        uv_timer_init(core->loop, &core->save_timer);
        uv_timer_init(core->loop, &core->stop_timer);
        core->stop_timer.data = core;
        uv_signal_init(core->loop, &core->term);
        uv_signal_init(core->loop, &core->hup);
        uv_signal_init(core->loop, &core->usr2);
        uv_poll_init(core->loop, &core->life, core->inherited.life_fd);
        core->timer.data = core->confirm.data = core->save_timer.data = core->term.data = core->hup.data =
                core->usr2.data = core->life.data = core;
        uv_signal_start(&core->term, on_term, SIGTERM);
        uv_signal_start(&core->hup, on_hup, SIGHUP);
        uv_signal_start(&core->usr2, on_usr2, SIGUSR2);
        uv_poll_start(&core->life, UV_DISCONNECT | UV_READABLE, on_life);
}

/* Returns whether this release can start with the node's state file. The result is false only if the file
 * requires a newer release. A missing or damaged file is acceptable, because the node then starts without a
 * vote. */
static bool state_understood(const struct core *core)
{
        char text[STATE_TEXT];
        struct state s;

        return state_load(core->options.state_dir, &s, text) != 0 || core_understands(&s);
}

static int serve(struct core *core)
{
        int status = open_transport(core);

        if (status)
                return status;
        int error = takeover_new(core->loop, &core->takeover);
        if (!error && core->inherited.ledger->core == 1)
                core_clear_leftovers(core);
        if (!error) {
                core_gate_open(core, NULL);
                error = open_rooms(core);
        }
        if (error) {
                log_error("cannot start haven-core: %s", strerror(-error));
                return HAVEND_EXIT_FAILURE;
        }
        watch(core);
        core_held_open(core);
        core_begin(core);
        core_before_tell(core);
        core_before_keep(core);
        core_confirm_go_on(core);
        core_health_open(core, NULL);
        core_access_open(core);
        core_admin_open(core);
        if (core_door_open(core) < 0)
                return HAVEND_EXIT_FAILURE;
        inheritance_say(&core->inherited, SAY_READY);
        if (!core->options.foreground)
                stdio_detach();
        uv_run(core->loop, UV_RUN_DEFAULT);
        return HAVEND_EXIT_OK;
}

/* Frees all modules without stopping any resource. Either the next haven-core adopts the resources, or none
 * is running. */
static void close_rooms(struct core *core, int status)
{
        bool nothing_held =
                (core->exiting && !core->succeeded) || (status && core->inherited.ledger->core == 1);

        if (core->takeover && nothing_held && !ledger_is_detached(core->inherited.ledger))
                takeover_gate_close(core->takeover, core_gate_instance(core));
        core_page_close(core, nothing_held);
        core_runs_close(core);
        core_locks_close(core);
        core_admin_close();
        core_reload_close(core);
        core_door_close(core);
        core_problems_close(core);
        core_unfence_close(core);
        fencer_free(core->fencer);
        if (core->engine)
                engine_free(core->engine);
        if (core->checker)
                checker_free(core->checker);
        core_watch_close(core);
        core_pill_close(core);
        core_web_close(core);
        core_takeovers_close(core);
        disk_free(core->disk);
        if (core->transport)
                transport_free(core->transport);
        core_gather_close(core);
        core_arbiter_witness_close(core);
        core_arbiter_etcd_close(core);
        writer_free(core->writer);
        for (int i = 0; i < 3; i++)
                uv_run(core->loop, UV_RUN_NOWAIT);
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
        case OPTIONS_WRONG: return HAVEND_EXIT_CONFIG;
        }
        status = read_config(core);
        if (status)
                return status;
        if (core->options.ledger_layout)
                return core_rehearse(core);
        int error = inheritance_take(&core->inherited);
        if (error || sodium_init() < 0) {
                fprintf(stderr, "haven-core is started by havend and cannot be run directly\n");
                return HAVEND_EXIT_FAILURE;
        }
        log_open("haven-core", core->options.foreground,
                 getenv("HAVEN_DEBUG") ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO);
        if (!state_understood(core))
                /* A restart would not help; an operator must install a newer release. */
                return HAVEND_EXIT_CONFIG;
        core_before_choose(core);
        if (arrange(core) < 0)
                return HAVEND_EXIT_CONFIG;
        core->loop = uv_default_loop();
        core->settings = malloc(sizeof(*core->settings));
        core->brain = malloc(cluster_size());
        if (!core->settings || !core->brain)
                return HAVEND_EXIT_FAILURE;
        core_settings_make(core->config, core->self, core->settings);
        acquire_protections(core);
        status = serve(core);
        close_rooms(core, status);
        return status;
}
