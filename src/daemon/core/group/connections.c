/* Supervises haven-tcp, and decides when it may reset connections (rule 53). See connections.h. */
#include "daemon/core/group/connections.h"

#include "base/child/worker.h"
#include "base/cleanup.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/problem/types.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "daemon/core/group/keep.h"
#include "director/director.h"
#include "net/tcp/ipc.h"

#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netlink.h>
#include <net/if.h>
#include <sodium.h>
#include <sys/wait.h>
#include <unistd.h>

#define REFRESH_INTERVAL span_s(1)
/* The post is repeated at doubling intervals, because heartbeats can be lost. */
#define POST_INTERVAL_MIN span_ms(50)
#define POST_INTERVAL_MAX span_s(5)
/* How long after its start a group's resets wait for its checks and for `notify` programs. */
#define READY_TIME_MAX span_s(20)
/* After this time, the active node has dealt with all connections of its predecessors. */
#define SETTLE_TIME  span_s(60)
#define HANG_TIMEOUT span_multiply(TCP_STATUS_INTERVAL, 2)

static struct {
        struct supervised helper;
        struct keyring keys;
        const struct config *config; /* The configuration of `setup_digest`; NULL after a change of keys. */
        uint64_t config_digest, setup_digest;
        uint64_t groups; /* Bit i: haven-tcp tracks group i. */
        struct tcp_state sent;
        uint64_t input_digest;
        instant refresh_at, checked_at;
        span since_report;
        struct tcp_report status;
        bool is_initialized, has_reported, is_unsupported;
        char failure
                [CHILD_STATUS_TEXT_SIZE]; /* Why haven-tcp has ended, until it has run for a while again. */
        int conntrack_fd;
        struct worker_thread *worker;
        struct {
                struct incarnation tracks; /* The haven-core of that node which has announced haven-tcp. */
                struct incarnation posted_to;
                instant post_at;
                span post_interval;
        } peer[NODES_MAX];
        struct {
                struct epoch epoch;
                instant since;
        } elsewhere[GROUPS_MAX]; /* Since when another node has been serving the group undisturbed. */
} tcp;

static bool is_same_incarnation(struct incarnation a, struct incarnation b)
{
        return a.boot == b.boot && a.core == b.core;
}

/* --- The process --- */

/* Runs in a thread, because the kernel begins the dump within the call, and may load a module for it. */
static void request_conntrack_table(void *user)
{
        const struct {
                struct nlmsghdr head;
                struct nfgenmsg body;
        } request = {.head = {.nlmsg_len = sizeof(request),
                              .nlmsg_type = NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET,
                              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP}};

        (void)send(tcp.conntrack_fd, &request, sizeof(request), MSG_DONTWAIT);
}

static void on_conntrack_requested(void *user)
{
}

static void handle_conntrack_request(struct core *core)
{
        const struct worker_setup setup = {
                .loop = core->loop, .work = request_conntrack_table, .on_done = on_conntrack_requested};

        if ((tcp.worker || worker_new(&setup, &tcp.worker) == 0) && !worker_is_busy(tcp.worker))
                worker_request_run(tcp.worker);
}

static void log_resets(struct core *core, const struct tcp_report *r)
{
        char text[CLUSTER_TEXT_SIZE];
        size_t n = text_format(text, sizeof(text), "reset %u broken TCP connection%s", r->reset,
                               r->reset == 1 ? "" : "s");

        if (r->reset == 0)
                text_format(
                        text + n, sizeof(text) - n,
                        "; the clients of %u have not answered and may still wait, for example behind a firewall that checks sequence numbers",
                        r->unanswered);
        else if (r->unanswered)
                text_format(text + n, sizeof(text) - n, "; the clients of %u more have not answered",
                            r->unanswered);
        core_log_event(core, "connections-reset", CODE_CONNECTIONS_RESET, core->config->group[r->group].name,
                       0, text);
}

