/* Implements encryption.h. A worker thread changes the kernel, and writes the file PATH_ENCRYPTION.
 *
 * That file has a line for each peer with which this node replicates: "NAME clear" until the two have changed over to
 * IPsec, and "NAME encrypted" afterwards. With a peer that it does not list, no data is ever sent in clear text. */
#include "daemon/core/group/encryption.h"

#include "base/child/worker.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/consensus/old_peers.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"
#include "daemon/core/problems/problems.h"
#include "net/ipsec/ipsec.h"
#include "resource/types/database/database.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>

#define UPDATE_INTERVAL span_s(1)
#define POST_INTERVAL   span_s(1)
#define PATIENCE_MIN    span_s(10)
constexpr unsigned PATIENCE_HEARTBEATS = 20;
constexpr uint8_t CHANGED_POST_COPIES = 3; /* Heartbeats can be lost. */
constexpr size_t RECORD_SIZE = NODES_MAX * (NAME_SIZE + sizeof(" encrypted\n")) + 1;

static_assert(NODES_MAX <= IPSEC_PEERS_MAX && GROUPS_MAX <= IPSEC_SERVICES_MAX &&
              LINKS_MAX + 2 <= IPSEC_PATHS_MAX);

/* Belongs to the worker thread while that is busy. */
struct encryption_job {
        struct ipsec ipsec;
        char name[NODES_MAX][NAME_SIZE];
        char path[PATH_SIZE], record[RECORD_SIZE]; /* PATH_ENCRYPTION, and its content */
};

struct encryption_peer {
        bool has_post;
        struct ipsec_post post;
        /* The results of the last update. */
        bool is_replicated, allows_clear_text;
        struct ipsec_post own;
        uint8_t copies_due;
        instant post_due;
};

struct encryption {
        struct core *core;
        struct worker_thread *worker; /* NULL until something is replicated */
        struct loop_timer *timer;
        struct encryption_job job;
        struct encryption_peer peer[NODES_MAX];
        uint16_t port[GROUPS_MAX]; /* as passed to the last update */
        bool is_due_again, renews_keys;
        unsigned reloads, reloads_begun, reloads_applied;
        int error, lack; /* of the last update; see struct ipsec */
};

/* --- What is replicated --- */

static const struct config_resource *find_replication(const struct core *core, size_t group, int node)
{
        const struct config_group *g = &core->config->group[group];

        return node != core->self && core_group_has_node(g, node) && core_group_has_node(g, core->self)
                       ? config_replicated_resource(g)
                       : nullptr;
}

static const struct data_observed_state *find_report(const struct core *core, size_t group)
{
        const struct replica_view *view =
                core->engine ? engine_get_replica_view(core->engine, (int)group) : nullptr;

        return view && view->has_report ? &view->status : nullptr;
}

static uint16_t find_port(const struct core *core, size_t group)
{
        const struct config_resource *r = config_replicated_resource(&core->config->group[group]);
        const struct data_observed_state *report = find_report(core, group);
        int configured = r ? config_replication_port(r) : 0;

        return configured != 0 ? (uint16_t)configured : report ? report->port : 0;
}

static void describe_services(const struct core *core, int node, struct ipsec_peer *peer)
{
        const struct config *c = core->config;

        peer->service_count = 0;
        peer->configured_obstacle = c->encryption == ENCRYPTION_NO ? IPSEC_TURNED_OFF : IPSEC_POSSIBLE;
        for (size_t g = 0; (size_t)node < c->node_count && g < c->group_count; g++) {
                const struct config_resource *r = find_replication(core, g, node);
                const struct ip *local = r ? config_replication_ip(r, &c->node[core->self]) : nullptr,
                                *remote = r ? config_replication_ip(r, &c->node[node]) : nullptr;

                if (!local || !remote || local->family != remote->family)
                        continue;
                /* NAT cannot correct the TCP checksum inside an encrypted packet. */
                if (peer->configured_obstacle == IPSEC_POSSIBLE &&
                    (!ip_equal(config_local_ip(&c->node[core->self], local), local) ||
                     !ip_equal(config_local_ip(&c->node[node], remote), remote)))
                        peer->configured_obstacle = IPSEC_BEHIND_NAT;
                peer->service[peer->service_count++] =
                        (struct ipsec_service){.path = {*local, *remote},
                                               .port = find_port(core, g),
                                               .is_unbound = !resource_kind_uses_drbd(r->kind)};
        }
}

