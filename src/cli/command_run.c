/* `haven run`: a command that runs only while the group runs here. It is told to end when the group is to
 * leave, which waits for it (src/core/runs.c); and killed before the lease ends, which waits for nobody. */
#include "cli/here.h"
#include "cli/run.h"

#include "base/text.h"
#include "lib/runs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* A lock on the group: it does not stop as long as we have it. -1: it may not be had; it is said why. */
static int lock_group(const struct run *r, const char *directory)
{
        struct flock lock = {
                .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = text_id(r->name), .l_len = 1};
        char path[600];

        snprintf(path, sizeof(path), "%s/" RUNS_FILE, directory);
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

/* Until the group is here, or a signal comes: true, it is. */
static bool wait_for_group(struct run *r)
{
        for (;;) {
                int error = run_look(r);
                if (r->role.state == HAVEN_ACTIVE || error == -ENOENT)
                        return true; /* a name that is wrong is told by whoever looks next */
                run_await(r, INSTANT_NEVER);
                if (run_was_ended(r))
                        return false;
        }
}

static int run(struct run *r, const char *directory, bool wait)
{
        if (wait && !wait_for_group(r))
                return CLI_NOT_RUN;
        int lock = lock_group(r, directory);
        if (lock == -1)
                return CLI_NOT_RUN;
        /* asked once we have the lock: from now on it does not leave unseen */
        int error = run_look(r), status = CLI_NOT_RUN;
        here_say(directory, r->name, error);
        if (r->role.state == HAVEN_ACTIVE)
                status = run_command(r, directory);
        else if (!error && r->role.node[0] && run_node_has_lease(directory))
                status = run_conflict(r);
        close(lock);
        return status;
}

enum cli_status command_run(const struct command *command, const struct arguments *a)
{
        struct run r = {.name = a->word[0], .child.argv = a->word + 1};
        char directory[512];

        enum cli_status usage = run_take_options(&r, command, a);
        if (usage != CLI_DONE)
                return usage;
        if (a->word[0][0] == '@')
                return command_usage_error(
                        command, "'%s' is not a group name; to run a command under a lock, use 'haven lock'",
                        a->word[0]);
        if (!here_directory(a->socket, directory, sizeof(directory)) || !run_open(&r, directory))
                return CLI_NOT_RUN;
        int status = run(&r, directory, a->given[OPTION_WAIT]);
        run_close(&r);
        return (enum cli_status)status;
}
