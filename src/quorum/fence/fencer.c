/* The state machine that fences one node: each phase calls the agents of the current fencing level in
 * parallel, and evaluates their results when all have ended. */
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

#define FENCE_LEVELS_MAX 9
/* Number of status queries before a device counts as still on. A power supply takes a moment to turn off. */
#define STATUS_TRIES           5
#define STATUS_RETRY_DELAY     span_s(1)
#define CACHE_REFRESH_INTERVAL span_s(20)
/* How long fencing waits for the password files to be read again. After that, it uses the cached values. */
#define CREDENTIAL_REFRESH_WAIT_MS 300

enum fence_phase { PHASE_LIST, PHASE_OFF, PHASE_STATUS, PHASE_RESERVATION, PHASE_METADATA, PHASE_ON };

static const enum fence_agent_action phase_actions[] = {
        AGENT_LIST, AGENT_OFF, AGENT_STATUS, AGENT_VERIFY_RESERVATION, AGENT_METADATA, AGENT_ON};

struct fence_device {
        struct fence_job *job;
        struct fence_agent agent;
        bool prepared; /* fence_agent_prepare() and, later, fence_agent_add_credentials() have succeeded */
        char text[FENCE_AGENT_TEXT_SIZE];
        struct fence_agent_call *call;
        enum fence_agent_result result;
        bool switches_power; /* the metadata shows that the device switches power */
        /* This device's action "off" has succeeded. Stays true even if its fencing level fails afterward. */
        bool switched_off;
};

/* The state of one attempt to fence a node. */
struct fence_job {
        struct fencer *fencer;
        int node;
        char name[NAME_SIZE];
        bool awaiting_cache; /* waiting for the passwords and users of the devices */
        uv_timer_t timer;    /* starts the next phase, or repeats the status query */
        size_t count;
        struct fence_device *device;
        int level;
        enum fence_phase phase;
        unsigned running_agent_count; /* The number of fence agents that are still running in this phase. */
        unsigned tries;
        instant requested_at;
        char text[FENCER_TEXT_SIZE]; /* the errors so far */
};

struct fencer {
        uv_loop_t *loop;
        fencer_done_fn *on_end;
        fencer_outcome_fn *on_outcome; /* may be NULL */
        /* For each node, a short description of how it was fenced, or NULL. */
        const char *outcome[NODES_MAX];
        void *user;
        struct fence_job *job[NODES_MAX];
        struct fencer_pill_params pill;
        bool has_pill;
        struct fence_cache *cache;
        struct fence_prober *prober;
        /* The configuration for which the cache was last refreshed. The pointer is only compared, to detect a
         * reload, and is never dereferenced. */
        const struct config *cached_config;
        instant refresh_due;
        /* The last seen value of problem_sink.recheck_generation. A change forces a refresh of the credential
         * cache. */
        uint32_t recheck;
};

static void run_phase(uv_timer_t *timer);

static void on_closed(uv_handle_t *handle)
{
        struct fence_job *j = handle->data;

        for (size_t i = 0; i < j->count; i++)
                fence_agent_wipe(&j->device[i].agent);
        free(j->device);
        free(j);
}

static void finish_job(struct fence_job *j)
{
        j->fencer->job[j->node] = nullptr;
        for (size_t i = 0; i < j->count; i++)
                if (j->device[i].call)
                        fence_agent_cancel(j->device[i].call);
        uv_close((uv_handle_t *)&j->timer, on_closed);
}

/* Returns whether a device that was switched off may be switched on again. This requires `action = reboot`,
 * and a device that does not merely isolate the node. A device of an earlier, failed fencing level must also
 * stay off if the successful level has `action = off`. Switching it on could boot a node that is meant to
 * stay off. */
static bool may_switch_on(const struct fence_job *j, const struct fence_device *d)
{
        for (size_t i = 0; d->agent.level != j->level && i < j->count; i++) {
                const struct fence_agent *a = &j->device[i].agent;
                if (a->level == j->level && !a->reboot && !a->self_confirming && !a->resets)
                        return false;
        }
        return d->switched_off && d->agent.reboot && !fence_agent_is_fabric(d->agent.cache_key.program);
}