/* Returns whether anything is replicated, or was before. */
static bool describe_job(struct encryption *e)
{
        const struct core *core = e->core;
        bool has_work = e->job.record[0] != '\0';

        for (int i = 0; i < NODES_MAX; i++) {
                describe_services(core, i, &e->job.ipsec.peer[i]);
                text_copy(e->job.name[i], NAME_SIZE,
                          (size_t)i < core->config->node_count ? core->config->node[i].name : "");
                has_work |= e->job.ipsec.peer[i].service_count > 0;
        }
        for (size_t g = 0; g < core->config->group_count; g++)
                e->port[g] = find_port(core, g);
        return has_work;
}

/* --- The record --- */

static void save_record(struct encryption_job *job, bool is_missing)
{
        char text[RECORD_SIZE] = "";
        size_t n = 0;

        for (int i = 0; i < NODES_MAX; i++)
                if (job->ipsec.peer[i].service_count > 0)
                        n += text_format(text + n, sizeof(text) - n, "%s %s\n", job->name[i],
                                         job->ipsec.peer[i].peering.allows_clear_text ? "clear"
                                                                                      : "encrypted");
        if ((is_missing || strcmp(text, job->record) != 0) && file_replace(job->path, text, n, 0644) == 0)
                text_copy(job->record, sizeof(job->record), text);
}

static bool record_allows_clear_text(const char *record, const char *name)
{
        char lines[RECORD_SIZE + 1], line[NAME_SIZE + sizeof("\n clear\n")];

        text_format(lines, sizeof(lines), "\n%s", record);
        text_format(line, sizeof(line), "\n%s clear\n", name);
        return strstr(lines, line) != nullptr;
}

/* A member of a cluster that has no record has been upgraded from 0.6.0, and its replication must continue. */
static void load_record(struct encryption *e)
{
        struct encryption_job *job = &e->job;
        struct persistent_state state;
        char why[STATE_ERROR_SIZE];
        bool is_missing = file_read_text(job->path, job->record, sizeof(job->record)) == -ENOENT,
             is_upgraded = is_missing && state_load(e->core->options.state_dir, &state, why) == 0 &&
                           state.document.version.n > 0;

        describe_job(e);
        for (int i = 0; i < NODES_MAX; i++)
                job->ipsec.peer[i].peering.allows_clear_text =
                        job->ipsec.peer[i].service_count > 0 &&
                        (is_upgraded || record_allows_clear_text(job->record, job->name[i]));
        if (is_missing)
                save_record(job, true);
}

/* --- Updates --- */

static void run_job(void *user)
{
        struct encryption_job *job = &((struct encryption *)user)->job;

        ipsec_update(&job->ipsec, instant_now());
        save_record(job, false);
}

static void on_job_done(void *user)
{
        struct encryption *e = user;
        const struct ipsec *s = &e->job.ipsec;

        for (int i = 0; i < NODES_MAX; i++) {
                const struct ipsec_peering *result = &s->peer[i].peering;
                struct encryption_peer *peer = &e->peer[i];

                if (!ipsec_post_equal(&peer->own, &result->own))
                        peer->copies_due = CHANGED_POST_COPIES;
                peer->own = result->own;
                peer->is_replicated = s->peer[i].service_count > 0;
                peer->allows_clear_text = result->allows_clear_text;
        }
        e->error = s->error;
        e->lack = s->lack[0] != 0 ? s->lack[0] : s->lack[1];
        e->reloads_applied = e->reloads_begun;
        loop_timer_set(e->timer, e->is_due_again ? SPAN_ZERO : UPDATE_INTERVAL);
}

