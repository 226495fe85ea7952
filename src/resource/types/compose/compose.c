/* The driver of the resource type `compose` (compose_internal.h). Its helpers run on every node of the group. */
#include "resource/types/compose/compose_internal.h"

#include "base/child/environment.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/engine/sentinel.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define TICK_INTERVAL     span_ms(250) /* Notes and maintenance change without an event. */
#define KILL_TIMEOUT      span_s(20)
#define KILL_TIME         span_s(2)
#define STRAY_REPORT_TIME span_s(10)
#define EXAMINATION_TIME  span_s(30)

static void compose_update(struct compose_resource *c);

static struct compose_resource *as_compose(struct resource *r)
{
        return (struct compose_resource *)r;
}

/* --- The helpers --- */

static void start_helper(struct compose_helper *h)
{
        struct compose_resource *c = h->compose;
        char cache[PATH_MAX];
        char *argv[COMPOSE_FILES_MAX + 5] = {c->program, (char *)h->verb, c->r.config.name,
                                             (char *)resource_state_path(&c->r, "compose", cache)};
        char *const *files = config_compose_files(&c->r.config);

        for (size_t i = 0; h == &c->watcher && files[i]; i++)
                argv[4 + i] = files[i];
        json_decref(h->command);
        h->command = nullptr;
        if (supervised_start(&h->process, &(struct child_setup){.argv = argv,
                                                                .environment = CHILD_DEFAULT_ENVIRONMENT,
                                                                .stdin_fd = -1}) != 0)
                (void)supervised_restart_later(&h->process);
}

/* Takes over the reference to `command`. If the socket is full, a later update sends the command. */
static void command_helper(struct compose_helper *h, json_t *command)
{
        static char text[COMPOSE_MESSAGE_SIZE];
        json_auto_t *owned = command;

        if (supervised_may_start(&h->process))
                start_helper(h);
        if (!h->process.running || json_equal(h->command, command) ||
            supervised_send(&h->process, text,
                            json_encode_and_release(json_incref(command), text, sizeof(text))) != 0)
                return;
        json_decref(h->command);
        h->command = json_incref(owned);
}

static void on_guard_report(struct compose_resource *c, const json_t *before, const json_t *report)
{
        const char *killed = json_get_string(report, "killed");

        /* The watcher can be too busy to report this before a check fails. */
        if (c->r.state == RESOURCE_STARTED && c->unready_since.us == INSTANT_NEVER.us &&
            json_object_size(json_object_get(report, "running")) <
                    json_object_size(json_object_get(before, "running")))
                c->r.external_restart_end = instant_now();
        if (!killed[0] || json_has_string(before, "killed", killed))
                return;
        if (c->r.state == RESOURCE_STOPPING && c->mode == GUARD_STOP) {
                resource_report(&c->r, RESOURCE_EV_INFO,
                                "killing %s, which has not stopped within its stop_grace_period", killed);
        } else if (c->r.state != RESOURCE_STOPPING &&
                   instant_reached(instant_now(), instant_add(c->last_stray, STRAY_REPORT_TIME))) {
                c->last_stray = instant_now();
                resource_report(&c->r, RESOURCE_EV_INFO,
                                "stopped the container %s, because the project must not run on this node now",
                                killed);
        }
}

static void on_helper_message(void *user, int events)
{
        static char text[COMPOSE_MESSAGE_SIZE];
        struct compose_helper *h = user;
        struct compose_resource *c = h->compose;

        for (size_t n; (n = supervised_receive(&h->process, text, sizeof(text), 0)) > 0;) {
                json_auto_t *before = h->report;
                h->report = json_loadb(text, n, 0, nullptr);
                if (h == &c->guard)
                        on_guard_report(c, before, h->report);
                else if (json_get_string(h->report, "event")[0])
                        resource_report(&c->r, RESOURCE_EV_INFO, "%s", json_get_string(h->report, "event"));
        }
        compose_update(c);
}

static void on_helper_exit(void *user, int status)
{
        struct compose_helper *h = user;
        char text[CHILD_STATUS_TEXT_SIZE];

        log_warning("compose %s: haven-compose %s has ended: %s", h->compose->r.config.name, h->verb,
                    child_status_format(status, text));

        (void)supervised_restart_later(&h->process);
}

