/* Health checks that run a program. These are the user's commands, in any of the three supported styles, and
 * the helpers haven-look (local checks) and haven-look-postgresql and haven-look-mysql (databases).
 *
 * This code runs in haven-checker. A separate process starts the program (runner/command_host.h). This file
 * reads a bounded amount of the program's output and evaluates its exit status. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "monitor/check/helpers/sql_probe.h"
#include "monitor/check/probe.h"
#include "monitor/check/protocol.h"
#include "monitor/check/runner/command_host.h"
#include "monitor/check/types/command/history.h"
#include "monitor/check/types/command/request.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Bytes that are kept of a command's standard output, and of its standard error. */
#define CAPTURED_OUTPUT_SIZE_MAX ((size_t)64 * 1024)
/* A check command that prints this many bytes is assumed to be printing endlessly, and the probe fails. */
#define RUNAWAY_OUTPUT_SIZE ((size_t)16 * 1024 * 1024)
#define READS_PER_ITERATION 16

/* The standard output or standard error of a command. */
struct output_stream {
        uv_poll_t poll;
        int fd;     /* -1 if the stream is not used. */
        char *text; /* The first CAPTURED_OUTPUT_SIZE_MAX bytes, or NULL if nothing has arrived. */
        size_t length, capacity;
};

struct probe {
        /* Results of earlier probes. A command that was written for the monitoring daemon mon(8) receives
         * them in its environment. NULL for other commands. */
        struct command_history *history;
        const struct config_check *check;
        struct output_stream stdout_stream; /* Standard output, which has the result. */
        /* Standard error, which has warnings and the errors of a broken command. */
        struct output_stream stderr_stream;
        int settings_fd; /* Socket for sending a database helper its settings, or -1. */
        int socket;
        uv_poll_t status_poll;
        bool user_lookup_pending; /* The lookup of the configured user has not finished yet. */
        int handles;              /* Open libuv handles. The probe is freed with the last one. */
        size_t bytes;             /* Total size of the output. */
        probe_done_fn *on_done;
        void *user;
};

/* --- Ending a probe --- */

static void on_closed(uv_handle_t *handle)
{
        struct probe *p = handle->data;

        if (--p->handles > 0)
                return;
        free(p->stdout_stream.text);
        free(p->stderr_stream.text);
        free(p);
}

static void stream_close(struct output_stream *s)
{
        if (s->fd == -1)
                return;
        uv_close((uv_handle_t *)&s->poll, on_closed);
        close(s->fd);
}

static void probe_free(struct probe *p)
{
        stream_close(&p->stdout_stream);
        stream_close(&p->stderr_stream);
        cleanup_close(&p->settings_fd);
        uv_close((uv_handle_t *)&p->status_poll, on_closed);
        close(p->socket); /* Closing the socket cancels the command if it is still running. */
}

static void finish_probe(struct probe *p, const struct probe_result *result)
{
        probe_done_fn *on_done = p->on_done;
        void *user = p->user;

        probe_free(p);
        on_done(user, result);
}

static bool is_sql_check(const struct probe *p)
{
        return p->check->type == CHECK_POSTGRESQL || p->check->type == CHECK_MYSQL;
}

static bool output_starts_with(const struct output_stream *s, const char *line)
{
        return s->length > 0 && text_starts_with(s->text, line);
}

/* Returns true if the database helper has reported that it is connected to the server. The helper prints the
 * line SQL_PROBE_CONNECTED_LINE for this, before it prints its result. */
static bool is_sql_helper_connected(const struct probe *p)
{
        return is_sql_check(p) && output_starts_with(&p->stdout_stream, SQL_PROBE_CONNECTED_LINE);
}

/* Stores the first non-empty line of `text` in `result`, without trailing spaces. Returns false if there is
 * none. */
static bool set_message_from_line(const char *text, struct probe_result *result)
{
        size_t n;

        text += strspn(text, "\r\n");
        n = strcspn(text, "\r\n");
        while (n > 0 && text[n - 1] == ' ')
                n--;
        probe_set_message(result, "%.*s", (int)n, text);
        return n > 0;
}

