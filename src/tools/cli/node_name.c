/* Determines the local node's name for the `haven` commands that do not ask havend. */
#include "tools/cli/offline.h"

#include "base/text.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

bool cli_get_local_node_name(const struct arguments *a, const struct config *c, char node[NAME_SIZE])
{
        char host[HOST_NAME_MAX + 1] = "";

        gethostname(host, sizeof(host) - 1);
        const char *name = a->given[OPTION_NODE] ? a->value[OPTION_NODE] : host;
        int known = c ? config_find_node_by_hostname(c, name) : -1;
        if (known >= 0)
                return text_copy(node, NAME_SIZE, c->node[known].name);
        if (c && !a->given[OPTION_NODE]) {
                cli_fail("%s has no node that matches the host name '%s'; specify the node with -n", c->path,
                         name);
                return false;
        }
        if (strlen(host) >= NAME_SIZE)
                host[strcspn(host, ".")] = '\0';
        if (text_is_valid_name(name) && text_copy(node, NAME_SIZE, name))
                return true;
        cli_fail("'%s' is not a valid node name (up to 31 letters, digits, '.', '_' or '-'); specify "
                 "the node with -n",
                 name);
        return false;
}
