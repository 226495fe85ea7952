/* Runs the on-change command in a background thread, and retries it until it succeeds. A marker file next to
 * the manifest exists while a run is due, so that a restart of haven-mirror does not lose the run. */
#include "mirror/replica/change_hook.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/mirror.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBLEM_CODE "mirror-on-change-failed"
#define POLL_MS      50
#define TIMEOUT_MS   300000
/* if changes never pause, the `on-change` command runs anyway after this multiple of its configured delay */
#define MAX_DELAY_FACTOR 15
#define RETRY_MIN_MS     10000
#define RETRY_MAX_MS     600000
#define OUTPUT_SIZE      160

struct change_hook {
        const struct mirror_settings *settings;
        char marker_path[sizeof(((struct mirror_settings *)0)->manifest) + 16];
        char command[MIRROR_COMMAND_BYTES_MAX], *argv[MIRROR_COMMAND_BYTES_MAX + 1];

        pthread_mutex_t lock; /* protects the following fields */
        pthread_cond_t cond;
        bool in_batch, overdue;
        /* times of the first and last change since the `on-change` command was last started; 0 if none */
        int64_t first_change_ms, last_change_ms;
        int64_t retry_ms; /* when to repeat a failed run; 0 if the last run succeeded */
};

/* --- Running the command --- */

/* The last line that the command has printed. */
struct last_output_line {
        char line[OUTPUT_SIZE];
        size_t used;
        bool ended;
};

static bool keep_last_output_line(void *user, const char *bytes, size_t n)
{
        struct last_output_line *o = user;

        for (size_t i = 0; i < n; i++) {
                bool separator = bytes[i] == '\n' || bytes[i] == '\r' || bytes[i] == '\0';

                if (!separator && o->ended)
                        o->used = 0;
                o->ended = separator;
                if (!separator && o->used < sizeof(o->line) - 1)
                        o->line[o->used++] = bytes[i];
        }
        o->line[o->used] = '\0';
        return true;
}

/* Runs in the child before exec. Resets the signal dispositions and the umask that haven-mirror has changed,
 * and makes the command get SIGTERM when haven-mirror exits. */
static void prepare_command(void)
{
        signal(SIGPIPE, SIG_DFL);
        signal(SIGIO, SIG_DFL);
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        umask(022);
}

static bool run_command(const struct change_hook *o, char *why, size_t size)
{
        struct last_output_line output = {0};
        char mirror[sizeof(o->settings->path) + 16], node[sizeof(o->settings->node) + 16];
        struct child_run run = {.argv = o->argv,
                                .env = (char *[]){CHILD_PATH_VARIABLE, "LANG=C.UTF-8", mirror, node, nullptr},
                                .limit = span_ms(TIMEOUT_MS),
                                .prepare = prepare_command,
                                .errors = true,
                                .on_output = keep_last_output_line,
                                .user = &output};
        size_t n = 0;

        text_format(mirror, sizeof(mirror), "HAVEN_MIRROR=%s", o->settings->path);
        text_format(node, sizeof(node), "HAVEN_NODE=%s", o->settings->node);
        int error = child_run(&run);
        if (error || run.exec_error)
                n = text_format(why, size, "cannot be started: %s",
                                strerror(error ? -error : run.exec_error));
        else if (run.status == -1)
                n = text_format(why, size, "was killed after %d minutes", TIMEOUT_MS / 60000);
        else if (WIFSIGNALED(run.status))
                n = text_format(why, size, "was terminated by signal %d", WTERMSIG(run.status));
        else if (run.status != 0)
                n = text_format(why, size, "failed with exit status %d", WEXITSTATUS(run.status));
        if (n > 0 && output.used > 0)
                text_format(why + n, size - n, ": %s", text_sanitize(output.line));
        return n == 0;
}

/* --- Scheduling --- */

static bool is_hook_run_due(const struct change_hook *o, int64_t now)
{
        if (o->overdue || o->in_batch)
                return o->overdue;
        return o->first_change_ms ? now - o->last_change_ms >= o->settings->options.on_change_delay_ms
                                  : now >= o->retry_ms;
}

static void wait_until_due(struct change_hook *o)
{
        pthread_mutex_lock(&o->lock);
        while (!o->first_change_ms && !o->retry_ms)
                pthread_cond_wait(&o->cond, &o->lock);
        while (!is_hook_run_due(o, mirror_now_ms())) {
                pthread_mutex_unlock(&o->lock);
                usleep(POLL_MS * 1000);
                pthread_mutex_lock(&o->lock);
        }
        o->first_change_ms = o->retry_ms = 0;
        o->overdue = false;
        pthread_mutex_unlock(&o->lock);
}

static void *run_hook_thread(void *user)
{
        struct change_hook *o = user;
        char why[OUTPUT_SIZE + 64];

        for (int64_t pause = 0;;) {
                wait_until_due(o);
                bool succeeded = run_command(o, why, sizeof(why));
                if (succeeded) {
                        pause = 0;
                        mirror_problem_clear(PROBLEM_CODE);
                } else {
                        pause = !pause ? RETRY_MIN_MS : 2 * pause < RETRY_MAX_MS ? 2 * pause : RETRY_MAX_MS;
                        log_warning("%s: the on-change command %s %s", o->settings->path, o->argv[0], why);
                        mirror_problem_set(PROBLEM_CODE, "the on-change command %s", why);
                }
                pthread_mutex_lock(&o->lock);
                o->retry_ms = succeeded ? 0 : mirror_now_ms() + pause;
                if (succeeded && !o->first_change_ms)
                        unlink(o->marker_path);
                pthread_mutex_unlock(&o->lock);
        }
        return nullptr;
}

void change_hook_begin_batch(struct change_hook *o)
{
        if (!o)
                return;
        pthread_mutex_lock(&o->lock);
        o->in_batch = true;
        pthread_mutex_unlock(&o->lock);
}

void change_hook_end_batch(struct change_hook *o, bool changed)
{
        int64_t now = mirror_now_ms();

        if (!o)
                return;
        pthread_mutex_lock(&o->lock);
        o->in_batch = false;
        if (changed && !o->first_change_ms) {
                (void)mknod(o->marker_path, S_IFREG | 0600, 0);
                o->first_change_ms = now;
                pthread_cond_signal(&o->cond);
        }
        if (changed)
                o->last_change_ms = now;
        o->overdue |= o->first_change_ms &&
                      now - o->first_change_ms >= MAX_DELAY_FACTOR * o->settings->options.on_change_delay_ms;
        pthread_mutex_unlock(&o->lock);
}

struct change_hook *change_hook_new(const struct mirror_settings *settings)
{
        struct change_hook *o = settings->options.on_change[0] ? calloc(1, sizeof(*o)) : nullptr;
        size_t count = 0;

        if (!o)
                return nullptr;
        o->settings = settings;
        text_format(o->marker_path, sizeof(o->marker_path), "%s-changed", settings->manifest);
        text_copy(o->command, sizeof(o->command), settings->options.on_change);
        for (char *rest = o->command; rest && *rest;)
                o->argv[count++] = strsep(&rest, "\n");
        if (access(o->marker_path, F_OK) == 0)
                o->first_change_ms = o->last_change_ms = mirror_now_ms();
        pthread_mutex_init(&o->lock, nullptr);
        pthread_cond_init(&o->cond, nullptr);
        if (mirror_start_thread(run_hook_thread, o) == 0)
                return o;
        free(o);
        return nullptr;
}
