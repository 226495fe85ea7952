/* Runs and supervises the dashboard server (haven-web) while the configuration has a `web` section. The
 * settings are passed on its command line. */
#include "daemon/core/core.h"

#include "base/child/supervised.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/problem/types.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "daemon/core/problems/problems.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RESTART_DELAY_MIN span_ms(50)
#define RESTART_DELAY_MAX span_s(20)
#define STABLE_UPTIME     span_s(10) /* a haven-web that has run this long has recovered */
/* haven-web counts as hung if it sends no report for this long. It normally reports every 5 s. */
#define HANG_TIMEOUT span_s(20)
/* If haven-web could not open all its ports, it is replaced by a new process after this time, to try
 * again. */
#define PORT_RETRY_INTERVAL span_s(30)
/* When haven-web is replaced, the old process is killed after this time. Normally the old process exits by
 * itself earlier, because its own timeout for waiting for the new process is shorter. */
#define HANDOVER_TIMEOUT_MS 15000

#define WEB_ARGUMENTS_MAX (20 + 2 * (WEB_ADDRESSES_MAX + 2 * WEB_TRUSTED_MAX + NODES_MAX + 64))

struct web_process {
        struct supervised helper; /* haven-web, which sends reports (tools/web/lifecycle.h) */
        pid_t predecessor;        /* a replaced haven-web, which serves until its successor listens */
        instant predecessor_until;
        /* The configuration with which `arguments` was last compared. If core->config is a different pointer,
         * a reload has happened. */
        const struct config *config;
        char *arguments; /* arguments of the running haven-web, one per line */
        instant last_checked_at;
        span since_report;               /* time since the latest report, excluding pauses of haven-core */
        bool healthy;                    /* the latest report of the running haven-web was "ok" */
        char error[PROBLEM_TEXT_SIZE];   /* the error that the running haven-web has reported, or "" */
        char failure[PROBLEM_TEXT_SIZE]; /* why haven-web is reported as failed, or "" */
};

static void reset_process_state(struct web_process *w)
{
        w->since_report = SPAN_ZERO;
        w->healthy = false;
        w->error[0] = '\0';
}

static void read_web_health_reports(void *user)
{
        struct web_process *w = user;
        char text[PROBLEM_TEXT_SIZE];
        size_t n;

        for (int i = 0; i < 16 && (n = supervised_receive(&w->helper, text, sizeof(text) - 1, 0)) > 0; i++) {
                text[n] = '\0';
                w->since_report = SPAN_ZERO;
                w->healthy = strcmp(text, "ok") == 0;
                text_copy(w->error, sizeof(w->error), w->healthy ? "" : text);
        }
}

static void schedule_restart(struct web_process *w, const char *what, const char *why)
{
        char delay[DURATION_TEXT_SIZE];

        text_format(w->failure, sizeof(w->failure), "haven-web %s: %s", what, why);
        reset_process_state(w);
        span retry = supervised_restart_later(&w->helper);
        log_warning("web: the dashboard server %s; restarting it in %s", w->failure,
                    duration_format(retry, delay));
}

static void on_web_exit(void *user, int status)
{
        struct web_process *w = user;
        char how[CHILD_STATUS_TEXT_SIZE];

        schedule_restart(w, "exited", w->error[0] ? w->error : child_status_format(status, how));
}

struct web_arguments {
        size_t count;
        char *argv[WEB_ARGUMENTS_MAX];
        char text[WEB_ARGUMENTS_MAX][IP_TEXT_SIZE + 4];
};

static void add_option(struct web_arguments *w, const char *option, const char *value)
{
        if (w->count + 3 > WEB_ARGUMENTS_MAX)
                return;
        w->argv[w->count++] = (char *)option;
        w->argv[w->count++] = (char *)value;
}

static void add_ip_options(struct web_arguments *w, const char *option, const struct ip *ip, size_t count)
{
        for (size_t i = 0; i < count; i++)
                add_option(w, option, ip_format(&ip[i], w->text[w->count]));
}

static void add_network_options(struct web_arguments *w, const char *option,
                                const struct config_network *list, size_t count)
{
        char ip[IP_TEXT_SIZE];

        for (size_t i = 0; i < count && w->count < WEB_ARGUMENTS_MAX; i++) {
                text_format(w->text[w->count], sizeof(w->text[0]), "%s/%u", ip_format(&list[i].ip, ip),
                            list[i].bits);
                add_option(w, option, w->text[w->count]);
        }
}

static void add_port_option(struct web_arguments *w, const char *option, uint16_t port)
{
        snprintf(w->text[w->count], IP_TEXT_SIZE, "%u", port);
        add_option(w, option, w->text[w->count]);
}

/* Builds the arguments of haven-web. The first element is left free for the program, and some elements point
 * into the configuration. */
static void build_arguments(const struct core *core, struct web_arguments *w)
{
        const struct config_web *c = &core->config->web;

        w->count = 1;
        add_option(w, "-d", core->options.run_dir);
        add_port_option(w, "-p", c->port);
        add_ip_options(w, "-a", c->address, c->address_count);
        add_network_options(w, "-t", c->trusted, c->trusted_count);
        add_network_options(w, "-x", c->proxy, c->proxy_count);
        if (!c->trust_local)
                add_option(w, "-l", "no");
        if (c->certificate[0]) {
                add_port_option(w, "-s", c->tls_port);
                add_option(w, "-c", c->certificate);
                add_option(w, "-k", c->key[0] ? c->key : c->certificate);
        }
        if (c->users[0])
                add_option(w, "-u", c->users);
        for (size_t i = 0; i < core->config->node_count; i++)
                if (core->config->node[i].name[0])
                        add_option(w, "-n", core->config->node[i].name);
        for (char **host = c->host; host && *host; host++)
                add_option(w, "-n", *host);
}

