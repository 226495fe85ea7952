/* Runs the `notify` program of a group whenever this node's role in the group changes. The interface is that
 * of keepalived's notify scripts.
 *
 * Starting and stopping a group never waits for the program. At most one call runs at a time for each group,
 * and the last call always reports the current role. A role that begins and ends while a call is running is
 * not reported. */
#include "daemon/core/group/notify.h"

#include "base/log.h"
#include "base/child/child.h"
#include "base/child/environment.h"
#include "daemon/core/core.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ARGUMENTS  64
#define RUN_MAX_MS 60000 /* the program is killed after this time */
#define END_MAX_MS 5000  /* how long a leaving node waits for the final calls */

/* Delay before the MASTER call is repeated. When a split brain ends, both nodes still run the group for a
 * moment. The delay ensures that only the node that keeps the group repeats the call. */
#define REPEAT_AFTER span_s(1)

enum part { PART_UNTOLD, PART_BACKUP, PART_MASTER, PART_FAULT, PART_STOP };
static const char *const part_names[] = {"", "BACKUP", "MASTER", "FAULT", "STOP"};

struct notified {
        struct core *core;
        uint32_t group; /* group ID; 0: unused entry */
        enum part told;
        bool repeat; /* MASTER must be reported again at `repeat_at` */
        instant repeat_at;
        struct child *child; /* the running program, or NULL */
        instant since;
};

struct notifier {
        struct notified group[GROUPS_MAX];
        uv_timer_t end;
        void (*left)(struct core *core); /* NULL unless this node is leaving */
};

static const char *name_of(const struct core *core, uint32_t group)
{
        for (size_t i = 0; i < core->config->group_count; i++)
                if (core->config->group[i].id == group)
                        return core->config->group[i].name;
        return NULL;
}

static struct notified *entry(struct core *core, uint32_t group)
{
        struct notified *unused = NULL;

        for (size_t i = 0; i < GROUPS_MAX; i++) {
                struct notified *n = &core->notifier->group[i];
                if (n->group == group)
                        return n;
                if (!unused && !n->child && !name_of(core, n->group))
                        unused = n;
        }
        if (unused)
                *unused = (struct notified){.core = core, .group = group};
        return unused;
}

/* Returns the group's state on this node. A started group that this haven-core is still adopting counts as
 * started, and a frozen group as not held. */
static enum hold_state hold_of(const struct core *core, uint32_t group)
{
        const struct cluster_promise *p = cluster_promise(core->brain);

        for (uint8_t i = 0; i < p->tenure_count; i++)
                if (p->tenure[i].group == group && !p->tenure[i].frozen)
                        return p->tenure[i].hold == HOLD_STARTING && p->tenure[i].goes_on ? HOLD_STARTED
                                                                                          : p->tenure[i].hold;
        return HOLD_NONE;
}

static enum part part_of(const struct core *core, int group, enum part before)
{
        uint32_t id = core->config->group[group].id;
        const struct assignment *a = document_group_const(cluster_document(core->brain), id);

        if (core->exiting)
                return PART_STOP;
        switch (hold_of(core, id)) {
        case HOLD_STARTED: return PART_MASTER;
        case HOLD_STARTING:
        case HOLD_STOPPING: return before ? before : PART_BACKUP;
        case HOLD_STUCK:
        case HOLD_FAILED: return PART_FAULT;
        case HOLD_NONE:
        case HOLD_WARM: break;
        }
        bool failed = a && a->failed >> core->self & 1;
        return failed || !core_health_serves(core, group) ? PART_FAULT : PART_BACKUP;
}

static void on_ended(void *user, int status);

/* Starts the program, with the four arguments of keepalived appended to the configured ones. Returns 0 or a
 * negative errno. */
