/* The entry point of haven-join, the helper that does the network communication of `haven invite` and `haven
 * join`. It runs without privileges, and exits when the command that started it does. */
#include "tools/cli/join/protocol.h"

#include "base/child/sandbox.h"
#include "base/system/privilege.h"

#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

int main(int argc, char **argv)
{
        span duration;
        int error = sodium_init() == -1 ? -1 : sandbox_enter();

        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                fprintf(stderr, "haven-join: cannot drop privileges: %s\n",
                        privilege_explain_user_switch(error, cause));
                return EXIT_FAILURE;
        }
        /* Prevent other processes from reading the cluster key from this process's memory. */
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGPIPE, SIG_IGN);
        if (argc == 3 && strcmp(argv[1], "listen") == 0 && span_parse(argv[2], &duration) == 0)
                return join_run_server(duration);
        if (argc == 2 && strcmp(argv[1], "call") == 0)
                return join_run_client();
        fprintf(stderr, "haven-join is an internal helper of 'haven invite' and 'haven join'; do not run "
                        "it directly\n");
        return EXIT_FAILURE;
}
