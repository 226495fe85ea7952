/* Prepares the arguments, environment and input of the child process that delivers a notification, runs the
 * process with a timeout, and interprets its exit status. */
#include "monitor/alert/delivery.h"

#include "monitor/alert/chat_format.h"
#include "base/handle.h"
#include "base/io.h"
#include "base/redact.h"
#include "base/text.h"
#include "base/child/environment.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define VARIABLES_MAX 24
#define VARIABLE_SIZE 512
#define ARGUMENTS_MAX 64
#define SAID_MAX      16384
/* Added to the timeout before haven-alert is killed, so that haven-alert can first report the timeout
 * itself. */
#define GRACE         span_s(2)
#define PROBE_TIMEOUT span_s(20)

struct delivery {
        char *program; /* The user's alert program, or NULL for haven-alert. */
        struct child *child;
        struct loop_timer *timer;
        int output; /* Read end of the child's output pipe, or -1 if there is none. */
        bool cut;
        /* The child was killed because it exceeded the timeout. */
        delivery_done_fn *on_done;
        void *user;
};

/* The arguments, environment and file descriptors of a child process. */
struct call {
        char *argv[ARGUMENTS_MAX + 1];
        size_t argc;
        char variable[VARIABLES_MAX][VARIABLE_SIZE];
        char *environment[VARIABLES_MAX + 1];
        char group[NAME_SIZE], service[NAME_SIZE], when[24]; /* Storage for the strings in `argv`. */
        size_t variables;
        int input;
        int output; /* Write end of the output pipe, or 0 to use haven-core's standard error. */
};

bool deliver_gathers(enum alert_kind kind)
{
        switch (kind) {
        case ALERT_EXEC:
        case ALERT_MON: return false;
        case ALERT_MAIL:
        case ALERT_WEBHOOK:
        case ALERT_JOURNAL: return true;
        case ALERT_KINDS: break;
        }
        assert(!"a kind of alert");
        return false;
}

size_t deliver_most(const struct config_alert *a)
{
        if (!deliver_gathers(a->kind))
                return 1;
        return a->kind == ALERT_WEBHOOK && a->style != WEBHOOK_HAVEN ? chat_most(a->style)
                                                                     : DELIVER_BATCH_MAX;
}

/* Adds NAME=value to the environment. Control characters in the value are replaced, so that the variable fits
 * on one line. */
static void add_variable(struct call *c, const char *name, const char *value)
{
        char *text = c->variable[c->variables];

        assert(c->variables < VARIABLES_MAX);
        text_format(text, VARIABLE_SIZE, "%s=%s", name, value);
        text_clean(text);
        c->environment[c->variables++] = text;
}

static void add_argument(struct call *c, const char *text)
{
        if (c->argc < ARGUMENTS_MAX)
                c->argv[c->argc++] = (char *)text;
}

/* Returns the descriptor of an in-memory file that contains `text`, or a negative errno. A pipe is not used
 * because the text might exceed its capacity. */
static int make_input(const char *text, size_t n)
{
        int fd = memfd_create("alert", MFD_CLOEXEC);
        int r;

        if (fd == -1)
                return -errno;
        if (io_write_all(fd, text, n) < 0 || lseek(fd, 0, SEEK_SET) == -1) {
                r = -errno;
                close(fd);
                return r;
        }
        return fd;
}

static int make_exec(const struct delivery_setup *s, struct call *c)
{
        const struct notice *n = s->notice;
        char number[16], when[NOTICE_TIME], *text = NULL;
        size_t size;

        for (char **word = s->alert->argv; *word != NULL; word++)
                add_argument(c, *word);
        snprintf(number, sizeof(number), "%u", s->dropped);
        add_variable(c, "HAVEN_ALERT", alert_on_name(n->on));
        add_variable(c, "HAVEN_EVENT", n->kind);
        add_variable(c, "HAVEN_SUBJECT", n->subject);
        add_variable(c, "HAVEN_TEXT", n->text);
        add_variable(c, "HAVEN_CLUSTER", s->config->cluster);
        add_variable(c, "HAVEN_NODE", n->node);
        add_variable(c, "HAVEN_TIME", notice_time(n->wall_us, when));
        add_variable(c, "HAVEN_ID", s->id);
        add_variable(c, "HAVEN_DROPPED", number);
        FILE *to = open_memstream(&text, &size);
        if (to == NULL)
                return -ENOMEM;
        for (size_t i = 0; i < c->variables; i++)
                fprintf(to, "%s\n", c->environment[i]);
        fclose(to);
        c->input = make_input(text, size);
        free(text);
        return c->input < 0 ? c->input : 0;
}