static int init_helper(struct compose_resource *c, struct compose_helper *h, const char *verb)
{
        h->compose = c;
        h->verb = verb;
        return supervised_init(&h->process, &(struct supervised_setup){.loop = c->r.context->setup.loop,
                                                                       .backoff = {.first = span_ms(50),
                                                                                   .max = span_s(10),
                                                                                   .reset_after = span_s(10)},
                                                                       .on_socket = on_helper_message,
                                                                       .on_exit = on_helper_exit,
                                                                       .user = h});
}

static void destroy_helper(struct compose_helper *h)
{
        if (h->compose) {
                supervised_stop(&h->process, 0);
                supervised_destroy(&h->process);
        }
        json_decref(h->command);
        json_decref(h->report);
}

/* --- Commands --- */

static bool is_active(const struct resource *r)
{
        return r->state == RESOURCE_STARTING || r->state == RESOURCE_STARTED;
}

static bool is_without_lease(const struct compose_resource *c)
{
        return c->has_lost_lease ||
               (!c->r.maintenance && instant_reached(instant_now(), c->r.context->lease_end));
}

/* Until haven has started the project, its containers belong to the user. A first start might have left no record yet. */
static bool is_managed(const struct resource *r, const struct compose_record *record)
{
        return resource_was_seen_running(r) ||
               (record->node[0] && resource_is_allowed_on(r, r->context->setup.self));
}

static enum compose_guard_mode choose_mode(const struct compose_resource *c,
                                           const struct compose_record *record)
{
        const struct resource *r = &c->r;

        switch (r->state) {
        case RESOURCE_STARTING: return is_without_lease(c) ? GUARD_FREEZE : GUARD_RESUME;
        case RESOURCE_STARTED:
        case RESOURCE_FAILED: return is_without_lease(c) ? GUARD_FREEZE : GUARD_ALLOW;
        case RESOURCE_STOPPING: return is_without_lease(c) || c->has_stop_timed_out ? GUARD_KILL : GUARD_STOP;
        case RESOURCE_STOP_FAILED: return GUARD_KILL;
        case RESOURCE_PROBING: return GUARD_ALLOW;
        case RESOURCE_UNKNOWN:
        case RESOURCE_STOPPED: break;
        }
        return is_managed(r, record) && !r->maintenance && (r->state == RESOURCE_STOPPED || c->is_elsewhere)
                       ? GUARD_KILL
                       : GUARD_ALLOW;
}

static void command_helpers(struct compose_resource *c)
{
        const struct resource *r = &c->r;
        const struct engine_setup *s = &r->context->setup;
        const struct compose_record record = compose_read_record(r);
        enum compose_guard_mode mode = choose_mode(c, &record);

        c->serial += mode != c->mode;
        c->mode = mode;
        command_helper(&c->guard, json_pack("{s:I, s:i}", "serial", c->serial, "mode", (int)mode));
        /* A node that has just booted might not have the newest record yet. */
        if (r->state == RESOURCE_STARTING && !c->run && (!s->notes || s->notes->is_synced(s->user))) {
                c->run = c->serial;
                c->remedy = record.node[0] ? (enum compose_remedy)record.remedy : REMEDY_NONE;
        }
        command_helper(&c->watcher,
                       json_pack("{s:I, s:b, s:b, s:b, s:b, s:s, s:I, s:I, s:O*}", "run", c->run,
                                 "keeps_containers", compose_has_last_run_here(r, &record), "is_passive",
                                 mode == GUARD_FREEZE || (r->maintenance && r->state != RESOURCE_STARTING),
                                 "is_managed", is_managed(r, &record), "is_current",
                                 compose_is_current(r, &record), "services", record.services, "recheck",
                                 (json_int_t)c->recheck_generation, "examination", c->examination, "hung",
                                 c->hung));
}

/* --- Results --- */

