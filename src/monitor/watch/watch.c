/* Combines check results into the state of each monitored service, counts consecutive failures, and stores
 * which services operators have acknowledged, silenced or disabled. Runs in haven-core. */
#include "monitor/watch/watch_internal.h"

#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

size_t watch_target_index(const struct watches *w, int watch, int service, int host)
{
        return w->first_target[watch] + (size_t)service * w->config->watch[watch].host_count + (size_t)host;
}

struct watches *watches_new(const struct config *config)
{
        struct watches *w = calloc(1, sizeof(*w));

        if (w == nullptr)
                return nullptr;
        w->config = config;
        for (size_t i = 0; i < config->watch_count; i++) {
                w->first_target[i] = w->count;
                w->count += config->watch[i].host_count * config->watch[i].service_count;
        }
        w->targets = calloc(w->count + 1, sizeof(*w->targets));
        if (w->targets == nullptr) {
                free(w);
                return nullptr;
        }
        for (size_t i = 0; i < config->watch_count; i++)
                for (size_t s = 0; s < config->watch[i].service_count; s++)
                        for (size_t h = 0; h < config->watch[i].host_count; h++) {
                                struct watch_target *t =
                                        &w->targets[watch_target_index(w, (int)i, (int)s, (int)h)];

                                t->watch = (int)i;
                                t->service = (int)s;
                                t->host = (int)h;
                        }
        return w;
}

void watches_free(struct watches *w)
{
        if (w == nullptr)
                return;
        free(w->targets);
        free(w);
}

size_t watches_target_count(const struct watches *w)
{
        return w->count;
}

const struct watch_target *watches_get_target(const struct watches *w, size_t i)
{
        assert(i < w->count);
        return &w->targets[i];
}

int watches_find_target(const struct watches *w, const char *name)
{
        int watch, service, host;

        if (config_find_watch_target(w->config, name, &watch, &service, &host) < 0 || host < 0)
                return -1;
        return (int)watch_target_index(w, watch, service, host);
}

const char *watch_target_name(const struct watches *w, const struct watch_target *t,
                              char text[static WATCH_TARGET_NAME_SIZE])
{
        const struct config_watch *c = &w->config->watch[t->watch];

        snprintf(text, WATCH_TARGET_NAME_SIZE, "%s:%s@%s", c->name, c->service[t->service].name,
                 c->host[t->host]);
        return text;
}

const char *watches_get_check_name(const struct watches *w, const struct watch_target *t, int check)
{
        const struct config_service *s = &w->config->watch[t->watch].service[t->service];

        assert(check >= 0 && (size_t)check < s->check_count);
        return s->check[check].name;
}

static int find_check(const struct config_service *s, const char *name)
{
        for (size_t i = 0; i < s->check_count; i++)
                if (strcmp(s->check[i].name, name) == 0)
                        return (int)i;
        return -1;
}

static int find_alert(const struct config *c, const char *name)
{
        for (size_t i = 0; i < c->alert_count; i++)
                if (strcmp(c->alert[i].name, name) == 0)
                        return (int)i;
        return -1;
}

/* Copies a service's state across a configuration reload. Checks and alerts are matched by name, because
 * their indices may have changed. */
static void inherit_target_state(const struct watches *w, struct watch_target *t, const struct watches *from,
                                 const struct watch_target *old)
{
        const struct config_service *now = &w->config->watch[t->watch].service[t->service];
        const struct config_service *before = &from->config->watch[old->watch].service[old->service];
        struct watch_target fresh = *old;

        fresh.watch = t->watch;
        fresh.service = t->service;
        fresh.host = t->host;
        memset(fresh.check, 0, sizeof(fresh.check));
        memset(fresh.streak, 0, sizeof(fresh.streak));
        memset(fresh.incident.notify_state, 0, sizeof(fresh.incident.notify_state));
        for (size_t i = 0; i < before->check_count; i++) {
                int k = find_check(now, before->check[i].name);

                if (k < 0)
                        continue;
                fresh.check[k] = old->check[i];
                fresh.streak[k] = old->streak[i];
        }
        for (size_t i = 0; i < from->config->alert_count; i++) {
                int k = find_alert(w->config, from->config->alert[i].name);

                if (k >= 0)
                        fresh.incident.notify_state[k] = old->incident.notify_state[i];
        }
        *t = fresh;
}