/* Stores the first line of the command's standard output in `result`, as the message for the operator. If there is
 * no such line, uses standard error instead. That fallback is skipped if the command's output is a load
 * balancing weight, because an error message must not be parsed as a weight. */
static void set_message_from_output(const struct probe *p, struct probe_result *result)
{
        const char *answer = p->stdout_stream.length == 0 ? "" : p->stdout_stream.text;
        bool weighs = p->check->type == CHECK_COMMAND && p->check->command.weight;

        if (!set_message_from_line(is_sql_helper_connected(p) ? answer + strlen(SQL_PROBE_CONNECTED_LINE)
                                                              : answer,
                                   result) &&
            !weighs && p->stderr_stream.length > 0)
                set_message_from_line(p->stderr_stream.text, result);
}

/* Converts the exit status of a Nagios plugin to a reason code
 * (https://www.monitoring-plugins.org/doc/guidelines.html). Status 1 is a warning. Status 3 means that the
 * plugin itself has failed, not the service. */
static enum probe_reason reason_from_nagios_status(const struct check_command *command, int status)
{
        switch (status) {
        case 0: return REASON_OK;
        case 1: return command->warning == WARNING_IS_SUCCESS ? REASON_OK : REASON_THRESHOLD;
        case 3: return REASON_LOCAL_ERROR;
        default: return REASON_COMMAND_FAILED;
        }
}

/* Converts the exit status of haven-look, the helper for local checks (helpers/local_probe.c), to a reason
 * code. */
static enum probe_reason reason_from_local_helper(int status)
{
        switch (status) {
        case 0: return REASON_OK;
        case 1: return REASON_THRESHOLD;
        case 2: return REASON_MISSING;
        case 4: return REASON_MISMATCH;
        default: return REASON_LOCAL_ERROR;
        }
}

/* Converts the exit status of a database helper to a reason code. The helper exits with SQL_PROBE_EXIT_BASE
 * plus the reason code (helpers/sql_probe.h). */
static enum probe_reason reason_from_sql_helper(int status)
{
        return status >= SQL_PROBE_EXIT_BASE && status < SQL_PROBE_EXIT_BASE + PROBE_REASON_COUNT
                       ? (enum probe_reason)(status - SQL_PROBE_EXIT_BASE)
                       : REASON_LOCAL_ERROR;
}

static enum probe_reason reason_from_exit_status(const struct config_check *c, int status)
{
        switch (c->type) {
        case CHECK_COMMAND: break;
        case CHECK_POSTGRESQL:
        case CHECK_MYSQL: return reason_from_sql_helper(status);
        default: return reason_from_local_helper(status);
        }
        if (c->command.style == COMMAND_NAGIOS)
                return reason_from_nagios_status(&c->command, status);
        return status == 0 ? REASON_OK : REASON_COMMAND_FAILED;
}

static void evaluate_exit_status(struct probe *p, int status, struct probe_result *result)
{
        const struct config_check *c = p->check;

        if (WIFSIGNALED(status)) {
                result->reason = REASON_KILLED;
                result->detail = WTERMSIG(status);
        } else if (is_sql_check(p) && WEXITSTATUS(status) == SQL_PROBE_EXIT_BASE + SQL_PROBE_OTHER_RESULT) {
                result->reason = REASON_MISMATCH;
                result->detail = 1;
        } else {
                result->reason = reason_from_exit_status(c, WEXITSTATUS(status));
                result->detail = result->reason == REASON_COMMAND_FAILED ? WEXITSTATUS(status) : 0;
        }
        set_message_from_output(p, result);
        if (p->history != nullptr)
                command_history_add(p->history, c, result->reason == REASON_OK, result->message,
                                    p->stdout_stream.text);
}

/* --- Reading the output --- */

