/* Runs the on-change command in a background thread, and retries it until it succeeds. A marker file next to
 * the manifest exists while a run is due, so that a restart of haven-mirror does not lose the run. */
#include "resource/mirror/replica/change_hook.h"

#include "base/log.h"
#include "base/text.h"
#include "base/child/environment.h"
#include "base/child/run.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/problems.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBLEM        "mirror-on-change-failed"
#define POLL_MS        50
#define TIMEOUT_MS     300000
#define LONGEST_DELAYS 15 /* if changes never pause, the command runs after this multiple of the delay */
#define RETRY_FIRST_MS 10000
#define RETRY_LAST_MS  600000
#define OUTPUT_SIZE    160

struct on_change {
        const struct mirror_settings *settings;
        char marker[sizeof(((struct mirror_settings *)0)->manifest) + 16];
        char command[MIRROR_COMMAND_BYTES], *argv[MIRROR_COMMAND_BYTES + 1];

        pthread_mutex_t lock; /* protects the following fields */
        pthread_cond_t news;
        bool in_batch, overdue;
        /* times of the first and last change since the last run began; 0 if none */
        int64_t first_ms, last_ms;
        int64_t retry_ms; /* when to repeat a failed run; 0 if the last run succeeded */
};

/* --- Running the command --- */

/* The last line that the command has printed. */
struct output {
        char line[OUTPUT_SIZE];
        size_t used;
        bool ended;
};

static bool add_output(void *user, const char *bytes, size_t n)
{
        struct output *o = user;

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

/* Runs in the child. Undoes the settings of haven-mirror, and makes the command terminate with
 * haven-mirror. */
static void prepare_command(void)
{
        signal(SIGPIPE, SIG_DFL);
        signal(SIGIO, SIG_DFL);
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        umask(022);
}

static bool run_command(const struct on_change *o, char *why, size_t size)
{
        struct output output = {0};
        char mirror[sizeof(o->settings->path) + 16], node[sizeof(o->settings->node) + 16];
        struct child_run run = {.argv = o->argv,
                                .env = (char *[]){CHILD_PATH_VARIABLE, "LANG=C.UTF-8", mirror, node, NULL},
                                .limit = span_ms(TIMEOUT_MS),
                                .prepare = prepare_command,
                                .errors = true,
                                .on_output = add_output,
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
                text_format(why + n, size - n, ": %s", text_clean(output.line));
        return n == 0;
}

/* --- Scheduling --- */

static bool is_due(const struct on_change *o, int64_t now)
{
        if (o->overdue || o->in_batch)
                return o->overdue;
        return o->first_ms ? now - o->last_ms >= o->settings->options.on_change_delay_ms : now >= o->retry_ms;
}

static void await_run(struct on_change *o)
{
        pthread_mutex_lock(&o->lock);
        while (!o->first_ms && !o->retry_ms)
                pthread_cond_wait(&o->news, &o->lock);
        while (!is_due(o, mirror_now_ms())) {
                pthread_mutex_unlock(&o->lock);
                usleep(POLL_MS * 1000);
                pthread_mutex_lock(&o->lock);
        }
        o->first_ms = o->retry_ms = 0;
        o->overdue = false;
        pthread_mutex_unlock(&o->lock);
}

static void *run_when_due(void *user)
{
        struct on_change *o = user;
        char why[OUTPUT_SIZE + 64];

        for (int64_t pause = 0;;) {
                await_run(o);
                bool succeeded = run_command(o, why, sizeof(why));
                if (succeeded) {
                        pause = 0;
                        mirror_problem_clear(PROBLEM);
                } else {
                        pause = !pause                      ? RETRY_FIRST_MS
                                : 2 * pause < RETRY_LAST_MS ? 2 * pause
                                                            : RETRY_LAST_MS;
                        log_warning("%s: the on-change command %s %s", o->settings->path, o->argv[0], why);
                        mirror_problem_set(PROBLEM, "the on-change command %s", why);
                }
                pthread_mutex_lock(&o->lock);
                o->retry_ms = succeeded ? 0 : mirror_now_ms() + pause;
                if (succeeded && !o->first_ms)
                        unlink(o->marker);
                pthread_mutex_unlock(&o->lock);
        }
        return NULL;
}

void on_change_begin_batch(struct on_change *o)
{
        if (!o)
                return;
        pthread_mutex_lock(&o->lock);
        o->in_batch = true;
        pthread_mutex_unlock(&o->lock);
}

void on_change_end_batch(struct on_change *o, bool changed)
{
        int64_t now = mirror_now_ms();

        if (!o)
                return;
        pthread_mutex_lock(&o->lock);
        o->in_batch = false;
        if (changed && !o->first_ms) {
                (void)mknod(o->marker, S_IFREG | 0600, 0);
                o->first_ms = now;
                pthread_cond_signal(&o->news);
        }
        if (changed)
                o->last_ms = now;
        o->overdue |=
                o->first_ms && now - o->first_ms >= LONGEST_DELAYS * o->settings->options.on_change_delay_ms;
        pthread_mutex_unlock(&o->lock);
}

struct on_change *on_change_new(const struct mirror_settings *settings)
{
        struct on_change *o = settings->options.on_change[0] ? calloc(1, sizeof(*o)) : NULL;
        pthread_t thread;
        size_t count = 0;

        if (!o)
                return NULL;
        o->settings = settings;
        text_format(o->marker, sizeof(o->marker), "%s-changed", settings->manifest);
        text_copy(o->command, sizeof(o->command), settings->options.on_change);
        for (char *rest = o->command; rest && *rest;)
                o->argv[count++] = strsep(&rest, "\n");
        if (access(o->marker, F_OK) == 0)
                o->first_ms = o->last_ms = mirror_now_ms();
        pthread_mutex_init(&o->lock, NULL);
        pthread_cond_init(&o->news, NULL);
        if (pthread_create(&thread, NULL, run_when_due, o) == 0 && pthread_detach(thread) == 0)
                return o;
        free(o);
        return NULL;
}