static void handle_guard_report(struct compose_resource *c)
{
        struct resource *r = &c->r;
        json_t *running = json_object_get(c->guard.report, "running");
        bool is_running = json_object_size(running) > 0,
             is_uncertain = json_get_bool(c->guard.report, "is_uncertain"),
             is_idle = r->state == RESOURCE_STOPPED || (r->state == RESOURCE_UNKNOWN && c->is_elsewhere);

        if (json_get_integer_or(c->guard.report, "serial", -1) != c->serial)
                return;
        if (r->state == RESOURCE_STOPPING && !is_running && !is_uncertain) {
                resource_report(r, RESOURCE_EV_STOPPED, "%s", "");
        } else if (r->state == RESOURCE_PROBING && is_running) {
                c->run = c->serial;

                c->remedy = (enum compose_remedy)compose_read_record(r).remedy;
                resource_set_seen_running(r, true);
                resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
        } else if (r->state == RESOURCE_PROBING && !is_uncertain) {
                resource_report(r, RESOURCE_EV_FOUND_STOPPED, "%s", "");
        } else if (r->freeze_state == RESOURCE_FREEZING && c->mode == GUARD_FREEZE) {
                resource_report_freeze_result(r, nullptr);
        } else if (is_idle && is_running && !r->stray &&
                   (c->mode == GUARD_ALLOW ||
                    instant_reached(instant_now(), instant_add(c->last_stray, KILL_TIME)))) {
                resource_report(r, RESOURCE_EV_STRAY, "the container %s is running",
                                json_object_iter_key(json_object_iter(running)));
        } else if (r->stray && !is_running) {
                resource_report(r, RESOURCE_EV_STRAY_GONE, "its containers have stopped");
        }
}

/* Each remedy is tried once. A failure that has survived them all must not cost the other services their clients (V2). */
static void escalate(struct compose_resource *c, const char *why)
{
        struct resource *r = &c->r;
        bool moves = c->remedy == REMEDY_MOVE;

        if (c->remedy >= REMEDY_NONE) {
                if (r->state == RESOURCE_STARTING)
                        resource_report(r, RESOURCE_EV_STARTED, "%s", why);
                return;
        }
        c->remedy++;
        compose_write_record(c);
        r->keeps_crashing = moves && r->state == RESOURCE_STARTED;
        resource_report(r,
                        r->state == RESOURCE_STARTED ? RESOURCE_EV_FAILED
                        : moves                      ? RESOURCE_EV_START_REFUSED
                                                     : RESOURCE_EV_START_FAILED,
                        "%s", why);
}

/* The group's checks are excused while a container is being restarted, by haven or by an administrator. */
static void track_readiness(struct compose_resource *c, enum compose_phase phase)
{
        struct resource *r = &c->r;
        instant now = instant_now();

        c->unready_since = phase == COMPOSE_READY ? INSTANT_NEVER : instant_min(c->unready_since, now);
        if (phase == COMPOSE_WAITING &&
            instant_before(now, instant_add(c->unready_since, r->config.start_timeout)))
                r->external_restart_end = INSTANT_NEVER;
        else if (r->external_restart_end.us == INSTANT_NEVER.us || phase != COMPOSE_READY)
                r->external_restart_end = phase == COMPOSE_READY ? now : INSTANT_LONG_AGO;
}

static void handle_watcher_report(struct compose_resource *c)
{
        struct resource *r = &c->r;
        enum compose_phase phase = (enum compose_phase)json_get_integer(c->watcher.report, "phase");
        const char *text = json_get_string(c->watcher.report, "text");

        if (!is_active(r) || !c->run || json_get_integer(c->watcher.report, "run") != c->run ||
            c->mode == GUARD_FREEZE)
                return;
        if (json_get_bool(c->watcher.report, "is_stable"))
                c->remedy = REMEDY_RESTART_PROJECT;
        compose_write_record(c);
        if (r->state == RESOURCE_STARTED)
                track_readiness(c, phase);
        if (r->state == RESOURCE_STARTED && r->maintenance)
                return;
        if (phase == COMPOSE_FAILING || (phase == COMPOSE_UNHEALTHY && c->remedy >= REMEDY_NONE)) {
                escalate(c, text);
        } else if (phase >= COMPOSE_START_FAILED) {
                r->keeps_crashing = phase == COMPOSE_IMPOSSIBLE && r->state == RESOURCE_STARTED;
                resource_report(r,
                                r->state == RESOURCE_STARTED  ? RESOURCE_EV_FAILED
                                : phase == COMPOSE_IMPOSSIBLE ? RESOURCE_EV_START_REFUSED
                                                              : RESOURCE_EV_START_FAILED,
                                "%s", text);
        } else if (phase == COMPOSE_READY && r->state == RESOURCE_STARTING) {
                resource_report(r, RESOURCE_EV_STARTED, "%s", "");
        }
}

