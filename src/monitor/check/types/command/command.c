/* Health checks that run a program. These are the user's commands, in any of the three supported styles, and
 * the helpers haven-look (local checks) and haven-look-postgresql and haven-look-mysql (databases).
 *
 * This code runs in haven-checker. A separate process starts the program (runner/command_host.h). This file reads a
 * bounded amount of the program's output and evaluates its exit status. */
#include "monitor/check/types/command/history.h"
#include "monitor/check/types/command/request.h"
#include "monitor/check/helpers/sql_probe.h"
#include "monitor/check/protocol.h"
#include "monitor/check/probe.h"
#include "monitor/check/runner/command_host.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define OUTPUT_MAX ((size_t)64 * 1024) /* Output that is kept per stream. */
/* A command that prints this much is considered endless, and fails. */
#define ENDLESS      ((size_t)16 * 1024 * 1024)
#define READS_A_TURN 16

/* The standard output or standard error of a command. */
struct stream {
        uv_poll_t poll;
        int fd;     /* -1 if the stream is not used. */
        char *text; /* The first OUTPUT_MAX bytes, or NULL if nothing has arrived. */
        size_t n, room;
};

struct probe {
        /* Results of earlier probes, which a mon-style command receives in its environment. NULL for other
         * commands. */
        struct command_past *past;
        const struct config_check *check;
        struct stream answer;    /* Standard output, which has the result. */
        struct stream complaint; /* Standard error, which has warnings and the errors of a broken command. */
        int telling;             /* Socket for sending a database helper its settings, or -1. */
        int socket;
        uv_poll_t waiting;
        bool awaits_user; /* The lookup of the configured user has not finished yet. */
        int handles;      /* Open libuv handles. The probe is freed with the last one. */
        size_t bytes;     /* Total size of the output. */
        probe_done_fn *on_done;
        void *user;
};

/* --- Ending a probe --- */

static void on_closed(uv_handle_t *handle)
{
        struct probe *p = handle->data;

        if (--p->handles > 0)
                return;
        free(p->answer.text);
        free(p->complaint.text);
        free(p);
}

static void stream_close(struct stream *s)
{
        if (s->fd == -1)
                return;
        uv_poll_stop(&s->poll);
        close(s->fd);
        uv_close((uv_handle_t *)&s->poll, on_closed);
}

static void probe_free(struct probe *p)
{
        stream_close(&p->answer);
        stream_close(&p->complaint);
        if (p->telling != -1)
                close(p->telling);
        uv_poll_stop(&p->waiting);
        close(p->socket); /* Closing the socket cancels the command if it is still running. */
        uv_close((uv_handle_t *)&p->waiting, on_closed);
}

static void over(struct probe *p, const struct ending *e)
{
        probe_done_fn *on_done = p->on_done;
        void *user = p->user;

        probe_free(p);
        on_done(user, e);
}

static bool is_sql(const struct probe *p)
{
        return p->check->kind == CHECK_POSTGRESQL || p->check->kind == CHECK_MYSQL;
}

static bool begins_with(const struct stream *s, const char *line)
{
        return s->n > 0 && strncmp(s->text, line, strlen(line)) == 0;
}

/* Returns true if the database helper has reported that it is connected to the server. The helper prints the
 * line LOOK_CONNECTED for this, before it prints its result. */
static bool is_connected(const struct probe *p)
{
        return is_sql(p) && begins_with(&p->answer, LOOK_CONNECTED);
}

/* Stores the first non-empty line of `text` in `e`, without trailing spaces. Returns false if there is
 * none. */
static bool say_line(const char *text, struct ending *e)
{
        size_t n;

        text += strspn(text, "\r\n");
        n = strcspn(text, "\r\n");
        while (n > 0 && text[n - 1] == ' ')
                n--;
        ending_say(e, "%.*s", (int)n, text);
        return n > 0;
}

/* Stores the first line of the command's standard output in `e`, as the message for the operator. If there is
 * no such line, uses standard error instead. That fallback is skipped if the command's output is a load
 * balancing weight, because an error message must not be parsed as a weight. */
static void say_words(const struct probe *p, struct ending *e)
{
        const char *answer = p->answer.n == 0 ? "" : p->answer.text;
        bool weighs = p->check->kind == CHECK_COMMAND && p->check->command.weight;

        if (!say_line(is_connected(p) ? answer + strlen(LOOK_CONNECTED) : answer, e) && !weighs &&
            p->complaint.n > 0)
                say_line(p->complaint.text, e);
}

