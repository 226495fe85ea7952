/* Opens the two control sockets of haven-core, and recreates them and the other files in the run directory if
 * they are deleted.
 *
 * Without this, an operator who cleared the run directory could regain control of havend only by a restart
 * that moves the groups. The run directory is in memory, so the periodic check never waits for a disk. */
#include "daemon/core/core.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/core/config/admin.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define RUN_DIR_CHECK_INTERVAL span_s(2)

/* Access control for the sockets of haven-core: decides which users may read the status, give commands or
 * take locks, and records each command with the user's name in the event log. */

#define CACHED_USERS_MAX 256

/* The users in /etc/passwd when haven-core started. The names are cached so that the event loop never has to
 * read the disk for them. */
struct user_name_cache {
        size_t count;
        struct {
                uid_t uid;
                char name[32];
        } user[CACHED_USERS_MAX];
};

static void cache_user_names(struct core *core)
{
        struct user_name_cache *n = calloc(1, sizeof(*n));
        auto_fclose FILE *file = file_open_stream("/etc/passwd");
        const struct passwd *p;

        while (n && file && n->count < CACHED_USERS_MAX && (p = fgetpwent(file))) {
                n->user[n->count].uid = p->pw_uid;
                text_copy(n->user[n->count++].name, sizeof(n->user[0].name), p->pw_name);
        }
        core->user_names = n;
}

static bool is_in_access_list(const struct config_access_entry *list, size_t count,
                              const struct peer_credentials *p)
{
        for (size_t i = 0; i < count; i++) {
                bool group = list[i].name[0] == '@';
                if (strcmp(list[i].name, ACCESS_EVERYBODY) == 0 ||
                    (list[i].id >= 0 &&
                     (group ? peer_in_group(p, (gid_t)list[i].id) : p->uid == (uid_t)list[i].id)))
                        return true;
        }
        return false;
}

/* Returns the rights of a client of the control sockets. */
static enum api_access core_access_get_rights(void *user, const struct peer_credentials *p)
{
        const struct core *core = user;
        const struct config *c = core->config;

        /* The control socket belongs to the group root, so members of that group can give commands when no
         * operators are configured. Configuring operators must not take this right away from them. */
        if (p->uid == 0 || peer_in_group(p, 0) || is_in_access_list(c->operators, c->operator_count, p))
                return API_ACCESS_FULL;
        if (core_is_web_process(core, p->pid))
                return c->web.users[0] ? API_ACCESS_ROUTINE : API_ACCESS_READ;
        return is_in_access_list(c->viewers, c->viewer_count, p) ? API_ACCESS_READ : API_ACCESS_NONE;
}

bool core_client_may_use_locks(const struct core *core, const struct peer_credentials *p)
{
        const struct config *c = core->config;

        return p->uid == 0 || peer_in_group(p, 0) || is_in_access_list(c->operators, c->operator_count, p) ||
               is_in_access_list(c->lockers, c->locker_count, p);
}

static void format_user_name(const struct core *core, uid_t uid, char *name, size_t size)
{
        for (size_t i = 0; core->user_names && i < core->user_names->count; i++)
                if (core->user_names->user[i].uid == uid) {
                        text_copy(name, size, core->user_names->user[i].name);
                        return;
                }
        snprintf(name, size, "uid %u", (unsigned)uid);
}

/* Records a command and its user in the event log. Called before the command is carried out. */
static void on_command_received(void *user, const struct request *r, const struct peer_credentials *by)
{
        struct core *core = user;
        char what[REQUEST_TEXT_SIZE], name[32], login[32], text[REQUEST_TEXT_SIZE + 80];
        bool behind = by->login != (uid_t)-1 && by->login != by->uid;

        /* An "admin" request is not logged, because such requests are frequent and change nothing by
         * themselves. */
        if (r->type == REQUEST_ADMIN)
                return;
        request_describe(r, what, sizeof(what));
        if (core_is_web_process(core,
                                by->pid)) /* haven-web sends the name of the logged-in user in the request. */
                snprintf(name, sizeof(name), "%.24s (web)", r->who);
        else
                format_user_name(core, by->uid, name, sizeof(name));
        format_user_name(core, by->login, login, sizeof(login));
        snprintf(text, sizeof(text), "%s%s%s%s: %s", name, behind ? " (" : "", behind ? login : "",
                 behind ? ")" : "", what);
        core_log_event(core, "order", CODE_COMMAND_RECEIVED, r->group[0] ? r->group : r->node, 0, text);
}

/* Returns the rights of a client of the main control socket. If no operators are configured, the socket's
 * file permissions restrict access, so every client may give commands. */
static enum api_access get_control_rights(void *user, const struct peer_credentials *who)
{
        const struct core *core = user;

        return core->config->operator_count == 0 ? API_ACCESS_FULL : core_access_get_rights(user, who);
}

static void on_command_refused(void *user, const struct request *r, const char *why)
{
        struct core *core = user;
        char what[REQUEST_TEXT_SIZE], text[sizeof(((struct view_event *)nullptr)->text)];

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
        const char *path = CORE_RUN_PATH(core, name);
        struct stat st;

        if (lstat(path, &st) == 0 || errno != ENOENT)
                return;
        api_free(*api);
        *api = nullptr;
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
        const char *path = CORE_RUN_PATH(core, PATH_SOCKET);

        cache_user_names(core);
        int error = open_api_socket(core, path, false);
        if (error) {
                log_error("cannot open control socket %s: %s", path, strerror(-error));
                return error;
        }
        path = CORE_RUN_PATH(core, PATH_VIEW_SOCKET);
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
        core->api = core->readonly_api = nullptr;
}
