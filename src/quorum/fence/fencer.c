/* The state machine that fences one node: each phase calls the agents of the current level in parallel, and
 * evaluates their results when all have ended. */
#include "quorum/fence/fencer.h"

#include "base/log.h"
#include "base/text.h"
#include "config/fence_agents.h"
#include "quorum/fence/agent.h"
#include "quorum/fence/prober.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LEVELS 9
/* Number of status queries before a device counts as still on. A power supply takes a moment to turn off. */
#define STATUS_TRIES 5
#define STATUS_PAUSE span_s(1)
#define LOOK_EVERY   span_s(20)
/* How long fencing waits for the password files to be read again. After that, it uses the cached values. */
#define READ_MS 300

enum phase { PHASE_LIST, PHASE_OFF, PHASE_STATUS, PHASE_RESERVATION, PHASE_METADATA, PHASE_ON };

static const enum agent_action action_of[] = {AGENT_LIST,        AGENT_OFF,      AGENT_STATUS,
                                              AGENT_RESERVATION, AGENT_METADATA, AGENT_ON};

struct device {
        struct job *job;
        struct agent agent;
        bool good; /* agent_prepare() and, later, agent_complete() have succeeded */
        char text[AGENT_TEXT];
        struct agent_call *call;
        enum agent_result result;
        bool power;        /* the metadata shows that the device switches power */
        bool switched_off; /* the action "off" has succeeded, even if the level has failed */
};

/* The fencing of one node. */
struct job {
        struct fencer *fencer;
        int node;
        char name[NAME_SIZE];
        bool reading;     /* waiting for the passwords and users of the devices */
        uv_timer_t timer; /* starts the next phase, or repeats the status query */
        size_t count;
        struct device *device;
        int level;
        enum phase phase;
        unsigned waiting; /* number of running calls */
        unsigned tries;
        instant asked;
        char text[FENCER_TEXT]; /* the errors so far */
};

struct fencer {
        uv_loop_t *loop;
        fencer_end_fn *on_end;
        fencer_outcome_fn *on_outcome;  /* may be NULL */
        const char *outcome[NODES_MAX]; /* summary for each node, or NULL */
        void *user;
        struct job *job[NODES_MAX];
        struct fencer_pill pill;
        bool has_pill;
        struct known *known;
        struct prober *prober;
        const struct config *looked; /* only compared, never dereferenced */
        instant look_due;
        uint32_t recheck; /* last seen value of problem_sink.recheck */
};

static void step(uv_timer_t *timer);

static void on_closed(uv_handle_t *handle)
{
        struct job *j = handle->data;

        for (size_t i = 0; i < j->count; i++)
                agent_forget(&j->device[i].agent);
        free(j->device);
        free(j);
}

static void job_end(struct job *j)
{
        if (j->fencer)
                j->fencer->job[j->node] = NULL;
        for (size_t i = 0; i < j->count; i++)
                if (j->device[i].call)
                        agent_stop(j->device[i].call);
        uv_close((uv_handle_t *)&j->timer, on_closed);
}

/* Returns whether a device that was switched off may be switched on again. This requires `action = reboot`,
 * and a device that does not merely isolate the node. There is a further condition for a device of a failed
 * level: if the level that succeeded keeps the node off (`action = off`), the device must stay off too,
 * because it could boot the node. */
static bool may_switch_on(const struct job *j, const struct device *d)
{
        for (size_t i = 0; d->agent.level != j->level && i < j->count; i++) {
                const struct agent *a = &j->device[i].agent;
                if (a->level == j->level && !a->on_again && !a->proves && !a->resets)
                        return false;
        }
        return d->switched_off && d->agent.on_again && !fence_agent_is_fabric(d->agent.needs.program);
}

static bool takes_part(const struct job *j, const struct device *d)
{
        switch (j->phase) {
        case PHASE_LIST: return d->agent.level == j->level && d->agent.must_list;
        case PHASE_OFF: return d->agent.level == j->level;
        case PHASE_STATUS: return d->agent.level == j->level && d->agent.confirm;
        case PHASE_RESERVATION: return d->agent.level == j->level && d->agent.disks[0];
        case PHASE_METADATA: return may_switch_on(j, d);
        case PHASE_ON: return d->power;
        }
        return false;
}