/* Returns the arguments as one string, which the caller frees. */
static char *join_arguments(const struct web_arguments *w)
{
        char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        for (size_t i = 1; i < w->count; i++)
                fprintf(to, "%s\n", w->argv[i]);
        fclose(to);
        return text;
}

static int spawn_web_server(struct core *core, struct web_process *w)
{
        static char *environment[] = {nullptr};
        struct web_arguments words = {0};
        char program[PATH_SIZE];
        int error = path_find_program("haven-web", program);

        if (error)
                return error;
        build_arguments(core, &words);
        words.argv[0] = program;
        free(w->arguments);
        w->arguments = join_arguments(&words);
        const struct child_setup setup = {.argv = words.argv, .environment = environment, .stdin_fd = -1};
        return supervised_start(&w->helper, &setup);
}

static void start_web_server(struct core *core, struct web_process *w)
{
        int error = spawn_web_server(core, w);

        w->config = core->config;
        if (error)
                schedule_restart(w, "cannot be started", strerror(-error));
}

/* Stops haven-web. If `replaced` is true, another haven-web will follow, and the old one keeps serving until
 * the new one listens. */
static void stop_web_server(struct web_process *w, bool replaced)
{
        if (!replaced)
                (void)supervised_send(&w->helper, "q", 1);
        if (w->helper.running && replaced) {
                w->predecessor = supervised_pid(&w->helper);
                w->predecessor_until = instant_add(instant_now(), span_ms(HANDOVER_TIMEOUT_MS));
        }
        supervised_stop(&w->helper, replaced ? HANDOVER_TIMEOUT_MS : 1000);
        reset_process_state(w);
}

/* Returns whether the running haven-web has the configured settings. Most reloads do not change them, and
 * haven-web then keeps running so that dashboards stay connected. */
static bool has_current_settings(const struct core *core, struct web_process *w)
{
        struct web_arguments words = {0};

        if (w->config == core->config)
                return true;
        w->config = core->config;
        build_arguments(core, &words);
        auto_free char *text = join_arguments(&words);
        return strcmp(text, w->arguments) == 0;
}

static struct web_process *web_new(uv_loop_t *loop)
{
        struct web_process *w = calloc(1, sizeof(*w));
        const struct supervised_setup helper = {
                .loop = loop,
                .backoff = {.first = RESTART_DELAY_MIN, .max = RESTART_DELAY_MAX},
                .on_drain = read_web_health_reports,
                .on_exit = on_web_exit,
                .user = w};

        if (w && supervised_init(&w->helper, &helper) == 0)
                return w;
        free(w);
        return nullptr;
}

void core_web_update(struct core *core)
{
        bool wanted = core->config->web.present;

        if (core->exiting || (!core->web && !wanted))
                return;
        if (!core->web)
                core->web = web_new(core->loop);
        if (!core->web)
                return;
        if (core->web->helper.running && (!wanted || !has_current_settings(core, core->web)))
                stop_web_server(core->web, wanted);
        if (wanted && !core->web->helper.running &&
            (core->web->config != core->config || supervised_may_start(&core->web->helper)))
                start_web_server(core, core->web);
        if (!wanted)
                core->web->failure[0] = '\0';
}

static void check_web_server(struct web_process *w, instant now)
{
        span uptime = span_between(w->helper.started, now);

        w->since_report =
                span_add(w->since_report, span_min(span_between(w->last_checked_at, now), span_s(2)));
        w->last_checked_at = now;
        read_web_health_reports(w);
        if (w->since_report.us > HANG_TIMEOUT.us) {
                supervised_stop(&w->helper, 0);
                schedule_restart(w, "was killed", "it had not responded for 20 s");
        } else if (w->error[0]) {
                text_format(w->failure, sizeof(w->failure), "haven-web %s", w->error);
                if (uptime.us > PORT_RETRY_INTERVAL.us)
                        stop_web_server(w, true);
        } else if (w->healthy && uptime.us > STABLE_UPTIME.us) {
                w->failure[0] = '\0';
                supervised_set_restart_delay(&w->helper, SPAN_ZERO);
        }
}

void core_raise_web_problems(struct core *core, const struct problem_sink *to)
{
        struct web_process *w = core->web;
        struct problem_sink about = *to;

        if (!w)
                return;
        if (w->helper.running)
                check_web_server(w, to->now);
        about.object = "process haven-web";
        if (w->failure[0])
                problem_raise(&about, &problem_web_server_failed, "%s", w->failure);
}

bool core_is_web_process(const struct core *core, pid_t pid)
{
        const struct web_process *w = core->web;

        return w && ((w->helper.running && supervised_pid(&w->helper) == pid) ||
                     (w->predecessor == pid && instant_before(instant_now(), w->predecessor_until)));
}

void core_web_close(struct core *core)
{
        if (core->web)
                stop_web_server(core->web, !core->exiting || core->has_successor);
}