void watches_inherit_state(struct watches *w, const struct watches *from)
{
        char name[WATCH_TARGET_NAME_SIZE];

        for (size_t i = 0; i < from->count; i++) {
                int at = watches_find_target(w, watch_target_name(from, &from->targets[i], name));

                if (at >= 0)
                        inherit_target_state(w, &w->targets[at], from, &from->targets[i]);
        }
        for (size_t i = 0; i < from->config->watch_count; i++) {
                int at = config_find_watch(w->config, from->config->watch[i].name);

                if (at >= 0)
                        w->runs_locally[at] = from->runs_locally[i];
        }
        memcpy(w->suppressions, from->suppressions, sizeof(w->suppressions));
        w->suppression_count = from->suppression_count;
}

/* --- States --- */

static void set_state(struct watch_target *t, enum watch_target_state state, const struct watch_time *time)
{
        bool flip = (t->state == WATCH_TARGET_UP || t->state == WATCH_TARGET_DOWN) &&
                    (state == WATCH_TARGET_UP || state == WATCH_TARGET_DOWN);

        if (t->state == state)
                return;
        t->state = state;
        t->since = time->now;
        t->since_wall_us = time->wall_us;
        t->incident.changed = true;
        if (flip)
                incident_record_transition(&t->incident, time->now);
}

/* --- Consecutive failures --- */

static int streak_length(const struct failure_streak *row)
{
        return row->inherited < WATCH_FAILURE_STREAK_MAX - row->current ? row->inherited + row->current
                                                                        : WATCH_FAILURE_STREAK_MAX;
}

int watch_target_failure_streak(const struct watch_target *t)
{
        int maximum = 0;

        for (int i = 0; i < CHECKS_MAX; i++)
                if (streak_length(&t->streak[i]) > maximum)
                        maximum = streak_length(&t->streak[i]);
        return maximum;
}

void watch_inherit_failure_streak(struct watch_target *t, int failures)
{
        for (int i = 0; i < CHECKS_MAX; i++)
                t->streak[i] = (struct failure_streak){.inherited = failures};
}

int watches_max_failures_before_alert(const struct watches *w, size_t i)
{
        int maximum = 0;

        for (size_t a = 0; a < w->config->alert_count; a++)
                if (w->config->alert[a].after_count > maximum &&
                    watch_alert_applies_to(w, &w->config->alert[a], &w->targets[i]))
                        maximum = w->config->alert[a].after_count;
        return maximum;
}

bool watch_target_failed_within(const struct watch_target *t, int failures, span window)
{
        assert(failures >= 1 && failures <= ALERT_AFTER_COUNT_MAX);
        return t->failed_count >= failures &&
               span_between(t->failed_at[failures - 1], t->failed_at[0]).us <= window.us;
}

bool watches_has_enough_failures_to_alert(const struct watches *w, size_t i)
{
        const struct watch_target *t = &w->targets[i];
        int failures = watch_target_failure_streak(t);

        for (size_t n = 0; n < w->config->alert_count; n++) {
                const struct config_alert *a = &w->config->alert[n];
                bool reached = a->after_window.us
                                       ? failures > 0 && watch_target_failed_within(t, a->after_count,
                                                                                    a->after_window)
                                       : a->after_count == failures;
                if (reached && watch_alert_applies_to(w, a, t))
                        return true;
        }
        return false;
}

static void record_failure_times(struct watch_target *t, int more, instant now)
{
        for (; more > 0; more--) {
                memmove(&t->failed_at[1], &t->failed_at[0],
                        sizeof(t->failed_at[0]) * (ALERT_AFTER_COUNT_MAX - 1));
                t->failed_at[0] = now;
                if (t->failed_count < ALERT_AFTER_COUNT_MAX)
                        t->failed_count++;
        }
}

