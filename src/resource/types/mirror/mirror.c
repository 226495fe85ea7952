/* The resource type `mirror`: a directory tree that is replicated from the group's owner to its other
 * nodes.
 *
 * haven-mirror (src/mirror) does the replication, on every node of the group and for as long as
 * havend runs. This file tells haven-mirror which node is the owner, and uses its reports to determine
 * whether this node could take over. A node is ineligible (`ineligible`) if it has no valid copy, or if its
 * lag exceeds the setting `loss`. The resource is `started` on the primary, and `stopped` on the replicas. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/child/environment.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "mirror/net/keys.h"
#include "resource/engine/exec/program.h"
#include "resource/types/mirror/startup.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define HELPER_RESTART_BACKOFF ((struct supervised_backoff){.first = span_ms(100), .max = span_s(10)})

#define EXIT_TIMEOUT_MS        5000 /* Milliseconds for haven-mirror to exit after its socket is closed. */
#define RECOVERY_WAIT_S        30   /* A disk that hangs must not keep other groups from starting. */
#define MESSAGES_PER_ITERATION 16   /* The maximum number of messages read in one loop iteration. */

/* The age at which haven-mirror's status counts as outdated. It normally reports every second. */
#define STATUS_STALE_AFTER        span_s(10)
#define REPLICATION_STALLED_AFTER span_s(30)

/* Returns true if the primary's status `s` lists a connection from `receiver`, which names a node or a host
 * outside the cluster that gets a copy of the files. */
static bool mirror_is_receiver_connected(const struct mirror_status *s, const char *receiver)
{
        for (size_t i = 0; i < s->replica_count; i++)
                if (strcmp(s->replicas[i].node, receiver) == 0)
                        return true;
        return false;
}

static void raise_helper_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct mirror_status *s = &m->status;
        /* A longer path does not fit into the remedy twice. The problem's object has the path too. */
        const char *shown = strlen(m->r.config.name) <= 32 ? m->r.config.name : "DIRECTORY";

        for (size_t i = 0; i < s->problem_count; i++) {
                const struct problem_type *type = problem_type_of(s->problem[i].code);

                if (type->helper != PROBLEM_HELPER_MIRROR)
                        continue;
                struct problem *p = problem_raise(to, type, "%s", s->problem[i].cause);
                p->loses_data |= type == &problem_mirror_attributes_too_large;
                if (type == &problem_mirror_files_quarantined)
                        problem_set_remedy(
                                p,
                                "list them with 'haven mirror quarantined'; bring them back with 'haven mirror restore --quarantined %s' (restarts the services; --force replaces later writes), or run 'haven mirror discard %s'",
                                shown, shown);
                if (type == &problem_mirror_path_skipped && s->database.text[0])
                        problem_set_remedy(p, MIRROR_DATABASE_REMEDY);
        }
}

static void raise_receiver_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        char names[PROBLEM_TEXT_SIZE];
        size_t n = 0;

        for (char **name = m->r.config.mirror.receivers; name && *name; name++)
                if (!mirror_is_receiver_connected(&m->status, *name))
                        n += text_format(names + n, sizeof(names) - n, "%s%s", n ? ", " : "", *name);
        if (n > 0)
                problem_raise(to, &problem_mirror_receiver_disconnected,
                              "these receivers are not connected: %s", names);
}

static void raise_divergence(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const char *self = setup->config->node[setup->self].name, *path = m->r.config.name;
        struct problem *p = problem_raise(
                to, &problem_mirror_diverged,
                "%s has changes that the primary never had, and keeps them instead of replicating", self);

        problem_set_remedy(
                p,
                "on %s, run 'haven files --accept-loss %s' to continue with its files, or 'haven files --force %s' to continue with the primary's; the other side's changes are quarantined",
                self, path, path);
}

static void raise_missing_database(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct config_node *node = m->r.context->setup.config->node;
        struct problem *p = problem_raise(to, &problem_mirror_replica_ineligible, "%s", m->ineligible_reason);

        if (mirror_has_remote_primary(m))
                problem_set_remedy(p, MIRROR_DATABASE_REMEDY);
        else
                problem_set_remedy(
                        p,
                        "run the group on %s; if that node is lost, run 'haven files --accept-loss %s' on %s, and restore the database from a backup",
                        node[m->decision.verdict.node].name, m->r.config.name,
                        node[m->r.context->setup.self].name);
}