/* Converts the exit status of a Nagios plugin to a reason code
 * (https://www.monitoring-plugins.org/doc/guidelines.html). Status 1 is a warning. Status 3 means that the
 * plugin itself has failed, not the service. */
static enum reason reason_nagios(const struct check_command *k, int status)
{
        switch (status) {
        case 0: return REASON_WORKS;
        case 1: return k->warning == WARNING_WORKS ? REASON_WORKS : REASON_LIMIT;
        case 3: return REASON_LOCAL;
        default: return REASON_FAILED;
        }
}

/* Converts the exit status of haven-look (helpers/local_probe.c) to a reason code. */
static enum reason reason_look(int status)
{
        switch (status) {
        case 0: return REASON_WORKS;
        case 1: return REASON_LIMIT;
        case 2: return REASON_MISSING;
        default: return REASON_LOCAL;
        }
}

/* Converts the exit status of a database helper to a reason code. The helper exits with LOOK_STATUS plus the
 * reason code (helpers/sql_probe.h). */
static enum reason reason_sql(int status)
{
        return status >= LOOK_STATUS && status < LOOK_STATUS + REASONS ? (enum reason)(status - LOOK_STATUS)
                                                                       : REASON_LOCAL;
}

static enum reason reason_of(const struct config_check *c, int status)
{
        switch (c->kind) {
        case CHECK_COMMAND: break;
        case CHECK_POSTGRESQL:
        case CHECK_MYSQL: return reason_sql(status);
        default: return reason_look(status);
        }
        if (c->command.style == COMMAND_NAGIOS)
                return reason_nagios(&c->command, status);
        return status == 0 ? REASON_WORKS : REASON_FAILED;
}

static void judge(struct probe *p, int status, struct ending *e)
{
        const struct config_check *c = p->check;

        if (WIFSIGNALED(status)) {
                e->reason = REASON_KILLED;
                e->detail = WTERMSIG(status);
        } else {
                e->reason = reason_of(c, WEXITSTATUS(status));
                e->detail = e->reason == REASON_FAILED ? WEXITSTATUS(status) : 0;
        }
        say_words(p, e);
        if (p->past != NULL)
                command_past_add(p->past, c, e->reason == REASON_WORKS, e->said, p->answer.text);
}

/* --- Reading the output --- */

static bool keep(struct stream *s, const char *bytes, size_t n)
{
        size_t take = n < OUTPUT_MAX - s->n ? n : OUTPUT_MAX - s->n;

        if (s->n + take + 1 > s->room) {
                size_t room = s->n + take + 1 < 512 ? 512 : 2 * (s->n + take) + 1;
                char *text = realloc(s->text, room);
                if (text == NULL)
                        return false;
                s->text = text;
                s->room = room;
        }
        for (size_t i = 0; i < take; i++)
                s->text[s->n + i] = bytes[i] == '\0' ? '?' : bytes[i];
        s->n += take;
        s->text[s->n] = '\0';
        return true;
}

/* Reads once from the stream. Returns true if more data may be available. */
static bool read_some(struct probe *p, struct stream *s)
{
        static char bytes[64 * 1024];
        ssize_t n = read(s->fd, bytes, sizeof(bytes));

        if (n > 0 && keep(s, bytes, (size_t)n)) {
                p->bytes += (size_t)n;
                return true;
        }
        if (n == 0)
                /* End of file. Stop polling the stream, but do not end the probe, because the command may
                 * have closed the stream and still be running. */
                uv_poll_stop(&s->poll);
        return false;
}

static void read_rest(struct probe *p, struct stream *s)
{
        while (s->fd != -1 && p->bytes < ENDLESS && read_some(p, s))
                ;
}

/* Sends the database helper its settings, which include the password. This is called when the helper has
 * printed LOOK_READY, which means that other processes cannot read its memory. A send error is ignored,
 * because the helper then fails and its exit status reports that. */
static void tell(struct probe *p)
{
        static struct command_words r; /* Too large for the stack. */

        command_words_told(p->check, &r);
        if (r.n <= sizeof(r.bytes))
                (void)!send(p->telling, r.bytes, r.n, MSG_DONTWAIT | MSG_NOSIGNAL);
        explicit_bzero(r.bytes, sizeof(r.bytes));
        close(p->telling);
        p->telling = -1;
        p->answer.n = 0;
}

