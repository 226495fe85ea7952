/* Runs the `notify` program of a group whenever this node's role in the group changes. The interface is that
 * of keepalived's notify scripts.
 *
 * Starting and stopping a group never waits for the program. At most one call runs at a time for each group,
 * and the last call always reports the current role. A role that begins and ends while a call is running is
 * not reported. A call has no time limit as long as its role is the current one, because the program may be
 * promoting a database. */
#include "daemon/core/core.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/log.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/group/connections.h"
#include "daemon/core/problems/problems.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NOTIFY_ARGUMENTS_MAX 64
#define SHUTDOWN_TIMEOUT_MS  5000 /* how long a shutdown waits for the last `notify` programs */

/* A call that runs for longer is reported, and is killed if it keeps the next role from being reported. */
#define SLOW_CALL_TIME span_s(60)
/* Nothing repeats a failed call, so haven cannot see that the program has been repaired. */
#define FAILURE_LISTED_TIME span_s(3600)

/* Delay before the `notify` program is called again with the role MASTER after a split brain. When a split
 * brain ends, both nodes still run the group for a moment. The delay ensures that only the node that keeps
 * the group repeats the call. */
#define MASTER_RENOTIFY_DELAY span_s(1)

enum notify_role {
        NOTIFY_ROLE_NONE,
        NOTIFY_ROLE_BACKUP,
        NOTIFY_ROLE_MASTER,
        NOTIFY_ROLE_FAULT,
        NOTIFY_ROLE_STOP
};
static const char *const role_names[] = {"", "BACKUP", "MASTER", "FAULT", "STOP"};

struct notify_state {
        struct core *core;
        uint32_t group; /* group ID; 0: unused entry */
        enum notify_role reported_role;
        bool repeat; /* MASTER must be reported again at `repeat_at` */
        instant repeat_at;
        struct child *child; /* the running program, or NULL */
        instant since;
        bool killed; /* haven has killed `child` */
        /* the last failed call; NOTIFY_ROLE_NONE if there is none */
        enum notify_role failed_role;
        instant failed_at;
        char failure[2 * CHILD_STATUS_TEXT_SIZE];
};

struct notifier {
        struct notify_state group[GROUPS_MAX];
        uv_timer_t shutdown_timer;
        void (*on_finished)(struct core *core); /* NULL unless this node is leaving */
};

static const char *group_name_by_id(const struct core *core, uint32_t group)
{
        int i = core_group_index(core->config, group);

        return i < 0 ? nullptr : core->config->group[i].name;
}

static struct notify_state *get_notify_state(struct core *core, uint32_t group)
{
        struct notify_state *unused = nullptr;

        for (size_t i = 0; i < GROUPS_MAX; i++) {
                struct notify_state *n = &core->notifier->group[i];
                if (n->group == group)
                        return n;
                if (!unused && !n->child && !group_name_by_id(core, n->group))
                        unused = n;
        }
        if (unused)
                *unused = (struct notify_state){.core = core, .group = group};
        return unused;
}

/* Returns the group's state on this node. The result is OWNERSHIP_STARTED for a running group that this
 * process is still adopting from the previous haven-core, and OWNERSHIP_NONE for a frozen group. */
static enum ownership_state get_ownership_state(const struct core *core, uint32_t group)
{
        const struct cluster_ownership *o = core_ownership(core, group);

        if (!o || o->frozen)
                return OWNERSHIP_NONE;
        return o->state == OWNERSHIP_STARTING && o->was_started ? OWNERSHIP_STARTED : o->state;
}

static enum notify_role get_current_role(const struct core *core, int group, enum notify_role before)
{
        uint32_t id = core->config->group[group].id;
        const struct assignment *a = core_assignment(core, group);

        if (core->exiting)
                return NOTIFY_ROLE_STOP;
        switch (get_ownership_state(core, id)) {
        case OWNERSHIP_STARTED: return NOTIFY_ROLE_MASTER;
        case OWNERSHIP_STARTING:
        case OWNERSHIP_STOPPING: return before ? before : NOTIFY_ROLE_BACKUP;
        case OWNERSHIP_STOP_FAILED:
        case OWNERSHIP_FAILED: return NOTIFY_ROLE_FAULT;
        case OWNERSHIP_NONE:
        case OWNERSHIP_WARM: break;
        }
        bool failed = a && a->failed >> core->self & 1;
        return failed || !core_health_is_eligible(core, group) ? NOTIFY_ROLE_FAULT : NOTIFY_ROLE_BACKUP;
}

static void on_program_exit(void *user, int status);

/* Starts the group's `notify` program. Like keepalived, appends four arguments to the configured ones:
 * "INSTANCE", the group's name, the role, and this node's preference. Returns 0 or a negative errno. */
static int spawn_notify_program(struct core *core, int group, struct notify_state *n)
{
        const struct config_group *g = &core->config->group[group];
        const uint8_t *at = memchr(g->node, core->self, g->node_count);
        char number[16], text[3][NAME_SIZE + 16], *argv[NOTIFY_ARGUMENTS_MAX + 5];
        char *environment[] = {CHILD_PATH_VARIABLE, "LANG=C", text[0], text[1], text[2], nullptr};
        size_t count = 0;

        while (count < NOTIFY_ARGUMENTS_MAX && g->notify[count]) {
                argv[count] = g->notify[count];
                count++;
        }
        snprintf(number, sizeof(number), "%u", at ? g->preference[at - g->node] : 0U);
        snprintf(text[0], sizeof(text[0]), "HAVEN_GROUP=%s", g->name);
        snprintf(text[1], sizeof(text[1]), "HAVEN_NODE=%s", core->config->node[core->self].name);
        snprintf(text[2], sizeof(text[2]), "HAVEN_CLUSTER=%s", core->config->cluster);
        argv[count++] = "INSTANCE";
        argv[count++] = (char *)g->name;
        argv[count++] = (char *)role_names[n->reported_role];
        argv[count++] = number;
        argv[count] = nullptr;
        struct child_setup setup = {.loop = core->loop,
                                    .argv = argv,
                                    .environment = environment,
                                    .stdin_fd = -1,
                                    .extra_fd = -1,
                                    .on_exit = on_program_exit,
                                    .user = n};
        return child_start(&setup, &n->child);
}

