/* Starts haven-sentinel, and maintains its list of programs (sentinel.h). */
#include "resource/engine/sentinel.h"

#include "base/child/environment.h"
#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/resource/freeze.h"
#include "resource/engine/exec/program.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define START_TIMEOUT  span_s(60)
#define RETRY_INTERVAL span_s(5)

/* An inner instance of a promotable resource runs on every node. */
static bool is_watched(const struct resource *r)
{
        return resource_type_of(&r->config)->runs_user_program && !r->config.warm &&
               (!config_as_ocf(&r->config)->promotable || r->ops == &resource_ops_promotable) &&
               r->context->sentinel.program[0];
}

static const char *format_path(const struct resource *r, char path[static PATH_MAX])
{
        return resource_state_path(r, PATH_FORMAT(SENTINEL_FILE_PREFIX "%s", getppid(), r->ops->name), path);
}

/* An earlier haven-core might have started the unit, and an administrator might have stopped it. systemd removes the
 * file of a stopped unit. */
static bool has_unit(void)
{
        return access(PATH_FORMAT("/run/systemd/transient/haven-sentinel-%d.service", getppid()), F_OK) == 0;
}

static void on_started(void *user, const struct action_result *result)
{
        struct resource_context *context = user;

        context->sentinel.start = nullptr;
        text_copy(context->sentinel.failure, sizeof(context->sentinel.failure),
                  action_succeeded(result) ? "" : result->text);
}

static void start_sentinel(struct resource_context *context)
{
        char pid[16], unit[48];
        char *argv[] = {"/usr/bin/env",
                        "systemd-run",
                        "--quiet",
                        "--collect",
                        "--no-block",
                        unit,
                        "--description=Suspends the services of a hung havend",
                        "--property=DefaultDependencies=no",
                        "--property=Restart=on-failure",
                        "--property=Nice=-15",
                        context->sentinel.program,
                        (char *)context->setup.run_dir,
                        pid,
                        nullptr};
        const struct action_request request = {.argv = argv,
                                               .env = (char *[]){CHILD_PATH_VARIABLE, nullptr},
                                               .cgroup = "",
                                               .timeout = START_TIMEOUT};

        context->sentinel.is_needed = true;
        if (context->sentinel.start || has_unit())
                return;
        context->sentinel.next_start = instant_add(instant_now(), RETRY_INTERVAL);
        text_format(pid, sizeof(pid), "%d", getppid());
        text_format(unit, sizeof(unit), "--unit=haven-sentinel-%s", pid);
        int error = action_run(context->setup.loop, &request, on_started, context, &context->sentinel.start);
        if (error)
                on_started(context, &(struct action_result){.status = -1, .text = strerror(-error)});
}

void sentinel_init(struct resource_context *context)
{
        if (!getenv("INVOCATION_ID") || !strstr(context->setup.cgroup_root, ".service/haven.") ||
            !program_find_helper(&context->setup, "haven-sentinel", context->sentinel.program))
                context->sentinel.program[0] = '\0';
}

/* Returns NULL unless haven-sentinel has to watch the resource while it runs. */
static const struct config_group *find_watched_group(const struct resource *r)
{
        const struct config_group *g = is_watched(r) ? resource_find_group(r) : nullptr;

        return g && !g->everywhere ? g : nullptr;
}

void sentinel_prepare(const struct resource *r)
{
        if (find_watched_group(r) && resource_is_allowed_on(r, r->context->setup.self))
                start_sentinel(r->context);
}

void sentinel_add_program(struct resource *r, const char *cgroup)
{
        if (cgroup[0])
                sentinel_add_cgroups(r, (const char *[]){cgroup, nullptr});
}

void sentinel_add_cgroups(struct resource *r, const char *const *cgroups)
{
        const struct config_group *g = find_watched_group(r);
        char path[PATH_MAX], lines[SENTINEL_FILE_SIZE] = "";
        size_t n = 0;

        if (!g)
                return;
        for (; *cgroups; cgroups++)
                n += text_format(lines + n, sizeof(lines) - n, "%d %s %s\n",
                                 config_group_can_freeze(g) ? (int)(span_to_ms(g->freeze_timeout) / 1000) : 0,
                                 r->config.kind == RESOURCE_SERVICE ? r->config.service.unit
                                                                    : SENTINEL_NO_UNIT,
                                 *cgroups);
        int error = file_has_content(format_path(r, path), lines, n) ? 0 : file_write_text(path, lines, 0600);
        if (error)
                log_warning("%s %s would keep running if havend hung: cannot write %s: %s", r->ops->name,
                            r->config.name, path, strerror(-error));
        start_sentinel(r->context);
}

void sentinel_remove_program(const struct resource *r)
{
        char path[PATH_MAX];

        if (is_watched(r))
                unlink(format_path(r, path));
}

void sentinel_monitor(struct resource_context *context, const struct problem_sink *to)
{
        if (!context->sentinel.is_needed || has_unit())
                return;
        if (context->sentinel.failure[0]) {
                struct problem_sink about = *to;
                about.object = PATH_FORMAT("node %s", to->node);
                problem_raise(
                        &about, &problem_sentinel_not_running,
                        "the services on %s would keep running if havend hung, because haven-sentinel cannot start: systemd-run %s",
                        to->node, context->sentinel.failure);
        }
        if (instant_reached(to->now, context->sentinel.next_start))
                start_sentinel(context);
}
