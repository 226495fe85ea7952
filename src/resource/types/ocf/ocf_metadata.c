/* Runs `haven-agent times` in the background, and stores the timeouts and reloadable parameters that it
 * prints. */
#include "resource/types/ocf/ocf_metadata.h"

#include "resource/agent/agent.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/engine/exec/action.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ANSWER span_s(60) /* The time limit for haven-agent, whose own limit for the agent is shorter. */
/* How long an action waits for the agent's recommended timeout before it begins with the default. */
#define WAIT     span_s(5)
#define INTERVAL span_s(10)
/* The minimum for a recommended timeout or interval. A shorter value is assumed to be an error in the agent,
 * and is raised to this one. */
#define LEAST span_s(1)

#define RELOADABLE "\nreloadable "

static const span defaults[PROGRAM_ACTIONS] = {
        [PROGRAM_START] = {60000000}, [PROGRAM_STOP] = {60000000}, [PROGRAM_LOOK] = {20000000}};

struct ocf_advice {
        const struct engine_setup *setup;
        const char *agent;
        struct action *question;
        struct loop_timer *wait;
        ocf_advice_fn *on_change;
        void *user;
        bool asked, pending;
        bool failed_quickly;
        char *reloadable; /* Comma-separated parameter names; NULL without reload-agent. */
        bool slow;        /* The running query has taken longer than WAIT. */
        span timeout[PROGRAM_ACTIONS];
        span interval;
};

static void end_wait(void *user)
{
        struct ocf_advice *a = user;

        a->slow = a->question != NULL;
        a->pending = false;
        loop_timer_clear(a->wait);
        a->on_change(a->user);
}

int ocf_advice_new(const struct engine_setup *setup, const char *agent, ocf_advice_fn *on_change, void *user,
                   struct ocf_advice **ret_advice)
{
        struct ocf_advice *a = calloc(1, sizeof(*a));

        if (!a)
                return -ENOMEM;
        *a = (struct ocf_advice){
                .setup = setup, .agent = agent, .on_change = on_change, .user = user, .interval = INTERVAL};
        a->wait = loop_timer_new(setup->loop, end_wait, a);
        if (!a->wait) {
                free(a);
                return -ENOMEM;
        }
        memcpy(a->timeout, defaults, sizeof(defaults));
        *ret_advice = a;
        return 0;
}

void ocf_advice_free(struct ocf_advice *a)
{
        if (!a)
                return;
        action_free(a->question);
        loop_timer_free(a->wait);
        free(a->reloadable);
        free(a);
}

static void read_answer(struct ocf_advice *a, const struct action_result *result)
{
        const char *names = strstr(result->output, RELOADABLE);
        unsigned timeout[PROGRAM_ACTIONS], interval;

        if (result->status != 0 || sscanf(result->output, "%u %u %u %u", &timeout[PROGRAM_START],
                                          &timeout[PROGRAM_STOP], &timeout[PROGRAM_LOOK], &interval) != 4) {
                log_info("cannot read the recommended timeouts of agent %s, using the defaults: %s", a->agent,
                         result->text);
                a->failed_quickly = !a->slow;
                return;
        }
        for (int i = 0; i < PROGRAM_ACTIONS; i++)
                if (timeout[i] > 0)
                        a->timeout[i] = span_max(span_ms(timeout[i]), LEAST);
        if (interval > 0)
                a->interval = span_max(span_ms(interval), LEAST);
        if (names) {
                names += strlen(RELOADABLE);
                a->reloadable = strndup(names, strcspn(names, "\n"));
        }
}

static void on_answer(void *user, const struct action_result *result)
{
        struct ocf_advice *a = user;

        a->question = NULL;
        read_answer(a, result);
        end_wait(a);
}

void ocf_advice_ask(struct ocf_advice *a)
{
        char path[AGENT_PATH], root[AGENT_PATH];

        if (a->asked || !a->agent[0] || !program_find_helper(a->setup, "haven-agent", path))
                return;
        a->asked = true;
        snprintf(root, sizeof(root), "OCF_ROOT=%s", agent_root());
        struct action_want want = {.argv = (char *[]){path, "times", (char *)a->agent, NULL},
                                   .env = (char *[]){root, NULL},
                                   .cgroup = "",
                                   .timeout = ANSWER};
        int error = action_run(a->setup->loop, &want, on_answer, a, &a->question);
        if (error)
                log_info("cannot query agent %s for its recommended timeouts, using the defaults: %s",
                         a->agent, strerror(-error));
        else
                loop_timer_set(a->wait, WAIT);
        a->pending = !error;
        a->failed_quickly = error != 0;
}

void ocf_advice_ask_again(struct ocf_advice *a)
{
        bool repeats = a->failed_quickly && !a->question;

        a->asked &= !repeats;
        ocf_advice_ask(a);
        /* Actions do not wait for a repeated query. Otherwise an agent whose metadata can never be read would
         * delay every start. */
        a->pending &= !repeats;
}

/* Returns the configured timeout, or zero if the agent's recommendation applies. */
static span configured_timeout(const struct config_resource *c, enum program_action action)
{
        return action == PROGRAM_START  ? c->start_timeout
               : action == PROGRAM_STOP ? c->stop_timeout
                                        : c->status_timeout;
}

bool ocf_advice_is_needed(const struct config_resource *c, enum program_action action)
{
        return configured_timeout(c, action).us == 0;
}

bool ocf_advice_is_pending(const struct ocf_advice *a, const struct config_resource *c,
                           enum program_action action)
{
        return a->pending && ocf_advice_is_needed(c, action);
}

span ocf_advice_timeout(const struct ocf_advice *a, const struct config_resource *c,
                        enum program_action action)
{
        return ocf_advice_is_needed(c, action) ? a->timeout[action] : configured_timeout(c, action);
}

span ocf_advice_interval(const struct ocf_advice *a)
{
        return a->interval;
}

bool ocf_advice_has_reload(const struct ocf_advice *a)
{
        return a->reloadable != NULL;
}

bool ocf_advice_is_reloadable(const struct ocf_advice *a, const char *parameter)
{
        char name[256];

        text_format(name, sizeof(name), "%.*s", (int)strcspn(parameter, "="), parameter);
        return a->reloadable && text_has_word(a->reloadable, name);
}
