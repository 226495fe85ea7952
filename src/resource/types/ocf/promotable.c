/* The resource type `ocf` with `promotable = yes`. An instance runs on every node of the group, and the agent
 * promotes the instance on the owner.
 *
 * The resource is `started` where it is promoted. On other nodes it is `stopped`, although an unpromoted
 * instance is running. step() moves the local instance toward its desired role, and all instances are
 * notified before and after each action (resource/types/ocf/ocf_notify.h). A node whose agent has set no promotion score is
 * ineligible for the group. */
#include "resource/agent/agent.h"
#include "base/text.h"
#include "base/problem/problem.h"
#include "resource/engine/exec/action.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/types/ocf/final_stop.h"
#include "resource/types/ocf/ocf_notify.h"
#include "resource/types/ocf/ocf_metadata.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/ocf/promotion_score.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define TICK       span_ms(200)
#define SCORE_LOOK span_s(2) /* The health check interval while waiting for a promotion score. */
/* After a failed start on a standby node, the next attempt is delayed by this time multiplied by the number
 * of failures so far. */
#define RETRY      span_s(10)
#define RETRY_MAX  30
#define STOPS_MAX  3
#define LAST_LOOKS 10
#define CUT        span_s(10) /* The time for killed processes to disappear. */

enum role { ROLE_UNKNOWN, ROLE_STOPPED, ROLE_FOLLOWS, ROLE_LEADS, ROLE_BROKEN };

enum verb { VERB_NONE, VERB_PROBE, VERB_START, VERB_PROMOTE, VERB_DEMOTE, VERB_STOP, VERB_LOOK, VERB_NOTIFY };
static const char *const action_of[] = {
        [VERB_PROBE] = "monitor", [VERB_START] = "start", [VERB_PROMOTE] = "promote",
        [VERB_DEMOTE] = "demote", [VERB_STOP] = "stop",   [VERB_LOOK] = "monitor",
        [VERB_NOTIFY] = "notify"};

struct promotable {
        struct resource r;
        struct ocf_advice *advice;
        struct prerequisites *prerequisites;
        struct loop_timer *tick;
        struct action *action;
        enum verb verb; /* The running action. */
        struct operation operation;
        enum verb doing;  /* The action about which the instances are being notified through `operation`. */
        struct news news; /* The notification that the agent is being given. */
        enum role role;
        bool awake;  /* True once this node manages a local instance. step() does nothing until then. */
        bool wanted; /* An instance is to run here, promoted or not. */
        bool killed;
        int stops, unclear, failures;
        instant look_due, retry_due;
        char why[RESOURCE_TEXT]; /* The reason for the last failure. */
        char path[AGENT_PATH];
        char cgroup[CGROUP_PATH];
};

static struct promotable *of(struct resource *r)
{
        return (struct promotable *)r;
}

static void soon(struct promotable *p)
{
        loop_timer_set(p->tick, SPAN_ZERO);
}

static const char *self_name(const struct promotable *p)
{
        return p->r.world->setup.config->node[p->r.world->setup.self].name;
}

/* --- Running the agent --- */

static enum program_action timed_as(enum verb verb)
{
        bool up = verb == VERB_START || verb == VERB_PROMOTE || verb == VERB_NOTIFY;

        return up ? PROGRAM_START : verb == VERB_STOP || verb == VERB_DEMOTE ? PROGRAM_STOP : PROGRAM_LOOK;
}

static span limit(const struct promotable *p, enum verb verb)
{
        return ocf_advice_timeout(p->advice, &p->r.config, timed_as(verb));
}

static span interval(const struct promotable *p)
{
        bool waits = p->role == ROLE_FOLLOWS && p->r.state == RESOURCE_STARTING;

        if (waits)
                return SCORE_LOOK;
        return p->r.config.status_interval.us > 0 ? p->r.config.status_interval
                                                  : ocf_advice_interval(p->advice);
}

static char **environment(const struct promotable *p, enum verb verb)
{
        struct news own = {.node = p->r.world->setup.self};
        struct agent_call call = {.resource = &p->r.config,
                                  .action = action_of[verb],
                                  .timeout = limit(p, verb),
                                  .interval = verb == VERB_LOOK ? interval(p) : SPAN_ZERO,
                                  .node = self_name(p),
                                  .tools = tools_directory(p->r.world->tools)};

        text_copy(own.verb, sizeof(own.verb), action_of[verb]);
        char **more = notify_environment(&p->r, verb == VERB_NOTIFY ? &p->news : &own);
        call.more = more;
        char **env = more ? agent_environment(&call) : NULL;
        strings_free(more);
        return env;
}