/* `status` is an exit status, or a negative errno. */
static void record_result(struct notify_state *n, int status)
{
        const char *group = group_name_by_id(n->core, n->group);
        char text[CHILD_STATUS_TEXT_SIZE];

        if (!status && n->failed_role == n->reported_role)
                n->failed_role = NOTIFY_ROLE_NONE;
        if (!status || !group)
                return;
        const char *failure =
                n->killed    ? "haven killed it, because it had run for a minute and the state had changed"
                : status < 0 ? strerror(-status)
                             : child_status_format(status, text);
        int error = child_status_exec_errno(status);
        log_error("group %s: notify program failed: %s", group, failure);
        /* The problem program-unusable reports these errors, and ends as soon as they are repaired. */
        if (error == ENOENT || error == EACCES || error == ENOEXEC)
                return;
        n->failed_role = n->reported_role;
        n->failed_at = instant_now();
        text_copy(n->failure, sizeof(n->failure), failure);
}

static bool is_slow(const struct notify_state *n)
{
        return n->child && instant_reached(instant_now(), instant_add(n->since, SLOW_CALL_TIME));
}

static void run_notify_program_for_role(struct core *core, int group, struct notify_state *n,
                                        enum notify_role part)
{
        n->reported_role = part;
        n->repeat = n->killed = false;
        n->since = instant_now();
        int error = spawn_notify_program(core, group, n);
        if (error)
                record_result(n, error);
}

static void notify_if_role_changed(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct notify_state *n = get_notify_state(core, g->id);

        if (!n)
                return;
        enum notify_role part = get_current_role(core, group, n->reported_role);
        if (part != n->reported_role && is_slow(n) && !n->killed) {
                child_signal(n->child, SIGKILL);
                n->killed = true;
        }
        if (n->child)
                return;
        bool repeats = n->repeat && instant_reached(instant_now(), n->repeat_at) &&
                       get_ownership_state(core, g->id) == OWNERSHIP_STARTED;
        if (part != n->reported_role || repeats)
                run_notify_program_for_role(core, group, n, part);
}

void core_notify_update(struct core *core)
{
        for (size_t g = 0; g < core->config->group_count; g++) {
                const struct config_group *group = &core->config->group[g];
                if (!group->notify || !core_group_has_node(group, core->self))
                        continue;
                if (!core->notifier && !(core->notifier = calloc(1, sizeof(*core->notifier))))
                        return;
                notify_if_role_changed(core, (int)g);
        }
}

void core_notify_repeat_master(struct core *core, int group)
{
        for (size_t i = 0; core->notifier && i < GROUPS_MAX; i++) {
                struct notify_state *n = &core->notifier->group[i];
                if (n->group != core->config->group[group].id || n->reported_role != NOTIFY_ROLE_MASTER)
                        continue;
                n->repeat = true;
                n->repeat_at = instant_add(instant_now(), MASTER_RENOTIFY_DELAY);
        }
}

bool core_notify_is_running(const struct core *core)
{
        for (size_t i = 0; core->notifier && i < GROUPS_MAX; i++)
                if (core->notifier->group[i].child)
                        return true;
        return false;
}

static void finish_shutdown(struct core *core)
{
        void (*left)(struct core *core) = core->notifier->on_finished;

        core->notifier->on_finished = nullptr;
        uv_timer_stop(&core->notifier->shutdown_timer);
        left(core);
}

static void on_program_exit(void *user, int status)
{
        struct notify_state *n = user;
        struct core *core = n->core;

        n->child = nullptr;
        record_result(n, status);
        core_notify_update(core);
        if (core->notifier->on_finished && !core_notify_is_running(core))
                finish_shutdown(core);
}

static void on_shutdown_timeout(uv_timer_t *timer)
{
        finish_shutdown(timer->data);
}

bool core_notify_shutdown(struct core *core, void (*left)(struct core *core))
{
        core_notify_update(core);
        if (!core_notify_is_running(core))
                return false;
        core->notifier->on_finished = left;
        uv_timer_init(core->loop, &core->notifier->shutdown_timer);
        core->notifier->shutdown_timer.data = core;
        uv_timer_start(&core->notifier->shutdown_timer, on_shutdown_timeout, SHUTDOWN_TIMEOUT_MS, 0);
        return true;
}

void core_raise_notify_problems(const struct core *core, const struct problem_sink *to)
{
        for (size_t i = 0; core->notifier && i < GROUPS_MAX; i++) {
                const struct notify_state *n = &core->notifier->group[i];
                const char *group = n->group ? group_name_by_id(core, n->group) : nullptr;
                if (!group)
                        continue;
                struct problem_sink about = SINK_FOR(to, "group", group);
                if (is_slow(n))
                        problem_raise(
                                &about, &problem_notify_slow,
                                "the notify program of %s has been running for more than a minute with the state %s",
                                about.group, role_names[n->reported_role]);
                if (n->failed_role && instant_before(to->now, instant_add(n->failed_at, FAILURE_LISTED_TIME)))
                        problem_raise(&about, &problem_notify_failed,
                                      "the notify program of %s failed with the state %s: %s", about.group,
                                      role_names[n->failed_role], n->failure);
        }
}
