/* `haven-compose guard` freezes and stops a project's containers, and keeps them from starting. It never waits for the
 * engine, which might hang. */
#include "resource/compose/helper.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/cgroup_tree.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/resource.h>
#include <unistd.h>

#define IDLE_INTERVAL_MS 2000
#define BUSY_INTERVAL_MS 20
#define NEW_INTERVAL_MS  200
#define NEW_CGROUP_TIME  span_s(3) /* A new cgroup gets its first process within this time. */
#define NICE_LEVEL       (-15)
#define PARENTS_MAX      2

struct guard {
        const char *name;
        json_t *project; /* The watcher's cache, or NULL. */
        json_t *command, *last_report;
        json_t *deadlines; /* {ID: when it is killed} of the containers that have had their stop signal */
        enum compose_guard_mode mode;
        int inotify, watch[PARENTS_MAX];
        instant alert_until;
        char killed[128];
};

static const char *find_docker_directory(const struct guard *g)
{
        return g->project ? json_get_string(g->project, "docker_dir") : container_find_docker_directory();
}

static bool set_frozen(const json_t *container, bool frozen)
{
        return file_write_value(PATH_FORMAT("%s/cgroup.freeze", json_get_string(container, "cgroup")),
                                frozen ? "1" : "0") == 0;
}

/* --- New containers --- */

static void watch_parents(struct guard *g)
{
        char directory[PATH_MAX];

        for (size_t i = 0; i < PARENTS_MAX; i++) {
                cgroup_tree_directory(container_parent_cgroups[i], directory, sizeof(directory));
                g->watch[i] = inotify_add_watch(g->inotify, directory, IN_CREATE | IN_DELETE | IN_ONLYDIR);
        }
}

/* The runtime creates the cgroup, sets up the container's mounts and network, and only then executes its program. A
 * cgroup that is frozen in between never runs that program. */
static void intercept(struct guard *g, const struct inotify_event *event)
{
        char directory[PATH_MAX];

        cgroup_tree_directory(container_parent_cgroups[event->wd == g->watch[1]], directory,
                              sizeof(directory));
        json_auto_t *container =
                event->mask & IN_CREATE ? container_identify(find_docker_directory(g), directory, event->name)
                                        : nullptr;
        if (!json_has_string(container, "project", g->name))
                return;
        g->alert_until = instant_add(instant_now(), NEW_CGROUP_TIME);
        if (g->mode < GUARD_FREEZE)
                return;
        (void)set_frozen(container, true);
        json_object_set_new(g->deadlines, json_get_string(container, "id"), json_integer(0));
}

static void read_new_cgroups(struct guard *g)
{
        alignas(struct inotify_event) char buffer[4096];

        for (ssize_t n; (n = read(g->inotify, buffer, sizeof(buffer))) > 0;)
                for (const char *at = buffer; at < buffer + n;) {
                        const struct inotify_event *event = (const void *)at;
                        intercept(g, event);
                        at += sizeof(*event) + event->len;
                }
}

/* --- Stopping --- */

static int parse_signal(const char *text)
{
        static const char *const names[] = {[SIGHUP] = "HUP",   [SIGINT] = "INT",     [SIGQUIT] = "QUIT",
                                            [SIGKILL] = "KILL", [SIGUSR1] = "USR1",   [SIGUSR2] = "USR2",
                                            [SIGPWR] = "PWR",   [SIGWINCH] = "WINCH", [SIGABRT] = "ABRT"};
        const char *name = text_starts_with(text, "SIG") ? text + strlen("SIG") : text;
        const char *offset = text_skip_prefix(name, "RTMIN+");
        int known = text_index(name, names, ARRAY_SIZE(names));
        uint64_t number;

        if (number_parse(offset ? offset : name, 1, NSIG - 1, &number))
                return (int)number + (offset ? SIGRTMIN : 0);
        return known > 0 ? known : SIGTERM;
}

/* The engine's file can be older than the container's main process. */
static void send_stop_signal(const json_t *container)
{
        pid_t pid = (pid_t)json_get_integer(container, "pid");
        int number = parse_signal(json_get_string(container, "stop_signal"));

        if (pid > 1 && proc_cgroup_contains(pid, json_get_string(container, "id")))
                (void)kill(pid, number);
        else
                cgroup_tree_signal(json_get_string(container, "cgroup"), number);
}

static void kill_container(struct guard *g, const json_t *container)
{
        json_copy_string(container, "name", g->killed, sizeof(g->killed));
        cgroup_tree_signal(json_get_string(container, "cgroup"), SIGKILL);
}

static json_int_t get_depth(const struct guard *g, const json_t *container)
{
        return json_get_integer(json_object_get(json_object_get(g->project, "services"),
                                                json_get_string(container, "service")),
                                "depth");
}

