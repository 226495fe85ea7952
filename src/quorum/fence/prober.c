/* Schedules the readiness checks of the fence devices, and turns their results into problems. */
#include "quorum/fence/prober.h"

#include "base/parse.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/fence_agents.h"
#include "config/validate/validate.h"
#include "quorum/fence/agent.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PROBE_INTERVAL span_s(22)
/* Maximum random delay of a query, so that two nodes do not keep querying a device at the same time. */
#define JITTER_MS 3000
/* The queries are spaced so that one device gets, on average, at most one query in this time from all nodes
 * together. */
#define DEVICE_QUERY_SPACING span_s(4)
/* After a first failure, the query is repeated after this time to confirm it. The first failure may only mean
 * that another node had a session with the device. */
#define FAILURE_CONFIRM_DELAY span_s(4)
#define RETRY_INTERVAL        span_s(30)
/* If a query takes this long to fail, the failure is reported without a second query to confirm it. */
#define SLOW_FAILURE_THRESHOLD span_s(12)
/* After this many refused logins in a row, the device is queried only every LOGIN_RETRY_INTERVAL, to avoid
 * locking the account. */
#define LOGIN_FAILURES_MAX   3
#define LOGIN_RETRY_INTERVAL span_s(900)
/* Fence devices are not queried for this long after a node has gone offline, because they may be needed to
 * fence that node. */
#define QUERY_PAUSE_AFTER_NODE_OFFLINE span_s(30)

/* The periodic check of whether one fence device could fence one node. */
struct device_probe {
        struct device_probe *next;
        struct fence_prober *prober;
        char device[NAME_SIZE], node[NAME_SIZE];
        int level;
        /* The device is still configured for the node, and the node is online. Otherwise the entry is
         * removed. */
        bool wanted;
        struct readiness_check check;
        instant not_before;
        /* hash of the password, the user ID and any lookup error, to detect that one of them has changed */
        uint32_t credentials_hash;
        /* incremented to make the check due at once, for example when `credentials_hash` changes */
        uint32_t changes;
        unsigned refusals; /* consecutive failures that may have been refused logins */
        bool has_password;
        bool tests_device; /* The check may run the agent's action "status" (setting `confirm = yes`). */
        /* It is acceptable if the device's "list" action omits the node (setting `list-nodes = yes`). */
        bool may_omit;
        enum fence_agent_action action; /* action of the running query */
        /* Advice for the operator after the fence agent could not be run (problem agent_unusable). It is
         * shown after the words "on NODE, ". */
        const char *remedy;
        span cooldown; /* How long the device gets no further query from this node after each query. */
        struct fence_agent *agent; /* parameters of the running query */
        struct fence_agent_call *call;
};

struct fence_prober {
        uv_loop_t *loop;
        const struct fence_cache *cache;
        struct device_probe *first;
        /* for each node, until when queries are paused because that node has gone offline */
        instant offline_pause[NODES_MAX];
        /* The following fields cache the validation of the fence sections, which is repeated after a reload.
         * `error` is the first error that was found, or "". */
        bool validated;
        uint32_t recheck;
        char invalid_device[NAME_SIZE], error[PROBLEM_TEXT_SIZE];
};

/* --- Running one query --- */

static span random_jitter(void)
{
        return span_ms(instant_now().us % JITTER_MS);
}

static void release_agent(struct device_probe *probe)
{
        if (probe->agent)
                fence_agent_wipe(probe->agent);
        free(probe->agent);
        probe->agent = nullptr;
        probe->call = nullptr;
}

/* Cancels the running query. The previous result stays, and the check becomes due again. */
static void cancel_query(struct device_probe *probe)
{
        if (probe->call)
                fence_agent_cancel(probe->call);
        release_agent(probe);
        probe->changes += probe->check.running;
        probe->check.running = false;
}

/* Returns whether a failed query might have been a refused login. Agents have no exit status for that case.
 * Every failure of a device with a password is therefore suspected, unless the agent's message `text` names a
 * network error. */
