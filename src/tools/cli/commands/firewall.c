/* `haven firewall`: prints the firewall rules for one node, which firewall_rules.c generates. */
#include "tools/cli/firewall_rules.h"
#include "tools/cli/offline.h"

enum cli_status command_firewall(const struct command *command, const struct arguments *a)
{
        char node[NAME_SIZE];

        if (a->given[OPTION_REMOVE]) {
                firewall_print_removal(stdout);
                return CLI_OK;
        }
        struct config *c = cli_load_config(a);
        if (!c || !cli_get_local_node_name(a, c, node)) {
                config_free(c);
                return CLI_FAILED;
        }
        int self = config_find_node(c, node);
        enum cli_status status = CLI_OK;
        if (self == -1)
                status = cli_fail("%s has no node '%s'; specify the node with -n", c->path, node);
        else
                firewall_print_rules(c, self, stdout);
        config_free(c);
        return status;
}