/* Raises the problems of a replica. A replica that is ineligible for a failover is always reported. A replica
 * whose lag is still within the setting `loss` is reported only if replication has stalled, because a file
 * cannot be fetched or the connection is down. Lag that is merely due to the amount of data is not a
 * problem. A node without a copy is eligible only until the first primary has started. */
static void raise_replica_problems(const struct mirror_resource *m, const struct problem_sink *to)
{
        const struct mirror_status *s = &m->status;

        if (s->fork.timeline)
                raise_divergence(m, to);
        else if (m->decision.verdict.obstacle == MIRROR_LACKS_DATABASE)
                raise_missing_database(m, to);
        else if (m->ineligible_reason[0] && !mirror_has_remote_primary(m))
                problem_set_remedy(
                        problem_raise(to, &problem_mirror_replica_ineligible, "%s", m->ineligible_reason),
                        "the mirror has no primary, so this node cannot catch up. Bring back the node with the newest files. Use 'haven files --accept-loss DIRECTORY' only as a last resort, because it gives up the changes that this node lacks");
        else if (m->ineligible_reason[0] || m->switchover_only)
                problem_raise(to, &problem_mirror_replica_ineligible, "%s",
                              m->ineligible_reason[0] ? m->ineligible_reason : m->text);
        else if (!mirror_has_remote_primary(m) || s->mark != MIRROR_TREE_REPLICATED ||
                 !instant_reached(to->now,
                                  instant_add(m->placement.up_to_date_at, REPLICATION_STALLED_AFTER)))
                return;
        else if (s->lacks[0])
                problem_raise(to, &problem_mirror_replication_stalled, "%s", s->lacks);
        else if (!s->connected)
                problem_set_remedy(
                        problem_raise(to, &problem_mirror_replication_stalled,
                                      "the replica is not connected to the primary%s%s",
                                      s->text[0] ? ": " : "", s->text),
                        "check that this node can reach TCP port %d of the primary; a failover would lose the changes that have not arrived on the replica",
                        (int)m->r.config.mirror.port);
}

static void mirror_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        const struct mirror_resource *m = (const struct mirror_resource *)r;
        instant sent = {.us = m->status.sent_ms * 1000};

        if (!m->enabled)
                return;
        if (!m->has_status || instant_reached(to->now, instant_add(sent, STATUS_STALE_AFTER)))
                problem_raise(to, &problem_mirror_state_unknown,
                              "haven-mirror, which replicates the directory, %s",
                              !m->helper.running ? "is not running"
                              : m->has_status    ? "has stopped reporting"
                                                 : "has not reported yet")
                        ->disqualifies = !resource_should_be_primary(r);
        else if (m->status.role == MIRROR_ROLE_PRIMARY)
                raise_receiver_problems(m, to);
        else
                raise_replica_problems(m, to);
        if (m->has_status)
                raise_helper_problems(m, to);
}

static struct mirror_resource *as_mirror_resource(struct resource *r)
{
        return (struct mirror_resource *)r;
}

/* --- Commands to haven-mirror --- */

static void fill_peer_list(const struct mirror_resource *m, struct mirror_desired_state *desired)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const struct config_group *g = resource_find_group(&m->r);
        size_t named = 0, addressed = 0;
        char address[IP_TEXT_SIZE];

        for (size_t i = 0; g && i < g->node_count; i++) {
                int node = g->node[i];
                if (node == setup->self)
                        continue;
                named += text_format(desired->others + named, sizeof(desired->others) - named, "%s ",
                                     setup->config->node[node].name);
                const struct ip *ip = config_node_ip(&setup->config->node[node]);
                if (!ip)
                        continue;
                ip_format(ip, address);
                addressed += text_format(desired->peers + addressed, sizeof(desired->peers) - addressed,
                                         "%s ", address);
        }
}

static void list_cluster_addresses(const struct config *c, char text[static MIRROR_CLUSTER_ADDRESSES_SIZE])
{
        char address[IP_TEXT_SIZE];
        size_t n = 0;

        for (int node = 0; node < (int)c->node_count; node++)
                for (int link = 0; link < (int)c->link_count; link++) {
                        const struct ip *ip = config_link_ip(c, link, node);
                        if (ip)
                                n += text_format(text + n, MIRROR_CLUSTER_ADDRESSES_SIZE - n, "%s ",
                                                 ip_format(ip, address));
                }
}