static int call(struct core *core, int group, struct notified *n)
{
        const struct config_group *g = &core->config->group[group];
        const uint8_t *at = memchr(g->node, core->self, g->node_count);
        char number[16], text[3][NAME_SIZE + 16], *argv[ARGUMENTS + 5];
        char *environment[] = {CHILD_PATH_VARIABLE, "LANG=C", text[0], text[1], text[2], NULL};
        size_t count = 0;

        while (count < ARGUMENTS && g->notify[count]) {
                argv[count] = g->notify[count];
                count++;
        }
        snprintf(number, sizeof(number), "%u", at ? g->preference[at - g->node] : 0U);
        snprintf(text[0], sizeof(text[0]), "HAVEN_GROUP=%s", g->name);
        snprintf(text[1], sizeof(text[1]), "HAVEN_NODE=%s", core->config->node[core->self].name);
        snprintf(text[2], sizeof(text[2]), "HAVEN_CLUSTER=%s", core->config->cluster);
        argv[count++] = "INSTANCE";
        argv[count++] = (char *)g->name;
        argv[count++] = (char *)part_names[n->told];
        argv[count++] = number;
        argv[count] = NULL;
        struct child_setup setup = {.loop = core->loop,
                                    .argv = argv,
                                    .environment = environment,
                                    .stdin_fd = -1,
                                    .extra_fd = -1,
                                    .on_exit = on_ended,
                                    .user = n};
        return child_start(&setup, &n->child);
}

static void tell(struct core *core, int group, struct notified *n, enum part part)
{
        n->told = part;
        n->repeat = false;
        n->since = instant_now();
        int error = call(core, group, n);
        if (error)
                log_error("group %s: cannot run notify program %s: %s", core->config->group[group].name,
                          core->config->group[group].notify[0], strerror(-error));
}

static void look(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct notified *n = entry(core, g->id);

        if (n && n->child && span_between(n->since, instant_now()).us > RUN_MAX_MS * 1000LL) {
                log_error("group %s: notify program %s has run for a minute; terminating it", g->name,
                          g->notify[0]);
                child_signal(n->child, SIGKILL);
                n->since = instant_now();
        }
        if (!n || n->child)
                return;
        enum part part = part_of(core, group, n->told);
        bool repeats = n->repeat && instant_reached(instant_now(), n->repeat_at) &&
                       hold_of(core, g->id) == HOLD_STARTED;
        if (part != n->told || repeats)
                tell(core, group, n, part);
}

void core_notify_turn(struct core *core)
{
        for (size_t g = 0; g < core->config->group_count; g++) {
                const struct config_group *group = &core->config->group[g];
                if (!group->notify || !memchr(group->node, core->self, group->node_count))
                        continue;
                if (!core->notifier && !(core->notifier = calloc(1, sizeof(*core->notifier))))
                        return;
                look(core, (int)g);
        }
}

void core_notify_repeat(struct core *core, int group)
{
        for (size_t i = 0; core->notifier && i < GROUPS_MAX; i++) {
                struct notified *n = &core->notifier->group[i];
                if (n->group != core->config->group[group].id || n->told != PART_MASTER)
                        continue;
                n->repeat = true;
                n->repeat_at = instant_add(instant_now(), REPEAT_AFTER);
        }
}

static bool any_runs(const struct core *core)
{
        for (size_t i = 0; core->notifier && i < GROUPS_MAX; i++)
                if (core->notifier->group[i].child)
                        return true;
        return false;
}

static void end(struct core *core)
{
        void (*left)(struct core * core) = core->notifier->left;

        core->notifier->left = NULL;
        uv_timer_stop(&core->notifier->end);
        left(core);
}

static void on_ended(void *user, int status)
{
        struct notified *n = user;
        struct core *core = n->core;
        char text[CHILD_STATUS_TEXT];

        n->child = NULL;
        if (status && name_of(core, n->group))
                log_error("group %s: notify program failed: %s", name_of(core, n->group),
                          child_status_format(status, text));
        core_notify_turn(core);
        if (core->notifier->left && !any_runs(core))
                end(core);
}

static void on_late(uv_timer_t *timer)
{
        end(timer->data);
}

bool core_notify_leave(struct core *core, void (*left)(struct core *core))
{
        core_notify_turn(core);
        if (!any_runs(core))
                return false;
        core->notifier->left = left;
        uv_timer_init(core->loop, &core->notifier->end);
        core->notifier->end.data = core;
        uv_timer_start(&core->notifier->end, on_late, END_MAX_MS, 0);
        return true;
}
