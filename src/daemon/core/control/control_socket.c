/* Opens the two control sockets of haven-core, and recreates them and the other files in the run directory if
 * they are deleted.
 *
 * Without this, an operator who cleared the run directory could regain control of havend only by a restart
 * that moves the groups. The run directory is in memory, so the periodic check never waits for a disk. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/text.h"
#include "daemon/core/config/admin.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define RUN_DIR_CHECK_INTERVAL span_s(2)

/* Returns the rights of a client of the main control socket. If no operators are configured, the socket's
 * file permissions restrict access, so every client may give commands. */
static enum api_access get_control_rights(void *user, const struct peer_credentials *who)
{
        const struct core *core = user;

        return core->config->operator_count == 0 ? API_ACCESS_FULL : core_access_get_rights(user, who);
}

static void on_command_received(void *user, const struct request *r, const struct peer_credentials *by)
{
        core_access_log_command(user, r, by);
}

static void on_command_refused(void *user, const struct request *r, const char *why)
{
        struct core *core = user;
        char what[REQUEST_TEXT_SIZE], text[sizeof(((struct view_event *)NULL)->text)];

        if (r->type == REQUEST_ADMIN || core->exiting)
                return;
        request_describe(r, what, sizeof(what));
        text_format(text, sizeof(text), "%s failed: %.*s", what, (int)strcspn(why, "\n"), why);
        core_log_event(core, "order", CODE_COMMAND_REFUSED, r->group[0] ? r->group : r->node, 0, text);
}

/* Opens a control socket. The socket is read-only if `read_only` is true. */
static int open_api_socket(struct core *core, const char *path, bool read_only)
{
        const struct api_hooks hooks = {.get_access = read_only ? core_access_get_rights : get_control_rights,
                                        .read_only = read_only,
                                        .view = core_build_status_view,
                                        .explain = core_explain_group,
                                        .command = core_handle_command,
                                        .on_command = on_command_received,
                                        .on_refusal = on_command_refused,
                                        .checks = core_watch_to_json,
                                        .lvs = core_lvs_to_json,
                                        .simulate = core_simulate,
                                        .gather_events = core_collect_cluster_events};
        struct api **api = read_only ? &core->readonly_api : &core->api;
        int error = api_new(core->loop, path, &hooks, core, core->journal, api);

        if (!error)
                api_set_world_accessible(*api, read_only || core->config->operator_count > 0);
        return error;
}

void core_control_socket_reload(struct core *core)
{
        if (core->api)
                api_set_world_accessible(core->api, core->config->operator_count > 0);
}

/* Recreates the socket if it has been deleted. A failure is logged only if the error differs from
 * *last_error. */
static void recreate_socket_if_missing(struct core *core, const char *name, struct api **api, int *last_error)
{
        char path[PATH_SIZE];
        struct stat st;

        if (path_join(core->options.run_dir, name, path) < 0 || lstat(path, &st) == 0 || errno != ENOENT)
                return;
        api_free(*api);
        *api = NULL;
        int error = open_api_socket(core, path, api == &core->readonly_api);
        if (!error || error != *last_error)
                log_warning("control socket %s was deleted; recreating it %s%s", path,
                            error ? "failed: " : "succeeded", error ? strerror(-error) : "");
        *last_error = error;
}

static void on_run_dir_timer(uv_timer_t *timer)
{
        struct core *core = timer->data;

        if (core->restart_scheduled)
                return;
        recreate_socket_if_missing(core, PATH_SOCKET, &core->api, &core->api_error);
        recreate_socket_if_missing(core, PATH_VIEW_SOCKET, &core->readonly_api, &core->readonly_api_error);
        core_status_file_ensure_exists(core);
        core_run_commands_ensure_file(core);
        core_locks_ensure_socket(core);
        core_admin_tick(core);
}

int core_control_socket_open(struct core *core)
{
        char path[PATH_SIZE];
        int error = path_join(core->options.run_dir, PATH_SOCKET, path);

        if (!error)
                error = open_api_socket(core, path, false);
        if (error) {
                log_error("cannot open control socket %s: %s", path, strerror(-error));
                return error;
        }
        error = path_join(core->options.run_dir, PATH_VIEW_SOCKET, path);
        if (!error)
                error = open_api_socket(core, path, true);
        if (error) /* Not fatal, because operators can read the status from the main socket. */
                log_warning("cannot open read-only control socket %s: %s", path, strerror(-error));
        uv_timer_init(core->loop, &core->run_dir_timer);
        core->run_dir_timer.data = core;
        uv_timer_start(&core->run_dir_timer, on_run_dir_timer, (uint64_t)span_to_ms(RUN_DIR_CHECK_INTERVAL),
                       (uint64_t)span_to_ms(RUN_DIR_CHECK_INTERVAL));
        return 0;
}

void core_control_socket_close(struct core *core)
{
        if (core->run_dir_timer.data)
                uv_timer_stop(&core->run_dir_timer);
        api_free(core->api);
        api_free(core->readonly_api);
        core->api = core->readonly_api = NULL;
}