static void step_later(struct job *j, span in)
{
        uv_timer_start(&j->timer, step, (uint64_t)span_to_ms(in), 0);
}

static void blame(struct job *j, const struct device *d, const char *what)
{
        size_t n = strlen(j->text);

        snprintf(j->text + n, sizeof(j->text) - n, "%sfence %s: %s", n ? "; " : "", d->agent.name, what);
        log_warning("fence device %s, node %s: action '%s' failed: %s", d->agent.name, j->name,
                    agent_action_name(action_of[j->phase]), what);
}

static bool next_level(struct job *j)
{
        int next = LEVELS + 1;

        for (size_t i = 0; i < j->count; i++)
                if (j->device[i].agent.level > j->level && j->device[i].agent.level < next)
                        next = j->device[i].agent.level;
        j->level = next;
        j->phase = PHASE_LIST;
        j->tries = 0;
        return next <= LEVELS;
}

static void tell(struct job *j, bool off, const char *text)
{
        if (j->fencer)
                j->fencer->on_end(j->fencer->user, j->node, off, j->asked, text);
}

static void level_failed(struct job *j)
{
        if (next_level(j)) {
                step_later(j, SPAN_ZERO);
                return;
        }
        tell(j, false, j->text[0] ? j->text : "at every level, a fence device does not list the node");
        job_end(j);
}

static void is_off(struct job *j)
{
        char text[FENCER_TEXT] = "";
        bool confirmed = true, proven = false;

        for (size_t i = 0; i < j->count; i++) {
                const struct agent *a = &j->device[i].agent;
                if (a->level != j->level)
                        continue;
                size_t n = strlen(text);
                snprintf(text + n, sizeof(text) - n, "%s%s", n ? " and " : "by fence device ", a->name);
                confirmed &= a->confirm || a->proves;
                proven |= a->proves;
        }
        size_t n = strlen(text);
        snprintf(text + n, sizeof(text) - n,
                 !confirmed ? ", not confirmed by a status query"
                 : proven   ? "; the node acknowledged the poison pill and was reset"
                            : ", confirmed by a status query");
        tell(j, true, text);
        j->phase = PHASE_METADATA;
        step_later(j, SPAN_ZERO);
}

static void after_reservation(struct job *j)
{
        bool failed = false;

        for (size_t i = 0; i < j->count; i++) {
                const struct device *d = &j->device[i];
                if (!takes_part(j, d) || d->result == AGENT_DONE)
                        continue;
                failed = true;
                blame(j, d, d->text);
        }
        if (failed)
                level_failed(j);
        else
                is_off(j);
}

static void verify_reservations(struct job *j)
{
        j->phase = PHASE_RESERVATION;
        step_later(j, SPAN_ZERO);
}

/* Checks that each device of the level that was asked for its list of nodes has listed this node, and fails
 * the level otherwise. It would be unsafe to just skip such a device: it may control the node's second power
 * supply under a wrong label, and the node would then keep running. */
static void after_list(struct job *j)
{
        bool failed = false;

        for (size_t i = 0; i < j->count; i++) {
                const struct device *d = &j->device[i];
                if (!takes_part(j, d) || d->result == AGENT_DONE)
                        continue;
                failed = true;
                if (d->result == AGENT_NOT_LISTED && d->agent.may_omit)
                        log_info("fence device %s, node %s: %s", d->agent.name, j->name, d->text);
                else
                        blame(j, d, d->text);
        }
        if (failed) {
                level_failed(j);
                return;
        }
        j->phase = PHASE_OFF;
        step_later(j, SPAN_ZERO);
}