static void update_sentinel(struct compose_resource *c)
{
        const char *cgroups[COMPOSE_SERVICES_MAX * 4 + 1] = {nullptr}, *name;
        size_t count = 0;
        json_t *cgroup;

        json_object_foreach (json_object_get(c->guard.report, "running"), name, cgroup) {
                if (count + 1 < ARRAY_SIZE(cgroups))
                        cgroups[count++] = json_string_value(cgroup);
        }
        if (is_active(&c->r))
                sentinel_add_cgroups(&c->r, cgroups);
}

static void compose_update(struct compose_resource *c)
{
        struct resource *r = &c->r;
        span lease_left = span_between(instant_now(), r->context->lease_end);

        loop_timer_set(c->timer, lease_left.us > 0 ? span_min(lease_left, TICK_INTERVAL) : TICK_INTERVAL);
        /* A node outside the group leaves a project of the same name alone. */
        if (!resource_is_allowed_on(r, r->context->setup.self) &&
            (r->state == RESOURCE_STOPPED || r->state == RESOURCE_UNKNOWN)) {
                supervised_stop(&c->guard.process, 0);
                supervised_stop(&c->watcher.process, 0);
                return;
        }
        command_helpers(c);
        handle_guard_report(c);
        handle_watcher_report(c);
        update_sentinel(c);
        const char *obstacle = is_active(r) ? nullptr : compose_find_obstacle(c);
        if ((obstacle != nullptr) != r->ineligible)
                resource_report(r, obstacle ? RESOURCE_EV_INELIGIBLE : RESOURCE_EV_ELIGIBLE, "%s",
                                obstacle ? obstacle : "this node has what the project needs");
}

static void on_timer(void *user)
{
        compose_update(user);
}

/* --- Operations --- */

static int compose_init(struct resource *r)
{
        struct compose_resource *c = as_compose(r);

        (void)program_find_helper(&r->context->setup, "haven-compose", c->program);
        c->unready_since = INSTANT_NEVER;
        c->timer = loop_timer_new(r->context->setup.loop, on_timer, c);
        if (!c->timer || init_helper(c, &c->guard, "guard") != 0 || init_helper(c, &c->watcher, "watch") != 0)
                return -ENOMEM;
        loop_timer_set_soon(c->timer);
        return 0;
}

static void compose_destroy(struct resource *r)
{
        destroy_helper(&as_compose(r)->guard);
        destroy_helper(&as_compose(r)->watcher);
        loop_timer_free(as_compose(r)->timer);
        json_decref(as_compose(r)->hung);
}

/* The results follow from the timer, so that no report is nested in another. */
static void begin_operation(struct compose_resource *c)
{
        c->serial++;
        c->has_stop_timed_out = c->r.keeps_crashing = false;
        c->unready_since = INSTANT_NEVER;
        c->r.external_restart_end = INSTANT_LONG_AGO;
        command_helpers(c);
        loop_timer_set_soon(c->timer);
}

static void compose_start(struct resource *r)
{
        struct compose_resource *c = as_compose(r);
        const struct compose_record record = compose_read_record(r);

        if (record.has_unreplicated_state && !compose_is_current(r, &record)) {
                resource_report(r, RESOURCE_EV_START_REFUSED, "%s", compose_find_obstacle(c));
                return;
        }
        /* A frozen project continues its run. */
        if (c->mode != GUARD_FREEZE)
                c->run = 0;
        c->has_lost_lease = false;
        resource_set_seen_running(r, true);
        begin_operation(c);
}

static void compose_stop(struct resource *r)
{
        const struct compose_record record = compose_read_record(r);

        if (!is_managed(r, &record)) {
                resource_report(r, RESOURCE_EV_STOPPED, "%s", "");
                return;
        }
        as_compose(r)->run = 0;
        begin_operation(as_compose(r));
}

static void compose_probe(struct resource *r)
{
        as_compose(r)->run = 0;
        as_compose(r)->has_lost_lease = false;
        begin_operation(as_compose(r));
}

/* The containers stay frozen until a start. Otherwise they would run between the thaw and the stop, while another node has
 * the group. */