static bool may_be_refused_login(const struct device_probe *probe, const char *text)
{
        static const char *const network[] = {"timed out", "connection refused", "unreachable", "no route"};

        for (size_t i = 0; i < ARRAY_SIZE(network); i++)
                if (strcasestr(text, network[i]))
                        return false;
        return probe->has_password;
}

static void start_device_cooldown(const struct device_probe *done, instant now)
{
        for (struct device_probe *probe = done->prober->first; probe; probe = probe->next)
                if (strcmp(probe->device, done->device) == 0)
                        probe->not_before = instant_max(probe->not_before, instant_add(now, done->cooldown));
}

static void record_failure(struct device_probe *probe, enum fence_agent_result result, const char *text,
                           instant now)
{
        if (result == AGENT_NODE_IS_OFF)
                readiness_record_failure(
                        &probe->check, now, &problem_fence_outlet_off,
                        "the device reports that the node is off, although the node is online (%s)", text);
        else if (result == AGENT_NOT_LISTED)
                readiness_record_failure(&probe->check, now, &problem_fence_node_not_listed, "%s", text);
        else
                readiness_record_failure(&probe->check, now,
                                         probe->agent->self_confirming ? &problem_fence_pill_failed
                                                                       : &problem_fence_device_failed,
                                         "%s", text);
}

static void on_agent_result(void *user, enum fence_agent_result result, const char *text);

static int call_agent(struct device_probe *probe, enum fence_agent_action action)
{
        probe->action = action;
        return fence_agent_start(probe->prober->loop, probe->agent, action, on_agent_result, probe,
                                 &probe->call);
}

static void on_agent_result(void *user, enum fence_agent_result result, const char *text)
{
        struct device_probe *probe = user;
        instant now = instant_now();
        span took = span_between(probe->check.started, now);

        if (result == AGENT_NODE_IS_OFF && probe->agent->unfences)
                /* For storage fencing, "off" means only that the node has no access; the device itself works.
                 * That node reports its missing access itself. */
                result = AGENT_DONE;
        if (result == AGENT_DONE && ((probe->action == AGENT_LIST && probe->tests_device) ||
                                     (probe->action == AGENT_STATUS && probe->agent->disks[0]))) {
                int error = call_agent(probe,
                                       probe->action == AGENT_LIST ? AGENT_STATUS : AGENT_VERIFY_RESERVATION);
                if (!error)
                        return;
                result = AGENT_FAILED;
                text = strerror(-error);
        }
        if (result == AGENT_DONE)
                readiness_record_success(&probe->check, now);
        else
                record_failure(probe, result, text, now);
        probe->refusals =
                result == AGENT_FAILED && may_be_refused_login(probe, text) ? probe->refusals + 1 : 0;
        probe->check.retry_interval =
                probe->refusals >= LOGIN_FAILURES_MAX
                        ? LOGIN_RETRY_INTERVAL
                        : span_max(FAILURE_CONFIRM_DELAY,
                                   span_sub(span_max(RETRY_INTERVAL, probe->check.interval), took));
        probe->not_before =
                instant_add(now, span_add(probe->check.failures == 1 ? FAILURE_CONFIRM_DELAY : SPAN_ZERO,
                                          random_jitter()));
        start_device_cooldown(probe, now);
        release_agent(probe);
}

/* Starts a query of the device. A device with `confirm = no` is not asked for its status, because its agent
 * may be a local script that ignores the action and always switches the power off. Such a device is only
 * asked for its list of nodes, if it has one. Otherwise the check passes without a call. A poison pill device
 * is an exception, and is queried regardless of `confirm`. */
