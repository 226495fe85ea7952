/* Tells three kinds of restarts of a unit apart: by an administrator, by systemd after a crash, and by systemd after
 * a successful exit, with which many workers end each batch. */
#include "resource/types/service/service.h"

#include "base/parse.h"
#include "base/text.h"

#include <string.h>

#define REQUIRED_STABLE_UPTIME_MAX span_s(10)

span service_required_stable_uptime(const struct resource *r)
{
        return span_min(REQUIRED_STABLE_UPTIME_MAX, span_us(r->config.start_timeout.us / 4));
}

void service_mark_stable(struct service_resource *s)
{
        s->unstable_since = INSTANT_LONG_AGO;
        s->r.crashes = 0;
        s->r.keeps_crashing = false;
        if (s->r.state != RESOURCE_STARTED)
                return;
        s->r.text[0] = '\0';
        resource_set_timeout(&s->r, SPAN_ZERO);
}

bool service_keeps_crashing(const struct service_resource *s)
{
        return s->r.crashes > 0 &&
               instant_reached(instant_now(),
                               instant_add(s->unstable_since, service_required_stable_uptime(&s->r)));
}

void service_await_recovery(struct service_resource *s)
{
        struct resource *r = &s->r;
        span left = span_between(instant_now(), instant_add(s->unstable_since, r->config.start_timeout));

        if (r->external_restart_end.us == INSTANT_NEVER.us)
                left = span_add(left, r->config.stop_timeout);
        resource_set_timeout(r, span_max(left, span_us(1)));
}

void service_track_external_restart(struct service_resource *s, const struct systemd_unit_state *state)
{
        instant *end = &s->r.external_restart_end;

        /* The signal of a crash is lost while the connection to systemd is down. */
        if (s->r.crashes == 0 && text_starts_with(state->sub, "auto-restart") && !state->between_runs)
                s->r.crashes = 1;
        if (s->r.crashes > 0)
                *end = INSTANT_LONG_AGO;
        else if (!s->awaits_next_run && (state->job[0] || !strcmp(state->active, "reloading")))
                *end = INSTANT_NEVER;
        else if (end->us == INSTANT_NEVER.us)
                *end = instant_now();
}

static void on_crash(struct service_resource *s)
{
        struct resource *r = &s->r;

        r->crashes++;
        r->external_restart_end = INSTANT_LONG_AGO;
        s->up = false;
        if (s->unstable_since.us == 0)
                s->unstable_since = instant_now();
        text_format(r->text, sizeof(r->text), "%s has crashed, and systemd is restarting it (auto-restart)",
                    r->config.service.unit);
        if (service_keeps_crashing(s) && resource_is_on_trial(r)) {
                resource_report(r,
                                r->state == RESOURCE_STARTED ? RESOURCE_EV_FAILED : RESOURCE_EV_START_FAILED,
                                "%s keeps crashing; see 'journalctl -u %s'", r->config.service.unit,
                                r->config.service.unit);
        } else if (r->state == RESOURCE_STARTED) {
                r->keeps_crashing |= service_keeps_crashing(s);
                service_await_recovery(s);
        }
}

void service_on_auto_restart(void *user, bool has_succeeded)
{
        struct service_resource *s = user;

        if (s->frozen || (s->r.state != RESOURCE_STARTING && s->r.state != RESOURCE_STARTED))
                return;
        s->awaits_next_run = has_succeeded;
        if (has_succeeded)
                service_mark_stable(s);
        else
                on_crash(s);
}

const char *service_resource_status_name(const struct resource *r)
{
        bool is_up = ((const struct service_resource *)r)->up;

        return r->state == RESOURCE_STARTED && r->crashes > (is_up ? 1 : 0) ? "starting" : nullptr;
}
