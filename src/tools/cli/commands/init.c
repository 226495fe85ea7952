/* `haven init`: creates the persistent state of a node. */
#include "tools/cli/offline.h"

#include "state/state_file.h"
#include "tools/cli/json_result.h"

#include <errno.h>

enum cli_status command_init(const struct command *command, const struct arguments *a)
{
        const char *dir = a->given[OPTION_STATE_DIR] ? a->value[OPTION_STATE_DIR] : CLI_STATE_DIR;
        char node[NAME_SIZE];
        char text[STATE_ERROR_SIZE] = "";

        if (a->given[OPTION_FORCE] && a->given[OPTION_IF_MISSING])
                return command_usage_error(command, "--if-missing cannot be combined with --force");
        /* Errors are ignored, because the configuration may be written after `haven init`. */
        struct config *c = config_load(cli_default_config_path(), NULL, NULL);
        bool known = cli_get_local_node_name(a, c, node);
        config_free(c);
        if (!known)
                return CLI_FAILED;
        int error = state_init(dir, node, a->given[OPTION_FORCE], text);
        if (error == -EEXIST && a->given[OPTION_IF_MISSING]) {
                printf("%s is already initialized\n", dir);
                return CLI_OK;
        }
        if (error)
                return cli_fail("%s", text);
        cli_result_mark_changed();
        printf("initialized %s for node %s; start havend, or restart it if it is running\n", dir, node);
        return CLI_OK;
}