static bool append_output(struct output_stream *s, const char *bytes, size_t n)
{
        size_t take = n < CAPTURED_OUTPUT_SIZE_MAX - s->length ? n : CAPTURED_OUTPUT_SIZE_MAX - s->length;

        if (!ARRAY_RESERVE(s->text, s->capacity, s->length + take + 1))
                return false;
        for (size_t i = 0; i < take; i++)
                s->text[s->length + i] = bytes[i] == '\0' ? '?' : bytes[i];
        s->length += take;
        s->text[s->length] = '\0';
        return true;
}

/* Reads once from the stream. Returns true if more data may be available. */
static bool read_stream_once(struct probe *p, struct output_stream *s)
{
        static char bytes[64 * 1024];
        ssize_t n = read(s->fd, bytes, sizeof(bytes));

        if (n > 0 && append_output(s, bytes, (size_t)n)) {
                p->bytes += (size_t)n;
                return true;
        }
        if (n == 0)
                /* End of file. Stop polling the stream, but do not end the probe, because the command may
                 * have closed the stream and still be running. */
                uv_poll_stop(&s->poll);
        return false;
}

static void drain_stream(struct probe *p, struct output_stream *s)
{
        while (s->fd != -1 && p->bytes < RUNAWAY_OUTPUT_SIZE && read_stream_once(p, s))
                ;
}

/* Sends the database helper its settings, which include the password. This is called when the helper has
 * printed SQL_PROBE_READY_LINE, which means that other processes cannot read its memory. A send error is
 * ignored, because the helper then fails and its exit status reports that. */
static void send_sql_settings(struct probe *p)
{
        static struct command_request_buffer r; /* Too large for the stack. */

        command_build_sql_settings(p->check, &r);
        if (r.used <= sizeof(r.bytes))
                (void)!send(p->settings_fd, r.bytes, r.used, MSG_DONTWAIT | MSG_NOSIGNAL);
        explicit_bzero(r.bytes, sizeof(r.bytes));
        cleanup_close(&p->settings_fd);
        p->stdout_stream.length = 0;
}

static void on_output(uv_poll_t *poll, int status, int events)
{
        struct probe *p = poll->data;
        struct output_stream *s = poll == &p->stdout_stream.poll ? &p->stdout_stream : &p->stderr_stream;
        struct probe_result e = {.reason = REASON_BAD_RESPONSE};

        for (int i = 0; i < READS_PER_ITERATION && p->bytes < RUNAWAY_OUTPUT_SIZE && read_stream_once(p, s);
             i++)
                ;
        if (p->settings_fd != -1 && output_starts_with(&p->stdout_stream, SQL_PROBE_READY_LINE))
                send_sql_settings(p);
        if (p->bytes < RUNAWAY_OUTPUT_SIZE)
                return;
        probe_set_message(&e, "the command printed more than %zu MiB of output",
                          RUNAWAY_OUTPUT_SIZE / 1024 / 1024);
        finish_probe(p, &e);
}

/* Explains why a script could not be executed: it has no #! line (a shell would still run it), or its
 * interpreter is missing. The errno alone is misleading in both cases. */
static void explain_exec_failure(const struct probe *p, struct probe_result *result)
{
        char **argv = p->check->type == CHECK_COMMAND ? p->check->command.argv : nullptr;

        if (result->detail == ENOEXEC)
                probe_set_message(result, "the script has no interpreter line such as #!/bin/sh");
        else if (result->detail == ENOENT && argv && access(argv[0], F_OK) == 0)
                probe_set_message(result, "the script exists, but the interpreter in its #! line does not");
}