static bool is_device_used_in_phase(const struct fence_job *j, const struct fence_device *d)
{
        switch (j->phase) {
        case PHASE_LIST: return d->agent.level == j->level && d->agent.must_list_node;
        case PHASE_OFF: return d->agent.level == j->level;
        case PHASE_STATUS: return d->agent.level == j->level && d->agent.confirm;
        case PHASE_RESERVATION: return d->agent.level == j->level && d->agent.disks[0];
        case PHASE_METADATA: return may_switch_on(j, d);
        case PHASE_ON: return d->switches_power;
        }
        return false;
}

static void schedule_phase(struct fence_job *j, span in)
{
        uv_timer_start(&j->timer, run_phase, (uint64_t)span_to_ms(in), 0);
}

static void enter_phase(struct fence_job *j, enum fence_phase phase)
{
        j->phase = phase;
        schedule_phase(j, SPAN_ZERO);
}

static void record_device_failure(struct fence_job *j, const struct fence_device *d, const char *what)
{
        size_t n = strlen(j->text);

        snprintf(j->text + n, sizeof(j->text) - n, "%sfence %s: %s", n ? "; " : "", d->agent.name, what);
        log_warning("fence device %s, node %s: action '%s' failed: %s", d->agent.name, j->name,
                    fence_agent_action_name(phase_actions[j->phase]), what);
}

static bool advance_to_next_fencing_level(struct fence_job *j)
{
        int next = FENCE_LEVELS_MAX + 1;

        for (size_t i = 0; i < j->count; i++)
                if (j->device[i].agent.level > j->level && j->device[i].agent.level < next)
                        next = j->device[i].agent.level;
        j->level = next;
        j->phase = PHASE_LIST;
        j->tries = 0;
        return next <= FENCE_LEVELS_MAX;
}

static void handle_level_failure(struct fence_job *j)
{
        if (advance_to_next_fencing_level(j)) {
                schedule_phase(j, SPAN_ZERO);
                return;
        }
        j->fencer->on_end(j->fencer->user, j->node, false, j->requested_at,
                          j->text[0] ? j->text : "at every level, a fence device does not list the node");
        finish_job(j);
}

static void handle_level_success(struct fence_job *j)
{
        char text[FENCER_TEXT_SIZE] = "";
        bool confirmed = true, proven = false;

        for (size_t i = 0; i < j->count; i++) {
                const struct fence_agent *a = &j->device[i].agent;
                if (a->level != j->level)
                        continue;
                size_t n = strlen(text);
                snprintf(text + n, sizeof(text) - n, "%s%s", n ? " and " : "by fence device ", a->name);
                confirmed &= a->confirm || a->self_confirming;
                proven |= a->self_confirming;
        }
        size_t n = strlen(text);
        snprintf(text + n, sizeof(text) - n,
                 !confirmed ? ", not confirmed by a status query"
                 : proven   ? "; the node acknowledged the poison pill and was reset"
                            : ", confirmed by a status query");
        j->fencer->on_end(j->fencer->user, j->node, true, j->requested_at, text);
        enter_phase(j, PHASE_METADATA);
}

static void finish_reservation_phase(struct fence_job *j)
{
        bool failed = false;

        for (size_t i = 0; i < j->count; i++) {
                const struct fence_device *d = &j->device[i];
                if (!is_device_used_in_phase(j, d) || d->result == AGENT_DONE)
                        continue;
                failed = true;
                record_device_failure(j, d, d->text);
        }
        if (failed)
                handle_level_failure(j);
        else
                handle_level_success(j);
}

/* Evaluates the "list" actions. The whole fencing level fails if any of the queried devices does not list the
 * target node. It would be unsafe to just skip such a device: it may control the node's second power supply
 * under a wrong label, and the node would then keep running. */
static void finish_list_phase(struct fence_job *j)
{
        bool failed = false;

        for (size_t i = 0; i < j->count; i++) {
                const struct fence_device *d = &j->device[i];
                if (!is_device_used_in_phase(j, d) || d->result == AGENT_DONE)
                        continue;
                failed = true;
                if (d->result == AGENT_NOT_LISTED && d->agent.may_omit_node)
                        log_info("fence device %s, node %s: %s", d->agent.name, j->name, d->text);
                else
                        record_device_failure(j, d, d->text);
        }
        if (failed)
                handle_level_failure(j);
        else
                enter_phase(j, PHASE_OFF);
}

