/* The loop of `haven-compose watch`: follows the project's files and the engine's events, and reports to the driver. */
#include "resource/compose/helper.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/json_map.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define TICK_MS          1000
#define BUSY_TICK_MS     250
#define REFRESH_INTERVAL span_s(5) /* Without events, this finds an engine that hangs. */
#define ASSESS_INTERVAL  span_s(15)
#define RETRY_INTERVAL                                                                                       \
        span_s(60) /* Compose might have rejected the files for another reason than their content. */
#define QUIET_TIME span_s(5)

struct schedule {
        int events; /* The engine's stream, or -1. */
        char buffer[65536];
        size_t used;
        instant refresh_at, assess_at, retry_at;
        json_t *assessment; /* The members of the report that assess.c provides. */
};

/* --- The files --- */

static void save_project(const struct watcher *w)
{
        auto_free char *text = json_dumps(w->project, JSON_COMPACT);

        if (text)
                (void)file_replace(w->cache, text, strlen(text), 0600);
}

static void follow_files(struct watcher *w, struct schedule *s)
{
        json_auto_t *stamp = compose_stamp_inputs(w->project, w->files);

        if (json_equal(stamp, w->stamp) && !(w->file_error[0] && instant_reached(instant_now(), s->retry_at)))
                return;
        json_t *fresh = compose_read_project(w->name, w->files, w->file_error);
        json_decref(w->stamp);
        w->stamp = json_incref(fresh ? json_object_get(fresh, "stamp") : stamp);
        s->retry_at = instant_add(instant_now(), RETRY_INTERVAL);
        s->assess_at = INSTANT_LONG_AGO;
        if (!fresh)
                return;
        w->file_error[0] = '\0';
        json_decref(w->project);
        w->project = fresh;
        save_project(w);
}

/* --- The engine --- */

static void handle_event(struct watcher *w, struct schedule *s, const json_t *event)
{
        const json_t *actor = json_object_get(event, "Actor");
        const json_t *attributes = json_object_get(actor, "Attributes");
        const char *action = json_get_string(event, "Action");

        /* Each query delays the start, after which all containers are examined. Only a restart policy cannot wait. */
        if (repair_is_starting(w) && !TEXT_IS_ONE_OF(action, "create", "kill"))
                return;
        if (json_has_string(event, "Type", "image") || TEXT_IS_ONE_OF(action, "create", "start", "destroy"))
                s->assess_at = INSTANT_LONG_AGO;
        if (!json_has_string(event, "Type", "container") ||
            !json_has_string(attributes, COMPOSE_LABEL("project"), w->name) ||
            text_starts_with(action, "exec"))
                return;
        s->refresh_at = INSTANT_LONG_AGO;
        if (json_has_string(attributes, COMPOSE_LABEL("oneoff"), "True"))
                return;
        if (strcmp(action, "kill") == 0)
                repair_note_stop(w, json_get_string(actor, "ID"));
        if (!w->up.pid && TEXT_IS_ONE_OF(action, "create", "kill", "stop", "rename", "destroy"))
                w->quiet_at = instant_add(instant_now(), QUIET_TIME);
}

static void read_events(struct watcher *w, struct schedule *s)
{
        while (s->events != -1) {
                ssize_t n = recv(s->events, s->buffer + s->used, sizeof(s->buffer) - s->used, MSG_DONTWAIT);
                if (n < 0 && errno == EAGAIN)
                        return;
                if (n <= 0) {
                        cleanup_close(&s->events);
                        s->refresh_at = INSTANT_LONG_AGO;
                        return;
                }
                s->used += (size_t)n;
                for (const char *end; (end = memchr(s->buffer, '\n', s->used));) {
                        size_t length = (size_t)(end + 1 - s->buffer);
                        json_auto_t *event = json_loadb(s->buffer, length, 0, nullptr);
                        handle_event(w, s, event);
                        s->used -= length;
                        memmove(s->buffer, end + 1, s->used);
                }
        }
}

/* An engine that restarts stops the containers, unless it has `live-restore`. */
static void subscribe(struct watcher *w, struct schedule *s)
{
        s->used = 0;
        s->events = docker_open_download("GET /events", DOCKER_TIMEOUT, w->engine_error);
        s->assess_at = INSTANT_LONG_AGO;
        w->has_engine_restarted = s->events != -1 && w->has_begun;
        for (size_t i = 0; s->events != -1 && i < json_array_size(w->containers); i++)
                if (container_is_running(json_array_get(w->containers, i)))
                        repair_note_stop(w, json_get_string(json_array_get(w->containers, i), "Id"));
}

/* Otherwise the engine would start the containers at the next boot, before haven runs. */
static void disable_restart_policies(const struct watcher *w)
{
        for (size_t i = 0; i < json_array_size(w->containers); i++) {
                const json_t *container = json_array_get(w->containers, i);
                const json_t *policy =
                        json_object_get(json_object_get(container, "HostConfig"), "RestartPolicy");
                if (TEXT_IS_ONE_OF(json_get_string(policy, "Name"), "", "no"))
                        continue;
                auto_docker_reply reply = helper_set_restart_policy(container, "no");
                if (!reply.error
                             [0]) /* The engine does not sync the directory in which it has replaced the file. */
                        (void)file_sync(PATH_FORMAT("%s/containers/%s",
                                                    w->project ? json_get_string(w->project, "docker_dir")
                                                               : container_find_docker_directory(),
                                                    json_get_string(container, "Id")));
        }
}

