/* The daemon of haven-ldirectord. It runs one load balancer (director), monitors the configuration file for
 * changes, and handles signals. */
#include "tools/ldirectord/ldirectord_internal.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/cleanup.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "state/paths.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUN_DIRECTORY  "/run/haven-ldirectord"
#define START_RETRY_MS 3000 /* retry delay in milliseconds after a failed start */

/* the configuration file is reloaded only after it has been unchanged for this many milliseconds */
#define CONFIG_DEBOUNCE_MS 500

static const int handled_signals[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP};
#define SIGNAL_COUNT (ARRAY_SIZE(handled_signals))

struct daemon_context {
        struct ldirectord_instance *instance;
        uv_loop_t loop;
        uv_signal_t signal[SIGNAL_COUNT];
        uv_timer_t poll_timer, retry_timer;
        uv_prepare_t log_flush; /* flushes the log before the loop waits */
        struct director *director;
        enum ldirectord_state state;
        int ready_fd; /* pipe to the process that waits for startup, or -1 */
        /* Hash of the configuration file's contents at startup, or when a change was last handled. */
        uint32_t handled_digest;
        /* hash of a changed configuration file that may still be being written; the change is handled if the
         * next poll sees the same hash */
        uint32_t pending_digest;
        uint64_t poll_interval_ms; /* interval at which the configuration file is checked for changes */
        int status;
        /* Asks havend whether one of its load balancers uses the same ldirectord.cf. Runs in a worker thread,
         * because the request can block. */
        uv_work_t havend_query;
        bool query_pending;
        enum havend_config_usage havend_usage;
        char cluster_director[128];
};

static void notify_parent_ready(struct daemon_context *context)
{
        if (context->ready_fd == -1)
                return;
        if (write(context->ready_fd, "", 1) != 1)
                log_warning(
                        "haven-ldirectord: cannot report that the daemon is ready, because its parent process has "
                        "already exited; the daemon keeps running, and no action is needed");
        cleanup_close(&context->ready_fd);
}

static void finish_shutdown(struct daemon_context *context)
{
        for (size_t i = 0; i < SIGNAL_COUNT; i++)
                uv_close((uv_handle_t *)&context->signal[i], nullptr);
        uv_close((uv_handle_t *)&context->poll_timer, nullptr);
        uv_close((uv_handle_t *)&context->retry_timer, nullptr);
        uv_close((uv_handle_t *)&context->log_flush, nullptr);
        director_free(context->director);
        ldirectord_remove_pid_file(context->instance);
        ldirectord_mail_shutdown();
}

/* Begins the shutdown by removing the virtual services from the kernel's IPVS table, except those with
 * cleanstop=no. */
static void begin_shutdown(struct daemon_context *context)
{
        context->state = LDIRECTORD_STOPPING;
        uv_timer_stop(&context->retry_timer);
        uv_timer_stop(&context->poll_timer);
        director_stop(context->director);
}

static void on_retry_timer(uv_timer_t *timer)
{
        struct daemon_context *context = timer->data;

        director_start(context->director);
}

static void on_director_event(void *user, enum director_event event, const char *text)
{
        struct daemon_context *context = user;

        switch (event) {
        case DIRECTOR_EV_STARTED:
                if (context->state == LDIRECTORD_STARTING)
                        ldirectord_run_child_instances(&context->instance->file, "start");
                context->state = LDIRECTORD_RUNNING;
                notify_parent_ready(context);
                break;
        case DIRECTOR_EV_START_FAILED:
                ldirectord_log("%s, trying again", text);
                notify_parent_ready(context);
                uv_timer_start(&context->retry_timer, on_retry_timer, START_RETRY_MS, 0);
                break;
        case DIRECTOR_EV_STOP_FAILED:
                ldirectord_log("%s", text);
                context->status = 1;
                finish_shutdown(context);
                break;
        case DIRECTOR_EV_STOPPED: finish_shutdown(context); break;
        case DIRECTOR_EV_MESSAGE: ldirectord_log("%s", text); break;
        case DIRECTOR_EV_TABLE_PRESENT:
        case DIRECTOR_EV_TABLE_ABSENT: break;
        }
}