static void on_done(void *user, const struct action_result *result);

static void run(struct promotable *p, enum verb verb)
{
        struct action_want want = {.argv = (char *[]){p->path, (char *)action_of[verb], NULL},
                                   .env = environment(p, verb),
                                   .cgroup = p->cgroup,
                                   .timeout = limit(p, verb)};
        int error = -ENOMEM;

        agent_make_notes();
        if (verb == VERB_START && cgroup_populated(p->cgroup))
                /* Kill any processes that are left over from an earlier instance. */
                resource_cgroup_kill(p->cgroup);
        if (p->cgroup[0] && resource_cgroup_make(p->cgroup) != 0)
                p->cgroup[0] = '\0';
        p->verb = verb;
        if (want.env)
                error = action_run(p->r.world->setup.loop, &want, on_done, p, &p->action);
        strings_free((char **)want.env);
        if (!error)
                return;
        text_format(p->why, sizeof(p->why), "cannot run %s: %s", p->path, strerror(-error));
        loop_timer_set(p->tick, SCORE_LOOK);
}

/* --- Results of actions --- */

static void set_role(struct promotable *p, enum role role)
{
        p->role = role;
        if (role != ROLE_BROKEN && role != ROLE_UNKNOWN)
                resource_set_seen(&p->r, role != ROLE_STOPPED);
        tools_set_role(p->r.world, p->r.config.name,
                       role == ROLE_LEADS     ? 'p'
                       : role == ROLE_FOLLOWS ? 'u'
                                              : '-');
}

static enum role judge(const struct action_result *result)
{
        if (result->status == -1 || result->timed_out || result->cut_short || !WIFEXITED(result->status))
                return ROLE_UNKNOWN;
        switch (WEXITSTATUS(result->status)) {
        case AGENT_SUCCESS:
        case AGENT_DEGRADED: return ROLE_FOLLOWS;
        case AGENT_PROMOTED:
        case AGENT_DEGRADED_PROMOTED: return ROLE_LEADS;
        case AGENT_NOT_RUNNING: return ROLE_STOPPED;
        default: return ROLE_BROKEN;
        }
}

static void keep_reason(struct promotable *p, const struct action_result *result)
{
        char text[AGENT_TEXT];

        agent_explain(result->timed_out || result->cut_short ? -1 : result->status, result->output,
                      result->text, text);
        text_format(p->why, sizeof(p->why), "%s: %s", action_of[p->verb], text);
}

/* Sets the role from the result of a probe. If the agent reports that its software is not installed or
 * configured, the instance counts as stopped, because the agent cannot have started anything. This does not
 * apply if the instance has been seen running. */
static void on_probed(struct promotable *p, const struct action_result *result)
{
        enum role role = judge(result);
        bool absent = role == ROLE_BROKEN && agent_exit_is_hopeless(result->status) &&
                      !resource_was_seen(&p->r) && program_exit(result) != AGENT_NOT_IMPLEMENTED &&
                      program_exit(result) != AGENT_NOT_PERMITTED;

        keep_reason(p, result);
        /* After a kill, leave the role unknown so that the probe is repeated. A killed process that has not
         * been reaped yet still looks alive to an agent that tests it with `kill -0`. */
        if (p->killed && role != ROLE_STOPPED && role != ROLE_FOLLOWS && !absent && ++p->stops < LAST_LOOKS)
                return;
        p->stops = 0;
        set_role(p, absent ? ROLE_STOPPED : role == ROLE_UNKNOWN ? ROLE_BROKEN : role);
}

static void on_started(struct promotable *p, const struct action_result *result)
{
        bool waited_for = p->r.state == RESOURCE_STARTING;

        if (action_succeeded(result)) {
                p->failures = 0;
                set_role(p, ROLE_FOLLOWS);
                return;
        }
        keep_reason(p, result);
        p->failures += p->failures < RETRY_MAX;
        p->retry_due = instant_add(instant_now(), span_times(RETRY, p->failures));
        set_role(p, ROLE_BROKEN);
        if (waited_for)
                resource_say(&p->r,
                             agent_exit_is_hopeless(result->status) ? RESOURCE_EV_START_REFUSED
                                                                    : RESOURCE_EV_START_FAILED,
                             "%s", p->why);
        else if (!result->cut_short)
                resource_say(&p->r, RESOURCE_EV_NOTE,
                             "the local instance failed to start and will be retried: %s", p->why);
}