/* Returns the hosts of the watch as one space-separated argument, as mon passes them. The caller frees the
 * string. */
static char *mon_hosts(const struct config *config, const struct notice *n, const struct notice_parts *parts)
{
        int w = config_find_watch(config, parts->watch);
        char *text = NULL;
        size_t size;
        FILE *to = open_memstream(&text, &size);

        if (to == NULL)
                return NULL;
        for (size_t i = 0; w >= 0 && i < config->watch[w].host_count; i++)
                fprintf(to, "%s%s", i > 0 ? " " : "", config->watch[w].host[i]);
        if (w < 0)
                fputs(n->subject, to);
        fclose(to);
        return text;
}

/* Prepares a call as described in mon(8), "ALERT PROGRAMS". A notification that is not about a watch uses
 * "haven" as the group and its event type as the service. */
static int make_mon(const struct delivery_setup *s, struct call *c, char **ret_hosts)
{
        const struct notice *n = s->notice;
        bool down = n->on == ALERT_DOWN || n->on == ALERT_FAILING || n->on == ALERT_FLAPPING ||
                    n->on == ALERT_ACKNOWLEDGED || n->on == ALERT_UNKNOWN || n->on == ALERT_BLOCKED ||
                    n->on == ALERT_QUORUM || n->on == ALERT_PROBLEM;
        bool up = n->on == ALERT_UP || n->on == ALERT_RESOLVED;
        struct notice_parts parts;
        char text[NOTICE_TEXT + 160];
        notice_split(n, &parts);
        *ret_hosts = mon_hosts(s->config, n, &parts);
        if (*ret_hosts == NULL)
                return -ENOMEM;
        text_copy(c->group, sizeof(c->group), parts.watch[0] ? parts.watch : "haven");
        text_copy(c->service, sizeof(c->service), parts.service[0] ? parts.service : n->kind);
        snprintf(c->when, sizeof(c->when), "%lld", (long long)(n->wall_us / 1000000));
        add_argument(c, s->alert->argv[0]);
        for (const char *const *word = (const char *const[]){"-s", c->service, "-g", c->group, "-h",
                                                             *ret_hosts, "-t", c->when, NULL};
             *word != NULL; word++)
                add_argument(c, *word);
        if (up)
                add_argument(c, "-u");
        if (n->on == ALERT_ACKNOWLEDGED)
                add_argument(c, "-a");
        for (char **word = s->alert->argv + 1; *word != NULL; word++)
                add_argument(c, *word);
        add_variable(c, "MON_ALERTTYPE", up ? "up" : n->on == ALERT_ACKNOWLEDGED ? "ack" : "failure");
        add_variable(c, "MON_GROUP", c->group);
        add_variable(c, "MON_SERVICE", c->service);
        add_variable(c, "MON_DESCRIPTION", "");
        add_variable(c, "MON_RETVAL", down ? "1" : "0");
        add_variable(c, "MON_OPSTATUS", down ? "0" : "1");
        add_variable(c, "MON_ACK", n->on == ALERT_ACKNOWLEDGED ? n->text : "");
        add_variable(c, "MON_DEPEND_STATUS", "1");
        add_variable(c, "MON_LAST_SUMMARY", parts.host[0] ? parts.host : n->subject);
        add_variable(c, "MON_LAST_OUTPUT", n->text);
        add_variable(c, down ? "MON_LAST_FAILURE" : "MON_LAST_SUCCESS", c->when);
        add_variable(c, "MON_STATEDIR", "/var/lib/mon");
        add_variable(c, "MON_LOGDIR", "/var/log/mon");
        add_variable(c, "MON_CFBASEDIR", "/etc/mon");
        size_t used =
                text_format(text, sizeof(text), "%s\n%s\n", parts.host[0] ? parts.host : n->subject, n->text);
        c->input = make_input(text, used);
        return c->input < 0 ? c->input : 0;
}

static json_t *texts_json(char *const *list)
{
        json_t *array = json_array();

        for (; list != NULL && *list != NULL; list++)
                json_array_append_new(array, notice_json_text(*list));
        return array;
}