/* Lists the addresses at which the node answers, or its first address if it answers at none. Links with link-local addresses carry only heartbeats. */
static void fill_primary_addresses(const struct mirror_resource *m, int node,
                                   struct mirror_desired_state *desired)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const struct ip *first = config_node_ip(&setup->config->node[node]);
        char address[IP_TEXT_SIZE];
        size_t n = 0;

        for (int link = 0; setup->answers_on_link && link < (int)setup->config->link_count; link++) {
                const struct ip *ip = config_link_ip(setup->config, link, node);
                if (!ip || ip_is_link_local(ip) || !setup->answers_on_link(setup->user, node, link))
                        continue;
                ip_format(ip, address);
                if (!desired->owner[0])
                        text_copy(desired->owner, sizeof(desired->owner), address);
                else
                        n += text_format(desired->more_owners + n, sizeof(desired->more_owners) - n, "%s ",
                                         address);
        }
        if (!desired->owner[0] && first)
                ip_format(first, desired->owner);
}

static struct mirror_desired_state build_desired_state(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        bool leads = resource_should_be_primary(&m->r) && m->promotion_approved;
        struct engine_epoch epoch = leads ? m->r.epoch : m->owner_epoch;
        /* When the primary stops, the replicas get a third of the stop timeout to catch up (`settle_ms`). The
         * rest of the timeout is for the primary's final scan of the directory, and is a margin for a slow
         * machine. */
        struct mirror_desired_state w = {.goal = MIRROR_GOAL_REPLICA,
                                         .settle_ms = (uint32_t)(m->r.config.stop_timeout.us / 3000),
                                         .loss_ms = m->r.config.mirror.loss.us / 1000,
                                         .rate = (uint64_t)m->r.config.mirror.rate,
                                         .pause = m->pause};
        int source = leads ? -1 : m->decision.source, primary = source >= 0 ? source : m->owner;

        if (source >= 0)
                text_format(w.epoch, sizeof(w.epoch), "source.%u", setup->config->node[source].id);
        else
                text_format(w.epoch, sizeof(w.epoch), "%u.%u", epoch.term, epoch.n);
        fill_peer_list(m, &w);
        list_cluster_addresses(setup->config, w.cluster_addresses);
        w.keep_fork = !m->decision.yields;
        if (leads || source == setup->self) {
                w.goal = MIRROR_GOAL_PRIMARY;
                w.timeline_floor = m->timeline_floor;
                w.alone = m->alone;
                w.begin = m->has_status && m->status.mark != MIRROR_TREE_REPLICATED &&
                          m->decision.verdict.obstacle == MIRROR_READY;
                return w;
        }
        if (primary >= 0 && primary != setup->self)
                fill_primary_addresses(m, primary, &w);
        /* In a switchover, tell haven-mirror which node becomes the next primary (`successor`) and must
         * receive the last changes. Use `last_owner` instead of `owner`: if the target has lost its
         * assignment because it was lagging, the group has no owner but is still waiting for that node. */
        bool any = m->last_owner < 0 || m->last_owner == setup->self;
        if (m->stop.planned && m->owner != setup->self)
                text_copy(w.successor, sizeof(w.successor),
                          any ? MIRROR_ANY_SUCCESSOR : setup->config->node[m->last_owner].name);
        return w;
}

static void send_text(struct mirror_resource *m, const char *text, size_t n)
{
        int error = n == 0 ? -EMSGSIZE : supervised_send(&m->helper, text, n);

        if (error)
                log_warning(
                        "mirror %s: cannot send to haven-mirror: %s; if this helper process has ended, haven restarts it automatically",
                        m->r.config.name, strerror(-error));
}

