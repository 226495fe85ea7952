/* Starts and restarts haven-data, and exchanges JSON messages with it over a socket pair. */
#include "resource/types/database/data_helper.h"

#include "base/child/environment.h"
#include "base/child/supervised.h"
#include "base/log.h"
#include "base/text.h"
#include "database/unit/protocol.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define HELPER_RESTART_BACKOFF                                                                               \
        ((struct supervised_backoff){.first = span_ms(100), .max = span_s(10), .reset_after = span_s(30)})
/* How long haven-data may take to exit after its socket has been closed, before it is killed. haven-data
 * might be waiting for a disk. */
#define EXIT_TIMEOUT             span_s(5)
#define ENCRYPTION_POLL_INTERVAL span_ms(5)
#define MESSAGES_PER_ITERATION   16 /* The maximum number of messages read in one loop iteration. */

struct data_helper {
        struct resource_context *context;
        const char *engine;
        char cgroup[CGROUP_PATH_SIZE];
        /* The settings in effect, and those for the next start of haven-data. */
        struct data_settings settings, pending_settings;
        struct data_operation_report report;
        struct data_desired_state desired;
        /* `has_desired` is true once `desired` has been set. `unsent` is true if the last message to
         * haven-data could not be sent yet. */
        bool has_desired, unsent;
        const struct data_helper_callbacks *events;
        void *user;

        struct supervised helper; /* The haven-data process. */
        /* Starts haven-data for the first time. Later limits how long haven-data may take to exit, or the
         * server to shut down. */
        struct loop_timer *timer;

        bool exiting; /* The socket is closed; a new haven-data starts once the old one has exited. */
        /* The server is being shut down, because its data directory changes or because
         * data_helper_shut_down() was called. */
        bool stopping_server;
        bool settings_unproven; /* No server has run since the settings last changed. */
        /* Set by data_helper_shut_down(): haven-data is not restarted, and this struct is freed when
         * haven-data has exited. */
        bool final_shutdown;
        struct data_helper *next_stopping; /* The next entry in context->stopping_databases. */
};

static void start_helper(void *user);

/* Asks haven-data to exit by closing its socket. */
static void request_helper_exit(struct data_helper *helper)
{
        supervised_disconnect(&helper->helper);
        helper->report = (struct data_operation_report){0};
        helper->exiting = true;
        loop_timer_set(helper->timer, EXIT_TIMEOUT);
}

static void remove_from_stopping_list(struct data_helper *helper)
{
        struct data_helper **at = &helper->context->stopping_databases;

        while (*at && *at != helper)
                at = &(*at)->next_stopping;
        if (*at)
                *at = helper->next_stopping;
}

static void finish_shutdown(struct data_helper *helper)
{
        struct resource_context *world = helper->context;

        remove_from_stopping_list(helper);
        resource_cgroup_remove(helper->cgroup);
        data_helper_free(helper);
        if (!world->stopping_databases && !world->final_stops && world->on_shutdown_done)
                world->on_shutdown_done(world->shutdown_user);
}

/* --- Messages --- */

static void send_text(struct data_helper *helper, const char *text, size_t n)
{
        helper->unsent = n == 0 || supervised_send(&helper->helper, text, n) != 0;
        supervised_poll_writable(&helper->helper, helper->unsent && n > 0);
}

static struct data_desired_state build_shutdown_command(const struct data_helper *helper)
{
        struct data_desired_state want = helper->desired;

        want.goal = DATA_GOAL_DOWN;
        want.order++;
        return want;
}

static void send_desired_state(struct data_helper *helper)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        struct data_desired_state want =
                helper->stopping_server ? build_shutdown_command(helper) : helper->desired;

        if (helper->helper.socket != -1 && (helper->has_desired || helper->stopping_server))
                send_text(helper, text,
                          data_desired_state_encode(&helper->settings, &want, text, sizeof(text)));
}

static void handle_message(struct data_helper *helper, const char *text, size_t n)
{
        static struct data_decoded_message read;

        if (data_report_decode(text, n, &helper->report))
                return;
        enum data_message_type message = data_message_decode(&helper->settings, text, n, &read);
        if (message == DATA_MESSAGE_INVALID)
                log_warning(
                        "%s %s: ignoring an invalid internal message from the helper process haven-data: %s",
                        helper->engine, helper->settings.resource, read.error);
        if (helper->stopping_server) {
                /* The stop timeout begins when the server has finished its recovery or upgrade. DRBD has no server. */
                if (message == DATA_MESSAGE_OBSERVED_STATE && read.observed.role == DATA_ROLE_STARTING &&
                    !helper->settings.disk[0])
                        loop_timer_set(helper->timer,
                                       span_add(span_s(helper->settings.stop_timeout), EXIT_TIMEOUT));
                if (message == DATA_MESSAGE_OBSERVED_STATE && read.observed.role == DATA_ROLE_DOWN &&
                    read.observed.order == build_shutdown_command(helper).order)
                        request_helper_exit(helper);
                return;
        }
        if (message == DATA_MESSAGE_OBSERVED_STATE) {
                helper->settings_unproven &= helper->exiting || (read.observed.role != DATA_ROLE_PRIMARY &&
                                                                 read.observed.role != DATA_ROLE_REPLICA);
                helper->events->on_status(helper->user, &read.observed);
        }
        if (message == DATA_MESSAGE_EVENT)
                helper->events->on_event(helper->user, read.event);
}

