/* Builds the command line and the environment of stonith(8) for agent.c, and extracts errors from its
 * output. */
#include "quorum/fence/stonith.h"

#include "base/text.h"

#include <errno.h>
#include <string.h>

/* Without these variables, stonith and the plugins log only to syslog. */
static char *const log_to_stderr[] = {"HA_LOGD=no", "HA_LOGFACILITY=none", "HA_LOGFILE=/dev/stderr",
                                      "HA_logfile=/dev/stderr", NULL};

static void make_arguments(const struct fence_agent *a, enum fence_agent_action action, char **argument)
{
        *argument++ = "-t";
        *argument++ = (char *)a->plugin;
        *argument++ = "-E";
        if (action == AGENT_OFF) {
                *argument++ = "-T";
                *argument++ = a->resets ? "reset" : "off";
                *argument++ = (char *)a->plug;
        } else {
                *argument++ = action == AGENT_LIST ? "-l" : "-S";
        }
        *argument = NULL;
}

int stonith_build_call(const struct fence_agent *a, enum fence_agent_action action, char *const *base,
                       struct stonith_call *ret_call)
{
        char **variable = ret_call->environment, *rest = NULL;

        make_arguments(a, action, ret_call->argument);
        while (*base)
                *variable++ = *base++;
        for (char *const *v = log_to_stderr; *v; v++)
                *variable++ = *v;
        text_copy(ret_call->text, sizeof(ret_call->text), a->input);
        for (char *line = strtok_r(ret_call->text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
                if (variable == ret_call->environment + STONITH_VARIABLES_MAX)
                        return -E2BIG;
                *variable++ = line;
        }
        *variable = NULL;
        return 0;
}

const char *stonith_find_error(const char *output)
{
        const char *error = strstr(output, "ERROR: "), *critical = strstr(output, "CRIT: ");
        const char *at = error && (!critical || error < critical) ? error : critical;

        if (!at)
                return NULL;
        at = strchr(at, ' ') + 1;
        /* Skip the timestamp that external plugins put before the message, as in "+Dec 27 20:58:25 ". */
        if (at[0] == '+' && strcspn(at, "\n") > strlen("+Mmm dd hh:mm:ss "))
                at += strlen("+Mmm dd hh:mm:ss ");
        return at;
}
