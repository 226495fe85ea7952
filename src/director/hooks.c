/* Starts and supervises the `on-up` and `on-down` commands of a director. See hooks.h. */
#include "director/hooks.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define HOOK_TIMEOUT_S    60
#define ENV_VARIABLE_SIZE 128

static int compare_pool_and_name(const struct plan_hooks *a, const struct plan_hooks *b)
{
        int order = strcmp(a->pool, b->pool);

        return order ? order : strcmp(a->name, b->name);
}

static int compare_hooks(const void *a, const void *b)
{
        return compare_pool_and_name(((const struct hook *)a)->plan, ((const struct hook *)b)->plan);
}

/* Returns the number of hooks in the plan, and stores them unless `ret_list` is NULL. */
static size_t list_hooks(const struct director_plan *plan, struct hook *ret_list)
{
        size_t count = 0;

        for (size_t i = 0; i < plan->service_count; i++) {
                const struct plan_service *s = &plan->service[i];
                for (size_t j = 0; j <= s->server_count; j++) {
                        bool is_server = j < s->server_count;
                        const struct plan_hooks *hooks = is_server ? s->server[j].hooks : s->hooks;
                        if (hooks && ret_list)
                                ret_list[count] = (struct hook){.plan = hooks,
                                                                .service = i,
                                                                .server = is_server ? j : SIZE_MAX,
                                                                .is_new = !is_server};
                        count += hooks != nullptr;
                }
        }
        return count;
}

int director_hooks_set_plan(struct director_hooks *h, const struct director_plan *plan)
{
        size_t count = list_hooks(plan, nullptr);
        struct hook *list = calloc(count + 1, sizeof(*list));

        if (!list)
                return -ENOMEM;
        list_hooks(plan, list);
        qsort(list, count, sizeof(*list), compare_hooks);
        for (size_t i = 0; h->count > 0 && i < count; i++) {
                const struct hook *old = bsearch(&list[i], h->hook, h->count, sizeof(*old), compare_hooks);
                list[i].down = old && old->down;
                list[i].is_new &= !old || old->is_new;
        }
        free(h->hook);
        h->hook = list;
        h->count = count;
        return 0;
}

static void report_failure(const struct hook_run *run, const char *reason)
{
        char text[320];

        text_format(text, sizeof(text), "the %s command of %s failed: %s; haven does not retry the command",
                    run->down ? "on-down" : "on-up", run->subject.name, reason);
        run->hooks->on_end(run->hooks->user, text);
}

static void on_child_exit(void *user, int status)
{
        struct hook_run *run = user;
        char text[CHILD_STATUS_TEXT_SIZE];

        run->child = nullptr;
        if (status == 0)
                run->hooks->on_end(run->hooks->user, nullptr);
        else
                report_failure(run, child_status_format(status, text));
}

static int spawn_hook(struct hook_run *run, char **argv, bool active)
{
        char director[ENV_VARIABLE_SIZE], subject[ENV_VARIABLE_SIZE], pool[ENV_VARIABLE_SIZE];
        bool is_server = run->subject.pool[0];
        char *environment[] = {CHILD_PATH_VARIABLE,
                               (char *)"LANG=C",
                               (char *)(run->down ? "HAVEN_STATE=down" : "HAVEN_STATE=up"),
                               (char *)(active ? "HAVEN_ACTIVE=yes" : "HAVEN_ACTIVE=no"),
                               director,
                               subject,
                               is_server ? pool : nullptr,
                               nullptr};
        const struct child_setup setup = {.loop = run->hooks->loop,
                                          .argv = argv,
                                          .environment = environment,
                                          .stdin_fd = -1,
                                          .extra_fd = -1,
                                          .on_exit = on_child_exit,
                                          .user = run};

        text_format(director, sizeof(director), "HAVEN_DIRECTOR=%s", run->hooks->director);
        text_format(subject, sizeof(subject), "HAVEN_%s=%s", is_server ? "SERVER" : "VIRTUAL",
                    run->subject.name);
        text_format(pool, sizeof(pool), "HAVEN_POOL=%s", run->subject.pool);
        return child_start(&setup, &run->child);
}

/* Returns true if the hook's service or server is down. For a server that is drained or has not been checked
 * yet, returns the state that the hook last reported, so that no command runs. */
static bool is_server_or_service_down(const struct hook *hook, const struct farm *farm)
{
        if (hook->server == SIZE_MAX)
                return !farm_is_service_up(farm, hook->service);
        enum server_state state = farm_server_state(farm, hook->service, hook->server);
        if (state == SERVER_UP || state == SERVER_SLOW_START)
                return false;
        return state == SERVER_DOWN || hook->down;
}

/* Returns a free entry of h->run in which to run the hook's command. Returns NULL if all slots are in use, or
 * if the previous command of this hook is still running. */
static struct hook_run *find_free_slot(struct director_hooks *h, const struct hook *hook)
{
        struct hook_run *slot = nullptr;

        for (struct hook_run *run = h->run; run < h->run + HOOKS_RUNNING_MAX; run++)
                if (!run->child)
                        slot = run;
                else if (compare_pool_and_name(&run->subject, hook->plan) == 0)
                        return nullptr;
        return slot;
}

void director_hooks_run_pending(struct director_hooks *h, const struct farm *farm, bool active, instant now)
{
        for (struct hook_run *run = h->run; run < h->run + HOOKS_RUNNING_MAX; run++)
                if (run->child && instant_reached(now, run->deadline)) {
                        child_abandon_and_kill(run->child, 0);
                        run->child = nullptr;
                        report_failure(run, "timed out after 60 s and was killed");
                }
        for (size_t i = 0; i < h->count; i++) {
                struct hook *hook = &h->hook[i];
                bool down = is_server_or_service_down(hook, farm);
                struct hook_run *run = down != hook->down || hook->is_new ? find_free_slot(h, hook) : nullptr;
                char **argv = down ? hook->plan->commands.on_down : hook->plan->commands.on_up;
                if (!run)
                        continue;
                hook->down = down;
                hook->is_new = false;
                if (!argv)
                        continue;
                *run = (struct hook_run){.hooks = h,
                                         .subject = *hook->plan,
                                         .down = down,
                                         .deadline = instant_add(now, span_s(HOOK_TIMEOUT_S))};
                run->subject.commands = (struct config_hooks){0};
                int error = spawn_hook(run, argv, active);
                if (error)
                        report_failure(run, strerror(-error));
        }
}

instant director_hooks_next_deadline(const struct director_hooks *h)
{
        instant due = INSTANT_NEVER;

        for (size_t i = 0; i < HOOKS_RUNNING_MAX; i++)
                if (h->run[i].child)
                        due = instant_min(due, h->run[i].deadline);
        return due;
}

void director_hooks_free(struct director_hooks *h)
{
        for (size_t i = 0; i < HOOKS_RUNNING_MAX; i++)
                if (h->run[i].child)
                        child_detach(h->run[i].child);
        free(h->hook);
        *h = (struct director_hooks){0};
}