static void on_promoted(struct promotable *p, const struct action_result *result)
{
        set_role(p, action_succeeded(result) ? ROLE_LEADS : ROLE_BROKEN);
        if (p->role == ROLE_LEADS)
                return;
        keep_reason(p, result);
        if (p->r.state == RESOURCE_STARTING)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "%s", p->why);
}

static void on_stopped(struct promotable *p, const struct action_result *result)
{
        if (action_succeeded(result)) {
                p->stops = 0;
                set_role(p, ROLE_STOPPED);
                return;
        }
        keep_reason(p, result);
        set_role(p, ROLE_BROKEN);
        if (++p->stops < STOPS_MAX)
                return;
        p->stops = 0;
        p->killed = true;
        resource_cgroup_kill(p->cgroup);
        p->role = ROLE_UNKNOWN; /* A probe decides whether the kill has worked. */
}

/* Returns true for a replica in maintenance, which is monitored but not started, stopped or demoted. */
static bool is_left_alone(const struct promotable *p)
{
        return p->r.maintenance && (p->r.state == RESOURCE_STOPPED || p->r.state == RESOURCE_UNKNOWN);
}

static void on_looked(struct promotable *p, const struct action_result *result)
{
        enum role role = judge(result), was = p->role;

        if (result->cut_short)
                return;
        p->unclear = role == ROLE_UNKNOWN ? p->unclear + 1 : 0;
        if (role == was || p->unclear == 1)
                return;
        keep_reason(p, result);
        set_role(p, role == ROLE_UNKNOWN ? ROLE_BROKEN : role);
        if (p->r.state == RESOURCE_STARTED)
                resource_say(&p->r, RESOURCE_EV_FAILED, "%s%s",
                             role == ROLE_FOLLOWS ? "" : "failed its health check: ",
                             role == ROLE_FOLLOWS ? "was demoted outside of haven" : p->why);
        else
                resource_say(&p->r, RESOURCE_EV_NOTE,
                             "the local instance is not in the expected state (%s); %s", p->why,
                             is_left_alone(p) ? "not recovering it during maintenance" : "recovering it");
}

/* --- Reaching the desired role --- */

static enum role goal(const struct promotable *p)
{
        switch (p->r.state) {
        case RESOURCE_STARTING:
        case RESOURCE_STARTED: return ROLE_LEADS;
        case RESOURCE_STOPPING:
        case RESOURCE_STOPPED:
        case RESOURCE_UNKNOWN: return p->wanted ? ROLE_FOLLOWS : ROLE_STOPPED;
        case RESOURCE_LOOKING:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: return ROLE_UNKNOWN; /* The group's next command decides. */
        }
        return ROLE_UNKNOWN;
}

static enum verb next(const struct promotable *p)
{
        enum role to = goal(p);
        bool rests = to != ROLE_LEADS && !instant_reached(instant_now(), p->retry_due);

        if (p->role == ROLE_UNKNOWN)
                return VERB_PROBE;
        if (to == ROLE_UNKNOWN || is_left_alone(p))
                return VERB_NONE;
        switch (p->role) {
        case ROLE_STOPPED: return to == ROLE_STOPPED || rests ? VERB_NONE : VERB_START;
        case ROLE_FOLLOWS:
                if (to == ROLE_STOPPED)
                        return VERB_STOP;
                return to == ROLE_LEADS && !promotion_obstacle(&p->r) ? VERB_PROMOTE : VERB_NONE;
        case ROLE_LEADS: return to == ROLE_LEADS ? VERB_NONE : VERB_DEMOTE;
        case ROLE_BROKEN: return VERB_STOP;
        case ROLE_UNKNOWN: break;
        }
        return VERB_PROBE;
}

/* Reports the result to the group once the desired role is reached. The caller must not use `p` afterward,
 * because the group can free a stopped resource. */
