/* The code that all resource types share: creating and comparing resources, their state transitions, and
 * their timeouts and environments. See resource_ops.h for the interface. */
#include "resource/engine/resource_ops.h"

#include "base/child/environment.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/sentinel.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_PROBE_TIMEOUT span_s(10) /* The probe timeout if the configuration sets none. */
#define HUNG_STOP_TIMEOUT     span_s(2)

static const char *const state_names[] = {
        [RESOURCE_UNKNOWN] = "unknown",   [RESOURCE_PROBING] = "unknown",    [RESOURCE_STOPPED] = "stopped",
        [RESOURCE_STARTING] = "starting", [RESOURCE_STARTED] = "started",    [RESOURCE_STOPPING] = "stopping",
        [RESOURCE_FAILED] = "failed",     [RESOURCE_STOP_FAILED] = "failed",
};

/* For each event, the state in which it is valid and the state to which it leads. */
static const struct {
        enum resource_state from, to;
} state_transitions[] = {
        [RESOURCE_EV_STARTED] = {RESOURCE_STARTING, RESOURCE_STARTED},
        [RESOURCE_EV_START_FAILED] = {RESOURCE_STARTING, RESOURCE_FAILED},
        [RESOURCE_EV_ADDRESS_CONFLICT] = {RESOURCE_STARTING, RESOURCE_FAILED},
        [RESOURCE_EV_START_REFUSED] = {RESOURCE_STARTING, RESOURCE_FAILED},
        [RESOURCE_EV_STOPPED] = {RESOURCE_STOPPING, RESOURCE_STOPPED},
        [RESOURCE_EV_STOP_FAILED] = {RESOURCE_STOPPING, RESOURCE_STOP_FAILED},
        [RESOURCE_EV_FAILED] = {RESOURCE_STARTED, RESOURCE_FAILED},
        [RESOURCE_EV_REMOVED] = {RESOURCE_STARTED, RESOURCE_STOPPED},
        /* is_event_expected() also accepts this event during a start or a probe. */
        [RESOURCE_EV_PRIMARY_LOST] = {RESOURCE_STARTED, RESOURCE_FAILED},
        [RESOURCE_EV_FOUND_RUNNING] = {RESOURCE_PROBING, RESOURCE_STARTED},
        [RESOURCE_EV_FOUND_STOPPED] = {RESOURCE_PROBING, RESOURCE_STOPPED},
        [RESOURCE_EV_PROBE_FAILED] = {RESOURCE_PROBING, RESOURCE_UNKNOWN},
};

const char *resource_state_name(enum resource_state state)
{
        return state_names[state];
}

char **resource_strv_copy(char *const *strings)
{
        size_t n = 0;

        while (strings && strings[n])
                n++;
        char **copy = calloc(n + 1, sizeof(*copy));
        for (size_t i = 0; copy && i < n; i++) {
                copy[i] = strdup(strings[i]);
                if (!copy[i]) {
                        argv_free(copy);
                        return nullptr;
                }
        }
        return copy;
}

/* Adds a variable, unless the resource's own environment already sets it. */
static void add_default_variable(struct variable_list *list, const char *name, const char *value)
{
        size_t length = strlen(name);

        for (size_t i = 0; i < list->count; i++)
                if (!strncmp(list->text[i], name, length) && list->text[i][length] == '=')
                        return;
        variable_list_add(list, "%s=%s", name, value);
}

char **resource_build_environment(const struct resource *r, bool for_action)
{
        const struct config_process_resource *process = config_as_process(&r->config);
        const struct config *c = r->context->setup.config;
        struct variable_list list = {0};
        char epoch[24];

        for (char *const *variable = process->environment; variable && *variable; variable++)
                variable_list_add(&list, "%s", *variable);
        if (for_action)
                add_default_variable(&list, "LC_ALL", "C");
        add_default_variable(&list, "PATH", CHILD_SEARCH_PATH);
        add_default_variable(&list, "HAVEN_GROUP", r->group);
        add_default_variable(&list, "HAVEN_RESOURCE", r->config.name);
        add_default_variable(&list, "HAVEN_NODE", c->node[r->context->setup.self].name);
        add_default_variable(&list, "HAVEN_CLUSTER", c->cluster);
        text_format(epoch, sizeof(epoch), "%u.%u", r->epoch.term, r->epoch.n);
        if (!process->resumable)
                add_default_variable(&list, "HAVEN_EPOCH", epoch);
        return variable_list_finish(&list);
}

