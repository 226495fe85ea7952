/* Starts a project, judges its containers, and restarts the ones that have failed. It also does the work of their restart
 * policies, which the watcher has disabled. */
#include "resource/compose/helper.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define ENGINE_PATIENCE   span_s(60) /* An upgrade of Docker takes less. */
#define STOP_MARGIN       span_s(5)
#define RESTART_DELAY_MIN span_ms(300) /* The event of an administrator's stop can follow the exit. */
#define RESTART_DELAY_MAX span_s(10)
#define RECOVERED_TIME    span_s(10)  /* Docker forgets a container's failures after this time too. */
#define HANG_VALIDITY     span_s(3)   /* haven-core repeats its finding every 2 s. */
#define HANG_MEMORY       span_s(120) /* It can take a minute to find that a container hangs again. */
#define STABLE_TIME       span_s(30)
/* Many programs exit until their database answers, so a few quick failures are normal. */
#define FAILURES_MAX 3
#define FAILING_TIME span_s(30)

/* What one step has found. */
struct survey {
        struct watcher *w;
        instant now;
        bool may_act, has_acted;
        json_t *absent; /* {SERVICE: true} of those that Compose must start */
};

static void __attribute__((format(printf, 3, 4))) raise_phase(struct watcher *w, enum compose_phase phase,
                                                              const char *format, ...)
{
        va_list args;

        if (phase <= w->phase)
                return;
        w->phase = phase;
        va_start(args, format);
        vsnprintf(w->text, sizeof(w->text), format, args);
        va_end(args);
}

/* --- Notes about services and containers --- */

static json_t *get_notes(struct watcher *w, const char *key)
{
        if (!json_object_get(w->memory, key))
                json_object_set_new(w->memory, key, json_object());
        return json_object_get(w->memory, key);
}

/* Returns the time since the first call with this name. */
static span measure_since(json_t *notes, const char *name, instant now)
{
        if (!json_object_get(notes, name))
                json_object_set_new(notes, name, json_integer(now.us));
        return span_between((instant){json_get_integer(notes, name)}, now);
}

static void count_failure(json_t *notes)
{
        (void)measure_since(notes, "first_failure", instant_now());
        json_object_set_new(notes, "failures", json_integer(json_get_integer(notes, "failures") + 1));
        json_object_del(notes, "down");
}

static enum compose_phase rate_failures(json_t *notes, instant now)
{
        return json_get_integer(notes, "failures") >= FAILURES_MAX &&
                               measure_since(notes, "first_failure", now).us >= FAILING_TIME.us
                       ? COMPOSE_FAILING
                       : COMPOSE_WAITING;
}

static bool is_retry_due(const struct survey *s, json_t *notes)
{
        span delay = span_multiply(RESTART_DELAY_MIN, 1 << MIN(json_get_integer(notes, "failures"), 8));

        return measure_since(notes, "down", s->now).us >= span_min(delay, RESTART_DELAY_MAX).us && s->may_act;
}

void repair_note_stop(struct watcher *w, const char *id)
{
        if (w->run)
                json_object_set_new(get_notes(w, id), "signaled", json_integer(instant_now().us));
}

/* A signal that the container has survived for longer was a request to reload. */
static bool is_being_stopped(const json_t *container, const json_t *notes, instant now)
{
        span limit = span_s(json_get_integer_or(json_object_get(container, "Config"), "StopTimeout", 10));

        return json_object_get(notes, "signaled") &&
               instant_before(now, instant_add((instant){json_get_integer(notes, "signaled")},
                                               span_add(limit, STOP_MARGIN)));
}

/* --- `compose up` --- */