static void after_off(struct job *j)
{
        bool failed = false, query = false;

        for (size_t i = 0; i < j->count; i++) {
                struct device *d = &j->device[i];
                if (!takes_part(j, d))
                        continue;
                query |= d->agent.confirm;
                d->switched_off = d->result == AGENT_DONE;
                if (d->switched_off)
                        continue;
                failed = true;
                blame(j, d, d->text);
        }
        if (failed) {
                level_failed(j);
        } else if (!query) {
                verify_reservations(j);
        } else {
                j->phase = PHASE_STATUS;
                j->tries = 0;
                step_later(j, SPAN_ZERO);
        }
}

static void after_status(struct job *j)
{
        bool all_off = true;

        for (size_t i = 0; i < j->count; i++)
                all_off &= !takes_part(j, &j->device[i]) || j->device[i].result == AGENT_IS_OFF;
        if (all_off) {
                verify_reservations(j);
        } else if (++j->tries < STATUS_TRIES) {
                step_later(j, STATUS_PAUSE);
        } else {
                for (size_t i = 0; i < j->count; i++) {
                        struct device *d = &j->device[i];
                        if (takes_part(j, d) && d->result == AGENT_DONE)
                                blame(j, d,
                                      "the action 'off' succeeded, but the status query still reports 'on', so the node might still be running");
                        else if (takes_part(j, d) && d->result == AGENT_FAILED)
                                blame(j, d, d->text);
                }
                level_failed(j);
        }
}

static void after_metadata(struct job *j)
{
        for (size_t i = 0; i < j->count; i++)
                j->device[i].power = takes_part(j, &j->device[i]) && j->device[i].result == AGENT_DONE;
        j->phase = PHASE_ON;
        step_later(j, SPAN_ZERO);
}

/* Describes what one device of the successful level has done, and returns a summary of it. */
static const char *describe_outcome(const struct device *d, char *text, size_t size)
{
        if (d->agent.proves) {
                text_copy(text, size, "the node was reset by a poison pill");
                return "reset by a poison pill";
        }
        if (d->agent.resets) {
                text_copy(text, size, "the node was reset");
                return "reset";
        }
        if (d->power && d->result == AGENT_DONE) {
                text_copy(text, size, "the node was powered off and on again");
                return "powered off and on again";
        }
        if (d->power) {
                text_format(text, size, "the node was powered off, but powering it on again failed: %s",
                            d->text);
                return "powered off; powering on again failed";
        }
        if (d->agent.unfences) {
                text_copy(
                        text, size,
                        "the node's access to the storage was revoked, but the node might still be running; it regains access when havend starts on it again");
                return "storage access revoked; the node might still be running";
        }
        if (fence_agent_is_fabric(d->agent.needs.program) || d->result == AGENT_NOT_POWER) {
                text_copy(
                        text, size,
                        "the fence agent only cuts the node's access to storage or the network, so the node might still be running; reboot the node before you restore its access");
                return "device left off; the node might still be running";
        }
        if (d->agent.on_again)
                text_format(
                        text, size,
                        "the node is fenced, but its outlet or port stays off, because the agent's metadata is unavailable (%s). Make sure that the node is no longer running, then switch the outlet or port on manually",
                        d->text);
        else
                text_copy(
                        text, size,
                        "the node's outlet or port on this fence device stays off, as configured (action = off)");
        return "device left off";
}

/* Describes the state of a device that was switched off as part of a level that then failed. */
static void describe_leftover(const struct device *d, char *text, size_t size)
{
        if (d->agent.resets)
                text_format(text, size, "fencing level %d failed after this fence device had sent its reset",
                            d->agent.level);
        else if (d->agent.unfences)
                text_format(
                        text, size,
                        "fencing level %d failed after this fence device had revoked the node's access to the storage; it regains access when havend starts on it again",
                        d->agent.level);
        else if (d->power && d->result == AGENT_DONE)
                text_format(
                        text, size,
                        "fencing level %d failed, so haven restored the power that this fence device had cut",
                        d->agent.level);
        else if (d->power)
                text_format(
                        text, size,
                        "fencing level %d failed, and haven could not restore the power that this fence device had cut: %s",
                        d->agent.level, d->text);
        else
                text_format(
                        text, size,
                        "fencing level %d failed, and the node's outlet or port on this fence device stays off; switch it on manually",
                        d->agent.level);
}

