/* Delays the stop of a group until the commands that `haven run` has started for that group have exited.
 *
 * Each such command holds a shared lock on one byte of the file "runs"; the offset is the group's ID. The
 * kernel releases the lock when `haven run` exits for any reason, and the lock survives a restart of
 * haven-core. Only root can open the file, because a lock keeps a group from moving. */
#include "daemon/core/core.h"

#include "api/library/run_commands.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "daemon/core/group/killed_jobs.h"
#include "daemon/core/group/waits.h"
#include "resource/engine/exec/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_INTERVAL_MS 10

struct run_commands {
        struct core *core;
        uv_timer_t timer;
        int fd; /* the file that each `haven run` locks; -1 if it could not be opened */
        /* If the lock file was deleted and recreated, the descriptor of the old file; otherwise -1. It stays
         * open because `haven run` processes may still hold locks on it. */
        int unlinked_fd;
        size_t count;
        /* The groups that will be stopped when their `haven run` programs have exited. IDs are stored because
         * a reload can change the indices. */
        struct delayed_stop {
                uint32_t id;
                instant since;
                bool awaits_programs, serves; /* as last reported to the state machine */
        } stopping[GROUPS_MAX];
};

static int open_lock_file(const struct core *core)
{
        return open(CORE_RUN_PATH(core, RUN_COMMANDS_LOCK_FILE), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW,
                    0600);
}

void core_run_commands_ensure_file(struct core *core)
{
        struct run_commands *r = core->runs;
        struct stat st;

        if (r->fd == -1 || fstat(r->fd, &st) == -1 || st.st_nlink > 0)
                return;
        cleanup_close(&r->unlinked_fd);
        r->unlinked_fd = r->fd;
        r->fd = open_lock_file(core);
}

int core_run_commands_open(struct core *core)
{
        struct run_commands *r = calloc(1, sizeof(*r));

        if (!r)
                return -ENOMEM;
        r->core = core;
        r->unlinked_fd = -1;
        r->fd = open_lock_file(core);
        if (r->fd == -1)
                log_warning("cannot open %s/%s: %s; 'haven run' will not start programs on this node",
                            core->options.run_dir, RUN_COMMANDS_LOCK_FILE, strerror(errno));
        uv_timer_init(core->loop, &r->timer);
        r->timer.data = r;
        core->runs = r;
        return 0;
}

void core_run_commands_close(struct core *core)
{
        if (!core->runs)
                return;
        cleanup_close(&core->runs->fd);
        cleanup_close(&core->runs->unlinked_fd);
        uv_close((uv_handle_t *)&core->runs->timer, loop_free_handle_data);
        core->runs = nullptr;
}

static bool is_locked(int fd, off_t offset)
{
        struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = offset, .l_len = 1};

        return fd != -1 && fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static bool has_lock_at(const struct run_commands *r, off_t offset)
{
        return is_locked(r->fd, offset) || is_locked(r->unlinked_fd, offset);
}

/* Returns when the grace periods of all commands end. A `haven run` that still exists then is suspended or
 * hung. One that has no cgroup, or is of an earlier release, publishes no grace period. */
static instant get_grace_end(const struct run_commands *r, const struct delayed_stop *stop)
{
        off_t start = run_commands_grace_offset(stop->id), last = 0;

        if (!has_lock_at(r, start))
                return INSTANT_NEVER;
        for (off_t step = (run_commands_grace_offset(1) - run_commands_grace_offset(0)) / 2; step > 0;
             step /= 2)
                if (has_lock_at(r, start + last + step))
                        last += step;
        return instant_add(stop->since, span_s(last + 1));
}

bool core_has_run_commands(const struct core *core, int group)
{
        return has_lock_at(core->runs, core->config->group[group].id);
}

void core_log_killed_job(struct core *core, const char *name, const char *program)
{
        bool is_lock = name[0] == LOCK_NAME_PREFIX;
        char text[CLUSTER_TEXT_SIZE];

        text_format(text, sizeof(text),
                    "the job %.64s of 'haven %s' was killed, because it did not exit before %s", program,
                    is_lock ? "lock" : "run", is_lock ? "the lock ended" : "the group had to stop");
        core_log_event(core, "program-killed", CODE_PROGRAM_KILLED, name + is_lock, 0, text_sanitize(text));
}

void core_log_remaining_jobs(struct core *core, const char *name, const char *path)
{
        auto_closedir DIR *jobs = opendir(path);
        char program[32];

        for (const struct dirent *e; (e = directory_next(jobs));) {
                pid_t pid = resource_cgroup_first_member(PATH_FORMAT("%s/%s", path, e->d_name));
                if (pid > 0 && proc_read_name(pid, program, sizeof(program)))
                        core_log_killed_job(core, name, program);
        }
}