static void send_desired_state(struct mirror_resource *m)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror_desired_state w = build_desired_state(m);

        if (m->helper.socket == -1 ||
            (m->desired.order && w.goal == m->desired.goal && w.begin == m->desired.begin &&
             w.pause.request == m->desired.pause.request && w.pause.services == m->desired.pause.services &&
             w.keep_fork == m->desired.keep_fork && strcmp(w.more_owners, m->desired.more_owners) == 0 &&
             w.settle_ms == m->desired.settle_ms && w.rate == m->desired.rate &&
             w.loss_ms == m->desired.loss_ms && strcmp(w.epoch, m->desired.epoch) == 0 &&
             strcmp(w.owner, m->desired.owner) == 0 && strcmp(w.others, m->desired.others) == 0 &&
             strcmp(w.peers, m->desired.peers) == 0 &&
             strcmp(w.cluster_addresses, m->desired.cluster_addresses) == 0 &&
             strcmp(w.successor, m->desired.successor) == 0))
                return;
        w.order = m->desired.order + 1;
        m->desired = w;
        send_text(m, text, mirror_desired_state_encode(&w, text, sizeof(text)));
}

/* Asks haven-mirror for a report by resending the current command with a new sequence number. There is no
 * separate request for this, because haven-mirror answers every command immediately with a report. */
void mirror_request_status(struct mirror_resource *m)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];

        if (m->helper.socket == -1 || m->desired.order == 0)
                return;
        m->desired.order++;
        send_text(m, text, mirror_desired_state_encode(&m->desired, text, sizeof(text)));
}

/* --- Reports from haven-mirror --- */

/* Describes the lag of a replica in `text`, and returns the length. */
static size_t format_lag(char *text, size_t size, uint64_t unfinished, int64_t behind_ms,
                         const char *progress)
{
        char age[DURATION_TEXT_SIZE];
        size_t n = 0;

        if (unfinished > 0)
                n = text_format(text, size, "is missing %llu file%s%s", (unsigned long long)unfinished,
                                unfinished > 1 ? "s" : "", behind_ms < 0 ? "" : ", and ");
        else if (behind_ms < 0)
                n = text_format(text, size, "is synchronizing");
        if (behind_ms >= 0)
                n += text_format(text + n, size - n, "was last up to date %s ago",
                                 duration_format(span_ms(behind_ms), age));
        if (progress[0])
                n += text_format(text + n, size - n, " (%s)", progress);
        return n;
}

static void update_status_text(struct mirror_resource *m)
{
        const struct mirror_status *s = &m->status;
        size_t n = text_format(m->text, sizeof(m->text), "%s", s->text);

        if (s->role == MIRROR_ROLE_REPLICA && s->unfinished > 0) {
                n += text_format(m->text + n, sizeof(m->text) - n, "%s", n ? "; " : "");
                n += format_lag(m->text + n, sizeof(m->text) - n, s->unfinished, s->behind_ms, s->progress);
                if (s->large_files[0])
                        n += text_format(m->text + n, sizeof(m->text) - n, "; a failover now would lack %s",
                                         s->large_files);
        }
        for (size_t i = 0; i < s->replica_count; i++) {
                const struct mirror_replica_status *r = &s->replicas[i];
                n += text_format(m->text + n, sizeof(m->text) - n, "%s%s ", n ? "; " : "", r->node);
                n += format_lag(m->text + n, sizeof(m->text) - n, r->unfinished, r->behind_ms, r->progress);
        }
        for (char **name = m->r.config.mirror.receivers; name && *name && s->role == MIRROR_ROLE_PRIMARY;
             name++)
                if (!mirror_is_receiver_connected(s, *name))
                        n += text_format(m->text + n, sizeof(m->text) - n, "%sreceiver %s is not connected",
                                         n ? "; " : "", *name);
}

/* Decides during the start whether this node's files are recent enough to become the primary, and sets
 * `promotion_approved` if they are. This is checked again here because the leader might have assigned the
 * group based on outdated information. */