static void on_output(uv_poll_t *poll, int status, int events)
{
        struct probe *p = poll->data;
        struct stream *s = poll == &p->answer.poll ? &p->answer : &p->complaint;
        struct ending e = {.reason = REASON_BAD_ANSWER};

        for (int i = 0; i < READS_A_TURN && p->bytes < ENDLESS && read_some(p, s); i++)
                ;
        if (p->telling != -1 && begins_with(&p->answer, LOOK_READY))
                tell(p);
        if (p->bytes < ENDLESS)
                return;
        ending_say(&e, "the command printed more than %zu MiB of output", ENDLESS / 1024 / 1024);
        over(p, &e);
}

/* Explains why a script could not be executed: it has no #! line (a shell would still run it), or its
 * interpreter is missing. The errno alone is misleading in both cases. */
static void say_why_not_run(const struct probe *p, struct ending *e)
{
        char **argv = p->check->kind == CHECK_COMMAND ? p->check->command.argv : NULL;

        if (e->detail == ENOEXEC)
                ending_say(e, "the script has no interpreter line such as #!/bin/sh");
        else if (e->detail == ENOENT && argv && access(argv[0], F_OK) == 0)
                ending_say(e, "the script exists, but the interpreter in its #! line does not");
}

static void on_status(uv_poll_t *poll, int poll_status, int events)
{
        struct probe *p = poll->data;
        /* The default status, which remains if haven-commands has exited without a reply. */
        struct command_status status = {.end = COMMAND_NOT_RUN, .value = ECHILD};
        struct ending e = {0};

        if (recv(p->socket, &status, sizeof(status), MSG_DONTWAIT) == -1 && errno == EAGAIN)
                return;
        switch ((enum command_end)status.end) {
        case COMMAND_ENDED:
                read_rest(p, &p->answer);
                read_rest(p, &p->complaint);
                judge(p, status.value, &e);
                break;
        case COMMAND_STILL_THERE:
                e.reason = REASON_UNFINISHED;
                ending_say(&e, "the previous run of the check command is still running and cannot be killed");
                break;
        case COMMAND_USER_ENTERED: p->awaits_user = false; return;
        case COMMAND_NO_USER:
                read_rest(p, &p->answer);
                read_rest(p, &p->complaint);
                e.reason = REASON_LOCAL;
                if (p->answer.n + p->complaint.n > 0)
                        say_line(p->complaint.n > 0 ? p->complaint.text : p->answer.text, &e);
                break;
        case COMMAND_NOT_RUN:
                e.reason = REASON_LOCAL;
                e.detail = status.value;
                say_why_not_run(p, &e);
                break;
        }
        over(p, &e);
}

static void cut(struct probe *p, struct ending *ret_ending)
{
        if (p->awaits_user) {
                ret_ending->reason = REASON_LOCAL;
                ending_say(ret_ending,
                           "the lookup of user %s did not finish within the timeout; check the name service",
                           p->check->command.user);
                probe_free(p);
                return;
        }
        ret_ending->reason = !is_sql(p)        ? REASON_UNFINISHED
                             : is_connected(p) ? REASON_NO_ANSWER
                                               : REASON_NO_CONNECTION;
        say_words(p, ret_ending);
        if (p->past != NULL)
                command_past_add(p->past, p->check, false, ret_ending->said, p->answer.text);
        probe_free(p);
}

/* --- Starting a probe --- */

static int send_request(int to, const struct command_words *r, const int fd[static COMMAND_FDS])
{
        union {
                char space[CMSG_SPACE(COMMAND_FDS * sizeof(int))];
                struct cmsghdr align;
        } control = {0};
        struct iovec part = {.iov_base = (void *)r, .iov_len = command_words_size(r)};
        struct msghdr m = {.msg_iov = &part,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};
        struct cmsghdr *c = CMSG_FIRSTHDR(&m);

        if (part.iov_len > COMMAND_REQUEST_MAX)
                return -E2BIG;
        c->cmsg_level = SOL_SOCKET;
        c->cmsg_type = SCM_RIGHTS;
        c->cmsg_len = CMSG_LEN(COMMAND_FDS * sizeof(int));
        memcpy(CMSG_DATA(c), fd, COMMAND_FDS * sizeof(int));
        return sendmsg(to, &m, MSG_DONTWAIT | MSG_NOSIGNAL) == -1 ? -errno : 0;
}

/* Creates the command's descriptors in `theirs`. `ours` receives the other end of each, or -1 if there is
 * none. */