/* The post of a node that is offline says nothing about the program that returns. */
static void update_peer_post(struct encryption *e, int node)
{
        struct encryption_peer *peer = &e->peer[node];

        if ((size_t)node >= e->core->config->node_count ||
            !core_is_online_peer(e->core, node, instant_now())) {
                peer->has_post = false;
        } else if (old_peers_lacks_feature(e->core->cluster, (uint8_t)node, FEATURE_COMPARISON)) {
                peer->has_post = true;
                peer->post = (struct ipsec_post){.obstacle = IPSEC_OLD_RELEASE};
        }
        e->job.ipsec.peer[node].has_post = peer->has_post;
        e->job.ipsec.peer[node].post = peer->post;
}

static void begin_update(void *user)
{
        struct encryption *e = user;
        const struct worker_setup setup = {.loop = e->core->loop,
                                           .policy = SCHED_OTHER,
                                           .work = run_job,
                                           .on_done = on_job_done,
                                           .user = e};

        e->is_due_again = false;
        e->reloads_begun = e->reloads;
        if (!describe_job(e)) {
                e->reloads_applied = e->reloads;
                return;
        }
        if (!e->worker && (e->error = worker_new(&setup, &e->worker)) != 0) {
                loop_timer_set(e->timer, UPDATE_INTERVAL);
                return;
        }
        for (int i = 0; i < NODES_MAX; i++)
                update_peer_post(e, i);
        e->job.ipsec.patience = span_max(
                PATIENCE_MIN, span_multiply(cluster_timing(e->core->cluster).heartbeat, PATIENCE_HEARTBEATS));
        e->job.ipsec.renews_keys |= e->renews_keys;
        e->renews_keys = false;
        worker_request_run(e->worker);
}

static void request_update(struct encryption *e)
{
        if (e->worker && worker_is_busy(e->worker))
                e->is_due_again = true;
        else
                loop_timer_set(e->timer, SPAN_ZERO);
}

int core_encryption_open(struct core *core)
{
        struct encryption *e = core->encryption = calloc(1, sizeof(*e));

        if (!e || !(e->timer = loop_timer_new(core->loop, begin_update, e)))
                return -ENOMEM;
        e->core = core;
        ipsec_init(&e->job.ipsec, core->config->cluster, config_admin_port(core->config));
        int error = path_join(core->options.state_dir, PATH_ENCRYPTION, e->job.path);
        if (error)
                return error;
        load_record(e);
        core_encryption_reload(core);
        return 0;
}

void core_encryption_close(struct core *core, bool has_stopped)
{
        struct encryption *e = core->encryption;

        if (!e)
                return;
        worker_free(e->worker);
        if (e->worker && has_stopped) {
                for (int i = 0; i < NODES_MAX; i++)
                        e->job.ipsec.peer[i].service_count = 0;
                ipsec_update(&e->job.ipsec, instant_now());
        }
        ipsec_close(&e->job.ipsec);
        loop_timer_free(e->timer);
        free(e);
        core->encryption = nullptr;
}

void core_encryption_reload(struct core *core)
{
        core->encryption->reloads++;
        request_update(core->encryption);
}

void core_encryption_renew_keys(struct core *core)
{
        core->encryption->renews_keys = true;
        request_update(core->encryption);
}

void core_encryption_on_report(struct core *core, int group)
{
        if (find_port(core, (size_t)group) != core->encryption->port[group])
                request_update(core->encryption);
}

enum engine_encryption core_encryption_get_state(void *user)
{
        const struct encryption *e = ((const struct core *)user)->encryption;

        if (e->reloads_applied != e->reloads)
                return ENGINE_ENCRYPTION_PENDING;
        for (int i = 0; i < NODES_MAX; i++)
                if (e->peer[i].is_replicated && ipsec_obstacle_calls_for_tls(e->peer[i].own.obstacle))
                        return ENGINE_ENCRYPTION_NEEDS_TLS;
        return ENGINE_ENCRYPTION_READY;
}

/* --- Posts --- */

bool core_encryption_write_post(struct core *core, int node, struct writer *w)
{
        struct encryption_peer *peer = core->encryption ? &core->encryption->peer[node] : nullptr;

        if (!peer || !peer->is_replicated ||
            (peer->copies_due == 0 && !instant_reached(instant_now(), peer->post_due)))
                return false;
        if (peer->copies_due > 0)
                peer->copies_due--;
        peer->post_due = instant_add(instant_now(), POST_INTERVAL);
        ipsec_post_write(&peer->own, w);
        return true;
}

