/* Periodically runs haven-alert in probe mode for each alert, and reports a problem if this node could not
 * deliver it. Runs in haven-core. */
#include "monitor/alert/delivery_probe.h"

#include "monitor/alert/delivery.h"
#include "base/text.h"
#include "base/problem/readiness.h"

#include <stdlib.h>
#include <string.h>

/* Time between probes of an alert. It is chosen so that a delivery problem is detected within a minute, even
 * if the probe runs until its timeout. */
#define INTERVAL span_s(35)
/* A failed probe is normally confirmed by a second probe before a problem is reported. A probe that took at
 * least this long to fail is reported without confirmation. */
#define SLOW_FAILURE span_s(8)
/* Upper limit of the time between probes while the mail server rejects the login. That time doubles with each
 * rejection, because repeated failed logins can lock the account. */
#define LOGIN_RETRY_MAX span_s(900)

static const struct problem_type alert_not_ready = {
        .code = "alert-not-ready",
        .severity = SEVERITY_WARNING,
        .remedy =
                "make sure that the mail server, URL or program in the alert section is correct and working; "
                "'haven reload' repeats the check at once",
};

struct probe {
        struct alert_probes *probes;
        char name[NAME_SIZE];     /* Name of the alert, or empty if the slot is free. */
        struct delivery *running; /* The probe in progress, or NULL. */
        struct readiness check;
};

struct alert_probes {
        uv_loop_t *loop;
        char *program;
        alert_recovered_fn *on_recovered;
        void *user;
        struct probe probe[ALERTS_MAX];
};

struct alert_probes *alert_probes_new(uv_loop_t *loop, const char *program, alert_recovered_fn *on_recovered,
                                      void *user)
{
        struct alert_probes *probes = calloc(1, sizeof(*probes));

        if (!probes || !(probes->program = strdup(program))) {
                free(probes);
                return NULL;
        }
        probes->loop = loop;
        probes->on_recovered = on_recovered;
        probes->user = user;
        return probes;
}

static void release(struct probe *p)
{
        if (p->running)
                delivery_release(p->running);
        *p = (struct probe){0};
}

void alert_probes_free(struct alert_probes *probes)
{
        if (!probes)
                return;
        for (size_t i = 0; i < COUNT(probes->probe); i++)
                release(&probes->probe[i]);
        free(probes->program);
        free(probes);
}

static void on_done(void *user, enum delivery_end end, const char *why, const char *left)
{
        struct probe *p = user;
        instant now = instant_now();
        bool had_failed = p->check.failures > 0;

        p->running = NULL;
        p->check.retry = end == DELIVERY_REFUSED && p->check.failures > 1
                                 ? span_min(span_times(p->check.retry, 2), LOGIN_RETRY_MAX)
                                 : INTERVAL;
        if (end != DELIVERY_TOLD) {
                readiness_failed(&p->check, now, &alert_not_ready, "this node cannot deliver alerts: %s",
                                 why);
                return;
        }
        readiness_passed(&p->check, now);
        if (had_failed)
                p->probes->on_recovered(p->probes->user, p->name);
}

static void start(struct probe *p, const struct config *config, const struct config_alert *alert)
{
        const struct delivery_setup setup = {.loop = p->probes->loop,
                                             .config = config,
                                             .alert = alert,
                                             .program = p->probes->program,
                                             .on_done = on_done,
                                             .user = p};
        int error = deliver(&setup, &p->running);

        if (error)
                on_done(p, DELIVERY_LATER, strerror(-error), "");
}

void alert_probes_problems(struct alert_probes *probes, const struct config *config,
                           const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.object = object;
        for (size_t i = config->alert_count; i < COUNT(probes->probe) && probes->probe[i].name[0]; i++)
                release(&probes->probe[i]);
        for (size_t i = 0; i < config->alert_count; i++) {
                const struct config_alert *alert = &config->alert[i];
                struct probe *p = &probes->probe[i];

                if (strcmp(p->name, alert->name) != 0) {
                        release(p);
                        p->probes = probes;
                        p->check = (struct readiness){
                                .what = "alert delivery", .interval = INTERVAL, .conclusive = SLOW_FAILURE};
                        text_copy(p->name, sizeof(p->name), alert->name);
                }
                if (readiness_due(&p->check, to))
                        start(p, config, alert);
                text_format(object, sizeof(object), "alert %s", alert->name);
                readiness_report(&p->check, &about);
        }
}
