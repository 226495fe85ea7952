/* Implements `haven restart` in haven-core. The newly installed havend is first run as a trial (a
 * "rehearsal") to test whether it could continue from the current state. Only if the trial succeeds does the
 * supervisor execute the new program.
 *
 * The trial detects an invalid configuration, a state that needs a later release, or a program that does not
 * start, while the running processes continue to serve. This file contains both sides: the running haven-core
 * starts the trial, and the new haven-core performs it in core_restart_dry_run(). */
#include "base/child/child.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/handle.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "cluster/consensus/old_peers.h"
#include "daemon/core/core.h"
#include "daemon/core/quorum/quorum.h"
#include "director/plan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DRY_RUN_TIMEOUT_MS 15000

struct restart_dry_run {
        struct core *core;
        struct api_reply *reply;
        struct child *child;   /* valid until `ended` is set */
        uv_pipe_t stderr_pipe; /* standard error of the new havend's trial run */
        struct loop_timer *timeout;
        bool ended, timed_out;
        int status;
        char text[1024];
        size_t n;
};

/* Completes the trial run of the installed havend for `haven restart`. Answers the client and, if the trial
 * succeeded, asks the supervisor to restart. Does nothing until the trial process has exited and all its
 * output has been read. */
static void finish_dry_run(struct restart_dry_run *r)
{
        char text[1200];
        size_t n = strcspn(r->text, "\n");

        if (!r->ended || uv_is_active((uv_handle_t *)&r->stderr_pipe))
                return;
        r->text[n] = '\0';
        if (r->status == 0)
                api_reply_send(r->reply, 0, "restarting");
        else if (r->timed_out)
                api_reply_send(
                        r->reply, -ETIMEDOUT,
                        "cannot restart: a trial run of the installed havend executable did not finish within 15 s; nothing was "
                        "changed");
        else {
                snprintf(
                        text, sizeof(text), "%s; nothing was changed",
                        n ? r->text
                          : "cannot restart: a trial run of the installed havend executable failed without a message");
                api_reply_send(r->reply, -EINVAL, text);
        }
        if (r->status == 0)
                supervisor_ipc_send(&r->core->inherited, CORE_MSG_RESTART);
        loop_timer_free(r->timeout);
        uv_close((uv_handle_t *)&r->stderr_pipe, loop_free_handle_data);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buffer)
{
        static char rest[256];
        struct restart_dry_run *r = handle->data;
        size_t capacity = sizeof(r->text) - 1 - r->n;

        *ret_buffer =
                capacity ? uv_buf_init(r->text + r->n, (unsigned)capacity) : uv_buf_init(rest, sizeof(rest));
}

static void on_stderr_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
        struct restart_dry_run *r = stream->data;

        if (n > 0 && buffer->base == r->text + r->n)
                r->n += (size_t)n;
        if (n >= 0)
                return;
        uv_read_stop(stream);
        finish_dry_run(r);
}

static void record_dry_run_spawn_error(struct restart_dry_run *r, int error)
{
        r->ended = true;
        r->status = 1;
        r->n = text_format(r->text, sizeof(r->text), "cannot run %s: %s", r->core->inherited.program,
                           strerror(error));
}

static void on_process_exit(void *user, int status)
{
        struct restart_dry_run *r = user;

        r->ended = true;
        r->status = status;
        if (child_status_exec_errno(status))
                record_dry_run_spawn_error(r, child_status_exec_errno(status));
        loop_timer_cancel(r->timeout);
        finish_dry_run(r);
}

static void on_timeout(void *user)
{
        struct restart_dry_run *r = user;

        r->timed_out = true;
        child_signal(r->child, SIGKILL);
}

/* Sets an environment variable that tells the trial run of the new havend which groups run on this node. A
 * "*" marks a group that runs on all its nodes. The trial checks that the configuration file still defines
 * these groups, because the new haven-core could not otherwise stop them. */
static void export_running_groups(const struct core *core)
{
        char held[GROUPS_MAX * (NAME_SIZE + 2)];
        size_t n = 0;

        held[0] = '\0';
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                if (cluster_holds_group(core->cluster, g->id))
                        n += (size_t)snprintf(held + n, sizeof(held) - n, "%s%s%s", n ? " " : "", g->name,
                                              g->everywhere ? "*" : "");
        }
        setenv(ENV_RUNNING_GROUPS, held, 1);
}