static void settle(struct promotable *p)
{
        struct resource *r = &p->r;

        if (r->state == RESOURCE_STARTING && p->role == ROLE_LEADS) {
                resource_say(r, RESOURCE_EV_STARTED, "%s", "");
        } else if (r->state == RESOURCE_LOOKING && p->role == ROLE_BROKEN) {
                resource_say(r, RESOURCE_EV_UNCLEAR, "%s", p->why);
        } else if (r->state == RESOURCE_LOOKING && p->role != ROLE_UNKNOWN) {
                resource_say(r, p->role == ROLE_LEADS ? RESOURCE_EV_PRESENT : RESOURCE_EV_ABSENT, "%s",
                             p->role == ROLE_LEADS ? "" : "is not promoted on this node");
        } else if (r->state == RESOURCE_STOPPING && p->killed &&
                   (p->role == ROLE_LEADS || p->role == ROLE_BROKEN)) {
                p->killed = false;
                resource_say(r, RESOURCE_EV_STOP_FAILED, "%s", p->why);
        } else if (r->state == RESOURCE_STOPPING && (p->role == ROLE_STOPPED || p->role == ROLE_FOLLOWS)) {
                bool killed = p->killed;
                p->killed = false;
                resource_say(r, RESOURCE_EV_STOPPED, "%s",
                             killed ? "had to be killed, because it did not stop normally" : "");
        }
}

static void tell_fitness(struct promotable *p)
{
        bool known = p->role == ROLE_FOLLOWS || (p->role != ROLE_LEADS && p->failures > 0);
        const char *why = !p->wanted || !known      ? NULL
                          : p->role == ROLE_FOLLOWS ? promotion_obstacle(&p->r)
                                                    : p->why;

        if (why)
                resource_say(&p->r, RESOURCE_EV_UNFIT, "cannot be promoted: %s", why);
        else if (p->role == ROLE_LEADS || p->role == ROLE_FOLLOWS || !p->wanted)
                resource_say(&p->r, RESOURCE_EV_FIT, "can be promoted");
}

static void begin(struct promotable *p, enum verb verb)
{
        if (verb == VERB_PROBE) {
                run(p, verb);
                return;
        }
        p->doing = verb;
        notify_begin(&p->r, &p->operation, action_of[verb]);
        soon(p);
}

/* Returns true if the group is waiting for a report from settle(). */
static bool owes_answer(const struct promotable *p)
{
        return p->r.state == RESOURCE_STOPPING || p->r.state == RESOURCE_LOOKING ||
               (p->r.state == RESOURCE_STARTING && p->role == ROLE_LEADS);
}

static void step(void *user)
{
        struct promotable *p = user;
        bool runs = p->role == ROLE_FOLLOWS || p->role == ROLE_LEADS;

        if (p->action || !p->awake)
                return;
        loop_timer_set(p->tick, TICK);
        if (last_stop_runs(p->r.world, p->r.config.name))
                return; /* The instance of the previous configuration is still stopping. */
        if (runs && notify_find(&p->r, &p->news)) {
                run(p, VERB_NOTIFY);
                return;
        }
        if (p->operation.verb) {
                if (!notify_is_heard(&p->r, &p->operation))
                        return;
                if (!p->operation.after) {
                        run(p, p->doing);
                        return;
                }
                notify_end(&p->r, &p->operation);
        }
        enum verb verb = next(p);
        if (verb != VERB_NONE) {
                if (!ocf_advice_is_pending(p->advice, &p->r.config, timed_as(verb)))
                        begin(p, verb);
                return;
        }
        if (runs && !owes_answer(p) && instant_reached(instant_now(), p->look_due)) {
                run(p, VERB_LOOK);
                return;
        }
        if (p->role == ROLE_STOPPED && goal(p) == ROLE_STOPPED)
                loop_timer_clear(p->tick); /* No polling is needed until the next command. */
        tell_fitness(p);
        settle(p);
}