static void read_messages(void *user)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        struct data_helper *helper = user;
        size_t n;

        for (int i = 0; i < MESSAGES_PER_ITERATION &&
                        (n = supervised_receive(&helper->helper, text, sizeof(text), 0)) > 0;
             i++)
                handle_message(helper, text, n);
}

static void on_socket_event(void *user, int events)
{
        struct data_helper *helper = user;

        if (events & UV_WRITABLE && helper->unsent)
                send_desired_state(helper);
        read_messages(helper);
        if (helper->helper.socket == -1) /* haven-data is about to exit. */
                helper->report = (struct data_operation_report){0};
}

/* --- Starting and restarting --- */

void data_kill_processes(const char *cgroup, const char *group, const char *resource)
{
        resource_cgroup_kill(cgroup);
        resource_cgroup_kill(UNIT_CGROUP(group, resource));
}

static void kill_server_and_helper(struct data_helper *helper)
{
        data_kill_processes(helper->cgroup, helper->settings.group, helper->settings.resource);
        data_helper_kill(helper);
}

static void on_helper_exit(void *user, int status)
{
        struct data_helper *helper = user;
        char how[CHILD_STATUS_TEXT_SIZE], text[CHILD_STATUS_TEXT_SIZE + 32];

        helper->report = (struct data_operation_report){0};
        loop_timer_cancel(helper->timer);
        if (helper->final_shutdown) {
                if (!helper->exiting)
                        kill_server_and_helper(helper);
                finish_shutdown(helper);
                return;
        }
        if (helper->exiting) {
                helper->exiting = helper->stopping_server = false;
                helper->settings = helper->pending_settings;
                start_helper(helper);
                return;
        }
        supervised_restart_later(&helper->helper);
        text_format(text, sizeof(text), "haven-data %s",
                    status == CHILD_STATUS_UNKNOWN ? "ended" : child_status_phrase(status, how));
        if (!helper->stopping_server)
                helper->events->on_failure(helper->user, text);
}

/* Creates the database server's cgroup. It lies outside the cgroup tree of the other resources, whose
 * processes are killed when the cluster lease expires. The server must keep running in that case. */
static void make_cgroup(struct data_helper *helper)
{
        char root[CGROUP_PATH_SIZE];

        if (!helper->cgroup[0])
                return;
        text_copy(root, sizeof(root), helper->cgroup);
        for (int i = 0; i < 2; i++)
                *strrchr(root, '/') = '\0';
        mkdir(root, 0755);
        int error = resource_cgroup_create(helper->cgroup);
        if (error) {
                log_warning("%s %s: cannot create cgroup %s: %s; haven starts the server without a cgroup",
                            helper->engine, helper->settings.resource, helper->cgroup, strerror(-error));
                helper->cgroup[0] = '\0';
        }
}

static int spawn_and_connect_helper(struct data_helper *helper)
{
        static char release[] = "HAVEN_RELEASE=" HAVEN_VERSION;
        char *argv[] = {(char *)helper->context->setup.data_helper_path, (char *)helper->engine, nullptr};
        char *env[] = {CHILD_PATH_VARIABLE, "LANG=C.UTF-8", release, nullptr};
        const struct child_setup program = {.argv = argv,
                                            .environment = env,
                                            .stdin_fd = -1,
                                            .containment =
                                                    &(struct child_containment){.cgroup = helper->cgroup}};

        make_cgroup(helper);
        return supervised_start(&helper->helper, &program);
}

static void start_helper(void *user)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        struct data_helper *helper = user;
        const struct engine_setup *setup = &helper->context->setup;
        enum engine_encryption encryption =
                setup->get_encryption ? setup->get_encryption(setup->user) : ENGINE_ENCRYPTION_READY;

        if (encryption == ENGINE_ENCRYPTION_PENDING) {
                loop_timer_set(helper->timer, ENCRYPTION_POLL_INTERVAL);
                return;
        }
        helper->settings.needs_tls = encryption == ENGINE_ENCRYPTION_NEEDS_TLS;
        int error = spawn_and_connect_helper(helper);
        if (error) {
                log_error("%s %s: cannot start the helper process that manages it (haven-data): %s",
                          helper->engine, helper->settings.resource, strerror(-error));
                supervised_restart_later(&helper->helper);
                return;
        }
        send_text(helper, text, data_settings_encode(&helper->settings, text, sizeof(text)));
        explicit_bzero(text, sizeof(text)); /* The settings contain the replication secret. */
        send_desired_state(helper);
}