static void compose_freeze(struct resource *r)
{
        as_compose(r)->has_lost_lease = true;
        command_helpers(as_compose(r));
        loop_timer_set_soon(as_compose(r)->timer);
}

static void compose_thaw(struct resource *r)
{
        if (resource_restarts_in_place(r))
                as_compose(r)->has_lost_lease = false;
}

static const char *compose_freeze_blocker(const struct resource *r)
{
        return resource_systemd_freeze_blocker(r->context->setup.cgroup_root);
}

static bool compose_on_timeout(struct resource *r)
{
        struct compose_resource *c = as_compose(r);
        const char *text = json_get_string(c->watcher.report, "text");

        if (r->state == RESOURCE_STARTING &&
            json_get_integer(c->watcher.report, "phase") == COMPOSE_UNHEALTHY) {
                escalate(c, text);
        } else if (r->state == RESOURCE_STARTING) {
                resource_report(r, RESOURCE_EV_START_FAILED, "the start timed out: %s", text);
        } else if (r->state == RESOURCE_STOPPING && !c->has_stop_timed_out) {
                c->has_stop_timed_out = true;
                resource_report_stop_timeout_kill(r);
                resource_set_timeout(r, KILL_TIMEOUT);
                command_helpers(c);
        } else {
                return false;
        }
        return true;
}

static void compose_set_ready(struct resource *r, bool ready, bool held)
{
        as_compose(r)->is_elsewhere = !held;
}

static bool compose_examine(struct resource *r, instant failing_since)
{
        struct compose_resource *c = as_compose(r);

        if (instant_before(c->examination_began, failing_since)) {
                c->examination_began = instant_now();
                c->examination++;
                loop_timer_set_soon(c->timer);
        }
        return json_get_integer(c->watcher.report, "examination") != c->examination &&
               instant_before(instant_now(), instant_add(c->examination_began, EXAMINATION_TIME));
}

static bool is_configured(const struct resource *r)
{
        const struct config *c = r->context->next_config ? r->context->next_config : r->context->setup.config;

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        if (g->resource[i].kind == RESOURCE_COMPOSE &&
                            strcmp(g->resource[i].name, r->config.name) == 0)
                                return true;
        return false;
}

/* A project that has left the configuration gets its restart policies back on the node that has its data. On the other
 * nodes, those policies would start its containers at the next boot. */
static void compose_teardown(struct resource *r)
{
        struct compose_resource *c = as_compose(r);
        const struct compose_record record = compose_read_record(r);
        char *argv[COMPOSE_FILES_MAX + 4] = {c->program, "restore", r->config.name};
        struct action *restore = nullptr;

        if (is_configured(r))
                return;
        resource_set_seen_running(r, false);
        if (!record.node[0] || !compose_has_last_run_here(r, &record))
                return;
        compose_delete_record(r);
        for (size_t i = 0; config_compose_files(&r->config)[i]; i++)
                argv[3 + i] = config_compose_files(&r->config)[i];
        if (action_run(r->context->setup.loop,
                       &(struct action_request){.argv = argv, .env = CHILD_DEFAULT_ENVIRONMENT, .cgroup = ""},
                       nullptr, nullptr, &restore) == 0)
                action_free(restore);
}

static const char *compose_status_detail(const struct resource *r)
{
        const struct compose_resource *c = (const struct compose_resource *)r;

        return is_active(r) && json_get_integer(c->watcher.report, "run") == c->run
                       ? json_get_string(c->watcher.report, "text")
                       : nullptr;
}

const struct resource_ops resource_ops_compose = {
        .name = "compose",
        .size = sizeof(struct compose_resource),
        .init = compose_init,
        .destroy = compose_destroy,
        .start = compose_start,
        .stop = compose_stop,
        .probe = compose_probe,
        .freeze = compose_freeze,
        .thaw = compose_thaw,
        .freeze_blocker = compose_freeze_blocker,
        .on_lease_expired = compose_freeze,
        .on_timeout = compose_on_timeout,
        .set_ready = compose_set_ready,
        .get_part = compose_get_part,
        .on_hung_part = compose_on_hung_part,
        .examine = compose_examine,
        .teardown = compose_teardown,
        .status_detail = compose_status_detail,
        .report_problems = compose_report_problems,
};