static void set_text(json_t *object, const char *key, const char *text)
{
        json_object_set_new(object, key, notice_json_text(text));
}

static bool is_probe(const struct delivery_setup *s)
{
        return s->count == 0;
}

static span timeout_of(const struct delivery_setup *s)
{
        if (!is_probe(s))
                return s->alert->timeout;
        /* For an alert that runs a program, the configured timeout limits that program. A probe runs
         * haven-alert instead of the program, so the configured timeout does not apply. */
        return s->alert->argv ? PROBE_TIMEOUT : span_min(s->alert->timeout, PROBE_TIMEOUT);
}

/* Returns the destination settings of the alert as JSON. If `only` is not empty, the message is addressed to
 * that one mail recipient instead of the configured recipients. */
static json_t *settings_json(const struct delivery_setup *s, const char *only)
{
        const struct config_alert *a = s->alert;
        json_t *message = json_object();
        char *const one[] = {(char *)only, NULL};

        set_text(message, "kind", alert_kind_name(a->kind));
        json_object_set_new(message, "to", texts_json(only[0] != '\0' ? one : a->to));
        set_text(message, "from", a->from);
        set_text(message, "server", a->server);
        set_text(message, "tls",
                 a->tls == MAIL_TLS_REQUIRE ? "require"
                 : a->tls == MAIL_TLS_OFF   ? "off"
                                            : "try");
        set_text(message, "user", a->user);
        set_text(message, "url", a->url);
        json_object_set_new(message, "header", texts_json(a->header));
        set_text(message, "secret_file", a->secret_file);
        set_text(message, "ca", a->ca);
        json_object_set_new(message, "timeout_ms", json_integer(span_to_ms(timeout_of(s))));
        set_text(message, "proxy", a->proxy);
        return message;
}

static json_t *probe_json(const struct delivery_setup *s)
{
        json_t *settings = settings_json(s, "");

        if (s->alert->argv)
                set_text(settings, "program", s->alert->argv[0]);
        return json_pack("{s:o}", "probe", settings);
}

static json_t *message_json(const struct delivery_setup *s)
{
        const struct config_alert *a = s->alert;
        json_t *message = settings_json(s, s->notice->only);
        char *subject = notices_subject(s->config->cluster, s->notice, s->count);
        char *body = notices_body(s->config->cluster, s->notice, s->count);

        set_text(message, "cluster", s->config->cluster);
        set_text(message, "id", s->id);
        set_text(message, "subject", subject);
        set_text(message, "body", body);
        json_object_set_new(message, "message",
                            a->kind == ALERT_WEBHOOK && a->style != WEBHOOK_HAVEN
                                    ? chat_json(a->style, s->config->cluster, s->notice, s->count)
                                    : notices_json(s->config->cluster, s->id, s->notice, s->count));
        free(subject);
        free(body);
        return message;
}

static int make_message(const struct delivery_setup *s, struct call *c, int *ret_output)
{
        json_t *message = is_probe(s) ? probe_json(s) : message_json(s);
        char *text = json_dumps(message, JSON_COMPACT);
        int fd[2];

        json_decref(message);
        if (text == NULL)
                return -ENOMEM;
        add_argument(c, s->program);
        c->input = make_input(text, strlen(text));
        free(text);
        if (c->input < 0)
                return c->input;
        if (pipe2(fd, O_CLOEXEC) == -1)
                return -errno;
        fcntl(fd[0], F_SETFL, O_NONBLOCK);
        *ret_output = fd[0];
        c->output = fd[1];
        return 0;
}

static int make_call(const struct delivery_setup *s, struct call *c, char **ret_hosts, int *ret_output)
{
        if (is_probe(s))
                return make_message(s, c, ret_output);
        switch (s->alert->kind) {
        case ALERT_EXEC: return make_exec(s, c);
        case ALERT_MON: return make_mon(s, c, ret_hosts);
        case ALERT_MAIL:
        case ALERT_WEBHOOK:
        case ALERT_JOURNAL: return make_message(s, c, ret_output);
        case ALERT_KINDS: break;
        }
        assert(!"a kind of alert");
        return -EINVAL;
}

static void delivery_free(struct delivery *d)
{
        if (d->output != -1)
                close(d->output);
        free(d->program);
        loop_timer_free(d->timer);
        free(d);
}

void delivery_release(struct delivery *d)
{
        child_signal(d->child, SIGKILL);
        child_release(d->child);
        delivery_free(d);
}