static void prepare_compose(const void *unused)
{
        (void)setpgid(0, 0);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static void begin_up(struct watcher *w, const struct compose_command *command, json_t *repaired)
{
        w->up.output = memfd_create("output", MFD_CLOEXEC);
        pid_t pid = w->up.output == -1 ? -errno
                                       : child_spawn(&(struct child_spawn){.argv = command->argv,
                                                                           .env = command->env,
                                                                           .input = CHILD_DEV_NULL,
                                                                           .output = w->up.output,
                                                                           .errors = w->up.output,
                                                                           .prepare = prepare_compose});
        if (pid < 0) {
                cleanup_close(&w->up.output);
                raise_phase(w, COMPOSE_START_FAILED, "cannot run %s: %s", command->argv[0], strerror(-pid));
                return;
        }
        w->up.pid = pid;
        w->up.pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
        w->up.services = json_incref(repaired);
}

static void end_up(struct watcher *w)
{
        w->up.pid = 0;
        w->up.recreates = false;
        cleanup_close(&w->up.pidfd);
        cleanup_close(&w->up.output);
        json_decref(w->up.services);
        w->up.services = nullptr;
}

bool repair_is_starting(const struct watcher *w)
{
        return w->up.pid && !w->up.services;
}

/* Compose 1.29 cannot recreate a container with Docker 26 or later, but it can create one. The containers that it has
 * started meanwhile are current. Returns true if the start continues. */
static bool recreate_without_compose(struct watcher *w)
{
        char why[DOCKER_ERROR_SIZE];
        json_auto_t *containers = docker_inspect_project(w->name, why);
        struct compose_command command;
        bool has_removed = false;

        for (size_t i = 0; i < json_array_size(containers); i++) {
                const json_t *container = json_array_get(containers, i);
                if (container_is_running(container) || container_is_one_off(container) ||
                    !json_object_get(w->expected, container_service(container)))
                        continue;
                auto_docker_reply reply = helper_remove_container(container);
                if (reply.error[0])
                        return false;
                has_removed = true;
        }
        if (!has_removed)
                return false;
        end_up(w);
        compose_build_up_command(w->project, true, w->expected, &command);
        begin_up(w, &command, nullptr);
        return true;
}

bool repair_collect_up(struct watcher *w)
{
        char output[8192] = "";
        const char *service;
        json_t *unused;
        int status;

        if (!w->up.pid || waitpid(w->up.pid, &status, WNOHANG) != w->up.pid)
                return false;
        off_t size = lseek(w->up.output, 0, SEEK_END);
        if (pread(w->up.output, output, sizeof(output) - 1, MAX(size - (off_t)sizeof(output) + 1, 0)) < 0)
                output[0] = '\0';
        if (status != 0 && w->up.recreates && strstr(output, "KeyError: 'ContainerConfig'") &&
            recreate_without_compose(w))
                return true;
        const char *error = PATH_FORMAT("'docker compose up' has failed: %s", compose_find_error(output));
        w->has_old_containers &= status != 0;
        if (status != 0 && !w->up.services)
                raise_phase(w, COMPOSE_START_FAILED, "%s", error);
        else if (status != 0)
                text_copy(w->event, sizeof(w->event), error);
        json_object_foreach (w->up.services, service, unused) {
                if (status != 0)
                        count_failure(get_notes(w, service));
                json_object_del(get_notes(w, service), "down");
        }
        end_up(w);
        return true;
}

void repair_reset(struct watcher *w)
{
        if (w->up.pid) {
                (void)kill(-w->up.pid, SIGKILL);
                (void)child_wait(w->up.pid);
        }
        end_up(w);
        json_decref(w->expected);
        json_decref(w->memory);
        json_decref(w->entries);
        w->expected = json_object();
        w->memory = json_object();
        w->entries = json_object();
        w->run = json_get_integer(w->command, "run");
        w->examination = json_get_integer(w->command, "examination");
        w->has_begun = w->has_engine_restarted = w->is_examining = false;
        w->phase = COMPOSE_WAITING;
        w->ready_since = INSTANT_NEVER;
        w->quiet_at = INSTANT_LONG_AGO;
        w->text[0] = '\0';
}

/* --- The start --- */

static bool has_process(const json_t *container)
{
        pid_t pid = (pid_t)json_get_integer(container_state(container), "Pid");

        return pid > 0 && kill(pid, 0) == 0;
}

static bool has_unnoticed_exit(const struct watcher *w)
{
        for (size_t i = 0; i < json_array_size(w->containers); i++)
                if (container_is_running(json_array_get(w->containers, i)) &&
                    !has_process(json_array_get(w->containers, i)))
                        return true;
        return false;
}

/* A service that was added to the file, but has never run, must not prevent a start for want of its image. */
static void choose_services(struct watcher *w, bool is_first_start)
{
        const char *name;
        json_t *service;

        json_object_foreach (json_object_get(w->project, "services"), name, service) {
                if (is_first_start || assess_find_entry(w, name) ||
                    assess_has_image(json_get_string(service, "image")))
                        json_object_set_new(w->expected, name, json_true());
                else
                        text_format(
                                w->event, sizeof(w->event),
                                "not starting the new service %s, whose image is missing; run 'docker compose up -d'",
                                name);
        }
}

static bool has_running_container(const struct watcher *w)
{
        for (size_t i = 0; i < json_array_size(w->containers); i++)
                if (container_is_running(json_array_get(w->containers, i)))
                        return true;
        return false;
}

/* Where the project has last run, the containers are kept. They can even start without a valid file. */
static void resume_containers(struct watcher *w)
{
        struct compose_command command;

        if (has_running_container(w) || json_get_bool(w->command, "is_passive"))
                return;
        for (size_t i = 0; i < json_array_size(w->containers); i++)
                if (w->file_error[0])
                        json_object_set_new(
                                get_notes(w, json_get_string(json_array_get(w->containers, i), "Id")),
                                "was_stopped", json_true());
        if (w->file_error[0])
                return;
        /* Only the very first start may pull and build. */
        if (json_get_string(w->command, "services")[0])
                compose_build_up_command(w->project, true, w->expected, &command);
        else
                compose_build_command(w->project, (char *[]){"up", "-d", "--no-recreate", nullptr}, &command);
        begin_up(w, &command, nullptr);
}

static void begin_run(struct watcher *w)
{
        bool keeps = json_get_bool(w->command, "keeps_containers");
        struct compose_command command;

        raise_phase(w, COMPOSE_WAITING, "starting the containers");
        /* Compose would take a container for running until the engine has noticed its exit. */
        if (has_unnoticed_exit(w) || (!keeps && json_get_bool(w->command, "is_passive")))
                return;
        json_auto_t *verdict =
                keeps && w->project && json_array_size(w->containers) > 0 ? nullptr : assess_node(w, true);
        if (json_get_bool(verdict, "lacks")) {
                raise_phase(w, COMPOSE_IMPOSSIBLE, "%s",
                            json_get_string(verdict, json_get_string(verdict, "unusable")[0] ? "unusable"
                                                                                             : "differs"));
                return;
        }
        w->has_begun = true;
        w->has_old_containers = !keeps;
        choose_services(w, !json_get_string(w->command, "services")[0]);
        if (keeps) {
                resume_containers(w);
                return;
        }
        w->unproven_until = instant_add(instant_now(), HANG_MEMORY); /* A hang may have caused the move. */
        compose_build_up_command(w->project, false, w->expected, &command);
        begin_up(w, &command, nullptr);
        w->up.recreates = true;
}

/* --- Judging and restarting containers --- */

static void restart_container(struct survey *s, const json_t *container, const char *action, const char *why)
{
        struct watcher *w = s->w;
        json_t *notes = get_notes(w, json_get_string(container, "Id"));
        auto_docker_reply reply = helper_act_on_container(container, action, nullptr);

        if (why && json_get_integer(notes, "failures") < FAILURES_MAX)
                text_format(w->event, sizeof(w->event), "service %s %s; restarting its container%s%s",
                            container_service(container), why, reply.error[0] ? " has failed: " : "",
                            reply.error);
        if (why || reply.error[0])
                count_failure(notes);
        json_object_del(notes, "down");
        s->has_acted = true;
}

/* A restart after which the check has never passed is not repeated (V11). */
static void judge_unhealthy(struct survey *s, const json_t *container, json_t *notes)
{
        bool was_healthy = json_get_bool(notes, "was_healthy");

        raise_phase(s->w,
                    was_healthy                          ? COMPOSE_WAITING
                    : json_object_get(notes, "failures") ? COMPOSE_FAILING
                                                         : COMPOSE_UNHEALTHY,
                    "service %s fails its health check", container_service(container));
        if (!was_healthy || !s->may_act)
                return;
        json_object_del(notes, "was_healthy");
        restart_container(s, container, "restart", "fails its health check");
}

static bool fails_examination(struct watcher *w, const json_t *container, json_t *notes)
{
        json_int_t number = json_get_integer(w->command, "examination");
        enum examination_result result =
                number == w->examination ? EXAMINATION_NO_FAULT : examination_step(container, notes, number);

        w->is_examining |= result == EXAMINATION_PENDING;
        return result == EXAMINATION_FAULT;
}

/* An administrator might have paused the container for a backup. */
static bool is_hung(const struct survey *s, const json_t *container, const json_t *notes)
{
        const json_t *hung = json_object_get(s->w->command, "hung");
        instant found_at = {json_get_integer(hung, "at")};

        return strstr(json_get_string(hung, "cgroup"), json_get_string(container, "Id")) &&
               instant_before(s->now, instant_add(found_at, HANG_VALIDITY)) &&
               found_at.us > json_get_integer(notes, "hang_ended") &&
               !json_get_bool(container_state(container), "Paused");
}

static void restart_hung_container(struct survey *s, const json_t *container, json_t *notes)
{
        raise_phase(s->w, COMPOSE_WAITING, "service %s is hung", container_service(container));
        restart_container(
                s, container, "restart",
                PATH_FORMAT("is hung: %s", json_get_string(json_object_get(s->w->command, "hung"), "why")));
        json_object_set_new(notes, "hang_ended", json_integer(instant_now().us));
        s->w->unproven_until = instant_add(instant_now(), HANG_MEMORY);
}

/* A hang takes much longer to notice than an exit, so it is also remembered for longer. */
static void judge_working(struct survey *s, const char *service, json_t *notes)
{
        bool has_hung = json_object_get(notes, "hang_ended");
        span up = json_object_get(notes, "failures") ? measure_since(notes, "up", s->now) : HANG_MEMORY;

        json_object_set_new(notes, "was_healthy", json_true());
        if (up.us < RECOVERED_TIME.us) {
                if (rate_failures(notes, s->now) == COMPOSE_FAILING)
                        raise_phase(s->w, COMPOSE_FAILING, "service %s keeps %s", service,
                                    has_hung ? "hanging" : "exiting");
        } else if (!has_hung || up.us >= HANG_MEMORY.us) {
                json_object_del(notes, "failures");
                json_object_del(notes, "first_failure");
                json_object_del(notes, "hang_ended");
                json_object_del(s->w->memory, service);
        }
}

static void judge_running(struct survey *s, const json_t *container, json_t *notes)
{
        const char *health = json_get_string(json_object_get(container_state(container), "Health"), "Status"),
                   *service = container_service(container);

        if (is_being_stopped(container, notes, s->now)) {
                raise_phase(s->w, COMPOSE_WAITING, "service %s is being stopped outside haven", service);
        } else if (s->may_act && is_hung(s, container, notes)) {
                restart_hung_container(s, container, notes);
        } else if (strcmp(health, "unhealthy") == 0 ||
                   (strcmp(health, "healthy") == 0 && fails_examination(s->w, container, notes))) {
                judge_unhealthy(s, container, notes);
        } else if (assess_has_stale_mount(container)) {
                raise_phase(s->w, rate_failures(notes, s->now),
                            "service %s has a directory that was replaced", service);
                if (is_retry_due(s, notes))
                        restart_container(s, container, "restart", "has a directory that was replaced");
        } else if (strcmp(health, "starting") == 0) {
                raise_phase(s->w, rate_failures(notes, s->now), "waiting for service %s to become healthy",
                            service);
        } else {
                judge_working(s, service, notes);
        }
}

/* Compose starts a service in the order of its dependencies, and creates what is missing. */
static void judge_absent(struct survey *s, const char *service)
{
        json_t *notes = get_notes(s->w, service);

        raise_phase(s->w, rate_failures(notes, s->now), "service %s is not running", service);
        if (is_retry_due(s, notes) && !s->w->file_error[0])
                json_object_set_new(s->absent, service, json_true());
}

static void judge_stopped(struct survey *s, const json_t *container, json_t *notes)
{
        const char *service = container_service(container);
        const json_t *definition = json_object_get(json_object_get(s->w->project, "services"), service);
        json_int_t status = json_get_integer(container_state(container), "ExitCode");
        bool always_runs = TEXT_IS_ONE_OF(json_get_string(definition, "restart"), "always", "unless-stopped");
        char why[64];

        /* The engine would have done this at its start, without waiting for any dependency. */
        if (s->w->has_engine_restarted && always_runs && !json_get_bool(s->w->command, "is_passive")) {
                raise_phase(s->w, COMPOSE_WAITING, "starting the containers, because Docker has restarted");
                restart_container(s, container, "start", nullptr);
                return;
        }
        if (is_being_stopped(container, notes, s->now))
                json_object_set_new(notes, "was_stopped", json_true());
        bool has_exited = !json_get_bool(notes, "was_stopped") &&
                          json_has_string(container_state(container), "Status", "exited");
        if (has_exited && status == 0 && !always_runs)
                return;
        if (!has_exited && !s->w->file_error[0]) {
                judge_absent(s, service);
                return;
        }
        text_format(why, sizeof(why), "has exited with status %lld", (long long)status);
        raise_phase(s->w, rate_failures(notes, s->now), "service %s %s", service, why);
        if (is_retry_due(s, notes))
                restart_container(s, container, "start", has_exited && status != 0 ? why : nullptr);
}

/* Forgets what concerns only the previous run of the container. */
static json_t *follow_restarts(struct watcher *w, const json_t *container)
{
        json_t *notes = get_notes(w, json_get_string(container, "Id"));
        const char *started = json_get_string(container_state(container), "StartedAt");

        if (json_object_get(notes, "started") && !json_has_string(notes, "started", started)) {
                static const char *const outdated[] = {"signaled", "was_stopped", "was_healthy", "up",
                                                       "down"};
                for (size_t i = 0; i < ARRAY_SIZE(outdated); i++)
                        json_object_del(notes, outdated[i]);
        }
        json_object_set_new(notes, "started", json_string(started));
        return notes;
}

static void judge_service(struct survey *s, const char *service)
{
        bool has_container = false;

        for (size_t i = 0; i < json_array_size(s->w->containers); i++) {
                const json_t *container = json_array_get(s->w->containers, i);
                if (container_is_one_off(container) || strcmp(container_service(container), service) != 0)
                        continue;
                has_container = true;
                (container_is_running(container) ? judge_running : judge_stopped)(
                        s, container, follow_restarts(s->w, container));
        }
        if (!has_container)
                judge_absent(s, service);
}

/* An administrator's command must not be disturbed, even while it waits for a container to stop. */
static bool may_act(struct watcher *w, instant now)
{
        for (size_t i = 0; i < json_array_size(w->containers); i++) {
                const json_t *container = json_array_get(w->containers, i);
                if (container_is_running(container) &&
                    is_being_stopped(container, follow_restarts(w, container), now))
                        return false;
        }
        return instant_reached(now, w->quiet_at) && !json_get_bool(w->command, "is_passive");
}

static bool judge_project(struct watcher *w)
{
        json_auto_t *absent = json_object();
        struct survey s = {.w = w, .now = instant_now(), .absent = absent};
        json_t *services = json_object_get(w->project, "services"), *unused;
        struct compose_command command;
        const char *name;

        s.may_act = may_act(w, s.now);
        for (size_t i = 0; i < json_array_size(w->containers); i++)
                if (container_is_running(json_array_get(w->containers, i)) &&
                    !container_is_one_off(json_array_get(w->containers, i)))
                        json_object_set_new(w->expected, container_service(json_array_get(w->containers, i)),
                                            json_true());
        json_object_foreach (services, name, unused) {
                if (json_object_get(w->expected, name))
                        judge_service(&s, name);
        }
        w->has_engine_restarted = false;
        if (json_object_size(absent) > 0 && !w->up.pid) {
                text_format(w->event, sizeof(w->event), "service %s%s is not running; starting it",
                            json_object_iter_key(json_object_iter(absent)),
                            json_object_size(absent) > 1 ? ", among others," : "");
                compose_build_up_command(w->project, true, absent, &command);
                begin_up(w, &command, absent);
        }
        return s.has_acted;
}

/* Containers keep serving while their engine hangs or restarts, so only their exit is a failure (V10). */
static void judge_without_engine(struct watcher *w, enum compose_phase before)
{
        if (w->has_begun && before != COMPOSE_WAITING && !has_unnoticed_exit(w))
                w->phase = before;
        else
                raise_phase(w,
                            instant_reached(instant_now(), instant_add(w->engine_lost_at, ENGINE_PATIENCE)) &&
                                            (!w->has_begun || w->up.pid || has_unnoticed_exit(w))
                                    ? COMPOSE_IMPOSSIBLE
                                    : COMPOSE_WAITING,
                            "%s", w->engine_error);
}

bool repair_step(struct watcher *w)
{
        enum compose_phase before = w->phase;
        bool has_acted = false;

        /* The driver ends the run after such a failure, except during maintenance. */
        if (before >= COMPOSE_START_FAILED && !json_get_bool(w->command, "is_passive"))
                return false;
        w->phase = COMPOSE_READY;
        w->is_examining = false;
        if (w->engine_error[0])
                judge_without_engine(w, before);
        else if (!w->has_begun)
                begin_run(w);
        else if (repair_is_starting(w))
                raise_phase(w, COMPOSE_WAITING, "waiting for 'docker compose up'");
        else
                has_acted = judge_project(w);
        if (!w->is_examining)
                w->examination = json_get_integer(w->command, "examination");
        if (w->phase == COMPOSE_READY)
                w->text[0] = '\0';
        w->ready_since =
                w->phase == COMPOSE_READY ? instant_min(w->ready_since, instant_now()) : INSTANT_NEVER;
        return has_acted;
}

bool repair_is_stable(const struct watcher *w)
{
        return w->ready_since.us != INSTANT_NEVER.us &&
               instant_reached(instant_now(),
                               instant_max(instant_add(w->ready_since, STABLE_TIME), w->unproven_until));
}
