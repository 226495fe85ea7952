/* Prepares the arguments, environment and input of the child process that delivers a notification, runs the
 * process with a timeout, and interprets its exit status. */
#include "monitor/alert/delivery.h"

#include "base/child/environment.h"
#include "base/cleanup.h"
#include "base/handle.h"
#include "base/json_map.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/value/template.h"
#include "monitor/alert/chat_format.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#define ENV_VARIABLES_MAX 24
#define ENV_VARIABLE_SIZE 512
#define ARGUMENTS_MAX     64
#define HELPER_OUTPUT_MAX 16384
/* Added to the timeout before haven-alert is killed, so that haven-alert can first report the timeout
 * itself. */
#define TIMEOUT_GRACE span_s(2)
#define PROBE_TIMEOUT span_s(20)

struct delivery {
        char *program; /* The user's alert program, or NULL for haven-alert. */
        struct child *child;
        struct loop_timer *timer;
        int output;     /* Read end of the child's output pipe, or -1 if there is none. */
        bool timed_out; /* The child was killed because it exceeded the timeout. */
        delivery_done_fn *on_done;
        void *user;
};

/* The arguments, environment and file descriptors of a child process. */
struct child_invocation {
        char *argv[ARGUMENTS_MAX + 1];
        size_t argc;
        char variable[ENV_VARIABLES_MAX][ENV_VARIABLE_SIZE];
        char *environment[ENV_VARIABLES_MAX + 1];
        char group[NAME_SIZE], service[NAME_SIZE], when[24]; /* Storage for the strings in `argv`. */
        char *hosts;                                         /* Likewise, but allocated; or NULL. */
        size_t variable_count;
        int input;
        int output; /* Write end of the output pipe, or 0 to use haven-core's standard error. */
};

/* Returns true if the alert runs the user's program, which takes one notification, instead of haven-alert. */
static bool runs_user_program(const struct config_alert *a)
{
        return a->type == ALERT_EXEC || a->type == ALERT_MON;
}

size_t delivery_max_batch_size(const struct config_alert *a)
{
        if (runs_user_program(a) || a->body)
                return 1;
        return a->type == ALERT_WEBHOOK && a->style != WEBHOOK_HAVEN ? chat_max_batch_size(a->style)
                                                                     : DELIVERY_BATCH_MAX;
}

/* Adds NAME=value to the environment. Control characters in the value are replaced, so that the variable fits
 * on one line. */
static void add_env_variable(struct child_invocation *c, const char *name, const char *value)
{
        char *text = c->variable[c->variable_count];

        assert(c->variable_count < ENV_VARIABLES_MAX);
        text_format(text, ENV_VARIABLE_SIZE, "%s=%s", name, value);
        text_sanitize(text);
        c->environment[c->variable_count++] = text;
}

static void add_argument(struct child_invocation *c, const char *text)
{
        if (c->argc < ARGUMENTS_MAX)
                c->argv[c->argc++] = (char *)text;
}

static int prepare_exec_alert(const struct delivery_setup *s, struct child_invocation *c)
{
        const struct notification *n = s->notifications;
        char number[16], when[NOTIFICATION_TIME_SIZE], *text = nullptr;
        size_t size;

        for (char **word = s->alert->argv; *word != nullptr; word++)
                add_argument(c, *word);
        snprintf(number, sizeof(number), "%u", s->dropped);
        add_env_variable(c, "HAVEN_ALERT", config_alert_event_name(n->event));
        add_env_variable(c, "HAVEN_EVENT", n->kind);
        add_env_variable(c, "HAVEN_SUBJECT", n->subject);
        add_env_variable(c, "HAVEN_TEXT", n->text);
        add_env_variable(c, "HAVEN_CLUSTER", s->config->cluster);
        add_env_variable(c, "HAVEN_NODE", n->node);
        add_env_variable(c, "HAVEN_TIME", notification_format_time(n->wall_us, when));
        add_env_variable(c, "HAVEN_ID", s->id);
        add_env_variable(c, "HAVEN_DROPPED", number);
        FILE *to = open_memstream(&text, &size);
        if (to == nullptr)
                return -ENOMEM;
        for (size_t i = 0; i < c->variable_count; i++)
                fprintf(to, "%s\n", c->environment[i]);
        fclose(to);
        c->input = memory_file_create("alert", text, size);
        free(text);
        return c->input < 0 ? c->input : 0;
}