static void on_command_status(uv_poll_t *poll, int poll_status, int events)
{
        struct probe *p = poll->data;
        /* The default status, which remains if haven-commands has exited without a reply. */
        struct command_status status = {.type = COMMAND_NOT_RUN, .value = ECHILD};
        struct probe_result e = {0};

        if (recv(p->socket, &status, sizeof(status), MSG_DONTWAIT) == -1 && errno == EAGAIN)
                return;
        switch ((enum command_status_type)status.type) {
        case COMMAND_EXITED:
                drain_stream(p, &p->stdout_stream);
                drain_stream(p, &p->stderr_stream);
                evaluate_exit_status(p, status.value, &e);
                break;
        case COMMAND_ALREADY_RUNNING:
                e.reason = REASON_COMMAND_TIMEOUT;
                probe_set_message(
                        &e, "the previous run of the check command is still running and cannot be killed");
                break;
        case COMMAND_USER_SWITCHED: p->user_lookup_pending = false; return;
        case COMMAND_USER_SWITCH_FAILED:
                drain_stream(p, &p->stdout_stream);
                drain_stream(p, &p->stderr_stream);
                e.reason = REASON_LOCAL_ERROR;
                if (p->stdout_stream.length + p->stderr_stream.length > 0)
                        set_message_from_line(p->stderr_stream.length > 0 ? p->stderr_stream.text
                                                                          : p->stdout_stream.text,
                                              &e);
                break;
        case COMMAND_NOT_RUN:
                e.reason = REASON_LOCAL_ERROR;
                e.detail = status.value;
                explain_exec_failure(p, &e);
                break;
        }
        finish_probe(p, &e);
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        if (p->user_lookup_pending) {
                ret_result->reason = REASON_LOCAL_ERROR;
                probe_set_message(
                        ret_result,
                        "the lookup of user %s did not finish within the timeout; check the name service",
                        p->check->command.user);
                probe_free(p);
                return;
        }
        ret_result->reason = !is_sql_check(p)             ? REASON_COMMAND_TIMEOUT
                             : is_sql_helper_connected(p) ? REASON_RESPONSE_TIMEOUT
                                                          : REASON_CONNECT_TIMEOUT;
        set_message_from_output(p, ret_result);
        if (p->history != nullptr)
                command_history_add(p->history, p->check, false, ret_result->message, p->stdout_stream.text);
        probe_free(p);
}

/* --- Starting a probe --- */

static int send_request_to_command_host(int to, const struct command_request_buffer *r,
                                        const int fd[static COMMAND_FD_COUNT])
{
        union {
                char space[CMSG_SPACE(COMMAND_FD_COUNT * sizeof(int))];
                struct cmsghdr align;
        } control = {0};
        struct iovec part = {.iov_base = (void *)r, .iov_len = command_request_size(r)};
        struct msghdr m = {.msg_iov = &part,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};
        struct cmsghdr *c = CMSG_FIRSTHDR(&m);

        if (part.iov_len > COMMAND_REQUEST_MAX)
                return -E2BIG;
        c->cmsg_level = SOL_SOCKET;
        c->cmsg_type = SCM_RIGHTS;
        c->cmsg_len = CMSG_LEN(COMMAND_FD_COUNT * sizeof(int));
        memcpy(CMSG_DATA(c), fd, COMMAND_FD_COUNT * sizeof(int));
        return sendmsg(to, &m, MSG_DONTWAIT | MSG_NOSIGNAL) == -1 ? -errno : 0;
}

/* Creates the command's standard input, output and error, and the socket for its exit status. `theirs`
 * receives the ends to pass to haven-commands. `ours` receives this process's end of each, or -1 if there is
 * none. */