static void start_query(struct device_probe *probe, const struct fence_agent *a, instant now)
{
        int error = -ENOMEM;

        if (!probe->tests_device && !a->self_confirming && !a->must_list_node) {
                readiness_record_success(&probe->check, now);
                return;
        }
        probe->agent = malloc(sizeof(*probe->agent));
        if (probe->agent) {
                *probe->agent = *a;
                probe->agent->readiness_check = true;
                error = call_agent(probe, a->must_list_node ? AGENT_LIST : AGENT_STATUS);
        }
        if (error) {
                release_agent(probe);
                probe->remedy =
                        "check that the agent can be executed, and that the node has not run out of memory, processes or file descriptors";
                readiness_record_failure(&probe->check, now, &problem_fence_agent_unusable,
                                         "cannot start the agent: %s", strerror(-error));
        }
}

/* --- Scheduling --- */

static bool device_is_busy(const struct fence_prober *p, const char *device)
{
        for (const struct device_probe *probe = p->first; probe; probe = probe->next)
                if (probe->call && strcmp(probe->device, device) == 0)
                        return true;
        return false;
}

static bool has_password(const struct config_fence *f)
{
        for (char **o = f->option; o && *o; o++)
                if (text_starts_with(*o, "passw"))
                        return true;
        return f->password_file[0] != '\0';
}

static void configure_probe(struct device_probe *probe, const struct config *c, const struct config_fence *f)
{
        int64_t peer_count = (int64_t)c->node_count - 1;

        probe->wanted = true;
        probe->level = f->level;
        probe->tests_device = f->confirm;
        probe->may_omit = f->list_nodes;
        probe->has_password = has_password(f);
        probe->check.interval = span_max(
                PROBE_INTERVAL, span_multiply(DEVICE_QUERY_SPACING, peer_count * (int64_t)f->node_count));
        probe->cooldown = span_multiply(DEVICE_QUERY_SPACING, peer_count / 2);
}

/* Makes the check due immediately if the password or user has changed, or the agent has been installed. */
static void detect_credential_change(struct device_probe *probe, const struct fence_cache_entry *known)
{
        uint32_t inputs = known ? text_hash(known->password) ^ known->uid ^ (uint32_t)known->error : 0;

        if (inputs == probe->credentials_hash)
                return;
        probe->changes += probe->credentials_hash != 0;
        probe->credentials_hash = inputs;
        probe->refusals = 0;
}

/* Returns the remedy for an error of fence_agent_prepare() or fence_agent_add_credentials(). */
static const char *remedy_for_agent_setup_error(int error)
{
        switch (error) {
        case -E2BIG:
                return "shorten the options in the fence section and run 'haven reload'; make the same change on the other nodes";
        case -ENOSYS:
                return "check that haven-fence-disk is installed, and look for an error about the cluster key in the log of havend";
        default:
                return "install or correct the program, password file or user account that the error message names";
        }
}

static void start_probe_if_due(struct device_probe *probe, const struct fence_prober_input *view,
                               const struct config_fence *f, int node, const struct fencer_pill_params *pill,
                               struct problem_sink to)
{
        struct fence_cache_key needs;
        struct fence_agent a;
        char text[FENCE_AGENT_TEXT_SIZE];

        fence_agent_cache_key(f, pill, &needs);
        const struct fence_cache_entry *known = fence_cache_find(probe->prober->cache, &needs);
        detect_credential_change(probe, known);
        to.recheck_generation += probe->changes;
        if (instant_reached(to.now, probe->not_before) && !device_is_busy(probe->prober, probe->device))
                readiness_begin_if_due(&probe->check, &to);
        /* Start the agent only if the check is due (`running`), its password and user have been looked up,
         * and the device is free. Otherwise the check stays marked as running, and a later call starts it. */
        if (!probe->check.running || !known || device_is_busy(probe->prober, probe->device))
                return;
        int error = fence_agent_prepare(view->config, f, node, pill, &a, text);
        if (error == 0)
                error = fence_agent_add_credentials(&a, known, text);
        if (error == 0) {
                start_query(probe, &a, to.now);
        } else {
                probe->check.retry_interval = RETRY_INTERVAL;
                probe->remedy = remedy_for_agent_setup_error(error);
                readiness_record_failure(&probe->check, to.now, &problem_fence_agent_unusable, "%s", text);
        }
        fence_agent_wipe(&a);
}

