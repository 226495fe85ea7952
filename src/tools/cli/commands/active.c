/* `haven active`: reports whether a group runs on this node, by reading havend's status file through
 * libhaven. This file also implements the helper functions declared in local_role.h. */
#include "tools/cli/local_role.h"

#include "base/text.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

bool cli_get_run_dir(const char *socket, char *directory, size_t size)
{
        const char *slash = strrchr(socket, '/');

        if (!text_copy(directory, size, slash ? socket : ".")) {
                cli_fail(
                        "the path of the control socket is too long: %s; correct the -s option or $HAVEN_SOCKET",
                        socket);
                return false;
        }
        if (slash)
                directory[slash == socket ? 1 : slash - socket] = '\0';
        return true;
}

void cli_report_role_error(const char *directory, const char *group, int error)
{
        if (error == -ENOENT)
                cli_fail("group '%s' does not exist; 'haven status' lists the groups", group);
        /* Report that havend is not running only if stderr is a terminal. A cron job or timer may run this
         * command every minute, even on a node where havend is stopped, and should not fill the logs. */
        else if (error && isatty(STDERR_FILENO))
                cli_fail(
                        "havend is not running on this machine (checked in %s), so group %s is not active here",
                        directory, group);
}

enum cli_status command_active(const struct command *command, const struct arguments *a)
{
        char directory[512];
        struct haven_role role;
        struct haven *h;

        if (!cli_get_run_dir(a->socket, directory, sizeof(directory)))
                return CLI_FAILED;
        int error = haven_open(directory, &h);
        if (error)
                return cli_fail("%s: %s", directory, strerror(-error));
        error = haven_role(h, a->positional[0], &role);
        haven_close(h);
        cli_report_role_error(directory, a->positional[0], error);
        if (error)
                return error == -ENOENT ? CLI_USAGE : CLI_NO_DAEMON;
        cli_result_set("active", json_boolean(role.state == HAVEN_ACTIVE));
        cli_result_set("node", json_string(role.node));
        cli_result_set("error", json_string("the group is not running on this node"));
        return role.state == HAVEN_ACTIVE ? CLI_OK : CLI_FAILED;
}