const struct config_group *resource_find_group(const struct resource *r)
{
        const struct config *c = r->context->setup.config;
        int g = config_find_group(c, r->group);

        return g < 0 ? nullptr : &c->group[g];
}

bool resource_is_allowed_on(const struct resource *r, int node)
{
        const struct config_group *g = resource_find_group(r);

        return g && memchr(g->node, node, g->node_count);
}

bool resource_configs_compatible(const struct config_resource *a, const struct config_resource *b)
{
        /* The resource's position in the configuration file and its timeouts are not compared, because they
         * can change without a restart. */
        return a->kind == b->kind && !strcmp(a->name, b->name) && a->warm == b->warm &&
               resource_type_of(a)->same_instance(a, b);
}

bool resource_matches_config(const struct resource *r, const struct config_resource *config)
{
        return resource_configs_compatible(&r->config, config);
}

static void on_operation_timeout(void *user)
{
        struct resource *r = user;

        if (r->ops->on_timeout && r->ops->on_timeout(r))
                return;
        switch (r->state) {
        case RESOURCE_STARTING: resource_report(r, RESOURCE_EV_START_FAILED, "the start timed out"); break;
        case RESOURCE_STOPPING: resource_report(r, RESOURCE_EV_STOP_FAILED, "the stop timed out"); break;
        case RESOURCE_PROBING:
                resource_report(r, RESOURCE_EV_PROBE_FAILED,
                                "timed out while checking whether the resource is running");
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_STOPPED:
        case RESOURCE_STARTED:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break; /* No operation is in progress. */
        }
}

/* Replaces each string list in `config` with a private copy. If memory runs out, sets that list to NULL and
 * returns false. */
static bool copy_config_string_lists(struct config_resource *config)
{
        bool complete = true;
        char ***list;

        for (size_t i = 0; (list = config_resource_string_list(config, i)); i++) {
                *list = resource_strv_copy(*list);
                complete &= *list != nullptr;
        }
        return complete;
}

int resource_new(struct resource_context *world, const char *group, const struct config_resource *config,
                 resource_event_fn *on_event, void *user, struct resource **ret_resource)
{
        const struct resource_ops *kind =
                config_as_ocf(config)->promotable ? &resource_ops_promotable : resource_drivers[config->kind];
        struct resource *r = calloc(1, kind->size);
        int error;

        if (!r)
                return -ENOMEM;
        r->ops = kind;
        r->context = world;
        r->config = *config;
        if (config->kind == RESOURCE_OCF)
                r->config.ocf.parameter_place = nullptr;
        r->on_event = on_event;
        r->user = user;
        text_copy(r->group, sizeof(r->group), group);
        r->timer = loop_timer_new(world->setup.loop, on_operation_timeout, r);
        error = copy_config_string_lists(&r->config) && r->timer ? kind->init(r) : -ENOMEM;
        if (error) {
                resource_free(r);
                return error;
        }
        *ret_resource = r;
        return 0;
}

void resource_free(struct resource *r)
{
        if (!r)
                return;
        assert(r->report_depth == 0);
        r->ops->destroy(r);
        loop_timer_free(r->timer);
        for (size_t i = 0; config_resource_string_list(&r->config, i); i++)
                argv_free(*config_resource_string_list(&r->config, i));
        free(r);
}

void resource_teardown(struct resource *r)
{
        assert(r->report_depth == 0);
        sentinel_remove_program(r);
        if (r->ops->teardown)
                r->ops->teardown(r);
}

void resource_teardown_and_free(struct resource *r)
{
        resource_teardown(r);
        resource_free(r);
}