static void approve_or_refuse_promotion(struct mirror_resource *m)
{
        char why[RESOURCE_TEXT_SIZE / 2];

        if (m->r.state != RESOURCE_STARTING || m->promotion_approved || !m->has_status)
                return;
        mirror_decide(m);
        /* A directory that cannot be used at all is a failure of this node, which haven-mirror reports. */
        bool usable =
                m->status.mark != MIRROR_TREE_UNKNOWN && m->status.mark != MIRROR_TREE_DIRECTORY_REPLACED;
        if (usable && m->decision.verdict.obstacle != MIRROR_READY) {
                mirror_explain_obstacle(m, why, sizeof(why));
                mirror_update_eligibility(m);
                resource_report_phrase(&m->r, RESOURCE_EV_PRIMARY_LOST, "cannot become the primary: %s", why);
                return;
        }
        m->promotion_approved = true;
        m->timeline_floor = m->decision.timeline_floor;
        m->alone = m->decision.verdict.alone;
        send_desired_state(m);
        const char *large = m->status.large_files;
        if (m->status.mark == MIRROR_TREE_REPLICATED && m->status.unfinished > 0)
                resource_report_phrase(
                        &m->r, RESOURCE_EV_INFO,
                        "becomes the primary without the latest changes to %llu file%s, which did not arrive from the previous primary%s%s. When the previous primary is back, run 'haven files' on it to find the newer versions",
                        (unsigned long long)m->status.unfinished, m->status.unfinished > 1 ? "s" : "",
                        large[0] ? "; still in transfer: " : "", large);
}

/* Stops or starts the group's services for a restore, and updates the reply to haven-mirror. */
static void update_pause(struct mirror_resource *m, uint64_t request)
{
        static const enum mirror_services services[] = {[RESOURCE_PAUSE_NONE] = MIRROR_SERVICES_RUNNING,
                                                        [RESOURCE_PAUSE_PENDING] = MIRROR_SERVICES_CHANGING,
                                                        [RESOURCE_PAUSE_IN_EFFECT] = MIRROR_SERVICES_STOPPED,
                                                        [RESOURCE_PAUSE_FAILED] = MIRROR_SERVICES_FAILED};
        const char *why = nullptr;

        if (request == m->pause.request && (request == 0 || m->pause.services == MIRROR_SERVICES_FAILED))
                return;
        if (request != m->pause.request) {
                resource_end_pause(&m->r);
                why = request % 2 ? resource_begin_pause(&m->r) : nullptr;
        }
        m->pause.request = request;
        m->pause.services = why ? MIRROR_SERVICES_FAILED : services[resource_get_pause(&m->r, &why)];
        text_copy(m->pause.why, sizeof(m->pause.why), m->pause.services == MIRROR_SERVICES_FAILED ? why : "");
}

static void handle_status_report(struct mirror_resource *m, const struct mirror_status *status)
{
        struct resource *r = &m->r;

        if (m->has_status && status->quarantined_count > m->status.quarantined_count)
                resource_report_phrase(
                        r, RESOURCE_EV_INFO,
                        "has quarantined files that the primary does not have (%llu new); run 'haven files' on %s to list them",
                        (unsigned long long)(status->quarantined_count - m->status.quarantined_count),
                        r->context->setup.config->node[r->context->setup.self].name);
        m->status = *status;
        m->has_status = true;
        m->recovery_deadline = INSTANT_LONG_AGO;
        if (status->role == MIRROR_ROLE_REPLICA && status->received_ms > 0)
                m->all_received_at =
                        instant_max(m->all_received_at, (instant){.us = status->received_ms * 1000});
        update_status_text(m);
        update_pause(m, status->pause);
        approve_or_refuse_promotion(m);
        bool current = status->order >= m->desired.order;
        if (current && r->state == RESOURCE_STARTING && status->role == MIRROR_ROLE_PRIMARY)
                resource_report(r, RESOURCE_EV_STARTED, "%s", m->text);
        else if (current && r->state == RESOURCE_PROBING && status->role == MIRROR_ROLE_PRIMARY)
                resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", m->text);
        else if (current && r->state == RESOURCE_STARTING && status->role == MIRROR_ROLE_FAILED)
                resource_report(r, RESOURCE_EV_START_REFUSED, "%s", status->text);
        else if (current && r->state == RESOURCE_STARTED && status->role == MIRROR_ROLE_FAILED)
                resource_report(r, RESOURCE_EV_FAILED, "%s", status->text);
        else
                mirror_finish_stop_if_safe(m, current && status->role != MIRROR_ROLE_PRIMARY);
        if (r->state == RESOURCE_STARTED && status->role == MIRROR_ROLE_PRIMARY)
                mirror_clear_stop_position(m);
        mirror_update_eligibility(m);
        send_desired_state(m);
}