/* Updates the count of a check's consecutive failures with `failures`, the number that haven-checker has
 * reported. A negative number means that the check could not be performed; the failures so far are kept, and
 * later ones are added to them. Zero, or a number lower than the previous one, means that the check has
 * succeeded in between, so the count starts again. */
static void update_failure_streak(struct failure_streak *row, int failures)
{
        if (failures < 0)
                *row = (struct failure_streak){.inherited = streak_length(row)};
        else if (failures == 0 || failures < row->current)
                *row = (struct failure_streak){.current = failures};
        else
                row->current = failures;
}

void watches_set_run_locally(struct watches *w, int watch, bool here, const struct watch_time *time)
{
        const struct config_watch *c = &w->config->watch[watch];

        if (w->runs_locally[watch] == here)
                return;
        w->runs_locally[watch] = here;
        for (size_t i = 0; i < c->host_count * c->service_count; i++) {
                struct watch_target *t = &w->targets[w->first_target[watch] + i];

                memset(t->check, 0, sizeof(t->check)); /* This node has no results of its own yet. */
                watch_inherit_failure_streak(t, watch_target_failure_streak(t));
                t->incident.changed |= here;
                t->inherited_failure = t->state == WATCH_TARGET_DOWN;
                t->checked_since = time->now;
                if (here && t->state == WATCH_TARGET_UP)
                        set_state(t, WATCH_TARGET_UNKNOWN, time);
        }
}

bool watches_is_run_locally(const struct watches *w, int watch)
{
        return w->runs_locally[watch];
}

bool watch_target_is_failing(const struct watch_target *t)
{
        return t->state == WATCH_TARGET_DOWN || t->state == WATCH_TARGET_UNCHECKABLE;
}

/* Returns the state of a service from the states of its checks. The service is down if any check is down.
 * Otherwise it is uncheckable if any check cannot be performed, and up if all checks are up. If some check
 * has no result yet, the service keeps its previous state. */
static enum watch_target_state combine_check_states(const struct watch_target *t, size_t check_count)
{
        enum watch_target_state state = WATCH_TARGET_UP;

        for (size_t i = 0; i < check_count; i++) {
                if (t->check[i] == WATCH_TARGET_DOWN)
                        return WATCH_TARGET_DOWN;
                if (t->check[i] == WATCH_TARGET_UNCHECKABLE)
                        state = WATCH_TARGET_UNCHECKABLE;
                else if (t->check[i] == WATCH_TARGET_UNKNOWN && state == WATCH_TARGET_UP)
                        state = t->state;
        }
        return state;
}

/* Returns the new state of a check. A check that was down stays down even if it can no longer be
 * performed. */
static enum watch_target_state next_check_state(const struct watch_target *t, int check,
                                                enum watch_target_state state)
{
        bool down = t->check[check] == WATCH_TARGET_DOWN ||
                    (t->check[check] == WATCH_TARGET_UNKNOWN && t->inherited_failure);

        return state == WATCH_TARGET_UNCHECKABLE && down ? WATCH_TARGET_DOWN : state;
}

void watches_record_result(struct watches *w, size_t i, int check, enum watch_target_state state,
                           int failures, const char *text, const struct watch_time *time)
{
        struct watch_target *t = &w->targets[i];
        const struct config_service *s = &w->config->watch[t->watch].service[t->service];
        enum watch_target_state next;
        int before = watch_target_failure_streak(t);

        assert(i < w->count && check >= 0 && (size_t)check < s->check_count);
        int row = t->streak[check].current;
        t->check[check] = next_check_state(t, check, state);
        update_failure_streak(&t->streak[check], failures);
        if (failures > 0)
                record_failure_times(t,
                                     failures > row   ? failures - row
                                     : failures < row ? failures
                                                      : 0,
                                     time->now);
        next = combine_check_states(t, s->check_count);
        /* Keep the message of the check that determines the state, so that a successful check does not hide a
         * failing one. */
        if ((next != WATCH_TARGET_DOWN && next != WATCH_TARGET_UNCHECKABLE) || next == state)
                text_copy(t->text, sizeof(t->text), text);
        t->inherited_failure &= next == WATCH_TARGET_DOWN;
        set_state(t, next, time);
        if (t->state == WATCH_TARGET_DOWN && watch_target_failure_streak(t) != before &&
            before < watches_max_failures_before_alert(w, i))
                /* Replicate the failure count, so that a node that takes over the monitoring can continue
                 * counting. */
                t->incident.changed = true;
}