static void finish_off_phase(struct fence_job *j)
{
        bool failed = false, query = false;

        for (size_t i = 0; i < j->count; i++) {
                struct fence_device *d = &j->device[i];
                if (!is_device_used_in_phase(j, d))
                        continue;
                query |= d->agent.confirm;
                d->switched_off = d->result == AGENT_DONE;
                if (d->switched_off)
                        continue;
                failed = true;
                record_device_failure(j, d, d->text);
        }
        if (failed) {
                handle_level_failure(j);
        } else if (!query) {
                enter_phase(j, PHASE_RESERVATION);
        } else {
                j->tries = 0;
                enter_phase(j, PHASE_STATUS);
        }
}

static void finish_status_phase(struct fence_job *j)
{
        bool all_off = true;

        for (size_t i = 0; i < j->count; i++)
                all_off &= !is_device_used_in_phase(j, &j->device[i]) ||
                           j->device[i].result == AGENT_NODE_IS_OFF;
        if (all_off) {
                enter_phase(j, PHASE_RESERVATION);
        } else if (++j->tries < STATUS_TRIES) {
                schedule_phase(j, STATUS_RETRY_DELAY);
        } else {
                for (size_t i = 0; i < j->count; i++) {
                        struct fence_device *d = &j->device[i];
                        if (is_device_used_in_phase(j, d) && d->result == AGENT_DONE)
                                record_device_failure(
                                        j, d,
                                        "the action 'off' succeeded, but the status query still reports 'on', so the node might still be running");
                        else if (is_device_used_in_phase(j, d) && d->result == AGENT_FAILED)
                                record_device_failure(j, d, d->text);
                }
                handle_level_failure(j);
        }
}

static void finish_metadata_phase(struct fence_job *j)
{
        for (size_t i = 0; i < j->count; i++)
                j->device[i].switches_power =
                        is_device_used_in_phase(j, &j->device[i]) && j->device[i].result == AGENT_DONE;
        enter_phase(j, PHASE_ON);
}

/* Writes to `text` what one device of the successful fencing level has done to the node. Returns a shorter,
 * static version for the node's status. */
