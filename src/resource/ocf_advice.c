#include "resource/ocf_advice.h"

#include "agent/agent.h"
#include "base/log.h"
#include "resource/action.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ANSWER   span_s(60) /* haven-agent has a shorter limit for the agent */
#define INTERVAL span_s(10)
#define LEAST    span_s(1) /* looks that follow each other faster are a slip in the agent */

static const span defaults[PROGRAM_ACTIONS] = {
        [PROGRAM_START] = {60000000}, [PROGRAM_STOP] = {60000000}, [PROGRAM_LOOK] = {20000000}};

struct ocf_advice {
        const struct engine_setup *setup;
        const char *agent;
        struct action *question;
        bool asked;
        span timeout[PROGRAM_ACTIONS];
        span interval;
};

int ocf_advice_new(const struct engine_setup *setup, const char *agent, struct ocf_advice **ret_advice)
{
        struct ocf_advice *a = calloc(1, sizeof(*a));

        if (!a)
                return -ENOMEM;
        *a = (struct ocf_advice){.setup = setup, .agent = agent, .interval = INTERVAL};
        memcpy(a->timeout, defaults, sizeof(defaults));
        *ret_advice = a;
        return 0;
}

void ocf_advice_free(struct ocf_advice *a)
{
        if (!a)
                return;
        action_free(a->question);
        free(a);
}

static void on_answer(void *user, const struct action_result *result)
{
        struct ocf_advice *a = user;
        unsigned timeout[PROGRAM_ACTIONS], interval;

        a->question = NULL;
        if (result->status != 0 || sscanf(result->output, "%u %u %u %u", &timeout[PROGRAM_START],
                                          &timeout[PROGRAM_STOP], &timeout[PROGRAM_LOOK], &interval) != 4) {
                log_info("cannot read the recommended timeouts of agent %s, using the defaults: %s", a->agent,
                         result->text);
                return;
        }
        for (int i = 0; i < PROGRAM_ACTIONS; i++)
                if (timeout[i] > 0)
                        a->timeout[i] = span_max(span_ms(timeout[i]), LEAST);
        if (interval > 0)
                a->interval = span_max(span_ms(interval), LEAST);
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
}

span ocf_advice_timeout(const struct ocf_advice *a, enum program_action action)
{
        return a->timeout[action];
}

span ocf_advice_interval(const struct ocf_advice *a)
{
        return a->interval;
}
