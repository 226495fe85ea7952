/* haven-web runs while the configuration has a web section, with its settings. */
#include "core/core.h"

#include "base/log.h"
#include "base/text.h"
#include "child/child.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RETRY span_s(2)
/* What ends at once will do so again: its port is taken, or the like. */
#define AT_ONCE     span_s(10)
#define RETRY_LATER span_s(60)

#define WORDS_MAX (16 + 2 * (WEB_ADDRESSES_MAX + WEB_TRUSTED_MAX + NODES_MAX + 64))

struct web_way {
        struct child *child; /* NULL: none runs */
        int life;            /* closed, it ends; -1: none */
        instant started;
        instant due;                 /* when it is started again */
        const struct config *config; /* in force when it was last looked at */
        char *words;                 /* with which it runs, a line each */
};

static void forget(struct web_way *w)
{
        if (w->life != -1)
                close(w->life);
        w->life = -1;
        w->child = NULL;
        w->due = instant_add(instant_now(), RETRY);
}

static void on_exit_of(void *user, int status)
{
        struct web_way *w = user;
        char how[CHILD_STATUS_TEXT];
        bool at_once = span_between(w->started, instant_now()).us < AT_ONCE.us;

        forget(w);
        if (at_once)
                w->due = instant_add(instant_now(), RETRY_LATER);
        log_warning("web: haven-web exited: %s; restarting it%s", child_status_format(status, how),
                    at_once ? " in a minute" : "");
}

struct words {
        size_t count;
        char *word[WORDS_MAX];
        char text[WORDS_MAX][IP_TEXT];
};

static void add(struct words *w, const char *option, const char *value)
{
        if (w->count + 3 > WORDS_MAX)
                return;
        w->word[w->count++] = (char *)option;
        w->word[w->count++] = (char *)value;
}

static void add_ips(struct words *w, const char *option, const struct ip *ip, size_t count)
{
        for (size_t i = 0; i < count; i++)
                add(w, option, ip_format(&ip[i], w->text[w->count]));
}

static void add_port(struct words *w, const char *option, uint16_t port)
{
        snprintf(w->text[w->count], IP_TEXT, "%u", port);
        add(w, option, w->text[w->count]);
}

/* What haven-web is told. The first place is its program's; the texts are the configuration's. */
static void make_words(const struct core *core, struct words *w)
{
        const struct config_web *c = &core->config->web;

        w->count = 1;
        add(w, "-d", core->options.run_dir);
        add_port(w, "-p", c->port);
        add_ips(w, "-a", c->address, c->address_count);
        add_ips(w, "-t", c->trusted, c->trusted_count);
        if (c->certificate[0]) {
                add_port(w, "-s", c->tls_port);
                add(w, "-c", c->certificate);
                add(w, "-k", c->key[0] ? c->key : c->certificate);
        }
        if (c->users[0])
                add(w, "-u", c->users);
        for (size_t i = 0; i < core->config->node_count; i++)
                if (core->config->node[i].name[0])
                        add(w, "-n", core->config->node[i].name);
        for (char **host = c->host; host && *host; host++)
                add(w, "-n", *host);
}

/* All of them in one text, which the caller frees. */
static char *join(const struct words *w)
{
        char *text = NULL;
        size_t size;
        FILE *to = open_memstream(&text, &size);

        if (!to)
                abort(); /* the next core may find some memory */
        for (size_t i = 1; i < w->count; i++)
                fprintf(to, "%s\n", w->word[i]);
        fclose(to);
        return text;
}

static int run(struct core *core, struct web_way *w, int child_end)
{
        static char *environment[] = {NULL};
        struct words words = {0};
        char program[PATH_SIZE];
        int error = path_program("haven-web", program);

        if (error)
                return error;
        make_words(core, &words);
        words.word[0] = program;
        free(w->words);
        w->words = join(&words);
        const struct child_setup setup = {.loop = core->loop,
                                          .argv = words.word,
                                          .environment = environment,
                                          .stdin_fd = -1,
                                          .extra_fd = child_end,
                                          .on_exit = on_exit_of,
                                          .user = w};
        return child_start(&setup, &w->child);
}

static void start(struct core *core, struct web_way *w)
{
        int pair[2], error;

        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == -1) {
                error = -errno;
        } else {
                w->life = pair[0];
                error = run(core, w, pair[1]);
                close(pair[1]);
        }
        w->config = core->config;
        w->started = instant_now();
        if (error) {
                log_error("web: haven-web cannot be started: %s", strerror(-error));
                forget(w);
                w->due = instant_add(instant_now(), RETRY_LATER);
        }
}

static void stop(struct web_way *w)
{
        if (w->child)
                child_forget(w->child, 1000); /* it ends when it sees the socket closed */
        forget(w);
        w->due = INSTANT_LONG_AGO;
}

/* Most reloads change nothing for it: then it stays, and with it whoever follows the page. */
static bool is_as_wanted(const struct core *core, struct web_way *w)
{
        struct words words = {0};

        if (w->config == core->config)
                return true;
        w->config = core->config;
        make_words(core, &words);
        char *text = join(&words);
        bool same = strcmp(text, w->words) == 0;
        free(text);
        return same;
}

void core_web_turn(struct core *core)
{
        bool wanted = core->config->web.present;

        if (!core->web && !wanted)
                return;
        if (!core->web) {
                core->web = calloc(1, sizeof(*core->web));
                if (!core->web)
                        return;
                core->web->life = -1;
        }
        if (core->web->child && (!wanted || !is_as_wanted(core, core->web)))
                stop(core->web);
        if (wanted && !core->web->child && instant_reached(instant_now(), core->web->due))
                start(core, core->web);
}

bool core_web_is(const struct core *core, pid_t pid)
{
        return core->web && core->web->child && child_pid(core->web->child) == pid;
}

void core_web_close(struct core *core)
{
        if (core->web)
                stop(core->web);
}
