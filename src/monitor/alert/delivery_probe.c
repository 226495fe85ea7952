/* Periodically runs haven-alert in probe mode for each alert, and reports a problem if this node could not
 * deliver it. Runs in haven-core. */
#include "monitor/alert/delivery_probe.h"

#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "monitor/alert/delivery.h"

#include <stdlib.h>
#include <string.h>

/* Time between tests of whether an alert could be delivered. It is chosen so that a delivery problem is
 * detected within a minute, even if the test runs until its timeout. */
#define PROBE_INTERVAL span_s(35)
/* A failed probe is normally confirmed by a second probe before a problem is reported. A probe that took at
 * least this long to fail is reported without confirmation. */
#define SLOW_FAILURE_THRESHOLD span_s(8)
/* Upper limit of the time between probes while the mail server rejects the login. That time doubles with each
 * rejection, because repeated failed logins can lock the account. */
#define LOGIN_RETRY_INTERVAL_MAX span_s(900)
/* Providers throttle frequent logins, so the probes in between test only the connection. */
#define LOGIN_INTERVAL span_s(3600)

struct alert_probe {
        struct alert_probes *probes;
        char name[NAME_SIZE];     /* Name of the alert, or empty if the slot is free. */
        struct delivery *running; /* The probe in progress, or NULL. */
        bool logs_in;             /* The latest probe includes the login. */
        instant login_due;
        struct readiness_check check;
};

struct alert_probes {
        uv_loop_t *loop;
        char *program;
        alert_recovered_fn *on_recovered;
        void *user;
        struct alert_probe probe[ALERTS_MAX];
};

struct alert_probes *alert_probes_new(uv_loop_t *loop, const char *program, alert_recovered_fn *on_recovered,
                                      void *user)
{
        struct alert_probes *probes = calloc(1, sizeof(*probes));

        if (!probes || !(probes->program = strdup(program))) {
                free(probes);
                return nullptr;
        }
        probes->loop = loop;
        probes->on_recovered = on_recovered;
        probes->user = user;
        return probes;
}

static void reset_probe(struct alert_probe *p)
{
        if (p->running)
                delivery_abort(p->running);
        *p = (struct alert_probe){0};
}

void alert_probes_free(struct alert_probes *probes)
{
        if (!probes)
                return;
        for (size_t i = 0; i < ARRAY_SIZE(probes->probe); i++)
                reset_probe(&probes->probe[i]);
        free(probes->program);
        free(probes);
}

static void on_probe_done(void *user, enum delivery_result end, const char *why, const char *left)
{
        struct alert_probe *p = user;
        instant now = instant_now();
        bool had_failed = p->check.failures > 0;

        p->running = nullptr;
        p->check.retry_interval =
                end == DELIVERY_REJECTED && p->check.failures > 1
                        ? span_min(span_multiply(p->check.retry_interval, 2), LOGIN_RETRY_INTERVAL_MAX)
                        : PROBE_INTERVAL;
        if (end != DELIVERY_SUCCEEDED) {
                readiness_record_failure(&p->check, now, &problem_alert_not_ready,
                                         "this node cannot deliver alerts: %s", why);
                return;
        }
        if (p->logs_in)
                p->login_due = instant_add(now, LOGIN_INTERVAL);
        readiness_record_success(&p->check, now);
        if (had_failed)
                p->probes->on_recovered(p->probes->user, p->name);
}

static void start_probe(struct alert_probe *p, const struct config *config, const struct config_alert *alert)
{
        p->logs_in = alert->user[0] && instant_reached(instant_now(), p->login_due);
        const struct delivery_setup setup = {.loop = p->probes->loop,
                                             .config = config,
                                             .alert = alert,
                                             .program = p->probes->program,
                                             .skip_login = alert->user[0] && !p->logs_in,
                                             .on_done = on_probe_done,
                                             .user = p};
        int error = delivery_start(&setup, &p->running);

        if (error)
                on_probe_done(p, DELIVERY_RETRY_LATER, strerror(-error), "");
}

void alert_probes_report_problems(struct alert_probes *probes, const struct config *config,
                                  const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.object = object;
        for (size_t i = config->alert_count; i < ARRAY_SIZE(probes->probe) && probes->probe[i].name[0]; i++)
                reset_probe(&probes->probe[i]);
        for (size_t i = 0; i < config->alert_count; i++) {
                const struct config_alert *alert = &config->alert[i];
                struct alert_probe *p = &probes->probe[i];

                if (strcmp(p->name, alert->name) != 0) {
                        reset_probe(p);
                        p->probes = probes;
                        p->check = (struct readiness_check){.subject = "alert delivery",
                                                            .interval = PROBE_INTERVAL,
                                                            .conclusive_after = SLOW_FAILURE_THRESHOLD};
                        text_copy(p->name, sizeof(p->name), alert->name);
                }
                if (p->check.recheck_generation != to->recheck_generation)
                        p->login_due = INSTANT_LONG_AGO;
                if (readiness_begin_if_due(&p->check, to))
                        start_probe(p, config, alert);
                text_format(object, sizeof(object), "alert %s", alert->name);
                readiness_report(&p->check, &about);
        }
}