void core_encryption_read_post(struct core *core, int node, struct reader *r)
{
        struct encryption_peer *peer = core->encryption ? &core->encryption->peer[node] : nullptr;
        struct ipsec_post post;

        if (!peer || !ipsec_post_read(r, &post) || (peer->has_post && ipsec_post_equal(&post, &peer->post)))
                return;
        peer->has_post = true;
        peer->post = post;
        peer->copies_due = CHANGED_POST_COPIES; /* The peer may just have started. */
        request_update(core->encryption);
}

/* --- Problems --- */

static void raise_blocked(const struct encryption *e, int node, const struct problem_sink *to)
{
        const struct encryption_peer *peer = &e->peer[node];
        const char *name = e->core->config->node[node].name,
                   *effect = peer->allows_clear_text ? "replication continues in clear text"
                                                     : "replication waits";

        if (e->error)
                problem_set_remedy(problem_raise(to, &problem_encryption_blocked,
                                                 "cannot set up IPsec: %s; %s", strerror(-e->error), effect),
                                   "remove the cause, or set 'encryption = no' in the cluster section");
        else if (!peer->own.receives)
                problem_raise(to, &problem_encryption_blocked,
                              "full-sized IPsec packets from %s do not arrive; %s", name, effect);
}

/* A server with TLS encrypts by itself. Each node reports its own server, because each can be the primary. */
static void raise_unencrypted(const struct encryption *e, size_t group, int node,
                              const struct problem_sink *to)
{
        static const char *const causes[IPSEC_OBSTACLE_COUNT] = {
                [IPSEC_TURNED_OFF] = "has 'encryption = no'",
                [IPSEC_NOT_IN_KERNEL] = "cannot use the kernel's IPsec",
                [IPSEC_BEHIND_NAT] = "cannot use IPsec through NAT",
                [IPSEC_OLD_RELEASE] = "runs a release without encryption"};
        const struct config *c = e->core->config;
        const struct encryption_peer *peer = &e->peer[node];
        const struct data_observed_state *report = find_report(e->core, group);
        bool is_own = peer->own.obstacle != IPSEC_POSSIBLE,
             is_database = !resource_kind_uses_drbd(find_replication(e->core, group, node)->kind);
        enum ipsec_obstacle obstacle = is_own ? peer->own.obstacle : peer->post.obstacle;
        const char *culprit = c->node[is_own ? e->core->self : node].name;

        if (is_database && !(report && report->lacks_tls))
                return;
        struct problem_sink about = SINK_FOR(to, "group", c->group[group].name);
        struct problem *p = problem_raise(
                &about, &problem_replication_not_encrypted,
                "replication with %s is in clear text, because %s %s%s%s", c->node[node].name, culprit,
                causes[obstacle], is_own && e->lack ? ": " : "", is_own && e->lack ? strerror(-e->lack) : "");
        if (obstacle == IPSEC_OLD_RELEASE)
                problem_set_remedy(p, "upgrade haven on %s", culprit);
        else if (obstacle == IPSEC_TURNED_OFF)
                problem_set_remedy(p, "give all nodes the same configuration with 'haven apply'");
        else if (is_database && is_own)
                problem_set_remedy(
                        p,
                        "remove any option that turns the server's TLS off, and run 'haven database restart %s'",
                        c->group[group].name);
}

void core_encryption_raise_problems(const struct core *core, const struct problem_sink *to)
{
        const struct encryption *e = core->encryption;

        for (int node = 0;
             core->config->encryption != ENCRYPTION_NO && (size_t)node < core->config->node_count; node++) {
                const struct encryption_peer *peer = &e->peer[node];

                if (!peer->is_replicated || !peer->has_post)
                        continue;
                if (peer->own.obstacle == IPSEC_POSSIBLE && peer->post.obstacle == IPSEC_POSSIBLE)
                        raise_blocked(e, node, to);
                else
                        for (size_t g = 0; g < core->config->group_count; g++)
                                if (find_replication(core, g, node))
                                        raise_unencrypted(e, g, node, to);
        }
}