static void on_done(void *user, const struct action_result *result)
{
        struct promotable *p = user;
        enum verb verb = p->verb;

        p->action = NULL;
        p->look_due = instant_add(instant_now(), interval(p));
        if (p->operation.verb && verb != VERB_NOTIFY)
                notify_after(&p->r, &p->operation);
        soon(p);
        switch (verb) {
        case VERB_PROBE: on_probed(p, result); break;
        case VERB_START: on_started(p, result); break;
        case VERB_PROMOTE: on_promoted(p, result); break;
        case VERB_DEMOTE: /* If the demotion fails, next() stops the instance, which also demotes it. */
                if (!action_succeeded(result))
                        keep_reason(p, result);
                set_role(p, action_succeeded(result) ? ROLE_FOLLOWS : ROLE_BROKEN);
                break;
        case VERB_STOP: on_stopped(p, result); break;
        case VERB_LOOK: on_looked(p, result); break;
        case VERB_NOTIFY: notify_heard(&p->r, &p->news); return; /* The exit status is ignored. */
        case VERB_NONE: break;
        }
        settle(p);
}

/* --- Resource operations --- */

/* Prepares for a stop by aborting the action or notification in progress. A running stop or demote action is
 * left to finish, because it already serves that purpose. */
static void turn_round(struct promotable *p)
{
        bool down = p->verb == VERB_STOP || p->verb == VERB_DEMOTE;

        p->awake = true;
        p->killed = false;
        p->retry_due = (instant){0};
        if (p->action && !down)
                action_end(p->action);
        else if (p->operation.verb && !p->operation.after && !p->action)
                notify_end(&p->r, &p->operation);
        soon(p);
}

static void set_deadline(struct promotable *p)
{
        if (p->r.state == RESOURCE_STARTING)
                /* The deadline must cover the promotion as well as the start. */
                resource_timer(&p->r, span_times(limit(p, VERB_START), 3));
        else if (p->r.state == RESOURCE_STOPPING)
                resource_timer(&p->r, span_times(limit(p, VERB_STOP), 2));
        else if (p->r.state == RESOURCE_LOOKING)
                resource_timer(&p->r, span_times(limit(p, VERB_PROBE), 2));
}

static void on_advice(void *user)
{
        struct promotable *p = user;

        if (!p->killed)
                set_deadline(p);
        soon(p);
}

static void start(struct resource *r)
{
        struct promotable *p = of(r);
        int error = tools_open(r->world);

        ocf_advice_ask_again(p->advice);
        if (error || access(p->path, X_OK) == -1) {
                resource_say(r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s", p->path,
                             strerror(error ? -error : errno));
                return;
        }
        set_deadline(p);
        p->awake = true;
        p->retry_due = (instant){0};
        soon(p);
}

static void stop(struct resource *r)
{
        struct promotable *p = of(r);
        int error = tools_open(r->world);

        if (!error && p->role == ROLE_UNKNOWN && access(p->path, X_OK) == -1)
                error = -errno;
        if (error && (resource_was_seen(r) || cgroup_populated(p->cgroup) || access(p->path, F_OK) == 0)) {
                resource_say(r, RESOURCE_EV_STOP_FAILED, "cannot run its agent %s: %s", p->path,
                             strerror(-error));
                return;
        }
        if (error) {
                resource_say(r, RESOURCE_EV_STOPPED, "the agent is not installed");
                return;
        }
        ocf_advice_ask(p->advice);
        set_deadline(p);
        turn_round(p);
}

static void look(struct resource *r)
{
        struct promotable *p = of(r);

        ocf_advice_ask(p->advice);
        set_deadline(p);
        if (tools_open(r->world) != 0) {
                resource_say(r, RESOURCE_EV_UNCLEAR, "%s", "");
                return;
        }
        if (!p->action && !p->operation.verb)
                /* An operator might have changed the role since the last health check. */
                p->role = ROLE_UNKNOWN;
        p->awake = true;
        soon(p);
}

static bool expired(struct resource *r)
{
        struct promotable *p = of(r);
        const char *why = p->role == ROLE_FOLLOWS ? promotion_obstacle(&p->r) : NULL;

        if (r->state == RESOURCE_STARTING && why) {
                resource_say(r, RESOURCE_EV_START_REFUSED, "cannot be promoted: %s", why);
                return true;
        }
        if (r->state != RESOURCE_STOPPING || p->killed)
                return false;
        p->killed = true;
        resource_cgroup_kill(p->cgroup);
        if (p->action)
                action_free(p->action); /* The action was killed with the cgroup. */
        p->action = NULL;
        if (p->operation.verb)
                notify_end(r, &p->operation);
        p->role = ROLE_UNKNOWN;
        resource_timer(r, CUT);
        soon(p);
        return true;
}