/* --- Marks --- */

static struct watch_suppression *find_suppression(struct watches *w, enum watch_suppression_type kind,
                                                  const char *about)
{
        for (size_t i = 0; i < w->suppression_count; i++)
                if (w->suppressions[i].type == kind && strcmp(w->suppressions[i].about, about) == 0)
                        return &w->suppressions[i];
        return nullptr;
}

int watches_add_suppression(struct watches *w, const struct watch_suppression *mark)
{
        struct watch_suppression *at = find_suppression(w, mark->type, mark->about);

        if (at == nullptr && w->suppression_count == SUPPRESSIONS_MAX)
                return -ENOSPC;
        if (at == nullptr)
                at = &w->suppressions[w->suppression_count++];
        *at = *mark;
        return 0;
}

void watches_remove_suppression(struct watches *w, enum watch_suppression_type kind, const char *about)
{
        struct watch_suppression *at = find_suppression(w, kind, about);

        if (at != nullptr)
                *at = w->suppressions[--w->suppression_count];
}

size_t watches_suppression_count(const struct watches *w)
{
        return w->suppression_count;
}

const struct watch_suppression *watches_get_suppression(const struct watches *w, size_t i)
{
        assert(i < w->suppression_count);
        return &w->suppressions[i];
}

/* Returns true if `about` selects the service `name`. `about` is WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or
 * @HOST. */
static bool selector_matches(const char *about, const char *name)
{
        size_t n = strlen(about);

        if (about[0] == '@')
                return strcmp(strchr(name, '@'), about) == 0;
        return strncmp(name, about, n) == 0 &&
               (name[n] == '\0' || (name[n] == ':' && !strchr(about, ':')) ||
                (name[n] == '@' && strchr(about, ':') && !strchr(about, '@')));
}

const struct watch_suppression *watches_find_suppression(const struct watches *w,
                                                         const struct watch_target *t,
                                                         enum watch_suppression_type kind, instant now)
{
        char name[WATCH_TARGET_NAME_SIZE];

        for (size_t i = 0; i < w->suppression_count; i++) {
                const struct watch_suppression *suppression = &w->suppressions[i];

                if (suppression->type == kind && !instant_reached(now, suppression->until) &&
                    selector_matches(suppression->about, watch_target_name(w, t, name)))
                        return suppression;
        }
        return nullptr;
}

bool watches_has_matching_target(const struct watches *w, const char *about)
{
        char name[WATCH_TARGET_NAME_SIZE];

        for (size_t i = 0; i < w->count; i++)
                if (selector_matches(about, watch_target_name(w, &w->targets[i], name)))
                        return true;
        return false;
}

bool watches_suppression_covers_failure(const struct watches *w, const struct watch_suppression *mark)
{
        char name[WATCH_TARGET_NAME_SIZE];

        for (size_t i = 0; i < w->count; i++)
                if (watch_target_is_failing(&w->targets[i]) &&
                    selector_matches(mark->about, watch_target_name(w, &w->targets[i], name)))
                        return true;
        return false;
}

bool watches_test_and_clear_changed(struct watches *w, size_t i)
{
        bool changed = w->targets[i].incident.changed;

        w->targets[i].incident.changed = false;
        return changed;
}

void watches_mark_changed(struct watches *w, size_t i)
{
        w->targets[i].incident.changed = true;
}