/* Returns the check of the device for the node, and creates it if necessary. Returns NULL if out of
 * memory. */
static struct device_probe *find_or_add_probe(struct fence_prober *p, const char *device, const char *node)
{
        struct device_probe **at = &p->first;

        while (*at && (strcmp((*at)->device, device) != 0 || strcmp((*at)->node, node) != 0))
                at = &(*at)->next;
        if (!*at && (*at = calloc(1, sizeof(**at)))) {
                (*at)->prober = p;
                (*at)->check = (struct readiness_check){.subject = "the fence device",
                                                        .conclusive_after = SLOW_FAILURE_THRESHOLD};
                text_copy((*at)->device, NAME_SIZE, device);
                text_copy((*at)->node, NAME_SIZE, node);
        }
        return *at;
}

static void remove_unused_probes(struct fence_prober *p)
{
        for (struct device_probe **at = &p->first; *at;) {
                struct device_probe *probe = *at;
                if (probe->wanted) {
                        at = &probe->next;
                        continue;
                }
                *at = probe->next;
                cancel_query(probe);
                free(probe);
        }
}

static bool must_pause_device_queries(struct fence_prober *p, const struct fence_prober_input *view,
                                      instant now)
{
        bool pause = view->fencing;

        for (int i = 0; i < NODES_MAX; i++) {
                if (view->targets & 1ULL << i)
                        p->offline_pause[i] = instant_add(now, QUERY_PAUSE_AFTER_NODE_OFFLINE);
                else
                        pause |= instant_before(now, p->offline_pause[i]);
        }
        return pause;
}

/* --- Reporting problems --- */

static bool is_fence_level_working(const struct fence_prober *p, const struct device_probe *member)
{
        for (const struct device_probe *probe = p->first; probe; probe = probe->next)
                if (probe->level == member->level && strcmp(probe->node, member->node) == 0 &&
                    (probe->check.failures > 0 || !probe->check.has_result))
                        return false;
        return true;
}

static bool has_working_fence_level(const struct fence_prober *p, const char *node)
{
        for (const struct device_probe *probe = p->first; probe; probe = probe->next)
                if (strcmp(probe->node, node) == 0 && is_fence_level_working(p, probe))
                        return true;
        return false;
}

static bool is_node_unlisted(const struct device_probe *probe)
{
        return probe->may_omit && probe->check.failures > 0 &&
               probe->check.type == &problem_fence_node_not_listed;
}

/* Returns true if there is at least one fencing level in which no device is known to omit the node from its
 * "list" output. Such a level might still be able to fence the node. */
static bool any_fence_level_may_cover_node(const struct fence_prober *p, const char *node)
{
        unsigned levels = 0, omitting = 0;

        for (const struct device_probe *probe = p->first; probe; probe = probe->next) {
                if (strcmp(probe->node, node) != 0)
                        continue;
                levels |= 1U << probe->level;
                omitting |= is_node_unlisted(probe) ? 1U << probe->level : 0;
        }
        return levels != omitting;
}