static int open_command_fds(const struct probe *p, int theirs[static COMMAND_FD_COUNT],
                            int ours[static COMMAND_FD_COUNT])
{
        /* For a command in the style of mon(8), merge standard error into standard output, as mon does. */
        bool joined = p->history != nullptr;
        int two[2];

        for (size_t i = 0; i < COMMAND_FD_COUNT; i++)
                theirs[i] = ours[i] = -1;
        if (is_sql_check(p)) {
                if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, two) == -1)
                        return -errno;
                ours[COMMAND_FD_STDIN] = two[0];
                theirs[COMMAND_FD_STDIN] = two[1];
        } else {
                theirs[COMMAND_FD_STDIN] = open("/dev/null", O_RDONLY | O_CLOEXEC);
        }
        for (int i = COMMAND_FD_STDOUT; i <= COMMAND_FD_STDERR - joined; i++) {
                if (pipe2(two, O_CLOEXEC) == -1)
                        return -errno;
                ours[i] = two[0];
                theirs[i] = two[1];
                if (fcntl(two[0], F_SETFL, O_NONBLOCK) == -1)
                        return -errno;
        }
        if (joined)
                theirs[COMMAND_FD_STDERR] = fcntl(theirs[COMMAND_FD_STDOUT], F_DUPFD_CLOEXEC, 3);
        if (theirs[COMMAND_FD_STDIN] == -1 || theirs[COMMAND_FD_STDERR] == -1 ||
            socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, two) == -1)
                return -errno;
        ours[COMMAND_FD_STATUS] = two[0];
        theirs[COMMAND_FD_STATUS] = two[1];
        return 0;
}

static void close_command_fds(const int fd[static COMMAND_FD_COUNT])
{
        for (size_t i = 0; i < COMMAND_FD_COUNT; i++)
                if (fd[i] != -1)
                        close(fd[i]);
}

/* Asks haven-commands to start the command, and stores the local ends of its descriptors in the probe. */
static int spawn_command(struct probe *p, const struct probe_context *context)
{
        static struct command_request_buffer r; /* Too large for the stack. */
        int theirs[COMMAND_FD_COUNT], ours[COMMAND_FD_COUNT];
        int e = open_command_fds(p, theirs, ours);

        command_build_request(p->check, p->history, context->directory, &r);
        if (e == 0)
                e = send_request_to_command_host(context->command_host_fd, &r, theirs);
        close_command_fds(theirs);
        if (e != 0) {
                close_command_fds(ours);
                return e;
        }
        p->settings_fd = ours[COMMAND_FD_STDIN];
        p->stdout_stream.fd = ours[COMMAND_FD_STDOUT];
        p->stderr_stream.fd = ours[COMMAND_FD_STDERR];
        p->socket = ours[COMMAND_FD_STATUS];
        return 0;
}

static void start_stream_polling(struct probe *p, struct output_stream *s, uv_loop_t *loop)
{
        if (s->fd == -1)
                return;
        uv_poll_init(loop, &s->poll, s->fd);
        s->poll.data = p;
        p->handles++;
        uv_poll_start(&s->poll, UV_READABLE, on_output);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p;
        int e;

        if (context->command_host_fd < 0)
                return context->command_host_fd;
        p = calloc(1, sizeof(*p));
        if (p == nullptr)
                return -ENOMEM;
        p->check = check;
        p->user_lookup_pending = checker_needs_user_switch(check);
        p->on_done = on_done;
        p->user = user;
        if (check->type == CHECK_COMMAND && check->command.style == COMMAND_MON)
                p->history = shared;
        e = spawn_command(p, context);
        if (e != 0) {
                free(p);
                /* haven-commands has exited. Stop the event loop so that haven-checker exits too, and
                 * haven-core restarts both processes. */
                if (e == -EPIPE) {
                        uv_stop(context->loop);
                        e = -ECHILD;
                }
                return e;
        }
        start_stream_polling(p, &p->stdout_stream, context->loop);
        start_stream_polling(p, &p->stderr_stream, context->loop);
        uv_poll_init(context->loop, &p->status_poll, p->socket);
        p->status_poll.data = p;
        p->handles++;
        uv_poll_start(&p->status_poll, UV_READABLE, on_command_status);
        *ret_probe = p;
        return 0;
}

const struct probe_ops probe_command = {.open = command_history_new,
                                        .close = command_history_free,
                                        .start = start_probe,
                                        .abort = abort_probe,
                                        .remove_check = command_history_remove,
                                        .runs_alone = true};
const struct probe_ops probe_local = {.start = start_probe, .abort = abort_probe, .runs_alone = true};