/* Reads the output of haven-alert. Leaves the first line (the reason) in `text`, and returns the remaining
 * lines (the recipients to retry), which are also stored in `text`. */
static const char *read_said(struct delivery *d, char text[static SAID_MAX])
{
        ssize_t n = d->output == -1 ? 0 : read(d->output, text, SAID_MAX - 1);

        text[n > 0 ? n : 0] = '\0';
        char *end = strchr(text, '\n'), *left = end != NULL ? end + 1 : text + strlen(text);
        if (end != NULL)
                *end = '\0';
        if (strlen(redact(text)) >= DELIVER_REASON) {
                text[DELIVER_REASON - 1] = '\0';
                text_cut(text);
        }
        text_clean(text);
        return left;
}

static enum delivery_end end_of(const struct delivery *d, int status)
{
        if (d->cut || !WIFEXITED(status) || (WEXITSTATUS(status) != 0 && d->output == -1))
                /* Only haven-alert (whose output is captured) can report a permanent rejection. Every failure
                 * of a user's alert program is retried, as is a child that timed out or was killed. */
                return DELIVERY_LATER;
        return WEXITSTATUS(status) == 0   ? DELIVERY_TOLD
               : WEXITSTATUS(status) == 3 ? DELIVERY_REFUSED
                                          : DELIVERY_LATER;
}

/* Prefixes `why` with the path of the user's alert program. haven-alert is not named, because the operator
 * cannot configure its path. */
static const char *name_program(const struct delivery *d, const char *why, char text[static SAID_MAX])
{
        text_format(text, DELIVER_REASON, "%s%s%s", d->program ? d->program : "", d->program ? ": " : "",
                    why);
        return text;
}

static void on_child_exit(void *user, int status)
{
        struct delivery *d = user;
        char how[CHILD_STATUS_TEXT], said[SAID_MAX];
        enum delivery_end end = end_of(d, status);
        delivery_done_fn *on_done = d->on_done;
        void *to = d->user;
        const char *left = read_said(d, said), *why = said;

        if (d->cut)
                why = "the delivery process timed out and was killed, because the destination or the alert program did not finish in time";
        else if (child_status_error(status))
                why = name_program(d, strerror(child_status_error(status)), said);
        else if (end != DELIVERY_TOLD && said[0] == '\0')
                why = child_status_format(status, how);
        delivery_free(d);
        on_done(to, end, why, end == DELIVERY_TOLD ? left : "");
}

static void on_too_long(void *user)
{
        struct delivery *d = user;

        d->cut = true;
        child_signal(d->child, SIGKILL);
}

static int start(const struct delivery_setup *s, struct call *c, struct delivery *d)
{
        struct child_setup setup = {.loop = s->loop,
                                    .argv = c->argv,
                                    .environment = c->environment,
                                    .stdin_fd = c->input,
                                    .output_fd = c->output,
                                    .extra_fd = -1,
                                    .on_exit = on_child_exit,
                                    .user = d};
        span patience = timeout_of(s);

        add_variable(c, "HOME", "/");
        snprintf(c->variable[c->variables], VARIABLE_SIZE, "%s", CHILD_PATH_VARIABLE);
        c->environment[c->variables] = c->variable[c->variables];
        c->environment[++c->variables] = NULL;
        int r = child_start(&setup, &d->child);
        if (r != 0)
                return r;
        if (is_probe(s) || deliver_gathers(s->alert->kind))
                patience = span_add(patience, GRACE);
        loop_timer_start(d->timer, patience, SPAN_ZERO);
        return 0;
}

int deliver(const struct delivery_setup *s, struct delivery **ret_delivery)
{
        struct call *c = calloc(1, sizeof(*c));
        struct delivery *d = calloc(1, sizeof(*d));
        char *hosts = NULL;
        int r = -ENOMEM;

        assert(s->count <= deliver_most(s->alert));
        if (c != NULL && d != NULL)
                d->timer = loop_timer_new(s->loop, on_too_long, d);
        if (d == NULL || d->timer == NULL || c == NULL) {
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
                r = make_call(s, c, &hosts, &d->output);
        if (r == 0)
                r = start(s, c, d);
        if (c->input >= 0)
                close(c->input);
        if (c->output > 0)
                close(c->output);
        free(c);
        free(hosts);
        if (r != 0)
                delivery_free(d);
        else
                *ret_delivery = d;
        return r;
}