/* Returns the definition in ldirectord.cf of the running virtual service `planned`, or NULL. The index needs
 * a range check: if a reload ran out of memory, the parsed file is the new one while the load balancer still
 * runs the old configuration. */
static const struct ldirectord_service *find_parsed_service(const struct daemon_context *context,
                                                            const struct plan_service *planned)
{
        return planned && planned->index_in_file < context->instance->file.service_count
                       ? &context->instance->file.service[planned->index_in_file]
                       : nullptr;
}

static void on_ipvs_table_change(void *user, const struct lb_change *c)
{
        struct daemon_context *context = user;
        const char *tag = context->state == LDIRECTORD_STOPPING ? "stop" : "start";
        char text[LDIRECTORD_CHANGE_TEXT_SIZE];
        const struct director_plan *p = director_get_plan(context->director);
        const struct ldirectord_service *service =
                find_parsed_service(context, plan_find_service(p, &c->service->key));

        ldirectord_log("%s", ldirectord_format_table_change(c, p, tag, text));
        if (c->server && service)
                ldirectord_mail_server_change(&context->loop, &context->instance->file, service,
                                              context->state, c, ldirectord_is_fallback_change(c, p), text);
}

/* Writes a check result to the `monitorfile` of each service that uses the check. */
static void on_check_result(void *user, size_t check, const struct check_result *result)
{
        struct daemon_context *context = user;
        const struct director_plan *p = director_get_plan(context->director);

        for (size_t i = 0; i < p->service_count; i++) {
                const struct ldirectord_service *service = find_parsed_service(context, &p->service[i]);
                if (!service || !service->monitorfile)
                        continue;
                for (size_t j = 0; j < p->service[i].server_count; j++) {
                        const struct plan_server *s = &p->service[i].server[j];
                        if (s->check_count && s->check[0] == check)
                                ldirectord_write_monitor_file(service, s, result);
                }
        }
}

static bool list_contains(char *const *list, size_t count, const char *name)
{
        return text_index(name, (const char *const *)list, count) >= 0;
}

/* After a reload, updates the additional haven-ldirectord daemons (instances) that `execute` lines in
 * ldirectord.cf start. Instances that are no longer named are stopped, those that remain are reloaded, and
 * new ones are started. */
static void update_child_instances(const struct ldirectord_file *f, char *const *old, size_t old_count)
{
        for (size_t i = 0; i < old_count; i++)
                if (!list_contains(f->execute, f->execute_count, old[i]))
                        ldirectord_run_child_instance(old[i], "stop");
        for (size_t i = 0; i < f->execute_count; i++)
                if (!list_contains(old, old_count, f->execute[i]) ||
                    ldirectord_run_child_instance(f->execute[i], "reload") != 0)
                        ldirectord_run_child_instance(f->execute[i], "start");
}

/* Reloads the configuration file. If the file is invalid, the previous configuration stays in effect. */
static void reload_config(struct daemon_context *context)
{
        struct director_plan plan;
        enum ldirectord_state before = context->state;
        struct ldirectord_file *f = &context->instance->file;
        char **old = f->execute;
        size_t old_count = f->execute_count;

        /* Detach the old `execute` list, so that the reload does not free it. update_child_instances()
         * compares it with the new list. */
        f->execute = nullptr;
        f->execute_count = 0;
        if (ldirectord_load_config(context->instance, false) < 0) {
                f->execute = old;
                f->execute_count = old_count;
                return;
        }
        context->state = before == LDIRECTORD_RUNNING ? LDIRECTORD_RELOADING : before;
        ldirectord_log_open(context->instance);
        plan = context->instance->plan;
        context->instance->plan = (struct director_plan){0};
        if (director_set_plan(context->director, &plan) < 0)
                ldirectord_log(
                        "out of memory while applying the new configuration; the previous configuration stays in effect");
        update_child_instances(f, old, old_count);
        for (size_t i = 0; i < old_count; i++)
                free(old[i]);
        free(old);
        context->poll_interval_ms = (uint64_t)f->common.checkinterval * 1000;
        uv_timer_set_repeat(&context->poll_timer, context->poll_interval_ms);
        context->state = before;
}