/* Kills any processes that a killed or suspended `haven run` has left behind. */
static void kill_leftover_processes(struct core *core, int group)
{
        char path[CGROUP_PATH_SIZE];

        run_commands_cgroup_path(core->inherited.shared->cgroup_root, core->config->group[group].name, path);
        if (!liveness_cgroup_is_populated(path))
                return;
        core_log_remaining_jobs(core, core->config->group[group].name, path);
        resource_cgroup_kill(path);
}

static void stop_group_now(struct core *core, int group)
{
        kill_leftover_processes(core, group);
        engine_stop_group(core->engine, group);
}

/* Returns whether stopping the group must wait for a program that `haven run` has started. The result is
 * always false once this node's lease has expired. */
static bool must_wait_for_commands(struct core *core, uint32_t group)
{
        return has_lock_at(core->runs, group) &&
               !instant_reached(instant_now(), shared_state_lease_end(core->inherited.shared));
}

static bool must_wait_for_drain(const struct core *core, int group)
{
        return group >= 0 && core->config->group[group].everywhere &&
               instant_before(instant_now(), core->drain_end);
}

struct wait core_get_stop_wait(struct core *core, int group)
{
        const struct run_commands *r = core->runs;

        for (size_t i = 0; r && i < r->count; i++) {
                if (r->stopping[i].id != core->config->group[group].id)
                        continue;
                if (must_wait_for_commands(core, r->stopping[i].id))
                        return wait_until(get_grace_end(r, &r->stopping[i]),
                                          "the programs started by 'haven run' have exited");
                if (must_wait_for_drain(core, group))
                        return wait_until(core->drain_end, "the directors have drained this node");
        }
        return NO_WAIT;
}

static bool are_resources_running(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        for (size_t i = 0; i < g->resource_count && i < engine_resource_count(core->engine, group); i++)
                if (!config_resource_is_independent(&g->resource[i]) &&
                    text_has_word("starting stopping stopped failed",
                                  engine_get_resource_view(core->engine, group, i).state))
                        return false;
        return true;
}

/* Tells the other nodes what the stop waits for, so that they do not take the wait for an outage. */
static void report_wait(struct core *core, int group, struct delayed_stop *stop, bool awaits_programs)
{
        bool serves = awaits_programs && are_resources_running(core, group);

        if (stop->awaits_programs == awaits_programs && stop->serves == serves)
                return;
        stop->awaits_programs = awaits_programs;
        stop->serves = serves;
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_STOP_DELAYED,
                                                          .group = (uint8_t)group,
                                                          .yes = awaits_programs,
                                                          .out_of_service = !serves});
}

static void on_poll_timer(uv_timer_t *timer)
{
        struct run_commands *r = timer->data;
        struct core *core = r->core;

        for (size_t i = r->count; i-- > 0;) {
                uint32_t id = r->stopping[i].id;
                int group = core_group_index(core->config, id);
                bool waits = must_wait_for_commands(core, id) &&
                             instant_before(instant_now(), get_grace_end(r, &r->stopping[i]));

                if (group >= 0)
                        report_wait(core, group, &r->stopping[i], waits);
                if (waits || must_wait_for_drain(core, group))
                        continue;
                r->stopping[i] = r->stopping[--r->count];
                if (group >= 0)
                        stop_group_now(core, group);
        }
        if (r->count == 0)
                uv_timer_stop(timer);
}

void core_stop_group_after_commands(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct run_commands *r = core->runs;

        for (size_t i = 0; i < r->count; i++)
                if (r->stopping[i].id == g->id)
                        return;
        bool has_commands = must_wait_for_commands(core, g->id);
        if (!has_commands && !must_wait_for_drain(core, group)) {
                stop_group_now(core, group);
                return;
        }
        r->stopping[r->count++] = (struct delayed_stop){.id = g->id, .since = instant_now()};
        uv_timer_start(&r->timer, on_poll_timer, POLL_INTERVAL_MS, POLL_INTERVAL_MS);
        struct wait wait = core_get_stop_wait(core, group);
        if (has_commands && wait.reason[0])
                core_announce_wait(core, group, &wait, CODE_WAITING_FOR_PROGRAMS);
}

void core_try_freeze_group(struct core *core, int group, struct epoch epoch)
{
        if (must_wait_for_commands(core, core->config->group[group].id)) {
                core_dispatch_event(core, &(struct cluster_event){
                                                  .type = CLUSTER_EV_FROZEN,
                                                  .group = (uint8_t)group,
                                                  .epoch = epoch,
                                                  .text = "programs started by 'haven run' must exit first"});
                return;
        }
        kill_leftover_processes(core, group);
        engine_freeze_group(core->engine, group);
}