void resource_set_timeout(struct resource *r, span in)
{
        if (in.us > 0)
                loop_timer_set(r->timer, in);
        else
                loop_timer_cancel(r->timer);
}

const char *resource_state_path(const struct resource *r, const char *kind, char path[static PATH_MAX])
{
        size_t head = text_format(path, PATH_MAX, "%s/", r->context->setup.run_dir);

        text_format(path + head, PATH_MAX - head, "%s.%s.%s", kind, r->group, r->config.name);
        for (char *c = path + head; *c; c++)
                if (*c == '/')
                        *c = '_';
        return path;
}

/* A volume and a compose project can have the name of any other resource of their group. */
static const char *format_seen_path(const struct resource *r, char path[static PATH_MAX])
{
        bool shares_name = r->config.kind == RESOURCE_VOLUME || r->config.kind == RESOURCE_COMPOSE;

        return resource_state_path(r, shares_name ? PATH_FORMAT("seen-%s", r->ops->name) : "seen", path);
}

bool resource_was_seen_running(const struct resource *r)
{
        char path[PATH_MAX];

        return r->seen_running || access(format_seen_path(r, path), F_OK) == 0;
}

void resource_set_seen_running(struct resource *r, bool seen)
{
        char path[PATH_MAX];

        if (!seen) {
                unlink(format_seen_path(r, path));
        } else if (!r->seen_running) {
                int fd = open(format_seen_path(r, path), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
                if (fd == -1)
                        log_warning("%s %s: cannot create %s: %s", r->ops->name, r->config.name, path,
                                    strerror(errno));
                else
                        close(fd);
        }
        r->seen_running = seen;
}

/* A service or a compose project adds itself, once its cgroups are known. */
static void update_sentinel(struct resource *r)
{
        char cgroup[CGROUP_PATH_SIZE];

        if (r->state == RESOURCE_STOPPED) {
                sentinel_remove_program(r);
        } else if ((r->state == RESOURCE_STARTING || r->state == RESOURCE_STARTED) &&
                   r->config.kind != RESOURCE_SERVICE && r->config.kind != RESOURCE_COMPOSE) {
                resource_cgroup_path(r->context->setup.cgroup_root, r->group, r->config.name, cgroup);
                sentinel_add_program(r, cgroup);
        }
}

static void enter_state(struct resource *r, enum resource_state state, span limit)
{
        r->state = state;
        r->freeze_state = RESOURCE_THAWED;
        r->sockets = (struct resource_sockets){.run = ++r->context->last_run, .since = instant_now()};
        r->stray = r->probe_failed = false;
        r->host_is_stopped &= state == RESOURCE_STOPPING;
        r->text[0] = '\0';
        resource_set_timeout(r, limit);
        if (r->context->sentinel.program[0])
                update_sentinel(r);
}

void resource_start(struct resource *r, struct engine_epoch epoch, bool probe)
{
        r->epoch = epoch;
        r->probe = probe;
        r->needs_repair = false;
        r->hung_checks = 0;
        enter_state(r, RESOURCE_STARTING, r->config.start_timeout);
        r->ops->start(r);
}

/* A hung program rarely exits when asked. */
static span choose_stop_timeout(const struct resource *r)
{
        return r->hung_checks ? span_min(r->config.stop_timeout, HUNG_STOP_TIMEOUT) : r->config.stop_timeout;
}

void resource_stop(struct resource *r)
{
        if (r->state == RESOURCE_STARTED) {
                r->stop_began_us = instant_wall_clock_us();
                r->stop_ended_us = 0;
        }
        enter_state(r, RESOURCE_STOPPING, choose_stop_timeout(r));
        r->ops->stop(r);
}

void resource_probe(struct resource *r, bool on_standby)
{
        span limit = r->config.status_timeout;

        r->on_standby = on_standby;
        enter_state(r, RESOURCE_PROBING, limit.us > 0 ? limit : DEFAULT_PROBE_TIMEOUT);
        r->ops->probe(r);
}

/* Returns true if the event is a result of the current operation. */
static bool is_event_expected(const struct resource *r, enum resource_event event)
{
        return r->state == state_transitions[event].from ||
               (event == RESOURCE_EV_PRIMARY_LOST &&
                (r->state == RESOURCE_STARTING || r->state == RESOURCE_PROBING));
}

bool resource_should_be_primary(const struct resource *r)
{
        return r->state == RESOURCE_STARTING || r->state == RESOURCE_STARTED || r->state == RESOURCE_PROBING;
}

bool resource_is_peer_absent(const struct resource *r, int node)
{
        const struct engine_setup *s = &r->context->setup;

        return (s->is_offline && s->is_offline(s->user, node)) ||
               (s->is_cut_off && s->is_cut_off(s->user, r->group, node));
}

static void __attribute__((format(printf, 4, 0))) report_event(struct resource *r, enum resource_event event,
                                                               const char *separator, const char *format,
                                                               va_list args)
{
        char text[RESOURCE_TEXT_SIZE], message[RESOURCE_MESSAGE_SIZE];

        vsnprintf(text, sizeof(text), format, args);
        text_trim_partial_utf8(text);
        text_sanitize(text);
        if (event < RESOURCE_EV_INELIGIBLE) {
                /* Ignore the result of an operation that has been superseded. */
                if (!is_event_expected(r, event)) {
                        log_debug("%s %s: ignoring a late result in state %s: %s", r->ops->name,
                                  r->config.name, state_names[r->state], text);
                        return;
                }
                enter_state(r, state_transitions[event].to, SPAN_ZERO);
                if (event == RESOURCE_EV_STOPPED && r->stop_began_us && !r->stop_ended_us)
                        r->stop_ended_us = instant_wall_clock_us();
                r->probe_failed = event == RESOURCE_EV_PROBE_FAILED;
                if (r->state == RESOURCE_STARTED)
                        r->ran_here = !r->maintenance && (event == RESOURCE_EV_STARTED || !r->on_standby);
                text_copy(r->text, sizeof(r->text), text);
        } else if (event == RESOURCE_EV_INELIGIBLE || event == RESOURCE_EV_ELIGIBLE) {
                if (r->ineligible == (event == RESOURCE_EV_INELIGIBLE))
                        return;
                r->ineligible = event == RESOURCE_EV_INELIGIBLE;
        } else if (event == RESOURCE_EV_PREFERENCE_LOWERED || event == RESOURCE_EV_PREFERENCE_RESTORED) {
                if (r->less_preferred == (event == RESOURCE_EV_PREFERENCE_LOWERED))
                        return;
                r->less_preferred = event == RESOURCE_EV_PREFERENCE_LOWERED;
        } else if (event == RESOURCE_EV_STRAY || event == RESOURCE_EV_STRAY_GONE) {
                r->stray = event == RESOURCE_EV_STRAY;
                text_format(r->text, sizeof(r->text), "%s%s", r->stray ? text : "",
                            r->stray ? " (started outside of haven)" : "");
        }
        text_format(message, sizeof(message), "%s %s%s%s", r->ops->name, r->config.name,
                    text[0] ? separator : "", text);
        r->report_depth++;
        r->on_event(r->user, r, event, text, message);
        r->report_depth--;
}

void resource_report(struct resource *r, enum resource_event event, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        report_event(r, event, ": ", format, args);
        va_end(args);
}

void resource_report_phrase(struct resource *r, enum resource_event event, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        report_event(r, event, " ", format, args);
        va_end(args);
}

void resource_report_kill(struct resource *r, const char *what, const char *why)
{
        if (what)
                resource_report(r, RESOURCE_EV_KILLED, "haven has killed %s, because %s", what, why);
        else
                resource_report_phrase(r, RESOURCE_EV_KILLED, "was killed, because %s", why);
}

void resource_report_stop_timeout_kill(struct resource *r)
{
        char why[96], time[SPAN_TEXT_SIZE];

        text_format(why, sizeof(why), "it is hung, and did not stop within %s",
                    span_format(choose_stop_timeout(r), time));
        resource_report_kill(r, nullptr, r->hung_checks ? why : "it did not stop within its stop-timeout");
}