/* Returns the hosts of the notification's `watch` section as one space-separated string, which is how the
 * monitoring daemon mon(8) passes them to alert programs. The caller frees the string. */
static char *format_mon_hosts(const struct config *config, const struct notification *n,
                              const struct notification_subject *parts)
{
        int w = config_find_watch(config, parts->watch);
        char *text = nullptr;
        size_t size;
        FILE *to = open_memstream(&text, &size);

        if (to == nullptr)
                return nullptr;
        for (size_t i = 0; w >= 0 && i < config->watch[w].host_count; i++)
                fprintf(to, "%s%s", i > 0 ? " " : "", config->watch[w].host[i]);
        if (w < 0)
                fputs(n->subject, to);
        fclose(to);
        return text;
}

/* Prepares the arguments, environment and input for an alert program that was written for the monitoring
 * daemon mon (mon(8), "ALERT PROGRAMS"). A notification that is not about a monitored service uses "haven" as
 * mon's host group and its event type as the service. */
static int prepare_mon_alert(const struct delivery_setup *s, struct child_invocation *c)
{
        const struct notification *n = s->notifications;
        bool down = n->event == ALERT_DOWN || n->event == ALERT_FAILING || n->event == ALERT_FLAPPING ||
                    n->event == ALERT_ACKNOWLEDGED || n->event == ALERT_UNKNOWN ||
                    n->event == ALERT_BLOCKED || n->event == ALERT_QUORUM_LOST || n->event == ALERT_PROBLEM;
        bool up = n->event == ALERT_UP || n->event == ALERT_RESOLVED;
        struct notification_subject parts;
        char text[NOTIFICATION_TEXT_SIZE + 160];
        notification_split_subject(n, &parts);
        c->hosts = format_mon_hosts(s->config, n, &parts);
        if (c->hosts == nullptr)
                return -ENOMEM;
        text_copy(c->group, sizeof(c->group), parts.watch[0] ? parts.watch : "haven");
        text_copy(c->service, sizeof(c->service), parts.service[0] ? parts.service : n->kind);
        snprintf(c->when, sizeof(c->when), "%lld", (long long)(n->wall_us / 1000000));
        add_argument(c, s->alert->argv[0]);
        for (const char *const *word = (const char *const[]){"-s", c->service, "-g", c->group, "-h", c->hosts,
                                                             "-t", c->when, nullptr};
             *word != nullptr; word++)
                add_argument(c, *word);
        if (up)
                add_argument(c, "-u");
        if (n->event == ALERT_ACKNOWLEDGED)
                add_argument(c, "-a");
        for (char **word = s->alert->argv + 1; *word != nullptr; word++)
                add_argument(c, *word);
        add_env_variable(c, "MON_ALERTTYPE", up ? "up" : n->event == ALERT_ACKNOWLEDGED ? "ack" : "failure");
        add_env_variable(c, "MON_GROUP", c->group);
        add_env_variable(c, "MON_SERVICE", c->service);
        add_env_variable(c, "MON_DESCRIPTION", "");
        add_env_variable(c, "MON_RETVAL", down ? "1" : "0");
        add_env_variable(c, "MON_OPSTATUS", down ? "0" : "1");
        add_env_variable(c, "MON_ACK", n->event == ALERT_ACKNOWLEDGED ? n->text : "");
        add_env_variable(c, "MON_DEPEND_STATUS", "1");
        add_env_variable(c, "MON_LAST_SUMMARY", parts.host[0] ? parts.host : n->subject);
        add_env_variable(c, "MON_LAST_OUTPUT", n->text);
        add_env_variable(c, down ? "MON_LAST_FAILURE" : "MON_LAST_SUCCESS", c->when);
        add_env_variable(c, "MON_STATEDIR", "/var/lib/mon");
        add_env_variable(c, "MON_LOGDIR", "/var/log/mon");
        add_env_variable(c, "MON_CFBASEDIR", "/etc/mon");
        size_t used =
                text_format(text, sizeof(text), "%s\n%s\n", parts.host[0] ? parts.host : n->subject, n->text);
        c->input = memory_file_create("alert", text, used);
        return c->input < 0 ? c->input : 0;
}