static void on_timer(void *user)
{
        struct data_helper *helper = user;

        if (!helper->helper.running && !helper->final_shutdown) {
                start_helper(helper);
                return;
        }
        if (helper->exiting &&
            helper->helper.running) { /* haven-data hangs; kill it, but leave the server running. */
                data_helper_kill(helper);
                return;
        }
        if (helper->helper.running)
                log_warning(
                        "%s %s: the server did not stop within the time set by 'stop-timeout'; killing the server",
                        helper->engine, helper->settings.resource);
        kill_server_and_helper(helper);
        helper->exiting = true;
        if (!helper->helper.running)
                finish_shutdown(helper);
}

struct data_helper *data_helper_new(struct resource_context *world, const char *engine, const char *cgroup,
                                    const struct data_settings *settings,
                                    const struct data_helper_callbacks *events, void *user)
{
        struct data_helper *p = calloc(1, sizeof(*p));

        if (!p)
                return nullptr;
        *p = (struct data_helper){.context = world,
                                  .engine = engine,
                                  .settings = *settings,
                                  .pending_settings = *settings,
                                  .events = events,
                                  .user = user};
        const struct supervised_setup helper = {.loop = world->setup.loop,
                                                .backoff = HELPER_RESTART_BACKOFF,
                                                .on_socket = on_socket_event,
                                                .on_drain = read_messages,
                                                .on_exit = on_helper_exit,
                                                .on_restart = start_helper,
                                                .user = p};
        text_copy(p->cgroup, sizeof(p->cgroup), cgroup);
        p->timer = loop_timer_new(world->setup.loop, on_timer, p);
        if (supervised_init(&p->helper, &helper) != 0 || !p->timer) {
                data_helper_free(p);
                return nullptr;
        }
        loop_timer_set(p->timer, SPAN_ZERO);
        return p;
}

/* Compares two sets of settings in their serialized form. */
static bool is_same_settings(const struct data_settings *a, const struct data_settings *b)
{
        static char x[DATA_MESSAGE_SIZE_MAX], y[DATA_MESSAGE_SIZE_MAX];
        size_t n = data_settings_encode(a, x, sizeof(x)), m = data_settings_encode(b, y, sizeof(y));
        bool same = n == m && memcmp(x, y, n) == 0;

        explicit_bzero(x, n); /* The settings contain the replication secret. */
        explicit_bzero(y, m);
        return same;
}

void data_helper_reconfigure(struct data_helper *helper, const struct data_settings *settings)
{
        /* If the data directory of a database changes, the server must be stopped first. DRBD (which has a
         * `disk`) is excluded, because other resources might be using the device. The new haven-data applies
         * such a change to DRBD itself. */
        bool moved = settings->disk[0] == '\0' && strcmp(helper->settings.data, settings->data) != 0;

        if (is_same_settings(&helper->pending_settings, settings))
                return;
        helper->pending_settings = *settings;
        helper->settings_unproven = true;
        if (!helper->helper.running) {
                helper->settings = *settings;
        } else if (!helper->exiting && moved) {
                helper->stopping_server = true;
                loop_timer_set(helper->timer, span_s(settings->stop_timeout));
                send_desired_state(helper);
        } else if (!helper->exiting) {
                request_helper_exit(helper);
        }
}

void data_helper_set_desired_state(struct data_helper *helper, const struct data_desired_state *want)
{
        helper->desired = *want;
        helper->has_desired = true;
        send_desired_state(helper);
}

bool data_helper_has_unproven_settings(const struct data_helper *helper)
{
        return helper->settings_unproven;
}

bool data_helper_is_running(const struct data_helper *helper)
{
        return helper->helper.running;
}

void data_helper_kill(struct data_helper *helper)
{
        supervised_kill(&helper->helper);
}

bool data_helper_send_request(struct data_helper *helper, const struct data_operation_request *call)
{
        char text[256];
        size_t n = data_request_encode(call, text, sizeof(text));

        return n > 0 && !helper->stopping_server && supervised_send(&helper->helper, text, n) == 0;
}

const struct data_operation_report *data_helper_last_report(const struct data_helper *helper)
{
        return &helper->report;
}

struct data_helper *data_helper_next_stopping(const struct data_helper *helper)
{
        return helper->next_stopping;
}

void data_helper_free(struct data_helper *helper)
{
        if (!helper)
                return;
        supervised_destroy(&helper->helper);
        loop_timer_free(helper->timer);
        explicit_bzero(helper, sizeof(*helper));
        free(helper);
}

void data_helper_shut_down(struct data_helper *helper, span limit)
{
        helper->next_stopping = helper->context->stopping_databases;
        helper->context->stopping_databases = helper;
        helper->final_shutdown = helper->stopping_server = true;
        supervised_cancel_restart(&helper->helper);
        loop_timer_set(helper->timer, helper->helper.running ? limit : SPAN_ZERO);
        send_desired_state(helper);
}