static void on_reports(void *user, int events)
{
        struct core *core = user;
        struct tcp_report r;

        for (int i = 0; i < 16 && supervised_receive(&tcp.helper, &r, sizeof(r), 0) == sizeof(r); i++) {
                if (r.type == TCP_REPORT_NEEDS_CONNTRACK)
                        handle_conntrack_request(core);
                if (r.type == TCP_REPORT_RESETS && r.group < core->config->group_count)
                        log_resets(core, &r);
                if (r.type == TCP_REPORT_STATUS) {
                        tcp.status = r;
                        tcp.has_reported = true;
                }
                tcp.since_report = SPAN_ZERO;
        }
}

static void schedule_restart(const char *why)
{
        if (strcmp(why, tcp.failure) != 0)
                log_warning(
                        "haven-tcp, which tracks the TCP connections of virtual IPs, has failed: %s; restarting it",
                        why);
        text_copy(tcp.failure, sizeof(tcp.failure), why);
        supervised_restart_later(&tcp.helper);
}

static void on_helper_exit(void *user, int status)
{
        char why[CHILD_STATUS_TEXT_SIZE];

        tcp.is_unsupported = WIFEXITED(status) && WEXITSTATUS(status) == TCP_EXIT_UNSUPPORTED;
        if (tcp.is_unsupported)
                text_copy(tcp.failure, sizeof(tcp.failure),
                          "it cannot open raw sockets or switch to another user");
        else
                schedule_restart(child_status_format(status, why));
}

static bool may_use_ipvs(const struct config_group *g)
{
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                if (config_director_of(r) && config_director_of(r)->backend != BACKEND_NFT)
                        return true;
        return false;
}

/* Returns the groups that have addresses in the setup. */
static uint64_t build_setup(const struct core *core, struct tcp_setup *ret_setup)
{
        const struct config *c = core->config;
        uint64_t groups = 0;

        memset(ret_setup, 0, sizeof(*ret_setup));
        ret_setup->keys = tcp.keys;
        ret_setup->port = c->port;
        ret_setup->self = core->self;
        for (int node = 0; node < (int)c->node_count; node++) {
                ret_setup->node_id[node] = c->node[node].id;
                for (int link = 0; link < (int)c->link_count; link++) {
                        const struct ip *ip = node == core->self ? config_link_local_ip(c, link, node)
                                                                 : config_link_ip(c, link, node);
                        if (ip)
                                ret_setup->link_address[node][link] = *ip;
                }
        }
        for (int i = 0; i < (int)c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                if (g->no_connection_resets || g->everywhere || !core_group_has_node(g, core->self))
                        continue;
                bool is_balanced = may_use_ipvs(g);
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (r->kind != RESOURCE_ADDRESS || ret_setup->address_count == VIRTUAL_IPS_MAX)
                                continue;
                        ret_setup->address[ret_setup->address_count].ip = r->address.ip;
                        ret_setup->address[ret_setup->address_count].is_translated =
                                r->address.provider.type == PROVIDER_AWS_ELASTIC ||
                                r->address.provider.type == PROVIDER_OPENSTACK_FLOATING;
                        ret_setup->address[ret_setup->address_count].is_balanced = is_balanced;
                        ret_setup->address[ret_setup->address_count++].group = i;
                        groups |= UINT64_C(1) << i;
                }
        }
        return groups;
}

static int start_helper(const struct core *core)
{
        static char *environment[] = {nullptr};
        char program[PATH_SIZE];
        struct tcp_setup setup;
        int error = path_find_program("haven-tcp", program);

        tcp.has_reported = false;
        tcp.status = (struct tcp_report){0};
        tcp.since_report = SPAN_ZERO;
        tcp.refresh_at = INSTANT_LONG_AGO;
        memset(&tcp.sent, 0, sizeof(tcp.sent));
        memset(tcp.elsewhere, 0, sizeof(tcp.elsewhere));
        if (error)
                return error;
        build_setup(core, &setup);
        auto_close int input = memory_file_create("haven-tcp", &setup, sizeof(setup));
        key_wipe(&setup.keys);
        if (input < 0)
                return input;
        return supervised_start(
                &tcp.helper,
                &(struct child_setup){.argv = (char *[]){program, nullptr},
                                      .environment = environment,
                                      .stdin_fd = input,
                                      .second_extra_fd = tcp.conntrack_fd < 0 ? 0 : tcp.conntrack_fd});
}