static json_t *strings_to_json(char *const *list)
{
        json_t *array = json_array();

        for (; list != nullptr && *list != nullptr; list++)
                json_array_append_new(array, json_string_sanitized(*list));
        return array;
}

static bool is_probe(const struct delivery_setup *s)
{
        return s->count == 0;
}

static span delivery_timeout(const struct delivery_setup *s)
{
        if (!is_probe(s))
                return s->alert->timeout;
        /* This is only a test of whether the alert could be delivered. If the alert runs a user's program,
         * its configured timeout is meant for that program. The test runs haven-alert instead, so it uses
         * PROBE_TIMEOUT. */
        return s->alert->argv ? PROBE_TIMEOUT : span_min(s->alert->timeout, PROBE_TIMEOUT);
}

/* Returns the destination settings of the alert as JSON. If `only` is not empty, the message is addressed to
 * that one mail recipient instead of the configured recipients. */
static json_t *build_settings_json(const struct delivery_setup *s, const char *only)
{
        const struct config_alert *a = s->alert;
        json_t *message = json_object();
        char *const one[] = {(char *)only, nullptr};

        alert_json_set(message, "kind", config_alert_type_name(a->type));
        json_object_set_new(message, "to", strings_to_json(only[0] != '\0' ? one : a->to));
        alert_json_set(message, "from", a->from);
        alert_json_set(message, "server", a->server);
        alert_json_set(message, "tls",
                       a->tls == MAIL_TLS_REQUIRE ? "require"
                       : a->tls == MAIL_TLS_OFF   ? "off"
                                                  : "try");
        alert_json_set(message, "user", a->user);
        alert_json_set(message, "url", a->url);
        json_object_set_new(message, "header", strings_to_json(a->header));
        alert_json_set(message, "secret_file", a->secret_file);
        alert_json_set(message, "ca", a->ca);
        json_object_set_new(message, "timeout_ms", json_integer(span_to_ms(delivery_timeout(s))));
        json_object_set_new(message, "impatient", json_boolean(s->impatient));
        alert_json_set(message, "proxy", a->proxy);
        return message;
}

static json_t *build_probe_json(const struct delivery_setup *s)
{
        json_t *settings = build_settings_json(s, "");

        if (s->alert->argv)
                alert_json_set(settings, "program", s->alert->argv[0]);
        if (s->skip_login)
                json_object_set_new(settings, "skip_login", json_true());
        return json_pack("{s:o}", "probe", settings);
}

/* Returns the body that the alert's template defines. The caller frees it. */
static char *expand_template(const struct delivery_setup *s, const char *summary)
{
        static const char *const severities[] = {"warning", "error", "critical"};
        const struct notification *n = s->notifications;
        bool ends = n->event & (ALERT_UP | ALERT_RESOLVED | ALERT_MOVED);
        char when[NOTIFICATION_TIME_SIZE], incident[NAME_SIZE + 24], *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        text_format(incident, sizeof(incident), "%s-%llx", s->config->cluster,
                    (unsigned long long)(n->incident ? n->incident : text_hash(n->subject)));
        const char *const values[] = {
                [TEMPLATE_SUMMARY] = summary,
                [TEMPLATE_TEXT] = n->text,
                [TEMPLATE_ALERT] = config_alert_event_name(n->event),
                [TEMPLATE_EVENT] = n->kind,
                [TEMPLATE_SUBJECT] = n->subject,
                [TEMPLATE_CLUSTER] = s->config->cluster,
                [TEMPLATE_NODE] = n->node,
                [TEMPLATE_TIME] = notification_format_time(n->wall_us, when),
                [TEMPLATE_ID] = s->id,
                [TEMPLATE_INCIDENT] = incident,
                [TEMPLATE_ACTION] = ends                             ? "resolve"
                                    : n->event == ALERT_ACKNOWLEDGED ? "acknowledge"
                                                                     : "trigger",
                [TEMPLATE_SEVERITY] = ends ? "info" : severities[n->severity],
        };
        config_expand_template(s->alert, values, to);
        fclose(to);
        return text;
}

