/* The interface to haven-commands, the "command host" process that starts the programs of checks.
 * haven-checker forks this process before dropping privileges.
 *
 * haven-checker cannot start the programs itself, because it runs with no_new_privs. Its children would
 * inherit that flag, and a program such as `ping` could not use its file capability. haven-commands runs as
 * the same unprivileged user and has no capabilities, but the programs that it starts can gain one file
 * capability, CAP_NET_RAW. haven-commands parses no external input. When haven-checker exits, haven-commands
 * kills all commands and exits too.
 *
 * To run a command, haven-checker sends a request with four descriptors: the command's standard input, output
 * and error, and a socket for the status. haven-checker cancels a command by closing its own end of the
 * status socket. The command's process group then gets SIGTERM, and SIGKILL one second later. Processes that
 * a command leaves behind are always killed.
 *
 * Commands with a `user` setting run under a separate haven-checker (CHECKER_AS_USERS_OPTION), whose command
 * host remains root so that it can switch users. That host runs any command that its checker requests. To
 * limit the risk, that checker opens no network connection, and reads only the output of its commands. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define COMMAND_REQUEST_MAX ((size_t)24 * 1024)

/* The header of a request to haven-commands to run a program. It is followed by `user_count` +
 * `argument_count` + `env_count` NUL-terminated strings, in the same SOCK_SEQPACKET packet. */
struct command_request {
        /* Identifies the check. A command is not started while an earlier one with the same key is still
         * running. */
        uint64_t key;
        uint16_t user_count;     /* 1 if USER or USER:GROUP follows; 0 to run as the checker's user. */
        uint16_t argument_count; /* The first argument is the absolute path of the program. */
        uint16_t env_count;      /* The complete environment, as NAME=VALUE strings. */
};

/* The descriptors that are passed to haven-commands with each request to run a program, in this order. */
enum command_fd { COMMAND_FD_STDIN, COMMAND_FD_STDOUT, COMMAND_FD_STDERR, COMMAND_FD_STATUS };
#define COMMAND_FD_COUNT (COMMAND_FD_STATUS + 1)

enum command_status_type {
        COMMAND_EXITED,          /* `value` is the status from waitpid(2). */
        COMMAND_NOT_RUN,         /* `value` is an errno. */
        COMMAND_ALREADY_RUNNING, /* Not run, because the previous command with this key has not exited. */
        /* Not run, because switching to the configured user failed; the cause is on standard error. */
        COMMAND_USER_SWITCH_FAILED,
        /* An interim status: the child has switched to the configured user. The final status follows
         * later. */
        COMMAND_USER_SWITCHED
};

struct command_status {
        int32_t type; /* An enum command_status_type. */
        int32_t value;
};

/* Forks haven-commands, the process that starts the programs of command checks. Returns the socket for
 * sending requests to it, or a negative errno. */
[[nodiscard]] int command_host_start(bool as_users);
