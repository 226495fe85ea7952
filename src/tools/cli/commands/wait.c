/* `haven wait`: parses the condition from the arguments, and waits until the cluster reaches that state
 * (goal.h). */
#include "tools/cli/goal.h"

#include "base/text.h"

#include <string.h>

static const struct {
        const char *object, *state;
        enum goal_type kind;
} wait_conditions[] = {
        {"quorum", NULL, GOAL_QUORUM},
        {"healthy", NULL, GOAL_HEALTHY},
        {"group", "started", GOAL_GROUP_STARTED},
        {"group", "stopped", GOAL_GROUP_STOPPED},
        {"node", "online", GOAL_NODE_ONLINE},
        {"node", "standby", GOAL_NODE_STANDBY},
        {"node", "offline", GOAL_NODE_OFFLINE},
};

static bool parse_goal(const struct arguments *a, struct goal *goal)
{
        for (size_t i = 0; i < ARRAY_SIZE(wait_conditions); i++) {
                const char *state = wait_conditions[i].state;
                if (strcmp(a->positional[0], wait_conditions[i].object) != 0 ||
                    (state && (a->count < 3 || strcmp(a->positional[2], state) != 0)))
                        continue;
                goal->type = wait_conditions[i].kind;
                if (!state)
                        return a->count == 1;
                *(strcmp(a->positional[0], "group") == 0 ? &goal->group : &goal->node) = a->positional[1];
                if (goal->type != GOAL_GROUP_STARTED || a->count == 3)
                        return a->count == 3;
                goal->node = a->positional[a->count - 1];
                return a->count == 5 && strcmp(a->positional[3], "on") == 0;
        }
        return false;
}

enum cli_status command_wait(const struct command *command, const struct arguments *a)
{
        struct goal goal = {0};
        span timeout;

        if (!parse_goal(a, &goal))
                return command_usage_error(
                        command,
                        "expected 'group GROUP started [on NODE]', 'group GROUP stopped', 'node NODE online|standby|offline', 'quorum' or 'healthy'");
        enum cli_status status = goal_parse_timeout(command, a, &timeout);
        return status == CLI_OK ? goal_wait(&goal, a->socket, timeout) : status;
}