static void on_socket_readable(void *user, int events)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        static struct mirror_status status;
        struct mirror_resource *m = user;
        size_t n;

        for (int i = 0;
             i < MESSAGES_PER_ITERATION && (n = supervised_receive(&m->helper, text, sizeof(text), 0)) > 0;
             i++) {
                if (mirror_status_decode(text, n, &status))
                        handle_status_report(m, &status);
                else
                        log_warning(
                                "mirror %s: ignoring an invalid message from haven-mirror; this is a bug, or the two programs are of different releases",
                                m->r.config.name);
        }
}

/* --- Starting and restarting haven-mirror --- */

static void list_more_addresses(const struct engine_setup *setup, struct mirror_settings *s)
{
        char address[IP_TEXT_SIZE];
        size_t n = 0;

        for (int link = 0; link < (int)setup->config->link_count; link++) {
                const struct ip *ip = config_link_local_ip(setup->config, link, setup->self);
                if (!ip || ip_is_link_local(ip))
                        continue;
                ip_format(ip, address);
                if (strcmp(address, s->address) != 0)
                        n += text_format(s->more_addresses + n, sizeof(s->more_addresses) - n, "%s ",
                                         address);
        }
}

static void build_helper_settings(const struct mirror_resource *m, struct mirror_settings *s)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const struct ip *ip = config_node_local_ip(&setup->config->node[setup->self]);
        uint8_t secret[MIRROR_KEY_SIZE];
        size_t n = 0;

        *s = (struct mirror_settings){.port = (uint16_t)m->r.config.mirror.port, .options = m->options};
        text_copy(s->cluster, sizeof(s->cluster), setup->config->cluster);
        text_copy(s->node, sizeof(s->node), setup->config->node[setup->self].name);
        text_copy(s->path, sizeof(s->path), m->r.config.name);
        mirror_format_name(setup->config->cluster, m->r.group, m->r.config.name, s->name);
        text_format(s->manifest, sizeof(s->manifest), "%s/mirror.%s.%08x", setup->data_dir, m->r.group,
                    text_hash(m->r.config.name));
        text_copy(s->run_dir, sizeof(s->run_dir), setup->run_dir);
        if (ip)
                ip_format(ip, s->address);
        list_more_addresses(setup, s);
        mirror_list_managed_directories(m, s);
        for (char **name = m->r.config.mirror.receivers; name && *name; name++)
                n += text_format(s->receivers + n, sizeof(s->receivers) - n, "%s ", *name);
        mirror_derive_node_key(setup->data_secret, secret);
        sodium_bin2hex(s->secret, sizeof(s->secret), secret, sizeof(secret));
        sodium_memzero(secret, sizeof(secret));
}

/* Schedules a restart of haven-mirror. Its exit is not a resource failure, because the files and their
 * writers are unaffected. The next haven-mirror finds the changes made in the meantime. */
static void on_helper_exit(void *user, int status)
{
        struct mirror_resource *m = user;
        char how[CHILD_STATUS_TEXT_SIZE];

        m->has_status = false;
        update_pause(m, 0);
        log_warning("mirror %s: the helper process haven-mirror ended: %s; restarting it", m->r.config.name,
                    child_status_format(status, how));
        supervised_restart_later(&m->helper);
}

static void stop_helper(struct mirror_resource *m)
{
        supervised_stop(&m->helper, EXIT_TIMEOUT_MS);
        m->has_status = false;
}

static int spawn_helper(struct mirror_resource *m)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        char path[PROGRAM_PATH_SIZE], *argv[] = {path, nullptr},
                                      *env[] = {CHILD_PATH_VARIABLE, "LANG=C.UTF-8", nullptr};
        const struct child_setup program = {.argv = argv, .environment = env, .stdin_fd = -1};

        if (!program_find_helper(&m->r.context->setup, "haven-mirror", path))
                return -ENOENT;
        int error = supervised_start(&m->helper, &program);
        if (error)
                return error;
        build_helper_settings(m, &m->settings);
        send_text(m, text, mirror_settings_encode(&m->settings, text, sizeof(text)));
        explicit_bzero(text, sizeof(text));
        m->desired.order = 0;
        send_desired_state(m);
        return 0;
}

static void start_helper(void *user)
{
        struct mirror_resource *m = user;

        if (m->helper.running || !m->enabled)
                return;
        int error = spawn_helper(m);
        if (!error)
                return;
        text_format(
                m->text, sizeof(m->text),
                "cannot start haven-mirror: %s; check that this helper program of haven is installed; haven keeps trying",
                strerror(-error));
        log_error("mirror %s: %s", m->r.config.name, m->text);
        if (m->r.state == RESOURCE_STARTING)
                resource_report(&m->r, RESOURCE_EV_START_REFUSED, "%s", m->text);
        supervised_restart_later(&m->helper);
}