/* Does what `docker compose stop` does: a service stops after those that depend on it. */
static void stop_in_order(struct guard *g, const json_t *own)
{
        json_int_t last = 0;
        instant now = instant_now();

        for (size_t i = 0; i < json_array_size(own); i++)
                if (get_depth(g, json_array_get(own, i)) > last)
                        last = get_depth(g, json_array_get(own, i));
        for (size_t i = 0; i < json_array_size(own); i++) {
                const json_t *container = json_array_get(own, i);
                const char *id = json_get_string(container, "id");
                json_int_t seconds = json_get_integer(container, "stop_timeout");
                if (now.us >= json_get_integer_or(g->deadlines, id, INT64_MAX)) {
                        kill_container(g, container);
                } else if (!json_object_get(g->deadlines, id) && get_depth(g, container) == last) {
                        (void)set_frozen(container, false);
                        send_stop_signal(container);
                        json_object_set_new(
                                g->deadlines, id,
                                json_integer(seconds < 0 ? INT64_MAX : instant_add(now, span_s(seconds)).us));
                }
        }
}

/* --- The loop --- */

/* A container that the engine's directory does not have belongs to another engine. */
static bool might_be_own(const struct guard *g, const json_t *container)
{
        const char *all = PATH_FORMAT("%s/containers", find_docker_directory(g));

        return !json_object_get(container, "project") &&
               (access(all, F_OK) != 0 ||
                access(PATH_FORMAT("%s/%s", all, json_get_string(container, "id")), F_OK) == 0);
}

/* Returns whether the project has processes. */
static bool enforce_mode(struct guard *g, bool thaws)
{
        json_auto_t *all = container_list_running(find_docker_directory(g)), *own = json_array();
        json_auto_t *udp_ports = json_object();
        json_t *running = json_object();
        bool is_uncertain = false;

        for (size_t i = 0; i < json_array_size(all); i++) {
                json_t *container = json_array_get(all, i);
                is_uncertain |= might_be_own(g, container);
                if (!json_has_string(container, "project", g->name))
                        continue;
                json_array_append(own, container);
                json_object_set(running, json_get_string(container, "name"),
                                json_object_get(container, "cgroup"));
                if (json_array_size(json_object_get(container, "udp_ports")) > 0)
                        json_object_set(udp_ports, json_get_string(container, "name"),
                                        json_object_get(container, "udp_ports"));
                if (g->mode == GUARD_KILL || (g->mode == GUARD_FREEZE && !set_frozen(container, true)))
                        kill_container(g, container);
                else if (thaws)
                        (void)set_frozen(container, false);
        }
        if (g->mode == GUARD_STOP)
                stop_in_order(g, own);
        helper_send_report(&g->last_report,
                           json_pack("{s:I, s:o, s:b, s:s, s:O*}", "serial",
                                     json_get_integer(g->command, "serial"), "running", running,
                                     "is_uncertain", is_uncertain, "killed", g->killed, "udp_ports",
                                     json_object_size(udp_ports) > 0 ? udp_ports : nullptr));
        if (json_array_size(own) == 0)
                g->killed[0] = '\0';
        return json_array_size(own) > 0;
}

void guard_main(const char *name, const char *cache)
{
        struct guard g = {
                .name = name, .deadlines = json_object(), .inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};
        struct pollfd ready[] = {{.fd = COMPOSE_SOCKET_FD, .events = POLLIN},
                                 {.fd = g.inotify, .events = POLLIN}};

        (void)setpriority(PRIO_PROCESS, 0, NICE_LEVEL);
        for (int interval = -1;;) {
                enum compose_guard_mode before = g.mode;
                watch_parents(&g);
                (void)poll(ready, ARRAY_SIZE(ready), interval);
                if (helper_receive_command(&g.command))
                        g.mode = (enum compose_guard_mode)json_get_integer(g.command, "mode");
                if (g.mode != before) {
                        json_object_clear(g.deadlines);
                        g.killed[0] = '\0';
                }
                read_new_cgroups(&g);
                json_decref(g.project);
                g.project = json_load_file(cache, 0, nullptr);
                if (!g.command)
                        continue;
                bool is_running = enforce_mode(&g, g.mode == GUARD_RESUME ||
                                                           (g.mode == GUARD_ALLOW && before == GUARD_FREEZE)),
                     is_alert = instant_before(instant_now(), g.alert_until);
                interval = g.mode >= GUARD_STOP && (is_running || is_alert) ? BUSY_INTERVAL_MS
                           : is_alert                                       ? NEW_INTERVAL_MS
                                                                            : IDLE_INTERVAL_MS;
        }
}