static json_t *build_message_json(const struct delivery_setup *s)
{
        const struct config_alert *a = s->alert;
        json_t *message = build_settings_json(s, s->notifications->recipient);
        auto_free char *subject =
                notification_format_subject(s->config->cluster, s->notifications, s->count, s->impact);
        auto_free char *body = notification_format_body(s->config->cluster, s->notifications, s->count);

        alert_json_set(message, "cluster", s->config->cluster);
        alert_json_set(message, "id", s->id);
        alert_json_set(message, "subject", subject);
        alert_json_set(message, "body", body);
        auto_free char *request = a->body ? expand_template(s, subject) : nullptr;
        if (request)
                alert_json_set(message, "request", request);
        json_object_set_new(
                message, "message",
                a->type == ALERT_WEBHOOK && a->style != WEBHOOK_HAVEN
                        ? chat_build_payload(a->style, subject, s->notifications, s->count)
                        : notification_batch_to_json(s->config->cluster, s->id, s->notifications, s->count));
        return message;
}

static int prepare_helper_invocation(const struct delivery_setup *s, struct child_invocation *c,
                                     int *ret_output)
{
        json_auto_t *message = is_probe(s) ? build_probe_json(s) : build_message_json(s);
        auto_free char *text = json_dumps(message, JSON_COMPACT);
        int fd[2];

        if (text == nullptr)
                return -ENOMEM;
        add_argument(c, s->program);
        c->input = memory_file_create("alert", text, strlen(text));
        if (c->input < 0)
                return c->input;
        if (pipe2(fd, O_CLOEXEC) == -1)
                return -errno;
        fcntl(fd[0], F_SETFL, O_NONBLOCK);
        *ret_output = fd[0];
        c->output = fd[1];
        return 0;
}

static int prepare_invocation(const struct delivery_setup *s, struct child_invocation *c, int *ret_output)
{
        if (is_probe(s))
                return prepare_helper_invocation(s, c, ret_output);
        assert(s->alert->argv || !runs_user_program(s->alert));
        switch (s->alert->type) {
        case ALERT_EXEC: return prepare_exec_alert(s, c);
        case ALERT_MON: return prepare_mon_alert(s, c);
        case ALERT_MAIL:
        case ALERT_WEBHOOK:
        case ALERT_JOURNAL: return prepare_helper_invocation(s, c, ret_output);
        case ALERT_TYPE_COUNT: break;
        }
        assert(!"a kind of alert");
        return -EINVAL;
}

static void delivery_free(struct delivery *d)
{
        cleanup_close(&d->output);
        free(d->program);
        loop_timer_free(d->timer);
        free(d);
}

void delivery_abort(struct delivery *d)
{
        /* The user's program can hang in the kernel, and must not keep haven-core from exiting. */
        if (d->program) {
                child_signal(d->child, SIGKILL);
                child_detach(d->child);
        } else {
                child_abandon_and_kill(d->child, 0);
        }
        delivery_free(d);
}

/* Reads the output of haven-alert into `text`, and terminates the string after the first line, which is the
 * error or warning. Returns a pointer to the remaining lines. */
static const char *read_helper_output(struct delivery *d, char text[static HELPER_OUTPUT_MAX])
{
        ssize_t n = d->output == -1 ? 0 : read(d->output, text, HELPER_OUTPUT_MAX - 1);

        text[n > 0 ? n : 0] = '\0';
        char *end = strchr(text, '\n'), *left = end != nullptr ? end + 1 : text + strlen(text);
        if (end != nullptr)
                *end = '\0';
        if (strlen(redact_secrets(text)) >= DELIVERY_REASON_SIZE) {
                text[DELIVERY_REASON_SIZE - 1] = '\0';
                text_trim_partial_utf8(text);
        }
        text_sanitize(text);
        return left;
}