/* This runs in every iteration of the event loop, where the bytes are nearly always equal. Otherwise the
 * serialized forms decide, because padding can differ. */
static bool is_same_settings(const struct mirror_settings *a, const struct mirror_settings *b)
{
        char x[MIRROR_SETTINGS_JSON_MAX], y[MIRROR_SETTINGS_JSON_MAX];

        /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison) */
        if (memcmp(a, b, sizeof(*a)) == 0)
                return true;
        size_t n = mirror_settings_encode(a, x, sizeof(x)), m = mirror_settings_encode(b, y, sizeof(y));
        bool same = n == m && memcmp(x, y, n) == 0;

        explicit_bzero(x, sizeof(x)); /* The settings contain the mirror's secret key. */
        explicit_bzero(y, sizeof(y));
        return same;
}

/* Restarts haven-mirror if its settings have changed, such as the port, an address, an option or the cluster
 * key. */
static void update_helper_settings(struct mirror_resource *m)
{
        struct mirror_settings now;

        build_helper_settings(m, &now);
        bool same = is_same_settings(&now, &m->settings);
        explicit_bzero(&now, sizeof(now));
        if (same || !m->helper.running)
                return;
        stop_helper(m);
        update_pause(m, 0);
        start_helper(m);
}

/* --- Resource operations --- */

static int mirror_resource_init(struct resource *r)
{
        struct mirror_resource *m = as_mirror_resource(r);

        mirror_options_from_config(&r->config.mirror.options, &m->options);
        /* Clear the copied options, because their pointers refer to memory of the configuration, which a
         * reload frees. */
        r->config.mirror.options = (struct config_mirror){0};
        m->owner = m->last_owner = m->decision.source = -1;
        mirror_placement_init(&m->placement, instant_now());
        m->recovery_deadline = instant_add(instant_now(), span_s(RECOVERY_WAIT_S));
        m->all_received_at = m->switchover_accepted_at = INSTANT_LONG_AGO;
        r->ineligible = true; /* The node is ineligible until haven-mirror has scanned the files. */
        const struct supervised_setup helper = {.loop = r->context->setup.loop,
                                                .backoff = HELPER_RESTART_BACKOFF,
                                                .on_socket = on_socket_readable,
                                                .on_exit = on_helper_exit,
                                                .on_restart = start_helper,
                                                .user = m};
        return supervised_init(&m->helper, &helper);
}

static void mirror_resource_destroy(struct resource *r)
{
        stop_helper(as_mirror_resource(r));
        supervised_destroy(&as_mirror_resource(r)->helper);
}

static void mirror_resource_start(struct resource *r)
{
        as_mirror_resource(r)->enabled = true;
        as_mirror_resource(r)->stop = (struct mirror_stop_state){0};
        start_helper(as_mirror_resource(r));
        approve_or_refuse_promotion(as_mirror_resource(r));
        send_desired_state(as_mirror_resource(r));
}

static void mirror_resource_stop(struct resource *r)
{
        mirror_stop_begin(as_mirror_resource(r));
        send_desired_state(as_mirror_resource(r));
        mirror_finish_stop_if_safe(as_mirror_resource(r), !as_mirror_resource(r)->helper.running);
}

/* Extends the stop timeout while the primary is making progress with its final scan or with sending its last
 * changes. */
static bool mirror_resource_on_timeout(struct resource *r)
{
        const struct mirror_resource *m = as_mirror_resource(r);
        instant scanned = {.us = (m->status.sent_ms - m->status.idle_ms) * 1000};
        span left = span_sub(r->config.stop_timeout, span_between(scanned, instant_now()));

        if (r->state != RESOURCE_STOPPING || !m->has_status || m->status.role != MIRROR_ROLE_PRIMARY ||
            left.us <= 0)
                return false;
        resource_set_timeout(r, left);
        return true;
}

/* Adopts the mirror after a restart of haven-core. This is the same as a start, except that there is no check
 * whether the files are recent enough. A new haven-mirror is needed, because the previous one exited together
 * with the previous haven-core. */
