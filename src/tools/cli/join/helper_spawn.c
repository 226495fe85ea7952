/* Starts and stops the helper haven-join for `haven invite` and `haven join`, and prints the next steps for
 * the operator. */
#include "tools/cli/join/join.h"

#include "base/child/connect.h"
#include "state/paths.h"
#include "state/state_file.h"

#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

int join_start_helper(char *const *argv, int listening, pid_t *ret_pid)
{
        char program[PATH_SIZE];
        int error = path_find_program(argv[0], program);

        return error ? error : child_spawn_with_socket(program, argv, SOCK_STREAM, listening, ret_pid);
}

void join_stop_helper(int fd, pid_t pid)
{
        close(fd);
        waitpid(pid, NULL, 0);
}

bool join_has_persistent_state(void)
{
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        return state_load(CLI_STATE_DIR, &s, text) == 0 && s.valid;
}

void join_print_next_steps(bool init)
{
        bool systemd = access("/run/systemd/system", F_OK) == 0;

        printf("next, run on this node: %s%s\n", init ? "haven init && " : "",
               systemd ? "systemctl enable --now havend" : "havend");
}
