/* haven-commands, the "command host" process that starts the programs of checks. haven-checker forks it
 * before dropping privileges.
 *
 * haven-checker runs with no_new_privs, which its children would inherit, so that `ping` could not use its
 * file capability. haven-commands runs as the same unprivileged user and has no capabilities. However, the
 * programs that it starts can gain CAP_NET_RAW, and only that, from their file. It parses no external input.
 * It exits when haven-checker does, and kills all commands.
 *
 * To run a command, haven-checker sends a request with four descriptors: the command's standard input, output
 * and error, and a socket for the status. Closing the other end of the status socket cancels the command: its
 * process group gets SIGTERM, and SIGKILL one second later. Processes that a command leaves behind are always
 * killed.
 *
 * Commands with a `user` setting have their own checker (CHECKER_AS_USERS), whose command host remains root.
 * That checker opens no network connection, and reads only the output of its commands. The host runs any
 * command that this checker requests. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COMMAND_REQUEST_MAX ((size_t)24 * 1024)

/* The header of a request. It is followed by `users` + `arguments` + `settings` NUL-terminated strings, in
 * the same SOCK_SEQPACKET packet. */
struct command_request {
        uint64_t key;       /* Only one command per key runs at a time. */
        uint16_t users;     /* 1 if USER or USER:GROUP follows; 0 to run as the checker's user. */
        uint16_t arguments; /* The first argument is the absolute path of the program. */
        uint16_t settings;  /* The complete environment, as NAME=VALUE strings. */
};

/* The descriptors that accompany a request, in this order. */
enum command_fd { COMMAND_INPUT, COMMAND_OUTPUT, COMMAND_ERRORS, COMMAND_STATUS };
#define COMMAND_FDS (COMMAND_STATUS + 1)

enum command_end {
        COMMAND_ENDED,       /* `value` is the status from waitpid(2). */
        COMMAND_NOT_RUN,     /* `value` is an errno. */
        COMMAND_STILL_THERE, /* Not run, because the previous command with this key has not exited. */
        COMMAND_NO_USER,     /* Not run as the user; the cause was written to standard error. */
        COMMAND_USER_ENTERED /* The user lookup has finished. Another status follows. */
};

struct command_status {
        int32_t end; /* An enum command_end. */
        int32_t value;
};

/* Forks the command host. Returns the socket for requests, or a negative errno. */
int command_host_start(bool as_users);