static void after_on(struct job *j)
{
        struct fencer *f = j->fencer;
        char text[2 * FENCER_TEXT], what[sizeof(text) - NAME_SIZE - 16];

        for (size_t i = 0; i < j->count; i++) {
                const struct device *d = &j->device[i];
                if (!d->switched_off)
                        continue;
                if (d->agent.level == j->level) {
                        const char *summary = describe_outcome(d, what, sizeof(what));
                        /* The node has only one summary. If several devices differ, show one that was not
                         * powered on again. */
                        if (!f->outcome[j->node] || !d->power || d->result != AGENT_DONE)
                                f->outcome[j->node] = summary;
                } else {
                        describe_leftover(d, what, sizeof(what));
                }
                text_format(text, sizeof(text), "fence %s: %s", d->agent.name, what);
                if (f->on_outcome)
                        f->on_outcome(f->user, j->node, text);
        }
        job_end(j);
}

static void after(struct job *j)
{
        switch (j->phase) {
        case PHASE_LIST: after_list(j); break;
        case PHASE_OFF: after_off(j); break;
        case PHASE_STATUS: after_status(j); break;
        case PHASE_RESERVATION: after_reservation(j); break;
        case PHASE_METADATA: after_metadata(j); break;
        case PHASE_ON: after_on(j); break;
        }
}

static void on_call_end(void *user, enum agent_result result, const char *text)
{
        struct device *d = user;

        d->call = NULL;
        d->result = result;
        text_copy(d->text, sizeof(d->text), text);
        if (--d->job->waiting == 0)
                after(d->job);
}

static void step(uv_timer_t *timer)
{
        struct job *j = timer->data;

        if (j->phase <= PHASE_STATUS)
                j->asked = instant_now();
        j->waiting = 1; /* Keeps the count above zero until all calls are started. */
        for (size_t i = 0; i < j->count; i++) {
                struct device *d = &j->device[i];
                if (!takes_part(j, d))
                        continue;
                d->result = AGENT_FAILED;
                int error = d->good ? agent_start(j->fencer->loop, &d->agent, action_of[j->phase],
                                                  on_call_end, d, &d->call)
                                    : 0;
                if (error)
                        text_copy(d->text, sizeof(d->text), strerror(-error));
                j->waiting += d->good && !error;
        }
        if (--j->waiting == 0)
                after(j);
}

/* --- Passwords and users of the devices --- */

/* Returns whether fencing must keep waiting for the worker thread. That is the case if some device needs a
 * password or user that is not in the cache at all, and that device's timeout has not expired yet. */
static bool must_wait(const struct job *j)
{
        span waited = span_between(j->asked, instant_now());

        for (size_t i = 0; i < j->count; i++) {
                const struct agent *a = &j->device[i].agent;
                if (j->device[i].good && (a->needs.password_file[0] || a->needs.user[0]) &&
                    waited.us < a->timeout.us && !known_find(j->fencer->known, &a->needs))
                        return true;
        }
        return false;
}

static void go(struct job *j)
{
        j->reading = false;
        for (size_t i = 0; i < j->count; i++) {
                struct device *d = &j->device[i];
                d->good = d->good && agent_complete(&d->agent, known_find(j->fencer->known, &d->agent.needs),
                                                    d->text) == 0;
        }
        step_later(j, SPAN_ZERO);
}

static void on_read_late(uv_timer_t *timer)
{
        if (!must_wait(timer->data))
                go(timer->data);
}

static void on_known(void *user)
{
        struct fencer *f = user;

        for (size_t i = 0; i < NODES_MAX; i++)
                if (f->job[i] && f->job[i]->reading)
                        go(f->job[i]);
}

/* Starts to read the passwords, users and programs of all fence devices into the cache (credential_cache.h). If no
 * memory or thread is available, the cached values stay in use. */