static const char *describe_outcome(const struct fence_device *d, char *text, size_t size)
{
        if (d->agent.self_confirming) {
                text_copy(text, size, "the node was reset by a poison pill");
                return "reset by a poison pill";
        }
        if (d->agent.resets) {
                text_copy(text, size, "the node was reset");
                return "reset";
        }
        if (d->switches_power && d->result == AGENT_DONE) {
                text_copy(text, size, "the node was powered off and on again");
                return "powered off and on again";
        }
        if (d->switches_power) {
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
        if (fence_agent_is_fabric(d->agent.cache_key.program) || d->result == AGENT_NOT_POWER_DEVICE) {
                text_copy(
                        text, size,
                        "the fence agent only cuts the node's access to storage or the network, so the node might still be running; reboot the node before you restore its access");
                return "device left off; the node might still be running";
        }
        if (d->agent.reboot)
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
static void describe_failed_level_device(const struct fence_device *d, char *text, size_t size)
{
        if (d->agent.resets)
                text_format(text, size, "fencing level %d failed after this fence device had sent its reset",
                            d->agent.level);
        else if (d->agent.unfences)
                text_format(
                        text, size,
                        "fencing level %d failed after this fence device had revoked the node's access to the storage; it regains access when havend starts on it again",
                        d->agent.level);
        else if (d->switches_power && d->result == AGENT_DONE)
                text_format(
                        text, size,
                        "fencing level %d failed, so haven restored the power that this fence device had cut",
                        d->agent.level);
        else if (d->switches_power)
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

static void finish_power_on_phase(struct fence_job *j)
{
        struct fencer *f = j->fencer;
        char text[2 * FENCER_TEXT_SIZE], what[sizeof(text) - NAME_SIZE - 16];

        for (size_t i = 0; i < j->count; i++) {
                const struct fence_device *d = &j->device[i];
                if (!d->switched_off)
                        continue;
                if (d->agent.level == j->level) {
                        const char *summary = describe_outcome(d, what, sizeof(what));
                        /* The node's status shows only one fencing outcome. If the devices' outcomes differ,
                         * prefer that of a device that did not restore the power. */
                        if (!f->outcome[j->node] || !d->switches_power || d->result != AGENT_DONE)
                                f->outcome[j->node] = summary;
                } else {
                        describe_failed_level_device(d, what, sizeof(what));
                }
                text_format(text, sizeof(text), "fence %s: %s", d->agent.name, what);
                if (f->on_outcome)
                        f->on_outcome(f->user, j->node, text);
        }
        finish_job(j);
}

static void finish_phase(struct fence_job *j)
{
        switch (j->phase) {
        case PHASE_LIST: finish_list_phase(j); break;
        case PHASE_OFF: finish_off_phase(j); break;
        case PHASE_STATUS: finish_status_phase(j); break;
        case PHASE_RESERVATION: finish_reservation_phase(j); break;
        case PHASE_METADATA: finish_metadata_phase(j); break;
        case PHASE_ON: finish_power_on_phase(j); break;
        }
}

static void on_call_end(void *user, enum fence_agent_result result, const char *text)
{
        struct fence_device *d = user;

        d->call = nullptr;
        d->result = result;
        text_copy(d->text, sizeof(d->text), text);
        if (--d->job->running_agent_count == 0)
                finish_phase(d->job);
}

static void run_phase(uv_timer_t *timer)
{
        struct fence_job *j = timer->data;

        if (j->phase <= PHASE_STATUS)
                j->requested_at = instant_now();
        j->running_agent_count = 1; /* Keeps the count above zero until all calls are started. */
        for (size_t i = 0; i < j->count; i++) {
                struct fence_device *d = &j->device[i];
                if (!is_device_used_in_phase(j, d))
                        continue;
                d->result = AGENT_FAILED;
                int error = d->prepared ? fence_agent_start(j->fencer->loop, &d->agent,
                                                            phase_actions[j->phase], on_call_end, d, &d->call)
                                        : 0;
                if (error)
                        text_copy(d->text, sizeof(d->text), strerror(-error));
                j->running_agent_count += d->prepared && !error;
        }
        if (--j->running_agent_count == 0)
                finish_phase(j);
}

/* --- Passwords and users of the devices --- */

/* Returns whether fencing must keep waiting for the worker thread. That is the case if some device needs a
 * password or user that is not in the cache at all, and that device's timeout has not expired yet. */
static bool must_wait_for_credentials(const struct fence_job *j)
{
        span waited = span_between(j->requested_at, instant_now());

        for (size_t i = 0; i < j->count; i++) {
                const struct fence_agent *a = &j->device[i].agent;
                if (j->device[i].prepared && (a->cache_key.password_file[0] || a->cache_key.user[0]) &&
                    waited.us < a->timeout.us && !fence_cache_find(j->fencer->cache, &a->cache_key))
                        return true;
        }
        return false;
}

static void start_fencing(struct fence_job *j)
{
        j->awaiting_cache = false;
        for (size_t i = 0; i < j->count; i++) {
                struct fence_device *d = &j->device[i];
                d->prepared = d->prepared &&
                              fence_agent_add_credentials(
                                      &d->agent, fence_cache_find(j->fencer->cache, &d->agent.cache_key),
                                      d->text) == 0;
        }
        schedule_phase(j, SPAN_ZERO);
}

static void on_cache_timeout(uv_timer_t *timer)
{
        if (!must_wait_for_credentials(timer->data))
                start_fencing(timer->data);
}

static void on_cache_updated(void *user)
{
        struct fencer *f = user;

        for (size_t i = 0; i < NODES_MAX; i++)
                if (f->job[i] && f->job[i]->awaiting_cache)
                        start_fencing(f->job[i]);
}

/* Starts to read the passwords, users and programs of all fence devices into the cache (credential_cache.h).
 * If no memory or thread is available, the cached values stay in use. */
static void refresh_cache(struct fencer *f, const struct config *c)
{
        const struct fencer_pill_params *pill = f->has_pill ? &f->pill : nullptr;
        struct fence_cache_key *needs = calloc(c->fence_count + 1, sizeof(*needs));

        f->cached_config = c;
        f->refresh_due = instant_add(instant_now(), CACHE_REFRESH_INTERVAL);
        for (size_t i = 0; needs && i < c->fence_count; i++)
                fence_agent_cache_key(&c->fence[i], pill, &needs[i]);
        if (needs)
                fence_cache_refresh(f->cache, needs, c->fence_count);
        free(needs);
}

void fencer_refresh_cache(struct fencer *f, const struct config *c)
{
        if (f->cached_config != c || (c->fence_count && instant_reached(instant_now(), f->refresh_due)))
                refresh_cache(f, c);
}

int fencer_new(uv_loop_t *loop, fencer_done_fn *on_end, void *user, struct fencer **ret_fencer)
{
        struct fencer *f = calloc(1, sizeof(*f));

        if (!f)
                return -ENOMEM;
        f->loop = loop;
        f->on_end = on_end;
        f->user = user;
        int error = fence_cache_new(loop, on_cache_updated, f, &f->cache);
        if (!error)
                f->prober = fence_prober_new(loop, f->cache);
        if (!f->prober) {
                fencer_free(f);
                return error ? error : -ENOMEM;
        }
        *ret_fencer = f;
        return 0;
}

void fencer_report_problems(struct fencer *f, struct fence_prober_input view, const struct problem_sink *to)
{
        for (size_t i = 0; i < NODES_MAX; i++)
                view.fencing |= f->job[i] != nullptr;
        if (f->recheck != to->recheck_generation && view.config->fence_count)
                refresh_cache(f, view.config);
        f->recheck = to->recheck_generation;
        fence_prober_run(f->prober, &view, f->has_pill ? &f->pill : nullptr, to);
}

const struct fence_cache *fencer_get_cache(const struct fencer *f)
{
        return f->cache;
}

void fencer_set_pill_params(struct fencer *f, const struct fencer_pill_params *pill)
{
        f->pill = *pill;
        f->has_pill = true;
}

void fencer_set_outcome_callback(struct fencer *f, fencer_outcome_fn *on_outcome)
{
        f->on_outcome = on_outcome;
}

const char *fencer_get_outcome_text(const struct fencer *f, int node)
{
        return f->outcome[node] ? f->outcome[node] : "";
}

void fencer_clear_outcome(struct fencer *f, int node)
{
        f->outcome[node] = nullptr;
}

void fencer_free(struct fencer *f)
{
        if (!f)
                return;
        for (size_t i = 0; i < NODES_MAX; i++)
                if (f->job[i])
                        finish_job(f->job[i]);
        fence_prober_free(f->prober);
        fence_cache_free(f->cache);
        explicit_bzero(&f->pill, sizeof(f->pill));
        free(f);
}

static bool device_controls_node(const struct config_fence *f, int node)
{
        return memchr(f->node, node, f->node_count) != nullptr;
}

int fencer_fence_node(struct fencer *f, const struct config *c, int node)
{
        struct fence_job *j;
        size_t count = 0;

        assert(node >= 0 && (size_t)node < c->node_count);
        if (f->job[node])
                return -EALREADY;
        for (size_t i = 0; i < c->fence_count; i++)
                count += device_controls_node(&c->fence[i], node);
        if (count == 0)
                return -ENODEV;
        fence_prober_cancel_queries(f->prober);
        refresh_cache(f, c);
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
                if (!device_controls_node(&c->fence[i], node))
                        continue;
                struct fence_device *d = &j->device[j->count++];
                d->job = j;
                d->prepared = fence_agent_prepare(c, &c->fence[i], node, f->has_pill ? &f->pill : nullptr,
                                                  &d->agent, d->text) == 0;
        }
        (void)advance_to_next_fencing_level(j);
        uv_timer_init(f->loop, &j->timer);
        j->timer.data = j;
        f->job[node] = j;
        f->outcome[node] = nullptr;
        j->requested_at = instant_now();
        j->awaiting_cache = true;
        uv_timer_start(&j->timer, on_cache_timeout, CREDENTIAL_REFRESH_WAIT_MS, CREDENTIAL_REFRESH_WAIT_MS);
        return 0;
}