static bool is_ours(const struct resource *r)
{
        const struct config *c = r->world->setup.config;
        int g = config_find_group(c, r->group);

        return g >= 0 && memchr(c->group[g].node, r->world->setup.self, c->group[g].node_count);
}

/* Sets whether an unpromoted instance is to run on this node, and begins to manage it if so. `held` means
 * that this node holds the group. After a restart of haven-core, the instance might then be promoted, so it
 * is left alone until the group adopts or stops it. */
static void ready(struct resource *r, bool wanted, bool held)
{
        struct promotable *p = of(r);
        bool before = p->wanted;

        p->wanted = wanted && is_ours(r);
        if (p->wanted == before && (p->awake || !p->wanted))
                return;
        if (p->wanted)
                ocf_advice_ask(p->advice);
        if (!p->wanted || (held && r->state == RESOURCE_UNKNOWN) || access(p->path, X_OK) == -1 ||
            tools_open(r->world) != 0) {
                if (p->awake)
                        soon(p);
                return;
        }
        p->awake = true;
        soon(p);
}

/* Stops the local instance permanently. The stop action continues in the background after the resource has
 * been freed (resource/types/ocf/final_stop.h). A shutdown of havend waits for the action, but a reload does not. */
static void withdraw(struct resource *r)
{
        struct promotable *p = of(r);
        struct action_want want = {.argv = (char *[]){p->path, "stop", NULL},
                                   .cgroup = p->cgroup,
                                   .timeout = limit(p, VERB_STOP)};

        if (!p->awake || p->role == ROLE_STOPPED)
                return;
        action_free(p->action);
        p->action = NULL;
        p->awake = false;
        loop_timer_clear(p->tick);
        if (p->operation.verb)
                notify_end(r, &p->operation);
        set_role(p, ROLE_STOPPED);
        want.env = environment(p, VERB_STOP);
        if (want.env)
                last_stop_begin(r->world, &want, r->config.name);
        strings_free((char **)want.env);
}

static void done(struct resource *r)
{
        struct promotable *p = of(r);

        action_free(p->action);
        loop_timer_free(p->tick);
        ocf_advice_free(p->advice);
        prerequisites_free(p->prerequisites);
}

static int init(struct resource *r)
{
        struct promotable *p = of(r);
        const struct engine_setup *setup = &r->world->setup;

        agent_path(r->config.ocf.agent, p->path);
        resource_cgroup_path(setup->cgroup_root, r->group, r->config.name, p->cgroup);
        p->tick = loop_timer_new(setup->loop, step, p);
        return p->tick ? ocf_advice_new(setup, r->config.ocf.agent, on_advice, p, &p->advice) : -ENOMEM;
}

static const char *shown(const struct resource *r)
{
        bool rests = r->state == RESOURCE_STOPPED || r->state == RESOURCE_UNKNOWN;

        return rests && ((const struct promotable *)r)->role == ROLE_FOLLOWS ? "follows" : NULL;
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        static const struct problem_type instance_not_promotable = {
                .code = "instance-not-promotable",
                .severity = SEVERITY_REDUNDANCY_LOST,
                .delay_s = 30,
                .remedy = "repair the service on that node so that it can be promoted; 'haven events' there "
                          "shows what the OCF agent reports",
        };
        struct promotable *p = of(r);
        bool starting = p->operation.verb && p->doing == VERB_START && p->failures == 0;

        if (prerequisites_check(&p->prerequisites, r, &(struct prerequisite){PREREQUISITE_PROGRAM, p->path},
                                1, to) ||
            goal(p) != ROLE_FOLLOWS || r->state == RESOURCE_STOPPING || is_left_alone(p))
                return;
        if (p->role != ROLE_FOLLOWS)
                problem_raise(to, &instance_not_promotable, "the instance is not running as a replica%s%s",
                              p->why[0] ? ": " : "", p->why)
                        ->confirmed &= !starting;
        else if (!promotion_has_candidate(&p->r))
                problem_raise(to, &instance_not_promotable, "%s", promotion_obstacle(&p->r));
}

const struct kind kind_promotable = {
        .name = "ocf",
        .size = sizeof(struct promotable),
        .init = init,
        .done = done,
        .start = start,
        .stop = stop,
        .look = look,
        .expired = expired,
        .ready = ready,
        .withdraw = withdraw,
        .shown = shown,
        .readiness = readiness,
};