/* The engine describes no container while it starts that one, which can take long on a slow machine (V10). */
static bool is_engine_busy(const struct watcher *w)
{
        if (!w->up.pid)
                return false;
        auto_docker_reply reply = docker_call("HEAD /_ping", nullptr, DOCKER_TIMEOUT);
        return reply.status != 0;
}

static void refresh_containers(struct watcher *w, struct schedule *s)
{
        instant began = instant_now();

        if (s->events == -1)
                subscribe(w, s);
        json_t *fresh = s->events == -1 ? nullptr : docker_inspect_project(w->name, w->engine_error);
        s->refresh_at = instant_add(instant_now(), fresh ? REFRESH_INTERVAL : span_s(1));
        bool is_alive = fresh || is_engine_busy(w);
        if ((w->engine_lost_at.us == INSTANT_NEVER.us) != is_alive)
                s->assess_at = INSTANT_LONG_AGO;
        w->engine_lost_at = is_alive ? INSTANT_NEVER : instant_min(w->engine_lost_at, began);
        if (is_alive && repair_is_starting(w)) /* No container is judged before Compose has ended. */
                w->engine_error[0] = '\0';
        if (!fresh)
                return;
        json_decref(w->containers);
        w->containers = fresh;
        if (json_get_bool(w->command, "is_managed"))
                disable_restart_policies(w);
}

/* --- The loop --- */

static void assess(struct watcher *w, struct schedule *s)
{
        s->assess_at = instant_add(instant_now(), ASSESS_INTERVAL);
        json_decref(s->assessment);
        s->assessment = assess_node(w, false);
        json_object_set_new(s->assessment, "paths", assess_paths(w));
        if (w->has_begun)
                json_object_update_new(s->assessment, assess_containers(w));
}

static void send_report(struct watcher *w, const struct schedule *s, enum compose_phase phase)
{
        json_t *report = json_pack("{s:I, s:i, s:o, s:b, s:o}", "run", w->run, "phase", (int)phase, "text",
                                   json_string_sanitized(w->text), "is_stable", repair_is_stable(w), "event",
                                   json_string_sanitized(w->event));

        if (w->examination)
                json_object_set_new(report, "examination", json_integer(w->examination));
        json_object_update(report, s->assessment);
        helper_send_report(&w->last_report, report);
        w->event[0] = '\0';
}

static void take_step(struct watcher *w, struct schedule *s)
{
        instant quiet_at = w->quiet_at;

        if (helper_receive_command(&w->command))
                s->refresh_at = s->assess_at = INSTANT_LONG_AGO;
        if (json_get_integer(w->command, "run") != w->run)
                repair_reset(w);
        read_events(w, s);
        /* The next calls can block while the engine restarts, and the group's checks must be excused before that. */
        if (w->phase == COMPOSE_READY && !w->engine_error[0] &&
            (s->events == -1 || w->quiet_at.us != quiet_at.us))
                send_report(w, s, COMPOSE_WAITING);
        follow_files(w, s);
        read_events(w, s);
        if (repair_collect_up(w))
                s->refresh_at = s->assess_at = INSTANT_LONG_AGO;
        if (instant_reached(instant_now(), s->refresh_at))
                refresh_containers(w, s);
        read_events(w, s);
        bool is_assessment_due = instant_reached(instant_now(), s->assess_at), had_begun = w->has_begun;
        if (w->run && repair_step(w))
                s->refresh_at = INSTANT_LONG_AGO;
        if (is_assessment_due || w->has_begun != had_begun)
                assess(w, s);
        /* The events may be newer than the descriptions of the containers. */
        if (is_assessment_due && s->refresh_at.us == INSTANT_LONG_AGO.us)
                s->assess_at = INSTANT_LONG_AGO;
        send_report(w, s, w->phase);
}

void watcher_main(const char *name, const char *cache, char *const *files)
{
        static struct schedule s = {.events = -1};
        struct watcher w = {.name = name,
                            .cache = cache,
                            .files = files,
                            .project = json_load_file(cache, 0, nullptr),
                            .taken_paths = json_object(),
                            .engine_lost_at = INSTANT_NEVER,
                            .up = {.pidfd = -1, .output = -1}};

        w.stamp = json_incref(json_object_get(w.project, "stamp"));
        repair_reset(&w);
        for (int wait_ms = -1;;) {
                struct pollfd ready[] = {{.fd = COMPOSE_SOCKET_FD, .events = POLLIN},
                                         {.fd = s.events, .events = POLLIN},
                                         {.fd = w.up.pidfd, .events = POLLIN}};
                (void)poll(ready, ARRAY_SIZE(ready), wait_ms);
                take_step(&w, &s);
                bool is_busy =
                        w.run && !repair_is_starting(&w) && (w.phase != COMPOSE_READY || w.is_examining);
                wait_ms = instant_reached(instant_now(), s.refresh_at) ? 0 : is_busy ? BUSY_TICK_MS : TICK_MS;
        }
}