static enum delivery_result result_from_wait_status(const struct delivery *d, int status)
{
        if (d->timed_out || !WIFEXITED(status) || (WEXITSTATUS(status) != 0 && d->output == -1))
                /* Only haven-alert (whose output is captured) can report a permanent rejection. Every failure
                 * of a user's alert program is retried, as is a child that timed out or was killed. */
                return DELIVERY_RETRY_LATER;
        return WEXITSTATUS(status) == 0   ? DELIVERY_SUCCEEDED
               : WEXITSTATUS(status) == 3 ? DELIVERY_REJECTED
                                          : DELIVERY_RETRY_LATER;
}

/* Prefixes `why` with the path of the user's alert program. haven-alert is not named, because the operator
 * cannot configure its path. */
static const char *prefix_program_path(const struct delivery *d, const char *why,
                                       char text[static HELPER_OUTPUT_MAX])
{
        text_format(text, DELIVERY_REASON_SIZE, "%s%s%s", d->program ? d->program : "",
                    d->program ? ": " : "", why);
        return text;
}

static void on_child_exit(void *user, int status)
{
        struct delivery *d = user;
        char how[CHILD_STATUS_TEXT_SIZE], message[HELPER_OUTPUT_MAX];
        enum delivery_result end = result_from_wait_status(d, status);
        delivery_done_fn *on_done = d->on_done;
        void *to = d->user;
        const char *left = read_helper_output(d, message), *why = message;

        if (d->timed_out)
                why = "the delivery process timed out and was killed, because the destination or the alert program did not finish in time";
        else if (child_status_exec_errno(status))
                why = prefix_program_path(d, strerror(child_status_exec_errno(status)), message);
        else if (end != DELIVERY_SUCCEEDED && message[0] == '\0')
                why = child_status_format(status, how);
        delivery_free(d);
        on_done(to, end, why, why == message ? left : "");
}

span delivery_parse_retry_after(const char *details)
{
        static const char prefix[] = "retry-after ";
        long long seconds =
                text_starts_with(details, prefix) ? strtoll(details + strlen(prefix), nullptr, 10) : 0;

        return span_s(MAX(0, MIN(seconds, INT32_MAX)));
}

static void on_timeout(void *user)
{
        struct delivery *d = user;

        d->timed_out = true;
        child_signal(d->child, SIGKILL);
}

static int spawn_child(const struct delivery_setup *s, struct child_invocation *c, struct delivery *d)
{
        struct child_setup setup = {.loop = s->loop,
                                    .argv = c->argv,
                                    .environment = c->environment,
                                    .stdin_fd = c->input,
                                    .output_fd = c->output,
                                    .extra_fd = -1,
                                    .on_exit = on_child_exit,
                                    .user = d};
        span timeout = delivery_timeout(s);

        add_env_variable(c, "HOME", "/");
        add_env_variable(c, "PATH", CHILD_SEARCH_PATH);
        int r = child_start(&setup, &d->child);
        if (r != 0)
                return r;
        if (is_probe(s) || !runs_user_program(s->alert))
                timeout = span_add(timeout, TIMEOUT_GRACE);
        loop_timer_start(d->timer, timeout, SPAN_ZERO);
        return 0;
}

int delivery_start(const struct delivery_setup *s, struct delivery **ret_delivery)
{
        struct child_invocation *c = calloc(1, sizeof(*c));
        struct delivery *d = calloc(1, sizeof(*d));
        int r = -ENOMEM;

        assert(s->count <= delivery_max_batch_size(s->alert));
        if (c != nullptr && d != nullptr)
                d->timer = loop_timer_new(s->loop, on_timeout, d);
        if (d == nullptr || d->timer == nullptr || c == nullptr) {
                free(c);
                free(d);
                return r;
        }
        c->input = -1;
        d->output = -1;
        d->on_done = s->on_done;
        d->user = s->user;
        if (s->alert->argv && !is_probe(s) && !(d->program = strdup(s->alert->argv[0])))
                r = -ENOMEM;
        else
                r = prepare_invocation(s, c, &d->output);
        if (r == 0)
                r = spawn_child(s, c, d);
        cleanup_close(&c->input);
        if (c->output > 0)
                close(c->output);
        free(c->hosts);
        free(c);
        if (r != 0)
                delivery_free(d);
        else
                *ret_delivery = d;
        return r;
}