/* A new haven-tcp gets the other nodes' lists again, and finds this node's connections in the kernel. */
static void apply_config(struct core *core)
{
        struct tcp_setup setup;

        tcp.config = core->config;
        tcp.config_digest = core->config->digest;
        tcp.groups = build_setup(core, &setup);
        uint64_t digest = hash_bytes(HASH_INITIAL, &setup, sizeof(setup));
        key_wipe(&setup.keys);
        if (tcp.groups && !tcp.is_initialized) {
                const struct supervised_setup helper = {
                        .loop = core->loop,
                        .backoff = {.first = span_ms(50), .max = span_s(10), .reset_after = span_s(10)},
                        .on_socket = on_reports,
                        .on_exit = on_helper_exit,
                        .user = core};
                tcp.is_initialized = supervised_init(&tcp.helper, &helper) == 0;
                tcp.conntrack_fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
        }
        if (tcp.is_initialized && digest != tcp.setup_digest)
                supervised_stop(&tcp.helper, 0);
        tcp.setup_digest = digest;
}

void core_connections_set_keys(struct core *core, const struct keyring *keys)
{
        char purpose[NAME_SIZE + 16];
        size_t n = text_format(purpose, sizeof(purpose), "haven tcp 1 %s", core->config->cluster);

        tcp.keys = (struct keyring){.count = keys->count};
        for (size_t i = 0; i < keys->count; i++)
                crypto_generichash(tcp.keys.key[i].secret, KEY_BYTES, (const uint8_t *)purpose, n,
                                   keys->key[i].secret, KEY_BYTES);
        tcp.config = nullptr;
}

/* --- The state --- */

/* Returns the nodes other than this one and `owner` that keep connections of the group. */
static uint16_t find_keepers(const struct core *core, int group, int owner)
{
        const struct config_group *g = &core->config->group[group];
        uint16_t keepers = 0;

        /* Connections can still be kept after a reload has removed the setting. */
        for (const uint8_t *node = g->node; node < g->node + g->node_count; node++)
                if (*node != owner && *node != core->self &&
                    (g->policy.keep_connections.us
                             ? core_is_keeper(core, group, *node)
                             : cluster_kept_connections(core->cluster, (uint8_t)group, *node) > 0))
                        keepers |= 1U << *node;
        return keepers;
}

/* Returns whether a node other than this one and `owner` serves the group, after a split brain. */
static bool is_served_besides(const struct core *core, int group, int owner, instant now)
{
        const struct config_group *g = &core->config->group[group];

        for (const uint8_t *node = g->node; node < g->node + g->node_count; node++)
                if (*node != owner && *node != core->self && core_working_network_links(core, *node, now) &&
                    core_group_state_on(core, group, *node, now) == GROUP_STARTED)
                        return true;
        return false;
}

static uint32_t count_removed_servers(const struct core *core, int group)
{
        const struct director *d;
        uint32_t count = 0;

        for (size_t i = 0; (d = engine_get_director(core->engine, group, i)); i++)
                count += director_count_removed_servers(d);
        return count;
}

static enum tcp_role get_role(struct core *core, int group, instant now)
{
        const struct cluster_ownership *ownership = core_ownership(core, core->config->group[group].id);
        enum ownership_state state = ownership ? ownership->state : OWNERSHIP_NONE;
        const struct tcp_group *before = &tcp.sent.group[group];
        instant started = core->started[group].at;

        if (state != OWNERSHIP_STARTING && state != OWNERSHIP_STARTED && state != OWNERSHIP_FAILED)
                return TCP_ROLE_STANDBY;
        if (state != OWNERSHIP_STARTED || is_served_besides(core, group, core->self, now))
                return TCP_ROLE_STARTING;
        if ((before->role == TCP_ROLE_READY && before->started.us == started.us) ||
            (started.us > 0 && instant_reached(now, instant_add(started, READY_TIME_MAX))))
                return TCP_ROLE_READY;
        if (core_notify_is_running(core)) /* It may be loading the connections of conntrackd. */
                return TCP_ROLE_STARTING;
        return core_get_group_check_result(core, core->config->group[group].name) == ENGINE_CHECKS_UNKNOWN
                       ? TCP_ROLE_STARTED
                       : TCP_ROLE_READY;
}