/* Sets an environment variable for the trial run of the new havend if this node needs the arbiter's vote for
 * a quorum. The trial then tests whether the arbiter can vote. The current lease does not prove that: an
 * arbiter may be able to renew a lease, and yet be unable to vote in the election that follows the
 * restart. */
static void setenv_if_arbiter_vote_needed(const struct core *core)
{
        instant now = instant_now();
        struct quorum_status s = cluster_quorum_status(core->cluster, now);

        if (cluster_has_lease(core->cluster, now) && s.arbiter_strong &&
            s.votes - s.arbiter_present < s.needed)
                setenv(ENV_NEEDS_ARBITER, "1", 1);
}

static int spawn_dry_run_process(struct restart_dry_run *r, int error_fd)
{
        struct core *core = r->core;
        char *argv[OPTIONS_ARGV_SIZE];
        struct daemon_options options = core->options;
        auto_free char *names = core_list_database_names(core);

        options.shared_state_version = core->inherited.shared->version;
        options_to_argv(&options, core->inherited.program, argv);
        export_running_groups(core);
        setenv(ENV_DATABASE_NAMES, names, 1);
        setenv_if_arbiter_vote_needed(core);
        const struct child_setup setup = {.loop = core->loop,
                                          .argv = argv,
                                          .environment = environ,
                                          .stdin_fd = -1,
                                          .output_fd = error_fd,
                                          .discard_stdout = true,
                                          .extra_fd = -1,
                                          .on_exit = on_process_exit,
                                          .user = r};
        /* child_start() copies the environment, so the variables can be unset now. */
        int error = child_start(&setup, &r->child);
        unsetenv(ENV_RUNNING_GROUPS);
        unsetenv(ENV_DATABASE_NAMES);
        unsetenv(ENV_NEEDS_ARBITER);
        return error;
}

/* Starts the trial run of the installed havend, with its standard error connected to `r->stderr_pipe`.
 * Returns 0 or a negative errno. */
static int start_dry_run(struct restart_dry_run *r)
{
        int ends[2];

        if (pipe2(ends, O_CLOEXEC) == -1)
                return -errno;
        int error = uv_pipe_open(&r->stderr_pipe, ends[0]);
        if (error)
                close(ends[0]);
        else
                error = spawn_dry_run_process(r, ends[1]);
        close(ends[1]);
        return error;
}

void core_restart_daemon(struct core *core, struct api_reply *reply)
{
        struct restart_dry_run *r = core->inherited.program[0] ? calloc(1, sizeof(*r)) : nullptr;

        if (!r) {
                api_reply_send(
                        reply, -ENOENT,
                        "havend cannot find its own executable to restart itself; stop havend and start it again");
                return;
        }
        *r = (struct restart_dry_run){
                .core = core, .reply = reply, .timeout = loop_timer_new(core->loop, on_timeout, r)};
        uv_pipe_init(core->loop, &r->stderr_pipe, 0);
        r->stderr_pipe.data = r;
        int error = r->timeout ? start_dry_run(r) : -ENOMEM;
        if (error) {
                record_dry_run_spawn_error(r, -error);
                finish_dry_run(r);
                return;
        }
        loop_timer_start(r->timeout, span_ms(DRY_RUN_TIMEOUT_MS), SPAN_ZERO);
        uv_read_start((uv_stream_t *)&r->stderr_pipe, on_alloc, on_stderr_read);
}

/* Returns whether the ldirectord configuration files of the group's load balancers are valid, and prints the
 * reason if not. The running haven-core remembers the last valid contents of such a file, but a restarted
 * haven-core has only the file itself. If the file were invalid, the restart would empty a working load
 * balancing table. */
static bool has_valid_director_files(const struct config_group *g)
{
        struct director_plan plan;
        char why[PLAN_ERROR_SIZE];

        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_DIRECTOR || !r->director->ldirectord)
                        continue;
                int error = plan_use_prebuilt_or_build(r->director, &plan, why);
                plan_free(&plan);
                if (!error)
                        continue;
                fprintf(stderr,
                        "director %s of group %s runs on this node and could not continue after a "
                        "restart: %s\n",
                        r->name, g->name, why);
                return false;
        }
        return true;
}

/* Returns whether this haven-core could adopt `group`, which is running on this node, and prints the reason
 * if not. `group` is one entry of ENV_RUNNING_GROUPS. */