static void look(struct fencer *f, const struct config *c)
{
        const struct fencer_pill *pill = f->has_pill ? &f->pill : NULL;
        struct known_needs *needs = calloc(c->fence_count + 1, sizeof(*needs));

        f->looked = c;
        f->look_due = instant_add(instant_now(), LOOK_EVERY);
        for (size_t i = 0; needs && i < c->fence_count; i++)
                agent_needs(&c->fence[i], pill, &needs[i]);
        if (needs)
                known_want(f->known, needs, c->fence_count);
        free(needs);
}

void fencer_look(struct fencer *f, const struct config *c)
{
        if (f->looked != c || (c->fence_count && instant_reached(instant_now(), f->look_due)))
                look(f, c);
}

int fencer_new(uv_loop_t *loop, fencer_end_fn *on_end, void *user, struct fencer **ret_fencer)
{
        struct fencer *f = calloc(1, sizeof(*f));

        if (!f)
                return -ENOMEM;
        f->loop = loop;
        f->on_end = on_end;
        f->user = user;
        int error = known_new(loop, on_known, f, &f->known);
        if (!error)
                f->prober = prober_new(loop, f->known);
        if (!f->prober) {
                fencer_free(f);
                return error ? error : -ENOMEM;
        }
        *ret_fencer = f;
        return 0;
}

void fencer_problems(struct fencer *f, struct prober_view view, const struct problem_sink *to)
{
        for (size_t i = 0; i < NODES_MAX; i++)
                view.fencing |= f->job[i] != NULL;
        if (f->recheck != to->recheck && view.config->fence_count)
                look(f, view.config);
        f->recheck = to->recheck;
        prober_run(f->prober, &view, f->has_pill ? &f->pill : NULL, to);
}

const struct known *fencer_known(const struct fencer *f)
{
        return f->known;
}

void fencer_set_pill(struct fencer *f, const struct fencer_pill *pill)
{
        f->pill = *pill;
        f->has_pill = true;
}

void fencer_on_outcome(struct fencer *f, fencer_outcome_fn *on_outcome)
{
        f->on_outcome = on_outcome;
}

const char *fencer_outcome(const struct fencer *f, int node)
{
        return f->outcome[node] ? f->outcome[node] : "";
}

void fencer_forget_outcome(struct fencer *f, int node)
{
        f->outcome[node] = NULL;
}

void fencer_free(struct fencer *f)
{
        if (!f)
                return;
        for (size_t i = 0; i < NODES_MAX; i++)
                if (f->job[i])
                        job_end(f->job[i]);
        prober_free(f->prober);
        known_free(f->known);
        explicit_bzero(&f->pill, sizeof(f->pill));
        free(f);
}

static bool switches(const struct config_fence *f, int node)
{
        return memchr(f->node, node, f->node_count) != NULL;
}

int fencer_off(struct fencer *f, const struct config *c, int node)
{
        struct job *j;
        size_t count = 0;

        assert(node >= 0 && (size_t)node < c->node_count);
        if (f->job[node])
                return -EALREADY;
        for (size_t i = 0; i < c->fence_count; i++)
                count += switches(&c->fence[i], node);
        if (count == 0)
                return -ENODEV;
        prober_yield(f->prober);
        look(f, c);
        j = calloc(1, sizeof(*j));
        if (j)
                j->device = calloc(count, sizeof(*j->device));
        if (!j || !j->device) {
                free(j);
                return -ENOMEM;
        }
        j->fencer = f;
        j->node = node;
        text_copy(j->name, sizeof(j->name), c->node[node].name);
        for (size_t i = 0; i < c->fence_count; i++) {
                if (!switches(&c->fence[i], node))
                        continue;
                struct device *d = &j->device[j->count++];
                d->job = j;
                d->good = agent_prepare(c, &c->fence[i], node, f->has_pill ? &f->pill : NULL, &d->agent,
                                        d->text) == 0;
                d->agent.level = c->fence[i].level;
        }
        (void)next_level(j);
        uv_timer_init(f->loop, &j->timer);
        j->timer.data = j;
        f->job[node] = j;
        f->outcome[node] = NULL;
        j->asked = instant_now();
        j->reading = true;
        uv_timer_start(&j->timer, on_read_late, READ_MS, READ_MS);
        return 0;
}