static int open_ends(const struct probe *p, int theirs[static COMMAND_FDS], int ours[static COMMAND_FDS])
{
        bool joined = p->past != NULL; /* mon reads standard output and standard error as one stream. */
        int two[2];

        for (size_t i = 0; i < COMMAND_FDS; i++)
                theirs[i] = ours[i] = -1;
        if (is_sql(p)) {
                if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, two) == -1)
                        return -errno;
                ours[COMMAND_INPUT] = two[0];
                theirs[COMMAND_INPUT] = two[1];
        } else {
                theirs[COMMAND_INPUT] = open("/dev/null", O_RDONLY | O_CLOEXEC);
        }
        for (int i = COMMAND_OUTPUT; i <= COMMAND_ERRORS - joined; i++) {
                if (pipe2(two, O_CLOEXEC) == -1)
                        return -errno;
                ours[i] = two[0];
                theirs[i] = two[1];
                if (fcntl(two[0], F_SETFL, O_NONBLOCK) == -1)
                        return -errno;
        }
        if (joined)
                theirs[COMMAND_ERRORS] = fcntl(theirs[COMMAND_OUTPUT], F_DUPFD_CLOEXEC, 3);
        if (theirs[COMMAND_INPUT] == -1 || theirs[COMMAND_ERRORS] == -1 ||
            socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, two) == -1)
                return -errno;
        ours[COMMAND_STATUS] = two[0];
        theirs[COMMAND_STATUS] = two[1];
        return 0;
}

static void close_all(const int fd[static COMMAND_FDS])
{
        for (size_t i = 0; i < COMMAND_FDS; i++)
                if (fd[i] != -1)
                        close(fd[i]);
}

/* Asks haven-commands to start the command, and stores the local ends of its descriptors in the probe. */
static int request(struct probe *p, const struct probe_house *house)
{
        static struct command_words r; /* Too large for the stack. */
        int theirs[COMMAND_FDS], ours[COMMAND_FDS];
        int e = open_ends(p, theirs, ours);

        command_words_of(p->check, p->past, house->directory, &r);
        if (e == 0)
                e = send_request(house->commands, &r, theirs);
        close_all(theirs);
        if (e != 0) {
                close_all(ours);
                return e;
        }
        p->telling = ours[COMMAND_INPUT];
        p->answer.fd = ours[COMMAND_OUTPUT];
        p->complaint.fd = ours[COMMAND_ERRORS];
        p->socket = ours[COMMAND_STATUS];
        return 0;
}

static void stream_watch(struct probe *p, struct stream *s, uv_loop_t *loop)
{
        if (s->fd == -1)
                return;
        uv_poll_init(loop, &s->poll, s->fd);
        s->poll.data = p;
        p->handles++;
        uv_poll_start(&s->poll, UV_READABLE, on_output);
}

static int begin(void *shared, const struct probe_house *house, const struct config_check *check,
                 probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p;
        int e;

        if (house->commands < 0)
                return house->commands;
        p = calloc(1, sizeof(*p));
        if (p == NULL)
                return -ENOMEM;
        p->check = check;
        p->awaits_user = check_names_user(check);
        p->on_done = on_done;
        p->user = user;
        if (check->kind == CHECK_COMMAND && check->command.style == COMMAND_MON)
                p->past = shared;
        e = request(p, house);
        if (e != 0) {
                free(p);
                /* haven-commands has exited. Stop the event loop so that haven-checker exits too, and
                 * haven-core restarts both processes. */
                if (e == -EPIPE) {
                        uv_stop(house->loop);
                        e = -ECHILD;
                }
                return e;
        }
        stream_watch(p, &p->answer, house->loop);
        stream_watch(p, &p->complaint, house->loop);
        uv_poll_init(house->loop, &p->waiting, p->socket);
        p->waiting.data = p;
        p->handles++;
        uv_poll_start(&p->waiting, UV_READABLE, on_status);
        *ret_probe = p;
        return 0;
}

static int open_command(const struct probe_house *house, void **ret_shared)
{
        return command_past_new((struct command_past **)ret_shared);
}

static void close_command(void *shared)
{
        command_past_free(shared);
}

static void forget(void *shared, const struct config_check *check)
{
        command_past_forget(shared, check);
}

const struct probe_kind probe_command = {
        .open = open_command, .close = close_command, .begin = begin, .cut = cut, .forget = forget};
const struct probe_kind probe_local = {.begin = begin, .cut = cut};