static void on_callback_exit(void *user, int status)
{
        char text[CHILD_STATUS_TEXT_SIZE];

        if (child_status_exec_errno(status))
                ldirectord_log("cannot run the program named by the 'callback' directive: %s",
                               strerror(child_status_exec_errno(status)));
        else if (status != 0)
                ldirectord_log("the program named by the 'callback' directive failed (%s)",
                               child_status_format(status, text));
}

static void run_config_change_callback(struct daemon_context *context)
{
        static char *environment[] = {CHILD_PATH_VARIABLE, nullptr};
        char *argv[] = {context->instance->file.callback, context->instance->config, nullptr};
        struct child *child;
        const struct child_setup setup = {.loop = &context->loop,
                                          .argv = argv,
                                          .environment = environment,
                                          .stdin_fd = -1,
                                          .extra_fd = -1,
                                          .on_exit = on_callback_exit};
        int error;

        if (!context->instance->file.callback || access(context->instance->file.callback, X_OK) == -1)
                return;
        error = child_start(&setup, &child);
        if (error)
                ldirectord_log("cannot run the program %s, named by the 'callback' directive: %s",
                               context->instance->file.callback, strerror(-error));
}

/* Returns whether the server is down and all of its checks have produced a result. */
static bool is_server_confirmed_down(const struct daemon_context *context, const struct plan_service *p,
                                     size_t service, size_t server)
{
        struct check_result result;
        char text[REASON_TEXT_SIZE];

        if (farm_server_state(director_get_farm(context->director), service, server) != SERVER_DOWN)
                return false;
        for (size_t k = 0; k < p->server[server].check_count; k++)
                if (!director_get_check_result(context->director, p->server[server].check[k], &result,
                                               text) ||
                    result.state == CHECK_STATE_UNKNOWN)
                        return false;
        return true;
}

/* Sends mail about real servers that have been down from the start. Mail is normally triggered by removing a
 * server from the IPVS table, but these servers were never in that table. */
static void mail_initially_down_servers(const struct daemon_context *context)
{
        const struct director_plan *p = director_get_plan(context->director);

        /* Do nothing while changes to the IPVS table are pending. One of them might remove a failed server,
         * which triggers a mail of its own. */
        if (director_has_pending_changes(context->director))
                return;
        for (size_t i = 0; i < p->service_count; i++) {
                const struct ldirectord_service *service = find_parsed_service(context, &p->service[i]);
                for (size_t j = 0; service && service->common.emailalert && j < p->service[i].server_count;
                     j++)
                        if (is_server_confirmed_down(context, &p->service[i], i, j))
                                ldirectord_mail_initially_down(context->poll_timer.loop,
                                                               &context->instance->file, service,
                                                               context->state, &p->service[i].server[j].real);
        }
}

/* Asks havend whether one of its load balancers uses the same ldirectord.cf. If so, on_havend_reply() makes
 * this daemon exit. The situation arises when havend starts after this daemon, as can happen at boot. */

static void query_havend_in_worker(uv_work_t *question)
{
        struct daemon_context *context = question->data;

        context->havend_usage =
                ldirectord_query_havend_config_use(context->instance->config, context->cluster_director);
}

static void on_havend_reply(uv_work_t *question, int status)
{
        struct daemon_context *context = question->data;

        context->query_pending = false;
        if (status < 0 || context->state == LDIRECTORD_STOPPING ||
            (context->havend_usage != HAVEND_USAGE_ACTIVE && context->havend_usage != HAVEND_USAGE_STANDBY))
                return;
        ldirectord_log("%s is now used by haven's %s; this daemon is exiting", context->instance->config,
                       context->cluster_director);
        if (context->havend_usage == HAVEND_USAGE_STANDBY) {
                begin_shutdown(context);
                return;
        }
        context->state = LDIRECTORD_STOPPING;
        /* Leave the IPVS table in place, because havend's load balancer now manages it. */
        finish_shutdown(context);
}

static void ask_if_havend_uses_config(struct daemon_context *context)
{
        if (context->query_pending || !ldirectord_is_havend_running())
                return;
        context->havend_query.data = context;
        context->query_pending = uv_queue_work(&context->loop, &context->havend_query, query_havend_in_worker,
                                               on_havend_reply) == 0;
}