static void report_probe_problem(const struct device_probe *probe, const struct problem_sink *own)
{
        struct problem_sink to = *own;
        struct readiness_check check = probe->check;
        char object[PROBLEM_OBJECT_SIZE];

        if (is_node_unlisted(probe) && any_fence_level_may_cover_node(probe->prober, probe->node))
                return;
        text_format(object, sizeof(object), "fence %s", probe->device);
        text_format(check.cause, sizeof(check.cause), "%s cannot fence %s with this device: %s", own->node,
                    probe->node, probe->check.cause);
        to.object = object;
        /* Attribute the problem of a failed query to the node that could not be fenced. A query that merely
         * hangs stays attributed to this node. */
        if (check.failures > 0)
                to.node = probe->node;
        struct problem *problem = readiness_report(&check, &to);
        if (!problem)
                return;
        /* If another level can fence the node, the problem is only a warning. The exception is an outlet that
         * is reported as off while the node is online, because the outlet may belong to another machine.
         * Fencing would then succeed at that level without stopping the node, and would never reach the
         * working level. */
        if (check.type != &problem_fence_outlet_off && has_working_fence_level(probe->prober, probe->node))
                problem->severity = SEVERITY_WARNING;
        if (check.type == &problem_fence_agent_unusable)
                problem_set_remedy(problem, "on %s, %s", own->node, probe->remedy);
        else if (probe->refusals >= LOGIN_FAILURES_MAX)
                problem_set_remedy(
                        problem,
                        "correct the password or options of the device, then run 'haven reload' on %s; until then, haven checks the device only every 15 minutes, so that failed logins do not lock the account",
                        own->node);
}

static void on_config_error(void *user, const struct config_fence *f, const char *text)
{
        struct fence_prober *p = user;

        if (p->error[0])
                return;
        text_copy(p->invalid_device, sizeof(p->invalid_device), f->name);
        text_copy(p->error, sizeof(p->error), text);
}

static void report_config_problems(struct fence_prober *p, const struct config *c, struct problem_sink to)
{
        char object[PROBLEM_OBJECT_SIZE];

        if (!p->validated || p->recheck != to.recheck_generation) {
                p->validated = true;
                p->recheck = to.recheck_generation;
                p->error[0] = '\0';
                config_find_fence_target_errors(c, on_config_error, p);
        }
        to.object = object;
        to.node = "";
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++) {
                if (!fence_agent_is_test_only(f->agent))
                        continue;
                text_format(object, sizeof(object), "fence %s", f->name);
                problem_raise(&to, &problem_fence_test_plugin,
                              "%s is meant for tests, and can report success while the node is running",
                              f->agent);
        }
        if (!p->error[0])
                return;
        text_format(object, sizeof(object), "fence %s", p->invalid_device);
        problem_raise(&to, &problem_fence_config_unsafe, "%s", p->error);
}

void fence_prober_run(struct fence_prober *p, const struct fence_prober_input *view,
                      const struct fencer_pill_params *pill, const struct problem_sink *to)
{
        const struct config *c = view->config;
        bool paused = must_pause_device_queries(p, view, to->now);

        report_config_problems(p, c, *to);
        if (paused)
                fence_prober_cancel_queries(p);
        for (struct device_probe *probe = p->first; probe; probe = probe->next)
                probe->wanted = false;
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++)
                for (size_t i = 0; i < f->node_count; i++) {
                        int node = f->node[i];
                        struct device_probe *probe =
                                view->targets & 1ULL << node
                                        ? find_or_add_probe(p, f->name, c->node[node].name)
                                        : nullptr;
                        if (probe)
                                configure_probe(probe, c, f);
                        if (probe && !paused)
                                start_probe_if_due(probe, view, f, node, pill, *to);
                }
        remove_unused_probes(p);
        for (struct device_probe *probe = p->first; probe; probe = probe->next)
                if (paused && probe->check.failures == 0)
                        /* Forget a successful result while queries are paused, because it would be stale when
                         * the pause ends. */
                        readiness_reset(&probe->check);
                else
                        report_probe_problem(probe, to);
}

void fence_prober_cancel_queries(struct fence_prober *p)
{
        for (struct device_probe *probe = p->first; probe; probe = probe->next)
                cancel_query(probe);
}

struct fence_prober *fence_prober_new(uv_loop_t *loop, const struct fence_cache *known)
{
        struct fence_prober *p = calloc(1, sizeof(*p));

        if (p)
                *p = (struct fence_prober){.loop = loop, .cache = known};
        return p;
}

void fence_prober_free(struct fence_prober *p)
{
        if (!p)
                return;
        for (struct device_probe *probe = p->first; probe; probe = probe->next)
                probe->wanted = false;
        remove_unused_probes(p);
        free(p);
}
