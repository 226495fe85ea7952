/* Opens the two control sockets of haven-core, and recreates them and the other files in the run directory if
 * they are deleted.
 *
 * Without this, an operator who cleared the run directory could regain control of havend only by a restart
 * that moves the groups. The run directory is in memory, so the periodic check never waits for a disk. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "daemon/core/config/admin.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define LOOK_EACH span_s(2)

/* Returns the rights of a client of the main control socket. If no operators are configured, the socket's
 * file permissions restrict access, so every client may give commands. */
static enum api_right right_to_order(void *user, const struct peer *who)
{
        const struct core *core = user;

        return core->config->operator_count == 0 ? API_MAY_ORDER : core_access(user, who);
}

static void order_given(void *user, const struct request *r, const struct peer *by)
{
        core_access_tell(user, r, by);
}

/* Opens a control socket. `looks` selects the read-only socket. */
static int open_api(struct core *core, const char *path, bool looks)
{
        const struct api_hooks hooks = {.right = looks ? core_access : right_to_order,
                                        .looks_only = looks,
                                        .view = core_view,
                                        .explain = core_explain,
                                        .command = core_command,
                                        .ordered = order_given,
                                        .checks = core_watch_report,
                                        .lvs = core_lvs,
                                        .foresee = core_foresee,
                                        .gather = core_gather};
        struct api **api = looks ? &core->looks : &core->api;
        int error = api_new(core->loop, path, &hooks, core, core->journal, api);

        if (!error)
                api_open_to_all(*api, looks || core->config->operator_count > 0);
        return error;
}

void core_door_reload(struct core *core)
{
        if (core->api)
                api_open_to_all(core->api, core->config->operator_count > 0);
}

/* Recreates the socket if it has been deleted. A failure is logged only if the error differs from
 * *last_error. */
static void look_at(struct core *core, const char *name, struct api **api, int *last_error)
{
        char path[PATH_SIZE];
        struct stat st;

        if (path_join(core->options.run_dir, name, path) < 0 || lstat(path, &st) == 0 || errno != ENOENT)
                return;
        api_free(*api);
        *api = NULL;
        int error = open_api(core, path, api == &core->looks);
        if (!error || error != *last_error)
                log_warning("control socket %s was deleted; recreating it %s%s", path,
                            error ? "failed: " : "succeeded", error ? strerror(-error) : "");
        *last_error = error;
}

static void on_look(uv_timer_t *timer)
{
        struct core *core = timer->data;

        if (core->ends)
                return;
        look_at(core, PATH_SOCKET, &core->api, &core->door_error);
        look_at(core, PATH_VIEW, &core->looks, &core->looks_error);
        core_page_look(core);
        core_runs_look(core);
        core_locks_look(core);
        core_admin_look(core);
}

int core_door_open(struct core *core)
{
        char path[PATH_SIZE];
        int error = path_join(core->options.run_dir, PATH_SOCKET, path);

        if (!error)
                error = open_api(core, path, false);
        if (error) {
                log_error("cannot open control socket %s: %s", path, strerror(-error));
                return error;
        }
        error = path_join(core->options.run_dir, PATH_VIEW, path);
        if (!error)
                error = open_api(core, path, true);
        if (error) /* Not fatal, because operators can read the status from the main socket. */
                log_warning("cannot open read-only control socket %s: %s", path, strerror(-error));
        uv_timer_init(core->loop, &core->door);
        core->door.data = core;
        uv_timer_start(&core->door, on_look, (uint64_t)span_to_ms(LOOK_EACH),
                       (uint64_t)span_to_ms(LOOK_EACH));
        return 0;
}

void core_door_close(struct core *core)
{
        if (core->door.data)
                uv_timer_stop(&core->door);
        api_free(core->api);
        api_free(core->looks);
        core->api = core->looks = NULL;
}