static void mirror_resource_probe(struct resource *r)
{
        struct mirror_resource *m = as_mirror_resource(r);

        mirror_decide(m); /* The mirror might have been added while haven-core was down. */
        m->timeline_floor = m->decision.timeline_floor;
        r->ineligible = false;
        m->promotion_approved = true;
        mirror_resource_start(r);
}

static void mirror_resource_teardown(struct resource *r)
{
        as_mirror_resource(r)->enabled = false;
        stop_helper(as_mirror_resource(r));
}

static void mirror_resource_set_owner(struct resource *r, int owner, struct engine_epoch epoch, bool planned)
{
        struct mirror_resource *m = as_mirror_resource(r);

        mirror_placement_set_owner(&m->placement, r->context->setup.self, owner,
                                   (struct epoch){.term = epoch.term, .n = epoch.n}, instant_now());
        m->planned = planned;
        m->owner = owner;
        m->last_owner = owner >= 0 ? owner : m->last_owner;
        m->owner_epoch = epoch;
        m->enabled = true;
        if (!m->helper.running && m->helper.delay.us == 0) {
                supervised_set_restart_delay(&m->helper, HELPER_RESTART_BACKOFF.first);
                start_helper(m);
        }
        update_helper_settings(m);
        /* A hung haven-mirror must not keep the services stopped. */
        if (instant_reached(instant_now(),
                            instant_add((instant){.us = m->status.sent_ms * 1000}, STATUS_STALE_AFTER)) &&
            r->pause != RESOURCE_PAUSE_NONE) {
                resource_end_pause(r);
                m->pause.services = MIRROR_SERVICES_FAILED;
        }
        mirror_update_eligibility(m);
        send_desired_state(m);
        mirror_finish_stop_if_safe(m, !m->helper.running);
}

static int mirror_resource_reconfigure(struct resource *r, const struct config_resource *config)
{
        r->config.mirror.loss = config->mirror.loss;
        r->config.mirror.start_wait = config->mirror.start_wait;
        /* mirror_resource_set_owner() sends the new rate to haven-mirror, and restarts haven-mirror if the
         * port, the options or the receivers have changed. */
        r->config.mirror.rate = config->mirror.rate;
        r->config.mirror.port = config->mirror.port;
        mirror_options_from_config(&config->mirror.options, &as_mirror_resource(r)->options);
        char **receivers = resource_strv_copy(config->mirror.receivers);
        if (!receivers)
                return -ENOMEM;
        argv_free(r->config.mirror.receivers);
        r->config.mirror.receivers = receivers;
        return 0;
}

static const char *mirror_resource_status_name(const struct resource *r)
{
        const struct mirror_resource *m = (const struct mirror_resource *)r;

        return r->state == RESOURCE_STOPPED && m->has_status && m->status.role == MIRROR_ROLE_REPLICA
                       ? "follows"
                       : nullptr;
}

bool mirror_is_recovering(const struct resource *r)
{
        const struct mirror_resource *m = (const struct mirror_resource *)r;
        const struct engine_setup *setup = &r->context->setup;

        if (r->config.kind != RESOURCE_MIRROR || instant_reached(instant_now(), m->recovery_deadline))
                return false;
        if (m->enabled)
                return m->helper.running;
        return resource_is_allowed_on(r, setup->self);
}

static const char *mirror_resource_status_detail(const struct resource *r)
{
        return ((const struct mirror_resource *)r)->text;
}

const struct resource_ops resource_ops_mirror = {.name = "mirror",
                                                 .size = sizeof(struct mirror_resource),
                                                 .init = mirror_resource_init,
                                                 .destroy = mirror_resource_destroy,
                                                 .start = mirror_resource_start,
                                                 .stop = mirror_resource_stop,
                                                 .probe = mirror_resource_probe,
                                                 .on_timeout = mirror_resource_on_timeout,
                                                 .delays_switchover = mirror_delays_switchover,
                                                 .teardown = mirror_resource_teardown,
                                                 .set_owner = mirror_resource_set_owner,
                                                 .reconfigure = mirror_resource_reconfigure,
                                                 .report_problems = mirror_resource_report_problems,
                                                 .status_detail = mirror_resource_status_detail,
                                                 .status_name = mirror_resource_status_name};