static void on_poll_timer(uv_timer_t *timer)
{
        struct daemon_context *context = timer->data;
        uint32_t digest = ldirectord_config_digest(context->instance);

        ask_if_havend_uses_config(context);
        mail_initially_down_servers(context);
        ldirectord_mail_reminders(&context->loop, &context->instance->file, context->state);
        if (digest == 0 || digest == context->handled_digest)
                return;
        if (digest != context->pending_digest) {
                context->pending_digest = digest;
                uv_timer_start(&context->poll_timer, on_poll_timer, CONFIG_DEBOUNCE_MS,
                               context->poll_interval_ms);
                return;
        }
        context->handled_digest = digest;
        ldirectord_log("Configuration file '%s' has changed on disk", context->instance->config);
        ldirectord_log(context->instance->file.autoreload ? " - reread new configuration"
                                                          : " - ignore new configuration");
        if (context->instance->file.autoreload)
                reload_config(context);
        run_config_change_callback(context);
}

static void on_loop_prepare(uv_prepare_t *handle)
{
        ldirectord_log_flush();
}

static void on_signal(uv_signal_t *handle, int number)
{
        struct daemon_context *context = handle->data;

        if (number == SIGHUP) {
                ldirectord_log("Reloading configuration");
                reload_config(context);
                return;
        }
        if (context->state == LDIRECTORD_STOPPING)
                return;
        ldirectord_run_child_instances(&context->instance->file, "stop");
        begin_shutdown(context);
}

static int init_daemon(struct daemon_context *context)
{
        char checker[PATH_SIZE], keep[LDIRECTORD_PATH_SIZE];
        struct director_setup setup = {.loop = &context->loop,
                                       .name = context->instance->name,
                                       .checker_path = checker,
                                       .state_prefix = keep,
                                       .allow_keep_on_stop = true,
                                       .on_event = on_director_event,
                                       .on_change = on_ipvs_table_change,
                                       .on_check_result = on_check_result,
                                       .user = context};
        struct director_plan plan = context->instance->plan;
        int error = path_find_program("haven-checker", checker);

        if (error)
                checker[0] = '\0';
        if (mkdir(RUN_DIRECTORY, 0755) == -1 && errno != EEXIST)
                log_warning("haven-ldirectord: cannot create directory %s: %s", RUN_DIRECTORY,
                            strerror(errno));
        snprintf(keep, sizeof(keep), "%s/%s", RUN_DIRECTORY, context->instance->name);
        context->instance->plan = (struct director_plan){0};
        return director_new(&setup, &plan, &context->director);
}

int ldirectord_run_daemon(struct ldirectord_instance *instance, int ready)
{
        struct daemon_context context = {
                .instance = instance, .state = LDIRECTORD_STARTING, .ready_fd = ready};
        int error = uv_loop_init(&context.loop);

        signal(SIGPIPE, SIG_IGN);
        ldirectord_log_open(instance);
        ldirectord_log("Starting haven's stand-in for ldirectord %s with pid: %d", HAVEN_VERSION,
                       (int)getpid());
        if (!error)
                error = init_daemon(&context);
        if (error) {
                ldirectord_log("cannot start the load balancer: %s", strerror(-error));
                ldirectord_log_flush();
                return 1;
        }
        for (size_t i = 0; i < SIGNAL_COUNT; i++) {
                uv_signal_init(&context.loop, &context.signal[i]);
                context.signal[i].data = &context;
                uv_signal_start(&context.signal[i], on_signal, handled_signals[i]);
        }
        uv_timer_init(&context.loop, &context.poll_timer);
        uv_timer_init(&context.loop, &context.retry_timer);
        context.poll_timer.data = context.retry_timer.data = &context;
        uv_prepare_init(&context.loop, &context.log_flush);
        uv_prepare_start(&context.log_flush, on_loop_prepare);
        context.handled_digest = instance->digest;
        context.poll_interval_ms = (uint64_t)instance->file.common.checkinterval * 1000;
        uv_timer_start(&context.poll_timer, on_poll_timer, context.poll_interval_ms,
                       context.poll_interval_ms);
        director_start(context.director);
        uv_run(&context.loop, UV_RUN_DEFAULT);
        uv_loop_close(&context.loop);
        notify_parent_ready(&context);
        ldirectord_log("Exiting with exit_status %d", context.status);
        ldirectord_log_flush();
        return context.status;
}