static bool can_adopt_group(const struct core *core, char *group)
{
        char *star = strchr(group, '*');

        if (star)
                *star = '\0';
        int i = config_find_group(core->config, group);
        bool same = i >= 0 && core->config->group[i].everywhere == (star != nullptr);
        if (!same)
                fprintf(stderr,
                        "group %s runs on this node but %s %s; run 'haven stop --wait %s' first, or undo "
                        "the change\n",
                        group, i < 0 ? "is no longer in" : "has a different 'everywhere' setting in",
                        core->options.config, group);
        return same && has_valid_director_files(&core->config->group[i]);
}

static bool can_adopt_all_groups(const struct core *core)
{
        const char *held = getenv(ENV_RUNNING_GROUPS);
        char *group, *rest, *words = strdup(held ? held : "");
        bool all = words != nullptr;

        rest = words;
        while (all && (group = strsep(&rest, " ")))
                all = group[0] == '\0' || can_adopt_group(core, group);
        free(words);
        return all;
}

/* Returns false, and prints the reason, if the new haven-core would need etcd's vote and could not get it.
 * Without that vote it would not be elected leader, and the groups on this node would stop. */
static bool can_get_arbiter_vote(struct core *core)
{
        char why[ETCD_TEXT_SIZE];

        if (!getenv(ENV_NEEDS_ARBITER) || core->config->arbiter.type != ARBITER_ETCD ||
            core_arbiter_etcd_can_vote(core, why))
                return true;
        fprintf(stderr,
                "cannot restart now: the other nodes are offline, so the restarted havend would need etcd's vote, which is unavailable: %s\n",
                why);
        return false;
}

/* Returns whether the state directory and the event journal are writable, and prints the reason if not. A new
 * haven-core does not start unless it can open the journal, and cannot vote until it has saved its state.
 * Free space is not tested, because both steps also succeed on a full disk. */
static bool can_write_state(const char *directory)
{
        char path[PATH_SIZE];
        bool is_writable = faccessat(AT_FDCWD, directory, W_OK, AT_EACCESS) == 0;
        int error = is_writable ? path_join(directory, PATH_EVENTS, path) : -errno;
        const char *failed = error ? directory : path;

        auto_close int fd = error ? -1 : open(path, O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC);
        if (!error && fd == -1 && errno != ENOENT)
                error = -errno;
        if (error)
                fprintf(stderr,
                        "cannot write to %s: %s; a restarted havend could not run, so make the state directory writable first\n",
                        failed, strerror(-error));
        return !error;
}

/* The running haven-core has started this process, and passes no version. Its executable remains accessible after
 * an upgrade has replaced the file. */
static bool is_running_release_too_old(const struct core *core)
{
        char name[NAME_SIZE], program[PATH_SIZE], text[256];

        if (core->options.shared_state_version < SHARED_STATE_VERSION_MIN)
                return true;
        text_format(program, sizeof(program), "/proc/%d/exe", (int)getppid());
        if (!proc_read_name(getppid(), name, sizeof(name)) || strcmp(name, "haven-core") != 0 ||
            child_run_tool((char *[]){program, "--version", nullptr}, span_s(10), text, sizeof(text)) != 0)
                return false;
        const char *space = strchr(text, ' ');
        return space && strverscmp(space + 1, OLDEST_PEER_RELEASE) < 0;
}

int core_restart_dry_run(struct core *core)
{
        char text[STATE_ERROR_SIZE], reason[KEY_ERROR_SIZE];
        const char *copies = getenv(ENV_DATABASE_NAMES);
        struct keyring keys;
        struct persistent_state s;

        if (is_running_release_too_old(core)) {
                fputs("cannot restart: the running havend is older than " OLDEST_PEER_RELEASE
                      "; " UPGRADE_STEP "\n",
                      stderr);
                return HAVEND_EXIT_FAILURE;
        }
        if (key_load(core->config->key_path, &keys, reason) < 0) {
                fprintf(stderr, "%s\n", reason);
                return HAVEND_EXIT_CONFIG;
        }
        key_wipe(&keys);
        if (!can_adopt_all_groups(core) ||
            !core_validate_database_names(copies ? copies : "", core->config, stderr))
                return HAVEND_EXIT_CONFIG;
        int error = state_load(core->options.state_dir, &s, text);
        if (error && error != -ENOENT) {
                fprintf(stderr, "%s\n", text);
                return HAVEND_EXIT_FAILURE;
        }
        if ((!error && !core_is_saved_state_supported(&s)) || !can_write_state(core->options.state_dir) ||
            !can_get_arbiter_vote(core))
                return HAVEND_EXIT_FAILURE;
        return HAVEND_EXIT_OK;
}