static struct tcp_group describe_group(struct core *core, int group, instant now)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);
        struct tcp_group result = {
                .started = core->started[group].at, .settled_on = -1, .role = get_role(core, group, now)};
        int owner = a && a->owner != NODE_NONE && a->owner != core->self ? a->owner : -1;

        result.keepers = find_keepers(core, group, owner);
        result.removals = count_removed_servers(core, group);
        for (size_t i = 0; i < g->node_count; i++)
                if (result.role != TCP_ROLE_STANDBY || g->node[i] == owner)
                        result.recipients |= 1U << g->node[i];
        if (owner < 0 || result.role != TCP_ROLE_STANDBY || !tcp.elsewhere[group].since.us ||
            epoch_compare(a->epoch, tcp.elsewhere[group].epoch) != 0 ||
            !core_working_network_links(core, owner, now) ||
            core_group_state_on(core, group, owner, now) != GROUP_STARTED || result.keepers ||
            is_served_besides(core, group, owner, now)) {
                tcp.elsewhere[group].epoch = a ? a->epoch : (struct epoch){0};
                tcp.elsewhere[group].since = now;
        } else if (instant_reached(now, instant_add(tcp.elsewhere[group].since, SETTLE_TIME))) {
                result.settled_on = owner;
        }
        return result;
}

static bool is_keeping(const struct core *core, int group, instant now)
{
        const struct assignment *a = core_assignment(core, group);

        return cluster_kept_connections(core->cluster, (uint8_t)group, (uint8_t)core->self) > 0 && a &&
               a->owner != NODE_NONE && core_group_state_on(core, group, a->owner, now) == GROUP_STARTED;
}

static void send_state(struct core *core, instant now)
{
        struct tcp_state state;
        char name[VIP_IFNAME_SIZE];
        bool has_carrier;

        memset(&state, 0, sizeof(state));
        tcp.refresh_at = instant_add(now, REFRESH_INTERVAL);
        for (int node = 0; node < (int)core->config->node_count; node++)
                if (is_same_incarnation(tcp.peer[node].tracks,
                                        cluster_incarnation(core->cluster, (uint8_t)node)))
                        state.links[node] = core_working_network_links(core, node, now);
        for (int link = 0; link < (int)core->config->link_count; link++) {
                const struct ip *own = config_link_local_ip(core->config, link, core->self);
                if (own && ip_is_link_local(own) &&
                    vip_find_interface(core->vip_manager, own, name, &has_carrier))
                        state.scope[link] = if_nametoindex(name);
        }
        for (int i = 0; i < (int)core->config->group_count; i++) {
                if (!(tcp.groups & UINT64_C(1) << i))
                        continue;
                state.group[i] = describe_group(core, i, now);
                state.keeping |= (uint64_t)is_keeping(core, i, now) << i;
                /* The end of a check or a program causes no event, so look again in the next turn. */
                if (state.group[i].role == TCP_ROLE_STARTING || state.group[i].role == TCP_ROLE_STARTED)
                        tcp.refresh_at = now;
        }
        if (memcmp(&state, &tcp.sent, sizeof(state)) != 0 &&
            supervised_send(&tcp.helper, &state, sizeof(state)) == 0)
                tcp.sent = state;
}

/* Summarizes the inputs of send_state() whose changes must not wait for the next refresh. */
static uint64_t digest_inputs(const struct core *core, instant now)
{
        const struct cluster_shared_state *p = cluster_get_shared_state(core->cluster);
        uint64_t digest = cluster_document(core->cluster)->version.n;

        for (uint8_t i = 0; i < p->ownership_count; i++)
                digest = digest * 31 + p->ownership[i].state;
        for (size_t i = 0; i < core->config->group_count; i++)
                digest = digest * 31 + (uint64_t)core->started[i].at.us + count_removed_servers(core, (int)i);
        for (int node = 0; node < (int)core->config->node_count; node++)
                digest = digest * 31 + core_working_network_links(core, node, now);
        return digest;
}

