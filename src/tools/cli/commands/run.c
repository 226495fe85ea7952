/* `haven run`: runs a command only while a group runs on this node. When the group is about to stop, the
 * command is asked to terminate, and the group waits for it (src/daemon/core/group/run_commands.c). If
 * instead the node is about to lose its cluster lease (its permission to run groups), there is no time to
 * wait, so the command is killed before the lease expires. */
#include "tools/cli/run/run.h"
#include "tools/cli/local_role.h"

#include "api/library/run_commands.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Takes a shared lock on one byte of RUN_COMMANDS_LOCK_FILE, at an offset derived from the group's name.
 * havend delays stopping the group while this lock is held. Returns the descriptor that holds the lock, or
 * prints the reason and returns -1. */
static int take_group_stop_delay_lock(const struct run_context *r, const char *directory)
{
        struct flock lock = {
                .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = text_hash(r->name), .l_len = 1};
        char path[600];

        snprintf(path, sizeof(path), "%s/" RUN_COMMANDS_LOCK_FILE, directory);
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (fd != -1 && fcntl(fd, F_OFD_SETLK, &lock) == 0)
                return fd;
        if (errno == EACCES)
                cli_fail("'haven run' requires root. To run a command as another user: "
                         "haven run --user USER %s -- COMMAND",
                         r->name);
        else
                cli_fail("%s: %s", path, strerror(errno));
        if (fd != -1)
                close(fd);
        return -1;
}

/* Waits until the group is active on this node. Returns false if a signal ended the wait. */
static bool wait_for_group(struct run_context *r)
{
        for (;;) {
                int error = run_refresh_ownership(r);
                if (r->role.state == HAVEN_ACTIVE || error == -ENOENT)
                        /* If the group does not exist, stop waiting too. The caller checks the group again
                         * and reports the error. */
                        return true;
                run_wait_for_event(r, INSTANT_NEVER);
                if (run_was_interrupted(r))
                        return false;
        }
}

static int run_while_group_active(struct run_context *r, const char *directory, bool wait)
{
        if (wait && !wait_for_group(r))
                return CLI_PROGRAM_NOT_RUN;
        int lock = take_group_stop_delay_lock(r, directory);
        if (lock == -1)
                return CLI_PROGRAM_NOT_RUN;
        /* Check that the group is active only after taking the file lock that delays its stop. In the
         * opposite order, the group could stop between the check and the lock. */
        int error = run_refresh_ownership(r), status = CLI_PROGRAM_NOT_RUN;
        cli_report_role_error(directory, r->name, error);
        if (r->role.state == HAVEN_ACTIVE)
                status = run_supervise_command(r, directory);
        else if (!error && r->role.node[0] && run_node_has_lease(directory))
                status = run_report_conflict(r);
        close(lock);
        return status;
}

enum cli_status command_run(const struct command *command, const struct arguments *a)
{
        struct run_context r = {.name = a->positional[0], .child.argv = a->positional + 1};
        char directory[512];

        enum cli_status usage = run_parse_options(&r, command, a);
        if (usage != CLI_OK)
                return usage;
        if (a->positional[0][0] == '@')
                return command_usage_error(
                        command, "'%s' is not a group name; to run a command under a lock, use 'haven lock'",
                        a->positional[0]);
        if (!cli_get_run_dir(a->socket, directory, sizeof(directory)) || !run_context_open(&r, directory))
                return CLI_PROGRAM_NOT_RUN;
        int status = run_while_group_active(&r, directory, a->given[OPTION_WAIT_FOR_GROUP]);
        run_context_close(&r);
        return (enum cli_status)status;
}
