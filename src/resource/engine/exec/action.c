/* Runs a command for a resource, captures its output and enforces its time limit, without blocking
 * haven-core's event loop. */
#include "resource/engine/exec/action.h"

#include "base/child/child.h"
#include "base/cleanup.h"
#include "base/handle.h"
#include "base/redact.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OUTPUT_SIZE      8192
#define OUTPUT_HEAD_SIZE 4096 /* The start of the output is always kept, because status checks parse it. */
#define OUTPUT_TAIL_SIZE 1024 /* How many bytes from the end of the output appear in messages. */

enum termination_stage { STAGE_RUNNING, STAGE_SIGTERM_SENT, STAGE_SIGKILL_SENT };

struct action {
        struct child *child; /* NULL once the command has exited. */
        int pipe;
        struct loop_watch *output_watch;
        struct loop_timer *timer;
        enum termination_stage stage;
        bool timed_out;
        bool aborted;
        action_done_fn *on_done;
        void *user;
        size_t used;
        char output[OUTPUT_SIZE + 1];
};

/* Reads the available output. Returns false at end of file or on an error. */
static bool read_output(struct action *a)
{
        const size_t half = (OUTPUT_SIZE - OUTPUT_HEAD_SIZE) / 2;

        /* Limit the number of reads, so that a command that prints continuously cannot block the event
         * loop. */
        for (int i = 0; i < 16; i++) {
                if (a->used == OUTPUT_SIZE) {
                        memmove(a->output + OUTPUT_HEAD_SIZE, a->output + OUTPUT_SIZE - half, half);
                        a->used = OUTPUT_HEAD_SIZE + half;
                }
                ssize_t n = read(a->pipe, a->output + a->used, OUTPUT_SIZE - a->used);
                if (n == -1)
                        return errno == EAGAIN || errno == EINTR;
                if (n == 0)
                        return false;
                a->used += (size_t)n;
        }
        return true;
}

static void on_readable(void *user, int events)
{
        struct action *a = user;

        if (!read_output(a)) {
                loop_watch_free(a->output_watch);
                a->output_watch = nullptr;
        }
}

static void format_output_tail(const struct action *a, char text[static OUTPUT_TAIL_SIZE + 1])
{
        const char *from = a->used > OUTPUT_TAIL_SIZE ? a->output + a->used - OUTPUT_TAIL_SIZE : a->output;
        size_t n = 0;

        while (from != a->output && ((unsigned char)*from & 0xC0) == 0x80)
                from++; /* Skip the rest of a truncated UTF-8 character. */

        for (; *from; from++) {
                bool blank = isspace((unsigned char)*from) || iscntrl((unsigned char)*from);
                if (blank && (n == 0 || text[n - 1] == ' '))
                        continue;
                text[n++] = blank ? ' ' : *from;
        }
        while (n > 0 && text[n - 1] == ' ')
                n--;
        text[n] = '\0';
        redact_secrets(text_sanitize(text));
}

static void finish_action(struct action *a, int status)
{
        char shown[OUTPUT_TAIL_SIZE + 1], how[CHILD_STATUS_TEXT_SIZE], text[ACTION_TEXT_SIZE];
        struct action_result result = {.status = status,
                                       .timed_out = a->timed_out,
                                       .aborted = a->aborted,
                                       .killed = a->stage == STAGE_SIGKILL_SENT,
                                       .output = a->output};

        read_output(a);
        a->output[a->used] = '\0';
        format_output_tail(a, shown);
        if (status == -1)
                text_copy(how, sizeof(how), "did not exit even after SIGKILL");
        else if (a->timed_out)
                text_copy(how, sizeof(how), "timed out");
        else
                child_status_phrase(status, how);
        text_format(text, sizeof(text), "%s%s%s", how, shown[0] ? ": " : "", shown);
        result.text = text;
        result.output_tail = shown;
        a->on_done(a->user, &result);
        action_free(a);
}

static void on_process_exit(void *user, int status)
{
        struct action *a = user;

        a->child = nullptr;
        finish_action(a, status == CHILD_STATUS_UNKNOWN ? -1 : status);
}

/* Signals the command's process group, to reach the children of a shell as well. */
static void signal_process_group(const struct action *a, int signal_number)
{
        if (a->child)
                child_signal(a->child, signal_number);
}

static void escalate_termination(struct action *a)
{
        switch (a->stage) {
        case STAGE_RUNNING:
                a->stage = STAGE_SIGTERM_SENT;
                signal_process_group(a, SIGTERM);
                break;
        case STAGE_SIGTERM_SENT:
                a->stage = STAGE_SIGKILL_SENT;
                signal_process_group(a, SIGKILL);
                break;
        case STAGE_SIGKILL_SENT: /* The command has survived SIGKILL, so it is stuck in the kernel. Stop waiting for it. */
                finish_action(a, -1);
                return;
        }
        loop_timer_set(a->timer, ACTION_KILL_GRACE);
}

static void on_timeout(void *user)
{
        struct action *a = user;

        if (a->stage == STAGE_RUNNING)
                a->timed_out = true;
        escalate_termination(a);
}

static int spawn_command(struct action *a, uv_loop_t *loop, const struct action_request *want)
{
        int pipes[2];

        if (pipe2(pipes, O_CLOEXEC) == -1)
                return -errno;
        a->pipe = pipes[0];
        fcntl(a->pipe, F_SETFL, O_NONBLOCK);
        const struct child_setup setup = {.loop = loop,
                                          .argv = want->argv,
                                          .environment = want->env,
                                          .stdin_fd = -1,
                                          .output_fd = pipes[1],
                                          .extra_fd = -1,
                                          .containment = &(struct child_containment){.cgroup = want->cgroup},
                                          .on_exit = on_process_exit,
                                          .user = a};
        int error = child_start(&setup, &a->child);
        close(pipes[1]);
        if (error)
                return error;
        a->timer = loop_timer_new(loop, on_timeout, a);
        a->output_watch = loop_watch_new(loop, a->pipe, UV_READABLE, on_readable, a);
        if (a->timer && a->output_watch)
                return 0;
        signal_process_group(a, SIGKILL);
        return -ENOMEM;
}

int action_run(uv_loop_t *loop, const struct action_request *want, action_done_fn *on_done, void *user,
               struct action **ret_action)
{
        struct action *a = calloc(1, sizeof(*a));
        int error;

        if (!a)
                return -ENOMEM;
        a->pipe = -1;
        a->on_done = on_done;
        a->user = user;
        error = spawn_command(a, loop, want);
        if (error) {
                action_free(a);
                return error;
        }
        if (want->timeout.us > 0)
                loop_timer_set(a->timer, want->timeout);
        *ret_action = a;
        return 0;
}

bool action_succeeded(const struct action_result *result)
{
        return result->status == 0 && !result->timed_out && !result->aborted;
}

void action_terminate(struct action *a)
{
        if (a->stage != STAGE_RUNNING)
                return;
        a->aborted = true;
        escalate_termination(a);
}

void action_kill(struct action *a)
{
        action_terminate(a);
        if (a->stage == STAGE_SIGTERM_SENT)
                escalate_termination(a);
}

void action_free(struct action *a)
{
        if (!a)
                return;
        loop_watch_free(a->output_watch);
        loop_timer_free(a->timer);
        cleanup_close(&a->pipe);
        if (a->child)
                child_detach(a->child);
        free(a);
}