void core_connections_update(struct core *core)
{
        if (tcp.config != core->config || tcp.config_digest != core->config->digest)
                apply_config(core);
        if (!tcp.groups || !tcp.is_initialized || tcp.is_unsupported)
                return;
        int error = supervised_may_start(&tcp.helper) ? start_helper(core) : 0;
        if (error)
                schedule_restart(strerror(-error));
        instant now = instant_now();
        uint64_t digest = digest_inputs(core, now);
        if (tcp.helper.running && (digest != tcp.input_digest || instant_reached(now, tcp.refresh_at)))
                send_state(core, now);
        tcp.input_digest = digest;
}

bool core_connections_write_post(struct core *core, int node, struct writer *w)
{
        struct incarnation receiver = cluster_incarnation(core->cluster, (uint8_t)node);
        typeof(*tcp.peer) *peer = &tcp.peer[node];
        instant now = instant_now();

        if (!tcp.helper.running || !tcp.has_reported)
                return false;
        if (!is_same_incarnation(receiver, peer->posted_to))
                peer->post_interval = SPAN_ZERO;
        else if (instant_before(now, peer->post_at))
                return false;
        peer->posted_to = receiver;
        peer->post_interval = span_min(span_max(span_multiply(peer->post_interval, 2), POST_INTERVAL_MIN),
                                       POST_INTERVAL_MAX);
        peer->post_at = instant_add(now, peer->post_interval);
        writer_put_u64(w, core->inherited.shared->boot);
        writer_put_u32(w, core->inherited.shared->core);
        return true;
}

void core_connections_read_post(int node, struct reader *r)
{
        struct incarnation sender = {.boot = reader_get_u64(r)};

        sender.core = reader_get_u32(r);
        if (r->failed || is_same_incarnation(sender, tcp.peer[node].tracks))
                return;
        tcp.peer[node].tracks = sender;
        tcp.refresh_at = INSTANT_LONG_AGO;
}

/* --- Problems --- */

/* A pause of the whole node does not count as a hang of haven-tcp. */
static void check_helper(instant now)
{
        tcp.since_report = span_add(tcp.since_report, span_min(span_between(tcp.checked_at, now), span_s(2)));
        tcp.checked_at = now;
        if (tcp.since_report.us > HANG_TIMEOUT.us) {
                supervised_stop(&tcp.helper, 0);
                schedule_restart("it did not respond");
        } else if (tcp.has_reported && instant_reached(now, instant_add(tcp.helper.started, span_s(3)))) {
                tcp.failure[0] = '\0';
        }
}

void core_connections_raise_problems(struct core *core, const struct problem_sink *to)
{
        struct problem_sink about = *to;
        uint32_t silent = 0;

        if (!tcp.groups)
                return;
        if (tcp.helper.running)
                check_helper(to->now);
        about.object = "process haven-tcp";
        for (int i = 0; i < GROUPS_MAX; i++)
                if (tcp.sent.group[i].role != TCP_ROLE_STANDBY)
                        silent |= (uint32_t)tcp.sent.group[i].recipients & tcp.status.silent;
        if (tcp.failure[0])
                problem_raise(&about, &problem_connections_not_tracked, "haven-tcp has failed: %s",
                              tcp.failure);
        else if (silent && __builtin_ctz(silent) < (int)core->config->node_count)
                problem_raise(
                        &about, &problem_connections_not_tracked,
                        "%s does not acknowledge the list of TCP connections, which is sent to its UDP port %u",
                        core->config->node[__builtin_ctz(silent)].name, core->config->port);
        else if (tcp.status.is_full)
                problem_raise(
                        &about, &problem_connections_not_tracked,
                        "the virtual IPs have more than %d TCP connections, so only the oldest are tracked",
                        TCP_CONNECTIONS_MAX);
}
